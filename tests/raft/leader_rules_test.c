/* Each rule of a leader by itself: what a term leaves behind, reads, feeding followers. */
#include "tests/raft/subject.h"

SUBJECT_SUITE(raft_leader_rules);

static struct raft_progress *follower(uint64_t id) {
    return raft_progress_of(subject, id);
}

static void propose(const char *text) {
    subject_forget_sent();
    cr_assert_eq(subject_propose(text), STATUS_OK);
}

static void ask_to_read(uint64_t context) {
    cr_assert_eq(raft_read_index(subject, context), STATUS_OK);
}

static void lead_again(void) {
    HEAR(VOTE_RESPONSE, .term = subject->term + 1, .reject = true);
    subject_elect();
}

static void lead_with_leases(const char *conf) {
    subject_config.check_quorum = true;
    subject_lead(conf);
    raft_set_now(subject, 100);
}

/* ---- terms ---- */

Test(raft_leader_rules, a_late_winner_has_a_whole_time_out_to_hear_a_quorum) {
    subject_config.check_quorum = true;
    subject_start("123");
    subject_tick(19);
    HEAR(VOTE_RESPONSE, .from = 2);
    subject_tick(9);
    cr_assert_eq(subject->role, RAFT_LEADER);
    subject_tick(1);
    cr_assert_eq(subject->role, RAFT_FOLLOWER);
}

Test(raft_leader_rules, a_new_leader_assumes_nothing_of_other_logs) {
    subject_start("123");
    subject_elect();
    subject_tick(30); /* without check-quorum nobody has to answer */
    cr_assert(subject->role == RAFT_LEADER && SENT(HEARTBEAT, 2)->commit == 0);
    HEAR(APPEND_RESPONSE, .log.index = 10, .reject = true, .reject_hint = 50);
    cr_assert_not_null(SENT(SNAPSHOT, 2), "no hint moves a probe forward");
}

Test(raft_leader_rules, a_slow_own_disk_costs_no_leadership) {
    subject_config.check_quorum = true;
    subject_start("123");
    subject_tick(10);
    subject_node->disk_held = true;
    HEAR(VOTE_RESPONSE, .from = 2);
    subject_ack(2, 11);
    subject_tick(10);
    cr_assert(subject->role == RAFT_LEADER && subject->log.committed == 10);
}

Test(raft_leader_rules, who_leads_from_birth_says_so_at_once) {
    subject_start("123");
    subject->term = 2;
    subject->vote = 1;
    raft_lead_from_birth(subject);
    cr_assert(SENT(APPEND, 2)->term == 2 && SENT(APPEND, 3)->entry_count == 1);
}

Test(raft_leader_rules, a_new_term_has_new_budgets_and_leases) {
    subject_config.uncommitted_bytes_max = subject_config.inflight_bytes_max = 4;
    lead_with_leases("123");
    propose("1234");
    cr_assert(follower(2)->paused);
    cr_assert_eq(raft_transfer_leader(subject, 2), STATUS_OK);
    lead_again();
    cr_assert_eq(follower(2)->inflights.bytes, 0);
    propose("123");
    HEAR(APPEND_RESPONSE, .log.index = 14, .sent_us = 100, .promised_us = 10000);
    cr_assert(raft_lease_valid(subject));
    cr_assert_eq(subject->uncommitted_bytes, 0);
    propose("12");
    propose("34");
    subject_ack(2, 15);
    cr_assert_eq(subject_propose("567"), STATUS_DROPPED);
    propose("56");
}

Test(raft_leader_rules, who_is_deposed_within_a_turn_sends_nothing_as_leader) {
    struct raft_log_id id = {0};
    subject_config.coalesce_appends = true;
    subject_lead("123");
    cr_assert(raft_propose(subject, NULL, &id) == STATUS_OK && id.term == 2 && id.index == 12);
    ask_to_read(7);
    raft_become_follower(subject, 3, 2);
    raft_tell_commit(subject);
    cr_assert(!SENT(APPEND, 3) && !SENT(HEARTBEAT, 3));
    cr_assert_eq(raft_propose(subject, NULL, NULL), STATUS_DROPPED);
}

