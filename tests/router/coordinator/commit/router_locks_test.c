/* The life of locks, from the router's side: heartbeats, recovery, who gives way, and releases.
 * The oracle's time stands still here. Node 2 leads "q", node 1 the rest. */
#include <stdio.h>

#include "base/log.h"
#include "router/limits.h"
#include "router/record_gc.h"
#include "router/time_of_day.h"
#include "storage/mvcc.h"
#include "tests/range/harness/router_fake.h"

#define TTL_US (TXN_LOCK_TTL_MS * UINT64_C(1000))
#define MOMENT_US 20000u

static struct fake fake;
static struct answer answer;
static uint32_t evaluated[TXN_HEARTBEATS + 1]; /* by phase */
static struct txn_id last_id;                  /* of a prewrite */
static uint64_t last_age;                      /* of a prewrite */

static void observe(void *ctx, const struct txn_command *command,
                    const struct txn_outcome *outcome) {
    (void)ctx;
    (void)outcome;
    if (!command->part) return;
    evaluated[command->part->phase]++;
    if (command->part->phase == TXN_PREWRITE) last_id = command->part->id;
    if (command->part->phase == TXN_PREWRITE) last_age = command->part->age;
}

static void start(void) {
    fake_start_warm(&fake, 1);
    fake_lead(&fake, "q", 2);
    fake.on_evaluated = observe;
}

static void stop(void) {
    fake_done(&fake);
}

TestSuite(router_locks, .init = start, .fini = stop);

static void run(uint64_t us) {
    fake_run(&fake, fake.now_us + us);
}

static void restart_router(void) {
    fake.config.seed++;
    fake_new_router(&fake);
}

/* Adds one to each key, a letter each; "z" is refused. */
static void add(const char *keys, enum txn_priority priority, struct answer *ret_answer) {
    static uint32_t serial;
    struct txn_op ops[26];
    struct txn_command command = {.ops = ops, .request_id = slice_make(&serial, sizeof(serial))};
    serial++;
    for (; *keys; keys++)
        ops[command.op_count++] = (struct txn_op){.kind = TXN_OP_ADD,
                                                  .key = slice_make(keys, 1),
                                                  .delta = 1,
                                                  .maximum = *keys == 'z' ? 0 : 99};
    fake_submit(
        &fake,
        &(struct router_request){.op = ROUTER_WRITE, .command = &command, .priority = priority},
        ret_answer);
}

static void expect_end(enum txn_result result) {
    run(FAKE_SECOND);
    cr_assert(answer.times == 1 && answer.code == ROUTER_OK, "%s", answer.text);
    cr_assert_eq(answer.outcome.result, result);
    cr_assert_eq(txn_locks_count(fake.locks), 0);
}

/* "a" is locked; the other part waits until node 2 is thawed. */
static void begin_slow(struct answer *ret_answer) {
    fake_freeze(&fake, 2);
    add("aq", TXN_PRIORITY_NORMAL, ret_answer);
    run(MOMENT_US);
    cr_assert_eq(txn_locks_count(fake.locks), 1);
}

/* All parts are locked when the router dies. */
static void leave_orphan(const char *keys) {
    fake.faults.lose_reply = 100;
    add(keys, TXN_PRIORITY_NORMAL, &answer);
    run(MOMENT_US);
    fake.faults.lose_reply = 0;
    restart_router();
    cr_assert_eq(txn_locks_count(fake.locks), strlen(keys));
}

/* Valid until the next run. */
static struct txn_lock first_lock(void) {
    struct txn_lock lock;
    cr_assert(txn_locks_first(fake.locks, SLICE_EMPTY, SLICE_EMPTY, &(struct txn_lock_filter){0},
                              &fake.arena, &lock));
    return lock;
}

static void resolve(void) {
    struct txn_lock lock = first_lock();
    struct buf locks = {0};
    txn_lock_encode(&locks, &lock);
    router_resolve_locks(fake.router, slice_from_buf(&locks), fake.now_us);
    buf_done(&locks);
}

/* As another router would. */
static void send_part(struct txn_part part, const char *key, uint64_t run_us) {
    if (part.anchor.len == 0) part.anchor = SLICE_LITERAL("a");
    part.key = part.from = slice_from_text(key);
    const struct txn_command command = {.part = &part};
    fake_submit(&fake, &(struct router_request){.op = ROUTER_WRITE, .command = &command}, &answer);
    run(run_us);
    cr_assert(answer.times == 1 && answer.code == ROUTER_OK);
}

