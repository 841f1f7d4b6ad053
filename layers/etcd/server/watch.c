#include "layers/etcd/server/watch.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "layers/etcd/revision.h"
#include "layers/etcd/watch/watch.h"
#include "rpc/activity/table.h"
#include "rpc/grpc/server/needs_leader.h"
#include "rpc/grpc/server/stream_token.h"
#include "rpc/kv/kv_messages.h"
#include "rpc/kv/watch_line.h"

/* The client's account stops it long before, but all fragments of a revision are queued at once. */
#define QUEUE_BYTES_MAX (128U << 20)
#define RESPONSE_BYTES_MAX (64U << 20) /* of a revision that may not be cut into fragments */
#define REQUEST_BYTES_MAX (64U << 10)
/* One watcher of a few ranges is part of what any stream costs. */
#define FREE_STATE_BYTES 8192U
#define FAREWELL_US 3000000U /* so long a stream that must end waits for its watchers' progress */
#define TOKEN_EXPIRED "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token"

struct gateway_watches {
    struct gateway *gateway;
    struct etcd_watch_hub hub;
    struct watch_line line;
};

struct client {
    struct gateway_watches *service;
    struct rpc_stream *stream; /* open as long as this lives */
    struct kv_caller caller;
    struct etcd_watch_stream *watches;
    struct rpc_timer timer;
    struct rpc_timer farewell_timer;
    bool leaving; /* the stream ends after its next progress, so that the client logs in again */
    struct watch_ticket ticket;
    size_t held_bytes, state_bytes; /* charged to the stream's account */
    struct rpc_activity activity;
    uint64_t told_us; /* when it began, or was last sent events */
};

static struct rpc_loop *loop_of(const struct client *client) {
    return client->service->gateway->backend.loop;
}

/* ---- a new watcher after the token's expiry ---- */

static void end_for_login(const struct client *client) {
    rpc_stream_end(client->stream, RPC_UNAVAILABLE,
                   "a new watcher needs a valid token; log in again");
}

static void on_farewell_timer(struct rpc_timer *timer) {
    end_for_login(CONTAINER_OF(timer, struct client, farewell_timer));
}

/* clientv3 would report a refused watcher, and send the next one with the same token. So its stream
 * ends instead, and it creates all watchers again. They are told their progress first, since a
 * quiet one would resume at a revision as old as the token. */
static void leave_for_login(struct client *client) {
    if (client->leaving) return;
    client->leaving = true;
    client->farewell_timer.fire = on_farewell_timer;
    rpc_timer_start(loop_of(client), &client->farewell_timer,
                    rpc_loop_now_us(loop_of(client)) + FAREWELL_US);
    etcd_watch_request_progress(client->watches);
}

/* ---- responses ---- */

static Etcdserverpb__KeyValue *write_row(struct arena *arena, const struct range_row *row) {
    Etcdserverpb__KeyValue *message =
        KV_NEW(arena, Etcdserverpb__KeyValue, etcdserverpb__key_value);
    message->key = rpc_bytes_from_slice(row->key);
    message->value = rpc_bytes_from_slice(row->value);
    message->mod_revision = etcd_revision_from_ts(row->version);
    message->create_revision = etcd_revision_from_ts(row->meta.create_ts);
    message->version = (int64_t)row->meta.count;
    message->lease = row->meta.lease;
    return message;
}

static Etcdserverpb__Event *write_event(struct arena *arena, const struct range_event *event,
                                        bool prev_kv) {
    const struct range_row row = {
        .key = event->key, .value = event->value, .version = event->version, .meta = event->meta};
    const struct range_row previous = {.key = event->key,
                                       .value = event->previous_value,
                                       .version = event->previous_version,
                                       .meta = event->previous_meta};
    Etcdserverpb__Event *message = KV_NEW(arena, Etcdserverpb__Event, etcdserverpb__event);
    if (event->deleted) message->type = ETCDSERVERPB__EVENT__EVENT_TYPE__DELETE;
    message->kv = write_row(arena, &row);
    if (prev_kv && mvcc_meta_is_set(&previous.meta)) message->prev_kv = write_row(arena, &previous);
    return message;
}

static void on_send(void *ctx, const struct etcd_watch_response *response) {
    struct client *client = ctx;
    struct arena arena = {0};
    Etcdserverpb__ResponseHeader header =
        gateway_header(client->service->gateway, response->revision);
    Etcdserverpb__WatchResponse message = ETCDSERVERPB__WATCH_RESPONSE__INIT;
    message.header = &header;
    message.watch_id = response->watch_id;
    message.created = response->created;
    message.canceled = response->canceled;
    message.compact_revision = response->compact_revision;
    message.fragment = response->fragment;
    if (response->cancel_reason)
        message.cancel_reason =
            (char *)kv_printable(&arena, slice_from_text(response->cancel_reason));
    message.n_events = response->event_count;
    if (response->event_count > 0) client->told_us = rpc_loop_now_us(loop_of(client));
    message.events = ARENA_NEW_ARRAY(&arena, Etcdserverpb__Event *, response->event_count);
    for (uint32_t i = 0; i < response->event_count; i++)
        message.events[i] = write_event(&arena, &response->events[i], response->prev_kv);
    enum status status = rpc_stream_send_message(client->stream, &message.base);
    if (status != STATUS_OK) /* nothing may follow a response that is missing */
        rpc_stream_close(client->stream, RPC_RESOURCE_EXHAUSTED, "%s",
                         status == STATUS_TOO_LARGE
                             ? "the events of one revision exceed a message; watch with `fragment`"
                             : "the client does not read its events");
    if (client->leaving && response->watch_id == ETCD_WATCH_NO_ID && !response->created)
        end_for_login(client);
    watch_ticket_recount(&client->ticket);
    arena_done(&arena);
}

