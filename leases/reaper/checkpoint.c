/* Leases that are due by their rows, but may have been renewed in their leader's memory.
 *
 * 1. The leader is asked. A lease that it has noted in time comes due again later.
 * 2. The others get a checkpoint, after which they can only be renewed through the log.
 * 3. The leader is asked again, and its answer is now final (range/renewals/renewals.c).
 *
 * They then come due like any other lease, most of them at once. If a step fails, the checkpoint
 * counts as a renewal. The first answer only saves writes: safety rests on the other two steps. */
#include "leases/reaper/span.h"

#include "base/numbers.h"

static void ask(struct lease_batch *batch, router_done_fn *done) {
    int64_t ids[SPAN_BATCH_LEASES];
    for (uint32_t i = 0; i < batch->count; i++)
        ids[i] = batch->items[i].id;
    const struct range_renew_request renew = {RANGE_RENEW_ASK, batch->count, ids};
    lease_batch_send(batch, (struct router_request){.op = ROUTER_RENEW, .renew = &renew}, done);
}

/* The leader tells only of renewals in memory. A lease that came due at once (served.c) may have
 * been written just before the span's scan. */
static uint64_t due_us_by(const struct lease_batch *batch, const struct lease_item *item,
                          const struct range_renewal *renewal) {
    uint64_t left_ms = item->grace_ms - min_u64(renewal->ms, item->grace_ms);
    return max_u64(lease_span_now_us(batch->span) + left_ms * 1000,
                   batch->span->loaded_us + item->grace_ms * UINT64_C(1000));
}

static void asked_again(void *ctx, const struct router_reply *reply) {
    struct lease_batch *batch = ctx;
    if (!lease_batch_goes_on(batch, reply)) return;
    uint32_t answered = reply->renew->count;
    for (uint32_t i = 0; i < answered; i++) {
        const struct lease_item *item = &batch->items[i];
        struct lease_entry *entry =
            lease_span_find(batch->span, (struct lease_name){LEASE_KIND_LEASE, item->id});
        /* The watch may not have told the checkpoint yet, and will be ignored when it does. */
        if (entry && entry->busy && entry->version == item->version) {
            entry->version = batch->ts;
            entry->in_memory = false;
        }
        lease_span_release(batch->span, (struct lease_name){LEASE_KIND_LEASE, item->id}, batch->ts,
                           due_us_by(batch, item, &reply->renew->renewals[i]));
    }
    batch->count -= answered;
    memmove(batch->items, batch->items + answered, batch->count * sizeof(*batch->items));
    if (batch->count > 0)
        ask(batch, asked_again);
    else
        lease_batch_end(batch);
}

static void timers_read(void *ctx, const struct router_reply *reply);

static void written(void *ctx, const struct router_reply *reply) {
    struct lease_batch *batch = ctx;
    if (!lease_batch_goes_on(batch, reply)) return;
    batch->ts = reply->outcome->commit_ts;
    if (reply->outcome->result == TXN_DONE)
        ask(batch, asked_again);
    else if (reply->outcome->result == TXN_REFUSED_GUARD)
        lease_batch_read_timers(batch, timers_read); /* at least one will be left out */
    else
        lease_batch_end(batch);
}

static void timers_read(void *ctx, const struct router_reply *reply) {
    struct lease_batch *batch = ctx;
    const struct range_row *rows[SPAN_BATCH_LEASES];
    if (!lease_batch_goes_on(batch, reply)) return;
    lease_batch_keep_unchanged(batch, reply, rows);
    if (batch->count == 0) {
        lease_batch_end(batch);
        return;
    }
    struct arena arena = {0};
    struct txn_command command = {0};
    lease_command_grow(&command, &arena, batch->count);
    for (uint32_t i = 0; i < batch->count; i++) {
        command.guards[command.guard_count++] = lease_guard_version(rows[i]->key, rows[i]->version);
        command.ops[command.op_count++] = (struct txn_op){.kind = TXN_OP_PUT,
                                                          .tracked = true,
                                                          .lease = RANGE_TIMER_CHECKPOINT,
                                                          .key = rows[i]->key,
                                                          .value = rows[i]->value};
    }
    lease_batch_send(batch, (struct router_request){.op = ROUTER_WRITE, .command = &command},
                     written);
    arena_done(&arena);
}

/* A lease that the leader has no note of gets its checkpoint even if it has time left. Otherwise
 * each election would give it that time anew. */
static void asked(void *ctx, const struct router_reply *reply) {
    struct lease_batch *batch = ctx;
    struct lease_span *span = batch->span;
    if (!lease_batch_goes_on(batch, reply)) return;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < batch->count; i++) {
        const struct lease_item *item = &batch->items[i];
        const struct range_renewal *renewal =
            i < reply->renew->count ? &reply->renew->renewals[i] : NULL;
        if (!renewal) { /* it lies in the next range */
            lease_batch_release(batch, item, lease_span_now_us(span));
        } else if (renewal->state == RANGE_RENEWAL_NOTED && renewal->ms < item->grace_ms) {
            struct lease_entry *entry =
                lease_span_find(span, (struct lease_name){LEASE_KIND_LEASE, item->id});
            if (entry) lease_span_renewed(span, entry);
            lease_batch_release(batch, item, due_us_by(batch, item, renewal));
        } else {
            batch->items[kept++] = *item;
        }
    }
    batch->count = kept;
    if (kept > 0)
        lease_batch_read_timers(batch, timers_read);
    else
        lease_batch_end(batch);
}

void lease_batch_checkpoint(struct lease_batch *batch) {
    ask(batch, asked);
}
