/* Begins work on the timers that are due. Nothing ends unless a recent *pulse* has shown that its
 * renewal would have been served. After an outage, each timer gets the grace.
 *
 * A renewal may use the reserve of full disks, but a hold's confirmation may not. So a pulse that
 * serves holds asks for more. If it fails, the holds are *barred* until a pulse of their own
 * succeeds, and the leases go on without them. */
#include "leases/reaper/span.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "range/store.h"

#define PULSE_US UINT64_C(500000)

/* So many are kept under way. Those that wait for an unavailable range must not hold up the others,
 * so each turn begins some more, up to a maximum. */
#define BATCHES 2U
#define BATCHES_MAX 16U
#define EXPIRIES 16U
#define EXPIRIES_MAX 512U
#define HOLDS_PER_TURN 16384U

static void reap(struct lease_span *span, bool in_turn);

/* ---- pulses ---- */

static void pulsed(void *ctx, const struct router_reply *reply) {
    struct lease_span *span = ctx;
    if (!lease_span_return(span)) return;
    uint64_t now = lease_span_now_us(span);
    span->pulsing = false;
    if (span->failing_us > 0 && now >= span->failing_us + SPAN_OUTAGE_US) span->outage_us = now;
    if (reply->code == ROUTER_OK) {
        span->failing_us = 0;
    } else if (span->failing_us == 0) {
        span->failing_us = span->pulse_us;
        if (span->holds.count > 0) lease_give_backs_withdraw(span->give_backs);
    }
    if (span->pulse_for_holds && reply->code == ROUTER_OK)
        span->holds_until_us = span->pulse_us + SPAN_OUTAGE_US;
    else if (span->pulse_for_holds)
        span->barred_us = span->pulse_us;
    span->failed_pulses += reply->code != ROUTER_OK;
    span->served_until_us = reply->code == ROUTER_OK ? span->pulse_us + SPAN_OUTAGE_US : 0;
    reap(span, false);
}

static bool is_near(const struct lease_span *span, enum lease_queue queue, uint64_t now) {
    const struct heap_node *first = heap_min(&span->queues[queue]);
    return first && first->key <= now + LEASE_GRACE_MS * 1000;
}

/* Holds that the give-backs have are in no heap. */
static bool has_holds_near(const struct lease_span *span, uint64_t now) {
    return is_near(span, LEASE_HOLDS, now) ||
           (span->holds.count > 0 && lease_give_backs_count(span->give_backs) > 0);
}

static bool needs_the_log(const struct lease_span *span, uint64_t now) {
    return is_near(span, LEASE_LOGGED, now) || is_near(span, LEASE_ALONE, now) ||
           span->finishes > 0 || has_holds_near(span, now);
}

enum pulse_kind { READS, WRITES, INSERTS };

/* A read at a new timestamp needs the oracle and the range's leader. A write also needs the disks'
 * reserve, and an insert more room than that (txn/reserved/frugal.h). The key is no timer's, and
 * never exists, so the insert is refused by its guard. */
static void send_pulse(struct lease_span *span, enum pulse_kind kind, router_done_fn *done) {
    uint64_t now = lease_span_now_us(span);
    span->calls++;
    struct buf bytes = buf_from_slice(slice_from_buf(&span->start));
    encode_u8(&bytes, 0);
    struct slice key = slice_from_buf(&bytes);
    struct txn_guard guard = {.kind = kind == INSERTS ? TXN_GUARD_EXISTS : TXN_GUARD_ABSENT,
                              .key = key};
    struct txn_op op = {.kind = TXN_OP_INSERT, .key = key};
    const struct txn_command command = {
        .guard_count = 1, .guards = &guard, .op_count = kind == INSERTS, .ops = &op};
    struct router_request request = {.op = ROUTER_GET,
                                     .read_mode = RANGE_READ_AT,
                                     .at = RANGE_AT_NOW,
                                     .key_count = 1,
                                     .keys = &key};
    if (kind != READS && router_has(span->env.router, FEATURE_HOLD_STATES))
        request = (struct router_request){.op = ROUTER_WRITE, .command = &command};
    request.deadline_us = now + SPAN_OUTAGE_US;
    router_submit(span->env.router, &request, now, done, span);
    buf_done(&bytes);
}

