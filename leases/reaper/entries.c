/* The timers of a span in memory, at about 75 bytes each. */
#include "leases/reaper/span.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/numbers.h"

#define FINISH_US UINT64_C(1000000) /* left to the call that has closed a lease */
#define RETRY_US UINT64_C(500000)
#define SPREAD_US UINT64_C(1000000) /* of retries */
#define TIDY_TTLS 10U /* after so many, a renewed lease sheds the attachments of lost keys */
#define TIDIED_MASK ((1U << SPAN_TIDIED_BITS) - 1)

METRICS_DEFINE(lease, LEASE_METRICS)

_Static_assert(sizeof(struct lease_entry) <= 48, "a node may keep millions of them");
_Static_assert(LEASE_GRACE_MS >= RANGE_RENEW_TTL_MS_MAX,
               "grace_ms is a short lease's time to live");

static struct heap *queue_of(struct lease_span *span, const struct lease_entry *entry) {
    if (entry->is_hold) return &span->queues[LEASE_HOLDS];
    if (entry->in_memory) return &span->queues[LEASE_IN_MEMORY];
    return &span->queues[entry->closed || entry->alone ? LEASE_ALONE : LEASE_LOGGED];
}

static void schedule(struct lease_span *span, struct lease_entry *entry, uint64_t due_us) {
    entry->by_time.key = due_us;
    if (!entry->busy && !entry->refused) heap_push(queue_of(span, entry), &entry->by_time, due_us);
}

static void count(const struct lease_entry *entry, int64_t change) {
    metric_add(&metric_lease_timers, change);
    if (entry->refused) metric_add(&metric_lease_refused_holds, change);
}

static void forget(struct lease_span *span, struct lease_entry *entry) {
    lease_span_note_not_due(span, entry);
    span->lateness.refused -= entry->refused;
    idmap_remove(entry->is_hold ? &span->holds : &span->leases, entry->by_id.id);
    heap_remove(queue_of(span, entry), &entry->by_time);
    count(entry, -1);
    memory_free(entry);
}

static int compare_names(const void *a, const void *b) {
    const struct lease_name *left = a, *right = b;
    if (left->kind != right->kind) return left->kind < right->kind ? -1 : 1;
    return ((uint64_t)left->id > (uint64_t)right->id) - ((uint64_t)left->id < (uint64_t)right->id);
}

bool lease_names_have(const struct buf *names, struct lease_name name) {
    return names->len > 0 &&
           bsearch(&name, names->data, names->len / sizeof(name), sizeof(name), compare_names);
}

struct lease_entry *lease_span_find(const struct lease_span *span, struct lease_name name) {
    const struct idmap *map = name.kind == LEASE_KIND_HOLD ? &span->holds : &span->leases;
    struct idmap_node *node = idmap_get(map, (uint64_t)name.id);
    return node ? CONTAINER_OF(node, struct lease_entry, by_id) : NULL;
}

static uint32_t now_s(const struct lease_span *span) {
    return (uint32_t)(lease_span_now_us(span) / 1000000);
}

/* One lease is tidied at a time. Any other that is due waits for its next renewal. */
void lease_span_renewed(struct lease_span *span, struct lease_entry *entry) {
    lease_span_note_not_due(span, entry);
    if (entry->is_hold || span->untidy_id != 0) return;
    if (((now_s(span) - entry->tidied_s) & TIDIED_MASK) < TIDY_TTLS * entry->ttl_s) return;
    span->untidy_id = (int64_t)entry->by_id.id;
    entry->tidied_s = now_s(span) & TIDIED_MASK;
}

/* A row that is newer than the scan gets its whole time to live. */
static uint64_t due_us_of(const struct lease_span *span, const struct lease_timer *timer,
                          const struct lease_entry *entry) {
    if (timer->closed) return lease_span_now_us(span) + (timer->shared ? 0 : FINISH_US);
    uint64_t wait_us = lease_span_wait_ms(span, timer, entry) * 1000;
    /* A restore renews every timer, since their owners must first find the new cluster. If
     * it ended before cluster version 7, only the nodes that saw it know when. */
    uint64_t renewed_us = span->restored_us > 0 ? span->restored_us + timer->ttl_ms * 1000 : 0;
    return max_u64(lease_span_now_us(span) + wait_us, renewed_us);
}

static struct lease_entry *add(struct lease_span *span, struct lease_name name) {
    struct lease_entry *entry = MEMORY_NEW(struct lease_entry);
    entry->is_hold = name.kind == LEASE_KIND_HOLD;
    entry->tidied_s = now_s(span) & TIDIED_MASK;
    idmap_put(entry->is_hold ? &span->holds : &span->leases, &entry->by_id, (uint64_t)name.id);
    count(entry, 1);
    return entry;
}

