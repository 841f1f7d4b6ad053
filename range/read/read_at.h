/* Reads at a timestamp: what they wait for before they are linearizable reads. */
#ifndef FLOTILLA_RANGE_READ_AT_H
#define FLOTILLA_RANGE_READ_AT_H

#include <stdint.h>

struct range_pending;
struct range_replica;
struct range_worker;

/* `at` as the client said. */
void range_read_at_enqueue(struct range_pending *pending, uint64_t at);
/* The oracle has answered, or will not any more. */
void range_read_at_answered(struct range_worker *worker);
/* The replica goes to another worker: its reads wait for that one's answers. */
void range_read_at_move(struct range_replica *replica, struct range_worker *to);
/* The replica does not lead any more: its reads do not wait any longer. */
void range_read_at_refuse(struct range_replica *replica);

#endif
