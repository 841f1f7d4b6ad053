/* How the router finds a leader, and when it takes one for silent. */
#include "tests/range/harness/router_wire.h"

TestSuite(router_search, .init = wire_start, .fini = wire_done);

/* Returns the probe of a search for range 1, which node 2 has. */
static struct sent *begin_search(void) {
    wire_get("a");
    REPLY(TAKE(1), NOT_LEADER);
    return TAKE(2);
}

static void refuse_round(void) {
    REPLY(TAKE(2), NOT_LEADER);
    REPLY(TAKE(3), NOT_LEADER);
    REPLY(TAKE(1), NOT_LEADER);
    NOTHING_SENT();
}

static void move_leader(uint64_t from_node, uint64_t to_node) {
    wire_get("a");
    REPLY(TAKE(from_node), NOT_LEADER, .leader_node = to_node);
    cr_assert(!wire_route(1)->searching);
    wire_ok(TAKE(to_node));
}

Test(router_search, two_hints_are_followed_and_two_more_in_each_round) {
    wire_get("a");
    REPLY(TAKE(1), NOT_LEADER, .leader_node = 3);
    REPLY(TAKE(3), NOT_LEADER, .leader_node = 1);
    REPLY(TAKE(1), NOT_LEADER, .leader_node = 3);
    for (int round = 0; round < 2; round++) {
        REPLY(TAKE(2), NOT_LEADER, .leader_node = 4);
        REPLY(TAKE(4), NOT_LEADER, .leader_node = 2);
        REPLY(TAKE(2), NOT_LEADER, .leader_node = 4);
        REPLY(TAKE(3), NOT_LEADER);
        REPLY(TAKE(1), NOT_LEADER);
        SENT_AFTER(MS, 5 * MS);
    }
    cr_assert_eq(wire.router->redirects_total, 2);
    cr_assert_eq(wire.router->retries_total, 11);
}

Test(router_search, an_answer_of_the_leader_renews_the_trust_in_hints) {
    for (int i = 0; i < 3; i++) {
        move_leader(1, 3);
        move_leader(3, 1);
    }
}

Test(router_search, a_hint_to_oneself_or_to_a_dead_node_is_ignored) {
    for (uint64_t hint = 1; hint <= 3; hint += 2) {
        wire_start();
        wire_down(3);
        wire_get("a");
        REPLY(TAKE(1), NOT_LEADER, .leader_node = hint);
        REPLY(TAKE(2), NOT_LEADER, .leader_node = 2);
        TAKE(1);
    }
}

Test(router_search, placement_is_asked_at_once_where_a_new_node_is) {
    wire.send_status[4] = STATUS_NOT_FOUND;
    wire_get("a");
    REPLY(TAKE(1), NOT_LEADER, .leader_node = 4);
    cr_assert_eq(wire.refreshes, 1);
    cr_assert_eq(wire.lack.kind, ROUTER_LACKS_CHANGES);
}

Test(router_search, calls_with_short_deadlines_together_get_placement_asked) {
    for (uint64_t node = 1; node <= 3; node++)
        wire.send_status[node] = STATUS_UNAVAILABLE;
    wire.timeout_us = 100 * MS;
    for (int call = 0; call < 10; call++) {
        wire_get("a");
        for (int ms = 0; ms < 150; ms++)
            wire_pass(MS);
    }
    cr_assert_gt(wire.refreshes, 0);
}

Test(router_search, a_hint_is_followed_once) {
    REPLY(begin_search(), NOT_LEADER, .leader_node = 4);
    REPLY(TAKE(4), NOT_LEADER);
    TAKE(3);
}

Test(router_search, placement_names_whom_to_ask_next) {
    struct sent *probe = begin_search();
    wire_map(wire_range(1, "", "g", 5), 4);
    wire_map(wire_range(1, "", "g", 5), 0);
    NOTHING_SENT();
    REPLY(probe, NOT_LEADER);
    probe = TAKE(4);
    wire_down(2);
    wire_map(wire_range(1, "", "g", 5), 2);
    REPLY(probe, NOT_LEADER);
    TAKE(3);
}

Test(router_search, a_search_inherits_nothing_from_the_last_one) {
    wire_get("a");
    REPLY(TAKE(1), NOT_LEADER);
    for (int i = 0; i < 4; i++) {
        refuse_round();
        wire_await();
    }
    wire_map(wire_range(1, "", "g", 5), 4);
    wire_ok(TAKE(2));
    move_leader(2, 1);
    wire_get("a");
    REPLY(TAKE(1), NOT_LEADER);
    refuse_round();
    SENT_AFTER(MS, 2 * MS + 1);
}

