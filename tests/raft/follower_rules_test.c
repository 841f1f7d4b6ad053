/* Each rule of followers and candidates by itself, and what the owner is handed. */
#include "tests/raft/subject.h"

SUBJECT_SUITE(raft_follower_rules);

/* From replica 2; the ready work is left to the test. */
static void step(struct raft_message message) {
    message.from = 2;
    message.to = 1;
    if (message.term == 0) message.term = subject->term;
    cr_assert_eq(raft_step(subject, &message), STATUS_OK);
}

static struct raft_ready take_ready(void) {
    struct raft_ready ready;
    cr_assert(raft_has_ready(subject));
    raft_ready(subject, &ready);
    return ready;
}

static void persist(const struct raft_ready *ready) {
    disk_write(&subject_node->disk, ready);
    raft_append_done(subject, &ready->append);
}

static void step_entry(const char *text) {
    struct raft_entry entry = {{subject->term, subject->log.last.index + 1},
                               .payload = payload_copy(slice_from_text(text))};
    step((struct raft_message){RAFT_MSG_APPEND, .log = subject->log.last, .entry_count = 1,
                               .entries = &entry});
    payload_unref(entry.payload);
}

static void step_snapshot(uint64_t index) {
    struct raft_snapshot snapshot = {{1, index}, subject_conf("123")};
    step((struct raft_message){RAFT_MSG_SNAPSHOT, .snapshot = &snapshot});
}

/* ---- votes ---- */

Test(raft_follower_rules, a_start_knows_its_vote_and_all_that_is_committed) {
    const struct {
        uint64_t commit, applied, known;
    } cases[] = {{0, 0, 10}, {12, 11, 12}, {10, 11, 11}};
    subject_start("123");
    subject_append(NULL);
    subject_append(NULL);
    const struct raft_storage storage = disk_storage(&subject_node->disk);
    for (size_t i = 0; i < COUNT(cases); i++) {
        const struct raft_hard_state state = {4, 3, cases[i].commit};
        struct raft *raft =
            raft_new(&subject->config, &storage, &state, &subject->conf, cases[i].applied);
        cr_assert(raft->term == 4 && raft->vote == 3 && raft_commit_index(raft) == cases[i].known);
        raft_free(raft);
    }
}

Test(raft_follower_rules, no_vote_is_given_in_a_term_that_has_a_leader) {
    subject_start("123");
    subject_append(NULL);
    HEAR(VOTE, .from = 3, .log = {1, 11});
    cr_assert(SENT(VOTE_RESPONSE, 3)->reject);
    HEAR(PRE_VOTE, .from = 3, .term = 5, .log = {1, 11});
    cr_assert(SENT(PRE_VOTE_RESPONSE, 3)->term == 5 && subject->term == 1);
}

Test(raft_follower_rules, a_candidate_counts_first_answers_to_its_present_question) {
    subject_config.pre_vote = true;
    subject_start("123");
    subject_tick(10);
    HEAR(VOTE_RESPONSE, .from = 2);
    subject_tick(9);
    cr_assert(subject->role == RAFT_PRE_CANDIDATE && !SENT(PRE_VOTE, 2));
    HEAR(PRE_VOTE_RESPONSE, .term = 2);
    HEAR(PRE_VOTE_RESPONSE, .from = 3);
    HEAR(VOTE_RESPONSE, .reject = true);
    HEAR(VOTE_RESPONSE, .reject = false);
    cr_assert_eq(subject->role, RAFT_CANDIDATE);
}

Test(raft_follower_rules, a_pre_candidate_gives_up_when_it_declines_or_one_half_refuses) {
    subject_config.pre_vote = true;
    subject_start("145/12");
    subject_tick(10);
    HEAR(PRE_VOTE_RESPONSE, .reject = true);
    cr_assert_eq(subject->role, RAFT_FOLLOWER);
    subject_tick(10);
    raft_decline_leadership(subject);
    cr_assert_eq(subject->role, RAFT_FOLLOWER);
}

Test(raft_follower_rules, a_stale_leader_whom_no_election_would_reach_is_told_the_term) {
    subject_start("123");
    HEAR(HEARTBEAT, .term = 3);
    HEAR(APPEND, .from = 4, .term = 2);
    cr_assert_eq(SENT(APPEND_RESPONSE, 4)->term, 3);
}

/* ---- quiet, and missing the leader ---- */

Test(raft_follower_rules, it_stays_awake_while_anything_is_uncommitted_or_not_durable) {
    enum { NOTHING, COMMIT, ENTRY, SNAPSHOT, REASONS };
    subject_config.quiesce_ticks = 2;
    for (int lacks = NOTHING; lacks < REASONS; lacks++) {
        subject_start("123");
        subject_node->disk_held = lacks >= ENTRY;
        if (lacks == SNAPSHOT)
            step_snapshot(11);
        else
            subject_append(NULL);
        HEAR(HEARTBEAT, .quiesce = true, .log = {1, 11}, .commit = lacks == COMMIT ? 10 : 11);
        cr_assert_eq(subject->quiet, lacks == NOTHING, "case %d", lacks);
    }
}

