#include "clients/c/client.h"

#include <pthread.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/mutex.h"

#define DRAIN_US RANGE_CLAIM_RENEW_US

struct library_client {
    struct rpc_loop *loop;
    struct library_route *route; /* NULL: closed by an interruption */
    struct rpc_turn_hook hook;
    bool turned; /* a turn has ended */
    atomic_bool interrupted;
    /* Held by who interrupts. The owner may see the flag, and free the client, before that thread
     * is done with the loop. */
    pthread_mutex_t interrupting;
};

static void on_end_of_turn(struct rpc_turn_hook *hook) {
    CONTAINER_OF(hook, struct library_client, hook)->turned = true;
}

enum status library_client_new(struct rpc_loop *loop, const struct library_route_config *config,
                               struct buf *error, struct library_client **ret_client) {
    struct library_route *route = NULL;
    enum status status = library_route_new(loop, config, error, &route);
    if (status != STATUS_OK) return status;
    struct library_client *client = MEMORY_NEW(struct library_client);
    client->loop = loop;
    client->route = route;
    client->hook.end_of_turn = on_end_of_turn;
    ASSERT(pthread_mutex_init(&client->interrupting, NULL) == 0);
    rpc_loop_add_last_hook(loop, &client->hook);
    *ret_client = client;
    return STATUS_OK;
}

/* Callbacks that submit meanwhile find no route. */
static void close_route(struct library_client *client) {
    struct library_route *route = client->route;
    client->route = NULL;
    library_route_free(route);
}

void library_client_free(struct library_client *client) {
    if (!client) return;
    mutex_lock(&client->interrupting);
    mutex_unlock(&client->interrupting);
    ASSERT(pthread_mutex_destroy(&client->interrupting) == 0);
    close_route(client);
    rpc_loop_remove_hook(client->loop, &client->hook);
    memory_free(client);
}

void library_client_move(struct library_client *client, const struct library_route_config *config) {
    struct library_route *old = client->route;
    if (old) ASSERT(library_route_new(client->loop, config, NULL, &client->route) == STATUS_OK);
    library_route_free(old);
}

/* ---- requests ---- */

uint64_t library_client_now_us(const struct library_client *client) {
    return rpc_loop_now_us(client->loop);
}

static uint64_t now_us(void *client) {
    return library_client_now_us(client);
}

static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    struct library_client *client = ctx;
    if (!client->route || library_client_interrupted(client)) {
        done(done_ctx, &(struct router_reply){.code = ROUTER_UNAVAILABLE,
                                              .text = SLICE_LITERAL("interrupted")});
        return;
    }
    const struct router_port port = library_route_port(client->route);
    port.submit(port.ctx, request, done, done_ctx);
}

struct router_port library_client_port(struct library_client *client) {
    return (struct router_port){.ctx = client, .submit = submit, .now_us = now_us};
}

struct library_route *library_client_route(struct library_client *client) {
    return client->route;
}

/* ---- waiting ---- */

/* One turn of the loop. False, without one: it is too late, or the client is interrupted. */
static bool turn(struct library_client *client, uint64_t until_us) {
    uint64_t at_us = library_client_now_us(client);
    if (at_us >= until_us || library_client_interrupted(client)) return false;
    client->turned = false;
    return rpc_loop_run_until(client->loop, &client->turned, until_us - at_us);
}

enum router_code library_client_probe(struct library_client *client, uint64_t timeout_us,
                                      struct buf *why) {
    uint64_t until_us = library_client_now_us(client) + timeout_us;
    enum router_code code = ROUTER_OK;
    while (code == ROUTER_OK && turn(client, until_us) && !library_route_ready(client->route))
        code = library_route_failure(client->route, why);
    return code;
}

bool library_client_wait(struct library_client *client, const bool *done, uint64_t timeout_us) {
    uint64_t until_us = library_client_now_us(client) + timeout_us;
    while (!*done && turn(client, until_us)) {
    }
    return *done;
}

bool library_client_pause(struct library_client *client, uint64_t pause_us) {
    const bool never = false;
    (void)library_client_wait(client, &never, pause_us); /* it is false */
    return !library_client_interrupted(client);
}

void library_client_await(struct library_client *client, const bool *answered) {
    if (!library_client_wait(client, answered, LIBRARY_FOR_EVER_US)) close_route(client);
    ASSERT(*answered);
}

void library_client_drain(struct library_client *client) {
    uint64_t until_us = library_client_now_us(client) + DRAIN_US;
    while (client->route && !library_route_drain(client->route) && turn(client, until_us)) {
    }
}

static void wake(void *ctx) {
    /* The end of this turn ends the wait. */
}

void library_client_interrupt(struct library_client *client) {
    mutex_lock(&client->interrupting);
    if (!atomic_exchange(&client->interrupted, true)) rpc_loop_call(client->loop, wake, NULL);
    mutex_unlock(&client->interrupting);
}

bool library_client_interrupted(const struct library_client *client) {
    return atomic_load(&client->interrupted);
}
