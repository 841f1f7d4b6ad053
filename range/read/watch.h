/* Watches of a range: requests that wait until something happens to their keys (watch_message.h).
 * Served by the leader, from what is applied. */
#ifndef FLOTILLA_RANGE_WATCH_H
#define FLOTILLA_RANGE_WATCH_H

#include <stdint.h>

#include "base/containers/list.h"
#include "range/request.h"

struct range_pending;
struct range_replica;
struct range_worker;

/* Of a replica. */
struct range_replica_watches {
    struct list_node waiting;    /* struct range_pending */
    struct list_node in_changed; /* worker->watches.changed */
};

/* Of a worker. */
struct range_worker_watches {
    struct list_node changed; /* replicas whose watches are to be looked at */
    uint32_t count;           /* that wait */
    uint64_t steps;           /* made for them in this turn */
};

void range_watch_enqueue(struct range_pending *pending);
/* Commands were applied: those who wait may have something to hear. */
void range_watch_changed(struct range_replica *replica);
/* Answers whoever there is something for, within what a turn does for reads. */
void range_watch_serve(struct range_worker *worker);
/* Its time is over: it hears how far there was nothing. That is not the last command, which may be
 * of last year, but a timestamp of now, once it is certain that nothing is to come below it. */
void range_watch_expire(struct range_pending *pending);
void range_watch_closed(struct range_pending *pending); /* its index is applied */
void range_watch_refuse_all(struct range_replica *replica, enum range_reply_code code);

/* With the life and the role of the replica (replica.h). */
void range_watch_attach(struct range_replica *replica);
void range_watch_detach(struct range_replica *replica);

#endif
