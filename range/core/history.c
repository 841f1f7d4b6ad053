/* What placement says about settings, forgetting and the cluster's phase (range/store.h). */
#include "base/control/cohesive_size.h"
#include "range/core/core.h"

#define ROLE_SHIFT 62U
#define PHASE_MASK ((UINT64_C(1) << ROLE_SHIFT) - 1)

void range_store_hold_history(struct range_store *store, uint64_t commit_ts) {
    atomic_store(&store->history_held, commit_ts == 0 ? UINT64_MAX : commit_ts);
}

void range_store_set_settings(struct range_store *store, struct slice list) {
    struct cluster_settings settings = settings_defaults();
    settings.retention_ms = store->config.retention_ms;
    settings.request_window_ms = store->config.request_window_ms;
    settings_set_list(&settings, list);
    atomic_store(&store->cohesive_bytes, settings_cohesive_bytes(list));
#define STORE(field, ...) atomic_store(&store->settings.field, settings.field);
    SETTINGS(STORE)
    /* The setting takes over from a recovery's request, so that its reset lifts the bar. */
    if (settings.ledger_bar > 0) atomic_store(&store->bar_floor, 0);
}

struct cluster_settings range_store_settings(const struct range_store *store) {
#define LOAD(field, ...) .field = atomic_load(&store->settings.field),
    return (struct cluster_settings){SETTINGS(LOAD)};
}

void range_store_set_informed(struct range_store *store) {
    atomic_store(&store->is_informed, true);
}

bool range_store_is_informed(const struct range_store *store) {
    return atomic_load(&store->is_informed);
}

enum status range_store_check_informed(const struct range_store *store, struct buf *error) {
    if (range_store_is_informed(store)) return STATUS_OK;
    buf_printf(error, "the cluster's settings are not known yet, because placement has not "
                      "answered; this attempt changed nothing, so try again");
    return STATUS_UNAVAILABLE;
}

void range_store_set_phase(struct range_store *store, struct cluster_phase phase) {
    const uint64_t role = phase.role <= CLUSTER_DEMOTED ? phase.role : CLUSTER_DEMOTED;
    if (phase.moment_ts > atomic_load(&store->moment_ts))
        atomic_store(&store->moment_ts, phase.moment_ts);
    if (phase.promoted_ts > 0) atomic_store(&store->promoted_ts, phase.promoted_ts);
    if (phase.number <= range_store_restore_phase(store)) return;
    atomic_store(&store->successor, phase.successor);
    atomic_store(&store->phase, (phase.number & PHASE_MASK) | role << ROLE_SHIFT);
}

uint64_t range_store_restore_phase(const struct range_store *store) {
    return atomic_load(&store->phase) & PHASE_MASK;
}

enum cluster_role range_store_role(const struct range_store *store) {
    return (enum cluster_role)(atomic_load(&store->phase) >> ROLE_SHIFT);
}

bool range_store_takes_writes(const struct range_store *store) {
    const uint64_t phase = atomic_load(&store->phase);
    return phase >> ROLE_SHIFT == CLUSTER_PRIMARY && phase % 2 == 0;
}

uint64_t range_worker_present_ts(const struct range_worker *worker) {
    if (range_store_role(worker->store) != CLUSTER_STANDBY) return worker->oracle.newest_ts;
    return atomic_load(&worker->store->moment_ts);
}

/* The first copy begins a history at its moment. A promotion ends with an entry in every range,
 * which begins a later history, or after a planned switch has `promoted_ts` as its timestamp. */
bool range_replica_is_of_standby(const struct range_replica *replica) {
    const struct range_store *store = replica->worker->store;
    const uint64_t moment_ts = atomic_load(&store->moment_ts);
    if (moment_ts == 0 || replica->range_state.history_ts > moment_ts) return false;
    const uint64_t promoted_ts = atomic_load(&store->promoted_ts);
    return promoted_ts == 0 || replica->applied.last_commit_ts < promoted_ts;
}

bool range_store_restoring(const struct range_store *store) {
    return range_store_restore_phase(store) % 2 == 1;
}

/* The end of a restore raises the phase to its timestamp (placement/state/history.h). */
uint64_t range_store_opened_ts(const struct range_store *store) {
    return range_store_restore_phase(store);
}
