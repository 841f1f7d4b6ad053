/* Requests that met the lock of a transaction over several ranges (txn/locks/locks.h). They wait
 * until the lock is gone, and are then begun anew: nothing of them was done. Whoever waits too long
 * is told whose lock it is, and its router sees to the transaction
 * (router/coordinator/commit/recovery.c). Writes then sleep at their router, and one AWAIT waits
 * here for all of them (router/coordinator/wait/wait.h).
 *
 * Deadlocks. A command of one range and a read hold nothing while they wait. A prewrite holds the
 * locks of its transaction's other parts, so it waits only for younger transactions; for an older
 * one it is refused, and its coordinator rolls back and tries again, as old as it was (wait-die,
 * Rosenkrantz and others 1978). So no circle closes, and nobody is refused for ever. A higher
 * priority counts as older (txn/locks/priority.h). */
#include "range/locks/internal.h"

#include "range/contention.h"
#include "range/inbox/inbox.h"
#include "range/metrics.h"
#include "range/protocol/fence_label.h"
#include "range/requests/requests.h"
#include "range/stats/stats.h"
#include "storage/mvcc.h"
#include "txn/evaluate.h"
#include "txn/locks/fence.h"

/* Prewrites that are let go on at a time: each takes the lock that it waited for, most likely. */
#define PREWRITES_PER_LOOK 16u
/* Commands that keep prewrites out, of those that have waited longest. */
#define BARRIERS_MAX 16u
/* Requests that one FINISH looks at. The others go on when it has been applied. */
#define HAND_OVER_MAX 256u

uint64_t range_closed_ts(const struct range_replica *replica) {
    struct txn_locks *locks = replica->worker->locks;
    uint64_t last = replica->applied.last_commit_ts;
    if (txn_locks_count(locks) == 0) return last;
    uint64_t lowest = txn_locks_lowest(locks, slice_from_buf(&replica->descriptor.start),
                                       slice_from_buf(&replica->descriptor.end));
    return lowest <= last ? lowest - 1 : last;
}

void range_lock_split(struct range_replica *replica, struct slice key) {
    const struct txn_span span = {.start = slice_from_buf(&replica->descriptor.start),
                                  .end = slice_from_buf(&replica->descriptor.end)};
    txn_apply_split(replica->worker->apply.txn, &span, key);
}

/* Locks up to this timestamp are old. */
static uint64_t orphans_ts(const struct range_worker *worker) {
    uint64_t now_ms = range_locks_oracle_ms(worker);
    /* A prewrite and a release take up to two syncs each. */
    uint64_t age_ms = RANGE_ORPHAN_AGE_MS + 4 * range_worker_expected_sync_us(worker) / 1000;
    if (now_ms < age_ms) return 0;
    return (now_ms - age_ms) << MVCC_TS_COUNTER_BITS;
}

/* An operator ends a locked interval as a lock for update. */
static enum stall_cause stall_cause_of(struct slice detail) {
    struct txn_lock lock;
    struct range_fence_label label;
    return txn_lock_decode(detail, &lock) == STATUS_OK && range_fence_label_of(&lock, &label)
               ? STALL_UPDATE_LOCK
               : STALL_LOCK;
}

void range_lock_refuse(struct range_pending *pending, struct slice detail) {
    struct range_replica *replica = pending->replica;
    struct range_worker *worker = replica->worker;
    uint64_t old_ts = orphans_ts(worker);
    struct txn_lock met;
    struct buf text = {0};
    if (pending->state != RANGE_PENDING_LOCKED_READ)
        range_stalls_note_lock(replica, detail, stall_cause_of(detail));
    if (!range_may_see_locks(worker, pending->client)) detail = SLICE_EMPTY;
    buf_append(&text, detail);
    if (worker->now_us >= replica->lock_waits->orphans_due_us &&
        txn_lock_decode(detail, &met) == STATUS_OK && met.ts <= old_ts) {
        replica->lock_waits->orphans_due_us = worker->now_us + RANGE_ORPHANS_EVERY_US;
        range_orphans_append(worker, &replica->descriptor, old_ts, &text);
    }
    if (pending->state == RANGE_PENDING_AWAIT) encode_u8(&text, (uint8_t)pending->position);
    metric_add(&metric_range_refused_locked_total, 1);
    range_pending_refuse_text(pending, RANGE_REPLY_LOCKED, slice_from_buf(&text));
    buf_done(&text);
}

