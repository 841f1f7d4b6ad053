/* Ends leases together, by the two writes with which leases.c and attachments.c end one: the first
 * closes them, and the second deletes their keys and timers. A lease with many keys or with one
 * that must stay longer, and every lease of a batch that fails, is left to a call of its own. */
#include "leases/reaper/span.h"

#include "base/assert.h"

#define LEASE_KEYS_MAX 16U

static struct lease_name name_of(const struct lease_item *item) {
    return (struct lease_name){LEASE_KIND_LEASE, item->id};
}

static void set_alone(const struct lease_batch *batch, const struct lease_item *item) {
    struct lease_entry *entry = lease_span_find(batch->span, name_of(item));
    if (entry && entry->busy) entry->alone = true;
}

/* One lease whose keys are unavailable must not keep the others from ending. */
static bool goes_on(struct lease_batch *batch, const struct router_reply *reply) {
    for (uint32_t i = 0; reply->code != ROUTER_OK && i < batch->count; i++)
        set_alone(batch, &batch->items[i]);
    return lease_batch_goes_on(batch, reply);
}

/* Keeps the leases whose attachments are all known, up to so many keys together. */
static void keep_scanned(struct lease_batch *batch, uint32_t keys_max) {
    uint32_t kept = 0, keys = 0;
    for (uint32_t i = 0; i < batch->count; i++) {
        const struct lease_item *item = &batch->items[i];
        if (item->is_scanned && keys + item->key_count <= keys_max) {
            keys += item->key_count;
            batch->items[kept++] = *item;
            continue;
        }
        if (item->is_scanned) keys_max = keys; /* the keys of those that stay come first */
        set_alone(batch, item);
        lease_batch_release(batch, item, lease_span_now_us(batch->span));
    }
    batch->count = kept;
}

/* ---- the second write ---- */

/* The watch removes the entries of those that are gone. */
static void deleted(void *ctx, const struct router_reply *reply) {
    struct lease_batch *batch = ctx;
    if (!goes_on(batch, reply)) return;
    if (reply->outcome->result != TXN_DONE) {
        for (uint32_t i = 0; i < batch->count; i++)
            batch->items[i].is_scanned = false;
        keep_scanned(batch, 0);
    }
    lease_batch_end(batch);
}

/* `rows` are those of the item's keys. The timer comes first, so that the anchor lies with it: the
 * transaction can then be rolled back while the range of a key is unavailable. */
static void add_deletions(struct lease_batch *batch, const struct lease_item *item,
                          const struct range_row *rows, struct txn_command *command,
                          struct arena *arena) {
    struct slice timer_key = lease_row_key(arena, LEASE_ROW_TIMER, name_of(item), SLICE_EMPTY);
    command->guards[command->guard_count++] = lease_guard_version(timer_key, batch->ts);
    command->ops[command->op_count++] = lease_op_delete(timer_key);
    for (uint32_t i = 0; i < item->key_count; i++) {
        command->ops[command->op_count++] =
            lease_op_delete(lease_attachment_key(arena, item->id, item->keys[i]));
        if (rows[i].meta.lease != item->id) continue;
        command->guards[command->guard_count++] =
            lease_guard_version(item->keys[i], rows[i].version);
        command->ops[command->op_count++] = lease_op_delete_leased(item->keys[i]);
    }
}

static void keys_read(void *ctx, const struct router_reply *reply) {
    struct lease_batch *batch = ctx;
    if (!goes_on(batch, reply)) return;
    keep_scanned(batch, reply->row_count); /* large values may have cut the reply short */
    if (batch->count == 0) {
        lease_batch_end(batch);
        return;
    }
    struct arena arena = {0};
    struct txn_command command = {0};
    lease_command_grow(&command, &arena, batch->count + 2 * reply->row_count);
    for (uint32_t i = 0, first = 0; i < batch->count; first += batch->items[i++].key_count)
        add_deletions(batch, &batch->items[i],
                      batch->items[i].key_count > 0 ? &reply->rows[first] : NULL, &command, &arena);
    lease_batch_send(batch, (struct router_request){.op = ROUTER_WRITE, .command = &command},
                     deleted);
    arena_done(&arena);
}

static void read_keys(struct lease_batch *batch) {
    keep_scanned(batch, LEASE_PORTION_KEYS);
    struct slice *keys = ARENA_NEW_ARRAY(&batch->arena, struct slice, LEASE_PORTION_KEYS);
    uint32_t count = 0;
    for (uint32_t i = 0; i < batch->count; i++)
        for (uint32_t k = 0; k < batch->items[i].key_count; k++)
            keys[count++] = batch->items[i].keys[k];
    const struct router_request request = {.op = ROUTER_GET,
                                           .read_mode = RANGE_READ_AT,
                                           .at = batch->ts,
                                           .with_meta = true,
                                           .key_count = count,
                                           .keys = keys};
    batch->deadline_us = lease_span_now_us(batch->span) + LEASE_TIMEOUT_US;
    if (count > 0)
        lease_batch_send(batch, request, keys_read);
    else
        keys_read(batch, &(struct router_reply){.code = ROUTER_OK});
}

