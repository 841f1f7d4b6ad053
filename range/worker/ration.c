/* How much a node may still delete when its disk is TIGHT, or has no room at all (room.c).
 *
 * A deletion takes room at first, and gives it back after the retention. A node that its deletions
 * have filled only needs to wait, but one that something else has filled would wait for ever. So
 * in each retention, deletions get a ration: a part of the bytes that are spare. Those that came
 * while the disk was SCARCE count too. The workers share the account, which need not be exact. */
#include "range/worker/ration.h"

#include "range/formats/entry.h"
#include "txn/reserved/frugal.h"

#define SPARE_DIVISOR 16U /* a deletion is written several times */
/* A follower takes more, since leaders go on until they hear that its ration is spent. */
#define FOLLOWER_RATIONS 2U
#define RECLAIM_US 30000000U /* for the sweep and the compaction after the retention */

static bool is_over(const struct range_worker *worker) {
    const struct range_store *store = worker->store;
    return worker->now_us >=
           store->room.ration_since_us + (1000 * store->settings.retention_ms) + RECLAIM_US;
}

static bool has_spent(const struct range_worker *worker, uint64_t rations) {
    const struct range_store *store = worker->store;
    const uint64_t spent_bytes = is_over(worker) ? 0 : store->room.spent_bytes;
    return spent_bytes >= store->room.spare_bytes / SPARE_DIVISOR * rations;
}

bool range_ration_refuses_deletions(const struct range_worker *worker) {
    return worker->room.room >= RANGE_ROOM_TIGHT && has_spent(worker, 1);
}

void range_ration_spend(const struct range_worker *worker, uint64_t bytes) {
    struct range_store *store = worker->store;
    if (bytes == 0) return;
    if (is_over(worker) || store->room.spent_bytes == 0) {
        store->room.spent_bytes = 0;
        store->room.ration_since_us = worker->now_us;
    }
    store->room.spent_bytes += bytes;
}

/* ---- the entries of other leaders ---- */

/* Upkeep and admin entries count as neither. */
struct weight {
    uint64_t deletion_bytes, data_bytes;
};

static void weigh_command(struct slice encoded, struct arena *arena, struct weight *weight) {
    struct txn_command command;
    arena_reset(arena);
    if (txn_command_decode(encoded, arena, &command) != STATUS_OK ||
        !txn_command_is_frugal(&command))
        weight->data_bytes += encoded.len;
    else if (!txn_command_is_upkeep(&command))
        weight->deletion_bytes += encoded.len;
}

static void weigh_entry(struct slice bytes, struct arena *arena, struct weight *weight) {
    enum range_entry_kind kind = RANGE_ENTRY_COMMANDS;
    struct slice body;
    struct range_entry commands = {0};
    enum status status = range_entry_open(bytes, &kind, &body);
    if (status == STATUS_OK && kind == RANGE_ENTRY_COMMANDS)
        status = range_entry_decode(body, &commands);
    ASSERT(status == STATUS_OK); /* the message was checked */
    if (kind == RANGE_ENTRY_IMPORT || kind == RANGE_ENTRY_INCREMENT)
        weight->data_bytes += bytes.len;
    for (uint32_t i = 0; i < commands.count; i++)
        weigh_command(range_entry_next(&commands), arena, weight);
}

static struct weight weigh_behind(const struct raft_message *append, uint64_t index) {
    struct weight weight = {0};
    struct arena arena;
    arena_init(&arena, 0);
    for (uint32_t i = 0; i < append->entry_count; i++) {
        const struct raft_entry *entry = &append->entries[i];
        const struct slice bytes = payload_slice(entry->payload);
        if (entry->id.index > index && entry->kind == RAFT_ENTRY_NORMAL && bytes.len > 0)
            weigh_entry(bytes, &arena, &weight);
    }
    arena_done(&arena);
    return weight;
}

bool range_ration_takes(const struct range_replica *replica, const struct raft_message *append,
                        bool with_data) {
    const struct range_worker *worker = replica->worker;
    const bool has_room = worker->room.room != RANGE_ROOM_NONE;
    if (!has_room && worker->store->room.spare_bytes == 0) return false;
    const uint64_t last_index = raft_last_id(replica->raft).index;
    if (append->log.index > last_index) return true; /* the core rejects it */
    const struct weight weight = weigh_behind(append, last_index);
    if (has_room) {
        range_ration_spend(worker, weight.deletion_bytes);
        return true;
    }
    const uint64_t bytes = weight.deletion_bytes + weight.data_bytes;
    if (weight.data_bytes > 0 && !with_data) return false;
    if (bytes > 0 && has_spent(worker, FOLLOWER_RATIONS)) return false;
    range_ration_spend(worker, bytes);
    return true;
}
