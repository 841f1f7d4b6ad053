/* Some keys stand for what fills the disks. Room comes back when their rows have left every engine,
 * which nobody helps along with a write. */
#include "tests/sim/faults/full.h"

#include <stdio.h>

#include "range/core/core.h"
#include "range/disk_room.h"
#include "router/span_delete.h"
#include "storage/mvcc.h"
#include "tests/sim/backup/site.h"
#include "tests/sim/world.h"

#define FIRST "zz/full/"
#define END "zz/full0"
#define KEYS 4U
#define VALUE_BYTES 200U
#define SPARE_BYTES (1U << 20)
#define DEADLINE_US (2 * SIM_SECOND_US)
#define PATIENCE_US (30 * SIM_SECOND_US)

struct asking {
    struct router_span_delete *deletion; /* NULL: the request is a put */
    bool answered, ok;
};

static void answered(void *ctx, const struct router_reply *reply) {
    struct asking *asking = ctx;
    asking->answered = true;
    asking->ok = reply->code == ROUTER_OK;
    if (asking->deletion)
        asking->ok = router_span_delete_take(asking->deletion, reply).code == ROUTER_OK;
}

static bool ask(struct sim *sim, struct router_request request,
                struct router_span_delete *deletion) {
    struct sim_router *router = &sim->routers[0];
    struct asking asking = {.deletion = deletion};
    uint64_t host_us = sim_host_now_us(&router->host);
    request.deadline_us = host_us + DEADLINE_US;
    router_submit_narrowed(router->router, &request, host_us, answered, &asking);
    sim_router_settle(router);
    while (!asking.answered)
        sim_run_us(sim, 20000);
    return asking.ok;
}

static bool put(struct sim *sim, uint32_t number) {
    static const uint8_t value[VALUE_BYTES];
    char key[32];
    (void)snprintf(key, sizeof(key), FIRST "%u", number); /* it fits */
    struct txn_op op = {
        .kind = TXN_OP_PUT, .key = slice_from_text(key), .value = slice_make(value, sizeof(value))};
    const struct txn_command command = {.op_count = 1, .ops = &op};
    return ask(sim, (struct router_request){.op = ROUTER_WRITE, .command = &command}, NULL);
}

static void put_soon(struct sim *sim, uint32_t number) {
    for (uint64_t end_us = sim->now_us + PATIENCE_US; !put(sim, number);)
        if (sim->now_us >= end_us)
            sim_broken(sim, "disks with room take new data", "key %u is refused", number);
}

static void delete_all(struct sim *sim) {
    const struct router_span_delete_config config = {
        .start = SLICE_LITERAL(FIRST), .end = SLICE_LITERAL(END), .nonce = {sim->options.seed, 1}};
    struct router_span_delete deletion;
    router_span_delete_init(&deletion, &config);
    for (uint64_t end_us = sim->now_us + PATIENCE_US; !deletion.finished;)
        if (!ask(sim, router_span_delete_next(&deletion), &deletion) && sim->now_us >= end_us)
            sim_broken(sim, "keys can be deleted on full disks", "the deletion does not finish");
    router_span_delete_done(&deletion);
}

static bool space_is_back(struct sim *sim) {
    struct buf begin = {0}, end = {0};
    bool left = false;
    mvcc_span_bounds(STORAGE_DATA, SLICE_LITERAL(FIRST), SLICE_LITERAL(END), &begin, &end);
    const struct storage_span span = {STORAGE_DATA, slice_from_buf(&begin), slice_from_buf(&end)};
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        if (!sim->nodes[i].store) continue;
        struct storage_iterator *rows =
            storage_iterator_new_uncached(sim->nodes[i].host.engine, &span);
        storage_iterator_seek_first(rows);
        ASSERT(storage_iterator_status(rows) == STATUS_OK);
        left |= storage_iterator_valid(rows);
        storage_iterator_free(rows);
    }
    buf_done(&begin);
    buf_done(&end);
    return !left;
}

static void set_room(struct sim *sim, enum range_room room) {
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        if (!sim->nodes[i].store) continue;
        const struct range_disk_room parts = {.long_logs = sim->nodes[i].store->room.long_logs,
                                              .spare_bytes =
                                                  room == RANGE_ROOM_ROOMY ? 0 : SPARE_BYTES};
        range_store_set_disk_room(sim->nodes[i].store, parts);
        range_store_set_room(sim->nodes[i].store, room, SLICE_LITERAL("the disk is full"));
        sim_node_schedule(&sim->nodes[i]);
    }
}

void sim_full_run(struct sim *sim) {
    for (uint32_t i = 0; i < KEYS; i++)
        put_soon(sim, i);
    ASSERT(!space_is_back(sim));
    sim_note(sim, "all disks are full");
    set_room(sim, sim->options.seed % 4 == 1 ? RANGE_ROOM_NONE : RANGE_ROOM_SCARCE);
    sim_run_us(sim, SIM_SECOND_US / 10);
    if (put(sim, KEYS)) sim_broken(sim, "full disks take no new data", "a put was done");
    delete_all(sim);
    if (!site_oracle_is_ahead(sim)) /* then nothing grows old */
        sim_run_until(sim, space_is_back, "deleted keys give their space back without a write");
    set_room(sim, RANGE_ROOM_ROOMY);
    put_soon(sim, KEYS);
}
