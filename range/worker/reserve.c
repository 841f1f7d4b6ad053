/* A disk's reserve is the way out of a full cluster.
 *
 * A frugal command (txn/reserved/frugal.h) may use it, but users' deletions get only a ration of
 * its last part (ration.c): leases, transactions and the safe point must go on until the space
 * comes back. Any other write needs room at the leader and at a majority of the voters. Otherwise a
 * leader with a larger disk would write on until its followers drop its entries (room.c), and then
 * no deletion could commit either. Likewise, a deletion needs a majority that still takes them.
 *
 * So a node that is short of room says so to the nodes that share its ranges, again and again. When
 * the notices stop, it has room again, or is gone. A lost notice costs only space. */
#include "range/worker/reserve.h"

#include <inttypes.h>

#include "base/memory.h"
#include "range/formats/probe.h"
#include "range/metrics.h"
#include "range/peers/peers.h"
#include "range/requests/requests.h"
#include "range/snapshot/snapshot.h"
#include "range/stats/stats.h"
#include "range/worker/ration.h"
#include "txn/reserved/frugal.h"

#define NOTICE_US 500000U
#define NOTICE_LASTS_US (4 * NOTICE_US)
#define CUT_ENTRIES_MAX (UINT64_C(8) * RANGE_COMPACT_TURN_MAX) /* in one tick, roughly */

struct peer {
    uint64_t node_id;
    uint64_t short_until_us; /* its last notice holds so long */
    bool tight;              /* that notice refuses deletions too */
    uint64_t told_us;        /* when this worker last sent it one */
};

struct range_reserve {
    uint64_t notice_us;      /* when the next ones are due */
    uint64_t look_us;        /* the same for looking at short peers, while this node has room */
    uint64_t short_until_us; /* the latest of all peers */
    uint32_t count, cap;     /* at most the nodes of the cluster */
    struct peer *peers;
};

static struct range_reserve *reserve_of(struct range_worker *worker) {
    if (!worker->room.reserve) worker->room.reserve = MEMORY_NEW(struct range_reserve);
    return worker->room.reserve;
}

static struct peer *peer_of(struct range_reserve *reserve, uint64_t node_id) {
    for (uint32_t i = 0; i < reserve->count; i++)
        if (reserve->peers[i].node_id == node_id) return &reserve->peers[i];
    MEMORY_RESERVE(reserve->peers, reserve->cap, reserve->count + 1);
    reserve->peers[reserve->count] = (struct peer){.node_id = node_id};
    return &reserve->peers[reserve->count++];
}

void range_reserve_free(struct range_worker *worker) {
    if (worker->room.reserve) memory_free(worker->room.reserve->peers);
    memory_free(worker->room.reserve);
}

/* ---- notices ---- */

void range_reserve_hear(struct range_worker *worker, uint64_t node_id, bool tight) {
    struct range_reserve *reserve = reserve_of(worker);
    reserve->short_until_us = worker->now_us + NOTICE_LASTS_US;
    struct peer *peer = peer_of(reserve, node_id);
    peer->short_until_us = reserve->short_until_us;
    peer->tight = tight;
}

static void tell_peers(struct range_worker *worker, const struct range_descriptor *descriptor) {
    const struct range_probe notice = {.no_room = true,
                                       .tight = range_ration_refuses_deletions(worker)};
    for (uint32_t i = 0; i < descriptor->replica_count; i++) {
        uint64_t node_id = descriptor->replicas[i].node_id;
        if (node_id == worker->store->config.node_id) continue;
        struct peer *peer = peer_of(worker->room.reserve, node_id);
        if (peer->told_us == worker->now_us) continue;
        peer->told_us = worker->now_us;
        range_outbox_add_probe(worker, node_id, &notice);
    }
}

static bool is_short(const struct range_worker *worker, uint64_t node_id) {
    struct range_reserve *reserve = worker->room.reserve;
    return reserve && worker->now_us < peer_of(reserve, node_id)->short_until_us;
}

/* Returns the number of entries that were cut. */
static uint64_t look_at_short_peers(struct range_replica *replica) {
    uint64_t cut = 0;
    for (uint32_t i = 0; i < replica->descriptor.replica_count; i++) {
        const struct range_replica_ref *ref = &replica->descriptor.replicas[i];
        if (is_short(replica->worker, ref->node_id))
            cut += range_shrink_look(replica, ref->replica_id);
    }
    return cut;
}

