/* Another replica of this store, for a moment. Ranges that are merged need each other, and may
 * belong to different workers: then the other worker stands still while its replica is looked at or
 * changed, between two of its turns.
 *
 * A worker that always has something to do is never found idle, so it is waited for: when its turn
 * is over it lets the other one in. In a store one worker waits at a time, so no two can wait for
 * each other; and once in a turn, so that a turn has an end. */
#ifndef FLOTILLA_RANGE_NEIGHBOUR_H
#define FLOTILLA_RANGE_NEIGHBOUR_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct range_replica;
struct range_worker;

/* Of a worker. */
struct range_worker_visits {
    _Atomic bool wanted; /* another worker waits for the end of its turn */
    bool waited;         /* for another one, in this turn */
};

struct range_neighbour {
    struct range_replica *replica; /* in whatever state; NULL: the range has none here */
    struct range_worker *held;     /* its worker, if that is another one */
};

/* In a turn of `worker`. False: the other worker is busy, and others wait, or this one has waited
 * in this turn: to be tried again with the next one. There is nothing to be released. */
bool range_neighbour_hold(struct range_worker *worker, uint64_t range_id,
                          struct range_neighbour *ret_neighbour);
/* The same without waiting, where no range stands still for the answer. */
bool range_neighbour_try(struct range_worker *worker, uint64_t range_id,
                         struct range_neighbour *ret_neighbour);
void range_neighbour_release(struct range_neighbour *neighbour);
/* The same for another worker, whatever it owns. */
bool range_neighbour_hold_worker(struct range_worker *worker, struct range_worker *other);
void range_neighbour_release_worker(struct range_worker *other);
/* Between two turns of `worker`, by who holds its turn_lock: gives it to who waits, and takes it
 * back. */
void range_neighbour_let_in(struct range_worker *worker);

#endif