Test(router_locks, slow_coordinator_keeps_its_locks_alive) {
    static struct answer slow;
    begin_slow(&slow);
    struct txn_part push = {
        .phase = TXN_PUSH, .id = first_lock().id, .alive_ts = first_lock().ts, .expired = true};
    for (int i = 0; i < 4; i++) {
        run(TTL_US / 2);
        send_part(push, "a", MOMENT_US);
        cr_assert_eq(answer.outcome.result, TXN_ALIVE);
        push.alive_ts = answer.outcome.commit_ts;
    }
    fake_thaw(&fake, 2);
    run(FAKE_SECOND);
    cr_assert(slow.times == 1 && slow.code == ROUTER_OK);
    cr_assert_eq(router_next_us(fake.router), UINT64_MAX, "heartbeats have ended");
}

Test(router_locks, transactions_of_one_range_share_their_heartbeats) {
    static struct answer slow[3];
    fake_freeze(&fake, 2);
    add("aq", TXN_PRIORITY_NORMAL, &slow[0]);
    add("br", TXN_PRIORITY_NORMAL, &slow[1]);
    run(MOMENT_US);
    add("cs", TXN_PRIORITY_NORMAL, &slow[2]);
    run(TTL_US);
    cr_assert_eq(evaluated[TXN_HEARTBEAT], 0);
    cr_assert(evaluated[TXN_HEARTBEATS] >= 3 && evaluated[TXN_HEARTBEATS] <= 4);
    fake_thaw(&fake, 2);
    run(FAKE_SECOND);
    for (size_t i = 0; i < 3; i++)
        cr_assert(slow[i].code == ROUTER_OK && slow[i].outcome.result == TXN_DONE);
    cr_assert_eq(router_next_us(fake.router), UINT64_MAX, "heartbeats have ended");
}

Test(router_locks, attempts_are_dated_once_the_oracles_time_is_known) {
    fake.next_ts = UINT64_C(7000) << MVCC_TS_COUNTER_BITS;
    add("aq", TXN_PRIORITY_NORMAL, &answer);
    expect_end(TXN_DONE);
    cr_assert_eq(mvcc_transaction_date(last_id.bytes), MVCC_TS_MAX);
    add("aq", TXN_PRIORITY_NORMAL, &answer); /* nearly a second later */
    expect_end(TXN_DONE);
    uint64_t date_ms = mvcc_transaction_date(last_id.bytes) >> MVCC_TS_COUNTER_BITS;
    cr_assert(date_ms > 7900 && date_ms <= 8000);
}

Test(router_locks, a_clock_that_is_ahead_dates_only_the_first_attempt) {
    fake.next_ts = UINT64_C(7000) << MVCC_TS_COUNTER_BITS;
    router_assume_time_of_day(fake.router, 900000, fake.now_us);
    add("aq", TXN_PRIORITY_NORMAL, &answer);
    expect_end(TXN_DONE);
    cr_assert_eq((mvcc_transaction_date(last_id.bytes) >> MVCC_TS_COUNTER_BITS) / 1000, 900);
    add("aq", TXN_PRIORITY_NORMAL, &answer);
    expect_end(TXN_DONE);
    cr_assert_leq(mvcc_transaction_date(last_id.bytes) >> MVCC_TS_COUNTER_BITS, 8000);
}

Test(router_locks, recovery_waits_until_heartbeats_end) {
    leave_orphan("ah");
    const struct txn_part beat = {.phase = TXN_HEARTBEAT, .id = first_lock().id};
    for (int i = 0; i < 6; i++) {
        resolve();
        run(TTL_US / 2);
        send_part(beat, "a", MOMENT_US);
    }
    run(TTL_US);
    cr_assert_eq(txn_locks_count(fake.locks), 2);
    resolve();
    run(TTL_US + MOMENT_US);
    cr_assert_eq(evaluated[TXN_FORGET], 0, "its coordinator may still ask for the outcome");
    cr_assert_eq(txn_locks_count(fake.locks), 0);
}

/* The coordinator wakes up and does all the rest while recovery's FINISH is on its way. */
Test(router_locks, recovery_after_forget_reports_no_roll_back) {
    FILE *log = tmpfile();
    cr_assert_not_null(log);
    log_set_fd(fileno(log));
    log_set_level(LOG_ERROR);
    leave_orphan("ah");
    struct txn_part part = {.id = first_lock().id, .commit_ts = fake.next_ts - 1};
    resolve();
    while (evaluated[TXN_CHECK] == 0)
        run(10);
    fake.faults.lose_request = 100;
    run(MOMENT_US);
    fake.faults.lose_request = 0;
    for (part.phase = TXN_FINISH; part.phase <= TXN_FORGET; part.phase++)
        send_part(part, part.phase == TXN_RELEASE ? "h" : "a", MOMENT_US);
    run(FAKE_SECOND);
    cr_assert_eq(evaluated[TXN_FINISH], 2);
    cr_assert(fseek(log, 0, SEEK_END) == 0 && ftell(log) == 0);
    log_set_fd(2);
    cr_assert_eq(fclose(log), 0);
}

