/* Ledger.TransferBatch. Its transfers are separate calls of ledger/, a window of them at a time.
 *
 * A failure ends the whole call, since the client then repeats it. So that a repeat does not meet
 * the same fate, a transfer that begins after another has been answered counts as admitted work. */
#include "rpc/kv/kv_messages.h"
#include "rpc/kv/ledger/serving.h"

#define WINDOW 256U
#define FIRST_WINDOW 16U /* until one transfer has shown whether the batch is a repeat */
/* Legs, guards and operations. Wide transfers commit alone, and too many of them at once wait for
 * each other's locks until they have to begin again. */
#define WINDOW_STEPS 2048U

struct batch {
    struct ledger_serving *serving;
    const Flotilla__V1__TransferBatchRequest *asked;
    Flotilla__V1__TransferBatchResponse response;
    uint32_t begun, open;
    size_t open_steps;
    bool is_beginning;           /* inside `begin_more`, which a transfer may answer at once */
    bool is_admitted;            /* a transfer has been decided */
    bool has_replayed;           /* so it is probably a repeat */
    bool has_written;            /* by this call */
    struct ledger_reply failure; /* the first; result 0: there is none */
};

struct item {
    struct batch *batch;
    uint32_t index;
    struct ledger_transfer transfer;
    struct ledger_request request;
};

static void begin_more(struct batch *batch);

static size_t steps_of(const struct batch *batch, uint32_t index) {
    const Flotilla__V1__NewTransfer *transfer = batch->asked->transfers[index];
    return transfer->n_legs + transfer->n_guards + transfer->n_operations;
}

static void note_failure(struct batch *batch, const struct ledger_reply *reply) {
    if (batch->failure.result != 0) return;
    batch->failure = (struct ledger_reply){.result = LEDGER_FAILED,
                                           .text = arena_copy(&batch->serving->arena, reply->text),
                                           .failure = reply->failure};
}

static void on_transfer(void *ctx, const struct ledger_reply *reply) {
    const struct item *item = ctx;
    struct batch *batch = item->batch;
    if (reply->result == LEDGER_FAILED)
        note_failure(batch, reply);
    else
        batch->response.results[item->index] =
            ledger_outcome_to_proto(&batch->serving->arena, reply);
    const bool is_decided = reply->result == LEDGER_DONE || reply->result == LEDGER_DECLINED;
    batch->is_admitted |= is_decided;
    batch->has_replayed |= reply->replayed;
    batch->has_written |= (is_decided && !reply->replayed) || reply->failure.code == ROUTER_UNKNOWN;
    batch->open--;
    batch->open_steps -= steps_of(batch, item->index);
    if (!batch->is_beginning) begin_more(batch);
}

static void begin_next(struct batch *batch) {
    struct ledger_serving *serving = batch->serving;
    struct item *item = arena_alloc(&serving->arena, sizeof(*item));
    struct buf error = {0};
    *item = (struct item){.batch = batch, .index = batch->begun++, .request = serving->request};
    item->request.transfer_count = 1;
    item->request.transfers = &item->transfer;
    item->request.is_admitted = batch->is_admitted;
    item->request.may_be_repeat = batch->has_replayed;
    batch->open++;
    batch->open_steps += steps_of(batch, item->index);
    if (ledger_transfer_from_proto(&serving->arena, batch->asked->transfers[item->index],
                                   &item->transfer, &error))
        ledger_submit(&serving->env, &item->request, on_transfer, item);
    else
        on_transfer(item, &(struct ledger_reply){LEDGER_INVALID, slice_from_buf(&error)});
    buf_done(&error);
}

static void begin_more(struct batch *batch) {
    const size_t count = batch->asked->n_transfers;
    if (batch->begun < count && rpc_call_is_cut_off(batch->serving->caller.call))
        note_failure(batch,
                     &(struct ledger_reply){.text = SLICE_LITERAL("the server has ended the call"),
                                            .failure.code = ROUTER_UNAVAILABLE});
    const uint32_t window = batch->is_admitted || count <= WINDOW ? WINDOW : FIRST_WINDOW;
    batch->is_beginning = true;
    while (batch->failure.result == 0 && batch->begun < count && batch->open < window &&
           batch->open_steps < WINDOW_STEPS)
        begin_next(batch);
    batch->is_beginning = false;
    if (batch->open > 0) return;
    /* A standby's refusal says that nothing has changed. The client's repeat will hear it. */
    if (batch->has_written && batch->failure.failure.code == ROUTER_INVALID)
        batch->failure.failure = (struct router_reply){.code = ROUTER_UNAVAILABLE};
    if (batch->failure.result != 0)
        ledger_serving_fail(batch->serving, &batch->failure);
    else
        ledger_serving_reply(batch->serving, &batch->response.base);
}

void ledger_serve_batch(struct ledger_serving *serving,
                        const Flotilla__V1__TransferBatchRequest *asked) {
    struct batch *batch = arena_alloc(&serving->arena, sizeof(*batch));
    *batch = (struct batch){.serving = serving,
                            .asked = asked,
                            .response = FLOTILLA__V1__TRANSFER_BATCH_RESPONSE__INIT};
    batch->response.n_results = asked->n_transfers;
    batch->response.results =
        ARENA_NEW_ARRAY(&serving->arena, Flotilla__V1__TransferResponse *, asked->n_transfers + 1);
    serving->env.pause = NULL;
    begin_more(batch);
}
