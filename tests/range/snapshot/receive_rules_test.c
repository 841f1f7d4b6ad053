/* Each rule of receiving a snapshot by itself. The test is the sender, on node 2. */
#include "raft/internal.h"
#include "raft/message_codec.h"
#include "range/metrics.h"
#include "range/replica/internal.h"
#include "range/snapshot/internal.h"
#include "storage/limits.h"
#include "storage/mvcc.h"
#include "tests/memory_engine/memory_engine.h"
#include "tests/range/harness/descriptor_equal.h"
#include "tests/range/harness/script.h"
#include "txn/locks/locks.h"

TestSuite(range_receive_rules, .init = script_init, .fini = script_done, .timeout = 60);

#define INDEX 50u
#define NO_ANSWER ((enum range_snapshot_verdict)0)

/* The stream that is being sent. */
static struct stream {
    uint64_t range_id, id, sequence;
    struct range_snapshot_header header;
    struct raft_snapshot snapshot;
    struct raft_message message;
    struct range_snapshot_chunk totals;
    bool trailing; /* a byte behind the message */
} stream;

static void prepare_with(struct range_descriptor descriptor) {
    descriptor.epoch.span_version = SPAN + 5;
    stream = (struct stream){
        .range_id = descriptor.range_id,
        .id = stream.id + 1,
        .sequence = 1,
        .header = {.from_node = 2,
                   .state = {.applied = {TERM + 1, INDEX}, .last_commit_ts = 5000},
                   .descriptor = descriptor},
        .snapshot = {.id = {TERM + 1, INDEX}, .conf = range_conf_from_descriptor(&descriptor)},
        .message = {.kind = RAFT_MSG_SNAPSHOT,
                    .from = REPLICA(2),
                    .to = descriptor.replicas[0].replica_id,
                    .term = TERM + 1,
                    .snapshot = &stream.snapshot}};
}

static void prepare(uint64_t range_id, const char *start, const char *end) {
    prepare_with(script_range(range_id, start, end, "vvv"));
}

/* The last one since it was last asked. */
static enum range_snapshot_verdict answer(void) {
    enum range_snapshot_verdict verdict = NO_ANSWER;
    script_run();
    if (solo.frame_count == 0) return verdict;
    solo.frames[0] = solo.frames[solo.frame_count - 1];
    solo.frame_count = 0;
    cr_assert(solo.frames[0].snapshot_id == stream.id &&
              solo.frames[0].range_id == stream.range_id);
    cr_assert_eq(range_snapshot_decode_ack(solo.frames[0].body, &verdict), STATUS_OK);
    return verdict;
}

static enum range_snapshot_verdict send_take(struct buf *frame) {
    cr_assert_eq(range_store_snapshot_frame(solo.store, 2, slice_from_buf(frame)), STATUS_OK);
    buf_done(frame);
    return answer();
}

static enum range_snapshot_verdict header(void) {
    struct buf frame = {0}, message = {0};
    raft_encode_message(&message, &stream.message);
    if (stream.trailing) buf_append_byte(&message, 0);
    stream.header.raft_message = slice_from_buf(&message);
    range_snapshot_encode_header(&frame, stream.range_id, stream.id, &stream.header);
    buf_done(&message);
    return send_take(&frame);
}

static enum range_snapshot_verdict chunk(struct slice records, bool last) {
    struct buf frame = {0};
    stream.totals.last = last;
    stream.totals.stream_checksum = range_snapshot_chain(stream.totals.stream_checksum, records);
    range_snapshot_encode_chunk(&frame, stream.range_id, stream.id, stream.sequence++,
                                &stream.totals, records);
    return send_take(&frame);
}

static enum range_snapshot_verdict finish(void) {
    return chunk(SLICE_EMPTY, true);
}

/* A chunk with the lowest row that the key can have in the family, and `padding` bytes more. */
static enum range_snapshot_verdict row(enum storage_family family, const char *key,
                                       size_t padding) {
    struct buf records = {0}, begin = {0}, end = {0};
    mvcc_span_bounds(family, slice_from_text(key), SLICE_EMPTY, &begin, &end);
    while (padding-- > 0)
        buf_append_byte(&begin, 1);
    range_snapshot_encode_record(&records, family, slice_from_buf(&begin), BYTES(1));
    stream.totals.record_count++;
    enum range_snapshot_verdict verdict = chunk(slice_from_buf(&records), false);
    buf_done(&records);
    buf_done(&begin);
    buf_done(&end);
    return verdict;
}

static void begin(uint64_t range_id, const char *start, const char *end) {
    prepare(range_id, start, end);
    cr_assert_eq(header(), RANGE_SNAPSHOT_CONTINUE);
    cr_assert_eq(solo.frames[0].sequence, 1);
}

