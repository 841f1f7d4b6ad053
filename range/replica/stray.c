/* Raft messages for a replica that is not here: one that was removed, or one that is yet to be
 * born. */
#include "range/replica/internal.h"

#include <inttypes.h>

#include "base/log.h"
#include "raft/message_codec.h"
#include "range/formats/raft_frame.h"
#include "range/node/internal.h"

static void answer(struct range_worker *worker, uint64_t to_node, uint64_t range_id,
                   const struct raft_message *question, struct raft_message response) {
    response.from = question->to;
    response.to = question->from;
    range_outbox_add_stray(worker, to_node, range_id, &response);
}

/* Refuses, in the term that the asker is in, so that nothing but its content moves it: what is
 * known here to be committed. It may be all that the asker lacks to leave the configuration in
 * which it asks, and the voter that everybody waits for may be a learner there. */
static void answer_committed(struct range_worker *worker, uint64_t to_node, uint64_t range_id,
                             const struct raft_message *message, struct raft_log_id committed) {
    bool pre_vote = message->kind == RAFT_MSG_PRE_VOTE;
    if (message->term < 2) return; /* of no range: they begin at RANGE_INITIAL_TERM */
    struct raft_message response = {.kind = message->kind == RAFT_MSG_VOTE
                                                ? RAFT_MSG_VOTE_RESPONSE
                                                : RAFT_MSG_PRE_VOTE_RESPONSE,
                                    .term = pre_vote ? message->term - 1 : message->term,
                                    .reject = true,
                                    .committed = committed};
    answer(worker, to_node, range_id, message, response);
}

void range_stray_complaint(struct range_replica *replica, uint64_t from_node,
                           const struct raft_message *message) {
    if (replica->leads || message->kind != RAFT_MSG_HEARTBEAT_RESPONSE || !message->reject) return;
    answer_committed(replica->worker, from_node, range_replica_id(replica), message,
                     replica->applied.applied);
}

/* Who asks for a vote, complains that no leader is heard, or believes to lead, and knows less than
 * this tombstone, is shown what it knows: that the asker is gone, too, or whom to ask next. */
static void answer_for_tombstone(struct range_replica *tombstone, uint64_t from_node,
                                 const struct range_raft_envelope *envelope,
                                 const struct raft_message *message) {
    bool asks = message->kind == RAFT_MSG_VOTE || message->kind == RAFT_MSG_PRE_VOTE ||
                message->kind == RAFT_MSG_HEARTBEAT_RESPONSE;
    bool gone = range_remove_is_gone(&tombstone->descriptor, message->from);
    if (asks && !gone)
        answer_committed(tombstone->worker, from_node, range_replica_id(tombstone), message,
                         tombstone->removed_at);
    bool leads = message->kind == RAFT_MSG_HEARTBEAT;
    bool knows_less = envelope->conf_version < tombstone->descriptor.epoch.conf_version;
    if ((asks || leads) && range_absorb_is_tombstone(tombstone))
        range_absorb_tell(tombstone, from_node, message->from);
    else if (gone || ((asks || leads) && knows_less))
        range_remove_tell(tombstone, from_node, message->from);
}

/* A replica that has just joined and has nothing yet, its own existence included. The answers
 * promise nothing: they carry no time that a lease could rest on and confirm no read. The leader
 * learns from them that somebody is there, whose log ends before its own begins: it sends a
 * snapshot (RANGE_INITIAL_INDEX). As long as a range has its first configuration nobody has joined
 * it: who is missing then is about to be created. */
static void answer_for_unborn(struct range_worker *worker, uint64_t from_node, uint64_t range_id,
                              const struct raft_message *message) {
    struct raft_message response = {.term = message->term};
    if (message->kind == RAFT_MSG_APPEND) {
        response.kind = RAFT_MSG_APPEND_RESPONSE;
        response.log.index = message->log.index;
        response.reject = true;
    } else if (message->kind == RAFT_MSG_HEARTBEAT) {
        response.kind = RAFT_MSG_HEARTBEAT_RESPONSE;
        response.reject = message->quiesce; /* not as quiet as the leader believes */
    } else {
        return;
    }
    answer(worker, from_node, range_id, message, response);
}

void range_stray_answer_unborn(struct range_worker *worker, uint64_t from_node,
                               const struct range_raft_envelope *envelope) {
    struct raft_message message;
    struct decoder in = decoder_make(envelope->message);
    const struct range_replica *held = range_worker_find_any(worker, envelope->range_id);
    if (range_store_owner(worker->store, envelope->range_id) != worker) return;
    if (held && held->life != RANGE_TOMBSTONE) return; /* it has come meanwhile */
    arena_reset(&worker->arena);
    if (raft_decode_message(&in, &worker->arena, &message) != STATUS_OK) return;
    if (!held || message.to > held->replica_id)
        answer_for_unborn(worker, from_node, envelope->range_id, &message);
    raft_message_done(&message);
}

/* For a replica that is yet to be born; by a split, perhaps, in a moment. */
static void hear_member(struct range_worker *worker, uint64_t from_node,
                        const struct range_raft_envelope *envelope,
                        const struct raft_message *message) {
    bool leads = message->kind == RAFT_MSG_APPEND || message->kind == RAFT_MSG_HEARTBEAT;
    if (message->kind == RAFT_MSG_VOTE || message->kind == RAFT_MSG_PRE_VOTE)
        range_ballot_ask(worker, from_node, envelope->range_id, message);
    else if (leads && !range_early_keep(worker, from_node, envelope))
        answer_for_unborn(worker, from_node, envelope->range_id, message);
}

void range_stray_message(struct range_worker *worker, uint64_t from_node,
                         const struct range_raft_envelope *envelope) {
    uint64_t range_id = envelope->range_id;
    struct range_replica *held = range_worker_find_any(worker, range_id);
    struct raft_message message;
    struct decoder in = decoder_make(envelope->message);
    struct range_worker *owner = range_store_owner(worker->store, range_id);
    if (owner != worker) { /* since a split, or since the replica went there */
        range_inbox_pass_on_envelope(owner, from_node, envelope);
        return;
    }
    if (held && held->life == RANGE_CREATING && !envelope->removed) {
        (void)range_early_keep(worker, from_node, envelope); /* else it will be asked again */
        return;
    }
    if (held && held->life < RANGE_TOMBSTONE) return; /* being deleted: it will be asked again */
    if (envelope->removed) return;                    /* it is known */
    if (raft_decode_message(&in, &worker->arena, &message) != STATUS_OK) return;
    bool has_term = message.term > 0 || message.kind == RAFT_MSG_READ_INDEX; /* that needs none */
    bool sound = decoder_finished(&in) && has_term && message.from != RAFT_NO_REPLICA;
    if (!sound)
        log_warn("range_message_malformed", "node=%" PRIu64 " range=%" PRIu64 " from_node=%" PRIu64,
                 worker->store->config.node_id, range_id, from_node);
    else if (held && message.to <= held->replica_id)
        answer_for_tombstone(held, from_node, envelope, &message);
    else if (envelope->conf_version > RANGE_INITIAL_CONF_VERSION)
        hear_member(worker, from_node, envelope, &message);
    raft_message_done(&message);
}
