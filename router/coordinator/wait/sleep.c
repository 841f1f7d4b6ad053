/* What the lines of all kinds share: how a write falls asleep, and how it wakes. */
#include "router/coordinator/wait/queue.h"

#include "base/numbers.h"
#include "range/protocol/client_name.h"
#include "router/coordinator/transaction.h"

/* A write whose line may miss its turn sleeps for this multiple of the time that it has taken. */
#define UNSURE_FACTOR 2U

/* ---- writes ---- */

static uint64_t end_us_of(const struct sleep_place *place) {
    return place->is_asleep ? place->until_us : 0;
}

/* A turn at a key does not count, since a write needs none to join a group. */
uint64_t coordinator_sleep_end_us(const struct coordinator_sleep *sleep) {
    return max_u64(max_u64(end_us_of(&sleep->for_claims), end_us_of(&sleep->for_lock)),
                   end_us_of(&sleep->for_retry));
}

bool coordinator_sleep_is_due(const struct coordinator_client *client) {
    return client->call->router->now_us < coordinator_sleep_end_us(&client->sleep);
}

void coordinator_sleep_park(struct coordinator_client *client, uint64_t until_us) {
    struct router_call *call = client->call;
    struct router_part *part = router_call_part(call);
    until_us = min_u64(until_us, call->deadline.node.key + 1);
    coordinator_write_enter(client, WRITE_PARKED);
    if (part->locks_met == 0) part->locks_met = 1;
    router_admit_rest(call);
    router_part_pause(part, until_us - min_u64(until_us, call->router->now_us));
}

void coordinator_sleep_look_again(const struct coordinator_client *client) {
    if (client->state == WRITE_PARKED) router_part_ready(router_call_part(client->call));
}

void coordinator_sleep_hurry(struct coordinator_client *client) {
    struct router_part *part = router_call_part(client->call);
    if (part->state != PART_PAUSED || client->call->admittance.ticket.line) return;
    if (client->state != WRITE_PARKED) coordinator_write_enter(client, WRITE_PARKED);
    router_part_ready(part);
}

bool coordinator_sleep_is_asleep(const struct coordinator_sleep *sleep) {
    return coordinator_sleep_end_us(sleep) > 0 || sleep->for_key.is_asleep;
}

bool coordinator_sleep_is_in_line(const struct coordinator_sleep *sleep) {
    return sleep->for_claims.line || sleep->for_lock.line || sleep->for_retry.line ||
           sleep->for_key.line;
}

static bool will_wake(const struct sleep_place *place) {
    return !place->is_asleep || place->line->is_asking || place->line->alarm.timer.node.slot != 0;
}

bool coordinator_sleep_will_end(const struct coordinator_client *client) {
    const struct coordinator_sleep *sleep = &client->sleep;
    if (sleep->for_key.line && sleep->for_key.line->awake_count != 1) return false;
    return will_wake(&sleep->for_claims) && will_wake(&sleep->for_lock) &&
           will_wake(&sleep->for_retry);
}

void coordinator_sleep_done(struct coordinator_client *client) {
    struct coordinator_sleep *sleep = &client->sleep;
    ASSERT(!coordinator_sleep_is_in_line(sleep));
    buf_done(&sleep->refused_at[0]);
    buf_done(&sleep->refused_at[1]);
}

/* ---- places ---- */

void sleep_place_doubt(struct sleep_place *place) {
    const struct router_call *call = place->client->call;
    const uint64_t now_us = call->router->now_us;
    place->until_us = now_us + UNSURE_FACTOR * (now_us - call->begun_us);
}

void sleep_place_take(struct sleep_place *place, struct sleep_line *line,
                      struct coordinator_client *client) {
    ASSERT(!place->line && line->table);
    *place = (struct sleep_place){
        .line = line, .client = client, .is_asleep = true, .until_us = UINT64_MAX};
    list_push_back(&line->asleep, &place->link);
    line->asleep_count++;
}

void sleep_place_leave(struct sleep_place *place) {
    if (!place->line) return;
    if (place->is_asleep)
        place->line->asleep_count--;
    else
        place->line->awake_count--;
    list_remove(&place->link);
    *place = (struct sleep_place){0};
}

/* ---- lines ---- */

void sleep_line_init(struct sleep_line *line, struct router_coordinator *coordinator,
                     struct bytesmap *table, struct slice name) {
    *line = (struct sleep_line){.table = table, .coordinator = coordinator};
    arena_init(&line->arena, SLEEP_ARENA_BLOCK_BYTES);
    list_init(&line->asleep);
    list_init(&line->awake);
    bytesmap_put(table, &line->by_name, arena_copy(&line->arena, name));
}

void sleep_line_close(struct sleep_line *line) {
    if (line->table) ASSERT(bytesmap_remove(line->table, line->by_name.key));
    line->table = NULL;
}

/* A write that is not parked yet ends its own pause first, so rivals still back off. */
void sleep_line_wake_first(struct sleep_line *line) {
    ASSERT_CMP(line->asleep_count, >, 0);
    struct sleep_place *place = sleep_place_of(list_pop_front(&line->asleep));
    list_push_back(&line->awake, &place->link);
    line->asleep_count--;
    line->awake_count++;
    place->is_asleep = false;
    coordinator_sleep_look_again(place->client);
}

void sleep_line_done(struct sleep_line *line) {
    while (line->asleep_count > 0)
        sleep_line_wake_first(line);
    LIST_FOR_EACH_SAFE (link, &line->awake)
        sleep_place_leave(sleep_place_of(link));
    sleep_line_close(line);
    arena_done(&line->arena);
}

void sleep_line_describe(const struct sleep_line *line, struct arena *arena,
                         struct range_claim *claim) {
    ASSERT_CMP(line->asleep_count, >, 0);
    const struct router_call *first = sleep_place_of(line->asleep.next)->client->call;
    claim->client = range_client_name_encode(account_caller(first->admittance.account), arena);
    if (feature_is_on(FEATURE_LONG_WAITS, first->router->cluster_version))
        claim->sleepers = line->asleep_count;
}

void coordinator_sleep_lines_done(struct coordinator_sleep_lines *lines) {
    ASSERT_CMP(lines->for_claims.count + lines->for_locks.count + lines->for_retries.count, ==, 0);
    ASSERT_CMP(lines->for_keys.count, ==, 0);
    bytesmap_done(&lines->for_keys);
    bytesmap_done(&lines->for_claims);
    bytesmap_done(&lines->for_locks);
    bytesmap_done(&lines->for_retries);
    bytesmap_done(&lines->lasting);
}