static void update(struct lease_span *span, struct lease_entry *entry, const struct range_row *row,
                   const struct lease_timer *timer) {
    heap_remove(queue_of(span, entry), &entry->by_time);
    count(entry, -1);
    entry->version = row->version;
    entry->grace_ms = (uint16_t)min_u64(timer->ttl_ms, LEASE_GRACE_MS);
    entry->ttl_s = (uint16_t)min_u64((timer->ttl_ms + 999) / 1000, UINT16_MAX);
    entry->in_memory = !entry->is_hold && row->meta.lease == RANGE_TIMER_IN_MEMORY;
    entry->closed = timer->closed;
    span->lateness.refused -= entry->refused;
    entry->refused = timer->refusal != TXN_DONE;
    span->lateness.refused += entry->refused;
    if (entry->refused) lease_span_note_not_due(span, entry);
    entry->alone = false;
    count(entry, 1);
    if (!timer->closed) lease_span_renewed(span, entry);
    schedule(span, entry, due_us_of(span, timer, entry));
}

void lease_span_note(struct lease_span *span, const struct range_row *row) {
    struct lease_name name;
    struct slice suffix;
    struct lease_timer timer;
    if (!lease_row_parse(row->key, &name, &suffix)) return;
    struct lease_entry *entry = lease_span_find(span, name);
    if (entry && entry->version >= row->version) return;
    arena_reset(&span->scratch);
    if (row->value.len > 0 && lease_timer_decode(row->value, &span->scratch, &timer)) {
        update(span, entry ? entry : add(span, name), row, &timer);
        return;
    }
    if (row->value.len > 0) log_warn("lease_unreadable", "id=%" PRId64, name.id);
    if (entry) forget(span, entry);
}

void lease_span_note_read(struct lease_span *span, struct range_row row, uint64_t as_of) {
    if (row.version == 0) row.version = as_of;
    lease_span_note(span, &row);
}

void lease_span_release(struct lease_span *span, struct lease_name name, uint64_t version,
                        uint64_t due_us) {
    struct lease_entry *entry = lease_span_find(span, name);
    if (!entry || !entry->busy) return;
    entry->busy = false;
    schedule(span, entry, entry->version == version || entry->closed ? due_us : entry->by_time.key);
}

void lease_span_release_gone(struct lease_span *span, struct lease_name name, uint64_t version) {
    struct lease_entry *entry = lease_span_find(span, name);
    if (entry && entry->version == version)
        forget(span, entry);
    else
        lease_span_release(span, name, version, lease_span_retry_us(span));
}

uint64_t lease_span_retry_us(const struct lease_span *span) {
    return lease_span_now_us(span) + RETRY_US + span->env.random(span->env.ctx) % SPREAD_US;
}

/* ---- the end of a span ---- */

static void forget_all(struct idmap *map) {
    struct buf nodes = {0}; /* the walk needs each node to find the next */
    for (struct idmap_node *node = NULL; (node = idmap_next(map, node)) != NULL;)
        buf_append(&nodes, slice_make((const void *)&node, sizeof(struct idmap_node *)));
    for (size_t i = 0; i < nodes.len / sizeof(struct idmap_node *); i++) {
        struct idmap_node *node = ((struct idmap_node **)(void *)nodes.data)[i];
        struct lease_entry *entry = CONTAINER_OF(node, struct lease_entry, by_id);
        count(entry, -1);
        memory_free(entry);
    }
    buf_done(&nodes);
    idmap_done(map);
    *map = (struct idmap){0};
}

static void free_span(struct lease_span *span) {
    struct buf *bufs[] = {&span->start,    &span->end,   &span->cursor,
                          &span->page_end, &span->stuck, &span->unread};
    for (size_t i = 0; i < sizeof(bufs) / sizeof(bufs[0]); i++)
        buf_done(bufs[i]);
    arena_done(&span->scratch);
    memory_free(span);
}

void lease_span_end(struct lease_span *span) {
    span->calls++; /* freeing the watch enters the router, which may answer the others */
    span->phase = SPAN_ENDED;
    router_watch_free(span->watch);
    for (uint32_t i = 0; i < LEASE_QUEUES; i++)
        heap_done(&span->queues[i]);
    forget_all(&span->leases);
    forget_all(&span->holds);
    (void)lease_span_return(span); /* it has ended */
}

bool lease_span_return(struct lease_span *span) {
    ASSERT_CMP(span->calls, >, 0);
    span->calls--;
    if (span->phase != SPAN_ENDED) return true;
    if (span->calls == 0) free_span(span);
    return false;
}
