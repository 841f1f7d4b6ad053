/* Comparing the replicas of a range.
 *
 *   1. The leader proposes a CHECKSUM entry (checksum.c): when the range is due
 *      (compare_schedule.c), or for `flotilla admin check`.
 *   2. Every replica hashes its data, and tells whoever leads how far it is, again and again. So a
 *      lost frame or a new leader costs time only.
 *   3. When every replica has finished or is silent, the leader proposes a VERDICT entry
 *      (verdict.h). It changes range_state.compared, which heartbeats report to placement.
 *      A replica that it names is barred (core/suspects.c).
 *
 * A replica has one comparison at a time. A newer CHECKSUM entry or a snapshot ends it, and so does
 * a split or a merge: a verdict counts only for the span that was hashed. */
#include "range/compare/internal.h"

#include <inttypes.h>

#include "base/log.h"
#include "base/memory.h"
#include "range/formats/verdict.h"
#include "range/metrics.h"
#include "range/peers/peers.h"
#include "range/requests/requests.h"

/* A follower repeats its answer so often. */
#define REPEAT_US 500000u
/* The leader gives up on a replica that it has not heard for so long. */
#define SILENCE_US 5000000u
/* A follower with a final answer waits so long for the verdict; a leader that has restarted knows
 * nothing of the comparison. */
#define VERDICT_WAIT_US 600000000u

struct range_comparison {
    struct list_node link; /* worker->comparing->under_way */
    struct range_replica *replica;
    uint64_t check_id, span_version;
    bool paced;
    struct range_answer own;
    uint64_t changed_us; /* when `own` last changed */
    uint64_t tell_us;    /* when it is sent next */
    uint64_t lead_term;  /* in which heard_us and `proposed` count; 0: it has not led */
    bool proposed;       /* the verdict is in the log */
    /* The replicas at the CHECKSUM entry. An answer is RUNNING until its replica says more. */
    uint32_t count;
    uint64_t nodes[RANGE_REPLICAS_MAX];
    struct range_answer answers[RANGE_REPLICAS_MAX];
    uint64_t heard_us[RANGE_REPLICAS_MAX];
};

static void drop(struct range_replica *replica) {
    struct range_comparison *comparison = replica->comparing->under_way;
    if (!comparison) return;
    replica->comparing->under_way = NULL;
    list_remove(&comparison->link);
    memory_free(comparison);
}

/* A hash that is not paced goes on, because `admin check` waits for it. */
static void end(struct range_replica *replica) {
    const struct range_comparison *comparison = replica->comparing->under_way;
    if (comparison && comparison->paced)
        range_checksums_cancel(replica->worker->store->checksums, comparison->check_id);
    drop(replica);
}

/* ---- the entries ---- */

void range_compare_apply_checksum(struct range_replica *replica, const struct raft_entry *entry,
                                  struct slice body) {
    struct range_checksum_entry check = range_checksum_entry_of(body);
    end(replica);
    range_checksum_begin(replica, entry->id.index, check);
    if (check.mode == RANGE_CHECKSUM_ALONE) return;
    struct range_comparison *comparison = MEMORY_NEW(struct range_comparison);
    *comparison = (struct range_comparison){
        .replica = replica,
        .check_id = check.check_id,
        .span_version = replica->descriptor.epoch.span_version,
        .paced = check.mode == RANGE_CHECKSUM_PACED,
        .own = {.index = entry->id.index, .state = RANGE_CHECKSUM_RUNNING},
        .count = replica->descriptor.replica_count,
    };
    for (uint32_t i = 0; i < comparison->count; i++) {
        comparison->nodes[i] = replica->descriptor.replicas[i].node_id;
        comparison->answers[i] = comparison->own;
    }
    list_init(&comparison->link);
    list_push_back(&replica->worker->comparing->under_way, &comparison->link);
    replica->comparing->under_way = comparison;
}

