/* What the queues of all kinds share: how a write parks, and how it wakes. */
#include "router/coordinator/wait/queue.h"

#include "base/numbers.h"
#include "range/protocol/client_name.h"
#include "router/coordinator/internal.h"

/* A write whose queue may miss its turn parks for this multiple of the time that it has taken. */
#define UNSURE_FACTOR 2U

/* ---- writes ---- */

static uint64_t end_us_of(const struct wait_place *place) {
    return place->is_blocked ? place->until_us : 0;
}

/* A turn at a key does not count, since a write needs none to join a batch. */
uint64_t coordinator_wait_end_us(const struct coordinator_wait *wait) {
    return max_u64(max_u64(end_us_of(&wait->for_claims), end_us_of(&wait->for_lock)),
                   end_us_of(&wait->for_retry));
}

bool coordinator_wait_is_due(const struct coordinator_client *client) {
    return client->call->router->now_us < coordinator_wait_end_us(&client->wait);
}

void coordinator_wait_park(struct coordinator_client *client, uint64_t until_us) {
    struct router_call *call = client->call;
    struct router_part *part = router_call_part(call);
    until_us = min_u64(until_us, call->deadline.node.key + 1);
    coordinator_write_enter(client, WRITE_PARKED);
    if (part->locks_met == 0) part->locks_met = 1;
    router_admit_rest(call);
    router_part_pause(part, until_us - min_u64(until_us, call->router->now_us));
}

void coordinator_wait_look_again(const struct coordinator_client *client) {
    if (client->state == WRITE_PARKED) router_part_ready(router_call_part(client->call));
}

void coordinator_wait_hurry(struct coordinator_client *client) {
    struct router_part *part = router_call_part(client->call);
    if (part->state != PART_PAUSED || client->call->admittance.ticket.line) return;
    if (client->state != WRITE_PARKED) coordinator_write_enter(client, WRITE_PARKED);
    router_part_ready(part);
}

bool coordinator_wait_is_blocked(const struct coordinator_wait *wait) {
    return coordinator_wait_end_us(wait) > 0 || wait->for_key.is_blocked;
}

bool coordinator_wait_is_queued(const struct coordinator_wait *wait) {
    return wait->for_claims.queue || wait->for_lock.queue || wait->for_retry.queue ||
           wait->for_key.queue;
}

static bool will_wake(const struct wait_place *place) {
    return !place->is_blocked || place->queue->is_asking ||
           place->queue->alarm.timer.node.slot != 0;
}

bool coordinator_wait_will_end(const struct coordinator_client *client) {
    const struct coordinator_wait *wait = &client->wait;
    if (wait->for_key.queue && wait->for_key.queue->awake_count != 1) return false;
    return will_wake(&wait->for_claims) && will_wake(&wait->for_lock) &&
           will_wake(&wait->for_retry);
}

void coordinator_wait_done(struct coordinator_client *client) {
    struct coordinator_wait *wait = &client->wait;
    ASSERT(!coordinator_wait_is_queued(wait));
    buf_done(&wait->refused_at[0]);
    buf_done(&wait->refused_at[1]);
}

/* ---- places ---- */

void wait_place_doubt(struct wait_place *place) {
    const struct router_call *call = place->client->call;
    const uint64_t now_us = call->router->now_us;
    place->until_us = now_us + UNSURE_FACTOR * (now_us - call->begun_us);
}

void wait_place_take(struct wait_place *place, struct wait_queue *queue,
                     struct coordinator_client *client) {
    ASSERT(!place->queue && queue->table);
    *place = (struct wait_place){
        .queue = queue, .client = client, .is_blocked = true, .until_us = UINT64_MAX};
    list_push_back(&queue->blocked, &place->link);
    queue->blocked_count++;
}

void wait_place_leave(struct wait_place *place) {
    if (!place->queue) return;
    if (place->is_blocked)
        place->queue->blocked_count--;
    else
        place->queue->awake_count--;
    list_remove(&place->link);
    *place = (struct wait_place){0};
}

/* ---- queues ---- */

void wait_queue_init(struct wait_queue *queue, struct router_coordinator *coordinator,
                     struct bytesmap *table, struct slice name) {
    *queue = (struct wait_queue){.table = table, .coordinator = coordinator};
    arena_init(&queue->arena, WAIT_ARENA_BLOCK_BYTES);
    list_init(&queue->blocked);
    list_init(&queue->awake);
    bytesmap_put(table, &queue->by_name, arena_copy(&queue->arena, name));
}

void wait_queue_close(struct wait_queue *queue) {
    if (queue->table) ASSERT(bytesmap_remove(queue->table, queue->by_name.key));
    queue->table = NULL;
}

/* A write that is not parked yet ends its own pause first, so rivals still back off. */
void wait_queue_wake_first(struct wait_queue *queue) {
    ASSERT_CMP(queue->blocked_count, >, 0);
    struct wait_place *place = wait_place_of(list_pop_front(&queue->blocked));
    list_push_back(&queue->awake, &place->link);
    queue->blocked_count--;
    queue->awake_count++;
    place->is_blocked = false;
    coordinator_wait_look_again(place->client);
}

void wait_queue_hurry_all(struct wait_queue *queue) {
    while (queue->blocked_count > 0) {
        struct coordinator_client *client = wait_place_of(queue->blocked.next)->client;
        wait_queue_wake_first(queue);
        router_call_part(client->call)->pauses = 0;
        coordinator_wait_hurry(client);
    }
}

void wait_queue_done(struct wait_queue *queue) {
    while (queue->blocked_count > 0)
        wait_queue_wake_first(queue);
    LIST_FOR_EACH_SAFE (link, &queue->awake)
        wait_place_leave(wait_place_of(link));
    wait_queue_close(queue);
    arena_done(&queue->arena);
}

void wait_queue_describe(const struct wait_queue *queue, struct arena *arena,
                         struct range_claim *claim) {
    ASSERT_CMP(queue->blocked_count, >, 0);
    const struct router_call *first = wait_place_of(queue->blocked.next)->client->call;
    claim->client = range_client_name_encode(account_caller(first->admittance.account), arena);
    claim->sleepers = queue->blocked_count;
}

void coordinator_wait_queues_done(struct coordinator_wait_queues *queues) {
    ASSERT_CMP(queues->for_claims.count + queues->for_locks.count + queues->for_retries.count, ==,
               0);
    ASSERT_CMP(queues->for_keys.count, ==, 0);
    bytesmap_done(&queues->for_keys);
    bytesmap_done(&queues->for_claims);
    bytesmap_done(&queues->for_locks);
    bytesmap_done(&queues->for_retries);
    bytesmap_done(&queues->lasting);
}
