/* How long the thread that gives out timestamps is kept from doing so, in a large cluster.
 *
 * A real driver on the engine in memory gets what its thread gets in production: heartbeats,
 * questions of routers, status and turns. Each call is a pause, measured in processor time. Rounds
 * run between the calls, as on their own thread. A tenth of the nodes is new, so there is much to
 * plan, and nodes carry out their orders by the next heartbeat. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/assert.h"
#include "base/json.h"
#include "base/log.h"
#include "base/memory.h"
#include "placement/driver.h"
#include "placement/report/outlook.h"
#include "tests/placement/harness/group.h"

#define RANGES_PER_NODE 100U
#define COPIES 3U
#define STEP_US 1000U
#define BEAT_STEPS 1000U
#define COMPLETE_EVERY 10U
#define LEARNING_S 3U
#define MEASURED_S 10U
#define RATIO_MAX 0.1

enum call { TURN, HEARTBEAT, MAP, STATUS, CALLS };

struct world {
    struct group group;
    struct placement_driver *driver;
    uint32_t node_count, range_count;
    struct placement_descriptor *ranges; /* the id is the index plus one; the first replica leads */
    uint64_t *terms;
    bool *described;      /* its leader has told its newest descriptor */
    struct buf *holdings; /* by node id: indices, u32 each, of ranges that it has or had */
    struct placement_round *round;
    uint64_t map_version, rounds, orders;
    double pause_ms[CALLS], busy_ms, survey_ms, round_ms_sum, round_ms_max;
};

static double thread_ms(void) {
    struct timespec now;
    ASSERT(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now) == 0);
    return (double)now.tv_sec * 1e3 + (double)now.tv_nsec / 1e6;
}

static double note_pause(struct world *world, enum call call, double began_ms) {
    double ms = thread_ms() - began_ms;
    world->pause_ms[call] = fmax(world->pause_ms[call], ms);
    world->busy_ms += ms;
    return ms;
}

/* ---- the nodes ---- */

static void place(struct world *world, uint32_t range, uint32_t at, uint64_t node_id) {
    struct placement_descriptor *descriptor = &world->ranges[range];
    descriptor->replicas[at] =
        (struct placement_replica){descriptor->next_replica_id++, node_id, PLACEMENT_VOTER};
    encode_u32(&world->holdings[node_id], range);
}

static void make_range(struct world *world, uint32_t range) {
    struct placement_descriptor *descriptor = &world->ranges[range];
    *descriptor =
        (struct placement_descriptor){.range_id = range + 1, .epoch = {2, 2}, .next_replica_id = 1};
    if (range > 0) buf_printf(&descriptor->start, "account/%08u", range);
    if (range + 1 < world->range_count) buf_printf(&descriptor->end, "account/%08u", range + 1);
    while (descriptor->replica_count < COPIES) {
        uint64_t node_id = 1 + prng_below(&world->group.prng, world->node_count * 9 / 10);
        if (!placement_descriptor_on_node(descriptor, node_id))
            place(world, range, descriptor->replica_count++, node_id);
    }
    world->terms[range] = 1;
}

static void obey(struct world *world, const struct placement_order *order) {
    uint32_t range = (uint32_t)order->range_id - 1;
    struct placement_descriptor *descriptor = &world->ranges[range];
    const struct placement_replica *comes =
        placement_descriptor_on_node(descriptor, order->to_node);
    const struct placement_replica *leaves =
        placement_descriptor_on_node(descriptor, order->from_node);
    if (order->kind == PLACEMENT_ORDER_MOVE && leaves && !comes) {
        place(world, range, (uint32_t)(leaves - descriptor->replicas), order->to_node);
        descriptor->epoch.conf_version++;
        world->described[range] = false;
    } else if (order->kind == PLACEMENT_ORDER_LEAD && comes) {
        struct placement_replica leader = *comes;
        descriptor->replicas[comes - descriptor->replicas] = descriptor->replicas[0];
        descriptor->replicas[0] = leader;
    }
    world->terms[range]++;
    world->orders++;
}

