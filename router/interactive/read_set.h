/* What an interactive transaction has read, and must find unchanged: keys and intervals. Private to
 * this folder. A zeroed set is empty.
 *
 * For intervals it counts how many pages cover each key, and keeps only the bounds at which that
 * count changes. So pages that join take no room, in whatever order they come. A part of one page
 * can also be taken back, without harm to another page that covers it. */
#ifndef FLOTILLA_ROUTER_INTERACTIVE_READ_SET_H
#define FLOTILLA_ROUTER_INTERACTIVE_READ_SET_H

#include "base/containers/hashmap.h"
#include "router/router.h"
#include "router/watch.h"

struct router_read_key {
    struct bytesmap_node by_key;
    uint64_t since_ts;
    bool paired; /* with a write of the key: the two were charged as one */
    struct router_read_key *previous;
};

struct router_read_set {
    struct bytesmap keys;
    struct router_read_key *last_key;
    struct bytesmap bounds;
    size_t bound_bytes; /* of their keys */
};

void router_read_set_done(struct router_read_set *set);
size_t router_read_set_memory_bytes(const struct router_read_set *set); /* outside of the arena */

/* NULL: it is not among the keys. An interval may still cover it. */
struct router_read_key *router_read_set_find(const struct router_read_set *set, struct slice key);
/* Copies a new key into the arena, which must last as long as the set. */
struct router_read_key *router_read_set_add_key(struct router_read_set *set, struct arena *arena,
                                                struct slice key, uint64_t since_ts);

/* An empty end is no end. */
static inline bool router_read_set_is_empty_interval(struct router_interval interval) {
    return interval.end.len > 0 && slice_compare(interval.start, interval.end) >= 0;
}

/* One page more (+1) or less (-1) covers the interval, which is not empty. */
void router_read_set_cover(struct router_read_set *set, struct router_interval interval, int pages);
/* There are at most so many disjoint ones. */
static inline size_t router_read_set_intervals(const struct router_read_set *set) {
    return (set->bounds.count + 1) / 2;
}

/* Appends up to two UNCHANGED guards, which borrow from the interval and the arena. */
void router_guard_interval(struct txn_command *command, struct router_interval interval,
                           uint64_t since_ts, struct arena *arena);

uint32_t router_read_set_guards_max(const struct router_read_set *set);
/* Appends UNCHANGED guards: of the keys in the order of their reads, and of disjoint intervals
 * since `since_ts`. They borrow from the set and the arena. False: more was taken back than
 * covered. */
bool router_read_set_add_guards(const struct router_read_set *set, uint64_t since_ts,
                                struct arena *arena, struct txn_command *command) MUST_CHECK;

#endif
