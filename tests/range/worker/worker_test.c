/* A store and its workers: opening, mailboxes, ticks, reports, and what operators ask of them. */
#include "range/maintenance.h"
#include "tests/range/harness/solo.h"

SOLO_SUITE(range_worker);

Test(range_worker, a_configuration_is_checked_at_its_bounds) {
    struct range_store_config *config = &solo.config;
    const struct {
        uint32_t *field, bad, good;
    } cases[] = {{&config->workers, RANGE_WORKERS_MAX + 1, RANGE_WORKERS_MAX},
                 {&config->workers, 0, 1},
                 {&config->heartbeat_ticks, 0, 1},
                 {&config->election_ticks, 1, 2},
                 {&config->lease_drift_ppm, 1000000, 999999},
                 {&config->append_bytes_max, RANGE_APPEND_BYTES_MAX + 1, RANGE_APPEND_BYTES_MAX}};
    uint64_t *positive[] = {&config->node_id, &config->tick_us};
    for (size_t i = 0; i < SOLO_COUNT(cases); i++) {
        *cases[i].field = cases[i].bad;
        cr_assert_eq(solo_open(), STATUS_INVALID);
        *cases[i].field = cases[i].good;
        cr_assert_eq(solo_open(), STATUS_OK);
    }
    for (size_t i = 0; i < SOLO_COUNT(positive); i++) {
        *positive[i] = 0;
        cr_assert_eq(solo_open(), STATUS_INVALID);
        *positive[i] = 1;
    }
}

static void start_with_fault(enum status fault) {
    solo_start();
    solo_write(solo_put("a", "1"));
    for (uint64_t countdown = 0;; countdown++) {
        solo.config.election_ticks++; /* the record of promises is written */
        memory_engine_fail_after(solo.engine, countdown, fault);
        enum status status = solo_open();
        cr_assert_eq(status, memory_engine_failed(solo.engine) ? fault : STATUS_OK);
        if (status == STATUS_OK) break;
        memory_engine_crash(solo.engine, memory_engine_unsynced_writes(solo.engine));
    }
}

Test(range_worker, every_failure_of_the_engine_fails_the_start) {
    start_with_fault(STATUS_IO);
}

Test(range_worker, corruption_fails_the_start) {
    start_with_fault(STATUS_CORRUPTION);
}

static void put_row(enum storage_family family, struct slice key, struct slice value) {
    struct storage_batch *batch = storage_batch_new(solo.engine);
    storage_batch_put(batch, family, key, value);
    cr_assert_eq(storage_write(solo.engine, batch, STORAGE_SYNCED), STATUS_OK);
    storage_batch_free(batch);
}

Test(range_worker, a_damaged_record_of_promises_or_positions_fails_the_start) {
    const struct {
        const char *value;
        enum status status;
    } cases[] = {
        {"", STATUS_CORRUPTION}, {"\1\1\1", STATUS_CORRUPTION}, {"\2\1", STATUS_UNSUPPORTED}};
    for (size_t i = 0; i < SOLO_COUNT(cases); i++) {
        put_row(STORAGE_META, SLICE_LITERAL("\0p"), slice_from_text(cases[i].value));
        cr_assert_eq(solo_open(), cases[i].status);
    }
    put_row(STORAGE_META, SLICE_LITERAL("\0p"), SLICE_LITERAL("\1\1"));
    put_row(STORAGE_RAFT, SLICE_LITERAL("p\0\1"), SLICE_LITERAL("\1")); /* a sound one behind it */
    for (size_t i = 0; i < SOLO_COUNT(cases); i++) {
        put_row(STORAGE_RAFT, SLICE_LITERAL("p\0\0"), slice_from_text(cases[i].value));
        cr_assert_eq(solo_open(), cases[i].status);
    }
}

static uint64_t grace_after_power_cut(uint32_t election_ticks) {
    solo.config.election_ticks = election_ticks;
    memory_engine_crash(solo.engine, 0);
    cr_assert_eq(solo_open(), STATUS_OK);
    return solo.store->promise->grace_us / SOLO_TICK_US;
}

Test(range_worker, the_record_of_promises_rises_at_once_and_falls_when_they_are_over) {
    cr_assert_eq(grace_after_power_cut(20), 20);
    cr_assert_eq(grace_after_power_cut(40), 20);
    solo_run_us(SOLO_SECOND_US);
    cr_assert_eq(grace_after_power_cut(10), 40);
    solo_run_us(39 * SOLO_TICK_US);
    cr_assert_eq(grace_after_power_cut(10), 40);
    solo_run_us(45 * SOLO_TICK_US);
    cr_assert_eq(grace_after_power_cut(10), 10);
    cr_assert_eq(solo.syncs, 1);
}

