/* Receiving snapshots: staged, installed in one step. */
#ifndef FLOTILLA_RANGE_SNAPSHOT_RECEIVE_H
#define FLOTILLA_RANGE_SNAPSHOT_RECEIVE_H

#include "base/containers/list.h"
#include "raft/raft.h"

struct range_replica;
struct range_snapshot_receive;
struct range_work;
struct range_worker;
struct storage_batch;

/* Of a replica. */
struct range_replica_snapshots {
    struct range_snapshot_receive *receive; /* NULL: none under way */
    uint64_t finished;                      /* id of the last one received whole */
};

/* Of a worker, those that are sent included. */
struct range_worker_snapshots {
    struct list_node sends;
    uint32_t send_count;
    struct list_node tails; /* who has one, and now gets the log behind it */
    struct list_node receives;
    uint32_t receive_count;
    int64_t tokens;     /* bytes that may be sent now; negative: one chunk too many went */
    uint64_t refill_us; /* when tokens were last added */
};

void range_snapshot_frame(struct range_worker *worker, uint64_t from_node, struct slice frame);
/* The snapshot that the core wants next, if any, can be installed: those who were in its way have
 * ended. False: one of them is busy; ask again. */
bool range_snapshot_has_way(struct range_replica *replica);
/* A ready work holds the snapshot that was received: adds the log's restart to its batch. */
struct storage_batch *range_snapshot_stage(struct range_replica *replica,
                                           const struct raft_snapshot *snapshot);
/* The log batch of the work is durable: begins to install the snapshot, and releases the work when
 * it is in. */
void range_snapshot_install(const struct range_work *work);
/* The turn's log batch is durable: births go on. */
void range_snapshot_synced(struct range_worker *worker);

#endif
