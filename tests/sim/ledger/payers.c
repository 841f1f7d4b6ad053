#include "tests/sim/ledger/payers.h"

#include <inttypes.h>
#include <stdio.h>

#include "tests/sim/ledger/clients.h"

#define RULE_ONCE "what a ledger has acknowledged outlasts copies and repairs, and counts once"
#define ACCOUNTS 5U /* the first has no floor */
#define PAYERS 6U
#define ORDERS_MAX 400U
#define PAUSE_US 30000U

struct order {
    struct ledger_transfer transfer;
    struct ledger_leg legs[2];
    uint64_t version, ended_at; /* as they were told first */
    struct order *pending;      /* that it is, adjusts or posts; or NULL */
    uint32_t from;              /* the account that pays */
    txn_amount held;            /* by its own answer and those of its steps, unless it has ended */
};

struct payer {
    struct payers *all;
    struct sim_timer timer;
    struct ledger_request request;
    struct order *order; /* NULL: the call is about an account */
    bool is_calling;
};

struct payers {
    struct site *site;
    struct arena arena;
    struct ledger_memory *memories[SIM_ROUTERS];
    struct slice names[ACCOUNTS];
    txn_amount posted[ACCOUNTS];
    bool is_frozen; /* the last account, which only the first payer changes */
    struct order orders[ORDERS_MAX];
    uint32_t order_count;
    struct order *authorized; /* the newest pending transfer that was done */
    struct payer each[PAYERS];
    uint64_t answers;
    bool are_paying;
};

static uint32_t draw(const struct payers *all, uint32_t end) {
    return (uint32_t)prng_below(&all->site->sim->prng, end);
}

static struct slice numbered(struct payers *all, uint64_t number) {
    char text[32];
    (void)snprintf(text, sizeof(text), "n%" PRIu64, number); /* it fits */
    return arena_copy(&all->arena, slice_from_text(text));
}

/* ---- requests ---- */

/* An adjustment or a posting. */
static void make_step(const struct payers *all, struct order *order, struct order *pending) {
    struct ledger_transfer *transfer = &order->transfer;
    txn_amount amount = 1 + draw(all, 20);
    order->pending = pending;
    transfer->of = pending->transfer.id;
    transfer->legs = order->legs;
    transfer->leg_count = draw(all, 3) ? 2 : 0;
    transfer->kind = draw(all, 3) ? LEDGER_POSTING : LEDGER_PENDING;
    if (transfer->kind == LEDGER_POSTING) {
        transfer->keep_open = draw(all, 2);
        transfer->may_exceed = draw(all, 2);
        transfer->forced = draw(all, 3) == 0;
    } else {
        if (transfer->leg_count == 0 || draw(all, 2)) transfer->timeout_ms = 1 + draw(all, 500);
        if (draw(all, 2)) amount = -amount;
    }
    order->legs[0] = (struct ledger_leg){pending->legs[0].account, -amount};
    order->legs[1] = (struct ledger_leg){pending->legs[1].account, amount};
}

static struct order *new_order(struct payers *all, const struct order *earlier) {
    struct order *order = &all->orders[all->order_count++];
    const uint32_t from = draw(all, 2) ? 0 : draw(all, ACCOUNTS);
    const txn_amount amount = 1 + draw(all, 50);
    order->transfer.id = numbered(all, all->order_count);
    if (draw(all, 3) == 0) earlier = all->authorized;
    const bool follows = earlier && earlier->version > 0 && draw(all, 2);
    if (follows && earlier->transfer.kind == LEDGER_PENDING) {
        make_step(all, order, earlier->pending);
        return order;
    }
    order->transfer.forced = draw(all, 5) == 0;
    if (follows) {
        order->transfer.of = earlier->transfer.id;
        order->transfer.kind = LEDGER_REVERSAL;
        return order;
    }
    order->legs[0] = (struct ledger_leg){all->names[from], -amount};
    order->legs[1] =
        (struct ledger_leg){all->names[(from + 1 + draw(all, ACCOUNTS - 1)) % ACCOUNTS], amount};
    order->transfer.legs = order->legs;
    order->transfer.leg_count = 2;
    if (from > 0 && draw(all, 2)) {
        order->legs[0].choice = LEDGER_CHOICE_UP_TO;
        order->legs[1] = (struct ledger_leg){order->legs[1].account, .choice = LEDGER_CHOICE_REST};
    }
    if (order->transfer.forced || draw(all, 3) == 0) return order;
    order->pending = order;
    order->from = from;
    order->transfer.kind = LEDGER_PENDING;
    order->transfer.timeout_ms = draw(all, 500);
    return order;
}

