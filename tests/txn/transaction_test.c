/* Parts of transactions, one range and one message at a time: what each finds and leaves behind.
 * The two ranges here are two engines; the test is the network and the coordinator. */
#include "txn/participant/transaction.h"

#include "storage/mvcc.h"
#include "tests/txn/harness.h"

/* "a…" lies in the anchor's range, "b…" in the other one. */
struct two_ranges {
    struct range_under_test anchor, other;
};

static void two_init(struct two_ranges *two) {
    range_init(&two->anchor);
    range_init(&two->other);
    two->other.next_ts = 2000000; /* its timestamps are later */
}

static void two_done(struct two_ranges *two) {
    range_done(&two->anchor);
    range_done(&two->other);
}

/* A transaction "1", "2" …, in one of its phases, about the part with this key. */
static struct txn_part part_of(char number, enum txn_phase phase, const char *key) {
    struct txn_part part = {.phase = phase, .anchor = text("a"), .key = text(key)};
    part.id.bytes[0] = (uint8_t)number;
    part.from = part.key;
    if (phase == TXN_PREWRITE && part.key.data[0] == 'a') {
        part.fingerprint = 7;
        part.other_count = 1;
        part.others = text("\x01"
                           "b");
    }
    if (phase == TXN_FINISH) part.fingerprint = 7;
    return part;
}

static struct txn_outcome ask(struct range_under_test *range, const struct txn_part *part) {
    struct build build;
    build_begin(&build, "");
    build.command.part = part;
    return range_run(range, &build);
}

/* Adds one to "a", with a request id, or to "b". */
static struct txn_outcome prewrite(struct range_under_test *range, char number, const char *key) {
    struct txn_part part = part_of(number, TXN_PREWRITE, key);
    struct build build;
    build_begin(&build, key[0] == 'a' ? "request" : "");
    build_add(&build, key, 1, 0, 2);
    build.command.part = &part;
    return range_run(range, &build);
}

/* The oracle has given out the commit timestamp, and gives the next command a greater one. */
static void pass(struct range_under_test *range, uint64_t commit_ts) {
    if (commit_ts < UINT64_MAX && range->next_ts <= commit_ts) range->next_ts = commit_ts + 1;
}

/* With the outcome that retries shall hear. */
static struct txn_outcome finish(struct range_under_test *range, char number, uint64_t commit_ts,
                                 enum txn_result result) {
    struct txn_part part = part_of(number, TXN_FINISH, "a");
    struct txn_outcome kept = {.result = result, .commit_ts = commit_ts};
    struct buf outcome = {0};
    struct build build;
    pass(range, commit_ts);
    txn_outcome_encode(&outcome, &kept);
    part.commit_ts = commit_ts;
    part.outcome = slice_from_buf(&outcome);
    build_begin(&build, "request");
    build.command.part = &part;
    struct txn_outcome told = range_run(range, &build);
    buf_done(&outcome);
    return told;
}

static struct txn_outcome release(struct range_under_test *range, char number, uint64_t commit_ts) {
    struct txn_part part = part_of(number, TXN_RELEASE, "b");
    pass(range, commit_ts);
    part.commit_ts = commit_ts;
    return ask(range, &part);
}

static struct txn_outcome check(struct range_under_test *range, char number, const char *key) {
    struct txn_part part = part_of(number, TXN_CHECK, key);
    return ask(range, &part);
}

static struct txn_outcome add(struct range_under_test *range, const char *key) {
    struct build build;
    build_begin(&build, "");
    build_add(&build, key, 1, 0, 9);
    return range_run(range, &build);
}

/* Nothing is written before it is decided; then everything, at one timestamp. */
Test(txn_transaction, commits_in_both_ranges) {
    struct two_ranges two;
    two_init(&two);
    struct txn_outcome a = prewrite(&two.anchor, '1', "a"), b = prewrite(&two.other, '1', "b");
    cr_assert(a.result == TXN_DONE && b.result == TXN_DONE && b.commit_ts > a.commit_ts);
    cr_assert(b.number_count == 1 && b.numbers[0] == 1);
    range_end_round(&two.anchor);
    cr_assert_null(range_value(&two.anchor, "a"));
    cr_assert_eq(finish(&two.anchor, '1', b.commit_ts, TXN_DONE).result, TXN_COMMITTED);
    cr_assert_eq(release(&two.other, '1', b.commit_ts).result, TXN_DONE);
    range_end_round(&two.anchor);
    range_end_round(&two.other);
    cr_assert_eq(range_version(&two.anchor, "a"), b.commit_ts);
    cr_assert_eq(range_version(&two.other, "b"), b.commit_ts);
    cr_assert_eq(txn_locks_count(two.anchor.locks) + txn_locks_count(two.other.locks), 0);
    cr_assert_eq(check(&two.anchor, '1', "a").result, TXN_COMMITTED);
    struct txn_part forget = part_of('1', TXN_FORGET, "a");
    cr_assert_eq(ask(&two.anchor, &forget).result, TXN_DONE);
    cr_assert_eq(prewrite(&two.anchor, '1', "a").result, TXN_ENDED, "a message that comes late");
    two_done(&two);
}

