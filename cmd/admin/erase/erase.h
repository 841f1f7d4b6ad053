/* What the files of `flotilla admin erase` share. docs/internals/erasing.md has the procedure. */
#ifndef FLOTILLA_CMD_ADMIN_ERASE_H
#define FLOTILLA_CMD_ADMIN_ERASE_H

#include "program/maintenance.h"
#include "range/erasure.h"

#define ERASE_COMMAND "admin erase"

struct erase_node {
    uint64_t node_id;
    struct buf failure; /* why its last question was not answered; empty: it was */
    struct range_erasure_node facts;
    struct storage_erase_result found; /* by its last search, and by its purge */
    uint64_t tidy_since_us;            /* by its clock: its workers have to tidy after this */
    uint64_t logs_left;                /* replicas that lag, are missing, or have old entries */
    bool searched;                     /* its last search was finished */
    bool purged;
    bool lagged; /* its search came before a deletion that it has applied since */
};

struct erase {
    struct slice prefix;
    uint64_t timeout_us; /* of a wait without progress */
    bool waits_for_records;

    struct maintenance session;
    bool refused; /* the user may not erase; the session has the error */
    uint64_t ts;  /* what was deleted up to this timestamp is erased */
    uint64_t began_us;
    struct buf holds_reply; /* an encoded control_reply, as of the last search */

    /* Of the last pass over the nodes. */
    struct erase_node *nodes;
    size_t node_count;
    struct range_erasure_replicas replicas; /* by range and node */
    bool tidied;                            /* every node has given up its logs and summaries */
    bool moved;                             /* a range of the prefix has changed meanwhile */
};

/* ---- steps.c ---- */

/* False: it could not be carried out, and the session's error says why. Otherwise the fields tell
 * how far it came. */
bool erase_run(struct erase *erase) MUST_CHECK;
void erase_done(struct erase *erase);

/* ---- ask.c ---- */

/* A wait that ends when it has made no progress for the timeout. Begins as zeros. */
struct erase_wait {
    uint64_t least;       /* work that was left, at best */
    uint64_t progress_us; /* when that fell, or a time before which none is expected */
    uint64_t pause_us;
};

/* Pauses, longer each time. False: the wait is over. */
bool erase_wait_on(struct erase *erase, struct erase_wait *wait, uint64_t left);
/* Reads the time and the holds. The reply borrows from `erase->holds_reply` and `holds`. */
bool erase_ask_holds(struct erase *erase) MUST_CHECK;
struct control_reply erase_holds(const struct erase *erase,
                                 struct history_hold holds[HISTORY_HOLDS_MAX]);
/* Renews `replicas` and the facts of all nodes, after asking each to tidy or not. Returns how many
 * nodes did not answer. */
size_t erase_list(struct erase *erase, bool tidies);
/* A search or a purge, to its end. False: the node's `failure` says why not. */
bool erase_ask_engine(struct erase *erase, struct erase_node *node,
                      enum range_maintenance_kind kind,
                      struct storage_erase_result *ret_result) MUST_CHECK;
/* The first replica of the range, or the one on the node (0: any). NULL: none was listed. */
const struct range_erasure_replica *erase_find(const struct range_erasure_replicas *replicas,
                                               uint64_t range_id, uint64_t node_id);

/* ---- report.c ---- */

/* Whether the hold keeps history that the erasure waits for. */
bool erase_is_held_by(const struct erase *erase, const struct history_hold *hold);
/* Prints the result. True: nothing remains. */
bool erase_report(const struct erase *erase, bool json, bool hex);

#endif
