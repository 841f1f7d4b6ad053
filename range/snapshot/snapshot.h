/* Snapshots that are sent or staged, and how much log is kept instead of them. A received one
 * is judged and installed by worker/snapshot_receive.c. */
#ifndef FLOTILLA_RANGE_SNAPSHOT_H
#define FLOTILLA_RANGE_SNAPSHOT_H

#include "range/core/core.h"
#include "range/formats/snapshot.h"

struct range_snapshot_receive;
struct range_snapshot_writer;

/* ---- snapshot_write.c ---- */

/* Takes the ingest over. */
void range_snapshot_writer_init(struct range_snapshot_writer *writer, struct storage_ingest *ingest,
                                const struct range_descriptor *descriptor);

/* The body of the next chunk. With the last one everything goes to the disk. INVALID: damaged,
 * or from a sender that is out of its mind. Others are the engine's. */
enum status range_snapshot_writer_take(struct range_snapshot_writer *writer,
                                       struct slice body) MUST_CHECK;

/* ---- read_back.c ---- */

/* Installs a complete snapshot with its batch, beside the turns. CORRUPTION: the range kept reading
 * back wrong. Other errors are the engine's. */
enum status range_snapshot_install_checked(struct range_snapshot_receive *receive) MUST_CHECK;
/* At the start: reads the range back if a crash interrupted its installation. Errors as above. */
enum status range_snapshot_check_interrupted(struct storage_engine *engine,
                                             const struct range_descriptor *descriptor) MUST_CHECK;

/* ---- compact.c ---- */

void range_compact(struct range_replica *replica, struct storage_batch *batch);
/* Between apply rounds: cuts the applied entries without leaving a tail, RANGE_COMPACT_TURN_MAX at
 * most. A leader keeps what a follower lacks. Returns their number. The caller writes the batch at
 * once. */
uint64_t range_compact_applied(struct range_replica *replica, struct storage_batch *batch);
/* A long log is cut also if its range applies nothing: the look finds it, and the ticks cut it. */
void range_compact_look(struct range_replica *replica);
void range_compact_tick(struct range_worker *worker);

/* ---- long_log.c ---- */

/* Whether the replica has a long way to apply to its commit index. */
bool range_long_log_is_replaying(const struct range_replica *replica);
/* At the start: finds the size of a long log. It may read the disk. */
void range_long_log_recall(struct range_replica *replica);
void range_long_log_detach(struct range_replica *replica);

/* ---- shrink.c ---- */

/* Between apply rounds, every second or sooner, for each other replica that is on a full node.
 * Returns the number of entries that it has cut. */
uint64_t range_shrink_look(struct range_replica *replica, uint64_t full_replica_id);
/* Of a snapshot that the replica may begin to take on a full disk; 0: none now. */
uint64_t range_shrink_bytes_max(const struct range_replica *replica);
/* While its job is not busy: whether it is too large. The replica and its worker then rest. */
bool range_shrink_is_in_vain(struct range_snapshot_receive *receive);

/* ---- incoming.c ---- */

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
/* There is no room for it. Its sender begins anew. */
void range_incoming_refuse_for_room(struct range_snapshot_receive *receive);
/* Likewise all that are not whole yet, and were begun on a disk with room. */
void range_snapshot_refuse_staged(struct range_worker *worker);
void range_snapshot_expire_receives(struct range_worker *worker);
/* Drops what was received whole but is not needed any more. */
void range_snapshot_drop_unneeded(struct range_worker *worker);

/* ---- snapshot_send.c ---- */

enum status range_snapshot_cut(struct range_replica *replica, uint64_t to_replica,
                               struct raft_snapshot *ret_snapshot) MUST_CHECK;
/* The MSG_SNAPSHOT that the core sends for a cut: begins the stream. */
void range_snapshot_start(struct range_replica *replica, const struct raft_message *message);
void range_snapshot_acknowledged(struct range_replica *replica, uint64_t snapshot_id,
                                 uint64_t next_sequence, enum range_snapshot_verdict verdict);
void range_snapshot_pump(struct range_worker *worker);
void range_snapshot_abort_sends(struct range_replica *replica);
/* The worker ends: also those that ended while they were being read. */
void range_snapshot_free_sends(struct range_worker *worker);
/* Those to removed replicas. */
void range_snapshot_abort_gone(struct range_replica *replica);
void range_snapshot_resend_to(struct range_worker *worker, uint64_t node_id);
/* Where the log has to begin for those that are sent a snapshot or what follows one: the lowest
 * index of them; UINT64_MAX: none. */
uint64_t range_snapshot_lowest_index(const struct range_replica *replica);
/* Whether a snapshot that is being sent reads keys of that descriptor. */
bool range_snapshot_reads(const struct range_worker *worker,
                          const struct range_descriptor *descriptor);

#endif
