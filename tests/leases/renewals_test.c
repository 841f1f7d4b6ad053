/* Leases that are renewed in their leader's memory, and leases that are renewed or end together. */
#include <stdio.h>

#include "leases/call.h"
#include "leases/renew.h"
#include "tests/leases/rig.h"

static void start(void) {
    rig_start(1);
    rig_run_ms(1000); /* the reaper has seen its range, and so inherits no lease */
}

TestSuite(renewals, .init = start, .fini = rig_done);

static void lease_a(uint64_t ttl_ms) {
    EXPECT(DONE, GRANT, .id = 7, .ttl_ms = ttl_ms);
    cr_assert_eq(rig_put("a", "1", 7), TXN_DONE);
}

static void expect_end_between(uint64_t first_ms, uint64_t last_ms) {
    rig_run_ms(first_ms);
    cr_assert_str_eq(rig_get("a"), "1");
    rig_run_ms(last_ms - first_ms);
    cr_assert_eq(rig_rows(), 0);
}

static void keep_alive(uint32_t times, uint64_t pause_ms) {
    for (uint32_t i = 0; i < times; i++) {
        rig_run_ms(pause_ms);
        EXPECT(DONE, KEEP_ALIVE, .id = 7);
    }
}

static uint64_t leader(void) {
    return cluster_wait_leader(rig.cluster, RIG_LAST_RANGE);
}

static uint64_t log_index(void) {
    struct range_status status;
    cr_assert(cluster_status(rig.cluster, leader(), RIG_LAST_RANGE, &status));
    return status.last.index;
}

static void elect_another(void) {
    uint64_t next = leader() % RIG_NODES + 1;
    const struct range_request transfer = {
        .kind = RANGE_TRANSFER, .range_id = RIG_LAST_RANGE, .to_node = next};
    struct cluster_call *call = cluster_send(rig.cluster, leader(), &transfer);
    rig_run_ms(50);
    cr_assert(call->done && leader() == next);
    cluster_call_free(rig.cluster, call);
}

/* Runs until the reapers have sent a write, which waits. */
static void delay_reapers(void) {
    rig.reaping.delays_writes = true;
    rig.reaping.writes = 0;
    for (int i = 0; i < 10000 && rig.reaping.writes == 0; i++)
        rig_run_ms(1);
    cr_assert_gt(rig.reaping.writes, 0);
}

Test(renewals, a_short_lease_lives_without_a_write_and_ends_on_time) {
    lease_a(2000);
    keep_alive(8, 1500); /* a new reaper records its first 10 s */
    uint64_t index = log_index();
    keep_alive(8, 1500);
    cr_assert_eq(log_index(), index);
    expect_end_between(1950, 2200);
    EXPECT(NOT_FOUND, KEEP_ALIVE, .id = 7);
}

/* These calls derive the time from the row's version. */
Test(renewals, readers_see_the_last_renewal) {
    lease_a(2000);
    keep_alive(4, 1500);
    rig_run_ms(550);
    cr_assert_eq(ASK(TIME_TO_LIVE, .id = 7)->reply.lease.left_ms / 100, 14);
    cr_assert_eq(ASK(LIST)->first.left_ms / 100, 14);
    elect_another();
    cr_assert_geq(ASK(TIME_TO_LIVE, .id = 7)->reply.lease.left_ms, 1900);
}

Test(renewals, a_checkpoint_does_not_look_like_a_renewal) {
    lease_a(2000);
    delay_reapers();
    rig.reaping.delays_writes = false;
    rig_run_ms(2);
    delay_reapers();
    cr_assert_eq(ASK(TIME_TO_LIVE, .id = 7)->reply.result, LEASE_DONE);
    cr_assert_eq(ASK(TIME_TO_LIVE, .id = 7)->reply.lease.left_ms, 0);
}

Test(renewals, one_overtakes_the_checkpoint) {
    lease_a(3000);
    delay_reapers();
    rig.client.writes = 0;
    EXPECT(DONE, KEEP_ALIVE, .id = 7);
    cr_assert_eq(rig.client.writes, 0);
    rig.reaping.delays_writes = false;
    expect_end_between(2900, 3300);
}