#define DAY_TS ((uint64_t)TXN_REQUEST_WINDOW_MS << MVCC_TS_COUNTER_BITS)

/* The router dies between FINISH and the release of "q", in the last range. */
static struct txn_part leave_commit(void) {
    add("r", TXN_PRIORITY_NORMAL, &answer); /* it learns who leads there */
    expect_end(TXN_DONE);
    leave_orphan("aq");
    struct txn_part part = {
        .phase = TXN_FINISH, .id = first_lock().id, .commit_ts = fake.next_ts - 1};
    send_part(part, "a", MOMENT_US);
    return (struct txn_part){.phase = TXN_CHECK, .id = part.id};
}

static void tick(struct router_record_gc *gc) {
    if (!router_record_gc_due(gc, fake.now_us)) return;
    router_record_gc_read(gc);
    router_record_gc_go_on(gc, fake.now_us);
}

/* What the anchor says after the next pass, which takes so many ticks. */
static enum txn_result collect(struct router_record_gc *gc, struct txn_part check, int ticks) {
    run(ROUTER_RECORD_GC_PAUSE_US);
    while (ticks-- > 0) {
        tick(gc);
        run(FAKE_SECOND);
        cr_assert_eq(router_record_gc_busy(gc), ticks > 0);
    }
    send_part(check, "a", MOMENT_US);
    return answer.outcome.result;
}

Test(router_locks, record_of_a_dead_router_ends_after_a_day) {
    struct txn_part check = leave_commit();
    resolve();
    for (uint32_t i = 0; i < ROUTER_RECORD_GC_ROWS; i++) /* rows before it */
        send_part((struct txn_part){.phase = TXN_CHECK, .id = {{(uint8_t)i, (uint8_t)(i >> 8)}}},
                  "A", MOMENT_US);
    struct router_record_gc *gc =
        router_record_gc_new(fake.router, fake.engine, TXN_REQUEST_WINDOW_MS);
    fake.next_ts += DAY_TS / 2;
    cr_assert_eq(collect(gc, check, 2), TXN_COMMITTED);
    fake.next_ts += DAY_TS / 2;
    cr_assert_eq(collect(gc, check, 2), TXN_ENDED);
    router_record_gc_free(gc);
}

Test(router_locks, passes_stop_reading_marks_once_no_old_record_is_among_them) {
    struct txn_part check = leave_commit();
    resolve();
    for (uint32_t i = 0; i < ROUTER_RECORD_GC_ROWS; i++)
        send_part((struct txn_part){.phase = TXN_CHECK, .id = {{(uint8_t)i, (uint8_t)(i >> 8)}}},
                  "A", MOMENT_US);
    struct router_record_gc *gc =
        router_record_gc_new(fake.router, fake.engine, TXN_REQUEST_WINDOW_MS);
    cr_assert_eq(collect(gc, check, 2), TXN_COMMITTED);
    fake.next_ts += DAY_TS;
    cr_assert_eq(collect(gc, check, 2), TXN_ENDED);
    cr_assert_eq(collect(gc, check, 2), TXN_ENDED, "this pass finds none");
    cr_assert_eq(collect(gc, check, 1), TXN_ENDED);
    router_record_gc_free(gc);
}

Test(router_locks, record_outlives_every_lock_however_old) {
    struct txn_part check = leave_commit();
    struct router_record_gc *gc =
        router_record_gc_new(fake.router, fake.engine, TXN_REQUEST_WINDOW_MS);
    fake.next_ts += 2 * DAY_TS;
    cr_assert_eq(collect(gc, check, 1), TXN_COMMITTED);
    fake_freeze(&fake, 2);
    run(ROUTER_RECORD_GC_PAUSE_US);
    tick(gc);
    run(60 * FAKE_SECOND);
    fake_thaw(&fake, 2);
    add("q", TXN_PRIORITY_NORMAL, &answer);
    expect_end(TXN_DONE);
    cr_assert_eq(answer.first_number, 2);
    cr_assert_eq(collect(gc, check, 1), TXN_ENDED);
    router_record_gc_free(gc);
}

