/* The rows that backups carry, and the bodies of an EXPORT request and of its reply (request.h).
 * Rows have the same bytes on the wire, in a backup's pieces and in IMPORT entries, so their layout
 * is a stored format.
 *
 *   row      kind u8 ‖ key bytes ‖ ts u64 ‖ id bytes, only of a record ‖ value bytes
 *   request  flags u8 (bit 0 newest only, bit 1 records) ‖ after varint ‖ until varint ‖
 *            page_bytes varint ‖ within bytes
 *   reply    compacted varint ‖ next key bytes ‖ within bytes ‖ rows (bytes: row*)
 *
 * A compacted reply says `broken` by naming a next key. */
#ifndef FLOTILLA_RANGE_EXPORT_MESSAGE_H
#define FLOTILLA_RANGE_EXPORT_MESSAGE_H

#include "base/codec.h"
#include "base/containers/arena.h"

/* The kind of a version is the first byte of its stored row (storage/mvcc.h). Carry unknown kinds
 * like puts. A put with a note is exported as a plain put and a record. */
#define RANGE_EXPORT_RECORD 0U
#define RANGE_EXPORT_PUT 1U
#define RANGE_EXPORT_DELETION 2U /* the `value` of an expiry is the deadline, a varint */
#define RANGE_EXPORT_TRACKED 4U  /* its `value` begins with the meta (storage/row_meta.h) */
#define RANGE_EXPORT_EXPIRING 5U /* it begins with the deadline; since cluster version 11 */

/* A version of a key, or a request record that lies with the key. It is stored as
 *   version, in `data`:  enc(key) ‖ ~ts        →  kind ‖ value
 *   record, in `meta`:   0x01 ‖ enc(key) ‖ id  →  value */
struct range_export_row {
    uint8_t kind;
    struct slice key;
    /* The row belongs to the state at T if ts <= T. A record has the commit timestamp of its
     * request's effects, or the timestamp of its refusal. */
    uint64_t ts;
    struct slice id; /* of a record: tag ‖ request id; otherwise empty */
    struct slice value;
};

/* By key; a key's versions before its records; records by id; then the newest first. */
int range_export_row_compare(const struct range_export_row *a, const struct range_export_row *b);
/* Whether both are versions of one key, or one record at two times. Of such rows, the state at T
 * has only the first one at or below T. The records of a deleted key stay. */
static inline bool range_export_row_same_slot(const struct range_export_row *a,
                                              const struct range_export_row *b) {
    return slice_equal(a->key, b->key) && slice_equal(a->id, b->id);
}

/* That of a put, or the one that has caused a deletion; 0: none. */
uint64_t range_export_row_deadline_ms(const struct range_export_row *row);
/* What a reader sees of a put of any kind. False: it is none, or it is damaged. */
bool range_export_row_user_value(const struct range_export_row *row, struct slice *ret_value);

void range_export_row_encode(struct buf *out, const struct range_export_row *row);
/* The row borrows from the input. False: the input has ended, or it is damaged and `failed`. */
bool range_export_row_decode(struct decoder *in, struct range_export_row *ret_row);
/* Reads `bytes` that consist of whole rows. A failure is the decoder's. */
struct slice range_export_rows_decode(struct decoder *in);

/* A page may end among the rows of one key. `within` then says where, in bytes that only nodes
 * interpret. Empty: at the key's first row. */
#define RANGE_EXPORT_WITHIN_BYTES_MAX 1024U

/* The rows of a span with timestamps in (after, until]. */
struct range_export_question {
    uint64_t after;
    uint64_t until; /* the oracle has issued it */
    /* Of each key only the newest such version. With `after` 0 that is the state at `until`, which
     * has no deletions and needs no older history. */
    bool newest_only;
    bool records;
    uint32_t page_bytes; /* a page has at most this many, or one row; 0: RANGE_REPLY_BYTES_MAX */
    struct slice within; /* the span's first key */
};

struct range_export_answer {
    uint64_t compacted; /* not 0: refused, because history below this timestamp is forgotten */
    bool broken; /* compacted, because the question came from an earlier history of the range */
    struct slice next_key, within; /* where to go on; no key: the span is complete */
    struct slice rows;             /* in order; there may be none, even if more follow */
};

void range_export_question_encode(struct buf *out, const struct range_export_question *question);
void range_export_answer_encode(struct buf *out, const struct range_export_answer *answer);
/* These allocate in the arena, and report a failure through the decoder. */
const struct range_export_question *range_export_question_decode(struct decoder *in,
                                                                 struct arena *arena);
const struct range_export_answer *range_export_answer_decode(struct decoder *in,
                                                             struct arena *arena);

#endif
