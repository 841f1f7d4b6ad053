/* What a store makes of other nodes: their beats, their messages, and votes that they ask for. */
#include "tests/range/harness/solo.h"

SOLO_SUITE(range_peers);

static bool is_quiet(uint64_t range_id) {
    return raft_quiet(solo_replica(range_id)->raft);
}

static void start_quiet(void) {
    solo.config.quiesce_ticks = 5;
    solo.peers[2].incarnation = solo.peers[3].incarnation = 1;
    solo_start();
    solo_run_us(20 * SOLO_TICK_US);
    cr_assert(is_quiet(SOLO_LEFT) && solo_status(SOLO_LEFT).quiet);
}

static void follow_quietly(uint64_t range_id, uint64_t leader) {
    const struct raft *raft = solo_replica(range_id)->raft;
    solo_message(range_id, (struct raft_message){.kind = RAFT_MSG_HEARTBEAT,
                                                 .from = leader,
                                                 .term = raft_term(raft) + 1,
                                                 .log = raft_last_id(raft),
                                                 .commit = raft_last_id(raft).index,
                                                 .quiesce = true});
}

static void expect_liveness(uint64_t node, bool heard, bool away) {
    cr_assert_eq(range_liveness_heard(solo.worker, node), heard);
    cr_assert_eq(range_liveness_away(solo.worker, node), away);
    range_liveness_publish(solo.worker);
    cr_assert_eq(range_store_hears(solo.store, node) == RANGE_HEARS, heard);
}

Test(range_peers, a_node_is_away_after_an_election_timeout_of_silence) {
    solo.config.quiesce_ticks = 5;
    solo_start();
    solo_beat(2, (struct range_beat){7});
    solo_run_us(14 * SOLO_TICK_US);
    expect_liveness(2, true, false);
    expect_liveness(3, false, false);
    solo_run_us(SOLO_TICK_US);
    expect_liveness(2, false, true);
    expect_liveness(3, false, true);
    expect_liveness(9, false, false);
    solo_beat(2, (struct range_beat){7});
    solo_beat(3, (struct range_beat){8});
    solo_run_us(SOLO_TICK_US);
    expect_liveness(2, true, false);
    expect_liveness(3, true, false);
}

Test(range_peers, one_beat_speaks_for_all_workers_and_reaches_every_worker) {
    solo.config.workers = 2;
    solo.config.seed = 0;
    start_quiet();
    cr_assert_eq(solo.peers[2].beats, 4);
    cr_assert_eq(range_store_hears(solo.store, 2), RANGE_HEARS);
    cr_assert_eq(range_store_hears(solo.store, 9), RANGE_HEARING_UNKNOWN);
    solo.now_us += 5 * SOLO_TICK_US; /* one long turn */
    solo_settle();
    cr_assert_eq(solo.peers[2].beats, 5);
    range_outbox_peer(solo.worker, 2)->silent_ticks = solo.config.election_ticks;
    expect_liveness(2, false, true);
}

Test(range_peers, without_quiescence_nobody_beats) {
    solo_start();
    solo_run_us(20 * SOLO_TICK_US);
    cr_assert_eq(solo.peers[2].beats, 0);
    expect_liveness(2, false, false);
}

Test(range_peers, a_silent_node_wakes_only_those_who_follow_it) {
    start_quiet();
    follow_quietly(SOLO_LEFT, 2);
    follow_quietly(SOLO_MIDDLE, 3);
    solo.peers[2].incarnation = 0;
    solo_run_us(13 * SOLO_TICK_US);
    cr_assert(is_quiet(SOLO_LEFT));
    solo_run_us(SOLO_TICK_US);
    cr_assert(!is_quiet(SOLO_LEFT) && is_quiet(SOLO_MIDDLE) && is_quiet(SOLO_RIGHT));
    follow_quietly(SOLO_RIGHT, 2);
    solo_settle();
    cr_assert(!is_quiet(SOLO_RIGHT), "nobody relies on a node that is silent already");
}

Test(range_peers, a_restart_wakes_its_followers_and_all_leaders_once) {
    start_quiet();
    follow_quietly(SOLO_LEFT, 2);
    follow_quietly(SOLO_MIDDLE, 3);
    for (uint32_t i = 0; i < 2; i++)
        solo_beat(9, (struct range_beat){1 + i});
    solo_run_us(SOLO_TICK_US);
    cr_assert(is_quiet(SOLO_RIGHT), "that node has no replica");
    solo.peers[2].incarnation = 0;
    solo_beat(2, (struct range_beat){2});
    solo_run_us(SOLO_TICK_US);
    cr_assert(!is_quiet(SOLO_LEFT) && is_quiet(SOLO_MIDDLE) && !is_quiet(SOLO_RIGHT));
    solo_run_us(10 * SOLO_TICK_US);
    solo_beat(2, (struct range_beat){2});
    solo_run_us(SOLO_TICK_US);
    cr_assert(is_quiet(SOLO_RIGHT));
}

