/* Who waits for a lock at a leader, for how long, and who goes on. Time stands still unless a test
 * lets it run. Transactions are numbers: the tens are their age, so the smaller one is older. */
#include "range/contention.h"
#include "range/orphans.h"
#include "range/protocol/client_name.h"
#include "tests/range/harness/solo.h"
#include "txn/status_probe.h"

static void start(void) {
    solo_init();
    solo_start();
}

TestSuite(range_lock_rules, .init = start, .fini = solo_done);

/* Ids are in the opposite order of ages. */
static struct txn_part part_of(uint8_t who, enum txn_phase phase, const char *key) {
    return (struct txn_part){.phase = phase,
                             .id = {{(uint8_t)(99 - who / 10), who}},
                             .age = who / 10,
                             .anchor = SLICE_LITERAL("z"),
                             .key = slice_from_text(key),
                             .from = slice_from_text(key)};
}

static const struct range_reply *prewrite(uint8_t who, const char *key) {
    struct txn_part part = part_of(who, TXN_PREWRITE, key);
    struct txn_op op = {.kind = TXN_OP_PUT, .key = part.key};
    return solo_ask(solo_command((struct txn_command){.op_count = 1, .ops = &op, .part = &part}));
}

static const struct range_reply *share(uint8_t who, const char *key, const char *end) {
    struct txn_part part = part_of(who, TXN_PREWRITE, key);
    struct txn_guard guard = {.kind = TXN_GUARD_UNCHANGED,
                              .key = part.key,
                              .end = slice_from_text(end),
                              .version = UINT64_MAX};
    return solo_ask(
        solo_command((struct txn_command){.guard_count = 1, .guards = &guard, .part = &part}));
}

static void release(uint8_t who) {
    struct txn_part part = part_of(who, TXN_RELEASE, "a");
    solo_write(solo_command((struct txn_command){.part = &part}));
}

static const struct range_reply *put(const char *key) {
    return solo_ask(solo_put(key, "1"));
}

static const struct range_reply *get(const char *key) {
    return solo_ask(solo_get(key, RANGE_READ_LINEARIZABLE));
}

static struct txn_lock lock_met(const struct range_reply *reply) {
    struct txn_lock lock;
    SOLO_EXPECT(reply, RANGE_REPLY_LOCKED);
    cr_assert_eq(txn_lock_decode(reply->text, &lock), STATUS_OK);
    return lock;
}

/* ---- locks of transactions ---- */

Test(range_lock_rules, older_prewrite_waits_and_younger_one_is_refused) {
    prewrite(55, "a");
    cr_assert_eq(lock_met(prewrite(60, "a")).id.bytes[1], 55);
    SOLO_EXPECT(prewrite(56, "a"), RANGE_REPLY_LOCKED);
    SOLO_EXPECT(prewrite(54, "a"), SOLO_WAITS);
    SOLO_EXPECT(prewrite(40, "a"), SOLO_WAITS);
}

Test(range_lock_rules, one_prewrite_of_a_key_goes_on_and_age_decides_anew) {
    prewrite(50, "a");
    prewrite(50, "b");
    const struct range_reply *first = prewrite(30, "a"), *younger = prewrite(40, "a"),
                             *older = prewrite(20, "a");
    const struct range_reply *read = get("a"), *other = prewrite(10, "b");
    solo_run_us(RANGE_LOCK_PATIENCE_US / 2);
    release(50);
    SOLO_EXPECT(first, RANGE_REPLY_OK);
    SOLO_EXPECT(read, RANGE_REPLY_OK);
    cr_assert_eq(other->outcome.commit_ts, first->outcome.commit_ts + 1, "none was tried between");
    cr_assert_eq(lock_met(younger).id.bytes[1], 30);
    solo_run_us(RANGE_LOCK_PATIENCE_US - SOLO_TICK_US);
    SOLO_EXPECT(older, SOLO_WAITS);
    solo_run_us(SOLO_TICK_US);
    cr_assert_eq(lock_met(older).id.bytes[1], 30);
    cr_assert(list_empty(&solo.worker->lock_waits->behind_locks));
}

Test(range_lock_rules, many_that_wait_for_an_interval_all_go_on) {
    const struct range_reply *replies[40];
    share(90, "a", "c");
    for (uint8_t i = 0; i < 40; i++)
        replies[i] = prewrite(i, solo_key('b', i));
    uint64_t last_ts = solo_replica(SOLO_LEFT)->applied.last_commit_ts;
    solo_run_us(2 * SOLO_TICK_US);
    cr_assert_eq(solo_replica(SOLO_LEFT)->applied.last_commit_ts, last_ts, "none is tried in vain");
    release(90);
    for (int i = 0; i < 40; i++)
        SOLO_EXPECT(replies[i], RANGE_REPLY_OK);
    cr_assert(list_empty(&solo.worker->lock_waits->behind_locks));
}

Test(range_lock_rules, writes_of_one_range_go_on_together_and_keep_what_was_known_of_them) {
    struct txn_op op = {.kind = TXN_OP_PUT, .key = SLICE_LITERAL("a")};
    struct range_replica *replica = solo_replica(SOLO_LEFT);
    prewrite(10, "a");
    solo_ask(solo_command((struct txn_command){.request_id = op.key, .op_count = 1, .ops = &op}));
    const struct range_pending *waiter =
        range_pending_of(replica->lock_waits->behind_locks.requests.next);
    cr_assert(waiter->has_request_id && waiter->admitted_us == solo.now_us &&
              waiter->arrived_us == solo.now_us);
    put("a");
    put("a");
    uint32_t syncs = solo.syncs;
    release(10);
    cr_assert(solo.worker->clients->lock_wait_count == 0 && solo.syncs == syncs + 2);
}