Test(router_search, a_found_leader_ends_all_suspicion) {
    REPLY(begin_search(), NOT_LEADER, .leader_node = 4);
    TAKE(4);
    wire_await();
    wire_get("b");
    REPLY(TAKE(3), UNAVAILABLE, .text = S("away"));
    const struct route *route = wire_route(1);
    cr_assert(route->silent_node == 4 && route->hinted_node == 4);
    wire_ok(TAKE(1));
    cr_assert(route->silent_node == 0 && route->hinted_node == 0);
    cr_assert_eq(route->hints_followed, 0);
}

Test(router_search, pauses_between_rounds_grow_to_a_bound_and_placement_is_asked_late) {
    for (uint64_t max_us = 8 * MS; max_us <= 200 * MS; max_us *= 25) {
        wire_start();
        wire.router->config.backoff_max_us = max_us;
        uint64_t bound_us = max_us < 25 * MS ? max_us : 25 * MS;
        wire_get("h");
        REPLY(TAKE(1), NOT_LEADER);
        for (uint32_t round = 0; round <= ROUTER_SEARCH_ROUNDS_BEFORE_REFRESH; round++) {
            uint64_t us = 2 * MS << round < bound_us ? 2 * MS << round : bound_us;
            cr_assert_eq(wire.refreshes, 0);
            refuse_round();
            SENT_AFTER(us / 2, us + 1);
        }
        cr_assert_eq(wire.refreshes, 1);
        SAME(wire.lack.key, "g");
    }
}

Test(router_search, every_refusal_of_the_probe_moves_the_search_on_at_once) {
    for (enum range_reply_code code = RANGE_REPLY_NOT_LEADER; code < RANGE_REPLY_LOCKED; code++) {
        if (code == RANGE_REPLY_TIMEOUT) continue;
        wire_start();
        struct sent *probe = begin_search();
        wire_get("b");
        NOTHING_SENT();
        wire_reply(probe, (struct range_reply){.code = code, .retry_after_us = 5000});
        SAME(TAKE(3)->request.keys[0], "b");
        NOTHING_SENT();
    }
}

Test(router_search, a_probe_that_timed_out_is_followed_by_another) {
    REPLY(begin_search(), TIMEOUT);
    wire_get("b");
    SENT_AFTER(0, 100 * MS);
    wire_ok(TAKE(3));
    NOTHING_SENT();
}

Test(router_search, a_lock_shows_who_leads) {
    struct sent *probe = begin_search();
    wire_get("b");
    REPLY(probe, LOCKED);
    TAKE(2);
}

Test(router_search, a_broken_stream_moves_the_search_on_at_once) {
    begin_search();
    wire.send_status[3] = STATUS_UNAVAILABLE;
    wire_down(2);
    TAKE(1);
}

Test(router_search, a_range_that_no_replica_has_within_one_round_is_forgotten) {
    wire_get("abc");
    wire_get("b");
    struct sent *first = TAKE(1), *second = TAKE(1);
    REPLY(first, NO_RANGE);
    cr_assert_eq(wire.refreshes, 1);
    cr_assert_eq(wire.lack.kind, ROUTER_LACKS_CHANGES);
    REPLY(second, NO_RANGE);
    for (int round = 0; round < 2; round++) {
        REPLY(TAKE(2), NO_RANGE);
        REPLY(TAKE(3), NO_RANGE);
        REPLY(TAKE(1), NOT_LEADER);
        cr_assert(wire_route(1));
        wire_await();
    }
    REPLY(TAKE(2), NO_RANGE);
    REPLY(TAKE(3), NO_RANGE);
    REPLY(TAKE(1), NO_RANGE);
    cr_assert(!wire_route(1));
}

Test(router_search, what_a_former_leader_says_or_omits_does_not_depose_the_new_one) {
    struct sent *old[3];
    for (int i = 0; i < 3; i++) {
        wire_get("a");
        old[i] = TAKE(1);
    }
    wire_get("b");
    TAKE(1);
    wire_pass(400 * MS);
    move_leader(1, 3);
    wire_ok(old[0]);
    REPLY(old[1], NOT_LEADER, .leader_node = 2);
    wire_ok(TAKE(3));
    REPLY(old[2], NO_RANGE);
    wire_ok(TAKE(3));
    SENT_AFTER(100 * MS, 100 * MS);
    TAKE(3);
}

