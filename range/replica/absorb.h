/* The left one of two ranges that are merged (merge.h) takes the right one's place.
 *
 * By its log: each replica waits until the right one beside it is as the FREEZE left it, and takes
 * over its keys, its last commit timestamp and its safe point, in one batch with its tombstone. The
 * right one's log is complete on each node by then, so nobody has to be asked for it.
 *
 * By a snapshot: who has slept through the merge gets what both had. Whatever other replicas hold
 * the snapshot's keys goes in the same operation, if the snapshot proves that their ranges are no
 * more: a range keeps its first key for life, so one whose first key is in a later span of another
 * range was absorbed. */
#ifndef FLOTILLA_RANGE_ABSORB_H
#define FLOTILLA_RANGE_ABSORB_H

#include "base/slice.h"
#include "base/status.h"

struct raft_entry;
struct range_client;
struct range_descriptor;
struct range_replica;
struct range_request;
struct range_worker;
struct storage_batch;

/* struct range_entry_type. Leaves apply.held when the right replica is not ready yet. */
void range_absorb_apply(struct range_replica *left, const struct raft_entry *entry,
                        struct slice body);

/* ---- by a snapshot ---- */

/* Who else holds keys of the descriptor here: OK: nobody, or ranges that are no more. BUSY: that
 * cannot be told now. INVALID: ranges that live. */
enum status range_absorb_judge(struct range_worker *worker,
                               const struct range_descriptor *descriptor) MUST_CHECK;
/* Ends their replicas, whose tombstones go into the batch. False: not all yet, call it again. */
bool range_absorb_overlapped(struct range_worker *worker, const struct range_descriptor *descriptor,
                             struct storage_batch *batch);

/* A request for a range whose keys went to its left neighbour hears who has them. False: nobody of
 * whom this node knows. */
bool range_absorb_redirect(struct range_worker *worker, struct range_client *client,
                           const struct range_request *request);

/* ---- for those who are asked about it, or are told ---- */

/* Whose keys went to its left neighbour. */
bool range_absorb_is_tombstone(const struct range_replica *tombstone);
void range_absorb_tell(const struct range_replica *tombstone, uint64_t node_id,
                       uint64_t replica_id);
/* Of the descriptor of a range that may have this one's keys: then the replica goes, unless a left
 * neighbour here is yet to absorb it. */
void range_absorb_notified(struct range_replica *replica, const struct range_descriptor *newer);
/* The same of a range of this worker; the descriptor is encoded. */
void range_absorb_overlaps(struct range_worker *worker, uint64_t range_id, struct slice newer);

#endif
