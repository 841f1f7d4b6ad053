#include "layers/backup/feed/definition.h"

#include "base/numbers.h"

#define FORMAT 1u
#define SCAN_ROOM (HISTORY_HOLD_NOTE_BYTES_MAX - 10) /* without the hash and the key's length */

enum { ORDERED = 1, PREVIOUS = 2, SCAN = 4, ALL_FLAGS = 7 };

void backup_feed_definition_encode(struct buf *out,
                                   const struct backup_feed_definition *definition) {
    const size_t limit = out->len + SCAN_ROOM;
    encode_u8(out, FORMAT);
    encode_u8(out, (definition->ordered ? ORDERED : 0) | (definition->previous ? PREVIOUS : 0) |
                       (definition->scan ? SCAN : 0));
    encode_bytes(out, definition->prefix);
    encode_bytes(out, definition->sink);
    if (definition->scan_key.len == 0 || out->len >= limit) return;
    const size_t len = min_u64(definition->scan_key.len, limit - out->len);
    encode_u64(out, definition->scan_sink);
    encode_bytes(out, slice_make(definition->scan_key.data, len));
}

bool backup_feed_definition_decode(struct slice note,
                                   struct backup_feed_definition *ret_definition) {
    struct decoder in = decoder_make(note);
    const uint8_t format = decode_u8(&in), flags = decode_u8(&in);
    const struct slice prefix = decode_bytes(&in), sink = decode_bytes(&in);
    if (in.failed) return false;
    const size_t head_len = (size_t)(in.at - note.data);
    const bool scans = !decoder_finished(&in);
    const uint64_t scan_sink = scans ? decode_u64(&in) : 0;
    const struct slice scan_key = scans ? decode_bytes(&in) : SLICE_EMPTY;
    if (scans && (scan_key.len == 0 || head_len + scan_key.len > SCAN_ROOM)) return false;
    if (!decoder_finished(&in) || format != FORMAT || flags > ALL_FLAGS) return false;
    *ret_definition = (struct backup_feed_definition){.prefix = prefix,
                                                      .sink = sink,
                                                      .ordered = flags & ORDERED,
                                                      .previous = flags & PREVIOUS,
                                                      .scan = flags & SCAN,
                                                      .scan_key = scan_key,
                                                      .scan_sink = scan_sink};
    return true;
}