Test(range_peers, suspicion_is_of_the_leader_of_that_moment) {
    start_quiet();
    follow_quietly(SOLO_LEFT, 2);
    solo_settle();
    range_liveness_beat(solo.worker, &(struct range_arrived_beat){
                                         .from_node = 2, .beat = {++solo.peers[2].incarnation}});
    follow_quietly(SOLO_LEFT, 3);
    follow_quietly(SOLO_MIDDLE, 3);
    solo_run_us(SOLO_TICK_US);
    cr_assert(is_quiet(SOLO_LEFT) && is_quiet(SOLO_MIDDLE));
}

Test(range_peers, a_node_that_is_back_wakes_the_leaders_that_left_it_behind) {
    start_quiet();
    solo.peers[3].incarnation = 0;
    solo.peers[3].ignores = ~0u;
    solo_write(solo_put("a", "1"));
    solo_run_us(30 * SOLO_TICK_US);
    range_liveness_look_again(solo_replica(SOLO_LEFT));
    solo_run_us(SOLO_TICK_US);
    cr_assert(is_quiet(SOLO_LEFT));
    solo.peers[3].incarnation = 1;
    solo_run_us(SOLO_TICK_US);
    cr_assert(!is_quiet(SOLO_LEFT) && is_quiet(SOLO_MIDDLE));
}

static void count_quiet(void *ctx, const struct range_status *status) {
    *(uint32_t *)ctx += status->quiet;
}

Test(range_peers, ranges_wake_so_many_at_a_time) {
    const uint32_t ranges = RANGE_WAKES_PER_TICK + 3, expected[] = {ranges, 3, 0};
    solo.config.quiesce_ticks = 5;
    solo.peers[2].incarnation = solo.peers[3].incarnation = 1;
    cr_assert_eq(solo_open(), STATUS_OK);
    for (uint32_t i = 0; i < ranges; i++)
        solo_create(i + 1, solo_key('a', i), solo_key('a', i + 1), true);
    solo_run_us(12 * SOLO_TICK_US);
    solo.peers[2].incarnation++;
    for (size_t i = 0; i < SOLO_COUNT(expected); i++) {
        uint32_t quiet = 0;
        range_store_status(solo.store, count_quiet, &quiet);
        cr_assert_eq(quiet, expected[i]);
        solo_run_us(SOLO_TICK_US);
    }
}

/* ---- messages ---- */

static const struct raft_message usurpation = {
    .kind = RAFT_MSG_HEARTBEAT, .from = 2, .to = 1, .term = 50};

static struct buf frame_of(struct raft_message message) {
    struct buf frame = {0};
    range_raft_frame_begin(&frame);
    range_raft_frame_add(&frame, SOLO_LEFT, 5, &message);
    return frame;
}

static void deliver(uint64_t node, struct buf frame) {
    cr_assert_eq(range_store_raft_frame(solo.store, node, solo_keep(&frame)), STATUS_OK);
    solo_settle();
}

Test(range_peers, a_message_for_another_replica_or_from_another_node_is_dropped) {
    struct raft_message for_another = usurpation;
    for_another.to = 3;
    solo_start();
    deliver(3, frame_of(usurpation));
    deliver(2, frame_of(for_another));
    cr_assert_eq(range_fence_add(solo.store->fence, solo.engine, 2), STATUS_OK);
    deliver(2, frame_of(usurpation));
    cr_assert_eq(range_store_snapshot_frame(solo.store, 2, SLICE_LITERAL("unread")), STATUS_OK);
    cr_assert(solo_replica(SOLO_LEFT)->leads && solo.refusals == 0);
}

Test(range_peers, a_replica_that_was_removed_is_told_and_not_heard) {
    struct range_replica_change removal = {RANGE_REMOVE, 2};
    solo_start();
    SOLO_EXPECT(solo_ask((struct range_request){.kind = RANGE_CHANGE_REPLICAS,
                                                .range_id = SOLO_LEFT,
                                                .change_count = 1,
                                                .changes = &removal}),
                RANGE_REPLY_OK);
    solo.peers[2].frames = 0;
    deliver(2, frame_of(usurpation));
    cr_assert(solo_replica(SOLO_LEFT)->leads && solo.peers[2].frames == 1);
}

