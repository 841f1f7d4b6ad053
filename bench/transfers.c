/* Of a pending transfer, an operation's `subject` is 1 once its posting is due. */
#include "bench/transfers.h"

#include "base/containers/list.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "bench/digits.h"
#include "bench/limits.h"
#include "layers/ledger/rpc/client.h"

#define WORLD "world"
#define DEPOSITS_PER_TRANSFER (LEDGER_LEGS_MAX - 1)
#define RECORD_PREFIX ACCESS_LEDGER_PREFIX PAYMENTS_LEDGER "/t:"
#define HASH_PREFIXES UINT64_C(0x10000) /* of four hexadecimal digits */

_Static_assert(PAYMENTS_BATCH_MAX <= LEDGER_BATCH_MAX, "a batch is one call");

void transfers_done(struct transfers *transfers) {
    payments_done(&transfers->payments);
    arena_done(&transfers->arena);
    buf_done(&transfers->scratch);
}

struct slice transfers_id_of_note(struct slice note) {
    const struct slice posting = SLICE_LITERAL(PAYMENTS_POSTING_PREFIX);
    struct ledger_note parts;
    if (!ledger_note_decode(note, &parts)) return SLICE_EMPTY;
    if (!slice_has_prefix(parts.transfer, posting)) return parts.transfer;
    return slice_make(parts.transfer.data + posting.len, parts.transfer.len - posting.len);
}

enum status transfers_append_split_keys(struct buf *out, uint32_t accounts, uint32_t ranges) {
    const uint32_t of_records = (ranges + 1) / 3;
    const enum status status = payments_append_split_keys(
        out, SLICE_LITERAL(PAYMENTS_LEDGER_ACCOUNT_PREFIX), accounts, ranges - of_records);
    if (status != STATUS_OK) return status;
    for (uint32_t i = 0; i < of_records; i++) {
        if (out->len > 0) buf_append_byte(out, ',');
        buf_printf(out, RECORD_PREFIX "%04x", (unsigned)(i * HASH_PREFIXES / of_records));
    }
    return STATUS_OK;
}

/* ---- the parts of a call ---- */

static struct slice account_id(struct transfers *transfers, uint64_t account) {
    buf_assign(&transfers->scratch, SLICE_LITERAL(PAYMENTS_LEDGER_ID_PREFIX));
    bench_append_decimal(&transfers->scratch, account,
                         payments_digits(transfers->payments.config.accounts));
    return arena_copy(&transfers->arena, slice_from_buf(&transfers->scratch));
}

static struct ledger_request *begin_request(struct transfers *transfers, enum ledger_op op) {
    arena_reset(&transfers->arena);
    transfers->request = arena_alloc(&transfers->arena, sizeof(*transfers->request));
    *transfers->request =
        (struct ledger_request){.op = op, .ledger = SLICE_LITERAL(PAYMENTS_LEDGER)};
    return transfers->request;
}

static struct ledger_transfer *begin_transfer(struct transfers *transfers) {
    struct ledger_request *request = begin_request(transfers, LEDGER_MAKE_TRANSFER);
    struct ledger_transfer *transfer = arena_alloc(&transfers->arena, sizeof(*transfer));
    *transfer = (struct ledger_transfer){0};
    request->transfer_count = 1;
    request->transfers = transfer;
    return transfer;
}

static void set_legs(struct transfers *transfers, const struct payment *payment,
                     struct ledger_transfer *transfer) {
    struct ledger_leg *legs =
        ARENA_NEW_ARRAY(&transfers->arena, struct ledger_leg, payment->leg_count);
    for (uint32_t i = 0; i < payment->leg_count; i++)
        legs[i] = (struct ledger_leg){account_id(transfers, payment->legs[i].account),
                                      payment->legs[i].delta};
    if (transfers->payments.config.form == PAYMENTS_CHOSEN) {
        legs[0].choice = LEDGER_CHOICE_UP_TO;
        legs[1] = (struct ledger_leg){legs[1].account, .choice = LEDGER_CHOICE_REST};
    }
    transfer->leg_count = payment->leg_count;
    transfer->legs = legs;
}

/* ---- the target ---- */

struct caller {
    router_done_fn *done;
    void *ctx;
    uint32_t transfer_count;
};