Test(renewals, one_after_the_checkpoint_goes_through_the_log) {
    lease_a(3000);
    keep_alive(1, 1000);
    delay_reapers();
    rig.reaping.delays_writes = false;
    rig_run_ms(2);
    delay_reapers();
    rig.client.writes = 0;
    EXPECT(DONE, KEEP_ALIVE, .id = 7);
    cr_assert_eq(rig.client.writes, 1);
    rig.reaping.delays_writes = false;
    keep_alive(3, 2000);
    cr_assert_eq(rig.client.writes, 1);
    expect_end_between(2900, 3300);
}

Test(renewals, a_late_checkpoint_yields_to_the_notes_of_a_former_leader) {
    lease_a(3000);
    delay_reapers();
    EXPECT(DONE, KEEP_ALIVE, .id = 7);
    elect_another();
    rig.reaping.delays_writes = false;
    expect_end_between(2850, 4500);
}

Test(renewals, a_revocation_ends_them_at_once) {
    lease_a(3000);
    keep_alive(1, 100);
    EXPECT(DONE, REVOKE, .id = 7);
    EXPECT(NOT_FOUND, KEEP_ALIVE, .id = 7);
    EXPECT(DONE, GRANT, .id = 7, .ttl_ms = 5000, .user = S("ann"));
    cr_assert_eq(ASK(KEEP_ALIVE, .id = 7, .user = S("ann"))->reply.lease.ttl_ms, 5000);
    cr_assert_eq(ASK(KEEP_ALIVE, .id = 7, .user = S("bob"))->reply.code, ROUTER_DENIED);
    EXPECT(DONE, KEEP_ALIVE, .id = 7, .user = S("bob"), .admin = true);
}

/* Its coordinator is gone, and so is the range of its anchor. */
static struct slice lock_timer(enum lease_kind kind, int64_t id) {
    struct slice key =
        lease_row_key(&rig.arena, LEASE_ROW_TIMER, (struct lease_name){kind, id}, SLICE_EMPTY);
    rig.client.silent_range = rig.reaping.silent_range = 1;
    cr_assert_gt(cluster_lock(rig.cluster, RIG_LAST_RANGE, key), 0);
    return key;
}

static void expect_lease_to_end(int64_t id, uint64_t within_ms) {
    EXPECT(DONE, GRANT, .id = id, .ttl_ms = 1000);
    rig_run_ms(within_ms);
    cr_assert_eq(rig_result(SUBMIT(TIME_TO_LIVE, .id = id)), LEASE_NOT_FOUND, "lease %ld", id);
}

Test(renewals, a_timer_that_stays_locked_hides_no_others) {
    EXPECT(DONE, GRANT, .id = 7, .ttl_ms = 9000);
    rig_run_ms(1500);
    struct slice key = lock_timer(LEASE_KIND_LEASE, 7);
    expect_lease_to_end(8, 5000);
    cluster_crash(rig.cluster, leader()); /* the next reaper has to scan past it */
    rig_run_ms(1000);
    expect_lease_to_end(9, 7000);
    cluster_release(rig.cluster, RIG_LAST_RANGE, key, 0);
    rig_run_ms(11000);
    EXPECT(NOT_FOUND, TIME_TO_LIVE, .id = 7);
}

#define CROWD 1100

static struct answer *reserve(int64_t id, uint64_t ttl_ms) {
    struct txn_op op = {.kind = TXN_OP_ADD, .key = S("z"), .delta = 1, .maximum = INT64_MAX};
    const struct txn_command command = {.op_count = 1, .ops = &op};
    return SUBMIT(HOLD_RESERVE, .id = id, .ttl_ms = ttl_ms, .command = &command);
}

Test(renewals, a_crowd_of_locked_timers_hides_no_others) {
    static struct slice keys[CROWD];
    EXPECT(DONE, GRANT, .id = 7, .ttl_ms = 600000);
    rig_run_ms(1500);
    for (int i = 0; i < CROWD; i++)
        keys[i] = lock_timer(LEASE_KIND_HOLD, 2 * i + 2);
    rig_run_ms(3000);
    /* A scan takes several seconds here, since each read takes several steps of the rig. */
    cr_assert_eq(rig_result(reserve(2 * CROWD - 1, 1000)), LEASE_DONE);
    expect_lease_to_end(8, 30000);
    cr_assert_str_eq(rig_get("z"), "0");
    cluster_crash(rig.cluster, leader());
    rig_run_ms(1000);
    expect_lease_to_end(9, 30000);
    for (int i = 0; i < CROWD; i++)
        cluster_release(rig.cluster, RIG_LAST_RANGE, keys[i], 0);
    rig_run_ms(2000);
    expect_lease_to_end(10, 2500);
}

