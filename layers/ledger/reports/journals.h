/* Reads pages of several journals side by side, at one snapshot. */
#ifndef FLOTILLA_LEDGER_REPORTS_JOURNALS_H
#define FLOTILLA_LEDGER_REPORTS_JOURNALS_H

#include "layers/ledger/calls/call.h"

#define LEDGER_JOURNALS_MAX 64U

struct ledger_journals {
    uint64_t snapshot;
    uint32_t count;
    struct ledger_journal {
        struct router_statement_request page;
        uint32_t tag; /* the owner's */
    } items[LEDGER_JOURNALS_MAX];
    /* Gets the pages in order, once all are read. It must neither send nor answer. */
    void (*take)(struct ledger_call *call, uint32_t tag, const struct router_statement *page);
};

/* Copies `journals`. If a read fails, the call fails once the others have ended. */
void ledger_read_journals(struct ledger_call *call, const struct ledger_journals *journals,
                          ledger_step_fn *then);

#endif
