/* A watch lasts as long as its call. A router runs it (rpc/kv/watch_client.h), or the connection's
 * own one (router/watch.h). */
#include "clients/c/internal.h"
#include "rpc/kv/watch_client.h"

struct watch {
    struct flotilla *db;
    struct flotilla_watch_options options;
    struct router_interval interval;
    flotilla_event_fn *each;
    void *ctx;
    uint64_t progress; /* all events up to this version were told */
    bool begun;        /* a router has taken it */
    bool over, history_broken, met_standby;
    enum reason ended;
    enum flotilla_code code; /* why it is over */
    struct buf text;
    struct buf lost; /* why no router has it at present; empty: one has, or it is not known */
    /* ---- with a router of its own ---- */
    struct router_watch *own;
    struct rpc_timer timer;
};

static void end(struct watch *watch, enum flotilla_code code, struct slice why) {
    if (watch->over) return;
    watch->over = true;
    watch->code = code;
    buf_assign(&watch->text, why);
}

static void on_event_in_order(void *ctx, const struct range_event *event, bool is_last) {
    struct watch *watch = ctx;
    const struct flotilla_event told = {.key = library_bytes(event->key),
                                        .value = library_bytes(event->value),
                                        .version = event->version,
                                        .deleted = event->deleted,
                                        .previous_version = event->previous_version,
                                        .previous_value = library_bytes(event->previous_value),
                                        .ends_transaction = is_last,
                                        .expired = event->deleted && event->deadline_ms > 0,
                                        .expires_at_ms = event->deadline_ms};
    if (watch->over) return;
    if (is_last) watch->progress = event->version;
    if (!watch->each(watch->ctx, &told)) end(watch, FLOTILLA_OK, SLICE_EMPTY);
}

static void on_event(void *ctx, const struct range_event *event) {
    on_event_in_order(ctx, event, false);
}

/* Not after the end: the events that came with it have not been told. */
static void on_progress(void *ctx, uint64_t version) {
    struct watch *watch = ctx;
    watch->begun = true;
    buf_clear(&watch->lost);
    if (!watch->over && version > watch->progress) watch->progress = version;
}

static void on_over(void *ctx, uint64_t compacted, struct slice why) {
    end(ctx, compacted > 0 ? FLOTILLA_COMPACTED : FLOTILLA_INVALID, why);
}

static void on_broken(void *ctx, uint64_t compacted, struct slice why) {
    struct watch *watch = ctx;
    watch->history_broken = !watch->over;
    end(watch, FLOTILLA_COMPACTED, why);
}

static void on_met_standby(void *ctx, struct slice why) {
    struct watch *watch = ctx;
    watch->met_standby = !watch->over;
    end(watch, FLOTILLA_INVALID, why);
}

static void on_ended(void *ctx, struct slice why) {
    struct watch *watch = ctx;
    if (!watch->over) watch->ended = REASON_ENDED;
    end(watch, FLOTILLA_INVALID, why);
}

static void on_denied(void *ctx, struct slice why) {
    end(ctx, FLOTILLA_DENIED, why);
}

static uint64_t after_of(const struct watch *watch) {
    return watch->options.after > 0 ? watch->options.after : RANGE_WATCH_FROM_NOW;
}

static void await_end(struct watch *watch) {
    struct library_client *client = watch->db->client;
    uint32_t timeout_ms = watch->options.timeout_ms;
    if (library_client_wait(client, &watch->over,
                            timeout_ms > 0 ? timeout_ms * UINT64_C(1000) : LIBRARY_FOR_EVER_US))
        return;
    end(watch, library_client_interrupted(client) ? FLOTILLA_UNAVAILABLE : FLOTILLA_DEADLINE,
        watch->lost.len > 0 ? slice_from_buf(&watch->lost)
                            : SLICE_LITERAL("the watch's time limit has passed"));
}

/* ---- at a router ---- */

static void on_lost(void *ctx, enum rpc_failover_verdict verdict, struct slice why) {
    struct watch *watch = ctx;
    buf_assign(&watch->lost, why);
    bool worth_waiting = verdict == RPC_FAILOVER_CONNECTING || verdict == RPC_FAILOVER_BUSY;
    if (watch->db->route.fail_fast && !watch->begun && !worth_waiting)
        end(watch, FLOTILLA_UNAVAILABLE, why);
}

