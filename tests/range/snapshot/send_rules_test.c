/* Each rule of sending a snapshot by itself. The test is the receiver, a learner on node 4. */
#include "raft/internal.h"
#include "range/gc/internal.h"
#include "range/metrics.h"
#include "range/size/size.h"
#include "range/snapshot/internal.h"
#include "tests/memory_engine/memory_engine.h"
#include "tests/range/harness/script.h"

#define ROWS 10u
#define NONE UINT64_MAX

static struct range_replica *leader, *other; /* of one worker */
static uint64_t cut_index;

/* The learner says that it has nothing. */
static void ask_for_one(struct range_replica *replica, uint64_t node) {
    script_hear(node, range_replica_id(replica),
                (struct raft_message){.kind = RAFT_MSG_APPEND_RESPONSE,
                                      .term = TERM,
                                      .reject = true,
                                      .log.index = script_progress(replica, node)->next - 1});
}

static void write_rows(uint32_t count) {
    for (uint32_t i = 0; i < count; i++)
        script_put(leader, "d");
}

/* The header has left. Each row will be a chunk. */
static void init(void) {
    script_init();
    solo.store->config.snapshot_chunk_bytes = 1;
    solo.silent[4] = solo.silent[5] = true;
    leader = script_elect(script_create(script_range(2, "c", "m", "vvvll")));
    other = script_elect(script_create(script_range(4, "m", "t", "vvvll")));
    write_rows(ROWS);
    cut_index = leader->applied.applied.index;
    ask_for_one(leader, 4);
    cr_assert_eq(solo.frame_count, 1);
}

TestSuite(range_send_rules, .init = init, .fini = script_done, .timeout = 60);

/* These return how many frames come of it. */
static uint32_t acknowledge(uint64_t next, enum range_snapshot_verdict verdict) {
    struct buf frame = {0};
    uint32_t before = solo.frame_count;
    range_snapshot_encode_ack(&frame, solo.frames[0].range_id, solo.frames[0].snapshot_id, next,
                              verdict);
    cr_assert_eq(range_store_snapshot_frame(solo.store, 4, slice_from_buf(&frame)), STATUS_OK);
    buf_done(&frame);
    script_run();
    return solo.frame_count - before;
}

static uint32_t wait_us(uint64_t us) {
    uint32_t before = solo.frame_count;
    script_jump(us);
    return solo.frame_count - before;
}

static uint32_t sends(void) {
    return leader->worker->snapshots->send_count;
}

static uint64_t kept_from(void) {
    return range_snapshot_lowest_index(leader);
}

static void report_match(uint64_t index) {
    script_hear(
        4, 2,
        (struct raft_message){.kind = RAFT_MSG_APPEND_RESPONSE, .term = TERM, .log.index = index});
}

Test(range_send_rules, the_window_moves_by_true_acknowledgements_alone) {
    solo.background_held = true;
    cr_assert_eq(acknowledge(0, RANGE_SNAPSHOT_BUSY), 0);
    cr_assert_eq(acknowledge(0, RANGE_SNAPSHOT_UNKNOWN), 0);
    solo.background_held = false;
    cr_assert_eq(acknowledge(2, RANGE_SNAPSHOT_CONTINUE), 0, "chunk 1 was never sent");
    cr_assert_eq(acknowledge(1, RANGE_SNAPSHOT_CONTINUE), RANGE_SNAPSHOT_WINDOW);
    cr_assert_eq(acknowledge(3, RANGE_SNAPSHOT_CONTINUE), 2);
    cr_assert_eq(acknowledge(2, RANGE_SNAPSHOT_CONTINUE), 0);
    cr_assert_eq(wait_us(RANGE_SNAPSHOT_RESEND_US - TICK_US), 0);
    cr_assert_eq(wait_us(TICK_US), RANGE_SNAPSHOT_WINDOW);
    cr_assert_eq(solo.frames[solo.frame_count - RANGE_SNAPSHOT_WINDOW].sequence, 3);
    cr_assert_eq(acknowledge(7, RANGE_SNAPSHOT_CONTINUE), 4);
    cr_assert_eq(acknowledge(ROWS, RANGE_SNAPSHOT_CONTINUE), 0);
    cr_assert_not(range_store_has_work(solo.store));
}

