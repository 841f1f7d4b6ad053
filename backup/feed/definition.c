#include "backup/feed/definition.h"

#define FORMAT 1u

enum { ORDERED = 1, PREVIOUS = 2, SCAN = 4, ALL_FLAGS = 7 };

void backup_feed_definition_encode(struct buf *out,
                                   const struct backup_feed_definition *definition) {
    encode_u8(out, FORMAT);
    encode_u8(out, (definition->ordered ? ORDERED : 0) | (definition->previous ? PREVIOUS : 0) |
                       (definition->scan ? SCAN : 0));
    encode_bytes(out, definition->prefix);
    encode_bytes(out, definition->sink);
}

bool backup_feed_definition_decode(struct slice note,
                                   struct backup_feed_definition *ret_definition) {
    struct decoder in = decoder_make(note);
    const uint8_t format = decode_u8(&in), flags = decode_u8(&in);
    const struct slice prefix = decode_bytes(&in), sink = decode_bytes(&in);
    if (!decoder_finished(&in) || format != FORMAT || flags > ALL_FLAGS) return false;
    *ret_definition = (struct backup_feed_definition){.prefix = prefix,
                                                      .sink = sink,
                                                      .ordered = flags & ORDERED,
                                                      .previous = flags & PREVIOUS,
                                                      .scan = flags & SCAN};
    return true;
}
