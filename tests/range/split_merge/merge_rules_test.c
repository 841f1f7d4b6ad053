/* Each rule of a merge by itself: when it begins, freezes, absorbs, and is rolled back. */
#include "raft/internal.h"
#include "range/gc/internal.h"
#include "range/replica/internal.h"
#include "tests/range/harness/descriptor_equal.h"
#include "tests/range/harness/script.h"

TestSuite(range_merge_rules, .init = script_init, .fini = script_done, .timeout = 60);

enum { LEFT = 2, RIGHT = 5, RIGHT_SPAN = SPAN + 2, RIGHT_CONF = CONF + 1 }; /* on two workers */
#define PATIENCE_US (10 * ELECTION_US)
#define MERGE ((struct range_request){.kind = RANGE_MERGE, .split_key = BYTES('m')})

static struct range_replica *left, *right;

static void create(const char *left_roles, const char *right_roles) {
    struct range_descriptor descriptor = script_range(RIGHT, "m", "t", right_roles);
    descriptor.epoch = (struct range_epoch){RIGHT_CONF, RIGHT_SPAN};
    script_reset();
    left = script_create(script_range(LEFT, "c", "m", left_roles));
    right = script_create(descriptor);
}

static void led_by(uint64_t left_node, uint64_t right_node) {
    create("vvv", "vvv");
    if (left_node == 1)
        script_elect(left);
    else
        script_follow(left, left_node);
    if (right_node == 1)
        script_elect(right);
    else
        script_follow(right, right_node);
}

static uint8_t begin(void) {
    return script_commit(left, RANGE_ENTRY_MERGE_BEGIN,
                         BYTES(SPAN, CONF, RIGHT, RIGHT_SPAN, RIGHT_CONF));
}

static uint8_t freeze(uint8_t merge) {
    return script_commit(right, RANGE_ENTRY_FREEZE, BYTES(LEFT, merge, RIGHT_SPAN, RIGHT_CONF));
}

static void absorb(uint8_t merge, uint8_t frozen_at) {
    script_commit(left, RANGE_ENTRY_ABSORB, BYTES(merge, frozen_at, TERM));
}

static void merge_by_entries(void) {
    uint8_t merge = begin();
    absorb(merge, freeze(merge));
}

static bool merged(void) {
    return left->descriptor.end.data[0] == 't';
}

static bool frozen(void) {
    return right->range_state.freeze.left_id != 0;
}

static enum status propose_at(struct slice key) {
    struct buf text = {0};
    struct raft_log_id id;
    uint64_t last = script_last_index(left);
    enum status status = range_merge_propose(left, key, &text, &id);
    cr_assert_eq(script_last_index(left), last + (status == STATUS_OK));
    buf_done(&text);
    script_run();
    return status;
}

static enum status propose(void) {
    return propose_at(BYTES('m'));
}

/* ---- asking ---- */

Test(range_merge_rules, needs_voters_on_the_same_nodes) {
    const char *rows[][2] = {{"vvv", "vvvv"}, {"vvvv", "vvv"}, {"vvv", "vv-v"},
                             {"vlv", "vvv"},  {"vvv", "vlv"},  {"vvl", "vvl"}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        create(rows[i][0], rows[i][1]);
        script_elect(left);
        script_elect(right);
        cr_assert_eq(propose(), STATUS_INVALID, "row %zu", i);
    }
}

Test(range_merge_rules, needs_a_neighbour_here_and_an_informed_node) {
    left = script_leader(LEFT, "x", "");
    cr_assert_eq(propose_at(SLICE_EMPTY), STATUS_INVALID);
    led_by(1, 1);
    cr_assert_eq(propose_at(BYTES('c')), STATUS_INVALID);
    solo.store->is_informed = false;
    cr_assert_eq(propose(), STATUS_UNAVAILABLE);
    range_store_set_informed(solo.store);
    script_stall(1, true);
    cr_assert_eq(propose(), STATUS_BUSY);
    script_stall(1, false);
    range_remove_begin(right);
    cr_assert_eq(propose(), STATUS_BUSY);
    cr_assert_eq(propose(), STATUS_UNAVAILABLE, "it is gone by now");
}

