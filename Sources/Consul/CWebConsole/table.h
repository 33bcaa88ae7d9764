#pragma once

struct console_file {
    const char *name;
    const unsigned char *content;
    long size;
};

extern const struct console_file console_files[];
extern const long console_files_count;
