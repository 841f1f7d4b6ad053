/* Votes of replicas that are yet to be born.
 *
 * A range that a split has made begins with the replicas of the whole, and some of their nodes may
 * not have one yet: who slept through the split, and got a snapshot from behind it, is given the
 * right half by a snapshot, too. Until then it would be one voter less; with another one lost,
 * nobody could be elected to send that snapshot. So a node votes for a replica that it is yet to
 * get: any log is as good as none. Its birth takes the vote over.
 *
 * A refusal carries the term of the last vote, as that of a replica does. A pre-vote raises no term
 * (thesis 9.6): a candidate that missed an election would else ask about the same term for ever.
 *
 * The vote has a row of its own beside the hard state. A split may give the range to another worker
 * while the one that its id says has a vote on the way to the disk: that vote is told to nobody,
 * and must not replace what the replica there has written meanwhile.
 *
 * (Replicas that join later vote once they have caught up, so they are there. Initial ranges are
 * not meant: who is missing there is about to be created.) */
#include "range/replica/internal.h"

#include <inttypes.h>

#include "base/log.h"
#include "base/memory.h"
#include "raft/message_codec.h"
#include "range/node/internal.h"

struct ballot {
    struct list_node link;
    uint64_t range_id, to_node;
    struct raft_hard_state state;
    struct raft_message response;
};

static struct raft_log log_of(const struct range_worker *worker, uint64_t range_id) {
    return (struct raft_log){.engine = worker->store->engine, .group = range_id, .first_index = 1};
}

/* What was voted here so far: the newest may still be on its way to the disk. */
static struct raft_hard_state last_vote(struct range_worker *worker, uint64_t range_id) {
    struct raft_hard_state state = {0};
    struct buf bytes = {0};
    for (struct list_node *node = worker->ballots->cast.prev; node != &worker->ballots->cast;
         node = node->prev) {
        const struct ballot *ballot = CONTAINER_OF(node, struct ballot, link);
        if (ballot->range_id == range_id) return ballot->state;
    }
    struct raft_log log = log_of(worker, range_id);
    enum status status = raft_log_get_state(&log, RAFT_LOG_BALLOT, &bytes);
    if (status == STATUS_OK) status = raft_decode_hard_state(slice_from_buf(&bytes), &state);
    buf_done(&bytes);
    if (status != STATUS_OK && status != STATUS_NOT_FOUND)
        range_worker_fatal(worker, "read of a vote", range_id, status);
    return state;
}

static void cast(struct range_worker *worker, const struct ballot *vote) {
    struct ballot *ballot = MEMORY_NEW(struct ballot);
    struct buf bytes = {0};
    *ballot = *vote;
    list_init(&ballot->link);
    list_push_back(&worker->ballots->cast, &ballot->link);
    struct raft_log log = log_of(worker, vote->range_id);
    raft_encode_hard_state(&bytes, &vote->state);
    raft_log_put_state(&log, worker->log_batch, RAFT_LOG_BALLOT, slice_from_buf(&bytes));
    buf_done(&bytes);
    range_worker_require_sync(worker);
    log_info("range_vote_unborn", "node=%" PRIu64 " range=%" PRIu64 " term=%" PRIu64,
             worker->store->config.node_id, vote->range_id, vote->state.term);
}

void range_ballot_ask(struct range_worker *worker, uint64_t from_node, uint64_t range_id,
                      const struct raft_message *message) {
    struct raft_hard_state last = last_vote(worker, range_id);
    bool pre_vote = message->kind == RAFT_MSG_PRE_VOTE;
    bool again = !pre_vote && message->term == last.term && message->from == last.vote;
    bool reject = message->term <= last.term && !again;
    struct ballot ballot = {
        .range_id = range_id,
        .to_node = from_node,
        .state = {.term = message->term, .vote = message->from},
        .response = {.kind = pre_vote ? RAFT_MSG_PRE_VOTE_RESPONSE : RAFT_MSG_VOTE_RESPONSE,
                     .from = message->to,
                     .to = message->from,
                     .term = reject ? last.term : message->term,
                     .reject = reject}};
    if (pre_vote || reject) /* it promises nothing */
        range_outbox_add_stray(worker, from_node, range_id, &ballot.response);
    else
        cast(worker, &ballot);
}

void range_ballot_synced(struct range_worker *worker) {
    struct list_node *node;
    while ((node = list_pop_front(&worker->ballots->cast)) != NULL) {
        struct ballot *ballot = CONTAINER_OF(node, struct ballot, link);
        if (range_store_owner(worker->store, ballot->range_id) == worker)
            range_outbox_add_stray(worker, ballot->to_node, ballot->range_id, &ballot->response);
        memory_free(ballot);
    }
}

bool range_ballot_take_over(struct range_worker *worker, uint64_t range_id,
                            struct raft_hard_state *hard_state) {
    struct raft_hard_state last = last_vote(worker, range_id);
    if (last.term < hard_state->term || last.term == 0) return false;
    hard_state->term = last.term;
    hard_state->vote = last.vote;
    return true;
}

void range_ballot_free(struct range_worker *worker) {
    struct list_node *node;
    while ((node = list_pop_front(&worker->ballots->cast)) != NULL)
        memory_free(CONTAINER_OF(node, struct ballot, link));
}
