/* What a node has done of late (range/activity.h). */
#include "range/stats/internal.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "base/numbers.h"
#include "base/tuple.h"
#include "range/activity.h"
#include "range/metrics.h"
#include "range/protocol/key_group.h"
#include "txn/group/group.h"
#include "txn/journal/entry.h"

/* So many of a write's other keys are compared with the one that it is sampled by. */
#define COMPANIONS_MAX 16U

const char *const range_slow_stage_names[RANGE_SLOW_STAGES] = {
    "mailbox", "gather", "timestamp", "propose", "quorum", "apply", "reply"};

struct range_sample {
    uint64_t draw;
    struct key_count key;
};

void range_worker_activity_init(struct range_worker_activity *activity) {
    ASSERT(pthread_mutex_init(&activity->lock, NULL) == 0);
    for (int kind = 0; kind < RANGE_OPERATIONS; kind++)
        atomic_init(&activity->samplers[kind].threshold, UINT64_MAX);
}

void range_worker_activity_done(struct range_worker_activity *activity) {
    for (int kind = 0; kind < RANGE_OPERATIONS; kind++)
        memory_free(activity->samplers[kind].samples);
    ASSERT(pthread_mutex_destroy(&activity->lock) == 0);
}

/* ---- noting ---- */

/* What is left is what the lower threshold would have kept from the start. */
static void halve(struct range_sampler *sampler) {
    uint64_t threshold = atomic_load(&sampler->threshold) / 2;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < sampler->count; i++)
        if (sampler->samples[i].draw <= threshold) sampler->samples[kept++] = sampler->samples[i];
    sampler->count = kept;
    atomic_store(&sampler->threshold, threshold);
}

/* A journal counts towards its counter. A page of it may begin directly behind an entry. */
static struct slice counted_key(struct slice key) {
    if (slice_has_prefix(key, txn_reserved_prefix()))
        return slice_make(key.data, RANGE_ACTIVITY_RESERVED_BYTES);
    bool is_behind = key.len > 0 && key.data[key.len - 1] == 0;
    struct slice entry = slice_make(key.data, key.len - is_behind);
    struct slice counter = txn_journal_counter_of(entry);
    return counter.len < entry.len ? counter : key;
}

void range_activity_sample(struct range_worker_activity *activity, enum range_operation kind,
                           struct slice key) {
    struct range_sampler *sampler = &activity->samplers[kind];
    mutex_lock(&activity->lock);
    if (sampler->count == sampler->cap) {
        sampler->cap = sampler->cap ? 2 * sampler->cap : RANGE_SAMPLES_MAX / 16;
        sampler->samples =
            memory_realloc(sampler->samples, sampler->cap * sizeof(sampler->samples[0]));
    }
    sampler->samples[sampler->count++] =
        (struct range_sample){sampler->draw, key_count_make(counted_key(key), 1)};
    while (sampler->count == RANGE_SAMPLES_MAX) /* no two draws are the same */
        halve(sampler);
    mutex_unlock(&activity->lock);
}

void range_activity_read(struct range_worker *worker, struct slice key) {
    if (range_activity_count(worker->activity, RANGE_READS))
        range_activity_sample(worker->activity, RANGE_READS, key);
}

/* Whether the level that begins at `len` is a word, such as "exposure", and no id. */
static bool is_word(struct slice key, size_t len) {
    if (len == key.len) return false;
    if (range_key_tuple_group_len(key) > 0 && key.data[len] != TUPLE_CODE_TEXT) return false;
    for (size_t i = len, end = range_key_level_end(key, len); i < end; i++)
        if (key.data[i] >= '0' && key.data[i] <= '9') return false;
    return true;
}

/* Two keys of one write are fields of one record if they part at a word, as an issuer's exposure
 * and its reservation do. If they part at ids, they are two rows of a table. Returns the length of
 * the record's prefix, or else that of `key`. */
static size_t record_len(struct slice key, struct slice other) {
    size_t len = range_key_label(key).len;
    if (!slice_equal(range_key_label(other), slice_make(key.data, len))) return key.len;
    while (len < key.len) {
        const struct slice deeper = slice_make(key.data, range_key_level_end(key, len));
        if (!slice_equal(deeper, slice_make(other.data, range_key_level_end(other, len))))
            return is_word(key, len) || is_word(other, len) ? len : key.len;
        len = deeper.len;
    }
    return len;
}

/* One of the write's keys at random, or its record. So no advice to isolate parts a record. */
static struct slice pick_key(const struct txn_command *command, uint64_t draw) {
    const uint32_t count = command->op_count, picked = (uint16_t)(draw >> 16) % count;
    const struct slice key = counted_key(command->ops[picked].key);
    size_t len = key.len;
    for (uint32_t i = 1; i < count && i <= COMPANIONS_MAX; i++)
        len = min_u64(len, record_len(key, counted_key(command->ops[(picked + i) % count].key)));
    return slice_make(key.data, len);
}

