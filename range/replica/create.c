/* Replicas that come into being with an empty log: at cluster birth, and by a split. (The others
 * are born by a snapshot.)
 *
 * All of a range's first replicas begin at the same position (limits.h says why not at zero), and
 * take part in nothing before their records are durable. */
#include "range/replica/internal.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/memory.h"
#include "range/node/internal.h"
#include "range/node/node.h"
#include "storage/engine_impl.h"
#include "txn/evaluate.h"

struct range_creation {
    struct range_replica *replica;
    struct raft_hard_state hard_state;
    bool by_split;
    bool leads;      /* from its first moment on */
    uint64_t leader; /* replica id, of who is told that this one is there; 0: nobody */
};

static struct range_apply_state initial_state(uint64_t last_commit_ts) {
    struct raft_log_id start = {.term = RANGE_INITIAL_TERM, .index = RANGE_INITIAL_INDEX};
    return (struct range_apply_state){
        .applied = start, .truncated = start, .last_commit_ts = last_commit_ts};
}

static void remember_creation(struct range_worker *worker, const struct range_creation *creation) {
    struct range_worker_creations *creations = worker->creations;
    MEMORY_RESERVE(creations->items, creations->cap, creations->count + 1);
    creations->items[creations->count++] = *creation;
    range_worker_require_sync(worker);
}

/* ---- at cluster birth ---- */

static bool take_span(struct range_worker *worker, const struct range_descriptor *descriptor) {
    uint64_t holder;
    if (range_spans_take(worker->store->spans, descriptor->range_id,
                         slice_from_buf(&descriptor->start), slice_from_buf(&descriptor->end),
                         &holder))
        return true;
    log_warn("range_create_refused",
             "node=%" PRIu64 " range=%" PRIu64 " reason=\"range %" PRIu64
             " holds a part of its keys\"",
             worker->store->config.node_id, descriptor->range_id, holder);
    return false;
}

static void create(struct range_worker *worker, const struct range_descriptor *descriptor,
                   uint64_t replica_id, bool campaign) {
    struct range_replica_record record = {.replica_id = replica_id,
                                          .descriptor = *descriptor,
                                          .conf = range_conf_from_descriptor(descriptor)};
    /* Only unsafe recovery creates a range in a later epoch, and it asks until the range exists. */
    bool replaces = descriptor->epoch.span_version > 1 && descriptor->replica_count == 1 &&
                    atomic_load(&worker->store->fence->count) > 0;
    struct range_state *state = &record.range_state;
    if (replaces && !range_unsafe_recovery_history_ts(worker, &state->history_ts)) return;
    range_snapshot_drop_birth(worker, descriptor->range_id);
    if (!take_span(worker, descriptor)) return;
    /* Unsafe recovery creates ranges over keys that a removed replica may have had here. */
    txn_apply_forget(worker->apply.txn);
    struct range_creation creation = {
        .replica = range_replica_new(worker, &record),
        .hard_state = {.term = RANGE_INITIAL_TERM, .commit = RANGE_INITIAL_INDEX}};
    creation.replica->campaign = campaign;
    creation.replica->applied = initial_state(state->history_ts);
    range_replica_put_birth(creation.replica, worker->log_batch, &creation.hard_state);
    remember_creation(worker, &creation);
}

void range_create_replica(struct range_worker *worker, struct slice bytes, bool campaign) {
    struct range_descriptor descriptor = {0};
    struct decoder in = decoder_make(bytes);
    enum status status = range_descriptor_decode(&in, &descriptor);
    ASSERT(status == STATUS_OK); /* range_store_create encoded it */
    const struct range_replica_ref *own =
        range_descriptor_on_node(&descriptor, worker->store->config.node_id);
    if (!own)
        log_warn("range_create_refused",
                 "node=%" PRIu64 " range=%" PRIu64
                 " reason=\"this node is not among the replicas\"",
                 worker->store->config.node_id, descriptor.range_id);
    else if (!idmap_get(&worker->ranges, descriptor.range_id))
        create(worker, &descriptor, own->replica_id, campaign);
    range_descriptor_done(&descriptor);
}

/* ---- by a split ---- */

