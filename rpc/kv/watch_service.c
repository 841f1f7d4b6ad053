#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "router/watch.h"
#include "rpc/activity/table.h"
#include "rpc/grpc/holds_lock.h"
#include "rpc/kv/kv_messages.h"
#include "rpc/kv/kv_service.h"
#include "rpc/kv/service_internal.h"
#include "rpc/kv/watch_line.h"

/* The client's account stops it long before; this is for one answer of a range on top. */
#define QUEUE_BYTES_MAX (2 * ACCOUNT_BACKLOG_BYTES_MAX)
/* What a piece of a watch takes with its question, and how often an interval's bounds are kept. */
#define PIECE_BYTES 2048u
#define BOUND_COPIES 4u
/* So often a user's watch looks for a new policy. */
#define POLICY_INTERVAL_US 250000u
#define INTERVALS_BLOCK_BYTES 256u

struct watch_service {
    struct kv_backend backend;
    struct rpc_method method;
    struct arena arena;
    const struct rpc_status *refusal; /* of new watches; NULL: none */
    uint32_t count;
    struct watch_line line;
};

struct watcher {
    struct watch_service *service;
    struct rpc_stream *stream;  /* open as long as this lives */
    struct router_watch *watch; /* NULL: the client has not said what it wants */
    struct rpc_timer timer;     /* of the watch's next turn */
    size_t held_back_bytes;     /* charged for the events that an ordered watch holds back */
    size_t state_bytes;         /* charged for its intervals and pieces */
    struct watch_ticket ticket;
    struct rpc_activity activity;
    uint64_t told_us; /* when it began, or was last sent events */
    /* ---- permissions ---- */
    struct kv_caller caller;
    struct arena arena; /* of the intervals */
    struct router_interval *intervals;
    uint32_t interval_count;
    struct access_policy *policy; /* counted: the last that has allowed them */
    struct rpc_timer policy_timer;
};

/* ---- events ---- */

static void send(struct watcher *watcher, const Flotilla__V1__WatchResponse *response) {
    /* What fails otherwise fails because the stream is over: on_close follows. */
    if (rpc_stream_send_message(watcher->stream, &response->base) == STATUS_BUSY)
        rpc_stream_close(watcher->stream, RPC_RESOURCE_EXHAUSTED,
                         "the client does not read its events");
    watch_ticket_recount(&watcher->ticket);
}

static Flotilla__V1__Event *write_event(struct arena *arena, const struct range_event *event) {
    Flotilla__V1__Event *message = KV_NEW(arena, Flotilla__V1__Event, flotilla__v1__event);
    message->key = rpc_bytes_from_slice(event->key);
    message->version = event->version;
    message->deleted = event->deleted;
    message->expired = event->deleted && event->deadline_ms > 0;
    message->expires_at_ms = event->deadline_ms;
    message->value = rpc_bytes_from_slice(event->value);
    message->previous_version = event->previous_version;
    message->previous_value = rpc_bytes_from_slice(event->previous_value);
    return message;
}

static void send_events(struct watcher *watcher, const struct range_event *events, uint32_t count,
                        uint64_t progress) {
    struct arena *arena = &watcher->service->arena;
    Flotilla__V1__WatchResponse response = FLOTILLA__V1__WATCH_RESPONSE__INIT;
    arena_reset(arena);
    response.progress = progress;
    response.n_events = count;
    if (count > 0) watcher->told_us = rpc_loop_now_us(watcher->service->backend.loop);
    response.events = ARENA_NEW_ARRAY(arena, Flotilla__V1__Event *, count);
    for (uint32_t i = 0; i < count; i++)
        response.events[i] = write_event(arena, &events[i]);
    send(watcher, &response);
}

static bool admits(struct watcher *watcher, const struct range_event *events, uint32_t count) {
    size_t bytes = 0;
    for (uint32_t i = 0; i < count; i++)
        bytes += range_event_bytes(&events[i]);
    return watch_ticket_admits(&watcher->ticket, bytes);
}

static bool on_changed(void *ctx, const struct range_event *events, uint32_t count) {
    if (!admits(ctx, events, count)) return false;
    send_events(ctx, events, count, 0);
    return true;
}

/* A watch that is charged for a backlog does not wait for room: it may need these events to get rid
 * of that backlog, and on_holds bounds it. */
static bool on_may_hold(void *ctx, const struct range_event *events, uint32_t count) {
    struct watcher *watcher = ctx;
    return watcher->held_back_bytes > 0 || admits(watcher, events, count);
}

/* It may take a quarter of the room that others have left. A small backlog is not charged, because
 * watches that have one do wait for room, and must not be the ones that fill the pool. */
