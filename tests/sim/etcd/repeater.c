#include "tests/sim/etcd/repeater.h"

#include <inttypes.h>
#include <stdio.h>

#include "storage/mvcc.h"
#include "tests/sim/etcd/payer.h"
#include "tests/sim/rules/rules.h"
#include "txn/number.h"

#define RUNS 3U
#define PAUSE_US 150000U
#define TIMEOUT_US 2000000U
#define BALANCE_MAX 1000000

#define RULE_SAME "all runs under an idempotency key hear the first one's outcome"
#define RULE_ONCE "a payment under an idempotency key counts once"

enum form {
    WRITE,
    WRITE_BEYOND_BOUND,
    WRITE_WITH_FAILING_GUARD,
    ATTEMPT,
    ATTEMPT_IN_CONFLICT, /* it becomes an ATTEMPT once it has heard so */
    FORMS
};

/* It is sent until it is decided. Its amount is its number plus one, and its result that number. */
struct run {
    struct repeater *repeater;
    struct sim_timer timer;
    uint8_t number;
    enum form form;
    uint8_t fingerprint; /* 0: none */
    uint32_t sends;
};

/* What a run has heard. */
struct verdict {
    enum txn_result result;
    uint32_t index;
    uint64_t commit_ts;
    int64_t number; /* the sum, or what the key held */
    uint8_t decider;
};

struct repeater {
    struct sim *sim;
    struct sim_timer audit_timer;
    char key[16];
    uint32_t payments;
    uint64_t swept_ts; /* from then on, the record of this payment may be gone */
    int64_t balance;   /* after the payments before this one */
    struct run runs[RUNS];
    uint32_t decided, firsts; /* runs, and those of them that were not replayed */
    uint32_t mismatched;      /* a bit for each run */
    struct verdict verdict;
    bool done;
};

static void later(struct repeater *repeater, struct sim_timer *timer, uint64_t pause_us_max) {
    sim_timer_start(repeater->sim, timer,
                    repeater->sim->now_us + 1 + prng_below(&repeater->sim->prng, pause_us_max));
}

/* NULL: the timer tries again. */
static struct sim_router *choose_router(struct repeater *repeater, struct sim_timer *timer) {
    struct sim_router *router =
        &repeater->sim->routers[prng_below(&repeater->sim->prng, SIM_ROUTERS)];
    if (router->host.up && !router->host.paused) return router;
    later(repeater, timer, PAUSE_US);
    return NULL;
}

static void submit(struct sim_router *router, struct router_request request, router_done_fn *done,
                   void *ctx) {
    uint64_t host_us = sim_host_now_us(&router->host);
    request.deadline_us = sim_deadline_us(router, TIMEOUT_US);
    router_submit_narrowed(router->router, &request, host_us, done, ctx);
    sim_router_settle(router);
}

/* ---- runs ---- */

static void begin_payment(struct repeater *repeater) {
    repeater->payments++;
    repeater->swept_ts =
        repeater->sim->rules->last_timestamp + (PAYER_WINDOW_MS << MVCC_TS_COUNTER_BITS);
    repeater->decided = repeater->firsts = repeater->mismatched = 0;
    repeater->verdict.decider = RUNS;
    for (struct run *run = repeater->runs; run < repeater->runs + RUNS; run++) {
        bool plain = sim_chance(repeater->sim, 500); /* those may share a group */
        run->form = plain ? WRITE : (enum form)prng_below(&repeater->sim->prng, FORMS);
        run->fingerprint = (uint8_t)(repeater->payments % 2 * prng_below(&repeater->sim->prng, 3));
        later(repeater, &run->timer, sim_chance(repeater->sim, 700) ? 1 : PAUSE_US);
    }
}

static void open_account(struct repeater *repeater) {
    (void)snprintf(repeater->key, sizeof(repeater->key), "once%u",
                   repeater->payments); /* it fits */
    repeater->balance = 0;
}

