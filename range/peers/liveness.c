/* Which other nodes are alive, for all ranges at once: what lets ranges go quiet (raft/quiesce.c).
 *
 * Each worker reads the beats of other nodes at its ticks (beating.c sends them), and counts its
 * own ticks since a node was heard. A beat names the run of its node, and vouches for all workers
 * there.
 *
 *   silent for an election time-out   followers of ranges led there suspect their leader; leaders
 *                                     go quiet without replicas there
 *   heard after that                  leaders that left replicas there behind wake
 *   heard from another run            followers of ranges led there suspect: it does not remember
 *                                     that it leads. Leaders of ranges with a replica there wake,
 *                                     so that it learns who leads.
 *
 * Only ranges that relied on the node wake (tikv#19070), and not all in one tick: finding them is
 * one walk over the replicas, waking them is work for RANGE_WAKES_PER_TICK at a time.
 *
 * A peer is *shared* from the moment that a replica of the worker lists it, until a review finds
 * none that does. Any other peer may fall silent, and is then forgotten. */
#include "range/peers/internal.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "range/formats/raft_frame.h"
#include "range/metrics.h"

/* ---- who is alive ---- */

static uint32_t patience_ticks(const struct range_worker *worker) {
    return worker->store->config.election_ticks;
}

static const struct range_peer *find_peer(const struct range_worker *worker, uint64_t node_id) {
    struct idmap_node *node = idmap_get(&worker->outbox->peers, node_id);
    return node ? CONTAINER_OF(node, struct range_peer, by_node) : NULL;
}

static bool is_heard(const struct range_worker *worker, const struct range_peer *peer) {
    return peer->incarnation != 0 && peer->silent_ticks < patience_ticks(worker);
}

bool range_liveness_away(const struct range_worker *worker, uint64_t node_id) {
    const struct range_peer *peer = find_peer(worker, node_id);
    return peer && peer->silent_ticks >= patience_ticks(worker);
}

bool range_liveness_heard(const struct range_worker *worker, uint64_t node_id) {
    const struct range_peer *peer = find_peer(worker, node_id);
    return peer && is_heard(worker, peer);
}

uint32_t range_liveness_peer_count(const struct range_worker *worker) {
    return worker->liveness->heard_count;
}

void range_liveness_publish(struct range_worker *worker) {
    mutex_lock(&worker->published_lock);
    MEMORY_RESERVE(worker->liveness->heard, worker->liveness->heard_cap,
                   worker->outbox->peers.count);
    worker->liveness->heard_count = 0;
    for (struct idmap_node *node = NULL;
         (node = idmap_next(&worker->outbox->peers, node)) != NULL;) {
        const struct range_peer *peer = CONTAINER_OF(node, struct range_peer, by_node);
        if (!peer->shared) continue;
        worker->liveness->heard[worker->liveness->heard_count++] =
            (struct range_heard_node){node->id, is_heard(worker, peer)};
    }
    mutex_unlock(&worker->published_lock);
}

enum range_hearing range_store_hears(struct range_store *store, uint64_t node_id) {
    enum range_hearing hearing = RANGE_HEARING_UNKNOWN;
    for (uint32_t i = 0; i < store->worker_count; i++) {
        struct range_worker *worker = store->workers[i];
        mutex_lock(&worker->published_lock);
        for (uint32_t j = 0; j < worker->liveness->heard_count && hearing != RANGE_HEARS_NOT; j++) {
            if (worker->liveness->heard[j].node_id != node_id) continue;
            hearing = worker->liveness->heard[j].heard ? RANGE_HEARS : RANGE_HEARS_NOT;
        }
        mutex_unlock(&worker->published_lock);
    }
    return hearing;
}

/* ---- what follows from it ---- */

static void enqueue(struct range_replica *replica) {
    if (list_empty(&replica->waking->in_waking))
        list_push_back(&replica->worker->liveness->waking, &replica->waking->in_waking);
}

/* Notes what the change means to one replica. */
static void note_lost(struct range_replica *replica, uint64_t node_id, bool restarted) {
    if (!replica->leads && range_replica_leader_node(replica) == node_id) {
        replica->waking->suspected = raft_leader(replica->raft);
        if (replica->waking->suspected != RAFT_NO_REPLICA) enqueue(replica);
    } else if (restarted && replica->leads) {
        replica->waking->wake_leader = true;
        enqueue(replica);
    }
}

static void note_heard(struct range_replica *replica) {
    if (!replica->leads || !raft_quiet(replica->raft)) return;
    replica->waking->look_again = true;
    enqueue(replica);
}

void range_liveness_look_again(struct range_replica *replica) {
    note_heard(replica);
}

enum change { SILENT, RESTARTED, HEARD_AGAIN };

/* Every range that the node takes part in hears of the change. */
static void tell_ranges(struct range_worker *worker, const struct range_peer *peer,
                        enum change change) {
    uint64_t node_id = peer->by_node.id;
    ASSERT(peer->incarnation != 0); /* it was heard */
    LIST_FOR_EACH (node, &worker->all) {
        struct range_replica *replica = CONTAINER_OF(node, struct range_replica, in_all);
        if (!replica->raft || !range_descriptor_on_node(&replica->descriptor, node_id)) continue;
        if (change == HEARD_AGAIN)
            note_heard(replica);
        else
            note_lost(replica, node_id, change == RESTARTED);
    }
}

static void lost(struct range_worker *worker, const struct range_peer *peer, enum change change) {
    if (!peer->shared) return;
    metric_add(&metric_range_nodes_suspected_total, 1);
    log_info("range_node_lost", "node=%" PRIu64 " worker=%u lost_node=%" PRIu64 " reason=\"%s\"",
             worker->store->config.node_id, worker->index, peer->by_node.id,
             change == RESTARTED ? "it has restarted" : "silent");
    tell_ranges(worker, peer, change);
}