static void scanned(void *ctx, const struct router_reply *reply) {
    struct lease_item *item = ctx;
    struct lease_batch *batch = item->batch;
    item->is_scanned = reply->code == ROUTER_OK && !reply->more;
    item->key_count = item->is_scanned ? reply->row_count : 0;
    item->keys = ARENA_NEW_ARRAY(&batch->arena, struct slice, item->key_count);
    for (uint32_t i = 0; i < item->key_count; i++) {
        struct lease_name name;
        struct slice key = SLICE_EMPTY;
        item->is_scanned &= lease_row_parse(reply->rows[i].key, &name, &key);
        item->is_scanned &= lease_key_left_ms(item->ends_ts, &reply->rows[i], batch->ts) == 0;
        item->keys[i] = arena_copy(&batch->arena, key);
    }
    if (--batch->scans == 0) read_keys(batch);
}

/* No key can be attached any more, so the attachments as of the closing are all that there are. */
static void scan_attachments(struct lease_batch *batch) {
    const struct lease_span *span = batch->span;
    struct arena arena = {0};
    batch->scans = batch->count + 1; /* a scan may be answered at once */
    for (uint32_t i = 0; i < batch->count; i++) {
        struct lease_item *item = &batch->items[i];
        item->batch = batch;
        arena_reset(&arena);
        const struct router_request request = {
            .op = ROUTER_SCAN,
            .read_mode = RANGE_READ_AT,
            .at = batch->ts,
            .is_admitted = true,
            .deadline_us = lease_span_now_us(span) + LEASE_TIMEOUT_US,
            .start = lease_attachment_key(&arena, item->id, SLICE_EMPTY),
            .end = lease_row_end(&arena, LEASE_ROW_ATTACHMENT, name_of(item)),
            .row_limit = LEASE_KEYS_MAX};
        router_submit(span->env.router, &request, lease_span_now_us(span), scanned, item);
    }
    arena_done(&arena);
    if (--batch->scans == 0) read_keys(batch);
}

/* ---- the first write ---- */

static void timers_read(void *ctx, const struct router_reply *reply);

static void closed(void *ctx, const struct router_reply *reply) {
    struct lease_batch *batch = ctx;
    if (!goes_on(batch, reply)) return;
    if (reply->outcome->result == TXN_DONE) {
        metric_add(&metric_lease_expired_total, batch->count);
        batch->ts = reply->outcome->commit_ts;
        scan_attachments(batch);
    } else if (reply->outcome->result == TXN_REFUSED_GUARD) {
        lease_batch_read_timers(batch, timers_read); /* at least one will be left out */
    } else {
        keep_scanned(batch, 0);
        lease_batch_end(batch);
    }
}

static void add_closing(struct lease_item *item, const struct range_row *row,
                        struct txn_command *command, struct arena *arena) {
    struct lease_timer timer;
    ASSERT(lease_timer_decode(row->value, arena, &timer)); /* this version was decoded before */
    ASSERT(!timer.closed && row->meta.lease != RANGE_TIMER_IN_MEMORY);
    item->ends_ts = timer.shared ? lease_timer_ends_ts(&timer, item->version) : 0;
    command->guards[command->guard_count++] = lease_guard_version(row->key, item->version);
    lease_add_closing(command, arena, item->id, timer, item->version);
}

static void timers_read(void *ctx, const struct router_reply *reply) {
    struct lease_batch *batch = ctx;
    const struct range_row *rows[SPAN_BATCH_LEASES];
    if (!goes_on(batch, reply)) return;
    lease_batch_keep_unchanged(batch, reply, rows);
    /* If a probe has failed, this read may have waited out an outage beside the renewals. */
    if (batch->count == 0 || batch->failed_probes != batch->span->failed_probes) {
        lease_batch_end(batch);
        return;
    }
    struct arena arena = {0};
    struct txn_command command = {0};
    lease_command_grow(&command, &arena, 2 * batch->count);
    for (uint32_t i = 0; i < batch->count; i++)
        add_closing(&batch->items[i], rows[i], &command, &arena);
    lease_batch_send(batch, (struct router_request){.op = ROUTER_WRITE, .command = &command},
                     closed);
    arena_done(&arena);
}

void lease_batch_finish(struct lease_batch *batch) {
    lease_batch_read_timers(batch, timers_read);
}
