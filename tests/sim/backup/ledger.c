/* The requests are chosen for the places in which they leave their records: in a row of `meta`, in
 * the note of a row that is later overwritten or deleted, at an anchor that nobody writes, or
 * beside no change at all. Accounts are the keys of programs.h, between which ranges are split. */
#include "tests/sim/backup/ledger.h"

#include <inttypes.h>
#include <stdio.h>

#include "tests/sim/clients/programs.h"
#include "tests/sim/rules/rules.h"
#include "txn/reserved.h"

#define RETRY_US 50000u
#define BURST_MAX 12u
#define BURST_PAUSE_US 200000u
#define UNDECIDED_MAX 12u
#define VALUE_BYTES_MAX 200u
#define ACCOUNT_LIMIT 60
/* No key expires within a run, since no client would be told the version of its deletion. */
#define TTL_MS (UINT64_C(30) * 24 * 3600 * 1000)

enum kind { TRANSFER, ESCROW, RESERVE, AMEND, CANCEL, ATTEMPT, LOOK, KIND_COUNT };

/* ---- new requests ---- */

static struct slice some_account(struct prng *prng) {
    return sim_program_key((uint32_t)prng_below(prng, SERIAL_KEYS));
}

/* A new key in the account's range. */
static struct slice name_beside(struct ledger *ledger, struct slice account, char mark) {
    const size_t size = 16;
    char *name = arena_alloc(&ledger->arena, size);
    int len = snprintf(name, size, "%.*s%c%u", (int)account.len, (const char *)account.data, mark,
                       ledger->count);
    ASSERT(len > 0 && (size_t)len < size);
    return slice_make(name, (size_t)len);
}

/* Mostly a recent one; sometimes a key at an end of the key space, or just behind a range's start.
 */
static struct slice some_row(struct ledger *ledger) {
    const struct slice edges[] = {SLICE_LITERAL("\0"), SLICE_LITERAL("we\0"),
                                  SLICE_LITERAL("\xff\xff")};
    struct prng *prng = &ledger->sim->prng;
    if (ledger->row_count == 0 || sim_chance(ledger->sim, 100)) return edges[prng_below(prng, 3)];
    uint64_t oldest = prng_below(prng, ledger->row_count);
    return ledger->rows[prng_between(prng, oldest, ledger->row_count - 1)];
}

static void give_deadline(const struct ledger *ledger, struct txn_op *op) {
    if (ledger->count % 4 == 0) op->ttl_ms = TTL_MS;
    if (ledger->count % 4 == 1) op->deadline_ms = TXN_DEADLINE_MS_MAX - ledger->count;
}

static void add_write(struct ledger_request *request, enum txn_op_kind kind, struct slice key) {
    struct sim *sim = request->ledger->sim;
    struct txn_op *op = &request->ops[request->command.op_count++];
    *op = (struct txn_op){.kind = kind, .key = key};
    if (kind != TXN_OP_DELETE && request->ledger->deadlines) give_deadline(request->ledger, op);
    if (kind == TXN_OP_DELETE || sim_chance(sim, 100)) return;
    size_t len = prng_between(&sim->prng, 1, sim_chance(sim, 100) ? VALUE_BYTES_MAX : 8);
    uint8_t *value = arena_alloc(&request->ledger->arena, len);
    for (size_t i = 0; i < len; i++)
        value[i] = (uint8_t)prng_next(&sim->prng);
    op->value = slice_make(value, len);
}

/* Of the rows beside the account. */
static void add_clear(struct ledger_request *request, struct slice account) {
    struct slice bounds[2];
    for (int i = 0; i < 2; i++) {
        uint8_t *bound = arena_alloc(&request->ledger->arena, account.len + 1);
        memcpy(bound, account.data, account.len);
        bound[account.len] = (uint8_t)('/' + i);
        bounds[i] = slice_make(bound, account.len + 1);
    }
    request->ops[request->command.op_count++] = txn_clear_op(bounds[0], bounds[1]);
}

static void add_sum(struct ledger_request *request, struct slice account, bool escrow) {
    struct sim *sim = request->ledger->sim;
    int64_t amount = (int64_t)prng_between(&sim->prng, 1, ACCOUNT_LIMIT / 3);
    request->ops[request->command.op_count++] =
        (struct txn_op){.kind = TXN_OP_ADD,
                        .escrow = escrow,
                        .journal = request->ledger->journals && account.data[1] % 2 == 0,
                        .key = account,
                        .delta = sim_chance(sim, 500) ? amount : -amount,
                        .minimum = -ACCOUNT_LIMIT,
                        .maximum = ACCOUNT_LIMIT};
}

