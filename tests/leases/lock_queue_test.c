/* The line of a lock over real stores: in order, one woken at a time, and nothing left behind. */
#include "leases/lock/queue.h"
#include "tests/leases/rig.h"

#define CALLS_MAX 128U
#define LONG_MS 600000U

struct call {
    struct lease_lock *lock;
    uint64_t wake_us;
    bool done;
    struct lease_reply reply;
    uint64_t token;
};

static struct call calls[CALLS_MAX];
static uint32_t call_count;

static void start(void) {
    rig_start(1);
}

static void finish(void) {
    for (uint32_t i = 0; i < call_count; i++)
        lease_lock_free(calls[i].lock, false);
    rig_done();
}

TestSuite(lock_queue, .init = start, .fini = finish);

static void on_done(void *ctx, const struct lease_reply *reply) {
    struct call *call = ctx;
    cr_assert(!call->done);
    call->done = true;
    call->reply = *reply;
    if (reply->outcome) call->token = reply->outcome->commit_ts;
}

static void on_wake_at(void *ctx, uint64_t at_us) {
    ((struct call *)ctx)->wake_us = at_us;
}

static void run_ms(uint64_t ms) {
    for (uint64_t i = 0; i < ms / 2; i++) {
        for (struct call *call = calls; call < calls + call_count; call++) {
            if (!call->lock || call->wake_us > cluster_now_us(rig.cluster)) continue;
            call->wake_us = UINT64_MAX;
            lease_lock_turn(call->lock);
        }
        rig_run_ms(2);
    }
}

static struct call *begin(struct lease_lock_request request) {
    static const struct lease_lock_events events = {on_done, on_wake_at};
    cr_assert_lt(call_count, CALLS_MAX);
    struct call *call = &calls[call_count++];
    if (request.key.len == 0) request.key = S("lock");
    request.value = S("mine");
    call->lock = lease_lock_new(&rig.client.env, &request, &events, call);
    return call;
}

/* Lets the call get as far as it can. */
static struct call *settle(struct call *call) {
    run_ms(200);
    return call;
}

#define BEGIN(...) begin((struct lease_lock_request){.lease = __VA_ARGS__})
#define CALL(...) settle(BEGIN(__VA_ARGS__))
#define WAIT(lease) CALL(lease, .wait_ms = LONG_MS)

static void cancel(struct call *call, bool leaves) {
    lease_lock_free(call->lock, leaves);
    call->lock = NULL;
}

static bool is(struct call *call, enum lease_result result) {
    for (uint32_t i = 0; i < 1000 && !call->done; i++)
        run_ms(2);
    return call->done && call->reply.code == ROUTER_OK && call->reply.result == result;
}

static void grant(int64_t count) {
    for (int64_t id = 1; id <= count; id++)
        EXPECT(DONE, GRANT, .id = id, .ttl_ms = LONG_MS);
}

static void delete_key(void) {
    cr_assert_eq(rig_write(&(struct txn_op){.kind = TXN_OP_DELETE, .key = S("lock")}, 1), TXN_DONE);
}

Test(lock_queue, serves_in_order_with_growing_tokens_and_leaves_only_its_front) {
    static const int64_t leases[] = {3, 1, 5, 2, 4};
    uint32_t rows = rig_rows();
    grant(5);
    for (uint32_t i = 0; i < 5; i++)
        WAIT(leases[i]);
    for (uint32_t i = 0; i < 5; i++) {
        cr_assert(is(&calls[i], LEASE_DONE));
        cr_assert(i == 0 || calls[i].token > calls[i - 1].token);
        cr_assert(i == 4 || !settle(&calls[i + 1])->done);
        cr_assert_str_eq(rig_get("lock"), "mine");
        EXPECT(DONE, REVOKE, .id = leases[i]);
    }
    cr_assert_eq(rig_rows(), rows + 1);
}

static uint32_t writes_of_a_hand_over(uint32_t holder) {
    run_ms(200);
    rig.client.writes = 0;
    delete_key();
    cr_assert(is(&calls[holder + 1], LEASE_DONE));
    run_ms(500);
    return rig.client.writes;
}