Test(raft_leader_rules, its_own_acknowledgement_is_not_taken_for_an_answer_to_another) {
    const struct raft_message stale = {RAFT_MSG_APPEND, .from = 3, .to = 1, .term = 1};
    lead_with_leases("123");
    cr_assert_eq(raft_step(subject, &stale), STATUS_OK);
    cr_assert_eq(subject_propose("a"), STATUS_OK);
    cr_assert(SENT(APPEND_RESPONSE, 3)->log.index == 0 && follower(1)->match == 12);
}

/* ---- reads and leases ---- */

Test(raft_leader_rules, reads_of_an_earlier_term_are_never_answered) {
    subject_lead("123");
    ask_to_read(1);
    lead_again();
    ask_to_read(2); /* waits for the first commit */
    lead_again();
    ask_to_read(3);
    subject_ack(2, 13);
    HEAR(HEARTBEAT_RESPONSE, .context = SENT(HEARTBEAT, 2)->context);
    cr_assert_eq(subject_node->read_count, 1);
    cr_assert(subject_node->reads[0].context == 3 && subject_node->reads[0].index == 13);
}

Test(raft_leader_rules, reads_that_always_overlap_are_answered_in_order_in_bounded_room) {
    subject_lead("123");
    for (uint64_t read = 1; read <= 50; read++) {
        ask_to_read(read);
        if (read > 3) HEAR(HEARTBEAT_RESPONSE, .context = read - 3);
    }
    cr_assert(subject_node->read_count == 47 && subject->reads.cap <= 16);
    HEAR(HEARTBEAT_RESPONSE, .context = 50);
    raft_shrink(subject);
    cr_assert_eq(subject->reads.cap, 0);
    cr_assert_eq(raft_reads_position(subject), 0);
    ask_to_read(51);
    HEAR(HEARTBEAT_RESPONSE, .from = 2, .context = 99);
    HEAR(HEARTBEAT_RESPONSE, .from = 3, .context = 99);
    cr_assert_eq(subject_node->read_count, 51);
    for (uint64_t at = 0; at < 51; at++)
        cr_assert_eq(subject_node->reads[at].context, at + 1);
}

Test(raft_leader_rules, a_late_answer_takes_nothing_back) {
    lead_with_leases("12345");
    ask_to_read(1);
    ask_to_read(2);
    HEAR(HEARTBEAT_RESPONSE, .context = 2, .sent_us = 100, .promised_us = 10000);
    HEAR(HEARTBEAT_RESPONSE, .context = 1);
    HEAR(HEARTBEAT_RESPONSE, .from = 3, .context = 2, .sent_us = 100, .promised_us = 10000);
    cr_assert(subject_node->read_count == 2 && raft_lease_valid(subject));
    ask_to_read(3);
    cr_assert(SENT(HEARTBEAT, 2) && subject_node->read_count == 2, "it is set to ask a quorum");
}

Test(raft_leader_rules, an_answer_about_what_was_never_sent_counts_for_nothing) {
    lead_with_leases("123");
    propose("a");
    subject_ack(2, 12);
    HEAR(APPEND_RESPONSE, .log.index = 13, .sent_us = 101, .promised_us = 10000);
    HEAR(APPEND_RESPONSE, .log.index = 12, .sent_us = 101, .reject = true);
    cr_assert(!raft_lease_valid(subject) && follower(2)->match == 12 && !follower(2)->log_lost);
}

Test(raft_leader_rules, a_sole_voter_has_a_lease_only_as_a_leader_with_a_clock) {
    for (unsigned lacks = 0; lacks < 4; lacks++) {
        subject_config.check_quorum = lacks != 1;
        subject_start("1");
        if (lacks != 2) subject_elect();
        if (lacks != 3) raft_set_now(subject, 1);
        cr_assert_eq(raft_lease_valid(subject), lacks == 0);
    }
}

Test(raft_leader_rules, a_follower_that_lost_its_log_has_no_voice) {
    for (int transfers = 0; transfers < 2; transfers++) {
        lead_with_leases("12345");
        propose("a");
        subject_ack(2, 12);
        raft_set_now(subject, 200);
        ask_to_read(1);
        if (transfers) cr_assert_eq(raft_transfer_leader(subject, 2), STATUS_OK);
        HEAR(HEARTBEAT_RESPONSE, .context = 1, .sent_us = 200, .promised_us = 10000);
        HEAR(APPEND_RESPONSE, .log.index = 12, .sent_us = 200, .reject = true);
        for (uint64_t id = 2; id <= 3; id++)
            HEAR(HEARTBEAT_RESPONSE, .from = id, .context = 1, .sent_us = 200,
                 .promised_us = 10000);
        cr_assert(subject_node->read_count == 0 && !raft_lease_valid(subject));
        HEAR(TRANSFER_LEADER, .from = 2);
        propose("b");
        cr_assert(!SENT(APPEND, 2) && SENT(APPEND, 3));
    }
}

