/* Every node has its share, and then it is quiet. */
#include <criterion/criterion.h>

#include "plan_fixture.h"

static struct cluster cluster;

static void setup(void) {
    cluster_begin(&cluster, 6, 120, 3);
}

static void teardown(void) {
    cluster_end(&cluster);
}

TestSuite(plan_balance, .init = setup, .fini = teardown);

Test(plan_balance, leaders_are_spread) {
    for (uint32_t i = 0; i < 120; i++)
        for (uint32_t j = 0; j < 3; j++)
            if (cluster.ranges[i].replicas[j].node < cluster.ranges[i].leader)
                cluster.ranges[i].leader = cluster.ranges[i].replicas[j].node;
    cr_assert_lt(cluster_settle(&cluster, 50), 50);
    for (uint64_t node = 1; node <= 6; node++)
        cr_assert(cluster_leaders_on(&cluster, node) >= 19 &&
                      cluster_leaders_on(&cluster, node) <= 21,
                  "node %u leads %u", (unsigned)node, cluster_leaders_on(&cluster, node));
}

Test(plan_balance, nothing_moves_when_all_is_well) {
    cr_assert_eq(cluster_settle(&cluster, 50), 0);
}

/* A new node is filled, with no byte more than it is due. */
Test(plan_balance, a_new_node_gets_its_share_and_no_more) {
    cluster.view.node_count = 7;
    cluster.nodes[6] = cluster.nodes[5];
    cluster.nodes[6].node_id = 7;
    cr_assert_lt(cluster_settle(&cluster, 200), 200);
    cr_assert_geq(cluster_replicas_on(&cluster, 7), 49);
    cr_assert_leq(cluster.moves, 53);
    cr_assert_geq(cluster_leaders_on(&cluster, 7), 15);
}

/* Replicas in the same number, but of very different size. */
Test(plan_balance, bytes_count_as_well_as_replicas) {
    for (uint32_t i = 0; i < 120; i++)
        if (i % 6 < 3) cluster.ranges[i].bytes = 8 * CLUSTER_MIB;
    cr_assert_lt(cluster_settle(&cluster, 400), 400);
    double most = 0, least = 1e300;
    for (uint32_t node = 0; node < 6; node++) {
        double bytes = 0;
        for (uint32_t i = 0; i < 120; i++)
            if (cluster_has(&cluster, i + 1, node + 1)) bytes += (double)cluster.ranges[i].bytes;
        if (bytes > most) most = bytes;
        if (bytes < least) least = bytes;
    }
    cr_assert_lt(most / least, 1.15, "%f", most / least);
}

/* Moving replicas to make their number even must not put two of a range into one zone. */
Test(plan_balance, isolation_is_kept) {
    cluster_end(&cluster);
    cluster_begin(&cluster, 9, 180, 3);
    cluster_spread(&cluster, 0, 3);
    cluster.view.node_count = 11; /* two more in zone 1: it may not get more than a third */
    for (uint32_t i = 9; i < 11; i++) {
        cluster.nodes[i] = cluster.nodes[0];
        cluster.nodes[i].node_id = i + 1;
    }
    cr_assert_lt(cluster_settle(&cluster, 400), 400);
    for (uint32_t i = 0; i < 180; i++) {
        uint32_t zones = 0;
        for (uint32_t j = 0; j < 3; j++)
            zones |= 1u << cluster.nodes[cluster.ranges[i].replicas[j].node].places[0];
        cr_assert_eq(zones, 14, "range %u", i + 1);
    }
    cr_assert_geq(cluster_replicas_on(&cluster, 10), 34);
    cr_assert_leq(cluster_replicas_on(&cluster, 10), 38);
}

/* Each zone has a full and an empty node: replicas go to the empty one of their own zone, although
 * those of the other zones have as much room. */
Test(plan_balance, isolation_is_kept_where_every_zone_is_uneven) {
    cluster_spread(&cluster, 0, 3);
    for (uint32_t i = 0; i < 120; i++)
        for (uint32_t j = 0; j < 3; j++)
            cluster.ranges[i].replicas[j].node = cluster.ranges[i].replicas[j].node % 3;
    for (uint32_t i = 0; i < 120; i++)
        cluster.ranges[i].leader %= 3;
    for (uint32_t round = 0; round < 400; round++) {
        cluster_round(&cluster);
        cluster_obey(&cluster);
        for (uint32_t i = 0; i < 120; i++) {
            uint32_t zones = 0;
            for (uint32_t j = 0; j < 3; j++)
                zones |= 1u << cluster.nodes[cluster.ranges[i].replicas[j].node].places[0];
            cr_assert_eq(zones, 14, "range %u in round %u", i + 1, round);
        }
    }
    cr_assert_geq(cluster_replicas_on(&cluster, 4), 57);
}

