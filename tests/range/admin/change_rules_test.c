/* Each rule by itself of how replicas join and go, and of what a node says for those that are not
 * here: no more, or not yet. */
#include "raft/internal.h"
#include "raft/message_codec.h"
#include "range/repair/internal.h"
#include "range/replica/internal.h"
#include "tests/range/harness/descriptor_equal.h"
#include "tests/range/harness/script.h"
#include "txn/locks/locks.h"

TestSuite(range_change_rules, .init = script_init, .fini = script_done, .timeout = 60);

#define MESSAGE(name, ...) \
    ((struct raft_message){.kind = RAFT_MSG_##name, .term = TERM, __VA_ARGS__})

static struct range_replica *leader_of(const char *roles) {
    script_reset();
    return script_elect(script_create(script_range(2, "c", "m", roles)));
}

static const struct range_reply *change(struct range_replica *leader,
                                        enum range_replica_change_kind kind, uint64_t node) {
    return script_ask(
        leader, (struct range_request){.kind = RANGE_CHANGE_REPLICAS,
                                       .change_count = 1,
                                       .changes = &(struct range_replica_change){kind, node}});
}

/* ---- changes ---- */

Test(range_change_rules, a_learner_votes_only_when_it_is_near) {
    for (uint32_t more = 0; more < 2; more++) {
        struct range_replica *leader = leader_of("vvl");
        solo.silent[3] = true;
        for (uint32_t i = 0; i < RANGE_PROMOTE_LAG_MAX + more; i++)
            script_put(leader, "d");
        cr_assert_eq(change(leader, RANGE_PROMOTE, 3)->code,
                     more ? RANGE_REPLY_BUSY : RANGE_REPLY_OK);
    }
}

Test(range_change_rules, none_is_proposed_while_something_else_is_under_way) {
    for (int row = 0; row < 4; row++) {
        struct range_replica *leader = leader_of("vvv");
        if (row == 0) {
            uint8_t merge =
                script_commit(leader, RANGE_ENTRY_MERGE_BEGIN, BYTES(SPAN, CONF, 9, 1, 1));
            script_commit(leader, RANGE_ENTRY_MERGE_END, BYTES(merge));
        }
        solo.silent[2] = solo.silent[3] = true;
        if (row == 1)
            script_ask(leader,
                       (struct range_request){.kind = RANGE_SPLIT, .split_key = BYTES('e')});
        if (row == 2) change(leader, RANGE_ADD_LEARNER, 5);
        if (row == 3) range_transfer_to_node(leader->worker, 2, 3);
        uint64_t last = script_last_index(leader);
        cr_assert_eq(change(leader, RANGE_ADD_LEARNER, 4)->code, RANGE_REPLY_BUSY, "row %d", row);
        cr_assert_eq(script_last_index(leader), last);
    }
}

Test(range_change_rules, is_answered_by_its_own_entry_which_a_merge_makes_void) {
    for (int merges = 0; merges < 2; merges++) {
        struct range_replica *leader = leader_of("vvv");
        solo.silent[2] = solo.silent[3] = true;
        uint8_t index =
            script_append(leader, RANGE_ENTRY_MERGE_BEGIN, BYTES(merges ? SPAN : 1, CONF, 9, 1, 1));
        const struct range_reply *reply = change(leader, RANGE_ADD_LEARNER, 4);
        script_hear(2, 2, MESSAGE(APPEND_RESPONSE, .log.index = index));
        cr_assert_eq(reply->code, UNANSWERED);
        script_hear(2, 2, MESSAGE(APPEND_RESPONSE, .log.index = index + 1u));
        cr_assert_eq(reply->code, merges ? RANGE_REPLY_BUSY : RANGE_REPLY_OK);
        cr_assert_eq(leader->descriptor.replica_count, merges ? 3 : 4);
    }
}

Test(range_change_rules, a_lost_proposal_does_not_hold_up_the_next_leadership) {
    for (int splits = 0; splits < 2; splits++) {
        struct range_replica *leader = leader_of("vvv");
        struct raft_log_id kept = leader->applied.applied;
        solo.silent[2] = solo.silent[3] = true;
        for (int i = 0; i < 5; i++)
            script_append(leader, RANGE_ENTRY_MERGE_END, BYTES(1));
        const struct range_reply *reply =
            splits ? script_ask(leader, (struct range_request){.kind = RANGE_SPLIT,
                                                               .split_key = BYTES('e')})
                   : change(leader, RANGE_ADD_LEARNER, 4);
        struct raft_entry entry = {.id = {TERM + 1, kept.index + 1}};
        script_hear(2, 2,
                    (struct raft_message){.kind = RAFT_MSG_APPEND,
                                          .term = TERM + 1,
                                          .log = kept,
                                          .entry_count = 1,
                                          .entries = &entry});
        cr_assert_eq(reply->code, RANGE_REPLY_UNKNOWN);
        solo.silent[2] = false;
        cr_assert_eq(change(script_elect(leader), RANGE_ADD_LEARNER, 4)->code, RANGE_REPLY_OK);
    }
}

Test(range_change_rules, a_joint_configuration_is_left_after_a_transfer_that_failed) {
    struct range_replica *leader = leader_of("vvvl");
    struct range_replica_change swap[] = {{RANGE_PROMOTE, 4}, {RANGE_REMOVE, 3}};
    solo.silent[2] = solo.silent[3] = true;
    const struct range_reply *reply = script_ask(
        leader,
        (struct range_request){.kind = RANGE_CHANGE_REPLICAS, .change_count = 2, .changes = swap});
    uint64_t entered = script_last_index(leader);
    range_transfer_to_node(leader->worker, 2, 2);
    solo.silent[2] = false;
    script_hear(2, 2, MESSAGE(APPEND_RESPONSE, .log.index = entered));
    script_pass(ELECTION_US + TICK_US);
    cr_assert(leader->descriptor.joint && reply->code == UNANSWERED);
    cr_assert_eq(change(leader, RANGE_ADD_LEARNER, 5)->code, RANGE_REPLY_BUSY);
    script_ask(leader, (struct range_request){.kind = RANGE_SPLIT, .split_key = BYTES('e')});
    script_pass(4 * ELECTION_US);
    cr_assert(reply->code == RANGE_REPLY_OK && script_last_index(leader) == entered + 1);
}

Test(range_change_rules, what_is_known_of_a_replica_moves_with_its_place) {
    struct range_replica *leader = leader_of("vvvv");
    leader->figures.drain_offered = 1u << 3;
    leader->transfer->returned = 1u << 1 | 1u << 2;
    change(leader, RANGE_REMOVE, 2);
    change(leader, RANGE_ADD_LEARNER, 5);
    cr_assert(leader->figures.drain_offered == 1u << 2 && leader->transfer->returned == 1u << 1);
}

Test(range_change_rules, the_node_of_every_replica_gets_beats) {
    solo.config.quiesce_ticks = 15;
    script_restart();
    struct range_replica *follower = script_follower(2, "c", "m");
    cr_assert_not_null(idmap_get(&follower->worker->outbox->peers, 3));
    script_change(follower, (struct range_replica_change){RANGE_ADD_LEARNER, 4}, CONF);
    cr_assert_not_null(idmap_get(&follower->worker->outbox->peers, 4));
    cr_assert(range_migration_begin(follower->worker, 2, 1));
    script_run();
    cr_assert_not_null(idmap_get(&solo.store->workers[1]->outbox->peers, 4));
}

Test(range_change_rules, a_leader_that_is_not_listed_yet_is_answered) {
    struct range_replica *follower = script_follower(2, "c", "m");
    script_follow(follower, 5);
    for (uint32_t i = 0; i <= RANGE_PEER_CACHE_MAX; i++)
        script_hear(4, 2, MESSAGE(APPEND_RESPONSE));
    cr_assert_not_null(script_sent(5, RAFT_MSG_HEARTBEAT_RESPONSE));
    cr_assert_eq(script_put(follower, "d")->leader_node, 5);
}

/* ---- removal ---- */

Test(range_change_rules, a_removed_leader_answers_everybody_and_leaves_nothing) {
    solo.store->settings.retention_ms = 1000;
    script_lock(script_leader(4, "m", ""), "n");
    struct range_replica *leader = script_leader(2, "c", "m");
    script_put(leader, "e");
    struct script_waiters waiters = script_wait(leader, "d");
    solo.silent[2] = solo.silent[3] = true;
    const struct range_reply *changed = change(leader, RANGE_ADD_LEARNER, 4);
    const struct range_reply *read = script_ask(
        leader, (struct range_request){
                    .kind = RANGE_GET, .key_count = 1, .keys = (struct slice[]){BYTES('e')}});
    const struct range_reply *moved =
        script_ask(leader, (struct range_request){.kind = RANGE_TRANSFER, .to_node = 2});
    range_store_order(solo.store, &(struct range_order){1, 2, RANGE_ORDER_LEAD, 2});
    script_run();
    script_remove(leader);
    cr_assert(script_all_heard(waiters, RANGE_REPLY_NOT_LEADER) &&
              changed->code == RANGE_REPLY_UNKNOWN);
    cr_assert(read->code == RANGE_REPLY_NOT_LEADER && moved->code == RANGE_REPLY_NOT_LEADER);
    cr_assert(!script_has_rows("c", "m") && script_has_rows("m", ""));
    cr_assert_eq(range_locks_count(solo.store), 1);
}

Test(range_change_rules, one_may_go_with_work_on_its_way_to_the_disk_and_the_engine) {
    struct range_replica *follower = script_follower(2, "c", "m");
    uint8_t index = script_append(follower, RANGE_ENTRY_MERGE_END, BYTES(1));
    raft_learn_commit(follower->raft, (struct raft_log_id){TERM, index});
    cr_assert_eq(raft_start_election(follower->raft, RAFT_CAMPAIGN_TRANSFER), STATUS_OK);
    range_replica_touch(follower);
    range_ready_take(follower->worker);
    cr_assert(follower->unsynced && follower->worker->applying->job_count == 1);
    list_push_back(&follower->worker->liveness->waking, &follower->waking->in_waking);
    script_remove(follower);
}

static struct range_removed_notice notice_of(const char *roles, uint64_t conf_version) {
    struct range_removed_notice notice = {.descriptor = script_range(2, "c", "m", roles)};
    notice.descriptor.epoch.conf_version = conf_version;
    return notice;
}

Test(range_change_rules, a_notice_counts_only_if_it_is_newer_and_for_this_replica) {
    struct range_replica *follower = script_follower(2, "c", "m");
    script_notify(2, notice_of("-vv", CONF));
    struct range_removed_notice notice = notice_of("-vv", CONF + 1);
    notice.replica_id = REPLICA(0);
    script_notify(2, notice);
    notice.descriptor.range_id = 9;
    notice.descriptor.epoch.span_version++;
    script_notify(2, notice);
    cr_assert_not_null(follower->raft);
    cr_assert_null(script_sent(3, RAFT_MSG_HEARTBEAT_RESPONSE));
    cr_assert_not(
        range_remove_is_gone(&follower->descriptor, follower->descriptor.next_replica_id));
}

Test(range_change_rules, those_of_a_newer_descriptor_are_asked_once_in_a_while) {
    script_follower(2, "c", "m");
    const struct {
        uint64_t after_us, conf_version;
        uint32_t asked;
    } rows[] = {{0, CONF + 1, 2},
                {0, CONF + 1, 0},
                {0, CONF + 2, 2},
                {ELECTION_US - 1, CONF + 1, 0},
                {1, CONF + 1, 2}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        script_jump(rows[i].after_us);
        script_forget();
        script_notify(2, notice_of("v--vv", rows[i].conf_version));
        cr_assert_eq(solo.sent_count, rows[i].asked, "row %zu", i);
    }
    const struct raft_message *question = &script_sent(5, RAFT_MSG_HEARTBEAT_RESPONSE)->message;
    cr_assert(question->reject && question->to == REPLICA(5) && question->from == REPLICA(1));
}

Test(range_change_rules, a_quiet_leader_makes_sure_that_it_still_is_one) {
    struct range_replica *leader = leader_of("vvv");
    for (int quiet = 0; quiet < 2; quiet++) {
        if (quiet) script_quieten(leader);
        script_forget();
        for (int i = 0; i < 30; i++)
            range_remove_ask_membership(leader);
        script_run();
        cr_assert_eq(solo.sent_count > 0, quiet);
    }
    cr_assert(script_sent(3, RAFT_MSG_HEARTBEAT)->message.quiesce);
    script_notify(2, notice_of("vvvv", CONF));
    cr_assert(raft_quiet(leader->raft));
    script_notify(2, notice_of("vvvv", CONF + 1));
    cr_assert_not(raft_quiet(leader->raft));
}

Test(range_change_rules, a_tombstone_keeps_the_most_that_was_known_to_be_committed) {
    for (uint64_t told = 5; told <= 30; told += 25) {
        script_reset();
        script_create(script_range(2, "c", "m", "vv-"));
        script_hear(3, 2, MESSAGE(VOTE));
        cr_assert_eq(script_sent(3, 0)->notice.committed.index, RANGE_INITIAL_INDEX);
        struct range_removed_notice notice = notice_of("-v", CONF + 1);
        notice.committed = (struct raft_log_id){RANGE_INITIAL_TERM, told};
        script_notify(2, notice);
        script_restart();
        script_hear(2, 2, MESSAGE(VOTE));
        script_hear(3, 2, MESSAGE(VOTE));
        uint64_t most = told > RANGE_INITIAL_INDEX ? told : RANGE_INITIAL_INDEX;
        cr_assert_eq(script_sent(2, RAFT_MSG_VOTE_RESPONSE)->message.committed.index, most);
        cr_assert_eq(script_sent(3, 0)->notice.committed.index, most);
    }
}

Test(range_change_rules, a_tombstone_refuses_who_asks_and_tells_who_knows_less) {
    const struct {
        enum raft_message_kind kind, response;
        uint64_t term;
        bool tells;
    } rows[] = {{RAFT_MSG_VOTE, RAFT_MSG_VOTE_RESPONSE, TERM, true},
                {RAFT_MSG_PRE_VOTE, RAFT_MSG_PRE_VOTE_RESPONSE, TERM - 1, true},
                {RAFT_MSG_HEARTBEAT_RESPONSE, RAFT_MSG_PRE_VOTE_RESPONSE, TERM, true},
                {RAFT_MSG_HEARTBEAT, .tells = true},
                {RAFT_MSG_APPEND}};
    for (uint32_t ahead = 0; ahead < 2; ahead++) {
        script_reset();
        script_remove(script_create(notice_of("vv-", CONF + ahead).descriptor));
        for (size_t i = 0; i < COUNT(rows); i++) {
            struct raft_message message = {.kind = rows[i].kind, .term = TERM};
            script_forget();
            script_hear(3, 2, message);
            cr_assert(solo.sent_count == 1 && script_sent(3, 0), "who is gone hears only that");
            script_hear(2, 2, message);
            cr_assert_eq(solo.sent_count, 1u + (rows[i].response != 0) + (ahead && rows[i].tells));
            if (rows[i].response == 0) continue;
            message = script_sent(2, rows[i].response)->message;
            cr_assert(message.reject && message.term == rows[i].term);
            cr_assert(message.from == REPLICA(1) && message.to == REPLICA(2));
        }
    }
}

Test(range_change_rules, only_a_complaint_to_a_follower_hears_what_is_committed) {
    struct range_replica *replica = leader_of("vvv");
    script_hear(3, 2, MESSAGE(HEARTBEAT_RESPONSE, .reject = true));
    script_follow(replica, 2);
    script_hear(3, 2, MESSAGE(HEARTBEAT_RESPONSE));
    script_hear(3, 2, MESSAGE(APPEND_RESPONSE, .reject = true));
    cr_assert_null(script_sent(3, RAFT_MSG_PRE_VOTE_RESPONSE));
    script_hear(3, 2, MESSAGE(HEARTBEAT_RESPONSE, .reject = true));
    cr_assert_eq(script_sent(3, RAFT_MSG_PRE_VOTE_RESPONSE)->message.committed.index,
                 replica->applied.applied.index);
}

Test(range_change_rules, a_write_in_the_log_of_a_removed_leader_is_unknown_and_no_load) {
    struct range_replica *leader = leader_of("vvv");
    solo.silent[2] = solo.silent[3] = true;
    const struct range_reply *reply = script_put(leader, "d");
    script_remove(leader);
    cr_assert(reply->code == RANGE_REPLY_UNKNOWN && leader->worker->load->pace.queued == 0);
}

/* ---- collecting tombstones ---- */

/* Whether it is still there after placement has said so often that all are current. */
static bool outlasts(struct range_replica *tombstone, int times) {
    struct range_worker *worker = tombstone->worker;
    uint64_t range_id = range_replica_id(tombstone);
    if (times > 0) range_tombstone_look(tombstone);
    for (int i = 0; i < times; i++) {
        range_store_all_current(solo.store);
        solo.now_us += RANGE_TOMBSTONE_PAUSE_US - 1;
        range_store_all_current(solo.store); /* too soon to count */
        solo.now_us++;
    }
    range_tombstone_look(tombstone);
    return range_worker_find_any(worker, range_id) != NULL;
}

Test(range_change_rules, a_tombstone_goes_after_three_confirmations_of_its_own) {
    for (uint64_t id = 2; id <= 3; id++) {
        script_remove(script_follower(id, "c", "m"));
        cr_assert(outlasts(script_find(id), 2));
        struct range_worker *worker = script_find(id)->worker;
        worker->report->sampled = &script_find(id)->in_all;
        cr_assert_not(outlasts(script_find(id), 1));
        cr_assert_eq(worker->report->sampled, &worker->all);
    }
    cr_assert_eq(solo.store->owners->by_range.count, 0);
    script_restart();
    cr_assert_null(script_find(2));
}

Test(range_change_rules, a_tombstone_stays_while_a_later_replica_may_be_coming) {
    struct range_replica *replica = script_follower(2, "c", "m");
    struct list_node ballot;
    uint64_t holder;
    script_remove(replica);
    cr_assert(range_spans_take(solo.store->spans, 2, BYTES('c'), BYTES('m'), &holder));
    cr_assert(outlasts(replica, 3));
    range_spans_release(solo.store->spans, 2);
    list_push_back(&replica->worker->ballots->cast, &ballot);
    cr_assert(outlasts(replica, 0));
    list_remove(&ballot);
    range_owners_move(solo.store->owners, 2, 1);
    cr_assert(outlasts(replica, 0));
    range_owners_set(solo.store->owners, 2, 1);
    cr_assert_not(outlasts(replica, 0));
    script_restart();
    cr_assert_not_null(script_find(2), "the record was the other worker's");
}

/* ---- not born yet ---- */

Test(range_change_rules, the_unborn_say_after_a_heartbeat_interval_that_they_have_nothing) {
    script_hear(2, 2, MESSAGE(HEARTBEAT));
    script_hear(3, 2, MESSAGE(APPEND, .log = {TERM, 30}, .sent_us = 5));
    script_hear(2, 2, MESSAGE(HEARTBEAT));
    script_hear(2, 2, MESSAGE(TIMEOUT_NOW));
    script_hear(4, 4, MESSAGE(HEARTBEAT, .context = 7, .sent_us = 5));
    script_hear(5, 6, MESSAGE(HEARTBEAT, .quiesce = true));
    script_pass(4 * TICK_US);
    cr_assert_eq(solo.sent_count, 0);
    script_pass(3 * TICK_US);
    cr_assert_eq(solo.sent_count, 3);
    const struct raft_message *said = &script_sent(3, RAFT_MSG_APPEND_RESPONSE)->message;
    cr_assert(said->reject && said->log.index == 30 && said->sent_us == 0 && said->term == TERM);
    said = &script_sent(4, RAFT_MSG_HEARTBEAT_RESPONSE)->message;
    cr_assert(!said->reject && said->context == 0 && said->sent_us == 0);
    cr_assert(script_sent(5, RAFT_MSG_HEARTBEAT_RESPONSE)->message.reject);
}

Test(range_change_rules, an_early_message_reaches_the_newborn_or_nobody) {
    script_hear(3, 2, MESSAGE(HEARTBEAT));
    struct range_replica *replica = script_create(script_range(2, "c", "m", "vvv"));
    cr_assert_eq(raft_leader(replica->raft), REPLICA(3));
    cr_assert(list_empty(&replica->worker->early->oldest));
    script_hear(4, 4, MESSAGE(HEARTBEAT));
    range_owners_set(solo.store->owners, 4, 1); /* as a split does */
    script_jump(ELECTION_US);
    cr_assert_null(script_sent(4, RAFT_MSG_HEARTBEAT_RESPONSE));
}

Test(range_change_rules, a_tombstone_does_not_speak_for_its_successor) {
    script_remove(script_follower(2, "c", "m"));
    script_forget();
    script_hear(3, 2, MESSAGE(HEARTBEAT, .to = REPLICA(5)));
    script_jump(ELECTION_US);
    cr_assert(solo.sent_count == 1 && solo.sent[0].message.from == REPLICA(5));
}

Test(range_change_rules, early_messages_are_bounded_in_number_and_size) {
    for (uint64_t i = 1; i <= RANGE_EARLY_MESSAGES_MAX + 1; i++)
        script_hear(2, 2 * i, MESSAGE(HEARTBEAT));
    cr_assert_eq(solo.sent_count, 1, "the one too many is answered at once");
    static const uint8_t large[RANGE_EARLY_BYTES_MAX + 1];
    struct range_raft_envelope envelope = {.range_id = 2, .message = {large, sizeof(large)}};
    cr_assert_not(range_early_keep(solo.store->workers[0], 2, &envelope));
    envelope.message.len--;
    cr_assert(range_early_keep(solo.store->workers[0], 2, &envelope));
}

Test(range_change_rules, nothing_is_said_for_an_initial_range_or_to_a_malformed_message) {
    for (int flaw = 4; flaw >= 0; flaw--) {
        struct raft_message message = {RAFT_MSG_HEARTBEAT, flaw == 1 ? 0 : REPLICA(2), REPLICA(1),
                                       flaw == 2 ? 0 : TERM};
        struct buf bytes = {0};
        raft_encode_message(&bytes, &message);
        if (flaw == 3) buf_append_byte(&bytes, 0);
        struct range_raft_envelope envelope = {2, RANGE_INITIAL_CONF_VERSION + (flaw != 4),
                                               slice_from_buf(&bytes)};
        range_stray_message(solo.store->workers[0], 2, &envelope);
        buf_done(&bytes);
        script_jump(ELECTION_US);
        cr_assert_eq(solo.sent_count, flaw == 0, "flaw %d", flaw);
    }
}

Test(range_change_rules, a_removal_during_a_disk_write_is_not_taken_for_durable) {
    struct range_replica *replica = script_follower(2, "c", "m");
    struct range_worker *worker = replica->worker;
    range_remove_begin(replica);
    range_remove_durable(worker);
    cr_assert(range_spans_holds(solo.store->spans, 2) && !range_replica_is_idle(replica));
    script_forget();
    script_hear(3, 2, MESSAGE(VOTE)); /* it comes before the deletion is staged */
    cr_assert(replica->life == RANGE_TOMBSTONE && solo.sent_count == 0);
}

/* ---- unsafe recovery ---- */

static void fence(uint64_t node) {
    cr_assert_eq(range_fence_add(solo.store->fence, solo.engine, node), STATUS_OK);
    uint64_t history_ts; /* so that no step has to wait for the oracle */
    if (!range_unsafe_recovery_history_ts(range_store_worker(solo.store, 0), &history_ts))
        script_run();
    solo.silent[node] = true;
}

static void recover(struct range_replica *replica, uint64_t floor, bool thaw) {
    for (int step = 0; step < 8; step++) {
        range_unsafe_recovery_step(
            replica,
            &(struct range_maintenance){.floor = floor,
                                        .thaw = thaw,
                                        .span_version = replica->descriptor.epoch.span_version});
        script_pass(ELECTION_US);
    }
}

Test(range_change_rules, recovery_forces_nothing_without_a_loss_and_a_floor) {
    struct range_replica *replica = leader_of("vvv");
    recover(replica, 100, true);
    cr_assert(raft_term(replica->raft) == TERM && replica->descriptor.epoch.conf_version == CONF);
    fence(2);
    fence(3);
    recover(replica, 0, true);
    cr_assert_eq(replica->descriptor.replica_count, 3);
}

Test(range_change_rules, recovery_thaws_only_when_told_and_promotes_no_other_learner) {
    struct range_replica *replica = leader_of("vvl");
    uint8_t index = script_commit(replica, RANGE_ENTRY_FREEZE, BYTES(9, 20, SPAN, CONF));
    fence(2);
    recover(replica, 100, false);
    cr_assert_eq(replica->range_state.freeze.at.index, index);
    recover(replica, 100, true);
    cr_assert(replica->descriptor.replica_count == 2 &&
              replica->descriptor.replicas[1].role == RANGE_LEARNER);
    cr_assert(replica->descriptor.epoch.span_version == 100 &&
              replica->descriptor.epoch.conf_version == 101);
}

Test(range_change_rules, an_epoch_is_never_lowered_nor_raised_in_a_merge) {
    struct range_replica *leader = leader_of("vvv");
    const struct range_epoch *epoch = &leader->descriptor.epoch;
    struct script_waiters waiters = script_wait(leader, "d");
    script_commit(leader, RANGE_ENTRY_RAISE_EPOCH, BYTES(20, 0, 0, 0, 0, 0, 0, 0));
    cr_assert(script_all_heard(waiters, RANGE_REPLY_STALE_EPOCH));
    script_commit(leader, RANGE_ENTRY_RAISE_EPOCH, BYTES(19, 0, 0, 0, 0, 0, 0, 0));
    script_commit(leader, RANGE_ENTRY_MERGE_BEGIN, BYTES(20, 20, 9, 1, 1));
    script_commit(leader, RANGE_ENTRY_RAISE_EPOCH, BYTES(30, 0, 0, 0, 0, 0, 0, 0));
    cr_assert(epoch->conf_version == 20 && epoch->span_version == 20);
}

Test(range_change_rules, the_only_survivor_does_not_apply_its_removal) {
    const struct {
        const char *before, *after;
        bool strands;
    } rows[] = {{"v-vv", "--vv", true},
                {"v-vv", "o-vv", true},
                {"v-vv", "d-vv", false},
                {"vvvv", "oovv", false}};
    fence(3);
    fence(4);
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct range_descriptor before = script_range(2, "", "", rows[i].before),
                                after = script_range(2, "", "", rows[i].after);
        cr_assert_eq(range_fence_strands(solo.store->fence, &before, &after), rows[i].strands);
    }
    struct range_replica *replica = leader_of("vv");
    solo.silent[2] = true;
    change(replica, RANGE_REMOVE, 1);
    fence(2);
    recover(replica, 100, false);
    cr_assert(replica->leads && replica->descriptor.replica_count == 1);
}

Test(range_change_rules, a_fence_takes_the_majority_of_either_half) {
    const char *taken[] = {"vlv", "viv", "vov", "v-i", "v-o"}, *kept[] = {"vvv", "v-l", "vvio"};
    fence(3);
    fence(4);
    for (size_t i = 0; i < COUNT(taken) + COUNT(kept); i++) {
        struct range_descriptor descriptor =
            script_range(2, "", "", i < COUNT(taken) ? taken[i] : kept[i - COUNT(taken)]);
        cr_assert_eq(range_fence_takes_majority(solo.store->fence, &descriptor), i < COUNT(taken));
    }
}

Test(range_change_rules, recovery_acts_on_the_span_that_its_plan_has_seen) {
    struct range_replica *replica = leader_of("vvv");
    struct range_maintenance seen = {.span_version = SPAN}, outdated = {.span_version = SPAN - 1};
    uint64_t last = script_last_index(replica);
    fence(3);
    range_unsafe_recovery_step(replica, &outdated);
    range_unsafe_recovery_discard(replica, &seen); /* it has its majority */
    fence(2);
    range_unsafe_recovery_discard(replica, &outdated);
    cr_assert_eq(range_split_propose(replica, BYTES('e'), &(struct buf){0}, NULL), STATUS_BUSY);
    cr_assert(replica->raft && script_last_index(replica) == last);
    range_unsafe_recovery_discard(replica, &seen);
    cr_assert_null(replica->raft);
}

Test(range_change_rules, ceded_keys_lose_rows_and_locks_and_the_rest_is_a_range) {
    struct range_replica *replica = leader_of("vvv");
    script_lock(replica, "d");
    script_lock(replica, "f");
    script_lock_interval(replica, "gg", "k");
    for (int i = 0; i < 4; i++)
        script_count(replica, "g"); /* so that its value is cached */
    uint8_t merge = script_commit(replica, RANGE_ENTRY_MERGE_BEGIN, BYTES(SPAN, CONF, 9, 1, 1));
    script_commit(replica, RANGE_ENTRY_MERGE_END, BYTES(merge));
    script_commit(replica, RANGE_ENTRY_RAISE_EPOCH,
                  BYTES(20, 0, 0, 0, 0, 0, 0, 0, 2, 1, 'e', 1, 'h'));
    cr_assert_eq(replica->descriptor.epoch.span_version, SPAN, "the rest cannot have its id");
    fence(3);
    range_unsafe_recovery_step(
        replica,
        &(struct range_maintenance){.span_version = SPAN, .start = BYTES('e'), .end = BYTES('h')});
    script_run();
    struct range_descriptor rest = script_range(SCRIPT_FIRST_ID, "h", "m", "vvv");
    rest.epoch.conf_version++;
    cr_assert(range_descriptor_equal(&script_find(SCRIPT_FIRST_ID)->descriptor, &rest));
    cr_assert(script_has_rows("c", "e") && !script_has_rows("e", "h") && script_has_rows("h", "m"));
    cr_assert(range_locks_count(solo.store) == 2 && !range_merge_binds(replica));
    cr_assert_eq(script_count(script_elect(script_create(script_range(4, "e", "h", "v"))), "g"), 1);
}

Test(range_change_rules, a_learner_that_survives_alone_becomes_the_voter) {
    struct range_replica *replica = script_create(script_range(2, "c", "m", "lv"));
    fence(2);
    recover(replica, 100, false);
    cr_assert(replica->descriptor.replica_count == 1 && replica->conf.voters.ids[0] == REPLICA(1));
}

Test(range_change_rules, outgoing_survivors_stay_only_when_nobody_else_would) {
    const char *rows[][2] = {{"ooio", "vvio"}, {"ovio", "ovio"}};
    fence(3);
    fence(4);
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct range_descriptor made = script_range(2, "", "", rows[i][0]),
                                expected = script_range(2, "", "", rows[i][1]);
        cr_assert_eq(range_fence_keep_survivors(solo.store->fence, &made), i == 0);
        cr_assert(range_descriptor_equal(&made, &expected));
    }
}