static void set_guard(struct ledger_request *request, enum txn_guard_kind kind, struct slice key) {
    request->guard = (struct txn_guard){.kind = kind, .key = key};
    request->command.guard_count = 1;
}

/* `shape` decides the kind and the accounts. */
static void compose(struct ledger_request *request, struct prng *shape) {
    struct ledger *ledger = request->ledger;
    enum kind kind = (enum kind)prng_below(shape, KIND_COUNT);
    struct slice account = some_account(shape), other = some_account(shape);
    bool large = prng_below(shape, 2) == 0;
    if (kind == RESERVE) {
        struct slice row = name_beside(ledger, large ? other : account, '/');
        ledger->rows[ledger->row_count++] = row;
        add_write(request, TXN_OP_INSERT, row);
        add_sum(request, account, prng_below(shape, 2) == 0);
    } else if (kind == AMEND) {
        add_write(request, prng_below(shape, 4) ? TXN_OP_PUT : TXN_OP_INSERT, some_row(ledger));
        if (large) add_sum(request, account, false);
    } else if (kind == CANCEL && prng_below(shape, 2) == 0) {
        add_clear(request, account);
        if (large) add_clear(request, other);
    } else if (kind == CANCEL) {
        add_write(request, TXN_OP_DELETE, some_row(ledger));
        if (large) set_guard(request, TXN_GUARD_EXISTS, request->ops[0].key);
        if (large) add_sum(request, account, false);
    } else if (kind == LOOK) {
        set_guard(request, TXN_GUARD_ABSENT, some_row(ledger));
        if (large) add_sum(request, account, false);
    } else {
        /* An attempt is what an interactive transaction sends as its commit. */
        if (kind == ATTEMPT) set_guard(request, TXN_GUARD_ANCHOR, request->command.request_id);
        add_sum(request, account, kind == ESCROW);
        if (large || kind == TRANSFER) add_sum(request, other, kind == ESCROW);
    }
}

static struct ledger_request *request_new(struct ledger *ledger) {
    struct prng *prng = &ledger->sim->prng, shape;
    struct ledger_request *request = arena_alloc(&ledger->arena, sizeof(*request));
    *request = (struct ledger_request){
        .ledger = ledger,
        .number = ledger->count,
        .command = {.request_id = name_beside(ledger, some_account(prng), '#'),
                    .guards = &request->guard,
                    .ops = request->ops}};
    prng_init(&shape, ledger->burst_seed ? ledger->burst_seed : prng_next(prng));
    compose(request, &shape);
    ledger->requests[ledger->count++] = request;
    return request;
}

/* ---- sending ---- */

static struct ledger_answer *answer_of(struct ledger_request *request) {
    return request->ledger->repeating ? &request->again : &request->first;
}

static void keep_outcome(struct ledger_request *request, const struct txn_outcome *outcome) {
    struct sim *sim = request->ledger->sim;
    struct ledger_answer *answer = answer_of(request);
    struct slice id = request->command.request_id;
    answer->result = outcome->result;
    answer->replayed = outcome->replayed;
    answer->told_ts = sim->rules->last_timestamp;
    if (outcome->result == TXN_DONE) {
        ASSERT_CMP(outcome->number_count, <=, LEDGER_OPS_MAX);
        answer->commit_ts = outcome->commit_ts;
        for (uint32_t i = 0; i < outcome->number_count; i++)
            answer->sums[answer->sum_count++] = outcome->numbers[i];
    }
    if (sim->options.verbose)
        sim_note(sim, "request %.*s: %s at %" PRIu64, (int)id.len, (const char *)id.data,
                 txn_result_text(answer->result), answer->commit_ts);
}

static void begin(struct ledger_request *request);

static void repeat_more(struct ledger *ledger) {
    while (ledger->repeated < ledger->count && ledger->undecided < UNDECIDED_MAX)
        begin(ledger->requests[ledger->repeated++]);
}

static void on_answer(void *ctx, const struct router_reply *reply) {
    struct ledger_request *request = ctx;
    struct ledger *ledger = request->ledger;
    struct sim *sim = ledger->sim;
    if (reply->code == ROUTER_INVALID)
        sim_broken(sim, "what clients ask is valid", "%.*s", (int)reply->text.len,
                   (const char *)reply->text.data);
    if (reply->code != ROUTER_OK) {
        sim_timer_start(sim, &request->timer, sim->now_us + sim_around(sim, RETRY_US));
        return;
    }
    keep_outcome(request, reply->outcome);
    ledger->undecided--;
    if (ledger->repeating) repeat_more(ledger);
}

