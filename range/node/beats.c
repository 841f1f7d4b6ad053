/* Beats pass between a node's workers and other nodes through this table (range/peers/liveness.c).
 *
 * Beats that arrive go into a ring, which each worker reads at its ticks. So they wake nobody. A
 * worker that falls behind by the whole ring loses the oldest, which newer ones have replaced.
 *
 * Beats that leave are gathered in rounds. Each worker joins once per heartbeat interval, and names
 * the nodes that it owes a beat. The last one to join sends for all. So a node is silent as soon as
 * one of its workers is, and beats as often as its slowest worker would. */
#include "range/node/internal.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/memory.h"
#include "base/mutex.h"

_Static_assert(RANGE_WORKERS_MAX <= 64, "one bit each in range_beats.joined");

void range_beats_init(struct range_beats *beats) {
    ASSERT(pthread_mutex_init(&beats->lock, NULL) == 0);
}

void range_beats_done(struct range_beats *beats) {
    memory_free(beats->targets.items);
    ASSERT(pthread_mutex_destroy(&beats->lock) == 0);
}

/* ---- arriving ---- */

void range_beats_arrive(struct range_beats *beats, const struct range_arrived_beat *beat) {
    mutex_lock(&beats->lock);
    uint64_t total = atomic_load(&beats->total);
    beats->ring[total % RANGE_BEATS_KEPT] = *beat;
    atomic_store(&beats->total, total + 1);
    mutex_unlock(&beats->lock);
}

uint64_t range_beats_total(const struct range_beats *beats) {
    return atomic_load(&beats->total);
}

uint32_t range_beats_read(struct range_beats *beats, uint64_t *position,
                          struct range_arrived_beat ret_beats[RANGE_BEATS_READ_MAX]) {
    uint32_t count = 0;
    mutex_lock(&beats->lock);
    uint64_t total = atomic_load(&beats->total);
    if (total - *position > RANGE_BEATS_KEPT) *position = total - RANGE_BEATS_KEPT;
    for (; count < RANGE_BEATS_READ_MAX && *position < total; ++*position)
        ret_beats[count++] = beats->ring[*position % RANGE_BEATS_KEPT];
    mutex_unlock(&beats->lock);
    return count;
}

/* ---- leaving ---- */

void range_beat_targets_add(struct range_beat_targets *targets, struct range_beat_target target) {
    MEMORY_RESERVE(targets->items, targets->cap, targets->count + 1);
    targets->items[targets->count++] = target;
}

/* Of the entries for one node, those that share ranges come first. */
static int compare_targets(const void *a, const void *b) {
    const struct range_beat_target *left = a, *right = b;
    if (left->node_id != right->node_id) return left->node_id < right->node_id ? -1 : 1;
    return (int)right->shares - (int)left->shares;
}

static void keep_one_per_node(struct range_beat_targets *targets) {
    if (targets->count < 2) return;
    qsort(targets->items, targets->count, sizeof(*targets->items), compare_targets);
    uint32_t kept = 1;
    for (uint32_t i = 1; i < targets->count; i++)
        if (targets->items[i].node_id != targets->items[kept - 1].node_id)
            targets->items[kept++] = targets->items[i];
    targets->count = kept;
}

static void enter_round(struct range_beats *beats, const struct range_worker *worker,
                        const struct range_beat_targets *targets) {
    const struct range_store_config *config = &worker->store->config;
    uint64_t bit = UINT64_C(1) << worker->index;
    if (beats->joined & bit) return;
    if (beats->joined == 0)
        beats->overdue_us = worker->now_us + config->election_ticks * config->tick_us;
    beats->joined |= bit;
    for (uint32_t i = 0; i < targets->count; i++)
        range_beat_targets_add(&beats->targets, targets->items[i]);
}

bool range_beats_join(struct range_worker *worker, struct range_beat_targets *targets) {
    struct range_beats *beats = worker->store->beats;
    uint64_t all = UINT64_MAX >> (64 - worker->store->worker_count);
    mutex_lock(&beats->lock);
    enter_round(beats, worker, targets);
    uint64_t missing = all & ~beats->joined;
    bool overdue = missing != 0 && worker->now_us >= beats->overdue_us;
    if (overdue) beats->overdue_us = UINT64_MAX;
    if (missing == 0) {
        struct range_beat_targets gathered = beats->targets;
        beats->targets = (struct range_beat_targets){.items = targets->items, .cap = targets->cap};
        beats->joined = 0;
        *targets = gathered;
    }
    mutex_unlock(&beats->lock);
    if (overdue)
        log_warn("range_worker_silent", "node=%" PRIu64 " worker=%d", worker->store->config.node_id,
                 __builtin_ctzll(missing));
    if (missing == 0) keep_one_per_node(targets);
    return missing == 0;
}