Test(router_search, a_late_answer_teaches_the_leader_where_none_is_known) {
    for (int hints = 0; hints < 2; hints++) {
        wire_start();
        wire_get("a");
        wire_forget(1);
        wire_map(wire_range(1, "", "g", 5), 0);
        if (hints)
            REPLY(TAKE(1), NOT_LEADER, .leader_node = 3);
        else
            wire_ok(TAKE(1));
        cr_assert_eq(wire_route(1)->leader_node, hints ? 3 : 1);
    }
}

Test(router_search, patience_with_a_probe_doubles_four_times) {
    wire.timeout_us = 60000 * MS;
    wire.router->config.attempt_timeout_us = 9000 * MS;
    begin_search();
    for (uint32_t i = 0; i < 7; i++) {
        uint64_t us = 100 * MS << (i < 4 ? i : 4);
        SENT_AFTER(us, us + 5 * MS);
        TAKE((i + 2) % 3 + 1);
    }
}

Test(router_search, a_silent_probe_stays_while_others_ask) {
    struct sent *probe = begin_search();
    wire_get("b");
    SENT_AFTER(100 * MS, 100 * MS);
    TAKE(3);
    wire_ok(probe);
    cr_assert_eq(wire.unanswered, 1);
    SAME(TAKE(2)->request.keys[0], "b");
}

Test(router_search, silent_probes_follow_to_the_leader_if_they_may_run_twice) {
    for (int repeatable = 0; repeatable < 2; repeatable++) {
        wire_start();
        struct result *put = wire_put("a", repeatable ? "id" : "");
        REPLY(TAKE(1), NOT_LEADER);
        TAKE(2);
        wire_get("b");
        wire_await();
        wire_ok(TAKE(3));
        if (repeatable) TAKE(3);
        NOTHING_SENT();
        cr_assert(!put->done);
    }
}

Test(router_search, a_probe_that_the_leader_has_is_not_sent_again) {
    begin_search();
    wire_get("b");
    wire_await();
    REPLY(TAKE(3), NOT_LEADER, .leader_node = 2);
    wire_ok(TAKE(2));
    NOTHING_SENT();
}

Test(router_search, a_lone_silent_write_is_uncertain_or_stays) {
    struct result *put = wire_put("a", "id");
    REPLY(TAKE(1), NOT_LEADER);
    TAKE(2);
    wire_await();
    REPLY(TAKE(3), INVALID);
    ENDED(put, UNKNOWN, "");
    put = wire_put("h", "");
    REPLY(TAKE(1), NOT_LEADER);
    struct sent *probe = TAKE(2);
    wire_pass(2000 * MS);
    NOTHING_SENT();
    wire_ok(probe);
    ENDED(put, OK, "");
}

/* On a slow disk, every attempt may take longer than the router's patience. */
Test(router_search, the_late_answer_of_a_write_ends_it_and_the_search) {
    struct result *put = wire_put("a", "id");
    struct sent *first = TAKE(1);
    wire_await();
    TAKE(2);
    cr_assert(wire_route(1)->searching);
    wire_ok(first);
    ENDED(put, OK, "");
    cr_assert(!wire_route(1)->searching);
    wire_put("a", "next");
    TAKE(1);
    SENT_AFTER(1000 * MS / 2, 1000 * MS);
}

Test(router_search, the_late_answer_of_an_import_ends_it) {
    struct result *import = SUBMIT(.op = ROUTER_IMPORT, .start = S("a"), .end = S("b"));
    struct sent *first = TAKE(1);
    wire_await();
    TAKE(2);
    REPLY(first, OK, .kind = RANGE_IMPORT);
    ENDED(import, OK, "b");
}

Test(router_search, a_probe_that_has_not_left_is_not_silent) {
    wire_get("a");
    wire.unflushed = true;
    REPLY(TAKE(1), NOT_LEADER);
    wire_pass(150 * MS);
    cr_assert_eq(wire_route(1)->silent_node, 0);
    wire.unflushed = false;
    wire_step();
    TAKE(2);
    NOTHING_SENT();
}

Test(router_search, a_write_about_to_expire_is_a_probe_only_the_first_time) {
    wire.timeout_us = 4 * MS;
    struct result *put = wire_put("a", "");
    REPLY(TAKE(1), NOT_LEADER);
    wire_pass(100 * MS);
    ENDED(put, UNAVAILABLE, "nothing was changed");
    wire.timeout_us = 50;
    put = wire_put("a", "");
    wire_pass(100 * MS);
    ENDED(put, UNAVAILABLE, "nothing was changed");
    NOTHING_SENT();
    wire.timeout_us = 4 * MS;
    wire_put("a", "");
    TAKE(2);
}

