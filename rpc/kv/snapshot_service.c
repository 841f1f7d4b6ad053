/* KeyValue.HoldSnapshot: keeps a version readable while a client's stream is open.
 *
 * A snapshot has the history hold of a long scan (rpc/router/scan_holds.h), and shares it with its
 * user's other snapshots and scans of that version. Placement lists the holders in the hold. This
 * file only renews one of them, and tells the client what placement says.
 *
 * 1. The client gets an answer only after placement has confirmed the hold.
 * 2. One request of a snapshot is under way at most, so that its release follows its last renewal.
 * 3. A release leaves the hold for PLACEMENT_SCAN_END_MS, since a client whose connection broke may
 *    come back. A server that stops or dies releases nothing, and the hold lasts until it is idle.
 *
 * Threads: the loop thread. */
#include "base/assert.h"
#include "base/memory.h"
#include "base/prng.h"
#include "router/span_questions.h"
#include "rpc/activity/table.h"
#include "rpc/kv/kv_messages.h"
#include "rpc/kv/kv_service.h"
#include "rpc/kv/service_internal.h"
#include "rpc/placement/placement_client.h"
#include "rpc/router/scan_holds.h"

#define READ_TIMEOUT_US 5000000U
#define RENEWAL_US 5000000U
#define RETRY_US 1000000U
/* The client hears that placement is out of reach while there is time to ask another server. */
#define UNCONFIRMED_US_MAX (HISTORY_HOLD_SCAN_IDLE_MS * UINT64_C(1000) / 2)

struct snapshot_service {
    const struct kv_backend *backend;
    struct placement_client *placement;
    const struct rpc_status *refusal;
    struct arena arena; /* of a request */
    uint32_t count;
};

struct snapshot {
    struct snapshot_service *service;
    struct kv_caller caller; /* its stream is counted, since it has the user's name */
    uint64_t holder;         /* 0: the request has not come */
    uint64_t version;        /* 0: it is not known yet */
    uint64_t confirmed_us;   /* when placement last confirmed the hold; 0: never */
    uint32_t references;     /* of the open stream, and of the request under way */
    bool is_over;            /* the stream has ended, or its last status is on the way */
    bool is_asking;          /* placement's answer is due */
    bool owes_release;       /* placement may list this holder */
    struct rpc_timer timer;  /* of the next renewal */
    struct rpc_activity activity;
};

static void unref(struct snapshot *snapshot) {
    if (--snapshot->references > 0) return;
    rpc_stream_unref(snapshot->caller.stream);
    snapshot->service->count--;
    memory_free(snapshot);
}

static void ask_placement(struct snapshot *snapshot, bool has_ended, control_done_fn *done) {
    const struct slice user = snapshot->caller.user;
    struct buf name = {0};
    struct control_request request =
        rpc_scan_hold_request(snapshot->version, user.len > 0 ? user : SLICE_LITERAL(ACCESS_ROOT),
                              &snapshot->holder, has_ended, &name);
    request.must_hold = !has_ended;
    snapshot->references++;
    placement_client_control(snapshot->service->placement, &request, done, snapshot);
    buf_done(&name);
}

/* ---- the end ---- */

/* If the release has failed, the hold lasts until it is idle. */
static void on_released(void *ctx, const struct control_reply *reply) {
    unref(ctx);
}

/* It does not wait for on_close, which a client that does not read could put off. */
static void finish(struct snapshot *snapshot) {
    snapshot->is_over = true;
    rpc_timer_stop(snapshot->service->backend->loop, &snapshot->timer);
    rpc_activity_leave(&snapshot->activity);
    if (snapshot->is_asking || !snapshot->owes_release) return;
    snapshot->owes_release = false;
    ask_placement(snapshot, true, on_released);
}

static void fail(struct snapshot *snapshot, struct rpc_status status) {
    struct buf text = {0};
    buf_printf(&text, "the snapshot %s: ", snapshot->confirmed_us ? "has ended" : "is not held");
    buf_append(&text, status.text);
    rpc_stream_end_with_reason(snapshot->caller.stream, status.code,
                               status.reason != REASON_NONE ? status.reason : REASON_OTHER,
                               buf_text(&text));
    buf_done(&text);
    finish(snapshot);
}

/* ---- renewals ---- */

static void renew_after(struct snapshot *snapshot, uint64_t pause_us) {
    struct rpc_loop *loop = snapshot->service->backend->loop;
    rpc_timer_start(loop, &snapshot->timer, rpc_loop_now_us(loop) + pause_us);
}

