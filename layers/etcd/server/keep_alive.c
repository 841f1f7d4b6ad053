/* The streams of keep-alives. The renewals of all streams leave together, at most every few
 * milliseconds, because a request to a leader costs more than the renewals in it. */
#include "layers/etcd/server/keep_alive.h"

#include "base/assert.h"
#include "base/containers/hashmap.h"
#include "base/memory.h"
#include "layers/etcd/revision.h"
#include "leases/renew.h"
#include "rpc/grpc/server/stream_token.h"
#include "rpc/grpc/server/timing.h"

#define RENEWALS_MAX                                                            \
    512U /* that one stream has asked for and not heard of; then it is not read \
          */
#define GATHER_US 5000U
#define RETRY_US 100000U
/* A renewal that fails is tried again. If none succeeds for as long as etcd waits, the stream ends,
 * so that its client tries another gateway. */
#define STALL_US GATEWAY_TIMEOUT_US_DEFAULT
#define ATTEMPT_US (STALL_US / 2)

struct gateway_keepers {
    struct gateway *gateway;
    struct list_node waiting; /* keepers that have renewals to send */
    struct rpc_timer timer;   /* runs only while one waits */
    uint64_t next_us;         /* nothing is sent before, unless a stream is held */
};

struct arrival {
    int64_t lease_id;
    uint64_t at_us;
};

/* Lives until the stream has closed and every renewal has ended. */
struct keeper {
    struct gateway_keepers *all;
    struct list_node in_waiting;
    struct rpc_stream *stream; /* NULL: closed */
    struct buf unsent;         /* struct lease_renewal */
    struct buf unanswered;     /* struct arrival, the oldest first */
    uint32_t renewals;         /* unsent or under way */
    uint64_t served_us;        /* when one last succeeded, or it had none */
    bool half_closed;
    bool denied; /* a lease of another user: the stream ends once the others are answered */
};

static struct rpc_loop *loop_of(const struct gateway_keepers *all) {
    return all->gateway->backend.loop;
}

/* ---- timing ---- */

static void end_timing(const struct keeper *keeper, const struct arrival *arrival,
                       enum rpc_outcome outcome) {
    struct rpc_timing timing = {RPC_KIND_LEASE, "LeaseKeepAlive", arrival->at_us};
    rpc_timing_end(&timing, outcome, NULL, rpc_loop_now_us(loop_of(keeper->all)));
}

/* Renewals of different leases may be answered out of order. */
static void time_oldest_of(struct keeper *keeper, int64_t lease_id, enum rpc_outcome outcome) {
    struct arrival *arrivals = (void *)keeper->unanswered.data;
    size_t count = keeper->unanswered.len / sizeof(*arrivals);
    for (size_t i = 0; i < count; i++) {
        if (arrivals[i].lease_id != lease_id) continue;
        end_timing(keeper, &arrivals[i], outcome);
        memmove(&arrivals[i], &arrivals[i + 1], (count - i - 1) * sizeof(*arrivals));
        keeper->unanswered.len -= sizeof(*arrivals);
        return;
    }
}

static void time_the_rest(struct keeper *keeper) {
    const struct arrival *arrivals = (void *)keeper->unanswered.data;
    for (size_t i = 0; i < keeper->unanswered.len / sizeof(*arrivals); i++)
        end_timing(keeper, &arrivals[i], keeper->denied ? RPC_OUTCOME_REFUSED : RPC_OUTCOME_FAILED);
    buf_done(&keeper->unanswered);
}

/* ---- answers ---- */

static void close_with(const struct keeper *keeper, enum router_code code, struct slice text) {
    struct arena arena = {0};
    struct gateway_error error = gateway_error_from_router(&arena, code, text);
    rpc_stream_end(keeper->stream, error.code, error.text);
    arena_done(&arena);
}

static void settle(struct keeper *keeper) {
    if (!keeper->stream) {
        if (keeper->renewals == 0) memory_free(keeper);
    } else if (keeper->denied) {
        rpc_stream_hold(keeper->stream, true);
        if (keeper->renewals == 0) close_with(keeper, ROUTER_DENIED, SLICE_EMPTY);
    } else if (keeper->half_closed) {
        if (keeper->renewals == 0) rpc_stream_close(keeper->stream, RPC_OK, "%s", "");
    } else {
        rpc_stream_hold(keeper->stream, keeper->renewals >= RENEWALS_MAX);
    }
}

