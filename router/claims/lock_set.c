#include "router/claims/lock_set.h"

#include <stdlib.h>

static void on_notified(void *ctx, const struct router_reply *reply) {
    /* What is lost is said again, or made up for by the time to live. */
}

void router_txn_notify(const struct router_port *port, struct router_request request) {
    if (request.op == ROUTER_GET && request.key_count == 0) return;
    request.deadline_us = port->now_us(port->ctx) + RANGE_CLAIM_RENEW_US;
    port->submit(port->ctx, &request, on_notified, NULL);
}

bool router_lock_set_want(struct router_lock_set *set, struct arena *arena, struct slice key) {
    if (bytesmap_get(&set->by_key, key)) return true;
    set->key_bytes += key.len;
    if (set->count == TXN_COMMAND_PARTS_MAX || set->key_bytes > TXN_COMMAND_BYTES_MAX) return false;
    if (set->count == set->cap) {
        set->cap = 2 * set->cap + 4;
        struct slice *keys = ARENA_NEW_ARRAY(arena, struct slice, set->cap);
        if (set->count > 0) memcpy(keys, set->keys, set->count * sizeof(*keys));
        set->keys = keys;
    }
    key = arena_copy(arena, key);
    bytesmap_put(&set->by_key, arena_alloc(arena, sizeof(struct bytesmap_node)), key);
    set->keys[set->count++] = key;
    set->sorted = false;
    return true;
}

static int compare_keys(const void *a, const void *b) {
    return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

struct router_request router_lock_set_request(struct router_lock_set *set,
                                              enum range_claim_action action) {
    struct router_request request = {.op = ROUTER_GET,
                                     .claim = &set->claim,
                                     .keys = set->keys,
                                     .key_count =
                                         action == RANGE_CLAIM_RELEASE ? set->count : set->held};
    set->claim.action = action;
    set->claim.then_read = false;
    set->claim.holds_others = set->held > 0;
    if (action != RANGE_CLAIM_ACQUIRE) return request;
    uint32_t wanted = set->count - set->held;
    if (!set->sorted) qsort(set->keys + set->held, wanted, sizeof(*set->keys), compare_keys);
    set->sorted = true;
    request.keys += set->held;
    request.key_count = wanted < RANGE_CLAIM_KEYS_MAX ? wanted : RANGE_CLAIM_KEYS_MAX;
    return request;
}

bool router_lock_set_take(struct router_lock_set *set, const struct router_port *port,
                          const struct router_reply *reply) {
    uint64_t now_us = port->now_us(port->ctx);
    uint32_t before = set->held;
    for (uint32_t i = 0; i < reply->row_count && set->held < set->count; i++, set->held++) {
        if (reply->rows[i].version == RANGE_CLAIM_DEADLOCK) return false;
        if (reply->rows[i].version != RANGE_CLAIM_HELD) break;
    }
    bool blocked = set->held == before;
    set->in_line_until_us = blocked ? now_us + RANGE_CLAIM_RENEW_US : 0;
    if (before > 0 && blocked == set->blocked && now_us < set->renew_us) return true;
    set->renew_us = now_us + RANGE_CLAIM_RENEW_US;
    if (before == 0) return true;
    set->blocked = blocked;
    router_txn_notify(
        port, router_lock_set_request(set, blocked ? RANGE_CLAIM_BLOCKED : RANGE_CLAIM_UNBLOCKED));
    return true;
}

void router_lock_set_take_all(struct router_lock_set *set, const struct router_port *port) {
    if (set->held == 0) set->renew_us = port->now_us(port->ctx) + RANGE_CLAIM_RENEW_US;
    set->held = set->count;
    set->in_line_until_us = 0;
}

void router_lock_set_stop_waiting(struct router_lock_set *set, const struct router_port *port) {
    if (set->blocked) router_txn_notify(port, router_lock_set_request(set, RANGE_CLAIM_UNBLOCKED));
    set->blocked = false;
    router_lock_set_take_all(set, port);
    router_txn_notify(port, router_lock_set_request(set, RANGE_CLAIM_RENEW));
}

void router_lock_set_release(struct router_lock_set *set, const struct router_port *port) {
    router_txn_notify(port, router_lock_set_request(set, RANGE_CLAIM_RELEASE));
    router_lock_set_clear(set);
}

void router_lock_set_clear(struct router_lock_set *set) {
    bytesmap_done(&set->by_key);
    *set = (struct router_lock_set){0};
}