static void log_verdict(const struct range_replica *replica, const struct range_verdict *verdict) {
    if (verdict->outcome == RANGE_VERDICT_DIFFER)
        log_error("range_replicas_differ",
                  "%s index=%" PRIu64 " odd_node=%" PRIu64
                  " advice=\"run flotilla admin check --range %" PRIu64 "\"",
                  replica->log_prefix, verdict->index, verdict->odd_node,
                  range_replica_id(replica));
    else if (verdict->outcome == RANGE_VERDICT_UNREADABLE)
        log_error("range_replica_unreadable",
                  "%s index=%" PRIu64 " on_node=%" PRIu64
                  " advice=\"run flotilla admin check --range %" PRIu64 "\"",
                  replica->log_prefix, verdict->index, verdict->unreadable_node,
                  range_replica_id(replica));
    else if (verdict->outcome == RANGE_VERDICT_AGREE && replica->range_state.compared.damaged_ms)
        log_info("range_replicas_agree", "%s index=%" PRIu64, replica->log_prefix, verdict->index);
}

static void count_verdict(enum range_verdict_outcome outcome) {
    metric_add(&metric_range_comparisons_total, 1);
    if (outcome == RANGE_VERDICT_INCOMPLETE)
        metric_add(&metric_range_comparisons_incomplete_total, 1);
    else if (outcome != RANGE_VERDICT_AGREE)
        metric_add(&metric_range_comparisons_damaged_total, 1);
}

void range_compare_apply_verdict(struct range_replica *replica, const struct raft_entry *entry,
                                 struct slice body) {
    struct range_verdict verdict;
    enum status status = range_verdict_decode(body, &verdict);
    if (status != STATUS_OK)
        range_apply_fail(replica, entry, "its comparison's result: %s", status_text(status));
    const struct range_comparison *comparison = replica->comparing->under_way;
    if (comparison && comparison->own.index <= verdict.index) end(replica);
    if (verdict.span_version == replica->descriptor.epoch.span_version) {
        log_verdict(replica, &verdict);
        if (replica->leads) count_verdict(verdict.outcome);
        range_verdict_note(&verdict, &replica->range_state.compared);
        range_unfit_follow(replica);
    }
    replica->apply.broadcast_commit = replica->leads;
    replica->apply.record_changed = true;
}

/* ---- answers ---- */

void range_compare_hear(struct range_replica *replica, uint64_t from_node,
                        const struct range_answer *answer) {
    struct range_comparison *comparison = replica->comparing->under_way;
    if (!comparison || comparison->own.index != answer->index) return;
    for (uint32_t i = 0; i < comparison->count; i++) {
        /* Frames may overtake each other, so a final answer stays. */
        if (comparison->nodes[i] != from_node ||
            comparison->answers[i].state != RANGE_CHECKSUM_RUNNING)
            continue;
        comparison->answers[i] = *answer;
        comparison->heard_us[i] = replica->worker->now_us;
    }
}

static void follow_own_hash(struct range_comparison *comparison) {
    struct range_worker *worker = comparison->replica->worker;
    struct range_checksum result = {0};
    if (comparison->own.state != RANGE_CHECKSUM_RUNNING) return;
    range_checksums_get(worker->store->checksums, comparison->check_id, &result);
    range_descriptor_done(&result.descriptor);
    if (result.index != comparison->own.index) result.state = RANGE_CHECKSUM_UNKNOWN;
    if (result.state != RANGE_CHECKSUM_RUNNING) {
        comparison->own.state = result.state;
        comparison->own.hash = result.hash;
        comparison->changed_us = comparison->tell_us = worker->now_us;
    }
    range_compare_hear(comparison->replica, worker->store->config.node_id, &comparison->own);
}

static void tell_leader(struct range_comparison *comparison) {
    struct range_replica *replica = comparison->replica;
    struct range_worker *worker = replica->worker;
    if (worker->now_us < comparison->tell_us) return;
    uint64_t node_id = range_replica_leader_node(replica);
    if (node_id == 0 || node_id == worker->store->config.node_id) return;
    range_outbox_add_answer(worker, node_id, range_replica_id(replica), &comparison->own);
    comparison->tell_us = worker->now_us + REPEAT_US;
}

