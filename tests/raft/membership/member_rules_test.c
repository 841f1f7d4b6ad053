/* Who counts: learners, the halves of a joint configuration, changes, and a forced quorum. */
#include "raft/membership/force.h"
#include "tests/raft/subject.h"

SUBJECT_SUITE(raft_member_rules);

/* Whether the subject and those who answer are a quorum. */
static const struct {
    const char *conf, *answering;
    bool enough;
} quorums[] = {{"123//45", "45", false}, {"123//45", "2", true},  {"145/123", "45", false},
               {"145/123", "23", false}, {"145/123", "24", true}, {"45/123", "24", false},
               {"1234", "2", false},     {"1/123", "", false}};

static void hear_from(const char *ids, struct raft_message message) {
    for (; *ids; ids++) {
        message.from = (uint64_t)(*ids - '0');
        cr_assert_eq(subject_hear(message), STATUS_OK);
    }
}

Test(raft_member_rules, only_a_quorum_of_voters_keeps_a_leader_in_office) {
    subject_config.check_quorum = true;
    for (size_t i = 0; i < COUNT(quorums); i++) {
        subject_lead(quorums[i].conf);
        subject_tick(10);
        hear_from(quorums[i].answering, (struct raft_message){RAFT_MSG_HEARTBEAT_RESPONSE});
        subject_tick(10);
        cr_assert_eq(subject->role == RAFT_LEADER, quorums[i].enough, "case %zu", i);
    }
}

Test(raft_member_rules, only_a_quorum_of_voters_confirms_reads_and_leases) {
    subject_config.check_quorum = true;
    for (size_t i = 0; i < COUNT(quorums); i++) {
        subject_lead(quorums[i].conf);
        raft_set_now(subject, 5);
        cr_assert_eq(raft_read_index(subject, 7), STATUS_OK);
        hear_from(quorums[i].answering,
                  (struct raft_message){RAFT_MSG_HEARTBEAT_RESPONSE, .context = 1, .sent_us = 5,
                                        .promised_us = 10000});
        subject_drain();
        cr_assert_eq(subject_node->read_count, quorums[i].enough, "case %zu", i);
        cr_assert_eq(raft_lease_valid(subject), quorums[i].enough, "case %zu", i);
    }
}

Test(raft_member_rules, only_a_quorum_of_voters_elects_and_commits) {
    for (size_t i = 0; i < COUNT(quorums); i++) {
        subject_start(quorums[i].conf);
        subject_tick(10);
        for (uint64_t id = 2; id <= 5; id++)
            cr_assert_eq(SENT(VOTE, id) != NULL, raft_conf_state_is_voter(&subject->conf, id));
        hear_from(quorums[i].answering, (struct raft_message){RAFT_MSG_VOTE_RESPONSE});
        cr_assert_eq(subject->role == RAFT_LEADER, quorums[i].enough, "case %zu", i);
        subject_start(quorums[i].conf);
        subject_elect();
        hear_from(quorums[i].answering,
                  (struct raft_message){RAFT_MSG_APPEND_RESPONSE, .log.index = 11});
        cr_assert_eq(subject->log.committed == 11, quorums[i].enough, "case %zu", i);
    }
}

Test(raft_member_rules, only_a_sole_voter_needs_no_grace_after_a_restart) {
    const char *const confs[] = {"1//2", "1/123", "2//1", "12"};
    subject_config.restart_grace_us = 10000;
    for (size_t i = 0; i < COUNT(confs); i++) {
        subject_start(confs[i]);
        raft_set_now(subject, 0); /* no time at all */
        raft_set_now(subject, 50000);
        cr_assert_eq(raft_guards_leader(subject), i > 0, "%s", confs[i]);
    }
}

static bool is_conf(const struct raft_conf_state *conf, const char *text) {
    const struct raft_conf_state other = subject_conf(text);
    return raft_id_set_equal(&conf->voters, &other.voters) &&
           raft_id_set_equal(&conf->voters_outgoing, &other.voters_outgoing) &&
           raft_id_set_equal(&conf->learners, &other.learners) &&
           raft_id_set_equal(&conf->learners_next, &other.learners_next);
}

