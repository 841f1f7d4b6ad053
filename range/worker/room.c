/* A node whose disk is nearly full.
 *
 * The engine must never meet the end of the disk: after a failed write the process has to stop, and
 * a disk that is full does not let it start again. So whoever watches the disk says in time how
 * much room is left (range_store_set_room):
 *
 *   ROOMY   everything
 *   SCARCE  of the writes of clients only the frugal ones (reserve.c), and of snapshots only those
 *           that give room (snapshot/shrink.c). Others that are being received are given up.
 *           Leaders are handed over, as when the node drains, but for as long as it lasts
 *   TIGHT   the same, but the deletions of users are rationed (ration.c)
 *   NONE    the same, but appends of other leaders that bring new data are dropped, as if they were
 *           lost. Heartbeats pass, so that the replica is no candidate, and with room again it
 *           catches up. Without spare bytes (range/disk_room.h), it takes no write or entry at all
 *
 * Nor does a node take entries while its compactions are as far behind as they may be: the leaders
 * on other nodes know nothing of that backlog. The same holds for a backlog of entries to apply.
 *
 * What is in the log already is applied, and what a leader proposes by itself is small. */
#include "range/worker/worker.h"

#include "base/assert.h"
#include "range/disk_room.h"
#include "range/worker/ration.h"
#include "range/worker/reserve.h"

void range_store_set_disk_room(struct range_store *store, struct range_disk_room room) {
    store->room.log_bytes = room.log_bytes;
    store->room.long_logs = room.long_logs;
    store->room.spare_bytes = room.spare_bytes;
}

void range_room_set(struct range_worker *worker, enum range_room room, struct slice text) {
    ASSERT_CMP(room, <=, RANGE_ROOM_NONE);
    worker->room.room = room;
    range_fitness_set_full(worker->store->fitness, room != RANGE_ROOM_ROOMY);
    buf_assign(&worker->room.text, text);
    if (room != RANGE_ROOM_ROOMY) range_snapshot_refuse_staged(worker);
    /* Whoever handed leaderships back may have room by now. */
    if (!worker->draining) range_transfer_forget_returns(worker);
}

/* Appending is much faster than applying. A follower that took a long log at once would count as
 * caught up, and might be handed the leadership, long before it can serve. It may hurry only if its
 * range needs it for a majority. */
static bool must_apply_first(const struct range_replica *replica,
                             const struct raft_message *append) {
    return append->log.index + append->entry_count <= append->commit &&
           range_long_log_is_replaying(replica) && !range_reserve_is_needed(replica);
}

bool range_room_takes(const struct range_replica *replica, const struct raft_message *message) {
    const struct range_worker *worker = replica->worker;
    if (message->kind != RAFT_MSG_APPEND || message->entry_count == 0) return true;
    if (storage_backlog_percent(worker->store->engine) >= 100) return false;
    if (must_apply_first(replica, message)) return false;
    /* The leader of a range that needs a full replica admits no new data. What it has admitted
     * earlier is in the way of every deletion. */
    return worker->room.room == RANGE_ROOM_ROOMY ||
           range_ration_takes(replica, message, range_reserve_is_needed(replica));
}
