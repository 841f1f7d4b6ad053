#include "txn/reserved/short_form.h"

#include "txn/command.h"

#define PREFIX_BYTES ((size_t)TXN_RESERVED_PREFIX_BYTES)
#define PREFIX_BYTE 0xffU

/* ---- keys ---- */

struct slice txn_key_lengthen(struct arena *arena, struct txn_short_key key) {
    return key.prefixed ? arena_pad(arena, key.rest) : arena_copy(arena, key.rest);
}

struct slice txn_key_whole(struct txn_short_key key, struct buf *scratch) {
    if (!key.prefixed) return key.rest;
    if (scratch->len == 0) buf_append(scratch, txn_reserved_prefix());
    scratch->len = PREFIX_BYTES;
    buf_append(scratch, key.rest);
    return slice_from_buf(scratch);
}

void txn_short_key_encode(struct buf *out, struct txn_short_key key) {
    encode_varint(out, (2 * (uint64_t)key.rest.len) + key.prefixed);
    buf_append(out, key.rest);
}

void txn_short_key_encode_long(struct buf *out, struct txn_short_key key) {
    encode_varint(out, (key.prefixed ? PREFIX_BYTES : 0) + key.rest.len);
    if (key.prefixed) buf_append(out, txn_reserved_prefix());
    buf_append(out, key.rest);
}

struct txn_short_key txn_short_key_decode(struct decoder *in) {
    uint64_t head = decode_varint(in);
    struct txn_short_key key = {.rest = decode_fixed(in, head / 2), .prefixed = head % 2 == 1};
    if (!key.prefixed && txn_key_shorten(key.rest).prefixed) in->failed = true;
    return in->failed ? (struct txn_short_key){0} : key;
}

bool txn_command_can_be_shortened(const struct txn_command *command) {
    const struct txn_part *part = command->part;
    if (command->reserved && txn_command_names_reserved(command)) return true;
    return part && (txn_key_is_reserved(part->anchor) || txn_key_is_reserved(part->key) ||
                    txn_key_is_reserved(part->from) || txn_fold_shortens(part->others));
}

/* ---- folding ---- */

/* The offset of the first prefix; bytes.len: there is none. */
static size_t find_prefix(struct slice bytes) {
    size_t at = 0;
    while (at + PREFIX_BYTES <= bytes.len) {
        const uint8_t *first = memchr(bytes.data + at, PREFIX_BYTE, bytes.len - at);
        if (!first) break;
        at = (size_t)(first - bytes.data);
        if (at + PREFIX_BYTES > bytes.len) break;
        if (first[PREFIX_BYTES - 1] != PREFIX_BYTE) { /* no prefix has that byte in it */
            at += PREFIX_BYTES;
            continue;
        }
        if (memcmp(first, txn_reserved_prefix().data, PREFIX_BYTES) == 0) return at;
        while (bytes.data[at] == PREFIX_BYTE)
            at++;
    }
    return bytes.len;
}

bool txn_fold_shortens(struct slice bytes) {
    return find_prefix(bytes) < bytes.len;
}

void txn_fold(struct buf *out, struct slice bytes) {
    for (uint32_t count = 0; count < TXN_PREFIXES_MAX; count++) {
        size_t at = find_prefix(bytes);
        if (at == bytes.len) break;
        encode_varint(out, at + 1);
        buf_append(out, slice_make(bytes.data, at));
        bytes = slice_make(bytes.data + at + PREFIX_BYTES, bytes.len - at - PREFIX_BYTES);
    }
    encode_varint(out, 0);
    buf_append(out, bytes);
}

void txn_fold_tail(struct buf *bytes, size_t from) {
    struct buf folded = {0};
    txn_fold(&folded, slice_make(bytes->data + from, bytes->len - from));
    bytes->len = from;
    buf_append(bytes, slice_from_buf(&folded));
    buf_done(&folded);
}

/* The bytes before the next prefix. False: there is none, or `in` has failed. */
static bool next_piece(struct decoder *in, struct slice *ret_piece) {
    uint64_t head = decode_varint(in);
    if (head > 0) *ret_piece = decode_fixed(in, head - 1);
    return head > 0 && !in->failed;
}

/* Checks all of `in`, and leaves it at the rest. Returns the length of what comes before that. */
static size_t measure_pieces(struct decoder *in) {
    struct slice piece;
    size_t bytes = 0;
    uint32_t count = 0;
    while (next_piece(in, &piece)) {
        bool begins_earlier = piece.len > 0 && piece.data[piece.len - 1] == PREFIX_BYTE;
        if (++count > TXN_PREFIXES_MAX || begins_earlier || txn_fold_shortens(piece))
            in->failed = true;
        bytes += piece.len + PREFIX_BYTES;
    }
    if (count < TXN_PREFIXES_MAX && txn_fold_shortens(slice_make(in->at, decoder_left(in))))
        in->failed = true;
    return bytes;
}

static uint8_t *put(uint8_t *to, struct slice bytes) {
    if (bytes.len > 0) memcpy(to, bytes.data, bytes.len);
    return to + bytes.len;
}

struct slice txn_unfold(struct decoder *in, struct arena *arena) {
    struct decoder pieces = *in;
    size_t bytes = measure_pieces(in);
    struct slice rest = decode_fixed(in, decoder_left(in));
    if (in->failed) return SLICE_EMPTY;
    if (bytes == 0) return rest;
    uint8_t *whole = arena_alloc(arena, bytes + rest.len);
    uint8_t *to = whole;
    struct slice piece;
    while (next_piece(&pieces, &piece))
        to = put(put(to, piece), txn_reserved_prefix());
    return slice_make(whole, (size_t)(put(to, rest) - whole));
}

void txn_fold_field(struct buf *out, struct slice bytes) {
    struct buf folded = {0};
    txn_fold(&folded, bytes);
    encode_bytes(out, slice_from_buf(&folded));
    buf_done(&folded);
}

struct slice txn_unfold_field(struct decoder *in, struct arena *arena) {
    struct decoder field = decoder_make(decode_bytes(in));
    struct slice bytes = txn_unfold(&field, arena);
    if (field.failed) in->failed = true;
    return bytes;
}