Test(lock_queue, a_hand_over_wakes_no_crowd) {
    grant(40);
    for (int64_t lease = 1; lease <= 4; lease++)
        WAIT(lease);
    (void)writes_of_a_hand_over(0); /* it leaves clean-up to the next one */
    uint32_t few = writes_of_a_hand_over(1);
    for (int64_t lease = 5; lease <= 40; lease++)
        BEGIN(lease, .wait_ms = LONG_MS);
    run_ms(500);
    cr_assert_leq(writes_of_a_hand_over(2), few + 1);
}

Test(lock_queue, a_repeated_call_keeps_its_place_or_finds_its_key) {
    grant(3);
    struct call *holder = WAIT(1);
    cr_assert(is(CALL(2, .wait_ms = 50, .keeps_place = true), LEASE_REFUSED));
    struct call *third = WAIT(3);
    cancel(WAIT(2), false);
    cr_assert_eq(CALL(1)->token, holder->token);
    EXPECT(DONE, REVOKE, .id = 1);
    cr_assert(!settle(third)->done);
    rig.client.writes = 0;
    cr_assert(is(CALL(3, .keeps_place = true), LEASE_REFUSED));
    cr_assert_eq(rig.client.writes, 0);
    struct call *twins[] = {BEGIN(2), BEGIN(2)};
    cr_assert(is(twins[0], LEASE_DONE) && is(twins[1], LEASE_DONE));
    cr_assert(twins[0]->token == twins[1]->token && !third->done);
}

Test(lock_queue, waiters_that_share_a_lease_exclude_each_other) {
    grant(1);
    cr_assert(is(CALL(1, .waiter = S("a")), LEASE_DONE));
    struct call *other = CALL(1, .waiter = S("b"), .wait_ms = LONG_MS);
    cr_assert(!other->done);
    delete_key();
    cr_assert(is(other, LEASE_DONE));
    cr_assert(is(CALL(1, .waiter = S("a")), LEASE_REFUSED));
}

/* A checksum of such a name that is seeded with the lease is the same for some of them. */
Test(lock_queue, waiters_of_different_leases_never_share_a_place) {
    static const char *const names[] = {"w-2", "w-3"};
    grant(3);
    for (uint32_t i = 0; i < 6; i++)
        CALL(1 + i / 2, .waiter = S(names[i % 2]), .wait_ms = LONG_MS);
    for (uint32_t i = 0; i < 6; i++) {
        cr_assert(is(&calls[i], LEASE_DONE));
        delete_key();
    }
}

Test(lock_queue, a_waiter_that_gives_up_is_cancelled_or_dies_leaves_the_line) {
    grant(5);
    EXPECT(DONE, GRANT, .id = 6, .ttl_ms = 3000);
    WAIT(1);
    struct call *brief = CALL(2, .wait_ms = 1500), *cancelled = WAIT(3), *revoked = WAIT(4);
    cancel(WAIT(6), false);
    struct call *last = WAIT(5);
    cancel(cancelled, true);
    EXPECT(DONE, REVOKE, .id = 4);
    cr_assert(is(brief, LEASE_REFUSED) && is(revoked, LEASE_NOT_FOUND));
    delete_key();
    cr_assert(!settle(last)->done);
    run_ms(1500);
    cr_assert(is(last, LEASE_DONE));
}

/* Otherwise a crowd would only give up later, and again one after another. */
Test(lock_queue, overtime_ends_for_all_when_anybody_takes_the_key) {
    grant(9);
    WAIT(1);
    CALL(9, .keeps_place = true);
    for (int64_t lease = 2; lease <= 8; lease++) {
        BEGIN(lease, .wait_ms = 1000);
        run_ms(2);
    }
    run_ms(700);
    delete_key();
    run_ms(400);
    cr_assert(is(BEGIN(9, .wait_ms = 1), LEASE_DONE));
    run_ms(200);
    for (uint32_t i = 2; i <= 8; i++) /* long before their overtime would end */
        cr_assert(calls[i].done && is(&calls[i], LEASE_REFUSED));
}

static void ignore_reply(void *ctx, const struct router_reply *reply) {}

/* Each waiter of a crowd holds the lock for 20 ms, and asks again at once. A write takes longer
 * than the time between two waiters. */