static uint32_t receives(void) {
    return solo.store->workers[0]->snapshots->receive_count;
}

/* All is staged; the installation waits for `background_held`. */
static void finish_but_hold(void) {
    solo.background_held = true;
    cr_assert_eq(finish(), NO_ANSWER);
    cr_assert(range_store_work(solo.store));
    cr_assert_eq(answer(), NO_ANSWER);
}

Test(range_receive_rules, a_short_key_must_be_sound_and_lie_in_the_range) {
    const struct slice keys[] = {BYTES('d', 0, 1), BYTES(0xff, 0xff, 0, 0x12, 0, 't', 0, 1)};
    for (size_t i = 0; i < 2; i++) {
        struct buf records = {0};
        begin(2, "c", "m");
        range_snapshot_encode_short_record(&records, STORAGE_LOCK, keys[i], BYTES(1));
        cr_assert_eq(chunk(slice_from_buf(&records), false), RANGE_SNAPSHOT_REFUSED, "key %zu", i);
        buf_done(&records);
    }
}

/* ---- the header ---- */

Test(range_receive_rules, a_header_that_contradicts_itself_is_refused) {
    for (int flaw = 0; flaw < 11; flaw++) {
        prepare(2, "c", "m");
        if (flaw == 0) stream.header.from_node = 3;
        if (flaw == 1) stream.range_id = 4;
        if (flaw == 2) stream.message.to = REPLICA(3);
        if (flaw == 3) prepare_with(script_range(2, "c", "m", "-vv"));
        if (flaw == 4) stream.snapshot.conf.voters.count--;
        if (flaw == 5) stream.snapshot.id.index++;
        if (flaw == 6) stream.snapshot.id.term--;
        if (flaw == 7) stream.message.term--;
        if (flaw == 8) stream.snapshot.id.index = stream.header.state.applied.index = 0;
        if (flaw == 9) stream.trailing = true;
        if (flaw == 10)
            stream.message = (struct raft_message){RAFT_MSG_HEARTBEAT, REPLICA(2), REPLICA(1), 9};
        cr_assert_eq(header(), RANGE_SNAPSHOT_REFUSED, "flaw %d", flaw);
        cr_assert_eq(receives(), 0);
    }
}

static void prepare_for(uint64_t replica_id) {
    struct range_descriptor descriptor = script_range(2, "c", "m", "vvv--");
    descriptor.replicas[0].replica_id = replica_id;
    prepare_with(descriptor);
}

Test(range_receive_rules, a_replica_takes_none_of_a_former_leader_or_for_its_successor) {
    struct range_replica *replica = script_follower(2, "c", "m");
    prepare_for(REPLICA(4));
    cr_assert_eq(header(), RANGE_SNAPSHOT_REFUSED);
    script_follow(replica, 2);
    begin(2, "c", "m");
    script_pass(TICK_US);
    cr_assert_eq(answer(), NO_ANSWER);
    script_follow(replica, 3);
    script_pass(TICK_US);
    cr_assert(answer() == RANGE_SNAPSHOT_INSTALLED && receives() == 0);
    cr_assert_eq(header(), RANGE_SNAPSHOT_REFUSED);
}

Test(range_receive_rules, a_tombstone_gives_way_to_a_later_replica_alone) {
    script_remove(script_follower(2, "c", "m"));
    prepare_for(REPLICA(1));
    cr_assert_eq(header(), RANGE_SNAPSHOT_REFUSED);
    prepare_for(REPLICA(4));
    cr_assert_eq(header(), RANGE_SNAPSHOT_CONTINUE);
    cr_assert_eq(finish(), RANGE_SNAPSHOT_INSTALLED);
    cr_assert_eq(script_find(2)->replica_id, REPLICA(4));
}

Test(range_receive_rules, one_that_the_log_has_overtaken_is_not_needed) {
    for (int finishes = 0; finishes < 2; finishes++) {
        script_reset();
        struct range_replica *replica = script_follower(2, "c", "m");
        prepare(2, "c", "m");
        stream.snapshot.id = stream.header.state.applied =
            (struct raft_log_id){TERM, RANGE_INITIAL_INDEX + 1};
        cr_assert_eq(header(), RANGE_SNAPSHOT_CONTINUE);
        script_commit(replica, RANGE_ENTRY_MERGE_END, BYTES(1));
        if (!finishes) script_pass(TICK_US);
        cr_assert_eq(finishes ? finish() : answer(), RANGE_SNAPSHOT_INSTALLED);
        script_forget();
        cr_assert_eq(header(), RANGE_SNAPSHOT_INSTALLED);
        cr_assert_eq(script_sent(2, RAFT_MSG_APPEND_RESPONSE)->message.log.index,
                     stream.snapshot.id.index);
        cr_assert(receives() == 0 && replica->descriptor.epoch.span_version == SPAN);
    }
}

