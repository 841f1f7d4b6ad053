/* Committed entries that wait for an apply round, and the positions that rounds leave behind. */
#ifndef FLOTILLA_RANGE_APPLY_H
#define FLOTILLA_RANGE_APPLY_H

#include "range/core/core.h"

struct range_apply_job;
struct range_position_table;
struct range_positions;

/* ---- positions.c ---- */

void range_positions_init(struct range_positions *positions);
void range_positions_done(struct range_positions *positions);
/* Puts the states (`apply.state`) of all replicas of the worker's apply round into its batch. */
void range_positions_put(struct range_worker *worker, struct storage_batch *batch);
/* The replica's own row is its newest state, or it has none. */
void range_positions_forget(struct range_replica *replica);

/* Reads all slots, and deletes them in the batch (P4): whoever writes it puts the states that were
 * only there into rows of their own. CORRUPTION, UNSUPPORTED (a newer version), or the engine's.
 * The table is to be freed also when it fails. */
enum status range_positions_read(struct storage_engine *engine, struct storage_batch *batch,
                                 struct range_position_table *table) MUST_CHECK;
void range_position_table_done(struct range_position_table *table);
/* Replaces the state of the replica's own row if a slot has a newer one; tells whether. */
bool range_positions_resolve(const struct range_position_table *table, uint64_t range_id,
                             uint64_t replica_id, struct range_apply_state *state);

/* Its newest position goes into a row of its own: the row that it shares with others is written
 * anew by its worker, which knows nothing more of it from now on. */
void range_positions_keep(struct range_replica *replica);

/* ---- apply_queue.c ---- */

void range_apply_init(struct range_worker *worker);
/* A follower gathers its commands for RANGE_GATHER_APPLY_TICKS, or up to the store's
 * `gather_apply_bytes`. A transaction that begins and ends within one batch leaves no row of its
 * locks, and what a round costs a replica is shared. Ranges take turns, so there is no burst. */
void range_apply_add(struct range_replica *replica, const struct raft_entry *entries,
                     uint32_t count);
/* Somebody needs the replica's newest state, so it gathers nothing for a while. True: it had
 * gathered something, which the next round applies. */
bool range_apply_keep_up(struct range_replica *replica);
/* Any thread. Whether small writes come steadily, so that a load would slow them (writers.c). */
bool range_store_has_writers(const struct range_store *store, uint64_t now_us);
/* Whether a round should begin. Followers' jobs wait for a leader's round or the next tick, unless
 * they have `gather_apply_bytes`: a large round costs each command half as much as a small one. */
bool range_apply_is_due(const struct range_worker *worker);
bool range_apply_has_only_commands(const struct range_worker *worker); /* among what waits */
/* Somebody waits for what has gathered. */
void range_apply_hurry(struct range_worker *worker);
/* What waits of the replica is not applied any more. */
void range_apply_detach(struct range_replica *replica);
/* Payload bytes of what waits. */
size_t range_apply_bytes(const struct range_replica *replica);

/* Those who are held may have what they wait for by now, and followers their turn. Once a turn,
 * before the first round. */
void range_apply_resume(struct range_worker *worker);
/* A snapshot contains what waits to be applied. The core has its configuration already, so that a
 * change of an older one could not be applied any more. */
void range_apply_skip(struct range_replica *replica);
/* Of a replica that waits for a neighbour or the disk: the others go on meanwhile. */
void range_apply_hold(struct range_worker *worker, struct range_apply_job *job);

/* Nothing of it is under way in its worker, in memory or on its way to the disk: whoever holds the
 * worker between two turns may do with it what it likes. */
bool range_replica_is_idle(const struct range_replica *replica);

/* With the life and the role of the replica (replica.c). */
void range_apply_attach(struct range_replica *replica);

#endif