Test(range_worker, a_position_outlives_the_row_that_it_shared) {
    solo.config.workers = 2;
    solo_start();
    uint64_t last[] = {solo_write(solo_put("a", "1")), solo_write(solo_put("h", "1")), 0};
    solo_migrate(SOLO_LEFT);
    for (uint32_t i = 0; i < RANGE_POSITION_SLOTS + 1; i++)
        last[2] = solo_write(solo_put("q", "1"));
    solo_migrate(SOLO_RIGHT);
    for (uint32_t i = 0; i < RANGE_POSITION_SLOTS + 1; i++)
        last[2] = solo_write(solo_put("q", "1"));
    for (int start = 0; start < 2; start++) {
        cr_assert_eq(solo_open(), STATUS_OK);
        for (size_t i = 0; i < SOLO_COUNT(last); i++)
            cr_assert_eq(solo_replica(i + 1)->applied.last_commit_ts, last[i]);
    }
}

/* ---- mailboxes ---- */

Test(range_worker, malformed_frames_are_refused_on_arrival) {
    const struct slice frames[] = {SLICE_EMPTY, SLICE_LITERAL("\7"), SLICE_LITERAL("\2\x09\0\0\0x"),
                                   SLICE_LITERAL("\2\1\0\0\0x")};
    solo_start();
    for (size_t i = 0; i < SOLO_COUNT(frames); i++) {
        cr_assert_eq(range_store_requests(solo.store, &solo.session, frames[i]), STATUS_CORRUPTION);
        cr_assert_eq(range_store_raft_frame(solo.store, 2, frames[i]), STATUS_CORRUPTION);
        cr_assert_eq(range_store_snapshot_frame(solo.store, 2, frames[i]), STATUS_CORRUPTION);
        range_store_refuse_frame(&solo.session, frames[i], 1); /* answers no call */
    }
    cr_assert(!range_worker_pending(solo.worker));
}

Test(range_worker, a_full_mailbox_refuses_only_the_calls_for_its_worker) {
    struct buf frame = {0};
    solo.config.workers = 2;
    solo.config.mailbox_items_max = 4;
    solo_start();
    for (uint32_t i = 0; i < 4; i++)
        solo_send(solo_get("a", RANGE_READ_LINEARIZABLE));
    cr_assert(!range_worker_pending(solo_replica(SOLO_MIDDLE)->worker));
    const struct range_reply *replies[] = {
        solo_encode(&frame, solo_get("a", RANGE_READ_LINEARIZABLE)),
        solo_encode(&frame, solo_get("h", RANGE_READ_LINEARIZABLE)),
        solo_encode(&frame, solo_get("b", RANGE_READ_LINEARIZABLE))};
    cr_assert_eq(range_store_requests(solo.store, &solo.session, solo_keep(&frame)), STATUS_OK);
    solo_settle();
    for (size_t i = 0; i < SOLO_COUNT(replies); i++)
        SOLO_EXPECT(replies[i], i == 1 ? RANGE_REPLY_OK : RANGE_REPLY_BUSY);
    cr_assert_eq(replies[0]->retry_after_us, RANGE_RETRY_AFTER_US);
}

Test(range_worker, a_full_mailbox_drops_only_what_is_said_again) {
    struct buf frame = {0};
    solo.config.workers = 2;
    solo.config.mailbox_items_max = 4;
    solo_start();
    struct range_worker *owner = solo_replica(SOLO_MIDDLE)->worker;
    for (uint32_t i = 0; i < 4; i++)
        solo_message(SOLO_MIDDLE,
                     (struct raft_message){.kind = RAFT_MSG_HEARTBEAT_RESPONSE, .term = 1});
    cr_assert(!range_worker_pending(solo_replica(SOLO_LEFT)->worker));
    range_raft_frame_begin(&frame);
    range_raft_frame_add(
        &frame, SOLO_MIDDLE, 1,
        &(struct raft_message){.kind = RAFT_MSG_HEARTBEAT_RESPONSE, .from = 2, .to = 1, .term = 1});
    cr_assert_eq(range_store_raft_frame(solo.store, 2, solo_keep(&frame)), STATUS_BUSY);
    range_store_order(solo.store,
                      &(struct range_order){.range_id = SOLO_MIDDLE, .kind = RANGE_ORDER_SPLIT});
    range_inbox_maintenance(solo.store, SOLO_MIDDLE, SLICE_EMPTY);
    cr_assert_eq(atomic_load(&owner->queued), 4);
    range_store_transfer(solo.store, SOLO_MIDDLE, 3);
    solo_settle();
    cr_assert_eq(solo.peers[3].got[RAFT_MSG_TIMEOUT_NOW], 1);
}