/* `detail` outlives the request. */
static void wait(struct range_pending *pending, struct slice detail) {
    struct range_worker *worker = pending->replica->worker;
    struct range_waiters *waiters = &pending->replica->lock_waits->behind_locks;
    if (!range_pending_begin_wait(pending, detail)) {
        range_lock_refuse(pending, detail);
        return;
    }
    pending->since_us = worker->now_us;
    list_push_back(&waiters->requests, &pending->link);
    range_delay_end(pending->replica);
    metric_add(&metric_range_lock_waits_total, 1);
    if (list_empty(&waiters->in_worker))
        list_push_back(&worker->lock_waits->behind_locks, &waiters->in_worker);
}

static bool is_older(uint64_t age, const struct txn_id *id, const struct txn_lock *lock) {
    if (age != lock->age) return age < lock->age;
    return memcmp(id->bytes, lock->id.bytes, sizeof(id->bytes)) < 0;
}

static bool may_wait(struct slice encoded, struct slice detail) {
    struct txn_part part;
    struct txn_lock lock;
    if (txn_lock_decode(detail, &lock) != STATUS_OK) return false;
    if (!txn_command_peek_part(encoded, &part) || part.phase == TXN_FINISH) return true;
    return is_older(part.age, &part.id, &lock);
}

/* A group needs the keys of all its members at once. While it waits for one, others take the next,
 * and that might never end. Its router can go on without those members. The line at a hot key is
 * fair, so there it stays. */
static bool is_group_out_of_patience(const struct range_pending *pending, struct slice command,
                                     struct slice detail) {
    struct txn_lock lock;
    bool has_several_members = txn_command_timestamps(command) > 1;
    return has_several_members &&
           pending->replica->worker->now_us >= pending->admitted_us + RANGE_LOCK_PATIENCE_US &&
           txn_lock_decode(detail, &lock) == STATUS_OK && lock.age != TXN_AGE_PAST_WAITING;
}

void range_lock_wait_command(struct range_pending *pending, struct slice command,
                             struct slice detail) {
    struct range_replica *replica = pending->replica;
    bool waits = replica->leads && may_wait(command, detail) &&
                 !is_group_out_of_patience(pending, command, detail);
    struct range_item *item = waits ? range_item_of_call(command) : NULL;
    if (waits) {
        struct range_pending *again =
            range_pending_new(replica, pending->client, item, RANGE_PENDING_LOCKED_COMMAND,
                              pending->call_id, pending->deadline.key);
        range_item_unref(item);
        again->bytes = range_item_bytes(item);
        again->written = pending->written;
        pending->written = (struct range_written_keys){0};
        again->arrived_us = pending->arrived_us;
        again->admitted_us = pending->admitted_us;
        again->has_request_id = pending->has_request_id;
        again->lock_bytes = pending->lock_bytes;
        pending->lock_bytes = 0;
        again->has_waited = true;
        again->reserves = pending->reserves;
        pending->reserves = false;
        if (again->written.has_span ||
            (pending->has_waited &&
             replica->worker->now_us >= pending->admitted_us + RANGE_LOCK_PATIENCE_US))
            range_reservation_make(again);
        wait(again, detail);
    }
    range_stages_answered(pending);
    range_overload_answer(pending);
    if (waits)
        range_pending_free(pending);
    else
        range_lock_refuse(pending, detail);
}

void range_lock_wait_read(struct range_pending *pending, const struct txn_lock *lock) {
    /* Only a leader gets a read past a hot key's escrows. A stale read, with index 0, needs none.
     */
    if (!pending->replica->leads && pending->index > 0) {
        range_pending_refuse(pending, RANGE_REPLY_NOT_LEADER);
        return;
    }
    struct buf detail = {0};
    txn_lock_encode(&detail, lock);
    list_remove(&pending->link);
    pending->state = RANGE_PENDING_LOCKED_READ;
    wait(pending, slice_from_buf(&detail));
    buf_done(&detail);
}

static bool is_of(const struct txn_lock *lock, struct slice id) {
    return slice_equal(slice_make(lock->id.bytes, sizeof(lock->id.bytes)), id);
}

/* Whether some command on the key would hear of this transaction's lock. */
static bool find_lock_of(const struct range_replica *replica, struct slice key, struct slice id,
                         struct txn_lock *ret_lock) {
    static const struct txn_lock_filter filters[] = {{.writes_only = true}, {.but_adds = true}};
    struct txn_locks *locks = replica->worker->locks;
    struct arena *arena = &replica->worker->arena;
    const struct slice start = slice_from_buf(&replica->descriptor.start);
    for (size_t i = 0; i < sizeof(filters) / sizeof(*filters); i++)
        if (txn_locks_find(locks, key, &filters[i], arena, ret_lock) && is_of(ret_lock, id))
            return true;
    return txn_locks_covering(locks, start, key, false, arena, ret_lock) && is_of(ret_lock, id);
}

