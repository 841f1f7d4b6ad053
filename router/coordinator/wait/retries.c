/* Members that a range has left out of their batch (wait.h). A vote names no holder, and often
 * there is none: near a bound, the adds of one batch put each other in doubt. Were all of them to
 * join the next batch, most would be left out again.
 *
 * So only a *window* of them is awake. It grows by one for each that gets further, and shrinks by
 * two for each that is left out again. It therefore settles where two retries in three succeed. A
 * member that is left out again stays first, so it soon commits unbatched and finds the holder. */
#include "base/numbers.h"
#include "router/coordinator/internal.h"
#include "router/coordinator/wait/queue.h"

#define FIRST_WINDOW 8U
#define MISS_COST 2U
/* Those that are awake may be held up by something else. So they are waited for only so long. */
#define TIMEOUT_US 250000U

/* Its name is the key for which its writes were probably left out. */
struct retry_queue {
    struct wait_queue queue;
    uint32_t window;
};

/* After every change. It frees a queue that has no writes. */
static void review(struct retry_queue *retries) {
    struct wait_queue *queue = &retries->queue;
    while (queue->blocked_count > 0 && queue->awake_count < retries->window)
        wait_queue_wake_first(queue);
    if (queue->awake_count > 0) return;
    router_timer_clear(queue->coordinator->router, &retries->queue.alarm.timer);
    wait_queue_done(queue);
    memory_free(retries);
}

static void widen(struct retry_queue *retries, uint32_t more) {
    struct router *router = retries->queue.coordinator->router;
    retries->window = (uint32_t)min_u64(retries->window + more, TXN_GROUP_MEMBERS_MAX);
    const struct route *route = route_cache_find(&router->cache, retries->queue.by_name.key);
    const uint64_t grace_us = route ? router_silence_grace_us(router, route->leader_node) : 0;
    router_timer_set(router, &retries->queue.alarm.timer,
                     router->now_us + max_u64(TIMEOUT_US, grace_us));
}

static void on_alarm(struct router_alarm *alarm) {
    struct retry_queue *retries = CONTAINER_OF(alarm, struct retry_queue, queue.alarm);
    LIST_FOR_EACH_SAFE (link, &retries->queue.awake)
        wait_place_leave(wait_place_of(link));
    widen(retries, retries->window);
    review(retries);
}

static struct retry_queue *queue_for(struct router_coordinator *coordinator, struct slice key) {
    struct bytesmap *table = &coordinator->wait_queues.for_retries;
    struct bytesmap_node *node = bytesmap_get(table, key);
    if (node) return CONTAINER_OF(node, struct retry_queue, queue.by_name);
    struct retry_queue *retries = MEMORY_NEW(struct retry_queue);
    wait_queue_init(&retries->queue, coordinator, table, key);
    retries->queue.alarm.fire = on_alarm;
    widen(retries, FIRST_WINDOW);
    return retries;
}

/* Of its keys in that part, the one that members which were left out have named most often. */
static struct slice guess_key(const struct participant *participant,
                              const struct txn_command *command) {
    struct router_key_heat *heat = &participant->transaction->coordinator->wait_queues.left_outs;
    struct slice hottest = command->ops->key;
    uint32_t most = 0;
    for (uint32_t i = 0; i < command->op_count + command->guard_count; i++) {
        const struct slice key = coordinator_key_at(command, i);
        if (slice_compare(key, participant->key) < 0 || slice_compare(key, participant->last) > 0)
            continue;
        const uint32_t count = 1 + router_key_heat_note(heat, key);
        if (count <= most) continue;
        hottest = key;
        most = count;
    }
    return hottest;
}

void coordinator_retry_join(struct coordinator_client *client,
                            const struct participant *participant, uint32_t op) {
    struct wait_place *place = &client->wait.for_retry;
    const struct txn_command *command = router_write_command(client->call);
    const struct slice key =
        op > 0 && op < command->op_count ? command->ops[op].key : guess_key(participant, command);
    struct retry_queue *retries = queue_for(client->coordinator, key);
    const bool was_here = place->queue == &retries->queue;
    if (was_here) {
        retries->window -= (uint32_t)min_u64(retries->window - 1, MISS_COST);
        wait_place_leave(place);
    } else {
        coordinator_retry_leave(client);
    }
    wait_place_take(place, &retries->queue, client);
    if (was_here || client->call->age < txn_age(TXN_PRIORITY_NORMAL, 0)) {
        list_remove(&place->link);
        list_push_front(&retries->queue.blocked, &place->link);
    }
    review(retries);
    coordinator_lock_join_lasting(client, key);
}

void coordinator_retry_leave(struct coordinator_client *client) {
    struct wait_place *place = &client->wait.for_retry;
    if (!place->queue) return;
    struct retry_queue *retries = CONTAINER_OF(place->queue, struct retry_queue, queue);
    if (!place->is_blocked) widen(retries, 1);
    wait_place_leave(place);
    review(retries);
}