static size_t on_holds(void *ctx, size_t bytes) {
    struct watcher *watcher = ctx;
    struct account *account = rpc_stream_account(watcher->stream);
    account_recharge(account, ACCOUNT_EVENTS, &watcher->held_back_bytes,
                     bytes > ACCOUNT_SMALL_BYTES ? bytes : 0);
    watch_ticket_recount(&watcher->ticket);
    return max_u64(account_room(account, ACCOUNT_EVENTS) / 4 + bytes / 4, ACCOUNT_SMALL_BYTES);
}

/* The events only move from the backlog to the stream. */
static bool on_committed(void *ctx, const struct range_event *events, uint32_t count,
                         uint64_t progress) {
    struct watcher *watcher = ctx;
    if (watch_ticket_is_behind(&watcher->ticket)) return false;
    send_events(watcher, events, count, progress);
    return true;
}

static void on_resume(struct watch_ticket *ticket) {
    const struct watcher *watcher = CONTAINER_OF(ticket, struct watcher, ticket);
    if (watcher->watch) router_watch_hold(watcher->watch, false);
}

static void on_progress(void *ctx, uint64_t version) {
    Flotilla__V1__WatchResponse response = FLOTILLA__V1__WATCH_RESPONSE__INIT;
    response.progress = version;
    send(ctx, &response);
}

static void end_compacted(struct watcher *watcher, uint64_t compacted, bool history_broken) {
    Flotilla__V1__WatchResponse response = FLOTILLA__V1__WATCH_RESPONSE__INIT;
    response.compacted = compacted;
    response.history_broken = history_broken;
    send(watcher, &response);
    rpc_stream_close(watcher->stream, RPC_OK, "%s", "");
}

static void on_over(void *ctx, uint64_t compacted, struct slice why) {
    struct watcher *watcher = ctx;
    if (compacted == 0) {
        rpc_stream_close(watcher->stream, RPC_INVALID_ARGUMENT, "%.*s", (int)why.len,
                         (const char *)why.data);
        return;
    }
    end_compacted(watcher, compacted, false);
}

static void on_broken(void *ctx, uint64_t compacted, struct slice why) {
    end_compacted(ctx, compacted, true);
}

static void on_met_standby(void *ctx, struct slice why) {
    struct watcher *watcher = ctx;
    struct buf text = buf_from_slice(why);
    rpc_stream_end_with_reason(watcher->stream, RPC_INVALID_ARGUMENT, REASON_STANDBY,
                               buf_text(&text));
    buf_done(&text);
}

static void on_wake_at(void *ctx, uint64_t at_us) {
    struct watcher *watcher = ctx;
    rpc_timer_start(watcher->service->backend.loop, &watcher->timer, at_us);
}

/* One piece with short bounds is part of what a stream costs. A watch asks as for a large amount,
 * and so leaves room for small transactions. False: the stream is closed. */
static bool charge_pieces(struct watcher *watcher) {
    struct account *account = rpc_stream_account(watcher->stream);
    size_t bytes = (size_t)(router_watch_piece_count(watcher->watch) - 1) * PIECE_BYTES;
    if (watcher->arena.used_bytes > INTERVALS_BLOCK_BYTES)
        bytes += BOUND_COPIES * watcher->arena.used_bytes;
    if (bytes > watcher->state_bytes &&
        !account_admits(account, ACCOUNT_STATE, bytes + ACCOUNT_SMALL_BYTES)) {
        rpc_stream_close(watcher->stream, RPC_RESOURCE_EXHAUSTED,
                         "busy: this router has no memory for a watch of so many intervals and "
                         "ranges; watch fewer, or use another router");
        return false;
    }
    account_recharge(account, ACCOUNT_STATE, &watcher->state_bytes, bytes);
    return true;
}

static void take_turn(struct watcher *watcher) {
    if (charge_pieces(watcher))
        router_watch_turn(watcher->watch, rpc_loop_now_us(watcher->service->backend.loop));
}

static void on_timer(struct rpc_timer *timer) {
    take_turn(CONTAINER_OF(timer, struct watcher, timer));
}

/* ---- permissions ---- */

static void on_denied(void *ctx, struct slice why) {
    struct watcher *watcher = ctx;
    rpc_stream_close(watcher->stream, RPC_PERMISSION_DENIED, "%.*s", (int)why.len,
                     (const char *)why.data);
}

