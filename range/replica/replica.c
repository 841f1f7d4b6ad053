/* One replica of one range: its Raft group member, its log, what it has applied, and who waits for
 * it.
 *
 * Its life is one state, with a table of what may follow (life.c).
 *
 * It consists of what core.h shares and of one part for each component. This file attaches them
 * when it is made, and detaches them when it is active no more: who waits there is answered. role.c
 * tells them when it begins to lead, and when it steps down. No part calls either; what they need
 * is in core.h.
 *
 * Invariants (range_check walks them):
 *   R1  applied.applied, descriptor, conf, range_state and the engine's content are of one moment:
 *       they change together, after the batch or snapshot that holds them was written. (Within
 *       the round of a change of replicas, descriptor and conf are ahead: change.c. The content
 *       may have the first commands of the next entry, up to last_commit_ts: apply.c.) The
 *       descriptor and conf say the same.
 *   R2  applied and log fit together: H1 of raft/host/host.h.
 *   R3  waiting commands, unanswered ReadIndex rounds and snapshot sends exist only while it leads,
 *       in the term `lead_term`.
 *   R4  commands.proposed is sorted by log position; each is above applied.applied.index.
 *   R5  commands.pending_count and pending_bytes are those of the waiting and proposed commands.
 *   R6  Outside of a turn: it is in worker->awake if and only if its Raft core is not quiet.
 *   R7  load.pace.queued is the work of the waiting commands (load.waiting_work) and of those in
 *       the log that this leadership proposed and that are not applied; 0 when it does not lead. */
#include "range/replica/internal.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/memory.h"
#include "range/disk/disk.h"
#include "range/import/import.h"
#include "range/metrics.h"
#include "range/node/internal.h"

static uint64_t random_below(void *ctx, uint64_t bound) {
    return prng_below((struct prng *)ctx, bound);
}

static struct range_replica *allocate(void) {
    struct range_whole_replica *whole = MEMORY_NEW(struct range_whole_replica);
    struct range_replica *replica = &whole->shared;
    replica->applying = &whole->applying;
    replica->commands = &whole->commands;
    replica->load = &whole->load;
    replica->stages = &whole->stages;
    replica->report = &whole->report;
    replica->admin = &whole->admin;
    replica->rates = &whole->rates;
    replica->partners = &whole->partners;
    replica->heat = &whole->heat;
    replica->snapshots = &whole->snapshots;
    replica->transfer = &whole->transfer;
    replica->waking = &whole->waking;
    replica->lock_waits = &whole->lock_waits;
    replica->renewals = &whole->renewals;
    replica->expiring = &whole->expiring;
    replica->reads = &whole->reads;
    replica->effects = &whole->effects;
    replica->watches = &whole->watches;
    replica->comparing = &whole->comparing;
    replica->forgetting = &whole->forgetting;
    replica->size = &whole->size;
    replica->splits = &whole->splits;
    replica->merges = &whole->merges;
    replica->changes = &whole->changes;
    replica->orders = &whole->orders;
    replica->removal = &whole->removal;
    whole->applying.replica = replica;
    whole->commands.replica = replica;
    whole->report.replica = replica;
    whole->waking.replica = replica;
    whole->reads.replica = replica;
    whole->watches.replica = replica;
    whole->comparing.replica = replica;
    whole->forgetting.replica = replica;
    whole->merges.replica = replica;
    whole->removal.replica = replica;
    return replica;
}

static void attach_parts(struct range_replica *replica) {
    list_init(&replica->in_all);
    list_init(&replica->in_touched);
    list_init(&replica->in_awake);
    list_init(&replica->removal->in_leaving);
    range_apply_attach(replica);
    range_propose_attach(replica);
    range_read_attach(replica);
    range_lock_wait_attach(replica);
    range_expiring_attach(replica);
    range_transfer_attach(replica);
    range_change_attach(replica);
    range_admin_attach(replica);
    range_watch_attach(replica);
    range_merge_attach(replica);
    range_size_attach(replica);
    range_liveness_attach(replica);
    range_status_attach(replica);
    range_forget_attach(replica);
}

