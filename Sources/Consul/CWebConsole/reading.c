#include <string.h>

#include "CWebConsole.h"
#include "table.h"

static int exists(long file) { return file >= 0 && file < console_files_count; }

long console_file_count(void) { return console_files_count; }

unsigned char console_name_byte(long file, long offset) {
    if (!exists(file) || offset < 0 || offset >= (long)strlen(console_files[file].name)) return 0;
    return (unsigned char)console_files[file].name[offset];
}

long console_content_size(long file) { return exists(file) ? console_files[file].size : 0; }

unsigned char console_content_byte(long file, long offset) {
    if (offset < 0 || offset >= console_content_size(file)) return 0;
    return console_files[file].content[offset];
}
