/* Multi-version encoding: what a user key looks like inside the families.
 *
 *   data:  enc(user key) ‖ ~commit_ts (8 bytes, big-endian)  →  1 ‖ value                       put
 *                                                           or  2                           delete
 *                                                           or  3 ‖ length of the note (varint) ‖
 *                                                               note ‖ value        put with a note
 *                                                           or  4 ‖ row_meta.h ‖ value  tracked put
 *                                                           or  5 ‖ deadline (varint) ‖ value
 *                                                                                 put that expires
 *                                                           or  2 ‖ deadline (varint)       expiry
 *   lock:  enc(user key) ‖ which lock                         →  lock record (txn/)
 *   meta:  0x01 ‖ enc(user key) ‖ tag ‖ request id             →  request record (txn/)
 *          0x00 ‖ ...                                          →  node-local records (range/)
 *
 * enc keeps the order of keys and ends itself: each 0x00 becomes 0x00 0xff, and 0x00 0x01 closes.
 * So a newest version sorts first among its key's, and a span of user keys is one span of each
 * family.
 *
 * A note is what the writer of a version keeps beside its value, in the same row, for itself
 * (txn/request_record.h); who reads the value does not see it.
 *
 * Threads: pure functions and reads; any thread. Errors of reads are those of the engine, and
 * CORRUPTION when a stored key or value does not follow the layout above. */
#ifndef FLOTILLA_STORAGE_MVCC_H
#define FLOTILLA_STORAGE_MVCC_H

#include "base/containers/arena.h"
#include "storage/engine.h"
#include "storage/row_meta.h"

/* A timestamp of the oracle: milliseconds << 18 | counter. 0 is before everything. */
#define MVCC_TS_MAX UINT64_MAX
#define MVCC_TS_COUNTER_BITS 18u

#define MVCC_VERSION_BYTES 8u   /* of the inverted timestamp at the end of a data key */
#define MVCC_META_USER_KEYED 1u /* first byte of a meta key that belongs to a user key */

/* Tags of request records in meta keys: of a command that inserts, and of others. Their values
 * begin with a version (1 byte) and the command's commit timestamp (8, little-endian): it says when
 * they expire. */
#define MVCC_TAG_INSERTING 'i'
#define MVCC_TAG_OTHERS 'r'
/* Of a transaction's record (txn/participant/transaction.h). Its value begins alike, and its state
 * follows: only one that has ended expires. */
#define MVCC_TAG_TRANSACTION 't'
#define MVCC_TRANSACTION_ENDED 3u
/* The id that follows the tag is random, or dated:
 *   0xf1 0x07 ‖ milliseconds of a timestamp (6 bytes, big-endian) ‖ 8 random bytes */
#define MVCC_TRANSACTION_ID_BYTES 16u

enum mvcc_kind { MVCC_PUT = 1, MVCC_DELETE = 2 };

struct mvcc_version {
    uint64_t commit_ts;
    enum mvcc_kind kind;
    struct slice value;    /* borrowed as the function says */
    struct mvcc_meta meta; /* as it is stored */
};

/* When the key will expire; 0: it will not, or it has no value. */
static inline uint64_t mvcc_deadline_ms(const struct mvcc_version *version) {
    return version->kind == MVCC_PUT ? version->meta.deadline_ms : 0;
}

void mvcc_encode_key(struct buf *out, struct slice user_key); /* appends enc(user key) */
/* Reads one enc(...) off the front; replaces `ret_user_key`. CORRUPTION. */
enum status mvcc_decode_key(struct slice *in_out, struct buf *ret_user_key) MUST_CHECK;
void mvcc_append_version(struct buf *out, uint64_t commit_ts); /* to an enc(user key) */
void mvcc_encode_version_key(struct buf *out, struct slice user_key, uint64_t commit_ts);
enum status mvcc_decode_version_key(struct slice key, struct buf *ret_user_key,
                                    uint64_t *ret_commit_ts) MUST_CHECK;

/* The bounds in a family of the user-key span [start, end), empty end: no end. For STORAGE_META it
 * is the span of the user-keyed records. */
void mvcc_span_bounds(enum storage_family family, struct slice start, struct slice end,
                      struct buf *ret_begin, struct buf *ret_end);

