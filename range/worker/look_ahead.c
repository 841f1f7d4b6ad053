/* Commands whose rows are not cached. The replica is held at the first of them, and the disk pool
 * reads for that command and for those that follow it, all at once (disk/fetch.c). If the walk of
 * that command's guards needs more, the pool then finishes the walk (disk/walk.c). */
#include "range/worker/worker.h"

#include "base/assert.h"
#include "range/formats/entry.h"
#include "storage/view.h"

/* Further commands are looked at until there are as many wants as a round takes, or they have so
 * many bytes. */
#define AHEAD_WANTS_MAX RANGE_APPLY_ROUND_SEEKS
#define AHEAD_BYTES_MAX RANGE_ENTRY_BYTES_MAX
#define AHEAD_HALVINGS_MAX 6U

struct look_ahead {
    struct range_replica *replica;
    struct txn_span span; /* of the entry at hand */
    struct range_fetch *fetch;
    struct txn_pins *pins; /* the fetch's */
    uint32_t applied;      /* commands of the next entry that are passed over */
    size_t wants, bytes;   /* of the commands that were looked at */
};

/* Whether the round under way has applied anything of the replica. */
static bool has_advanced(const struct range_replica *replica) {
    return replica->apply.state.applied.index != replica->applied.applied.index ||
           replica->apply.state.last_commit_ts != replica->applied.last_commit_ts;
}

/* The command that the rows were fetched for is evaluated in any case, so that applying makes
 * progress. */
enum status range_look_ahead_prepare(struct range_replica *replica, struct txn_span *span,
                                     const struct txn_command *command) {
    struct range_worker *worker = replica->worker;
    struct storage_fetched *fetched = replica->apply.fetched;
    struct storage_engine *cached = worker->store->cached;
    struct storage_engine *engine = worker->store->engine;
    enum status status = STATUS_OK;
    replica->applying->prepared_commands++;
    span->cached = fetched ? storage_fetched_player(fetched, cached) : cached;
    if (!fetched || has_advanced(replica))
        status = txn_apply_prepare(worker->apply.txn, span->cached, span, command, &worker->arena);
    else if (replica->apply.pins)
        txn_pins_hand_over(replica->apply.pins, worker->apply.txn, span, command);
    txn_apply_read_from(worker->apply.txn,
                        fetched ? storage_fetched_player(fetched, engine) : engine);
    return status;
}

void range_look_ahead_end_round(struct range_replica *replica) {
    if (!replica->apply.fetched || !has_advanced(replica)) return;
    txn_apply_read_from(replica->worker->apply.txn, replica->worker->store->engine);
    storage_fetched_free(replica->apply.fetched);
    replica->apply.fetched = NULL;
    txn_pins_free(replica->apply.pins);
    replica->apply.pins = NULL;
}

static bool add_want(void *ctx, const struct txn_want *want) {
    struct look_ahead *ahead = ctx;
    struct txn_want copy = *want;
    if (!txn_pins_plan(ahead->pins, &ahead->span, &copy, ahead->bytes == 0)) return true;
    ahead->wants = range_fetch_add(ahead->fetch, &copy);
    return true;
}

/* False: that is enough, or what follows depends on this entry. What cannot be decoded is reported
 * when it is applied. */
static bool look_at_entry(struct look_ahead *ahead, const struct raft_entry *entry) {
    struct range_worker *worker = ahead->replica->worker;
    struct range_replica_applying *own = ahead->replica->applying;
    enum range_entry_kind kind;
    struct range_entry commands;
    struct slice body;
    if (entry->kind != RAFT_ENTRY_NORMAL ||
        range_entry_open(payload_slice(entry->payload), &kind, &body) != STATUS_OK ||
        kind != RANGE_ENTRY_COMMANDS || range_entry_decode(body, &commands) != STATUS_OK ||
        commands.span_version != ahead->replica->descriptor.epoch.span_version)
        return false;
    ahead->span.rules = range_entry_rules(payload_slice(entry->payload));
    for (uint32_t i = 0; i < commands.count; i++) {
        struct slice encoded = range_entry_next(&commands);
        struct txn_command command;
        if (i < ahead->applied) continue;
        arena_reset(&worker->arena);
        if (txn_command_decode(encoded, &worker->arena, &command) != STATUS_OK) return false;
        txn_each_want(worker->apply.txn, &ahead->span, &command, &worker->arena, add_want, ahead);
        ahead->bytes += encoded.len;
        own->ahead_commands++;
        if (ahead->wants >= AHEAD_WANTS_MAX >> own->ahead_halvings ||
            ahead->bytes >= AHEAD_BYTES_MAX)
            return false;
    }
    ahead->applied = 0;
    return true;
}

static bool look_at_jobs(struct look_ahead *ahead, const struct range_apply_job *jobs,
                         uint32_t count) {
    for (uint32_t i = 0; i < count; i++)
        for (uint32_t j = 0; jobs[i].replica == ahead->replica && j < jobs[i].count; j++)
            if (!look_at_entry(ahead, &jobs[i].entries[j])) return false;
    return true;
}

static enum status read_want(const struct range_store *store, struct storage_engine *view,
                             const struct txn_want *want) {
    return txn_pins_read(store->engine, view, want);
}

/* Looking ahead prepares each command twice, which is in vain where misses are rare. So it goes
 * less far when many commands behind the last look needed no disk, and farther when few did. */
static void adapt(struct range_replica_applying *own) {
    bool is_rare = own->prepared_commands > UINT64_C(2) * own->ahead_commands;
    if (own->ahead_commands > 0 && is_rare && own->ahead_halvings < AHEAD_HALVINGS_MAX)
        own->ahead_halvings++;
    if (!is_rare) own->ahead_halvings /= 2;
    own->ahead_commands = own->prepared_commands = 0;
}

void range_look_ahead_fetch(struct range_replica *replica, const struct txn_span *span) {
    const struct range_worker_applying *applying = replica->worker->applying;
    struct look_ahead ahead = {.replica = replica,
                               .span = *span,
                               .fetch = range_fetch_new(replica->worker->store, read_want),
                               .applied = replica->applying->entry_commands};
    ASSERT(replica->apply.held && !replica->apply.fetched);
    ahead.pins = txn_pins_new(replica->worker->store->counter_cache, span->generation,
                              replica->applied.last_commit_ts + 1);
    range_fetch_take_pins(ahead.fetch, ahead.pins);
    adapt(replica->applying);
    if (look_at_jobs(&ahead, applying->held_jobs, applying->held_count))
        (void)look_at_jobs(&ahead, applying->jobs, applying->job_count); /* these are the last */
    range_fetch_submit(replica, ahead.fetch);
}
