/* A worker publishes its waits as bytes, which never leave the process. */
#include "range/locks/internal.h"

#include "base/assert.h"
#include "base/mutex.h"
#include "range/contention.h"
#include "range/inbox/inbox.h"
#include "range/requests/requests.h"

static void encode_wait(struct buf *out, const struct range_pending *pending) {
    struct range_worker *worker = pending->replica->worker;
    bool reads = pending->state == RANGE_PENDING_LOCKED_READ;
    struct txn_command command;
    struct slice waiter = SLICE_EMPTY;
    arena_reset(&worker->arena);
    if (pending->state == RANGE_PENDING_CLAIM)
        waiter = pending->bytes;
    else if (!reads && txn_command_decode(pending->bytes, &worker->arena, &command) == STATUS_OK &&
             command.part)
        waiter = slice_make(command.part->id.bytes, sizeof(command.part->id.bytes));
    encode_varint(out, range_replica_id(pending->replica));
    encode_varint(out, worker->now_us - pending->since_us);
    encode_u8(out, reads);
    encode_bytes(out, waiter);
    buf_append(out, range_item_bytes(pending->lock));
}

static void encode_waits(struct buf *out, const struct list_node *all, uint32_t *count) {
    LIST_FOR_EACH (node, all) {
        LIST_FOR_EACH (link, &CONTAINER_OF(node, struct range_waiters, in_worker)->requests) {
            if ((*count)++ >= RANGE_CONTENTION_WAITS_MAX) return;
            encode_wait(out, range_pending_of(link));
        }
    }
}

void range_contention_publish(struct range_worker *worker) {
    struct buf waits = {0};
    uint32_t count = 0;
    if (range_pending_lock_wait_count(worker) == 0 && worker->lock_waits->published.len == 0)
        return;
    encode_waits(&waits, &worker->lock_waits->behind_locks, &count);
    encode_waits(&waits, &worker->lock_waits->behind_claims, &count);
    mutex_lock(&worker->published_lock);
    buf_done(&worker->lock_waits->published);
    worker->lock_waits->published = waits;
    mutex_unlock(&worker->published_lock);
}

void range_store_contention(struct range_store *store, range_contention_fn *each, void *ctx) {
    struct buf waits = {0};
    for (uint32_t i = 0; i < store->worker_count; i++) {
        struct range_worker *worker = store->workers[i];
        mutex_lock(&worker->published_lock);
        buf_append(&waits, slice_from_buf(&worker->lock_waits->published));
        mutex_unlock(&worker->published_lock);
    }
    struct decoder in = decoder_make(slice_from_buf(&waits));
    while (decoder_left(&in) > 0) {
        struct range_contention wait = {.range_id = decode_varint(&in)};
        struct txn_lock lock;
        wait.waited_us = decode_varint(&in);
        wait.reads = decode_u8(&in);
        wait.waiter = decode_bytes(&in);
        enum status status = txn_lock_decode_next(&in, &lock);
        ASSERT(status == STATUS_OK); /* it was encoded here */
        wait.key = lock.key;
        wait.holder = slice_make(lock.id.bytes, sizeof(lock.id.bytes));
        wait.anchor = lock.anchor;
        each(ctx, &wait);
    }
    buf_done(&waits);
}