/* Their confirmations have got stuck just before they lapse. */
Test(renewals, locked_holds_that_lapse_delay_no_others) {
    static struct answer *answers[CROWD];
    for (int i = 0; i < CROWD; i++)
        answers[i] = reserve(i + 1, 12000);
    for (int i = 0; i < CROWD; i++)
        cr_assert_eq(rig_result(answers[i]), LEASE_DONE);
    cr_assert_eq(rig_result(reserve(CROWD + 1, 20000)), LEASE_DONE);
    rig_run_ms(1500);
    for (int i = 0; i < CROWD; i++)
        lock_timer(LEASE_KIND_HOLD, i + 1);
    rig_run_ms(20000);
    cr_assert_str_eq(rig_get("z"), "1100");
    rig.reaping.requests = 0;
    rig_run_ms(5000);
    cr_assert_lt(rig.reaping.requests, 200);
}

Test(renewals, none_is_noted_past_a_lock) {
    lease_a(3000);
    keep_alive(1, 100);
    lock_timer(LEASE_KIND_LEASE, 7);
    struct answer *renewal = SUBMIT(KEEP_ALIVE, .id = 7);
    rig_run_ms(50);
    cr_assert(!renewal->done);
}

static void expect_end_under_elections(uint64_t ttl_ms, uint64_t last_ms) {
    lease_a(ttl_ms);
    for (uint64_t ms = 0; ms < last_ms; ms += 2500) {
        if (ms < ttl_ms) cr_assert_str_eq(rig_get("a"), "1");
        rig_run_ms(2450);
        elect_another();
    }
    cr_assert_eq(rig_rows(), 0);
}

Test(renewals, elections_do_not_keep_a_short_lease) {
    expect_end_under_elections(5000, 17500);
}

Test(renewals, elections_do_not_keep_a_long_lease) {
    expect_end_under_elections(40000, 55000);
}

/* Its reaper dies with it. */
static void kill_leader(void) {
    uint64_t node = leader();
    cluster_crash(rig.cluster, node);
    rig_run_ms(100);
    cluster_start(rig.cluster, node);
}

/* The timer was renewed just now. Its bound is `served_ms` from the first kill, plus 2 s for each.
 */
struct crash_loop {
    uint64_t ttl_ms, first_kill_ms, period_ms, served_ms;
};

static void expect_end_under_kills(const char *key, struct crash_loop loop) {
    uint64_t start_us = cluster_now_us(rig.cluster), ms = 0;
    uint64_t kill_ms = loop.first_kill_ms, bound_ms = kill_ms + loop.served_ms;
    for (; strcmp(rig_get(key), "1") == 0; rig_run_ms(100)) {
        ms = (cluster_now_us(rig.cluster) - start_us) / 1000;
        cr_assert_lt(ms, bound_ms, "%lu ms, with a kill every %lu ms", ms, loop.period_ms);
        if (ms < kill_ms) continue;
        kill_leader();
        kill_ms = ms + loop.period_ms;
        bound_ms += 2000;
    }
    cr_assert_geq(ms, loop.ttl_ms);
}

static const struct crash_loop loops[] = {{10000, 0, 4000, 10000},
                                          {10000, 0, 7000, 10000},
                                          {10000, 7000, 7000, 10000},
                                          {10000, 9500, 9500, 10000},
                                          {4000, 1000, 3000, 4000}};

/* Each loop begins under a leader that has outlasted its grace. */
Test(renewals, a_crash_loop_does_not_keep_a_short_lease) {
    for (size_t i = 0; i < sizeof(loops) / sizeof(loops[0]); i++) {
        lease_a(loops[i].ttl_ms);
        keep_alive(5, 3000);
        expect_end_under_kills("a", loops[i]);
    }
}

Test(renewals, a_crash_loop_does_not_keep_a_long_lease) {
    lease_a(20000);
    expect_end_under_kills("a", (struct crash_loop){20000, 0, 4000, 20000});
}

Test(renewals, a_crash_loop_does_not_keep_a_hold) {
    for (size_t i = 0; i < sizeof(loops) / sizeof(loops[0]); i++) {
        rig_run_ms(12000);
        cr_assert_eq(rig_result(reserve(7, loops[i].ttl_ms)), LEASE_DONE);
        expect_end_under_kills("z", loops[i]);
    }
}

