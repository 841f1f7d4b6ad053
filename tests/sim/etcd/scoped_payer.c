#include "tests/sim/etcd/scoped_payer.h"

#include <inttypes.h>
#include <stdio.h>

#include "storage/mvcc.h"
#include "tests/sim/rules/rules.h"
#include "txn/number.h"

#define RUNS 3U
#define PAUSE_US 150000U
#define TIMEOUT_US 2000000U
#define NAME_BYTES 48U

#define RULE_SAME "all runs under an idempotency key hear the first one's outcome"
#define RULE_ONCE "a payment under an idempotency key counts once"
#define RULE_FOUND "a look-up finds the outcome that a run has heard"

enum { FROM, TO, ACCOUNTS };

enum form {
    TRANSFER,
    TRANSFER_IN_ESCROW,
    TRANSFER_WITH_ORDER,   /* without a scope, the inserted row would be the anchor */
    TRANSFER_BEYOND_BOUND, /* the payee refuses, perhaps in another range than the record's */
    TRANSFER_WITH_FAILING_GUARD,
    DEBIT, /* in one range */
    FORMS
};

/* It is sent until it is decided. Its amount is its number plus one. */
struct run {
    struct scoped_payer *payer;
    struct sim_timer timer;
    uint8_t number;
    enum form form;
    uint8_t fingerprint; /* 0: none */
    bool is_attempt;     /* of a transaction that has read nothing */
    bool has_failed;     /* so it was sent again */
    bool is_replayed;    /* as it was told */
    bool looks_up;       /* it has been answered */
};

struct scoped_payer {
    struct sim *sim;
    struct sim_timer audit_timer;
    uint32_t number, payments;
    char accounts[ACCOUNTS][NAME_BYTES];
    int64_t balances[ACCOUNTS]; /* after the payments before this one */
    uint64_t expired_ts;        /* from then on, the record of this payment may be gone */
    struct run runs[RUNS];
    uint32_t ended, firsts; /* runs, and those of them that were not replayed */
    /* A bit for each run. The checksums of other steps are seldom the same, but may be. */
    uint32_t mismatched, has_first_steps;
    bool is_decided, is_too_late;
    struct txn_outcome outcome; /* as first heard, without its numbers */
    bool done;
};

static void later(struct scoped_payer *payer, struct sim_timer *timer, uint64_t pause_us_max) {
    sim_timer_start(payer->sim, timer,
                    payer->sim->now_us + 1 + prng_below(&payer->sim->prng, pause_us_max));
}

/* The timer tries again if the router that is drawn cannot be reached. */
static void submit(struct scoped_payer *payer, struct sim_timer *timer,
                   struct router_request request, router_done_fn *done, void *ctx) {
    struct sim_router *router = &payer->sim->routers[prng_below(&payer->sim->prng, SIM_ROUTERS)];
    if (!router->host.up || router->host.paused) {
        later(payer, timer, PAUSE_US);
        return;
    }
    uint64_t host_us = sim_host_now_us(&router->host);
    request.deadline_us = sim_deadline_us(router, TIMEOUT_US);
    router_submit_narrowed(router->router, &request, host_us, done, ctx);
    sim_router_settle(router);
}

/* Ranges split between the keys of kv_clients.c, so the accounts lie on either side of those. */
static void open_accounts(struct scoped_payer *payer) {
    static const char *const prefixes[ACCOUNTS] = {"a-scope", "v-scope"};
    for (uint32_t i = 0; i < ACCOUNTS; i++) {
        (void)snprintf(payer->accounts[i], NAME_BYTES, "%s%u/%u",
                       prefixes[(i + payer->number) % ACCOUNTS], payer->number,
                       payer->payments); /* it fits */
        payer->balances[i] = 0;
    }
}

static void begin_payment(struct scoped_payer *payer) {
    struct sim *sim = payer->sim;
    payer->payments++;
    payer->expired_ts =
        sim->rules->last_timestamp + (sim->config.request_window_ms << MVCC_TS_COUNTER_BITS);
    payer->ended = payer->firsts = payer->mismatched = payer->has_first_steps = 0;
    payer->is_decided = payer->is_too_late = false;
    for (struct run *run = payer->runs; run < payer->runs + RUNS; run++) {
        run->form = (enum form)prng_below(&sim->prng, FORMS);
        run->fingerprint = (uint8_t)(payer->payments % 2 * prng_below(&sim->prng, 3));
        run->is_attempt = run->form != TRANSFER_WITH_FAILING_GUARD && sim_chance(sim, 300);
        run->looks_up = run->has_failed = false;
        later(payer, &run->timer, sim_chance(sim, 700) ? 1 : PAUSE_US);
    }
}