Test(range_receive_rules, too_many_or_too_little_room_is_busy_and_holds_no_keys) {
    solo.store->config.snapshots_max = 2;
    begin(2, "c", "d");
    begin(4, "d", "e");
    struct stream second = stream;
    prepare(6, "e", "f");
    cr_assert_eq(header(), RANGE_SNAPSHOT_BUSY);
    cr_assert_eq(solo.store->spans->count, 2);
    stream = second;
    solo.background_held = true;
    range_store_set_room(solo.store, RANGE_ROOM_NONE, BYTES('x'));
    cr_assert_eq(answer(), RANGE_SNAPSHOT_REFUSED);
    range_snapshot_refuse_staged(solo.store->workers[0]);
    script_jump(RANGE_SNAPSHOT_ABANDON_US);
    cr_assert_eq(finish(), RANGE_SNAPSHOT_UNKNOWN);
    solo.background_held = false;
    cr_assert(answer() == NO_ANSWER && receives() == 0);
    cr_assert_eq(header(), RANGE_SNAPSHOT_BUSY);
}

/* ---- chunks; for a birth, and for a replica that is there ---- */

static void begin_anew(bool exists) {
    script_reset();
    if (exists) script_follower(2, "c", "m");
    begin(2, "c", "m");
}

Test(range_receive_rules, repeated_and_early_frames_hear_what_is_expected) {
    for (int exists = 0; exists < 2; exists++) {
        begin_anew(exists);
        cr_assert_eq(row(STORAGE_DATA, "c", 8), RANGE_SNAPSHOT_CONTINUE);
        cr_assert(header() == RANGE_SNAPSHOT_CONTINUE && solo.frames[0].sequence == 2);
        struct stream before = stream;
        for (uint64_t sequence = 1; sequence <= 3; sequence += 2) {
            stream.sequence = sequence;
            cr_assert(finish() == RANGE_SNAPSHOT_CONTINUE && solo.frames[0].sequence == 2);
        }
        stream.id++;
        cr_assert_eq(finish(), RANGE_SNAPSHOT_UNKNOWN);
        stream = before;
        cr_assert_eq(finish(), RANGE_SNAPSHOT_INSTALLED);
        cr_assert_eq(script_sent(2, RAFT_MSG_APPEND_RESPONSE)->message.log.index, INDEX);
        script_follow(script_find(2), 3);
        cr_assert(finish() == RANGE_SNAPSHOT_INSTALLED && header() == RANGE_SNAPSHOT_INSTALLED);
        cr_assert(receives() == 0 && script_has_rows("c", "d"));
    }
}

Test(range_receive_rules, a_new_one_replaces_one_that_is_being_staged) {
    for (int exists = 0; exists < 2; exists++) {
        begin_anew(exists);
        solo.background_held = true;
        row(STORAGE_DATA, "d", 8);
        begin(2, "c", "m");
        solo.background_held = false;
        cr_assert_eq(finish(), RANGE_SNAPSHOT_INSTALLED);
        cr_assert(receives() == 0 && !script_has_rows("c", "m"));
    }
}

Test(range_receive_rules, nothing_disturbs_one_that_is_whole) {
    for (int exists = 0; exists < 2; exists++) {
        begin_anew(exists);
        finish_but_hold();
        stream.sequence--;
        cr_assert(header() == NO_ANSWER);
        cr_assert_eq(finish(), RANGE_SNAPSHOT_BUSY,
                     "or its sender gives up on a long installation");
        stream.id++;
        cr_assert_eq(header(), RANGE_SNAPSHOT_BUSY);
        stream.id--;
        script_hear(2, 2, (struct raft_message){.kind = RAFT_MSG_HEARTBEAT, .term = TERM + 1});
        range_snapshot_refuse_staged(solo.store->workers[0]);
        struct range_descriptor heir = script_range(8, "", "", "vvv");
        heir.epoch.span_version = 99;
        range_inbox_overlapped(solo.store, 2, &heir);
        script_forget();
        script_jump(RANGE_SNAPSHOT_ABANDON_US);
        cr_assert_eq(solo.sent_count, 0);
        solo.background_held = false;
        cr_assert_eq(answer(), RANGE_SNAPSHOT_INSTALLED);
        cr_assert_eq(script_find(2)->applied.applied.index, INDEX);
    }
}

