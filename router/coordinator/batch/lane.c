#include "router/coordinator/batch/lane.h"

#include "base/numbers.h"
#include "txn/group/group.h"

/* Escrow adds share their key, so it counts as less contended than one that is overwritten. */
#define ESCROW_HEAT_DIVISOR 8U

static void free_lane(struct router_lane *lane) {
    ASSERT_CMP(lane->writes, ==, 0);
    ASSERT(bytesmap_remove(&lane->lanes->by_name, lane->by_name.key));
    router_timer_clear(lane->lanes->router, &lane->alarm.timer);
    list_remove(&lane->in_due);
    memory_free(lane);
}

static bool is_held(const struct router_lane *lane) {
    return lane->lanes->router->now_us < lane->held_until_us && lane->waiting < lane->expected;
}

static uint64_t bound_us(const struct router_lane *lane, enum delay delay) {
    return delay_bound_us(lane->lanes->router->config.delays, delay);
}

/* Forwarded writes have taken a hop for the sake of full groups, and their clients need longer to
 * write again. So their lane's waits may last longer. 0: it has no such writes. */
static uint64_t proxy_bound_us(const struct router_lane *lane, enum delay delay) {
    return lane->departure < lane->gathers_until ? bound_us(lane, delay) : 0;
}

/* A group that sets out while the last one stands in a queue would only stand there too. */
static uint64_t patience_end_us(const struct router_lane *lane) {
    return lane->departed_us +
           max_u64(bound_us(lane, DELAY_PREVIOUS_BATCH), proxy_bound_us(lane, DELAY_PROXY_BATCH)) +
           min_u64(2 * lane->lanes->queue_us, bound_us(lane, DELAY_NODE_QUEUE));
}

uint32_t router_lanes_members_max(const struct router_lanes *lanes) {
    return feature_is_on(FEATURE_LARGE_GROUPS, lanes->router->cluster_version)
               ? TXN_GROUP_MEMBERS_MAX
               : TXN_PART_MEMBERS_MAX;
}

/* A crowd goes in a few groups that overlap, so that one is judged while another is synced. Nodes
 * that have a queue gain more from fewer groups. */
static uint32_t full_group(const struct router_lane *lane) {
    if (!lane->sparse && lane->lanes->queue_us > DELAY_PREVIOUS_BATCH_US) return lane->room;
    uint32_t share = lane->writes / (lane->sparse ? ROUTER_SPARSE_GROUPS : ROUTER_DENSE_GROUPS);
    uint32_t least = lane->sparse ? ROUTER_SPARSE_MEMBERS_MIN : TXN_PART_MEMBERS_MAX;
    return (uint32_t)min_u64(max_u64(share, least), lane->room);
}

/* A second group that overwrites the same key would only wait at its leader. */
static bool is_due(const struct router_lane *lane) {
    if (lane->waiting == 0 || is_held(lane)) return false;
    bool overflows = lane->left_behind || lane->waiting >= full_group(lane);
    return lane->under_way == 0 || (lane->key.len == 0 && overflows) ||
           lane->lanes->router->now_us >= patience_end_us(lane);
}

static void set_alarm(struct router_lane *lane, uint64_t at_us) {
    struct router_timer *timer = &lane->alarm.timer;
    if (timer->node.slot == 0 || timer->node.key != at_us)
        router_timer_set(lane->lanes->router, timer, at_us);
}

/* After every change. It may free a lane that has no writes. */
static void review(struct router_lane *lane) {
    list_remove(&lane->in_due);
    if (is_due(lane))
        list_push_back(&lane->lanes->due, &lane->in_due);
    else if (lane->waiting > 0)
        set_alarm(lane, is_held(lane) ? lane->held_until_us : patience_end_us(lane));
    else if (lane->writes == 0 && lane->lanes->router->now_us < lane->crowded_until_us)
        set_alarm(lane, lane->crowded_until_us);
    else if (lane->writes == 0)
        free_lane(lane);
}

static void on_alarm(struct router_alarm *alarm) {
    review(CONTAINER_OF(alarm, struct router_lane, alarm));
}

void router_lanes_init(struct router_lanes *lanes, struct router *router,
                       const struct coordinator_sleep_lines *turns) {
    *lanes = (struct router_lanes){.router = router, .turns = turns};
    list_init(&lanes->due);
}

void router_lanes_done(struct router_lanes *lanes) {
    while (lanes->by_name.count > 0)
        free_lane(CONTAINER_OF(bytesmap_next(&lanes->by_name, NULL), struct router_lane, by_name));
    bytesmap_done(&lanes->by_name);
    buf_done(&lanes->name);
}