/* The accounts are rich and nobody is frozen, so any other answer than DONE ends the run. */
static void on_reply(void *ctx, const struct ledger_reply *reply) {
    const struct caller caller = *(struct caller *)ctx;
    struct router_reply answer = {.code = ROUTER_INVALID, .text = reply->text};
    if (reply->result == LEDGER_DONE) answer.code = ROUTER_OK;
    if (reply->result == LEDGER_FAILED) answer.code = reply->failure.code;
    if (reply->decline.cause == LEDGER_CAUSE_NO_ACCOUNT || reply->result == LEDGER_NOT_FOUND)
        answer.text = SLICE_LITERAL("an account does not exist; leave out --no-open");
    memory_free(ctx);
    caller.done(caller.ctx, &answer);
}

/* A batch is answered as its first transfer that is not done, and so is repeated whole. */
static void on_batch_reply(void *ctx, const struct ledger_reply *reply) {
    const struct caller *caller = ctx;
    struct ledger_reply answer = *reply;
    for (uint32_t i = 0; i < caller->transfer_count && answer.result == LEDGER_DONE; i++) {
        answer = reply->outcomes[i];
        answer.failure.code = ROUTER_UNKNOWN; /* the others may be done */
    }
    on_reply(ctx, &answer);
}

/* The engine's request has only the deadline. */
static void submit(void *ctx, uint32_t client, const struct router_request *request,
                   router_done_fn *done, void *done_ctx) {
    struct transfers *transfers = ctx;
    struct caller *caller = MEMORY_NEW(struct caller);
    *caller = (struct caller){done, done_ctx, transfers->request->transfer_count};
    transfers->request->deadline_us = request->deadline_us;
    struct ledger_client *ledger = bench_session_ledger_client(transfers->payments.session, client);
    if (caller->transfer_count > 1)
        ledger_client_submit_batch(ledger, transfers->request, on_batch_reply, caller);
    else
        ledger_client_submit(ledger, transfers->request, on_reply, caller);
}

struct bench_target transfers_target(struct transfers *transfers) {
    return (struct bench_target){transfers, submit};
}

/* ---- what the workloads share ---- */

static struct transfers *transfers_of(void *payments) {
    return CONTAINER_OF(payments, struct transfers, payments);
}

static bool judge(void *ctx, const struct bench_op *op, const struct router_reply *reply,
                  enum bench_outcome *ret_outcome, struct buf *error) {
    *ret_outcome = BENCH_DONE;
    return true;
}

/* ---- payments ---- */

static void request_payment(void *ctx, const struct bench_op *op,
                            struct router_request *ret_request) {
    struct transfers *transfers = transfers_of(ctx);
    struct payments *payments = ctx;
    struct ledger_transfer *transfer = begin_transfer(transfers);
    buf_clear(&payments->id);
    payments_append_id(&payments->id, &payments->config, op->entry);
    transfer->id = slice_from_buf(&payments->id);
    if (op->subject != 0) {
        buf_assign(&transfers->scratch, SLICE_LITERAL(PAYMENTS_POSTING_PREFIX));
        buf_append(&transfers->scratch, transfer->id);
        *transfer = (struct ledger_transfer){
            .id = slice_from_buf(&transfers->scratch), .kind = LEDGER_POSTING, .of = transfer->id};
        return;
    }
    const struct payment payment = payments_draw(&payments->config, op->entry);
    set_legs(transfers, &payment, transfer);
    if (payments->config.form == PAYMENTS_PENDING) {
        transfer->kind = LEDGER_PENDING;
        transfer->timeout_ms = PAYMENTS_HOLD_TTL_MS;
    }
    if (payments_have_orders(payments->config.form)) {
        payments->ops[transfer->op_count++] = payments_order(payments, &payment);
        transfer->ops = payments->ops;
    }
}

static enum bench_step step(void *ctx, struct bench_op *op, const struct router_reply *reply) {
    const struct payments *payments = ctx;
    if (payments->config.form != PAYMENTS_PENDING || op->subject != 0) return BENCH_STEP_JUDGE;
    op->subject = 1;
    return BENCH_STEP_NEXT;
}

/* Its `entry` is the number of its first payment. */
static bool next_batch(void *ctx, struct bench_op *op) {
    struct payments *payments = ctx;
    if (payments->outcomes.len + payments->config.batch > BENCH_LEDGER_ENTRIES_MAX) return false;
    op->entry = payments->outcomes.len;
    for (uint32_t i = 0; i < payments->config.batch; i++)
        buf_append_byte(&payments->outcomes, BENCH_UNKNOWN);
    return true;
}