/* Every replica has applied something, as in a busy cluster. */
static uint32_t list_reports(struct world *world, uint64_t node_id,
                             struct placement_replica_report *reports) {
    struct decoder holdings = decoder_make(slice_from_buf(&world->holdings[node_id]));
    uint32_t count = 0;
    while (decoder_left(&holdings) > 0 && count < PLACEMENT_REPORTS_PER_HEARTBEAT) {
        uint32_t range = decode_u32(&holdings);
        const struct placement_descriptor *descriptor = &world->ranges[range];
        const struct placement_replica *replica = placement_descriptor_on_node(descriptor, node_id);
        if (!replica) continue;
        bool leads = replica == descriptor->replicas;
        reports[count++] = (struct placement_replica_report){
            .range_id = descriptor->range_id,
            .replica_id = replica->replica_id,
            .epoch = descriptor->epoch,
            .term = world->terms[range],
            .leads = leads,
            .applied_index = world->group.now_us,
            .data_bytes = (uint64_t)(32 + range % 64) << 20,
            .writes_per_s = 10,
            .reads_per_s = 10 + range % 80,
            .descriptor = leads && !world->described[range] ? descriptor : NULL};
        world->described[range] |= leads;
    }
    return count;
}

static void beat(struct world *world, uint64_t node_id, bool complete) {
    static struct placement_replica_report reports[PLACEMENT_REPORTS_PER_HEARTBEAT];
    struct placement_heartbeat_reply reply;
    const struct placement_heartbeat_request request = {
        .cluster_id = world->driver->state.cluster_id,
        .node_id = node_id,
        .incarnation = group_node(node_id).incarnation,
        .wall_ms = world->group.wall_ms,
        .address_book_version = world->driver->state.book_version,
        .complete = complete,
        .report_count = list_reports(world, node_id, reports),
        .reports = reports};
    double began_ms = thread_ms();
    placement_driver_heartbeat(world->driver, &request, world->group.now_us, &reply);
    note_pause(world, HEARTBEAT, began_ms);
    ASSERT(reply.status == STATUS_OK);
    for (uint32_t i = 0; i < reply.order_count; i++)
        obey(world, &reply.orders[i]);
}

/* ---- routers and monitoring ---- */

static struct placement_range_map ask_map(struct world *world,
                                          struct placement_ranges_query query) {
    struct placement_range_map map;
    double began_ms = thread_ms();
    ASSERT(placement_driver_ranges(world->driver, world->group.now_us, &query, &map) == STATUS_OK);
    note_pause(world, MAP, began_ms);
    return map;
}

static void watch(struct world *world) {
    struct placement_status status;
    struct placement_range_map map =
        ask_map(world, (struct placement_ranges_query){.range_id = world->range_count});
    uint64_t since = world->map_version;
    world->map_version = map.version;
    map.next = SLICE_EMPTY;
    do
        map = ask_map(world, (struct placement_ranges_query){.start = map.next, .since = since});
    while (map.more);
    double began_ms = thread_ms();
    placement_driver_summary(world->driver, world->group.now_us, &status);
    struct buf lines = {0};
    cJSON *json = json_object();
    placement_add_outlook(world->driver, &status, &lines, json);
    cJSON_Delete(json);
    buf_done(&lines);
    note_pause(world, STATUS, began_ms);
}

/* ---- time ---- */

static void take_round(void *ctx, struct placement_round *round) {
    struct world *world = ctx;
    world->round = round;
}

/* A round is the copy of the view and the planning, which once were one pause. */
static void turn(struct world *world) {
    uint32_t before = world->driver->planning.next_survey.view.range_count;
    double began_ms = thread_ms();
    placement_driver_run(world->driver, world->group.now_us);
    double ms = note_pause(world, TURN, began_ms);
    if (world->round || world->driver->planning.next_survey.view.range_count != before)
        world->survey_ms += ms;
    if (!world->round) return;
    began_ms = thread_ms();
    placement_round_run(world->round);
    ms = world->survey_ms + thread_ms() - began_ms;
    world->round_ms_sum += ms;
    world->round_ms_max = fmax(world->round_ms_max, ms);
    world->rounds++;
    world->round = NULL;
    world->survey_ms = 0;
}

static void run(struct world *world, uint32_t seconds, bool learning) {
    for (uint32_t second = 0; second < seconds; second++) {
        for (uint32_t step = 0; step < BEAT_STEPS; step++) {
            world->group.now_us += STEP_US;
            world->group.wall_ms += STEP_US / 1000;
            for (uint64_t node_id = step + 1; node_id <= world->node_count; node_id += BEAT_STEPS)
                beat(world, node_id, learning || (node_id + second) % COMPLETE_EVERY == 0);
            turn(world);
        }
        if (!learning) watch(world);
    }
}

