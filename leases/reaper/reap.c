/* Begins work on the timers that are due, while probes show that they could have been renewed.
 *
 *   IN_MEMORY  a batch writes their checkpoints (checkpoint.c)
 *   LOGGED     a batch ends them (finish.c)
 *   ALONE      an *expiry*, which is a call for one lease, ends it
 *   HOLDS      they go to the give-backs
 *
 * 1. An entry in a heap is neither busy nor refused.
 * 2. `under_way` counts each batch and expiry from its beginning to its end. A queue has at most
 *    BATCHES_MAX batches, or EXPIRIES_MAX expiries.
 * 3. Batches and expiries begin only within `reap`, which does not nest. */
#include "leases/reaper/span.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"

/* So many are kept under way. Those that wait for an unavailable range must not hold up the others,
 * so each turn begins some more, up to a maximum. */
#define BATCHES 2U
#define BATCHES_MAX 16U
#define EXPIRIES 16U
#define EXPIRIES_MAX 512U
#define HOLDS_PER_TURN 16384U

static void reap(struct lease_span *span, bool in_turn);

/* ---- what is due ---- */

/* Takes the next entry that is due, and marks it busy. NULL: none is due, or none may end now. */
static struct lease_entry *take_due(struct lease_span *span, enum lease_queue queue) {
    struct heap *heap = &span->queues[queue];
    uint64_t now = lease_span_now_us(span);
    uint64_t outage_us = span->renewals.outage_us;
    if (!lease_probe_is_up(&span->renewals, now)) return NULL;
    if (queue == LEASE_HOLDS) {
        if (!lease_probe_is_up(&span->confirmations, now)) return NULL;
        outage_us = max_u64(outage_us, span->confirmations.outage_us);
    }
    while (heap_min(heap) && heap_min(heap)->key <= now) {
        struct lease_entry *entry = CONTAINER_OF(heap_pop(heap), struct lease_entry, by_time);
        ASSERT(!entry->busy && !entry->refused); /* invariant 1 */
        uint64_t grace_us = outage_us + entry->grace_ms * UINT64_C(1000);
        if (outage_us > 0 && grace_us > now) {
            heap_push(heap, &entry->by_time, grace_us);
            continue;
        }
        lease_span_note_due(span, entry);
        const struct lease_name name = {entry->is_hold ? LEASE_KIND_HOLD : LEASE_KIND_LEASE,
                                        (int64_t)entry->by_id.id};
        if (lease_names_have(&span->stuck, name)) { /* it would hold up its batch */
            heap_push(heap, &entry->by_time, lease_span_retry_us(span));
            continue;
        }
        entry->busy = true;
        return entry;
    }
    return NULL;
}

/* ---- leases ---- */

static void count_begun(struct lease_span *span, enum lease_queue queue) {
    const uint32_t under_way_max = queue == LEASE_ALONE ? EXPIRIES_MAX : BATCHES_MAX;
    ASSERT_CMP(span->under_way[queue], <, under_way_max); /* invariant 2 */
    ASSERT(span->reaping);                                /* invariant 3 */
    span->under_way[queue]++;
    span->calls++;
}

static void count_ended(struct lease_span *span, enum lease_queue queue) {
    ASSERT_CMP(span->under_way[queue], >, 0); /* invariant 2 */
    span->under_way[queue]--;
}

static void batch_over(const struct lease_batch *batch) {
    count_ended(batch->span, batch->queue);
    reap(batch->span, false);
}

/* The batch gets the entry `due`, and as many of the following ones as fit. */
static void begin_batch(struct lease_span *span, enum lease_queue queue, struct lease_entry *due) {
    struct lease_batch *batch = MEMORY_NEW(struct lease_batch);
    batch->span = span;
    batch->queue = queue;
    batch->over = batch_over;
    batch->deadline_us = lease_span_now_us(span) + LEASE_TIMEOUT_US;
    batch->failed_probes = span->failed_probes;
    do {
        batch->items[batch->count++] = (struct lease_item){
            .id = (int64_t)due->by_id.id, .version = due->version, .grace_ms = due->grace_ms};
    } while (batch->count < SPAN_BATCH_LEASES && (due = take_due(span, queue)) != NULL);
    qsort(batch->items, batch->count, sizeof(*batch->items), lease_compare_ids);
    count_begun(span, queue);
    if (queue == LEASE_IN_MEMORY)
        lease_batch_checkpoint(batch);
    else
        lease_batch_finish(batch);
}

/* How many batches may begin now. */
static uint32_t room_for_batches(uint32_t under_way, bool in_turn) {
    if (under_way < BATCHES) return BATCHES - under_way;
    return in_turn && under_way < BATCHES_MAX ? 1 : 0;
}

static void begin_batches(struct lease_span *span, enum lease_queue queue, bool in_turn) {
    for (uint32_t room = room_for_batches(span->under_way[queue], in_turn); room > 0; room--) {
        struct lease_entry *entry = take_due(span, queue);
        if (!entry) return;
        begin_batch(span, queue, entry);
    }
}