Test(raft_member_rules, a_change_leads_to_its_configuration_or_to_nothing) {
    const char *const cases[][3] = {
        {"123", "l3 r3", "12/123"}, {"123", "l3 v3", "123/123"}, {"123", "l3 l4", "12/123/4/3"},
        {"12/123//3", "", "12//3"}, {"123", "v0", "123"},        {"1", "r1", "1"},
        {"1", "l1", "1"},           {"", "v1 v2", ""},           {"12/123", "v4", "12/123"},
        {"123", "", "123"}};
    for (size_t i = 0; i < COUNT(cases); i++) {
        subject_start(cases[i][0]);
        subject_apply(cases[i][1]);
        cr_assert(is_conf(&subject->conf, cases[i][2]), "case %zu", i);
    }
    cr_assert(!is_conf(&subject->conf, "124") && !is_conf(&subject->conf, "1234"));
    const struct raft_conf_change swap = subject_change("v4 r3");
    struct raft_conf_edit edit;
    cr_assert_eq(raft_conf_simple(&subject->conf, &swap, &edit), STATUS_INVALID);
}

Test(raft_member_rules, contradictory_and_oversized_configurations_are_invalid) {
    const char *const texts[] = {"01", "11", "21", "12//2", "1/12/2", "12/12//2", "1/12//3", "/1"};
    struct raft_conf_state conf;
    struct raft_conf_edit edit;
    for (size_t i = 0; i < COUNT(texts); i++) {
        conf = subject_conf(texts[i]);
        cr_assert_not(raft_conf_state_valid(&conf), "%s", texts[i]);
    }
    const char *const others[] = {"/1", "//1", ""};
    for (size_t i = 0; i < COUNT(others); i++) {
        conf = subject_conf(others[i]);
        for (uint64_t id = 0; id < RAFT_REPLICAS_MAX; id++)
            cr_assert(raft_id_set_add(&conf.voters, 10 + id));
        cr_assert_eq(raft_conf_state_valid(&conf), i == 2);
    }
    conf.learners = (struct raft_id_set){1, {conf.voters.ids[--conf.voters.count]}};
    const struct raft_conf_change one_more = subject_change("v1");
    cr_assert_eq(raft_conf_apply(&conf, &one_more, &edit), STATUS_TOO_LARGE);
}

Test(raft_member_rules, a_smaller_quorum_commits_tells_and_reads_at_once) {
    subject_start("1234");
    subject_elect();
    subject_ack(2, 11);
    cr_assert_eq(raft_read_index(subject, 7), STATUS_OK);
    subject_apply("r4");
    cr_assert(SENT(APPEND, 2)->commit == 11 && SENT(HEARTBEAT, 2)->context == 1);
}

Test(raft_member_rules, a_transfer_ends_only_with_the_vote_of_its_target) {
    subject_lead("1234");
    cr_assert_eq(raft_transfer_leader(subject, 2), STATUS_OK);
    subject_apply("r4");
    cr_assert_eq(subject->transfer_target, 2);
    subject_apply("l2");
    HEAR(TRANSFER_LEADER, .from = 2);
    cr_assert_eq(subject->transfer_target, RAFT_NO_REPLICA);
    cr_assert_eq(raft_transfer_leader(subject, 2), STATUS_INVALID);
}

Test(raft_member_rules, who_is_removed_and_added_in_one_change_starts_anew) {
    subject_lead("123//4");
    subject_apply("r4 l4 v2");
    cr_assert(raft_progress_of(subject, 4)->match == 0 &&
              raft_progress_of(subject, 2)->match == 11);
}

Test(raft_member_rules, a_new_leader_lets_no_change_follow_an_inherited_one) {
    const struct raft_conf_change change = subject_change("v5");
    struct raft_log_id id = {0};
    subject_start("123");
    subject_append("v4");
    cr_assert_eq(raft_propose_conf_change(subject, &change, &id), STATUS_DROPPED);
    subject_elect();
    cr_assert_eq(raft_propose_conf_change(subject, &change, &id), STATUS_OK);
    cr_assert(id.term == 2 && id.index == 13);
    subject_ack(2, 13);
    cr_assert(is_conf(&subject->conf, "1234"));
}

Test(raft_member_rules, leaving_a_joint_configuration_is_proposed_once) {
    const struct raft_conf_change change = subject_change("v4 r3");
    subject_lead("123");
    cr_assert_eq(raft_propose_conf_change(subject, &change, NULL), STATUS_OK);
    cr_assert_eq(subject_propose("a"), STATUS_OK);
    for (uint64_t index = 12; index <= 14; index++)
        subject_ack(2, index);
    cr_assert(is_conf(&subject->conf, "124") && subject->log.last.index == 14);
}