/* An outage only matters to timers that are due within the grace. */
static void pulse(struct lease_span *span, uint64_t now) {
    /* A checkpoint that waits for long may be waiting out a full disk. */
    bool writes = needs_the_log(span, now) || span->checkpoints > 0 ||
                  (span->failing_us > 0 && span->pulse_writes);
    bool matters =
        writes || span->failing_us > 0 || span->expiries > 0 || is_near(span, LEASE_IN_MEMORY, now);
    if (!matters || span->pulsing || now < span->pulse_us + PULSE_US) return;
    span->pulse_us = now;
    span->pulse_writes = writes;
    span->pulse_for_holds = span->barred_us == 0 && has_holds_near(span, now);
    span->pulsing = true;
    send_pulse(span, span->pulse_for_holds ? INSERTS : writes ? WRITES : READS, pulsed);
}

static void barred_pulsed(void *ctx, const struct router_reply *reply) {
    struct lease_span *span = ctx;
    if (!lease_span_return(span)) return;
    uint64_t now = lease_span_now_us(span);
    span->barred_pulsing = false;
    if (reply->code != ROUTER_OK) return;
    if (now >= span->barred_us + SPAN_OUTAGE_US) span->holds_outage_us = now;
    span->barred_us = 0;
    span->holds_until_us = span->barred_pulse_us + SPAN_OUTAGE_US;
}

static void pulse_for_barred(struct lease_span *span, uint64_t now) {
    if (span->barred_us == 0 || span->barred_pulsing || now < span->barred_pulse_us + PULSE_US)
        return;
    span->barred_pulse_us = now;
    span->barred_pulsing = true;
    send_pulse(span, INSERTS, barred_pulsed);
}

/* ---- what is due ---- */

