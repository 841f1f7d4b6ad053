/* Members that a range has left out of their group (wait.h). A verdict names no holder, and often
 * there is none: near a bound, the adds of one group put each other in doubt. Were all of them to
 * join the next group, most would be left out again.
 *
 * So only a *window* of them is awake. It grows by one for each that gets further, and shrinks by
 * two for each that is left out again. It therefore settles where two retries in three succeed.
 * A member that is left out again stays first, so it soon goes alone and finds the holder. */
#include "base/numbers.h"
#include "router/coordinator/transaction.h"
#include "router/coordinator/wait/queue.h"

#define FIRST_WINDOW 8U
#define MISS_COST 2U
/* Those that are awake may be held up by something else. So they are waited for only so long. */
#define PATIENCE_US 250000U

/* Its name is the key for which its writes were probably left out. */
struct retry_line {
    struct sleep_line line;
    uint32_t window;
};

/* After every change. It frees a line that has no writes. */
static void review(struct retry_line *retries) {
    struct sleep_line *line = &retries->line;
    while (line->asleep_count > 0 && line->awake_count < retries->window)
        sleep_line_wake_first(line);
    if (line->awake_count > 0) return;
    router_timer_clear(line->coordinator->router, &retries->line.alarm.timer);
    sleep_line_done(line);
    memory_free(retries);
}

static void widen(struct retry_line *retries, uint32_t more) {
    struct router *router = retries->line.coordinator->router;
    retries->window = (uint32_t)min_u64(retries->window + more, TXN_GROUP_MEMBERS_MAX);
    const struct route *route = route_cache_find(&router->cache, retries->line.by_name.key);
    const uint64_t grace_us = route ? router_silence_grace_us(router, route->leader_node) : 0;
    router_timer_set(router, &retries->line.alarm.timer,
                     router->now_us + max_u64(PATIENCE_US, grace_us));
}

static void on_alarm(struct router_alarm *alarm) {
    struct retry_line *retries = CONTAINER_OF(alarm, struct retry_line, line.alarm);
    LIST_FOR_EACH_SAFE (link, &retries->line.awake)
        sleep_place_leave(sleep_place_of(link));
    widen(retries, retries->window);
    review(retries);
}

static struct retry_line *line_for(struct router_coordinator *coordinator, struct slice key) {
    struct bytesmap *table = &coordinator->sleep_lines.for_retries;
    struct bytesmap_node *node = bytesmap_get(table, key);
    if (node) return CONTAINER_OF(node, struct retry_line, line.by_name);
    struct retry_line *retries = MEMORY_NEW(struct retry_line);
    sleep_line_init(&retries->line, coordinator, table, key);
    retries->line.alarm.fire = on_alarm;
    widen(retries, FIRST_WINDOW);
    return retries;
}

/* Of its keys in that part, the one that members which were left out have named most often. */
static struct slice guess_key(const struct participant *part, const struct txn_command *command) {
    struct router_key_heat *heat = &part->transaction->coordinator->sleep_lines.left_outs;
    struct slice hottest = command->ops->key;
    uint32_t most = 0;
    for (uint32_t i = 0; i < command->op_count + command->guard_count; i++) {
        const struct slice key = coordinator_key_at(command, i);
        if (slice_compare(key, part->key) < 0 || slice_compare(key, part->last) > 0) continue;
        const uint32_t count = 1 + router_key_heat_note(heat, key);
        if (count <= most) continue;
        hottest = key;
        most = count;
    }
    return hottest;
}

void coordinator_retry_join(struct coordinator_client *client, const struct participant *part,
                            uint32_t op) {
    struct sleep_place *place = &client->sleep.for_retry;
    const struct txn_command *command = router_write_command(client->call);
    const struct slice key =
        op > 0 && op < command->op_count ? command->ops[op].key : guess_key(part, command);
    struct retry_line *retries = line_for(client->coordinator, key);
    const bool was_here = place->line == &retries->line;
    if (was_here) {
        retries->window -= (uint32_t)min_u64(retries->window - 1, MISS_COST);
        sleep_place_leave(place);
    } else {
        coordinator_retry_leave(client);
    }
    sleep_place_take(place, &retries->line, client);
    if (was_here || client->call->age < txn_age(TXN_PRIORITY_NORMAL, 0)) {
        list_remove(&place->link);
        list_push_front(&retries->line.asleep, &place->link);
    }
    review(retries);
    coordinator_lock_join_lasting(client, key);
}

void coordinator_retry_leave(struct coordinator_client *client) {
    struct sleep_place *place = &client->sleep.for_retry;
    if (!place->line) return;
    struct retry_line *retries = CONTAINER_OF(place->line, struct retry_line, line);
    if (!place->is_asleep) widen(retries, 1);
    sleep_place_leave(place);
    review(retries);
}