Test(range_worker, an_order_arrives_as_it_was_given) {
    solo_start();
    range_store_order(solo.store, &(struct range_order){11, 12, RANGE_ORDER_SPLIT, 13, 14, true, 15,
                                                        SLICE_LITERAL("key")});
    struct range_item *item = range_item_of(mailbox_drain_all(solo.worker->mailbox));
    struct range_order order = range_item_order(item);
    cr_assert(item->range_id == 12 && order.operator_id == 11 && order.range_id == 12 &&
              order.kind == RANGE_ORDER_SPLIT);
    cr_assert(order.to_node == 13 && order.from_node == 14 && order.force &&
              order.span_version == 15);
    cr_assert(slice_equal(order.key, SLICE_LITERAL("key")));
    range_item_unref(item);
}

Test(range_worker, items_and_messages_follow_their_range_to_another_worker) {
    solo.config.workers = 2;
    solo_start();
    struct range_worker *former = solo_replica(SOLO_LEFT)->worker;
    range_store_transfer(solo.store, SOLO_LEFT, 3);
    struct mailbox_item *transfer = mailbox_drain_all(former->mailbox);
    solo_message(SOLO_LEFT, (struct raft_message){.kind = RAFT_MSG_HEARTBEAT, .term = 50});
    struct mailbox_item *message = mailbox_drain_all(former->mailbox);
    solo_migrate(SOLO_LEFT);
    range_inbox_pass_on(former, range_item_of(transfer));
    solo_settle();
    cr_assert_eq(solo.peers[3].got[RAFT_MSG_TIMEOUT_NOW], 1);
    range_inbox_pass_on(former, range_item_of(message));
    solo_settle();
    cr_assert_eq(solo_status(SOLO_LEFT).term, 50);
}

Test(range_worker, what_a_turn_leaves_in_the_mailbox_asks_for_another) {
    solo.config.turn_clients_bytes = 1;
    solo_start();
    const struct range_reply *first = solo_send(solo_get("a", RANGE_READ_LINEARIZABLE));
    uint64_t bytes = atomic_load(&solo.worker->queued_bytes);
    const struct range_reply *second = solo_send(solo_get("a", RANGE_READ_LINEARIZABLE));
    solo_turn();
    SOLO_EXPECT(first, RANGE_REPLY_OK);
    SOLO_EXPECT(second, SOLO_WAITS);
    cr_assert(bytes > 0 && atomic_load(&solo.worker->queued_bytes) == bytes);
    solo_settle();
    SOLO_EXPECT(second, RANGE_REPLY_OK);
}

static bool is_served_inline(const char *key) {
    const struct range_reply *reply = solo_send(solo_get(key, RANGE_READ_LINEARIZABLE));
    range_store_run_inline(solo.store);
    bool served = reply->code == RANGE_REPLY_OK;
    solo_settle();
    return served;
}

Test(range_worker, only_light_turns_run_on_the_callers_thread) {
    solo_start();
    solo_propose(SOLO_LEFT, SLICE_EMPTY);
    cr_assert(is_served_inline("a"));
    cr_assert_eq(range_store_syncs(solo.store).count, 1);
    cr_assert(!is_served_inline(solo_text('a', 3000)));
    solo.worker->last_sync_us = 1001;
    cr_assert(!is_served_inline("a"));
    solo.worker->last_sync_us = 1000;
    cr_assert_eq(pthread_mutex_lock(&solo.worker->turn_lock), 0);
    cr_assert(!is_served_inline("a"));
    cr_assert_eq(pthread_mutex_unlock(&solo.worker->turn_lock), 0);
    for (uint32_t i = 0; i < 7; i++) {
        cr_assert(is_served_inline("a"));
        solo_ask(solo_watch("a", "b", 0));
    }
    cr_assert(!is_served_inline("a"));
}

