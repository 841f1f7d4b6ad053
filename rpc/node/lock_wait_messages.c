#include "rpc/node/lock_wait_messages.h"

#include "rpc/activity/names.h"

Flotilla__V1__LockWait *rpc_lock_wait_to_proto(struct arena *arena,
                                               const struct range_contention *from) {
    Flotilla__V1__LockWait *wait = arena_alloc(arena, sizeof(*wait));
    flotilla__v1__lock_wait__init(wait);
    wait->range_id = from->range_id;
    wait->waited_us = from->waited_us;
    wait->reads = from->reads;
    wait->waiter = rpc_bytes_from_slice(arena_copy(arena, from->waiter));
    wait->key = rpc_bytes_from_slice(arena_copy(arena, from->key));
    wait->holder = rpc_bytes_from_slice(arena_copy(arena, from->holder));
    wait->anchor = rpc_bytes_from_slice(arena_copy(arena, from->anchor));
    wait->waiter_client = rpc_caller_to_proto(arena, &from->waiter_client);
    wait->holder_client = rpc_caller_to_proto(arena, &from->holder_client);
    wait->for_update = from->for_update;
    wait->in_interval = from->in_interval;
    wait->holder_waits = from->holder_waits;
    wait->held_us = from->held_us;
    wait->key_waiters = from->key_waiters;
    return wait;
}

struct range_contention rpc_lock_wait_from_proto(const Flotilla__V1__LockWait *from) {
    return (struct range_contention){.range_id = from->range_id,
                                     .waited_us = from->waited_us,
                                     .reads = from->reads,
                                     .waiter = rpc_slice_from_bytes(from->waiter),
                                     .key = rpc_slice_from_bytes(from->key),
                                     .holder = rpc_slice_from_bytes(from->holder),
                                     .anchor = rpc_slice_from_bytes(from->anchor),
                                     .waiter_client = rpc_caller_from_proto(from->waiter_client),
                                     .holder_client = rpc_caller_from_proto(from->holder_client),
                                     .for_update = from->for_update,
                                     .in_interval = from->in_interval,
                                     .holder_waits = from->holder_waits,
                                     .held_us = from->held_us,
                                     .key_waiters = from->key_waiters};
}

static void keep(void *ctx, const struct range_contention *wait) {
    rpc_lock_waits_add(ctx, wait);
}

Flotilla__V1__LockWaits *rpc_lock_waits_to_proto(struct arena *arena, struct range_store *store) {
    struct rpc_lock_waits waits = {0};
    if (store) range_store_contention(store, keep, &waits);
    Flotilla__V1__LockWaits *message = arena_alloc(arena, sizeof(*message));
    flotilla__v1__lock_waits__init(message);
    message->total = waits.total;
    message->n_longest = waits.count;
    message->longest = ARENA_NEW_ARRAY(arena, Flotilla__V1__LockWait *, waits.count);
    for (uint32_t i = 0; i < waits.count; i++)
        message->longest[i] = rpc_lock_wait_to_proto(arena, &waits.items[i].wait);
    rpc_lock_waits_done(&waits);
    return message;
}

void rpc_lock_waits_from_proto(const Flotilla__V1__LockWaits *from, struct rpc_lock_waits *into) {
    for (size_t i = 0; i < from->n_longest; i++) {
        const struct range_contention wait = rpc_lock_wait_from_proto(from->longest[i]);
        rpc_lock_waits_add(into, &wait);
    }
    if (from->total > into->total) into->total = from->total;
}
