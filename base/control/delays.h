/* The batching delays: every time that a step of a write waits on purpose, so that it shares a
 * transaction, a log entry or a sync with later steps.
 *
 * A delay saves work and decides nothing, so any of them may be turned off. `./dev bench delays`
 * does that to measure them, and docs/internals/groups.md has the gains. A delay that gains under a
 * tenth on every load has no place here. */
#ifndef FLOTILLA_BASE_CONTROL_DELAYS_H
#define FLOTILLA_BASE_CONTROL_DELAYS_H

#include "base/slice.h"
#include "base/status.h"

/* X(identifier, name, bound in microseconds). Each comment has the delay's signal. */
#define DELAYS(X)                                                                             \
    /* ---- at a router: a batch waits in its queue ---- */                                   \
    /* The queue's previous batch is under way. */                                            \
    X(PREVIOUS_BATCH, "previous-batch", 20000)                                                \
    /* The same, and the queue has forwarded writes. */                                       \
    X(PROXY_BATCH, "proxy-batch", 100000)                                                     \
    /* The same, and prewrites have lately queued at a node. It adds to the two above. */     \
    X(NODE_QUEUE, "node-queue", 200000)                                                       \
    /* A small batch has just been answered, and its callers are about to write again. */     \
    X(CALLERS, "callers", 4000)                                                               \
    /* The same, and the queue has forwarded writes. */                                       \
    X(PROXY_CALLERS, "proxy-callers", 20000)                                                  \
    /* ---- at a router: a write within one range joins a batch ---- */                       \
    /* It has escrow adds, and a batch is waiting for its callers. */                         \
    X(ESCROW_JOIN, "escrow-join", 4000)                                                       \
    /* It overwrites the key of a contended queue. */                                         \
    X(HOT_KEY_JOIN, "hot-key-join", 20000)                                                    \
    /* ---- at a router: the clean-up of a transaction waits for the next request ---- */     \
    /* No read or conflict suggests that its locks are awaited. */                            \
    X(CLEAN_UP, "clean-up", 2000)                                                             \
    /* It has handed its keys over, so only its records are left. */                          \
    X(RECORD_CLEAN_UP, "record-clean-up", 20000)                                              \
    /* ---- at a leader: a command waits for its range's next log entry ---- */               \
    /* The previous entry is on its way to a quorum nearby. A busy worker may wait longer. */ \
    X(PREVIOUS_ENTRY, "previous-entry", 20000)                                                \
    /* It releases a batch's locks, and no request waits for a lock. */                       \
    X(RELEASE, "release", 50000)                                                              \
    /* It finishes a batch on a hot key, and the next batch has not arrived. */               \
    X(HOT_KEY_FINISH, "hot-key-finish", 2000)                                                 \
    /* It ends a transaction whose keys go to the next holder of a lock for update. */        \
    X(HAND_OVER, "hand-over", 2000)                                                           \
    /* It is a step of a transaction, batches scatter, and the worker lacks CPU. */           \
    X(PACING, "pacing", 120000)

#define DELAY_ENUMERATOR(id, name, bound_us) DELAY_##id,
enum delay { DELAYS(DELAY_ENUMERATOR) DELAY_COUNT };
#undef DELAY_ENUMERATOR

/* DELAY_PACING_US and so on, for what is derived from a bound. */
#define DELAY_BOUND(id, name, bound_us) DELAY_##id##_US = (bound_us),
enum { DELAYS(DELAY_BOUND) };
#undef DELAY_BOUND

/* The delays of a router or a store. Zeroed, all are on. */
struct delays {
    uint32_t off; /* a bit for each enum delay */
};
_Static_assert(DELAY_COUNT <= 32, "each has a bit");

/* 0: it is off. */
static inline uint64_t delay_bound_us(struct delays delays, enum delay delay) {
#define DELAY_ROW(id, name, bound_us) (bound_us),
    static const uint32_t bounds_us[] = {DELAYS(DELAY_ROW)};
#undef DELAY_ROW
    return delays.off & (1U << delay) ? 0 : bounds_us[delay];
}

/* `names_off` is comma-separated, and may be empty. STATUS_INVALID: `error` has the known names. */
enum status delays_parse(const char *names_off, struct buf *error,
                         struct delays *ret_delays) MUST_CHECK;

#endif