Test(renewals, time_that_was_served_before_a_renewal_does_not_count) {
    cr_assert_eq(rig_result(reserve(7, 10000)), LEASE_DONE);
    kill_leader();
    rig_run_ms(8000);
    EXPECT(DONE, HOLD_EXTEND, .id = 7, .ttl_ms = 10000);
    expect_end_under_kills("z", loops[1]);
}

Test(renewals, leads_of_almost_the_grace_do_not_keep_a_lease) {
    lease_a(12000);
    for (int i = 0; i < 4; i++) {
        rig_run_ms(9700);
        kill_leader();
        ASK(TIME_TO_LIVE, .id = 7); /* waits for the next leader */
    }
    cr_assert_eq(rig_rows(), 0);
}

Test(renewals, a_crash_loop_ends_no_lease_that_is_renewed) {
    lease_a(6000);
    for (int i = 0; i < 12; i++) {
        kill_leader();
        keep_alive(1, 5000);
    }
    cr_assert_str_eq(rig_get("a"), "1");
}

Test(renewals, an_election_sends_one_renewal_through_the_log) {
    lease_a(9000);
    keep_alive(4, 3000);
    rig.client.writes = rig.reaping.writes = 0;
    elect_another();
    keep_alive(3, 6000);
    cr_assert(rig.client.writes == 1 && rig.reaping.writes == 1);
}

Test(renewals, an_outage_renews_a_grace_that_was_almost_used_up) {
    lease_a(12000);
    rig_run_ms(11000);
    kill_leader();
    rig_run_ms(9000);
    for (uint64_t node = 1; node <= RIG_NODES; node++)
        cluster_crash(rig.cluster, node);
    rig_run_ms(11000);
    for (uint64_t node = 1; node <= RIG_NODES; node++)
        cluster_start(rig.cluster, node);
    expect_end_between(10000, 15000);
}

/* The nodes start after the opening, so no reaper has seen it. */
Test(renewals, a_restore_counts_as_a_renewal_for_reapers_readers_and_extensions) {
    lease_a(40000);
    for (int64_t id = 1; id <= 2; id++)
        cr_assert_eq(rig_result(reserve(id, 40000)), LEASE_DONE);
    rig_run_ms(35000);
    uint64_t phase = ASK(LIST)->reply.ts / 2 * 2;
    for (uint64_t node = 1; node <= RIG_NODES; node++)
        cluster_crash(rig.cluster, node);
    rig_run_ms(15000);
    for (uint64_t node = 1; node <= RIG_NODES; node++) {
        cluster_start(rig.cluster, node);
        range_store_set_phase(cluster_store(rig.cluster, node), (struct cluster_phase){phase});
    }
    const struct lease_info shown[] = {ASK(LIST)->first, ASK(TIME_TO_LIVE, .id = 7)->reply.lease,
                                       ASK(HOLD_LIST)->first, ASK(HOLD_GET, .id = 1)->reply.lease};
    for (size_t i = 0; i < sizeof(shown) / sizeof(shown[0]); i++)
        cr_assert(shown[i].ttl_ms == 40000 && shown[i].left_ms > 22000 &&
                  shown[i].left_ms <= 25000);
    uint64_t left_ms = ASK(HOLD_EXTEND, .id = 2, .ttl_ms = 1000)->reply.lease.left_ms;
    cr_assert(left_ms > 22000 && left_ms <= 25000);
    rig_run_ms(left_ms - 100);
    cr_assert_str_eq(rig_get("z"), "2");
    cr_assert_str_eq(rig_get("a"), "1");
    rig_run_ms(LEASE_GRACE_MS + 1000);
    cr_assert_str_eq(rig_get("z"), "0");
    cr_assert_str_eq(rig_get("a"), "");
}

static void set_room(enum range_room room) {
    for (uint64_t node = 1; node <= RIG_NODES; node++)
        range_store_set_room(cluster_store(rig.cluster, node), room, S("the disk is full"));
}

Test(renewals, a_short_lease_is_renewed_on_full_disks) {
    lease_a(3000);
    set_room(RANGE_ROOM_SCARCE);
    keep_alive(10, 1000);
    set_room(RANGE_ROOM_ROOMY);
    keep_alive(2, 1000);
    expect_end_between(2900, 3500);
}

