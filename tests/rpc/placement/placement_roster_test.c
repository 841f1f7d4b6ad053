/* What a client of placement learns of the members from answers, and keeps for a restart. Nothing
 * is dialled: the answers are handed in. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "base/log.h"
#include "base/prng.h"
#include "rpc/placement/placement_client_internal.h"

#define CLUSTER 0xc1U
#define A "127.0.0.1:1"
#define B "127.0.0.1:2"
#define C "127.0.0.1:3"
#define KEPT(addresses) "00000000000000c1 " addresses

static struct rpc_loop *loop;
static struct placement_client *client;
static char kept[1024];

static void keep(void *ctx, struct slice line) {
    (void)snprintf(kept, sizeof(kept), "%.*s", (int)line.len, (const char *)line.data);
}

static void start(const char *given) {
    struct buf error = {0};
    placement_client_free(client);
    const struct placement_client_config config = {.loop = loop, .addresses = given};
    cr_assert_eq(placement_client_new_for_queries(&config, &error, &client), STATUS_OK);
    placement_client_report_roster(client, keep, NULL);
}

static void set_up(void) {
    log_set_level(LOG_NONE);
    loop = rpc_loop_new();
    start(A);
}

static void tear_down(void) {
    placement_client_free(client);
    rpc_loop_free(loop);
}

TestSuite(rpc_placement_roster, .init = set_up, .fini = tear_down, .timeout = 60);

static bool hear(const char *from, uint64_t cluster_id, const char *members, bool current) {
    Flotilla__V1__PlacementOutcome outcome = FLOTILLA__V1__PLACEMENT_OUTCOME__INIT;
    Flotilla__V1__HeartbeatResponse response = FLOTILLA__V1__HEARTBEAT_RESPONSE__INIT;
    struct arena arena;
    struct buf packed = {0};
    arena_init(&arena, 0);
    outcome.cluster_id = cluster_id;
    outcome.members = arena_copy_text(&arena, slice_from_text(members));
    outcome.members_current = current;
    response.outcome = &outcome;
    placement_client_pack(&packed, &response.base);
    uint32_t asked = placement_client_find(client, slice_from_text(from));
    cr_assert_lt(asked, client->member_count);
    bool taken = placement_client_hear_response(client, asked, slice_from_buf(&packed));
    buf_done(&packed);
    arena_done(&arena);
    return taken;
}

/* A follower may lag, so its list adds members and removes none. */
Test(rpc_placement_roster, only_the_leader_retires_members) {
    cr_assert(hear(A, CLUSTER, A "," B "," C, false));
    cr_assert(hear(A, CLUSTER, A "," C, false));
    cr_assert_eq(placement_client_choices(client), 3);
    cr_assert_str_empty(kept);
    cr_assert(hear(C, CLUSTER, C, true));
    cr_assert_str_eq(kept, KEPT(A "," C), "a given address stays");
    placement_client_move_on(client, &client->cursor, 0, true);
    cr_assert_str_eq(rpc_client_address(client->members[client->cursor.at]), C);
}

/* It may be reached through a tunnel, and its own address may be of no use here. */
Test(rpc_placement_roster, a_lone_member_gets_no_second_name) {
    cr_assert(hear(A, CLUSTER, B, true));
    cr_assert_str_eq(kept, KEPT(A));
}

Test(rpc_placement_roster, members_may_be_replaced_for_ever) {
    for (uint32_t port = 100; port < 100 + 5 * PLACEMENT_CLIENT_MEMBERS_MAX; port++) {
        char members[64];
        (void)snprintf(members, sizeof(members), A ",127.0.0.1:%u", port);
        cr_assert(hear(A, CLUSTER, members, true));
        cr_assert_str_eq(kept + sizeof(KEPT("")) - 1, members);
    }
}

/* Else a router would serve, or a node be stopped by, whoever took a former member's port. */
Test(rpc_placement_roster, another_cluster_is_passed_over) {
    cr_assert_eq(placement_client_recall(client, SLICE_LITERAL(KEPT(A "," B "," C))), STATUS_OK);
    cr_assert_not(hear(B, CLUSTER + 1, B, true));
    cr_assert(hear(C, CLUSTER, B "," C, true));
    cr_assert_not(hear(A, CLUSTER + 1, A, true));
    cr_assert_str_eq(kept, KEPT(A "," B "," C));
}

Test(rpc_placement_roster, a_copy_at_a_former_members_address_is_passed_over) {
    start(A "," B "," C);
    cr_assert(hear(A, CLUSTER, A "," B "," C, true));
    cr_assert(hear(A, CLUSTER, A "," B, true));
    cr_assert_not(placement_client_hear_site(client, 2, 77));
    cr_assert(placement_client_hear_site(client, 1, 77));
}

Test(rpc_placement_roster, the_command_line_counts_more_than_what_was_kept) {
    cr_assert_eq(placement_client_recall(client, SLICE_LITERAL(KEPT(B "," C))), STATUS_MISMATCH);
    cr_assert_eq(placement_client_choices(client), 1);
    cr_assert_eq(placement_client_recall(client, SLICE_LITERAL(KEPT(A "," B))), STATUS_OK);
    cr_assert(hear(A, CLUSTER + 1, A, false));
    cr_assert_eq(placement_client_choices(client), 1);
}

/* What was kept is recalled as it was, and a line with a byte that does not belong is refused. */
Test(rpc_placement_roster, kept_lines_come_back) {
    struct prng prng;
    prng_init(&prng, 1);
    for (uint32_t round = 0; round < 50; round++) {
        char members[128], line[sizeof(kept)];
        uint64_t cluster_id = prng_next(&prng) | 1, parsed_id;
        struct slice addresses;
        (void)snprintf(members, sizeof(members), A ",127.0.0.2:%u,[::1]:%u",
                       (unsigned)prng_between(&prng, 1, 65535),
                       (unsigned)prng_between(&prng, 1, 65535));
        start(A);
        cr_assert(hear(A, cluster_id, members, true));
        memcpy(line, kept, sizeof(line));
        cr_assert(placement_roster_parse(slice_from_text(line), &parsed_id, &addresses));
        cr_assert(parsed_id == cluster_id && slice_equal(addresses, slice_from_text(members)));
        start(A);
        cr_assert_eq(placement_client_recall(client, slice_from_text(line)), STATUS_OK);
        cr_assert_eq(placement_client_choices(client), 3);
        size_t len = strlen(line);
        line[prng_below(&prng, len)] = '\n';
        cr_assert_not(placement_roster_parse(slice_make(line, len), &parsed_id, &addresses));
    }
}
