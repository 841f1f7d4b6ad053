/* Leadership to other nodes: asked for by a client or the operator, or because the node drains, is
 * full, or is unfit, or because the replica is barred. */
#include "range/peers/internal.h"

#include <inttypes.h>

#include "base/log.h"
#include "range/requests/requests.h"

/* Writes wait while a transfer fails, and an unfit leader may stay for long. */
#define UNFIT_RETRY_ELECTIONS 10u

static void reply_done(struct range_pending *pending) {
    struct range_reply reply = {
        .call_id = pending->call_id, .code = RANGE_REPLY_OK, .kind = RANGE_TRANSFER};
    range_client_reply(pending->replica->worker, pending->client, &reply);
    range_pending_free(pending);
}

static enum status begin(struct range_replica *replica, const struct range_replica_ref *to) {
    if (range_unfit_is_shunned(replica, to->node_id)) return STATUS_BUSY;
    range_replica_touch(replica);
    enum status status = raft_transfer_leader(replica->raft, to->replica_id);
    if (status == STATUS_OK) replica->offered_to_node = to->node_id;
    log_info("range_transfer", "%s to_node=%" PRIu64 " status=%s", replica->log_prefix, to->node_id,
             status_name(status));
    return status;
}

/* Answered when the other node leads (range_transfer_follow), or by the deadline. */
void range_transfer_request(struct range_pending *pending) {
    struct range_replica *replica = pending->replica;
    list_push_back(&replica->transfer->requests, &pending->link);
    const struct range_replica_ref *to =
        range_descriptor_on_node(&replica->descriptor, pending->to_node);
    if (to->replica_id == replica->replica_id)
        reply_done(pending);
    else if (begin(replica, to) != STATUS_OK)
        range_pending_refuse(pending, RANGE_REPLY_BUSY);
}

void range_transfer_to_node(struct range_worker *worker, uint64_t range_id, uint64_t to_node) {
    struct range_replica *replica = range_worker_find(worker, range_id);
    if (!replica || !replica->leads) return;
    const struct range_replica_ref *to = range_descriptor_on_node(&replica->descriptor, to_node);
    if (!to || to->replica_id == replica->replica_id || !range_replica_stays_voter(to)) return;
    (void)begin(replica, to); /* the outcome shows in the status; there is nobody to tell */
}

void range_transfer_follow(struct range_replica *replica) {
    if (list_empty(&replica->transfer->requests) || replica->seen_leader == RAFT_NO_REPLICA) return;
    uint64_t leader_node = range_replica_leader_node(replica);
    LIST_FOR_EACH_SAFE (node, &replica->transfer->requests) {
        struct range_pending *pending = range_pending_of(node);
        if (pending->to_node == leader_node)
            reply_done(pending);
        else
            range_pending_refuse(pending, RANGE_REPLY_NOT_LEADER);
    }
}

/* Without its lease a leader pays a quorum round for every read. The election waits until no write
 * is in flight and nobody is still trying to move the leadership. */
void range_transfer_regain_lease(struct range_replica *replica) {
    const struct range_worker *worker = replica->worker;
    if (!raft_lease_forfeited(replica->raft) || !worker->store->config.lease_reads) return;
    if (worker->draining || worker->room.room != RANGE_ROOM_ROOMY ||
        !list_empty(&replica->transfer->requests))
        return;
    if (range_unfit_is_shunned(replica, worker->store->config.node_id)) return;
    if (range_is_suspect(replica, worker->store->config.node_id)) return; /* a new term bars it */
    struct raft_view view;
    raft_view(replica->raft, &view);
    if (view.applied == view.last_index) raft_regain_lease(replica->raft);
}

/* ---- draining ----
 *
 * Others may be draining, too, and hand back what they are handed. Nobody says so; it shows. Who
 * was handed the leadership and did not keep it is not asked again, and when nobody else is left
 * the leadership stays here: so it comes to rest on a node that does not drain, if there is one,
 * and otherwise after a few rounds, not at the end of everybody's time. Who is about to stop does
 * not take it; then it is the others' turn. */

