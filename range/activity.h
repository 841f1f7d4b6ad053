/* What a node has done of late, for the console: how many reads, writes and conflicts, on which
 * keys, and which writes were slow. Workers note it; whoever takes it gets what came since the last
 * taking.
 *
 * Keys are sampled. Each operation draws a number and is kept when that is below a threshold, which
 * is halved whenever the samples are too many. So all operations have the same chance, and nearly
 * all cost one multiplication. A sample is the beginning of a key, or all of it, so only who may
 * read it is shown it (docs/security.md). */
#ifndef FLOTILLA_RANGE_ACTIVITY_H
#define FLOTILLA_RANGE_ACTIVITY_H

#include "base/control/stall.h"
#include "base/telemetry/key_counts.h"

struct range_store;

#define RANGE_SAMPLES_MAX 512u       /* of a worker, for each kind */
#define RANGE_ACTIVITY_KEYS_MAX 256u /* of a node, for each kind */
#define RANGE_SLOW_WRITES_MAX 16u    /* of a worker and of a node; more are only in the log */
#define RANGE_SLOW_KEY_BYTES_MAX 192u

/* All reserved keys count as one, which has so many bytes of their prefix. */
#define RANGE_ACTIVITY_RESERVED_BYTES 63u

/* A write is a command at its leader, refused or not. A read is one key, or one scan. A conflict is
 * a write that was refused because a key had been written since its transaction's snapshot. */
enum range_operation { RANGE_WRITES, RANGE_READS, RANGE_CONFLICTS, RANGE_OPERATIONS };

/* As stages.c explains them, in their order. */
#define RANGE_SLOW_STAGES 7u
extern const char *const range_slow_stage_names[RANGE_SLOW_STAGES];

struct range_slow_write {
    uint64_t at_us; /* of its answer, on the store's clock */
    uint64_t range_id, index;
    uint32_t commands; /* that went this way together */
    bool expired;      /* its deadline passed, in the last stage that has any time */
    uint64_t total_us, stage_us[RANGE_SLOW_STAGES];
    uint64_t fsync_us;                  /* a part of the quorum */
    char key[RANGE_SLOW_KEY_BYTES_MAX]; /* as log_key shows it; empty: not known */
};

struct range_activity {
    uint64_t operations[RANGE_OPERATIONS];    /* exact */
    struct key_counts keys[RANGE_OPERATIONS]; /* estimates; owned */
    uint32_t slow_count;
    struct range_slow_write slow[RANGE_SLOW_WRITES_MAX];
};

/* Any thread. The result needs range_activity_done. */
void range_store_take_activity(struct range_store *store, struct range_activity *ret_activity);
void range_activity_done(struct range_activity *activity);

/* ---- what keeps writes from going through, for heartbeats; any thread ---- */

/* Nothing is reported before it has lasted so long. */
#define RANGE_STALL_MS UINT64_C(5000)
#define RANGE_STALL_LOCK_MS UINT64_C(10000)
#define RANGE_STALL_EXPIRY_MS UINT64_C(30000)

/* About a second old. It waits for no turn, so it also tells of a worker that stands still. */
struct stalls range_store_stalls(struct range_store *store);

/* For how long the node's reaper has been late; 0: it is not. */
struct range_overdue {
    uint64_t expiry_ms, refused_holds_ms;
};
void range_store_set_overdue(struct range_store *store, struct range_overdue overdue);

#endif