/* ---- the leader ---- */

static bool is_waiting(struct range_comparison *comparison) {
    const struct range_replica *replica = comparison->replica;
    uint64_t now_us = replica->worker->now_us;
    bool new_leader = comparison->lead_term != replica->lead_term, waiting = false;
    if (new_leader) comparison->proposed = false;
    comparison->lead_term = replica->lead_term;
    for (uint32_t i = 0; i < comparison->count; i++) {
        if (new_leader) comparison->heard_us[i] = now_us;
        if (comparison->answers[i].state == RANGE_CHECKSUM_RUNNING &&
            now_us < comparison->heard_us[i] + SILENCE_US)
            waiting = true;
    }
    return waiting;
}

static void conclude(struct range_comparison *comparison) {
    struct range_replica *replica = comparison->replica;
    if (is_waiting(comparison) || comparison->proposed || !range_replica_may_propose(replica))
        return;
    struct range_verdict verdict = {.index = comparison->own.index,
                                    .span_version = comparison->span_version,
                                    .at_ms = range_compare_now_ms(replica->worker)};
    if (verdict.at_ms == 0) return;
    uint32_t unreadable = 0;
    verdict.outcome = range_verdict_judge(comparison->answers, comparison->count, &unreadable);
    if (verdict.outcome == RANGE_VERDICT_UNREADABLE)
        verdict.unreadable_node = comparison->nodes[unreadable];
    uint32_t odd = 0;
    if (range_store_has(replica->worker->store, FEATURE_ODD_REPLICAS) &&
        range_verdict_find_odd(comparison->answers, comparison->count, &odd))
        verdict.odd_node = comparison->nodes[odd];
    struct buf body = {0};
    struct raft_log_id id;
    range_verdict_encode(&body, &verdict);
    comparison->proposed = range_admin_propose(replica, RANGE_ENTRY_VERDICT, slice_from_buf(&body),
                                               false, &id) == STATUS_OK;
    buf_done(&body);
}

/* ---- time ---- */

/* True: this worker leads it for the background, and begins no other one meanwhile. */
static bool advance(struct range_comparison *comparison) {
    struct range_replica *replica = comparison->replica;
    if (replica->life != RANGE_ACTIVE) return false; /* a snapshot is being installed */
    if (comparison->span_version != replica->descriptor.epoch.span_version) {
        end(replica);
        replica->comparing->not_before_ms = 0;
        range_compare_follow(replica);
        return false;
    }
    follow_own_hash(comparison);
    if (replica->leads) {
        conclude(comparison);
        return comparison->paced;
    }
    if (comparison->own.state != RANGE_CHECKSUM_RUNNING &&
        replica->worker->now_us >= comparison->changed_us + VERDICT_WAIT_US)
        end(replica);
    else
        tell_leader(comparison);
    return false;
}

void range_compare_tick(struct range_worker *worker) {
    bool busy = false;
    range_checksums_tick(worker);
    LIST_FOR_EACH_SAFE (node, &worker->comparing->under_way)
        busy = advance(CONTAINER_OF(node, struct range_comparison, link)) || busy;
    if (!busy) range_compare_begin_due(worker);
}

/* ---- with the life of the replica ---- */

void range_compare_overtaken(struct range_replica *replica) {
    end(replica);
}

void range_compare_move(struct range_replica *replica, struct range_worker *to) {
    struct range_replica_comparing *comparing = replica->comparing;
    if (comparing->due.slot != 0) {
        heap_remove(&replica->worker->comparing->due, &comparing->due);
        heap_push(&to->comparing->due, &comparing->due, comparing->due.key);
    }
    if (!comparing->under_way) return;
    list_remove(&comparing->under_way->link);
    list_push_back(&to->comparing->under_way, &comparing->under_way->link);
}

void range_compare_detach(struct range_replica *replica) {
    drop(replica);
    heap_remove(&replica->worker->comparing->due, &replica->comparing->due);
}
