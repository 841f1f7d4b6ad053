/* The expirer's visit to one ledger: it reads a page of deadlines from the node's own replica, and
 * lets the transfers expire that are due. Folder-private. */
#ifndef FLOTILLA_LEDGER_JOBS_EXPIRER_VISIT_H
#define FLOTILLA_LEDGER_JOBS_EXPIRER_VISIT_H

#include "layers/ledger/ledger.h"

#define LEDGER_EXPIRER_TIMEOUT_US UINT64_C(3000000) /* of each request and call */
#define LEDGER_NO_DEADLINE UINT64_MAX

struct ledger_visit {
    /* ---- set by the owner, and borrowed until the end ---- */
    struct arena arena;           /* for both to use; the owner frees it */
    const struct ledger_env *env; /* it has a clock */
    struct slice ledger;
    struct ledger_span keys;
    uint32_t row_limit;
    uint32_t *load;         /* the visit adds the number of calls that it has or may still make */
    const bool *is_stopped; /* then it sends nothing more */
    void (*done)(struct ledger_visit *visit); /* once, possibly before `begin` returns */
    /* ---- for the owner to read at the end ---- */
    uint64_t as_of;      /* the page shows all writes up to this timestamp; 0: it was not read */
    uint64_t left_ms;    /* the first deadline that it has seen and left, or LEDGER_NO_DEADLINE */
    uint64_t damaged_ms; /* likewise, of those that only a repair can end */
    struct slice resume; /* more may be due from this key on; empty: nothing is */
    bool is_hindered;    /* by a pause, a failure, or an oracle that lags */
    /* ---- private ---- */
    struct ledger_expiry *expiries;
    uint32_t count, open, own_load;
};

void ledger_visit_begin(struct ledger_visit *visit);

#endif