Test(range_merge_rules, does_not_begin_with_a_neighbour_that_is_being_born_or_frozen) {
    uint64_t holder;
    left = script_leader(LEFT, "c", "m");
    cr_assert(range_spans_take(solo.store->spans, RIGHT, BYTES('m'), BYTES('t'), &holder));
    cr_assert_eq(range_merge_propose(left, BYTES('m'), &(struct buf){0}, NULL), STATUS_BUSY);
    led_by(1, 1);
    freeze(1);
    cr_assert_eq(propose(), STATUS_BUSY);
    create("vvv", "vvv");
    script_elect(left);
    right->descriptor.joint = true; /* as when two learners go in one step */
    struct buf text = {0};
    cr_assert_eq(range_merge_propose(left, BYTES('m'), &text, NULL), STATUS_INVALID);
    buf_done(&text);
}

Test(range_merge_rules, a_request_behind_the_beginning_is_not_taken_for_the_merge) {
    led_by(1, 1);
    solo.silent[2] = solo.silent[3] = true;
    uint8_t merge = begin();
    const struct range_reply *reply =
        script_ask(left, (struct range_request){.kind = RANGE_SPLIT, .split_key = BYTES('e')});
    script_hear(2, LEFT,
                (struct raft_message){
                    .kind = RAFT_MSG_APPEND_RESPONSE, .term = TERM, .log.index = merge + 1u});
    cr_assert_eq(reply->code, RANGE_REPLY_BUSY);
}

Test(range_merge_rules, waits_while_either_range_is_in_another_merge) {
    led_by(1, 1);
    uint8_t other =
        script_commit(right, RANGE_ENTRY_MERGE_BEGIN, BYTES(RIGHT_SPAN, RIGHT_CONF, 9, 1, 1));
    cr_assert_eq(propose(), STATUS_BUSY);
    script_commit(right, RANGE_ENTRY_MERGE_END, BYTES(other));
    cr_assert_eq(propose(), STATUS_BUSY, "range 9 may be frozen yet");
    begin();
    script_pass(3 * TICK_US);
    cr_assert_not(frozen());

    led_by(1, 1);
    cr_assert_eq(propose(), STATUS_OK);
    cr_assert_eq(propose(), STATUS_BUSY);

    led_by(1, 1);
    solo.silent[2] = solo.silent[3] = true;
    cr_assert_eq(propose(), STATUS_OK);
    cr_assert_eq(propose(), STATUS_BUSY, "the first one is in the log");
}

Test(range_merge_rules, does_not_begin_with_a_replica_that_is_away_or_probed) {
    for (int row = 0; row < 4; row++) {
        led_by(1, 1);
        struct range_replica *replica = row & 1 ? left : right;
        script_quieten(replica);
        if (row & 2)
            script_progress(replica, 3)->recently_active = false;
        else
            raft_progress_become_probe(script_progress(replica, 3));
        cr_assert_eq(propose(), STATUS_UNAVAILABLE);
        cr_assert_not(raft_quiet(replica->raft), "it would never hear better");
    }
}

Test(range_merge_rules, does_not_begin_with_a_replica_that_lags) {
    for (uint32_t more = 0; more < 2; more++) {
        led_by(1, 1);
        solo.silent[3] = true;
        for (uint32_t i = 0; i < RANGE_PROMOTE_LAG_MAX + more; i++)
            script_put(right, "n");
        cr_assert_eq(propose(), more ? STATUS_UNAVAILABLE : STATUS_OK);
    }
}

Test(range_merge_rules, the_left_leadership_goes_to_the_right_one_first) {
    led_by(1, 3);
    cr_assert_eq(propose(), STATUS_BUSY);
    cr_assert_eq(script_sent(3, RAFT_MSG_TIMEOUT_NOW)->range_id, LEFT);
}

Test(range_merge_rules, who_asked_hears_how_it_ended) {
    const enum range_reply_code codes[] = {RANGE_REPLY_OK, RANGE_REPLY_UNAVAILABLE,
                                           RANGE_REPLY_UNKNOWN, RANGE_REPLY_UNKNOWN};
    for (size_t i = 0; i < COUNT(codes); i++) {
        led_by(1, 1);
        const struct range_reply *reply = script_ask(left, MERGE);
        cr_assert_eq(reply->code, UNANSWERED);
        if (i == 0) script_pass(2 * TICK_US);
        if (i == 1)
            script_commit(left, RANGE_ENTRY_MERGE_END, BYTES((uint8_t)left->range_state.merge.id));
        if (i == 2) script_follow(left, 2);
        if (i == 3) script_remove(left);
        cr_assert_eq(reply->code, codes[i]);
    }
}

