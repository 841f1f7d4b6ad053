#include "tests/sim/backup/standby/readers.h"

#include <inttypes.h>

#include "base/numbers.h"
#include "storage/mvcc.h"
#include "tests/sim/clients/programs.h"
#include "tests/sim/rules/rules.h"

#define RULE_WHOLE "a read of a standby sees one whole moment of the primary"
#define PAUSE_US 50000U
#define PATIENCE_US 700000U
#define KEYS_MAX 5U

struct read {
    struct list_node in_served;
    struct readers *readers;
    struct router_request request; /* the span of a scan is cut to what the reply covers */
    struct slice keys[KEYS_MAX];
    uint64_t floor_ts; /* was known as the moment when it began */
    /* ---- of the reply ---- */
    uint64_t as_of, sum, answered_us;
    bool is_late; /* the cluster was open by then */
};

static uint64_t checksum_of(const struct read *read, const struct model_version *row) {
    if (read->request.count_only) return 1;
    return checksum64_seeded(row->value, checksum64(row->key) + row->ts) + (row->deadline_ms > 0);
}

/* ---- answers ---- */

static void keep_rows(struct read *read, const struct router_reply *reply) {
    struct router_request *request = &read->request;
    read->as_of = reply->as_of;
    read->sum = request->count_only ? reply->count : 0;
    for (uint32_t i = 0; i < reply->row_count; i++) {
        const struct range_row *row = &reply->rows[i];
        if (row->version > 0)
            read->sum +=
                checksum_of(read, &(struct model_version){row->key, row->value, row->version,
                                                          .deadline_ms = row->meta.deadline_ms});
    }
    if (reply->more)
        *(request->reverse ? &request->start : &request->end) =
            arena_copy(&read->readers->arena, reply->resume);
    list_push_back(&read->readers->served, &read->in_served);
}

static void judge_refusal(const struct read *read, const struct router_reply *reply) {
    const bool is_ahead = read->request.at != RANGE_AT_NOW && read->request.at > read->floor_ts;
    if (reply->reason != REASON_COMPACTED && !(reply->reason == REASON_FUTURE && is_ahead))
        sim_broken(read->readers->followers->site->sim, "a standby serves every kind of read",
                   "%.*s", (int)reply->text.len, (const char *)reply->text.data);
}

static void on_read(void *ctx, const struct router_reply *reply) {
    struct read *read = ctx;
    struct readers *readers = read->readers;
    struct sim *sim = readers->followers->site->sim;
    const bool is_of_now = read->request.at == 0 || read->request.at == RANGE_AT_NOW;
    readers->open--;
    followers_look(readers->followers);
    read->is_late = followers_see_primary(readers->followers);
    read->answered_us = sim->now_us;
    if (reply->code == ROUTER_INVALID) judge_refusal(read, reply);
    if (reply->code != ROUTER_OK || (reply->more && reply->as_of == 0)) return;
    keep_rows(read, reply);
    if (read->is_late) return;
    sim->life.standby_reads++;
    if (is_of_now ? reply->as_of < read->floor_ts : reply->as_of != read->request.at)
        sim_broken(sim, "the reads of a standby never go back in time",
                   "mode %d at %" PRIu64 " sees %" PRIu64 " after %" PRIu64,
                   (int)read->request.read_mode, read->request.at, reply->as_of, read->floor_ts);
    readers->seen_ts = max_u64(readers->seen_ts, reply->as_of);
}

static void on_written(void *ctx, const struct router_reply *reply) {
    struct readers *readers = ctx;
    struct sim *sim = readers->followers->site->sim;
    readers->open--;
    followers_look(readers->followers);
    if (reply->code == ROUTER_INVALID && reply->reason == REASON_STANDBY)
        sim->life.standby_refusals++;
    else if (reply->code == ROUTER_INVALID ||
             (reply->code == ROUTER_OK && !followers_see_primary(readers->followers)))
        sim_broken(sim, "a standby refuses writes, and says why", "code %d, reason %d",
                   (int)reply->code, (int)reply->reason);
}

/* ---- calls ---- */

static struct slice some_key(const struct readers *readers, struct prng *prng) {
    const struct ledger *ledger = readers->ledger;
    if (ledger->row_count > 0 && prng_below(prng, 2))
        return ledger->rows[prng_below(prng, ledger->row_count)];
    return sim_program_key((uint32_t)prng_below(prng, SERIAL_KEYS));
}

static void choose_keys(struct read *read, struct sim *sim) {
    struct router_request *request = &read->request;
    if (sim_chance(sim, 500)) {
        request->op = ROUTER_GET;
        request->keys = read->keys;
        request->key_count = (uint32_t)prng_between(&sim->prng, 1, KEYS_MAX);
        for (uint32_t i = 0; i < request->key_count; i++)
            read->keys[i] = some_key(read->readers, &sim->prng);
        return;
    }
    const uint32_t first = (uint32_t)prng_below(&sim->prng, SERIAL_KEYS);
    request->op = ROUTER_SCAN;
    if (sim_chance(sim, 500)) request->start = sim_program_key(first);
    if (sim_chance(sim, 500))
        request->end = sim_program_key((uint32_t)prng_between(&sim->prng, first + 1, SERIAL_KEYS));
    request->count_only = sim_chance(sim, 150);
    request->reverse = !request->count_only && sim_chance(sim, 300);
    if (!request->count_only && sim_chance(sim, 200))
        request->row_limit = (uint32_t)prng_between(&sim->prng, 1, 8);
}