static bool admits(const struct router_lanes *lanes, const struct txn_command *command) {
    return router_alone_cause_of(command, lanes->router->cluster_version) == ROUTER_ALONE_NO_CAUSE;
}

bool router_lanes_may_take(const struct router_lanes *lanes, const struct txn_command *command) {
    if (lanes->router->now_us >= lanes->crowded_until_us ||
        command->op_count + command->guard_count < 2)
        return false;
    if (command->guard_count == 0) return true;
    for (uint32_t i = 0; i < command->op_count; i++)
        if (!txn_key_is_reserved(command->ops[i].key)) return admits(lanes, command);
    return false;
}

bool router_lane_takes_turns(const struct txn_command *command, const struct txn_op *op) {
    for (uint32_t i = 0; i < command->guard_count; i++)
        if (command->guards[i].kind == TXN_GUARD_ABSENT &&
            slice_equal(command->guards[i].key, op->key))
            return false;
    return txn_group_op_takes_turns(op);
}

static struct slice first_overwritten(const struct txn_command *command) {
    struct slice first = SLICE_EMPTY;
    for (const struct txn_op *op = command->ops; op < command->ops + command->op_count; op++)
        if (router_lane_takes_turns(command, op) &&
            (first.len == 0 || slice_compare(op->key, first) < 0))
            first = op->key;
    return first;
}

static bool is_clearly_hotter(uint32_t heat, uint32_t other) {
    return heat > other + other / 2 + 1;
}

static uint8_t priority_of(const struct router_call *call) {
    return (uint8_t)(call->age >> TXN_AGE_TS_BITS);
}

/* Leaves its name in lanes->name. */
static struct router_lane *find_named(struct router_lanes *lanes, const struct router_call *call,
                                      uint64_t sequence, struct slice key) {
    struct buf *name = &lanes->name;
    buf_clear(name);
    encode_u8(name, key.len > 0 ? 0 : priority_of(call));
    encode_bytes(name, call->user);
    encode_varint(name, sequence);
    buf_append(name, key);
    struct bytesmap_node *node = bytesmap_get(&lanes->by_name, slice_from_buf(name));
    return node ? CONTAINER_OF(node, struct router_lane, by_name) : NULL;
}

static struct router_lane *find_lane(struct router_lanes *lanes, const struct router_call *call,
                                     struct slice key) {
    return find_named(lanes, call, 0, key);
}

/* Until many writes are under way, each overwritten key has a lane, which sees from its first write
 * on whether it is contended. */
static bool pools_cold_keys(struct router_lanes *lanes, const struct router_call *call) {
    if (lanes->by_name.count >= ROUTER_LONE_WRITES_MAX_DEFAULT) return true;
    const struct router_lane *common = find_lane(lanes, call, SLICE_EMPTY);
    return common && lanes->router->now_us < common->crowded_until_us;
}

/* The estimate may be too low, so a key is not cold while a write takes its turn there. */
static bool is_cold(const struct router_lanes *lanes, struct slice key, uint32_t heat) {
    return heat <= ROUTER_COLD_KEY_HEAT_MAX && coordinator_key_line_length(lanes->turns, key) == 0;
}

/* Counts the write's keys, and returns that of its lane. The first one that it overwrites gives way
 * only to a clearly hotter one, or writes with two equally hot keys would fall into two lanes.
 * Escrow adds always count: a member that overwrote their key would keep all of them out. */
static struct slice choose_key(struct router_lanes *lanes, const struct router_call *call,
                               const struct txn_command *command) {
    struct slice first = first_overwritten(command), hottest = first;
    uint32_t first_heat = 0, most_heat = 0;
    bool contends = false;
    for (const struct txn_op *op = command->ops; op < command->ops + command->op_count; op++) {
        if (!op->escrow && !router_lane_takes_turns(command, op)) continue;
        uint32_t heat = router_key_heat_note(&lanes->heat, op->key);
        if (op->escrow)
            heat /= ESCROW_HEAT_DIVISOR;
        else
            contends |= !is_cold(lanes, op->key, heat);
        if (slice_equal(op->key, first)) first_heat = heat;
        if (!is_clearly_hotter(heat, most_heat)) continue;
        hottest = op->key;
        most_heat = heat;
    }
    if (first.len == 0) return first;
    if (!contends && pools_cold_keys(lanes, call)) return SLICE_EMPTY;
    return is_clearly_hotter(most_heat, first_heat) ? hottest : first;
}