/* ---- entries ---- */

Test(range_merge_rules, a_beginning_counts_for_its_epoch_and_a_free_range_alone) {
    led_by(2, 2);
    script_commit(left, RANGE_ENTRY_MERGE_BEGIN, BYTES(SPAN - 1, CONF, RIGHT, 1, 1));
    script_commit(left, RANGE_ENTRY_MERGE_BEGIN, BYTES(SPAN, CONF - 1, RIGHT, 1, 1));
    cr_assert_not(range_merge_binds(left));
    uint8_t merge = begin();
    begin();
    script_commit(left, RANGE_ENTRY_MERGE_END, BYTES(merge + 1));
    cr_assert(left->range_state.merge.id == merge && !left->range_state.merge.over);
}

Test(range_merge_rules, a_freeze_counts_for_its_epoch_and_a_free_range_alone) {
    led_by(2, 2);
    script_commit(right, RANGE_ENTRY_FREEZE, BYTES(LEFT, 1, RIGHT_SPAN - 1, RIGHT_CONF));
    script_commit(right, RANGE_ENTRY_FREEZE, BYTES(LEFT, 1, RIGHT_SPAN, RIGHT_CONF - 1));
    script_commit(right, RANGE_ENTRY_MERGE_BEGIN, BYTES(RIGHT_SPAN, RIGHT_CONF, 9, 1, 1));
    freeze(1);
    cr_assert_not(frozen());
    create("vvv", "vvio");
    script_follow(right, 2);
    freeze(1);
    cr_assert_not(frozen());
}

Test(range_merge_rules, a_thaw_ends_its_own_freeze_alone) {
    led_by(2, 1);
    freeze(20);
    struct raft_log_id id;
    cr_assert_eq(range_admin_propose(right, RANGE_ENTRY_MERGE_END, BYTES(1), false, &id),
                 STATUS_BUSY);
    script_commit(right, RANGE_ENTRY_THAW, BYTES(LEFT + 1, 20, RIGHT_SPAN + 1, RIGHT_CONF));
    script_commit(right, RANGE_ENTRY_THAW, BYTES(LEFT, 19, RIGHT_SPAN + 1, RIGHT_CONF));
    cr_assert(frozen());
    for (int repeated = 0; repeated < 2; repeated++) {
        script_commit(right, RANGE_ENTRY_THAW, BYTES(LEFT, 20, RIGHT_SPAN, RIGHT_CONF));
        cr_assert_not(frozen());
        cr_assert_eq(right->descriptor.epoch.span_version, RIGHT_SPAN + 1);
    }
}

Test(range_merge_rules, followers_hear_of_every_step_at_once) {
    led_by(1, 1);
    uint8_t merge = begin();
    cr_assert_eq(script_commit_sent(left), merge);
    uint8_t index = freeze(merge);
    cr_assert_eq(script_commit_sent(right), index);
    index = script_commit(left, RANGE_ENTRY_MERGE_END, BYTES(merge));
    cr_assert_eq(script_commit_sent(left), index);
    index = script_commit(right, RANGE_ENTRY_THAW, BYTES(LEFT, merge, RIGHT_SPAN, RIGHT_CONF));
    cr_assert_eq(script_commit_sent(right), index);
    led_by(1, 1);
    merge_by_entries();
    cr_assert_eq(script_commit_sent(left), script_last_index(left));
}

Test(range_merge_rules, who_waits_at_either_range_has_to_ask_again) {
    led_by(1, 1);
    struct script_waiters waiters = script_wait(right, "n");
    freeze(1);
    cr_assert(script_all_heard(waiters, RANGE_REPLY_STALE_EPOCH));
    led_by(1, 1);
    waiters = script_wait(left, "d");
    merge_by_entries();
    cr_assert_eq(waiters.write->code, RANGE_REPLY_STALE_EPOCH);
    cr_assert_eq(waiters.locked->code, RANGE_REPLY_STALE_EPOCH);
}

