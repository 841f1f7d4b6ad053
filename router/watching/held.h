/* The events that an ordered watch holds back until no older one can come. It is a container, and
 * knows nothing of ranges. A zeroed one is empty. */
#ifndef FLOTILLA_ROUTER_WATCHING_HELD_H
#define FLOTILLA_ROUTER_WATCHING_HELD_H

#include "base/containers/heap.h"
#include "range/protocol/watch_message.h"

struct held_event;

struct held_events {
    struct heap waiting; /* struct held_event, by version */
    /* Whole transactions that nothing can precede any more, by version and key. Those before
     * `ready_first` are gone. */
    struct held_event **ready;
    uint32_t ready_first, ready_count, ready_cap;
    size_t bytes; /* that all of them take */
};

/* What one message to a client holds: whole transactions, or a part of one. */
struct held_batch {
    const struct range_event *events;
    uint32_t count;
    uint64_t through; /* every event up to this version is in it or was before it; 0: the
                         transaction goes on in the next batch */
};

void router_held_done(struct held_events *held);
void router_held_add(struct held_events *held, const struct range_event *event); /* copies it */
bool router_held_is_empty(const struct held_events *held);

/* The oldest events at or below `frontier`, within RANGE_REPLY_BYTES_MAX; perhaps none. No event at
 * or below it may be added afterwards. The batch lies in the arena, and borrows from `held`. */
struct held_batch router_held_peek(struct held_events *held, uint64_t frontier,
                                   struct arena *arena);
void router_held_pop(struct held_events *held, uint32_t count); /* of the last batch */

/* Drops the newest transactions until the rest takes at most `bytes_max`, but keeps the oldest one
 * that waits. Returns the version up to which nothing was dropped; UINT64_MAX if nothing was at
 * all. `ret_oldest_bytes` gets the size of that oldest transaction. */
uint64_t router_held_trim(struct held_events *held, size_t bytes_max, size_t *ret_oldest_bytes);
/* Drops all that waits, and returns the oldest version of it. */
uint64_t router_held_drop_waiting(struct held_events *held);

#endif