/* A snapshot is of now, of the recent past, or of what only the backup has so far. */
static void choose_mode(struct read *read, struct sim *sim) {
    struct router_request *request = &read->request;
    const uint64_t age_ts = prng_below(&sim->prng, UINT64_C(600) << MVCC_TS_COUNTER_BITS);
    const uint64_t moments[] = {RANGE_AT_NOW, read->floor_ts - age_ts,
                                read->readers->followers->agents->claimed_ts};
    request->read_mode = (enum range_read_mode)prng_below(&sim->prng, RANGE_READ_AT + 1);
    if (request->read_mode == RANGE_READ_AT) request->at = moments[prng_below(&sim->prng, 3)];
    if (request->read_mode == RANGE_READ_STALE && sim_chance(sim, 300)) request->max_age_ms = 200;
    if (request->read_mode == RANGE_READ_LINEARIZABLE) request->per_range = sim_chance(sim, 300);
    if (request->read_mode == RANGE_READ_LINEARIZABLE || request->read_mode == RANGE_READ_AT)
        request->follower = sim_chance(sim, 300);
}

static void submit_read(struct readers *readers, struct sim_router *router, uint64_t host_us) {
    struct read *read = arena_alloc(&readers->arena, sizeof(*read));
    *read = (struct read){.readers = readers,
                          .request.deadline_us = host_us + PATIENCE_US,
                          .floor_ts = max_u64(readers->seen_ts, readers->followers->published_ts)};
    list_init(&read->in_served);
    choose_keys(read, router->host.sim);
    choose_mode(read, router->host.sim);
    router_submit_narrowed(router->router, &read->request, host_us, on_read, read);
}

/* It may arrive after the promotion, so it deletes only keys that nobody writes. */
static void submit_write(struct readers *readers, struct sim_router *router, uint64_t host_us) {
    struct txn_op ops[] = {{.kind = TXN_OP_DELETE, .key = SLICE_LITERAL("wa!")},
                           {.kind = TXN_OP_DELETE, .key = SLICE_LITERAL("wl!")}};
    const struct txn_command command = {.ops = ops,
                                        .op_count = sim_chance(router->host.sim, 500) ? 1 : 2};
    const struct router_request write = {
        .op = ROUTER_WRITE, .command = &command, .deadline_us = host_us + PATIENCE_US};
    router_submit_narrowed(router->router, &write, host_us, on_written, readers);
}

static void act(struct sim *sim, struct sim_timer *timer) {
    struct readers *readers = CONTAINER_OF(timer, struct readers, timer);
    struct sim_router *router = &sim->routers[prng_below(&sim->prng, SIM_ROUTERS)];
    sim_timer_start(sim, timer, sim->now_us + sim_around(sim, PAUSE_US));
    if (!router->host.up || router->host.paused || readers->followers->published_ts == 0) return;
    readers->open++;
    (sim_chance(sim, 100) ? submit_write : submit_read)(readers, router,
                                                        sim_host_now_us(&router->host));
    sim_router_settle(router);
}

/* ---- the judge ---- */

static uint64_t expected_sum(const struct read *read, const struct model *model, uint64_t ts) {
    const struct router_request *request = &read->request;
    uint64_t sum = 0;
    for (uint32_t i = 0; i < model->count; i++) {
        const struct model_version *version = &model->versions[i];
        if (!model_is_visible(version, ts)) continue;
        uint32_t times = request->op == ROUTER_SCAN &&
                         slice_compare(version->key, request->start) >= 0 &&
                         (request->end.len == 0 || slice_compare(version->key, request->end) < 0);
        for (uint32_t k = 0; k < request->key_count; k++)
            times += slice_equal(version->key, request->keys[k]);
        if (times > 0) sum += times * checksum_of(read, version);
    }
    return sum;
}

void readers_judge(const struct readers *readers, const struct model *model) {
    const uint64_t last_ts = readers->followers->promoted_ts;
    LIST_FOR_EACH (link, &readers->served) {
        const struct read *read = CONTAINER_OF(link, struct read, in_served);
        const struct router_request *request = &read->request;
        const bool is_of_primary = read->is_late && (read->as_of == 0 || read->as_of > last_ts);
        const uint64_t ts = is_of_primary ? last_ts : read->as_of;
        if (ts > last_ts || read->sum != expected_sum(read, model, ts))
            sim_broken(readers->followers->site->sim, RULE_WHOLE,
                       "a %s in mode %d, answered at %" PRIu64 " us as of %" PRIu64,
                       request->op == ROUTER_GET ? "get" : "scan", (int)request->read_mode,
                       read->answered_us, read->as_of);
    }
}

/* ---- life ---- */

void readers_start(struct readers *readers, struct followers *followers,
                   const struct ledger *ledger) {
    *readers = (struct readers){.followers = followers, .ledger = ledger, .timer.fire = act};
    list_init(&readers->served);
    sim_timer_start(followers->site->sim, &readers->timer, followers->site->sim->now_us);
}

void readers_stop(struct readers *readers) {
    sim_timer_stop(readers->followers->site->sim, &readers->timer);
}

void readers_done(struct readers *readers) {
    arena_done(&readers->arena);
}
