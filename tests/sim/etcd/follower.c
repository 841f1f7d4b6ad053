#include "tests/sim/etcd/follower.h"

#include <inttypes.h>

#include "base/numbers.h"
#include "layers/etcd/revision.h"
#include "layers/etcd/watch/watch.h"
#include "tests/sim/clients/programs.h"
#include "tests/sim/rules/rules.h"

#define WATCHERS 3U
#define ACT_US 60000U
#define FUTURE_PATIENCE_US (UINT64_C(3) * SIM_SECOND_US)

#define RULE_EXACT "etcd watchers get exactly their events"
#define RULE_ORDER "etcd watchers get whole revisions in order"
#define RULE_BACK "etcd progress never goes back"
#define RULE_FRESH "etcd revisions follow their requests"

/* The revisions (after, through]. */
struct span {
    int64_t after, through;
};

struct followed {
    struct etcd_watch_create request;
    enum { ABSENT, REQUESTED, RUNNING } state;
    int64_t requested_at;
    uint64_t chosen_us; /* when it chose its first start */
    int64_t seen;       /* it resumes behind this revision; 0: from now */
    struct span *gaps;  /* before its start, and compacted */
    uint32_t gap_count, gap_cap;
    struct range_event *events;
    uint32_t event_count, event_cap;
};

struct follower {
    struct sim *sim;
    struct sim_router *router;
    struct arena arena;
    struct etcd_watch_hub hub;
    struct etcd_watch_stream *stream;
    bool ended, behind;
    uint64_t due_us, act_us;
    size_t room_bytes;
    bool has_requested;   /* progress, on this stream */
    int64_t requested_at; /* the first time; 0 before the oracle's first timestamp */
    int64_t progress;
    struct followed watchers[WATCHERS];
};

static int64_t current_revision(const struct sim *sim) {
    return etcd_revision_from_ts(sim->rules->last_timestamp);
}

/* ---- responses ---- */

static void skip_to(struct followed *watcher, int64_t revision) {
    MEMORY_RESERVE(watcher->gaps, watcher->gap_cap, watcher->gap_count + 1);
    watcher->gaps[watcher->gap_count++] = (struct span){watcher->seen, revision};
    watcher->seen = revision;
}

static void hear_progress(struct sim *sim, struct followed *watcher, int64_t revision) {
    if (revision < watcher->seen)
        sim_broken(sim, RULE_BACK, "from %" PRId64 " to %" PRId64, watcher->seen, revision);
    watcher->seen = revision;
}

static void hear_events(struct follower *follower, struct followed *watcher,
                        const struct etcd_watch_response *response) {
    for (uint32_t i = 0; i < response->event_count; i++) {
        struct range_event event = response->events[i];
        int64_t revision = etcd_revision_from_ts(event.version);
        bool continues = i > 0 && revision == watcher->seen &&
                         slice_compare(response->events[i - 1].key, event.key) < 0;
        if (revision <= watcher->seen && !continues)
            sim_broken(follower->sim, RULE_ORDER, "%" PRId64 " comes behind %" PRId64, revision,
                       watcher->seen);
        watcher->seen = revision;
        event.key = arena_copy(&follower->arena, event.key);
        event.value = arena_copy(&follower->arena, event.value);
        event.previous_value = arena_copy(&follower->arena, event.previous_value);
        MEMORY_RESERVE(watcher->events, watcher->event_cap, watcher->event_count + 1);
        watcher->events[watcher->event_count++] = event;
    }
}

static void check_fresh(struct sim *sim, int64_t requested_at, int64_t revision) {
    if (revision < requested_at)
        sim_broken(sim, RULE_FRESH, "%" PRId64 " answers a request at %" PRId64, revision,
                   requested_at);
}

static void on_send(void *ctx, const struct etcd_watch_response *response) {
    struct follower *follower = ctx;
    struct sim *sim = follower->sim;
    if (response->cancel_reason && response->cancel_reason[0])
        sim_broken(sim, "a watch goes on", "%s", response->cancel_reason);
    if (response->watch_id == ETCD_WATCH_NO_ID) {
        check_fresh(sim, follower->requested_at, response->revision);
        follower->progress = response->revision;
        for (uint32_t i = 0; i < WATCHERS; i++)
            if (follower->watchers[i].state == RUNNING)
                hear_progress(sim, &follower->watchers[i], response->revision);
        return;
    }
    struct followed *watcher = &follower->watchers[response->watch_id - 1];
    ASSERT(watcher->state == (response->created ? REQUESTED : RUNNING));
    if (response->created) {
        check_fresh(sim, watcher->requested_at, response->revision);
        watcher->state = RUNNING;
        if (watcher->seen == 0) skip_to(watcher, response->revision);
    } else if (response->canceled) {
        watcher->state = ABSENT;
        if (response->compact_revision > watcher->seen)
            skip_to(watcher, response->compact_revision - 1);
    } else if (response->event_count > 0) {
        hear_events(follower, watcher, response);
    } else {
        hear_progress(sim, watcher, response->revision);
    }
}

