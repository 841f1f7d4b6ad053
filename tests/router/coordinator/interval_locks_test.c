/* Locked scans over a router with the ranges [, g), [g, p) and [p, ). */
#include <stdio.h>

#include "router/bulk.h"
#include "router/interactive/interactive.h"
#include "tests/range/harness/router_fake.h"
#include "txn/locks/fence.h"

#define MOMENT_US (FAKE_SECOND / 10)

static struct fake fake;
static struct answer answer;
static struct router_txn *holder;
static struct router_txn *other;
static struct router_txn_outcome told;
static uint32_t acquisitions; /* of intervals */
static bool keys_are_taken;   /* by a holder that never gives them back */

static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    const bool acquires = request->claim && request->claim->action == RANGE_CLAIM_ACQUIRE;
    acquisitions += acquires && request->op == ROUTER_SCAN;
    if (acquires && request->op == ROUTER_GET && keys_are_taken) {
        const struct range_row waiting = {.version = RANGE_CLAIM_WAITING};
        fake_run(&fake, fake.now_us + MOMENT_US);
        done(done_ctx, &(struct router_reply){.row_count = 1, .rows = &waiting});
        return;
    }
    router_submit_narrowed(fake.router, request, fake.now_us, done, done_ctx);
}

static uint64_t now_us(void *ctx) {
    return fake.now_us;
}

static const struct router_port port = {.submit = submit, .now_us = now_us};

static void run(void) {
    fake_run(&fake, fake.now_us + MOMENT_US);
}

static struct router_txn *begin(const char *request_id) {
    return router_txn_new(&port,
                          &(struct router_txn_options){.request_id = slice_from_text(request_id)});
}

static bool can_write(const char *key) {
    static struct answer answers[64]; /* a write that waits is answered later */
    static uint32_t count;
    struct answer *written = &answers[count++];
    fake_put(&fake, key, "9", NULL, written);
    run();
    return written->times == 1 && written->code == ROUTER_OK;
}

static void set_up(void) {
    fake_start_warm(&fake, 1);
    router_set_cluster_version(fake.router, CLUSTER_VERSION_OLDEST);
    cr_assert(can_write("a") && can_write("h") && can_write("q"));
    answer.fake = &fake;
    holder = begin("holder");
    other = begin("other");
}

static void tear_down(void) {
    router_txn_free(holder);
    router_txn_free(other);
    fake_done(&fake);
}

TestSuite(router_interval_locks, .init = set_up, .fini = tear_down);

static const char *lock(struct router_txn *txn, struct router_request request) {
    answer = (struct answer){.fake = &fake};
    router_txn_lock(txn, &request, answer_set, &answer);
    run();
    cr_assert_eq(answer.times, 1);
    return answer.rows;
}

static struct router_request scan_of(const char *start, const char *end) {
    return (struct router_request){
        .op = ROUTER_SCAN, .start = slice_from_text(start), .end = slice_from_text(end)};
}

static const char *lock_scan(struct router_txn *txn, const char *start, const char *end) {
    return lock(txn, scan_of(start, end));
}

static void put(struct router_txn *txn, const char *key) {
    router_txn_write(txn, &(struct txn_op){.kind = TXN_OP_PUT,
                                           .key = slice_from_text(key),
                                           .value = SLICE_LITERAL("1")});
}

static void on_outcome(void *ctx, const struct router_txn_outcome *outcome) {
    told = *outcome;
}

static enum router_txn_state commit(struct router_txn *txn) {
    told = (struct router_txn_outcome){0};
    router_txn_commit(txn, on_outcome, NULL);
    run();
    return told.state;
}

static void hold_for(uint64_t hold_us) {
    for (const uint64_t until_us = fake.now_us + hold_us; fake.now_us < until_us;) {
        router_txn_tell_locks(holder, RANGE_CLAIM_RENEW);
        fake_run(&fake, fake.now_us + RANGE_CLAIM_RENEW_US);
    }
}