Test(range_worker, the_callers_thread_takes_a_few_turns_and_the_workers_own_the_last) {
    const struct range_reply *replies[9];
    solo.config.turn_clients_bytes = 1;
    solo_start();
    for (size_t i = 0; i < SOLO_COUNT(replies); i++)
        replies[i] = solo_send(solo_get("a", RANGE_READ_LINEARIZABLE));
    range_store_run_inline(solo.store);
    range_store_stop(solo.store);
    range_worker_run(solo.worker);
    range_store_run_background(solo.store);
    for (size_t i = 0; i < SOLO_COUNT(replies); i++)
        SOLO_EXPECT(replies[i], i < 4 ? RANGE_REPLY_OK : RANGE_REPLY_UNAVAILABLE);
}

/* ---- time ---- */

Test(range_worker, a_pause_counts_for_what_is_owed_and_not_for_what_is_awaited) {
    solo_start();
    solo_depose(SOLO_LEFT);
    solo.now_us += 2 * SOLO_TICK_US + 7;
    solo_settle();
    cr_assert(solo.worker->ticks == 2 &&
              range_worker_next_us(solo.worker) == solo.now_us - 7 + SOLO_TICK_US);
    solo_run_us(3 * SOLO_TICK_US);
    memset(solo.peers[2].got, 0, sizeof(solo.peers[2].got));
    solo.now_us += 1000 * SOLO_SECOND_US;
    solo_settle();
    cr_assert_eq(solo.worker->ticks, 5 + RANGE_LATE_TICKS_MAX);
    cr_assert_eq(range_worker_next_us(solo.worker), solo.now_us + SOLO_TICK_US);
    cr_assert(solo.peers[2].got[RAFT_MSG_HEARTBEAT] == 2 &&
              solo.peers[2].got[RAFT_MSG_PRE_VOTE] == 0);
}

Test(range_worker, a_long_turn_sends_what_it_owes_before_its_sync) {
    solo.config.quiesce_ticks = 100;
    solo_start();
    solo_depose(SOLO_LEFT);
    struct solo_peer *peer = &solo.peers[2];
    memset(peer->got, 0, sizeof(peer->got));
    solo.append_us = SOLO_SECOND_US;
    solo_propose(SOLO_RIGHT, SLICE_EMPTY);
    cr_assert(range_worker_turn(solo.worker, solo.now_us));
    cr_expect_eq(peer->beats, 1);
    cr_expect_eq(peer->got[RAFT_MSG_HEARTBEAT], 2);
    cr_expect_eq(peer->got[RAFT_MSG_PRE_VOTE], 0);
    cr_expect_eq(solo.worker->ticks, 0);
    cr_assert_eq(storage_write(solo.engine, range_worker_batch(solo.worker), STORAGE_SYNCED),
                 STATUS_OK);
    range_worker_synced(solo.worker, solo.now_us);
}

Test(range_worker, the_time_of_a_worker_follows_the_disk_and_never_goes_back) {
    solo_start();
    solo_propose(SOLO_LEFT, SLICE_EMPTY);
    cr_assert(range_worker_turn(solo.worker, solo.now_us + 5));
    cr_assert_eq(solo.worker->now_us, solo.now_us + 5);
    cr_assert_eq(storage_write(solo.engine, range_worker_batch(solo.worker), STORAGE_SYNCED),
                 STATUS_OK);
    range_worker_synced(solo.worker, solo.now_us + 9);
    solo_write(solo_put("a", "1"));
    cr_assert_eq(solo.worker->now_us, solo.now_us + 9);
}

Test(range_worker, a_store_declines_when_all_its_workers_do) {
    solo.config.workers = 2;
    solo_start();
    solo_depose(SOLO_LEFT);
    range_store_decline(solo.store);
    cr_assert(!range_worker_turn(solo.store->workers[1], solo.now_us));
    cr_assert(!range_store_declines(solo.store));
    solo.peers[2].got[RAFT_MSG_PRE_VOTE] = 0;
    solo_run_us(SOLO_SECOND_US);
    cr_assert(range_store_declines(solo.store) && solo.peers[2].got[RAFT_MSG_PRE_VOTE] == 0);
}

/* ---- reports ---- */