Test(range_send_rules, what_is_written_behind_its_index_is_not_sent) {
    uint32_t chunks = 0;
    write_rows(3);
    for (uint64_t next = 1; next <= ROWS; next++)
        chunks += acknowledge(next, RANGE_SNAPSHOT_CONTINUE);
    cr_assert_eq(chunks, ROWS);
}

Test(range_send_rules, nothing_is_read_before_the_header_is_taken) {
    solo.background_held = true;
    ask_for_one(other, 4);
    cr_assert(sends() == 2 && !range_store_has_work(solo.store));
}

Test(range_send_rules, a_broken_stream_is_resumed_at_once) {
    range_store_unreachable(solo.store, 5);
    cr_assert_eq(wait_us(0), 0);
    range_store_unreachable(solo.store, 4);
    cr_assert_eq(wait_us(0), 1);
}

Test(range_send_rules, answers_about_another_one_are_ignored) {
    solo.frames[0].range_id = 4;
    acknowledge(0, RANGE_SNAPSHOT_REFUSED);
    solo.frames[0].range_id = 6;
    acknowledge(0, RANGE_SNAPSHOT_REFUSED);
    solo.frames[0].range_id = 2;
    solo.frames[0].snapshot_id++;
    acknowledge(0, RANGE_SNAPSHOT_REFUSED);
    cr_assert_eq(sends(), 1);
}

Test(range_send_rules, the_core_hears_of_every_failure) {
    for (int way = 0; way < 3; way++) {
        script_done();
        init();
        wait_us(RANGE_SNAPSHOT_ABANDON_US - TICK_US);
        acknowledge(1, RANGE_SNAPSHOT_CONTINUE);
        wait_us(RANGE_SNAPSHOT_ABANDON_US - TICK_US);
        cr_assert_eq(kept_from(), cut_index);
        if (way == 0) acknowledge(0, RANGE_SNAPSHOT_REFUSED);
        if (way == 1) acknowledge(0, RANGE_SNAPSHOT_UNKNOWN);
        if (way == 2) wait_us(TICK_US);
        cr_assert(sends() == 0 && kept_from() == NONE);
        cr_assert_eq(script_progress(leader, 4)->state, RAFT_PROGRESS_PROBE);
        cr_assert_eq(script_progress(leader, 4)->next, 1);
    }
}

Test(range_send_rules, ends_when_it_is_of_no_use_and_leaves_the_others) {
    for (int way = 0; way < 4; way++) {
        script_done();
        init();
        ask_for_one(other, 4);
        script_change(leader, (struct range_replica_change){RANGE_REMOVE, 5}, CONF);
        solo.background_held = true;
        acknowledge(1, RANGE_SNAPSHOT_CONTINUE);
        cr_assert_eq(kept_from(), cut_index);
        if (way == 0) report_match(cut_index);
        if (way == 1)
            script_change(leader, (struct range_replica_change){RANGE_REMOVE, 4}, CONF + 1);
        if (way == 2) script_follow(leader, 2);
        if (way == 3) script_remove(leader);
        cr_assert(range_snapshot_reads(leader->worker, &leader->descriptor),
                  "its job is under way");
        solo.background_held = false;
        cr_assert_eq(wait_us(0), 0);
        cr_assert(sends() == 1 && kept_from() == NONE, "way %d", way);
        cr_assert_not(range_snapshot_reads(leader->worker, &leader->descriptor));
    }
}

