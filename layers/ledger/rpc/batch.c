/* Ledger.TransferBatch: its messages, around layers/ledger/calls/batch.h. */
#include "layers/ledger/calls/batch.h"

#include "layers/ledger/calls/choice.h"
#include "layers/ledger/rpc/serving.h"
#include "rpc/kv/kv_messages.h"

struct ledger_served_batch {
    Flotilla__V1__TransferBatchResponse response;
    size_t *places; /* in the response, of the transfers that could be read */
    bool with_unknown;
    uint32_t unknown_count;
    struct ledger_reply first_unknown; /* its failure and text, in the arena */
};

static void note_unknown(struct ledger_serving *serving, const struct ledger_reply *reply) {
    struct ledger_served_batch *batch = serving->batch;
    if (batch->unknown_count++ > 0) return;
    batch->first_unknown = (struct ledger_reply){
        .result = LEDGER_FAILED,
        .text = arena_copy(&serving->arena, reply->text),
        .failure = {.code = reply->failure.code, .retry_after_us = reply->failure.retry_after_us}};
}

/* A client that does not know the result UNKNOWN could take it for a final refusal. */
static void fail_for_unknown(struct ledger_serving *serving) {
    const struct ledger_served_batch *batch = serving->batch;
    const uint32_t count = serving->request.transfer_count;
    struct ledger_reply failure = batch->first_unknown;
    struct buf text = {0};
    buf_printf(&text,
               "the batch has stopped with %u of %u outcomes known, and a repeat goes on from "
               "there: ",
               count - batch->unknown_count, count);
    buf_append(&text, failure.text);
    failure.text = slice_from_buf(&text);
    ledger_serving_fail(serving, &failure);
    buf_done(&text);
}

static bool on_outcome(void *ctx, uint32_t index, const struct ledger_reply *reply) {
    struct ledger_serving *serving = ctx;
    const struct ledger_served_batch *batch = serving->batch;
    Flotilla__V1__TransferResponse *outcome = ledger_outcome_to_proto(&serving->arena, reply);
    if (reply->result == LEDGER_DONE && ledger_has_choices(&serving->request.transfers[index]))
        outcome->transfer = ledger_record_to_proto(&serving->arena, reply->transfers);
    batch->response.results[batch->places[index]] = outcome;
    if (reply->result == LEDGER_FAILED) note_unknown(serving, reply);
    return !rpc_call_is_cut_off(serving->caller.call);
}

static void on_done(void *ctx, const struct ledger_reply *reply) {
    struct ledger_serving *serving = ctx;
    if (reply->result != LEDGER_DONE)
        ledger_serving_fail(serving, reply);
    else if (serving->batch->unknown_count > 0 && !serving->batch->with_unknown)
        fail_for_unknown(serving);
    else
        ledger_serving_reply(serving, &serving->batch->response.base);
}

/* The batch as a whole was admitted only for transfers that are not forced. */
static enum router_code read_transfer(struct ledger_serving *serving,
                                      const Flotilla__V1__NewTransfer *asked,
                                      struct ledger_transfer *transfer, struct buf *error) {
    if (!ledger_transfer_from_proto(&serving->arena, asked, transfer, error)) return ROUTER_INVALID;
    if (!transfer->forced) return ROUTER_OK;
    const struct ledger_request alone = {.op = LEDGER_MAKE_TRANSFER,
                                         .ledger = serving->request.ledger,
                                         .transfer_count = 1,
                                         .transfers = transfer};
    return ledger_serving_admit(serving, &alone, error);
}

/* A transfer that cannot be read, or is denied, gets its outcome here. False: the call is answered.
 */
static bool read_transfers(struct ledger_serving *serving,
                           const Flotilla__V1__TransferBatchRequest *asked) {
    struct arena *arena = &serving->arena;
    struct ledger_transfer *transfers =
        ARENA_NEW_ARRAY(arena, struct ledger_transfer, asked->n_transfers + 1);
    struct buf error = {0};
    uint32_t count = 0;
    for (size_t i = 0; i < asked->n_transfers; i++) {
        buf_clear(&error);
        const enum router_code code =
            read_transfer(serving, asked->transfers[i], &transfers[count], &error);
        if (code == ROUTER_OK) {
            serving->batch->places[count++] = i;
            continue;
        }
        const struct ledger_reply refusal = ledger_refusal(code, slice_from_buf(&error));
        if (refusal.result == LEDGER_FAILED) {
            ledger_serving_fail(serving, &refusal);
            buf_done(&error);
            return false;
        }
        serving->batch->response.results[i] = ledger_outcome_to_proto(arena, &refusal);
    }
    buf_done(&error);
    serving->request.transfers = transfers;
    serving->request.transfer_count = count;
    return true;
}

void ledger_serve_batch(struct ledger_serving *serving,
                        const Flotilla__V1__TransferBatchRequest *asked) {
    struct arena *arena = &serving->arena;
    const size_t count = asked->n_transfers;
    struct ledger_served_batch *batch = arena_alloc(arena, sizeof(*batch));
    *batch = (struct ledger_served_batch){FLOTILLA__V1__TRANSFER_BATCH_RESPONSE__INIT,
                                          ARENA_NEW_ARRAY(arena, size_t, count + 1)};
    batch->with_unknown = asked->with_unknown;
    batch->response.n_results = count;
    batch->response.results = ARENA_NEW_ARRAY(arena, Flotilla__V1__TransferResponse *, count + 1);
    serving->batch = batch;
    if (!read_transfers(serving, asked)) return;
    ledger_submit_batch(&serving->env, &serving->request,
                        (struct ledger_batch_events){on_outcome, on_done}, serving);
}