static enum router_code claim(enum range_claim_action action, uint64_t age, const char *start) {
    const struct range_claim asked = {
        .action = action, .age = age, .request_id = SLICE_LITERAL("id")};
    struct router_request request = scan_of(start, "g");
    request.claim = &asked;
    fake_submit(&fake, &request, &answer);
    while (answer.times == 0)
        fake_run(&fake, fake.now_us + 100);
    return answer.code;
}

Test(router_interval_locks, writers_wait_until_the_commit_which_passes_its_own_fence) {
    struct answer waiting;
    cr_assert_str_eq(lock_scan(holder, "b", "r"), "h=9,q=9,");
    fake_put(&fake, "h", "5", NULL, &waiting);
    cr_assert(can_write("a") && can_write("r"));
    fake_scan(&fake, "", "", false, 0, &answer);
    run();
    cr_assert_str_eq(answer.rows, "a=9,h=9,q=9,r=9,");
    cr_assert_eq(waiting.times, 0);
    put(holder, "c");
    put(holder, "h");
    cr_assert_eq(commit(holder), ROUTER_TXN_COMMITTED);
    fake_run(&fake, fake.now_us + FAKE_SECOND);
    cr_assert(waiting.times == 1 && waiting.code == ROUTER_OK);
    cr_assert_gt(waiting.outcome.commit_ts, told.commit_ts);
}

Test(router_interval_locks, commit_of_one_range_passes_its_fence) {
    (void)lock_scan(holder, "h", "i");
    put(holder, "h");
    cr_assert_eq(commit(holder), ROUTER_TXN_COMMITTED);
}

Test(router_interval_locks, lock_lasts_while_it_is_renewed_and_a_writer_hears_why_it_waited) {
    struct answer waiting;
    (void)lock_scan(holder, "", "");
    hold_for(2 * ROUTER_FENCE_LIFE_US);
    fake_put(&fake, "\xff\xff", "5", NULL, &waiting);
    hold_for(6 * FAKE_SECOND);
    cr_assert_eq(waiting.code, ROUTER_TIMEOUT);
    cr_assert(strstr(waiting.text, "an interval that was locked"), "%s", waiting.text);
    cr_assert_eq(commit(holder), ROUTER_TXN_COMMITTED);
}

Test(router_interval_locks, lock_lapses_and_the_guard_then_finds_the_conflict) {
    (void)lock_scan(holder, "b", "r");
    fake_run(&fake, fake.now_us + RANGE_CLAIM_TTL_US);
    cr_assert_eq(txn_locks_count(fake.locks), 0);
    cr_assert(can_write("c"));
    put(holder, "z");
    cr_assert_eq(commit(holder), ROUTER_TXN_CONFLICT);
}

Test(router_interval_locks, rollback_ends_all_its_locks_and_no_others) {
    (void)lock_scan(holder, "a", "b");
    (void)lock_scan(holder, "h", "i");
    (void)lock_scan(other, "q", "r");
    cr_assert(router_drain(fake.router, fake.now_us), "a library drains between two steps");
    router_txn_free(holder);
    holder = NULL;
    run();
    cr_assert(can_write("a") && can_write("h") && !can_write("q"));
}

Test(router_interval_locks, renewal_raises_the_fence_at_another_router) {
    (void)lock_scan(holder, "b", "r");
    router_txn_tell_locks(holder, RANGE_CLAIM_RELEASE);
    run();
    cr_assert_eq(txn_locks_count(fake.locks), 0);
    fake_new_router(&fake);
    hold_for(FAKE_SECOND);
    cr_assert_not(can_write("h"));
}

Test(router_interval_locks, each_interval_shows_the_newest_values_and_is_locked_once) {
    const struct slice key = SLICE_LITERAL("a");
    router_txn_read(holder,
                    &(struct router_request){.op = ROUTER_GET, .key_count = 1, .keys = &key}, false,
                    answer_set, &answer);
    run();
    cr_assert(can_write("i"));
    cr_assert_str_eq(lock_scan(holder, "g", "p"), "h=9,i=9,");
    cr_assert(can_write("r"));
    cr_assert_str_eq(lock_scan(holder, "p", ""), "q=9,r=9,");
    cr_assert_str_eq(lock_scan(holder, "i", "p"), "i=9,");
    cr_assert_str_eq(lock_scan(holder, "q", "r"), "q=9,");
    cr_assert_eq(acquisitions, 2);
    cr_assert_eq(commit(holder), ROUTER_TXN_COMMITTED);
}

