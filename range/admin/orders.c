/* What placement wants of a range: to be carried out by its leader, step by step, with the
 * functions that a person's requests use.
 *
 *   taken      by the replica that leads; a newer operator's takes the place of an older one's
 *   looked at  a few times a second: what is missing is proposed or begun, and looked at again
 *   reached    nothing is missing; it stays so, or is looked after, while the order is repeated
 *   refused    it cannot be done, or others have stood in its way for too long: placement is told
 *   dropped    the replica leads no more, or placement has not repeated the order for a while
 *
 * Nothing of it is kept on disk, and nothing but the range itself says how far it has come. */
#include "range/admin/internal.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "range/node/node.h"
#include "range/peers/peers.h"
#include "range/replica_goal.h"
#include "range/size/size.h"
#include "range/split_merge/split_merge.h"
#include "range/stats/stats.h"

#define LOOK_US 50000u
/* A handed-over leadership, a split and a merge need some time to show, and cost service. */
#define SLOW_LOOK_US 500000u
/* Placement repeats an order with every answer, once a second: when it does so no more, it wants it
 * no more, or another member of it leads, which will say what it wants. */
#define SILENCE_US 5000000u
/* What stands in the way is given so long: a leader that was just elected has heard from nobody. */
#define PATIENCE_US 3000000u
/* A merge that is rolled back has held up the right range for a moment. */
#define MERGES_MAX 3u
/* An earlier cut serves if it had this part of the present bytes on each side. */
#define MEASURED_PART_DIVISOR 16U

enum outcome {
    REACHED,
    GOES_ON,  /* something is under way */
    HINDERED, /* by who is away, perhaps not for long */
    REFUSED,
};

struct range_standing_order {
    struct list_node link; /* worker->orders->standing */
    struct range_replica *replica;
    struct range_order order;
    struct buf key; /* order.key */
    uint64_t lead_term;
    uint64_t began_us;    /* when placement first said it */
    uint64_t received_us; /* when placement last said it */
    uint64_t look_us;     /* not before */
    uint64_t hindered_us; /* since then; 0: it is not */
    uint32_t merges;      /* that were begun */
    enum outcome outcome; /* of the last look */
    char text[RANGE_REFUSAL_BYTES_MAX];
};

/* ---- what placement is told ---- */

void range_orders_init(struct range_order_reports *reports) {
    ASSERT(pthread_mutex_init(&reports->lock, NULL) == 0);
}

void range_orders_done(struct range_order_reports *reports) {
    ASSERT(pthread_mutex_destroy(&reports->lock) == 0);
}

/* When there is no room it is told the next time that the order is repeated. */
static void tell_refusal(struct range_order_reports *reports,
                         const struct range_standing_order *standing) {
    uint64_t operator_id = standing->order.operator_id;
    mutex_lock(&reports->lock);
    uint32_t at = 0;
    while (at < reports->refusal_count && reports->refusals[at].operator_id != operator_id)
        at++;
    if (at < RANGE_REFUSALS_MAX) {
        if (at == reports->refusal_count) reports->refusal_count++;
        reports->refusals[at].operator_id = operator_id;
        memcpy(reports->refusals[at].text, standing->text, sizeof(standing->text));
    }
    mutex_unlock(&reports->lock);
    atomic_fetch_add(&reports->ended, 1);
}

uint32_t range_store_take_refusals(struct range_store *store, struct range_refusal *ret_refusals) {
    struct range_order_reports *reports = store->order_reports;
    mutex_lock(&reports->lock);
    uint32_t count = reports->refusal_count;
    memcpy(ret_refusals, reports->refusals, count * sizeof(*ret_refusals));
    reports->refusal_count = 0;
    mutex_unlock(&reports->lock);
    return count;
}

uint64_t range_store_orders_ended(const struct range_store *store) {
    return atomic_load(&store->order_reports->ended);
}

/* ---- taking ---- */

static bool same(const struct range_order *a, const struct range_order *b) {
    return a->operator_id == b->operator_id && a->kind == b->kind && a->to_node == b->to_node &&
           a->from_node == b->from_node && a->force == b->force &&
           a->span_version == b->span_version && slice_equal(a->key, b->key);
}