/* ---- the gateway around the stream ---- */

static bool on_is_behind(void *ctx) {
    const struct follower *follower = ctx;
    return follower->behind;
}

static bool on_may_hold(void *ctx, size_t bytes) {
    return !on_is_behind(ctx);
}

static size_t on_holds(void *ctx, size_t bytes) {
    const struct follower *follower = ctx;
    return follower->sim->hurting ? follower->room_bytes : SIZE_MAX;
}

static bool on_takes(void *ctx, size_t bytes) {
    return true;
}

static bool on_permits(void *ctx, const struct router_interval *interval) {
    return true;
}

static void on_ended(void *ctx, enum etcd_watch_end end, struct slice why) {
    struct follower *follower = ctx;
    sim_note(follower->sim, "a stream ends (%d): %.*s", (int)end, (int)why.len,
             why.len > 0 ? (const char *)why.data : "");
    follower->ended = true;
}

static void on_wake_at(void *ctx, uint64_t at_us) {
    struct follower *follower = ctx;
    follower->due_us = at_us;
}

/* ---- requests ---- */

static void open_stream(struct follower *follower) {
    static const struct etcd_watch_io io = {on_send,  on_is_behind, on_may_hold, on_holds,
                                            on_takes, on_permits,   on_ended,    on_wake_at};
    etcd_watch_hub_init(&follower->hub, follower->router->router);
    follower->stream = etcd_watch_stream_new(&follower->hub, SLICE_EMPTY,
                                             sim_chance(follower->sim, 500), &io, follower);
}

/* Its first start is now, or up to a second before or after. */
static void create(struct follower *follower, struct followed *watcher) {
    struct sim *sim = follower->sim;
    const int64_t second = INT64_C(1000) * ETCD_REVISIONS_PER_MS;
    watcher->state = REQUESTED;
    watcher->requested_at = current_revision(sim);
    if (watcher->seen == 0 && watcher->requested_at > second && sim_chance(sim, 500)) {
        skip_to(watcher, watcher->requested_at - second +
                             (int64_t)prng_below(&sim->prng, (uint64_t)(2 * second)));
        watcher->chosen_us = sim->now_us;
    }
    watcher->request.start_revision = watcher->seen > 0 ? watcher->seen + 1 : 0;
    etcd_watch_create(follower->stream, &watcher->request);
}

/* A watcher whose start lies in the future keeps requested progress from its stream, as in etcd.
 * After the oracle's clock has stepped back, revisions only count, and that start may be minutes
 * away. The client then does without that watcher. */
static bool is_too_far_ahead(const struct sim *sim, const struct followed *watcher) {
    return !sim->hurting && watcher->seen > current_revision(sim) &&
           sim->now_us > watcher->chosen_us + FUTURE_PATIENCE_US;
}

static void act(struct follower *follower) {
    struct sim *sim = follower->sim;
    if (follower->ended || (sim->hurting && sim_chance(sim, 20))) follower_stop(follower);
    if (!follower->stream) open_stream(follower);
    follower->behind = sim->hurting && sim_chance(sim, follower->behind ? 700 : 50);
    if (!follower->behind) etcd_watch_resume(follower->stream);
    for (uint32_t i = 0; i < WATCHERS; i++) {
        struct followed *watcher = &follower->watchers[i];
        if (is_too_far_ahead(sim, watcher))
            etcd_watch_cancel(follower->stream, i + 1);
        else if (watcher->state == ABSENT && sim_chance(sim, 500))
            create(follower, watcher);
        if (sim->hurting && sim_chance(sim, 20)) etcd_watch_cancel(follower->stream, i + 1);
        if (sim_chance(sim, 100))
            etcd_watch_hub_note_read(&follower->hub, slice_make(watcher->request.key.data, 2),
                                     current_revision(sim));
    }
    if (sim_chance(sim, 600)) return;
    if (!follower->has_requested) follower->requested_at = current_revision(sim);
    follower->has_requested = true;
    etcd_watch_request_progress(follower->stream);
}

uint64_t follower_turn(struct follower *follower, uint64_t host_us) {
    if (host_us >= follower->act_us) {
        act(follower);
        follower->act_us = host_us + sim_around(follower->sim, ACT_US);
    }
    if (host_us >= follower->due_us) {
        follower->due_us = UINT64_MAX;
        etcd_watch_turn(follower->stream, host_us);
    }
    return min_u64(follower->act_us, follower->due_us);
}