/* Each such call once began the next round at once, so a search grew with the load. */
Test(router_search, a_call_that_expires_unsent_does_not_end_the_pause) {
    wire_get("a");
    REPLY(TAKE(1), NOT_LEADER);
    refuse_round();
    wire.timeout_us = 200;
    wire_get("b");
    SENT_AFTER(MS, 2 * MS + 1);
}

Test(router_search, the_choice_of_a_probe_is_bounded_work) {
    struct sent *probe = begin_search();
    wire.timeout_us = 50;
    for (uint32_t i = 0; i < ROUTER_PROBES_LOOKED_AT_MAX; i++)
        wire_put("a", "");
    REPLY(probe, NOT_LEADER);
    SENT_AFTER(MS, 3 * MS);
}

Test(router_search, a_replica_that_comes_up_is_asked_between_rounds) {
    wire_down(3);
    struct sent *probe = begin_search();
    wire_up(1);
    NOTHING_SENT();
    REPLY(probe, NOT_LEADER);
    REPLY(TAKE(1), NOT_LEADER);
    wire_up(4);
    NOTHING_SENT();
    wire_up(3);
    TAKE(3);
}

Test(router_search, a_dead_node_is_tried_again_after_a_while) {
    wire_down(1);
    wire_pass(ROUTER_NODE_RETRY_US - 1);
    wire_get("a");
    TAKE(2);
    wire_pass(1);
    wire_get("h");
    TAKE(1);
    cr_assert(!router_node(wire.router, 1)->down);
}

Test(router_search, a_silent_leader_is_named_until_it_speaks) {
    wire.timeout_us = 550 * MS;
    struct result *get = wire_get("a");
    TAKE(1);
    SENT_AFTER(500 * MS, 500 * MS);
    wire_pass(50 * MS);
    ENDED(get, UNAVAILABLE, "node 1 did not answer in time, and no other");
    TAKE(2);
    wire.timeout_us = 50 * MS;
    get = wire_get("a");
    REPLY(TAKE(3), NOT_LEADER, .leader_node = 1);
    TAKE(1);
    wire_pass(50 * MS);
    ENDED(get, UNAVAILABLE, "the leader, node 1, did not");
    wire_get("a");
    REPLY(TAKE(1), NOT_LEADER);
    cr_assert_eq(wire_route(1)->silent_node, 0);
}

Test(router_search, a_leader_that_serves_a_read_is_not_said_to_be_missing) {
    wire.timeout_us = 40 * MS;
    wire_route(1)->leader_node = 0;
    struct result *put = wire_put("a", "");
    wire_await();
    REPLY(TAKE(1), UNAVAILABLE, .text = S("away"));
    wire_get("a");
    wire_await();
    REPLY(TAKE(2), NOT_LEADER, .leader_node = 1);
    wire_ok(TAKE(1));
    wire_pass(40 * MS);
    ENDED(put, UNAVAILABLE, "node 1: away");
}

Test(router_search, silence_is_not_remembered_once_another_node_leads) {
    wire_get("a");
    TAKE(1);
    wire_route(1)->leader_node = 2;
    wire_await();
    wire_ok(TAKE(2));
    cr_assert_eq(wire_route(1)->silent_node, 0);
}

Test(router_search, silence_makes_the_next_attempt_more_patient) {
    wire_get("a");
    TAKE(1);
    wire_await();
    TAKE(2);
    SENT_AFTER(200 * MS, 200 * MS);
}

Test(router_search, a_leader_that_serves_others_is_given_more_time) {
    const enum range_reply_code codes[] = {RANGE_REPLY_OK, RANGE_REPLY_BUSY, RANGE_REPLY_INVALID};
    for (int i = 0; i < 3; i++) {
        wire_start();
        wire_get("a");
        TAKE(1);
        wire_pass(300 * MS);
        wire.timeout_us = 10 * MS;
        wire_put("b", "");
        wire_reply(TAKE(1), (struct range_reply){.code = codes[i], .kind = RANGE_WRITE});
        cr_assert_eq(wire_await(), i < 2 ? 500 * MS : 200 * MS);
        TAKE(2);
    }
}

Test(router_search, answers_of_others_do_not_vouch_for_the_leader) {
    wire_get("a");
    struct sent *old = TAKE(1);
    wire_get("b");
    REPLY(TAKE(1), NOT_LEADER, .leader_node = 3);
    TAKE(3);
    wire_pass(300 * MS);
    wire_ok(old);
    cr_assert_eq(wire_route(1)->hints_followed, 1);
    router_set_near_node(wire.router, 3);
    GET("a", .read_mode = RANGE_READ_STALE);
    wire_ok(TAKE(3));
    SENT_AFTER(200 * MS, 200 * MS);
}

