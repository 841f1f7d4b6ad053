/* Ledger.TransferBatch: its messages, around ledger/batch.h. */
#include "ledger/batch.h"

#include "ledger/choice.h"
#include "rpc/kv/kv_messages.h"
#include "rpc/kv/ledger/serving.h"

struct ledger_served_batch {
    Flotilla__V1__TransferBatchResponse response;
    size_t *places; /* in the response, of the transfers that could be read */
};

static bool on_outcome(void *ctx, uint32_t index, const struct ledger_reply *reply) {
    struct ledger_serving *serving = ctx;
    const struct ledger_served_batch *batch = serving->batch;
    Flotilla__V1__TransferResponse *outcome = ledger_outcome_to_proto(&serving->arena, reply);
    if (reply->result == LEDGER_DONE && ledger_has_choices(&serving->request.transfers[index]))
        outcome->transfer = ledger_record_to_proto(&serving->arena, reply->transfers);
    batch->response.results[batch->places[index]] = outcome;
    return !rpc_call_is_cut_off(serving->caller.call);
}

static void on_done(void *ctx, const struct ledger_reply *reply) {
    struct ledger_serving *serving = ctx;
    if (reply->result == LEDGER_DONE)
        ledger_serving_reply(serving, &serving->batch->response.base);
    else
        ledger_serving_fail(serving, reply);
}

/* A transfer that cannot be read gets its outcome here. */
static void read_transfers(struct ledger_serving *serving,
                           const Flotilla__V1__TransferBatchRequest *asked) {
    struct arena *arena = &serving->arena;
    struct ledger_transfer *transfers =
        ARENA_NEW_ARRAY(arena, struct ledger_transfer, asked->n_transfers + 1);
    struct buf error = {0};
    uint32_t count = 0;
    for (size_t i = 0; i < asked->n_transfers; i++) {
        buf_clear(&error);
        if (ledger_transfer_from_proto(arena, asked->transfers[i], &transfers[count], &error))
            serving->batch->places[count++] = i;
        else
            serving->batch->response.results[i] = ledger_outcome_to_proto(
                arena, &(struct ledger_reply){LEDGER_INVALID, slice_from_buf(&error)});
    }
    buf_done(&error);
    serving->request.transfers = transfers;
    serving->request.transfer_count = count;
}

void ledger_serve_batch(struct ledger_serving *serving,
                        const Flotilla__V1__TransferBatchRequest *asked) {
    struct arena *arena = &serving->arena;
    const size_t count = asked->n_transfers;
    struct ledger_served_batch *batch = arena_alloc(arena, sizeof(*batch));
    *batch = (struct ledger_served_batch){FLOTILLA__V1__TRANSFER_BATCH_RESPONSE__INIT,
                                          ARENA_NEW_ARRAY(arena, size_t, count + 1)};
    batch->response.n_results = count;
    batch->response.results = ARENA_NEW_ARRAY(arena, Flotilla__V1__TransferResponse *, count + 1);
    serving->batch = batch;
    read_transfers(serving, asked);
    ledger_submit_batch(&serving->env, &serving->request,
                        (struct ledger_batch_events){on_outcome, on_done}, serving);
}
