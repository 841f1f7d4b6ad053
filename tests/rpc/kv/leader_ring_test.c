/* Which node gets each write of a heavy load across ranges. */
#include <criterion/criterion.h>

#include "rpc/kv/leader_ring.h"

#define NODES_MAX KV_LEADER_RING_NODES_MAX
#define ID_GAP UINT64_C(7) /* ids have gaps, as after nodes were replaced */

static struct kv_leader_ring ring;

struct spread {
    uint32_t writes[NODES_MAX];
    bool serves[NODES_MAX][NODES_MAX];
};

/* One write for each pair of `count` leaders. No two in a row have the same anchor. */
static void write_all_pairs(uint32_t count, uint64_t now_us, struct spread *spread) {
    *spread = (struct spread){0};
    for (uint32_t distance = 1; distance < count; distance++) {
        for (uint32_t one = 0; one < count; one++) {
            const uint32_t other = (one + distance) % count;
            const uint64_t id =
                kv_leader_ring_choose(&ring, ID_GAP * (one + 1), ID_GAP * (other + 1), now_us);
            const uint64_t chosen = id / ID_GAP - 1;
            if (id % ID_GAP != 0 || chosen >= NODES_MAX) cr_assert_fail("no such node");
            spread->writes[chosen]++;
            spread->serves[chosen][one] = spread->serves[chosen][other] = true;
        }
    }
}

static void expect_even_spread(uint32_t count, uint64_t now_us, uint32_t leaders_max) {
    static struct spread spread;
    write_all_pairs(count, now_us, &spread); /* the ring learns the nodes */
    write_all_pairs(count, now_us, &spread);
    for (uint32_t node = 0; node < count; node++) {
        uint32_t leaders = 0;
        for (uint32_t leader = 0; leader < count; leader++)
            leaders += spread.serves[node][leader];
        cr_assert_leq(leaders, leaders_max, "%u nodes: one serves %u", count, leaders);
        cr_assert_eq(spread.writes[node], count - 1);
    }
}

Test(kv_leader_ring, each_node_gets_as_many_writes_and_serves_few_leaders) {
    expect_even_spread(4, 0, 3);
    expect_even_spread(7, 0, 3);
    expect_even_spread(12, 0, 5);
    expect_even_spread(100, 0, 15);
}

Test(kv_leader_ring, a_node_that_leads_nothing_any_more_gets_no_writes) {
    expect_even_spread(13, 0, 5);
    expect_even_spread(12, KV_LEADER_RING_IDLE_US, 5);
}

Test(kv_leader_ring, the_anchor_decides_among_three_nodes_or_without_a_partner) {
    for (uint64_t i = 0; i < 6; i++)
        cr_assert_eq(kv_leader_ring_choose(&ring, 1 + i % 3, 1 + (i + 1 + i / 3) % 3, 0),
                     1 + i % 3);
    expect_even_spread(12, KV_LEADER_RING_IDLE_US, 5);
    cr_assert_eq(kv_leader_ring_choose(&ring, ID_GAP, 0, KV_LEADER_RING_IDLE_US), ID_GAP);
    cr_assert_eq(kv_leader_ring_choose(&ring, 0, ID_GAP, KV_LEADER_RING_IDLE_US), 0);
}

Test(kv_leader_ring, a_hot_anchor_keeps_its_writes_while_it_is_hot) {
    static struct spread spread;
    expect_even_spread(12, 0, 5);
    for (uint64_t i = 0; i < 100; i++) {
        const uint64_t other = ID_GAP * (2 + i % 11);
        const uint64_t chosen = kv_leader_ring_choose(&ring, ID_GAP, other, 0);
        cr_assert(i < 20 || chosen == ID_GAP);
        if (i % 3 == 0) cr_assert_neq(kv_leader_ring_choose(&ring, other, ID_GAP, 0), 0);
    }
    write_all_pairs(12, 0, &spread);
    expect_even_spread(12, 0, 5);
}

Test(kv_leader_ring, a_leader_for_which_there_is_no_room_keeps_its_writes) {
    expect_even_spread(NODES_MAX, 0, 16);
    cr_assert_eq(kv_leader_ring_choose(&ring, UINT64_MAX, ID_GAP, 0), UINT64_MAX);
    cr_assert_eq(kv_leader_ring_choose(&ring, ID_GAP, 1, 0), ID_GAP);
    cr_assert_eq(ring.count, NODES_MAX);
}