static void go_quiet(void) {
    subject_config.quiesce_ticks = 2;
    subject_start("123");
    HEAR(HEARTBEAT, .quiesce = true, .log = {1, 10}, .commit = 10);
    cr_assert(subject->quiet);
}

Test(raft_follower_rules, every_wish_of_its_owner_wakes_it) {
    subject_config.pre_vote = true;
    go_quiet();
    cr_assert(raft_campaign(subject) == STATUS_OK && !subject->quiet);
    go_quiet();
    cr_assert(raft_read_index(subject, 1) == STATUS_OK && !subject->quiet);
    go_quiet();
    cr_assert(raft_transfer_leader(subject, 3) == STATUS_OK && !subject->quiet);
    go_quiet();
    cr_assert(raft_forget_leader(subject) == STATUS_OK && !subject->quiet);
    go_quiet();
    raft_force_quorum(subject, &(struct raft_id_set){2, {2, 3}}, 0);
    cr_assert_not(subject->quiet);
}

Test(raft_follower_rules, suspicion_never_delays_an_election_and_ends_when_the_leader_is_heard) {
    go_quiet();
    raft_set_election_timeout(subject, 15);
    for (int i = 0; i < 5; i++) {
        raft_suspect_leader(subject);
        subject_tick(1);
    }
    cr_assert_eq(subject->role, RAFT_CANDIDATE);
    go_quiet();
    raft_suspect_leader(subject);
    HEAR(HEARTBEAT, .from = 2);
    subject_forget_sent();
    raft_suspect_leader(subject);
    raft_wake(subject);
    subject_tick(9);
    cr_assert(subject->role == RAFT_FOLLOWER && !SENT(HEARTBEAT_RESPONSE, 2));
}

Test(raft_follower_rules, who_may_not_stand_complains_to_the_other_voters) {
    for (int complains = 0; complains < 2; complains++) {
        subject_config.complain = complains;
        subject_start("12//3");
        raft_decline_leadership(subject);
        subject_tick(10);
        cr_assert_eq(SENT(HEARTBEAT_RESPONSE, 2) != NULL, complains);
        cr_assert_null(SENT(HEARTBEAT_RESPONSE, 3));
    }
}

Test(raft_follower_rules, a_read_of_another_is_passed_on_to_a_known_leader) {
    const struct raft_message read = {RAFT_MSG_READ_INDEX, .from = 3, .to = 1, .context = 7};
    subject_start("123");
    cr_assert_eq(raft_step(subject, &read), STATUS_DROPPED);
    subject_append(NULL);
    cr_assert_eq(raft_step(subject, &read), STATUS_OK);
    const struct raft_ready ready = take_ready();
    cr_assert(ready.message_count == 1 && ready.messages->from == 3 && ready.messages->to == 2);
}

/* ---- ready works ---- */

Test(raft_follower_rules, a_term_a_leader_or_a_role_that_changes_alone_is_handed_out) {
    subject_config.pre_vote = true;
    subject_start("123");
    step((struct raft_message){RAFT_MSG_VOTE_RESPONSE, .term = 2, .reject = true});
    struct raft_ready ready = take_ready();
    cr_assert(ready.has_hard_state && ready.must_sync && ready.append.any);
    step((struct raft_message){RAFT_MSG_HEARTBEAT});
    ready = take_ready();
    cr_assert(ready.soft_state_changed && ready.leader == 2 && !ready.append.any);
    cr_assert_eq(raft_campaign(subject), STATUS_OK);
    cr_assert_eq(take_ready().role, RAFT_PRE_CANDIDATE);
    raft_decline_leadership(subject);
    cr_assert(take_ready().soft_state_changed);
}

Test(raft_follower_rules, works_are_held_until_they_are_reported_and_no_longer) {
    struct raft_ready works[RAFT_KEPT_WORKS_MAX + 2];
    subject_start("123");
    for (size_t i = 0; i < COUNT(works); i++) {
        step_entry("a");
        works[i] = take_ready();
    }
    for (size_t i = 0; i < COUNT(works); i++) {
        cr_assert_eq(subject->appending->entries.items, works[i].entries);
        persist(&works[i]);
    }
    cr_assert(!subject->appending && !subject->appending_last);
    for (size_t i = 0; i < COUNT(works); i++) {
        raft_learn_commit(subject, (struct raft_log_id){1, 11 + i});
        works[i] = take_ready();
        if (i == 0)
            cr_assert(!subject->retired && subject->spare_append_count == RAFT_KEPT_WORKS_MAX - 1);
    }
    for (size_t i = 0; i < COUNT(works); i++) {
        cr_assert_eq(subject->applying->entries.items, works[i].committed);
        raft_apply_done(subject, 11 + i, 1);
        cr_assert_not(raft_has_ready(subject), "nothing is handed out twice");
    }
    cr_assert(!subject->applying && !subject->applying_last && subject->log.applying_bytes == 0);
    step_entry("b");
    raft_shrink(subject);
    works[0] = take_ready();
    persist(&works[0]);
    raft_shrink(subject);
    cr_assert(subject->log.ring_cap == 0 && !subject->retired && !subject->spare_appends);
}

