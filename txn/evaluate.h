/* Evaluation of commands against the replicated state: deterministic, in log order, on every
 * replica.
 *
 * A txn_apply collects the effects of one apply round of a worker (many commands, many ranges) into
 * one storage batch. Later commands of the round see the effects of earlier ones through an
 * overlay, and later rounds what a cache keeps of it, so a thousand reservations against one
 * key cost one engine read. Nobody else may change data of its ranges. Not thread-safe. */
#ifndef FLOTILLA_TXN_EVALUATE_H
#define FLOTILLA_TXN_EVALUATE_H

#include "base/containers/arena.h"
#include "storage/mvcc.h"
#include "txn/command.h"
#include "txn/expiry.h"
#include "txn/rules.h"
#include "txn/ttl/lifetime.h"

struct txn_apply;
struct txn_cache;
struct txn_cached;
struct txn_dead_spans;
struct txn_load;
struct txn_locks;
struct txn_span;
struct txn_walk;

/* `locks` are those of all ranges that it applies (locks.h); NULL: none are made. The cache
 * (newest_cache.h) is borrowed, and is the same for all who apply to this engine. */
struct txn_apply *txn_apply_new(struct storage_engine *engine, struct txn_locks *locks,
                                struct txn_cache *cache);
void txn_apply_free(struct txn_apply *apply);
/* For the simulator: hears of each read that memory has saved. */
struct txn_audit {
    /* A command of timestamp `ts` is given a cached row. */
    void (*cached)(void *ctx, const struct txn_span *span, uint64_t ts, struct slice key,
                   const struct txn_cached *cached);
    /* An UNCHANGED guard is taken to hold. */
    void (*unchanged)(void *ctx, const struct txn_guard *guard);
};
void txn_apply_set_audit(struct txn_apply *apply, const struct txn_audit *audit, void *ctx);
/* Instead of TXN_COMMAND_STEPS_MAX, for tests: smaller, and the same on all replicas for ever. */
void txn_apply_set_steps_max(struct txn_apply *apply, uint64_t steps_max);
/* Steps that commands took since the round began. This replica's own figure: another one with other
 * rounds may have more or fewer. */
uint64_t txn_apply_round_steps(const struct txn_apply *apply);
/* Likewise, the keys that they had to look up in the engine, because no cache had them. */
uint32_t txn_apply_round_seeks(const struct txn_apply *apply);
/* Likewise, the keys that the cache has given them, and the values that only the engine had. */
uint32_t txn_apply_round_hits(const struct txn_apply *apply);
uint32_t txn_apply_round_misses(const struct txn_apply *apply);
/* Likewise, the locks that they have put or removed. */
uint32_t txn_apply_round_locks(const struct txn_apply *apply);
/* A command has changed keys without a word to the caches. The round must end, and the span of that
 * command needs a new generation and horizon. */
bool txn_apply_is_outdated(const struct txn_apply *apply);
/* Deletions written since it was made. */
uint64_t txn_apply_deletions(const struct txn_apply *apply);

/* Starts a round whose effects go to `batch`. The batch may hold other things too. */
void txn_apply_begin(struct txn_apply *apply, struct storage_batch *batch);
/* Adds the rows of locks to the batch. To be called before the batch is written. */
void txn_apply_flush(struct txn_apply *apply);
/* The caller has written the batch to the engine: the overlay is dropped, but for the newest
 * versions of keys that change often. */
void txn_apply_end(struct txn_apply *apply);
/* From now on there are commands for keys that were changed in another way than by rounds of this
 * txn_apply (a snapshot was installed, another worker's range was absorbed): it forgets the
 * records, locks and deleted spans of earlier rounds. Within a round: before it has had a command
 * for those keys. Newest versions are forgotten by a new `generation` of the span instead. */
void txn_apply_forget(struct txn_apply *apply);