Test(range_lock_rules, only_the_first_sixteen_writes_that_wait_keep_prewrites_out) {
    share(10, "a", "c");
    for (unsigned i = 0; i <= 16; i++)
        SOLO_EXPECT(put(solo_key('b', i)), SOLO_WAITS);
    SOLO_EXPECT(share(20, solo_key('b', 15), ""), RANGE_REPLY_LOCKED);
    SOLO_EXPECT(share(30, solo_key('b', 16), ""), RANGE_REPLY_OK);
}

/* The first one times out before it is proposed, so no entry wakes the second. */
Test(range_lock_rules, tick_wakes_who_waited_behind_a_prewrite_that_never_came) {
    struct txn_part part = part_of(30, TXN_PREWRITE, "a");
    struct txn_op op = {.kind = TXN_OP_PUT, .key = part.key};
    struct range_request first =
        solo_command((struct txn_command){.op_count = 1, .ops = &op, .part = &part});
    first.timeout_us = SOLO_TICK_US;
    prewrite(50, "a");
    solo_ask(first);
    const struct range_reply *second = put("a");
    part = part_of(50, TXN_RELEASE, "a");
    solo.peers_held = true;
    solo_ask(solo_command((struct txn_command){.part = &part}));
    solo.peers_held = false;
    solo.oracle_held = true;
    solo_settle();
    cr_assert_eq(solo.worker->clients->lock_wait_count, 1);
    solo_run_us(2 * SOLO_TICK_US);
    cr_assert_eq(solo.worker->clients->lock_wait_count, 0);
    solo_resume();
    SOLO_EXPECT(second, RANGE_REPLY_OK);
}

static void reload_locks(void) {
    range_lock_reload(solo.worker, &solo_replica(SOLO_LEFT)->descriptor);
}

static void reload_with_fault(enum status fault) {
    reload_locks();
    memory_engine_fail(solo.engine, MEMORY_ENGINE_READ, 0, fault);
    solo_expect_fatal_in(reload_locks, "read of the locks");
    memory_engine_fail_after(solo.engine, 0, STATUS_OK);
}

Test(range_lock_rules, node_stops_when_it_cannot_load_locks) {
    reload_with_fault(STATUS_IO);
}

Test(range_lock_rules, node_stops_when_its_locks_are_corrupt) {
    reload_with_fault(STATUS_CORRUPTION);
}

Test(range_lock_rules, write_waits_for_its_own_key_when_the_interval_changes) {
    share(10, "a", "e");
    share(20, "b", "e");
    const struct range_reply *write = put("c");
    release(20);
    solo_run_us(RANGE_LOCK_PATIENCE_US);
    cr_assert(lock_met(write).id.bytes[1] == 10 && lock_met(write).key.data[0] == 'c');
}

Test(range_lock_rules, waiting_write_bars_younger_prewrites_of_its_key_alone) {
    share(20, "c", "");
    SOLO_EXPECT(put("c"), SOLO_WAITS);
    cr_assert_eq(lock_met(share(30, "c", "")).id.bytes[1], 20);
    SOLO_EXPECT(share(31, "b", "d"), RANGE_REPLY_LOCKED);
    SOLO_EXPECT(share(32, "b", "c"), RANGE_REPLY_OK);
    SOLO_EXPECT(share(33, "d", "e"), RANGE_REPLY_OK);
    SOLO_EXPECT(prewrite(34, "a"), RANGE_REPLY_OK);
    SOLO_EXPECT(share(20, "c", ""), RANGE_REPLY_OK);
    SOLO_EXPECT(share(10, "c", ""), RANGE_REPLY_OK);
}

Test(range_lock_rules, refusal_waits_for_an_older_attempt_and_is_never_barred) {
    struct txn_part part = part_of(10, TXN_PREWRITE, "a");
    struct txn_guard anchor = {.kind = TXN_GUARD_ANCHOR, .key = part.key};
    const struct txn_command command = {
        .request_id = part.key, .guard_count = 1, .guards = &anchor, .part = &part};
    struct buf outcome = {0};
    solo_write(solo_command(command));
    SOLO_EXPECT(put("a"), SOLO_WAITS);
    txn_outcome_encode(&outcome, &(struct txn_outcome){.result = TXN_REFUSED_BOUND});
    part = part_of(20, TXN_FINISH, "a");
    part.anchor = part.key;
    part.outcome = solo_keep(&outcome);
    const struct range_reply *finish = solo_ask(solo_command(command));
    SOLO_EXPECT(finish, SOLO_WAITS);
    release(10);
    cr_assert_eq(finish->outcome.result, TXN_ENDED);
}

Test(range_lock_rules, closed_timestamp_stays_below_the_writers_of_its_range) {
    uint64_t shared_ts = share(10, "b", "")->outcome.commit_ts;
    cr_assert_eq(range_closed_ts(solo_replica(SOLO_LEFT)), shared_ts);
    uint64_t lock_ts = prewrite(20, "a")->outcome.commit_ts, other_ts = put("h")->outcome.commit_ts;
    cr_assert_eq(range_closed_ts(solo_replica(SOLO_LEFT)), lock_ts - 1);
    cr_assert_eq(range_closed_ts(solo_replica(SOLO_MIDDLE)), other_ts);
}

