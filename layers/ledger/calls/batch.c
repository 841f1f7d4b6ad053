/* A batch's transfers are separate calls, a window of them at a time. If one fails, so does the
 * batch, and its client repeats it whole. These rules make each repeat get further:
 *
 * 1. A repeat looks up the records of all its ids in one read, so a decided transfer costs no
 *    request of its own. Reading a few ids first spares a new batch that read.
 * 2. A batch that is told to wait before it has decided anything waits here, since a repeat would
 *    have to pay for its look-up again. Once it has got further, it leaves that to its client:
 *    a short attempt is over before the client's next one can race it.
 * 3. A transfer that awaits the seal of an account fails alone, as its own outcome.
 * 4. After its first answer, a batch counts as admitted work.
 *
 * One more rule saves work:
 *
 * 5. Escrow adds cannot count on each other, so a round decides only a few transfers of a tight
 *    account (funds.h). Those transfers are deferred, and then go in sequences (router_request):
 *    the batch reads the funds, and puts each debit behind the credits that cover it.
 *
 * Every request goes through the caller's port, and counts against the caller's limits. */
#include "layers/ledger/calls/batch.h"

#include "base/numbers.h"
#include "layers/ledger/calls/call.h"
#include "layers/ledger/calls/funds.h"
#include "layers/ledger/calls/repeat.h"
#include "layers/ledger/calls/validate.h"
#include "router/reply_text.h"

#define WINDOW 256U
/* Legs, guards and operations. Wide transfers commit alone, and too many of them at once wait for
 * each other's locks until they have to begin again. */
#define WINDOW_STEPS 2048U
#define SAMPLE_IDS 8U
#define PAUSE_US_MIN 10000U
#define PAUSES_MAX 8U /* without an answer between them */
#define SEQUENCE_MAX TXN_PART_MEMBERS_MAX
#define SEQUENCE_MIN 8U /* fewer are not worth a read */
#define SEQUENCE_PASSES_MAX 16U
#define FUNDS_PATIENCE_US 2000000U

enum item_state { ITEM_WAITING, ITEM_DEFERRED, ITEM_OPEN, ITEM_ANSWERED };
enum look_up { LOOK_UP_NOT_NEEDED, LOOK_UP_DUE, LOOK_UP_OVER };

struct item {
    struct ledger_call *call; /* of the batch */
    struct ledger_request request;
    enum item_state state;
};

struct batch {
    struct ledger_batch_events events;
    struct item *items;
    uint32_t count, answered;
    uint32_t next; /* no item before it is waiting, unless there is an `obstacle` */
    uint32_t window, open, pauses;
    size_t open_steps;
    enum look_up look_up;
    uint32_t looked_up;         /* so many of the first items */
    struct ledger_funds *funds; /* NULL: no account can be tight */
    bool must_read_funds;       /* before any transfer begins */
    uint32_t deferred;
    bool is_beginning; /* it is submitting transfers, which may be answered at once */
    bool has_decided;  /* this call has stored an outcome */
    bool is_in_doubt;  /* it may have */
    /* A failure, which counts if its code is not OK. After it, no transfer begins. */
    struct router_reply obstacle;
};

static void go_on(struct ledger_call *call);

static uint64_t left_us(const struct ledger_call *call) {
    const uint64_t deadline_us = call->request->deadline_us;
    return deadline_us - min_u64(call->env.port.now_us(call->env.port.ctx), deadline_us);
}

/* Keeps the first one, unless that only asks for a wait. */
static void note_obstacle(struct ledger_call *call, const struct router_reply *failure,
                          struct slice text) {
    struct router_reply *kept = &((struct batch *)call->state)->obstacle;
    ASSERT_CMP(failure->code, !=, ROUTER_OK);
    if (kept->code != ROUTER_OK && (kept->code != ROUTER_BUSY || failure->code == ROUTER_BUSY))
        return;
    *kept = (struct router_reply){.code = failure->code,
                                  .reason = failure->reason,
                                  .text = arena_copy(&call->arena, text),
                                  .retry_after_us = failure->retry_after_us};
}