Test(raft_leader_rules, a_lost_append_is_no_lost_log) {
    lead_with_leases("123");
    HEAR(APPEND_RESPONSE, .log.index = 11, .sent_us = 100,
         .reject = true); /* matched without time */
    cr_assert(!SENT(APPEND, 2) && follower(2)->state == RAFT_PROGRESS_REPLICATE);
    propose("a");
    subject_ack(2, 12);
    propose("b");
    raft_set_now(subject, 200);
    HEAR(APPEND_RESPONSE, .log.index = 12, .sent_us = 200);
    HEAR(APPEND_RESPONSE, .log.index = 13, .sent_us = 200, .reject = true, .reject_hint = 12);
    cr_assert(!follower(2)->log_lost && SENT(APPEND, 2)->log.index == 12);
}

/* ---- feeding ---- */

Test(raft_leader_rules, no_heartbeat_commits_what_its_receiver_may_not_have) {
    subject_lead("123");
    propose("a");
    subject_ack(3, 12);
    subject_tick(1);
    cr_assert(SENT(HEARTBEAT, 2)->commit == 11 && SENT(HEARTBEAT, 3)->commit == 12);
    cr_assert_eq(raft_min_match(subject), 11);
    subject_ack(2, 12);
    cr_assert_eq(SENT(APPEND, 2)->commit, 12);
    propose("b");
    subject_ack(3, 13);
    subject_ack(2, 13);
    cr_assert_null(SENT(APPEND, 2), "it was told already");
    subject_node->disk_held = true;
    propose("c");
    subject_ack(2, 14);
    subject_tick(1);
    cr_assert_eq(SENT(HEARTBEAT, 2)->commit, 13);
}

Test(raft_leader_rules, lazy_commits_are_told_on_demand_and_for_changes) {
    const struct raft_conf_change change = subject_change("l4");
    subject_config.lazy_commits = true;
    subject_lead("123");
    propose("a");
    for (uint64_t id = 2; id <= 3; id++) {
        subject_ack(id, 12);
        cr_assert_null(SENT(APPEND, id));
    }
    raft_tell_commit(subject);
    cr_assert_eq(SENT(APPEND, 3)->commit, 12);
    cr_assert_eq(raft_propose_conf_change(subject, &change, NULL), STATUS_OK);
    subject_ack(2, 13);
    cr_assert_eq(SENT(APPEND, 3)->commit, 13);
}

Test(raft_leader_rules, only_a_follower_that_is_fed_and_answers_is_spared_its_heartbeat) {
    enum { NOTHING, NOT_CONFIGURED, PROBED, PAUSED, NOT_SENT_TO, NOT_HEARD, REASONS };
    subject_config.heartbeat_ticks = 3;
    subject_config.lazy_commits = true;
    for (int reason = NOTHING; reason < REASONS; reason++) {
        subject_config.spare_heartbeats = reason != NOT_CONFIGURED;
        subject_lead("12");
        subject_tick(2);
        if (reason != NOT_SENT_TO) propose("a");
        if (reason != NOT_HEARD) subject_ack(2, subject->log.last.index);
        if (reason == PROBED) raft_report_unreachable(subject, 2);
        follower(2)->paused = reason == PAUSED;
        subject_tick(1);
        cr_assert_eq(SENT(HEARTBEAT, 2) != NULL, reason != NOTHING, "reason %d", reason);
        subject_forget_sent();
        subject_tick(2);
        cr_assert_eq(SENT(HEARTBEAT, 2) != NULL, reason == NOTHING, "reason %d", reason);
    }
}