static void on_ended(void *ctx, enum etcd_watch_end end, struct slice why) {
    const struct client *client = ctx;
    if (end == ETCD_WATCH_NO_LEADER)
        rpc_stream_close(client->stream, RPC_UNAVAILABLE, "etcdserver: no leader");
    else
        rpc_stream_close(client->stream, /* clients resume after UNAVAILABLE alone */
                         end == ETCD_WATCH_NO_ROOM ? RPC_UNAVAILABLE : RPC_FAILED_PRECONDITION,
                         "%.*s", (int)why.len, (const char *)why.data);
}

/* ---- memory, by the rules of rpc/kv/watch_service.c ---- */

static bool on_is_behind(void *ctx) {
    const struct client *client = ctx;
    return watch_ticket_is_behind(&client->ticket);
}

static bool on_may_hold(void *ctx, size_t bytes) {
    struct client *client = ctx;
    return watch_ticket_admits(&client->ticket, bytes);
}

static size_t on_holds(void *ctx, size_t bytes) {
    struct client *client = ctx;
    struct account *account = rpc_stream_account(client->stream);
    account_recharge(account, ACCOUNT_EVENTS, &client->held_bytes,
                     bytes > ACCOUNT_SMALL_BYTES ? bytes : 0);
    watch_ticket_recount(&client->ticket);
    return account_room(account, ACCOUNT_EVENTS);
}

static bool on_takes(void *ctx, size_t bytes) {
    struct client *client = ctx;
    struct account *account = rpc_stream_account(client->stream);
    bytes -= min_u64(bytes, FREE_STATE_BYTES);
    if (bytes > client->state_bytes &&
        !account_admits(account, ACCOUNT_STATE, bytes - client->state_bytes + ACCOUNT_SMALL_BYTES))
        return false;
    account_recharge(account, ACCOUNT_STATE, &client->state_bytes, bytes);
    return true;
}

static void on_resume(struct watch_ticket *ticket) {
    etcd_watch_resume(CONTAINER_OF(ticket, struct client, ticket)->watches);
}

static void on_drained(void *ctx, struct rpc_stream *stream) {
    struct client *client = ctx;
    watch_ticket_drained(&client->ticket);
}

/* ---- requests ---- */

/* While this gateway has no policy, the nodes alone decide. */
static bool on_permits(void *ctx, const struct router_interval *interval) {
    const struct client *client = ctx;
    struct buf error = {0};
    enum router_code code = kv_access_check_watch(&client->caller, interval, 1, &error);
    buf_done(&error);
    return code != ROUTER_DENIED;
}

static void create(struct client *client, const Etcdserverpb__WatchCreateRequest *message) {
    struct etcd_watch_create request = {.key = rpc_slice_from_bytes(message->key),
                                        .range_end = rpc_slice_from_bytes(message->range_end),
                                        .start_revision = message->start_revision,
                                        .watch_id = message->watch_id,
                                        .progress_notify = message->progress_notify,
                                        .prev_kv = message->prev_kv,
                                        .fragment = message->fragment};
    for (size_t i = 0; i < message->n_filters; i++) {
        request.no_put |=
            message->filters[i] == ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT;
        request.no_delete |=
            message->filters[i] == ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NODELETE;
    }
    if (rpc_stream_token_expired(client->stream)) {
        request.refusal = TOKEN_EXPIRED;
        rpc_stream_audit(
            client->stream,
            &(struct audit_event){.kind = AUDIT_REFUSAL,
                                  .detail = SLICE_LITERAL("a new watcher needs a valid token")});
        if (rpc_stream_logs_in_again(client->stream)) leave_for_login(client);
    }
    if (!client->leaving) etcd_watch_create(client->watches, &request);
}

static void serve(struct client *client, const Etcdserverpb__WatchRequest *request) {
    switch (request->request_union_case) {
    case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST:
        create(client, request->create_request);
        break;
    case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CANCEL_REQUEST:
        etcd_watch_cancel(client->watches, request->cancel_request->watch_id);
        break;
    case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST:
        etcd_watch_request_progress(client->watches);
        break;
    default: /* etcd ignores what it does not know */
        break;
    }
}