static void watch_at_router(struct watch *watch) {
    const struct watch_client_events events = {
        .changed = on_event,
        .changed_in_order = watch->options.unordered ? NULL : on_event_in_order,
        .progress = on_progress,
        .over = on_over,
        .broken = on_broken,
        .met_standby = on_met_standby,
        .ended = on_ended,
        .denied = on_denied,
        .lost = on_lost};
    watch->db->watch =
        watch_client_new(watch->db->loop, watch->db->route.addresses, &watch->interval, 1,
                         after_of(watch), watch->options.previous_values, &events, watch);
    await_end(watch);
    watch_client_free(watch->db->watch);
    watch->db->watch = NULL;
}

/* ---- with a router of its own ---- */

static bool on_events(void *ctx, const struct range_event *events, uint32_t count) {
    for (uint32_t i = 0; i < count; i++)
        on_event(ctx, &events[i]);
    return true;
}

static bool on_committed(void *ctx, const struct range_event *events, uint32_t count,
                         uint64_t progress) {
    for (uint32_t i = 0; i < count; i++)
        on_event_in_order(ctx, &events[i],
                          i + 1 < count ? events[i + 1].version != events[i].version
                                        : progress > 0);
    on_progress(ctx, progress);
    return true;
}

static void on_wake_at(void *ctx, uint64_t at_us) {
    struct watch *watch = ctx;
    rpc_timer_start(watch->db->loop, &watch->timer, at_us);
}

static void on_timer(struct rpc_timer *timer) {
    struct watch *watch = CONTAINER_OF(timer, struct watch, timer);
    router_watch_turn(watch->own, rpc_loop_now_us(watch->db->loop));
}

static void watch_by_itself(struct watch *watch, struct router *router) {
    static const struct router_watch_events events = {.changed = on_events,
                                                      .committed = on_committed,
                                                      .progress = on_progress,
                                                      .over = on_over,
                                                      .broken = on_broken,
                                                      .met_standby = on_met_standby,
                                                      .denied = on_denied,
                                                      .wake_at = on_wake_at};
    watch->timer.fire = on_timer;
    watch->own = router_watch_new(router, &watch->interval, 1, after_of(watch),
                                  watch->options.previous_values, &events, watch);
    router_watch_narrow(watch->own, SLICE_EMPTY);
    if (!watch->options.unordered) router_watch_set_ordered(watch->own, 0);
    on_wake_at(watch, 0);
    await_end(watch);
    router_watch_free(watch->own);
    rpc_timer_stop(watch->db->loop, &watch->timer);
}

/* ---- the call ---- */

static void run(struct watch *watch) {
    struct library_client *client = watch->db->client;
    const char *problem = router_interval_problem(&watch->interval);
    if (library_client_interrupted(client))
        end(watch, FLOTILLA_UNAVAILABLE, SLICE_EMPTY);
    else if (problem)
        end(watch, FLOTILLA_INVALID, slice_from_text(problem));
    else if (watch->db->route.own_router)
        watch_by_itself(watch, library_route_router(library_client_route(client)));
    else
        watch_at_router(watch);
}

enum flotilla_code flotilla_watch(struct flotilla *db, const struct flotilla_interval *interval,
                                  const struct flotilla_watch_options *options,
                                  flotilla_event_fn *each, void *ctx) {
    struct watch watch = {.db = db, .each = each, .ctx = ctx};
    const char *problem = library_copy_sized(&watch.options, sizeof(watch.options), options);
    if (problem) return library_report_invalid(db, problem);
    struct buf end_key = {0};
    watch.interval = library_interval(interval, &end_key);
    watch.progress = watch.options.after;
    run(&watch);
    library_report_text(db, watch.code, slice_from_buf(&watch.text));
    db->reports.last.version = watch.progress;
    db->reports.last.history_broken = watch.history_broken;
    db->reports.last.standby = watch.met_standby;
    library_report_ending(db, watch.ended);
    buf_done(&watch.text);
    buf_done(&watch.lost);
    buf_done(&end_key);
    return db->reports.code;
}