/* Hears what a command changes for readers, while it is evaluated. Keys are borrowed. */
struct txn_observer {
    /* The key has got a version. That of a transaction is older than the command that writes it. */
    void (*wrote)(void *ctx, struct slice key, const struct mvcc_version *version);
    /* The key was to expire, and stays as it is. */
    void (*spared)(void *ctx, struct slice key, const struct mvcc_version *newest);
    /* The key has gained or lost a lock that may become a version. */
    void (*lock_changed)(void *ctx, struct slice key);
    /* That lock also stands for the head of the key's journal at `ts` (journal/entry.h). */
    void (*head_changed)(void *ctx, struct slice counter, uint64_t ts);
    /* Any key of [start, end) may have got a version at `ts`. With 0, the span has only gained or
     * lost a lock. */
    void (*span_changed)(void *ctx, struct slice start, struct slice end, uint64_t ts);
    /* The key has got a request record; `id` is its tag ‖ request id, `ts` its effective time. */
    void (*recorded)(void *ctx, struct slice key, struct slice id, uint64_t ts);
    /* The key has gained or lost a lock for reading, which a record may follow. */
    void (*read_lock_changed)(void *ctx, struct slice key);
    /* The first key of the guard's interval that may have a version above the guard's, by what it
     * has heard; the interval's end if there is none. The key is the guard's, or lives as long as
     * the command's outcome. Adds the writes that it has looked at to `recalled`. */
    struct slice (*first_written)(void *ctx, const struct txn_guard *guard, uint64_t *recalled);
};

/* The spans that it knows to be deleted, for reads between its rounds (dead_spans.h). */
struct txn_dead_spans *txn_apply_dead_spans(struct txn_apply *apply);

/* The range that the command is applied in. Keys outside of its span refuse it (WRONG_RANGE).
 *
 * An evaluation reads and writes no row and no lock outside of the span, and asserts so. The engine
 * and the table of locks also have those of neighbours, which each node applies at its own pace. */
struct txn_span {
    struct slice start, end; /* empty end: no end */
    uint64_t safe_point;     /* deletions up to this commit timestamp may be forgotten (sweep.h) */
    uint64_t history_ts;     /* a read before it may have seen writes that this history lacks */
    uint64_t last_commit_ts; /* no version in it is newer */
    struct txn_expiry expiry;
    uint32_t generation; /* of its entries in the cache (newest_cache.h) */
    /* Every version above it was written by a command, in this process (last_writes.h). 0: no such
     * timestamp is known. */
    uint64_t horizon_ts;
    bool unlocked;          /* the caller knows that it has no locks: none is looked for */
    struct txn_rules rules; /* of the entry */
    struct txn_clock clock; /* likewise */
    bool has_deadlines;     /* false: none of its keys has one */
    const struct txn_observer *observer; /* NULL: none */
    void *observer_ctx;
    /* Where a walk that is not over waits for other threads (intervals/walk.h), and the view that
     * it reads within a round. NULL: the evaluation walks to the end, however long that takes. */
    struct txn_walk **walk;
    struct storage_engine *cached;
    struct txn_load *load;   /* load.h; NULL: none is ever ready */
    uint32_t load_bytes_min; /* 0: no command is a load */
};

static inline bool txn_span_contains(const struct txn_span *span, struct slice key) {
    return slice_compare(key, span->start) >= 0 &&
           (span->end.len == 0 || slice_compare(key, span->end) < 0);
}

/* Whether a split at `key` would part a counter from an entry that its lock has yet to write. */
bool txn_apply_split_cuts_journal(struct txn_apply *apply, const struct txn_span *span,
                                  struct slice key);
/* Within a round: the range with these bounds is split at `key`. Afterwards every lock is in a row
 * of its own key, and each half has its share of the intervals that were locked or cleared across
 * the cut. */
void txn_apply_split(struct txn_apply *apply, const struct txn_span *span, struct slice key);

/* Evaluates one command, adds its effects and its request record to the batch. `encoded` is what
 * was decoded into `command` (for the fingerprint). Numbers of the outcome live in `arena`.
 *
 * BUSY: nothing has happened, and `span->walk` has a walk. The command is to be evaluated again,
 * before any other of its range. Any other status but OK means that this replica cannot go on
 * (engine failure): the caller stops the process. */
enum status txn_evaluate(struct txn_apply *apply, const struct txn_span *span, struct slice encoded,
                         const struct txn_command *command, struct arena *arena,
                         struct txn_outcome *ret_outcome) MUST_CHECK;

#endif
