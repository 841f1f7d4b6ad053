/* The console's views of data (docs/reference/console-api.md), at a node. A view makes public calls
 * in its viewer's name (rpc_call_delegate), and turns their answers into JSON. So permissions,
 * limits and audit rules apply as to any client, and nothing is decided here.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_KV_VIEWS_VIEWS_H
#define FLOTILLA_RPC_KV_VIEWS_VIEWS_H

#include "rpc/placement/console_service.h"

#define KV_VIEW_PAGE_MAX 100U

/* A view ignores what it does not take. */
struct kv_view_parameters {
    struct slice key, prefix, ledger, id, cursor;
    struct slice prefixes;     /* of ids, one to a line */
    uint64_t at, after, until; /* versions; 0: not given */
    uint32_t offset, limit;    /* the limit is from 1 to KV_VIEW_PAGE_MAX */
    uint32_t seconds;          /* 0: all of the past */
    bool is_of_tuple;          /* the prefix is one of tuples (base/prefix.h) */
};

struct kv_reading;
typedef void kv_view_fn(struct kv_reading *reading);

/* keys.c */
kv_view_fn kv_view_keys, kv_view_key, kv_view_ledgers;
/* accounts.c, balances.c and transfers.c */
kv_view_fn kv_view_accounts, kv_view_account, kv_view_entries, kv_view_changes;
kv_view_fn kv_view_balances, kv_view_trial_balance;
kv_view_fn kv_view_pending, kv_view_transfer, kv_view_transfers;

/* Answers a query that has come with a call, within that call's deadline. It copies what it needs,
 * and calls `done` exactly once, now or later. A failure has the code of the call that failed. */
void kv_view_read(kv_view_fn *view, const struct rpc_console_query *query,
                  const struct kv_view_parameters *parameters, rpc_console_answer_fn *done,
                  void *ctx);

#endif
