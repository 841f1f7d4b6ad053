/* The index of a leader's keys by their deadlines (internal.h), and its alarm.
 *
 * Nothing is evicted. Instead, the fuller the worker's indexes are, the sooner a key must be due to
 * enter one. A key that is left out lowers the horizon, and a later search finds it. */
#include "range/expiring/internal.h"

#include "base/memory.h"
#include "base/numbers.h"

#define REACH_MS_MAX 3600000U
#define REACH_HALVINGS 10U /* from empty to full */
/* A search begins so long before the horizon. */
#define SEARCH_LEAD_MS 2000U
/* What the heap and the map keep for a key, with their slack. */
#define SLOT_BYTES 48U
#define SERIAL_BITS 17U

_Static_assert((TXN_DEADLINE_MS_MAX + TXN_TTL_MS_MAX) >> (63 - SERIAL_BITS) == 0,
               "a time has room for a serial");

/* Keys of one millisecond go in the order of their arrival, in which their rows lie close together.
 * What is hastened has the time 0. */
static void push(struct range_replica_expiring *own, struct range_expiring_key *key, uint64_t ms) {
    const uint64_t serial = own->pushed++ & ((1U << SERIAL_BITS) - 1);
    heap_push(&own->by_time, &key->by_time, ms > 0 ? ms << SERIAL_BITS | serial : 0);
}

static uint64_t time_of(const struct heap_node *node) {
    return node->key >> SERIAL_BITS;
}

static size_t bytes_of(size_t key_len) {
    return sizeof(struct range_expiring_key) + key_len + SLOT_BYTES;
}

uint64_t range_index_reach_ms(const struct range_worker *worker) {
    const struct range_worker_expiring *all = worker->expiring;
    const uint64_t halvings = min_u64(all->bytes * REACH_HALVINGS / all->bytes_max, REACH_HALVINGS);
    return range_expiring_now_ms(worker) + (REACH_MS_MAX >> halvings);
}

/* The last quarter is for searches and requests, which writes would otherwise starve. */
bool range_index_has_room(const struct range_worker *worker) {
    return worker->expiring->bytes < worker->expiring->bytes_max + worker->expiring->bytes_max / 4;
}

static struct range_expiring_key *find(const struct range_replica *replica, struct slice key) {
    if (replica->expiring->by_key.count == 0) return NULL;
    struct bytesmap_node *node = bytesmap_get(&replica->expiring->by_key, key);
    return node ? CONTAINER_OF(node, struct range_expiring_key, by_key) : NULL;
}

static struct range_expiring_key *add(struct range_replica *replica,
                                      const struct range_deadline *row) {
    struct range_expiring_key *key = memory_alloc(sizeof(*key) + row->key.len);
    *key = (struct range_expiring_key){.deadline_ms = row->deadline_ms,
                                       .value_bytes = (uint32_t)row->value_bytes};
    memcpy(key->bytes, row->key.data, row->key.len);
    bytesmap_put(&replica->expiring->by_key, &key->by_key, slice_make(key->bytes, row->key.len));
    push(replica->expiring, key, row->deadline_ms + TXN_DUE_MS);
    replica->worker->expiring->bytes += bytes_of(row->key.len);
    return key;
}

static void free_key(struct range_replica *replica, struct range_expiring_key *key) {
    replica->worker->expiring->bytes -= bytes_of(key->by_key.key.len);
    memory_free(key);
}

void range_index_remove(struct range_replica *replica, struct range_expiring_key *key) {
    ASSERT(bytesmap_remove(&replica->expiring->by_key, key->by_key.key) == &key->by_key);
    heap_remove(&replica->expiring->by_time, &key->by_time);
    free_key(replica, key);
    if (replica->expiring->by_key.count == 0) range_index_clear(replica);
}

void range_index_clear(struct range_replica *replica) {
    struct range_replica_expiring *own = replica->expiring;
    for (size_t i = 0; i < own->by_time.count; i++)
        free_key(replica,
                 CONTAINER_OF(own->by_time.entries[i].node, struct range_expiring_key, by_time));
    heap_done(&own->by_time);
    bytesmap_done(&own->by_key);
    own->by_time = (struct heap){0};
    own->by_key = (struct bytesmap){0};
}

void range_index_postpone(struct range_replica *replica, struct range_expiring_key *key,
                          uint64_t until_ms) {
    heap_remove(&replica->expiring->by_time, &key->by_time);
    push(replica->expiring, key, until_ms);
}