Test(renewals, a_long_lease_is_renewed_and_ends_in_the_reserve_but_none_begins) {
    lease_a(12000);
    set_room(RANGE_ROOM_SCARCE);
    cr_assert_neq(ASK(GRANT, .id = 8, .ttl_ms = 5000)->reply.code, ROUTER_OK);
    keep_alive(1, 0);
    keep_alive(5, 4000);
    expect_end_between(11900, 12500);
}

static void hold_a_seat(int64_t id, uint64_t ttl_ms) {
    struct txn_op add = {
        .kind = TXN_OP_ADD, .key = S("held"), .delta = 1, .minimum = 0, .maximum = 9};
    const struct txn_command command = {.op_count = 1, .ops = &add};
    EXPECT(DONE, HOLD_RESERVE, .id = id, .ttl_ms = ttl_ms, .command = &command);
}

Test(renewals, in_the_reserve_a_hold_is_released_but_does_not_lapse_while_leases_do) {
    lease_a(12000);
    hold_a_seat(1, 12000);
    hold_a_seat(2, 12000);
    rig_run_ms(11500);
    set_room(RANGE_ROOM_SCARCE);
    EXPECT(DONE, HOLD_RELEASE, .id = 1);
    rig_run_ms(40000);
    cr_assert_str_eq(rig_get("a"), "");
    set_room(RANGE_ROOM_ROOMY);
    rig_run_ms(9500);
    cr_assert_str_eq(rig_get("held"), "1");
    rig_run_ms(5000);
    cr_assert_str_eq(rig_get("held"), "0");
}

Test(renewals, a_long_lease_gets_the_grace_after_full_disks) {
    lease_a(12000);
    rig_run_ms(3000);
    set_room(RANGE_ROOM_NONE);
    cr_assert_neq(ASK(KEEP_ALIVE, .id = 7)->reply.code, ROUTER_OK);
    rig_run_ms(40000);
    set_room(RANGE_ROOM_ROOMY);
    expect_end_between(9000, 13000);
}

Test(renewals, a_lease_sheds_the_attachments_of_lost_keys) {
    lease_a(2000);
    uint32_t rows = rig_rows();
    struct txn_op deletion = {.kind = TXN_OP_DELETE, .key = S("b")};
    cr_assert(!rig_put("b", "1", 7) && !rig_write(&deletion, 1));
    keep_alive(25, 1000);
    cr_assert_eq(rig_rows(), rows);
}

/* ---- many ---- */

#define MANY 200

static void grant_many(uint64_t ttl_ms) {
    struct answer *answers[MANY];
    for (int i = 0; i < MANY; i++)
        answers[i] = SUBMIT(GRANT, .id = i + 1, .ttl_ms = ttl_ms);
    for (int i = 0; i < MANY; i++)
        cr_assert_eq(rig_result(answers[i]), LEASE_DONE);
}

Test(renewals, one_election_checkpoints_only_4096_leases_and_a_second_the_rest) {
    for (int64_t id = 1; id <= 4097; id++) {
        struct answer *grant = SUBMIT(GRANT, .id = id, .ttl_ms = 10000);
        if (id % 256 == 1) cr_assert_eq(rig_result(grant), LEASE_DONE);
    }
    rig.client.writes = 0;
    for (uint32_t writes = 0; writes < 2; writes++) {
        elect_another();
        rig_run_ms(3000);
        EXPECT(DONE, KEEP_ALIVE, .id = 4097);
        cr_assert_eq(rig.client.writes, writes);
    }
}

static void note_result(void *ctx, const struct lease_reply *reply) {
    cr_assert_eq(reply->code, ROUTER_OK);
    *(int *)ctx += reply->result == LEASE_DONE ? 1 : 100;
}

Test(renewals, long_leases_share_a_write) {
    static int results[MANY + 1];
    struct lease_renewal renewals[MANY + 1];
    grant_many(20000);
    rig_run_ms(15000);
    for (int i = 0; i <= MANY; i++)
        renewals[i] = (struct lease_renewal){MANY + 1 - i, &results[i]};
    rig.client.writes = 0;
    lease_renew(&rig.client.env, &(struct lease_request){.op = LEASE_KEEP_ALIVE}, renewals,
                MANY + 1, note_result);
    rig_run_ms(19000);
    cr_assert_eq(rig.client.writes, 1);
    for (int i = 0; i <= MANY; i++)
        cr_assert_eq(results[i], i == 0 ? 100 : 1);
    cr_assert_eq(rig_rows(), 2 * MANY);
    rig_run_ms(2000);
    cr_assert_eq(rig_rows(), 0);
}