/* Only a watch may wait for a leader beyond its deadline. */
Test(router_locks, a_pass_gives_up_on_a_range_without_a_leader) {
    leave_commit();
    resolve();
    struct router_record_gc *gc =
        router_record_gc_new(fake.router, fake.engine, TXN_REQUEST_WINDOW_MS);
    fake.next_ts += 2 * DAY_TS;
    fake_lead(&fake, "h", 3); /* a range that the transaction has not touched */
    fake_kill(&fake, 3);
    tick(gc);
    run(FAKE_SECOND);
    cr_assert(router_record_gc_busy(gc));
    run(10 * FAKE_SECOND);
    cr_assert(!router_record_gc_busy(gc));
    router_record_gc_free(gc);
}

/* The anchor is only read, so its old lock holds back no closed timestamp. */
Test(router_locks, record_that_commits_during_a_pass_stays) {
    struct txn_guard guard = {.kind = TXN_GUARD_ANCHOR, .key = SLICE_LITERAL("q")};
    struct txn_op op = {.kind = TXN_OP_ADD, .key = SLICE_LITERAL("a"), .delta = 1, .maximum = 9};
    const struct txn_command command = {
        .request_id = guard.key, .guard_count = 1, .guards = &guard, .op_count = 1, .ops = &op};
    fake_lead(&fake, "q", 1);
    fake_lead(&fake, "a", 2);
    add("b", TXN_PRIORITY_NORMAL, &answer); /* it learns who leads there */
    expect_end(TXN_DONE);
    fake_freeze(&fake, 2);
    fake_submit(&fake, &(struct router_request){.op = ROUTER_WRITE, .command = &command}, &answer);
    run(MOMENT_US);
    fake.next_ts += 2 * DAY_TS;
    fake.faults.lose_reply = 100;
    fake_thaw(&fake, 2);
    run(MOMENT_US);
    fake.faults.lose_reply = 0;
    restart_router();
    cr_assert_eq(txn_locks_count(fake.locks), 2);
    struct txn_part finish = {.phase = TXN_FINISH,
                              .anchor = guard.key,
                              .id = first_lock().id,
                              .commit_ts = fake.next_ts - 1};
    struct router_record_gc *gc =
        router_record_gc_new(fake.router, fake.engine, TXN_REQUEST_WINDOW_MS);
    tick(gc);
    send_part(finish, "q", FAKE_SECOND);
    cr_assert_eq(answer.outcome.result, TXN_COMMITTED);
    add("a", TXN_PRIORITY_NORMAL, &answer);
    expect_end(TXN_DONE);
    cr_assert_eq(answer.first_number, 2);
    router_record_gc_free(gc);
}

Test(router_locks, largest_attempt_may_lie_outside_the_anchors_range) {
    enum { MOST = TXN_COMMAND_PARTS_MAX };
    static struct txn_guard guards[MOST + 1];
    static struct txn_op ops[MOST];
    guards[0] = (struct txn_guard){.kind = TXN_GUARD_ANCHOR, .key = SLICE_LITERAL("a")};
    for (uint32_t i = 0; i < MOST; i++) {
        ops[i] = (struct txn_op){.kind = TXN_OP_PUT, .key = SLICE_LITERAL("q")};
        guards[i + 1] = (struct txn_guard){.kind = TXN_GUARD_ABSENT, .key = ops[i].key};
    }
    guards[1] = (struct txn_guard){
        .kind = TXN_GUARD_UNCHANGED, .key = SLICE_LITERAL("r"), .end = SLICE_LITERAL("s")};
    const struct txn_command command = {.request_id = guards[0].key,
                                        .guard_count = MOST + 1,
                                        .guards = guards,
                                        .op_count = MOST,
                                        .ops = ops};
    fake_submit(&fake, &(struct router_request){.op = ROUTER_WRITE, .command = &command}, &answer);
    expect_end(TXN_DONE);
}

/* Whether a later transaction rolls back for the lock of a normal one. */
static bool gives_way(enum txn_priority priority) {
    static struct answer slow;
    begin_slow(&slow);
    uint32_t released = evaluated[TXN_RELEASE];
    add("ah", priority, &answer);
    run(MOMENT_US);
    uint64_t age = last_age;
    bool gave_way = evaluated[TXN_RELEASE] > released;
    fake_thaw(&fake, 2);
    expect_end(TXN_DONE);
    cr_assert_eq(last_age, age, "every attempt is as old as the first");
    return gave_way;
}

Test(router_locks, priority_counts_before_age) {
    cr_assert(gives_way(TXN_PRIORITY_NORMAL));
    cr_assert(gives_way(TXN_PRIORITY_LOW));
    cr_assert_not(gives_way(TXN_PRIORITY_HIGH));
}

