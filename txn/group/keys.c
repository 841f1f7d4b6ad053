/* The keys of a group's prewrite. Each gets one lock, however many members write it. */
#include "base/assert.h"
#include "txn/group/members.h"
#include "txn/locks/lock_rows.h"
#include "txn/locks/span_locks.h"

static struct group_key *key_of(const struct txn_evaluation *eval, struct txn_group_keys *all,
                                struct slice name) {
    struct txn_overlay_key *stored = txn_overlay_key(&eval->apply->overlay, name);
    if (stored->group_at >= all->count || all->keys[stored->group_at].stored != stored) {
        stored->group_at = all->count++;
        all->keys[stored->group_at] = (struct group_key){.stored = stored, .own = TXN_NO_ADDS};
    }
    return &all->keys[stored->group_at];
}

/* Returns those of the operations. The keys of guards may follow. */
static struct txn_group_keys list_written_keys(const struct txn_evaluation *eval) {
    const struct txn_command *command = eval->command;
    size_t most = (size_t)command->op_count + command->guard_count + 1;
    struct txn_group_keys all = {.keys = ARENA_NEW_ARRAY(eval->arena, struct group_key, most),
                                 .of_op = ARENA_NEW_ARRAY(eval->arena, struct group_key *, most)};
    all.of_guard = all.of_op + command->op_count;
    for (uint32_t i = 0; i < command->op_count; i++) {
        all.of_op[i] = key_of(eval, &all, command->ops[i].key);
        all.of_op[i]->exclusive |= !command->ops[i].escrow;
        all.of_op[i]->wide |= command->ops[i].wide;
        all.of_op[i]->journals |= command->ops[i].journal;
    }
    return all;
}

/* A key that is free to be overwritten has no lock at all, and needs no second search. */
static void find_guarded_keys(struct txn_evaluation *probe, struct txn_group_keys *all) {
    for (uint32_t i = 0; i < probe->command->guard_count; i++) {
        const struct txn_guard of_key = {.key = probe->command->guards[i].key};
        struct group_key *key = all->of_guard[i] = key_of(probe, all, of_key.key);
        if (probe->command->guards[i].kind == TXN_GUARD_ANCHOR) {
            /* Its request takes a lock as an add does, unless the key is overwritten. */
            key->blocked |= txn_evaluation_meet_for_write(probe, of_key.key, !key->exclusive);
            continue;
        }
        if (!key->has_guards && (!key->exclusive || key->blocked))
            key->blocks_guards = txn_evaluation_meet_for_guard(probe, &of_key);
        key->has_guards = true;
    }
}

struct txn_group_keys txn_group_find_keys(struct txn_evaluation *eval) {
    const struct txn_command *command = eval->command;
    struct txn_group_keys all = list_written_keys(eval);
    struct txn_outcome ignored;
    struct txn_evaluation probe = *eval;
    probe.outcome = &ignored;
    for (struct group_key *key = all.keys; key < all.keys + all.count; key++) {
        struct slice name = key->stored->node.key;
        key->blocked = txn_evaluation_meet_for_write(&probe, name, !key->exclusive) ||
                       (key->journals && txn_evaluation_meet_in_head(&probe, name));
        if (!key->exclusive) key->others = txn_span_locks_sum_adds(eval, name);
    }
    find_guarded_keys(&probe, &all);
    if (command->part->patience == TXN_NEVER_WAITS) return all;
    for (uint32_t i = 0; i < command->op_count; i++)
        if (all.of_op[i]->blocked && txn_group_op_takes_turns(&command->ops[i]) &&
            txn_evaluation_meet_for_write(eval, command->ops[i].key, false))
            break;
    return all;
}

/* ---- locking ---- */

/* `request` and `writes` may be NULL. */
static void put_lock(struct txn_apply *apply, struct txn_lock *lock,
                     const struct group_request *request, const struct group_write *writes) {
    static const struct txn_member_request none;
    buf_clear(&apply->members);
    txn_member_request_encode(&apply->members, request ? &request->request : &none);
    lock->journals = false;
    for (; writes; writes = writes->next) {
        txn_member_write_encode(&apply->members, &writes->write);
        lock->journals |= writes->write.journal;
    }
    lock->members = slice_from_buf(&apply->members);
    lock->request = request ? txn_request_hash(request->request.id) : 0;
    txn_lock_put(apply, lock);
}

/* Earlier releases read no more than 64 bits. */
static void set_adds(struct txn_lock *lock, const struct txn_adds *adds, bool wide) {
    lock->kind = TXN_LOCK_ESCROW;
    lock->delta = adds->up;
    lock->down = adds->down;
    lock->minimum = wide || adds->floor > INT64_MIN ? adds->floor : INT64_MIN;
    lock->maximum = wide || adds->ceiling < INT64_MAX ? adds->ceiling : INT64_MAX;
}

/* A lock names one request. Each further one gets an escrow that adds nothing, and is told apart
 * by another timestamp of the block. */
static void lock_key(const struct txn_evaluation *eval, const struct group_key *key,
                     struct txn_lock lock) {
    struct txn_apply *apply = eval->apply;
    const struct group_request *request = key->requests;
    lock.key = key->stored->node.key;
    lock.kind = TXN_LOCK_PUT;
    if (!key->exclusive || !key->first_write) set_adds(&lock, &key->own, key->wide);
    put_lock(apply, &lock, request, key->first_write);
    set_adds(&lock, &TXN_NO_ADDS, false);
    while (request && request->next) {
        request = request->next;
        lock.locked_ts++;
        ASSERT_CMP(lock.locked_ts - lock.ts, <, eval->command->part->members); /* in its block */
        put_lock(apply, &lock, request, NULL);
    }
}

/* Unless a member overwrites the key: that lock keeps everybody out. */
static void lock_for_guards(const struct txn_evaluation *eval, const struct group_key *key,
                            struct txn_lock lock) {
    if (key->exclusive && key->first_write) return;
    lock.key = key->stored->node.key;
    lock.kind = TXN_LOCK_READ;
    txn_lock_put(eval->apply, &lock);
}

void txn_group_lock_keys(const struct txn_evaluation *eval, const struct txn_group_keys *keys,
                         struct txn_lock lock) {
    const struct txn_part *part = eval->command->part;
    bool any = false;
    lock.ts = lock.locked_ts = txn_command_first_ts(eval->command);
    if (part->patience == TXN_WAITS_ONLY_HERE) lock.age = TXN_AGE_PAST_WAITING;
    for (const struct group_key *key = keys->keys; key < keys->keys + keys->count; key++) {
        bool is_written = key->first_write || key->requests;
        if (is_written) lock_key(eval, key, lock);
        if (key->guarded) lock_for_guards(eval, key, lock);
        any |= is_written || key->guarded;
    }
    if (any) return;
    /* A part without a lock would pass for released, and its record be collected while a recovery
     * needs it. An empty interval stands in nobody's way. */
    lock.kind = TXN_LOCK_INTERVAL;
    lock.key = lock.end = part->key;
    txn_lock_put(eval->apply, &lock);
}
