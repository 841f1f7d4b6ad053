/* A replica that is no longer one: how it learns that, and how it goes. */
#ifndef FLOTILLA_RANGE_REMOVE_H
#define FLOTILLA_RANGE_REMOVE_H

#include "base/containers/list.h"
#include "base/slice.h"
#include "raft/raft.h"

struct range_descriptor;
struct range_raft_envelope;
struct range_replica;
struct range_worker;
struct storage_batch;

/* Of a replica. */
struct range_replica_removal {
    struct list_node in_leaving;  /* worker->removals.leaving: LEAVING or DELETING */
    struct raft_log_id committed; /* from LEAVING on: known to be committed when it ended */
    uint64_t asked_version; /* newest descriptor whose replicas were asked what has become of it */
    uint64_t asked_us;      /* when */
    uint64_t collect_at;    /* TOMBSTONE: in confirmations (tombstone.h); 0: not looked at yet */
};

/* Of a worker. */
struct range_worker_removals {
    struct list_node leaving; /* replicas whose tombstones are not durable yet */
};

/* The replica is removed: its Raft core ends here, its data goes with the next log batch. */
void range_remove_begin(struct range_replica *replica);
/* Somebody says so, in the message of a `removed` envelope. */
void range_remove_notified(struct range_replica *replica, struct slice message);
void range_remove_stage(struct range_worker *worker);
void range_remove_durable(struct range_worker *worker);
/* It was a replica and is none: ids are not used twice. */
bool range_remove_is_gone(const struct range_descriptor *descriptor, uint64_t replica_id);
/* Asks another replica what has become of this one, as a follower that misses its leader does. */
void range_remove_ask(struct range_replica *replica, uint64_t node_id, uint64_t replica_id);
/* A quiet replica makes sure that it still is one. */
void range_remove_ask_membership(struct range_replica *replica);
/* Tells it. */
void range_remove_tell(const struct range_replica *replica, uint64_t node_id, uint64_t replica_id);
/* Deletes the rows of a span, of all families. */
void range_remove_put_rows_deletion(const struct range_descriptor *descriptor,
                                    struct storage_batch *batch);

#endif