Test(range_send_rules, each_receiver_has_its_own_and_the_oldest_keeps_the_log) {
    script_commit(leader, RANGE_ENTRY_MERGE_BEGIN, BYTES(SPAN, CONF, 9, 1, 1));
    ask_for_one(leader, 5);
    cr_assert(sends() == 2 && kept_from() == cut_index);
    struct range_snapshot_header header;
    cr_assert_eq(range_snapshot_decode_header(solo.frames[1].body, &header), STATUS_OK);
    cr_assert_eq(header.range_state.merge.id, cut_index + 1);
    cr_assert_eq(header.state.last_commit_ts, leader->applied.last_commit_ts);
    range_descriptor_done(&header.descriptor);
    write_rows(RANGE_LOG_TAIL + 1);
    solo.frames[0] = solo.frames[1];
    acknowledge(0, RANGE_SNAPSHOT_INSTALLED);
    cr_assert(sends() == 1 && kept_from() == cut_index);
}

Test(range_send_rules, one_under_way_is_kept_while_the_log_goes_on_behind_it) {
    struct raft_snapshot snapshot;
    struct raft_message message = {
        .kind = RAFT_MSG_SNAPSHOT, .to = REPLICA(4), .snapshot = &snapshot};
    write_rows(2);
    cr_assert_eq(range_snapshot_cut(leader, REPLICA(6), &snapshot), STATUS_BUSY);
    leader->host.log.first_index = cut_index + 1;
    cr_assert_eq(range_snapshot_cut(leader, REPLICA(4), &snapshot), STATUS_OK);
    range_snapshot_start(leader, &message);
    cr_assert(snapshot.id.index == cut_index && solo.frame_count == 1);
    leader->host.log.first_index++;
    cr_assert_eq(range_snapshot_cut(leader, REPLICA(4), &snapshot), STATUS_OK);
    cr_assert(snapshot.id.index == cut_index + 2 && sends() == 1);
    snapshot.id.index = cut_index; /* the core's message for the one that was given up */
    range_snapshot_start(leader, &message);
    cr_assert(solo.frame_count == 1 && script_progress(leader, 4)->state == RAFT_PROGRESS_PROBE);
}

Test(range_send_rules, only_one_that_is_turned_away_for_long_yields_to_another_node) {
    struct raft_snapshot snapshot;
    for (int taken = 0; taken < 2; taken++) {
        script_done();
        init();
        solo.store->config.snapshots_max = 1;
        if (taken) acknowledge(1, RANGE_SNAPSHOT_CONTINUE);
        wait_us(RANGE_SNAPSHOT_YIELD_US - TICK_US);
        cr_assert_eq(range_snapshot_cut(other, REPLICA(5), &snapshot), STATUS_BUSY);
        wait_us(TICK_US);
        cr_assert_eq(range_snapshot_cut(other, REPLICA(4), &snapshot), STATUS_BUSY);
        cr_assert_eq(range_snapshot_cut(other, REPLICA(5), &snapshot),
                     taken ? STATUS_BUSY : STATUS_OK);
        cr_assert(sends() == 1 && kept_from() == (taken ? cut_index : NONE));
    }
}

Test(range_send_rules, the_rate_is_kept_and_little_is_saved_up) {
    int64_t *tokens = &leader->worker->snapshots->tokens;
    solo.store->config.snapshot_bytes_per_s = 100;
    wait_us(0);
    cr_assert_eq(*tokens, RANGE_SNAPSHOT_CHUNK_BYTES);
    *tokens = 0;
    cr_assert_eq(acknowledge(1, RANGE_SNAPSHOT_CONTINUE), 0);
    cr_assert_eq(wait_us(TICK_US), 1);
    *tokens = -1000;
    cr_assert_eq(wait_us(SECOND_US / 2), 0, "what is sent again counts, too");
    cr_assert_eq(*tokens, -950);
    wait_us(5 * SECOND_US);
    cr_assert_eq(*tokens, -850);
    solo.store->config.snapshot_bytes_per_s = 100000000;
    wait_us(SECOND_US);
    wait_us(TICK_US);
    cr_assert_eq(*tokens, 10000000);
}

