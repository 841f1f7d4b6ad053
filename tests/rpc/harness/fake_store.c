#include "tests/rpc/harness/fake_store.h"

#include <time.h>

#include "base/assert.h"
#include "range/activity.h"
#include "range/fitness.h"

void fake_store_init(struct range_store *store) {
    *store = (struct range_store){.term = 6};
    pthread_mutex_init(&store->mutex, NULL);
    pthread_cond_init(&store->answered, NULL);
}

void fake_store_free(struct range_store *store) {
    for (uint32_t i = 0; i < store->range_count; i++) {
        buf_done(&store->ranges[i].start);
        buf_done(&store->ranges[i].end);
    }
    pthread_cond_destroy(&store->answered);
    pthread_mutex_destroy(&store->mutex);
}

uint64_t fake_store_answers(struct range_store *store, uint32_t worker) {
    pthread_mutex_lock(&store->mutex);
    uint64_t answers = store->answers[worker];
    pthread_mutex_unlock(&store->mutex);
    return answers;
}

uint64_t fake_store_wait(struct range_store *store, uint32_t worker, uint64_t answers) {
    struct timespec until;
    uint64_t first = 0;
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += 10;
    pthread_mutex_lock(&store->mutex);
    while (store->answers[worker] < answers) {
        if (pthread_cond_timedwait(&store->answered, &store->mutex, &until)) break;
    }
    if (store->answers[worker] >= answers) first = store->first[worker];
    pthread_mutex_unlock(&store->mutex);
    return first;
}

/* ---- what the client calls ---- */

void range_store_create(struct range_store *store, const struct range_descriptor *descriptor,
                        bool campaign) {
    store->creations++;
    for (uint32_t i = 0; i < store->range_count; i++) {
        if (store->ranges[i].range_id == descriptor->range_id) return;
    }
    ASSERT_CMP(store->range_count, <, FAKE_STORE_RANGES_MAX);
    struct range_descriptor *range = &store->ranges[store->range_count];
    *range = *descriptor;
    range->start = buf_from_slice(slice_from_buf(&descriptor->start));
    range->end = buf_from_slice(slice_from_buf(&descriptor->end));
    store->leads[store->range_count++] = campaign;
}

void range_store_status(struct range_store *store, range_status_fn *each, void *ctx) {
    for (uint32_t i = 0; i < store->range_count; i++) {
        struct range_status status = {
            .descriptor = &store->ranges[i],
            .replica_id = store->ranges[i].replicas[0].replica_id,
            .leads = store->leads[i],
            .term = store->term,
            .oversized = true,
            .merge_bytes_max = 1,
            .partners = {7},
        };
        each(ctx, &status);
    }
}

uint64_t range_store_synced_sequence(const struct range_store *store) {
    return store->synced_sequence;
}

void range_store_give_ids(struct range_store *store, uint64_t first, uint32_t count) {
    if (count == 0) return;
    store->first_id = first;
    store->id_count += count;
}

uint32_t range_store_ids_wanted(struct range_store *store) {
    return store->id_count ? 0 : 5;
}

void range_store_all_current(struct range_store *store) {
    (void)store; /* it has no tombstones */
}

struct range_syncs range_store_syncs(const struct range_store *store) {
    return (struct range_syncs){0}; /* it has no disk */
}

uint32_t range_store_worker_count(const struct range_store *store) {
    return 1;
}

uint32_t range_store_idle_workers(const struct range_store *store) {
    return 0;
}

uint64_t range_store_split_operations_per_s(const struct range_store *store) {
    return 0; /* it splits nothing */
}

void range_store_set_version(struct range_store *store, uint32_t version) {
    store->version = version;
}

uint32_t range_store_version(const struct range_store *store) {
    return store->version;
}

void range_store_set_settings(struct range_store *store, struct slice list) {}

void range_store_set_informed(struct range_store *store) {}

void range_store_hear_time(struct range_store *store, uint64_t wall_ms, uint64_t age_us) {}

bool range_store_is_informed(const struct range_store *store) {
    return store->version != CLUSTER_VERSION_UNKNOWN;
}

/* Nothing is ever wrong with it. */
struct stalls range_store_stalls(struct range_store *store) {
    return (struct stalls){0};
}

void range_store_symptoms(struct range_store *store, struct range_symptoms *ret_symptoms) {
    *ret_symptoms = (struct range_symptoms){0};
}

void range_store_set_verdict(struct range_store *store, const struct range_unfit_nodes *verdict) {}

void range_store_hold_history(struct range_store *store, uint64_t commit_ts) {
    store->history_held = commit_ts;
}

struct cluster_settings range_store_settings(const struct range_store *store) {
    return (struct cluster_settings){0}; /* it has no versions, and never splits */
}

void range_store_set_phase(struct range_store *store, struct cluster_phase phase) {
    store->restore_phase = phase.number;
}

uint64_t range_store_restore_phase(const struct range_store *store) {
    return store->restore_phase;
}

uint32_t range_store_leader_count(struct range_store *store) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < store->range_count; i++)
        count += store->leads[i];
    return count;
}

void range_store_order(struct range_store *store, const struct range_order *order) {
    store->order = *order;
    store->order.key = SLICE_EMPTY;
    store->order_count++;
}

uint32_t range_store_take_refusals(struct range_store *store, struct range_refusal *ret_refusals) {
    if (!store->refusal.operator_id) return 0;
    *ret_refusals = store->refusal;
    store->refusal.operator_id = 0;
    return 1;
}

uint64_t range_store_orders_ended(const struct range_store *store) {
    return store->orders_ended;
}

void range_store_oracle_moved(struct range_store *store) {
    store->oracle_moves++;
}

void range_store_timestamps(struct range_store *store, uint32_t worker, uint64_t first,
                            uint32_t count) {
    ASSERT_CMP(worker, <, FAKE_STORE_WORKERS);
    pthread_mutex_lock(&store->mutex);
    store->first[worker] = first;
    store->count[worker] = count;
    store->answers[worker]++;
    pthread_cond_broadcast(&store->answered);
    pthread_mutex_unlock(&store->mutex);
}
