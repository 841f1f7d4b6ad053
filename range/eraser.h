/* Takes deleted data under a prefix out of the nodes' files (docs/internals/erasing.md). It has one
 * question at a time, which its owner puts to placement or to a node.
 *
 * 1. It calls the data gone only if, in one pass, every node was searched, then all gave up their
 *    logs, then all were purged, and nothing was found or has moved.
 * 2. It removes nothing that a read or a retry can see.
 * 3. It stores no state, so its owner may drop it at any step.
 *
 * Threads: one. */
#ifndef FLOTILLA_RANGE_ERASER_H
#define FLOTILLA_RANGE_ERASER_H

#include "base/control/control.h"
#include "base/prng.h"
#include "range/erasure.h"
#include "range/maintenance.h"

struct range_eraser_config {
    struct slice prefix; /* borrowed */
    uint64_t ts;         /* what was deleted up to this timestamp is erased */
    uint64_t timeout_us; /* of a wait without progress */
    bool waits_for_records;
    uint64_t seed;
};

/* eraser/eraser.c has the transitions. */
enum range_eraser_step {
    RANGE_ERASER_NODES, /* asks placement for all nodes that it knows; a pass begins */
    RANGE_ERASER_SURVEY,
    RANGE_ERASER_SEARCH,
    RANGE_ERASER_HOLDS, /* asks placement for CONTROL_LIST */
    RANGE_ERASER_SUMMARIES,
    RANGE_ERASER_LOGS,
    RANGE_ERASER_SHARED_LOGS,
    RANGE_ERASER_FILES,
    RANGE_ERASER_RECHECK,
    RANGE_ERASER_ENDED,
};

/* What may remain on a node, beside the counts of its engine. */
enum range_eraser_count {
    RANGE_ERASER_COUNT_LOGS = STORAGE_ERASE_COUNTS,
    RANGE_ERASER_COUNT_SUMMARIES,
    RANGE_ERASER_COUNT_BOUNDS,
    RANGE_ERASER_COUNT_REMOVED_BOUNDS,
    RANGE_ERASER_COUNTS,
};

struct range_eraser_node {
    uint64_t node_id;
    struct buf failure; /* why its last question was not answered; empty: it was */
    struct range_erasure_node facts;
    struct storage_erase_result found; /* by its last search, and by its purge */
    uint64_t tidy_since_us;            /* by its clock: its workers have to tidy after this */
    uint64_t logs_left;                /* replicas that lag, are missing, or have old entries */
    bool searched;                     /* its last search was finished */
    bool purged;
    bool lacks_room; /* for its purge */
    bool lagged;     /* its search came before a deletion that it has applied since */
};

/* A wait that ends when it has made no progress for the timeout. Begins as zeros. */
struct range_eraser_wait {
    uint64_t least;       /* work that was left, at best */
    uint64_t progress_us; /* when that fell, or a time before which none is expected */
    uint64_t pause_us;
};

/* Its owner only reads the fields. */
struct range_eraser {
    struct range_eraser_config config;

    /* The next question, which is not to be asked before `due_us`. Unless the step asks placement,
     * it is `request`, for `nodes[asked]`. */
    enum range_eraser_step step;
    uint64_t due_us;
    size_t asked;
    struct range_maintenance request;

    /* What the last pass has found. */
    unsigned passes;
    struct range_eraser_node *nodes;
    size_t node_count;
    struct range_erasure_replicas replicas; /* by range and node */
    struct buf holds_reply;                 /* an encoded control_reply */
    bool expired;                           /* all that it waits for has left the history */
    bool tidied;                            /* every node has given up its logs and summaries */
    bool moved;                             /* a range of the prefix has changed meanwhile */

    struct prng prng;
    uint64_t now_us, began_us, began_ts;
    struct range_eraser_wait wait;        /* of the step */
    struct range_eraser_wait engine_wait; /* for the search or purge of one node */
    uint64_t holds_sum;                   /* as of the last search */
    struct range_erasure_replicas uncut;  /* the replicas before the logs were cut */
    uint64_t ranges_hash;                 /* before the files were rewritten */
};

/* `list` is placement's answer to CONTROL_LIST, and is not older than `config->ts`. */
void range_eraser_init(struct range_eraser *eraser, const struct range_eraser_config *config,
                       const struct control_reply *list, uint64_t now_us);
void range_eraser_done(struct range_eraser *eraser);

/* ---- the answers; each leads to the next question ---- */

void range_eraser_take_nodes(struct range_eraser *eraser, const uint64_t *node_ids, size_t count,
                             uint64_t now_us);
/* NULL: placement did not answer. */
void range_eraser_take_holds(struct range_eraser *eraser, const struct control_reply *list,
                             uint64_t now_us);
/* Unless the node has answered, `reply` is a sentence that names it and says why not. */
void range_eraser_take_reply(struct range_eraser *eraser, bool answered, struct slice reply,
                             uint64_t now_us);

/* ---- the findings ---- */

/* Once it has ended. */
bool range_eraser_is_gone(const struct range_eraser *eraser);
/* `what` is below RANGE_ERASER_COUNTS. */
uint64_t range_eraser_count(const struct range_eraser *eraser, const struct range_eraser_node *node,
                            unsigned what);
/* How long after its start the rows that it waits for should be gone. */
uint64_t range_eraser_due_ms(const struct range_eraser *eraser);
/* Placement's last list, which borrows from the eraser and from `holds`. */
struct control_reply range_eraser_holds(const struct range_eraser *eraser,
                                        struct history_hold holds[HISTORY_HOLDS_MAX]);
/* Whether the hold keeps history that the erasure waits for. */
bool range_eraser_is_held_by(const struct range_eraser *eraser, const struct history_hold *hold);

#endif