void range_orders_forget(struct range_replica *replica) {
    struct range_standing_order *standing = replica->orders->standing;
    if (!standing) return;
    replica->orders->standing = NULL;
    list_remove(&standing->link);
    buf_done(&standing->key);
    memory_free(standing);
}

void range_orders_move(struct range_replica *replica, struct range_worker *to) {
    struct range_standing_order *standing = replica->orders->standing;
    if (!standing) return;
    list_remove(&standing->link);
    list_push_back(&to->orders->standing, &standing->link);
}

/* The next step of an operator comes under its id. */
void range_orders_take(struct range_worker *worker, struct range_order order) {
    struct range_replica *replica = range_worker_find(worker, order.range_id);
    if (!replica || !replica->leads) return; /* who leads by now is told, too */
    struct range_standing_order *standing = replica->orders->standing;
    if (standing && order.operator_id < standing->order.operator_id) return;
    if (standing && same(&standing->order, &order)) {
        standing->received_us = worker->now_us;
        /* It was not heard. */
        if (standing->outcome == REFUSED) tell_refusal(worker->store->order_reports, standing);
        return;
    }
    range_orders_forget(replica);
    standing = replica->orders->standing = MEMORY_NEW(struct range_standing_order);
    *standing = (struct range_standing_order){.replica = replica,
                                              .order = order,
                                              .lead_term = replica->lead_term,
                                              .began_us = worker->now_us,
                                              .received_us = worker->now_us,
                                              .outcome = GOES_ON};
    buf_assign(&standing->key, order.key);
    standing->order.key = slice_from_buf(&standing->key);
    list_push_back(&worker->orders->standing, &standing->link);
    log_info(
        "range_order", "%s operator=%" PRIu64 " kind=%d to_node=%" PRIu64 " from_node=%" PRIu64,
        replica->log_prefix, order.operator_id, (int)order.kind, order.to_node, order.from_node);
}

/* ---- carrying out ---- */

static enum outcome outcome_of(enum status status) {
    if (status == STATUS_INVALID) return REFUSED;
    return status == STATUS_UNAVAILABLE ? HINDERED : GOES_ON;
}

/* A quiet leader hears nobody, and would go on knowing what it knew. */
static void listen(struct range_replica *replica) {
    raft_wake(replica->raft);
    range_replica_touch(replica);
}

static enum outcome change(struct range_replica *replica, struct range_replica_step *step,
                           struct buf *text) {
    const struct range_request request = {.change_count = step->change_count,
                                          .changes = step->changes};
    struct raft_log_id id;
    struct buf why = {0};
    enum outcome outcome = outcome_of(range_change_propose(replica, &request, &why, &id));
    if (outcome == REFUSED) {
        buf_clear(text);
        buf_append(text, slice_from_buf(&why));
    }
    buf_done(&why);
    return outcome;
}

/* They are the last choice of an heir. */
static void add_suspects(const struct range_replica *replica, struct range_unfit_nodes *unfit) {
    for (uint32_t i = 0; i < replica->descriptor.replica_count; i++) {
        const uint64_t node_id = replica->descriptor.replicas[i].node_id;
        if (unfit->count < RANGE_UNFIT_MAX && range_is_suspect(replica, node_id))
            unfit->node_ids[unfit->count++] = node_id;
    }
}

static enum outcome move(struct range_standing_order *standing, struct buf *text) {
    struct range_replica *replica = standing->replica;
    /* The verdict that came with the order may be newer than the worker's. */
    struct range_unfit_nodes unfit;
    range_fitness_verdict(replica->worker->store->fitness, replica->worker->now_us, &unfit);
    add_suspects(replica, &unfit);
    const struct range_replica_goal goal = {.to = standing->order.to_node,
                                            .from = standing->order.from_node,
                                            .force = standing->order.force,
                                            .unfit = &unfit};
    struct range_replica_progress progress[RANGE_REPLICAS_MAX];
    struct range_replicas known;
    struct range_replica_step step;
    range_change_look(replica, progress, &known);
    range_replica_goal_next(&goal, &known, &step);
    buf_append(text, slice_from_text(step.text));
    switch (step.kind) {
    case RANGE_STEP_DONE:
        return REACHED;
    case RANGE_STEP_REFUSED:
        return REFUSED;
    case RANGE_STEP_UNSAFE:
        listen(replica);
        return HINDERED;
    case RANGE_STEP_WAIT:
        listen(replica);
        return GOES_ON;
    case RANGE_STEP_TRANSFER:
        if (range_is_suspect(replica, step.transfer_to)) {
            buf_printf(text, ", whose replica may be damaged: see `flotilla admin check`");
            listen(replica);
            return HINDERED;
        }
        range_transfer_to_node(replica->worker, range_replica_id(replica), step.transfer_to);
        standing->look_us = replica->worker->now_us + SLOW_LOOK_US;
        return GOES_ON;
    case RANGE_STEP_CHANGE:
        return change(replica, &step, text);
    }
    return REFUSED; /* not reached */
}