/* Only an UNCHANGED guard stands for what a transaction has read. Others are conditions. */
static void note_conflict(struct range_worker *worker, const struct txn_guard *guard,
                          struct slice written) {
    if (guard->kind != TXN_GUARD_UNCHANGED || txn_key_is_reserved(guard->key)) return;
    metric_add(&metric_range_conflicts_total, 1);
    if (range_activity_count(worker->activity, RANGE_CONFLICTS))
        range_activity_sample(worker->activity, RANGE_CONFLICTS,
                              guard->end.len > 0 && written.len > 0 ? written : guard->key);
}

/* A member's verdict names a guard by its position in the member's whole write. */
static void note_group_conflicts(struct range_worker *worker, const struct txn_command *command,
                                 struct slice encoded_verdicts) {
    struct decoder shares = decoder_make(command->part->shares);
    struct decoder verdicts = decoder_make(encoded_verdicts);
    struct txn_share share;
    struct txn_member_verdict verdict;
    uint32_t first_guard = 0;
    while (txn_share_next(&shares, command->part->members, &share) &&
           txn_member_verdict_next(&verdicts, &worker->arena, &verdict)) {
        if (verdict.outcome.result == TXN_REFUSED_GUARD) {
            const uint32_t earlier = share.guard_positions & ((1U << verdict.outcome.index) - 1);
            const uint32_t index = first_guard + (uint32_t)__builtin_popcount(earlier);
            if (index < command->guard_count)
                note_conflict(worker, &command->guards[index], SLICE_EMPTY);
        }
        first_guard += txn_share_guard_count(&share);
    }
}

void range_activity_write(struct range_worker *worker, const struct txn_command *command,
                          const struct txn_outcome *outcome) {
    struct range_worker_activity *activity = worker->activity;
    if (command->op_count > 0 && range_activity_count(activity, RANGE_WRITES))
        range_activity_sample(activity, RANGE_WRITES,
                              pick_key(command, activity->samplers[RANGE_WRITES].draw));
    if (command->guard_count == 0 || outcome->replayed) return;
    if (command->part && command->part->members > 0) {
        if (outcome->result == TXN_DONE) note_group_conflicts(worker, command, outcome->detail);
    } else if (outcome->result == TXN_REFUSED_GUARD && outcome->index < command->guard_count) {
        note_conflict(worker, &command->guards[outcome->index], outcome->detail);
    }
}

void range_activity_note_slow(struct range_worker_activity *activity,
                              const struct range_slow_write *write) {
    mutex_lock(&activity->lock);
    if (activity->slow_count < RANGE_SLOW_WRITES_MAX)
        activity->slow[activity->slow_count++] = *write;
    mutex_unlock(&activity->lock);
}

/* ---- taking ---- */

/* Each sample stands for as many operations as any other. Returns the operations. */
static uint64_t take_samples(struct range_sampler *sampler, struct key_counts *keys) {
    uint64_t operations = atomic_load(&sampler->total) - sampler->total_taken;
    for (uint32_t i = 0; operations > 0 && i < sampler->count; i++) {
        struct key_count *key = &sampler->samples[i].key;
        key->count = key->own = (float)operations / (float)sampler->count;
        key_counts_add(keys, key);
    }
    sampler->total_taken += operations;
    sampler->count = 0;
    atomic_store(&sampler->threshold, UINT64_MAX);
    return operations;
}

static void take_from(struct range_worker_activity *from, struct range_activity *into) {
    mutex_lock(&from->lock);
    for (int kind = 0; kind < RANGE_OPERATIONS; kind++)
        into->operations[kind] += take_samples(&from->samplers[kind], &into->keys[kind]);
    for (uint32_t i = 0; i < from->slow_count && into->slow_count < RANGE_SLOW_WRITES_MAX; i++)
        into->slow[into->slow_count++] = from->slow[i];
    from->slow_count = 0;
    mutex_unlock(&from->lock);
}

void range_store_take_activity(struct range_store *store, struct range_activity *ret_activity) {
    *ret_activity = (struct range_activity){0};
    for (uint32_t i = 0; i < store->worker_count; i++)
        take_from(store->workers[i]->activity, ret_activity);
    for (int kind = 0; kind < RANGE_OPERATIONS; kind++)
        key_counts_shrink(&ret_activity->keys[kind], RANGE_ACTIVITY_KEYS_MAX);
}

void range_activity_done(struct range_activity *activity) {
    for (int kind = 0; kind < RANGE_OPERATIONS; kind++)
        key_counts_done(&activity->keys[kind]);
}