static void tell_outcome(struct item *item, const struct ledger_reply *reply) {
    struct ledger_call *call = item->call;
    struct batch *batch = call->state;
    ASSERT(item->state != ITEM_ANSWERED && (reply->result != LEDGER_FAILED || reply->awaits_seal));
    batch->deferred -= item->state == ITEM_DEFERRED;
    item->state = ITEM_ANSWERED;
    batch->answered++;
    batch->pauses = 0;
    if (!batch->events.outcome(call->ctx, (uint32_t)(item - batch->items), reply))
        batch->obstacle = (struct router_reply){
            .code = ROUTER_UNAVAILABLE, .text = SLICE_LITERAL("the server has ended the call")};
}

/* ---- rule 1. These reads only save work: each transfer can find its record by itself. ---- */

static struct slice record_key(struct ledger_call *call, uint32_t index) {
    const struct slice hash = ledger_hash(&call->arena, call->request->transfers[index].id);
    return ledger_transfer_key(call, LEDGER_ROW_RECORD, hash);
}

/* A range that is down must leave time for the transfers that do not need it. */
static void send_get(struct ledger_call *call, struct router_request get, router_done_fn *done) {
    get.op = ROUTER_GET;
    const uint64_t latest_us = call->request->deadline_us - left_us(call) / 2;
    if (get.deadline_us == 0 || get.deadline_us > latest_us) get.deadline_us = latest_us;
    get.is_admitted = call->is_admitted;
    call->env.port.submit(call->env.port.ctx, &get, done, call);
}

static void note_read(struct ledger_call *call, const struct router_reply *reply) {
    struct batch *batch = call->state;
    if (reply->code == ROUTER_OK)
        call->is_admitted = true;
    else if (reply->code == ROUTER_BUSY)
        note_obstacle(call, reply, router_failure_cause(reply));
    else
        batch->look_up = LOOK_UP_OVER;
}

static void on_sample(void *ctx, const struct router_reply *reply) {
    struct ledger_call *call = ctx;
    struct batch *batch = call->state;
    note_read(call, reply);
    for (uint32_t i = 0; reply->code == ROUTER_OK && i < reply->row_count; i++)
        if (reply->rows[i].version > 0) batch->look_up = LOOK_UP_DUE;
    go_on(call);
}

static void read_sample(struct ledger_call *call) {
    struct slice keys[SAMPLE_IDS];
    const uint32_t count = (uint32_t)min_u64(call->request->transfer_count, SAMPLE_IDS);
    for (uint32_t i = 0; i < count; i++)
        keys[i] = record_key(call, i);
    send_get(call, (struct router_request){.per_range = true, .key_count = count, .keys = keys},
             on_sample);
}

static void replay(struct item *item, const struct range_row *row, struct arena *scratch) {
    const struct ledger_transfer *asked = item->request.transfers;
    struct ledger_history first = {0};
    struct buf error = {0};
    if ((item->state == ITEM_WAITING || item->state == ITEM_DEFERRED) && row->version > 0 &&
        ledger_validate_request(&item->request, &error) &&
        ledger_record_decode(scratch, row->value, row->version, &first.record) &&
        slice_equal(first.record.id, asked->id)) {
        const struct ledger_reply reply = ledger_judge_repeat(scratch, asked, &first);
        tell_outcome(item, &reply);
    }
    buf_done(&error);
}

/* The first row is the ledger's marker, under which no record counts. Records that do not fit into
 * the reply are left for the next read. */
static void on_records(void *ctx, const struct router_reply *reply) {
    struct ledger_call *call = ctx;
    struct batch *batch = call->state;
    note_read(call, reply);
    if (reply->code == ROUTER_OK) {
        struct arena scratch = {0};
        const uint32_t count = reply->rows[0].version == 0 ? reply->row_count - 1 : 0;
        for (uint32_t i = 1; i <= count; i++) {
            replay(&batch->items[batch->looked_up++], &reply->rows[i], &scratch);
            arena_reset(&scratch);
        }
        arena_done(&scratch);
        if (count == 0 || batch->looked_up == batch->count) batch->look_up = LOOK_UP_OVER;
    }
    go_on(call);
}

static void read_records(struct ledger_call *call) {
    const struct batch *batch = call->state;
    struct slice *keys = ARENA_NEW_ARRAY(&call->arena, struct slice, 1 + batch->count);
    struct router_request get = {
        .read_mode = RANGE_READ_AT, .at = LEDGER_NEW_SNAPSHOT, .keys = keys};
    keys[get.key_count++] = ledger_prefix(&call->arena, call->request->ledger);
    for (uint32_t i = batch->looked_up; i < batch->count; i++)
        keys[get.key_count++] = record_key(call, i);
    send_get(call, get, on_records);
}