Test(range_worker, the_status_is_that_of_the_last_turn) {
    solo_start();
    solo.peers[3].ignores = ~0u;
    solo_replica(SOLO_LEFT)->figures.hot_key = true;
    solo_write(solo_put("a", "1"));
    uint64_t last_ts = solo_write(solo_put("a", "2"));
    cr_assert_str_eq(solo_value("a"), "2");
    solo.peers_held = true;
    solo_ask(solo_put("a", "3"));
    struct range_status status = solo_status(SOLO_LEFT);
    cr_assert(status.leads && status.hot_key && status.leader_node == 1 &&
              status.followers_behind == 2);
    cr_assert(status.log_first_index == 11 && status.commit_index == 13 &&
              status.applied_index == 13 && status.last.index == 14);
    cr_assert(status.last_commit_ts == last_ts && status.writes_total == 2 &&
              status.reads_total == 1);
    cr_assert(!solo_status(SOLO_MIDDLE).hot_key);
    solo_depose(SOLO_LEFT);
    status = solo_status(SOLO_LEFT);
    cr_assert(!status.leads && !status.hot_key && !status.drain_offered &&
              status.followers_behind == 0);
    cr_assert(status.replica_id == 1 && status.term == status.last.term + 1);
}

Test(range_worker, an_epoch_that_is_reported_is_made_durable) {
    solo_start();
    struct range_epoch *epoch = &solo_replica(SOLO_LEFT)->descriptor.epoch;
    for (uint32_t i = 0; i < 3; i++) {
        epoch->conf_version += i == 1;
        epoch->span_version += i == 2;
        range_status_publish(solo_replica(SOLO_LEFT));
        cr_assert_eq(range_worker_pending(solo.worker), i > 0);
        solo_settle();
    }
}

static void expect_rates_after(uint64_t seconds, uint64_t writes_per_s, uint32_t average) {
    struct range_replica *replica = solo_replica(SOLO_LEFT);
    replica->figures.writes_total += writes_per_s * seconds;
    replica->figures.reads_total += 2 * writes_per_s * seconds;
    solo.now_us += seconds * SOLO_SECOND_US;
    solo_settle();
    cr_assert_eq(replica->rates->operations_per_s, 3 * writes_per_s);
    cr_assert(solo_status(SOLO_LEFT).writes_per_s == average &&
              solo_status(SOLO_LEFT).reads_per_s == 2 * average);
}

Test(range_worker, rates_are_averages_of_a_minute_of_one_leadership_and_span) {
    solo_start();
    solo_replica(SOLO_LEFT)->figures.writes_total = 5000;
    expect_rates_after(1, 0, 0);
    expect_rates_after(1, 100, 100);
    expect_rates_after(3, 20, 40);
    expect_rates_after(90, 60, 60);
    expect_rates_after(30, 20, 40);
    solo_replica(SOLO_LEFT)->descriptor.epoch.span_version++;
    expect_rates_after(1, 7, 7);
    solo_depose(SOLO_LEFT);
    cr_assert_eq(solo_status(SOLO_LEFT).writes_per_s, 0);
    solo_elect(SOLO_LEFT);
    expect_rates_after(1, 300, 300);
    range_rates_look(solo_replica(SOLO_LEFT)); /* too soon */
    solo_run_us(SOLO_SECOND_US - SOLO_TICK_US);
    cr_assert_eq(solo_status(SOLO_LEFT).writes_per_s, 300);
}

Test(range_worker, a_rate_fades_when_nobody_looks) {
    const uint64_t cases[][2] = {{0, 600}, {2, 600}, {3, 570}, {59, 10}, {60, 0}, {99, 0}};
    for (size_t i = 0; i < SOLO_COUNT(cases); i++)
        cr_assert_eq(range_rates_per_s(599600, 5, 5 + cases[i][0] * SOLO_SECOND_US), cases[i][1]);
    cr_assert_eq(range_rates_per_s(UINT64_MAX / 2, 0, 0), UINT32_MAX);
}

/* ---- maintenance ---- */

static struct slice maintain(struct range_maintenance request, enum status expected) {
    struct buf bytes = {0}, reply = {0};
    range_maintenance_encode(&bytes, &request);
    cr_assert_eq(range_store_maintain(solo.store, solo_keep(&bytes), &reply), expected);
    cr_assert(expected == STATUS_OK || reply.len > 0);
    solo_settle();
    return solo_keep(&reply);
}

static void begin_check(uint64_t range_id, uint64_t check_id) {
    maintain((struct range_maintenance){RANGE_MAINTAIN_CHECKSUM, range_id, check_id}, STATUS_OK);
}

static struct range_checksum result_of(uint64_t check_id) {
    struct range_checksum result = {0};
    struct range_maintenance request = {RANGE_MAINTAIN_CHECKSUM_RESULT, .check_id = check_id};
    cr_assert_eq(range_checksum_decode(maintain(request, STATUS_OK), &result), STATUS_OK);
    range_descriptor_done(&result.descriptor);
    return result;
}

