/* Many transfers in one call, each with its own outcome. Threads: the router's. */
#ifndef FLOTILLA_LEDGER_CALLS_BATCH_H
#define FLOTILLA_LEDGER_CALLS_BATCH_H

#include "layers/ledger/ledger.h"

struct ledger_batch_events {
    /* At most once for each transfer, and FAILED only if it `awaits_seal`. False: the caller has
     * gone, so no further transfer begins. */
    bool (*outcome)(void *ctx, uint32_t index, const struct ledger_reply *reply);
    /* DONE if each transfer has had its outcome. Otherwise FAILED, and some may be done. */
    ledger_done_fn *done;
};

/* As ledger_submit, for LEDGER_MAKE_TRANSFER with up to LEDGER_BATCH_MAX transfers. */
void ledger_submit_batch(const struct ledger_env *env, const struct ledger_request *request,
                         struct ledger_batch_events events, void *ctx);

#endif
