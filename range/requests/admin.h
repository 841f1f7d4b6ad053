/* Admin commands on their way through the log: proposed by the leader, applied by their own files
 * (entry_kinds.h), answered here. */
#ifndef FLOTILLA_RANGE_ADMIN_H
#define FLOTILLA_RANGE_ADMIN_H

#include "base/containers/list.h"
#include "base/status.h"
#include "range/formats/entry.h"

struct raft_log_id;
struct range_pending;
struct range_replica;
struct range_reply;

/* Of a replica. */
struct range_replica_admin {
    struct list_node requests; /* struct range_pending: in the log, asked for by clients */
    /* Of the last one proposed by the present leadership that changes what may be proposed behind
     * it; 0: none. Nothing is, before it is applied (range_replica_may_propose). */
    uint64_t exclusive_index;
    bool broadcast_commit; /* an entry of this round that the followers are to hear of at once */
};

/* BUSY: the leadership is being handed over, or too much is uncommitted. `exclusive`: what is
 * proposed next has to know what this one has made. */
enum status range_admin_propose(struct range_replica *replica, enum range_entry_kind kind,
                                struct slice body, bool exclusive,
                                struct raft_log_id *ret_id) MUST_CHECK;
/* The round is written: the followers must not wait for the next append to hear of it. */
void range_admin_follow(struct range_replica *replica);
/* The request waits for its entry. */
void range_admin_wait(struct range_pending *pending);
/* Answers who waits for the entry, which is being applied; call ids are filled in. */
void range_admin_answer(struct range_replica *replica, struct raft_log_id id,
                        const struct range_reply *reply);
/* To be called when an entry was applied: whoever waited for it and was not answered hears BUSY,
 * since it was void, or was lost with an earlier leader. */
void range_admin_settle(struct range_replica *replica, struct raft_log_id applied);

/* With the life and the role of the replica (replica.h). */
void range_admin_attach(struct range_replica *replica);
void range_admin_lead(struct range_replica *replica);
void range_admin_step_down(struct range_replica *replica);

#endif