static uint32_t work_all(void) {
    uint32_t pieces = 0;
    for (; range_store_work(solo.store); pieces++)
        solo_settle();
    return pieces;
}

Test(range_worker, maintenance_is_refused_or_void_where_it_does_not_fit) {
    struct range_survivors survivors = {0};
    solo_start();
    uint64_t last_ts = solo_write(solo_put("a", "1"));
    solo_depose(SOLO_LEFT);
    begin_check(SOLO_LEFT, 1);
    begin_check(9, 1);
    cr_assert_eq(result_of(1).state, RANGE_CHECKSUM_UNKNOWN);
    maintain((struct range_maintenance){0}, STATUS_CORRUPTION);
    maintain((struct range_maintenance){RANGE_MAINTAIN_FENCE, .node_id = 1}, STATUS_INVALID);
    solo.store->is_informed = false;
    maintain((struct range_maintenance){RANGE_MAINTAIN_FENCE, .node_id = 2}, STATUS_UNAVAILABLE);
    struct slice reply = maintain((struct range_maintenance){RANGE_MAINTAIN_REPLICAS}, STATUS_OK);
    for (uint32_t i = 0; i < 20; i++)
        cr_assert_eq(range_survivors_decode(reply, 4, &survivors), STATUS_OK);
    const struct range_survivor *first = survivors.items;
    cr_assert(survivors.count == 60 && survivors.cap >= 60 && !first->leads && first[1].leads &&
              first->node_id == 4);
    cr_assert(first->term == 7 && first->last.term == 6 && first->last.index == 12 &&
              first->last_commit_ts == last_ts);
    reply.len--;
    cr_assert_eq(range_survivors_decode(reply, 4, &survivors), STATUS_CORRUPTION);
    range_survivors_done(&survivors);
}

static void check_with_fault(enum status fault) {
    solo_start();
    solo_write(solo_put("h", "1"));
    solo.peers_held = true;
    solo_ask(solo_put_many('a', 3, solo_text('x', 600000)));
    begin_check(SOLO_LEFT, 1);
    solo_resume();
    cr_assert_eq(solo.peers[2].last.commit, result_of(1).index, "followers hear of it at once");
    solo_write(solo_put("b", "1"));
    cr_assert_eq(work_all(), 2);
    cr_assert(result_of(1).state == RANGE_CHECKSUM_DONE && result_of(1).rows == 3);
    begin_check(SOLO_LEFT, 2);
    memory_engine_fail(solo.engine, MEMORY_ENGINE_READ, 0, fault);
    work_all();
    cr_assert_eq(result_of(2).state, RANGE_CHECKSUM_UNREADABLE);
}

Test(range_worker, a_check_hashes_the_range_as_of_its_entry_in_portions) {
    check_with_fault(STATUS_IO);
}

Test(range_worker, a_check_reports_corruption_as_unreadable) {
    check_with_fault(STATUS_CORRUPTION);
}

Test(range_worker, a_hash_covers_keys_values_and_state) {
    uint64_t before = 0;
    solo_start();
    solo_safe_point(SOLO_LEFT, 5);
    for (uint32_t i = 0; i < 7; i++) {
        struct storage_batch *batch = storage_batch_new(solo.engine);
        if (i <= 2)
            mvcc_put(batch, SLICE_LITERAL("a"), i < 2 ? 1 : 2, slice_from_text(i < 1 ? "1" : "2"));
        cr_assert_eq(storage_write(solo.engine, batch, STORAGE_BUFFERED), STATUS_OK);
        storage_batch_free(batch);
        solo_replica(SOLO_LEFT)->range_state.swept += i == 3;
        solo_replica(SOLO_LEFT)->descriptor.next_replica_id += i == 4;
        solo_replica(SOLO_LEFT)->applied.last_commit_ts += i == 5;
        range_forget_follow(solo_replica(SOLO_LEFT)); /* as after a real command */
        begin_check(SOLO_LEFT, i);
        work_all();
        cr_assert_eq(result_of(i).rows, 1, "what the engine may drop is left out");
        cr_assert_eq(result_of(i).hash == before, i == 6);
        before = result_of(i).hash;
    }
}

