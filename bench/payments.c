/* An operation's `entry` is the payment's number, and its `subject` the id of its hold once it has
 * one. */
#include "bench/payments.h"

#include "bench/digits.h"
#include "bench/limits.h"
#include "rpc/kv/kv_client.h"

#define FEE_ACCOUNT 0U
#define FEE 1
#define POSTAGE 3
#define AMOUNT_MIN 10U
#define AMOUNT_MAX 100U
#define EXPOSURE_MAX INT64_C(1000000000000000)
#define ORDER_BYTES 100U
#define SEED_STRIDE UINT64_C(0x9e3779b97f4a7c15) /* keeps the payments of near seeds apart */

void payments_done(struct payments *payments) {
    buf_done(&payments->outcomes);
    buf_done(&payments->id);
    buf_done(&payments->fingerprint);
    buf_done(&payments->row_key);
    buf_done(&payments->row_value);
    for (uint32_t i = 0; i < PAYMENTS_LEGS_MAX; i++)
        buf_done(&payments->keys[i]);
    for (uint32_t i = 0; i < PAYMENTS_GUARDS_MAX; i++)
        buf_done(&payments->flags[i]);
}

/* ---- what follows from a payment's number ---- */

static bool has_party(const struct payment *payment, uint32_t account) {
    for (uint32_t i = 0; i < payment->leg_count; i++)
        if (payment->legs[i].account == account) return true;
    return false;
}

static void add_party(struct payment *payment, struct prng *prng, uint32_t accounts,
                      int64_t delta) {
    uint32_t account = FEE_ACCOUNT;
    while (account == FEE_ACCOUNT || has_party(payment, account))
        account = (uint32_t)prng_below(prng, accounts);
    payment->legs[payment->leg_count++] = (struct payment_leg){account, delta};
}

struct payment payments_draw(const struct payments_config *config, uint64_t number) {
    struct prng prng;
    prng_init(&prng, (config->seed * SEED_STRIDE) ^ number);
    struct payment payment = {.amount = (int64_t)prng_between(&prng, AMOUNT_MIN, AMOUNT_MAX)};
    if (config->form == PAYMENTS_RESERVATION) return payment;
    add_party(&payment, &prng, config->accounts, -payment.amount);
    if (!payments_are_purchases(config->form)) {
        add_party(&payment, &prng, config->accounts, payment.amount);
        return payment;
    }
    add_party(&payment, &prng, config->accounts, payment.amount - POSTAGE - FEE);
    add_party(&payment, &prng, config->accounts, POSTAGE);
    payment.legs[payment.leg_count++] = (struct payment_leg){FEE_ACCOUNT, FEE};
    return payment;
}

/* IDs are scattered, as UUIDs are. Ascending ones would be cheaper to store and to look up. */
void payments_append_id(struct buf *out, const struct payments_config *config, uint64_t number) {
    struct prng prng;
    prng_init(&prng, config->run ^ number);
    bench_append_id(out, prng_next(&prng), number);
}

void payments_append_account(struct buf *out, uint32_t account) {
    buf_append(out, SLICE_LITERAL(PAYMENTS_ACCOUNT_PREFIX));
    bench_append_decimal(out, account, PAYMENTS_ACCOUNT_DIGITS);
}

enum status payments_append_split_keys(struct buf *out, struct slice prefix, uint32_t accounts,
                                       uint32_t ranges) {
    if (ranges == 0 || accounts < ranges) return STATUS_INVALID;
    for (uint32_t cut = 1; cut < ranges; cut++) {
        if (cut > 1) buf_append_byte(out, ',');
        buf_append(out, prefix);
        bench_append_decimal(out, (uint64_t)cut * accounts / ranges, payments_digits(accounts));
    }
    return STATUS_OK;
}

/* ---- the parts of a write ---- */

static void add_legs(struct payments *payments, const struct payment *payment) {
    for (uint32_t i = 0; i < payment->leg_count; i++) {
        buf_clear(&payments->keys[i]);
        payments_append_account(&payments->keys[i], payment->legs[i].account);
        payments->ops[payments->command.op_count++] =
            (struct txn_op){.kind = TXN_OP_ADD,
                            .key = slice_from_buf(&payments->keys[i]),
                            .value = slice_from_buf(&payments->id),
                            .escrow = true,
                            .journal = true,
                            .must_exist = true,
                            .delta = payment->legs[i].delta,
                            .minimum = i == 0 ? 0 : INT64_MIN,
                            .maximum = INT64_MAX};
    }
}