Test(raft_leader_rules, an_append_keeps_to_the_least_of_its_bounds) {
    const struct {
        size_t append_bytes, catch_up_bytes;
        uint32_t entries;
    } cases[] = {{0, 4, 2}, {6, 4, 2}, {4, 6, 2}, {1, 0, 1}, {0, 0, RAFT_APPEND_ENTRIES_MAX}};
    for (size_t i = 0; i < COUNT(cases); i++) {
        subject_config.append_bytes_max = cases[i].append_bytes;
        subject_config.catch_up_bytes = cases[i].catch_up_bytes;
        subject_lead("1//2");
        for (uint32_t n = 0; n < cases[i].entries + 2; n++)
            propose("ab");
        raft_report_unreachable(subject, 2);
        HEAR(HEARTBEAT_RESPONSE, .from = 2);
        cr_assert_eq(SENT(APPEND, 2)->entry_count, cases[i].entries, "case %zu", i);
    }
}

Test(raft_leader_rules, a_snapshot_goes_to_who_answers_and_is_waited_for) {
    subject_lead("1//2");
    propose("a");
    propose("b");
    raft_report_snapshot(subject, 2, true);
    cr_assert_eq(follower(2)->state, RAFT_PROGRESS_REPLICATE, "none is under way");
    disk_compact(&subject_node->disk, 13);
    raft_report_unreachable(subject, 2);
    follower(2)->recently_active = false;
    propose("c");
    cr_assert_null(SENT(SNAPSHOT, 2));
    HEAR(HEARTBEAT_RESPONSE, .from = 2);
    cr_assert_not_null(SENT(SNAPSHOT, 2));
    raft_report_unreachable(subject, 2);
    subject_ack(2, 12);
    cr_assert(!SENT(SNAPSHOT, 2) && follower(2)->state == RAFT_PROGRESS_SNAPSHOT);
    subject_ack(2, 13);
    cr_assert(SENT(APPEND, 2)->log.index == 13 && SENT(APPEND, 2)->entry_count == 1);
}

Test(raft_leader_rules, a_transfer_waits_for_the_last_entry_and_can_be_called_off) {
    subject_lead("123");
    propose("a");
    propose("b");
    cr_assert_eq(raft_transfer_leader(subject, 2), STATUS_OK);
    subject_ack(2, 12);
    cr_assert_null(SENT(TIMEOUT_NOW, 2));
    subject_ack(2, 13);
    cr_assert_not_null(SENT(TIMEOUT_NOW, 2));
    cr_assert_eq(raft_transfer_leader(subject, 1), STATUS_OK);
    cr_assert(raft_forget_leader(subject) == STATUS_OK && raft_leader(subject) == 1);
    propose("c");
}

/* ---- going quiet ---- */

static bool is_3(void *ctx, uint64_t id) {
    return id == 3;
}

Test(raft_leader_rules, quiet_lasts_until_somebody_needs_the_leader) {
    const struct raft_message wakers[] = {{RAFT_MSG_HEARTBEAT_RESPONSE, .from = 3},
                                          {RAFT_MSG_HEARTBEAT_RESPONSE, .reject = true},
                                          {RAFT_MSG_VOTE_RESPONSE, .term = 3, .reject = true}};
    subject_config.quiesce_ticks = 2;
    subject_config.away = is_3;
    for (size_t i = 0; i < COUNT(wakers); i++) {
        subject_lead("123");
        propose("a");
        subject_ack(2, 12);
        raft_report_unreachable(subject, 2);
        subject_tick(2);
        cr_assert_not(subject->quiet, "a follower is being probed");
        subject_ack(2, 12);
        subject_tick(1);
        cr_assert(SENT(HEARTBEAT, 3)->quiesce && SENT(HEARTBEAT, 3)->commit == 11);
        cr_assert(follower(2)->recently_active && !follower(3)->recently_active);
        raft_report_unreachable(subject, 2);
        raft_suspect_leader(subject);
        HEAR(HEARTBEAT_RESPONSE, .from = 2);
        HEAR(HEARTBEAT_RESPONSE, .from = 3, .term = 1);
        cr_assert(subject->quiet);
        cr_assert(subject_hear(wakers[i]) == STATUS_OK && !subject->quiet, "case %zu", i);
        if (subject->role == RAFT_LEADER) cr_assert(follower(1)->recently_active);
    }
}

Test(raft_leader_rules, proposals_do_not_put_off_the_check_of_the_quorum) {
    lead_with_leases("123");
    for (int i = 0; i < 20; i++) {
        propose("a");
        subject_tick(1);
    }
    cr_assert_eq(subject->role, RAFT_FOLLOWER);
}