/* Nothing is promised beyond the window, so the payment is left behind with its account. */
static void give_up(struct repeater *repeater) {
    if (++repeater->decided < RUNS) return;
    open_account(repeater);
    later(repeater, &repeater->audit_timer, PAUSE_US);
}

/* The label names the run that has decided, also if that was refused. */
static struct verdict verdict_of(const struct run *run, const struct router_reply *reply) {
    const struct txn_outcome *outcome = reply->outcome;
    const struct router_once_reply *told = reply->once;
    struct verdict verdict = {outcome->result, outcome->index, outcome->commit_ts,
                              outcome->number_count > 0 ? outcome->numbers[0] : outcome->number,
                              told->label.len == 1 ? told->label.data[0] : RUNS};
    bool done = outcome->result == TXN_DONE;
    if (verdict.decider >= RUNS || !slice_equal(told->result, done ? told->label : SLICE_EMPTY) ||
        told->steps_differed != (verdict.decider != run->number) || outcome->index != 0 ||
        (done && verdict.number != run->repeater->balance + verdict.decider + 1))
        sim_broken(run->repeater->sim, RULE_SAME, "run %u of %s hears of run %u: %s, %" PRId64,
                   run->number, run->repeater->key, verdict.decider,
                   txn_result_text(outcome->result), verdict.number);
    return verdict;
}

static bool is_same(const struct verdict *a, const struct verdict *b) {
    return a->result == b->result && a->index == b->index && a->commit_ts == b->commit_ts &&
           a->number == b->number && a->decider == b->decider;
}

static void hear(const struct run *run, const struct router_reply *reply) {
    struct repeater *repeater = run->repeater;
    const struct verdict verdict = verdict_of(run, reply);
    repeater->firsts += !reply->outcome->replayed;
    if (repeater->verdict.decider == RUNS) repeater->verdict = verdict;
    if (!is_same(&verdict, &repeater->verdict) || repeater->firsts > 1 ||
        (verdict.result == TXN_REFUSED_GUARD &&
         repeater->runs[verdict.decider].form != WRITE_WITH_FAILING_GUARD))
        sim_broken(repeater->sim, RULE_SAME, "%s has heard of runs %u (%s) and %u (%s)",
                   repeater->key, repeater->verdict.decider,
                   txn_result_text(repeater->verdict.result), verdict.decider,
                   txn_result_text(verdict.result));
}

/* No two runs have the same operations, which count if a write repeats without a fingerprint. */
static bool is_mismatch(const struct run *run, const struct run *decider) {
    const bool compares = run->fingerprint == 0 && run->form < ATTEMPT;
    return run->fingerprint != decider->fingerprint || (compares && run != decider);
}

static void settle_payment(struct repeater *repeater) {
    const struct verdict *verdict = &repeater->verdict;
    for (const struct run *run = repeater->runs; run < repeater->runs + RUNS; run++) {
        bool mismatched = repeater->mismatched >> run->number & 1;
        if (verdict->decider >= RUNS ||
            mismatched != is_mismatch(run, &repeater->runs[verdict->decider]))
            sim_broken(repeater->sim, RULE_SAME, "run %u of %s is %s mismatch of run %u",
                       run->number, repeater->key, mismatched ? "a" : "no", verdict->decider);
    }
    if (verdict->result == TXN_DONE) repeater->balance += verdict->decider + 1;
    later(repeater, &repeater->audit_timer, PAUSE_US);
}

static void on_run(void *ctx, const struct router_reply *reply) {
    struct run *run = ctx;
    struct repeater *repeater = run->repeater;
    if (repeater->sim->rules->last_timestamp > repeater->swept_ts) {
        give_up(repeater);
        return;
    }
    bool conflict = reply->code == ROUTER_OK && run->form == ATTEMPT_IN_CONFLICT &&
                    reply->outcome->result == TXN_REFUSED_GUARD && !reply->outcome->replayed;
    if (conflict) run->form = ATTEMPT;
    if (conflict || reply->code != ROUTER_OK) {
        later(repeater, &run->timer, PAUSE_US);
        return;
    }
    if (reply->outcome->result == TXN_REFUSED_MISMATCH)
        repeater->mismatched |= 1U << run->number;
    else
        hear(run, reply);
    if (++repeater->decided == RUNS) settle_payment(repeater);
}