static void leave_out(struct range_replica *replica, uint64_t deadline_ms) {
    replica->expiring->horizon_ms = min_u64(replica->expiring->horizon_ms, deadline_ms);
}

void range_index_update(struct range_replica *replica, const struct range_deadline *newest) {
    const struct range_worker_expiring *all = replica->worker->expiring;
    struct range_expiring_key *key = find(replica, newest->key);
    if (!key && newest->deadline_ms == 0) return;
    if (key) key->value_bytes = (uint32_t)newest->value_bytes;
    if (key && key->deadline_ms == newest->deadline_ms) return;
    const bool is_near =
        newest->deadline_ms > 0 && newest->deadline_ms <= range_index_reach_ms(replica->worker);
    if (is_near && key) {
        key->deadline_ms = newest->deadline_ms;
        range_index_postpone(replica, key, newest->deadline_ms + TXN_DUE_MS);
    } else if (is_near && all->bytes < all->bytes_max) {
        (void)add(replica, newest); /* the index has it */
    } else {
        if (key) range_index_remove(replica, key);
        if (newest->deadline_ms > 0) leave_out(replica, newest->deadline_ms);
    }
    range_index_schedule(replica);
}

void range_index_offer(struct range_replica *replica, const struct range_deadline *found) {
    struct range_expiring_key *key = find(replica, found->key);
    if (key && found->deadline_ms < key->deadline_ms) { /* it was in another range meanwhile */
        key->deadline_ms = found->deadline_ms;
        range_index_postpone(replica, key, found->deadline_ms + TXN_DUE_MS);
    }
    if (key) return;
    if (found->deadline_ms <= range_index_reach_ms(replica->worker))
        (void)add(replica, found); /* the index has it */
    else
        leave_out(replica, found->deadline_ms);
}

/* A full index still takes a key for each request, so that the request makes progress. */
void range_index_hasten(struct range_replica *replica, const struct range_deadline *met) {
    struct range_expiring_key *key = find(replica, met->key);
    if (!key && !range_index_has_room(replica->worker) && range_index_next(replica, 0)) return;
    range_index_postpone(replica, key ? key : add(replica, met), 0);
}

struct range_expiring_key *range_index_find_due(const struct range_replica *replica,
                                                struct slice key, uint64_t now_ms) {
    struct range_expiring_key *known = find(replica, key);
    return known && known->deadline_ms + TXN_DUE_MS <= now_ms ? known : NULL;
}

struct range_expiring_key *range_index_next(const struct range_replica *replica, uint64_t now_ms) {
    struct heap_node *first = heap_min(&replica->expiring->by_time);
    return first && time_of(first) <= now_ms
               ? CONTAINER_OF(first, struct range_expiring_key, by_time)
               : NULL;
}

/* ---- the alarm ---- */

uint64_t range_index_search_ms(const struct range_replica_expiring *own) {
    if (own->horizon_ms == RANGE_NEVER_MS || !list_empty(&own->in_searching)) return RANGE_NEVER_MS;
    return max_u64(own->horizon_ms - min_u64(own->horizon_ms, SEARCH_LEAD_MS), own->search_ms);
}

static uint64_t next_alarm_ms(const struct range_replica *replica) {
    const struct range_replica_expiring *own = replica->expiring;
    const struct heap_node *first = heap_min(&own->by_time);
    const bool is_served = own->command || !list_empty(&own->in_due);
    if (first)
        return min_u64(is_served ? RANGE_NEVER_MS : time_of(first), range_index_search_ms(own));
    const bool has_none = own->horizon_ms == RANGE_NEVER_MS && list_empty(&own->in_searching);
    return has_none && replica->range_state.has_deadlines ? own->unmark_ms
                                                          : range_index_search_ms(own);
}

/* An alarm that comes too early does no harm, so one is never moved later. */
void range_index_schedule(struct range_replica *replica) {
    struct heap_node *alarm = &replica->expiring->alarm;
    struct heap *alarms = &replica->worker->expiring->alarms;
    const uint64_t at_ms = next_alarm_ms(replica);
    if (at_ms == RANGE_NEVER_MS || (alarm->slot != 0 && alarm->key <= at_ms)) return;
    heap_remove(alarms, alarm);
    heap_push(alarms, alarm, at_ms);
}