static enum outcome lead(struct range_standing_order *standing, struct buf *text) {
    struct range_replica *replica = standing->replica;
    uint64_t node_id = standing->order.to_node;
    const struct range_replica_ref *to = range_descriptor_on_node(&replica->descriptor, node_id);
    struct range_replica_progress progress[RANGE_REPLICAS_MAX];
    struct range_replicas known;
    if (to && to->replica_id == replica->replica_id) return REACHED;
    if (!to || !range_replica_stays_voter(to)) {
        buf_printf(text, "node %" PRIu64 " has no voting replica, so it cannot lead", node_id);
        return REFUSED;
    }
    if (range_unfit_is_shunned(replica, node_id)) {
        buf_printf(text, "node %" PRIu64 " is unfit to lead; `flotilla admin status` says why",
                   node_id);
        return HINDERED;
    }
    range_change_look(replica, progress, &known);
    const struct range_replica_progress *its = range_replica_progress_of(&known, to);
    /* A refusal would hold a drain up for minutes, and a transfer would stop the writes in vain. */
    if (its && its->gets_snapshot && !range_liveness_away(replica->worker, node_id)) return GOES_ON;
    /* A quiet leader still takes a node for active that has died since; trying costs an election.
     */
    if (!its || !its->active || range_liveness_away(replica->worker, node_id) ||
        range_replica_lag(&known, its) > RANGE_PROMOTE_LAG_MAX) {
        buf_printf(text, "node %" PRIu64 " does not answer, or its log is behind", node_id);
        listen(replica);
        return HINDERED;
    }
    buf_printf(text, "node %" PRIu64 " did not take over the leadership", node_id);
    range_transfer_to_node(replica->worker, range_replica_id(replica), node_id);
    standing->look_us = replica->worker->now_us + 2 * SLOW_LOOK_US;
    return HINDERED;
}

/* A range that is kept whole is large, and its leader may be saturated. Reading it again would put
 * off the relief for minutes, so a measure of a good part of it will do. */
static const struct range_measure *measure_for(const struct range_standing_order *standing) {
    struct range_replica *replica = standing->replica;
    const struct range_measure *last = range_size_measure(replica);
    if (replica->figures.whole_despite_size && last &&
        last->between_groups.smaller_bytes >=
            replica->figures.approximate_bytes / MEASURED_PART_DIVISOR)
        return last;
    return range_size_measure_since(replica, standing->began_us);
}

/* Where the load is cut in two, if it has much to do; else in the middle of its bytes. BUSY: they
 * are being measured. NOT_FOUND: all are of one group. IO: they cannot be read. */
static enum status find_cut(const struct range_standing_order *standing, struct buf *ret_key) {
    if (range_heat_middle(standing->replica, ret_key)) return STATUS_OK;
    const struct range_measure *measure = measure_for(standing);
    if (!measure) return STATUS_BUSY;
    if (measure->unreadable) return STATUS_IO;
    const struct range_cut *cut = range_size_spreads(standing->replica, measure)
                                      ? &measure->between_keys
                                      : &measure->between_groups;
    buf_assign(ret_key, slice_from_buf(&cut->key));
    return ret_key->len > 0 ? STATUS_OK : STATUS_NOT_FOUND;
}

