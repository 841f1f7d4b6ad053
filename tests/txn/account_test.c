/* What an add to a guarded account reads, on the worker and on other threads. */
#include "base/containers/hashmap.h"
#include "storage/view.h"
#include "tests/txn/harness.h"
#include "txn/journal/entry.h"
#include "txn/pins.h"

#define LONG_TERMS "terms that are longer than any value that the cache of versions keeps"

static struct range_under_test range;
static struct build transfer;

static void put(struct slice key, const char *value) {
    struct build build;
    build_begin(&build, "");
    build_put(&build, "", value);
    build.ops[0].key = key;
    cr_assert_eq(range_run(&range, &build).result, TXN_DONE);
}

static void add_leg(const char *terms, const char *counter) {
    put(text(terms), "open");
    put(text(counter), "10");
    build_guard(&transfer, TXN_GUARD_EXISTS, terms);
    build_add(&transfer, counter, 1, INT64_MIN, INT64_MAX);
    transfer.ops[transfer.command.op_count - 1].journal = true;
}

static void set_up(void) {
    range_init(&range);
    build_begin(&transfer, "");
    transfer.command.knows_wide = true;
    add_leg("a/", "a/available");
    add_leg("b/", "b/available");
    range_end_round(&range);
}

static void tear_down(void) {
    range_done(&range);
}

TestSuite(txn_account, .init = set_up, .fini = tear_down);

static void begin_round(void) {
    if (!range.in_round) txn_apply_begin(range.apply, range.batch);
    range.in_round = true;
    transfer.command.commit_ts = range.next_ts;
}

static struct txn_outcome run_on_worker(void) {
    begin_round();
    cr_assert_eq(
        txn_apply_prepare(range.apply, range.engine, &range.span, &transfer.command, &range.arena),
        STATUS_OK);
    const struct txn_outcome outcome = range_run(&range, &transfer);
    range_end_round(&range);
    return outcome;
}

static struct txn_want wants[PARTS_MAX];
static size_t want_count;

static bool plan(void *pins, const struct txn_want *want) {
    wants[want_count] = *want;
    if (txn_pins_plan(pins, &range.span, &wants[want_count], true)) want_count++;
    return true;
}

static void evict(struct slice key) {
    txn_cache_remove(range.cache, (struct txn_cache_key){key, bytesmap_hash(key)});
}

/* The cache loses all meanwhile, and the evaluation may not read the engine. */
static struct txn_outcome run_after_fetch(void) {
    range_end_round(&range);
    struct txn_pins *pins = txn_pins_new(range.cache, range.span.generation, range.next_ts);
    struct storage_fetched *rows = storage_fetched_new(range.engine, SIZE_MAX);
    begin_round();
    want_count = 0;
    txn_each_want(range.apply, &range.span, &transfer.command, &range.arena, plan, pins);
    for (size_t i = 0; i < want_count; i++)
        cr_assert_eq(txn_pins_read(range.engine, storage_fetched_recorder(rows), &wants[i]),
                     STATUS_OK);
    for (size_t i = 0; i < transfer.command.op_count; i++) {
        evict(transfer.guards[i].key);
        evict(transfer.ops[i].key);
    }
    memory_engine_fail(range.engine, MEMORY_ENGINE_READ, 0, STATUS_IO);
    txn_pins_hand_over(pins, range.apply, &range.span, &transfer.command);
    txn_apply_read_from(range.apply, storage_fetched_player(rows, range.engine));
    const struct txn_outcome outcome = range_run(&range, &transfer);
    txn_apply_read_from(range.apply, range.engine);
    memory_engine_fail(range.engine, MEMORY_ENGINE_READ, 0, STATUS_OK);
    range_end_round(&range);
    storage_fetched_free(rows);
    txn_pins_free(pins);
    return outcome;
}

static void expect_counts(uint32_t seeks, uint32_t hits, uint32_t misses) {
    cr_assert_eq(txn_apply_round_seeks(range.apply), seeks);
    cr_assert_eq(txn_apply_round_hits(range.apply), hits);
    cr_assert_eq(txn_apply_round_misses(range.apply), misses);
}

Test(txn_account, a_cold_account_takes_one_read_and_a_cached_one_none) {
    for (int sum = 11; sum < 60; sum += 2) {
        range_drop_caches(&range);
        cr_assert(run_on_worker().numbers[1] == sum);
        expect_counts(2, 0, 4);
        cr_assert(run_on_worker().numbers[0] == sum + 1);
        expect_counts(0, 4, 0);
    }
}

Test(txn_account, a_fetch_reads_only_what_is_not_cached) {
    cr_assert(run_after_fetch().numbers[0] == 11);
    expect_counts(0, 0, 4);
    evict(text("b/"));
    cr_assert(run_after_fetch().numbers[1] == 12);
    cr_assert_eq(want_count, 1);
    expect_counts(1, 3, 1);
}

Test(txn_account, a_key_in_the_head_is_seen_in_the_round_in_the_engine_and_by_a_fetch) {
    for (int i = 0; i < 40; i++)
        cr_assert_eq(run_on_worker().result, TXN_DONE);
    put(txn_journal_key(&range.arena, text("b/available"), (struct txn_journal_name){INT64_MAX}),
        "forged");
    cr_assert_eq(run_on_worker().result, TXN_REFUSED_JOURNAL_KEYS);
    range_drop_caches(&range);
    cr_assert_eq(run_on_worker().result, TXN_REFUSED_JOURNAL_KEYS);
    range_drop_caches(&range);
    cr_assert_eq(run_after_fetch().result, TXN_REFUSED_JOURNAL_KEYS);
}

Test(txn_account, rows_that_the_cache_cannot_hold_are_read_by_themselves) {
    struct build deletion;
    build_begin(&deletion, "");
    build_delete(&deletion, "b/available");
    put(text("a/"), LONG_TERMS);
    put(text("a/a key between"), "7");
    for (int i = 0; i < 2; i++) {
        cr_assert_eq(range_run(&range, &deletion).result, TXN_DONE);
        range_end_round(&range);
        range_drop_caches(&range);
        const struct txn_outcome outcome = i == 0 ? run_on_worker() : run_after_fetch();
        cr_assert(outcome.numbers[0] == 11 + i && outcome.numbers[1] == 1);
    }
}

Test(txn_account, a_refused_add_caches_its_counter) {
    build_begin(&transfer, "");
    build_add(&transfer, "a/available", 1, 0, 10);
    for (uint32_t i = 0; i < 2; i++) {
        cr_assert_eq(run_on_worker().result, TXN_REFUSED_BOUND);
        expect_counts(1 - i, i, 1 - i);
    }
}
