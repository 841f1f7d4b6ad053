#include "tests/sim/etcd/limiters.h"

#include <inttypes.h>
#include <stdio.h>

#define CLIENTS 6U
#define WINDOW_MS TXN_TTL_MS_MIN
#define LATE_MS 1000U
#define PAUSE_US_MAX 1500000U
#define RETRY_US 100000U
#define TIMEOUT_US 3000000U

struct client {
    struct sim *sim;
    struct sim_timer timer;
    char key[32], other_key[32]; /* the second is empty if it writes one range */
    bool is_done;
    uint32_t adds;    /* so far, for request ids */
    uint64_t sent_ms; /* when the last one was first sent; 0: it is not yet */
    int64_t count;    /* of its window */
    /* The window has begun between these two. */
    uint64_t earliest_ms, latest_ms;
};

struct limiters {
    struct client clients[CLIENTS];
};

/* The lock of a write over two ranges may be released long after its answer. */
static void judge(struct client *client, int64_t count) {
    struct sim *sim = client->sim;
    const uint64_t now_ms = sim_wall_ms(sim);
    if (count != 1 && count != client->count + 1)
        sim_broken(sim, "a counter expires as a whole", "%s goes from %" PRId64 " to %" PRId64,
                   client->key, client->count, count);
    if (count == 1 && client->count > 0 &&
        now_ms + sim_expiry_early_ms(sim) < client->earliest_ms + WINDOW_MS)
        sim_broken(sim, "no key goes before its ttl", "%s is new after %" PRIu64 " ms", client->key,
                   now_ms - client->earliest_ms);
    if (count > 1 &&
        client->sent_ms > client->latest_ms + WINDOW_MS + LATE_MS + sim_expiry_late_ms(sim))
        sim_broken(sim, "no write finds a key late", "%s still counts after %" PRIu64 " ms",
                   client->key, client->sent_ms - client->latest_ms);
    if (count == 1) client->earliest_ms = client->sent_ms;
    if (count == 1 || (count == 2 && client->other_key[0])) client->latest_ms = now_ms;
    if (count == 1 && client->other_key[0]) client->latest_ms = UINT64_MAX / 2;
    client->count = count;
}

/* INVALID: the cluster's version is below 11 so far. */
static void on_added(void *ctx, const struct router_reply *reply) {
    struct client *client = ctx;
    struct sim *sim = client->sim;
    uint64_t pause_us = RETRY_US;
    if (reply->code == ROUTER_OK) {
        ASSERT(reply->outcome->result == TXN_DONE && reply->outcome->number_count == 1);
        judge(client, (int64_t)reply->outcome->numbers[0]);
        client->adds++;
        client->sent_ms = 0;
        pause_us = prng_below(&sim->prng, PAUSE_US_MAX);
    }
    client->is_done = !sim->hurting && (reply->code == ROUTER_OK || reply->code == ROUTER_INVALID);
    if (!client->is_done) sim_timer_start(sim, &client->timer, sim->now_us + pause_us);
}

static void act(struct sim *sim, struct sim_timer *timer) {
    struct client *client = CONTAINER_OF(timer, struct client, timer);
    struct sim_router *router = &sim->routers[prng_below(&sim->prng, SIM_ROUTERS)];
    if (!router->host.up || router->host.paused) {
        sim_timer_start(sim, timer, sim->now_us + RETRY_US);
        return;
    }
    char id[48];
    (void)snprintf(id, sizeof(id), "%s#%u", client->key, client->adds); /* it fits */
    struct txn_op ops[] = {
        {.kind = TXN_OP_ADD,
         .key = slice_from_text(client->key),
         .delta = 1,
         .minimum = INT64_MIN,
         .maximum = INT64_MAX,
         .ttl_ms = WINDOW_MS,
         .keeps_ttl = true},
        {.kind = TXN_OP_PUT, .key = slice_from_text(client->other_key), .ttl_ms = WINDOW_MS}};
    const struct txn_command command = {
        .request_id = slice_from_text(id), .op_count = client->other_key[0] ? 2 : 1, .ops = ops};
    const struct router_request request = {.op = ROUTER_WRITE,
                                           .command = &command,
                                           .deadline_us = sim_deadline_us(router, TIMEOUT_US)};
    if (client->sent_ms == 0) client->sent_ms = sim_wall_ms(sim);
    router_submit_narrowed(router->router, &request, sim_host_now_us(&router->host), on_added,
                           client);
    sim_router_settle(router);
}

struct limiters *limiters_new(struct sim *sim) {
    struct limiters *limiters = MEMORY_NEW(struct limiters);
    for (uint32_t number = 0; number < CLIENTS; number++) {
        struct client *client = &limiters->clients[number];
        client->sim = sim;
        client->timer.fire = act;
        (void)snprintf(client->key, sizeof(client->key), "session/rate%u", number); /* it fits */
        if (number % 2 == 1)
            (void)snprintf(client->other_key, sizeof(client->other_key), "index/rate%u", number);
        sim_timer_start(sim, &client->timer, sim->now_us);
    }
    return limiters;
}

bool limiters_are_done(const struct limiters *limiters) {
    for (uint32_t i = 0; i < CLIENTS; i++)
        if (!limiters->clients[i].is_done) return false;
    return true;
}

void limiters_free(struct limiters *limiters) {
    memory_free(limiters);
}