/* A write that the node leaves unanswered for half of the time of an attempt. */
static struct sent *expire_at(uint64_t node_id, const char *key) {
    wire.timeout_us = 250 * MS;
    wire_put(key, "");
    struct sent *sent = TAKE(node_id);
    wire_pass(250 * MS);
    return sent;
}

Test(router_search, impatient_clients_add_up_to_a_silent_leader) {
    expire_at(1, "a");
    expire_at(1, "a");
    cr_assert_eq(wire_route(1)->silent_node, 1);
    expire_at(2, "a");
}

Test(router_search, any_answer_of_the_leader_breaks_its_silence) {
    wire_ok(expire_at(1, "a"));
    expire_at(1, "a");
    wire_put("a", "");
    TAKE(1);
    wire_get("a");
    wire_ok(TAKE(1));
    wire_pass(250 * MS);
    cr_assert_eq(wire_route(1)->leader_node, 1);
}

Test(router_search, a_late_answer_counts_once_and_only_for_its_range_and_node) {
    struct sent *first = expire_at(1, "a"), *other = expire_at(1, "h"), forged = *first;
    forged.node_id = 2;
    wire_ok(&forged);
    wire_ok(other);
    cr_assert(wire_route(1)->unheard_us > 0 && wire_route(2)->unheard_us == 0);
    wire_ok(first);
    struct sent *second = expire_at(1, "a");
    wire_ok(first);
    cr_assert(wire_route(1)->unheard_us > 0);
    move_leader(1, 3);
    struct sent *third = expire_at(3, "a");
    wire_ok(second);
    cr_assert(wire_route(1)->unheard_us > 0);
    wire_forget(1);
    wire_ok(third);
}

Test(router_search, only_a_call_that_waited_for_the_leader_accuses_it) {
    wire.timeout_us = 600 * MS;
    wire_put("a", "");
    TAKE(1);
    move_leader(1, 3);
    wire_get("a");
    REPLY(TAKE(3), TIMEOUT);
    expire_at(3, "a");
    wire_pass(300 * MS);
    wire.timeout_us = 50 * MS;
    router_set_near_node(wire.router, 3);
    GET("a", .read_mode = RANGE_READ_STALE);
    wire_pass(50 * MS);
    cr_assert_eq(wire.unanswered, 0);
    cr_assert_eq(wire_route(1)->leader_node, 3);
}

Test(router_search, a_watch_is_silent_only_at_its_deadline) {
    struct result *watch = wire_call(ROUTER_WATCH);
    cr_assert_eq(TAKE(1)->request.timeout_us, 2000 * MS);
    wire_pass(1000 * MS);
    expire_at(1, "a");
    cr_assert_eq(wire_route(1)->leader_node, 1);
    wire_get("a");
    wire_ok(TAKE(1));
    wire_pass(3750 * MS);
    NOTHING_SENT();
    ENDED(watch, TIMEOUT, "");
    wire.timeout_us = 0;
    wire_call(ROUTER_WATCH);
    cr_assert_eq(TAKE(2)->request.timeout_us, 1);
    wire_get("a");
    wire_await();
    REPLY(TAKE(3), INVALID);
    SENT_AFTER(400 * MS, 400 * MS);
}

Test(router_search, a_node_that_takes_no_frame_is_not_tried_for_other_ranges) {
    wire.send_status[1] = STATUS_UNAVAILABLE;
    wire_put("a", "");
    TAKE(2);
    wire.send_status[1] = STATUS_OK;
    wire_get("h");
    TAKE(2);
}

/* A write across ranges 1 and 2, when the leader of the first is not known. Returns the probe. */
static struct sent *begin_spanning_search(void) {
    wire_route(1)->leader_node = 0;
    wire_put("ah", "id");
    struct sent *probe = TAKE(1);
    cr_assert_eq(probe->request.kind, RANGE_DESCRIBE);
    NOTHING_SENT();
    return probe;
}

Test(router_search, write_across_ranges_begins_when_a_description_has_found_the_leader) {
    REPLY(begin_spanning_search(), NOT_LEADER);
    wire_ok(TAKE(2));
    cr_assert_eq(TAKE(2)->request.kind, RANGE_WRITE);
    cr_assert_eq(TAKE(1)->request.kind, RANGE_WRITE);
}

Test(router_search, write_across_ranges_goes_on_if_descriptions_are_denied) {
    REPLY(begin_spanning_search(), DENIED, .text = S("no"));
    cr_assert_gt(wire.sent_count, wire.taken);
    for (uint32_t i = wire.taken; i < wire.sent_count; i++)
        cr_assert_eq(wire.sent[i]->request.kind, RANGE_WRITE);
}
