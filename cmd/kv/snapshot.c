/* `flotilla current-version --keep`: keeps a version until a signal comes. */
#include <inttypes.h>

#include "cmd/kv/kv.h"
#include "rpc/kv/snapshot_client.h"

struct holder {
    struct kv_session *session;
    struct rpc_timer timer; /* gives up unless the version is held by then */
    struct buf lost;        /* why no server has held it so far */
    bool is_held;           /* the version has been printed */
    int exit_code;
};

static void give_up(struct holder *holder, int exit_code, struct slice why) {
    common_complain_text("current-version", "%.*s", (int)why.len, (const char *)why.data);
    holder->exit_code = exit_code;
    kv_answered(holder->session);
}

static void on_held(void *ctx, uint64_t version) {
    struct holder *holder = ctx;
    if (holder->is_held) return;
    holder->is_held = true;
    rpc_timer_stop(kv_loop(holder->session), &holder->timer);
    struct buf line = {0};
    if (kv_session_options(holder->session)->json)
        buf_printf(&line, "{\"version\":\"%" PRIu64 "\"}\n", version);
    else
        buf_printf(&line, "%" PRIu64 "\n", version);
    if (!kv_print_take(holder->session, &line)) kv_answered(holder->session);
}

static void on_lost(void *ctx, enum rpc_failover_verdict verdict, struct slice why) {
    struct holder *holder = ctx;
    buf_assign(&holder->lost, why);
    if (holder->is_held)
        common_complain_text("current-version", "the snapshot is disconnected, retrying: %.*s",
                             (int)why.len, (const char *)why.data);
}

static void on_over(void *ctx, const struct rpc_status *status) {
    give_up(ctx, status->code == RPC_PERMISSION_DENIED ? CMD_DENIED : CMD_FAILED, status->text);
}

static void on_timeout(struct rpc_timer *timer) {
    struct holder *holder = CONTAINER_OF(timer, struct holder, timer);
    give_up(holder, kv_exit_code(ROUTER_UNAVAILABLE), slice_from_buf(&holder->lost));
}

int kv_hold_snapshot(struct kv_session *session) {
    static const struct snapshot_client_events events = {on_held, on_lost, on_over};
    const struct kv_options *options = kv_session_options(session);
    struct rpc_loop *loop = kv_loop(session);
    struct holder holder = {.session = session,
                            .timer.fire = on_timeout,
                            .lost = buf_from_slice(SLICE_LITERAL("no server has answered in time")),
                            .exit_code = CMD_OK};
    rpc_timer_start(loop, &holder.timer, rpc_loop_now_us(loop) + (options->timeout_ms * 1000));
    struct snapshot_client *client =
        snapshot_client_new(loop, options->router, 0, &events, &holder);
    kv_wait(session);
    snapshot_client_free(client);
    rpc_timer_stop(loop, &holder.timer);
    buf_done(&holder.lost);
    return holder.exit_code;
}