static struct ledger_request next_request(struct payer *payer) {
    struct payers *all = payer->all;
    const uint32_t choice = draw(all, 10);
    payer->order = NULL;
    if (payer == all->each && choice < 2) {
        return (struct ledger_request){LEDGER_UPDATE_ACCOUNT, .id = all->names[ACCOUNTS - 1],
                                       .change.terms.state =
                                           all->is_frozen ? LEDGER_OPEN : LEDGER_FROZEN,
                                       .change_id = numbered(all, all->answers)};
    }
    if (all->order_count > 0) payer->order = &all->orders[draw(all, all->order_count)];
    if (payer->order && choice < 2)
        return (struct ledger_request){choice ? LEDGER_VOID_TRANSFER : LEDGER_EXPIRE_TRANSFER,
                                       .id = payer->order->transfer.id};
    if (!payer->order || (choice > 4 && all->order_count < ORDERS_MAX))
        payer->order = new_order(all, payer->order);
    return (struct ledger_request){LEDGER_MAKE_TRANSFER, .transfer_count = 1,
                                   .transfers = &payer->order->transfer};
}

/* ---- answers ---- */

/* True: it is the first. */
static bool hear_version(const struct payer *payer, uint64_t *first, uint64_t told) {
    const bool is_first = *first == 0;
    if (!is_first && *first != told)
        sim_broken(payer->all->site->sim, RULE_ONCE,
                   "order %td was of version %" PRIu64 ", and is of %" PRIu64,
                   payer->order - payer->all->orders + 1, *first, told);
    *first = told;
    return is_first;
}

static bool is_card_payment(const struct order *order) {
    const struct ledger_transfer *transfer = &order->transfer;
    return transfer->forced || transfer->keep_open || transfer->may_exceed ||
           order->legs->choice != LEDGER_CHOICE_FIXED ||
           (transfer->kind == LEDGER_PENDING && order->pending != order);
}

static void take_history(const struct payer *payer, const struct ledger_history *history) {
    struct payers *all = payer->all;
    const struct ledger_record *record = &history->record;
    if (history->end) hear_version(payer, &payer->order->ended_at, history->end->version);
    if (!hear_version(payer, &payer->order->version, record->version) ||
        record->decline.cause != LEDGER_CAUSE_NONE)
        return;
    struct order *pending = payer->order->pending;
    all->site->sim->life.ledger_repaired += is_card_payment(payer->order);
    if (pending == payer->order) all->authorized = pending;
    if (pending && record->leg_count > 0)
        pending->held -=
            record->kind == LEDGER_PENDING ? record->legs->amount : record->legs->released;
    if (record->kind == LEDGER_PENDING) return;
    for (uint32_t i = 0; i < record->leg_count; i++)
        for (uint32_t account = 0; account < ACCOUNTS; account++)
            if (slice_equal(record->legs[i].account, all->names[account]))
                all->posted[account] += record->legs[i].amount;
}

static void on_reply(void *ctx, const struct ledger_reply *reply) {
    struct payer *payer = ctx;
    struct payers *all = payer->all;
    struct sim *sim = all->site->sim;
    sim_timer_start(sim, &payer->timer, sim->now_us + sim_around(sim, PAUSE_US));
    if (reply->result == LEDGER_FAILED || reply->result == LEDGER_DAMAGED) return;
    if (reply->result == LEDGER_MISMATCH || reply->result > LEDGER_NOT_FOUND)
        sim_broken(sim, RULE_ONCE, "%.*s", (int)reply->text.len, (const char *)reply->text.data);
    payer->is_calling = false;
    all->answers++;
    if (payer->order && reply->transfer_count > 0) take_history(payer, reply->transfers);
    if (payer->request.op == LEDGER_UPDATE_ACCOUNT && reply->result == LEDGER_DONE)
        all->is_frozen = payer->request.change.terms.state == LEDGER_FROZEN;
}

static void call(struct sim *sim, struct sim_timer *timer) {
    struct payer *payer = CONTAINER_OF(timer, struct payer, timer);
    struct payers *all = payer->all;
    const uint32_t number = draw(all, SIM_ROUTERS);
    struct sim_router *router = &sim->routers[number];
    if (!router->host.up || router->host.paused || (!payer->is_calling && !all->are_paying)) {
        sim_timer_start(sim, timer, sim->now_us + PAUSE_US);
        return;
    }
    const struct ledger_env env = {.memory = all->memories[number], .port = books_port(router)};
    if (!payer->is_calling) payer->request = next_request(payer);
    payer->is_calling = true;
    payer->request.ledger = SLICE_LITERAL(BOOKS_NAME);
    payer->request.deadline_us = sim_deadline_us(router, SIM_SECOND_US);
    ledger_submit(&env, &payer->request, on_reply, payer);
    sim_router_settle(router);
}