static struct router_lane *lane_for(struct router_lanes *lanes, const struct router_call *call,
                                    uint64_t sequence, struct slice key) {
    const struct buf *name = &lanes->name;
    struct router_lane *lane = find_named(lanes, call, sequence, key);
    if (lane) return lane;
    lane = memory_alloc(sizeof(*lane) + name->len);
    *lane = (struct router_lane){.lanes = lanes,
                                 .alarm.fire = on_alarm,
                                 .room = TXN_PART_MEMBERS_MAX,
                                 .departure = 1,
                                 .is_sequence = sequence != 0,
                                 .priority = priority_of(call)};
    memcpy(lane->name, name->data, name->len);
    lane->key = slice_make(lane->name + name->len - key.len, key.len);
    list_init(&lane->queue);
    list_init(&lane->in_due);
    bytesmap_put(&lanes->by_name, &lane->by_name, slice_make(lane->name, name->len));
    return lane;
}

/* ---- the places of writes ---- */

static void vacate(struct router_lane_place *place) {
    struct router_lane *lane = place->lane;
    if (place->departure == lane->departure) lane->under_way--;
    place->departure = 0;
    if (!place->waits) return;
    place->waits = false;
    list_remove(&place->in_queue);
    lane->waiting--;
    lane->lanes->waiting--;
}

static void wait_before(struct router_lane_place *place, struct list_node *next) {
    place->waits = true;
    list_insert_before(next, &place->in_queue);
    place->lane->waiting++;
    place->lane->lanes->waiting++;
    review(place->lane);
}

static void set_out(struct router_lane_place *place) {
    struct router_lane *lane = place->lane;
    place->departure = lane->departure;
    lane->under_way++;
    lane->departed_us = lane->lanes->router->now_us;
    review(lane);
}

/* Two writes of one key are a crowd, since one would wait for the other anyway. */
static bool is_crowded(struct router_lane *lane) {
    const struct router *router = lane->lanes->router;
    uint32_t room = router->config.lone_writes_max;
    if (room == 0) room = lane->key.len > 0 ? 1 : ROUTER_LONE_WRITES_MAX_DEFAULT;
    const uint32_t turns =
        lane->key.len > 0 ? coordinator_key_line_length(lane->lanes->turns, lane->key) : 0;
    if (lane->waiting + lane->under_way + (turns > 0 ? turns - 1 : 0) >= room)
        lane->lanes->crowded_until_us = lane->crowded_until_us =
            router->now_us + ROUTER_LANE_CROWDED_US;
    return router->now_us < lane->crowded_until_us;
}

/* Only lone writes get a key in the order of their priorities (sleep_keys.c). */
static bool is_mixed(struct router_lane *lane, const struct router_call *call) {
    uint64_t now_us = call->router->now_us;
    if (priority_of(call) != lane->priority) lane->mixed_until_us = now_us + ROUTER_LANE_CROWDED_US;
    return now_us < lane->mixed_until_us;
}

enum router_alone_cause router_lane_enter(struct router_lanes *lanes,
                                          struct router_lane_place *place,
                                          const struct router_call *call,
                                          const struct txn_command *command) {
    ASSERT(!place->lane);
    enum router_alone_cause cause = router_alone_cause_of(command, lanes->router->cluster_version);
    if (cause != ROUTER_ALONE_NO_CAUSE) return cause;
    if (lanes->router->now_us < lanes->closed_until_us) return ROUTER_ALONE_TROUBLE;
    struct router_lane *lane = lane_for(lanes, call, 0, choose_key(lanes, call, command));
    if (is_mixed(lane, call)) return ROUTER_ALONE_PRIORITY;
    place->lane = lane;
    place->lane->writes++;
    if (!is_crowded(place->lane)) {
        set_out(place);
        return ROUTER_ALONE_QUIET;
    }
    wait_before(place, &place->lane->queue);
    return ROUTER_ALONE_NO_CAUSE;
}

bool router_lane_enter_crowd(struct router_lanes *lanes, struct router_lane_place *place,
                             const struct router_call *call, const struct txn_command *command) {
    if (router_lane_enter(lanes, place, call, command) == ROUTER_ALONE_QUIET) {
        vacate(place);
        wait_before(place, &place->lane->queue);
    }
    if (place->waits) place->lane->gathers_until = place->lane->departure + 2;
    return place->waits;
}

