/* Calls of flotilla.v1.Ledger that block. The functions of flotilla.h and the commands of
 * cmd/ledger/ are both made of it.
 *
 * Threads: the client's. */
#ifndef FLOTILLA_CLIENTS_C_LEDGER_CALLER_H
#define FLOTILLA_CLIENTS_C_LEDGER_CALLER_H

#include "clients/c/client.h"
#include "layers/ledger/rpc/client.h"

struct library_ledger_call {
    struct ledger_request request; /* its deadline is ignored */
    uint64_t timeout_us;           /* of all attempts */
    bool is_batch;
};

/* Both clients share a loop. An interruption cancels all calls of `ledgers`. The reply is as
 * layers/ledger/rpc/client.h describes it, so a later call replaces it. */
const struct ledger_reply *library_ledger_call(struct library_client *client,
                                               struct ledger_client *ledgers,
                                               const struct library_ledger_call *call);

#endif
