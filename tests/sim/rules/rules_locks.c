/* What transactions hold in routers and nodes, and must give back. */
#include "base/log.h"
#include "range/locks/internal.h"
#include "router/coordinator/internal.h"
#include "storage/clears/clears.h"
#include "storage/mvcc.h"
#include "tests/sim/clients/programs.h"
#include "tests/sim/rules/rules.h"
#include "txn/locks/locks.h"
#include "txn/locks/part_rows.h"

bool sim_rules_intervals_locked(const struct sim *sim) {
    for (uint32_t i = 0; i < SIM_ROUTERS; i++) {
        const struct router *router = sim->routers[i].router;
        if (router && router->coordinator->interval_lock_count > 0) return true;
    }
    return false;
}

bool sim_rules_routers_rest(struct sim *sim) {
    if (sim_rules_intervals_locked(sim)) return false;
    for (uint32_t i = 0; i < SIM_ROUTERS; i++) {
        const struct router *router = sim->routers[i].router;
        if (router && !router_coordinator_idle(router->coordinator)) return false;
    }
    return true;
}

void sim_rules_writes(struct sim *sim, const struct sim_host *host, const struct router *router) {
    struct buf flaw = {0};
    if (!router_coordinator_check(router->coordinator, &flaw))
        sim_broken(sim, "a write has one state, and something to wake it", "router %u: %.*s",
                   host->number, (int)flaw.len, (const char *)flaw.data);
    buf_done(&flaw);
    if (router->spins_total > 0)
        sim_broken(sim, "no call is repeated again and again within one turn", "router %u",
                   host->number);
    if (router->entered) return; /* within a callback: timers that are due may still have to fire */
    for (uint32_t i = 0; i < SIM_ROUTERS; i++)
        if (router == sim->routers[i].router &&
            coordinator_standing_interval_locks(router->coordinator) > 0 &&
            router->now_us > sim->programs->claimed_us[i] + RANGE_CLAIM_TTL_US)
            sim_broken(sim, "no fence outlives its holder for long", "router %u", host->number);
}

static struct storage_iterator *rows_of(const struct sim_node *node, enum storage_family family) {
    struct buf begin = {0}, end = {0};
    mvcc_span_bounds(family, SLICE_EMPTY, SLICE_EMPTY, &begin, &end);
    struct storage_iterator *rows = storage_iterator_new(
        node->host.engine, NULL, family, slice_from_buf(&begin), slice_from_buf(&end));
    storage_iterator_seek_first(rows);
    buf_done(&begin);
    buf_done(&end);
    return rows;
}

/* The row of a part may hold a record, locks, or both (txn/locks/part_rows.h). */
struct held {
    bool locks, records;
};

static struct held held_by(const struct sim_node *node) {
    struct storage_iterator *rows = rows_of(node, STORAGE_LOCK);
    struct buf user_key = {0};
    struct arena arena = {0};
    struct held held = {0};
    for (; storage_iterator_valid(rows); storage_iterator_next(rows)) {
        struct slice rest = storage_iterator_key(rows);
        struct txn_part_row row = {.lock_count = 1};
        struct txn_id id;
        if (storage_clear_decode(rest, storage_iterator_value(rows), &(struct storage_clear){0}))
            continue;
        ASSERT(mvcc_decode_key(&rest, &user_key) == STATUS_OK);
        if (txn_part_row_decode_id(rest, &id))
            ASSERT(txn_part_row_decode(storage_iterator_value(rows), &arena, &row) == STATUS_OK);
        held.locks |= row.lock_count > 0;
        held.records |= row.record.len > 0;
    }
    arena_done(&arena);
    buf_done(&user_key);
    storage_iterator_free(rows);
    return held;
}

bool sim_rules_unlocked(struct sim *sim) {
    for (const struct sim_node *node = sim->nodes; node < sim->nodes + sim->config.nodes; node++) {
        if (node->fate != SIM_LIVES) continue;
        if (!node->store || range_locks_bytes(node->store) > 0) return false;
        if (held_by(node).locks) return false;
    }
    return true;
}

static bool has_claims(const struct range_worker *worker) {
    LIST_FOR_EACH (at, &worker->all)
        if (!list_empty(&CONTAINER_OF(at, struct range_replica, in_all)->lock_waits->expiring))
            return true;
    return false;
}