/* The entry is busy from now on. NULL: none is due. */
static struct lease_entry *take_due(struct lease_span *span, enum lease_queue queue) {
    struct heap *heap = &span->queues[queue];
    uint64_t now = lease_span_now_us(span);
    uint64_t outage_us = span->outage_us;
    if (now >= span->served_until_us) return NULL;
    if (queue == LEASE_HOLDS) {
        if (span->barred_us > 0 || now >= span->holds_until_us) return NULL;
        outage_us = max_u64(outage_us, span->holds_outage_us);
    }
    while (heap_min(heap) && heap_min(heap)->key <= now) {
        struct lease_entry *entry = CONTAINER_OF(heap_pop(heap), struct lease_entry, by_time);
        ASSERT(!entry->busy && !entry->refused);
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

static int compare_ids(const void *a, const void *b) {
    uint64_t left = (uint64_t)((const struct lease_item *)a)->id;
    uint64_t right = (uint64_t)((const struct lease_item *)b)->id;
    return (left > right) - (left < right);
}

static struct lease_batch *take_batch(struct lease_span *span, enum lease_queue queue) {
    struct lease_entry *entry = take_due(span, queue);
    if (!entry) return NULL;
    struct lease_batch *batch = MEMORY_NEW(struct lease_batch);
    batch->span = span;
    batch->deadline_us = lease_span_now_us(span) + LEASE_TIMEOUT_US;
    batch->failed_pulses = span->failed_pulses;
    do {
        batch->items[batch->count++] = (struct lease_item){
            .id = (int64_t)entry->by_id.id, .version = entry->version, .grace_ms = entry->grace_ms};
    } while (batch->count < SPAN_BATCH_LEASES && (entry = take_due(span, queue)) != NULL);
    qsort(batch->items, batch->count, sizeof(*batch->items), compare_ids);
    span->calls++;
    return batch;
}

static void checkpointed(struct lease_span *span) {
    span->checkpoints--;
    reap(span, false);
}

static void finished(struct lease_span *span) {
    span->finishes--;
    reap(span, false);
}

/* False: none was due. */
static bool begin_batch(struct lease_span *span, enum lease_queue queue) {
    struct lease_batch *batch = take_batch(span, queue);
    if (!batch) return false;
    if (queue == LEASE_IN_MEMORY) {
        span->checkpoints++;
        batch->over = checkpointed;
        lease_batch_checkpoint(batch);
    } else {
        span->finishes++;
        batch->over = finished;
        lease_batch_finish(batch);
    }
    return true;
}

static void begin_batches(struct lease_span *span, enum lease_queue queue, uint32_t under_way,
                          bool in_turn) {
    uint32_t room = under_way < BATCHES ? BATCHES - under_way : in_turn && under_way < BATCHES_MAX;
    while (room > 0 && begin_batch(span, queue))
        room--;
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
    span->expiries--;
    bool done = reply->code == ROUTER_OK && reply->result == LEASE_DONE;
    metric_add(&metric_lease_expired_total, done);
    /* An open lease may also have been spared, because a pulse has failed. */
    const struct lease_name name = {LEASE_KIND_LEASE, reply->lease.id};
    struct lease_entry *entry = lease_span_find(span, name);
    if (reply->code == ROUTER_OK && entry && entry->busy) entry->alone = false;
    if (reply->code == ROUTER_OK && entry && entry->closed)
        lease_span_release_gone(span, name, expiry.version);
    else
        lease_span_release(span, name, expiry.version, lease_span_retry_us(span));
    if (reply->code == ROUTER_OK) reap(span, false);
}

static void begin_expiries(struct lease_span *span, bool in_turn) {
    uint32_t room = in_turn ? EXPIRIES : span->expiries < EXPIRIES ? EXPIRIES - span->expiries : 0;
    for (; room > 0 && span->expiries < EXPIRIES_MAX; room--) {
        const struct lease_entry *entry = take_due(span, LEASE_ALONE);
        if (!entry) return;
        struct expiry *expiry = MEMORY_NEW(struct expiry);
        *expiry = (struct expiry){span, entry->version};
        span->expiries++;
        span->calls++;
        const struct lease_name name = {LEASE_KIND_LEASE, (int64_t)entry->by_id.id};
        const struct lease_due due = {entry->version, &span->failed_pulses, span->failed_pulses};
        lease_expire(&span->env, name, due, expired, expiry);
    }
}

/* Between turns it only refills what has ended. Questions about leases that live on would otherwise
 * follow each other without a pause, a few at a time. */
static void reap(struct lease_span *span, bool in_turn) {
    if (span->reaping || span->phase != SPAN_FOLLOWING) return;
    span->reaping = true;
    const struct heap_node *first = heap_min(&span->queues[LEASE_IN_MEMORY]);
    if (in_turn || (first && first->key <= span->turn_us))
        begin_batches(span, LEASE_IN_MEMORY, span->checkpoints, in_turn);
    begin_batches(span, LEASE_LOGGED, span->finishes, in_turn);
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

static void tidied(void *ctx, const struct lease_reply *reply) {
    struct lease_span *span = ctx;
    span->tidying = false;
    span->untidy_id = 0;
    (void)lease_span_return(span); /* nothing follows; a failure waits for the next time */
}

void lease_span_reap(struct lease_span *span) {
    span->turn_us = lease_span_now_us(span);
    pulse(span, span->turn_us);
    pulse_for_barred(span, span->turn_us);
    lease_span_record_served(span);
    reap(span, true);
    hand_in_holds(span);
    if (span->untidy_id == 0 || span->tidying) return;
    span->tidying = true;
    span->calls++;
    lease_tidy(&span->env, span->untidy_id, tidied, span);
}