/* As before cluster version 11, or when a leader has lost a claim. */
Test(router_interval_locks, of_two_holders_the_second_to_commit_has_a_conflict) {
    (void)lock_scan(holder, "b", "r");
    (void)lock_scan(other, "b", "r");
    put(holder, "h");
    put(other, "q");
    cr_assert_eq(commit(other), ROUTER_TXN_COMMITTED);
    cr_assert_eq(commit(holder), ROUTER_TXN_CONFLICT);
}

static void note_yielding(void *ctx, const struct txn_command *command,
                          const struct txn_outcome *outcome) {
    if (txn_command_raises_fence(command)) *(bool *)ctx = txn_fence_yields(command);
}

/* The writes that it would yield to may be waiting for its first. */
Test(router_interval_locks, only_the_first_lock_of_a_transaction_yields) {
    bool yields = false;
    fake.on_evaluated = note_yielding;
    fake.evaluated_ctx = &yields;
    (void)lock_scan(holder, "a", "b");
    cr_assert(yields);
    (void)lock_scan(holder, "h", "i");
    cr_assert_not(yields);
    fake.on_evaluated = NULL;
}

Test(router_interval_locks, write_of_two_ranges_passes_fences_that_keep_following_each_other) {
    struct txn_op ops[] = {{.kind = TXN_OP_PUT, .key = SLICE_LITERAL("a")},
                           {.kind = TXN_OP_PUT, .key = SLICE_LITERAL("q")}};
    const struct txn_command command = {.op_count = 2, .ops = ops};
    struct answer written;
    uint64_t age = 1;
    cr_assert_eq(claim(RANGE_CLAIM_ACQUIRE, age, "a"), ROUTER_OK);
    fake_submit(&fake,
                &(struct router_request){.op = ROUTER_WRITE,
                                         .command = &command,
                                         .deadline_us = fake.now_us + 100 * (uint64_t)FAKE_SECOND},
                &written);
    for (; written.times == 0 && age < 20; age++) {
        fake_run(&fake, fake.now_us + FAKE_SECOND);
        cr_assert_eq(claim(RANGE_CLAIM_ACQUIRE, age + 1, "a"), ROUTER_OK);
        cr_assert_eq(claim(RANGE_CLAIM_RELEASE, age, ""), ROUTER_OK);
    }
    cr_assert(written.times == 1 && written.code == ROUTER_OK);
    cr_assert_geq(age, 8);
}

/* The key's holder may be waiting at the fence. */
Test(router_interval_locks, holder_does_not_wait_long_for_a_lock_for_update) {
    struct slice key = SLICE_LITERAL("h");
    const struct router_request get = {.op = ROUTER_GET, .key_count = 1, .keys = &key};
    (void)lock_scan(holder, "b", "r");
    keys_are_taken = true;
    const uint64_t began_us = fake.now_us;
    cr_assert_str_eq(lock(holder, get), "h=9,");
    cr_assert_leq(fake.now_us, began_us + MOMENT_US, "its own interval needs no lock");
    key = SLICE_LITERAL("a");
    cr_assert_str_eq(lock(holder, get), "a=9,");
    put(holder, "a");
    put(holder, "z");
    cr_assert_eq(commit(holder), ROUTER_TXN_COMMITTED);
}

Test(router_interval_locks, intervals_of_a_transaction_are_bounded) {
    char start[] = "a?";
    for (uint32_t i = 0; i <= ROUTER_LOCKED_INTERVALS_MAX; i++) {
        cr_assert_eq(router_txn_view(holder).outcome.state, ROUTER_TXN_OPEN);
        start[1] = (char)('z' - i);
        (void)lock_scan(holder, start, "b");
    }
    cr_assert_eq(router_txn_view(holder).outcome.state, ROUTER_TXN_TOO_LARGE);
    cr_assert_eq(txn_locks_count(fake.locks), 0);
    for (uint32_t i = 0; i <= ROUTER_LOCKED_INTERVALS_MAX; i++) {
        start[1] = (char)('z' - i);
        cr_assert_eq(claim(RANGE_CLAIM_ACQUIRE, 1, start),
                     i < ROUTER_LOCKED_INTERVALS_MAX ? ROUTER_OK : ROUTER_INVALID);
    }
}