Test(range_worker, checks_under_way_keep_their_places_and_the_oldest_result_gives_way) {
    solo_start();
    for (uint32_t i = 0; i < RANGE_CHECKSUMS_MAX + 1; i++)
        begin_check(SOLO_LEFT, i);
    cr_assert_eq(result_of(RANGE_CHECKSUMS_MAX).state, RANGE_CHECKSUM_UNKNOWN);
    cr_assert_eq(work_all(), RANGE_CHECKSUMS_MAX);
    begin_check(SOLO_LEFT, 99);
    cr_assert_eq(result_of(99).state, RANGE_CHECKSUM_RUNNING);
    for (uint32_t i = 0; i < RANGE_CHECKSUMS_MAX; i++)
        cr_assert_eq(result_of(i).state, i == 0 ? RANGE_CHECKSUM_UNKNOWN : RANGE_CHECKSUM_DONE);
}

/* ---- replicas that stand still or leave ---- */

Test(range_worker, nothing_reaches_a_replica_that_installs_a_snapshot) {
    solo_start();
    uint64_t written = solo_write(solo_put("a", "1"));
    struct range_replica *replica = solo_replica(SOLO_LEFT);
    solo_propose(SOLO_LEFT, SLICE_EMPTY);
    uint64_t last_index = raft_last_id(replica->raft).index;
    replica->life = RANGE_INSTALLING;
    const struct range_reply *replies[] = {
        solo_ask(solo_get("a", RANGE_READ_STALE)), solo_ask(solo_get("a", RANGE_READ_LINEARIZABLE)),
        solo_ask(solo_get_at("a", written)), solo_ask(solo_watch("a", "b", 0))};
    solo_message(SOLO_LEFT, (struct raft_message){.kind = RAFT_MSG_HEARTBEAT, .term = 50});
    begin_check(SOLO_LEFT, 1);
    solo_run_us(SOLO_SECOND_US / 2);
    for (size_t i = 0; i < SOLO_COUNT(replies); i++)
        SOLO_EXPECT(replies[i], SOLO_WAITS);
    cr_assert(replica->leads && raft_last_id(replica->raft).index == last_index);
    cr_assert_eq(replica->host.log.last_index, last_index - 1);
}

Test(range_worker, a_replica_that_leaves_is_in_no_list_and_its_promises_stay_unsaid) {
    solo.config.retention_ms = 1000;
    solo.config.quiesce_ticks = 5;
    solo_start();
    struct range_replica *replica = solo_replica(SOLO_LEFT);
    solo_write(solo_put("a", "1"));
    solo_safe_point(SOLO_LEFT, 5);
    solo.peers_held = true;
    solo_ask(solo_put("a", "2"));
    for (uint64_t run = 1; run <= 2; run++)
        range_liveness_beat(solo.worker,
                            &(struct range_arrived_beat){.from_node = 2, .beat = {run}});
    const struct range_reply *read = solo_ask(solo_get_at("a", RANGE_AT_NOW)),
                             *watch = solo_ask(solo_watch("b", "c", solo.next_ts));
    range_watch_changed(replica);
    solo_propose(SOLO_LEFT, SLICE_EMPTY);
    solo_propose(SOLO_MIDDLE, SLICE_EMPTY);
    range_ready_take(solo.worker);
    range_remove_begin(replica);
    cr_assert(list_empty(&solo.worker->reads->reading) &&
              list_empty(&solo.worker->watches->changed));
    cr_assert(list_empty(&replica->report->in_stale));
    solo_resume();
    SOLO_EXPECT(read, RANGE_REPLY_NOT_LEADER);
    SOLO_EXPECT(watch, RANGE_REPLY_NOT_LEADER);
    cr_assert_eq(replica->life, RANGE_TOMBSTONE);
    cr_assert_eq(solo_status(SOLO_MIDDLE).applied_index, solo_status(SOLO_MIDDLE).last.index);
    /* What walks all replicas passes over it. */
    solo_beat(2, (struct range_beat){3});
    range_store_decline(solo.store);
    solo_run_us(SOLO_SECOND_US / 2);
    cr_assert_eq(solo_status(SOLO_LEFT).replica_id, 0);
    SOLO_EXPECT(solo_ask(solo_get("a", RANGE_READ_STALE)), RANGE_REPLY_NO_RANGE);
}

static void run_inline(void) {
    range_store_run_inline(solo.store);
}

static void keep_position(void) {
    range_positions_keep(solo_replica(SOLO_LEFT));
}

Test(range_worker, a_write_that_fails_stops_the_process) {
    solo_start();
    solo_propose(SOLO_LEFT, SLICE_EMPTY);
    solo_send(solo_get("a", RANGE_READ_LINEARIZABLE));
    memory_engine_fail(solo.engine, MEMORY_ENGINE_WRITE, 0, STATUS_IO);
    solo_expect_fatal_in(run_inline, "synced write of the log");
    solo_expect_fatal_in(keep_position, "write of a position");
}

