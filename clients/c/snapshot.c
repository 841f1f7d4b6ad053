/* A snapshot has a thread and a connection of its own, since the library's loop stands still
 * between calls, and a server takes a client that does not answer its pings for dead. */
#include "base/memory.h"
#include "clients/c/internal.h"
#include "rpc/grpc/client_name.h"
#include "rpc/kv/snapshot_client.h"
#include "rpc/security/login/login.h"
#include "rpc/security/tls/tls.h"

#define POLL_US 500U

struct flotilla_snapshot {
    struct rpc_loop *loop;
    struct rpc_login *login; /* shared with the connection, which may be closed first */
    struct snapshot_client *client;
    bool fail_fast;
    _Atomic uint64_t version; /* 0: it is not held yet */
    /* Not OK: it is over. The thread writes the two fields below only until then. */
    _Atomic enum flotilla_code code;
    enum reason reason;
    struct buf text; /* why it is over, or else why no server has taken it */
};

static void on_held(void *ctx, uint64_t version) {
    struct flotilla_snapshot *snapshot = ctx;
    atomic_store(&snapshot->version, version);
}

static void on_lost(void *ctx, enum rpc_failover_verdict verdict, struct slice why) {
    struct flotilla_snapshot *snapshot = ctx;
    if (atomic_load(&snapshot->code) != FLOTILLA_OK) return;
    buf_assign(&snapshot->text, why);
    const bool worth_waiting = verdict == RPC_FAILOVER_LOST || verdict == RPC_FAILOVER_CONNECTING ||
                               verdict == RPC_FAILOVER_BUSY;
    if (snapshot->fail_fast && atomic_load(&snapshot->version) == 0 && !worth_waiting)
        atomic_store(&snapshot->code, FLOTILLA_UNAVAILABLE);
}

static void on_over(void *ctx, const struct rpc_status *status) {
    struct flotilla_snapshot *snapshot = ctx;
    if (atomic_load(&snapshot->code) != FLOTILLA_OK) return;
    buf_assign(&snapshot->text, status->text);
    snapshot->reason = status->reason;
    atomic_store(&snapshot->code,
                 status->code == RPC_PERMISSION_DENIED ? FLOTILLA_DENIED : FLOTILLA_INVALID);
}

static struct flotilla_snapshot *start(const struct flotilla *db, uint64_t at) {
    static const struct snapshot_client_events events = {on_held, on_lost, on_over};
    struct flotilla_snapshot *snapshot = MEMORY_NEW(struct flotilla_snapshot);
    snapshot->fail_fast = db->route.fail_fast;
    snapshot->text = buf_from_slice(SLICE_LITERAL("no server has held the snapshot in time"));
    snapshot->login = rpc_login_share(rpc_loop_login(db->loop));
    snapshot->loop = rpc_loop_new();
    rpc_loop_take_tls(snapshot->loop, rpc_tls_copy(rpc_loop_tls(db->loop)));
    rpc_loop_set_client_name(snapshot->loop, rpc_loop_client_name(db->loop));
    snapshot->client =
        snapshot_client_new(snapshot->loop, db->route.addresses, at, &events, snapshot);
    rpc_loop_spawn_without_signals(snapshot->loop);
    return snapshot;
}

/* After its thread has been joined. */
static void free_joined(struct flotilla_snapshot *snapshot) {
    snapshot_client_free(snapshot->client);
    rpc_loop_free(snapshot->loop);
    rpc_login_free(snapshot->login);
    buf_done(&snapshot->text);
    memory_free(snapshot);
}

/* False: it has been refused, the time is over, or the connection is interrupted. */
static bool await_hold(struct flotilla *db, const struct flotilla_snapshot *snapshot,
                       uint32_t timeout_ms) {
    const uint64_t until_us = library_client_now_us(db->client) + library_timeout_us(timeout_ms);
    while (atomic_load(&snapshot->code) == FLOTILLA_OK) {
        if (atomic_load(&snapshot->version) > 0) return true;
        if (library_client_now_us(db->client) >= until_us) return false;
        if (!library_client_pause(db->client, POLL_US)) return false;
    }
    return false;
}

enum flotilla_code flotilla_snapshot_open(struct flotilla *db, uint64_t at, uint32_t timeout_ms,
                                          struct flotilla_snapshot **ret_snapshot) {
    if (db->route.own_router)
        return library_report_invalid(db, "a snapshot needs a connection to routers or nodes");
    struct flotilla_snapshot *snapshot = start(db, at);
    if (await_hold(db, snapshot, timeout_ms)) {
        *ret_snapshot = snapshot;
        return library_report_text(db, FLOTILLA_OK, SLICE_EMPTY);
    }
    rpc_loop_join(snapshot->loop);
    if (atomic_load(&snapshot->code) == FLOTILLA_OK)
        atomic_store(&snapshot->code, FLOTILLA_UNAVAILABLE);
    const enum flotilla_code code = flotilla_snapshot_check(db, snapshot);
    free_joined(snapshot);
    return code;
}

uint64_t flotilla_snapshot_version(const struct flotilla_snapshot *snapshot) {
    return atomic_load(&snapshot->version);
}

enum flotilla_code flotilla_snapshot_check(struct flotilla *db,
                                           const struct flotilla_snapshot *snapshot) {
    const enum flotilla_code code = atomic_load(&snapshot->code);
    if (code == FLOTILLA_OK) return library_report_text(db, code, SLICE_EMPTY);
    library_report_text(db, code, slice_from_buf(&snapshot->text));
    library_report_ending(db, snapshot->reason);
    return db->reports.code;
}

void flotilla_snapshot_close(struct flotilla_snapshot *snapshot) {
    if (!snapshot) return;
    rpc_loop_join(snapshot->loop);
    free_joined(snapshot);
}