Test(range_receive_rules, is_given_up_after_silence_and_not_while_chunks_come) {
    begin(2, "c", "m");
    for (int i = 0; i < 2; i++) {
        script_jump(RANGE_SNAPSHOT_ABANDON_US - TICK_US);
        cr_assert_eq(chunk(SLICE_EMPTY, false), RANGE_SNAPSHOT_CONTINUE);
    }
    script_jump(RANGE_SNAPSHOT_ABANDON_US);
    cr_assert_eq(receives(), 0);
}

Test(range_receive_rules, ends_when_its_replica_is_created_or_removed) {
    begin(2, "c", "m");
    struct range_replica *replica = script_follower(2, "c", "m");
    cr_assert_eq(receives(), 0);
    begin(2, "c", "m");
    script_remove(replica);
    cr_assert_eq(receives(), 0);
}

Test(range_receive_rules, keeps_one_window_of_chunks_while_it_stages) {
    begin(2, "c", "m");
    solo.background_held = true;
    for (uint32_t i = 0; i <= RANGE_SNAPSHOT_WINDOW; i++)
        cr_assert_eq(chunk(SLICE_EMPTY, false), NO_ANSWER);
    cr_assert_eq(finish(), RANGE_SNAPSHOT_CONTINUE);
    solo.background_held = false;
    cr_assert_eq(answer(), RANGE_SNAPSHOT_CONTINUE);
    cr_assert_eq(solo.frames[0].sequence, RANGE_SNAPSHOT_WINDOW + 2);
}

Test(range_receive_rules, records_lie_in_the_range_in_order_and_add_up) {
    for (int flaw = 0; flaw < 11; flaw++) {
        begin(2, "c", "m");
        cr_assert_eq(row(STORAGE_LOCK, "c", 0), RANGE_SNAPSHOT_CONTINUE);
        solo.background_held = true; /* so the flaw is staged together with a sound chunk */
        row(STORAGE_LOCK, "e", 0);
        if (flaw == 0) row(STORAGE_LOCK, "e", 0);
        if (flaw == 1) row(STORAGE_LOCK, "d", 0);
        if (flaw == 2) row(STORAGE_DATA, "f", 8);
        if (flaw == 3) row(STORAGE_LOCK, "m", 0);
        if (flaw == 4) row(STORAGE_META, "b", 0);
        if (flaw == 5) row(STORAGE_LOCK, "f", STORAGE_KEY_BYTES_MAX);
        if (flaw == 6) chunk(BYTES(STORAGE_RAFT, 1, 'f', 0), false);
        if (flaw == 7) chunk(BYTES(STORAGE_LOCK, 9), false);
        if (flaw == 8) stream.totals.record_count++;
        if (flaw == 9) stream.totals.stream_checksum++;
        if (flaw == 10) finish(); /* a chunk follows the last one */
        chunk(SLICE_EMPTY, flaw >= 8);
        solo.background_held = false;
        cr_assert_eq(answer(), RANGE_SNAPSHOT_REFUSED, "flaw %d", flaw);
        cr_assert(receives() == 0 && !script_find(2));
    }
}

static void send_the_rest(void) {
    row(STORAGE_DATA, "d", 8);
    finish_but_hold();
    cr_assert(range_store_work(solo.store));
}

Test(range_receive_rules, a_disk_that_fails_stops_the_node) {
    begin(2, "c", "m");
    cr_assert_not(solo_dies(send_the_rest, ""));
    for (uint64_t writes = 0; writes < 2; writes++) {
        memory_engine_fail(solo.engine, MEMORY_ENGINE_WRITE, writes, STATUS_IO);
        cr_assert(solo_dies(send_the_rest, ""));
    }
    memory_engine_fail_after(solo.engine, 0, STATUS_OK);
    finish_but_hold();
    solo.background_held = false;
    memory_engine_fail(solo.engine, MEMORY_ENGINE_SYNC, 0, STATUS_IO);
    cr_assert(solo_dies(script_run, ""));
}

/* ---- installing ---- */

Test(range_receive_rules, the_replica_becomes_all_that_the_header_says) {
    for (int exists = 0; exists < 2; exists++) {
        script_reset();
        solo.store->config.quiesce_ticks = 15;
        if (exists) script_follower(2, "c", "m");
        prepare_with(script_range(2, "c", "m", "vv-l"));
        stream.header.range_state =
            (struct range_state){.safe_point = 70, .merge = {.id = 40, .right_id = 9}};
        cr_assert(header() == RANGE_SNAPSHOT_CONTINUE && finish() == RANGE_SNAPSHOT_INSTALLED);
        cr_assert_not_null(idmap_get(&script_find(2)->worker->outbox->peers, 4), "it gets beats");
        for (int restarts = 0; restarts < 2; restarts++) {
            const struct range_replica *replica = script_find(2);
            cr_assert(range_descriptor_equal(&replica->descriptor, &stream.header.descriptor));
            cr_assert(replica->range_state.safe_point == 70 && range_merge_binds(replica));
            cr_assert(replica->applied.last_commit_ts == 5000 &&
                      raft_term(replica->raft) == TERM + 1);
            cr_assert(replica->forgetting->engine_safe_point == 70 ||
                      !list_empty(&replica->forgetting->in_publishing));
            script_restart();
        }
    }
}