Test(renewals, a_batch_may_name_a_lease_twice) {
    static int done;
    EXPECT(DONE, GRANT, .id = 1, .ttl_ms = 20000);
    EXPECT(DONE, GRANT, .id = 2, .ttl_ms = 5000);
    struct lease_renewal renewals[] = {{1, &done}, {2, &done}, {1, &done}, {2, &done}};
    lease_renew(&rig.client.env, &(struct lease_request){.op = LEASE_KEEP_ALIVE}, renewals, 4,
                note_result);
    rig_run_ms(200);
    cr_assert_eq(done, 4);
}

Test(renewals, leases_end_together_and_spare_the_keys_that_left_them) {
    static char names[MANY + 20][8];
    static struct txn_op ops[MANY + 20];
    grant_many(3000);
    for (int i = 0; i < MANY + 20; i++) {
        (void)snprintf(names[i], sizeof(names[i]), "z%04d", i); /* it fits */
        ops[i] = (struct txn_op){.kind = TXN_OP_PUT,
                                 .tracked = true,
                                 .lease = i < MANY ? i + 1 : 9, /* too many for a batch */
                                 .key = S(names[i]),
                                 .value = S("1")};
    }
    cr_assert_eq(rig_write(ops, MANY + 20), TXN_DONE);
    cr_assert_eq(rig_put("z0003", "2", 0), TXN_DONE);
    rig_run_ms(5000);
    cr_assert_eq(rig_rows(), 1);
    cr_assert_str_eq(rig_get("z0003"), "2");
    cr_assert_leq(rig.reaping.writes, 15);
}

/* ---- encodings ---- */

Test(renewals, stretches_survive_encoding) {
    struct lease_stretches stretches = {0}, back;
    while (stretches.count < LEASE_STRETCHES_MAX) {
        stretches.ts[stretches.count++] = prng_next(cluster_prng(rig.cluster));
        struct slice bytes = lease_stretches_encode(&rig.arena, &stretches);
        cr_assert(lease_stretches_decode(bytes, &back) && back.count == stretches.count);
        cr_assert(memcmp(back.ts, stretches.ts, sizeof(back.ts)) == 0);
        bytes.len -= 1 + prng_below(cluster_prng(rig.cluster), 7);
        cr_assert(!lease_stretches_decode(bytes, &back));
    }
}

Test(renewals, messages_survive_encoding_and_no_prefix_decodes) {
    struct prng *prng = cluster_prng(rig.cluster);
    for (uint32_t count = 1; count <= RANGE_RENEW_LEASES_MAX; count += 17) {
        int64_t ids[RANGE_RENEW_LEASES_MAX];
        struct range_renewal renewals[RANGE_RENEW_LEASES_MAX];
        for (uint32_t i = 0; i < count; i++) {
            ids[i] = (int64_t)(((uint64_t)i << 55) + prng_below(prng, UINT64_C(1) << 55));
            renewals[i] = (struct range_renewal){(enum range_renewal_state)(i % 4),
                                                 (uint32_t)prng_below(prng, 10001)};
        }
        struct buf out = {0};
        range_renew_request_encode(&out, &(struct range_renew_request){1 + count % 3, count, ids});
        range_renew_reply_encode(&out, &(struct range_renew_reply){count, count, renewals});
        struct decoder in = decoder_make(slice_from_buf(&out));
        const struct range_renew_request *request = range_renew_request_decode(&in, &rig.arena);
        const struct range_renew_reply *reply = range_renew_reply_decode(&in, &rig.arena);
        cr_assert(decoder_finished(&in) && request->action == 1 + count % 3 && reply->ts == count);
        cr_assert(memcmp(request->ids, ids, count * sizeof(*ids)) == 0);
        cr_assert(memcmp(reply->renewals, renewals, count * sizeof(*renewals)) == 0);
        in = decoder_make(slice_make(out.data, prng_below(prng, out.len)));
        (void)range_renew_request_decode(&in, &rig.arena); /* the decoder tells */
        (void)range_renew_reply_decode(&in, &rig.arena);
        cr_assert(in.failed);
        buf_done(&out);
    }
}
