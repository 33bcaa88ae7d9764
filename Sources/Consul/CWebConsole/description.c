#include "CWebConsole.h"

#pragma clang diagnostic ignored "-Wc23-extensions"

static const unsigned char description[] = {
#embed "openapi.json"
};

long api_description_size(void) { return sizeof description; }

unsigned char api_description_byte(long offset) {
    return offset >= 0 && offset < api_description_size() ? description[offset] : 0;
}
