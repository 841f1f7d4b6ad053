/* Reads that wait: for an index, by lease or ReadIndex (thesis 6.4), and for its being applied.
 * read.c serves them. */
#include "range/read/internal.h"

#include "base/assert.h"
#include "range/metrics.h"
#include "range/requests/requests.h"

uint64_t range_read_steps_max(const struct range_worker *worker) {
    uint32_t max = worker->store->config.read_steps_max;
    return max > 0 ? max : RANGE_READ_STEPS_MAX;
}

bool range_read_lease_index(struct range_replica *replica, uint64_t *ret_index) {
    return replica->worker->store->config.lease_reads && replica->leads &&
           raft_lease_read(replica->raft, ret_index);
}

void range_read_follow(struct range_replica *replica) {
    bool reads = !list_empty(&replica->reads->unindexed) || !list_empty(&replica->reads->indexed);
    if (!reads)
        list_remove(&replica->reads->in_reading);
    else if (list_empty(&replica->reads->in_reading))
        list_push_back(&replica->worker->reads->reading, &replica->reads->in_reading);
}

void range_read_enqueue(struct range_pending *pending) {
    struct range_replica *replica = pending->replica;
    range_replica_touch(replica);
    list_push_back(&replica->reads->unindexed, &pending->link);
    range_read_follow(replica);
}

void range_read_enqueue_stale(struct range_pending *pending) {
    struct range_replica *replica = pending->replica;
    pending->index = 0; /* whatever is applied */
    list_push_back(&replica->reads->indexed, &pending->link);
    range_read_follow(replica);
}

void range_read_again(struct range_pending *pending) {
    list_push_back(&pending->replica->reads->indexed, &pending->link);
    range_read_follow(pending->replica);
}

static void give_index(struct range_pending *pending, uint64_t index) {
    struct range_replica *replica = pending->replica;
    list_remove(&pending->link);
    pending->index = index > pending->index_least ? index : pending->index_least;
    list_push_back(&replica->reads->indexed, &pending->link);
}

static void move_all(struct list_node *from, struct list_node *to) {
    struct list_node *node;
    while ((node = list_pop_front(from)) != NULL)
        list_push_back(to, node);
}

/* A follower's contexts come back over the network, perhaps to the next process of its node. So
 * each process counts from another place. */
static uint64_t next_context(struct range_worker *worker) {
    struct prng prng;
    prng_init(&prng, worker->store->config.seed);
    return (prng_next(&prng) >> 1) + ++worker->reads->context;
}

bool range_read_round_is_open(const struct range_replica *replica, uint64_t context) {
    for (uint32_t i = 0; i < RANGE_READ_ROUNDS_MAX; i++)
        if (context != 0 && replica->reads->rounds[i].context == context) return true;
    return false;
}

static void close_first_round(struct range_replica *replica) {
    replica->reads->rounds[replica->reads->round_first].context = 0;
    replica->reads->round_first = (replica->reads->round_first + 1) % RANGE_READ_ROUNDS_MAX;
    replica->reads->round_count--;
}

static void refuse_first_round(struct range_replica *replica) {
    struct range_read_round *round = &replica->reads->rounds[replica->reads->round_first];
    range_pending_refuse_all(&round->reads, RANGE_REPLY_NOT_LEADER);
    close_first_round(replica);
}

/* A follower's question or its answer may be lost, and nobody repeats it. The answer to a later
 * one makes up for that, so there has to be room for a later one. */
static void make_room_at_follower(struct range_replica *replica) {
    const struct range_store_config *config = &replica->worker->store->config;
    if (replica->reads->round_count == RANGE_READ_ROUNDS_MAX &&
        replica->worker->now_us >= replica->reads->rounds[replica->reads->round_first].asked_us +
                                       config->election_ticks * config->tick_us)
        refuse_first_round(replica);
}