/* Whoever looks for a lock and finds none leaves behind that there will be none. */
Test(txn_transaction, check_prevents_what_is_late) {
    struct two_ranges two;
    two_init(&two);
    cr_assert_eq(prewrite(&two.anchor, '1', "a").result, TXN_DONE);
    cr_assert_eq(check(&two.other, '1', "b").result, TXN_ENDED);
    cr_assert_eq(prewrite(&two.other, '1', "b").result, TXN_ENDED);
    cr_assert_eq(txn_locks_count(two.other.locks), 0);
    cr_assert_eq(finish(&two.anchor, '1', 0, TXN_REFUSED_GUARD).result, TXN_ENDED);
    cr_assert_eq(txn_locks_count(two.anchor.locks), 0);
    range_end_round(&two.anchor);
    cr_assert_null(range_value(&two.anchor, "a"));
    cr_assert_eq(finish(&two.anchor, '1', 5000000, TXN_DONE).result, TXN_ENDED, "the first counts");
    two_done(&two);
}

/* The range goes to another worker, which commits, and comes back. */
Test(txn_transaction, cached_record_is_dropped_when_others_may_have_written_it) {
    struct range_under_test range;
    range_init(&range);
    uint64_t commit_ts = prewrite(&range, '1', "a").commit_ts;
    range_end_round(&range);
    struct txn_apply *first = range.apply;
    range.apply = txn_apply_new(range.engine, range.locks, range.cache);
    cr_assert_eq(finish(&range, '1', commit_ts, TXN_DONE).result, TXN_COMMITTED);
    range_end_round(&range);
    cr_assert_str_eq(range_value(&range, "a"), "1");
    txn_apply_free(range.apply);
    range.apply = first;
    txn_apply_forget(first);
    cr_assert_eq(check(&range, '1', "a").result, TXN_COMMITTED);
    range_done(&range);
}

/* An answer that was lost is given again, also after the locks went to the disk. */
Test(txn_transaction, prewrite_may_come_twice) {
    struct two_ranges two;
    two_init(&two);
    struct txn_outcome first = prewrite(&two.anchor, '1', "a");
    range_end_round(&two.anchor);
    struct txn_outcome again = prewrite(&two.anchor, '1', "a");
    cr_assert(again.result == TXN_DONE && again.commit_ts == first.commit_ts);
    cr_assert(again.number_count == 1 && again.numbers[0] == 1);
    struct txn_outcome asked = check(&two.anchor, '1', "a");
    struct txn_prewritten prewritten;
    cr_assert(asked.result == TXN_DONE && asked.commit_ts == first.commit_ts);
    cr_assert_eq(txn_prewritten_decode(asked.detail, &two.anchor.arena, &prewritten), STATUS_OK);
    cr_assert(slice_equal(prewritten.request_id, text("request")));
    cr_assert(prewritten.other_count == 1 && prewritten.fingerprint == 7);
    two_done(&two);
}

/* The next attempt of the same request hears what became of it, and is no second one. */
Test(txn_transaction, request_is_done_once) {
    struct two_ranges two;
    two_init(&two);
    struct txn_outcome first = prewrite(&two.anchor, '1', "a");
    cr_assert_eq(prewrite(&two.anchor, '2', "a").result, TXN_LOCKED);
    cr_assert_eq(finish(&two.anchor, '1', first.commit_ts, TXN_DONE).result, TXN_COMMITTED);
    struct txn_outcome again = prewrite(&two.anchor, '2', "a");
    cr_assert(again.replayed && again.result == TXN_DONE && again.commit_ts == first.commit_ts);
    cr_assert_eq(txn_locks_count(two.anchor.locks), 0);
    range_end_round(&two.anchor);
    cr_assert_str_eq(range_value(&two.anchor, "a"), "1");
    two_done(&two);
}

/* A refusal in the other range is the request's outcome once it is kept; not while an earlier
 * attempt may still commit. */