Test(router_interval_locks, intervals_of_a_router_are_bounded) {
    for (uint32_t age = 1; age <= ROUTER_INTERVAL_LOCKS_MAX; age++)
        cr_assert_eq(claim(RANGE_CLAIM_RENEW, age, "a"), ROUTER_OK);
    cr_assert_eq(claim(RANGE_CLAIM_ACQUIRE, 0, "a"), ROUTER_BUSY);
    cr_assert_eq(claim(RANGE_CLAIM_RELEASE, 1, ""), ROUTER_OK);
    cr_assert_eq(claim(RANGE_CLAIM_ACQUIRE, 0, "a"), ROUTER_OK);
}

Test(router_interval_locks, bad_claims_are_refused) {
    cr_assert_eq(claim(RANGE_CLAIM_BLOCKED, 1, "a"), ROUTER_INVALID);
    cr_assert_eq(claim(RANGE_CLAIM_ACQUIRE, 1, "h"), ROUTER_INVALID);
}

Test(router_interval_locks, lock_that_cannot_be_had_ends_the_transaction_and_leaves_nothing) {
    const struct router_request scan = scan_of("b", "r");
    fake.ranges[2].is_mute = true;
    router_txn_lock(holder, &scan, answer_set, &answer);
    fake_run(&fake, fake.now_us + 10 * FAKE_SECOND);
    cr_assert_eq(router_txn_view(holder).outcome.state, ROUTER_TXN_UNAVAILABLE);
    cr_assert(can_write("c") && can_write("h"));
}

/* ---- waiting for other locked scans ---- */

static char heard[256];  /* by leaders: an action and a key, unless they repeat the last */
static char taken_piece; /* the first key of a piece that another transaction holds */
static enum range_claim_answer answer_there;

static enum range_claim_answer lead(const struct range_claim *claim, struct slice key) {
    const char word[] = {" +rbu-"[claim->action], (char)key.data[0], ' ', 0};
    const size_t len = strlen(heard);
    if (claim->end.len > 0 && (len == 0 || strcmp(heard + len - 3, word) != 0))
        (void)snprintf(heard + len, sizeof(heard) - len, "%s", word); /* or it is cut */
    return word[1] == taken_piece ? answer_there : RANGE_CLAIM_HELD;
}

/* Requests to several leaders arrive in any order. */
static bool has_heard(const char *word) {
    return strstr(heard, word) != NULL;
}

static void begin_to_wait(char piece, enum range_claim_answer said) {
    const struct router_request scan = scan_of("b", "r");
    router_set_cluster_version(fake.router, feature_version(FEATURE_INTERVAL_CLAIMS));
    fake.on_claim = lead;
    taken_piece = piece;
    answer_there = said;
    answer = (struct answer){.fake = &fake};
    router_txn_lock(holder, &scan, answer_set, &answer);
    run();
}

Test(router_interval_locks, no_claim_is_sent_before_its_cluster_version) {
    fake.on_claim = lead;
    (void)lock_scan(holder, "b", "r");
    hold_for(FAKE_SECOND);
    cr_assert_eq(commit(holder), ROUTER_TXN_COMMITTED);
    cr_assert_str_eq(heard, "");
}

static enum range_claim_answer lead_and_tell_version(const struct range_claim *claim,
                                                     struct slice key) {
    router_set_cluster_version(fake.router, feature_version(FEATURE_INTERVAL_CLAIMS));
    return lead(claim, key);
}

