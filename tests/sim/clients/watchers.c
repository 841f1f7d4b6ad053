/* Clients that watch keys, one at each router. Each remembers all that it was told, and goes on
 * from there when its router's process ends; now and then it does not read for a while.
 *
 *   - The versions of a key are told in order, none twice, none left out: each event names the
 *     version before it, with its value.
 *   - No event comes at or below the progress that was told, and progress never falls.
 *   - An ordered watch tells all events by version and key, and transactions whole.
 *   - In the end everything was told, and progress keeps up while the ranges are quiet. */
#include <inttypes.h>

#include "base/numbers.h"
#include "router/watch.h"
#include "storage/mvcc.h"
#include "tests/sim/rules/rules.h"

#define HELD_US_MAX 2000000u
#define BACKLOG_BYTES_SMALL 8000u /* a few dozen events */
/* Without rounds, progress trails by up to 16 s. */
#define KEEPS_UP_US 1000000u
#define QUIET_US 400000u

struct told {
    uint64_t version;
    uint64_t value; /* a checksum */
    bool deleted;
};

struct told_key {
    struct bytesmap_node node; /* of the watcher; the key lies behind the struct */
    struct told *told;
    uint32_t count, cap;
    uint32_t at; /* told[at] comes once more; behind them all, a new one */
};

struct sim_watcher {
    struct sim *sim;
    struct router_watch *watch; /* NULL: the router is down, or it is over */
    struct buf start, end;
    uint64_t began;    /* what is older need not have been told */
    uint64_t progress; /* told last */
    uint64_t goal;     /* that the progress is to pass in the end */
    struct bytesmap keys;
    uint64_t held_until_us; /* it does not read; 0: it does */
    uint64_t due_us;        /* of the watch's next turn, by the router's clock */
    bool over;
    bool ordered;
    struct buf part_key; /* the last one of a transaction that goes on; empty: none does */
    size_t room_bytes;   /* for its backlog, as a router's memory budget gives it; 0: no end */
    bool was_hurt;
    uint64_t events, events_counted;
};

/* ---- what is told ---- */

static struct told_key *key_of(struct sim_watcher *watcher, struct slice key) {
    struct bytesmap_node *node = bytesmap_get(&watcher->keys, key);
    if (node) return CONTAINER_OF(node, struct told_key, node);
    struct told_key *known = memory_alloc(sizeof(*known) + key.len);
    *known = (struct told_key){0};
    memcpy(known + 1, key.data, key.len);
    bytesmap_put(&watcher->keys, &known->node, slice_make((uint8_t *)(known + 1), key.len));
    return known;
}

static void remember(struct told_key *known, const struct told *told) {
    if (known->count == known->cap) {
        known->cap = known->cap ? known->cap * 2 : 4;
        known->told = memory_realloc(known->told, known->cap * sizeof(*known->told));
    }
    known->told[known->count++] = *told;
    known->at = known->count;
}

static bool follows(const struct sim_watcher *watcher, const struct told_key *known,
                    const struct range_event *event) {
    if (known->at == 0) return event->previous_version <= watcher->began;
    const struct told *last = &known->told[known->at - 1];
    if (event->previous_version == 0) return last->deleted; /* forgotten */
    return event->previous_version == last->version &&
           (last->deleted || checksum64(event->previous_value) == last->value);
}

static void hear(struct sim_watcher *watcher, const struct range_event *event) {
    struct sim *sim = watcher->sim;
    struct told_key *known = key_of(watcher, event->key);
    struct told told = {event->version, checksum64(event->value), event->deleted};
    if (event->version <= watcher->progress)
        sim_broken(sim, "progress of a watch is final",
                   "%.*s has version %" PRIu64 " behind %" PRIu64, (int)event->key.len,
                   (const char *)event->key.data, event->version, watcher->progress);
    bool again = known->at < known->count;
    if (!follows(watcher, known, event) ||
        (again && known->told[known->at].version != event->version))
        sim_broken(sim, "a watch tells every version once, in order",
                   "%.*s: version %" PRIu64 " behind %" PRIu64 ", after %" PRIu64,
                   (int)event->key.len, (const char *)event->key.data, event->version,
                   event->previous_version, known->at ? known->told[known->at - 1].version : 0);
    if (again)
        known->at++;
    else
        remember(known, &told);
    watcher->events++;
}