static uint32_t count_locks(struct slice bytes) {
    struct decoder in = decoder_make(bytes);
    struct txn_lock lock;
    uint32_t count = 0;
    while (txn_lock_decode_next(&in, &lock) == STATUS_OK)
        count++;
    return count;
}

Test(range_lock_rules, orphans_are_named_now_and_then_to_who_meets_one) {
    prewrite(10, "a");
    prewrite(20, "b");
    prewrite(21, "h");
    solo_run_us(RANGE_ORPHAN_AGE_MS * 1000 - SOLO_TICK_US);
    cr_assert_eq(count_locks(prewrite(90, "a")->text), 1);
    solo_run_us(2 * SOLO_TICK_US);
    prewrite(30, "c");
    cr_assert_eq(count_locks(prewrite(90, "c")->text), 1);
    for (int i = 0; i < 2; i++) {
        cr_assert_eq(count_locks(prewrite(90, "a")->text), 3);
        cr_assert_eq(count_locks(prewrite(90, "a")->text), 1);
        solo_run_us(RANGE_ORPHANS_EVERY_US);
    }
}

static uint32_t count_swept(struct range_orphan_sweep *sweep) {
    struct buf locks = {0};
    range_orphans_sweep(solo.store, sweep, &locks);
    return count_locks(solo_keep(&locks));
}

Test(range_lock_rules, sweep_names_a_bounded_amount_of_orphans) {
    struct range_orphan_sweep sweep = {0};
    struct buf locks = {0};
    for (uint8_t i = 0; i < 40; i++)
        prewrite(i, solo_text('h', TXN_KEY_BYTES_MAX - i));
    solo_run_us(SOLO_SECOND_US);
    for (int i = 0; i < 2; i++)
        range_orphans_sweep(solo.store, &sweep, &locks);
    cr_assert_geq(locks.len, RANGE_ORPHANS_BYTES_MAX);
    uint32_t first = count_locks(solo_keep(&locks));
    cr_assert_lt(first, 35);
    cr_assert_eq(count_swept(&sweep), 40 - first, "the rest, though the first ones stay");
    cr_assert_eq(count_swept(&sweep), first);
}

Test(range_lock_rules, sweep_names_each_old_holder_once_for_each_led_range) {
    struct range_orphan_sweep sweep = {0};
    prewrite(10, "a");
    prewrite(10, "x");
    prewrite(20, "h");
    prewrite(30, "i");
    prewrite(30, "y");
    prewrite(40, "w");
    solo_run_us(SOLO_SECOND_US);
    cr_assert_eq(count_swept(&sweep), 0);
    prewrite(40, "b");
    prewrite(50, "c");
    solo_depose(SOLO_MIDDLE);
    solo_run_us(SOLO_TICK_US);
    cr_assert_eq(count_swept(&sweep), 4, "10 twice, 30 and 40");
}

static void start_with_two_workers(void) {
    solo_done();
    solo_init();
    solo.config.workers = 2;
    solo_start();
    cr_assert_neq(solo_replica(SOLO_LEFT)->worker, solo_replica(SOLO_MIDDLE)->worker);
}

Test(range_lock_rules, sweep_names_the_locks_of_a_transaction_together_from_all_workers) {
    start_with_two_workers();
    prewrite(30, "h");
    prewrite(20, "a");
    prewrite(20, "i");
    struct range_orphan_sweep sweep = {.seen_ts = prewrite(10, "b")->outcome.commit_ts};
    struct buf locks = {0};
    solo_run_us(SOLO_SECOND_US);
    range_orphans_sweep(solo.store, &sweep, &locks);
    struct decoder in = decoder_make(solo_keep(&locks));
    const uint8_t holders[] = {30, 20, 20, 10};
    struct txn_lock lock;
    for (size_t i = 0; i < sizeof(holders); i++)
        cr_assert(txn_lock_decode_next(&in, &lock) == STATUS_OK && lock.id.bytes[1] == holders[i]);
    cr_assert_eq(decoder_left(&in), 0);
}

Test(range_lock_rules, sweep_keeps_its_bound_within_a_transaction) {
    prewrite(10, "a");
    struct range_orphan_sweep sweep = {.seen_ts = prewrite(10, "x")->outcome.commit_ts};
    struct buf locks = {0};
    solo_run_us(SOLO_SECOND_US);
    while (locks.len < RANGE_ORPHANS_BYTES_MAX - 1)
        encode_u8(&locks, 0);
    size_t before = locks.len;
    range_orphans_sweep(solo.store, &sweep, &locks);
    cr_assert_eq(count_locks(slice_make(locks.data + before, locks.len - before)), 1);
    buf_done(&locks);
}

Test(range_lock_rules, sweep_looks_at_a_bounded_number_of_holders) {
    struct range_orphan_sweep sweep = {.seen_ts = prewrite(10, "a")->outcome.commit_ts};
    solo_run_us(SOLO_SECOND_US);
    for (uint32_t i = 0; i < RANGE_ORPHAN_SWEEP_LOOKUPS_MAX; i++)
        txn_locks_add(solo.worker->locks,
                      &(struct txn_lock){.key = SLICE_LITERAL("b"),
                                         .kind = TXN_LOCK_READ,
                                         .ts = UINT64_MAX / 2 + i,
                                         .id = {{[14] = (uint8_t)(i >> 8), (uint8_t)i}}});
    cr_assert_eq(count_swept(&sweep), 0);
    cr_assert_eq(count_swept(&sweep), 1);
}

