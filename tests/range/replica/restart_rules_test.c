/* What a node makes of its disk when it starts: damage and failed reads are never passed over. */
#include "tests/memory_engine/memory_engine.h"
#include "tests/range/harness/script.h"
#include "txn/locks/locks.h"

#define ID(id) 0, 0, 0, 0, 0, 0, 0, id

static void init(void) {
    script_init();
    script_lock(script_leader(2, "c", "m"), "d");
    script_follower(5, "m", "");
    cr_assert_eq(range_fence_add(solo.store->fence, solo.engine, 6), STATUS_OK);
    script_stop();
}

TestSuite(range_restart_rules, .init = init, .fini = script_done, .timeout = 60);

static void anew(void) {
    script_done();
    init();
}

/* An empty value deletes. */
static void overwrite(enum storage_family family, struct slice key, struct slice value) {
    struct storage_batch *batch = storage_batch_new(solo.engine);
    if (value.len > 0)
        storage_batch_put(batch, family, key, value);
    else
        storage_batch_delete(batch, family, key);
    cr_assert_eq(storage_write(solo.engine, batch, STORAGE_SYNCED), STATUS_OK);
    storage_batch_free(batch);
}

static enum status start_with(struct slice key, struct range_descriptor descriptor,
                              bool tombstone) {
    struct range_replica_record record = {tombstone, REPLICA(1), descriptor,
                                          range_conf_from_descriptor(&descriptor)};
    struct buf bytes = {0};
    anew();
    range_replica_record_encode(&bytes, &record);
    overwrite(STORAGE_META, key, slice_from_buf(&bytes));
    buf_done(&bytes);
    return solo_open();
}

Test(range_restart_rules, a_row_that_is_damaged_or_missing_stops_the_start) {
    const struct {
        enum storage_family family;
        struct slice key, value;
    } rows[] = {{STORAGE_META, BYTES(0, 'r', ID(2)), BYTES(1)},
                {STORAGE_META, BYTES(0, 'f', 1), BYTES(1)},
                {STORAGE_RAFT, BYTES('s', ID(2), 'h')},
                {STORAGE_RAFT, BYTES('s', ID(2), 'h'), BYTES(1)},
                {STORAGE_RAFT, BYTES('s', ID(2), 'a')},
                {STORAGE_RAFT, BYTES('s', ID(2), 'a'), BYTES(1)},
                {STORAGE_RAFT, BYTES('l', ID(2), ID(11))},
                {STORAGE_RAFT, BYTES('l', ID(2), ID(12))},
                {STORAGE_RAFT, BYTES('p', 0, 9), BYTES(1, 2)}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        anew();
        overwrite(rows[i].family, rows[i].key, rows[i].value);
        cr_assert_eq(solo_open(), STATUS_CORRUPTION, "row %zu", i);
    }
}

Test(range_restart_rules, records_have_to_fit_their_keys_each_other_and_the_node) {
    cr_assert_eq(start_with(BYTES(0, 'r', ID(2)), script_range(2, "c", "n", "vvv"), false),
                 STATUS_CORRUPTION);
    cr_assert_eq(start_with(BYTES(0, 'r', ID(7)), script_range(8, "", "", "vvv"), true),
                 STATUS_CORRUPTION);
    cr_assert_eq(start_with(BYTES(0, 'r', ID(8), 0), script_range(8, "", "", "vvv"), true),
                 STATUS_CORRUPTION);
    cr_assert_eq(start_with(BYTES(0, 'r', ID(8)), script_range(8, "", "", "vvv"), true), STATUS_OK);
    script_stop();
    solo.config.node_id = 2;
    cr_assert_eq(solo_open(), STATUS_MISMATCH);
}

Test(range_restart_rules, a_removal_that_was_applied_is_finished) {
    cr_assert_eq(start_with(BYTES(0, 'r', ID(2)), script_range(2, "c", "m", "-vv"), false),
                 STATUS_OK);
    script_run();
    cr_assert(script_find(2)->life == RANGE_TOMBSTONE && !script_has_rows("c", "m"));
    cr_assert_eq(script_find(2)->removed_at.index, RANGE_INITIAL_INDEX + 2);
}

static void start_with_fault(enum status fault) {
    for (unsigned operation = MEMORY_ENGINE_READ; operation <= MEMORY_ENGINE_WRITE; operation++) {
        enum status status = fault;
        for (uint64_t countdown = 0; status != STATUS_OK; countdown++) {
            anew();
            memory_engine_fail(solo.engine, operation, countdown, fault);
            status = solo_open();
            cr_assert_eq(status, memory_engine_failed(solo.engine) ? fault : STATUS_OK);
            script_stop();
            memory_engine_crash(solo.engine, memory_engine_unsynced_writes(solo.engine));
            cr_assert_eq(solo_open(), STATUS_OK);
            cr_assert_eq(script_find(2)->applied.applied.index, RANGE_INITIAL_INDEX + 2);
            cr_assert(range_locks_count(solo.store) == 1 && range_fence_has(solo.store->fence, 6));
        }
    }
}

Test(range_restart_rules, a_start_that_fails_anywhere_says_so_and_loses_nothing) {
    start_with_fault(STATUS_IO);
}

Test(range_restart_rules, corruption_anywhere_fails_the_start) {
    start_with_fault(STATUS_CORRUPTION);
}

Test(range_restart_rules, a_fence_counts_when_it_is_durable_and_fences_are_bounded) {
    memory_engine_crash(solo.engine, 0);
    script_restart();
    struct range_fence *fence = solo.store->fence;
    memory_engine_fail(solo.engine, MEMORY_ENGINE_WRITE, 0, STATUS_IO);
    cr_assert(range_fence_add(fence, solo.engine, 7) == STATUS_IO && !range_fence_has(fence, 7));
    fence->count = RANGE_FENCED_MAX;
    cr_assert_eq(range_fence_add(fence, solo.engine, 6), STATUS_OK);
    cr_assert_eq(range_fence_add(fence, solo.engine, 7), STATUS_TOO_LARGE);
    anew();
    for (uint32_t i = 0; i < RANGE_FENCED_MAX; i++)
        overwrite(STORAGE_META, BYTES(0, 'f', 1, 0, 0, 0, 0, 0, (uint8_t)(i >> 8), (uint8_t)i),
                  BYTES(1));
    cr_assert_eq(solo_open(), STATUS_CORRUPTION);
}

Test(range_restart_rules, the_next_entry_may_have_been_applied_in_part) {
    cr_assert_eq(solo_open(), STATUS_OK);
    cr_assert_eq(script_find(2)->applying->entry_commands, RANGE_ENTRY_APPLIED_UNKNOWN);
    cr_assert_not_null(script_find(2)->report->published, "the first report lists it");
}