static void enqueue(struct keeper *keeper, int64_t id) {
    struct gateway_keepers *all = keeper->all;
    const struct lease_renewal renewal = {id, keeper};
    buf_append(&keeper->unsent, slice_make(&renewal, sizeof(renewal)));
    if (list_empty(&all->waiting)) rpc_timer_start(loop_of(all), &all->timer, all->next_us);
    if (list_empty(&keeper->in_waiting)) list_push_back(&all->waiting, &keeper->in_waiting);
}

static void send_answer(struct keeper *keeper, const struct lease_reply *reply) {
    Etcdserverpb__ResponseHeader header =
        gateway_header(keeper->all->gateway, etcd_revision_from_ts(reply->ts));
    Etcdserverpb__LeaseKeepAliveResponse response = ETCDSERVERPB__LEASE_KEEP_ALIVE_RESPONSE__INIT;
    response.header = &header;
    response.id = reply->lease.id;
    if (reply->result == LEASE_DONE) response.ttl = (int64_t)(reply->lease.ttl_ms / 1000);
    keeper->served_us = rpc_loop_now_us(loop_of(keeper->all));
    time_oldest_of(keeper, reply->lease.id,
                   reply->result == LEASE_DONE ? RPC_OUTCOME_OK : RPC_OUTCOME_REFUSED);
    if (rpc_stream_send_message(keeper->stream, &response.base) != STATUS_OK)
        rpc_stream_close(keeper->stream, RPC_UNAVAILABLE, "the client does not read its answers");
}

/* False: the stream has ended instead. */
static bool try_again(struct keeper *keeper, const struct lease_reply *failure) {
    uint64_t now_us = rpc_loop_now_us(loop_of(keeper->all));
    if (failure->code == ROUTER_INVALID || now_us + RETRY_US >= keeper->served_us + STALL_US) {
        close_with(keeper, failure->code, failure->text);
        return false;
    }
    keeper->all->next_us = now_us + RETRY_US;
    enqueue(keeper, failure->lease.id);
    return true;
}

static struct kv_caller caller_of(const struct keeper *keeper) {
    return kv_caller_of_stream(&keeper->all->gateway->backend, keeper->stream);
}

static void note_denial(struct keeper *keeper) {
    keeper->denied = true;
    if (!keeper->stream) return;
    const struct kv_caller caller = caller_of(keeper);
    kv_access_note_denial(&caller);
}

static void renewed(void *ctx, const struct lease_reply *reply) {
    struct keeper *keeper = ctx;
    if (reply->code == ROUTER_DENIED)
        note_denial(keeper);
    else if (keeper->stream && reply->code == ROUTER_OK)
        send_answer(keeper, reply);
    else if (keeper->stream && try_again(keeper, reply))
        return;
    keeper->renewals--;
    settle(keeper);
}

/* ---- sending ---- */

struct user_renewals {
    struct bytesmap_node by_user;
    bool admin;
    struct buf renewals;
};

static void send_as(struct gateway *gateway, struct user_renewals *of_user) {
    struct buf *renewals = &of_user->renewals;
    const struct lease_env env = gateway_lease_env(gateway);
    const struct lease_request request = {.op = LEASE_KEEP_ALIVE,
                                          .user = of_user->by_user.key,
                                          .admin = of_user->admin,
                                          .deadline_us = env.now_us(env.ctx) + ATTEMPT_US};
    lease_renew(&env, &request, (void *)renewals->data,
                (uint32_t)(renewals->len / sizeof(struct lease_renewal)), renewed);
    buf_done(renewals);
}