Test(range_receive_rules, a_birth_keeps_its_vote_and_hears_what_was_said_meanwhile) {
    script_jump(10 * SECOND_US);
    begin(2, "c", "m");
    script_hear(3, 2, (struct raft_message){.kind = RAFT_MSG_VOTE, .term = 9, .log = {8, 60}});
    finish_but_hold();
    script_hear(3, 2, (struct raft_message){.kind = RAFT_MSG_HEARTBEAT, .term = 9});
    solo.background_held = false;
    script_run();
    cr_assert_eq(raft_leader(script_find(2)->raft), REPLICA(3));
    script_restart();
    cr_assert_eq(script_find(2)->raft->vote, REPLICA(3));
}

Test(range_receive_rules, what_was_known_of_the_old_content_is_forgotten) {
    struct range_replica *replica = script_leader(2, "c", "m");
    script_lock(replica, "e");
    for (int i = 0; i < 4; i++)
        script_count(replica, "d"); /* so that its value is cached */
    replica->last_deletion_ts = 0;
    begin(2, "c", "m");
    cr_assert_eq(finish(), RANGE_SNAPSHOT_INSTALLED);
    cr_assert(replica->effects->newest == 0 && replica->log_bytes == 0);
    cr_assert_geq(replica->last_deletion_ts, replica->applied.last_commit_ts);
    cr_assert_eq(replica->applying->entry_commands, RANGE_ENTRY_APPLIED_UNKNOWN);
    cr_assert_eq(range_locks_count(solo.store), 0);
    solo.next_ts = 9000;
    cr_assert_eq(script_count(script_elect(replica), "d"), 1);
}

Test(range_receive_rules, read_goes_on_when_a_snapshot_frees_its_key) {
    struct range_replica *replica = script_leader(2, "c", "m");
    struct slice key = SLICE_LITERAL("e");
    script_lock(replica, "e");
    script_follow(replica, 2);
    struct buf body = {0}; /* a safe point that is not below the lock, as after a merge */
    encode_u64(&body, replica->applied.last_commit_ts);
    encode_u64(&body, 0);
    buf_append(&body, BYTES(0, 0));
    script_commit(replica, RANGE_ENTRY_SAFE_POINT, slice_from_buf(&body));
    buf_done(&body);
    const struct range_reply *read = script_ask(
        replica,
        (struct range_request){
            .kind = RANGE_GET, .read_mode = RANGE_READ_STALE, .key_count = 1, .keys = &key});
    prepare(2, "c", "m");
    stream.header.range_state = replica->range_state;
    stream.header.descriptor.epoch.span_version = SPAN;
    cr_assert_eq(header(), RANGE_SNAPSHOT_CONTINUE);
    cr_assert_eq(read->code, UNANSWERED);
    cr_assert_eq(finish(), RANGE_SNAPSHOT_INSTALLED);
    cr_assert_eq(read->code, RANGE_REPLY_OK);
}

Test(range_receive_rules, proposals_that_it_may_hold_are_unknown) {
    struct range_replica *replica = script_leader(2, "c", "m");
    const struct range_reply *replies[3];
    prepare(2, "c", "m");
    stream.snapshot.id.index = stream.header.state.applied.index = script_last_index(replica) + 1;
    solo.silent[2] = solo.silent[3] = true;
    for (size_t i = 0; i < COUNT(replies); i++) {
        replies[i] = script_put(replica, "d");
        script_pass(DELAY_PREVIOUS_ENTRY_US + TICK_US);
    }
    cr_assert(header() == RANGE_SNAPSHOT_CONTINUE && finish() == RANGE_SNAPSHOT_INSTALLED);
    cr_assert(replies[0]->code == RANGE_REPLY_UNKNOWN && replies[1]->code == RANGE_REPLY_UNKNOWN);
    cr_assert_eq(replies[2]->code, UNANSWERED);
}

Test(range_receive_rules, after_a_missed_split_the_rows_and_locks_of_the_rest_go) {
    for (int endless = 0; endless < 2; endless++) {
        script_reset();
        script_lock(script_leader(3, "", "c"), "a");
        script_lock(script_leader(2, "c", endless ? "" : "t"), "n");
        begin(2, "c", "m");
        cr_assert_eq(finish(), RANGE_SNAPSHOT_INSTALLED);
        cr_assert(script_has_rows("a", "c") && !script_has_rows("c", ""));
        cr_assert_eq(range_locks_count(solo.store), 1);
    }
}

