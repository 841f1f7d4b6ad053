/* Tombstones of replicas are collected when nobody can ask for them any more.
 *
 * Without its tombstone a node takes a removed replica for one that is yet to be born: it votes for
 * it, and takes its snapshot. Only a replica with an outdated descriptor asks for that, but it may
 * have slept for a year. So time alone proves nothing. Placement tells when every node is there and
 * none has such a replica (range_store_all_current). A tombstone goes when that was told three
 * times since it was made, RANGE_TOMBSTONE_PAUSE_US apart:
 *
 *   1. may rest on reports that are older than the tombstone;
 *   2. rests on newer ones: nobody is left who would ask;
 *   3. what they had sent before has arrived or is lost.
 *
 * A forgotten node is not waited for: the transport hears only nodes that placement lists.
 *
 * The count is not durable: a node that starts begins anew. */
#ifndef FLOTILLA_RANGE_TOMBSTONE_H
#define FLOTILLA_RANGE_TOMBSTONE_H

#include <stdint.h>

struct range_replica;

/* Of a store. */
struct range_tombstones {
    _Atomic uint64_t confirmations; /* that have counted */
    uint64_t next_us;               /* none counts before; of the thread that hears placement */
};

/* Its worker's look at it, in turn with all others. May free it. */
void range_tombstone_look(struct range_replica *tombstone);

#endif
