// The console's files, which are part of the binary. They are read byte by byte, once, so that
// Swift needs no pointer. A number out of range gives 0.
#pragma once

long console_file_count(void);

// Of the file's name; 0 ends it.
unsigned char console_name_byte(long file, long offset);

long console_content_size(long file);
unsigned char console_content_byte(long file, long offset);

// The same for openapi.json.
long api_description_size(void);
unsigned char api_description_byte(long offset);
