/* A replica that is no longer one: how it goes, and what stays of it. Of its life (life.c):
 *
 *   to LEAVING     its own removal was applied (apply.c), or somebody who applied it said so
 *                  (range_remove_notified). Its Raft core is gone, who waited is answered
 *                  (range_remove_begin); after a restart it is found in this state by a record
 *                  whose descriptor does not list it
 *   to TOMBSTONE   log, states and the data of the span are deleted and the tombstone is written in
 *                  one batch, the log batch of a turn (range_remove_stage, range_remove_durable)
 *
 * A tombstone refuses the votes that its replica is still asked for, and says what it knows to be
 * committed: who asks may need no more than that to leave the configuration in which it asks
 * (raft/election.c, raft_learn_commit). */
#include "range/replica/internal.h"

#include <inttypes.h>

#include "base/log.h"
#include "range/formats/raft_frame.h"
#include "range/import/import.h"
#include "range/metrics.h"
#include "range/node/node.h"
#include "storage/engine_impl.h"
#include "storage/mvcc.h"

/* ---- going ---- */

void range_remove_begin(struct range_replica *replica) {
    struct range_worker *worker = replica->worker;
    log_info("range_removed", "%s replica=%" PRIu64 " conf_version=%" PRIu64, replica->log_prefix,
             replica->replica_id, replica->descriptor.epoch.conf_version);
    range_replica_retire(replica);
    range_life_enter(replica, RANGE_LEAVING);
    replica->removed_at = replica->applied.applied;
    list_push_back(&worker->removals->leaving, &replica->removal->in_leaving);
}

void range_remove_put_rows_deletion(const struct range_descriptor *descriptor,
                                    struct storage_batch *batch) {
    static const enum storage_family families[] = {STORAGE_DATA, STORAGE_LOCK, STORAGE_META};
    struct buf begin = {0}, end = {0};
    for (size_t i = 0; i < sizeof(families) / sizeof(families[0]); i++) {
        mvcc_span_bounds(families[i], slice_from_buf(&descriptor->start),
                         slice_from_buf(&descriptor->end), &begin, &end);
        storage_batch_delete_range(batch, families[i], slice_from_buf(&begin),
                                   slice_from_buf(&end));
    }
    buf_done(&begin);
    buf_done(&end);
}

void range_remove_stage(struct range_worker *worker) {
    LIST_FOR_EACH (node, &worker->removals->leaving) {
        struct range_replica *replica = RANGE_REPLICA_OF(node, range_replica_removal, in_leaving);
        if (replica->life == RANGE_DELETING) continue; /* staged already, not yet durable */
        range_log_unshare(replica);
        raft_log_destroy(&replica->host.log, worker->log_batch);
        range_remove_put_rows_deletion(&replica->descriptor, worker->log_batch);
        range_life_enter(replica, RANGE_DELETING);
        range_replica_put_record(replica, worker->log_batch);
        range_worker_require_sync(worker);
    }
}

void range_remove_durable(struct range_worker *worker) {
    LIST_FOR_EACH_SAFE (node, &worker->removals->leaving) {
        struct range_replica *replica = RANGE_REPLICA_OF(node, range_replica_removal, in_leaving);
        if (replica->life != RANGE_DELETING) continue;
        list_remove(node);
        range_positions_forget(replica); /* not before: its state is needed until it is deleted */
        range_life_enter(replica, RANGE_TOMBSTONE);
        range_lock_reload(worker, &replica->descriptor);
        range_import_tidy(replica);
        range_spans_release(worker->store->spans, range_replica_id(replica));
        range_owners_note_gone(worker->store->owners, range_replica_id(replica),
                               replica->replica_id);
        metric_add(&metric_range_replicas_removed_total, 1);
    }
}

/* ---- being told ---- */

static void send_question(struct range_replica *replica, uint64_t node_id, uint64_t replica_id,
                          bool complains) {
    struct raft_message question = {.kind = RAFT_MSG_HEARTBEAT_RESPONSE,
                                    .from = replica->replica_id,
                                    .to = replica_id,
                                    .term = raft_term(replica->raft),
                                    .reject = complains};
    range_outbox_add_stray(replica->worker, node_id, range_replica_id(replica), &question);
}

void range_remove_ask(struct range_replica *replica, uint64_t node_id, uint64_t replica_id) {
    send_question(replica, node_id, replica_id, true);
}

/* The notice that a leader gives when it goes quiet, once more, to one of the others. Who follows
 * is quiet anew, and does not answer. Who has another leader by now says so, or that this one is
 * gone. A quiet leader has applied its whole log. */