/* A tombstone of an earlier replica makes way; one of this replica or a later one does not. */
static bool was_removed_here(struct range_worker *worker, uint64_t range_id, uint64_t replica_id) {
    struct range_replica *held = range_worker_find_any(worker, range_id);
    if (range_owners_gone(worker->store->owners, range_id) >= replica_id) return true;
    if (!held) return false;
    ASSERT_CMP(held->life, ==, RANGE_TOMBSTONE); /* else it would hold the span */
    if (held->replica_id >= replica_id) return true;
    range_replica_free(held);
    return false;
}

void range_create_right_half(struct range_replica *parent, const struct range_descriptor *right,
                             uint64_t leader, bool leads) {
    struct range_worker *worker = parent->worker;
    struct range_spans *spans = worker->store->spans;
    struct storage_batch *batch = worker->apply.batch;
    struct slice key = slice_from_buf(&right->start);
    range_size_reset(parent, parent->figures.approximate_bytes / 2);
    if (was_removed_here(worker, right->range_id, parent->replica_id)) {
        range_cede(parent, right);
        return; /* whoever has the tombstone goes on answering */
    }
    range_spans_split(spans, range_replica_id(parent), key, right->range_id);
    /* Before the last vote is looked up: from now on the former owner tells of none. */
    range_owners_set(worker->store->owners, right->range_id, worker->index);
    struct range_replica_record record = {.replica_id = parent->replica_id,
                                          .descriptor = *right,
                                          .conf = range_conf_from_descriptor(right),
                                          .range_state =
                                              range_state_inherited(&parent->range_state)};
    struct range_creation creation = {.replica = range_replica_new(worker, &record),
                                      .hard_state = {.term = RANGE_INITIAL_TERM + 1,
                                                     .vote = leader,
                                                     .commit = RANGE_INITIAL_INDEX}};
    creation.by_split = true;
    /* Who has voted for somebody else by now begins in that term. */
    bool voted = range_ballot_take_over(worker, right->range_id, &creation.hard_state);
    creation.leads = leads && !voted;
    if (!voted && leader != parent->replica_id) creation.leader = leader;
    creation.replica->applied = initial_state(parent->apply.state.last_commit_ts);
    *creation.replica->effects = *parent->effects;
    creation.replica->last_deletion_ts = parent->last_deletion_ts;
    creation.replica->figures.approximate_bytes = parent->figures.approximate_bytes;
    creation.replica->apply.generation = parent->apply.generation;
    creation.replica->apply.horizon_ts = parent->apply.horizon_ts;
    range_replica_put_birth(creation.replica, batch, &creation.hard_state);
    /* What the round writes is not synced; the next turn's batch is, and is behind it. */
    range_replica_put_record(creation.replica, worker->log_batch);
    remember_creation(worker, &creation);
}

/* ---- durable ---- */

/* Who applies a split late was answered for meanwhile as one that has nothing (stray.c). The
 * leader would go on offering it a snapshot of the whole half, although its log begins where all
 * began. */
static void tell_birth(struct range_replica *replica, uint64_t leader) {
    struct raft_message message = {.kind = RAFT_MSG_APPEND_RESPONSE,
                                   .from = replica->replica_id,
                                   .to = leader,
                                   .term = RANGE_INITIAL_TERM + 1,
                                   .log.index = RANGE_INITIAL_INDEX};
    range_outbox_add(replica, &message);
}

uint64_t range_create_next_durable(struct range_worker *worker) {
    struct range_worker_creations *creations = worker->creations;
    if (creations->activated == creations->count) {
        creations->activated = creations->count = 0;
        return 0;
    }
    struct range_creation creation = creations->items[creations->activated++];
    struct range_replica *replica = creation.replica;
    range_replica_activate(replica, &creation.hard_state, creation.by_split);
    if (creation.leads && !worker->declines) {
        raft_lead_from_birth(replica->raft);
        range_replica_follow_role(replica);
    }
    log_info("range_created", "%s replica=%" PRIu64 " by_split=%d", replica->log_prefix,
             replica->replica_id, creation.by_split);
    if (creation.leader != 0) tell_birth(replica, creation.leader);
    return range_replica_id(replica);
}
