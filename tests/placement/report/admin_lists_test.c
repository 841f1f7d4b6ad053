/* The answers by which people and their programs decide, and what scattering may choose. */
#include <stdlib.h>

#include "placement/report/admin_ranges.h"
#include "tests/placement/harness/calls.h"

#define SAYS(part, what_, ...)                                                                  \
    (call_admin((struct placement_admin_request){.what = PLACEMENT_ADMIN_##what_, __VA_ARGS__}, \
                &result),                                                                       \
     strstr(result.text, part) != NULL)
#define RANGE_SAYS(part) SAYS(part, RANGES, .start = TEXT("m"))
#define SET_RULE(...) \
    commit_command((struct placement_command){.kind = PLACEMENT_RULE_SET, .rule = {__VA_ARGS__}})

static struct result result;

TestSuite(placement_admin_lists, .init = calls_begin, .fini = calls_end);

static void stop_node(uint64_t node_id) {
    call_heartbeat((struct placement_heartbeat_request){.node_id = node_id, .leaving = true});
}

Test(placement_admin_lists, a_range_shows_its_worst_problem) {
    cr_assert(RANGE_SAYS("no leader") && RANGE_SAYS("\"bytes\":null"));
    cr_assert(RANGE_SAYS("\"log_bytes\":null,\"writes_per_s\":null,\"reads_per_s\":null"));
    call_as_leader(1, &driver->state.ranges[1].descriptor);
    commit_command((struct placement_command){.kind = PLACEMENT_NODE_SET,
                                              .node = {1, PLACEMENT_NODE_LABELS, TEXT("zone=a")}});
    SET_RULE(.replicas = 3, .leader_in = TEXT("zone=a"));
    cr_assert(RANGE_SAYS("\"problem\":null,\"severity\":0"));
    cr_assert(RANGE_SAYS(
        "\"start\":\"m\",\"end\":\"\",\"conf_version\":1,\"span_version\":1,\"joint\":false"));
    cr_assert(RANGE_SAYS("\"nodes\":[2,3,1],\"roles\":[\"voter\"") &&
              RANGE_SAYS("\"leader_term\":1,") && RANGE_SAYS("\"leader_node\":1"));
    SET_RULE(.replicas = 3, .leader_in = TEXT("zone=b"));
    cr_assert(RANGE_SAYS("its leader is not where"));
    SET_RULE(.replicas = 1, .leader_in = TEXT("zone=b"));
    cr_assert(RANGE_SAYS("more voters"));
    SET_RULE(.replicas = 3, .replicas_in = TEXT("zone=a"));
    cr_assert(RANGE_SAYS("a replica is not where"));
    stop_node(2);
    cr_assert(RANGE_SAYS("fewer live voters"));
    placement_view_node(&driver->view, 3)->set_back = true;
    cr_assert(RANGE_SAYS("no majority"));
}

/* A rolling restart goes by this count. */
Test(placement_admin_lists, a_node_shows_the_ranges_whose_quorum_needs_it) {
    struct placement_descriptor descriptor = driver->state.ranges[1].descriptor;
    descriptor.epoch.conf_version++;
    descriptor.replicas[0].role = PLACEMENT_LEARNER; /* on node 2 */
    call_as_leader(1, &descriptor);
    group_run(&group, 250000);
    cr_assert(SAYS("\"complete\":false,\"quorum_needs\":0", NODES, .node = TEXT("1")));
    stop_node(3);
    group_run(&group, 250000);
    cr_assert(SAYS("\"quorum_needs\":1", NODES, .node = TEXT("1")));
    cr_assert(SAYS("\"quorum_needs\":0", NODES, .node = TEXT("3")));
    cr_assert(RANGE_SAYS("no majority"));
}

Test(placement_admin_lists, an_operator_is_found_by_id_with_its_outcome) {
    cr_assert(SAYS("\"outcome\":null", OPERATOR_ADD, .range_id = 1, .key = TEXT("split")));
    cr_assert(SAYS("\"kind\":\"lead\",\"to_node\":3,\"from_node\":0", OPERATOR_ADD, .range_id = 2,
                   .key = TEXT("lead"), .to_node = 3));
    uint64_t id = planner_operator(driver->planning.planner, 1)->operator_id;
    cr_assert(SAYS("\"range\":2", OPERATORS, .operator_id = 0));
    const struct placement_order_refusal refusals[] = {{id, TEXT("too small")},
                                                       {id + 1, TEXT("behind")}};
    call_heartbeat((struct placement_heartbeat_request){
        .node_id = 1, .refusal_count = 2, .refusals = refusals});
    cr_assert(SAYS("\"outcome\":\"refused\",\"why\":\"too small\"", OPERATORS, .operator_id = id));
    cr_assert(!strstr(result.text, "behind") && SAYS("behind", OPERATORS, .operator_id = 0));
}

/* The nodes 1 to 3 have voters, 4 has a learner, 5 and 6 may take one, 7 to 10 may not. */
Test(placement_admin_lists, scatter_draws_from_all_usable_nodes_and_no_others) {
    struct plan_node nodes[10];
    struct plan_rule rule = {.replicas = 3, .replicas_level = 1};
    const struct plan_view view = {.node_count = COUNT(nodes), .nodes = nodes, .rules = &rule};
    const struct plan_range range = {
        .replica_count = 5, .replicas = {{0}, {1}, {2}, {3, PLAN_LEARNER}, {PLAN_NOWHERE}}};
    struct plan_step steps[PLAN_STEPS_MAX];
    for (uint32_t i = 0; i < COUNT(nodes); i++)
        nodes[i] = (struct plan_node){
            .node_id = i + 1, .alive = i != 6, .unfit = i == 7, .places = {i == 8, i}};
    nodes[2].state = nodes[9].state = PLAN_NODE_DRAINING;
    for (uint32_t pinned = 0; pinned <= 1; pinned++) {
        uint32_t sources = 0, targets = 0, leaders = 0; /* bit i: node i */
        rule.leader_level = 2 * pinned;                 /* to node 1 */
        for (uint64_t seed = 1; seed <= 100; seed++) {
            uint32_t count = placement_scatter(&view, &range, seed, steps), taken = 0;
            for (uint32_t i = 0; i + 1 < count; i++) {
                cr_assert(!(taken >> steps[i].to & 1) && steps[i].from != steps[count - 1].to);
                taken |= 1u << steps[i].to;
                sources |= 1u << steps[i].from;
            }
            targets |= taken;
            leaders |= 1u << steps[count - 1].to;
        }
        cr_assert(targets == 0x60 && sources == (pinned ? 0xc : 0xe) &&
                  leaders == (pinned ? 0x2 : 0x66));
    }
    rule.leader_place = 99;
    cr_assert_eq(placement_scatter(&view, &range, 1, steps), 0);
}

Test(placement_admin_lists, alarms_count_while_their_cause_lasts) {
    announce_founders(PLACEMENT_COMMAND_VERSION);
    for (int wrong = 1; wrong >= 0; wrong--) {
        struct placement_descriptor descriptor = driver->state.ranges[1].descriptor;
        descriptor.epoch.conf_version = wrong ? 2 : 3;
        if (wrong) descriptor.replicas[0].role = PLACEMENT_LEARNER;
        call_as_leader(1, &descriptor);
        call_heartbeat(
            (struct placement_heartbeat_request){.node_id = 1, .figures = {1000, wrong ? 49 : 50}});
        placement_view_node(&driver->view, 2)->set_back = group.cut[follower(0)->id] = wrong;
        group_run(&group, 600000);
        struct placement_status status = group_status(&group);
        cr_assert_eq(status.nodes[0].disk_full_ms > 0, wrong);
        cr_assert_eq(status.nodes[1].set_back_ms > 0, wrong);
        cr_assert_eq(status.alarms_ms[PLACEMENT_ALARM_MEMBER] > 0, wrong);
        cr_assert_eq(status.alarms_ms[PLACEMENT_ALARM_UNDER_REPLICATED] > 0, wrong);
    }
}

Test(placement_admin_lists, a_repeated_request_is_told_its_own_operator) {
    cr_assert(SAYS("\"range\":1", OPERATOR_ADD, .range_id = 1, .key = TEXT("split")));
    for (int i = 0; i < 2; i++)
        cr_assert(!SAYS("\"range\":1", OPERATOR_ADD, .range_id = 2, .key = TEXT("split")) &&
                  !result.status);
}

struct paging {
    uint32_t ranges, pages;
    struct buf next;
};

static void take_page(void *ctx, const struct placement_admin_reply *reply) {
    struct paging *paging = ctx;
    cr_assert_eq(reply->status, STATUS_OK);
    cJSON *page = cJSON_ParseWithLength((const char *)reply->json.data, reply->json.len);
    paging->ranges += (uint32_t)cJSON_GetArraySize(cJSON_GetObjectItem(page, "ranges"));
    paging->pages++;
    buf_clear(&paging->next);
    const char *hex = cJSON_GetStringValue(cJSON_GetObjectItem(page, "next"));
    for (; hex && *hex; hex += 2)
        buf_append_byte(&paging->next, (uint8_t)strtoul((char[]){hex[0], hex[1], 0}, NULL, 16));
    cJSON_Delete(page);
}

Test(placement_admin_lists, pages_of_ranges_are_bounded_by_count_and_bytes_and_add_up) {
    const struct {
        uint32_t ranges, pages;
        int key_len;
    } rows[] = {{500, 1, 4}, {501, 2, 4}, {200, 2, 200}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        calls_end();
        calls_begin();
        for (uint32_t id = 2; id <= rows[i].ranges; id++) {
            struct placement_descriptor range = driver->state.ranges[1].descriptor;
            range.range_id = id;
            range.epoch.span_version++;
            range.start = buf_from_slice(TEXT("m"));
            range.end = (struct buf){0};
            if (id > 2) buf_printf(&range.start, "%0*u", rows[i].key_len, id);
            if (id < rows[i].ranges) buf_printf(&range.end, "m%0*u", rows[i].key_len, id + 1);
            call_as_leader(1, &range);
            buf_done(&range.start);
            buf_done(&range.end);
        }
        struct paging paging = {0};
        do {
            const struct placement_admin_request request = {.what = PLACEMENT_ADMIN_RANGES,
                                                            .start = slice_from_buf(&paging.next)};
            placement_driver_admin(driver, &request, group.now_us, take_page, &paging);
            cr_assert_leq(paging.pages, rows[i].pages);
        } while (paging.next.len > 0);
        cr_assert(paging.ranges == rows[i].ranges && paging.pages == rows[i].pages, "row %zu", i);
        buf_done(&paging.next);
    }
}

Test(placement_admin_lists, a_member_knows_since_when_it_has_no_leader) {
    struct placement_status status;
    group_run(&group, 2000000);
    group.cut[driver->config.member_id] = true;
    group_run(&group, 2000000);
    placement_driver_status(driver, driver->now_us, &status);
    cr_assert(status.leader_member == 0 && status.leader_ms > 1000 && status.leader_ms < 2000);
}