static void repeat_quiesce_notice(struct range_replica *replica) {
    const struct range_descriptor *descriptor = &replica->descriptor;
    uint32_t at = (uint32_t)prng_below(&replica->worker->prng, descriptor->replica_count);
    const struct range_replica_ref *other = &descriptor->replicas[at];
    if (other->replica_id == replica->replica_id) return; /* another time */
    struct raft_message notice = {.kind = RAFT_MSG_HEARTBEAT,
                                  .from = replica->replica_id,
                                  .to = other->replica_id,
                                  .term = raft_term(replica->raft),
                                  .log = replica->applied.applied,
                                  .quiesce = true};
    range_outbox_add_stray(replica->worker, other->node_id, range_replica_id(replica), &notice);
}

/* Nobody remembers who was removed while it could not be reached. A voter finds out when it stands
 * for election, a learner when it complains, a leader when its heartbeats are not answered. But who
 * is quiet trusts that its leader remembers whom it leaves behind, and that its followers do not
 * leave it: so the quiet ones ask, one of a worker's in turn. For those who are quiet with it the
 * question is nothing new. */
void range_remove_ask_membership(struct range_replica *replica) {
    if (!replica->raft || !raft_quiet(replica->raft)) return;
    uint64_t leader_node = range_replica_leader_node(replica);
    if (replica->leads)
        repeat_quiesce_notice(replica);
    else if (leader_node != 0)
        send_question(replica, leader_node, raft_leader(replica->raft), false);
}

/* All whom it knows are gone, and one of them knows of others: those are asked, as a follower asks
 * that misses its leader. Each time by a newer descriptor, so it comes to an end; and again after a
 * while, because messages get lost. */
static void ask_around(struct range_replica *replica, const struct range_descriptor *newer) {
    struct range_worker *worker = replica->worker;
    const struct range_store_config *config = &worker->store->config;
    if (worker->now_us >= replica->removal->asked_us + config->election_ticks * config->tick_us)
        replica->removal->asked_version = 0;
    if (newer->epoch.conf_version <= replica->removal->asked_version) return;
    replica->removal->asked_version = newer->epoch.conf_version;
    replica->removal->asked_us = worker->now_us;
    for (uint32_t i = 0; i < newer->replica_count; i++) {
        const struct range_replica_ref *other = &newer->replicas[i];
        if (other->replica_id != replica->replica_id)
            range_remove_ask(replica, other->node_id, other->replica_id);
    }
}

/* Who tells has applied the removal, and may forget that in a crash; what it knew to be committed
 * must not be forgotten with it. */
static void end_as_notified(struct range_replica *replica, struct raft_log_id committed) {
    range_remove_begin(replica);
    if (committed.index > replica->removed_at.index) replica->removed_at = committed;
}

/* Somebody is further than this leader: awake, it hears from its followers or steps down. */
static void prove_leadership(struct range_replica *replica) {
    range_replica_touch(replica);
    raft_wake(replica->raft);
}

void range_remove_notified(struct range_replica *replica, struct slice bytes) {
    struct range_removed_notice notice;
    if (range_raft_frame_decode_removed(bytes, &notice) != STATUS_OK) return;
    const struct range_descriptor *newer = &notice.descriptor;
    bool own = notice.replica_id == replica->replica_id;
    bool meant = newer->range_id == range_replica_id(replica) && own &&
                 newer->epoch.conf_version > replica->descriptor.epoch.conf_version;
    if (meant && range_unsafe_recovery_keeps(replica, newer)) meant = false;
    if (own && newer->range_id != range_replica_id(replica))
        range_absorb_notified(replica, newer);
    else if (meant && range_remove_is_gone(newer, replica->replica_id))
        end_as_notified(replica, notice.committed);
    else if (meant && replica->leads)
        prove_leadership(replica);
    else if (meant)
        ask_around(replica, newer);
    range_descriptor_done(&notice.descriptor);
}

bool range_remove_is_gone(const struct range_descriptor *descriptor, uint64_t replica_id) {
    return replica_id < descriptor->next_replica_id &&
           !range_descriptor_replica(descriptor, replica_id);
}

void range_remove_tell(const struct range_replica *replica, uint64_t node_id, uint64_t replica_id) {
    struct range_removed_notice notice = {.replica_id = replica_id,
                                          .committed = replica->life >= RANGE_DELETING
                                                           ? replica->removed_at
                                                           : replica->applied.applied,
                                          .descriptor = replica->descriptor};
    range_outbox_add_removed(replica->worker, node_id, range_replica_id(replica), &notice);
}
