/* Writes that take turns at a contended key (wait.h). After a write has met a transaction's lock,
 * it lines up with this router's other writes of that key. Otherwise each would lock some ranges,
 * roll back, and obstruct the one that could commit.
 *
 * Exactly one write of a line is awake, its head. The others follow it oldest first. A turn is
 * needed only for a transaction of the write's own: any write may leave the line for a group.
 * A write with guards never lines up, since its reads would grow old. */
#include "router/coordinator/transaction.h"
#include "router/coordinator/wait/queue.h"
#include "txn/locks/priority.h"

/* A write is woken when its turn has come. So often it looks whether a group would take it. */
#define LOOK_AGAIN_US 1000000U

/* Its name is the key. */
static struct sleep_line *find_line(const struct coordinator_sleep_lines *lines, struct slice key) {
    struct bytesmap_node *node = bytesmap_get(&lines->for_keys, key);
    return node ? CONTAINER_OF(node, struct sleep_line, by_name) : NULL;
}

uint32_t coordinator_key_line_length(const struct coordinator_sleep_lines *lines,
                                     struct slice key) {
    const struct sleep_line *line = find_line(lines, key);
    return line ? line->awake_count + line->asleep_count : 0;
}

static struct coordinator_client *client_at(const struct list_node *link) {
    return sleep_place_of(link)->client;
}

/* Searches from the back, where most writes belong. */
static void take_place_by_age(struct coordinator_client *client, struct sleep_line *line) {
    struct sleep_place *place = &client->sleep.for_key;
    struct list_node *next = &line->asleep;
    while (next->prev != &line->asleep && client_at(next->prev)->call->age > client->call->age)
        next = next->prev;
    sleep_place_take(place, line, client);
    list_remove(&place->link);
    list_insert_before(next, &place->link);
}

/* Others wait for the new head, so its back-off ends. */
static void pass_turn(struct sleep_line *line) {
    ASSERT_CMP(line->awake_count, ==, 0);
    sleep_line_wake_first(line);
    coordinator_sleep_hurry(client_at(line->awake.next));
}

/* Escrows share their key, so they need no turn. */
void coordinator_key_join(struct coordinator_client *client, const struct txn_command *command,
                          struct slice key) {
    struct coordinator_sleep_lines *lines = &client->coordinator->sleep_lines;
    bool needs_turn = false;
    for (uint32_t i = 0; i < command->op_count && !needs_turn; i++)
        needs_turn = !command->ops[i].escrow && slice_equal(command->ops[i].key, key);
    if (!needs_turn || client->sleep.for_key.line) return;
    struct sleep_line *line = find_line(lines, key);
    if (!line) {
        line = MEMORY_NEW(struct sleep_line);
        sleep_line_init(line, client->coordinator, &lines->for_keys, key);
    }
    take_place_by_age(client, line);
    if (line->awake_count == 0) sleep_line_wake_first(line);
}

void coordinator_key_join_any(struct coordinator_client *client,
                              const struct txn_command *command) {
    for (uint32_t i = 0; i < command->op_count && !client->sleep.for_key.line; i++) {
        if (command->ops[i].escrow) continue;
        struct sleep_line *line = find_line(&client->coordinator->sleep_lines, command->ops[i].key);
        if (line) take_place_by_age(client, line);
    }
}

void coordinator_key_leave(struct coordinator_client *client) {
    struct sleep_line *line = client->sleep.for_key.line;
    sleep_place_leave(&client->sleep.for_key);
    if (!line || line->awake_count > 0) return;
    if (line->asleep_count > 0) {
        pass_turn(line);
        return;
    }
    sleep_line_done(line);
    memory_free(line);
}

struct coordinator_client *coordinator_key_head(const struct coordinator_client *client) {
    const struct sleep_line *line = client->sleep.for_key.line;
    return line ? client_at(line->awake.next) : NULL;
}

/* A lower priority may starve, and a higher one must not starve behind it. */
static void yield_to_higher_priority(struct coordinator_client *head) {
    struct sleep_line *line = head->sleep.for_key.line;
    const uint64_t oldest_of_priority = head->call->age >> TXN_AGE_TS_BITS << TXN_AGE_TS_BITS;
    if (line->asleep_count == 0 || client_at(line->asleep.next)->call->age >= oldest_of_priority)
        return;
    sleep_place_leave(&head->sleep.for_key);
    take_place_by_age(head, line);
    pass_turn(line);
}

bool coordinator_key_take_turn(struct coordinator_client *client) {
    const struct txn_command *command = router_write_command(client->call);
    if (client->coordinator->sleep_lines.for_keys.count == 0 ||
        command->guard_count > txn_command_is_attempt(command))
        return true;
    coordinator_key_join_any(client, command);
    if (coordinator_key_head(client) == client) yield_to_higher_priority(client);
    return !client->sleep.for_key.is_asleep;
}

void coordinator_key_await_turn(struct coordinator_client *client) {
    ASSERT(client->sleep.for_key.is_asleep);
    coordinator_sleep_park(client, client->call->router->now_us + LOOK_AGAIN_US);
}
