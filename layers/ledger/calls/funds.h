/* What a batch expects its busiest accounts to be able to pay (batch.c, rule 5). Folder-private.
 *
 * An account is *tight* if the batch often both debits and credits it, and its funds do not cover
 * the debits that would be open together. This only orders transfers, and decides nothing. */
#ifndef FLOTILLA_LEDGER_CALLS_FUNDS_H
#define FLOTILLA_LEDGER_CALLS_FUNDS_H

#include "layers/ledger/calls/call.h"

struct ledger_funds;

/* Of the call's transfers, which may be invalid, if `window` of them are open at a time. It lies in
 * the call's arena. NULL: no account can be tight. */
struct ledger_funds *ledger_funds_new(struct ledger_call *call, uint32_t window);
/* The keys to read. */
struct router_request ledger_funds_request(const struct ledger_funds *funds);
/* Takes the rows of those keys. False: the read has failed, the ledger is paused, or no account is
 * tight. */
bool ledger_funds_take(struct ledger_funds *funds, const struct router_reply *reply);

/* Whether the transfer names a tight account. */
bool ledger_funds_concern(const struct ledger_funds *funds, const struct ledger_transfer *transfer);
/* Counts the transfer as done. False, and nothing changes: an account could not pay it now. */
bool ledger_funds_spend(struct ledger_funds *funds, const struct ledger_transfer *transfer);
/* The operations on the available amounts of tight accounts, as in router_request. */
uint16_t ledger_funds_exact_ops(const struct ledger_funds *funds,
                                const struct txn_command *command);

#endif