struct range_replica *range_replica_new(struct range_worker *worker,
                                        const struct range_replica_record *record) {
    const struct range_store_config *config = &worker->store->config;
    struct range_replica *replica = allocate();
    uint64_t range_id = record->descriptor.range_id;
    attach_parts(replica);
    replica->worker = worker;
    replica->replica_id = record->replica_id;
    replica->life = record->tombstone ? RANGE_TOMBSTONE : RANGE_CREATING;
    replica->conf = record->conf;
    replica->range_state = record->range_state;
    replica->removed_at = record->committed;
    range_descriptor_copy(&replica->descriptor, &record->descriptor);
    raft_host_init(&replica->host, worker->store->engine, range_id, &replica->applied.applied,
                   &replica->applied.truncated);
    prng_init(&replica->prng, config->seed ^ (config->node_id * UINT64_C(0x9e3779b97f4a7c15)) ^
                                  (range_id * UINT64_C(0xbf58476d1ce4e5b9)));
    (void)snprintf(replica->log_prefix, sizeof(replica->log_prefix),
                   "node=%" PRIu64 " range=%" PRIu64, config->node_id,
                   range_id); /* cut short when too long: it only serves the log */
    idmap_put(&worker->ranges, &replica->by_id, range_id);
    list_push_back(&worker->all, &replica->in_all);
    metric_add(&metric_range_replicas, record->tombstone ? 0 : 1);
    return replica;
}

static void detach_parts(struct range_replica *replica) {
    range_expiring_forget(replica);
    range_propose_detach(replica);
    range_lock_wait_refuse_all(replica, RANGE_REPLY_NOT_LEADER);
    range_read_detach(replica);
    range_permit_end(replica);
    range_renewals_forget(replica);
    range_transfer_detach(replica);
    range_change_step_down(replica);
    range_admin_step_down(replica);
    range_watch_detach(replica);
    range_merge_detach(replica);
    range_work_detach(replica);
    range_apply_detach(replica);
    memset(replica->disk_reads, 0, sizeof(replica->disk_reads)); /* it gives them up */
    raft_host_run_done(&replica->host.run);
    range_snapshot_abort_sends(replica);
    range_snapshot_drop_receive(replica);
    range_long_log_detach(replica);
    range_status_detach(replica);
    range_liveness_detach(replica);
    range_size_detach(replica);
    range_heat_forget(replica);
    range_forget_detach(replica);
    range_compare_detach(replica);
    range_orders_forget(replica);
}

void range_replica_retire(struct range_replica *replica) {
    struct range_worker *worker = replica->worker;
    detach_parts(replica);
    if (replica->leads) {
        atomic_fetch_sub(&worker->leader_count, 1);
        metric_add(&metric_range_leaders, -1);
        range_stages_follow(replica);
        range_overload_forget(replica);
        replica->leads = false;
    }
    if (replica->raft && list_empty(&replica->in_awake)) metric_add(&metric_range_quiet, -1);
    if (range_life_takes_part(replica->life)) metric_add(&metric_range_replicas, -1);
    raft_free(replica->raft);
    replica->raft = NULL;
    replica->unsynced = false;
    list_remove(&replica->in_awake);
    list_remove(&replica->in_touched);
}

void range_replica_free(struct range_replica *replica) {
    struct range_worker *worker = replica->worker;
    range_replica_retire(replica);
    list_remove(&replica->removal->in_leaving);
    idmap_remove(&worker->ranges, range_replica_id(replica));
    if (worker->report->sampled == &replica->in_all) worker->report->sampled = replica->in_all.prev;
    list_remove(&replica->in_all);
    range_positions_forget(replica);
    raft_log_done(&replica->host.log);
    range_descriptor_done(&replica->descriptor);
    range_descriptor_done(&replica->sibling);
    memory_free(CONTAINER_OF(replica, struct range_whole_replica, shared));
}