/* Ranges 2, 4, 5 and 6 begin at c, f, m and t. */
static void create_four(void) {
    script_reset();
    script_follower(2, "c", "f");
    script_put(script_leader(4, "f", "m"), "g");
    script_put(script_leader(5, "m", "t"), "s");
    script_lock(script_leader(6, "t", ""), "z");
}

Test(range_receive_rules, after_missed_merges_all_who_were_absorbed_go) {
    const char *ends[] = {"p", "t", "w", ""};
    for (size_t i = 0; i < COUNT(ends); i++) {
        create_four();
        begin(2, "c", ends[i]);
        row(STORAGE_DATA, "n", 8);
        cr_assert_eq(finish(), RANGE_SNAPSHOT_INSTALLED);
        cr_assert(!script_has_rows("c", "n") && script_has_rows("n", "o") &&
                  !script_has_rows("o", "t"));
        cr_assert_eq(script_has_rows("t", ""), i < 2);
        cr_assert_eq(range_locks_count(solo.store), i < 2);
        script_restart();
        cr_assert(!script_find(4)->raft && (script_find(6)->raft != NULL) == (i < 2));
        cr_assert_eq(script_put(script_find(5), "n")->descriptor->range_id, 2);
    }
}

Test(range_receive_rules, takes_no_keys_of_a_range_that_may_live) {
    create_four();
    prepare(2, "c", "");
    script_stall(1, true);
    cr_assert_eq(header(), RANGE_SNAPSHOT_BUSY);
    script_stall(1, false);
    range_remove_begin(script_find(5));
    cr_assert_eq(header(), RANGE_SNAPSHOT_BUSY, "its rows are being deleted");
    begin(7, "m", "t");
    prepare(2, "c", "");
    cr_assert_eq(header(), RANGE_SNAPSHOT_BUSY, "another one is being born there");
    script_commit(script_find(4), RANGE_ENTRY_RAISE_EPOCH, BYTES(SPAN + 5, 0, 0, 0, 0, 0, 0, 0));
    cr_assert_eq(header(), RANGE_SNAPSHOT_REFUSED);
}

Test(range_receive_rules, ends_nobody_before_all_in_its_way_are_idle) {
    create_four();
    begin(2, "c", "");
    script_find(5)->apply.held = true;
    cr_assert(finish() == NO_ANSWER && script_find(4)->raft);
    stream.id++;
    cr_assert_eq(header(), RANGE_SNAPSHOT_BUSY);
    stream.id--;
    script_find(5)->apply.held = false;
    cr_assert_eq(answer(), RANGE_SNAPSHOT_INSTALLED);
}

Test(range_receive_rules, a_crash_before_the_installation_leaves_all_where_they_were) {
    struct range_replica *busy = script_leader(6, "t", "");
    uint64_t own_ts = script_put(script_leader(2, "c", "f"), "d")->outcome.commit_ts;
    uint64_t other_ts = script_put(script_leader(4, "f", "m"), "g")->outcome.commit_ts;
    begin(2, "c", "m");
    finish_but_hold();
    for (uint32_t i = 0; i <= RANGE_POSITION_SLOTS; i++)
        script_put(busy, "z"); /* every shared row of apply states is written anew */
    script_stop();
    cr_assert_eq(solo_open(), STATUS_OK);
    cr_assert_eq(script_find(2)->applied.last_commit_ts, own_ts);
    cr_assert_eq(script_find(4)->applied.last_commit_ts, other_ts);
}

Test(range_receive_rules, a_birth_clears_away_a_replica_of_an_absorbed_range) {
    struct range_replica *absorbed = script_follower(5, "m", "t");
    prepare(2, "n", "t");
    cr_assert(header() == RANGE_SNAPSHOT_REFUSED && absorbed->raft, "it is yet to split");
    prepare(2, "c", "t");
    cr_assert(header() == RANGE_SNAPSHOT_REFUSED && !absorbed->raft);
    cr_assert_eq(header(), RANGE_SNAPSHOT_CONTINUE);
}

Test(range_receive_rules, an_absorbed_replica_stays_for_a_neighbour_that_is_being_born) {
    struct range_replica *absorbed = script_follower(5, "m", "t");
    begin(2, "c", "m");
    struct range_removed_notice notice = {.descriptor = script_range(2, "c", "t", "vvv")};
    notice.descriptor.epoch.span_version = 99;
    script_notify(5, notice);
    cr_assert_not_null(absorbed->raft);
}