/* ---- answers ---- */

static void hear(const struct run *run, const struct txn_outcome *outcome) {
    struct scoped_payer *payer = run->payer;
    const struct txn_outcome *first = &payer->outcome;
    if (!payer->is_decided) payer->outcome = *outcome;
    payer->is_decided = true;
    payer->firsts += !outcome->replayed;
    if (outcome->result != first->result || outcome->index != first->index ||
        outcome->number != first->number || payer->firsts > 1 ||
        (outcome->result == TXN_DONE && outcome->commit_ts != first->commit_ts))
        sim_broken(payer->sim, RULE_SAME, "payment %u of %s has heard \"%s\" and \"%s\"",
                   payer->payments, payer->accounts[FROM], txn_result_text(first->result),
                   txn_result_text(outcome->result));
}

/* Nothing is promised beyond the window, so such a payment is left behind with its accounts. */
static void end_run(struct scoped_payer *payer) {
    if (++payer->ended < RUNS) return;
    if (payer->is_too_late) open_accounts(payer);
    later(payer, &payer->audit_timer, PAUSE_US);
}

static void on_written(struct run *run, const struct router_reply *reply) {
    struct scoped_payer *payer = run->payer;
    if (reply->outcome->result == TXN_REFUSED_MISMATCH) {
        payer->mismatched |= 1U << run->number;
    } else {
        hear(run, reply->outcome);
        run->is_replayed = reply->outcome->replayed;
        if (!reply->once->steps_differed) payer->has_first_steps |= 1U << run->number;
    }
    run->looks_up = true;
    later(payer, &run->timer, 1); /* a transaction's locks are still there */
}

static void on_reply(void *ctx, const struct router_reply *reply) {
    struct run *run = ctx;
    struct scoped_payer *payer = run->payer;
    if (payer->sim->rules->last_timestamp > payer->expired_ts) {
        payer->is_too_late = true;
        end_run(payer);
    } else if (reply->code != ROUTER_OK) {
        ASSERT_CMP(reply->code, !=, ROUTER_INVALID);
        run->has_failed |= !run->looks_up;
        later(payer, &run->timer, PAUSE_US);
    } else if (!run->looks_up) {
        on_written(run, reply);
    } else if (!reply->outcome) {
        sim_broken(payer->sim, RULE_FOUND, "payment %u of %s has none", payer->payments,
                   payer->accounts[FROM]);
    } else {
        hear(run, reply->outcome);
        end_run(payer);
    }
}

/* ---- requests ---- */

static struct txn_op add(const char *key, int64_t delta, bool escrow) {
    return (struct txn_op){.kind = TXN_OP_ADD,
                           .key = slice_from_text(key),
                           .escrow = escrow,
                           .delta = delta,
                           .minimum = INT64_MIN,
                           .maximum = INT64_MAX};
}

static void send_run(struct sim *sim, struct sim_timer *timer) {
    struct run *run = CONTAINER_OF(timer, struct run, timer);
    struct scoped_payer *payer = run->payer;
    char key[NAME_BYTES], order[2 * NAME_BYTES];
    (void)snprintf(key, sizeof(key), "pay#%u", payer->payments); /* both fit */
    (void)snprintf(order, sizeof(order), "order%u/%u/%u", payer->number, payer->payments,
                   run->number);
    const int64_t amount = run->number + 1;
    struct txn_op ops[] = {add(payer->accounts[TO], amount, true),
                           add(payer->accounts[FROM], -amount, run->form == TRANSFER_IN_ESCROW),
                           {.kind = TXN_OP_INSERT, .key = slice_from_text(order)}};
    if (run->form == TRANSFER_BEYOND_BOUND) ops[0].maximum = 0;
    struct txn_guard guard = {
        .kind = TXN_GUARD_EQUALS, .key = ops[1].key, .value = SLICE_LITERAL("never")};
    struct txn_command command = {.guard_count = run->form == TRANSFER_WITH_FAILING_GUARD,
                                  .guards = &guard,
                                  .op_count = run->form == TRANSFER_WITH_ORDER ? 3 : 2,
                                  .ops = ops};
    if (run->form == DEBIT) command = (struct txn_command){.op_count = 1, .ops = &ops[1]};
    struct txn_guard anchor = {.kind = TXN_GUARD_ANCHOR, .key = ops[2].key, .version = UINT64_MAX};
    if (run->is_attempt) {
        command.request_id = anchor.key;
        command.guard_count = 1;
        command.guards = &anchor;
    }
    struct router_once once = {.key = slice_from_text(key), .scope = ops[1].key};
    struct router_request request = {.op = ROUTER_GET, .once = &once};
    if (!run->looks_up) {
        once.fingerprint = slice_make(&run->fingerprint, run->fingerprint > 0);
        request.op = ROUTER_WRITE;
        request.command = &command;
    }
    submit(payer, timer, request, on_reply, run);
}

