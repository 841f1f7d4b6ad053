/* Writes that take turns at a contended key (wait.h). After a write has met a transaction's lock,
 * it queues with this router's other writes of that key. Otherwise each would lock some ranges,
 * roll back, and obstruct the one that could commit.
 *
 * Exactly one write of a queue is awake, its head. The others follow it oldest first. A turn is
 * needed only for a transaction of the write's own: any write may leave the queue for a batch.
 * A write with guards never queues, since its reads would grow old. */
#include "router/coordinator/internal.h"
#include "router/coordinator/wait/queue.h"
#include "txn/locks/priority.h"

/* A write is woken when its turn has come. So often it looks whether a batch would take it. */
#define LOOK_AGAIN_US 1000000U

/* Its name is the key. */
static struct wait_queue *find_queue(const struct coordinator_wait_queues *queues,
                                     struct slice key) {
    struct bytesmap_node *node = bytesmap_get(&queues->for_keys, key);
    return node ? CONTAINER_OF(node, struct wait_queue, by_name) : NULL;
}

uint32_t coordinator_key_queue_length(const struct coordinator_wait_queues *queues,
                                      struct slice key) {
    const struct wait_queue *queue = find_queue(queues, key);
    return queue ? queue->awake_count + queue->blocked_count : 0;
}

static struct coordinator_client *client_at(const struct list_node *link) {
    return wait_place_of(link)->client;
}

/* Searches from the back, where most writes belong. */
static void take_place_by_age(struct coordinator_client *client, struct wait_queue *queue) {
    struct wait_place *place = &client->wait.for_key;
    struct list_node *next = &queue->blocked;
    while (next->prev != &queue->blocked && client_at(next->prev)->call->age > client->call->age)
        next = next->prev;
    wait_place_take(place, queue, client);
    list_remove(&place->link);
    list_insert_before(next, &place->link);
}

/* Others wait for the new head, so its back-off ends. */
static void pass_turn(struct wait_queue *queue) {
    ASSERT_CMP(queue->awake_count, ==, 0);
    wait_queue_wake_first(queue);
    coordinator_wait_hurry(client_at(queue->awake.next));
}

/* Escrows share their key, so they need no turn. */
void coordinator_key_join(struct coordinator_client *client, const struct txn_command *command,
                          struct slice key) {
    struct coordinator_wait_queues *queues = &client->coordinator->wait_queues;
    bool needs_turn = false;
    for (uint32_t i = 0; i < command->op_count && !needs_turn; i++)
        needs_turn = !command->ops[i].escrow && slice_equal(command->ops[i].key, key);
    if (!needs_turn || client->wait.for_key.queue) return;
    struct wait_queue *queue = find_queue(queues, key);
    if (!queue) {
        queue = MEMORY_NEW(struct wait_queue);
        wait_queue_init(queue, client->coordinator, &queues->for_keys, key);
    }
    take_place_by_age(client, queue);
    if (queue->awake_count == 0) wait_queue_wake_first(queue);
}

void coordinator_key_join_any(struct coordinator_client *client,
                              const struct txn_command *command) {
    for (uint32_t i = 0; i < command->op_count && !client->wait.for_key.queue; i++) {
        if (command->ops[i].escrow) continue;
        struct wait_queue *queue =
            find_queue(&client->coordinator->wait_queues, command->ops[i].key);
        if (queue) take_place_by_age(client, queue);
    }
}

void coordinator_key_leave(struct coordinator_client *client) {
    struct wait_queue *queue = client->wait.for_key.queue;
    wait_place_leave(&client->wait.for_key);
    if (!queue || queue->awake_count > 0) return;
    if (queue->blocked_count > 0) {
        pass_turn(queue);
        return;
    }
    wait_queue_done(queue);
    memory_free(queue);
}

struct coordinator_client *coordinator_key_head(const struct coordinator_client *client) {
    const struct wait_queue *queue = client->wait.for_key.queue;
    return queue ? client_at(queue->awake.next) : NULL;
}

/* A lower priority may starve, and a higher one must not starve behind it. */
static void yield_to_higher_priority(struct coordinator_client *head) {
    struct wait_queue *queue = head->wait.for_key.queue;
    const uint64_t oldest_of_priority = head->call->age >> TXN_AGE_TS_BITS << TXN_AGE_TS_BITS;
    if (queue->blocked_count == 0 ||
        client_at(queue->blocked.next)->call->age >= oldest_of_priority)
        return;
    wait_place_leave(&head->wait.for_key);
    take_place_by_age(head, queue);
    pass_turn(queue);
}

bool coordinator_key_take_turn(struct coordinator_client *client) {
    const struct txn_command *command = router_write_command(client->call);
    if (client->coordinator->wait_queues.for_keys.count == 0 ||
        command->guard_count > txn_command_is_attempt(command))
        return true;
    coordinator_key_join_any(client, command);
    if (coordinator_key_head(client) == client) yield_to_higher_priority(client);
    return !client->wait.for_key.is_blocked;
}

void coordinator_key_await_turn(struct coordinator_client *client) {
    ASSERT(client->wait.for_key.is_blocked);
    coordinator_wait_park(client, client->call->router->now_us + LOOK_AGAIN_US);
}