Test(txn_transaction, refusal_is_kept_unless_another_attempt_is_open) {
    struct two_ranges two;
    two_init(&two);
    struct txn_outcome first = prewrite(&two.anchor, '1', "a");
    cr_assert_eq(finish(&two.anchor, '2', 0, TXN_REFUSED_BOUND).result, TXN_LOCKED);
    cr_assert_eq(finish(&two.anchor, '1', first.commit_ts, TXN_DONE).result, TXN_COMMITTED);
    struct txn_outcome told = finish(&two.anchor, '2', 0, TXN_REFUSED_BOUND);
    cr_assert(told.replayed && told.result == TXN_DONE, "the first attempt was done");
    two_done(&two);
}

/* Others wait, whether they write or look; who looks is let in where the transaction looked. */
Test(txn_transaction, locked_keys_are_left_alone) {
    struct two_ranges two;
    struct build build;
    struct txn_part part = part_of('1', TXN_PREWRITE, "b");
    struct txn_lock lock;
    two_init(&two);
    build_begin(&build, "");
    build_guard(&build, TXN_GUARD_ABSENT, "b/read");
    build_put(&build, "b/written", "1");
    build.command.part = &part;
    cr_assert_eq(range_run(&two.other, &build).result, TXN_DONE);
    range_end_round(&two.other);
    struct txn_outcome met = add(&two.other, "b/written");
    cr_assert_eq(met.result, TXN_LOCKED);
    cr_assert_eq(txn_lock_decode(met.detail, &lock), STATUS_OK);
    cr_assert(slice_equal(lock.key, text("b/written")) && slice_equal(lock.anchor, text("a")));
    cr_assert(txn_id_equal(&lock.id, &part.id));
    cr_assert_eq(add(&two.other, "b/read").result, TXN_LOCKED);
    cr_assert_eq(add(&two.other, "b/else").result, TXN_DONE);
    build_begin(&build, "");
    build_guard(&build, TXN_GUARD_ABSENT, "b/read");
    cr_assert_eq(range_run(&two.other, &build).result, TXN_DONE);
    build_guard(&build, TXN_GUARD_ABSENT, "b/written");
    cr_assert_eq(range_run(&two.other, &build).result, TXN_LOCKED);
    cr_assert_eq(release(&two.other, '1', 0).result, TXN_DONE);
    cr_assert_eq(add(&two.other, "b/written").result, TXN_DONE);
    two_done(&two);
}

/* Every kind of lock against every way to touch its key, or to just miss it. */
Test(txn_transaction, every_access_meets_the_locks_in_its_way) {
    static const struct {
        const char *key, *end;
        bool covers;
    } guards[] = {{"b5", "", true},   {"b4", "", false},   {"b5", "b6", true},
                  {"b1", "b9", true}, {"b1", "b5", false}, {"b50", "b9", false}};
    static const enum txn_lock_kind kinds[] = {TXN_LOCK_PUT, TXN_LOCK_DELETE, TXN_LOCK_READ};
    for (size_t k = 0; k < sizeof(kinds) / sizeof(kinds[0]); k++) {
        struct range_under_test range;
        struct build build;
        struct txn_part holder = part_of('1', TXN_PREWRITE, "b");
        struct txn_part other = part_of('2', TXN_PREWRITE, "b");
        range_init(&range);
        cr_assert_eq(add(&range, "b5").result, TXN_DONE);
        build_begin(&build, "");
        build_guard(&build, TXN_GUARD_EXISTS, "b5");
        if (kinds[k] == TXN_LOCK_PUT) build_put(&build, "b5", "2");
        if (kinds[k] == TXN_LOCK_DELETE) build_delete(&build, "b5");
        build.command.part = &holder;
        cr_assert_eq(range_run(&range, &build).result, TXN_DONE);
        for (size_t i = 0; i < sizeof(guards) / sizeof(guards[0]); i++) {
            bool meets = guards[i].covers && kinds[k] != TXN_LOCK_READ;
            build_begin(&build, "");
            build_guard(&build, TXN_GUARD_ABSENT, "free");
            build_unchanged(&build, guards[i].key, guards[i].end, range.next_ts);
            cr_assert_eq(range_run(&range, &build).result, meets ? TXN_LOCKED : TXN_DONE,
                         "lock %zu, guard %zu", k, i);
        }
        for (enum txn_op_kind op = TXN_OP_PUT; op <= TXN_OP_ADD; op++) {
            build_begin(&build, "");
            build_put(&build, "free", "1");
            build_delete(&build, "b5");
            build.ops[1].kind = op;
            cr_assert_eq(range_run(&range, &build).result, TXN_LOCKED);
        }
        build_begin(&build, "");
        build_guard(&build, TXN_GUARD_EXISTS, "b5");
        build.command.part = &other;
        cr_assert_eq(range_run(&range, &build).result,
                     kinds[k] == TXN_LOCK_READ ? TXN_DONE : TXN_LOCKED,
                     "guards share a key with guards only");
        range_done(&range);
    }
}

