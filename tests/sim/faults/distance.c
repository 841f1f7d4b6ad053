/* Placement's answers take 100 to 800 ms, and vary. Clients keep sending the requests that need a
 * timestamp. None may fail, and each may take only as many round trips as it has steps. */
#include "tests/sim/faults/distance.h"

#include <inttypes.h>
#include <stdio.h>

#include "tests/sim/clients/programs.h"
#include "tests/sim/rules/rules.h"

#define RULE "a distant placement makes requests slow, not impossible"
#define CLIENTS_MAX 32U
#define NAME_BYTES 24U
#define STEP_US 100000U
#define DEADLINE_US (UINT64_C(30) * SIM_SECOND_US)
/* The nodes learn the distance meanwhile, so requests may take longer. */
#define LEARN_US (UINT64_C(3) * SIM_SECOND_US)
/* Most requests take one. A transfer may meet the locks of its client's last one, roll back and
 * begin again, and each of those steps may wait for an earlier ask before it has its own. */
#define ROUND_TRIPS_MAX 12U

enum kind { PUT, TRANSFER, READ, SCAN, KIND_COUNT };

struct client {
    struct sim_timer timer;
    struct run *run;
    uint32_t number;
    enum kind kind;   /* of the request under way */
    uint64_t sent_us; /* likewise */
};

struct run {
    struct sim *sim;
    uint64_t round_trip_us; /* at most */
    uint64_t learnt_us, end_us;
    uint64_t served;
    uint32_t busy_clients;
    struct client clients[CLIENTS_MAX];
};

/* Only the way back varies, or asks would overtake each other as they never do on a stream. */
static void set_distance(const struct run *run) {
    struct sim *sim = run->sim;
    uint64_t one_way_us = run->round_trip_us / 2;
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        for (uint32_t j = 0; j < sim->config.members; j++) {
            uint32_t node = sim->nodes[i].host.index;
            uint32_t member = sim->members[j].host.index;
            sim->slow_us[node][member] = one_way_us;
            sim->slow_us[member][node] = prng_between(&sim->prng, one_way_us / 2, one_way_us);
        }
    }
}

static void on_answer(void *ctx, const struct router_reply *reply) {
    struct client *client = ctx;
    struct run *run = client->run;
    struct sim *sim = run->sim;
    uint64_t took_us = sim->now_us - client->sent_us;
    if (reply->code != ROUTER_OK || (reply->outcome && reply->outcome->result != TXN_DONE))
        sim_broken(sim, RULE, "a request of kind %d failed: %.*s", (int)client->kind,
                   (int)reply->text.len, (const char *)reply->text.data);
    if (client->sent_us >= run->learnt_us && took_us > ROUND_TRIPS_MAX * run->round_trip_us)
        sim_broken(sim, RULE, "a request of kind %d took %" PRIu64 " us", (int)client->kind,
                   took_us);
    run->served++;
    if (sim->now_us < run->end_us)
        sim_timer_start(sim, &client->timer, sim->now_us + prng_below(&sim->prng, STEP_US));
    else
        run->busy_clients--;
}

/* Each client has a key of its own in each range. */
static struct slice key_in(char name[NAME_BYTES], const struct client *client, uint32_t range) {
    struct slice start = sim_program_key(range * SIM_PROGRAM_RANGE_KEYS);
    int len = snprintf(name, NAME_BYTES, "%.2s/%02u", (const char *)start.data, client->number);
    ASSERT(len > 0 && (size_t)len < NAME_BYTES);
    return slice_make(name, (size_t)len);
}

static struct txn_op add_to(struct slice key, int64_t delta) {
    return (struct txn_op){
        .kind = TXN_OP_ADD, .key = key, .delta = delta, .minimum = INT64_MIN, .maximum = INT64_MAX};
}

static void send_request(struct sim *sim, struct sim_timer *timer) {
    struct client *client = CONTAINER_OF(timer, struct client, timer);
    struct sim_router *router = &sim->routers[client->number % SIM_ROUTERS];
    uint32_t range = (uint32_t)prng_below(&sim->prng, sim->config.ranges - 1);
    char names[2][NAME_BYTES];
    const struct slice keys[] = {key_in(names[0], client, range),
                                 key_in(names[1], client, range + 1)};
    struct txn_op ops[] = {add_to(keys[0], -1), add_to(keys[1], 1)};
    const uint64_t id[] = {client->number, sim->now_us};
    client->kind = (enum kind)prng_below(&sim->prng, KIND_COUNT);
    client->sent_us = sim->now_us;
    const struct txn_command command = {.request_id = slice_make(id, sizeof(id)),
                                        .op_count = client->kind == TRANSFER ? 2 : 1,
                                        .ops = ops};
    struct router_request request = {.op = ROUTER_WRITE, .command = &command};
    if (client->kind == READ)
        request = (struct router_request){.op = ROUTER_GET, .key_count = 2, .keys = keys};
    if (client->kind == SCAN) {
        names[0][keys[0].len] = '~';
        request = (struct router_request){
            .op = ROUTER_SCAN, .start = keys[0], .end = slice_make(names[0], keys[0].len + 1)};
    }
    uint64_t host_us = sim_host_now_us(&router->host);
    request.deadline_us = host_us + DEADLINE_US;
    router_submit_narrowed(router->router, &request, host_us, on_answer, client);
    sim_router_settle(router);
}

uint64_t sim_distance_run(struct sim *sim) {
    struct run *run = MEMORY_NEW(struct run);
    run->sim = sim;
    run->round_trip_us = prng_between(&sim->prng, 130000, 800000);
    run->busy_clients = (uint32_t)prng_between(&sim->prng, 1, CLIENTS_MAX);
    sim_run_until(sim, sim_rules_led, "ranges get leaders");
    sim_run_us(sim, UINT64_C(3) * SIM_SECOND_US); /* nodes hear of the cluster version */
    sim_note(sim, "placement is up to %" PRIu64 " us away; %u clients", run->round_trip_us,
             run->busy_clients);
    run->learnt_us = sim->now_us + LEARN_US;
    run->end_us = run->learnt_us + sim->options.hurt_us;
    for (uint32_t i = 0; i < run->busy_clients; i++) {
        run->clients[i] = (struct client){.timer.fire = send_request, .run = run, .number = i};
        sim_timer_start(sim, &run->clients[i].timer, sim->now_us + prng_below(&sim->prng, STEP_US));
    }
    while (run->busy_clients > 0) { /* each request has a deadline */
        set_distance(run);
        sim_run_us(sim, STEP_US);
    }
    sim_run_until(sim, sim_rules_unlocked, "no lock is left");
    uint64_t served = run->served;
    memory_free(run);
    return served;
}