static void end_await(struct range_pending *pending, struct slice key, struct slice id) {
    if (slice_has_prefix(id, SLICE_LITERAL(TXN_FENCE_ID_PREFIX)))
        range_fenced_writes_expect(pending->replica, key);
    struct range_row row = {.version = RANGE_CLAIM_HELD};
    const struct range_reply reply = {
        .call_id = pending->call_id, .kind = RANGE_GET, .row_count = 1, .rows = &row};
    range_client_reply(pending->replica->worker, pending->client, &reply);
    range_pending_free(pending);
}

void range_lock_wait_await(struct range_pending *pending, const struct range_request *request) {
    struct txn_lock lock;
    pending->state = RANGE_PENDING_AWAIT;
    pending->index = request->claim->age;
    pending->sleepers = request->claim->sleepers;
    if (!find_lock_of(pending->replica, request->keys[0], request->claim->request_id, &lock)) {
        end_await(pending, request->keys[0], request->claim->request_id);
        return;
    }
    struct buf detail = {0};
    pending->position = lock.kind;
    lock.key = request->keys[0];
    txn_lock_encode(&detail, &lock);
    wait(pending, slice_from_buf(&detail));
    buf_done(&detail);
}

static bool would_lock(const struct txn_command *command, struct slice key) {
    for (uint32_t i = 0; i < command->guard_count; i++) {
        int order = slice_compare(command->guards[i].key, key);
        if (order == 0 || (order < 0 && slice_compare(key, command->guards[i].end) < 0))
            return true;
    }
    for (uint32_t i = 0; i < command->op_count; i++)
        if (txn_op_writes(&command->ops[i], key)) return true;
    return false;
}

/* Those that are older than the holder pass: they are few, and their routers would not give way. */
bool range_lock_wait_bars(struct range_replica *replica, const struct txn_command *command,
                          struct slice *ret_detail) {
    const struct txn_part *part = command->part;
    uint32_t barriers = 0;
    if (part->phase != TXN_PREWRITE) return false;
    replica->lock_waits->prewritten_us = replica->worker->now_us;
    if (txn_command_raises_fence(command))
        return range_fenced_writes_bar(replica, command, ret_detail);
    LIST_FOR_EACH (link, &replica->lock_waits->behind_locks.requests) {
        const struct range_pending *pending = range_pending_of(link);
        if (pending->state != RANGE_PENDING_LOCKED_COMMAND) continue;
        if (barriers++ == BARRIERS_MAX) break;
        struct txn_lock lock = range_pending_awaited(pending);
        if (txn_id_is_fence(&lock.id)) continue; /* It falls only after its owner's write. */
        if (is_older(part->age, &part->id, &lock) || txn_id_equal(&part->id, &lock.id) ||
            !would_lock(command, lock.key))
            continue;
        metric_add(&metric_range_refused_locked_total, 1);
        *ret_detail = range_item_bytes(pending->lock);
        return true;
    }
    return range_reservation_bars(replica, command, ret_detail);
}

static void line_up(struct range_pending *pending, struct slice detail) {
    pending->state = RANGE_PENDING_LOCKED_COMMAND;
    wait(pending, detail);
}

/* It needs no entry to learn that another group has its first key. One group may follow that
 * holder's FINISH into the log. */
static bool line_up_first(struct range_pending *pending, const struct txn_command *command) {
    struct range_worker *worker = pending->replica->worker;
    struct txn_id *finishing = &pending->replica->lock_waits->finishing;
    struct txn_lock lock;
    if (command->op_count == 0 || !txn_op_overwrites(command->ops) ||
        !txn_locks_find(worker->locks, command->ops->key, &(struct txn_lock_filter){0},
                        &worker->arena, &lock) ||
        lock.age != TXN_AGE_PAST_WAITING || txn_id_equal(&lock.id, &command->part->id))
        return false;
    if (txn_id_equal(&lock.id, finishing)) {
        *finishing = (struct txn_id){0};
        return false;
    }
    struct buf detail = {0};
    txn_lock_encode(&detail, &lock);
    line_up(pending, slice_from_buf(&detail));
    buf_done(&detail);
    return true;
}

