/* Reads the records of as many transfers as fit into one answer. */
#ifndef FLOTILLA_LEDGER_REPORTS_RECORDS_H
#define FLOTILLA_LEDGER_REPORTS_RECORDS_H

#include "layers/ledger/calls/call.h"

struct ledger_records {
    uint32_t count; /* of the first ids, which were read; at least one, if there is any */
    struct ledger_history **items; /* for each of those; NULL: it has no record */
    /* ---- private ---- */
    uint64_t at;
    const struct slice *ids;
    uint32_t id_count;
    size_t bytes, legs;
    ledger_step_fn *then;
};

/* Borrows the ids. `then` finds the result in `call->records`. */
void ledger_read_records(struct ledger_call *call, uint64_t at, const struct slice *ids,
                         uint32_t count, ledger_step_fn *then);

#endif
