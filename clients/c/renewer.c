#include "clients/c/renewer.h"

#include <pthread.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "rpc/grpc/client_name.h"
#include "rpc/security/tls/tls.h"

#define DRAIN_STEP_US 1000U

struct library_renewer {
    const struct library_route_config *config; /* of the library's connection */
    const struct rpc_loop *owner;              /* likewise */
    struct rpc_loop *loop;                     /* NULL: the thread has not begun */
    struct library_route *route;
    struct rpc_timer timer;
    bool has_released;     /* an interval; the owner's thread alone uses this */
    pthread_mutex_t mutex; /* of the renewals */
    struct list_node renewals;
};

/* A renewal that is under way. Its transaction may be gone when the answer comes. */
struct asked {
    struct library_renewer *renewer;
    uint64_t age;
    struct buf request_id;
};

static void note_ended(const struct asked *asked, const struct router_reply *reply) {
    mutex_lock(&asked->renewer->mutex);
    LIST_FOR_EACH (link, &asked->renewer->renewals) {
        struct library_renewal *renewal = CONTAINER_OF(link, struct library_renewal, link);
        if (renewal->claim.age != asked->age || atomic_load(&renewal->ended) != REASON_NONE ||
            !slice_equal(renewal->claim.request_id, slice_from_buf(&asked->request_id)))
            continue;
        (void)snprintf(renewal->text, sizeof(renewal->text), "%.*s", (int)reply->text.len,
                       (const char *)reply->text.data); /* or it is cut */
        atomic_store(&renewal->ended, reply->reason);
    }
    mutex_unlock(&asked->renewer->mutex);
}

/* Only a server's answer has these reasons, so this never locks within `renew`. What else is lost
 * is said again, or made up for by the time to live. */
static void on_renewed(void *ctx, const struct router_reply *reply) {
    struct asked *asked = ctx;
    if (reply->reason == REASON_ENDED || reply->reason == REASON_IDLE) note_ended(asked, reply);
    buf_done(&asked->request_id);
    memory_free(asked);
}

static void send_renewal(struct library_renewer *renewer, struct router_request request) {
    const struct router_port port = library_route_port(renewer->route);
    struct asked *asked = MEMORY_NEW(struct asked);
    *asked = (struct asked){renewer, request.claim->age, buf_from_slice(request.claim->request_id)};
    request.deadline_us = port.now_us(port.ctx) + RANGE_CLAIM_RENEW_US;
    port.submit(port.ctx, &request, on_renewed, asked);
}

static void renew_intervals(struct library_renewer *renewer,
                            const struct library_renewal *renewal) {
    for (uint32_t i = 0; i < renewal->intervals.count; i++)
        send_renewal(renewer,
                     router_interval_request(&renewal->intervals.items[i], &renewal->claim));
}

static void renew(struct library_renewer *renewer, struct library_renewal *renewal) {
    const bool is_in_step = atomic_load(&renewal->is_in_step);
    const bool is_idle = !atomic_exchange(&renewal->has_stepped, false) && !is_in_step;
    renewal->claim.holds_others = is_idle; /* see Claim in kv.proto */
    if (renewal->request.key_count > 0) send_renewal(renewer, renewal->request);
    renew_intervals(renewer, renewal);
}

static void on_timer(struct rpc_timer *timer) {
    struct library_renewer *renewer = CONTAINER_OF(timer, struct library_renewer, timer);
    uint64_t now_us = rpc_loop_now_us(renewer->loop);
    mutex_lock(&renewer->mutex);
    LIST_FOR_EACH (link, &renewer->renewals) {
        struct library_renewal *renewal = CONTAINER_OF(link, struct library_renewal, link);
        /* Not for young ones: a renewal that comes behind the release would lock again. */
        if (renewal->seen && now_us < renewal->deadline_us &&
            atomic_load(&renewal->ended) == REASON_NONE)
            renew(renewer, renewal);
        renewal->seen = true;
    }
    mutex_unlock(&renewer->mutex);
    rpc_timer_start(renewer->loop, timer, now_us + RANGE_CLAIM_RENEW_US);
}