/* ---- locks for update; their keys and request ids are letters ---- */

static const struct range_reply *send_claim(struct range_claim claim, const char *letters) {
    struct slice keys[8];
    struct range_request request = {
        .kind = RANGE_GET, .range_id = SOLO_LEFT, .keys = keys, .claim = &claim};
    for (; *letters; letters++)
        keys[request.key_count++] = slice_make(letters, 1);
    return solo_ask(request);
}

static const struct range_reply *say(char who, enum range_claim_action action,
                                     const char *letters) {
    return send_claim((struct range_claim){.action = action,
                                           .holds_others = true,
                                           .age = (uint64_t)who,
                                           .request_id = slice_make(&who, 1)},
                      letters);
}

static const struct range_reply *acquire(char who, const char *letters) {
    return say(who, RANGE_CLAIM_ACQUIRE, letters);
}

/* For each key: Waiting, Held or Deadlock. Empty: no answer yet. */
static const char *answers(const struct range_reply *reply) {
    static char text[8];
    cr_assert(reply->code == RANGE_REPLY_OK || (int)reply->code == SOLO_WAITS);
    for (uint32_t i = 0; i < reply->row_count; i++)
        text[i] = "WHD"[reply->rows[i].version];
    text[reply->row_count] = 0;
    return text;
}

static void expect_no_claims(void) {
    cr_assert_eq(atomic_load(&solo.store->claim_bytes), 0);
    cr_assert_eq(solo_replica(SOLO_LEFT)->lock_waits->claims.queues.count, 0);
    cr_assert(list_empty(&solo.worker->lock_waits->behind_claims));
}

Test(range_lock_rules, claim_stops_at_the_first_key_that_is_held) {
    acquire('p', "b");
    const struct range_reply *waiter = acquire('q', "abc");
    cr_assert_str_eq(answers(acquire('r', "cd")), "HH");
    solo_run_us(RANGE_CLAIM_PATIENCE_US - SOLO_TICK_US);
    cr_assert_str_eq(answers(waiter), "");
    solo_run_us(SOLO_TICK_US);
    cr_assert_str_eq(answers(waiter), "HWW");
    waiter = acquire('q', "abc");
    const struct range_reply *behind = acquire('s', "b");
    say('p', RANGE_CLAIM_RELEASE, "ab");
    cr_assert_str_eq(answers(waiter), "HHW");
    cr_assert_str_eq(answers(behind), "");
    SOLO_EXPECT(put("b"), SOLO_WAITS);
}

Test(range_lock_rules, waiter_that_holds_nothing_stays_longer) {
    const struct range_claim claim = {.action = RANGE_CLAIM_ACQUIRE,
                                      .request_id = SLICE_LITERAL("q")};
    acquire('p', "a");
    const struct range_reply *waiter = send_claim(claim, "a");
    solo_run_us(3 * RANGE_CLAIM_PATIENCE_US);
    cr_assert_str_eq(answers(waiter), "");
    solo_run_us(RANGE_CLAIM_PATIENCE_US);
    cr_assert_str_eq(answers(waiter), "W");
}

Test(range_lock_rules, claims_expire_one_by_one_and_leave_nothing) {
    acquire('p', "a");
    acquire('q', "b");
    solo_run_us(RANGE_CLAIM_TTL_US - SOLO_TICK_US);
    say('p', RANGE_CLAIM_BLOCKED, "ac");
    const struct range_reply *renewed = put("a"), *expired = put("b");
    SOLO_EXPECT(expired, SOLO_WAITS);
    SOLO_EXPECT(put("c"), RANGE_REPLY_OK);
    solo_run_us(SOLO_TICK_US);
    SOLO_EXPECT(renewed, SOLO_WAITS);
    SOLO_EXPECT(expired, RANGE_REPLY_OK);
    solo_run_us(RANGE_CLAIM_TTL_US);
    expect_no_claims();
}

Test(range_lock_rules, waiter_whose_claim_is_gone_is_sent_back) {
    acquire('p', "a");
    const struct range_reply *waiter = acquire('q', "a");
    say('q', RANGE_CLAIM_RELEASE, "a");
    say('p', RANGE_CLAIM_RELEASE, "a");
    solo_run_us(RANGE_CLAIM_PATIENCE_US);
    cr_assert_str_eq(answers(waiter), "W");
    expect_no_claims();
}

Test(range_lock_rules, all_waits_and_claims_end_with_the_leadership) {
    acquire('p', "a");
    prewrite(10, "b");
    const struct range_reply *waiters[] = {acquire('q', "a"), put("a"), put("b"), get("b")};
    solo_depose(SOLO_LEFT);
    for (size_t i = 0; i < SOLO_COUNT(waiters); i++)
        SOLO_EXPECT(waiters[i], RANGE_REPLY_NOT_LEADER);
    expect_no_claims();
    cr_assert(list_empty(&solo.worker->lock_waits->behind_locks));
}

