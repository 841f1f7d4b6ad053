/* A snapshot that is coming in (snapshot_receive.h): what is kept of it, what its sender is
 * answered, and every way in which it ends. */
#ifndef FLOTILLA_RANGE_INCOMING_H
#define FLOTILLA_RANGE_INCOMING_H

#include "range/formats/snapshot.h"
#include "range/inbox/background.h"
#include "range/limits.h"
#include "range/snapshot/snapshot_write.h"
#include "range/worker/ready.h"

struct range_snapshot_receive {
    struct list_node link; /* worker->snapshots.receives */
    struct range_worker *worker;
    struct range_replica *replica; /* NULL: a birth, or dropped */
    bool dropped;
    bool born;            /* a birth that has a replica, whose are the keys that it held */
    bool waits_for_batch; /* the birth begins when the turn's log batch is durable */
    uint64_t range_id, snapshot_id, from_node;
    uint64_t term; /* of its leader */
    struct range_apply_state state;
    struct range_descriptor descriptor;
    struct range_state range_state;
    struct raft_conf_state conf; /* once complete */
    struct buf raft_message;
    struct range_job job;
    struct range_snapshot_writer writer;       /* the job's while that is busy, like the next two */
    struct buf staging[RANGE_SNAPSHOT_WINDOW]; /* bodies of the chunks from `staged` on */
    uint32_t staging_count;
    bool damaged;                              /* found while staging */
    struct buf arrived[RANGE_SNAPSHOT_WINDOW]; /* bodies of those that follow */
    uint32_t arrived_count;
    uint64_t staged;             /* sequence: all below are staged, and acknowledged */
    bool complete;               /* all of it is; MSG_SNAPSHOT was stepped, if there is a core */
    struct storage_batch *batch; /* what is installed with the content; NULL: not made */
    struct range_work work;      /* the rest of the ready work that holds the snapshot */
    struct raft_hard_state hard_state; /* that a birth begins with */
    uint64_t heard_us;
};

static inline struct range_snapshot_receive *range_incoming_of(struct list_node *link) {
    return CONTAINER_OF(link, struct range_snapshot_receive, link);
}

static inline struct range_snapshot_receive *range_incoming_of_job(struct range_job *job) {
    return CONTAINER_OF(job, struct range_snapshot_receive, job);
}

/* `next`: the sequence of the chunk that is expected. */
void range_incoming_answer_frame(struct range_worker *worker, uint64_t to_node,
                                 const struct range_snapshot_frame *frame, uint64_t next,
                                 enum range_snapshot_verdict verdict);
void range_incoming_answer(const struct range_snapshot_receive *receive,
                           enum range_snapshot_verdict verdict);
/* The one that a replica of the range is to begin with; NULL: none. */
struct range_snapshot_receive *range_incoming_find_birth(struct range_worker *worker,
                                                         uint64_t range_id);
/* Installed, dropped or refused: nobody finds it any more. */
void range_incoming_end(struct range_snapshot_receive *receive);
/* It has ended and its job is not busy: removes its files beside the turns, then frees it. */
void range_incoming_discard(struct range_snapshot_receive *receive);

void range_snapshot_drop_receive(struct range_replica *replica);
void range_snapshot_free_receives(struct range_worker *worker);
/* The range's replica comes into being in another way. */
void range_snapshot_drop_birth(struct range_worker *worker, uint64_t range_id);
/* There is no room for them: those that are not whole yet. Their senders begin anew. */
void range_snapshot_refuse_staged(struct range_worker *worker);
void range_snapshot_expire_receives(struct range_worker *worker);
/* Drops what was received whole but is not needed any more. */
void range_snapshot_drop_unneeded(struct range_worker *worker);

#endif