static void begin(struct world *world) {
    struct placement_config config;
    log_set_level(LOG_NONE);
    placement_config_defaults(&config);
    group_init(&world->group, 1, 1, &config);
    group_give_birth(&world->group, COPIES);
    for (uint64_t number = COPIES + 1; number <= world->node_count; number++) {
        const struct placement_register_request request = group_node(number);
        ASSERT(group_register(&world->group, &request).node_id == number);
    }
    group_run(&world->group,
              UINT64_C(30) * 1000000); /* nodes that have just started lead nothing */
    world->driver = world->group.members[0].driver;
    placement_driver_delegate_rounds(world->driver, take_round, world);
    world->ranges = memory_alloc(world->range_count * sizeof(world->ranges[0]));
    world->terms = memory_alloc(world->range_count * sizeof(world->terms[0]));
    world->described = memory_zalloc(world->range_count);
    world->holdings = memory_zalloc((world->node_count + 1) * sizeof(world->holdings[0]));
    for (uint32_t range = 0; range < world->range_count; range++)
        make_range(world, range);
}

static void end(struct world *world) {
    for (uint32_t range = 0; range < world->range_count; range++)
        placement_descriptor_done(&world->ranges[range]);
    for (uint32_t node_id = 1; node_id <= world->node_count; node_id++)
        buf_done(&world->holdings[node_id]);
    memory_free(world->ranges);
    memory_free(world->terms);
    memory_free(world->described);
    memory_free(world->holdings);
    group_done(&world->group);
}

/* ---- figures ---- */

static double longest_pause_ms(const struct world *world) {
    double longest = 0;
    for (uint32_t call = 0; call < CALLS; call++)
        longest = fmax(longest, world->pause_ms[call]);
    return longest;
}

/* Returns the worse of the two ratios. */
static double print(const struct world *world, double learning_ms) {
    static const char *const names[CALLS] = {"turn", "heartbeat", "map", "status"};
    double round_ms = world->round_ms_sum / (double)world->rounds;
    double ratio = longest_pause_ms(world) / round_ms;
    struct buf line = {0};
    cJSON *json = json_object();
    json_add_u64(json, "nodes", world->node_count);
    json_add_u64(json, "ranges", world->driver->planning.survey.view.range_count);
    json_add_u64(json, "rounds", world->rounds);
    json_add_u64(json, "orders", world->orders);
    json_add_decimal(json, "round_ms", round_ms, 1);
    json_add_decimal(json, "round_ms_max", world->round_ms_max, 1);
    cJSON *pauses = json_add_object(json, "pauses_ms");
    for (uint32_t call = 0; call < CALLS; call++)
        json_add_decimal(pauses, names[call], world->pause_ms[call], 3);
    json_add_decimal(json, "thread_busy", world->busy_ms / (MEASURED_S * 1e3), 2);
    json_add_decimal(json, "learning_pause_ms", learning_ms, 3);
    json_add_decimal(json, "pause_ms", longest_pause_ms(world), 3);
    json_add_decimal(json, "ratio", ratio, 4);
    json_add_decimal(json, "learning_ratio", learning_ms / round_ms, 4);
    json_print_take(&line, json);
    printf("%.*s\n", (int)line.len, (const char *)line.data);
    buf_done(&line);
    return fmax(ratio, learning_ms / round_ms);
}

int main(int argc, char **argv) {
    static struct world world;
    bool small = argc == 2 && strcmp(argv[1], "--small") == 0;
    if (argc > 1 && !small) {
        fprintf(stderr, "the only option is --small: 60 nodes, and times are not judged\n");
        return 2;
    }
    world.node_count = small ? 60 : 1000;
    world.range_count = world.node_count * RANGES_PER_NODE;
    begin(&world);
    run(&world, LEARNING_S, true);
    double learning_ms = longest_pause_ms(&world);
    memset(world.pause_ms, 0, sizeof(world.pause_ms));
    world.rounds = 0;
    world.busy_ms = world.round_ms_sum = world.round_ms_max = 0;
    run(&world, MEASURED_S, false);
    placement_driver_check(world.driver);
    ASSERT(world.driver->planning.survey.view.range_count == world.range_count && world.orders > 0);
    double ratio = print(&world, learning_ms);
    end(&world);
    return !small && ratio > RATIO_MAX;
}