Test(range_lock_rules, who_holds_nothing_is_in_no_deadlock_and_renewal_unblocks_nobody) {
    struct range_claim claim = {
        .action = RANGE_CLAIM_ACQUIRE, .priority = -1, .request_id = SLICE_LITERAL("p")};
    acquire('p', "b");
    say('p', RANGE_CLAIM_BLOCKED, "b");
    say('p', RANGE_CLAIM_RENEW, "b");
    cr_assert_str_eq(answers(send_claim(claim, "b")), "");
    claim.holds_others = true;
    cr_assert_str_eq(answers(send_claim(claim, "abc")), "HDW");
    for (int who = 'q'; who < 'z'; who++)
        cr_assert_str_eq(answers(acquire((char)who, "b")), "D");
}

Test(range_lock_rules, one_of_two_of_equal_rank_gives_way) {
    static const char *const keys[] = {"a", "b"};
    uint32_t gave_way = 0;
    for (int i = 0; i < 6; i++) {
        struct range_claim claim = {.action =
                                        i / 2 == 1 ? RANGE_CLAIM_BLOCKED : RANGE_CLAIM_ACQUIRE,
                                    .holds_others = true,
                                    .request_id = slice_from_text(keys[i % 2])};
        gave_way += answers(send_claim(claim, keys[(i + (i >= 4)) % 2]))[0] == 'D';
    }
    cr_assert_eq(gave_way, 1);
}

Test(range_lock_rules, prewrites_never_wait_for_a_claim_and_probes_pass) {
    struct txn_status_probe probe;
    acquire('p', "a");
    struct txn_lock lock = lock_met(prewrite(10, "a"));
    cr_assert(lock.ts == 0 && slice_equal(lock.anchor, SLICE_LITERAL("p")));
    txn_status_probe_init(&probe, SLICE_LITERAL("id"), SLICE_LITERAL("a"), false);
    SOLO_EXPECT(solo_ask(solo_command(probe.command)), RANGE_REPLY_OK);
    say('z', RANGE_CLAIM_RENEW, "a"); /* the anchor of the prewrite, behind the holder */
    SOLO_EXPECT(prewrite(10, "a"), RANGE_REPLY_OK);
}

Test(range_lock_rules, claim_of_a_write_keeps_out_the_next_holder_but_no_write) {
    struct range_claim claim = {
        .action = RANGE_CLAIM_ACQUIRE, .for_write = true, .request_id = SLICE_LITERAL("w")};
    acquire('p', "a");
    const struct range_reply *turn = send_claim(claim, "a"), *next = acquire('q', "a");
    SOLO_EXPECT(prewrite(10, "a"), RANGE_REPLY_LOCKED);
    say('p', RANGE_CLAIM_RELEASE, "a");
    cr_assert_str_eq(answers(turn), "H");
    SOLO_EXPECT(put("a"), RANGE_REPLY_OK);
    SOLO_EXPECT(prewrite(10, "a"), RANGE_REPLY_OK);
    cr_assert_str_eq(answers(next), "");
    claim.action = RANGE_CLAIM_RELEASE;
    send_claim(claim, "a");
    cr_assert_str_eq(answers(next), "H");
}

Test(range_lock_rules, write_waits_for_the_claims_on_all_its_keys) {
    struct txn_op ops[] = {{.kind = TXN_OP_PUT, .key = SLICE_LITERAL("a")},
                           {.kind = TXN_OP_PUT, .key = SLICE_LITERAL("b")}};
    acquire('p', "ab");
    const struct range_reply *write =
        solo_ask(solo_command((struct txn_command){.op_count = 2, .ops = ops}));
    say('p', RANGE_CLAIM_RELEASE, "a");
    SOLO_EXPECT(write, SOLO_WAITS);
    say('p', RANGE_CLAIM_RELEASE, "b");
    SOLO_EXPECT(write, RANGE_REPLY_OK);
}

Test(range_lock_rules, write_passes_before_the_next_holder_whoever_came_first) {
    acquire('p', "a");
    const struct range_reply *early = put("a"), *next = acquire('q', "a"), *late = put("a");
    say('p', RANGE_CLAIM_RELEASE, "a");
    SOLO_EXPECT(early, RANGE_REPLY_OK);
    SOLO_EXPECT(late, RANGE_REPLY_OK);
    cr_assert_str_eq(answers(next), "H");
}

Test(range_lock_rules, full_node_takes_no_new_claims) {
    acquire('p', "a");
    size_t bytes = atomic_exchange(&solo.store->claim_bytes, RANGE_CLAIM_BYTES_MAX);
    SOLO_EXPECT(acquire('p', "b"), RANGE_REPLY_BUSY);
    SOLO_EXPECT(say('p', RANGE_CLAIM_RENEW, "b"), RANGE_REPLY_OK);
    cr_assert_str_eq(answers(acquire('p', "a")), "H");
    atomic_store(&solo.store->claim_bytes, bytes);
}

Test(range_lock_rules, writes_leave_room_for_the_claims_of_transactions) {
    struct range_claim claim = {
        .action = RANGE_CLAIM_ACQUIRE, .for_write = true, .request_id = SLICE_LITERAL("w")};
    struct range_claim first = claim;
    acquire('p', "a");
    for (; claim.age < RANGE_CLAIMS_PER_KEY_MAX / 2; claim.age++)
        SOLO_EXPECT(send_claim(claim, "a"), SOLO_WAITS);
    SOLO_EXPECT(send_claim(claim, "a"), RANGE_REPLY_BUSY);
    SOLO_EXPECT(acquire('q', "a"), SOLO_WAITS);
    first.action = RANGE_CLAIM_RELEASE;
    send_claim(first, "a");
    SOLO_EXPECT(send_claim(claim, "a"), SOLO_WAITS);

    atomic_fetch_add(&solo.store->claim_bytes, RANGE_CLAIM_BYTES_MAX / 2);
    SOLO_EXPECT(send_claim(claim, "b"), RANGE_REPLY_BUSY);
    cr_assert_str_eq(answers(acquire('p', "b")), "H");
    atomic_fetch_sub(&solo.store->claim_bytes, RANGE_CLAIM_BYTES_MAX / 2);
}

