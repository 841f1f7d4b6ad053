/* Reads under a permit count as the range's load. Their threads keep totals and a few keys, and the
 * worker passes those on to stats/ in each tick. */
#include "range/read/permit.h"

#include "base/codec.h"
#include "base/mutex.h"
#include "base/numbers.h"
#include "range/stats/stats.h"

static void add_sample(struct range_permit *permit, struct range_key_samples *samples,
                       struct slice key) {
    uint64_t slot = atomic_fetch_add_explicit(&samples->count, 1, memory_order_relaxed);
    if (slot >= RANGE_KEY_SAMPLES)
        slot = checksum64_seeded(slice_make(&slot, sizeof(slot)), permit->seed) % (slot + 1);
    if (slot >= RANGE_KEY_SAMPLES) return;
    mutex_lock(&permit->samples_lock);
    buf_assign(&samples->keys[slot], key);
    mutex_unlock(&permit->samples_lock);
}

void range_permit_count_key(struct range_permit *permit, struct slice key) {
    add_sample(permit, &permit->use.asked, key);
}

void range_permit_count_request(struct range_permit *permit, struct slice some_key,
                                uint64_t steps) {
    struct range_permit_use *use = &permit->use;
    atomic_fetch_add_explicit(&use->requests, 1, memory_order_relaxed);
    if (steps <= RANGE_OPERATION_STEPS) return;
    atomic_fetch_add_explicit(&use->extra_steps, steps - RANGE_OPERATION_STEPS,
                              memory_order_relaxed);
    add_sample(permit, &use->large, some_key);
}

/* Returns how many keys the samples stand for. */
static uint64_t take_samples(struct range_key_samples *samples, struct slice *ret_keys) {
    const uint64_t count = atomic_exchange(&samples->count, 0);
    for (uint64_t i = 0; i < min_u64(count, RANGE_KEY_SAMPLES); i++)
        ret_keys[i] = slice_from_buf(&samples->keys[i]);
    return count;
}

/* Adds the use to the range's heat, rates and activity. Returns the keys and scans. */
static uint64_t collect(struct range_permit *permit) {
    struct range_replica *replica = permit->replica;
    struct range_permit_use *use = &permit->use;
    struct slice keys[RANGE_KEY_SAMPLES];
    if (atomic_load(&use->requests) == 0) return 0;
    range_permit_lock(permit);
    permit->seed++;
    replica->figures.reads_total += atomic_exchange(&use->requests, 0);
    const uint64_t large = take_samples(&use->large, keys);
    range_work_get(replica, keys, (uint32_t)min_u64(large, RANGE_KEY_SAMPLES),
                   RANGE_OPERATION_STEPS + atomic_exchange(&use->extra_steps, 0));
    const uint64_t asked = take_samples(&use->asked, keys);
    for (uint64_t i = 0; i < asked; i++) {
        range_activity_read(replica->worker, keys[i % RANGE_KEY_SAMPLES]);
        range_heat_read(replica, keys[i % RANGE_KEY_SAMPLES]);
    }
    range_permit_unlock(permit);
    return asked;
}

/* Reads under a permit keep their range awake, and its lease alive, as those of the worker do. */
void range_permit_tick(struct range_worker *worker) {
    LIST_FOR_EACH_SAFE (node, &worker->reads->valid) {
        struct range_permit *permit = CONTAINER_OF(node, struct range_permit, in_valid);
        uint64_t index;
        const bool is_over = atomic_load(&permit->until_us) <= worker->now_us;
        if (is_over) {
            range_permit_lock(permit); /* No reader counts its use after this. */
            atomic_store(&permit->until_us, 0);
            range_permit_unlock(permit);
            list_remove(node);
        }
        const uint64_t reads = collect(permit);
        if (reads == 0) continue;
        range_keep_note_reads(permit, reads);
        range_replica_touch(permit->replica);
        (void)range_read_lease_index(permit->replica, &index); /* the next review tells */
    }
}
