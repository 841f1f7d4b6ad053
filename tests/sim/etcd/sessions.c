#include "tests/sim/etcd/sessions.h"
#include "txn/ttl/lifetime.h"

#include <inttypes.h>
#include <stdio.h>

#define CLIENTS 4U
#define KEYS_MAX 18U /* too many for the reaper's batches */
#define POLL_US 300000U
#define TIMEOUT_US 3000000U

#define RULE_EARLY "no key goes before its ttl"
#define FAR_MS 20000U /* only a wild clock puts a deadline so far ahead */

/* Each step is repeated until it is answered. */
enum step { WRITE, READ, DONE };

struct client {
    struct sim *sim;
    struct sim_timer timer;
    uint32_t key_count;
    char names[KEYS_MAX][32];
    struct slice keys[KEYS_MAX];
    enum step step;
    uint32_t writes;  /* so far, for request ids */
    uint64_t ttl_ms;  /* of the last one; 0: its keys stay */
    uint64_t sent_us; /* when that was first sent */
};

struct sessions {
    struct client clients[CLIENTS];
};

static void go(struct client *client, enum step step, uint64_t pause_us) {
    client->step = step;
    if (step != DONE) sim_timer_start(client->sim, &client->timer, client->sim->now_us + pause_us);
}

static void begin_write(struct client *client) {
    struct sim *sim = client->sim;
    const bool stays = sim->hurting && client->ttl_ms > 0 && sim_chance(sim, 150);
    client->writes++;
    client->ttl_ms = stays ? 0 : TXN_TTL_MS_MIN + 200 * prng_below(&sim->prng, 4);
    client->sent_us = sim->now_us;
    go(client, WRITE, 0);
}

/* INVALID: the cluster's version is below 10 so far. */
static void on_written(void *ctx, const struct router_reply *reply) {
    struct client *client = ctx;
    if (reply->code == ROUTER_OK) {
        ASSERT_CMP(reply->outcome->result, ==, TXN_DONE);
        go(client, READ, prng_between(&client->sim->prng, POLL_US, 3 * POLL_US));
    } else if (reply->code == ROUTER_INVALID && !client->sim->hurting) {
        go(client, DONE, 0);
    } else {
        go(client, WRITE, POLL_US);
    }
}

/* A reaper's clock may run fast. */
static void check_absence(const struct client *client, struct slice key) {
    const uint64_t age_us = client->sim->now_us - client->sent_us;
    const uint64_t excused_us = 1000 * sim_expiry_early_ms(client->sim);
    if (client->ttl_ms == 0 || age_us + excused_us < client->ttl_ms * 900)
        sim_broken(client->sim, RULE_EARLY,
                   "%.*s has a ttl of %" PRIu64 " ms, and is gone after %" PRIu64 " us",
                   (int)key.len, (const char *)key.data, client->ttl_ms, age_us);
}

/* Returns whether it lies far ahead. */
static bool check_deadline(const struct client *client, const struct range_row *row) {
    struct sim *sim = client->sim;
    const uint64_t deadline_ms = row->meta.deadline_ms;
    const uint64_t now_ms = sim_wall_ms(sim);
    const uint64_t sent_ms = now_ms - (sim->now_us - client->sent_us) / 1000;
    const uint64_t slack_ms = 2 * (uint64_t)TXN_CLOCK_SLACK_MS;
    if (deadline_ms == 0) return false;
    if (client->ttl_ms == 0 ||
        deadline_ms + slack_ms + sim_expiry_early_ms(sim) < sent_ms + client->ttl_ms ||
        deadline_ms > now_ms + client->ttl_ms + slack_ms + sim_expiry_late_ms(sim))
        sim_broken(sim, "a deadline is counted from the commit",
                   "%s was put at %" PRIu64 " for %" PRIu64 " ms, and at %" PRIu64 " has %" PRIu64,
                   client->names[0], sent_ms, client->ttl_ms, now_ms, deadline_ms);
    return deadline_ms > now_ms + FAR_MS;
}

static void on_read(void *ctx, const struct router_reply *reply) {
    struct client *client = ctx;
    struct sim *sim = client->sim;
    if (reply->code != ROUTER_OK) {
        go(client, READ, POLL_US);
        return;
    }
    uint32_t left = 0;
    bool is_far = false;
    for (uint32_t i = 0; i < client->key_count; i++) {
        left += reply->rows[i].version > 0;
        if (reply->rows[i].version == 0) check_absence(client, client->keys[i]);
        is_far |= check_deadline(client, &reply->rows[i]);
    }
    const bool has_stayed = client->ttl_ms == 0 && sim->now_us > client->sent_us + 10 * POLL_US;
    if (has_stayed || (is_far && sim->hurting) ||
        (sim->hurting && (left == 0 || (client->ttl_ms > 0 && sim_chance(sim, 400)))))
        begin_write(client);
    else
        go(client, left == 0 || is_far ? DONE : READ, POLL_US);
}

static void send_write(struct client *client, struct sim_router *router, uint64_t now_us) {
    char id[48];
    struct txn_op ops[KEYS_MAX];
    (void)snprintf(id, sizeof(id), "%s#%u", client->names[0], client->writes); /* it fits */
    for (uint32_t i = 0; i < client->key_count; i++)
        ops[i] = (struct txn_op){.kind = TXN_OP_PUT,
                                 .key = client->keys[i],
                                 .value = slice_from_text(id),
                                 .ttl_ms = client->ttl_ms};
    const struct txn_command command = {
        .request_id = slice_from_text(id), .op_count = client->key_count, .ops = ops};
    const struct router_request request = {.op = ROUTER_WRITE,
                                           .command = &command,
                                           .deadline_us = sim_deadline_us(router, TIMEOUT_US)};
    router_submit_narrowed(router->router, &request, now_us, on_written, client);
}

static void act(struct sim *sim, struct sim_timer *timer) {
    struct client *client = CONTAINER_OF(timer, struct client, timer);
    struct sim_router *router = &sim->routers[prng_below(&sim->prng, SIM_ROUTERS)];
    if (!router->host.up || router->host.paused) {
        go(client, client->step, POLL_US);
        return;
    }
    const uint64_t now_us = sim_host_now_us(&router->host);
    const struct router_request read = {.op = ROUTER_GET,
                                        .key_count = client->key_count,
                                        .keys = client->keys,
                                        .deadline_us = sim_deadline_us(router, TIMEOUT_US)};
    if (client->step == WRITE)
        send_write(client, router, now_us);
    else
        router_submit_narrowed(router->router, &read, now_us, on_read, client);
    sim_router_settle(router);
}

struct sessions *sessions_new(struct sim *sim) {
    struct sessions *sessions = MEMORY_NEW(struct sessions);
    for (uint32_t number = 0; number < CLIENTS; number++) {
        struct client *client = &sessions->clients[number];
        client->sim = sim;
        client->timer.fire = act;
        client->key_count = number == 0 ? KEYS_MAX : number;
        for (uint32_t i = 0; i < client->key_count; i++) {
            (void)snprintf(client->names[i], sizeof(client->names[i]), "%s%u/%u",
                           i % 2 ? "index" : "session", number, i); /* it fits */
            client->keys[i] = slice_from_text(client->names[i]);
        }
        begin_write(client);
    }
    return sessions;
}

bool sessions_are_done(const struct sessions *sessions) {
    for (uint32_t i = 0; i < CLIENTS; i++)
        if (sessions->clients[i].step != DONE) return false;
    return true;
}

void sessions_free(struct sessions *sessions) {
    memory_free(sessions);
}