bool sim_rules_unclaimed(struct sim *sim) {
    for (const struct sim_node *node = sim->nodes; node < sim->nodes + sim->config.nodes; node++)
        for (uint32_t i = 0; node->fate == SIM_LIVES && node->store && i < sim->config.workers; i++)
            if (has_claims(range_store_worker(node->store, i))) return false;
    return true;
}

/* The layout is in txn/participant/transaction.h. */
static bool has_open_record(const struct sim_node *node) {
    struct storage_iterator *rows = rows_of(node, STORAGE_META);
    struct buf user_key = {0};
    bool open = held_by(node).records;
    for (; !open && storage_iterator_valid(rows); storage_iterator_next(rows)) {
        struct slice key = storage_iterator_key(rows), rest = slice_make(key.data + 1, key.len - 1);
        ASSERT(mvcc_decode_key(&rest, &user_key) == STATUS_OK);
        open = rest.data[0] == MVCC_TAG_TRANSACTION &&
               storage_iterator_value(rows).data[1 + sizeof(uint64_t)] != MVCC_TRANSACTION_ENDED;
    }
    buf_done(&user_key);
    storage_iterator_free(rows);
    return open;
}

bool sim_rules_records_ended(struct sim *sim) {
    for (const struct sim_node *node = sim->nodes; node < sim->nodes + sim->config.nodes; node++)
        if (node->fate == SIM_LIVES && has_open_record(node)) return false;
    return true;
}

static void note_lock(void *ctx, const struct txn_lock *lock) {
    const struct sim_node *node = ctx;
    sim_note(node->host.sim, "node %u has a lock of kind %d on %s", node->host.number,
             (int)lock->kind, log_bytes(lock->key));
}

void sim_rules_note_locks(struct sim *sim) {
    for (struct sim_node *node = sim->nodes; node < sim->nodes + sim->config.nodes; node++)
        for (uint32_t i = 0; node->store && i < sim->config.workers; i++)
            txn_locks_each_holder(range_store_worker(node->store, i)->locks, SLICE_EMPTY,
                                  SLICE_EMPTY, UINT64_MAX, note_lock, node);
}

/* ---- after every turn ---- */

/* A read goes on with the round that frees its key. A command may let another one go first. */
static bool has_reason_to_wait(const struct range_pending *pending, const struct txn_lock *awaited,
                               struct arena *arena) {
    const struct range_replica *replica = pending->replica;
    struct txn_locks *locks = replica->worker->locks;
    bool reads = pending->state == RANGE_PENDING_LOCKED_READ;
    const struct txn_lock_filter filter = {.writes_only = reads && !pending->minds_read_locks};
    struct txn_lock holder;
    if (txn_locks_find(locks, awaited->key, &filter, arena, &holder)) return true;
    if (reads) return false;
    return txn_locks_covering(locks, slice_from_buf(&replica->descriptor.start), awaited->key,
                              false, arena, &holder) ||
           !list_empty(&replica->commands->waiting) || !list_empty(&replica->commands->proposed);
}

static bool waits_for_an_older_one(const struct range_pending *pending,
                                   const struct txn_lock *awaited, struct arena *arena) {
    struct txn_command command;
    if (pending->state != RANGE_PENDING_LOCKED_COMMAND) return false;
    ASSERT(txn_command_decode(pending->bytes, arena, &command) == STATUS_OK);
    return command.part && command.part->phase == TXN_PREWRITE && command.part->age > awaited->age;
}

void sim_rules_lock_waits(struct sim *sim, const struct range_replica *replica) {
    LIST_FOR_EACH (link, &replica->lock_waits->behind_locks.requests) {
        const struct range_pending *pending = range_pending_of(link);
        const char *rule = NULL;
        struct txn_lock awaited;
        struct arena arena;
        arena_init(&arena, 1024);
        ASSERT(txn_lock_decode(range_item_bytes(pending->lock), &awaited) == STATUS_OK);
        bool writes = pending->state == RANGE_PENDING_LOCKED_COMMAND;
        /* Under faults the one that went first may have failed: then the next tick looks. */
        if ((!writes || sim->config.faultless) && !has_reason_to_wait(pending, &awaited, &arena))
            rule = "nobody waits for a key that is free";
        if (writes && !replica->leads) rule = "commands wait at the leader";
        if (waits_for_an_older_one(pending, &awaited, &arena))
            rule = "a prewrite waits only for younger ones";
        if (rule) sim_broken(sim, rule, "%s: key %s", replica->log_prefix, log_bytes(awaited.key));
        arena_done(&arena);
    }
}