bool router_lane_enter_sequence(struct router_lanes *lanes, struct router_lane_place *place,
                                const struct router_call *call, const struct txn_command *command,
                                uint64_t sequence) {
    if (!admits(lanes, command) || lanes->router->now_us < lanes->closed_until_us) return false;
    router_lane_ride(lane_for(lanes, call, sequence, SLICE_EMPTY), place);
    return true;
}

bool router_lanes_gather_sequence(struct router_lanes *lanes, const struct router_call *call,
                                  uint64_t sequence) {
    const struct router_lane *lane = find_named(lanes, call, sequence, SLICE_EMPTY);
    return lane && lane->waiting > 0;
}

static bool departs_soon(const struct router_lane *lane) {
    return lane->under_way == 0 && is_held(lane) &&
           lane->held_until_us <= lane->lanes->router->now_us + bound_us(lane, DELAY_ESCROW_JOIN);
}

/* Alone, the write would wait at the leader, and keep the next group out meanwhile. */
static bool keeps_key_locked(const struct router_lane *lane, const struct router_call *call) {
    uint64_t now_us = call->router->now_us;
    return bound_us(lane, DELAY_HOT_KEY_JOIN) > 0 && now_us < lane->crowded_until_us &&
           now_us >= lane->mixed_until_us && priority_of(call) == lane->priority;
}

struct router_lane *router_lanes_find_departing(struct router_lanes *lanes,
                                                struct router_call *call) {
    struct router *router = lanes->router;
    if (router->now_us >= lanes->crowded_until_us || call->service != CALL_CLIENT ||
        call->attempts > 0 || router_call_part(call)->uncertain ||
        call->deadline.node.key < router->now_us + DELAY_HOT_KEY_JOIN_US)
        return NULL;
    const struct txn_command *command = router_write_command(call);
    if (!admits(lanes, command)) return NULL;
    struct router_lane *lane = find_lane(lanes, call, choose_key(lanes, call, command));
    if (!lane) return NULL;
    if (lane->key.len > 0) return keeps_key_locked(lane, call) ? lane : NULL;
    return departs_soon(lane) && txn_command_has_escrow(command) ? lane : NULL;
}

void router_lane_ride(struct router_lane *lane, struct router_lane_place *place) {
    ASSERT(!place->lane);
    place->lane = lane;
    lane->writes++;
    wait_before(place, &lane->queue);
}

void router_lane_leave(struct router_lane_place *place) {
    if (!place->lane) return;
    place->lane->writes--;
    router_lane_arrive(place);
    place->lane = NULL;
}

void router_lane_arrive(struct router_lane_place *place) {
    vacate(place);
    review(place->lane);
}

void router_lane_expect_return(const struct router_lane_place *place) {
    struct router_lane *lane = place->lane;
    uint64_t now_us = lane->lanes->router->now_us;
    if (place->departure != lane->departure) return;
    lane->expected = (uint32_t)min_u64(lane->waiting + lane->under_way, TXN_PART_MEMBERS_MAX);
    const uint64_t most_us =
        max_u64(bound_us(lane, DELAY_CALLERS), proxy_bound_us(lane, DELAY_PROXY_CALLERS));
    /* The answer to a forwarded write and its caller's next write each take one more hop. */
    const uint64_t taken_us = now_us - lane->departed_us;
    const uint64_t return_us = lane->departure < lane->gathers_until ? taken_us : taken_us / 2;
    lane->held_until_us = now_us + min_u64(return_us, most_us);
}

void router_lane_wait_again(struct router_lane_place *place, uint64_t pause_us) {
    if (pause_us > 0) {
        place->lane->held_until_us = place->lane->lanes->router->now_us + pause_us;
        place->lane->expected = UINT32_MAX;
    }
    vacate(place);
    wait_before(place, place->lane->queue.next);
}

struct router_lane *router_lanes_depart(struct router_lanes *lanes) {
    if (list_empty(&lanes->due)) return NULL;
    struct router_lane *lane = CONTAINER_OF(lanes->due.next, struct router_lane, in_due);
    lane->departure++;
    lane->under_way = lane->expected = 0;
    lane->left_behind = false;
    return lane;
}

void router_lane_depart_again(struct router_lane *lane) {
    lane->left_behind = true;
    review(lane);
}

struct router_lane_place *router_lane_board(struct router_lane *lane) {
    if (lane->waiting == 0) return NULL;
    struct router_lane_place *place =
        CONTAINER_OF(lane->queue.next, struct router_lane_place, in_queue);
    vacate(place);
    set_out(place);
    return place;
}