static uint32_t count_holders(const char *key, uint32_t wait_ms) {
    enum { CROWD = 40, HOLD_MS = 20, RUN_MS = 1500 };
    struct txn_op deletion = {.kind = TXN_OP_DELETE, .key = S(key)};
    const struct txn_command command = {.op_count = 1, .ops = &deletion};
    const struct lease_env *env = &rig.client.env;
    uint32_t holders = 0;
    uint32_t release_ms = 0;
    for (uint32_t ms = 0; ms < RUN_MS; ms += 2) {
        for (uint32_t i = 0; i < CROWD && i * 4 <= ms; i++) {
            if (calls[i].lock && !calls[i].done) continue;
            if (calls[i].token > 0) {
                holders++;
                release_ms = ms + HOLD_MS;
            }
            const struct lease_lock_request request = {.lease = i + 1,
                                                       .key = S(key),
                                                       .waiter = slice_make(&ms, sizeof(ms)),
                                                       .wait_ms = wait_ms};
            static const struct lease_lock_events events = {on_done, on_wake_at};
            cancel(&calls[i], false);
            calls[i] = (struct call){.lock = lease_lock_new(env, &request, &events, &calls[i])};
        }
        call_count = CROWD;
        if (holders > 0 && ms == release_ms)
            router_submit(env->router,
                          &(struct router_request){.op = ROUTER_WRITE, .command = &command},
                          env->now_us(env->ctx), ignore_reply, NULL);
        run_ms(2);
    }
    for (uint32_t i = 0; i < CROWD; i++) {
        cancel(&calls[i], false);
        calls[i] = (struct call){0};
    }
    return holders;
}

Test(lock_queue, a_hasty_crowd_gets_the_lock_nearly_as_often_as_a_patient_one) {
    grant(40);
    rig.client.write_us = 10000;
    uint32_t patient = count_holders("a", LONG_MS);
    uint32_t hasty = count_holders("b", 160);
    cr_assert(patient >= 10 && 3 * hasty >= 2 * patient, "%u against %u", hasty, patient);
}

Test(lock_queue, a_waiter_whose_time_is_over_takes_a_free_key_behind_those_that_leave) {
    grant(3);
    WAIT(1);
    struct call *leaving = WAIT(2);
    struct call *late = CALL(3, .wait_ms = 400, .keeps_place = true);
    rig.client.delays_writes = true;
    cancel(leaving, true);
    struct call revoked = {0};
    lease_submit(&rig.reaping.env, &(struct lease_request){LEASE_REVOKE, .id = 1}, on_done,
                 &revoked);
    cr_assert(is(&revoked, LEASE_DONE));
    run_ms(300);
    rig.client.delays_writes = false;
    cr_assert(is(late, LEASE_DONE));
}

Test(lock_queue, overtime_ends_before_the_clients_patience) {
    grant(4);
    WAIT(1);
    CALL(2, .keeps_place = true);
    delete_key();
    struct call *hasty = BEGIN(3, .wait_ms = 100, .timeout_us = 300000);
    struct call *patient = BEGIN(4, .wait_ms = 100, .keeps_place = true);
    run_ms(300);
    cr_assert(hasty->done && !patient->done);
    cr_assert(is(hasty, LEASE_REFUSED) && is(patient, LEASE_REFUSED));
}

/* A client that renews between its calls waits for a third of the time to live in each. */
Test(lock_queue, overtime_leaves_a_third_of_the_shortest_lease_for_its_renewal) {
    grant(3);
    WAIT(1);
    CALL(2, .keeps_place = true);
    delete_key();
    struct call *renewing = BEGIN(3, .wait_ms = LEASE_TTL_MS_MIN / 3, .keeps_place = true);
    run_ms(LEASE_TTL_MS_MIN / 2);
    cr_assert(!renewing->done);
    run_ms(LEASE_TTL_MS_MIN / 5);
    cr_assert(renewing->done && is(renewing, LEASE_REFUSED));
}

Test(lock_queue, full_routers_let_waiters_leave_leases_end_and_locks_pass_on) {
    grant(3);
    EXPECT(DONE, GRANT, .id = 4, .ttl_ms = 2000);
    WAIT(4);
    struct call *cancelled = WAIT(1);
    struct call *next = WAIT(2);
    rig_fill(&rig.client);
    rig_fill(&rig.reaping);
    cr_assert_eq(WAIT(3)->reply.code, ROUTER_BUSY);
    cancel(cancelled, true);
    run_ms(2000);
    cr_assert(is(next, LEASE_DONE));
}