static void send_request(struct sim *sim, struct sim_timer *timer) {
    struct ledger_request *request = CONTAINER_OF(timer, struct ledger_request, timer);
    struct sim_router *router = &sim->routers[prng_below(&sim->prng, SIM_ROUTERS)];
    if (!router->host.up || router->host.paused) {
        on_answer(request, &(struct router_reply){.code = ROUTER_UNAVAILABLE});
        return;
    }
    uint64_t host_us = sim_host_now_us(&router->host);
    uint64_t patience_us = sim->hurting && sim_chance(sim, 200) ? 10000 : 2 * SIM_SECOND_US;
    const struct router_request write = {.op = ROUTER_WRITE,
                                         .command = &request->command,
                                         .deadline_us = host_us + sim_around(sim, patience_us)};
    router_submit_narrowed(router->router, &write, host_us, on_answer, request);
    sim_router_settle(router);
}

static void begin(struct ledger_request *request) {
    struct sim *sim = request->ledger->sim;
    *answer_of(request) = (struct ledger_answer){.asked_ts = sim->rules->last_timestamp};
    request->ledger->undecided++;
    request->timer.fire = send_request;
    sim_timer_start(sim, &request->timer, sim->now_us);
}

/* ---- life ---- */

/* A late part or answer keeps a transaction half finished while a backup cuts. */
static void delay_a_router(struct sim *sim) {
    uint32_t router = sim->routers[prng_below(&sim->prng, SIM_ROUTERS)].host.index;
    uint32_t node = sim->nodes[prng_below(&sim->prng, sim->config.nodes)].host.index;
    sim->clogged_until_us[node][router] = sim->now_us + sim_around(sim, 300000);
}

/* In bursts: contention is high, ranges go quiet in between, and a seed stays cheap. */
static void act(struct sim *sim, struct sim_timer *timer) {
    struct ledger *ledger = CONTAINER_OF(timer, struct ledger, timer);
    if (ledger->count == LEDGER_REQUESTS_MAX) return;
    if (ledger->burst_left == 0) {
        ledger->burst_left = (uint32_t)prng_between(&sim->prng, 1, BURST_MAX);
        ledger->burst_seed = sim_chance(sim, 250) ? prng_next(&sim->prng) : 0;
        if (sim->hurting && sim_chance(sim, 150)) delay_a_router(sim);
    }
    if (ledger->undecided < UNDECIDED_MAX) begin(request_new(ledger));
    uint64_t pause_us = --ledger->burst_left > 0 ? 1000 : BURST_PAUSE_US;
    sim_timer_start(sim, timer, sim->now_us + sim_around(sim, pause_us));
}

void ledger_start(struct ledger *ledger, struct sim *sim) {
    ledger->sim = sim;
    const enum sim_programs_kind kind = sim->config.programs;
    const bool is_copied = kind == SIM_PROGRAMS_BACKUP || kind == SIM_PROGRAMS_STANDBY;
    ledger->journals = is_copied && sim->options.seed % 4 == 2;
    ledger->deadlines = is_copied && sim->options.seed % 2 == 1;
    ledger->timer.fire = act;
    sim_timer_start(sim, &ledger->timer, sim->now_us);
}

void ledger_stop(struct ledger *ledger) {
    sim_timer_stop(ledger->sim, &ledger->timer);
}

void ledger_repeat(struct ledger *ledger) {
    ASSERT(ledger_is_idle(ledger));
    ledger->repeating = true;
    ledger->repeated = 0;
    repeat_more(ledger);
}

bool ledger_is_idle(const struct ledger *ledger) {
    return ledger->undecided == 0;
}

const struct ledger_request *ledger_find(const struct ledger *ledger, struct slice request_id) {
    uint32_t number = 0;
    for (size_t i = sim_program_key(0).len + 1; i < request_id.len; i++)
        number = number * 10 + (uint32_t)(request_id.data[i] - '0');
    const struct ledger_request *request = number < ledger->count ? ledger->requests[number] : NULL;
    return request && slice_equal(request->command.request_id, request_id) ? request : NULL;
}

void ledger_done(struct ledger *ledger) {
    arena_done(&ledger->arena);
}