static void confirm(struct snapshot *snapshot) {
    snapshot->confirmed_us = rpc_loop_now_us(snapshot->service->backend->loop);
    renew_after(snapshot, RENEWAL_US);
    if (rpc_stream_queued_bytes(snapshot->caller.stream) > 0) return; /* the client does not read */
    Flotilla__V1__HoldSnapshotResponse response = FLOTILLA__V1__HOLD_SNAPSHOT_RESPONSE__INIT;
    response.version = snapshot->version;
    response.holder = snapshot->holder;
    if (rpc_stream_send_message(snapshot->caller.stream, &response.base) != STATUS_OK)
        finish(snapshot); /* the stream is over, and on_close follows */
}

static struct rpc_status refusal_of(const struct control_reply *reply) {
    struct rpc_status status = {RPC_INVALID_ARGUMENT, reply->text};
    if (control_may_pass(reply->status)) status.code = RPC_UNAVAILABLE;
    if (reply->status == STATUS_TOO_LARGE) status.code = RPC_RESOURCE_EXHAUSTED;
    if (reply->denied) status.code = RPC_PERMISSION_DENIED;
    if (reply->status == STATUS_COMPACTED) status.reason = REASON_COMPACTED;
    return status;
}

static bool may_wait_for_placement(const struct snapshot *snapshot) {
    const uint64_t now_us = rpc_loop_now_us(snapshot->service->backend->loop);
    return snapshot->confirmed_us > 0 && now_us - snapshot->confirmed_us < UNCONFIRMED_US_MAX;
}

static void on_renewed(void *ctx, const struct control_reply *reply) {
    struct snapshot *snapshot = ctx;
    snapshot->is_asking = false;
    if (reply->status == STATUS_SHUTDOWN || reply->status == STATUS_TOO_LARGE)
        snapshot->owes_release = false;
    if (snapshot->is_over)
        finish(snapshot);
    else if (reply->status == STATUS_OK)
        confirm(snapshot);
    else if (control_may_pass(reply->status) && may_wait_for_placement(snapshot))
        renew_after(snapshot, RETRY_US);
    else
        fail(snapshot, refusal_of(reply));
    unref(snapshot);
}

/* Each renewal needs the permission anew. */
static void renew(struct snapshot *snapshot) {
    struct buf error = {0};
    const enum router_code code = kv_access_check_reader(&snapshot->caller, &error);
    if (code == ROUTER_OK) {
        snapshot->is_asking = snapshot->owes_release = true;
        ask_placement(snapshot, false, on_renewed);
    } else {
        fail(snapshot, (struct rpc_status){kv_code_from_router(code), slice_from_buf(&error)});
    }
    buf_done(&error);
}

static void on_timer(struct rpc_timer *timer) {
    renew(CONTAINER_OF(timer, struct snapshot, timer));
}

/* ---- operators ---- */

/* The server cannot tell whether the version is being read, so a snapshot is never idle. */
static void look(const struct rpc_activity *activity, struct rpc_activity_view *view) {
    view->state = RPC_ACTIVITY_ACTIVE;
    view->version = CONTAINER_OF(activity, struct snapshot, activity)->version;
}

static void end_for_operator(struct rpc_activity *activity) {
    struct snapshot *snapshot = CONTAINER_OF(activity, struct snapshot, activity);
    rpc_activity_end_stream(activity, snapshot->caller.stream);
    finish(snapshot);
}

static const struct rpc_activity_type activity_type = {RPC_ACTIVITY_SNAPSHOT, .look = look,
                                                       .end = end_for_operator};

/* ---- the stream ---- */

static void hold(struct snapshot *snapshot, uint64_t version) {
    const struct kv_backend *backend = snapshot->service->backend;
    struct buf error = {0};
    const enum status status =
        feature_check(FEATURE_HELD_SNAPSHOTS, router_cluster_version(backend->router), &error);
    if (status == STATUS_OK) {
        snapshot->version = version;
        rpc_activity_enter(&snapshot->activity, &activity_type, 0, backend->loop,
                           snapshot->caller.stream);
        renew(snapshot);
    } else {
        const enum rpc_code code =
            status == STATUS_UNSUPPORTED ? RPC_UNIMPLEMENTED : RPC_UNAVAILABLE;
        fail(snapshot, (struct rpc_status){code, slice_from_buf(&error)});
    }
    buf_done(&error);
}

