/* What the pages of all lists share: the moment, the scan of an index, and the cursor. */
#ifndef FLOTILLA_LEDGER_REPORTS_REPORT_H
#define FLOTILLA_LEDGER_REPORTS_REPORT_H

#include "layers/ledger/calls/call.h"
#include "layers/ledger/calls/cursor.h"

struct ledger_report {
    struct slice index;           /* what all keys of the index begin with */
    struct ledger_position start; /* of this page, with the moment of all pages */
    uint64_t snapshot;            /* of this page; it is not before that moment */
    bool is_first_page;
    ledger_step_fn *then;
};

/* Reads the request's cursor, and settles the moment. `then` finds them in `call->report`. The
 * reply has its `at` then, and is `exact` unless the cluster had not reached `until`. */
void ledger_report_begin(struct ledger_call *call, struct slice index, ledger_step_fn *then);
uint32_t ledger_report_limit(const struct ledger_call *call);
/* Scans the index from the page's start on. */
void ledger_report_scan(struct ledger_call *call, uint64_t at, uint32_t limit,
                        ledger_reply_fn *then);
/* Gives the reply a cursor to that key of the index. `after` is as in ledger_position. */
void ledger_report_continue_at(struct ledger_call *call, struct slice key, uint64_t after);

#endif