Test(range_change_rules, no_epoch_is_proposed_in_a_merge_or_without_an_id_for_the_rest) {
    for (int merges = 0; merges < 2; merges++) {
        struct range_replica *replica = leader_of("vvv");
        uint64_t id;
        if (merges) script_commit(replica, RANGE_ENTRY_MERGE_BEGIN, BYTES(SPAN, CONF, 9, 1, 1));
        while (!merges && range_ids_take(solo.store, &id)) {
        }
        fence(3);
        range_unsafe_recovery_step(
            replica, &(struct range_maintenance){.span_version = SPAN, .start = BYTES('e')});
        cr_assert_eq(script_last_index(replica), replica->applied.applied.index);
    }
}

Test(range_change_rules, no_keys_are_ceded_in_a_joint_configuration) {
    for (int joint = 0; joint < 2; joint++) {
        struct range_replica *replica = leader_of("vvv");
        fence(3);
        uint64_t last = script_last_index(replica);
        replica->descriptor.joint = joint; /* a real one would be left at once */
        range_unsafe_recovery_step(replica, &(struct range_maintenance){.span_version = SPAN,
                                                                        .start = BYTES('e'),
                                                                        .end = BYTES('h')});
        replica->descriptor.joint = false;
        cr_assert_eq(script_last_index(replica), last + !joint);
    }
}

Test(range_change_rules, a_recovery_of_cluster_version_6_makes_the_floor_of_the_summary_unknown) {
    struct range_replica *leader = script_leader(2, "c", "t");
    script_commit(leader, RANGE_ENTRY_RAISE_EPOCH, BYTES(20, 0, 0, 0, 0, 0, 0, 0, 1));
    cr_assert_eq(leader->range_state.forgotten.floor, UINT64_MAX);
    cr_assert_eq(leader->range_state.history_ts, 0);
}