/* ---- what is next ---- */

Test(range_merge_rules, absorbs_only_when_every_replica_has_the_freeze) {
    led_by(1, 1);
    begin();
    solo.silent[3] = true;
    script_pass(5 * TICK_US);
    cr_assert(frozen() && !merged());
    solo.silent[3] = false;
    script_pass(ELECTION_US);
    cr_assert(merged());

    led_by(1, 1);
    freeze(begin());
    script_progress(right, 3)->log_lost = true;
    script_pass(2 * TICK_US);
    cr_assert_not(merged());
}

Test(range_merge_rules, is_rolled_back_when_its_time_is_over_and_not_before) {
    led_by(1, 2);
    freeze(begin());
    script_jump(PATIENCE_US - TICK_US);
    cr_assert(!merged() && !left->range_state.merge.over, "the right leader may still read");
    solo.silent[2] = solo.silent[3] = true;
    script_pass(4 * TICK_US);
    cr_assert_eq(script_last_index(left), left->range_state.merge.id + 1, "one end is proposed");
    solo.silent[2] = solo.silent[3] = false;
    script_pass(ELECTION_US);
    cr_assert(left->range_state.merge.over && range_merge_binds(left));
    script_elect(right);
    script_pass(2 * TICK_US);
    cr_assert(!frozen() && !range_merge_binds(left));
}

Test(range_merge_rules, each_step_is_proposed_once) {
    for (uint64_t steps = 0; steps < 2; steps++) {
        led_by(1, 1);
        begin();
        script_pass(steps * TICK_US);
        uint64_t entries = script_last_index(left) + script_last_index(right);
        solo.silent[2] = solo.silent[3] = true;
        script_pass(4 * TICK_US);
        cr_assert_eq(script_last_index(left) + script_last_index(right), entries + 1);
    }
}

Test(range_merge_rules, ends_at_once_when_the_right_range_has_changed) {
    for (int row = 0; row < 4; row++) {
        led_by(1, 1);
        uint8_t merge = script_commit(
            left, RANGE_ENTRY_MERGE_BEGIN,
            BYTES(SPAN, CONF, RIGHT, RIGHT_SPAN - (row == 0), RIGHT_CONF - (row == 1)));
        if (row == 2) freeze(merge - 1);
        if (row == 3)
            script_commit(right, RANGE_ENTRY_FREEZE, BYTES(9, merge, RIGHT_SPAN, RIGHT_CONF));
        uint64_t last = script_last_index(right);
        script_pass(3 * TICK_US);
        cr_assert(!merged() && !range_merge_binds(left), "row %d", row);
        cr_assert_eq(script_last_index(right), last);
    }
}

Test(range_merge_rules, waits_for_a_right_replica_that_is_behind_or_missing) {
    for (int row = 0; row < 3; row++) {
        led_by(1, 1);
        uint64_t last = script_last_index(right);
        script_commit(left, RANGE_ENTRY_MERGE_BEGIN,
                      BYTES(SPAN, CONF, RIGHT + (row == 2), RIGHT_SPAN + (row == 0),
                            RIGHT_CONF + (row == 1)));
        script_pass(2 * TICK_US);
        cr_assert_not(left->range_state.merge.over);
        script_jump(PATIENCE_US);
        script_pass(2 * TICK_US);
        cr_assert(left->range_state.merge.over && range_merge_binds(left));
        cr_assert_eq(script_last_index(right), last);
    }
}

Test(range_merge_rules, a_rollback_outdates_a_freeze_that_is_on_its_way) {
    led_by(2, 1);
    uint8_t merge = begin();
    script_commit(left, RANGE_ENTRY_MERGE_END, BYTES(merge));
    script_pass(2 * TICK_US);
    freeze(merge);
    cr_assert(!frozen() && !range_merge_binds(left));
}

Test(range_merge_rules, the_frozen_range_is_handed_to_the_left_leader) {
    led_by(2, 1);
    begin();
    script_stall(1, true);
    script_pass(TICK_US);
    script_stall(1, false);
    script_pass(TICK_US);
    cr_assert(frozen() && !script_sent(2, RAFT_MSG_TIMEOUT_NOW));
    script_pass(TICK_US);
    cr_assert_eq(script_sent(2, RAFT_MSG_TIMEOUT_NOW)->range_id, RIGHT);
    script_follow(left, 3);
    script_pass(TICK_US);
    cr_assert_null(script_sent(3, RAFT_MSG_TIMEOUT_NOW), "the first transfer has its time");
    script_jump(ELECTION_US);
    cr_assert_not_null(script_sent(3, RAFT_MSG_TIMEOUT_NOW));
}