bool range_lock_wait_in_line(struct range_pending *pending, const struct txn_command *command) {
    uint32_t looked = 0;
    if (command->part->patience != TXN_WAITS_ONLY_HERE) return false;
    LIST_FOR_EACH (link, &pending->replica->lock_waits->behind_locks.requests) {
        const struct range_pending *ahead = range_pending_of(link);
        if (ahead->state != RANGE_PENDING_LOCKED_COMMAND) continue;
        if (looked++ == BARRIERS_MAX) break;
        struct txn_lock lock = range_pending_awaited(ahead);
        if (lock.age != TXN_AGE_PAST_WAITING || txn_id_equal(&lock.id, &command->part->id) ||
            !would_lock(command, lock.key))
            continue;
        line_up(pending, range_item_bytes(ahead->lock));
        return true;
    }
    return line_up_first(pending, command);
}

/* ---- going on ---- */

static void go_on(struct range_pending *pending) {
    bool reads = pending->state == RANGE_PENDING_LOCKED_READ;
    range_pending_end_wait(pending);
    if (reads) {
        pending->state = RANGE_PENDING_READ;
        pending->resume(pending);
        return;
    }
    pending->state = RANGE_PENDING_WAITING;
    pending->passes = true; /* writes too, so that those that go on together keep their order */
    pending->may_pace = false;
    range_propose_enqueue(pending);
}

/* Prewrites that go on: whoever waits for the same lock would only meet theirs. */
struct taken {
    struct txn_lock locks[PREWRITES_PER_LOOK];
    uint32_t count;
};

static bool is_taken(const struct taken *taken, struct slice key) {
    for (uint32_t i = 0; i < taken->count; i++)
        if (slice_equal(taken->locks[i].key, key)) return true;
    return taken->count == PREWRITES_PER_LOOK;
}

static bool is_prewrite(const struct range_pending *pending) {
    struct txn_part part;
    return pending->state == RANGE_PENDING_LOCKED_COMMAND &&
           txn_command_peek_part(pending->bytes, &part);
}

/* The clients of a group on a hot key have just been answered, and their next group is about to
 * come. It would wait behind the sync of a FINISH that went ahead. */
static void await_successor(struct range_replica *replica, const struct txn_part *finish) {
    struct range_worker *worker = replica->worker;
    struct txn_lock lock;
    replica->lock_waits->finishing = finish->id;
    if (finish->decision.len > 0 && list_empty(&replica->lock_waits->behind_locks.requests) &&
        txn_locks_first_of(worker->locks, slice_from_buf(&replica->descriptor.start),
                           slice_from_buf(&replica->descriptor.end), &finish->id, &worker->arena,
                           &lock) &&
        lock.age == TXN_AGE_PAST_WAITING)
        range_delay_for_successor(replica, DELAY_HOT_KEY_FINISH);
}

/* One-range writes leave the key free, so they all go ahead of the next prewrite. */
void range_lock_wait_hand_over(struct range_replica *replica, const struct txn_part *finish) {
    struct range_waiters *waiters = &replica->lock_waits->behind_locks;
    struct range_pending *next = NULL;
    uint32_t looked = 0;
    uint32_t looks_max = txn_part_is_of_group(finish) ? HAND_OVER_MAX : BARRIERS_MAX;
    LIST_FOR_EACH_SAFE (link, &waiters->requests) {
        struct range_pending *pending = range_pending_of(link);
        if (looked++ == looks_max) break;
        struct txn_lock lock = range_pending_awaited(pending);
        if (pending->state != RANGE_PENDING_LOCKED_COMMAND || lock.age != TXN_AGE_PAST_WAITING ||
            !txn_id_equal(&lock.id, &finish->id))
            continue;
        if (!is_prewrite(pending))
            go_on(pending);
        else if (!next)
            next = pending;
    }
    if (next)
        go_on(next);
    else
        await_successor(replica, finish);
    if (list_empty(&waiters->requests)) list_remove(&waiters->in_worker);
}

/* A read waits for the lock that it met, a command until the key has none. But only a command that
 * has met a fence waits for fences: any other may pass them. */
static bool find_holder(const struct range_pending *pending, const struct txn_lock *awaited,
                        struct txn_lock *ret_lock) {
    struct range_worker *worker = pending->replica->worker;
    struct txn_locks *locks = worker->locks;
    struct slice start = slice_from_buf(&pending->replica->descriptor.start);
    bool reads = pending->state == RANGE_PENDING_LOCKED_READ;
    const struct txn_lock_filter filter = {.writes_only = reads && !pending->minds_read_locks,
                                           .at = reads ? awaited->ts : 0};
    if (txn_locks_find(locks, awaited->key, &filter, &worker->arena, ret_lock)) return true;
    if (reads) return false;
    return txn_id_is_fence(&awaited->id)
               ? txn_locks_covering(locks, start, awaited->key, false, &worker->arena, ret_lock)
               : txn_locks_covering_but_fences(locks, start, awaited->key, &worker->arena,
                                               ret_lock);
}