/* ---- transfers ---- */

static size_t steps_of(const struct item *item) {
    const struct ledger_transfer *transfer = item->request.transfers;
    return (size_t)transfer->leg_count + transfer->guard_count + transfer->op_count;
}

static void take_outcome(struct item *item, const struct ledger_reply *reply) {
    struct batch *batch = item->call->state;
    if (reply->replayed || reply->result == LEDGER_MISMATCH) {
        if (batch->look_up == LOOK_UP_NOT_NEEDED) batch->look_up = LOOK_UP_DUE;
    } else if (reply->result == LEDGER_DONE || reply->result == LEDGER_DECLINED) {
        batch->has_decided = true;
        item->call->is_admitted = true;
    }
    tell_outcome(item, reply);
}

static void on_transfer(void *ctx, const struct ledger_reply *reply) {
    struct item *item = ctx;
    struct ledger_call *call = item->call;
    struct batch *batch = call->state;
    ASSERT_CMP(item->state, ==, ITEM_OPEN);
    batch->open--;
    batch->open_steps -= steps_of(item);
    if (batch->window < WINDOW) batch->window++;
    if (reply->result != LEDGER_FAILED || reply->awaits_seal) {
        take_outcome(item, reply);
    } else {
        item->state = ITEM_WAITING;
        batch->is_in_doubt |= reply->failure.code == ROUTER_UNKNOWN;
        note_obstacle(call, &reply->failure, reply->text);
    }
    if (!batch->is_beginning) go_on(call);
}

static void begin(struct item *item, struct router_port port) {
    struct ledger_call *call = item->call;
    struct batch *batch = call->state;
    struct ledger_env env = call->env;
    env.port = port;
    env.pause = NULL;
    item->state = ITEM_OPEN;
    item->request.is_admitted = call->is_admitted;
    batch->open++;
    batch->open_steps += steps_of(item);
    batch->is_beginning = true;
    ledger_submit(&env, &item->request, on_transfer, item);
    batch->is_beginning = false;
}

static bool may_begin(const struct batch *batch) {
    return batch->obstacle.code == ROUTER_OK && batch->look_up != LOOK_UP_DUE &&
           !batch->must_read_funds && batch->open < batch->window &&
           batch->open_steps < WINDOW_STEPS;
}

static void begin_more(struct ledger_call *call) {
    struct batch *batch = call->state;
    while (may_begin(batch) && batch->next < batch->count) {
        struct item *item = &batch->items[batch->next++];
        if (item->state == ITEM_WAITING) begin(item, call->env.port);
    }
}

/* ---- rule 5. Whatever goes wrong here, the transfers are then made as any others. ---- */

static void submit_in_sequence(void *ctx, const struct router_request *request,
                               router_done_fn *done, void *done_ctx) {
    const struct ledger_call *call = ctx;
    const struct batch *batch = call->state;
    struct router_request marked = *request;
    if (request->op == ROUTER_WRITE && request->has_private_id)
        marked.exact_ops = ledger_funds_exact_ops(batch->funds, request->command);
    if (marked.exact_ops != 0) marked.sequence = checksum64(call->request->transfers->id) | 1;
    call->env.port.submit(call->env.port.ctx, &marked, done, done_ctx);
}

static uint64_t now_us(void *ctx) {
    const struct ledger_call *call = ctx;
    return call->env.port.now_us(call->env.port.ctx);
}

/* Returns its length. A transfer that is not covered yet is looked at again in the next pass. */
static uint32_t begin_sequence(struct ledger_call *call) {
    struct batch *batch = call->state;
    uint32_t length = 0;
    for (uint32_t pass = 0; pass < SEQUENCE_PASSES_MAX; pass++) {
        const uint32_t before = length;
        for (uint32_t i = 0; i < batch->count && length < SEQUENCE_MAX && may_begin(batch); i++) {
            struct item *item = &batch->items[i];
            if (item->state != ITEM_DEFERRED ||
                !ledger_funds_spend(batch->funds, item->request.transfers))
                continue;
            batch->deferred--;
            length++;
            begin(item, (struct router_port){call, submit_in_sequence, now_us});
        }
        if (length == before) break;
    }
    return length;
}