/* ---- life ---- */

static struct etcd_watch_create choose_request(struct follower *follower, int64_t id) {
    struct sim *sim = follower->sim;
    uint32_t first = (uint32_t)prng_below(&sim->prng, SERIAL_KEYS);
    uint32_t last = (uint32_t)prng_between(&sim->prng, first + 1, SERIAL_KEYS);
    struct etcd_watch_create request = {.watch_id = id, .progress_notify = true};
    struct buf key = buf_from_slice(sim_program_key(first));
    if (sim_chance(sim, 800)) {
        buf_append_byte(&key, '/');
        request.range_end = sim_chance(sim, 300) ? SLICE_LITERAL("\0") : sim_program_key(last);
    }
    request.key = arena_copy(&follower->arena, slice_from_buf(&key));
    request.no_put = sim_chance(sim, 100);
    request.no_delete = sim_chance(sim, 100);
    request.prev_kv = sim_chance(sim, 700);
    buf_done(&key);
    return request;
}

struct follower *follower_new(struct sim_router *router) {
    struct follower *follower = MEMORY_NEW(struct follower);
    struct sim *sim = follower->sim = router->host.sim;
    follower->router = router;
    follower->due_us = UINT64_MAX;
    follower->room_bytes = sim_chance(sim, 300) ? prng_between(&sim->prng, 1, 8000) : SIZE_MAX;
    for (uint32_t i = 0; i < WATCHERS; i++)
        follower->watchers[i].request = choose_request(follower, i + 1);
    return follower;
}

void follower_stop(struct follower *follower) {
    etcd_watch_stream_free(follower->stream);
    follower->stream = NULL;
    follower->ended = false;
    follower->has_requested = false;
    follower->act_us = 0;
    follower->due_us = UINT64_MAX;
    for (uint32_t i = 0; i < WATCHERS; i++)
        follower->watchers[i].state = ABSENT;
}

void follower_free(struct follower *follower) {
    follower_stop(follower);
    for (uint32_t i = 0; i < WATCHERS; i++) {
        memory_free(follower->watchers[i].gaps);
        memory_free(follower->watchers[i].events);
    }
    arena_done(&follower->arena);
    memory_free(follower);
}

/* ---- the end ---- */

bool follower_has_passed(const struct follower *follower, uint64_t ts) {
    for (uint32_t i = 0; i < WATCHERS; i++)
        if (follower->watchers[i].seen <= etcd_revision_from_ts(ts)) return false;
    return follower->progress > etcd_revision_from_ts(ts);
}

static bool is_owed(const struct followed *watcher, const struct model_version *version) {
    const struct etcd_watch_create *request = &watcher->request;
    int64_t revision = etcd_revision_from_ts(version->ts);
    for (uint32_t i = 0; i < watcher->gap_count; i++)
        if (revision > watcher->gaps[i].after && revision <= watcher->gaps[i].through) return false;
    if (version->deleted ? request->no_delete : request->no_put) return false;
    if (request->range_end.len == 0) return slice_equal(version->key, request->key);
    return slice_compare(version->key, request->key) >= 0 &&
           (request->range_end.len == 1 || slice_compare(version->key, request->range_end) < 0);
}

static bool is_true(const struct followed *watcher, const struct model *model,
                    const struct range_event *event) {
    const struct model_version *version = model_at(model, event->key, event->version);
    const struct model_version *before = model_at(model, event->key, event->version - 1);
    bool existed = before && !before->deleted;
    if (!version || version->ts != event->version || !is_owed(watcher, version)) return false;
    if (version->deleted != event->deleted || !slice_equal(version->value, event->value))
        return false;
    if (!watcher->request.prev_kv) return true;
    return existed == mvcc_meta_is_set(&event->previous_meta) &&
           (!existed || slice_equal(before->value, event->previous_value));
}

/* The events came in order, so none came twice, and their number shows whether any is missing. */
uint64_t follower_judge(const struct follower *follower, const struct model *model) {
    uint64_t total = 0;
    for (uint32_t i = 0; i < WATCHERS; i++) {
        const struct followed *watcher = &follower->watchers[i];
        uint32_t owed = 0;
        for (uint32_t j = 0; j < model->count; j++)
            owed += is_owed(watcher, &model->versions[j]);
        for (uint32_t j = 0; j < watcher->event_count; j++)
            if (!is_true(watcher, model, &watcher->events[j]))
                sim_broken(follower->sim, RULE_EXACT, "watcher %u has a false event at %" PRIu64,
                           i + 1, watcher->events[j].version);
        if (owed != watcher->event_count)
            sim_broken(follower->sim, RULE_EXACT, "watcher %u has %u of %u", i + 1,
                       watcher->event_count, owed);
        total += owed;
    }
    return total;
}