/* Appends the row of a put; an empty note is none. */
void mvcc_encode_put(struct buf *out, struct slice note, struct slice value);
void mvcc_put(struct storage_batch *batch, struct slice user_key, uint64_t commit_ts,
              struct slice value);
void mvcc_put_noted(struct storage_batch *batch, struct slice user_key, uint64_t commit_ts,
                    struct slice note, struct slice value);
void mvcc_put_tracked(struct storage_batch *batch, struct slice user_key, uint64_t commit_ts,
                      const struct mvcc_meta *meta, struct slice value);
/* A put with that deadline, or the deletion that the deadline has caused. Since cluster version 11.
 */
void mvcc_put_with_deadline(struct storage_batch *batch, struct slice user_key,
                            const struct mvcc_version *version);
void mvcc_delete(struct storage_batch *batch, struct slice user_key, uint64_t commit_ts);

/* Of raw rows, for who rewrites tables (forget.h): the commit timestamp in a data key; whether a
 * data row has a note; whether a meta row expires, of which user key it is, and from when. */
uint64_t mvcc_version_of(struct slice version_key);
bool mvcc_row_has_note(struct slice row);
bool mvcc_row_is_deletion(struct slice row);
struct slice mvcc_row_note(struct slice row); /* empty: none, or damaged */
/* Turns the enc(user key) in `prefix` into a bound behind all rows of that key and before the next.
 */
void mvcc_behind_key(struct buf *prefix);
struct mvcc_record {
    struct slice encoded_key;
    uint64_t commit_ts;
    bool is_mark;     /* the ended record of a transaction, and not that of a request */
    uint64_t date_ts; /* of a mark: mvcc_transaction_date */
};
bool mvcc_expiring_record(struct slice meta_key, struct slice value,
                          struct mvcc_record *ret_record);

/* The date in a transaction's id, in whole milliseconds. MVCC_TS_MAX: it has none. */
void mvcc_date_transaction(uint8_t id[MVCC_TRANSACTION_ID_BYTES], uint64_t ts);
uint64_t mvcc_transaction_date(const uint8_t id[MVCC_TRANSACTION_ID_BYTES]);

/* Of a raw data row, from which it borrows. It leaves `commit_ts` alone. CORRUPTION. */
enum status mvcc_decode_row(struct slice row, struct mvcc_version *ret_version) MUST_CHECK;

struct mvcc_reader {
    struct storage_engine *engine;
    const struct storage_snapshot *snapshot; /* NULL: latest */
};

/* The rows of a span of `data`, among them the deletions that clears stand for (clears/clears.h),
 * at least up to `until_ts`. Every read below sees those. */
struct storage_iterator *mvcc_iterator_new(const struct mvcc_reader *reader, struct slice begin,
                                           struct slice end, uint64_t until_ts);

/* Newest version at or below read_ts, tombstones included; the version's value is borrowed from
 * `value_out`, which is replaced and may be reused from call to call. NOT_FOUND: the key has no
 * version that old. */
enum status mvcc_get(const struct mvcc_reader *reader, struct slice user_key, uint64_t read_ts,
                     struct buf *value_out, struct mvcc_version *ret_version) MUST_CHECK;

/* The note of the oldest version of the key, which replaces `ret_note`; empty when that version has
 * none. `ret_row_bytes`: of the whole row, which was read for it. NOT_FOUND: the key has no
 * version. */
enum status mvcc_oldest_note(const struct mvcc_reader *reader, struct slice user_key,
                             struct buf *ret_note, size_t *ret_row_bytes) MUST_CHECK;

/* The newest version (put or delete) of each key of [start, end) in order. At most one seek and
 * three steps a key, however many versions lie under it, and at most one large old version in all.
 * After a deletion, it may leave out keys whose deletions are no newer.
 * The callback returns false to stop; slices are valid during the callback only. */
typedef bool mvcc_newest_fn(void *ctx, struct slice user_key, const struct mvcc_version *newest);
enum status mvcc_each_newest(const struct mvcc_reader *reader, struct slice start, struct slice end,
                             mvcc_newest_fn *newest, void *ctx) MUST_CHECK;

/* Keys that are likely to follow each other, so that one seek finds them all. */
struct mvcc_neighbours {
    const struct slice *keys; /* ascending; at least one */
    size_t count;
    struct slice end; /* behind the last one */
    /* Borrows each key's newest version. A key without any is MVCC_DELETE at timestamp 0. */
    void (*take)(void *ctx, struct slice user_key, const struct mvcc_version *newest);
    void *ctx;
};
/* `ret_rest_is_empty`: no row lies between the last key and the end. It seeks again wherever many
 * rows or a large one are in the way. */