static void on_message(void *ctx, struct rpc_stream *stream, struct slice bytes) {
    struct arena arena = {0};
    struct buf error = {0};
    ProtobufCMessage *message = NULL;
    if (rpc_message_unpack_response(&arena, &etcdserverpb__watch_request__descriptor, bytes, &error,
                                    &message) == STATUS_OK)
        serve(ctx, (const Etcdserverpb__WatchRequest *)(void *)message);
    else
        rpc_stream_close(stream, RPC_INVALID_ARGUMENT, "%s", buf_text(&error));
    buf_done(&error);
    arena_done(&arena);
}

/* ---- operators, for whom a stream with all its watchers is one watch ---- */

static void look(const struct rpc_activity *activity, struct rpc_activity_view *view) {
    const struct client *client = CONTAINER_OF(activity, struct client, activity);
    struct router_interval intervals[RPC_ACTIVITY_KEYS_MAX];
    view->idle_since_us = client->told_us;
    view->key_count = etcd_watch_intervals(client->watches, RPC_ACTIVITY_KEYS_MAX, intervals);
    for (uint32_t i = 0; i < min_u64(view->key_count, RPC_ACTIVITY_KEYS_MAX); i++)
        view->keys[i] = (struct rpc_activity_key){intervals[i].start, intervals[i].end, true};
}

static void end_for_operator(struct rpc_activity *activity) {
    rpc_activity_end_stream(activity, CONTAINER_OF(activity, struct client, activity)->stream);
}

static const struct rpc_activity_type activity_type = {RPC_ACTIVITY_WATCH, .look = look,
                                                       .end = end_for_operator};

/* ---- a stream's life ---- */

static void on_wake_at(void *ctx, uint64_t at_us) {
    struct client *client = ctx;
    rpc_timer_start(loop_of(client), &client->timer, at_us);
}

static void on_timer(struct rpc_timer *timer) {
    struct client *client = CONTAINER_OF(timer, struct client, timer);
    etcd_watch_turn(client->watches, rpc_loop_now_us(loop_of(client)));
}

/* The watchers go on. */
static void on_half_close(void *ctx, struct rpc_stream *stream) {}

static void on_close(void *ctx, struct rpc_stream *stream, const struct rpc_status *status) {
    struct client *client = ctx;
    rpc_activity_leave(&client->activity);
    etcd_watch_stream_free(client->watches);
    rpc_timer_stop(loop_of(client), &client->timer);
    rpc_timer_stop(loop_of(client), &client->farewell_timer);
    watch_ticket_done(&client->ticket);
    account_recharge(rpc_stream_account(stream), ACCOUNT_STATE, &client->state_bytes, 0);
    memory_free(client);
}

static void on_open(void *ctx, struct rpc_stream *stream) {
    static const struct rpc_stream_events events = {.on_message = on_message,
                                                    .on_half_close = on_half_close,
                                                    .on_drained = on_drained,
                                                    .on_stopping = rpc_stream_end_for_stop,
                                                    .on_close = on_close};
    static const struct etcd_watch_io io = {.send = on_send,
                                            .is_behind = on_is_behind,
                                            .may_hold = on_may_hold,
                                            .holds = on_holds,
                                            .takes = on_takes,
                                            .permits = on_permits,
                                            .ended = on_ended,
                                            .wake_at = on_wake_at};
    struct gateway_watches *service = ctx;
    struct client *client = MEMORY_NEW(struct client);
    client->service = service;
    client->stream = stream;
    client->timer.fire = on_timer;
    client->caller = kv_caller_of_stream(&service->gateway->backend, stream);
    client->watches = etcd_watch_stream_new(&service->hub, client->caller.user,
                                            rpc_stream_needs_leader(stream), &io, client);
    watch_ticket_init(&client->ticket, &service->line, stream, on_resume);
    client->told_us = rpc_loop_now_us(loop_of(client));
    rpc_activity_enter(&client->activity, &activity_type, 0, loop_of(client), stream);
    rpc_stream_outlive_token(stream);
    rpc_stream_accept(stream, &events, client);
}

/* ---- the service ---- */

struct gateway_watches *gateway_watches_new(struct gateway *gateway) {
    static const struct rpc_method method = {GATEWAY_METHOD("Watch/Watch"), .open = on_open,
                                             .stream = {.message_bytes_max = REQUEST_BYTES_MAX,
                                                        .send_bytes_max = RESPONSE_BYTES_MAX,
                                                        .place = ACCOUNT_WATCH,
                                                        .queue_bytes_max = QUEUE_BYTES_MAX}};
    struct gateway_watches *service = MEMORY_NEW(struct gateway_watches);
    service->gateway = gateway;
    etcd_watch_hub_init(&service->hub, gateway->backend.router);
    watch_line_init(&service->line, gateway->backend.loop);
    rpc_server_add(gateway->backend.server, &method, 1, service);
    return service;
}

void gateway_watches_free(struct gateway_watches *watches) {
    watch_line_done(&watches->line);
    memory_free(watches);
}

void gateway_watches_note_read(struct gateway_watches *watches, struct slice key,
                               int64_t revision) {
    etcd_watch_hub_note_read(&watches->hub, key, revision);
}
