#include "router/watching/held.h"

#include <stdlib.h>

#include "base/containers/list.h"
#include "base/memory.h"
#include "range/protocol/request.h"

struct held_event {
    struct heap_node node;
    struct range_event event; /* its slices lie in `bytes` */
    uint8_t bytes[];
};

static size_t size_of(const struct range_event *event) {
    return sizeof(struct held_event) + sizeof(struct heap_entry) + event->key.len +
           event->value.len + event->previous_value.len;
}

static struct slice copy_to(uint8_t **at, struct slice from) {
    struct slice copy = slice_make(*at, from.len);
    if (from.len > 0) memcpy(*at, from.data, from.len);
    *at += from.len;
    return copy;
}

static struct held_event *pop_oldest(struct held_events *held) {
    return CONTAINER_OF(heap_pop(&held->waiting), struct held_event, node);
}

static uint64_t oldest_version(const struct held_events *held) {
    const struct heap_node *oldest = heap_min(&held->waiting);
    return oldest ? oldest->key : UINT64_MAX;
}

static void drop(struct held_events *held, struct held_event *event) {
    held->bytes -= size_of(&event->event);
    memory_free(event);
}

static void drop_waiting(struct held_events *held) {
    for (size_t i = 0; i < held->waiting.count; i++)
        drop(held, CONTAINER_OF(held->waiting.entries[i].node, struct held_event, node));
    heap_done(&held->waiting);
    held->waiting = (struct heap){0};
}

void router_held_done(struct held_events *held) {
    drop_waiting(held);
    while (held->ready_first < held->ready_count)
        drop(held, held->ready[held->ready_first++]);
    memory_free((void *)held->ready);
    *held = (struct held_events){0};
}

void router_held_add(struct held_events *held, const struct range_event *event) {
    struct held_event *copy = memory_alloc(size_of(event) - sizeof(struct heap_entry));
    *copy = (struct held_event){.event = *event};
    uint8_t *at = copy->bytes;
    copy->event.key = copy_to(&at, event->key);
    copy->event.value = copy_to(&at, event->value);
    copy->event.previous_value = copy_to(&at, event->previous_value);
    heap_push(&held->waiting, &copy->node, event->version);
    held->bytes += size_of(event);
}

bool router_held_is_empty(const struct held_events *held) {
    return held->bytes == 0;
}

/* ---- batches ---- */

static int compare_keys(const void *a, const void *b) {
    const struct held_event *const *left = (const struct held_event *const *)a;
    const struct held_event *const *right = (const struct held_event *const *)b;
    return slice_compare((*left)->event.key, (*right)->event.key);
}

/* Makes the oldest transaction ready, and returns its bytes in a message. */
static size_t make_ready(struct held_events *held) {
    uint64_t version = oldest_version(held);
    uint32_t first = held->ready_count;
    size_t bytes = 0;
    while (oldest_version(held) == version) {
        struct held_event *event = pop_oldest(held);
        MEMORY_RESERVE(held->ready, held->ready_cap, held->ready_count + 1);
        held->ready[held->ready_count++] = event;
        bytes += range_event_bytes(&event->event);
    }
    qsort((void *)(held->ready + first), held->ready_count - first, sizeof(struct held_event *),
          compare_keys);
    return bytes;
}

/* How many of the ready events fit into a message: whole transactions, unless the first one is too
 * large. */
static uint32_t count_fitting(const struct held_events *held) {
    struct held_event *const *events = held->ready + held->ready_first;
    uint32_t count = held->ready_count - held->ready_first, whole = 0;
    size_t bytes = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (i > 0 && events[i]->event.version != events[i - 1]->event.version) whole = i;
        bytes += range_event_bytes(&events[i]->event);
        if (i > 0 && bytes > RANGE_REPLY_BYTES_MAX) return whole > 0 ? whole : i;
    }
    return count;
}

struct held_batch router_held_peek(struct held_events *held, uint64_t frontier,
                                   struct arena *arena) {
    if (held->ready_first == held->ready_count) {
        held->ready_first = held->ready_count = 0;
        for (size_t bytes = 0; bytes < RANGE_REPLY_BYTES_MAX && oldest_version(held) <= frontier;)
            bytes += make_ready(held);
    }
    if (held->ready_count == 0) return (struct held_batch){.through = frontier};
    uint32_t count = count_fitting(held), end = held->ready_first + count;
    struct range_event *events = ARENA_NEW_ARRAY(arena, struct range_event, count);
    for (uint32_t i = 0; i < count; i++)
        events[i] = held->ready[held->ready_first + i]->event;
    uint64_t last = events[count - 1].version;
    uint64_t next =
        end < held->ready_count ? held->ready[end]->event.version : oldest_version(held);
    struct held_batch batch = {.events = events, .count = count};
    if (next != last) batch.through = next > frontier ? frontier : last;
    return batch;
}

void router_held_pop(struct held_events *held, uint32_t count) {
    for (uint32_t i = 0; i < count; i++)
        drop(held, held->ready[held->ready_first++]);
    if (router_held_is_empty(held)) router_held_done(held); /* an idle watch keeps no arrays */
}

/* ---- the bound ---- */

/* Moves the oldest transaction to another heap, and returns the bytes that it takes. */
static size_t move_oldest(struct held_events *held, struct heap *to) {
    uint64_t version = oldest_version(held);
    size_t bytes = 0;
    while (oldest_version(held) == version) {
        struct held_event *event = pop_oldest(held);
        heap_push(to, &event->node, version);
        bytes += size_of(&event->event);
    }
    return bytes;
}

uint64_t router_held_drop_waiting(struct held_events *held) {
    uint64_t version = oldest_version(held);
    drop_waiting(held);
    return version;
}

uint64_t router_held_trim(struct held_events *held, size_t bytes_max, size_t *ret_oldest_bytes) {
    struct heap kept = {0}, next = {0};
    size_t bytes = held->waiting.count > 0 ? move_oldest(held, &kept) : 0;
    *ret_oldest_bytes = bytes;
    while (held->waiting.count > 0) {
        bytes += move_oldest(held, &next);
        struct heap *to = bytes <= bytes_max ? &kept : &held->waiting;
        for (struct heap_node *node; (node = heap_pop(&next)) != NULL;)
            heap_push(to, node, node->key);
        if (bytes > bytes_max) break;
    }
    uint64_t horizon = held->waiting.count > 0 ? oldest_version(held) - 1 : UINT64_MAX;
    drop_waiting(held);
    heap_done(&next);
    held->waiting = kept;
    return horizon;
}