/* ---- both kinds ---- */

static void count_wait(void *ctx, const struct range_contention *wait) {
    ++*(uint32_t *)ctx;
}

struct shown {
    uint32_t count;
    struct range_contention last; /* without its slices */
};

static void keep_wait(void *ctx, const struct range_contention *wait) {
    struct shown *shown = ctx;
    shown->count++;
    shown->last = *wait;
}

static struct shown show_after_us(uint64_t us) {
    struct shown shown = {0};
    solo_run_us(us);
    range_store_contention(solo.store, keep_wait, &shown);
    return shown;
}

static const struct range_reply *ask_as(const char *user, struct range_request request) {
    struct arena arena = {0};
    const struct caller caller = caller_make(slice_from_text(user), SLICE_EMPTY, SLICE_EMPTY);
    request.client = range_client_name_encode(&caller, &arena);
    const struct range_reply *reply = solo_ask(request);
    arena_done(&arena);
    return reply;
}

Test(range_lock_rules, a_wait_is_shown_between_its_attempts_with_both_clients) {
    struct slice key = SLICE_LITERAL("a");
    const struct range_claim claim = {
        .action = RANGE_CLAIM_ACQUIRE, .age = 'p', .request_id = SLICE_LITERAL("p")};
    ask_as("nightly", (struct range_request){.kind = RANGE_GET,
                                             .range_id = SOLO_LEFT,
                                             .keys = &key,
                                             .key_count = 1,
                                             .claim = &claim});
    const struct range_reply *first = put("a");
    cr_assert_eq(show_after_us(4 * RANGE_CLAIM_PATIENCE_US).count, 1);
    SOLO_EXPECT(first, RANGE_REPLY_LOCKED);
    ask_as("shop", solo_put("a", "1"));
    const struct shown shown = show_after_us(SOLO_TICK_US);
    cr_assert(shown.count == 1 && shown.last.key_waiters == 1 && shown.last.for_update);
    cr_assert_geq(shown.last.waited_us, 4 * RANGE_CLAIM_PATIENCE_US);
    cr_assert_geq(shown.last.held_us, shown.last.waited_us);
    cr_assert_str_eq(shown.last.waiter_client.user, "shop");
    cr_assert_str_eq(shown.last.holder_client.user, "nightly");
    cr_assert_eq(show_after_us(4 * RANGE_CLAIM_PATIENCE_US).count, 1);
    say('p', RANGE_CLAIM_RELEASE, "a");
    cr_assert_eq(show_after_us(SOLO_TICK_US).count, 0);
}

Test(range_lock_rules, a_claim_is_shown_until_it_leaves_and_a_write_until_it_stops_asking) {
    acquire('p', "a");
    acquire('q', "a");
    put("a");
    cr_assert_eq(show_after_us(4 * RANGE_CLAIM_PATIENCE_US).last.key_waiters, 2);
    say('q', RANGE_CLAIM_RELEASE, "a");
    cr_assert_eq(show_after_us(RANGE_CLAIM_TTL_US / 2).count, 1);
    say('p', RANGE_CLAIM_RENEW, "a");
    cr_assert_eq(show_after_us(RANGE_CLAIM_TTL_US / 2).count, 0);
}

Test(range_lock_rules, a_wait_for_a_commit_is_shown_between_its_attempts) {
    prewrite(10, "b");
    const struct range_reply *write = put("b");
    const struct shown shown = show_after_us(3 * RANGE_LOCK_PATIENCE_US);
    SOLO_EXPECT(write, RANGE_REPLY_LOCKED);
    cr_assert(shown.count == 1 && !shown.last.for_update);
    release(10);
    cr_assert_eq(show_after_us(SOLO_TICK_US).count, 0);
}

static const struct range_reply *await(uint8_t who, const char *name, uint32_t sleepers) {
    struct slice key = slice_from_text(name);
    const struct txn_id id = part_of(who, TXN_PREWRITE, name).id;
    const struct range_claim claim = {.action = RANGE_CLAIM_AWAIT,
                                      .for_write = true,
                                      .request_id = slice_make(id.bytes, sizeof(id.bytes)),
                                      .sleepers = sleepers};
    return solo_ask((struct range_request){
        .kind = RANGE_GET, .range_id = SOLO_LEFT, .keys = &key, .key_count = 1, .claim = &claim});
}

Test(range_lock_rules, await_ends_with_its_holder_and_keeps_nobody_out) {
    share(10, "b", "");
    SOLO_EXPECT(await(20, "b", 1), RANGE_REPLY_OK);
    const struct range_reply *first = await(10, "b", 1);
    SOLO_EXPECT(share(20, "a", "c"), RANGE_REPLY_OK);
    const struct range_reply *second = await(20, "b", 1);
    SOLO_EXPECT(first, SOLO_WAITS);
    release(10);
    SOLO_EXPECT(first, RANGE_REPLY_OK);
    solo_run_us(RANGE_LOCK_PATIENCE_US);
    cr_assert(lock_met(second).id.bytes[1] == 20 && lock_met(second).key.data[0] == 'b');
    cr_assert_eq(second->text.data[second->text.len - 1], TXN_LOCK_INTERVAL);
}