static void start(struct library_renewer *renewer) {
    struct buf error = {0};
    renewer->loop = rpc_loop_new();
    rpc_loop_take_tls(renewer->loop, rpc_tls_copy(rpc_loop_tls(renewer->owner)));
    rpc_loop_set_client_name(renewer->loop, rpc_loop_client_name(renewer->owner));
    /* The connection has taken the same configuration. */
    ASSERT(library_route_new(renewer->loop, renewer->config, &error, &renewer->route) == STATUS_OK);
    rpc_timer_start(renewer->loop, &renewer->timer,
                    rpc_loop_now_us(renewer->loop) + RANGE_CLAIM_RENEW_US);
    rpc_loop_spawn_without_signals(renewer->loop);
}

/* A program may end right after its commit, and the release of its intervals must still arrive. */
static void drain(struct library_renewer *renewer) {
    const uint64_t until_us = rpc_loop_now_us(renewer->loop) + RANGE_CLAIM_RENEW_US;
    while (!library_route_drain(renewer->route) && rpc_loop_now_us(renewer->loop) < until_us)
        rpc_loop_pause(renewer->loop, DRAIN_STEP_US);
}

static void stop(struct library_renewer *renewer) {
    rpc_loop_join(renewer->loop);
    rpc_timer_stop(renewer->loop, &renewer->timer);
    if (renewer->has_released) drain(renewer);
    library_route_free(renewer->route);
    rpc_loop_free(renewer->loop);
}

struct library_renewer *library_renewer_new(const struct library_route_config *route,
                                            const struct rpc_loop *owner) {
    struct library_renewer *renewer = MEMORY_NEW(struct library_renewer);
    renewer->config = route;
    renewer->owner = owner;
    renewer->timer.fire = on_timer;
    list_init(&renewer->renewals);
    ASSERT(pthread_mutex_init(&renewer->mutex, NULL) == 0);
    return renewer;
}

void library_renewer_free(struct library_renewer *renewer) {
    if (!renewer) return;
    if (renewer->loop) stop(renewer);
    ASSERT(pthread_mutex_destroy(&renewer->mutex) == 0);
    memory_free(renewer);
}

void library_renewer_move(struct library_renewer *renewer) {
    if (!renewer->loop) return;
    stop(renewer);
    start(renewer);
}

void library_renewer_begin_step(struct library_renewal *renewal, struct router_txn *txn) {
    const enum reason ended = atomic_load(&renewal->ended);
    atomic_store(&renewal->is_in_step, true);
    if (ended != REASON_NONE) router_txn_note_ended(txn, ended, slice_from_text(renewal->text));
}

/* What the renewer's thread does while the owner's waits. */
struct errand {
    struct library_renewer *renewer;
    struct library_renewal *renewal;
};

static void claim_intervals(void *ctx) {
    const struct errand *errand = ctx;
    errand->renewal->claim.holds_others = false; /* it has just taken a step */
    renew_intervals(errand->renewer, errand->renewal);
}

static void release_intervals(void *ctx) {
    const struct errand *errand = ctx;
    const struct router_port port = library_route_port(errand->renewer->route);
    router_intervals_release(&port, errand->renewal->claim);
}

static bool holds_any(const struct library_renewal *renewal) {
    return renewal->request.key_count > 0 || renewal->intervals.count > 0;
}

void library_renewer_set(struct library_renewer *renewer, struct library_renewal *renewal,
                         struct router_txn *txn) {
    const struct router_request request =
        txn ? router_txn_renewal(txn) : (struct router_request){0};
    const struct router_txn_view view = txn ? router_txn_view(txn) : (struct router_txn_view){0};
    const bool has_other_intervals = view.intervals.count != renewal->intervals.count;
    atomic_store(&renewal->has_stepped, true);
    atomic_store(&renewal->is_in_step, false);
    if (request.key_count == renewal->request.key_count && !has_other_intervals) return;
    if (!renewer->loop) start(renewer);
    mutex_lock(&renewer->mutex);
    if (holds_any(renewal)) list_remove(&renewal->link);
    renewal->request = request;
    renewal->intervals = view.intervals;
    if (holds_any(renewal)) {
        renewal->claim = *request.claim;
        renewal->request.claim = &renewal->claim;
        renewal->deadline_us = view.deadline_us;
        list_push_back(&renewer->renewals, &renewal->link);
    }
    mutex_unlock(&renewer->mutex);
    if (!has_other_intervals) return;
    const bool releases = view.intervals.count == 0;
    renewer->has_released |= releases;
    rpc_loop_call_and_wait(renewer->loop, releases ? release_intervals : claim_intervals,
                           &(struct errand){renewer, renewal});
}
