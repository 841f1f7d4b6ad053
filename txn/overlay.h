/* What an apply round knows about keys beyond the engine: the newest version of each key read or
 * written in the round, and the request records written in it. Folder-private.
 *
 * A command first stages its writes here; then either all of them are committed (which adds them to
 * the storage batch) or all are dropped. So evaluation never has to undo anything in a batch.
 *
 * Invariants:
 * 1. Between commands nothing is staged.
 * 2. An entry's `newest` equals what mvcc_get would answer if the batch had been written.
 * 3. Per key, commit timestamps only grow.
 * 4. A command reads and writes only the keys of its span. */
#ifndef FLOTILLA_TXN_OVERLAY_H
#define FLOTILLA_TXN_OVERLAY_H

#include "base/containers/arena.h"
#include "base/containers/hashmap.h"
#include "storage/mvcc.h"
#include "txn/evaluate.h"
#include "txn/intervals/dead_spans.h"
#include "txn/newest_cache.h"
#include "txn/number.h"
#include "txn/row_cache.h"

struct txn_overlay_key {
    struct bytesmap_node node;  /* by user key */
    struct mvcc_version newest; /* valid when `known`; commit_ts 0: it never had a version */
    bool known;                 /* read from the engine, or written in this round */
    bool replaces;              /* had a value, or is a sum: likely to change again */
    bool written;               /* in this round; then in the overlay's written chain */
    bool staged;                /* the command at hand wants to write it */
    bool staged_blind;          /* that write is a deletion, whatever the key has */
    bool head_is_clear;         /* its journal has no live key in its head */
    bool is_cached;             /* the cache was seen to have what the round has read */
    uint32_t generation;        /* of the span that has named it last */
    enum mvcc_kind staged_kind;
    struct slice staged_value;           /* the command's, or staged_text */
    struct slice staged_note;            /* empty: none */
    struct mvcc_meta staged_meta;        /* zeros: a plain row */
    struct txn_lifetime staged_lifetime; /* of a deletion: the deadline that it follows */
    uint8_t staged_text[TXN_AMOUNT_TEXT_BYTES_MAX];    /* a sum */
    uint8_t small_value[TXN_AMOUNT_TEXT_BYTES_MAX];    /* newest.value, when it fits */
    struct txn_staged_entry *first_entry, *last_entry; /* journal/journal.c; NULL: none is first */
    uint32_t group_at; /* its place among the keys of the last group that named it */
    struct txn_overlay_key *next_written;
    struct txn_overlay_key *next_staged;
};

struct txn_overlay {
    struct mvcc_reader reader;
    struct txn_cache *cache;         /* of earlier rounds */
    struct txn_dead_spans dead;      /* of this round and earlier ones */
    struct arena arena;              /* entries and values of the round */
    struct bytesmap keys;            /* struct txn_overlay_key */
    struct bytesmap records;         /* struct txn_overlay_record, of `meta` */
    struct bytesmap locks;           /* the same, of `lock` */
    struct buf scratch;              /* for reads from the engine */
    struct buf short_key;            /* of the record at hand */
    struct txn_overlay_key *written; /* the youngest first */
    /* Those that were written up to `sorted_until` (NULL: none), by key. */
    struct txn_overlay_key **sorted;
    uint32_t sorted_count, sorted_cap;
    const struct txn_overlay_key *sorted_until;
    struct txn_overlay_key *staged_first, **staged_last_link;
    uint32_t round_seeks;                          /* keys that were looked up in the engine */
    uint32_t round_hits, round_misses;             /* of the cache */
    uint64_t deletions;                            /* written since it was made */
    struct txn_row_cache open_records, open_locks; /* of this round and earlier ones */
    const struct txn_span *span;                   /* of the command at hand; else NULL */
    uint64_t command_ts;                           /* of the command at hand */
    const struct txn_observer *observer;           /* of the command at hand; NULL: none */
    void *observer_ctx;
    const struct txn_audit *audit; /* NULL: none */
    void *audit_ctx;
};

struct txn_overlay_record {
    struct bytesmap_node node; /* by record key */
    struct slice value;        /* empty: no record, or deleted in the round */
};

/* Whether the command at hand may touch the key. Every way to a row or a lock asserts it. */
static inline bool txn_overlay_reaches(const struct txn_overlay *overlay, struct slice key) {
    return overlay->span->rules.unconfined || txn_span_contains(overlay->span, key);
}

/* The same for all of [start, end); empty end: no end. */
static inline bool txn_overlay_reaches_all(const struct txn_overlay *overlay, struct slice start,
                                           struct slice end) {
    const struct txn_span *span = overlay->span;
    bool ends_inside = span->end.len == 0 || (end.len > 0 && slice_compare(end, span->end) <= 0);
    return span->rules.unconfined || (slice_compare(start, span->start) >= 0 && ends_inside);
}

void txn_overlay_init(struct txn_overlay *overlay, struct storage_engine *engine,
                      struct txn_cache *cache);
void txn_overlay_done(struct txn_overlay *overlay);
/* Forgets what earlier rounds have left in its own caches. */
void txn_overlay_clear_caches(struct txn_overlay *overlay);
/* Forgets the round, whose batch is in the engine; the cache learns what was written. */
void txn_overlay_reset(struct txn_overlay *overlay);

/* The key's entry, made on first use; `newest` need not be known. */
struct txn_overlay_key *txn_overlay_key(struct txn_overlay *overlay, struct slice user_key);
/* A hint that these will be loaded next. In a large cache, each would wait for memory in turn. */
#define TXN_OVERLAY_KEYS_AT_ONCE 16U
void txn_overlay_prefetch(const struct txn_overlay *overlay, struct txn_overlay_key *const *keys,
                          size_t count);