Test(range_receive_rules, may_reach_into_keys_that_nobody_holds_here) {
    script_follower(2, "c", "f");
    begin(2, "c", "t");
    row(STORAGE_DATA, "n", 8);
    cr_assert(finish() == RANGE_SNAPSHOT_INSTALLED && script_has_rows("n", "o"));
}

Test(range_receive_rules, a_birth_is_installed_once_however_many_syncs_pass) {
    struct range_replica *busy = script_leader(4, "m", "");
    begin(2, "c", "m");
    finish_but_hold();
    script_put(busy, "n");
    solo.background_held = false;
    cr_assert_eq(answer(), RANGE_SNAPSHOT_INSTALLED);
}

/* The frame is sealed anew, as a sender that is out of its mind would. */
static enum range_snapshot_verdict send_cut_short(struct buf *frame) {
    size_t len = frame->len - 1;
    uint64_t checksum = checksum64(slice_make(frame->data + 10, len - 10));
    frame->len = 2;
    encode_u64(frame, checksum);
    frame->len = len;
    return send_take(frame);
}

Test(range_receive_rules, bodies_that_cannot_be_read_are_refused) {
    struct buf frame = {0};
    prepare(2, "c", "m");
    range_snapshot_encode_header(&frame, 2, stream.id, &stream.header);
    cr_assert_eq(send_take(&frame), RANGE_SNAPSHOT_REFUSED, "it has no Raft message");
    range_snapshot_encode_header(&frame, 2, stream.id, &stream.header);
    cr_assert_eq(send_cut_short(&frame), RANGE_SNAPSHOT_REFUSED);
    begin(2, "c", "m");
    range_snapshot_encode_chunk(&frame, 2, stream.id, 1, &stream.totals, SLICE_EMPTY);
    cr_assert_eq(send_cut_short(&frame), RANGE_SNAPSHOT_REFUSED);
}

/* A neighbour's worker may become busy after the first replica has been ended. */
Test(range_receive_rules, goes_on_ending_those_in_its_way_where_it_had_to_stop) {
    create_four();
    begin(2, "c", "");
    script_stall(1, true);
    cr_assert_eq(finish(), NO_ANSWER);
    struct range_replica *replica = script_find(2);
    struct range_descriptor first = script_range(2, "c", "m", "vvv");
    first.epoch = stream.header.descriptor.epoch;
    cr_assert(range_absorb_overlapped(replica->worker, &first, replica->snapshots->receive->batch));
    script_stall(1, false);
    cr_assert_eq(answer(), RANGE_SNAPSHOT_INSTALLED);
    script_restart();
    cr_assert(!script_find(4)->raft && !script_find(5)->raft && !script_find(6)->raft);
}

Test(range_receive_rules, a_leader_that_it_deposes_sends_its_watches_elsewhere) {
    struct script_waiters waiters = script_wait(script_leader(2, "c", "m"), "d");
    begin(2, "c", "m");
    cr_assert_eq(finish(), RANGE_SNAPSHOT_INSTALLED);
    cr_assert(script_all_heard(waiters, RANGE_REPLY_NOT_LEADER));
}

Test(range_receive_rules, a_complete_one_of_a_leader_deposed_meanwhile_changes_nothing) {
    struct range_replica *replica = script_follower(2, "c", "m");
    begin(2, "c", "m");
    cr_assert_eq(row(STORAGE_DATA, "d", MVCC_VERSION_BYTES), RANGE_SNAPSHOT_CONTINUE);
    script_hear(3, 2, (struct raft_message){.kind = RAFT_MSG_HEARTBEAT, .term = TERM + 2});
    cr_assert_eq(finish(), RANGE_SNAPSHOT_INSTALLED, "which also means: not needed any more");
    cr_assert(receives() == 0 && replica->life == RANGE_ACTIVE);
    cr_assert(replica->applied.applied.index < INDEX && !script_has_rows("c", "m"));
}

static void begin_long_sync(struct range_worker *worker) {
    atomic_store(&solo.store->long_sync_us, SECOND_US);
    range_worker_require_sync(worker);
    cr_assert(range_worker_turn(worker, solo.now_us) && range_worker_detach_sync(worker));
}

