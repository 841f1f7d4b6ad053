#include "rpc/library/renewer.h"

#include <pthread.h>
#include <signal.h>

#include "base/assert.h"
#include "base/memory.h"
#include "rpc/kv_client.h"

struct flotilla_renewer {
    const struct rpc_tls *tls; /* of the library's connection */
    struct buf addresses;      /* with a zero byte */
    struct rpc_loop *loop;     /* NULL: the thread has not begun */
    struct kv_client *client;
    struct rpc_timer timer;
    pthread_t thread;
    pthread_mutex_t mutex; /* of the renewals */
    struct list_node renewals;
};

static uint64_t now_us(void *ctx) {
    const struct flotilla_renewer *renewer = ctx;
    return rpc_loop_now_us(renewer->loop);
}

static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    const struct flotilla_renewer *renewer = ctx;
    kv_client_submit(renewer->client, request, done, done_ctx);
}

static void on_timer(struct rpc_timer *timer) {
    struct flotilla_renewer *renewer = CONTAINER_OF(timer, struct flotilla_renewer, timer);
    const struct router_port port = {.ctx = renewer, .submit = submit, .now_us = now_us};
    ASSERT(pthread_mutex_lock(&renewer->mutex) == 0);
    LIST_FOR_EACH (link, &renewer->renewals) {
        struct flotilla_renewal *renewal = CONTAINER_OF(link, struct flotilla_renewal, link);
        /* Not for young ones: a renewal that comes behind the release would lock again. */
        if (renewal->seen && now_us(renewer) < renewal->deadline_us)
            router_txn_notify(&port, renewal->request);
        renewal->seen = true;
    }
    ASSERT(pthread_mutex_unlock(&renewer->mutex) == 0);
    rpc_timer_start(renewer->loop, timer, now_us(renewer) + RANGE_CLAIM_RENEW_US);
}

static void *run(void *loop) {
    rpc_loop_run(loop);
    return NULL;
}

/* The program's signals are not for this thread. */
static void start(struct flotilla_renewer *renewer) {
    const struct kv_client_config config = {.address = (const char *)renewer->addresses.data};
    sigset_t all, before;
    renewer->loop = rpc_loop_new();
    rpc_loop_take_tls(renewer->loop, rpc_tls_copy(renewer->tls));
    renewer->client = kv_client_new(renewer->loop, &config);
    rpc_timer_start(renewer->loop, &renewer->timer, now_us(renewer) + RANGE_CLAIM_RENEW_US);
    ASSERT(sigfillset(&all) == 0 && pthread_sigmask(SIG_SETMASK, &all, &before) == 0);
    ASSERT(pthread_create(&renewer->thread, NULL, run, renewer->loop) == 0);
    ASSERT(pthread_sigmask(SIG_SETMASK, &before, NULL) == 0);
}

struct flotilla_renewer *flotilla_renewer_new(const char *addresses, const struct rpc_tls *tls) {
    struct flotilla_renewer *renewer = MEMORY_NEW(struct flotilla_renewer);
    renewer->addresses = buf_from_slice(slice_make(addresses, strlen(addresses) + 1));
    renewer->tls = tls;
    renewer->timer.fire = on_timer;
    list_init(&renewer->renewals);
    ASSERT(pthread_mutex_init(&renewer->mutex, NULL) == 0);
    return renewer;
}

void flotilla_renewer_free(struct flotilla_renewer *renewer) {
    if (renewer->loop) {
        rpc_loop_stop(renewer->loop);
        ASSERT(pthread_join(renewer->thread, NULL) == 0);
        rpc_timer_stop(renewer->loop, &renewer->timer);
        kv_client_free(renewer->client);
        rpc_loop_free(renewer->loop);
    }
    ASSERT(pthread_mutex_destroy(&renewer->mutex) == 0);
    buf_done(&renewer->addresses);
    memory_free(renewer);
}

void flotilla_renewer_set(struct flotilla_renewer *renewer, struct flotilla_renewal *renewal,
                          struct router_txn *txn) {
    struct router_request request = txn ? router_txn_renewal(txn) : (struct router_request){0};
    if (request.key_count == renewal->request.key_count) return;
    if (!renewer->loop) start(renewer);
    ASSERT(pthread_mutex_lock(&renewer->mutex) == 0);
    if (renewal->request.key_count > 0) list_remove(&renewal->link);
    renewal->request = request;
    if (request.key_count > 0) {
        renewal->claim = *request.claim;
        renewal->request.claim = &renewal->claim;
        renewal->deadline_us = router_txn_view(txn).deadline_us;
        list_push_back(&renewer->renewals, &renewal->link);
    }
    ASSERT(pthread_mutex_unlock(&renewer->mutex) == 0);
}
