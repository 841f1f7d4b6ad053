/* Any bytes as a command: decoding never reads past the end; what was decoded encodes to the same
 * bytes, may be asked about its span and limits, and, when it is sound, is evaluated by two
 * replicas alike. */
#include "base/assert.h"
#include "tests/memory_engine/memory_engine.h"
#include "txn/evaluate.h"
#include "txn/group/group.h"
#include "txn/locks/locks.h"
#include "txn/newest_cache.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Evaluates the command twice, in one round or in two; returns a hash of what is stored then. */
static uint64_t evaluate_twice(const struct txn_command *command, struct slice encoded,
                               struct arena *arena, bool one_round) {
    struct storage_engine *engine = memory_engine_new();
    struct storage_batch *batch = storage_batch_new(engine);
    struct txn_locks *locks = txn_locks_new();
    struct txn_cache *cache = txn_cache_new_borrowing(0, 0);
    struct txn_apply *apply = txn_apply_new(engine, locks, cache);
    struct txn_span everything = {0};
    struct txn_outcome outcome;
    for (uint64_t i = 0; i < 2; i++) {
        struct txn_command stamped = *command;
        stamped.commit_ts = (1 + i) * txn_command_timestamps(encoded);
        if (i == 0 || !one_round) txn_apply_begin(apply, batch);
        ASSERT(txn_evaluate(apply, &everything, encoded, &stamped, arena, &outcome) == STATUS_OK);
        if (i == 0 && one_round) continue;
        txn_apply_flush(apply);
        ASSERT(storage_write(engine, batch, STORAGE_BUFFERED) == STATUS_OK);
        storage_batch_clear(batch);
        txn_apply_end(apply);
    }
    struct storage_span data = {.family = STORAGE_DATA}, meta = {.family = STORAGE_META},
                        lock = {.family = STORAGE_LOCK};
    uint64_t hash = memory_engine_hash(engine, &data) ^ (memory_engine_hash(engine, &meta) * 31) ^
                    (memory_engine_hash(engine, &lock) * 37);
    uint64_t count = txn_locks_count(locks);
    ASSERT(txn_locks_load(locks, engine, SLICE_EMPTY, SLICE_EMPTY) == STATUS_OK);
    ASSERT_CMP(txn_locks_count(locks), ==, count);
    txn_apply_free(apply);
    txn_cache_free(cache);
    txn_locks_free(locks);
    storage_batch_free(batch);
    storage_close(engine);
    return hash;
}

/* As the decision of a group, and as its size followed by the verdicts of two parts. */
static void read_as_group(struct slice bytes, struct arena *arena) {
    struct decoder in = decoder_make(bytes);
    struct txn_decision decision;
    struct buf decided = {0};
    if (txn_decision_decode(bytes, UINT32_MAX, arena, &decision) == STATUS_OK)
        ASSERT_CMP(decision.members, <=, TXN_GROUP_MEMBERS_MAX);
    uint32_t members = 1 + decode_u8(&in) % TXN_GROUP_MEMBERS_MAX;
    struct slice verdicts[2] = {decode_bytes(&in)};
    verdicts[1] = decode_bytes(&in);
    if (txn_group_decide(members, verdicts, 2, arena, &decided) == STATUS_OK)
        ASSERT(txn_decision_decode(slice_from_buf(&decided), members, arena, &decision) ==
               STATUS_OK);
    buf_done(&decided);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct arena arena;
    struct txn_command command;
    struct buf again = {0}, error = {0};
    struct slice bytes = slice_make(data, size), first, last;
    struct txn_lock lock;
    arena_init(&arena, 0);
    read_as_group(bytes, &arena);
    if (txn_lock_decode_row(bytes, &lock) == STATUS_OK) { /* the same bytes as a lock's row */
        txn_lock_encode_row(&again, &lock);
        ASSERT(slice_equal(slice_from_buf(&again), bytes));
        buf_clear(&again);
    }
    struct decoder locks = decoder_make(bytes); /* and as the locks that a range names */
    while (txn_lock_decode_next(&locks, &lock) == STATUS_OK)
        ASSERT(lock.key.len > 0);
    if (txn_command_decode(bytes, &arena, &command) == STATUS_OK) {
        txn_command_encode(&again, &command);
        ASSERT(slice_equal(slice_from_buf(&again), bytes));
        ASSERT_CMP(txn_command_encoded_bytes(&command), ==, size);
        txn_command_span(&command, &first, &last);
        ASSERT(slice_compare(first, last) <= 0);
        ASSERT(txn_command_within(&command, SLICE_EMPTY, SLICE_EMPTY));
        if (txn_command_check(&command, &error) == STATUS_OK) {
            ASSERT(error.len == 0);
            ASSERT_CMP(evaluate_twice(&command, bytes, &arena, true), ==,
                       evaluate_twice(&command, bytes, &arena, false));
        } else {
            ASSERT(error.len > 0);
        }
    }
    buf_done(&again);
    buf_done(&error);
    arena_done(&arena);
    return 0;
}
