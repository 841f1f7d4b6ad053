/* Clients that keep every request that they ever made, and outlive the cluster. Each request has an
 * id, and is sent until it is decided. What they were told is all that the model (model.h) knows.
 */
#ifndef FLOTILLA_TESTS_SIM_BACKUP_LEDGER_H
#define FLOTILLA_TESTS_SIM_BACKUP_LEDGER_H

#include "tests/sim/world.h"

#define LEDGER_OPS_MAX 3u
#define LEDGER_REQUESTS_MAX 1024u

struct ledger_answer {
    enum txn_result result;
    bool replayed;
    uint64_t commit_ts; /* 0: refused */
    uint32_t sum_count;
    int64_t sums[LEDGER_OPS_MAX];
    /* The oracle's newest timestamp when the request was first sent, and when it was answered. A
     * refusal tells no timestamp, but has one between these. */
    uint64_t asked_ts, told_ts;
};

struct ledger_request {
    struct ledger *ledger;
    uint32_t number; /* its place in the ledger */
    struct sim_timer timer;
    struct txn_command command;
    struct txn_guard guard;
    struct txn_op ops[LEDGER_OPS_MAX];
    struct ledger_answer first; /* of the cluster that is backed up */
    struct ledger_answer again; /* of the restored one */
};

struct ledger {
    struct sim *sim;
    struct arena arena; /* requests, keys and values */
    struct sim_timer timer;
    struct ledger_request *requests[LEDGER_REQUESTS_MAX];
    uint32_t count;
    uint32_t undecided;
    struct slice rows[LEDGER_REQUESTS_MAX]; /* keys that somebody has tried to insert */
    uint32_t row_count;
    uint32_t burst_left;
    uint64_t burst_seed; /* not 0: the requests of this burst are alike, so that they form groups */
    bool journals;       /* the adds to half of the accounts leave entries */
    bool deadlines;      /* half of the puts and inserts have one, far ahead */
    bool repeating;
    uint32_t repeated; /* requests that were sent to the restored cluster */
};

void ledger_start(struct ledger *ledger, struct sim *sim);
void ledger_stop(struct ledger *ledger); /* no new requests */
/* Sends every request again. All must have been decided. */
void ledger_repeat(struct ledger *ledger);
bool ledger_is_idle(const struct ledger *ledger);
/* NULL: no request has this id. */
const struct ledger_request *ledger_find(const struct ledger *ledger, struct slice request_id);
void ledger_done(struct ledger *ledger);

#endif