/* Whatever tells that an attempt is over leaves a record, also when it overtakes the prewrite. */
Test(txn_transaction, nothing_is_locked_after_any_end) {
    static const struct {
        const char *key;
        enum txn_phase phase;
        bool commits, prewritten;
    } ends[] = {{"a", TXN_CHECK, false, false},   {"b", TXN_CHECK, false, false},
                {"a", TXN_FINISH, false, false},  {"a", TXN_FINISH, false, true},
                {"a", TXN_FINISH, true, false},   {"a", TXN_FINISH, true, true},
                {"b", TXN_RELEASE, false, false}, {"b", TXN_RELEASE, false, true},
                {"b", TXN_RELEASE, true, true}};
    for (size_t i = 0; i < sizeof(ends) / sizeof(ends[0]); i++) {
        struct range_under_test range;
        struct txn_part part = part_of('1', ends[i].phase, ends[i].key);
        range_init(&range);
        if (ends[i].prewritten) cr_assert_eq(prewrite(&range, '1', ends[i].key).result, TXN_DONE);
        if (ends[i].commits) part.commit_ts = range.next_ts++;
        (void)ask(&range, &part); /* what it leaves behind counts */
        range_end_round(&range);
        cr_assert_eq(prewrite(&range, '1', ends[i].key).result, TXN_ENDED, "end %zu", i);
        cr_assert_eq(txn_locks_count(range.locks), 0);
        range_done(&range);
    }
}

/* A part that is refused locks nothing, and never will. */
Test(txn_transaction, refused_part_is_over) {
    struct two_ranges two;
    two_init(&two);
    for (int i = 0; i < 2; i++)
        (void)add(&two.other, "b");
    struct txn_outcome refused = prewrite(&two.other, '1', "b");
    cr_assert(refused.result == TXN_REFUSED_BOUND && refused.number == 2);
    cr_assert_eq(txn_locks_count(two.other.locks), 0);
    struct build build;
    build_begin(&build, "");
    build_put(&build, "b", "0");
    cr_assert_eq(range_run(&two.other, &build).result, TXN_DONE);
    cr_assert_eq(prewrite(&two.other, '1', "b").result, TXN_ENDED);
    two_done(&two);
}

/* After a restart the table is what the engine holds. */
Test(txn_transaction, locks_outlive_the_process) {
    struct two_ranges two;
    two_init(&two);
    struct txn_outcome locked = prewrite(&two.other, '1', "b");
    range_end_round(&two.other);
    cr_assert_eq(txn_locks_load(two.other.locks, two.other.engine, SLICE_EMPTY, SLICE_EMPTY),
                 STATUS_OK);
    cr_assert_eq(txn_locks_count(two.other.locks), 1);
    cr_assert_eq(txn_locks_lowest(two.other.locks, SLICE_EMPTY, SLICE_EMPTY), locked.commit_ts);
    cr_assert_eq(txn_locks_lowest(two.other.locks, text("c"), SLICE_EMPTY), UINT64_MAX);
    cr_assert_eq(add(&two.other, "b").result, TXN_LOCKED);
    cr_assert_eq(release(&two.other, '1', 3000000).result, TXN_DONE);
    range_end_round(&two.other);
    cr_assert_eq(range_version(&two.other, "b"), 3000000);
    two_done(&two);
}

/* What no router would say changes nothing, and harms nobody: here, and when the log is replayed.
 */
Test(txn_transaction, impossible_timestamps_change_nothing) {
    struct two_ranges two;
    two_init(&two);
    struct txn_outcome a = prewrite(&two.anchor, '1', "a"), b = prewrite(&two.other, '1', "b");
    cr_assert_eq(finish(&two.anchor, '1', UINT64_MAX, TXN_DONE).result, TXN_REFUSED_WRONG_RANGE);
    cr_assert_eq(release(&two.other, '1', UINT64_MAX).result, TXN_REFUSED_WRONG_RANGE);
    (void)release(&two.other, '1', b.commit_ts - 1);
    cr_assert_eq(txn_locks_count(two.anchor.locks) + txn_locks_count(two.other.locks), 2);
    cr_assert_eq(finish(&two.anchor, '1', a.commit_ts, TXN_DONE).result, TXN_COMMITTED);
    two_done(&two);
}

