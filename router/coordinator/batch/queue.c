#include "router/coordinator/batch/queue.h"

#include "base/numbers.h"
#include "txn/group/group.h"

/* Escrow adds share their key, so it counts as less contended than one that is overwritten. */
#define ESCROW_HEAT_DIVISOR 8U
/* A put with a lease spans ranges though it has one key, and two of them seldom collide. So it
 * gains from the common queue even if its key is warm. */
#define LEASED_HEAT_DIVISOR 8U

static void free_queue(struct router_batch_queue *queue) {
    ASSERT_CMP(queue->writes, ==, 0);
    ASSERT(bytesmap_remove(&queue->queues->by_name, queue->by_name.key));
    router_timer_clear(queue->queues->router, &queue->alarm.timer);
    list_remove(&queue->in_due);
    memory_free(queue);
}

static bool is_held(const struct router_batch_queue *queue) {
    return queue->queues->router->now_us < queue->held_until_us && queue->waiting < queue->expected;
}

static uint64_t bound_us(const struct router_batch_queue *queue, enum delay delay) {
    return delay_bound_us(queue->queues->router->config.delays, delay);
}

/* Forwarded writes have taken a hop for the sake of full batches, and their clients need longer to
 * write again. So their queue's waits may last longer. 0: it has no such writes. */
static uint64_t proxy_bound_us(const struct router_batch_queue *queue, enum delay delay) {
    return queue->flush < queue->proxies_until ? bound_us(queue, delay) : 0;
}

/* A batch that is flushed while the last one stands in a node's queue would only stand there too.
 */
static uint64_t timeout_end_us(const struct router_batch_queue *queue) {
    return queue->flushed_us +
           max_u64(bound_us(queue, DELAY_PREVIOUS_BATCH),
                   proxy_bound_us(queue, DELAY_PROXY_BATCH)) +
           min_u64(2 * queue->queues->node_queue_us, bound_us(queue, DELAY_NODE_QUEUE));
}

/* Many writes go in a few batches that overlap, so that one is judged while another is synced.
 * Nodes that have a queue gain more from fewer batches. */
static uint32_t full_batch(const struct router_batch_queue *queue) {
    if (!queue->sparse && queue->queues->node_queue_us > DELAY_PREVIOUS_BATCH_US)
        return queue->room;
    uint32_t share = queue->writes / (queue->sparse ? ROUTER_SPARSE_BATCHES : ROUTER_DENSE_BATCHES);
    uint32_t least = queue->sparse ? ROUTER_SPARSE_MEMBERS_MIN : TXN_PART_MEMBERS_MAX;
    return (uint32_t)min_u64(max_u64(share, least), queue->room);
}

/* A second batch that overwrites the same key would only wait at its leader. */
static bool is_due(const struct router_batch_queue *queue) {
    if (queue->waiting == 0 || is_held(queue)) return false;
    bool overflows = queue->left_behind || queue->waiting >= full_batch(queue);
    return queue->under_way == 0 || (queue->key.len == 0 && overflows) ||
           queue->queues->router->now_us >= timeout_end_us(queue);
}

static void set_alarm(struct router_batch_queue *queue, uint64_t at_us) {
    struct router_timer *timer = &queue->alarm.timer;
    if (timer->node.slot == 0 || timer->node.key != at_us)
        router_timer_set(queue->queues->router, timer, at_us);
}

/* After every change. It may free a queue that has no writes. */
static void review(struct router_batch_queue *queue) {
    list_remove(&queue->in_due);
    if (is_due(queue))
        list_push_back(&queue->queues->due, &queue->in_due);
    else if (queue->waiting > 0)
        set_alarm(queue, is_held(queue) ? queue->held_until_us : timeout_end_us(queue));
    else if (queue->writes == 0 && queue->queues->router->now_us < queue->contended_until_us)
        set_alarm(queue, queue->contended_until_us);
    else if (queue->writes == 0)
        free_queue(queue);
}

static void on_alarm(struct router_alarm *alarm) {
    review(CONTAINER_OF(alarm, struct router_batch_queue, alarm));
}

void router_batch_queues_init(struct router_batch_queues *queues, struct router *router,
                              const struct coordinator_wait_queues *turns) {
    *queues = (struct router_batch_queues){.router = router, .turns = turns};
    list_init(&queues->due);
}

void router_batch_queues_done(struct router_batch_queues *queues) {
    while (queues->by_name.count > 0)
        free_queue(CONTAINER_OF(bytesmap_next(&queues->by_name, NULL), struct router_batch_queue,
                                by_name));
    bytesmap_done(&queues->by_name);
    buf_done(&queues->name);
}

static bool admits(const struct txn_command *command) {
    return router_unbatched_cause_of(command) == ROUTER_UNBATCHED_NO_CAUSE;
}