Test(range_lock_rules, writes_that_sleep_at_a_router_are_shown_once_each) {
    prewrite(10, "b");
    put("b");
    solo_run_us(2 * RANGE_LOCK_PATIENCE_US);
    await(10, "b", 5);
    const struct shown shown = show_after_us(2 * RANGE_LOCK_PATIENCE_US);
    cr_assert(shown.count == 5 && shown.last.key_waiters == 5 && !shown.last.reads);
}

/* Rivals take "a" and "b" in turns, until one is refused. Returns the last that was not. */
static uint8_t starve(struct txn_part *part, const struct range_reply **ret_reply) {
    struct txn_op ops[] = {{.kind = TXN_OP_PUT, .key = SLICE_LITERAL("a")},
                           {.kind = TXN_OP_PUT, .key = SLICE_LITERAL("b")}};
    uint8_t holder = 50;
    prewrite(holder, "a");
    *ret_reply =
        solo_ask(solo_command((struct txn_command){.op_count = 2, .ops = ops, .part = part}));
    while (prewrite(holder + 1, holder % 2 ? "a" : "b")->code == RANGE_REPLY_OK) {
        cr_assert_lt(holder, 55, "it starves");
        solo_run_us(RANGE_LOCK_PATIENCE_US / 2);
        release(holder++);
    }
    SOLO_EXPECT(*ret_reply, SOLO_WAITS);
    return holder;
}

Test(range_lock_rules, write_reserves_its_keys_when_rivals_take_them_in_turns) {
    const struct range_reply *write;
    const uint8_t holder = starve(NULL, &write);
    SOLO_EXPECT(prewrite(70, "c"), RANGE_REPLY_OK);
    release(holder);
    SOLO_EXPECT(write, RANGE_REPLY_OK);
    SOLO_EXPECT(prewrite(80, "b"), RANGE_REPLY_OK);
}

Test(range_lock_rules, reservation_of_a_prewrite_lets_older_ones_pass) {
    struct txn_part part = part_of(20, TXN_PREWRITE, "a");
    const struct range_reply *write;
    const char *free_key = starve(&part, &write) % 2 ? "a" : "b";
    SOLO_EXPECT(prewrite(30, free_key), RANGE_REPLY_LOCKED);
    SOLO_EXPECT(prewrite(10, free_key), RANGE_REPLY_OK);
}

Test(range_lock_rules, reservation_ends_behind_a_lock_that_lasts) {
    const struct range_reply *write;
    const char *free_key = starve(NULL, &write) % 2 ? "a" : "b";
    solo_run_us(RANGE_LOCK_PATIENCE_US);
    SOLO_EXPECT(write, RANGE_REPLY_LOCKED);
    SOLO_EXPECT(prewrite(80, free_key), RANGE_REPLY_OK);
}

Test(range_lock_rules, waits_are_bounded) {
    struct range_request read = solo_get("b", RANGE_READ_LINEARIZABLE);
    const struct range_reply *last = NULL;
    uint32_t shown = 0;
    acquire('p', "a");
    prewrite(10, "b");
    for (uint32_t i = 1; i <= RANGE_LOCK_WAITS_MAX; i++)
        last = i % 512 ? solo_send(read) : solo_ask(read);
    SOLO_EXPECT(last, SOLO_WAITS);
    SOLO_EXPECT(put("b"), RANGE_REPLY_LOCKED);
    SOLO_EXPECT(put("a"), RANGE_REPLY_BUSY);
    solo_run_us(SOLO_TICK_US);
    range_store_contention(solo.store, count_wait, &shown);
    cr_assert_eq(shown, RANGE_CONTENTION_WAITS_MAX);
}

Test(range_lock_rules, bytes_that_wait_are_bounded_and_keep_nobody_else_out) {
    const size_t value_bytes = 1000000;
    const char *value = solo_text('v', value_bytes);
    acquire('p', "a");
    prewrite(10, "b");
    for (size_t i = 0; i < RANGE_LOCK_WAIT_BYTES_MAX / value_bytes; i++)
        SOLO_EXPECT(solo_ask(solo_put(i % 2 ? "a" : "b", value)), SOLO_WAITS);
    cr_assert_eq(solo.worker->clients->held_bytes, 0);
    SOLO_EXPECT(solo_ask(solo_put("a", value)), RANGE_REPLY_BUSY);
    SOLO_EXPECT(solo_ask(solo_put("b", value)), RANGE_REPLY_LOCKED);
    SOLO_EXPECT(solo_ask(solo_put("c", value)), RANGE_REPLY_OK);
    release(10);
    solo_run_us(RANGE_CLAIM_PATIENCE_US);
    cr_assert_eq(solo.worker->clients->lock_wait_bytes, 0);
}

Test(range_lock_rules, write_that_waits_is_refused_before_its_deadline) {
    struct range_request claimed = solo_put("a", "1"), locked = solo_put("b", "1");
    acquire('p', "a");
    prewrite(10, "b");
    claimed.timeout_us = locked.timeout_us = 3 * SOLO_TICK_US;
    const struct range_reply *first = solo_ask(claimed), *second = solo_ask(locked);
    cr_assert_eq(solo.worker->clients->lock_wait_count, 2);
    solo_run_us(2 * SOLO_TICK_US);
    SOLO_EXPECT(first, RANGE_REPLY_LOCKED);
    SOLO_EXPECT(second, RANGE_REPLY_LOCKED);
    claimed.timeout_us = SOLO_TICK_US;
    SOLO_EXPECT(solo_ask(claimed), RANGE_REPLY_LOCKED);
}