/* ---- the balances ---- */

/* Whether the changes of the balances, and what all runs have heard, follow if this one was first.
 */
static bool explains_payment(const struct run *first, const int64_t changes[ACCOUNTS]) {
    const struct scoped_payer *payer = first->payer;
    enum txn_result result = TXN_DONE;
    if (first->form == TRANSFER_BEYOND_BOUND) result = TXN_REFUSED_BOUND;
    if (first->form == TRANSFER_WITH_FAILING_GUARD) result = TXN_REFUSED_GUARD;
    int64_t amount = result == TXN_DONE ? first->number + 1 : 0;
    uint32_t mismatched = 0;
    for (const struct run *run = payer->runs; run < payer->runs + RUNS; run++) {
        const bool compares = run->fingerprint == 0 && !run->is_attempt;
        if (run->fingerprint != first->fingerprint || (compares && run != first))
            mismatched |= 1U << run->number;
    }
    /* Only the caller's own repeat may call a transaction's first run replayed. */
    if (first->is_attempt && !first->has_failed && first->is_replayed) return false;
    return (payer->has_first_steps >> first->number & 1) && payer->outcome.result == result &&
           payer->mismatched == mismatched && changes[FROM] == -amount &&
           changes[TO] == (first->form == DEBIT ? 0 : amount);
}

static void on_balances(void *ctx, const struct router_reply *reply) {
    struct scoped_payer *payer = ctx;
    if (reply->code != ROUTER_OK) {
        later(payer, &payer->audit_timer, PAUSE_US);
        return;
    }
    int64_t changes[ACCOUNTS];
    for (uint32_t i = 0; i < ACCOUNTS; i++) {
        int64_t balance = 0;
        if (reply->rows[i].version > 0) ASSERT(txn_number_parse(reply->rows[i].value, &balance));
        changes[i] = balance - payer->balances[i];
        payer->balances[i] = balance;
    }
    bool is_explained = payer->is_too_late;
    for (const struct run *run = payer->runs; run < payer->runs + RUNS; run++)
        is_explained |= explains_payment(run, changes);
    if (!is_explained)
        sim_broken(payer->sim, RULE_ONCE,
                   "payment %u of %s (%s) has changed the balances by %" PRId64 " and %" PRId64
                   "; mismatched %#x, told of their own steps %#x",
                   payer->payments, payer->accounts[FROM], txn_result_text(payer->outcome.result),
                   changes[FROM], changes[TO], payer->mismatched, payer->has_first_steps);
    payer->done = !payer->sim->hurting;
    if (!payer->done) begin_payment(payer);
}

static void audit(struct sim *sim, struct sim_timer *timer) {
    struct scoped_payer *payer = CONTAINER_OF(timer, struct scoped_payer, audit_timer);
    const struct slice keys[ACCOUNTS] = {slice_from_text(payer->accounts[FROM]),
                                         slice_from_text(payer->accounts[TO])};
    submit(payer, timer,
           (struct router_request){.op = ROUTER_GET, .key_count = ACCOUNTS, .keys = keys},
           on_balances, payer);
}

/* ---- life ---- */

struct scoped_payer *scoped_payer_new(struct sim *sim, uint32_t number) {
    struct scoped_payer *payer = MEMORY_NEW(struct scoped_payer);
    payer->sim = sim;
    payer->number = number;
    payer->audit_timer.fire = audit;
    open_accounts(payer);
    for (uint8_t i = 0; i < RUNS; i++)
        payer->runs[i] = (struct run){.payer = payer, .timer.fire = send_run, .number = i};
    begin_payment(payer);
    return payer;
}

bool scoped_payer_is_done(const struct scoped_payer *payer) {
    return payer->done;
}

void scoped_payer_free(struct scoped_payer *payer) {
    memory_free(payer);
}
