/* What the router believes about ranges, whom it asks, and what operators do to them. */
#include "router/denied_key.h"
#include "tests/range/harness/router_wire.h"

TestSuite(router_map, .init = wire_start, .fini = wire_done);

/* The id of the range of each key; 0: none is known. */
static const char *locate(const char *keys) {
    char *ids = arena_alloc(&wire.arena, strlen(keys) + 1), *at = ids;
    for (; *keys; keys++) {
        uint64_t id, leader;
        *at++ =
            (char)('0' + (router_locate(wire.router, wire_bytes(*keys, 1), &id, &leader) ? id : 0));
    }
    *at = 0;
    return ids;
}

static uint64_t await_refresh(void) {
    uint64_t since_us = wire.now_us;
    for (uint32_t before = wire.refreshes; wire.refreshes == before;) {
        cr_assert(router_next_us(wire.router) != UINT64_MAX);
        wire_pass(router_next_us(wire.router) - wire.now_us);
    }
    return wire.now_us - since_us;
}

Test(router_map, a_descriptor_must_be_newer_than_all_that_it_overlaps) {
    const struct {
        uint64_t id;
        const char *start, *end;
        uint64_t span_version;
        const char *after;
    } cases[] = {
        {7, "g", "p", 5, "1223"}, {7, "g", "p", 6, "1773"}, {7, "h", "p", 6, "1073"},
        {7, "g", "q", 6, "1223"}, {7, "g", "", 8, "1223"},  {7, "g", "", 9, "1777"},
        {1, "", "p", 6, "1113"},  {1, "", "q", 9, "1111"},  {2, "g", "h", 4, "1223"},
        {2, "g", "h", 5, "1223"}, {2, "g", "h", 6, "1203"}, {3, "", "", 9, "3333"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        wire_start();
        wire_map(wire_range(3, "p", "", 8), 0);
        wire_map(wire_range(cases[i].id, cases[i].start, cases[i].end, cases[i].span_version), 0);
        cr_assert_str_eq(locate("aghp"), cases[i].after, "case %zu", i);
    }
}

Test(router_map, the_cache_grows_in_any_order) {
    wire_restart_empty((struct router_config){0});
    for (uint32_t i = 0; i < 70; i++) {
        uint32_t id = i * 31 % 70 + 1;
        const char start[] = {(char)('0' + id), 0}, end[] = {(char)('1' + id), 0};
        wire_map(wire_range(id, start, end, 1), 1);
    }
    cr_assert_str_eq(locate("019AZav"), "019AZav");
    cr_assert(wire.router->cache.cap >= 70 && wire.router->cache.cap < 140);
}

Test(router_map, a_leader_is_believed_until_it_has_no_replica) {
    struct range_descriptor *range = wire_range(1, "", "g", 5);
    range->epoch.conf_version++;
    wire_map(range, 2);
    cr_assert_eq(wire_route(1)->leader_node, 1);
    range->epoch.conf_version++;
    range->replicas[0].node_id = 4;
    wire_map(range, 2);
    cr_assert_eq(wire_route(1)->leader_node, 2);
}

Test(router_map, refusals_teach_the_epoch_and_the_retry_follows_at_once) {
    struct range_descriptor *range = wire_range(1, "", "g", 5);
    wire_get("a");
    range->epoch.conf_version++;
    REPLY(TAKE(1), STALE_EPOCH, .descriptor = range);
    range->epoch.span_version++;
    REPLY(TAKE(1), STALE_EPOCH, .descriptor = range);
    range->epoch.conf_version++;
    REPLY(TAKE(1), NOT_LEADER, .descriptor = range, .leader_node = 3);
    cr_assert_eq(TAKE(3)->request.epoch.conf_version, 7);
    cr_assert_eq(wire.refreshes, 0);
    cr_assert_eq(wire.router->redirects_total, 3);
}

Test(router_map, an_epoch_refused_four_times_without_a_newer_one_is_forgotten) {
    wire_get("a");
    for (uint32_t i = 0; i < ROUTER_STALE_PAUSES_MAX; i++) {
        wire_await();
        REPLY(TAKE(1), STALE_EPOCH);
    }
    cr_assert(!wire_route(1));
    wire_map(wire_range(1, "", "g", 5), 1);
    wire_await();
    REPLY(TAKE(1), STALE_EPOCH, .descriptor = wire_range(1, "", "g", 6));
    TAKE(1);
}

Test(router_map, the_new_half_is_looked_for_at_the_same_node_unless_more_is_known) {
    const struct {
        uint64_t known_id, known_version, asked_node;
    } cases[] = {{0, 0, 3}, {4, 6, 2}, {8, 9, 2}};
    for (int i = 0; i < 3; i++) {
        wire_start();
        wire_get("e");
        REPLY(TAKE(1), NOT_LEADER, .leader_node = 3);
        if (cases[i].known_id)
            wire_map(wire_range(cases[i].known_id, "d", "g", cases[i].known_version), 2);
        REPLY(TAKE(3), STALE_EPOCH, .descriptor = wire_range(1, "", "d", 7),
              .sibling = wire_range(4, "d", "g", 7));
        TAKE(cases[i].asked_node);
    }
}

Test(router_map, who_waits_for_a_leader_follows_a_split) {
    wire_down(1);
    wire_get("a");
    TAKE(2);
    wire_get("e");
    wire_map(wire_range(1, "", "d", 6), 0);
    SAME(wire.lack.key, "e");
}

Test(router_map, placement_is_asked_for_what_the_operation_lacks) {
    const struct router_lack by_id = {.kind = ROUTER_LACKS_RANGE, .range_id = 1};
    const struct router_lack lacks[] = {
        [ROUTER_GET] = {.key = S("a")},
        [ROUTER_SCAN] = {.key = S("b")},
        [ROUTER_WRITE] = {.key = S("a")},
        [ROUTER_TRANSFER] = by_id,
        [ROUTER_CHANGE_REPLICAS] = by_id,
        [ROUTER_DESCRIBE] = by_id,
        [ROUTER_SPLIT] = {.key = S("d")},
        [ROUTER_MERGE] = {.kind = ROUTER_LACKS_BEFORE, .key = S("g")},
        [ROUTER_WATCH] = {.key = S("b")}};
    for (enum router_op op = ROUTER_GET; op <= ROUTER_WATCH; op++) {
        wire_start();
        wire_forget(1);
        wire_call(op);
        cr_assert_eq(wire.lack.kind, lacks[op].kind);
        cr_assert_eq(wire.lack.range_id, lacks[op].range_id);
        cr_assert(slice_equal(wire.lack.key, lacks[op].key));
        wire_map(wire_range(1, "", "g", 5), 3);
        TAKE(3);
    }
}

Test(router_map, a_reverse_scan_does_not_skip_a_hole) {
    for (int bounded = 0; bounded < 2; bounded++) {
        const char *end = bounded ? "q" : "";
        wire_start();
        wire_forget(3);
        SUBMIT(.op = ROUTER_SCAN, .start = S("a"), .end = S(end), .reverse = true);
        NOTHING_SENT();
        cr_assert_eq(wire.lack.kind, ROUTER_LACKS_BEFORE);
        SAME(wire.lack.key, end);
    }
}

Test(router_map, a_write_asks_for_its_missing_key_and_is_routed_by_its_anchor) {
    wire_forget(2);
    wire_put("ah", "id");
    SAME(wire.lack.key, "h");
    NOTHING_SENT();
    wire_forget(1);
    wire_map(wire_range(3, "p", "", 6), 1);
    SAME(wire.lack.key, "a");
    wire_map(wire_range(1, "", "p", 6), 2);
    TAKE(2);
    NOTHING_SENT();
}

Test(router_map, a_write_is_fitted_anew_to_another_range_or_span) {
    for (int same_id = 0; same_id < 2; same_id++) {
        wire_start();
        wire_put("ae", "id");
        wire_forget(1);
        REPLY(TAKE(1), STALE_EPOCH,
              .descriptor = same_id ? wire_range(1, "", "d", 6) : wire_range(7, "", "d", 5));
        NOTHING_SENT();
        SAME(wire.lack.key, "e");
    }
}

Test(router_map, placement_is_asked_for_each_in_turn_with_growing_pauses) {
    wire_forget(1);
    wire_forget(2);
    wire_get("a");
    wire_get("h");
    cr_assert_eq(wire.refreshes, 1);
    for (int i = 0; i < 4; i++) {
        uint64_t us = await_refresh();
        cr_assert(us > 10 * MS << i && us <= (20 * MS << i) + 1);
        SAME(wire.lack.key, i % 2 ? "h" : "a");
    }
    wire_map(wire_range(3, "p", "", 5), 1);
    cr_assert_eq(wire.refreshes, 5);
    wire_map(wire_range(1, "", "g", 5), 1);
    cr_assert_eq(wire.refreshes, 6);
    cr_assert(await_refresh() <= 20 * MS + 1);
}

Test(router_map, a_wish_during_the_pause_is_kept_and_quiet_resets_the_pause) {
    for (uint32_t i = 1; i <= 2; i++) {
        router_want_refresh(wire.router);
        router_want_refresh(wire.router);
        cr_assert(await_refresh() <= 20 * MS + 1);
        wire_pass(1000 * MS);
        cr_assert_eq(wire.refreshes, 2 * i);
    }
}

Test(router_map, ranges_long_without_a_leader_are_asked_for_in_turn) {
    wire_down(1);
    GET("ahq", .per_range = true);
    wire_route(2)->rounds = wire_route(3)->rounds = ROUTER_SEARCH_ROUNDS_BEFORE_REFRESH;
    router_want_refresh(wire.router);
    SAME(wire.lack.key, "g");
    router_want_refresh(wire.router);
    await_refresh();
    SAME(wire.lack.key, "p");
}

Test(router_map, an_unknown_range_ends_only_the_calls_that_name_it) {
    wire_forget(1);
    wire_get("a");
    wire_call(ROUTER_DESCRIBE);
    struct result *result = SUBMIT(.op = ROUTER_DESCRIBE, .range_id = 0);
    router_no_range(wire.router, 0, wire.now_us);
    ENDED(result, INVALID, "does not exist");
    cr_assert_eq(wire.unanswered, 2);
}

Test(router_map, a_denied_key_ends_only_the_calls_that_wait_for_it) {
    wire_forget(1);
    wire_get("a");
    struct result *result = GET("b", .per_range = false);
    router_deny_key(wire.router, SLICE_LITERAL("b"), SLICE_LITERAL("not yours"), wire.now_us);
    ENDED(result, DENIED, "not yours");
    cr_assert_eq(wire.unanswered, 1);
}

Test(router_map, a_denied_key_ends_a_call_whose_other_parts_wait_for_the_map_too) {
    wire_forget(2);
    struct result *result = GET("ah", .per_range = true);
    REPLY(TAKE(1), STALE_EPOCH, .descriptor = wire_range(1, "b", "g", 6));
    cr_assert(wire.router->unrouted.next != wire.router->unrouted.prev);
    router_deny_key(wire.router, SLICE_LITERAL("h"), SLICE_LITERAL("not yours"), wire.now_us);
    ENDED(result, DENIED, "not yours");
    cr_assert(list_empty(&wire.router->unrouted));
}

Test(router_map, a_missing_placement_is_told_from_an_incomplete_map) {
    wire_restart_empty((struct router_config){.default_timeout_us = MS});
    router_set_ranges(wire.router, NULL, 0, wire.now_us);
    struct result *get = wire_get("a");
    wire_pass(MS);
    ENDED(get, UNAVAILABLE, "placement has not answered");
    wire_map(wire_range(3, "p", "", 5), 1);
    get = wire_get("a");
    wire_pass(MS);
    ENDED(get, UNAVAILABLE, "no complete range map");
}

Test(router_map, a_split_teaches_both_halves_and_is_not_made_twice) {
    struct result *split = wire_call(ROUTER_SPLIT);
    struct sent *sent = TAKE(1);
    SAME(sent->request.split_key, "d");
    wire_ok(sent);
    cr_assert_eq(split->range_id, 4);
    cr_assert_str_eq(locate("adg"), "142");
    cr_assert_eq(wire_call(ROUTER_SPLIT)->range_id, 4);
    NOTHING_SENT();
}

Test(router_map, a_merge_goes_to_the_left_range_and_is_not_made_twice) {
    struct result *merge = wire_call(ROUTER_MERGE);
    struct sent *sent = TAKE(1);
    SAME(sent->request.split_key, "g");
    wire_ok(sent);
    cr_assert_eq(merge->range_id, 1);
    cr_assert_str_eq(locate("agp"), "113");
    cr_assert_eq(wire_call(ROUTER_MERGE)->range_id, 1);
    NOTHING_SENT();
}

Test(router_map, a_merge_that_is_done_before_its_answer_does_not_miss_the_bound) {
    struct result *merge = wire_call(ROUTER_MERGE);
    REPLY(TAKE(1), STALE_EPOCH, .descriptor = wire_range(1, "", "p", 7));
    cr_assert(merge->done && merge->reply.code == ROUTER_OK);
    cr_assert(!merge->reply.found_no_bound);
    cr_assert(wire_call(ROUTER_MERGE)->reply.found_no_bound);
}

Test(router_map, an_operator_learns_only_from_an_answer_about_the_asked_range) {
    for (enum router_op op = ROUTER_CHANGE_REPLICAS; op <= ROUTER_MERGE; op++) {
        wire_start();
        wire_call(op);
        struct sent *sent = TAKE(1);
        struct range_reply reply = wire_success(sent);
        reply.descriptor = reply.sibling = wire_range(8, "q", "", 9);
        cr_assert_eq(wire_try(sent, reply), STATUS_CORRUPTION);
        cr_assert(!wire_route(8));
        wire_ok(sent);
        cr_assert_eq(wire_route(1)->descriptor.epoch.span_version, 6);
    }
}

Test(router_map, operators_name_their_own_target_and_epoch) {
    wire_call(ROUTER_TRANSFER);
    cr_assert_eq(TAKE(1)->request.to_node, 3);
    wire_call(ROUTER_CHANGE_REPLICAS);
    cr_assert_eq(TAKE(1)->request.epoch.conf_version, 4);
}

Test(router_map, a_range_that_starts_before_all_known_ones_is_judged_by_them) {
    wire_forget(1);
    wire_map(wire_range(7, "", "h", 5), 0);
    cr_assert_str_eq(locate("agp"), "023");
    wire_map(wire_range(7, "", "h", 6), 0);
    cr_assert_str_eq(locate("aghp"), "7703");
}

Test(router_map, a_range_that_grows_to_the_end_evicts_all_behind_it) {
    wire_map(wire_range(1, "", "", 6), 0);
    cr_assert_str_eq(locate("agp"), "111");
}

Test(router_map, a_refused_change_of_replicas_ends_at_once) {
    const struct range_replica_change change = {RANGE_REMOVE, 3};
    for (int i = 0; i < 4; i++) {
        bool uncertain = i >= 2;
        struct result *result = SUBMIT(.op = ROUTER_CHANGE_REPLICAS, .range_id = 2,
                                       .changes = &change, .change_count = 1);
        if (uncertain) REPLY(TAKE(1), UNKNOWN);
        wire_await();
        struct sent *sent = TAKE(1);
        cr_assert(sent->request.range_id == 2 && sent->request.change_count == 1);
        wire_reply(
            sent, (struct range_reply){.code = i % 2 ? RANGE_REPLY_BUSY : RANGE_REPLY_STALE_EPOCH});
        wire_ended(result, uncertain ? ROUTER_UNKNOWN : ROUTER_BUSY, "replicas", __LINE__);
    }
}

Test(router_map, an_uncertain_write_that_a_split_divides_goes_on_as_a_transaction) {
    struct result *put = wire_put("ae", "id");
    REPLY(TAKE(1), UNKNOWN);
    wire_await();
    REPLY(TAKE(1), STALE_EPOCH, .descriptor = wire_range(1, "", "d", 6),
          .sibling = wire_range(4, "d", "g", 6));
    cr_assert(!put->done);
    cr_assert_eq(wire.router->coordinator->transactions.count, 1);
    wire_pass(5000 * MS);
    ENDED(put, UNKNOWN, "");
}
