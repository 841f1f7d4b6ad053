/* Transactions of this router that want a contended key for themselves take turns, oldest first.
 * Otherwise each would lock some parts, give way and roll back, and get in the way of the one that
 * could commit.
 *
 * This saves work and decides nothing: locks do. Who waits here holds no lock, and is in one queue
 * alone. Writes with guards do not queue: what they have read would grow old meanwhile. Nor do
 * those with claims (write_claims.c): the first of the queue might be waiting for them. */
#include "range/router/internal.h"

/* Who waits is woken when its turn has come; it looks by itself only so often. */
#define LOOK_AGAIN_US 1000000u

struct router_key_queue {
    struct bytesmap_node by_key; /* in router->key_queues */
    struct list_node calls;      /* never empty; the first has its turn */
    uint8_t key[];
};

/* Behind the first one at least, whose attempt may be under way. */
static void insert_by_age(struct list_node *calls, struct router_call *call) {
    struct list_node *before = calls->prev;
    while (before != calls->next &&
           CONTAINER_OF(before, struct router_call, in_key_queue)->age > call->age)
        before = before->prev;
    list_insert_before(before->next, &call->in_key_queue);
}

static bool join_existing(struct router_call *call, struct slice key) {
    struct bytesmap_node *node = bytesmap_get(&call->router->key_queues, key);
    if (!node) return false;
    call->key_queue = CONTAINER_OF(node, struct router_key_queue, by_key);
    insert_by_age(&call->key_queue->calls, call);
    return true;
}

static bool excludes_others(const struct txn_command *command, struct slice key) {
    for (uint32_t i = 0; i < command->op_count; i++)
        if (!command->ops[i].escrow && slice_equal(command->ops[i].key, key)) return true;
    return false;
}

void router_key_queue_join_any(struct router_call *call, const struct txn_command *command) {
    if (call->write_claims) return;
    for (uint32_t i = 0; i < command->op_count && !call->key_queue; i++)
        if (!command->ops[i].escrow && join_existing(call, command->ops[i].key)) break;
}

void router_key_queue_join(struct router_call *call, const struct txn_command *command,
                           struct slice key) {
    if (call->write_claims) return;
    if (call->key_queue || !excludes_others(command, key) || join_existing(call, key)) return;
    struct router_key_queue *queue = memory_zalloc(sizeof(*queue) + key.len);
    memcpy(queue->key, key.data, key.len);
    list_init(&queue->calls);
    bytesmap_put(&call->router->key_queues, &queue->by_key, slice_make(queue->key, key.len));
    ASSERT(join_existing(call, key));
}

bool router_key_queue_has_turn(const struct router_call *call) {
    return call->key_queue && call->key_queue->calls.next == &call->in_key_queue;
}

static struct router_call *first_of(const struct router_key_queue *queue) {
    return CONTAINER_OF(queue->calls.next, struct router_call, in_key_queue);
}

static void wake_first(const struct router_key_queue *queue) {
    struct router_part *part =
        CONTAINER_OF(first_of(queue)->parts.next, struct router_part, in_call);
    if (part->state == PART_PAUSED) router_part_pause(part, 0);
}

/* Between two attempts. A lower priority may starve, and a higher one must not starve behind it. */
static void yield_to_higher_priority(struct router_call *call) {
    struct list_node *calls = &call->key_queue->calls, *second = call->in_key_queue.next;
    if (second == calls) return;
    uint64_t second_age = CONTAINER_OF(second, struct router_call, in_key_queue)->age;
    if (second_age >> TXN_AGE_TS_BITS >= call->age >> TXN_AGE_TS_BITS) return;
    list_remove(&call->in_key_queue);
    insert_by_age(calls, call);
    wake_first(call->key_queue);
}

bool router_key_queue_waits(struct router_part *part, const struct txn_command *command) {
    struct router_call *call = part->call;
    if (call->router->key_queues.count == 0 ||
        command->guard_count > txn_command_is_attempt(command))
        return false;
    router_key_queue_join_any(call, command);
    if (router_key_queue_has_turn(call)) yield_to_higher_priority(call);
    if (!call->key_queue || router_key_queue_has_turn(call)) return false;
    router_part_pause(part, LOOK_AGAIN_US);
    return true;
}

void router_key_queue_leave(struct router_call *call) {
    struct router_key_queue *queue = call->key_queue;
    bool had_turn = router_key_queue_has_turn(call);
    list_remove(&call->in_key_queue);
    call->key_queue = NULL;
    if (list_empty(&queue->calls)) {
        ASSERT(bytesmap_remove(&call->router->key_queues, queue->by_key.key));
        memory_free(queue);
    } else if (had_turn) {
        wake_first(queue);
    }
}