Test(range_merge_rules, goes_on_after_a_restart) {
    led_by(1, 1);
    freeze(begin());
    script_restart();
    left = script_elect(script_find(LEFT));
    right = script_elect(script_find(RIGHT));
    script_pass(TICK_US);
    cr_assert(merged());
}

Test(range_merge_rules, a_later_change_or_split_shows_that_a_rollback_is_over) {
    for (int splits = 0; splits < 2; splits++) {
        led_by(2, 2);
        script_commit(left, RANGE_ENTRY_MERGE_END, BYTES(begin()));
        if (splits)
            script_commit(left, RANGE_ENTRY_SPLIT, BYTES(SPAN, CONF, 9, REPLICA(2), 'e'));
        else
            script_change(left, (struct range_replica_change){RANGE_ADD_LEARNER, 4}, CONF);
        cr_assert_not(range_merge_binds(left));
        script_restart();
        cr_assert_not(range_merge_binds(script_find(LEFT)));
    }
}

/* ---- absorbing ---- */

Test(range_merge_rules, nothing_is_absorbed_for_another_merge_or_after_the_rollback) {
    led_by(2, 2);
    uint8_t merge = begin(), frozen_at = freeze(merge);
    absorb(merge - 1, frozen_at);
    script_commit(left, RANGE_ENTRY_MERGE_END, BYTES(merge));
    absorb(merge, frozen_at);
    cr_assert(!merged() && right->raft);
    cr_assert_eq(left->applied.applied.index, script_last_index(left));
}

Test(range_merge_rules, the_right_replica_learns_from_the_left_that_its_freeze_is_committed) {
    led_by(2, 2);
    uint8_t merge = begin();
    uint8_t at =
        script_append(right, RANGE_ENTRY_FREEZE, BYTES(LEFT, merge, RIGHT_SPAN, RIGHT_CONF));
    absorb(merge, at);
    script_run();
    cr_assert(merged());
    cr_assert_eq(left->descriptor.epoch.span_version, RIGHT_SPAN + 2);
}

Test(range_merge_rules, the_entry_and_its_client_wait_for_a_busy_neighbour) {
    led_by(1, 1);
    const struct range_reply *reply = script_ask(left, MERGE);
    uint8_t merge = (uint8_t)left->range_state.merge.id, frozen_at = freeze(merge);
    script_stall(1, true);
    absorb(merge, frozen_at);
    script_stall(1, false);
    right->apply.held = true;
    script_run();
    cr_assert(!merged() && reply->code == UNANSWERED);
    right->apply.held = false;
    script_run();
    cr_assert(merged() && range_descriptor_equal(reply->descriptor, &left->descriptor));
}

static void absorb_the_missing(void) {
    absorb((uint8_t)left->range_state.merge.id, 11);
}

Test(range_merge_rules, a_node_without_the_right_replica_stops) {
    led_by(2, 2);
    script_commit(left, RANGE_ENTRY_MERGE_BEGIN, BYTES(SPAN, CONF, 9, 1, 1));
    cr_assert(solo_dies(absorb_the_missing, ""));
    led_by(2, 2);
    begin();
    script_remove(right);
    script_pass(TICK_US);
    cr_assert(solo_dies(absorb_the_missing, ""));
}

static void set_history(struct range_replica *replica, uint8_t safe_point, uint8_t swept) {
    script_commit(replica, RANGE_ENTRY_SAFE_POINT,
                  BYTES(safe_point, 0, 0, 0, 0, 0, 0, 0, swept, 0, 0, 0, 0, 0, 0, 0, 0, 0));
}