/* ---- life ---- */

static bool are_idle(void *ctx) {
    const struct payers *all = ctx;
    for (uint32_t i = 0; i < PAYERS; i++)
        if (all->each[i].is_calling) return false;
    return true;
}

void payers_stop(struct payers *payers) {
    payers->are_paying = false;
    site_await(payers->site, are_idle, payers,
               "with everybody healthy every request comes to an end");
}

struct payers *payers_start(struct site *site) {
    struct payers *all = MEMORY_NEW(struct payers);
    all->site = site;
    for (uint32_t i = 0; i < SIM_ROUTERS; i++)
        all->memories[i] = ledger_memory_new(prng_next(&site->sim->prng));
    for (uint32_t i = 0; i < PAYERS; i++) {
        all->each[i] = (struct payer){all, .timer.fire = call, .is_calling = i < ACCOUNTS};
        sim_timer_start(site->sim, &all->each[i].timer, site->sim->now_us);
    }
    for (uint32_t i = 0; i < ACCOUNTS; i++) {
        all->names[i] = books_account_name(&all->arena, i);
        all->each[i].request =
            (struct ledger_request){LEDGER_OPEN_ACCOUNT, .id = all->names[i],
                                    .change.terms = {"EUR", 2, .floor.is_set = i > 0,
                                                     .ceiling = {i == 1, i == 1 ? 300 : 0}}};
    }
    payers_stop(all);
    all->are_paying = true;
    return all;
}

static struct slice value_at(struct payers *all, const struct ledger_snapshot *rows,
                             struct ledger_key key) {
    key.ledger = SLICE_LITERAL(BOOKS_NAME);
    const struct slice bytes = ledger_key_encode(&all->arena, &key);
    for (size_t i = 0; i < rows->count; i++)
        if (slice_equal(rows->rows[i].key, bytes)) return rows->rows[i].value;
    return SLICE_LITERAL("0");
}

static struct slice value_of(struct payers *all, const struct ledger_snapshot *rows,
                             enum ledger_row row, uint32_t account) {
    return value_at(all, rows, (struct ledger_key){row, .account = all->names[account]});
}

/* An attempt whose answer was lost may have let one expire, so the rows say which have ended. */
static txn_amount held_of(struct payers *all, const struct ledger_snapshot *rows,
                          uint32_t account) {
    txn_amount sum = 0;
    for (const struct order *order = all->orders; order < all->orders + all->order_count; order++) {
        if (order->pending != order || order->from != account || order->ended_at > 0) continue;
        const struct ledger_key key = {LEDGER_ROW_END,
                                       .hash = ledger_hash(&all->arena, order->transfer.id)};
        struct ledger_end end;
        if (!ledger_end_decode(value_at(all, rows, key), 1, &end) || end.kind == LEDGER_PENDING)
            sum += order->held;
    }
    return sum;
}

void payers_judge(struct payers *payers, const struct ledger_snapshot *last) {
    struct sim *sim = payers->site->sim;
    struct ledger_terms terms;
    for (uint32_t i = 0; i < ACCOUNTS; i++) {
        txn_amount available;
        txn_amount held;
        if (!txn_amount_parse(value_of(payers, last, LEDGER_ROW_AVAILABLE, i), &available) ||
            !txn_amount_parse(value_of(payers, last, LEDGER_ROW_HELD, i), &held) ||
            available + held != payers->posted[i] || held != held_of(payers, last, i))
            sim_broken(sim, RULE_ONCE, "account %u has not the sum of its transfers", i);
    }
    if (!ledger_terms_decode(value_of(payers, last, LEDGER_ROW_TERMS, ACCOUNTS - 1), &terms) ||
        (terms.state == LEDGER_FROZEN) != payers->is_frozen)
        sim_broken(sim, RULE_ONCE, "the last change of an account is undone");
}

uint64_t payers_free(struct payers *payers) {
    const uint64_t answers = payers->answers;
    for (uint32_t i = 0; i < PAYERS; i++)
        sim_timer_stop(payers->site->sim, &payers->each[i].timer);
    for (uint32_t i = 0; i < SIM_ROUTERS; i++)
        ledger_memory_free(payers->memories[i]);
    arena_done(&payers->arena);
    memory_free(payers);
    return answers;
}