/* A fuller disk gets nothing, a nearly full one gives. */
Test(plan_balance, full_disks_are_relieved) {
    cluster.nodes[1].available_bytes = cluster.nodes[1].capacity_bytes / 100 * 4;
    cluster.nodes[2].available_bytes = cluster.nodes[2].capacity_bytes / 100 * 14;
    uint32_t before = cluster_replicas_on(&cluster, 3);
    for (uint32_t i = 0; i < 20; i++) {
        cluster_round(&cluster);
        cluster_obey(&cluster);
    }
    cr_assert_lt(cluster_replicas_on(&cluster, 2), 60);
    cr_assert_leq(cluster_replicas_on(&cluster, 3), before);
}

/* Load is spread, although every node leads as many ranges; then it stays as it is. */
Test(plan_balance, hot_ranges_are_spread) {
    for (uint32_t i = 0; i < 120; i++)
        cluster.ranges[i].reads_per_s = i % 6 == 0 ? 1000 : 100;
    for (uint32_t i = 0; i < 600; i++) {
        cluster_round(&cluster);
        cluster_obey(&cluster);
    }
    double most = 0;
    for (uint32_t node = 0; node < 6; node++) {
        double load = 0;
        for (uint32_t i = 0; i < 120; i++)
            if (cluster.ranges[i].leader == node) load += cluster.ranges[i].reads_per_s;
        if (load > most) most = load;
    }
    cr_assert_lt(most, 30000.0 / 6 * 1.25, "%f", most);
    cr_assert_lt(cluster.moves, 20); /* all replicas of the hot ones were on three nodes */
    uint64_t transfers = cluster.transfers;
    for (uint32_t i = 0; i < 600; i++) {
        cluster_round(&cluster);
        cluster_obey(&cluster);
    }
    cr_assert_eq(cluster.transfers, transfers);
}

/* One key has more load than a node's share: the others leave its leader. */
Test(plan_balance, a_hot_key_gets_a_leader_with_room) {
    for (uint32_t i = 0; i < 120; i++)
        cluster.ranges[i].reads_per_s = 100;
    cluster.ranges[0].reads_per_s = 1500;
    cluster.ranges[0].hot_key = true;
    for (uint32_t i = 0; i < 900; i++) {
        cluster_round(&cluster);
        cluster_obey(&cluster);
    }
    cr_assert_leq(cluster_leaders_on(&cluster, cluster.ranges[0].leader + 1), 16);
    cr_assert_lt(cluster.transfers, 60);
}

/* Each leadership of a node that comes and goes costs writes a time-out. */
Test(plan_balance, a_flapping_node_gets_no_leaders) {
    for (uint32_t i = 0; i < 5; i++) {
        cluster_kill(&cluster, 2);
        for (uint32_t j = 0; j < 60; j++) {
            cluster_round(&cluster);
            cluster_obey(&cluster);
        }
        cluster_node(&cluster, 2)->alive = true;
        cluster_node(&cluster, 2)->started_ms_ago = 0;
        for (uint32_t j = 0; j < 60; j++) {
            cluster_round(&cluster);
            cluster_obey(&cluster);
        }
    }
    cr_assert_eq(cluster_leaders_on(&cluster, 2), 0);
    for (uint32_t i = 0; i < 1900; i++) {
        cluster_round(&cluster);
        cluster_obey(&cluster);
    }
    cr_assert_geq(cluster_leaders_on(&cluster, 2), 18);
}

/* Two ranges are half of a node's work: whichever one gave away, the other node would have too
 * much. They change places with cooler ones. */
Test(plan_balance, leaders_of_hot_and_cool_ranges_are_exchanged) {
    static const uint32_t reads[6] = {1300, 700, 1000, 1300, 700, 1000};
    cluster_end(&cluster);
    cluster_begin(&cluster, 3, 6, 3);
    for (uint32_t i = 0; i < 6; i++)
        cluster.ranges[i].reads_per_s = reads[i];
    cr_assert_lt(cluster_settle(&cluster, 20), 20);
    cr_assert_eq(cluster.transfers, 2);
    for (uint32_t node = 0; node < 3; node++) {
        uint32_t load = 0;
        for (uint32_t i = 0; i < 6; i++)
            if (cluster.ranges[i].leader == node) load += reads[i];
        cr_assert_eq(load, 2000, "node %u: %u", node + 1, load);
    }
}

