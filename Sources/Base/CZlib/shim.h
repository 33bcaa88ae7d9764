#ifndef ROOST_CZLIB_SHIM_H
#define ROOST_CZLIB_SHIM_H
// Debian's zlib1g-dev, for gzip and checksums.
#include <stdlib.h>
#include <zlib.h>

// A stream that inflates gzip; NULL without memory. On the heap, since zlib keeps its address.
static inline z_stream *czlib_open_gzip(void) {
    z_stream *stream = calloc(1, sizeof(z_stream));
    if (stream && inflateInit2(stream, 16 + MAX_WBITS) == Z_OK) return stream;
    free(stream);
    return NULL;
}

static inline void czlib_close(z_stream *stream) {
    inflateEnd(stream);
    free(stream);
}

// One call of inflate. Afterwards avail_in and avail_out tell what is left of both buffers.
static inline int czlib_inflate(
    z_stream *stream, const void *input, unsigned input_bytes, void *output, unsigned output_bytes
) {
    stream->next_in = (Bytef *)input;
    stream->avail_in = input_bytes;
    stream->next_out = output;
    stream->avail_out = output_bytes;
    return inflate(stream, Z_NO_FLUSH);
}
#endif