static void add_exposure(struct payments *payments, const struct payment *payment) {
    payments->ops[payments->command.op_count++] =
        (struct txn_op){.kind = TXN_OP_ADD,
                        .key = SLICE_LITERAL(PAYMENTS_EXPOSURE_KEY),
                        .delta = payment->amount,
                        .maximum = EXPOSURE_MAX};
}

/* The next leg's account must not be frozen. */
static void add_guard(struct payments *payments) {
    uint32_t leg = payments->command.guard_count++;
    buf_assign(&payments->flags[leg], slice_from_buf(&payments->keys[leg]));
    buf_append(&payments->flags[leg], SLICE_LITERAL("/frozen"));
    payments->guards[leg] =
        (struct txn_guard){.kind = TXN_GUARD_ABSENT, .key = slice_from_buf(&payments->flags[leg])};
}

/* Its value is the amount, padded with blanks to `value_bytes`. */
static struct txn_op row_of(struct payments *payments, const struct payment *payment,
                            struct slice prefix, size_t value_bytes) {
    buf_assign(&payments->row_key, prefix);
    buf_append(&payments->row_key, slice_from_buf(&payments->id));
    buf_clear(&payments->row_value);
    bench_append_decimal(&payments->row_value, (uint64_t)payment->amount, 1);
    while (payments->row_value.len < value_bytes)
        buf_append_byte(&payments->row_value, ' ');
    return (struct txn_op){.kind = TXN_OP_INSERT,
                           .key = slice_from_buf(&payments->row_key),
                           .value = slice_from_buf(&payments->row_value)};
}

struct txn_op payments_order(struct payments *payments, const struct payment *payment) {
    return row_of(payments, payment, SLICE_LITERAL(PAYMENTS_ORDER_PREFIX), ORDER_BYTES);
}

static void add_steps(struct payments *payments, const struct payment *payment) {
    const enum payments_form form = payments->config.form;
    struct txn_command *command = &payments->command;
    ASSERT(!payments_use_ledger(form));
    add_legs(payments, payment);
    if (form == PAYMENTS_GUARDED || form == PAYMENTS_PURCHASE) add_guard(payments);
    if (form == PAYMENTS_PURCHASE) add_guard(payments);
    if (payments_have_orders(form))
        command->ops[command->op_count++] = payments_order(payments, payment);
    if (form != PAYMENTS_RESERVATION) return;
    add_exposure(payments, payment);
    command->ops[command->op_count++] =
        row_of(payments, payment, SLICE_LITERAL(PAYMENTS_RESERVATION_PREFIX), 0);
}

/* A reservation has none, like the README's program, so the store compares its steps. */
static struct slice fingerprint_of(struct payments *payments, const struct payment *payment) {
    if (payments->config.form == PAYMENTS_RESERVATION) return (struct slice){0};
    buf_clear(&payments->fingerprint);
    for (uint32_t i = 0; i < payment->leg_count; i++) {
        buf_append(&payments->fingerprint, slice_from_buf(&payments->keys[i]));
        buf_append_byte(&payments->fingerprint, ' ');
    }
    bench_append_decimal(&payments->fingerprint, (uint64_t)payment->amount, 1);
    return slice_from_buf(&payments->fingerprint);
}

/* Returns the request's `once`. */
static const struct router_once *identify(struct payments *payments,
                                          const struct payment *payment) {
    if (payments->config.identity == PAYMENTS_REQUEST_ID) {
        payments->command.request_id = slice_from_buf(&payments->id);
        return NULL;
    }
    payments->once = (struct router_once){.key = slice_from_buf(&payments->id),
                                          .fingerprint = fingerprint_of(payments, payment)};
    enum payments_form form = payments->config.form;
    if (payments->config.identity == PAYMENTS_SCOPED_KEY && form != PAYMENTS_HOLD)
        payments->once.scope =
            slice_from_buf(form == PAYMENTS_RESERVATION ? &payments->row_key : &payments->keys[0]);
    return &payments->once;
}

/* ---- the workload ---- */