Test(range_peers, a_leader_that_joined_lately_is_heard_and_remembered) {
    solo_start();
    solo_message(SOLO_LEFT,
                 (struct raft_message){.kind = RAFT_MSG_HEARTBEAT, .from = 8, .term = 50});
    cr_assert_eq(solo_ask(solo_put("a", "1"))->leader_node, 8);
}

Test(range_peers, nothing_behind_a_refused_message_is_read) {
    solo_start();
    struct raft_message rival = usurpation;
    rival.term = solo_status(SOLO_LEFT).term;
    struct raft_message unheard_of = usurpation;
    unheard_of.kind = RAFT_MSG_FORGET_LEADER;
    struct buf frames[] = {frame_of(usurpation), frame_of(usurpation), frame_of(unheard_of),
                           frame_of(rival)};
    buf_append_byte(&frames[0], 0);
    frames[0].data[1]++; /* the length of the message */
    frames[1].len--;
    frames[1].data[1]--;
    for (size_t i = 0; i < SOLO_COUNT(frames); i++) {
        for (int j = 0; j < 20; j++)
            range_raft_frame_add(&frames[i], SOLO_MIDDLE, 5, &usurpation);
        deliver(2, frames[i]);
        cr_assert_eq(solo.refusals, i + 1);
        cr_assert_eq(range_store_leader_count(solo.store), 3);
    }
    solo.store->transport.refuse = NULL;
    deliver(2, frame_of(unheard_of));
}

Test(range_peers, a_replica_that_has_lost_its_log_stops) {
    solo_start();
    solo_message(SOLO_LEFT,
                 (struct raft_message){.kind = RAFT_MSG_HEARTBEAT, .term = 50, .commit = 999});
    solo_expect_fatal("contradicts");
}

Test(range_peers, a_broken_stream_makes_leaders_probe_that_node) {
    struct raft_view view;
    solo_start();
    solo_depose(SOLO_LEFT);
    range_store_unreachable(solo.store, 9);
    range_store_unreachable(solo.store, 3);
    solo_turn();
    raft_view(solo_replica(SOLO_MIDDLE)->raft, &view);
    cr_assert(view.progress[1].state == RAFT_REPLICATE && view.progress[2].state == RAFT_PROBE);
}

Test(range_peers, messages_of_a_turn_share_a_frame_until_it_is_large) {
    solo_start();
    const size_t sizes[] = {1, RANGE_FRAME_FLUSH_BYTES};
    for (size_t i = 0; i < SOLO_COUNT(sizes); i++) {
        solo_resume();
        solo.peers_held = true;
        solo.peers[2].frames = 0;
        solo_send(solo_put("a", solo_text('x', sizes[i])));
        solo_ask(solo_put("h", "1"));
        cr_assert_eq(solo.peers[2].frames, i + 1);
    }
}

Test(range_peers, a_full_disk_takes_no_entries_but_all_else) {
    solo_start();
    for (enum range_room room = RANGE_ROOM_ROOMY; room <= RANGE_ROOM_NONE; room++) {
        range_store_set_room(solo.store, room, SLICE_LITERAL("disk"));
        const struct range_reply *reply = solo_ask(solo_put("h", "1"));
        SOLO_EXPECT(reply, room == RANGE_ROOM_ROOMY ? RANGE_REPLY_OK : RANGE_REPLY_UNAVAILABLE);
        cr_assert(room == RANGE_ROOM_ROOMY || slice_equal(reply->text, SLICE_LITERAL("disk")));
        for (uint32_t i = 0; i < 2; i++) {
            struct raft_log_id last = raft_last_id(solo_replica(SOLO_LEFT)->raft);
            struct raft_entry entry = {.id = {.term = 50, .index = last.index + 1},
                                       .kind = RAFT_ENTRY_NORMAL};
            solo.peers[2].got[RAFT_MSG_APPEND_RESPONSE] = 0;
            solo_message(SOLO_LEFT, (struct raft_message){.kind = RAFT_MSG_APPEND,
                                                          .term = 50,
                                                          .log = last,
                                                          .entry_count = i,
                                                          .entries = &entry});
            solo_settle();
            cr_assert_eq(solo.peers[2].got[RAFT_MSG_APPEND_RESPONSE],
                         i == 0 || room != RANGE_ROOM_NONE);
        }
    }
}