static bool is_away(void *ctx, uint64_t replica_id) {
    const struct range_replica *replica = ctx;
    uint64_t node_id = range_replica_node_of(replica, replica_id);
    return node_id && range_liveness_away(replica->worker, node_id);
}

static struct raft_config raft_config_of(struct range_replica *replica, bool bound) {
    const struct range_store_config *config = &replica->worker->store->config;
    return (struct raft_config){
        .id = replica->replica_id,
        .election_ticks = config->election_ticks,
        .heartbeat_ticks = config->heartbeat_ticks,
        .tick_us = config->tick_us,
        .pre_vote = true,
        .check_quorum = true,
        .quorum_patience_ticks = config->quorum_patience_ticks,
        .read_mode = RAFT_READ_QUORUM, /* leases are asked for read by read: raft_lease_read */
        .lease_drift_ppm = config->lease_drift_ppm,
        .restart_grace_us = bound ? replica->worker->store->promise->grace_us : 0,
        .append_bytes_max =
            config->append_bytes_max ? config->append_bytes_max : RANGE_APPEND_BYTES_MAX,
        .apply_bytes_max = RANGE_APPLY_BYTES_MAX,
        .inflight_messages_max = RANGE_INFLIGHT_MESSAGES_MAX,
        .inflight_bytes_max = RANGE_INFLIGHT_BYTES_MAX,
        .catch_up_bytes = config->catch_up_bytes ? config->catch_up_bytes : RANGE_CATCH_UP_BYTES,
        .uncommitted_bytes_max = RANGE_UNCOMMITTED_BYTES_MAX,
        .cache_bytes_max = RANGE_CACHE_BYTES_MAX,
        .cache_applied_bytes_max = RANGE_CACHE_APPLIED_BYTES_MAX,
        .random = random_below,
        .random_ctx = &replica->prng,
        .log_prefix = replica->log_prefix,
        .coalesce_appends = true,
        .quiesce_ticks = config->quiesce_ticks,
        .complain = true, /* a learner may be removed while it is away */
        .away = is_away,
        .away_ctx = replica,
        .lazy_commits = true,
        .spare_heartbeats = true,
    };
}

static enum status cut_snapshot(void *ctx, uint64_t to, struct raft_snapshot *ret_snapshot) {
    struct range_replica *replica =
        CONTAINER_OF((struct raft_host *)ctx, struct range_replica, host);
    return range_snapshot_cut(replica, to, ret_snapshot);
}

void range_replica_activate(struct range_replica *replica, const struct raft_hard_state *hard_state,
                            bool bound) {
    ASSERT(!replica->raft);
    struct raft_config config = raft_config_of(replica, bound);
    struct raft_storage storage = raft_host_storage(&replica->host, cut_snapshot);
    storage.at_hand = range_disk_log_at_hand;
    struct raft_hard_state initial = raft_host_start(&replica->host, hard_state);
    replica->applying->entry_commands = RANGE_ENTRY_APPLIED_UNKNOWN;
    replica->raft =
        raft_new(&config, &storage, &initial, &replica->conf, replica->applied.applied.index);
    range_life_enter(replica, RANGE_ACTIVE);
    if (replica->worker->declines) raft_decline_leadership(replica->raft);
    if (range_replica_is_barred(replica)) range_unfit_follow(replica);
    list_push_back(&replica->worker->awake, &replica->in_awake);
    range_liveness_watch(replica);
    range_merge_follow(replica);
    range_replica_touch(replica);
    if (replica->campaign) {
        enum status status = raft_campaign(replica->raft);
        if (status != STATUS_OK) /* then its election time-out does it */
            log_info("range_campaign_refused", "%s status=%s", replica->log_prefix,
                     status_name(status));
    }
    range_replica_follow_role(replica);
    range_forget_follow(replica);
    range_import_tidy(replica);
    range_size_reset(replica, replica->figures.approximate_bytes);
    range_status_publish(replica);
}
