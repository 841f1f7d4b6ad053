/* The steps that checkpoint.c and finish.c share. A function that sends or ends may free the batch,
 * so it is the last of its step. */
#include "leases/reaper/span.h"

#include "base/memory.h"

void lease_batch_send(struct lease_batch *batch, struct router_request request,
                      router_done_fn *done) {
    const struct lease_span *span = batch->span;
    request.deadline_us = batch->deadline_us;
    request.is_admitted = true;
    router_submit(span->env.router, &request, lease_span_now_us(span), done, batch);
}

void lease_batch_read_timers(struct lease_batch *batch, router_done_fn *done) {
    struct arena arena = {0};
    struct slice keys[SPAN_BATCH_LEASES];
    for (uint32_t i = 0; i < batch->count; i++) {
        const struct lease_name name = {LEASE_KIND_LEASE, batch->items[i].id};
        keys[i] = lease_row_key(&arena, LEASE_ROW_TIMER, name, SLICE_EMPTY);
    }
    const struct router_request request = {.op = ROUTER_GET,
                                           .read_mode = RANGE_READ_AT,
                                           .at = RANGE_AT_NOW,
                                           .with_meta = true, /* for the true versions */
                                           .key_count = batch->count,
                                           .keys = keys};
    lease_batch_send(batch, request, done);
    arena_done(&arena);
}

void lease_batch_release(struct lease_batch *batch, const struct lease_item *item,
                         uint64_t due_us) {
    lease_span_release(batch->span, (struct lease_name){LEASE_KIND_LEASE, item->id}, item->version,
                       due_us);
}

void lease_batch_keep_unchanged(struct lease_batch *batch, const struct router_reply *reply,
                                const struct range_row **ret_rows) {
    uint32_t kept = 0;
    for (uint32_t i = 0; i < batch->count; i++) {
        if (i >= reply->row_count || reply->rows[i].version != batch->items[i].version) {
            if (i < reply->row_count)
                lease_span_note_read(batch->span, reply->rows[i], reply->as_of);
            lease_batch_release(batch, &batch->items[i], lease_span_retry_us(batch->span));
            continue;
        }
        ret_rows[kept] = &reply->rows[i];
        batch->items[kept++] = batch->items[i];
    }
    batch->count = kept;
}

void lease_batch_end(struct lease_batch *batch) {
    struct lease_span *span = batch->span;
    for (uint32_t i = 0; i < batch->count; i++)
        lease_batch_release(batch, &batch->items[i], lease_span_retry_us(span));
    if (lease_span_return(span)) batch->over(batch);
    arena_done(&batch->arena);
    memory_free(batch);
}

bool lease_batch_goes_on(struct lease_batch *batch, const struct router_reply *reply) {
    if (reply->code == ROUTER_OK && batch->span->phase != SPAN_ENDED) return true;
    lease_batch_end(batch);
    return false;
}
