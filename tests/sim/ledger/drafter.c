#include "tests/sim/ledger/drafter.h"

#include <inttypes.h>
#include <stdio.h>

#include "tests/sim/ledger/clients.h"

#define RULE_DRAFT "a draft is discarded whole and for good, unless an account of it is sealed"
#define ACCOUNTS 3U
#define TRANSFERS 4U
#define PAUSE_US 10000U

struct drafter {
    struct site *site;
    struct arena arena;
    struct ledger_memory *memory;
    struct sim_timer timer;
    uint64_t names;
    struct slice accounts[ACCOUNTS], ids[TRANSFERS];
    struct ledger_request import; /* the last one; without transfers, there is none */
    struct ledger_request calls[ACCOUNTS + 2];
    uint32_t count, answered;
    bool has_sealed;
};

static struct slice new_name(struct drafter *drafter) {
    char text[32];
    (void)snprintf(text, sizeof(text), "draft%" PRIu64, drafter->names++); /* it fits */
    return arena_copy(&drafter->arena, slice_from_text(text));
}

static void choose_names(struct drafter *drafter) {
    for (uint32_t i = 0; i < ACCOUNTS; i++)
        drafter->accounts[i] = new_name(drafter);
    for (uint32_t i = 0; i < TRANSFERS; i++)
        drafter->ids[i] = new_name(drafter);
    drafter->import = (struct ledger_request){0};
    drafter->has_sealed = false;
}

/* ---- calls ---- */

bool drafter_is_idle(void *drafter) {
    const struct drafter *self = drafter;
    return self->answered == self->count;
}

static void call_soon(struct drafter *drafter, uint64_t within_us) {
    struct sim *sim = drafter->site->sim;
    sim_timer_start(sim, &drafter->timer, sim->now_us + 1 + prng_below(&sim->prng, within_us));
}

static void on_reply(void *ctx, const struct ledger_reply *reply) {
    struct drafter *drafter = ctx;
    const struct ledger_request *request = &drafter->calls[drafter->answered];
    drafter->answered += reply->result != LEDGER_FAILED;
    if (!drafter_is_idle(drafter)) call_soon(drafter, PAUSE_US);
    if (reply->result != LEDGER_DONE) return;
    drafter->has_sealed |= request->change.seals;
    const bool is_late = request->transfers != drafter->import.transfers;
    for (uint32_t i = 0; i < request->transfer_count; i++)
        if (reply->outcomes[i].result != (is_late ? LEDGER_DECLINED : LEDGER_DONE))
            sim_broken(drafter->site->sim, RULE_DRAFT, "a %s import has the result %d",
                       is_late ? "discarded" : "new", reply->outcomes[i].result);
}

static void call(struct sim *sim, struct sim_timer *timer) {
    struct drafter *drafter = CONTAINER_OF(timer, struct drafter, timer);
    struct sim_router *router = &sim->routers[prng_below(&sim->prng, SIM_ROUTERS)];
    struct ledger_request *request = &drafter->calls[drafter->answered];
    if (!router->host.up || router->host.paused) {
        call_soon(drafter, PAUSE_US);
        return;
    }
    const struct ledger_env env = {drafter->memory, books_port(router)};
    request->ledger = SLICE_LITERAL(BOOKS_NAME);
    request->deadline_us = sim_deadline_us(router, SIM_SECOND_US);
    ledger_submit(&env, request, on_reply, drafter);
    sim_router_settle(router);
}

static struct ledger_request new_import(struct drafter *drafter) {
    struct arena *arena = &drafter->arena;
    struct ledger_transfer *transfers = ARENA_NEW_ARRAY(arena, struct ledger_transfer, TRANSFERS);
    for (uint32_t i = 0; i < TRANSFERS; i++) {
        struct ledger_leg *legs = ARENA_NEW_ARRAY(arena, struct ledger_leg, 2);
        const struct slice *pair = &drafter->accounts[i % (ACCOUNTS - 1)];
        legs[0] = (struct ledger_leg){pair[0], drafter->names};
        legs[1] = (struct ledger_leg){pair[1], -legs[0].amount};
        transfers[i] = (struct ledger_transfer){drafter->ids[i], .leg_count = 2, .legs = legs,
                                                .time_ms = LEDGER_IMPORT_TIME_MS_MIN + i};
    }
    return (struct ledger_request){LEDGER_IMPORT, .transfer_count = TRANSFERS,
                                   .transfers = transfers, .change_id = new_name(drafter)};
}

/* The discarded import arrives once more, just before the new one. */
void drafter_import(struct drafter *drafter) {
    if (drafter->has_sealed) choose_names(drafter);
    drafter->count = drafter->answered = 0;
    for (uint32_t i = 0; i < ACCOUNTS; i++)
        drafter->calls[drafter->count++] =
            (struct ledger_request){LEDGER_OPEN_ACCOUNT, .id = drafter->accounts[i],
                                    .change.terms = {"EUR", 2, LEDGER_IMPORTING}};
    if (drafter->import.transfers) drafter->calls[drafter->count++] = drafter->import;
    drafter->import = new_import(drafter);
    drafter->calls[drafter->count++] = drafter->import;
    call_soon(drafter, PAUSE_US);
}

void drafter_seal_one(struct drafter *drafter) {
    drafter->calls[0] = (struct ledger_request){
        LEDGER_UPDATE_ACCOUNT, .id = drafter->accounts[ACCOUNTS - 1],
        .change = {.seals = true, .forced = true}, .change_id = new_name(drafter)};
    drafter->count = 1;
    drafter->answered = 0;
    call_soon(drafter, SIM_SECOND_US / 4);
}

/* ---- judging ---- */

struct slice drafter_account(const struct drafter *drafter) {
    return drafter->accounts[0];
}

static void judge_row(struct drafter *drafter, const struct ledger_snapshot *rows,
                      struct ledger_key key) {
    bool exists = false;
    key.ledger = SLICE_LITERAL(BOOKS_NAME);
    const struct slice bytes = ledger_key_encode(&drafter->arena, &key);
    for (size_t i = 0; i < rows->count; i++)
        exists |= slice_has_prefix(rows->rows[i].key, bytes);
    if (exists != drafter->has_sealed)
        sim_broken(drafter->site->sim, RULE_DRAFT, "%.*s is %s", (int)bytes.len,
                   (const char *)bytes.data, exists ? "left" : "gone");
}

void drafter_judge(struct drafter *drafter, const struct ledger_snapshot *rows) {
    for (uint32_t i = 0; i < ACCOUNTS; i++)
        judge_row(drafter, rows,
                  (struct ledger_key){LEDGER_ROW_AVAILABLE, .account = drafter->accounts[i]});
    for (uint32_t i = 0; i < TRANSFERS; i++)
        judge_row(drafter, rows,
                  (struct ledger_key){LEDGER_ROW_RECORD,
                                      .hash = ledger_hash(&drafter->arena, drafter->ids[i])});
}

/* ---- life ---- */

struct drafter *drafter_new(struct site *site) {
    struct drafter *drafter = MEMORY_NEW(struct drafter);
    drafter->site = site;
    drafter->memory = ledger_memory_new(prng_next(&site->sim->prng));
    drafter->timer.fire = call;
    choose_names(drafter);
    return drafter;
}

void drafter_free(struct drafter *drafter) {
    sim_timer_stop(drafter->site->sim, &drafter->timer);
    ledger_memory_free(drafter->memory);
    arena_done(&drafter->arena);
    memory_free(drafter);
}