/* A small disk beside it is no reason for a node to get less than those in other racks. */
Test(plan_balance, small_disks_do_not_take_from_their_neighbours) {
    cluster_end(&cluster);
    cluster_begin(&cluster, 7, 140, 3);
    cluster_spread(&cluster, 0, 4);
    cluster.view.node_count = 8; /* in the rack of node 4 */
    cluster.nodes[7] = cluster.nodes[3];
    cluster.nodes[7].node_id = 8;
    cluster.nodes[7].capacity_bytes = cluster.nodes[7].available_bytes = 1120 * CLUSTER_MIB;
    cr_assert_lt(cluster_settle(&cluster, 400), 400);
    cr_assert_geq(cluster_replicas_on(&cluster, 4), 56);
    cr_assert_leq(cluster_replicas_on(&cluster, 8), 15);
}

/* What a node led comes back to it: nothing is copied because of the load that others have
 * meanwhile. */
Test(plan_balance, a_rolling_restart_copies_nothing) {
    for (uint32_t i = 0; i < 120; i++)
        cluster.ranges[i].reads_per_s = i % 5 == 0 ? 600 : 40;
    for (uint32_t i = 0; i < 600; i++) {
        cluster_round(&cluster);
        cluster_obey(&cluster);
    }
    uint64_t moves = cluster.moves;
    for (uint64_t node = 1; node <= 6; node++) {
        for (uint32_t second = 0; second < 120; second++) {
            if (second == 0) cluster_node(&cluster, node)->state = PLAN_NODE_DRAINING;
            if (second == 60) cluster_kill(&cluster, node);
            if (second == 80) {
                cluster_node(&cluster, node)->alive = true;
                cluster_node(&cluster, node)->state = PLAN_NODE_UP;
                cluster_node(&cluster, node)->started_ms_ago = 0;
            }
            cluster_round(&cluster);
            cluster_obey(&cluster);
        }
    }
    cr_assert_eq(cluster.moves, moves);
}

/* All load is on ranges of the first three nodes, so that only moves can spread it. */
Test(plan_balance, moves_for_load_wait_until_no_node_is_drained) {
    for (uint32_t i = 0; i < 120; i += 6)
        cluster.ranges[i].reads_per_s = 600;
    cluster_node(&cluster, 6)->state = PLAN_NODE_DRAINING;
    for (uint32_t second = 0; second < 600; second++) {
        if (second == 300) {
            cr_assert_eq(cluster.moves, 0);
            cluster_node(&cluster, 6)->state = PLAN_NODE_UP;
        }
        cluster_round(&cluster);
        cluster_obey(&cluster);
    }
    cr_assert_gt(cluster.moves, 0);
}

/* A node that was filled is removed again: its replicas go anywhere but back, where they would be
 * copied for nothing a second time. */
Test(plan_balance, what_left_a_node_does_not_return_within_the_hour) {
    struct plan_range before[120];
    memcpy(before, cluster.ranges, sizeof(before));
    cluster.view.node_count = 7;
    cluster.nodes[6] = cluster.nodes[5];
    cluster.nodes[6].node_id = 7;
    cr_assert_lt(cluster_settle(&cluster, 200), 200);
    for (uint32_t i = 0; i < 120; i++)
        for (uint32_t j = 0; j < 3; j++)
            if (cluster_has(&cluster, i + 1, before[i].replicas[j].node + 1))
                before[i].replicas[j].node = PLAN_NOWHERE; /* has not left */
    cluster_node(&cluster, 7)->state = PLAN_NODE_REMOVING;
    cr_assert_lt(cluster_settle(&cluster, 200), 200);
    cr_assert_eq(cluster_replicas_on(&cluster, 7), 0);
    for (uint32_t i = 0; i < 120; i++)
        for (uint32_t j = 0; j < 3; j++)
            if (before[i].replicas[j].node != PLAN_NOWHERE)
                cr_assert_not(cluster_has(&cluster, i + 1, before[i].replicas[j].node + 1),
                              "range %u is back on node %u", i + 1, before[i].replicas[j].node + 1);
}

/* Nothing helps while all nodes have just started. No operator ends when that is over. */
Test(plan_balance, tries_again_when_nodes_may_lead) {
    cluster_end(&cluster);
    cluster_begin(&cluster, 3, 30, 3);
    for (uint32_t i = 0; i < 3; i++)
        cluster.nodes[i].started_ms_ago = 0;
    for (uint32_t i = 0; i < 30; i++)
        cluster.ranges[i].leader = 0;
    for (uint32_t i = 0; i < 40; i++) {
        cluster_round(&cluster);
        cluster_obey(&cluster);
    }
    cr_assert_eq(cluster_leaders_on(&cluster, 1), 10);
}

