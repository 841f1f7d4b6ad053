/* Replicas that come into being with an empty log: at cluster birth, and by a split. (The others
 * are born by a snapshot.) */
#ifndef FLOTILLA_RANGE_CREATE_H
#define FLOTILLA_RANGE_CREATE_H

#include "range/descriptor.h"

struct range_creation;
struct range_replica;
struct range_worker;

/* Of a worker: replicas whose records are on their way to the disk. */
struct range_worker_creations {
    struct range_creation *items;
    uint32_t count, cap, activated;
};

void range_create_replica(struct range_worker *worker, struct slice descriptor, bool campaign);
/* In an apply round of the parent, whose descriptor is that of the left half by now: this node's
 * replica of the right half, or, when a later one was removed here before, the end of its rows.
 * `leader`: replica id that all of the group have voted for. `leads`: it is this one, and leads as
 * soon as its birth is durable. */
void range_create_right_half(struct range_replica *parent, const struct range_descriptor *right,
                             uint64_t leader, bool leads);
/* The log batch is durable: activates the next replica that it has made, and returns the id of its
 * range; 0: no more. */
uint64_t range_create_next_durable(struct range_worker *worker);

#endif