Test(range_merge_rules, the_whole_keeps_the_stricter_of_both_histories) {
    for (int mirrored = 0; mirrored < 2; mirrored++) {
        led_by(1, 1);
        script_put(left, "d");
        script_put(right, "n");
        uint64_t last_ts =
            script_put(mirrored ? left : right, mirrored ? "d" : "n")->outcome.commit_ts;
        set_history(mirrored ? left : right, 90, 10);
        set_history(mirrored ? right : left, 50, 40);
        left->last_deletion_ts = 0;
        merge_by_entries();
        cr_assert(left->range_state.safe_point == 90 && left->range_state.swept == 10);
        cr_assert_eq(left->applied.last_commit_ts, last_ts);
        cr_assert_eq(left->last_deletion_ts, last_ts, "the right one's are unknown");
        cr_assert_eq(left->effects->newest, 0, "a watch would miss the right one's writes");
    }
}

Test(range_merge_rules, the_tombstone_tells_peers_and_clients_who_has_its_keys) {
    led_by(2, 2);
    uint8_t merge = begin(), frozen_at = freeze(merge);
    cr_assert_not(range_absorb_is_tombstone(right));
    absorb(merge, frozen_at);
    script_restart();
    script_hear(3, RIGHT, (struct raft_message){.kind = RAFT_MSG_APPEND_RESPONSE, .term = TERM});
    cr_assert_null(script_sent(3, 0));
    const enum raft_message_kind kinds[] = {RAFT_MSG_PRE_VOTE, RAFT_MSG_HEARTBEAT};
    for (size_t i = 0; i < COUNT(kinds); i++) {
        script_forget();
        script_hear(3, RIGHT, (struct raft_message){.kind = kinds[i], .term = TERM});
        const struct solo_sent *sent = script_sent(3, 0);
        cr_assert(sent->range_id == RIGHT && sent->notice.replica_id == REPLICA(3));
        cr_assert(sent->notice.descriptor.range_id == LEFT &&
                  sent->notice.committed.index == frozen_at);
        cr_assert_eq(sent->notice.descriptor.epoch.span_version, RIGHT_SPAN + 2);
    }
    cr_assert_eq(script_put(script_find(RIGHT), "n")->descriptor->range_id, LEFT);
    script_stall(0, true);
    cr_assert_eq(script_put(script_find(RIGHT), "n")->code, RANGE_REPLY_NO_RANGE);
}

static bool goes_when_told(const char *start, uint64_t span_version) {
    struct range_removed_notice notice = {.descriptor = script_range(LEFT, start, "t", "vvv")};
    notice.descriptor.epoch.span_version = span_version;
    script_notify(RIGHT, notice);
    return right->life == RANGE_TOMBSTONE;
}

Test(range_merge_rules, an_absorbed_replica_goes_unless_its_neighbour_here_needs_it) {
    led_by(2, 2);
    cr_assert_not(goes_when_told("c", RIGHT_SPAN + 2));
    script_stall(0, true);
    cr_assert_not(goes_when_told("c", RIGHT_SPAN + 2));
    script_stall(0, false);
    script_commit(left, RANGE_ENTRY_RAISE_EPOCH, BYTES(RIGHT_SPAN + 2, 0, 0, 0, 0, 0, 0, 0));
    cr_assert(goes_when_told("c", RIGHT_SPAN + 2), "the neighbour is past that merge");

    led_by(2, 2);
    script_remove(left);
    cr_assert_not(goes_when_told("c", RIGHT_SPAN), "that is no later span");
    cr_assert_not(goes_when_told("n", RIGHT_SPAN + 1), "that is its own right half");
    cr_assert(goes_when_told("c", RIGHT_SPAN + 1));
}

Test(range_merge_rules, a_check_holds_the_safe_point_of_keys_that_were_absorbed) {
    struct raft_log_id id;
    led_by(2, 2);
    solo.background_held = true;
    script_commit(right, RANGE_ENTRY_CHECKSUM, BYTES(1, 0, 0, 0, 0, 0, 0, 0));
    merge_by_entries();
    cr_assert(merged());
    script_elect(left);
    cr_assert_eq(range_safe_point_propose(left, &(struct range_safe_point){.safe_point = 50}, &id),
                 STATUS_OK);
    script_pass(2 * SECOND_US);
    cr_assert_eq(left->forgetting->engine_safe_point, 0);
    solo.background_held = false;
    script_pass(2 * TICK_US);
    cr_assert_eq(left->forgetting->engine_safe_point, 50);
}