static void send_run(struct sim *sim, struct sim_timer *timer) {
    struct run *run = CONTAINER_OF(timer, struct run, timer);
    struct repeater *repeater = run->repeater;
    struct sim_router *router = choose_router(repeater, timer);
    if (!router) return;
    char key[32], id[48];
    (void)snprintf(key, sizeof(key), "%s#%u", repeater->key, repeater->payments); /* both fit */
    (void)snprintf(id, sizeof(id), "%s/%u/%u", key, run->number, run->sends++);
    struct txn_op add = {.kind = TXN_OP_ADD,
                         .key = slice_from_text(repeater->key),
                         .delta = run->number + 1,
                         .maximum = run->form == WRITE_BEYOND_BOUND ? 0 : BALANCE_MAX};
    struct txn_guard guards[] = {
        {.kind = TXN_GUARD_ANCHOR, .key = slice_from_text(id), .version = UINT64_MAX},
        {.kind = TXN_GUARD_EQUALS, .key = add.key, .value = SLICE_LITERAL("never")}};
    bool attempt = run->form >= ATTEMPT;
    bool fails = run->form == WRITE_WITH_FAILING_GUARD || run->form == ATTEMPT_IN_CONFLICT;
    const struct txn_command command = {.request_id = attempt ? guards[0].key : SLICE_EMPTY,
                                        .guard_count = (uint32_t)attempt + fails,
                                        .guards = guards + !attempt,
                                        .op_count = 1,
                                        .ops = &add};
    const struct slice number = slice_make(&run->number, 1);
    const struct router_once once = {.key = slice_from_text(key),
                                     .result = number,
                                     .label = number,
                                     .fingerprint =
                                         slice_make(&run->fingerprint, run->fingerprint > 0)};
    submit(router, (struct router_request){.op = ROUTER_WRITE, .command = &command, .once = &once},
           on_run, run);
}

/* ---- the balance ---- */

static void on_balance(void *ctx, const struct router_reply *reply) {
    struct repeater *repeater = ctx;
    int64_t balance = 0;
    if (reply->code != ROUTER_OK) {
        later(repeater, &repeater->audit_timer, PAUSE_US);
        return;
    }
    if (reply->rows[0].version > 0) ASSERT(txn_number_parse(reply->rows[0].value, &balance));
    if (balance != repeater->balance)
        sim_broken(repeater->sim, RULE_ONCE, "%s is %" PRId64 ", not %" PRId64, repeater->key,
                   balance, repeater->balance);
    repeater->done = !repeater->sim->hurting;
    if (!repeater->done) begin_payment(repeater);
}

static void audit(struct sim *sim, struct sim_timer *timer) {
    struct repeater *repeater = CONTAINER_OF(timer, struct repeater, audit_timer);
    struct sim_router *router = choose_router(repeater, timer);
    const struct slice key = slice_from_text(repeater->key);
    if (router)
        submit(router, (struct router_request){.op = ROUTER_GET, .key_count = 1, .keys = &key},
               on_balance, repeater);
}

/* ---- life ---- */

struct repeater *repeater_new(struct sim *sim) {
    struct repeater *repeater = MEMORY_NEW(struct repeater);
    repeater->sim = sim;
    repeater->audit_timer.fire = audit;
    open_account(repeater);
    for (uint8_t i = 0; i < RUNS; i++)
        repeater->runs[i] = (struct run){.repeater = repeater, .timer.fire = send_run, .number = i};
    begin_payment(repeater);
    return repeater;
}

bool repeater_is_done(const struct repeater *repeater) {
    return repeater->done;
}

void repeater_free(struct repeater *repeater) {
    memory_free(repeater);
}