static bool on_changed(void *ctx, const struct range_event *events, uint32_t count) {
    struct sim_watcher *watcher = ctx;
    if (watcher->sim->hurting && sim_chance(watcher->sim, 50)) {
        watcher->held_until_us =
            watcher->sim->now_us + prng_below(&watcher->sim->prng, HELD_US_MAX);
        return false;
    }
    for (uint32_t i = 0; i < count; i++)
        hear(ctx, &events[i]);
    return true;
}

static void on_wake_at(void *ctx, uint64_t at_us) {
    struct sim_watcher *watcher = ctx;
    watcher->due_us = at_us;
}

static void forget(struct sim_watcher *watcher) {
    struct bytesmap_node *node;
    while ((node = bytesmap_next(&watcher->keys, NULL)) != NULL) {
        struct told_key *known = CONTAINER_OF(node, struct told_key, node);
        bytesmap_remove(&watcher->keys, node->key);
        memory_free(known->told);
        memory_free(known);
    }
}

/* The first progress of a watch from now says when that was. */
static void on_progress(void *ctx, uint64_t version) {
    struct sim_watcher *watcher = ctx;
    buf_clear(&watcher->part_key);
    if (version < watcher->progress)
        sim_broken(watcher->sim, "progress of a watch is final",
                   "it falls from %" PRIu64 " to %" PRIu64, watcher->progress, version);
    watcher->progress = version;
    if (watcher->began == RANGE_WATCH_FROM_NOW) watcher->began = version;
}

static size_t on_holds(void *ctx, size_t bytes) {
    const struct sim_watcher *watcher = ctx;
    return watcher->room_bytes > 0 ? watcher->room_bytes : SIZE_MAX;
}

/* A watch that is behind scans its keys once for each backlog, so with room for one event it needs
 * minutes to catch up. After the faults, it earns all room with a batch: a stuck one gets none. */
static void earn_room(struct sim_watcher *watcher) {
    if (watcher->was_hurt && !watcher->sim->hurting) watcher->room_bytes = 0;
}

/* Every transaction that has to wait for room counts as too large to hold. */
static bool has_parts(const struct sim_watcher *watcher) {
    return watcher->sim->options.seed % 2 == 0;
}

/* Each batch lies above the progress of the one before, so their order needs no check here. */
static bool on_committed(void *ctx, const struct range_event *events, uint32_t count,
                         uint64_t progress) {
    struct sim_watcher *watcher = ctx;
    for (uint32_t i = 1; i < count; i++) {
        const struct range_event *before = &events[i - 1], *event = &events[i];
        if (event->version < before->version ||
            (event->version == before->version && slice_compare(event->key, before->key) <= 0))
            sim_broken(watcher->sim, "an ordered watch tells by version and key",
                       "%.*s at %" PRIu64 " comes behind %.*s at %" PRIu64, (int)event->key.len,
                       (const char *)event->key.data, event->version, (int)before->key.len,
                       (const char *)before->key.data, before->version);
    }
    if (watcher->part_key.len > 0 &&
        slice_compare(events->key, slice_from_buf(&watcher->part_key)) <= 0)
        sim_broken(watcher->sim, "an ordered watch tells by version and key",
                   "a part of %" PRIu64 " goes back", events->version);
    if (progress < events[count - 1].version && !(progress == 0 && has_parts(watcher)))
        sim_broken(watcher->sim, "an ordered watch tells transactions whole",
                   "a batch ends within the one of version %" PRIu64, events[count - 1].version);
    if (!on_changed(ctx, events, count)) return false;
    buf_assign(&watcher->part_key, progress == 0 ? events[count - 1].key : SLICE_EMPTY);
    if (progress > 0) on_progress(ctx, progress);
    earn_room(watcher);
    return true;
}

/* It would read the keys now; here it trusts them, and goes on. */
static void on_over(void *ctx, uint64_t compacted, struct slice why) {
    struct sim_watcher *watcher = ctx;
    if (compacted == 0 || compacted < watcher->progress)
        sim_broken(watcher->sim, "a watch goes on", "%.*s", (int)why.len, (const char *)why.data);
    forget(watcher);
    watcher->began = watcher->progress = compacted;
    watcher->over = true; /* and begun anew with the next turn */
}

static const struct router_watch_events events = {.changed = on_changed,
                                                  .committed = on_committed,
                                                  .holds = on_holds,
                                                  .progress = on_progress,
                                                  .over = on_over,
                                                  .wake_at = on_wake_at};

/* ---- life ---- */

/* A random part of the keys, or all of them. */
static void choose_keys(struct sim_watcher *watcher) {
    struct sim *sim = watcher->sim;
    uint32_t groups = sim->config.groups, first = (uint32_t)prng_below(&sim->prng, groups);
    uint32_t last = first + 1 + (uint32_t)prng_below(&sim->prng, groups);
    if (first > 0) sim_clients_cut(sim, first, &watcher->start);
    if (last < groups) sim_clients_cut(sim, last, &watcher->end);
}