/* Now, and again whenever the policy changes. False: the stream is closed. */
static bool authorize(struct watcher *watcher) {
    if (watcher->caller.user.len == 0) return true;
    const struct kv_backend *backend = &watcher->service->backend;
    struct access_policy *policy = rpc_server_policy(backend->server);
    if (!policy || policy != watcher->policy) {
        struct buf error = {0};
        enum router_code code = kv_access_check_watch(&watcher->caller, watcher->intervals,
                                                      watcher->interval_count, &error);
        if (code != ROUTER_OK) {
            rpc_stream_close(watcher->stream, kv_code_from_router(code), "%.*s", (int)error.len,
                             (const char *)error.data);
            buf_done(&error);
            return false;
        }
        access_policy_unref(watcher->policy);
        watcher->policy = access_policy_ref(policy);
    }
    rpc_timer_start(backend->loop, &watcher->policy_timer,
                    rpc_loop_now_us(backend->loop) + POLICY_INTERVAL_US);
    return true;
}

static void on_policy_timer(struct rpc_timer *timer) {
    (void)authorize(CONTAINER_OF(timer, struct watcher, policy_timer)); /* on_close follows */
}

/* ---- operators ---- */

static void look(const struct rpc_activity *activity, struct rpc_activity_view *view) {
    const struct watcher *watcher = CONTAINER_OF(activity, struct watcher, activity);
    view->idle_since_us = watcher->told_us;
    for (uint32_t i = 0; i < min_u64(watcher->interval_count, RPC_ACTIVITY_KEYS_MAX); i++)
        view->keys[i] =
            (struct rpc_activity_key){watcher->intervals[i].start, watcher->intervals[i].end, true};
    view->key_count = watcher->interval_count;
    if (activity->type->kind == RPC_ACTIVITY_HELD_LOCK)
        view->keys[0] = (struct rpc_activity_key){watcher->intervals[0].start};
}

/* Its work stops now, although a client that does not read keeps the stream open. */
static void end_for_operator(struct rpc_activity *activity) {
    struct watcher *watcher = CONTAINER_OF(activity, struct watcher, activity);
    rpc_activity_end_stream(activity, watcher->stream);
    rpc_timer_stop(watcher->service->backend.loop, &watcher->timer);
    router_watch_free(watcher->watch);
    watcher->watch = NULL;
}

static const struct rpc_activity_type held_lock_type = {RPC_ACTIVITY_HELD_LOCK, .look = look,
                                                        .end = end_for_operator};
static const struct rpc_activity_type watch_type = {RPC_ACTIVITY_WATCH, .look = look,
                                                    .end = end_for_operator};

/* ---- the stream ---- */

static const char *check(const Flotilla__V1__WatchRequest *request) {
    if (request->n_intervals == 0) return "a watch needs an interval of keys";
    if (request->n_intervals > ROUTER_WATCH_INTERVALS_MAX)
        return "a watch may have at most 1000 intervals";
    for (size_t i = 0; i < request->n_intervals; i++) {
        const struct router_interval interval = {rpc_slice_from_bytes(request->intervals[i]->start),
                                                 rpc_slice_from_bytes(request->intervals[i]->end)};
        const char *problem = router_interval_problem(&interval);
        if (problem) return problem;
    }
    return NULL;
}

static void keep_intervals(struct watcher *watcher, const Flotilla__V1__WatchRequest *request) {
    struct arena *arena = &watcher->arena;
    watcher->interval_count = (uint32_t)request->n_intervals;
    watcher->intervals = ARENA_NEW_ARRAY(arena, struct router_interval, request->n_intervals);
    for (size_t i = 0; i < request->n_intervals; i++)
        watcher->intervals[i] = (struct router_interval){
            arena_copy(arena, rpc_slice_from_bytes(request->intervals[i]->start)),
            arena_copy(arena, rpc_slice_from_bytes(request->intervals[i]->end))};
}

static void begin(struct watcher *watcher, const Flotilla__V1__WatchRequest *request) {
    static const struct router_watch_events events = {.changed = on_changed,
                                                      .committed = on_committed,
                                                      .may_hold = on_may_hold,
                                                      .holds = on_holds,
                                                      .progress = on_progress,
                                                      .over = on_over,
                                                      .broken = on_broken,
                                                      .met_standby = on_met_standby,
                                                      .denied = on_denied,
                                                      .wake_at = on_wake_at};
    struct watch_service *service = watcher->service;
    const char *wrong = check(request);
    if (wrong || watcher->intervals) {
        rpc_stream_close(watcher->stream, RPC_INVALID_ARGUMENT, "%s",
                         wrong ? wrong : "a call may have only one watch");
        return;
    }
    keep_intervals(watcher, request);
    if (!authorize(watcher)) return;
    watcher->told_us = rpc_loop_now_us(service->backend.loop);
    rpc_activity_enter(&watcher->activity,
                       rpc_stream_holds_lock(watcher->stream) ? &held_lock_type : &watch_type, 0,
                       service->backend.loop, watcher->stream);
    watcher->watch =
        router_watch_new(service->backend.router, watcher->intervals, watcher->interval_count,
                         request->after > 0 ? request->after : RANGE_WATCH_FROM_NOW,
                         request->previous_values, &events, watcher);
    router_watch_narrow(watcher->watch, watcher->caller.user);
    if (request->ordered) router_watch_set_ordered(watcher->watch, 0);
    take_turn(watcher);
}

