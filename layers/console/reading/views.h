/* The console's views of data (docs/console/api.md), at a node. A view makes public calls
 * in its viewer's name (rpc_call_delegate), and turns their answers into JSON. So permissions,
 * limits and audit rules apply as to any client, and nothing is decided here.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_CONSOLE_READING_VIEWS_H
#define FLOTILLA_CONSOLE_READING_VIEWS_H

#include "rpc/placement/console_service.h"

#define CONSOLE_READING_PAGE_MAX 100U

/* A view ignores what it does not take. */
struct console_reading_parameters {
    struct slice key, prefix, ledger, id, cursor;
    struct slice prefixes;     /* of ids, one to a line */
    uint64_t at, after, until; /* versions; 0: not given */
    uint32_t offset, limit;    /* the limit is from 1 to CONSOLE_READING_PAGE_MAX */
    uint32_t seconds;          /* 0: all of the past */
    bool is_of_tuple;          /* the prefix is one of tuples (base/prefix.h) */
};

struct console_reading;
typedef void console_reading_fn(struct console_reading *reading);

/* keys.c */
console_reading_fn console_read_keys, console_read_key, console_read_ledgers;
/* accounts.c, balances.c and transfers.c */
console_reading_fn console_read_accounts, console_read_account, console_read_entries,
    console_read_changes;
console_reading_fn console_read_balances, console_read_trial_balance;
console_reading_fn console_read_pending, console_read_transfer, console_read_transfers;

/* Answers a query that has come with a call, within that call's deadline. It copies what it needs,
 * and calls `done` exactly once, now or later. A failure has the code of the call that failed. */
void console_reading_begin(console_reading_fn *view, const struct rpc_console_query *query,
                           const struct console_reading_parameters *parameters,
                           rpc_console_answer_fn *done, void *ctx);

#endif
