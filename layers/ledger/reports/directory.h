/* The accounts of a report's page, as they are at its snapshot. */
#ifndef FLOTILLA_LEDGER_REPORTS_DIRECTORY_H
#define FLOTILLA_LEDGER_REPORTS_DIRECTORY_H

#include "layers/ledger/reports/report.h"

/* For a page that does not list them. An audit rule would take 1,000 for an export. */
#define LEDGER_REPORT_ACCOUNTS 512U

/* The call's `state` begins with it. */
struct ledger_directory {
    uint32_t count;
    struct ledger_account *accounts; /* in the order of their ids */
    struct slice end;                /* the directory's key behind the page; empty: it has none */
    bool has_old_row;                /* of the directory: it was there at the first page */
    /* For each: the versions of its counters. Their journals have no later entries. */
    struct ledger_counter_versions {
        uint64_t available, held;
    } * versions;
    /* For each: it is not known to have been live at the first page. So its entries up to the
     * report's moment may have been imported since, and earlier pages may lack their other legs. */
    bool *is_new;
    ledger_step_fn *then;
};

/* As ledger_report_begin, for the accounts whose ids begin with the request's `id`. */
void ledger_directory_begin(struct ledger_call *call, ledger_step_fn *then);
/* Reads the next accounts, and gives the reply a cursor if more may follow. */
void ledger_directory_read(struct ledger_call *call, uint32_t limit, ledger_step_fn *then);
/* Reads those of the request's `names` that exist. */
void ledger_directory_read_named(struct ledger_call *call, ledger_step_fn *then);
/* Ends the page early: the next one begins with this account. */
void ledger_directory_continue_at(struct ledger_call *call, uint32_t account, uint64_t after);

#endif