static void on_message(void *ctx, struct rpc_stream *stream, struct slice bytes) {
    struct watcher *watcher = ctx;
    struct watch_service *service = watcher->service;
    struct buf error = {0};
    ProtobufCMessage *message = NULL;
    arena_reset(&service->arena);
    if (rpc_message_unpack_request(&service->arena, &flotilla__v1__watch_request__descriptor, bytes,
                                   &error, &message) == STATUS_OK)
        begin(watcher, (const Flotilla__V1__WatchRequest *)(void *)message);
    else
        rpc_stream_close(stream, RPC_INVALID_ARGUMENT, "%.*s", (int)error.len,
                         (const char *)error.data);
    buf_done(&error);
}

/* Nothing more is to be said; the watch goes on. */
static void on_half_close(void *ctx, struct rpc_stream *stream) {
    const struct watcher *watcher = ctx;
    if (!watcher->watch)
        rpc_stream_close(stream, RPC_INVALID_ARGUMENT, "a watch must begin with a request");
}

static void on_drained(void *ctx, struct rpc_stream *stream) {
    struct watcher *watcher = ctx;
    watch_ticket_drained(&watcher->ticket);
}

static void on_close(void *ctx, struct rpc_stream *stream, const struct rpc_status *status) {
    struct watcher *watcher = ctx;
    rpc_timer_stop(watcher->service->backend.loop, &watcher->timer);
    rpc_timer_stop(watcher->service->backend.loop, &watcher->policy_timer);
    rpc_activity_leave(&watcher->activity);
    router_watch_free(watcher->watch);
    watch_ticket_done(&watcher->ticket);
    account_release(rpc_stream_account(stream), ACCOUNT_EVENTS, watcher->held_back_bytes);
    access_policy_unref(watcher->policy);
    arena_done(&watcher->arena);
    watcher->service->count--;
    memory_free(watcher);
}

static const struct rpc_stream_events stream_events = {.on_message = on_message,
                                                       .on_half_close = on_half_close,
                                                       .on_drained = on_drained,
                                                       .on_stopping = rpc_stream_end_for_stop,
                                                       .on_close = on_close};

static void on_open(void *ctx, struct rpc_stream *stream) {
    struct watch_service *service = ctx;
    if (service->refusal) {
        rpc_stream_refuse_status(stream, service->refusal);
        return;
    }
    struct watcher *watcher = MEMORY_NEW(struct watcher);
    watcher->service = service;
    watcher->stream = stream;
    watcher->timer.fire = on_timer;
    watcher->caller = kv_caller_of_stream(&service->backend, stream);
    watcher->policy_timer.fire = on_policy_timer;
    arena_init(&watcher->arena, INTERVALS_BLOCK_BYTES);
    watch_ticket_init(&watcher->ticket, &service->line, stream, on_resume);
    service->count++;
    rpc_stream_accept(stream, &stream_events, watcher);
}

/* ---- the service ---- */

struct watch_service *watch_service_new(struct rpc_loop *loop, struct rpc_server *server,
                                        struct router *router) {
    struct watch_service *service = MEMORY_NEW(struct watch_service);
    service->backend = (struct kv_backend){loop, server, router};
    service->method = (struct rpc_method){
        RPC_METHOD(KV_WATCH, RPC_ROLE_USER), .open = on_open,
        .stream = {.place = ACCOUNT_WATCH, .merge = true, .queue_bytes_max = QUEUE_BYTES_MAX}};
    arena_init(&service->arena, 0);
    watch_line_init(&service->line, loop);
    rpc_server_add(server, &service->method, 1, service);
    return service;
}

void watch_service_refuse(struct watch_service *service, const struct rpc_status *why) {
    service->refusal = why;
}

void watch_service_free(struct watch_service *service) {
    ASSERT_CMP(service->count, ==, 0); /* the server was freed first */
    watch_line_done(&service->line);
    arena_done(&service->arena);
    memory_free(service);
}