static void on_read(void *ctx, const struct router_reply *reply) {
    struct snapshot *snapshot = ctx;
    if (!snapshot->is_over && reply->code == ROUTER_OK)
        hold(snapshot, reply->as_of);
    else if (!snapshot->is_over)
        fail(snapshot,
             (struct rpc_status){kv_code_from_router(reply->code), reply->text, reply->reason});
    unref(snapshot);
}

/* A read of no key finds the present version, or checks the given one as any read would. It also
 * counts against the user's rate limit. */
static void begin(struct snapshot *snapshot, const Flotilla__V1__HoldSnapshotRequest *asked) {
    snapshot->holder = asked->holder != 0 ? asked->holder : prng_seed_from_system() | 1;
    struct router_request request = router_current_version_request();
    if (asked->version > 0) request.at = asked->version;
    request.deadline_us = rpc_loop_now_us(snapshot->service->backend->loop) + READ_TIMEOUT_US;
    snapshot->references++;
    kv_access_submit(&snapshot->caller, &request, on_read, snapshot);
}

static void on_message(void *ctx, struct rpc_stream *stream, struct slice bytes) {
    struct snapshot *snapshot = ctx;
    if (snapshot->is_over) return;
    struct arena *arena = &snapshot->service->arena;
    struct buf error = {0};
    ProtobufCMessage *message = NULL;
    arena_reset(arena);
    if (snapshot->holder != 0)
        fail(snapshot, (struct rpc_status){RPC_INVALID_ARGUMENT,
                                           SLICE_LITERAL("a call may have only one request")});
    else if (rpc_message_unpack_request(arena, &flotilla__v1__hold_snapshot_request__descriptor,
                                        bytes, &error, &message) != STATUS_OK)
        fail(snapshot, (struct rpc_status){RPC_INVALID_ARGUMENT, slice_from_buf(&error)});
    else
        begin(snapshot, (const Flotilla__V1__HoldSnapshotRequest *)(void *)message);
    buf_done(&error);
}

static void on_half_close(void *ctx, struct rpc_stream *stream) {
    struct snapshot *snapshot = ctx;
    if (snapshot->holder == 0 && !snapshot->is_over)
        fail(snapshot,
             (struct rpc_status){RPC_INVALID_ARGUMENT, SLICE_LITERAL("the call has no request")});
}

static void on_stopping(void *ctx, struct rpc_stream *stream) {
    struct snapshot *snapshot = ctx;
    snapshot->owes_release = false;
    rpc_stream_end_for_stop(ctx, stream);
    finish(snapshot);
}

static void on_close(void *ctx, struct rpc_stream *stream, const struct rpc_status *status) {
    finish(ctx);
    unref(ctx);
}

static void on_open(void *ctx, struct rpc_stream *stream) {
    static const struct rpc_stream_events events = {.on_message = on_message,
                                                    .on_half_close = on_half_close,
                                                    .on_stopping = on_stopping,
                                                    .on_close = on_close};
    struct snapshot_service *service = ctx;
    if (service->refusal->code != RPC_OK) {
        rpc_stream_refuse_status(stream, service->refusal);
        return;
    }
    struct snapshot *snapshot = MEMORY_NEW(struct snapshot);
    snapshot->service = service;
    snapshot->caller = kv_caller_of_stream(service->backend, rpc_stream_ref(stream));
    snapshot->references = 1;
    snapshot->timer.fire = on_timer;
    service->count++;
    rpc_stream_accept(stream, &events, snapshot);
}

/* ---- the service ---- */

struct snapshot_service *snapshot_service_new(const struct kv_backend *backend,
                                              struct placement_client *placement,
                                              const struct rpc_status *refusal) {
    static const struct rpc_method method = {RPC_METHOD(KV_METHOD("HoldSnapshot"), RPC_ROLE_USER),
                                             .open = on_open, .stream = {.place = ACCOUNT_WATCH}};
    struct snapshot_service *service = MEMORY_NEW(struct snapshot_service);
    *service = (struct snapshot_service){backend, placement, refusal};
    rpc_server_add(backend->server, &method, 1, service);
    return service;
}

void snapshot_service_free(struct snapshot_service *service) {
    if (!service) return;
    ASSERT_CMP(service->count, ==, 0); /* the server, the router and placement's client are gone */
    arena_done(&service->arena);
    memory_free(service);
}