static void defer(struct batch *batch) {
    for (struct item *item = batch->items; item < batch->items + batch->count; item++) {
        if (item->state != ITEM_WAITING ||
            !ledger_funds_concern(batch->funds, item->request.transfers))
            continue;
        item->state = ITEM_DEFERRED;
        batch->deferred++;
    }
}

static void stop_deferring(struct batch *batch) {
    for (struct item *item = batch->items; item < batch->items + batch->count; item++)
        if (item->state == ITEM_DEFERRED) item->state = ITEM_WAITING;
    batch->deferred = batch->next = 0;
}

static void on_funds(void *ctx, const struct router_reply *reply) {
    struct ledger_call *call = ctx;
    struct batch *batch = call->state;
    const bool is_first = batch->must_read_funds;
    const bool is_tight = ledger_funds_take(batch->funds, reply);
    batch->must_read_funds = false;
    if (is_tight && is_first)
        defer(batch);
    else if (!is_tight || begin_sequence(call) < SEQUENCE_MIN)
        stop_deferring(batch);
    if (batch->open == 0) go_on(call);
}

static void read_funds(struct ledger_call *call) {
    const struct batch *batch = call->state;
    ASSERT(batch->must_read_funds || batch->deferred > 0);
    struct router_request get = ledger_funds_request(batch->funds);
    get.deadline_us = now_us(call) + FUNDS_PATIENCE_US;
    send_get(call, get, on_funds);
}

/* ---- the whole ---- */

static void fail(struct ledger_call *call, const struct router_reply *failure) {
    const struct batch *batch = call->state;
    ASSERT_CMP(failure->code, !=, ROUTER_OK);
    call->reply.failure = *failure;
    /* A reason may say that nothing has changed, as a standby's does. */
    if (batch->has_decided || batch->is_in_doubt) call->reply.failure.reason = REASON_NONE;
    ledger_call_refuse(call, LEDGER_FAILED,
                       "the batch has stopped with %u of %u outcomes known, and a repeat goes on "
                       "from there: %.*s",
                       batch->answered, batch->count, LEDGER_TEXT(failure->text));
}

/* Rule 2. It goes on with one transfer, so that a low limit is spent on finishing that. */
static void wait_or_fail(struct ledger_call *call) {
    struct batch *batch = call->state;
    const uint64_t pause_us = max_u64(batch->obstacle.retry_after_us, PAUSE_US_MIN);
    if (batch->obstacle.code != ROUTER_BUSY || batch->has_decided || !call->is_admitted ||
        !call->env.pause || pause_us >= left_us(call) || batch->pauses == PAUSES_MAX) {
        fail(call, &batch->obstacle);
        return;
    }
    batch->obstacle.code = ROUTER_OK;
    batch->pauses++;
    batch->next = 0;
    batch->window = 1;
    call->after_pause = go_on;
    call->env.pause(call->ctx, call, pause_us);
}

static void go_on(struct ledger_call *call) {
    const struct batch *batch = call->state;
    begin_more(call);
    if (batch->open > 0) return;
    if (batch->answered == batch->count)
        ledger_call_answer(call, LEDGER_DONE);
    else if (batch->obstacle.code != ROUTER_OK)
        wait_or_fail(call);
    else if (batch->look_up == LOOK_UP_DUE)
        read_records(call);
    else
        read_funds(call);
}

void ledger_submit_batch(const struct ledger_env *env, const struct ledger_request *request,
                         struct ledger_batch_events events, void *ctx) {
    const uint32_t count = request->transfer_count;
    ASSERT(request->op == LEDGER_MAKE_TRANSFER && count <= LEDGER_BATCH_MAX);
    struct ledger_call *call = ledger_call_new(env, request, events.done, ctx);
    struct item *items = ARENA_NEW_ARRAY(&call->arena, struct item, count + 1);
    for (uint32_t i = 0; i < count; i++) {
        items[i] = (struct item){call, *request, ITEM_WAITING};
        items[i].request.transfer_count = 1;
        items[i].request.transfers = &request->transfers[i];
    }
    struct batch *batch = LEDGER_CALL_STATE(call, struct batch);
    *batch = (struct batch){.events = events, .items = items, .count = count, .window = WINDOW};
    if (count <= 1 || !ledger_name_is_valid(request->ledger)) {
        go_on(call);
        return;
    }
    batch->funds = ledger_funds_new(call, WINDOW);
    batch->must_read_funds = batch->funds != NULL;
    read_sample(call);
}