/* After a fifth of a second, in which all workers have worked for so many percent of the time. */
static int64_t mib_per_s_when_busy(uint64_t percent) {
    leader->worker->worked_total_us += solo.store->worker_count * percent * SECOND_US / 5 / 100;
    wait_us(SECOND_US / 5);
    return atomic_load(&metric_range_snapshot_limit_bytes_per_s.value) >> 20;
}

Test(range_send_rules, without_a_limit_the_rate_follows_what_the_node_has_to_spare) {
    solo.store->config.snapshot_bytes_per_s = 100 << 20;
    cr_assert_eq(mib_per_s_when_busy(0), 100);
    solo.store->config.snapshot_bytes_per_s = 0;
    cr_assert_eq(mib_per_s_when_busy(60), 32);
    cr_assert_eq(mib_per_s_when_busy(0), 32 + 512);
    cr_assert_eq(mib_per_s_when_busy(25), 32 + 256);
    cr_assert_eq(mib_per_s_when_busy(60), 32);
}

Test(range_send_rules, only_workers_that_send_share_the_rate) {
    struct range_worker *idle = solo.store->workers[solo.store->workers[0] == leader->worker];
    idle->snapshots->send_count++;
    leader->worker->now_us = leader->worker->snapshots->refill_us;
    solo.store->config.snapshot_bytes_per_s = 100 << 20;
    range_snapshot_pump(leader->worker);
    idle->snapshots->send_count--;
    cr_assert_eq(atomic_load(&metric_range_snapshot_limit_bytes_per_s.value), 50 << 20);
}

/* The thread that reads its chunks may be installing another large snapshot. */
Test(range_send_rules, one_that_has_nothing_to_send_keeps_both_ends_from_giving_up) {
    solo.background_held = true;
    acknowledge(1, RANGE_SNAPSHOT_CONTINUE);
    for (int i = 0; i < 4; i++) {
        cr_assert_eq(wait_us(RANGE_SNAPSHOT_ABANDON_US / 2), 1);
        cr_assert_eq(solo.frames[solo.frame_count - 1].sequence, UINT64_MAX);
        cr_assert_eq(wait_us(TICK_US), 0);
        acknowledge(1, RANGE_SNAPSHOT_CONTINUE);
    }
    cr_assert_eq(kept_from(), cut_index);
}

Test(range_send_rules, the_log_is_kept_for_the_receiver_while_it_follows) {
    for (int way = 0; way < 5; way++) {
        script_done();
        init();
        write_rows(RANGE_LOG_TAIL + 2);
        acknowledge(0, RANGE_SNAPSHOT_INSTALLED);
        cr_assert_eq(script_progress(leader, 4)->next, cut_index + 1);
        cr_assert(kept_from() == cut_index && range_snapshot_lowest_index(other) == NONE);
        range_snapshot_outrun(leader, cut_index);
        range_snapshot_outrun(other, NONE);
        script_follow(other, 2);
        wait_us(RANGE_SNAPSHOT_ABANDON_US - TICK_US);
        report_match(cut_index + 1);
        wait_us(RANGE_SNAPSHOT_ABANDON_US - TICK_US);
        cr_assert_eq(kept_from(), cut_index + 1);
        if (way == 0) report_match(cut_index + 2);
        if (way == 1) range_snapshot_outrun(leader, cut_index + 2);
        if (way == 2) script_change(leader, (struct range_replica_change){RANGE_REMOVE, 4}, CONF);
        if (way == 3) script_follow(leader, 2);
        wait_us(way == 4 ? TICK_US : 0);
        cr_assert_eq(kept_from(), NONE, "way %d", way);
    }
}

static void read_chunks(void) {
    cr_assert(range_store_work(solo.store));
}

static void send_with_fault(enum status fault) {
    solo.background_held = true;
    acknowledge(1, RANGE_SNAPSHOT_CONTINUE);
    memory_engine_fail(solo.engine, MEMORY_ENGINE_READ, 0, fault);
    cr_assert(solo_dies(read_chunks, ""));
}

Test(range_send_rules, a_failed_read_is_never_taken_for_the_end_of_the_range) {
    send_with_fault(STATUS_IO);
}