bool router_batch_queues_may_take(const struct router_batch_queues *queues,
                                  const struct txn_command *command) {
    if (queues->router->now_us >= queues->contended_until_us ||
        command->op_count + command->guard_count < 2)
        return false;
    if (command->guard_count == 0) return true;
    for (uint32_t i = 0; i < command->op_count; i++)
        if (!txn_key_is_reserved(command->ops[i].key)) return admits(command);
    return false;
}

bool router_batch_queue_takes_turns(const struct txn_command *command, const struct txn_op *op) {
    for (uint32_t i = 0; i < command->guard_count; i++)
        if (command->guards[i].kind == TXN_GUARD_ABSENT &&
            slice_equal(command->guards[i].key, op->key))
            return false;
    return txn_group_op_takes_turns(op);
}

static struct slice first_overwritten(const struct txn_command *command) {
    struct slice first = SLICE_EMPTY;
    for (const struct txn_op *op = command->ops; op < command->ops + command->op_count; op++)
        if (router_batch_queue_takes_turns(command, op) &&
            (first.len == 0 || slice_compare(op->key, first) < 0))
            first = op->key;
    return first;
}

static bool is_clearly_hotter(uint32_t heat, uint32_t other) {
    return heat > other + other / 2 + 1;
}

static uint8_t priority_of(const struct router_call *call) {
    return (uint8_t)(call->age >> TXN_AGE_TS_BITS);
}

/* Leaves its name in queues->name. */
static struct router_batch_queue *find_named(struct router_batch_queues *queues,
                                             const struct router_call *call, uint64_t sequence,
                                             struct slice key) {
    struct buf *name = &queues->name;
    buf_clear(name);
    encode_u8(name, key.len > 0 ? 0 : priority_of(call));
    encode_bytes(name, call->user);
    encode_varint(name, sequence);
    buf_append(name, key);
    struct bytesmap_node *node = bytesmap_get(&queues->by_name, slice_from_buf(name));
    return node ? CONTAINER_OF(node, struct router_batch_queue, by_name) : NULL;
}

static struct router_batch_queue *find_queue(struct router_batch_queues *queues,
                                             const struct router_call *call, struct slice key) {
    return find_named(queues, call, 0, key);
}

/* Until many writes are under way, each overwritten key has a queue, which sees from its first
 * write on whether it is contended. */
static bool pools_cold_keys(struct router_batch_queues *queues, const struct router_call *call) {
    if (queues->by_name.count >= ROUTER_LONE_WRITES_MAX_DEFAULT) return true;
    const struct router_batch_queue *common = find_queue(queues, call, SLICE_EMPTY);
    return common && queues->router->now_us < common->contended_until_us;
}

/* The estimate may be too low, so a key is not cold while a write takes its turn there. */
static bool is_cold(const struct router_batch_queues *queues, struct slice key, uint32_t heat) {
    return heat <= ROUTER_COLD_KEY_HEAT_MAX &&
           coordinator_key_queue_length(queues->turns, key) == 0;
}

/* Counts the write's keys, and returns that of its queue. The first one that it overwrites gives
 * way only to a clearly hotter one, or writes with two equally hot keys would fall into two queues.
 * Escrow adds always count: a member that overwrote their key would keep all of them out. */
static struct slice choose_key(struct router_batch_queues *queues, const struct router_call *call,
                               const struct txn_command *command) {
    struct slice first = first_overwritten(command), hottest = first;
    uint32_t first_heat = 0, most_heat = 0;
    bool contends = false;
    for (const struct txn_op *op = command->ops; op < command->ops + command->op_count; op++) {
        if (!op->escrow && !router_batch_queue_takes_turns(command, op)) continue;
        uint32_t heat = router_key_heat_note(&queues->heat, op->key);
        if (op->escrow)
            heat /= ESCROW_HEAT_DIVISOR;
        else if (!txn_key_is_reserved(op->key))
            contends |= !is_cold(queues, op->key, op->tracked ? heat / LEASED_HEAT_DIVISOR : heat);
        if (slice_equal(op->key, first)) first_heat = heat;
        if (!is_clearly_hotter(heat, most_heat)) continue;
        hottest = op->key;
        most_heat = heat;
    }
    if (first.len == 0) return first;
    if (!contends && pools_cold_keys(queues, call)) return SLICE_EMPTY;
    return is_clearly_hotter(most_heat, first_heat) ? hottest : first;
}

/* Of the attempts that have read one key and overwrite it, a batch would settle only one. */
static bool attempt_contends(struct router_batch_queues *queues,
                             const struct txn_command *command) {
    bool contends = false;
    for (const struct txn_op *op = command->ops; op < command->ops + command->op_count; op++)
        if (router_batch_queue_takes_turns(command, op))
            contends |= !is_cold(queues, op->key, router_key_heat_note(&queues->heat, op->key));
    return contends;
}