void sim_watcher_start(struct sim_router *router) {
    struct sim *sim = router->host.sim;
    struct sim_watcher *watcher = router->watcher;
    if (!sim->config.watchers) return;
    if (!watcher) {
        watcher = router->watcher = MEMORY_NEW(struct sim_watcher);
        watcher->sim = sim;
        choose_keys(watcher);
        if (sim_chance(sim, 500)) watcher->began = RANGE_WATCH_FROM_NOW;
        watcher->ordered = sim_chance(sim, 600);
        if (sim_chance(sim, 500))
            watcher->room_bytes = 1 + prng_below(&sim->prng, BACKLOG_BYTES_SMALL);
    }
    uint64_t after = watcher->progress > 0 ? watcher->progress : watcher->began;
    struct router_interval interval = {slice_from_buf(&watcher->start),
                                       slice_from_buf(&watcher->end)};
    watcher->due_us = 0;
    watcher->held_until_us = 0;
    watcher->watch = router_watch_new(router->router, &interval, 1, after, true, &events, watcher);
    router_watch_narrow(watcher->watch, SLICE_EMPTY);
    if (watcher->ordered) router_watch_set_ordered(watcher->watch, 0);
    if (watcher->ordered && has_parts(watcher))
        router_watch_set_transaction_bytes_max(watcher->watch, 1);
    buf_clear(&watcher->part_key);
    for (const struct bytesmap_node *node = bytesmap_next(&watcher->keys, NULL); node;
         node = bytesmap_next(&watcher->keys, node)) {
        struct told_key *known = CONTAINER_OF((struct bytesmap_node *)node, struct told_key, node);
        while (known->at > 0 && known->told[known->at - 1].version > watcher->progress)
            known->at--;
    }
}

void sim_watcher_stop(struct sim_router *router) {
    if (!router->watcher) return;
    router_watch_free(router->watcher->watch);
    router->watcher->watch = NULL;
}

void sim_watcher_turn(struct sim_router *router, uint64_t host_us) {
    struct sim_watcher *watcher = router->watcher;
    if (!watcher || !watcher->watch) return;
    struct sim *sim = watcher->sim;
    watcher->was_hurt |= sim->hurting;
    if (watcher->over) {
        sim_watcher_stop(router);
        watcher->over = false;
        sim_watcher_start(router);
    }
    if (watcher->held_until_us > 0 && watcher->held_until_us <= sim->now_us) {
        watcher->held_until_us = 0;
        router_watch_hold(watcher->watch, false);
    }
    if (host_us < watcher->due_us) return;
    watcher->due_us = UINT64_MAX;
    router_watch_turn(watcher->watch, host_us);
}

uint64_t sim_watcher_next_us(const struct sim_router *router) {
    const struct sim_watcher *watcher = router->watcher;
    if (!watcher || !watcher->watch) return UINT64_MAX;
    uint64_t host_us = sim_host_now_us(&router->host), now_us = watcher->sim->now_us;
    if (watcher->over) return host_us;
    uint64_t held_us = watcher->held_until_us > now_us ? watcher->held_until_us - now_us : 0;
    uint64_t read_us = watcher->held_until_us > 0 ? host_us + held_us : UINT64_MAX;
    return read_us < watcher->due_us ? read_us : watcher->due_us;
}

void sim_watcher_free(struct sim_router *router) {
    struct sim_watcher *watcher = router->watcher;
    if (!watcher) return;
    forget(watcher);
    bytesmap_done(&watcher->keys);
    buf_done(&watcher->start);
    buf_done(&watcher->end);
    buf_done(&watcher->part_key);
    memory_free(watcher);
}

/* ---- the end ---- */

struct completeness {
    struct sim_watcher *watcher;
    bool missing;
};

static bool was_told(void *ctx, struct slice user_key, const struct mvcc_version *newest) {
    struct completeness *look = ctx;
    struct bytesmap_node *node = bytesmap_get(&look->watcher->keys, user_key);
    const struct told_key *known = node ? CONTAINER_OF(node, struct told_key, node) : NULL;
    uint64_t told = known && known->at > 0 ? known->told[known->at - 1].version : 0;
    look->missing = newest->commit_ts > look->watcher->began && told != newest->commit_ts;
    return !look->missing;
}