Test(range_receive_rules, one_that_is_whole_during_a_long_sync_is_followed_by_no_older_change) {
    struct range_replica *replica = script_follower(2, "c", "m");
    struct range_worker *worker = replica->worker;
    begin(2, "c", "m");
    solo.background_held = true;
    cr_assert_eq(finish(), NO_ANSWER);
    script_stall(0, true);
    script_change(replica, (struct range_replica_change){RANGE_ADD_LEARNER, 4}, CONF);
    script_stall(0, false);
    begin_long_sync(worker);
    if (!range_apply_waits(replica)) {
        range_worker_synced(worker, solo.now_us);
        begin_long_sync(worker);
    }
    cr_assert(range_apply_waits(replica) && range_store_work(solo.store));
    range_worker_interim_turn(worker, solo.now_us);
    cr_assert(raft_snapshot_waits(replica->raft));
    range_worker_synced(worker, solo.now_us);
    solo.background_held = false;
    cr_assert_eq(answer(), RANGE_SNAPSHOT_INSTALLED);
    cr_assert_eq(replica->raft->progress.count, 3);
}

/* ---- reading back ---- */

static int64_t mismatches(void) {
    return atomic_load(&metric_range_installation_mismatches_total.value);
}

static void send_version(const char *key, uint64_t ts) {
    struct buf records = {0}, stored = {0};
    mvcc_encode_version_key(&stored, slice_from_text(key), ts);
    range_snapshot_encode_record(&records, STORAGE_DATA, slice_from_buf(&stored), BYTES(1, 'v'));
    stream.totals.record_count++;
    cr_assert_eq(chunk(slice_from_buf(&records), false), RANGE_SNAPSHOT_CONTINUE);
    buf_done(&records);
    buf_done(&stored);
}

/* The replica has the key "d". The snapshot has "e" and "f" instead, and lacks only its end. */
static void begin_over_old_rows(void) {
    struct range_replica *replica = script_leader(2, "c", "m");
    cr_assert_eq(script_count(replica, "d"), 1);
    script_follow(replica, 2);
    begin(2, "c", "m");
    solo.next_ts = stream.header.state.last_commit_ts + 1;
    send_version("e", 9);
    send_version("e", 8);
    send_version("f", 9);
}

Test(range_receive_rules, a_spoilt_installation_is_repeated_before_it_is_acknowledged) {
    for (enum memory_engine_spoiling how = 0; how < MEMORY_ENGINE_SPOILING_COUNT; how++) {
        script_reset();
        begin_over_old_rows();
        int64_t before = mismatches();
        memory_engine_spoil(solo.engine, how, 3);
        cr_assert_eq(finish(), RANGE_SNAPSHOT_INSTALLED);
        cr_assert_eq(mismatches() - before, 2, "spoiling %d", (int)how);
        cr_assert(!script_has_rows("d", "e") && script_has_rows("f", "g"));
        cr_assert_eq(script_count(script_elect(script_find(2)), "d"), 1);
        cr_assert_eq(solo_open(), STATUS_OK, "later writes are not held against the hash");
    }
}

Test(range_receive_rules, an_installation_that_stays_wrong_stops_the_node) {
    begin(2, "c", "m");
    send_version("e", 9);
    finish_but_hold();
    memory_engine_spoil(solo.engine, MEMORY_ENGINE_LOSES_ALL, 7);
    solo.background_held = false;
    solo_expect_fatal_in(script_run, "installation of a snapshot failed");
}

/* The process ends at the first read of its check. The engine's redo then goes right, or wrong. */
Test(range_receive_rules, a_start_reads_back_an_interrupted_installation) {
    for (int stays_wrong = 0; stays_wrong < 2; stays_wrong++) {
        script_reset();
        begin_over_old_rows();
        finish_but_hold();
        memory_engine_spoil(solo.engine, MEMORY_ENGINE_LOSES_LAST_ROW, stays_wrong ? 3 : 1);
        memory_engine_fail(solo.engine, MEMORY_ENGINE_READ, 0, STATUS_IO);
        cr_assert_eq(range_snapshot_install_checked(script_find(2)->snapshots->receive), STATUS_IO);
        solo_close();
        memory_engine_crash(solo.engine, 0);
        for (int start = 0; start < 2; start++)
            cr_assert_eq(solo_open(), stays_wrong ? STATUS_CORRUPTION : STATUS_OK);
        if (stays_wrong) continue;
        cr_assert_eq(script_count(script_elect(script_find(2)), "d"), 1);
        cr_assert_eq(solo_open(), STATUS_OK);
    }
}

Test(range_receive_rules, no_compaction_drops_a_row_before_it_is_read_back) {
    for (uint64_t seed = 0; seed < 16; seed++) {
        script_reset();
        begin_over_old_rows();
        memory_engine_seed(solo.engine, seed);
        storage_set_safe_point(solo.engine, SLICE_EMPTY, SLICE_EMPTY,
                               (struct storage_safe_point){.versions = 10});
        cr_assert_eq(finish(), RANGE_SNAPSHOT_INSTALLED);
        cr_assert_eq(mismatches(), 0);
    }
}