static void show_wait(void *ctx, const struct range_contention *wait) {
    buf_printf(ctx, "%c %c %zu %u,", wait->key.data[0], wait->anchor.data[0], wait->waiter.len,
               (unsigned)(wait->waited_us / SOLO_TICK_US));
}

Test(range_lock_rules, operators_see_since_when_a_claim_has_waited) {
    struct buf text = {0};
    acquire('p', "a");
    acquire('q', "a");
    solo_run_us(9 * SOLO_TICK_US);
    acquire('q', "a");
    put("a");
    prewrite(20, "b");
    prewrite(10, "b");
    solo_run_us(SOLO_TICK_US);
    range_store_contention(solo.store, show_wait, &text);
    cr_assert(slice_equal(solo_keep(&text), SLICE_LITERAL("a p 16 10,b z 16 1,a p 0 1,")));
}

Test(range_lock_rules, operators_see_a_claim_that_is_sent_back_to_ask_again) {
    acquire('p', "a");
    acquire('q', "a");
    cr_assert_eq(solo.worker->clients->lock_wait_count, 1);
    while (solo.worker->clients->lock_wait_count > 0) {
        uint32_t shown = 0;
        solo_run_us(SOLO_TICK_US);
        range_store_contention(solo.store, count_wait, &shown);
        cr_assert_eq(shown, 1);
    }
}

/* Makes the bound on the memory of locks so many times what one prewrite() takes. */
static void bound_locks(uint64_t count) {
    SOLO_EXPECT(prewrite(90, "a"), RANGE_REPLY_OK);
    solo.store->config.lock_bytes_max = count * range_locks_bytes(solo.store);
    release(90);
    cr_assert_eq(range_locks_bytes(solo.store), 0);
}

Test(range_lock_rules, a_full_table_refuses_new_transactions_first_and_releases_never) {
    bound_locks(4);
    SOLO_EXPECT(prewrite(10, "a"), RANGE_REPLY_OK);
    SOLO_EXPECT(prewrite(20, "b"), RANGE_REPLY_OK);
    SOLO_EXPECT(prewrite(30, "c"), RANGE_REPLY_BUSY);
    SOLO_EXPECT(prewrite(10, "c"), RANGE_REPLY_OK);
    SOLO_EXPECT(prewrite(10, "d"), RANGE_REPLY_OK);
    SOLO_EXPECT(prewrite(10, "e"), RANGE_REPLY_BUSY);
    cr_assert_eq(range_locks_count(solo.store), 4);
    solo_write(solo_put("aa", "1"));
    release(10);
    SOLO_EXPECT(prewrite(30, "c"), RANGE_REPLY_OK);
}

Test(range_lock_rules, the_bound_is_for_all_workers_together) {
    start_with_two_workers();
    bound_locks(4);
    SOLO_EXPECT(prewrite(10, "a"), RANGE_REPLY_OK);
    SOLO_EXPECT(prewrite(20, "h"), RANGE_REPLY_OK);
    SOLO_EXPECT(prewrite(30, "b"), RANGE_REPLY_BUSY);
    SOLO_EXPECT(prewrite(10, "i"), RANGE_REPLY_OK); /* it has begun at the other worker */
    SOLO_EXPECT(prewrite(10, "b"), RANGE_REPLY_OK);
    SOLO_EXPECT(prewrite(10, "c"), RANGE_REPLY_BUSY); /* it is alone only at this one */
}

Test(range_lock_rules, a_transaction_that_is_alone_may_pass_the_bound) {
    bound_locks(1);
    SOLO_EXPECT(prewrite(10, "a"), RANGE_REPLY_OK);
    SOLO_EXPECT(prewrite(10, "b"), RANGE_REPLY_OK);
    SOLO_EXPECT(prewrite(20, "c"), RANGE_REPLY_BUSY);
}

/* Its parts arrive together, and a router retries BUSY for less time than a large part takes. */
Test(range_lock_rules, a_transaction_is_not_refused_for_its_own_reservation) {
    bound_locks(1);
    solo.peers_held = true;
    const struct range_reply *first = prewrite(10, "a"), *second = prewrite(10, "b");
    SOLO_EXPECT(prewrite(20, "c"), RANGE_REPLY_BUSY);
    solo_resume();
    SOLO_EXPECT(first, RANGE_REPLY_OK);
    SOLO_EXPECT(second, RANGE_REPLY_OK);
    cr_assert_eq(range_locks_count(solo.store), 2);
}

Test(range_lock_rules, prewrites_count_against_the_bound_before_they_are_applied) {
    bound_locks(4);
    solo.peers_held = true;
    const struct range_reply *admitted = prewrite(10, "a");
    SOLO_EXPECT(prewrite(20, "b"), RANGE_REPLY_BUSY);
    solo.store->config.lock_bytes_max = 1; /* applying does not look at it */
    solo_resume();
    cr_assert(admitted->code == RANGE_REPLY_OK && admitted->outcome.result == TXN_DONE);
    release(10);
    cr_assert_eq(range_locks_bytes(solo.store), 0);
}
