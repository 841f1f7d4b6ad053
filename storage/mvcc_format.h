/* The parts of the format of versions that mvcc.c and mvcc_walk.c share. The functions are inline,
 * because a walk calls them for every row. */
#ifndef FLOTILLA_STORAGE_MVCC_FORMAT_H
#define FLOTILLA_STORAGE_MVCC_FORMAT_H

#include "base/codec.h"
#include "storage/mvcc.h"

/* Puts with a note or with `meta`, in their rows; readers see an MVCC_PUT. */
#define NOTED_PUT 3u
#define TRACKED_PUT 4u
#define EXPIRING_PUT 5U

/* enc: an escaped zero and the terminator, and the terminator's successor, which nothing encodes
 * to. */
#define ESCAPE 0x00u
#define ESCAPED_ZERO 0xffu
#define TERMINATOR 0x01u
#define TERMINATOR_SUCCESSOR 0x02u
#define TERMINATOR_BYTES 2u

static inline void encode_version(uint8_t out[MVCC_VERSION_BYTES], uint64_t commit_ts) {
    uint64_t inverted = ~commit_ts;
    for (unsigned i = 0; i < MVCC_VERSION_BYTES; i++)
        out[i] = (uint8_t)(inverted >> (56 - 8 * i));
}

static inline uint64_t decode_version(const uint8_t in[MVCC_VERSION_BYTES]) {
    uint64_t inverted = 0;
    for (unsigned i = 0; i < MVCC_VERSION_BYTES; i++)
        inverted = inverted << 8 | in[i];
    return ~inverted;
}

/* Splits a stored value; the slices borrow from `record`. */
static inline enum status decode_row(struct slice record, struct mvcc_version *version,
                                     struct slice *ret_note) {
    struct decoder in = decoder_make(record);
    uint8_t kind = decode_u8(&in);
    struct slice note = kind == NOTED_PUT ? decode_bytes(&in) : SLICE_EMPTY;
    version->meta = kind == TRACKED_PUT ? mvcc_meta_decode(&in) : (struct mvcc_meta){0};
    if (kind == EXPIRING_PUT || (kind == MVCC_DELETE && decoder_left(&in) > 0)) {
        version->meta.deadline_ms = decode_varint(&in);
        if (version->meta.deadline_ms == 0) in.failed = true;
    }
    if (in.failed) return STATUS_CORRUPTION;
    version->value = slice_make(in.at, (size_t)(in.end - in.at));
    version->kind = kind >= NOTED_PUT && kind <= EXPIRING_PUT ? MVCC_PUT : (enum mvcc_kind)kind;
    *ret_note = note;
    if (version->kind == MVCC_DELETE)
        return version->value.len == 0 ? STATUS_OK : STATUS_CORRUPTION;
    return version->kind == MVCC_PUT ? STATUS_OK : STATUS_CORRUPTION;
}

static inline enum status decode_record(struct slice row, struct mvcc_version *version) {
    struct slice note;
    return decode_row(row, version, &note);
}

#endif