static enum outcome split(struct range_standing_order *standing, struct buf *text) {
    struct range_replica *replica = standing->replica;
    struct buf key = {0};
    struct raft_log_id id;
    if (!range_replica_may_propose(replica)) return GOES_ON;
    standing->look_us = replica->worker->now_us + SLOW_LOOK_US;
    buf_assign(&key, standing->order.key);
    enum status status = key.len > 0 ? STATUS_OK : find_cut(standing, &key);
    if (status == STATUS_OK) {
        status = range_split_propose(replica, slice_from_buf(&key), text, &id);
    } else if (status == STATUS_NOT_FOUND) {
        buf_printf(text, "all its keys share a prefix up to the second slash, so they stay "
                         "together; name a key to split at");
        status = STATUS_INVALID;
    } else if (status == STATUS_IO) {
        buf_printf(text, "its leader cannot read it; run `flotilla admin check`");
        status = STATUS_INVALID;
    } else {
        standing->look_us = replica->worker->now_us + LOOK_US;
    }
    buf_done(&key);
    return outcome_of(status);
}

static enum outcome merge(struct range_standing_order *standing, struct buf *text) {
    struct range_replica *replica = standing->replica;
    struct raft_log_id id;
    if (replica->descriptor.end.len == 0) {
        buf_printf(text, "it is the last range: there is none after it");
        return REFUSED;
    }
    if (!range_replica_may_propose(replica) || range_merge_binds(replica)) return GOES_ON;
    if (standing->merges == MERGES_MAX) {
        buf_printf(text,
                   "the merge was rolled back %u times: a replica was down, or the right range "
                   "changed meanwhile",
                   MERGES_MAX);
        return REFUSED;
    }
    standing->look_us = replica->worker->now_us + SLOW_LOOK_US;
    enum status status =
        range_merge_propose(replica, slice_from_buf(&replica->descriptor.end), text, &id);
    if (status == STATUS_OK) standing->merges++;
    return outcome_of(status);
}

static enum outcome carry_out(struct range_standing_order *standing, struct buf *text) {
    bool of_span =
        standing->order.kind == RANGE_ORDER_SPLIT || standing->order.kind == RANGE_ORDER_MERGE;
    if (of_span && standing->order.span_version != standing->replica->descriptor.epoch.span_version)
        return REACHED; /* or overtaken */
    switch (standing->order.kind) {
    case RANGE_ORDER_MOVE:
        return move(standing, text);
    case RANGE_ORDER_LEAD:
        return lead(standing, text);
    case RANGE_ORDER_SPLIT:
        return split(standing, text);
    case RANGE_ORDER_MERGE:
        return merge(standing, text);
    }
    buf_printf(text, "this version of flotilla does not support the request");
    return REFUSED;
}

static enum outcome lose_patience(struct range_standing_order *standing, enum outcome outcome) {
    uint64_t now_us = standing->replica->worker->now_us;
    if (outcome != HINDERED) standing->hindered_us = 0;
    if (outcome != HINDERED) return outcome;
    if (standing->hindered_us == 0) standing->hindered_us = now_us;
    return now_us >= standing->hindered_us + PATIENCE_US ? REFUSED : HINDERED;
}

static void look(struct range_standing_order *standing) {
    const struct range_replica *replica = standing->replica;
    struct range_order_reports *reports = replica->worker->store->order_reports;
    enum outcome before = standing->outcome;
    struct buf text = {0};
    standing->look_us = replica->worker->now_us + LOOK_US;
    standing->outcome = lose_patience(standing, carry_out(standing, &text));
    if (standing->outcome == REACHED) standing->look_us = replica->worker->now_us + SLOW_LOOK_US;
    (void)snprintf(standing->text, sizeof(standing->text), "%.*s", (int)text.len,
                   (const char *)text.data); /* cut is fine */
    buf_done(&text);
    if (standing->outcome == REFUSED) {
        log_info("range_order_refused", "%s operator=%" PRIu64 " reason=\"%s\"",
                 replica->log_prefix, standing->order.operator_id, standing->text);
        tell_refusal(reports, standing);
    } else if (standing->outcome == REACHED && before != REACHED) {
        atomic_fetch_add(&reports->ended, 1);
    }
}

void range_orders_tick(struct range_worker *worker) {
    LIST_FOR_EACH_SAFE (node, &worker->orders->standing) {
        struct range_standing_order *standing =
            CONTAINER_OF(node, struct range_standing_order, link);
        const struct range_replica *replica = standing->replica;
        if (!replica->leads || replica->lead_term != standing->lead_term ||
            worker->now_us >= standing->received_us + SILENCE_US)
            range_orders_forget(standing->replica);
        else if (standing->outcome != REFUSED && worker->now_us >= standing->look_us)
            look(standing);
    }
}