Test(raft_member_rules, a_candidate_that_learns_of_a_committed_change_gives_up) {
    for (int pre_vote = 0; pre_vote < 2; pre_vote++) {
        subject_config.pre_vote = pre_vote;
        subject_start("123");
        subject_append(NULL);
        subject_append("v4");
        subject_tick(10);
        raft_learn_commit(subject, (struct raft_log_id){1, 11});
        cr_assert_neq(subject->role, RAFT_FOLLOWER);
        raft_learn_commit(subject, (struct raft_log_id){1, 12});
        cr_assert_eq(subject->role, RAFT_FOLLOWER);
    }
    subject_append("v5");
    raft_learn_commit(subject, subject->log.last);
    cr_assert_eq(subject->leader, 2, "a follower goes on following");
}

Test(raft_member_rules, an_unapplied_change_is_found_behind_many_entries) {
    subject_start("123");
    subject_node->apply_held = true;
    for (uint32_t i = 0; i < RAFT_SCAN_ENTRIES_MAX + 2; i++)
        subject_append(i == RAFT_SCAN_ENTRIES_MAX ? "v4" : NULL);
    HEAR(HEARTBEAT, .commit = subject->log.last.index);
    cr_assert_eq(raft_campaign(subject), STATUS_DROPPED);
}

/* ---- a forced quorum ---- */

static void force(const char *lost, uint64_t term_min) {
    const struct raft_conf_state conf = subject_conf(lost);
    raft_force_quorum(subject, &conf.voters, term_min);
}

Test(raft_member_rules, a_quorum_is_forced_only_where_lost_voters_leave_no_majority) {
    const struct {
        const char *conf, *lost;
        uint64_t absent;
        bool forced;
    } cases[] = {{"123", "3", 0, false},     {"123", "23", 0, true},
                 {"1234", "34", 0, true},    {"145/123", "23", 0, true},
                 {"145/123", "45", 0, true}, {"145/123", "35", 0, false},
                 {"123", "3", 2, true},      {"12//3", "3", 2, false}};
    for (size_t i = 0; i < COUNT(cases); i++) {
        subject_start(cases[i].conf);
        raft_force_without(subject, &(struct raft_id_set){0}, cases[i].absent);
        force(cases[i].lost, 0);
        cr_assert_eq(raft_is_forced(subject), cases[i].forced, "case %zu", i);
    }
}

Test(raft_member_rules, a_forced_quorum_is_this_replica_and_every_surviving_voter) {
    subject_start("2345//16");
    force("45", 7);
    subject_tick(10);
    HEAR(VOTE_RESPONSE, .reject = true);
    cr_assert(subject->role == RAFT_FOLLOWER && subject->term == 8);
    subject_tick(10);
    HEAR(VOTE_RESPONSE, .from = 2);
    cr_assert_eq(subject->role, RAFT_CANDIDATE);
    HEAR(VOTE_RESPONSE, .from = 3);
    force("45", 9);
    cr_assert_eq(subject->role, RAFT_LEADER);
    subject_ack(3, 11);
    cr_assert_eq(subject->log.committed, 10);
    subject_ack(2, 11);
    cr_assert_eq(subject->log.committed, 11);
    subject_apply("r5");
    cr_assert_not(raft_is_forced(subject));
}

Test(raft_member_rules, a_forced_leader_that_its_log_removes_waits_for_those_who_stay) {
    const char *const changes[] = {"v4", "r1", "v4 r1"};
    for (size_t i = 0; i < COUNT(changes); i++) {
        subject_start("123//4");
        for (size_t n = 0; n < i * RAFT_SCAN_ENTRIES_MAX * 3 / 4; n++)
            subject_append(NULL);
        subject_append(changes[i]);
        subject_node->apply_held = true;
        force("23", 0);
        subject_tick(10);
        cr_assert_eq(subject->log.committed == 10, i > 0, "%s", changes[i]);
        subject_ack(4, subject->log.last.index);
        cr_assert_eq(subject->log.committed, subject->log.last.index);
    }
}

Test(raft_member_rules, a_forced_learner_with_a_snapshot_under_way_waits_for_no_other_learner) {
    subject_start("23//14");
    subject_node->disk_held = true;
    HEAR(SNAPSHOT, .snapshot = &(struct raft_snapshot){{1, 20}, subject_conf("23//14")});
    force("23", 0);
    cr_assert(raft_is_forced(subject) && subject->heirs.count == 0);
}