static void send_all(struct rpc_timer *timer) {
    struct gateway_keepers *all = CONTAINER_OF(timer, struct gateway_keepers, timer);
    struct arena arena = {0};
    struct bytesmap users = {0};
    struct list_node *link;
    all->next_us = rpc_loop_now_us(loop_of(all)) + GATHER_US;
    while ((link = list_pop_front(&all->waiting)) != NULL) {
        struct keeper *keeper = CONTAINER_OF(link, struct keeper, in_waiting);
        const struct kv_caller caller = caller_of(keeper);
        struct bytesmap_node *node = bytesmap_get(&users, caller.user);
        if (!node) {
            struct user_renewals *added = ARENA_NEW_ARRAY(&arena, struct user_renewals, 1);
            *added = (struct user_renewals){.admin = kv_access_is_admin(&caller)};
            node = &added->by_user;
            bytesmap_put(&users, node, arena_copy(&arena, caller.user));
        }
        buf_append(&CONTAINER_OF(node, struct user_renewals, by_user)->renewals,
                   slice_from_buf(&keeper->unsent));
        buf_done(&keeper->unsent);
    }
    for (struct bytesmap_node *node = NULL; (node = bytesmap_next(&users, node)) != NULL;)
        send_as(all->gateway, CONTAINER_OF(node, struct user_renewals, by_user));
    bytesmap_done(&users);
    arena_done(&arena);
}

/* ---- a stream ---- */

static void on_message(void *ctx, struct rpc_stream *stream, struct slice bytes) {
    struct keeper *keeper = ctx;
    struct rpc_loop *loop = loop_of(keeper->all);
    struct arena arena = {0};
    struct buf error = {0};
    ProtobufCMessage *message = NULL;
    if (rpc_message_unpack_response(&arena, &etcdserverpb__lease_keep_alive_request__descriptor,
                                    bytes, &error, &message) == STATUS_OK) {
        const Etcdserverpb__LeaseKeepAliveRequest *request = (const void *)message;
        const struct arrival arrival = {request->id, rpc_loop_now_us(loop)};
        buf_append(&keeper->unanswered, slice_make(&arrival, sizeof(arrival)));
        if (keeper->renewals++ == 0) keeper->served_us = arrival.at_us;
        enqueue(keeper, request->id);
        if (keeper->renewals >= RENEWALS_MAX) rpc_stream_hold(stream, true);
        if (keeper->unsent.len >= RENEWALS_MAX * sizeof(struct lease_renewal))
            rpc_timer_start(loop, &keeper->all->timer, 0);
    } else {
        rpc_stream_close(stream, RPC_INVALID_ARGUMENT, "%s", buf_text(&error));
    }
    buf_done(&error);
    arena_done(&arena);
}

static void on_half_close(void *ctx, struct rpc_stream *stream) {
    struct keeper *keeper = ctx;
    keeper->half_closed = true;
    settle(keeper);
}

static void on_close(void *ctx, struct rpc_stream *stream, const struct rpc_status *status) {
    struct keeper *keeper = ctx;
    struct gateway_keepers *all = keeper->all;
    keeper->stream = NULL;
    time_the_rest(keeper);
    keeper->renewals -= (uint32_t)(keeper->unsent.len / sizeof(struct lease_renewal));
    buf_done(&keeper->unsent);
    list_remove(&keeper->in_waiting);
    if (list_empty(&all->waiting)) rpc_timer_stop(loop_of(all), &all->timer);
    settle(keeper);
}

static void open_keep_alive(void *ctx, struct rpc_stream *stream) {
    static const struct rpc_stream_events events = {.on_message = on_message,
                                                    .on_half_close = on_half_close,
                                                    .on_stopping = rpc_stream_end_for_stop,
                                                    .on_close = on_close};
    struct keeper *keeper = MEMORY_NEW(struct keeper);
    *keeper = (struct keeper){.all = ((struct gateway *)ctx)->keepers, .stream = stream};
    list_init(&keeper->in_waiting);
    rpc_stream_outlive_token(stream);
    rpc_stream_accept(stream, &events, keeper);
}

struct gateway_keepers *gateway_keepers_new(struct gateway *gateway) {
    static const struct rpc_method method = {
        GATEWAY_METHOD("Lease/LeaseKeepAlive"), .open = open_keep_alive,
        .stream = {.message_bytes_max = RPC_SMALL_REQUEST_BYTES_MAX, .hold_back = true}};
    struct gateway_keepers *all = MEMORY_NEW(struct gateway_keepers);
    *all = (struct gateway_keepers){.gateway = gateway, .timer.fire = send_all};
    list_init(&all->waiting);
    rpc_server_add(gateway->backend.server, &method, 1, gateway);
    return all;
}

void gateway_keepers_free(struct gateway_keepers *all) {
    ASSERT(list_empty(&all->waiting));
    memory_free(all);
}