void range_reserve_tick(struct range_worker *worker) {
    const bool tells = worker->room.room != RANGE_ROOM_ROOMY;
    const bool hears =
        worker->room.reserve && worker->now_us < worker->room.reserve->short_until_us;
    if (!tells && !hears) return;
    struct range_reserve *reserve = reserve_of(worker);
    uint64_t *due_us = tells ? &reserve->notice_us : &reserve->look_us;
    if (worker->now_us < *due_us) return;
    *due_us = worker->now_us + NOTICE_US;
    uint64_t cut = 0;
    LIST_FOR_EACH (node, &worker->all) {
        struct range_replica *replica = CONTAINER_OF(node, struct range_replica, in_all);
        if (tells && replica->raft) tell_peers(worker, &replica->descriptor);
        if (hears && replica->life == RANGE_ACTIVE && cut < CUT_ENTRIES_MAX)
            cut += look_at_short_peers(replica);
    }
}

bool range_reserve_is_needed(const struct range_replica *replica) {
    uint32_t voters = 0;
    uint32_t able = 0;
    bool votes = false;
    for (uint32_t i = 0; i < replica->descriptor.replica_count; i++) {
        const struct range_replica_ref *ref = &replica->descriptor.replicas[i];
        if (!range_replica_stays_voter(ref)) continue;
        voters++;
        if (ref->replica_id == replica->replica_id)
            votes = true;
        else if (!is_short(replica->worker, ref->node_id) &&
                 !range_liveness_away(replica->worker, ref->node_id))
            able++;
    }
    return votes && able <= voters / 2;
}

/* ---- admission ---- */

/* One of the voters that leave the range without a majority that has room; 0: it has one.
 * `frugal`: room for deletions is enough. */
static uint64_t short_follower(const struct range_replica *replica, bool frugal) {
    const struct range_worker *worker = replica->worker;
    const struct range_descriptor *descriptor = &replica->descriptor;
    struct range_reserve *reserve = worker->room.reserve;
    if (!reserve || worker->now_us >= reserve->short_until_us) return 0;
    uint32_t voters = 0, roomy = 0;
    uint64_t found = 0;
    for (uint32_t i = 0; i < descriptor->replica_count; i++) {
        const struct range_replica_ref *ref = &descriptor->replicas[i];
        if (!range_replica_stays_voter(ref)) continue;
        voters++;
        const struct peer *peer = peer_of(reserve, ref->node_id);
        if (worker->now_us < peer->short_until_us && (peer->tight || !frugal))
            found = ref->node_id;
        else if (ref->replica_id == replica->replica_id ||
                 !range_liveness_away(worker, ref->node_id))
            roomy++;
    }
    return roomy > voters / 2 ? 0 : found;
}

static bool has_reserve(const struct range_worker *worker) {
    return worker->room.room != RANGE_ROOM_NONE || worker->store->room.spare_bytes > 0;
}

static bool may_use_reserve(const struct range_worker *worker, const struct txn_command *command) {
    if (!has_reserve(worker) || !txn_command_is_frugal(command)) return false;
    return txn_command_is_upkeep(command) || !range_ration_refuses_deletions(worker);
}

bool range_reserve_admits_deletions(struct range_replica *replica, uint64_t bytes) {
    const struct range_worker *worker = replica->worker;
    if (short_follower(replica, true) != 0 || !has_reserve(worker) ||
        range_ration_refuses_deletions(worker))
        return false;
    if (worker->room.room != RANGE_ROOM_ROOMY) range_ration_spend(worker, bytes);
    return true;
}

/* Whoever retries finds another leader, if there is one. */
bool range_reserve_admits(struct range_replica *replica, struct range_client *client,
                          uint64_t call_id, const struct txn_command *command) {
    struct range_worker *worker = replica->worker;
    enum range_room room = worker->room.room;
    uint64_t follower = room == RANGE_ROOM_ROOMY ? short_follower(replica, false) : 0;
    if (room == RANGE_ROOM_ROOMY && follower == 0) return true;
    bool frugal = command && may_use_reserve(worker, command);
    if (frugal) follower = txn_command_is_upkeep(command) ? 0 : short_follower(replica, true);
    if (frugal && follower == 0) {
        if (room != RANGE_ROOM_ROOMY && !txn_command_is_upkeep(command))
            range_ration_spend(worker, txn_command_encoded_bytes(command));
        return true;
    }
    struct buf text = {0};
    if (follower)
        buf_printf(&text,
                   "no space left for writes on a majority of the replicas, such as on the disk of "
                   "node %" PRIu64 " (NO_SPACE); free space there, or %s",
                   follower,
                   frugal ? "wait until the retention has passed for earlier deletions"
                          : "delete keys");
    if (follower) range_stalls_note(replica, STALL_NO_ROOM);
    metric_add(&metric_range_refused_no_space_total, 1);
    range_refuse_text(worker, client, call_id, RANGE_REPLY_UNAVAILABLE,
                      slice_from_buf(follower ? &text : &worker->room.text));
    buf_done(&text);
    return false;
}
