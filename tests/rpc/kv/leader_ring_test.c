/* Which node gets each write of a heavy load across ranges. */
#include <criterion/criterion.h>

#include "rpc/kv/shared_router.h"

#define NODES_MAX KV_LEADER_RING_NODES_MAX
#define ID_GAP UINT64_C(7) /* ids have gaps, as after nodes were replaced */
#define LEARNING_WRITES_PER_NODE 200U

static struct kv_shared_router shared = {.open = KV_SHARED_ROUTER_WRITES_MAX + 1};
static uint64_t now_us;

/* Nodes are numbered from 0. */
static uint64_t id_of(uint64_t node) {
    return ID_GAP * (node + 1);
}

static uint64_t choose(uint64_t leader, uint64_t partner) {
    const uint64_t id = kv_shared_router_choose(&shared, id_of(leader), id_of(partner), now_us);
    if (id == 0 || id % ID_GAP != 0) cr_assert_fail("no such node");
    return id / ID_GAP - 1;
}

/* The partner of the i-th write, whose leader is `i % count`. All pairs take turns. */
static uint32_t partner_of(uint32_t i, uint32_t count) {
    return (i + 1 + i / count % (count - 1)) % count;
}

static void learn(uint32_t count) {
    now_us += KV_LEADER_RING_PERIOD_US;
    for (uint32_t i = 0; i < LEARNING_WRITES_PER_NODE * count; i++)
        (void)choose(i % count, partner_of(i, count)); /* the ring is not whole yet */
}

static void expect_even_spread(uint32_t count, uint32_t leaders_max) {
    uint32_t writes[NODES_MAX] = {0};
    bool serves[NODES_MAX][NODES_MAX] = {0};
    for (uint32_t i = 0; i < count * (count - 1); i++) {
        const uint64_t chosen = choose(i % count, partner_of(i, count));
        if (chosen >= count) cr_assert_fail("the node has left");
        writes[chosen]++;
        serves[chosen][i % count] = serves[chosen][partner_of(i, count)] = true;
    }
    for (uint32_t node = 0; node < count; node++) {
        uint32_t leaders = 0;
        for (uint32_t leader = 0; leader < count; leader++)
            leaders += serves[node][leader];
        cr_assert_leq(leaders, leaders_max, "%u nodes: one serves %u", count, leaders);
        cr_assert_eq(writes[node], count - 1);
    }
}

Test(kv_leader_ring, each_node_gets_as_many_writes_and_serves_few_leaders) {
    const uint32_t sizes[][2] = {{100, 15}, {12, 5}, {7, 3}, {4, 3}};
    for (uint32_t i = 0; i < 4; i++) {
        learn(sizes[i][0]);
        expect_even_spread(sizes[i][0], sizes[i][1]);
    }
}

Test(kv_leader_ring, a_stale_partner_keeps_no_node_in_the_ring) {
    learn(13);
    now_us += KV_LEADER_RING_PERIOD_US / 2;
    for (uint32_t node = 0; node < 12; node++)
        (void)choose(node, 12); /* any node will do */
    now_us += KV_LEADER_RING_PERIOD_US / 2;
    cr_assert_eq(choose(11, 12), 11);
    expect_even_spread(12, 5);
}

Test(kv_leader_ring, the_anchor_decides_among_three_nodes_or_without_a_partner) {
    learn(3);
    for (uint32_t i = 0; i < 6; i++)
        cr_assert_eq(choose(i % 3, partner_of(i, 3)), i % 3);
    learn(12);
    cr_assert_eq(kv_shared_router_choose(&shared, ID_GAP, 0, now_us), ID_GAP);
    cr_assert_eq(kv_shared_router_choose(&shared, 0, ID_GAP, now_us), 0);
}

Test(kv_leader_ring, the_anchor_decides_while_either_leader_is_hot) {
    learn(12);
    cr_assert(choose(0, 2) == 2 && choose(2, 0) == 2 && choose(10, 0) == 0);
    for (uint32_t i = 0; i < 100; i++)
        (void)choose(0, 1 + i % 11); /* it becomes hot */
    cr_assert(choose(0, 2) == 0 && choose(10, 0) == 10 && choose(4, 6) == 6);
    for (uint32_t i = 0; i < LEARNING_WRITES_PER_NODE * 12; i++)
        (void)choose(i % 12, partner_of(i, 12)); /* and cools */
    expect_even_spread(12, 5);
}

Test(kv_leader_ring, a_node_that_fails_a_write_is_avoided_for_a_while) {
    learn(12);
    cr_assert_eq(choose(0, 4), 1);
    kv_shared_router_leave(&shared, id_of(1), now_us);
    now_us += KV_LEADER_RING_PERIOD_US / 2;
    for (uint32_t i = 0; i < 12 * 11; i++)
        cr_assert(choose(i % 12, partner_of(i, 12)) != 1 || i % 12 == 1);
    now_us += KV_LEADER_RING_PERIOD_US / 2;
    expect_even_spread(12, 5);
}

Test(kv_leader_ring, a_leader_for_which_there_is_no_room_keeps_its_writes) {
    learn(NODES_MAX);
    cr_assert(choose(NODES_MAX, 1) == NODES_MAX &&
              choose(NODES_MAX - 1, NODES_MAX) == NODES_MAX - 1);
    expect_even_spread(NODES_MAX, 16);
}