static void request_batch(void *ctx, const struct bench_op *op,
                          struct router_request *ret_request) {
    struct transfers *transfers = transfers_of(ctx);
    const struct payments_config *config = &transfers->payments.config;
    struct ledger_request *request = begin_request(transfers, LEDGER_MAKE_TRANSFER);
    struct ledger_transfer *batch =
        ARENA_NEW_ARRAY(&transfers->arena, struct ledger_transfer, config->batch);
    for (uint32_t i = 0; i < config->batch; i++) {
        const struct payment payment = payments_draw(config, op->entry + i);
        buf_clear(&transfers->scratch);
        payments_append_id(&transfers->scratch, config, op->entry + i);
        batch[i] = (struct ledger_transfer){
            .id = arena_copy(&transfers->arena, slice_from_buf(&transfers->scratch))};
        set_legs(transfers, &payment, &batch[i]);
    }
    request->transfer_count = config->batch;
    request->transfers = batch;
}

static void batch_decided(void *ctx, const struct bench_op *op, enum bench_outcome outcome) {
    struct payments *payments = ctx;
    memset(payments->outcomes.data + op->entry, (int)outcome, payments->config.batch);
}

struct bench_workload transfers_workload(struct transfers *transfers) {
    if (transfers->payments.config.batch > 1)
        return (struct bench_workload){.ctx = &transfers->payments,
                                       .next = next_batch,
                                       .request = request_batch,
                                       .judge = judge,
                                       .decided = batch_decided};
    struct bench_workload workload = payments_workload(&transfers->payments);
    workload.request = request_payment;
    workload.step = step;
    workload.judge = judge;
    return workload;
}

/* ---- opening the accounts ---- */

static void ignore(void *ctx, const struct bench_op *op, enum bench_outcome outcome) {}

static bool next_opening(void *ctx, struct bench_op *op) {
    const struct transfers *transfers = ctx;
    return op->sequence <= transfers->payments.config.accounts;
}

/* The world comes first, so that a missing permission shows at once. */
static void request_opening(void *ctx, const struct bench_op *op,
                            struct router_request *ret_request) {
    struct ledger_request *request = begin_request(ctx, LEDGER_OPEN_ACCOUNT);
    const bool is_world = op->sequence == 0;
    request->id = is_world ? SLICE_LITERAL(WORLD) : account_id(ctx, op->sequence - 1);
    request->change.terms = (struct ledger_terms){
        .currency = "EUR", .decimals = 2, .state = LEDGER_OPEN, .floor.is_set = !is_world};
}

struct bench_workload transfers_openings(struct transfers *transfers) {
    return (struct bench_workload){transfers, next_opening, request_opening, NULL, judge, ignore};
}

static bool next_deposit(void *ctx, struct bench_op *op) {
    const struct transfers *transfers = ctx;
    op->subject = op->sequence * DEPOSITS_PER_TRANSFER;
    return op->subject < transfers->payments.config.accounts;
}

static void request_deposit(void *ctx, const struct bench_op *op,
                            struct router_request *ret_request) {
    struct transfers *transfers = ctx;
    const uint32_t count =
        (uint32_t)min_u64(DEPOSITS_PER_TRANSFER, transfers->payments.config.accounts - op->subject);
    struct ledger_transfer *transfer = begin_transfer(transfers);
    struct ledger_leg *legs = ARENA_NEW_ARRAY(&transfers->arena, struct ledger_leg, count + 1);
    for (uint32_t i = 0; i < count; i++)
        legs[i] =
            (struct ledger_leg){account_id(transfers, op->subject + i), PAYMENTS_OPENING_BALANCE};
    legs[count] =
        (struct ledger_leg){SLICE_LITERAL(WORLD), -(txn_amount)count * PAYMENTS_OPENING_BALANCE};
    buf_clear(&transfers->scratch);
    buf_printf(&transfers->scratch, "deposits for %u from %u on", count, (unsigned)op->subject);
    *transfer = (struct ledger_transfer){
        .id = slice_from_buf(&transfers->scratch), .leg_count = count + 1, .legs = legs};
}

struct bench_workload transfers_deposits(struct transfers *transfers) {
    return (struct bench_workload){transfers, next_deposit, request_deposit, NULL, judge, ignore};
}

static bool next_probe(void *ctx, struct bench_op *op) {
    return op->sequence == 0;
}

static void request_probe(void *ctx, const struct bench_op *op,
                          struct router_request *ret_request) {
    struct ledger_request *request = begin_request(ctx, LEDGER_GET_ACCOUNT);
    request->id = account_id(ctx, 1);
}

struct bench_workload transfers_probe(struct transfers *transfers) {
    return (struct bench_workload){transfers, next_probe, request_probe, NULL, judge, ignore};
}