Test(raft_follower_rules, applying_pauses_exactly_at_its_budget) {
    subject_config.apply_bytes_max = 2;
    subject_start("123");
    step_entry("");
    step_entry("ab");
    step_entry("larger than the budget");
    subject_drain();
    raft_learn_commit(subject, (struct raft_log_id){1, 12});
    cr_assert_eq(take_ready().committed_count, 2);
    raft_learn_commit(subject, (struct raft_log_id){1, 13});
    cr_assert_eq(take_ready().committed_count, 0);
    raft_apply_done(subject, 11, 0);
    cr_assert_not(raft_has_ready(subject));
    raft_apply_done(subject, 12, 2);
    cr_assert_eq(take_ready().committed_count, 1);
}

Test(raft_follower_rules, a_snapshot_may_overtake_entries_and_another_snapshot) {
    subject_start("123");
    subject_append(NULL);
    raft_learn_commit(subject, subject->log.last);
    cr_assert_eq(take_ready().committed_count, 1);
    step_snapshot(20);
    const struct raft_ready first = take_ready();
    step_snapshot(30);
    step_entry("a");
    cr_assert(raft_core_log_matches(&subject->log, (struct raft_log_id){1, 30}));
    const struct raft_ready second = take_ready();
    persist(&first);
    cr_assert_not(raft_promotable(subject));
    persist(&second);
    raft_apply_done(subject, 11, 0);
    cr_assert(subject->log.applied == 30 && raft_promotable(subject));
}

Test(raft_follower_rules, a_slice_that_ends_on_the_disk_takes_nothing_from_the_cache) {
    struct raft_entry_list list = {0};
    subject_config.cache_bytes_max = 1;
    subject_start("123");
    step_entry("a");
    step_entry("large");
    step_entry("b");
    subject_drain();
    cr_assert_eq(raft_core_log_slice(&subject->log, 11, 13, 3, 9, &list), STATUS_OK);
    cr_assert_eq(list.count, 1);
    raft_entry_list_done(&list);
    HEAR(APPEND, .term = 2, .log = {1, 11}, .entry_count = 1,
         .entries = &(struct raft_entry){.id = {2, 12}});
    cr_assert_eq(subject->log.cache_bytes, 0, "what is replaced leaves the cache");
}

Test(raft_follower_rules, empty_entries_do_not_fill_the_cache) {
    subject_start("123");
    subject_append(NULL);
    raft_core_log_shrink(&subject->log);
    for (uint32_t i = 0; i < RAFT_APPLY_ENTRIES_MAX + 5; i++)
        step_entry("");
    subject_drain();
    cr_assert_eq(subject->log.unstable_first - subject->log.ring_first, RAFT_APPLY_ENTRIES_MAX);
}

Test(raft_follower_rules, works_that_always_overlap_stay_in_line) {
    struct raft_ready appends[6], applies[6];
    subject_config.apply_bytes_max = 3;
    subject_start("123");
    for (size_t i = 0; i < COUNT(appends); i++) {
        step_entry("a");
        appends[i] = take_ready();
        if (i == 0) continue;
        cr_assert_eq(subject->appending->entries.items, appends[i - 1].entries);
        persist(&appends[i - 1]);
    }
    persist(&appends[COUNT(appends) - 1]);
    for (size_t i = 0; i < COUNT(applies); i++) {
        raft_learn_commit(subject, (struct raft_log_id){1, 11 + i});
        applies[i] = take_ready();
        cr_assert(applies[i].committed_count == 1 && !subject->applying_last->next);
        if (i == 0) continue;
        cr_assert_eq(subject->applying->entries.items, applies[i - 1].committed);
        raft_apply_done(subject, 10 + i, 1);
    }
}

Test(raft_follower_rules, no_payload_outlives_the_core_or_a_snapshot) {
    for (int snapshot = 0; snapshot < 2; snapshot++) {
        struct raft_entry entry = {{1, 11}, .payload = payload_copy(SLICE_LITERAL("a"))};
        subject_start("123");
        subject_node->apply_held = true;
        subject_node->disk_held = snapshot;
        HEAR(APPEND, .log = {1, 10}, .commit = 11, .entry_count = 1, .entries = &entry);
        if (snapshot) step_snapshot(20);
        subject_start("123");
        cr_assert_eq(entry.payload->refs, 1);
        payload_unref(entry.payload);
    }
}
