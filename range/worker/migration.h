/* A replica goes to another worker of its node, as a step of its own. Its core, its requests and
 * its place in the queues go along; nothing is answered, elected or read anew.
 *
 *   wanted    the replica goes on working until, at the end of a turn, nothing of it is under way:
 *             no write, no round of effects, no snapshot, no merge
 *   handed    the other worker stands still for a moment (neighbour.h) and gets it; the table of
 *             owners says so
 *   followed  messages still come to the old worker, which passes them on, until its mailbox is
 *             empty at the end of a turn; from then on they go to the new one (owners.h)
 *
 * One after the other: a worker hands over the next one when the messages of the last have
 * followed. After a restart a range is where its id says. */
#ifndef FLOTILLA_RANGE_MIGRATION_H
#define FLOTILLA_RANGE_MIGRATION_H

#include <stdbool.h>
#include <stdint.h>

struct range_worker;

/* Of a worker. */
struct range_worker_migrations {
    uint64_t wanted; /* range whose replica is to go; 0: none */
    uint32_t to;     /* worker */
    uint64_t until_us;
    uint64_t followed; /* range that has gone, and whose messages still come here; 0: none */
};

/* The worker's replica of the range is to go to another worker, if that is possible soon. False:
 * another one is on its way. */
bool range_migration_begin(struct range_worker *worker, uint64_t range_id, uint32_t to);
/* What is next, at the end of every turn. */
void range_migration_follow(struct range_worker *worker);

#endif