/* Makes `newest` known, by one read of the engine at most. */
enum status txn_overlay_load(struct txn_overlay *overlay, struct txn_overlay_key *key) MUST_CHECK;
/* The same from the cache alone. Returns whether the key is known. */
bool txn_overlay_load_cached(struct txn_overlay *overlay, struct txn_overlay_key *key);
/* Make an unknown key known, by what the caller has from the cache, or from the engine. */
void txn_overlay_take_hit(struct txn_overlay *overlay, struct txn_overlay_key *key,
                          const struct txn_cached *cached);
void txn_overlay_take_read(struct txn_overlay *overlay, struct txn_overlay_key *key,
                           const struct txn_cached *read);
/* A later round will look at the key again, so the cache keeps what this one has read. */
void txn_overlay_cache(struct txn_overlay *overlay, struct txn_overlay_key *key);
/* Makes `newest` known without a read: the caller knows that the key never had a version. */
static inline void txn_overlay_know_unborn(struct txn_overlay_key *key) {
    if (!key->known) key->newest = (struct mvcc_version){.kind = MVCC_DELETE};
    key->known = true;
}
/* A clear head stays so until a key in it is written, since it only shrinks with time. Every
 * write looks for the counters among its prefixes, so one too long for the cache is not kept. */
void txn_overlay_know_clear_head(struct txn_overlay *overlay, struct txn_overlay_key *counter);
/* The value that the command at hand sees: staged, else newest. False when there is none. The key
 * must be known or staged. */
bool txn_overlay_value(const struct txn_overlay_key *key, struct slice *ret_value);
/* Likewise, of a key that has a value: what ends it. */
struct txn_lifetime txn_overlay_lifetime(const struct txn_overlay_key *key);
int64_t txn_overlay_lease(const struct txn_overlay_key *key);

/* The value is borrowed until commit or drop. */
void txn_overlay_stage(struct txn_overlay *overlay, struct txn_overlay_key *key,
                       enum mvcc_kind kind, struct slice value);
/* A deletion that leaves a row even if the key is absent, so that it does not matter whether the
 * key is known. */
void txn_overlay_stage_blind_delete(struct txn_overlay *overlay, struct txn_overlay_key *key);
/* A tracked put. The key must be known. */
void txn_overlay_stage_tracked(struct txn_overlay *overlay, struct txn_overlay_key *key,
                               struct slice value, int64_t lease);
/* Whether the staged write of the key would be the first version that it ever had; the note goes
 * into that version's row (storage/mvcc.h). False for a tracked or expiring row, which has no room
 * for one. */
bool txn_overlay_is_birth(const struct txn_overlay_key *key);
void txn_overlay_stage_note(struct txn_overlay_key *key, struct slice note);
void txn_overlay_stage_number(struct txn_overlay *overlay, struct txn_overlay_key *key,
                              txn_amount number);
void txn_overlay_commit(struct txn_overlay *overlay, struct storage_batch *batch,
                        uint64_t commit_ts);
/* Drops what is staged in [start, end). */
void txn_overlay_unstage(struct txn_overlay *overlay, struct slice start, struct slice end);
/* A clear has deleted the key. */
void txn_overlay_know_cleared(struct txn_overlay *overlay, struct txn_overlay_key *key,
                              uint64_t commit_ts);
void txn_overlay_drop(struct txn_overlay *overlay);

/* The newest version of each key of [start, end) that ever had one, in order: of the engine, or
 * what this round wrote over it, whichever round a replica is in. The callback returns false to
 * stop. Returns in *ret_sorted how many keys of the round had to be put in order for it. */
enum status txn_overlay_each_newest(struct txn_overlay *overlay, struct slice start,
                                    struct slice end, mvcc_newest_fn *newest, void *ctx,
                                    uint32_t *ret_sorted) MUST_CHECK;

/* Whether the round has written a key of [start, end). */
bool txn_overlay_has_written(struct txn_overlay *overlay, struct slice start, struct slice end);

/* The request record under `record_key`, from the round or the engine; empty: none. Valid until the
 * round ends. */
enum status txn_overlay_read_record(struct txn_overlay *overlay, struct slice record_key,
                                    struct slice *ret_value) MUST_CHECK;
void txn_overlay_write_record(struct txn_overlay *overlay, struct storage_batch *batch,
                              struct slice record_key, struct slice value);
/* The record of a part of a transaction, likewise. `open`: it is likely to be read again. */
enum status txn_overlay_read_part(struct txn_overlay *overlay, struct slice record_key,
                                  struct slice *ret_value) MUST_CHECK;
void txn_overlay_write_part(struct txn_overlay *overlay, struct storage_batch *batch,
                            struct slice record_key, struct slice value, bool open);
/* Rows of `lock`, by their keys; lock_rows.c writes them to the batch. */
enum status txn_overlay_read_lock(struct txn_overlay *overlay, struct slice encoded_key,
                                  struct slice *ret_value) MUST_CHECK;
void txn_overlay_know_lock(struct txn_overlay *overlay, struct slice encoded_key,
                           struct slice value);
/* Only for the round's own commands: the record is in a note of the batch already. */
void txn_overlay_know_record(struct txn_overlay *overlay, struct slice record_key,
                             struct slice value);
/* The record of the request in the note of the key's oldest version; empty: none there. Valid until
 * the next read of the overlay. `ret_row_bytes`: of that version, which may be large; 0: none was
 * read. */
enum status txn_overlay_read_noted_record(struct txn_overlay *overlay, struct txn_overlay_key *key,
                                          struct slice request_id, struct slice *ret_value,
                                          size_t *ret_row_bytes) MUST_CHECK;

#endif