_Static_assert(RANGE_REPLICAS_MAX <= 32, "one bit each in drain_returned");

static uint32_t bit_of(const struct range_descriptor *descriptor,
                       const struct range_replica_ref *replica) {
    return UINT32_C(1) << (replica - descriptor->replicas);
}

/* The voter that is furthest with the log, of those that answer and are neither suspect nor to be
 * avoided. One that keeps up and is not drained comes before all others. */
static const struct range_replica_ref *best_successor(const struct range_replica *replica,
                                                      uint32_t avoided) {
    struct raft_view view;
    raft_view(replica->raft, &view);
    const struct range_replica_ref *best = NULL;
    const struct range_unfit_voters voters = range_unfit_voters(replica);
    uint64_t best_match = 0;
    bool best_is_preferred = false;
    for (uint32_t i = 0; i < view.progress_count; i++) {
        const struct raft_progress_view *progress = &view.progress[i];
        if (progress->id == replica->replica_id || progress->learner || !progress->recently_active)
            continue;
        const struct range_replica_ref *to =
            range_descriptor_replica(&replica->descriptor, progress->id);
        if (!to || !range_replica_stays_voter(to)) continue;
        if ((avoided | voters.suspect) & bit_of(&replica->descriptor, to)) continue;
        const bool is_preferred = !(voters.drained & bit_of(&replica->descriptor, to)) &&
                                  progress->match + RANGE_PROMOTE_LAG_MAX >= view.commit;
        if (best_is_preferred && !is_preferred) continue;
        if (best && is_preferred == best_is_preferred && progress->match <= best_match) continue;
        best = to;
        best_is_preferred = is_preferred;
        best_match = progress->match;
    }
    return best;
}

static void note_return(struct range_replica *replica) {
    replica->transfer->returned |= replica->figures.drain_offered;
}

/* Who did not take it the last time only if there is no other. */
static const struct range_replica_ref *next_successor(const struct range_replica *replica,
                                                      uint32_t avoided) {
    const struct range_replica_ref *fresh =
        best_successor(replica, avoided | replica->figures.drain_offered);
    return fresh ? fresh : best_successor(replica, avoided);
}

/* Nobody who handed it back, and an unfit node only if there is no other. Between two full nodes a
 * transfer gains nothing, unless this one stops. */
static const struct range_replica_ref *drain_successor(const struct range_replica *replica) {
    struct range_unfit_voters voters = range_unfit_voters(replica);
    uint32_t returned = replica->transfer->returned;
    const struct range_replica_ref *fit = next_successor(replica, returned | voters.unfit);
    if (fit || voters.unfit == 0) return fit;
    return next_successor(replica, returned | voters.shunned |
                                       (replica->worker->draining ? 0 : voters.full));
}

/* A shunned leader never gives up: the others know the verdict, and do not hand the range back. */
static void hand_to_fit(struct range_replica *replica) {
    const struct range_store_config *config = &replica->worker->store->config;
    const struct range_replica_ref *to = next_successor(replica, range_unfit_voters(replica).unfit);
    if (!to) return; /* asked again at the next tick */
    replica->transfer->retry_us =
        replica->worker->now_us + UNFIT_RETRY_ELECTIONS * config->election_ticks * config->tick_us;
    if (begin(replica, to) == STATUS_OK)
        replica->figures.drain_offered = bit_of(&replica->descriptor, to);
}

void range_transfer_if_barred(struct range_replica *replica) {
    const struct range_worker *worker = replica->worker;
    const struct range_store_config *config = &worker->store->config;
    if (!replica->leads || !range_replica_is_barred(replica)) return;
    if (worker->now_us < replica->transfer->retry_us) return;
    const struct range_replica_ref *to =
        next_successor(replica, range_unfit_voters(replica).shunned);
    if (!to) return; /* asked again at the next tick or request */
    replica->transfer->retry_us =
        worker->now_us + RANGE_TRANSFER_RETRY_ELECTIONS * config->election_ticks * config->tick_us;
    if (begin(replica, to) == STATUS_OK)
        replica->figures.drain_offered = bit_of(&replica->descriptor, to);
}