static struct router_batch_queue *queue_for(struct router_batch_queues *queues,
                                            const struct router_call *call, uint64_t sequence,
                                            struct slice key) {
    const struct buf *name = &queues->name;
    struct router_batch_queue *queue = find_named(queues, call, sequence, key);
    if (queue) return queue;
    queue = memory_alloc(sizeof(*queue) + name->len);
    *queue = (struct router_batch_queue){.queues = queues,
                                         .alarm.fire = on_alarm,
                                         .room = TXN_PART_MEMBERS_MAX,
                                         .flush = 1,
                                         .is_sequence = sequence != 0,
                                         .priority = priority_of(call)};
    memcpy(queue->name, name->data, name->len);
    queue->key = slice_make(queue->name + name->len - key.len, key.len);
    list_init(&queue->places);
    list_init(&queue->in_due);
    bytesmap_put(&queues->by_name, &queue->by_name, slice_make(queue->name, name->len));
    return queue;
}

/* ---- the places of writes ---- */

static void vacate(struct router_batch_queue_place *place) {
    struct router_batch_queue *queue = place->queue;
    if (place->flush == queue->flush) queue->under_way--;
    place->flush = 0;
    if (!place->waits) return;
    place->waits = false;
    list_remove(&place->in_queue);
    queue->waiting--;
    queue->queues->waiting--;
}

static void wait_before(struct router_batch_queue_place *place, struct list_node *next) {
    place->waits = true;
    list_insert_before(next, &place->in_queue);
    place->queue->waiting++;
    place->queue->queues->waiting++;
    review(place->queue);
}

static void add_to_flush(struct router_batch_queue_place *place) {
    struct router_batch_queue *queue = place->queue;
    place->flush = queue->flush;
    queue->under_way++;
    queue->flushed_us = queue->queues->router->now_us;
    review(queue);
}

/* Two writes of one key are contention, since one would wait for the other anyway. */
static bool is_contended(struct router_batch_queue *queue) {
    const struct router *router = queue->queues->router;
    uint32_t room = router->config.lone_writes_max;
    if (room == 0) room = queue->key.len > 0 ? 1 : ROUTER_LONE_WRITES_MAX_DEFAULT;
    const uint32_t turns =
        queue->key.len > 0 ? coordinator_key_queue_length(queue->queues->turns, queue->key) : 0;
    if (queue->waiting + queue->under_way + (turns > 0 ? turns - 1 : 0) >= room)
        queue->queues->contended_until_us = queue->contended_until_us =
            router->now_us + ROUTER_BATCH_CONTENDED_US;
    return router->now_us < queue->contended_until_us;
}

/* Only unbatched writes get a key in the order of their priorities (wait/keys.c). */
static bool is_mixed(struct router_batch_queue *queue, const struct router_call *call) {
    uint64_t now_us = call->router->now_us;
    if (priority_of(call) != queue->priority)
        queue->mixed_until_us = now_us + ROUTER_BATCH_CONTENDED_US;
    return now_us < queue->mixed_until_us;
}

enum router_unbatched_cause router_batch_queue_enter(struct router_batch_queues *queues,
                                                     struct router_batch_queue_place *place,
                                                     const struct router_call *call,
                                                     const struct txn_command *command) {
    ASSERT(!place->queue);
    enum router_unbatched_cause cause = router_unbatched_cause_of(command);
    if (cause != ROUTER_UNBATCHED_NO_CAUSE) return cause;
    if (queues->router->now_us < queues->closed_until_us) return ROUTER_UNBATCHED_TROUBLE;
    const bool is_attempt = txn_command_is_attempt(command);
    if (is_attempt && (call->holds_claims || attempt_contends(queues, command)))
        return ROUTER_UNBATCHED_TRANSACTION;
    struct router_batch_queue *queue =
        queue_for(queues, call, 0, is_attempt ? SLICE_EMPTY : choose_key(queues, call, command));
    if (is_mixed(queue, call)) return ROUTER_UNBATCHED_PRIORITY;
    place->queue = queue;
    place->queue->writes++;
    if (!is_contended(place->queue)) {
        add_to_flush(place);
        return ROUTER_UNBATCHED_QUIET;
    }
    wait_before(place, &place->queue->places);
    return ROUTER_UNBATCHED_NO_CAUSE;
}

bool router_batch_queue_enter_forwarded(struct router_batch_queues *queues,
                                        struct router_batch_queue_place *place,
                                        const struct router_call *call,
                                        const struct txn_command *command) {
    if (router_batch_queue_enter(queues, place, call, command) == ROUTER_UNBATCHED_QUIET) {
        vacate(place);
        wait_before(place, &place->queue->places);
    }
    if (place->waits) place->queue->proxies_until = place->queue->flush + 2;
    return place->waits;
}