static void wake(struct range_replica *replica) {
    struct range_worker *worker = replica->worker;
    const struct range_descriptor *descriptor = &replica->descriptor;
    range_replica_touch(replica);
    if (replica->waking->suspected == raft_leader(replica->raft))
        raft_suspect_leader(replica->raft);
    if (replica->waking->wake_leader && replica->leads) raft_wake(replica->raft);
    for (uint32_t i = 0; replica->waking->look_again && i < descriptor->replica_count; i++) {
        const struct range_replica_ref *ref = &descriptor->replicas[i];
        if (!range_liveness_away(worker, ref->node_id))
            raft_report_reachable(replica->raft, ref->replica_id);
    }
    replica->waking->suspected = RAFT_NO_REPLICA;
    replica->waking->wake_leader = replica->waking->look_again = false;
}

static void wake_some(struct range_worker *worker) {
    for (uint32_t i = 0; i < RANGE_WAKES_PER_TICK; i++) {
        struct list_node *node = list_pop_front(&worker->liveness->waking);
        if (!node) return;
        wake(RANGE_REPLICA_OF(node, range_replica_waking, in_waking));
    }
}

/* ---- which nodes share ranges ---- */

void range_liveness_watch(const struct range_replica *replica) {
    const struct range_descriptor *descriptor = &replica->descriptor;
    uint64_t own_node = replica->worker->store->config.node_id;
    for (uint32_t i = 0; i < descriptor->replica_count; i++) {
        uint64_t node_id = descriptor->replicas[i].node_id;
        if (node_id != own_node) range_outbox_peer(replica->worker, node_id)->shared = true;
    }
}

bool range_liveness_is_watched(const struct range_replica *replica) {
    const struct range_descriptor *descriptor = &replica->descriptor;
    for (uint32_t i = 0; i < descriptor->replica_count; i++) {
        uint64_t node_id = descriptor->replicas[i].node_id;
        const struct range_peer *peer = find_peer(replica->worker, node_id);
        if (node_id != replica->worker->store->config.node_id && !(peer && peer->shared))
            return false;
    }
    return true;
}

static void review_peers(struct range_worker *worker) {
    worker->liveness->review_us = worker->now_us + RANGE_PEERS_REVIEW_US;
    for (struct idmap_node *node = NULL; (node = idmap_next(&worker->outbox->peers, node)) != NULL;)
        CONTAINER_OF(node, struct range_peer, by_node)->shared = false;
    LIST_FOR_EACH (node, &worker->all) {
        const struct range_replica *replica = CONTAINER_OF(node, struct range_replica, in_all);
        if (replica->raft) range_liveness_watch(replica);
    }
}

static bool may_be_forgotten(const struct range_worker *worker, const struct range_peer *peer) {
    return !peer->shared && peer->answer_ticks == 0 && list_empty(&peer->in_dirty) &&
           peer->silent_ticks >= patience_ticks(worker);
}

/* ---- beats ---- */

void range_liveness_beat(struct range_worker *worker, const struct range_arrived_beat *arrived) {
    struct range_peer *peer = range_outbox_peer(worker, arrived->from_node);
    if (!arrived->echo) peer->answer_ticks = patience_ticks(worker);
    bool has_restarted = peer->incarnation != 0 && peer->incarnation != arrived->beat.incarnation;
    bool was_heard = is_heard(worker, peer);
    peer->incarnation = arrived->beat.incarnation;
    peer->silent_ticks = 0;
    if (has_restarted)
        lost(worker, peer, RESTARTED);
    else if (peer->shared && !was_heard)
        tell_ranges(worker, peer, HEARD_AGAIN);
}

/* What arrives meanwhile may wait for the next tick. */
static void read_beats(struct range_worker *worker) {
    struct range_beats *beats = worker->store->beats;
    uint64_t *position = &worker->liveness->beats_read;
    for (uint64_t total = range_beats_total(beats); *position < total;) {
        struct range_arrived_beat arrived[RANGE_BEATS_READ_MAX];
        uint32_t count = range_beats_read(beats, position, arrived);
        for (uint32_t i = 0; i < count; i++)
            range_liveness_beat(worker, &arrived[i]);
    }
}

static void watch_peer(struct range_worker *worker, struct range_peer *peer) {
    if (peer->answer_ticks > 0) peer->answer_ticks--;
    if (peer->silent_ticks == patience_ticks(worker)) return;
    peer->silent_ticks++;
    if (peer->silent_ticks == patience_ticks(worker) && peer->incarnation != 0)
        lost(worker, peer, SILENT);
}

/* Only a new entry changes the order of the map, so the walk may drop the one behind it. */
static void watch_peers(struct range_worker *worker) {
    struct idmap_node *next = idmap_next(&worker->outbox->peers, NULL);
    while (next) {
        struct range_peer *peer = CONTAINER_OF(next, struct range_peer, by_node);
        next = idmap_next(&worker->outbox->peers, next);
        watch_peer(worker, peer);
        if (may_be_forgotten(worker, peer)) range_outbox_drop_peer(worker, peer);
    }
}

void range_liveness_tick(struct range_worker *worker) {
    if (worker->store->config.quiesce_ticks == 0) return;
    if (worker->now_us >= worker->liveness->review_us) review_peers(worker);
    read_beats(worker);
    watch_peers(worker);
    wake_some(worker);
}

/* ---- with the life and the role of the replica ---- */

void range_liveness_attach(struct range_replica *replica) {
    list_init(&replica->waking->in_waking);
    list_init(&replica->waking->in_resting);
}

void range_liveness_detach(struct range_replica *replica) {
    list_remove(&replica->waking->in_waking);
    list_remove(&replica->waking->in_resting);
}