static bool all_returned(const struct range_replica *replica) {
    const struct range_descriptor *descriptor = &replica->descriptor;
    for (uint32_t i = 0; i < descriptor->replica_count; i++) {
        const struct range_replica_ref *other = &descriptor->replicas[i];
        if (other->replica_id == replica->replica_id || !range_replica_stays_voter(other)) continue;
        if (!(replica->transfer->returned & bit_of(descriptor, other))) return false;
    }
    return true;
}

/* Who has only just come to lead has heard of the others no more than their votes. */
static bool others_had_time(const struct range_replica *replica) {
    const struct range_worker *worker = replica->worker;
    const struct range_store_config *config = &worker->store->config;
    return worker->now_us - replica->transfer->leads_since_us >=
           config->election_ticks * config->tick_us;
}

static void drain_one(struct range_replica *replica, uint64_t retry_us) {
    const struct range_replica_ref *to = drain_successor(replica);
    bool given_up = !to && replica->transfer->returned != 0 &&
                    (all_returned(replica) || others_had_time(replica));
    if (given_up != replica->figures.drain_given_up) {
        replica->figures.drain_given_up = given_up;
        range_replica_touch(replica); /* so that the report says it */
    }
    if (!to) return; /* nobody to hand over to; asked again at the next tick */
    replica->transfer->retry_us = replica->worker->now_us + retry_us;
    if (begin(replica, to) == STATUS_OK) /* refused: tried again after retry_us */
        replica->figures.drain_offered = bit_of(&replica->descriptor, to);
}

void range_transfer_drain(struct range_worker *worker) {
    const struct range_store_config *config = &worker->store->config;
    uint64_t retry_us = RANGE_TRANSFER_RETRY_ELECTIONS * config->election_ticks * config->tick_us;
    LIST_FOR_EACH (node, &worker->all) {
        struct range_replica *replica = CONTAINER_OF(node, struct range_replica, in_all);
        if (!replica->leads || worker->now_us < replica->transfer->retry_us) continue;
        if (!worker->draining && range_unfit_is_shunned(replica, config->node_id))
            hand_to_fit(replica);
        else if (worker->draining || worker->room.room != RANGE_ROOM_ROOMY)
            drain_one(replica, retry_us);
    }
}

void range_transfer_forget_returns(struct range_worker *worker) {
    LIST_FOR_EACH (node, &worker->all) {
        struct range_replica *replica = CONTAINER_OF(node, struct range_replica, in_all);
        replica->transfer->returned = replica->figures.drain_offered = 0;
        replica->figures.drain_given_up = false;
    }
}

void range_transfer_changed(struct range_replica *replica, const struct range_descriptor *before) {
    const struct range_descriptor *after = &replica->descriptor;
    replica->figures.drain_offered =
        range_descriptor_move_bits(replica->figures.drain_offered, before, after);
    replica->transfer->returned =
        range_descriptor_move_bits(replica->transfer->returned, before, after);
}

/* ---- with the life and the role of the replica ---- */

void range_transfer_attach(struct range_replica *replica) {
    list_init(&replica->transfer->requests);
}

void range_transfer_lead(struct range_replica *replica) {
    replica->offered_to_node = 0;
    replica->transfer->retry_us = 0;
    replica->transfer->leads_since_us = replica->worker->now_us;
    /* An unfit node is not handed leaderships back; it has won an election. */
    if (replica->worker->draining ||
        !range_unfit_is_shunned(replica, replica->worker->store->config.node_id))
        note_return(replica);
}

void range_transfer_step_down(struct range_replica *replica) {
    replica->figures.drain_given_up = false;
}

void range_transfer_detach(struct range_replica *replica) {
    range_pending_refuse_all(&replica->transfer->requests, RANGE_REPLY_NOT_LEADER);
}