Test(range_peers, a_repeated_vote_waits_for_the_disk_like_the_first) {
    solo_start();
    for (uint32_t i = 0; i < 2; i++) {
        struct range_replica *replica = solo_replica(SOLO_LEFT);
        struct raft_message vote = {.kind = RAFT_MSG_VOTE,
                                    .from = 2,
                                    .to = 1,
                                    .term = 50,
                                    .log = raft_last_id(replica->raft),
                                    .force = true};
        range_replica_touch(replica);
        cr_assert_eq(raft_step(replica->raft, &vote), STATUS_OK);
        range_ready_take(solo.worker);
    }
    range_outbox_flush(solo.worker);
    cr_assert_eq(solo.peers[2].got[RAFT_MSG_VOTE_RESPONSE], 0);
    solo_settle();
    cr_assert_eq(solo.peers[2].got[RAFT_MSG_VOTE_RESPONSE], 2);
}

/* ---- votes of replicas that are yet to be born ---- */

static void ask_ballot(uint64_t range_id, enum raft_message_kind kind, uint64_t from,
                       uint64_t term) {
    range_ballot_ask(solo.worker, from, range_id,
                     &(struct raft_message){.kind = kind, .from = from, .to = 1, .term = term});
}

Test(range_peers, an_unborn_replica_votes_once_in_a_term_across_power_cuts) {
    const struct {
        enum raft_message_kind kind;
        uint64_t from, term;
        bool granted;
    } cases[] = {{RAFT_MSG_PRE_VOTE, 3, 9, true},  {RAFT_MSG_VOTE, 2, 8, true},
                 {RAFT_MSG_VOTE, 3, 8, false},     {RAFT_MSG_VOTE, 2, 8, true},
                 {RAFT_MSG_PRE_VOTE, 2, 8, false}, {RAFT_MSG_VOTE, 2, 7, false},
                 {RAFT_MSG_VOTE, 3, 9, true}};
    for (size_t i = 0; i < SOLO_COUNT(cases); i++) {
        struct solo_peer *peer = &solo.peers[cases[i].from];
        memory_engine_crash(solo.engine, 0);
        cr_assert_eq(solo_open(), STATUS_OK);
        peer->frames = 0;
        ask_ballot(9, cases[i].kind, cases[i].from, cases[i].term);
        range_outbox_flush(solo.worker);
        cr_assert(cases[i].kind == RAFT_MSG_PRE_VOTE || !cases[i].granted || peer->frames == 0);
        solo_settle();
        cr_assert_eq(peer->frames, 1);
        cr_assert(peer->last.kind == cases[i].kind + 1 && peer->last.to == cases[i].from);
        cr_assert_eq(peer->last.reject, !cases[i].granted);
        cr_assert_eq(peer->last.term, cases[i].granted ? cases[i].term : 8);
    }
}

Test(range_peers, a_vote_on_its_way_to_the_disk_counts_and_is_taken_over_at_birth) {
    cr_assert_eq(solo_open(), STATUS_OK);
    ask_ballot(9, RAFT_MSG_VOTE, 2, 7);
    ask_ballot(9, RAFT_MSG_VOTE, 2, 8);
    ask_ballot(10, RAFT_MSG_VOTE, 2, 6);
    ask_ballot(9, RAFT_MSG_VOTE, 3, 8);
    solo_settle();
    cr_assert(solo.peers[2].got[RAFT_MSG_VOTE_RESPONSE] == 3 && !solo.peers[2].last.reject);
    cr_assert(solo.peers[3].got[RAFT_MSG_VOTE_RESPONSE] == 1 && solo.peers[3].last.reject);
    for (uint64_t term = 7; term <= 9; term++) {
        struct raft_hard_state state = {.term = term};
        cr_assert_eq(range_ballot_take_over(solo.worker, 9, &state), term <= 8);
        cr_assert(term <= 8 ? state.term == 8 && state.vote == 2
                            : state.term == 9 && state.vote == 0);
    }
    cr_assert(!range_ballot_take_over(solo.worker, 11, &(struct raft_hard_state){0}));
}

Test(range_peers, a_vote_for_a_range_of_another_worker_is_told_to_nobody) {
    solo.config.workers = 2;
    cr_assert_eq(solo_open(), STATUS_OK);
    ask_ballot(range_store_owner(solo.store, 9) == solo.worker ? 10 : 9, RAFT_MSG_VOTE, 2, 7);
    solo_settle();
    cr_assert_eq(solo.peers[2].frames, 0);
}

