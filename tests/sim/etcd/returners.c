#include "tests/sim/etcd/returners.h"

#include <inttypes.h>

#include "base/numbers.h"
#include "router/watch.h"
#include "tests/sim/clients/programs.h"
#include "tests/sim/rules/rules.h"

#define RETURNERS 32U

#define RULE_EXACT "a watch from below the safe point misses nothing"
#define RULE_QUIET "the watch of an unchanged key outlasts the retention"

struct returner {
    struct returners *all;
    struct buf start, end;
    uint64_t after;
    bool must_resume;
    struct router_watch *watch; /* NULL: its router has yet to run it */
    uint64_t due_us;
    uint32_t heard;
    bool done;
};

struct returners {
    struct sim_router *router;
    const struct model *model;
    uint64_t last_ts;
    uint32_t count;
    struct returner each[RETURNERS];
};

static struct sim *sim_of(const struct returner *returner) {
    return returner->all->router->host.sim;
}

static bool is_true(const struct model *model, const struct range_event *event) {
    const struct model_version *version = model_at(model, event->key, event->version);
    const struct model_version *before = model_at(model, event->key, event->version - 1);
    if (!version || version->ts != event->version) return false;
    return !before || before->deleted ||
           (before->ts == event->previous_version &&
            slice_equal(before->value, event->previous_value));
}

static bool on_changed(void *ctx, const struct range_event *events, uint32_t count) {
    struct returner *returner = ctx;
    for (uint32_t i = 0; i < count; i++)
        if (!is_true(returner->all->model, &events[i]))
            sim_broken(sim_of(returner), RULE_EXACT, "the event at %" PRIu64 " is false",
                       events[i].version);
    returner->heard += count;
    return true;
}

static void on_progress(void *ctx, uint64_t version) {
    struct returner *returner = ctx;
    const struct model *model = returner->all->model;
    if (version < returner->all->last_ts) return;
    uint32_t owed = 0;
    for (uint32_t i = 0; i < model->count; i++)
        owed += model->versions[i].ts > returner->after &&
                slice_compare(model->versions[i].key, slice_from_buf(&returner->start)) >= 0 &&
                slice_compare(model->versions[i].key, slice_from_buf(&returner->end)) < 0;
    if (returner->heard != owed)
        sim_broken(sim_of(returner), RULE_EXACT, "it has %u of %u events after %" PRIu64,
                   returner->heard, owed, returner->after);
    returner->done = true;
}

static void on_over(void *ctx, uint64_t compacted, struct slice why) {
    struct returner *returner = ctx;
    if (compacted == 0)
        sim_broken(sim_of(returner), "a watch goes on", "%.*s", (int)why.len,
                   (const char *)why.data);
    if (returner->must_resume)
        sim_broken(sim_of(returner), RULE_QUIET, "%" PRIu64 " is compacted up to %" PRIu64,
                   returner->after, compacted);
    returner->done = true;
}

static void on_wake_at(void *ctx, uint64_t at_us) {
    struct returner *returner = ctx;
    returner->due_us = at_us;
}

static void begin(struct returner *returner) {
    static const struct router_watch_events events = {
        .changed = on_changed, .progress = on_progress, .over = on_over, .wake_at = on_wake_at};
    const struct router_interval interval = {slice_from_buf(&returner->start),
                                             slice_from_buf(&returner->end)};
    returner->watch = router_watch_new(returner->all->router->router, &interval, 1, returner->after,
                                       true, &events, returner);
    router_watch_narrow(returner->watch, SLICE_EMPTY);
    returner->heard = 0;
    returner->due_us = 0;
}

uint64_t returners_turn(struct returners *returners, uint64_t host_us) {
    uint64_t next_us = UINT64_MAX;
    for (uint32_t i = 0; i < returners->count; i++) {
        struct returner *returner = &returners->each[i];
        if (returner->done) continue;
        if (!returner->watch) begin(returner);
        if (host_us >= returner->due_us) {
            returner->due_us = UINT64_MAX;
            router_watch_turn(returner->watch, host_us);
        }
        next_us = min_u64(next_us, returner->due_us);
    }
    return next_us;
}

/* Half of the time a deletion, if one follows. */
static const struct model_version *some_version(struct sim *sim, const struct model *model) {
    uint32_t first = (uint32_t)prng_below(&sim->prng, model->count);
    if (sim_chance(sim, 500))
        for (uint32_t i = first; i < model->count; i++)
            if (model->versions[i].deleted) return &model->versions[i];
    return &model->versions[first];
}

/* From just before a version or just behind it: of that key alone, or of those that it begins. */
static void choose(struct returner *returner, const struct model_version *version) {
    struct sim *sim = sim_of(returner);
    bool alone = sim_chance(sim, 500), behind = sim_chance(sim, 400);
    returner->start = buf_from_slice(version->key);
    returner->end = buf_from_slice(version->key);
    buf_append_byte(&returner->end, alone ? 0 : 0xff);
    returner->after = behind ? version->ts : version->ts - 1;
    returner->must_resume = alone && behind && !version->deleted && version->next_ts == UINT64_MAX;
}

struct returners *returners_new(struct sim_router *router, const struct model *model,
                                uint64_t last_ts) {
    struct returners *returners = MEMORY_NEW(struct returners);
    *returners = (struct returners){.router = router, .model = model, .last_ts = last_ts};
    for (uint32_t i = 0; i < RETURNERS && model->count > 0; i++) {
        const struct model_version *version = some_version(router->host.sim, model);
        if (slice_compare(version->key, sim_program_key(0)) < 0) continue; /* others write there */
        struct returner *returner = &returners->each[returners->count++];
        returner->all = returners;
        choose(returner, version);
    }
    return returners;
}

void returners_stop(struct returners *returners) {
    for (uint32_t i = 0; i < returners->count; i++) {
        router_watch_free(returners->each[i].watch);
        returners->each[i].watch = NULL;
    }
}

bool returners_are_done(const struct returners *returners) {
    for (uint32_t i = 0; i < returners->count; i++)
        if (!returners->each[i].done) return false;
    return true;
}

void returners_free(struct returners *returners) {
    for (uint32_t i = 0; i < returners->count; i++) {
        ASSERT(!returners->each[i].watch);
        buf_done(&returners->each[i].start);
        buf_done(&returners->each[i].end);
    }
    memory_free(returners);
}