static void begin_round(struct range_replica *replica) {
    uint64_t context = next_context(replica->worker);
    enum status status = raft_read_index(replica->raft, context);
    if (status != STATUS_OK) {
        range_pending_refuse_all(&replica->reads->unindexed,
                                 status == STATUS_BUSY ? RANGE_REPLY_BUSY : RANGE_REPLY_NOT_LEADER);
        return;
    }
    uint32_t slot =
        (replica->reads->round_first + replica->reads->round_count) % RANGE_READ_ROUNDS_MAX;
    struct range_read_round *round = &replica->reads->rounds[slot];
    ASSERT(round->context == 0 && list_empty(&round->reads));
    round->context = context;
    round->asked_us = replica->worker->now_us;
    move_all(&replica->reads->unindexed, &round->reads);
    replica->reads->round_count++;
}

static void ask_for_replica(struct range_replica *replica) {
    uint64_t index = 0;
    if (replica->life == RANGE_INSTALLING && !replica->leads) { /* its core stands still */
        range_pending_refuse_all(&replica->reads->unindexed, RANGE_REPLY_NOT_LEADER);
        return;
    }
    range_replica_touch(replica);
    if (!replica->leads) make_room_at_follower(replica);
    if (range_read_lease_index(replica, &index)) {
        LIST_FOR_EACH_SAFE (node, &replica->reads->unindexed) {
            struct range_pending *pending = range_pending_of(node);
            if (!pending->quorum) give_index(pending, index);
        }
    }
    if (!list_empty(&replica->reads->unindexed) &&
        replica->reads->round_count < RANGE_READ_ROUNDS_MAX)
        begin_round(replica);
}

void range_read_ask(struct range_worker *worker) {
    LIST_FOR_EACH_SAFE (node, &worker->reads->reading) {
        struct range_replica *replica = RANGE_REPLICA_OF(node, range_replica_reads, in_reading);
        if (!list_empty(&replica->reads->unindexed)) ask_for_replica(replica);
        range_read_follow(replica);
    }
}

/* Contexts are answered in order; an answer to a later one is an answer to those before it, whose
 * reads began earlier and may see more than they asked for. */
void range_read_indexed(struct range_replica *replica, const struct raft_read_state *state) {
    while (replica->reads->round_count > 0) {
        struct range_read_round *round = &replica->reads->rounds[replica->reads->round_first];
        if (round->context > state->context) return; /* of a leadership that is over */
        LIST_FOR_EACH_SAFE (node, &round->reads)
            give_index(range_pending_of(node), state->index);
        close_first_round(replica);
        range_read_follow(replica);
    }
}

/* The next leader may never reach an index of this one's that is not committed. */
static void refuse_behind_uncommitted(struct range_replica *replica) {
    if (list_empty(&replica->reads->indexed)) return;
    struct raft_view view;
    raft_view(replica->raft, &view);
    LIST_FOR_EACH_SAFE (node, &replica->reads->indexed) {
        struct range_pending *pending = range_pending_of(node);
        if (pending->index_least > view.commit)
            range_pending_refuse(pending, RANGE_REPLY_NOT_LEADER);
    }
}

void range_read_step_down(struct range_replica *replica) {
    refuse_behind_uncommitted(replica);
    range_read_at_refuse(replica);
    range_pending_refuse_all(&replica->reads->unindexed, RANGE_REPLY_NOT_LEADER);
    while (replica->reads->round_count > 0)
        refuse_first_round(replica);
}

/* ---- with the life and the role of the replica ---- */

void range_read_attach(struct range_replica *replica) {
    list_init(&replica->reads->unindexed);
    list_init(&replica->reads->indexed);
    list_init(&replica->reads->in_reading);
    for (uint32_t i = 0; i < RANGE_READ_ROUNDS_MAX; i++)
        list_init(&replica->reads->rounds[i].reads);
}

void range_read_detach(struct range_replica *replica) {
    range_pending_refuse_all(&replica->reads->indexed, RANGE_REPLY_NOT_LEADER);
    range_read_step_down(replica);
    list_remove(&replica->reads->in_reading);
}