Test(range_send_rules, corruption_is_never_taken_for_the_end_of_the_range) {
    send_with_fault(STATUS_CORRUPTION);
}

Test(range_send_rules, its_replica_stays_with_its_worker_meanwhile) {
    write_rows(RANGE_LOG_TAIL + 1);
    cr_assert(range_migration_begin(leader->worker, 2, 1));
    acknowledge(0, RANGE_SNAPSHOT_INSTALLED);
    cr_assert_eq(leader->worker->index, 0, "the log is kept by this worker");
    ask_for_one(leader, 5);
    solo.frames[0] = solo.frames[1];
    solo.background_held = true;
    acknowledge(1, RANGE_SNAPSHOT_CONTINUE);
    script_follow(leader, 2);
    cr_assert_eq(leader->worker->index, 0, "chunks are being read");
    solo.background_held = false;
    script_run();
    cr_assert_eq(leader->worker->index, 1);
}

Test(range_send_rules, the_cores_message_may_outlive_its_cut) {
    struct raft_snapshot snapshot = {.id.index = cut_index};
    range_snapshot_abort_sends(leader);
    range_snapshot_start(leader, &(struct raft_message){.to = REPLICA(4), .snapshot = &snapshot});
    cr_assert_eq(script_progress(leader, 4)->state, RAFT_PROGRESS_PROBE);
}

/* Only this worker knows of the snapshot, so the new half must not leave it either. */
Test(range_send_rules, holds_the_safe_point_of_keys_that_were_split_off) {
    const struct range_safe_point point = {.safe_point = 50};
    struct raft_log_id id;
    script_commit(leader, RANGE_ENTRY_SPLIT, BYTES(SPAN, CONF, 7, REPLICA(1), 'd'));
    struct range_replica *replicas[] = {leader, script_find(7), other};
    if (!replicas[1]->leads) script_elect(replicas[1]);
    cr_assert(range_migration_begin(leader->worker, 7, 1));
    for (size_t i = 0; i < COUNT(replicas); i++)
        cr_assert_eq(range_safe_point_propose(replicas[i], &point, &id), STATUS_OK);
    script_pass(2 * SECOND_US);
    for (size_t i = 0; i < COUNT(replicas); i++)
        cr_assert_eq(replicas[i]->forgetting->engine_safe_point, replicas[i] == other ? 50 : 0);
    acknowledge(0, RANGE_SNAPSHOT_INSTALLED);
    script_pass(2 * SECOND_US);
    for (size_t i = 0; i < COUNT(replicas); i++)
        cr_assert_eq(replicas[i]->forgetting->engine_safe_point, 50);
}

Test(range_send_rules, compaction_stops_at_the_snapshot_up_to_a_limit_of_its_own) {
    solo.store->config.log_compact_step = 1;
    solo.store->config.log_entries_kept = 2;
    solo.store->config.log_snapshot_entries = 8;
    write_rows(8);
    cr_assert_eq(leader->applied.truncated.index, cut_index);
    write_rows(1);
    cr_assert_eq(leader->applied.truncated.index, cut_index + 1);
    acknowledge(0, RANGE_SNAPSHOT_REFUSED);
    write_rows(1);
    cr_assert_eq(leader->applied.truncated.index, leader->applied.applied.index - 2);
}

/* Its snapshot takes eight times as long, so eight times as much is written meanwhile. */
Test(range_send_rules, a_large_range_keeps_more_log) {
    solo.store->config.log_compact_step = 1;
    solo.store->config.log_entries_kept = 2;
    solo.store->config.log_snapshot_entries = 8;
    range_size_received(leader, UINT64_C(4) << 30);
    write_rows(64);
    cr_assert_eq(leader->applied.truncated.index, cut_index);
    write_rows(1);
    cr_assert_eq(leader->applied.truncated.index, cut_index + 1);
    acknowledge(0, RANGE_SNAPSHOT_REFUSED);
    write_rows(1);
    cr_assert_eq(leader->applied.truncated.index, leader->applied.applied.index - 16);
}