Test(router_interval_locks, new_router_learns_the_version_before_it_does_without_claims) {
    fake_new_router(&fake);
    cr_assert_eq(router_cluster_version(fake.router), CLUSTER_VERSION_UNKNOWN);
    fake.on_claim = lead_and_tell_version;
    cr_assert_str_eq(lock_scan(holder, "b", "r"), "h=9,q=9,");
    cr_assert_str_eq(heard, "+b +g +p ");
}

Test(router_interval_locks, waiter_outlasts_its_step_without_a_fence_and_then_holds_each_range) {
    begin_to_wait('g', RANGE_CLAIM_WAITING);
    fake_run(&fake, fake.now_us + ROUTER_TXN_CALL_TIMEOUT_US_DEFAULT + FAKE_SECOND);
    cr_assert(has_heard("+b ") && has_heard("bb ") && !has_heard("+p "), "%s", heard);
    cr_assert(answer.times == 0 && txn_locks_count(fake.locks) == 0);
    taken_piece = 0;
    run();
    cr_assert_str_eq(answer.rows, "h=9,q=9,");
    fake_split(&fake, SLICE_LITERAL("k"));
    heard[0] = 0;
    hold_for(2 * FAKE_SECOND);
    cr_assert(has_heard("rb ") && has_heard("rg ") && has_heard("rk ") && has_heard("rp "), "%s",
              heard);
    heard[0] = 0;
    cr_assert_eq(commit(holder), ROUTER_TXN_COMMITTED);
    cr_assert(has_heard("-b ") && has_heard("-g ") && has_heard("-k ") && has_heard("-p "), "%s",
              heard);
}

Test(router_interval_locks, waiter_that_is_rolled_back_leaves_the_queue) {
    begin_to_wait('g', RANGE_CLAIM_WAITING);
    heard[0] = 0;
    router_txn_free(holder);
    holder = NULL;
    run();
    cr_assert(has_heard("-b ") && has_heard("-g "), "%s", heard);
    cr_assert(router_drain(fake.router, fake.now_us));
}

Test(router_interval_locks, waiter_hears_why_its_time_ran_out) {
    router_txn_free(holder);
    holder =
        router_txn_new(&port, &(struct router_txn_options){.request_id = SLICE_LITERAL("holder"),
                                                           .timeout_us = FAKE_SECOND});
    begin_to_wait('b', RANGE_CLAIM_WAITING);
    fake_run(&fake, fake.now_us + FAKE_SECOND);
    cr_assert_eq(router_txn_view(holder).outcome.state, ROUTER_TXN_DEADLINE);
    cr_assert(strstr(answer.text, "behind another transaction"), "%s", answer.text);
}

Test(router_interval_locks, first_lock_gives_way_without_a_conflict) {
    begin_to_wait('g', RANGE_CLAIM_DEADLOCK);
    cr_assert(has_heard("-b ") && answer.times == 0, "%s", heard);
    taken_piece = 0;
    fake_run(&fake, fake.now_us + FAKE_SECOND);
    cr_assert_str_eq(answer.rows, "h=9,q=9,");
}

Test(router_interval_locks, second_lock_blocks_the_first_and_gives_way_with_a_conflict) {
    (void)lock_scan(holder, "x", "y");
    begin_to_wait('b', RANGE_CLAIM_WAITING);
    cr_assert(has_heard("bx "), "%s", heard);
    answer_there = RANGE_CLAIM_DEADLOCK;
    run();
    cr_assert_eq(router_txn_view(holder).outcome.state, ROUTER_TXN_CONFLICT);
    cr_assert(can_write("x"));
}

/* It takes the answer WAITING for the lock. */
Test(router_interval_locks, older_library_gets_its_fence_with_its_renewal) {
    router_set_cluster_version(fake.router, feature_version(FEATURE_INTERVAL_CLAIMS));
    fake.on_claim = lead;
    taken_piece = 'a';
    cr_assert_eq(claim(RANGE_CLAIM_ACQUIRE, 1, "a"), ROUTER_OK);
    cr_assert(answer.row_count == 1 && can_write("b"));
    cr_assert_eq(claim(RANGE_CLAIM_RENEW, 1, "a"), ROUTER_OK);
    run();
    cr_assert_not(can_write("b"));
}