enum status mvcc_get_neighbours(const struct mvcc_reader *reader,
                                const struct mvcc_neighbours *neighbours,
                                bool *ret_rest_is_empty) MUST_CHECK;

/* The keys at the start of a walk whose newest version is a deletion at or below `until_ts`. */
struct mvcc_dead_run {
    uint64_t until_ts;
    bool ended;               /* by a key that is otherwise */
    uint64_t keys, newest_ts; /* of the run */
    struct buf last;          /* its last key */
};

/* Of the walk's next key. True: the run has it, and the caller sets `last`. */
static inline bool mvcc_dead_run_takes(struct mvcc_dead_run *run, bool deleted,
                                       uint64_t newest_ts) {
    if (!deleted || newest_ts > run->until_ts) run->ended = true;
    if (run->ended) return false;
    run->keys++;
    if (newest_ts > run->newest_ts) run->newest_ts = newest_ts;
    return true;
}

/* [start, end), in which the newest version of every key is a deletion. */
struct mvcc_dead_span {
    struct slice start, end;
    uint64_t newest_ts; /* no version in it is newer */
    uint64_t keys;      /* that a walk has passed in it */
};
typedef void mvcc_dead_span_fn(void *ctx, const struct mvcc_dead_span *span);

/* How far a scan may go. A row of the engine that it stands on is one step, whether a reader sees
 * anything of it or not, and so is each further MVCC_STEP_BYTES of it; a seek is
 * MVCC_SEEK_STEPS. Steps are the same on every replica and every machine; time is not. */
#define MVCC_STEP_BYTES 1024u
#define MVCC_SEEK_STEPS 4u
struct mvcc_pace {
    uint64_t steps_left; /* in: those that it may make; out: what is left. It looks at one key even
                            if there are none, and may make a few more than it has. */
    struct buf resume;   /* Replaced. Where the steps ran out: the first key that was not looked at,
                            or, in reverse, the last one that was (so: the end of what remains).
                            Empty: the scan came to its end, or was told to stop. */
    /* mvcc_scan lends it each run of keys that were deleted by its timestamp, and not written
     * since. That holds even if the scan fails afterwards. May be NULL. */
    mvcc_dead_span_fn *dead;
    void *dead_ctx;
};

/* Live rows of [start, end) at read_ts in order (or from the end); empty end: no end. The callback
 * returns false to stop; slices are valid during the callback only. All rows come from one state of
 * the engine. NULL pace: as far as it goes. */
typedef bool mvcc_row_fn(void *ctx, struct slice user_key, uint64_t commit_ts, struct slice value);
enum status mvcc_scan(const struct mvcc_reader *reader, struct slice start, struct slice end,
                      uint64_t read_ts, bool reverse, mvcc_row_fn *row, void *ctx,
                      struct mvcc_pace *pace) MUST_CHECK;
/* The same, for a caller that needs `meta` too. */
enum status mvcc_scan_versions(const struct mvcc_reader *reader, struct slice start,
                               struct slice end, uint64_t read_ts, bool reverse,
                               mvcc_newest_fn *row, void *ctx, struct mvcc_pace *pace) MUST_CHECK;

/* One version, and what the key had before: commit_ts 0 if nothing, or a deletion that is
 * forgotten. Valid during the callback. */
struct mvcc_change {
    struct slice key;
    struct mvcc_version version, before;
};
/* False: the change is not taken, and the scan stops before it. */
typedef bool mvcc_change_fn(void *ctx, const struct mvcc_change *change);

/* A part of history: the versions above `after` and up to `until` of each key of `start` and
 * behind, and before `end`; key by key, those of a key from the oldest on. */
struct mvcc_history {
    struct slice start, end; /* empty end: no end */
    uint64_t after, until;
    /* In: of the key `start` itself all up to this one were seen already, if that is above `after`.
     * Out, when the pace has where to resume: the same for that key. */
    uint64_t start_after;
};
enum status mvcc_each_change(const struct mvcc_reader *reader, struct mvcc_history *history,
                             mvcc_change_fn *change, void *ctx, struct mvcc_pace *pace) MUST_CHECK;

#endif