Test(range_worker, a_fence_outlives_a_restart) {
    solo_start();
    maintain((struct range_maintenance){RANGE_MAINTAIN_FENCE, .node_id = 2}, STATUS_OK);
    memory_engine_crash(solo.engine, 0);
    cr_assert_eq(solo_open(), STATUS_OK);
    cr_assert(range_fence_has(solo.store->fence, 2) && !range_fence_has(solo.store->fence, 3));
}

Test(range_worker, requests_leave_no_memory_behind) {
    solo_start();
    solo_ask(solo_get("a", RANGE_READ_LINEARIZABLE));
    const void *end = arena_alloc(&solo.worker->arena, 1);
    solo_ask(solo_get("a", RANGE_READ_LINEARIZABLE));
    cr_assert_eq(arena_alloc(&solo.worker->arena, 1), end);
    for (uint32_t i = 0; i < 5000; i++)
        solo_send(solo_get("a", RANGE_READ_INDEX));
    solo_settle();
    cr_assert_lt(solo.worker->clients->free_count, 5000);
    cr_assert_lt(solo.reply_frames, 10, "frames of one session are answered together");
}

static void stop_store(struct range_job *job) {
    range_store_stop(solo.store);
}

Test(range_worker, the_background_runs_jobs_until_the_store_stops) {
    struct range_job forgotten = {0}, stopping = {0}, late = {0};
    solo_start();
    range_background_submit(solo.worker, &forgotten, NULL, NULL);
    range_background_forget(&forgotten);
    cr_assert(!range_store_has_work(solo.store));
    range_background_submit(solo.worker, &stopping, stop_store, NULL);
    range_background_submit(solo.worker, &late, NULL, NULL);
    range_store_run_background(solo.store);
    cr_assert(solo.store->background->stopped && range_store_has_work(solo.store));
    range_background_forget(&late);
}

Test(range_worker, the_size_of_a_quiet_range_is_its_own_and_is_reported_round_after_round) {
    solo.config.quiesce_ticks = 5;
    solo.peers[2].incarnation = solo.peers[3].incarnation = 1;
    solo_start();
    solo_run_us(30 * SOLO_TICK_US);
    solo_write(solo_put_many('a', 200, "1"));
    solo_run_us(10 * SOLO_TICK_US);
    cr_assert(solo_status(SOLO_LEFT).quiet && solo_status(SOLO_LEFT).approximate_bytes > 0);
    solo_run_us(20 * SOLO_TICK_US);
    cr_assert(solo_status(SOLO_MIDDLE).approximate_bytes == 0 &&
              solo_status(SOLO_RIGHT).approximate_bytes == 0);
}

static void send_slowly(void *ctx, uint64_t node, struct slice frame) {
    solo.now_us += 400;
}

Test(range_worker, the_length_of_turns_is_their_work_without_the_disk) {
    solo_start();
    solo.store->transport.send_raft = send_slowly;
    solo_propose(SOLO_LEFT, SLICE_EMPTY);
    cr_assert(range_worker_turn(solo.worker, solo.now_us));
    solo.now_us += 5000;
    cr_assert_eq(storage_write(solo.engine, range_worker_batch(solo.worker), STORAGE_SYNCED),
                 STATUS_OK);
    range_worker_synced(solo.worker, solo.now_us);
    cr_assert_eq(solo.worker->turn_us, 2 * 400 / 8);
    solo.worker->visits->waited = true;
    solo_turn();
    cr_assert_eq(solo.worker->turn_us, 100 - 100 / 8);
    cr_assert(!solo.worker->visits->waited, "it may wait for a neighbour once in every turn");
}

static uint64_t read_running_clock(void *ctx) {
    return solo.now_us += 7;
}

Test(range_worker, a_sync_is_timed_and_timestamps_are_asked_for_before_it) {
    static const struct clock running = {.monotonic_us = read_running_clock};
    solo_start();
    solo.store->clock = &running;
    solo_propose(SOLO_LEFT, SLICE_EMPTY);
    cr_assert(is_served_inline("a"));
    cr_assert(solo.worker->last_sync_us == 7 && range_store_syncs(solo.store).total_us == 7);
    solo_propose(SOLO_LEFT, SLICE_EMPTY);
    solo_send(solo_put("h", "1"));
    cr_assert(range_worker_turn(solo.worker, solo.now_us));
    cr_assert_eq(solo.timestamps_wanted[0], 1);
}