bool router_batch_queue_enter_sequence(struct router_batch_queues *queues,
                                       struct router_batch_queue_place *place,
                                       const struct router_call *call,
                                       const struct txn_command *command, uint64_t sequence) {
    if (!admits(command) || queues->router->now_us < queues->closed_until_us) return false;
    router_batch_queue_join(queue_for(queues, call, sequence, SLICE_EMPTY), place);
    return true;
}

bool router_batch_queues_have_sequence(struct router_batch_queues *queues,
                                       const struct router_call *call, uint64_t sequence) {
    const struct router_batch_queue *queue = find_named(queues, call, sequence, SLICE_EMPTY);
    return queue && queue->waiting > 0;
}

static bool flushes_soon(const struct router_batch_queue *queue) {
    return queue->under_way == 0 && is_held(queue) &&
           queue->held_until_us <=
               queue->queues->router->now_us + bound_us(queue, DELAY_ESCROW_JOIN);
}

/* Unbatched, the write would wait at the leader, and keep the next batch out meanwhile. */
static bool keeps_key_locked(const struct router_batch_queue *queue,
                             const struct router_call *call) {
    uint64_t now_us = call->router->now_us;
    return bound_us(queue, DELAY_HOT_KEY_JOIN) > 0 && now_us < queue->contended_until_us &&
           now_us >= queue->mixed_until_us && priority_of(call) == queue->priority;
}

struct router_batch_queue *router_batch_queues_find_flushing(struct router_batch_queues *queues,
                                                             struct router_call *call) {
    struct router *router = queues->router;
    if (router->now_us >= queues->contended_until_us || call->service != CALL_CLIENT ||
        call->attempts > 0 || router_call_part(call)->uncertain ||
        call->deadline.node.key < router->now_us + DELAY_HOT_KEY_JOIN_US)
        return NULL;
    const struct txn_command *command = router_write_command(call);
    if (txn_command_is_attempt(command) || !admits(command)) return NULL;
    struct router_batch_queue *queue = find_queue(queues, call, choose_key(queues, call, command));
    if (!queue) return NULL;
    if (queue->key.len > 0) return keeps_key_locked(queue, call) ? queue : NULL;
    return flushes_soon(queue) && txn_command_has_escrow(command) ? queue : NULL;
}

void router_batch_queue_join(struct router_batch_queue *queue,
                             struct router_batch_queue_place *place) {
    ASSERT(!place->queue);
    place->queue = queue;
    queue->writes++;
    wait_before(place, &queue->places);
}

void router_batch_queue_leave(struct router_batch_queue_place *place) {
    if (!place->queue) return;
    place->queue->writes--;
    router_batch_queue_settle(place);
    place->queue = NULL;
}

void router_batch_queue_settle(struct router_batch_queue_place *place) {
    vacate(place);
    review(place->queue);
}

void router_batch_queue_expect_return(const struct router_batch_queue_place *place) {
    struct router_batch_queue *queue = place->queue;
    uint64_t now_us = queue->queues->router->now_us;
    if (place->flush != queue->flush) return;
    queue->expected = (uint32_t)min_u64(queue->waiting + queue->under_way, TXN_PART_MEMBERS_MAX);
    const uint64_t most_us =
        max_u64(bound_us(queue, DELAY_CALLERS), proxy_bound_us(queue, DELAY_PROXY_CALLERS));
    /* The answer to a forwarded write and its caller's next write each take one more hop. */
    const uint64_t taken_us = now_us - queue->flushed_us;
    const uint64_t return_us = queue->flush < queue->proxies_until ? taken_us : taken_us / 2;
    queue->held_until_us = now_us + min_u64(return_us, most_us);
}

void router_batch_queue_wait_again(struct router_batch_queue_place *place, uint64_t pause_us) {
    if (pause_us > 0) {
        place->queue->held_until_us = place->queue->queues->router->now_us + pause_us;
        place->queue->expected = UINT32_MAX;
    }
    vacate(place);
    wait_before(place, place->queue->places.next);
}

struct router_batch_queue *router_batch_queues_flush(struct router_batch_queues *queues) {
    if (list_empty(&queues->due)) return NULL;
    struct router_batch_queue *queue =
        CONTAINER_OF(queues->due.next, struct router_batch_queue, in_due);
    queue->flush++;
    queue->under_way = queue->expected = 0;
    queue->left_behind = false;
    return queue;
}

void router_batch_queue_flush_again(struct router_batch_queue *queue) {
    queue->left_behind = true;
    review(queue);
}

struct router_batch_queue_place *router_batch_queue_take_next(struct router_batch_queue *queue) {
    if (queue->waiting == 0) return NULL;
    struct router_batch_queue_place *place =
        CONTAINER_OF(queue->places.next, struct router_batch_queue_place, in_queue);
    vacate(place);
    add_to_flush(place);
    return place;
}