struct expiry {
    struct lease_span *span;
    uint64_t version;
};

static void expired(void *ctx, const struct lease_reply *reply) {
    const struct expiry expiry = *(struct expiry *)ctx;
    struct lease_span *span = expiry.span;
    memory_free(ctx);
    if (!lease_span_return(span)) return;
    count_ended(span, LEASE_ALONE);
    bool ok = reply->code == ROUTER_OK;
    metric_add(&metric_lease_expired_total, ok && reply->result == LEASE_DONE);
    /* An open lease may also have been spared, because a probe has failed. */
    const struct lease_name name = {LEASE_KIND_LEASE, reply->lease.id};
    struct lease_entry *entry = lease_span_find(span, name);
    if (ok && entry && entry->busy) entry->alone = false;
    if (ok && reply->more && reply->lease.left_ms > 0)
        lease_span_release(span, name, expiry.version,
                           lease_span_now_us(span) + reply->lease.left_ms * 1000);
    else if (ok && !reply->more && entry && entry->closed)
        lease_span_release_gone(span, name, expiry.version);
    else
        lease_span_release(span, name, expiry.version, lease_span_retry_us(span));
    if (ok) reap(span, false);
}

/* How many expiries may begin now, as far as EXPIRIES_MAX allows. */
static uint32_t room_for_expiries(uint32_t under_way, bool in_turn) {
    if (in_turn) return EXPIRIES;
    return under_way < EXPIRIES ? EXPIRIES - under_way : 0;
}

static void begin_expiries(struct lease_span *span, bool in_turn) {
    uint32_t room = room_for_expiries(span->under_way[LEASE_ALONE], in_turn);
    for (; room > 0 && span->under_way[LEASE_ALONE] < EXPIRIES_MAX; room--) {
        const struct lease_entry *entry = take_due(span, LEASE_ALONE);
        if (!entry) return;
        struct expiry *expiry = MEMORY_NEW(struct expiry);
        *expiry = (struct expiry){span, entry->version};
        count_begun(span, LEASE_ALONE);
        const struct lease_name name = {LEASE_KIND_LEASE, (int64_t)entry->by_id.id};
        const struct lease_due due = {entry->version, &span->failed_probes, span->failed_probes};
        lease_expire(&span->env, name, due, expired, expiry);
    }
}

/* Begins work on leases. Between turns it only replaces work that has ended. Otherwise it would
 * never pause in asking the leader about leases that live on, a few at a time. */
static void reap(struct lease_span *span, bool in_turn) {
    if (span->reaping || span->phase != SPAN_FOLLOWING) return;
    span->reaping = true;
    const struct heap_node *first = heap_min(&span->queues[LEASE_IN_MEMORY]);
    if (in_turn || (first && first->key <= span->turn_us))
        begin_batches(span, LEASE_IN_MEMORY, in_turn);
    begin_batches(span, LEASE_LOGGED, in_turn);
    begin_expiries(span, in_turn);
    span->reaping = false;
}

/* ---- holds ---- */

static void hand_in_holds(struct lease_span *span) {
    for (uint32_t i = 0; i < HOLDS_PER_TURN; i++) {
        const struct lease_entry *entry = take_due(span, LEASE_HOLDS);
        if (!entry) return;
        const struct lease_lapsed_hold hold = {(int64_t)entry->by_id.id, entry->version};
        /* If a former span has handed it in, the report on that one releases this one too. */
        (void)lease_give_backs_add(span->give_backs, hold);
    }
}

void lease_span_given_back(struct lease_span *span, const struct lease_give_back_report *report) {
    const struct lease_name name = {LEASE_KIND_HOLD, report->hold.id};
    if (report->fate == LEASE_GIVE_BACK_WITHDRAWN)
        lease_span_release(span, name, report->hold.version, lease_span_now_us(span));
    else
        lease_span_release_gone(span, name, report->hold.version);
}

/* ---- a turn ---- */

static void probed(void *ctx, const struct router_reply *reply) {
    struct lease_span *span = ctx;
    if (!lease_span_return(span)) return;
    lease_span_take_probe(span, reply);
    reap(span, false);
}

static void tidied(void *ctx, const struct lease_reply *reply) {
    struct lease_span *span = ctx;
    span->tidying = false;
    span->untidy_id = 0;
    (void)lease_span_return(span); /* nothing follows; a failure waits for the next time */
}

void lease_span_reap(struct lease_span *span) {
    span->turn_us = lease_span_now_us(span);
    lease_span_probe(span, probed);
    lease_span_record_served(span);
    reap(span, true);
    hand_in_holds(span);
    if (span->untidy_id == 0 || span->tidying) return;
    span->tidying = true;
    span->calls++;
    lease_tidy(&span->env, span->untidy_id, tidied, span);
}