Test(plan_balance, kilobytes_move_nothing) {
    cluster_end(&cluster);
    cluster_begin(&cluster, 6, 60, 3);
    for (uint32_t i = 0; i < 60; i++)
        cluster.ranges[i].bytes = i % 6 ? 0 : 4096;
    cr_assert_eq(cluster_settle(&cluster, 100), 0);
}

/* Idle ranges weigh nothing as load, and two hot keys would share one thread's time. */
Test(plan_balance, hot_keys_are_led_apart_by_nodes_that_lead_little_else) {
    for (uint32_t i = 0; i <= 6; i += 6) {
        cluster.ranges[i].reads_per_s = 30000;
        cluster.ranges[i].hot_key = true;
    }
    cr_assert_lt(cluster_settle(&cluster, 100), 100);
    cr_assert_neq(cluster.ranges[0].leader, cluster.ranges[6].leader);
    for (uint32_t i = 0; i <= 6; i += 6)
        cr_assert_leq(cluster_leaders_on(&cluster, cluster.ranges[i].leader + 1), 5);
    for (uint32_t i = 0; i < 600; i++) {
        cluster.ranges[0].hot_key = i > 10; /* a new leader does not know at first */
        cr_assert_eq(cluster_settle(&cluster, 1), 0, "second %u", i);
    }
}

/* Every range that it lacks has left it a moment ago. */
Test(plan_balance, a_node_whose_removal_is_called_off_is_filled_again) {
    cluster_end(&cluster);
    cluster_begin(&cluster, 3, 16, 3);
    cluster.view.node_count = 4;
    cluster.nodes[3] = cluster.nodes[2];
    cluster.nodes[3].node_id = 4;
    cluster.nodes[0].state = PLAN_NODE_REMOVING;
    cr_assert_lt(cluster_settle(&cluster, 100), 100);
    cr_assert_eq(cluster_replicas_on(&cluster, 1), 0);
    cluster.nodes[0].state = PLAN_NODE_UP;
    cr_assert_lt(cluster_settle(&cluster, 100), 100);
    cr_assert_geq(cluster_replicas_on(&cluster, 1), 11);
}

Test(plan_balance, a_replica_needs_room_for_its_log_too) {
    cluster_end(&cluster);
    cluster_begin(&cluster, 4, 1, 3);
    cluster.nodes[3].capacity_bytes = cluster.nodes[3].available_bytes = 512 * CLUSTER_MIB;
    cluster.nodes[2].state = PLAN_NODE_REMOVING;
    cluster.ranges[0].log_bytes = 500 * CLUSTER_MIB;
    cluster_round(&cluster);
    cr_assert(cluster_says(&cluster, "over 85% full"));
    cluster.ranges[0].log_bytes = 0;
    cr_assert_lt(cluster_settle(&cluster, 10), 10);
    cr_assert(cluster_has(&cluster, 1, 4));
}

/* All ranges are on nodes 1 to 3, and node 1 leads them. Node 4 is empty. */
static void begin_with_a_spare_node(uint32_t ranges) {
    cluster_end(&cluster);
    cluster_begin(&cluster, 4, ranges, 3);
    for (uint32_t i = 1; i < ranges; i++) {
        cluster.ranges[i] = cluster.ranges[0];
        cluster.ranges[i].range_id = i + 1;
    }
}

/* Nodes 1 and 2 share a zone. The rule takes every follower out of it. */
Test(plan_balance, a_node_that_a_rule_has_emptied_is_filled_again) {
    begin_with_a_spare_node(6);
    cluster_spread(&cluster, 0, 4);
    cluster.rules[0].spread_over = 1;
    cluster.nodes[1].places[0] = cluster.nodes[0].places[0];
    for (uint32_t i = 1; i < 4; i++)
        cluster.nodes[i].started_ms_ago = 0;
    cr_assert_lt(cluster_settle(&cluster, 100), 100);
    cr_assert_geq(cluster_replicas_on(&cluster, 2), 2);
}

Test(plan_balance, a_replica_that_waits_to_lead_stays) {
    begin_with_a_spare_node(12);
    cluster_spread(&cluster, 0, 4);
    cluster.rules[0].leader_level = 1;
    cluster.rules[0].leader_place = 2;
    cluster.nodes[1].started_ms_ago = 0;
    for (uint32_t i = 0; i < 20; i++) {
        cluster_round(&cluster);
        cluster_obey(&cluster);
        cr_assert_eq(cluster_replicas_on(&cluster, 2), 12);
    }
}