static bool next(void *ctx, struct bench_op *op) {
    struct payments *payments = ctx;
    if (payments->outcomes.len >= BENCH_LEDGER_ENTRIES_MAX) return false;
    op->entry = payments->outcomes.len;
    buf_append_byte(&payments->outcomes, BENCH_UNKNOWN);
    return true;
}

static void request(void *ctx, const struct bench_op *op, struct router_request *ret_request) {
    struct payments *payments = ctx;
    const struct payment payment = payments_draw(&payments->config, op->entry);
    payments->hold = (int64_t)op->subject;
    buf_clear(&payments->id);
    if (payments->hold != 0) buf_append(&payments->id, SLICE_LITERAL("confirm "));
    payments_append_id(&payments->id, &payments->config, op->entry);
    payments->command = (struct txn_command){.ops = payments->ops, .guards = payments->guards};
    add_steps(payments, &payment);
    ret_request->op = ROUTER_WRITE;
    ret_request->command = &payments->command;
    ret_request->once = identify(payments, &payment);
}

/* A hold's reservation has the payer's leg, and keeps the payee's for its confirmation. */
static void submit_hold(struct payments *payments, uint32_t client,
                        const struct router_request *write, router_done_fn *done, void *done_ctx) {
    bool confirms = payments->hold != 0;
    struct txn_command command = *write->command;
    command.op_count = confirms ? 0 : 1;
    const struct lease_request hold = {.op = confirms ? LEASE_HOLD_CONFIRM : LEASE_HOLD_RESERVE,
                                       .deadline_us = write->deadline_us,
                                       .id = payments->hold,
                                       .ttl_ms = confirms ? 0 : PAYMENTS_HOLD_TTL_MS,
                                       .command = &command,
                                       .once = write->once,
                                       .step_count = confirms ? 0 : 1,
                                       .steps = &command.ops[1]};
    kv_client_submit_hold(bench_session_connection(payments->session, client), &hold, done,
                          done_ctx);
}

static void submit(void *ctx, uint32_t client, const struct router_request *write,
                   router_done_fn *done, void *done_ctx) {
    struct payments *payments = ctx;
    const struct bench_target *target = bench_session_target(payments->session);
    if (payments->config.form == PAYMENTS_HOLD)
        submit_hold(payments, client, write, done, done_ctx);
    else
        target->submit(target->ctx, client, write, done, done_ctx);
}

static enum bench_step step(void *ctx, struct bench_op *op, const struct router_reply *reply) {
    const struct payments *payments = ctx;
    if (payments->config.form != PAYMENTS_HOLD || op->subject != 0) return BENCH_STEP_JUDGE;
    const struct kv_lease_answer *answer = kv_client_hold_answer(reply);
    if (answer->result != LEASE_DONE) return BENCH_STEP_JUDGE;
    op->subject = (uint64_t)answer->lease.id;
    return BENCH_STEP_NEXT;
}

/* The accounts are rich and nobody is frozen, so every refusal ends the run. */
static bool judge(void *ctx, const struct bench_op *op, const struct router_reply *reply,
                  enum bench_outcome *ret_outcome, struct buf *error) {
    const struct payments *payments = ctx;
    const struct txn_outcome *outcome = reply->outcome;
    bool done = outcome && outcome->result == TXN_DONE;
    if (payments->config.form == PAYMENTS_HOLD) {
        outcome = kv_client_hold_answer(reply)->outcome;
        done = kv_client_hold_answer(reply)->result == LEASE_DONE;
    }
    if (done) {
        *ret_outcome = BENCH_DONE;
        return true;
    }
    buf_printf(error, "it was refused: %s",
               outcome ? txn_result_text(outcome->result) : "its hold has ended");
    if (outcome && outcome->result == TXN_REFUSED_MISSING)
        buf_printf(error, "; leave out --no-open, so that the accounts are opened");
    return false;
}

static void decided(void *ctx, const struct bench_op *op, enum bench_outcome outcome) {
    struct payments *payments = ctx;
    bool half_done = outcome == BENCH_NOT_DONE && op->subject != 0; /* its hold stays open */
    payments->outcomes.data[op->entry] = (uint8_t)(half_done ? BENCH_UNKNOWN : outcome);
}

struct bench_workload payments_workload(struct payments *payments) {
    return (struct bench_workload){payments, next, request, step, judge, decided};
}

struct bench_target payments_target(struct payments *payments) {
    return (struct bench_target){payments, submit};
}
