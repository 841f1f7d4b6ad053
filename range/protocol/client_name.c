#include "range/protocol/client_name.h"

#include "base/assert.h"
#include "base/codec.h"

struct slice range_client_name_encode(const struct caller *caller, struct arena *arena) {
    if (!caller->user[0] && !caller->address[0] && !caller->name[0]) return SLICE_EMPTY;
    struct buf out = {0};
    encode_bytes(&out, slice_from_text(caller->user));
    encode_bytes(&out, slice_from_text(caller->address));
    encode_bytes(&out, slice_from_text(caller->name));
    ASSERT_CMP(out.len, <=, RANGE_CLIENT_NAME_BYTES_MAX);
    const struct slice encoded = arena_copy(arena, slice_from_buf(&out));
    buf_done(&out);
    return encoded;
}

struct caller range_client_name_decode(struct slice encoded) {
    struct decoder in = decoder_make(encoded);
    const struct slice user = decode_bytes(&in);
    const struct slice address = decode_bytes(&in);
    const struct slice name = decode_bytes(&in);
    return decoder_finished(&in) ? caller_make(user, address, name) : (struct caller){0};
}
