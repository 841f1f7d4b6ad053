/* What a node has done of late (range/activity.h). */
#include "range/stats/internal.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "range/activity.h"
#include "range/protocol/key_group.h"
#include "txn/journal/entry.h"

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
static struct slice label_of(struct slice key) {
    bool is_behind = key.len > 0 && key.data[key.len - 1] == 0;
    struct slice entry = slice_make(key.data, key.len - is_behind);
    struct slice counter = txn_journal_counter_of(entry);
    return range_key_label(counter.len < entry.len ? counter : key);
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
        (struct range_sample){sampler->draw, key_count_make(label_of(key), 1)};
    while (sampler->count == RANGE_SAMPLES_MAX) /* no two draws are the same */
        halve(sampler);
    mutex_unlock(&activity->lock);
}

void range_activity_read(struct range_worker *worker, struct slice key) {
    if (range_activity_count(worker->activity, RANGE_READS))
        range_activity_sample(worker->activity, RANGE_READS, key);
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