Test(lock_queue, an_abandoned_call_does_not_bring_its_waiter_back) {
    grant(2);
    WAIT(1);
    struct call *abandoned = WAIT(2);
    cr_assert(is(CALL(2), LEASE_REFUSED) && is(abandoned, LEASE_REFUSED));
    delete_key();
    cr_assert(is(CALL(1), LEASE_DONE));
}

Test(lock_queue, a_key_that_was_put_without_the_line_excludes_it) {
    grant(2);
    cr_assert_eq(rig_put("lock", "theirs", 1), TXN_DONE);
    cr_assert(is(CALL(1), LEASE_REFUSED));
    cr_assert(is(CALL(2, .keeps_place = true), LEASE_REFUSED));
    delete_key();
    cr_assert(is(CALL(1), LEASE_REFUSED)); /* the key is absent, but another is first */
    struct call *first = BEGIN(2, .wait_ms = LONG_MS);
    rig.client.delays_writes = true;
    settle(first);
    const struct txn_command put = {
        .op_count = 1,
        .ops = &(struct txn_op){.kind = TXN_OP_PUT, .key = S("lock"), .value = S("theirs")}};
    struct call other = {0};
    lease_submit(&rig.reaping.env, &(struct lease_request){LEASE_WRITE, .id = 1, .command = &put},
                 on_done, &other);
    cr_assert(is(&other, LEASE_DONE));
    rig.client.delays_writes = false;
    cr_assert(!settle(first)->done);
    cr_assert_str_eq(rig_get("lock"), "theirs");
    delete_key();
    cr_assert(is(first, LEASE_DONE));
}

/* Its ticket is older than one that has been served by then. */
Test(lock_queue, a_late_entry_goes_behind_the_front) {
    static const struct lease_lock_events events = {on_done, on_wake_at};
    grant(3);
    WAIT(1);
    struct call *late = &calls[call_count++];
    const struct lease_lock_request request = {.lease = 2, .key = S("lock"), .wait_ms = LONG_MS};
    rig.reaping.delays_writes = true;
    late->lock = lease_lock_new(&rig.reaping.env, &request, &events, late);
    settle(late);
    struct call *prompt = WAIT(3);
    delete_key();
    cr_assert(is(prompt, LEASE_DONE));
    rig.reaping.delays_writes = false;
    cr_assert(!settle(late)->done);
    delete_key();
    cr_assert(is(late, LEASE_DONE));
}

Test(lock_queue, a_lease_does_not_list_its_place_as_a_key) {
    grant(2);
    WAIT(1);
    WAIT(2);
    cr_assert_str_eq(ASK(TIME_TO_LIVE, .id = 1, .with_keys = true)->value, "lock");
    struct answer *shown = SUBMIT(TIME_TO_LIVE, .id = 2, .with_keys = true);
    cr_assert(rig_result(shown) == LEASE_DONE && shown->reply.count == 0);
}

Test(lock_queue, refuses_bad_requests_and_takes_the_longest_key) {
    static uint8_t key[TXN_KEY_BYTES_MAX + 1];
    memset(key, 0xff, sizeof(key));
    grant(2);
    cr_assert_eq(CALL(0)->reply.code, ROUTER_INVALID);
    cr_assert_eq(CALL(1, .wait_ms = LEASE_LOCK_WAIT_MS_MAX + 1)->reply.code, ROUTER_INVALID);
    cr_assert_eq(CALL(1, .key = slice_make(key, sizeof(key)))->reply.code, ROUTER_INVALID);
    cr_assert(is(CALL(9), LEASE_NOT_FOUND));
    cr_assert(is(CALL(1, .key = slice_make(key, sizeof(key) - 1)), LEASE_DONE));
    struct call *next = CALL(2, .key = slice_make(key, sizeof(key) - 1), .wait_ms = LONG_MS);
    EXPECT(DONE, REVOKE, .id = 1);
    cr_assert(is(next, LEASE_DONE));
}