static void vote_with_fault(enum status fault) {
    cr_assert_eq(solo_open(), STATUS_OK);
    solo_message(9, (struct raft_message){
                        .kind = RAFT_MSG_VOTE, .term = 7, .log = {.term = 6, .index = 11}});
    memory_engine_fail(solo.engine, MEMORY_ENGINE_READ, 0, fault);
    solo_expect_fatal("read of a vote");
}

Test(range_peers, a_vote_that_cannot_be_read_is_not_taken_for_none) {
    vote_with_fault(STATUS_IO);
}

Test(range_peers, a_corrupt_vote_is_not_taken_for_none) {
    vote_with_fault(STATUS_CORRUPTION);
}

Test(range_peers, the_first_beat_of_a_node_is_no_restart) {
    solo.config.quiesce_ticks = 5;
    solo_start();
    solo_run_us(10 * SOLO_TICK_US);
    solo.peers[2].incarnation = 1;
    solo_run_us(SOLO_TICK_US);
    cr_assert(is_quiet(SOLO_LEFT));
}

Test(range_peers, a_follower_beats_to_nodes_that_it_has_never_spoken_to) {
    solo.config.quiesce_ticks = 5;
    cr_assert_eq(solo_open(), STATUS_OK);
    solo_create(SOLO_LEFT, "", "", false);
    solo_run_us(6 * SOLO_TICK_US);
    cr_assert(solo.peers[2].beats == 1 && solo.peers[3].beats == 1);
}

Test(range_peers, a_leader_that_changes_its_worker_looks_for_whom_it_left_behind) {
    solo.config.workers = 2;
    start_quiet();
    solo.peers[3].incarnation = 0;
    solo.peers[3].ignores = ~0u;
    solo_write(solo_put("a", "1"));
    solo_run_us(30 * SOLO_TICK_US);
    range_liveness_beat(solo_replica(SOLO_MIDDLE)->worker,
                        &(struct range_arrived_beat){.from_node = 3, .beat = {1}});
    cr_assert(is_quiet(SOLO_LEFT));
    solo_migrate(SOLO_LEFT);
    solo_run_us(SOLO_TICK_US);
    cr_assert(!is_quiet(SOLO_LEFT));
}

Test(range_peers, a_message_for_a_later_replica_makes_this_one_ask_whether_it_is_gone) {
    struct raft_message for_successor = usurpation;
    for_successor.to = 8;
    solo_start();
    solo_depose(SOLO_LEFT);
    solo.peers[2].frames = 0;
    deliver(2, frame_of(for_successor));
    cr_assert(solo.peers[2].frames == 1 && solo_status(SOLO_LEFT).term < usurpation.term);
    range_outbox_add(solo_replica(SOLO_LEFT), &for_successor); /* nobody knows where that is */
    cr_assert(list_empty(&solo.worker->outbox->dirty));
}

/* ---- going quiet between writes ---- */

static void start_resting(uint32_t leads_min) {
    solo.config.quiesce_ticks = 3 * solo.config.heartbeat_ticks;
    solo.config.resting_leads_min = leads_min;
    solo.config.lease_reads = true;
    solo.peers[2].incarnation = solo.peers[3].incarnation = 1;
    solo_start();
}

static bool rests_after_a_write(void) {
    solo_write(solo_put("a", "1"));
    solo_run_us((solo.config.heartbeat_ticks - 1) * SOLO_TICK_US);
    cr_assert_not(is_quiet(SOLO_LEFT));
    solo_run_us(SOLO_TICK_US);
    return is_quiet(SOLO_LEFT);
}

Test(range_peers, only_one_of_many_leaders_goes_quiet_instead_of_a_heartbeat) {
    start_resting(3);
    cr_assert(rests_after_a_write());
    solo.store->config.resting_leads_min = 4;
    cr_assert_not(rests_after_a_write());
}

Test(range_peers, a_range_that_is_read_keeps_its_heartbeats_and_its_lease) {
    start_resting(1);
    for (uint32_t round = 0; round < 2; round++) { /* under a lease, and then without one */
        SOLO_EXPECT(solo_ask(solo_get("a", RANGE_READ_LINEARIZABLE)), RANGE_REPLY_OK);
        cr_assert_not(rests_after_a_write());
        solo_run_us(RANGE_RESTING_UNREAD_US);
        cr_assert(rests_after_a_write());
        solo_run_us(SOLO_SECOND_US);
        cr_assert(list_empty(&solo.worker->liveness->resting), "their buffers are freed");
    }
}