static bool heard_all(struct sim *sim, struct sim_watcher *watcher) {
    if (watcher->began == RANGE_WATCH_FROM_NOW) return false;
    SIM_EACH_RANGE(sim, slot, range_id) {
        const struct sim_node *leader = sim_rules_leader(sim, range_id);
        if (!leader) return false;
        const struct range_descriptor *range = &sim_replica_on(leader, range_id)->descriptor;
        struct slice start = slice_from_buf(&watcher->start), end = slice_from_buf(&watcher->end);
        struct slice from = slice_from_buf(&range->start), to = slice_from_buf(&range->end);
        if (slice_compare(from, start) < 0) from = start;
        if (to.len == 0 || (end.len > 0 && slice_compare(end, to) < 0)) to = end;
        if (to.len > 0 && slice_compare(from, to) >= 0) continue;
        struct completeness look = {.watcher = watcher};
        struct mvcc_reader reader = {.engine = leader->host.engine};
        enum status status = mvcc_each_newest(&reader, from, to, was_told, &look);
        ASSERT(status == STATUS_OK);
        if (look.missing) return false;
    }
    return true;
}

static bool all_heard_all(struct sim *sim) {
    for (uint32_t i = 0; i < SIM_ROUTERS; i++) {
        struct sim_watcher *watcher = sim->routers[i].watcher;
        if (watcher && !heard_all(sim, watcher)) return false;
    }
    return true;
}

static bool heard_more(struct sim *sim) {
    for (uint32_t i = 0; i < SIM_ROUTERS; i++) {
        const struct sim_watcher *watcher = sim->routers[i].watcher;
        if (watcher && watcher->events > watcher->events_counted) return true;
    }
    return all_heard_all(sim);
}

/* A watch with room for four events needs long for thousands. It must not stand still. */
void sim_watchers_await_all(struct sim *sim) {
    while (!all_heard_all(sim)) {
        for (uint32_t i = 0; i < SIM_ROUTERS; i++) {
            struct sim_watcher *watcher = sim->routers[i].watcher;
            if (watcher) watcher->events_counted = watcher->events;
        }
        sim_run_until(sim, heard_more, "watches tell everything");
    }
}

/* The newest timestamp that a node has been given; 0 unless all nodes close by rounds. */
static uint64_t newest_closable(struct sim *sim) {
    uint64_t newest = 0;
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        struct range_store *store = sim->nodes[i].store;
        if (!store) continue;
        if (!range_store_is_informed(store)) return 0;
        for (uint32_t worker = 0; worker < sim->config.workers; worker++)
            newest = max_u64(newest, range_store_worker(store, worker)->oracle.newest_ts);
    }
    return newest;
}

static void set_goals(struct sim *sim) {
    for (uint32_t i = 0; i < SIM_ROUTERS; i++)
        sim->routers[i].watcher->goal = newest_closable(sim);
}

static bool goals_are_passed(struct sim *sim) {
    for (uint32_t i = 0; i < SIM_ROUTERS; i++)
        if (sim->routers[i].watcher->progress <= sim->routers[i].watcher->goal) return false;
    return true;
}

/* For several rounds. A range may still wake by itself, to raise its safe point for example. */
static bool ranges_stay_quiet(struct sim *sim) {
    for (uint64_t us = 0; us < QUIET_US; us += QUIET_US / 20) {
        if (!sim_rules_quiet(sim)) return false;
        sim_run_us(sim, QUIET_US / 20);
    }
    return true;
}

/* The first goal takes time: a question that a fault has swallowed lasts until its deadline. */
static void check_idle_watches(struct sim *sim) {
    if (!sim->config.watchers || newest_closable(sim) == 0) return;
    set_goals(sim);
    sim_run_until(sim, goals_are_passed, "progress of a watch keeps up");
    if (sim->config.quiesce_ticks > 0)
        sim_run_until(sim, ranges_stay_quiet, "watched ranges stay quiet");
    for (int i = 0; i < 3; i++) {
        set_goals(sim);
        sim_run_us(sim, KEEPS_UP_US);
        if (!goals_are_passed(sim))
            sim_broken(sim, "progress of a watch keeps up",
                       "it has not passed %" PRIu64 " within a second",
                       sim->routers[0].watcher->goal);
    }
}

void sim_watchers_finish(struct sim *sim) {
    check_idle_watches(sim);
    for (uint32_t i = 0; i < SIM_ROUTERS; i++) {
        struct sim_watcher *watcher = sim->routers[i].watcher;
        if (watcher) sim->life.watched += watcher->events;
        sim_watcher_stop(&sim->routers[i]);
    }
    sim->config.watchers = false;
}