Test(router_locks, queue_of_a_key_goes_by_priority) {
    static struct answer slow, first, low, normal, another;
    begin_slow(&slow);
    add("ah", TXN_PRIORITY_NORMAL, &first);
    run(MOMENT_US);
    add("ah", TXN_PRIORITY_LOW, &low);
    add("ah", TXN_PRIORITY_NORMAL, &normal);
    add("ah", TXN_PRIORITY_NORMAL, &another); /* giving way to the next one is not enough */
    add("ah", TXN_PRIORITY_HIGH, &answer);
    fake_thaw(&fake, 2);
    expect_end(TXN_DONE);
    cr_assert(answer.first_number < normal.first_number && normal.first_number < low.first_number);
}

/* The second router's clock is far behind, and it has seen fewer writes. */
Test(router_locks, ages_of_two_routers_compare) {
    uint64_t ages[2];
    for (int i = 0; i < 2; i++) {
        for (int writes = 0; writes < (i == 0 ? 5 : 2); writes++) {
            add("ah", TXN_PRIORITY_NORMAL, &answer);
            expect_end(TXN_DONE);
        }
        ages[i] = last_age;
        restart_router();
        fake.now_us = 1;
    }
    cr_assert_lt(ages[0], ages[1]);
}

/* Two locks at a time. The anchor is the last key of its range. */
Test(router_locks, release_goes_on_where_its_budget_ended) {
    txn_apply_set_steps_max(fake.apply, TXN_RELEASE_SHARE);
    add("fabcdehijklm", TXN_PRIORITY_NORMAL, &answer);
    expect_end(TXN_DONE);
    cr_assert_eq(evaluated[TXN_RELEASE], 2 + 3);
    add("fabcdehijklmz", TXN_PRIORITY_NORMAL, &answer);
    expect_end(TXN_REFUSED_BOUND);
    fake_scan(&fake, "", "", false, 0, &answer);
    run(FAKE_SECOND);
    cr_assert_str_eq(answer.rows, "a=1,b=1,c=1,d=1,e=1,f=1,h=1,i=1,j=1,k=1,l=1,m=1,");
}

/* Recovery knows one lock of it, and no part. */
Test(router_locks, decided_orphan_is_released_beyond_the_budget) {
    txn_apply_set_steps_max(fake.apply, TXN_RELEASE_SHARE);
    leave_orphan("ahijklm");
    send_part((struct txn_part){.phase = TXN_FINISH,
                                .id = first_lock().id,
                                .commit_ts = fake.next_ts - 1},
              "a", MOMENT_US);
    resolve();
    run(MOMENT_US);
    cr_assert_eq(txn_locks_count(fake.locks), 0);
}

/* Reads that node 2 never answers take all the room there is. */
static void fill_router(void *ctx, const struct router_reply *reply) {
    static struct answer reads[4];
    answer_set(ctx, reply);
    for (int i = 0; i < 4; i++)
        fake_get(&fake, (const char *[]){"q"}, 1, &reads[i]);
}

Test(router_locks, full_router_frees_its_locks) {
    struct txn_op ops[] = {{.kind = TXN_OP_PUT, .key = SLICE_LITERAL("a")},
                           {.kind = TXN_OP_PUT, .key = SLICE_LITERAL("h")}};
    const struct txn_command command = {.op_count = 2, .ops = ops};
    fake.config.outstanding_max = 4;
    restart_router();
    fake_freeze(&fake, 2);
    answer.fake = &fake;
    router_submit(fake.router, &(struct router_request){.op = ROUTER_WRITE, .command = &command},
                  fake.now_us, fill_router, &answer);
    expect_end(TXN_DONE);
}

Test(router_locks, overloaded_range_is_asked_until_the_locks_are_free) {
    add("ah", TXN_PRIORITY_NORMAL, &answer);
    while (answer.times == 0)
        run(10);
    fake.faults.busy = 100;
    run(2 * FAKE_SECOND);
    fake.faults.busy = 0;
    expect_end(TXN_DONE);
}

Test(router_locks, locked_ends_the_search_for_a_leader) {
    uint64_t range_id, leader;
    leave_orphan("ah");
    add("h", TXN_PRIORITY_NORMAL, &answer);
    run(MOMENT_US);
    fake_kill(&fake, 1);
    fake_lead(&fake, "h", 3);
    run(TTL_US / 2);
    cr_assert(router_locate(fake.router, SLICE_LITERAL("h"), &range_id, &leader));
    cr_assert(answer.times == 0 && leader == 3);
}