/* The key is another transaction's by now: age decides anew, and patience begins anew. */
static void follow_holder(struct range_pending *pending, const struct txn_lock *holder) {
    struct range_worker *worker = pending->replica->worker;
    struct buf detail = {0};
    txn_lock_encode(&detail, holder);
    range_item_unref(pending->lock);
    pending->lock = range_item_of_call(slice_from_buf(&detail));
    pending->since_us = worker->now_us;
    if (pending->state == RANGE_PENDING_LOCKED_COMMAND &&
        !may_wait(pending->bytes, slice_from_buf(&detail)))
        range_lock_refuse(pending, slice_from_buf(&detail));
    buf_done(&detail);
}

void range_lock_wait_look(struct range_replica *replica) {
    struct range_worker *worker = replica->worker;
    struct range_waiters *waiters = &replica->lock_waits->behind_locks;
    if (list_empty(&waiters->requests)) return;
    struct taken taken = {.count = 0};
    arena_reset(&worker->arena);
    LIST_FOR_EACH_SAFE (link, &waiters->requests) {
        struct range_pending *pending = range_pending_of(link);
        struct txn_lock lock = range_pending_awaited(pending), holder;
        if (pending->state == RANGE_PENDING_AWAIT) {
            const struct slice id = slice_make(lock.id.bytes, sizeof(lock.id.bytes));
            if (!find_lock_of(replica, lock.key, id, &holder)) end_await(pending, lock.key, id);
            continue;
        }
        if (find_holder(pending, &lock, &holder)) {
            holder.key = lock.key;
            if (!txn_id_equal(&holder.id, &lock.id)) follow_holder(pending, &holder);
            continue;
        }
        if (pending->state == RANGE_PENDING_LOCKED_COMMAND && is_taken(&taken, lock.key)) continue;
        if (is_prewrite(pending)) {
            lock.key = arena_copy(&worker->arena, lock.key);
            taken.locks[taken.count++] = lock;
        }
        go_on(pending);
    }
    if (list_empty(&waiters->requests)) list_remove(&waiters->in_worker);
}

void range_lock_wait_pass_on(struct range_worker *worker) {
    if (!range_propose_take_lost_passer(worker)) return;
    LIST_FOR_EACH_SAFE (node, &worker->lock_waits->behind_locks)
        range_lock_wait_look(CONTAINER_OF(node, struct range_waiters, in_worker)->replica);
}

/* A step of a transaction stays: its coordinator would send it again at once. */
static bool is_out_of_time(const struct range_pending *pending) {
    return pending->state == RANGE_PENDING_LOCKED_COMMAND && range_pending_near_deadline(pending) &&
           !is_prewrite(pending);
}

/* Who has waited for long says whose lock it is: its owner may be gone. */
void range_lock_wait_tick(struct range_worker *worker) {
    range_contention_publish(worker); /* first, since those that are sent back will ask again */
    range_update_locks_tick(worker);
    LIST_FOR_EACH_SAFE (node, &worker->lock_waits->behind_locks) {
        struct range_waiters *waiters = CONTAINER_OF(node, struct range_waiters, in_worker);
        range_lock_wait_look(waiters->replica);
        LIST_FOR_EACH_SAFE (link, &waiters->requests) {
            struct range_pending *pending = range_pending_of(link);
            if (worker->now_us < pending->since_us + RANGE_LOCK_PATIENCE_US &&
                !is_out_of_time(pending))
                continue;
            range_contention_note(pending);
            range_lock_refuse(pending, range_item_bytes(pending->lock));
        }
        if (list_empty(&waiters->requests)) list_remove(&waiters->in_worker);
    }
    metric_set(&metric_range_locks, (int64_t)range_locks_count(worker->store));
}

void range_lock_wait_refuse_all(struct range_replica *replica, enum range_reply_code code) {
    range_update_locks_drop(replica, code);
    range_pending_refuse_all(&replica->lock_waits->behind_locks.requests, code);
    list_remove(&replica->lock_waits->behind_locks.in_worker);
    buf_done(&replica->lock_waits->unfenced_key);
}

/* ---- with the life and the role of the replica ---- */

static void init_waiters(struct range_waiters *waiters, struct range_replica *replica) {
    waiters->replica = replica;
    list_init(&waiters->requests);
    list_init(&waiters->in_worker);
}

void range_lock_wait_attach(struct range_replica *replica) {
    init_waiters(&replica->lock_waits->behind_locks, replica);
    init_waiters(&replica->lock_waits->behind_claims, replica);
    list_init(&replica->lock_waits->expiring);
}