/* The roll-back may overtake the prewrite. */
Test(txn_transaction, release_prevents_what_is_late) {
    struct two_ranges two;
    two_init(&two);
    cr_assert_eq(release(&two.other, '1', 0).result, TXN_DONE);
    cr_assert_eq(prewrite(&two.other, '1', "b").result, TXN_ENDED);
    cr_assert_eq(txn_locks_count(two.other.locks), 0);
    two_done(&two);
}

/* The anchor's part is split before the first FINISH, and merged again before the second one. The
 * router releases nothing within the span that the answer names. */
Test(txn_transaction, second_finish_commits_what_a_merge_brought) {
    struct range_under_test range;
    struct txn_part part = part_of('1', TXN_PREWRITE, "a");
    struct build build;
    range_init(&range);
    build_begin(&build, "request");
    build_put(&build, "a", "1");
    build_put(&build, "az", "2");
    build.command.part = &part;
    uint64_t commit_ts = range_run(&range, &build).commit_ts;
    range.span.end = text("am");
    cr_assert_eq(finish(&range, '1', commit_ts, TXN_DONE).result, TXN_COMMITTED);
    cr_assert_eq(txn_locks_count(range.locks), 1);
    range.span.end = text("b");
    cr_assert_eq(finish(&range, '1', commit_ts, TXN_DONE).result, TXN_COMMITTED);
    range_end_round(&range);
    cr_assert_eq(txn_locks_count(range.locks), 0);
    cr_assert_eq(range_version(&range, "az"), commit_ts);
    range_done(&range);
}

/* Two replicas, of which one has compacted the mark away. */
Test(txn_transaction, expired_mark_is_as_none) {
    struct range_under_test kept, dropped;
    range_init(&kept);
    range_init(&dropped);
    cr_assert_eq(check(&kept, '1', "b").result, TXN_ENDED);
    range_end_round(&kept);
    kept.next_ts += ((uint64_t)TXN_REQUEST_WINDOW_MS + 1) << MVCC_TS_COUNTER_BITS;
    dropped.next_ts = kept.next_ts;
    cr_assert_eq(check(&kept, '1', "b").result, TXN_ENDED);
    cr_assert_eq(check(&dropped, '1', "b").result, TXN_ENDED);
    range_end_round(&kept);
    range_end_round(&dropped);
    cr_assert_eq(range_hash(&kept), range_hash(&dropped));
    range_done(&kept);
    range_done(&dropped);
}

/* No router sends it, but it passes every check before the log. */
Test(txn_transaction, commit_without_an_outcome_stops_nobody) {
    struct range_under_test range;
    struct txn_part part = part_of('1', TXN_FINISH, "a");
    struct build build;
    range_init(&range);
    part.commit_ts = prewrite(&range, '1', "a").commit_ts;
    build_begin(&build, "request");
    build.command.part = &part;
    cr_assert_eq(range_run(&range, &build).result, TXN_COMMITTED);
    range_done(&range);
}

/* Before the anchor's prewrite, which only an expired time to live keeps out. */
Test(txn_transaction, heartbeats_renew_the_time_to_live) {
    const uint64_t most = (uint64_t)(TXN_LOCK_TTL_MS - 10) << MVCC_TS_COUNTER_BITS;
    struct range_under_test range;
    struct txn_part push = part_of('1', TXN_PUSH, "a"), beat = part_of('1', TXN_HEARTBEAT, "a");
    range_init(&range);
    push.alive_ts = prewrite(&range, '1', "b").commit_ts;
    for (int i = 0; i < 3; i++) {
        range.next_ts += most;
        struct txn_outcome outcome = ask(&range, &push);
        cr_assert(outcome.result == TXN_ALIVE && outcome.number == 10);
        cr_assert_eq(ask(&range, &beat).result, TXN_DONE);
        range_end_round(&range);
    }
    range.next_ts += 2 * most;
    cr_assert_eq(ask(&range, &push).result, TXN_ENDED);
    cr_assert_eq(ask(&range, &beat).result, TXN_DONE);
    cr_assert_eq(ask(&range, &push).result, TXN_ENDED, "a late heartbeat revives nothing");
    cr_assert_eq(prewrite(&range, '1', "a").result, TXN_ENDED);
    range_done(&range);
}
