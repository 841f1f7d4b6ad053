#include "range/permissions.h"

#include "base/log.h"
#include "range/protocol/request.h"
#include "txn/group/group.h"
#include "txn/journal/entry.h"
#include "txn/locks/fence.h"
#include "txn/reserved.h"
#include "txn/safeguards.h"
#include "txn/status_probe.h"

bool range_permits_key(struct range_permission_check *check, enum access_permission permission,
                       struct slice key) {
    check->missing = permission;
    check->is_span = false;
    check->key = key;
    return access_allows_key(check->policy, check->user, permission, key);
}

bool range_permits_span(struct range_permission_check *check, enum access_permission permission,
                        struct slice start, struct slice end) {
    check->missing = permission;
    check->is_span = true;
    check->key = start;
    check->end = end;
    return access_allows_span(check->policy, check->user, permission, start, end);
}

/* A scan reads one snapshot, so it is how keys are backed up. A refusal names read. */
bool range_permits_scan(struct range_permission_check *check, struct slice start,
                        struct slice end) {
    if (start.len == 0 && slice_equal(end, RANGE_LEAST_KEY)) return true;
    return range_permits_span(check, ACCESS_READ, start, end) ||
           access_allows_span(check->policy, check->user, ACCESS_BACKUP, start, end);
}

/* As with the lock of a key, its holder may always give it back. */
bool range_permits_interval_claim(struct range_permission_check *check, struct slice start,
                                  struct slice end, const struct range_claim *claim) {
    return claim->action == RANGE_CLAIM_RELEASE ||
           (range_permits_span(check, ACCESS_WRITE, start, end) &&
            range_permits_span(check, ACCESS_READ, start, end));
}

/* A refusal names write. */
static bool permits_append(struct range_permission_check *check, struct slice key) {
    return range_permits_key(check, ACCESS_WRITE, key) ||
           access_allows_key(check->policy, check->user, ACCESS_APPEND, key);
}

/* A lock keeps writers out, so only a writer may take it. Its holder may always give it back. */
bool range_permits_get(struct range_permission_check *check, const struct slice *keys,
                       uint32_t key_count, const struct range_claim *claim) {
    if (claim && claim->action == RANGE_CLAIM_RELEASE) return true;
    for (uint32_t i = 0; claim && claim->then_read && i < key_count; i++)
        if (!range_permits_key(check, ACCESS_READ, keys[i])) return false;
    for (uint32_t i = 0; i < key_count; i++)
        if (claim ? !permits_append(check, keys[i])
                  : !range_permits_key(check, ACCESS_READ, keys[i]))
            return false;
    return true;
}

static bool is_request_id(const struct txn_command *command, struct slice key) {
    if (command->part && command->part->members > 0)
        return txn_shares_have_request(command->part, key);
    return slice_equal(key, command->request_id);
}

static bool permits_guard(struct range_permission_check *check, const struct txn_command *command,
                          const struct txn_guard *guard) {
    if (guard->end.len > 0 && txn_command_raises_fence(command) &&
        !range_permits_span(check, ACCESS_WRITE, guard->key, guard->end))
        return false;
    if (guard->end.len > 0) return range_permits_span(check, ACCESS_READ, guard->key, guard->end);
    if (guard->kind == TXN_GUARD_ANCHOR && is_request_id(command, guard->key)) return true;
    return range_permits_key(check, ACCESS_READ, guard->key);
}

static bool is_entry(struct slice key) {
    return txn_journal_counter_of(key).len < key.len;
}

bool range_op_expires(const struct txn_op *op) {
    return op->ttl_ms > 0 || op->deadline_ms > 0 || (op->tracked && op->lease != 0);
}

bool range_op_appends(const struct txn_op *op) {
    const struct txn_op_traits *traits = txn_op_traits(op->kind);
    return (traits->inserts || (traits->adds && op->journal)) && !range_op_expires(op) &&
           !is_entry(op->key) && !txn_key_is_protected(op->key);
}

/* The end of a hold sends an inserting step as the put of a key that must be absent. A user's own
 * command is no part, and is checked before it names reserved keys. */
static bool is_inserting_step(const struct txn_command *command, const struct txn_op *op) {
    if (!(command->reserved || command->part) || !txn_op_is_blind_put(op) || is_entry(op->key) ||
        txn_key_is_protected(op->key))
        return false;
    for (const struct txn_op *before = command->ops; before < op; before++)
        if (slice_equal(before->key, op->key)) return false;
    for (uint32_t i = 0; i < command->guard_count; i++)
        if (command->guards[i].kind == TXN_GUARD_ABSENT &&
            slice_equal(command->guards[i].key, op->key))
            return true;
    return false;
}

/* The outcome of an insert or an add, even of one in escrow, tells about the value. */
static bool permits_op(struct range_permission_check *check, const struct txn_command *command,
                       const struct txn_op *op) {
    if (op->kind == TXN_OP_CLEAR) /* a permission up to the last key has no end */
        return range_permits_span(check, ACCESS_WRITE,
                                  slice_equal(op->key, RANGE_LEAST_KEY) ? SLICE_EMPTY : op->key,
                                  txn_key_is_reserved(op->value) ? SLICE_EMPTY : op->value);
    if (op->is_bookkeeping) return range_permits_key(check, ACCESS_LEDGER, op->key);
    if (!range_permits_key(check, ACCESS_WRITE, op->key)) {
        if (!access_allows_key(check->policy, check->user, ACCESS_APPEND, op->key) ||
            !(range_op_appends(op) || is_inserting_step(command, op)))
            return false;
        check->relies_on_append = true;
    }
    return !txn_op_traits(op->kind)->reads || range_permits_key(check, ACCESS_READ, op->key);
}

static bool is_exempt(const struct txn_command *command, struct slice key) {
    return command->reserved && txn_key_is_reserved(key);
}

bool range_permits_some_write(const struct range_permission_check *check) {
    return access_allows_some_key(check->policy, check->user, ACCESS_WRITE) ||
           access_allows_some_key(check->policy, check->user, ACCESS_LEDGER) ||
           access_allows_some_key(check->policy, check->user, ACCESS_APPEND);
}

bool range_permits_command(struct range_permission_check *check,
                           const struct txn_command *command) {
    /* Even a command that changes no key fills the log, may lock, and leaves a request record. */
    if (!range_permits_some_write(check))
        return range_permits_key(check, ACCESS_WRITE, txn_command_anchor(command));
    /* A user who has lost a permission can still learn what became of an earlier write. */
    if (command->request_id.len > 0 && txn_is_status_probe(command)) return true;
    for (uint32_t i = 0; i < command->op_count; i++)
        if (!is_exempt(command, command->ops[i].key) &&
            !permits_op(check, command, &command->ops[i]))
            return false;
    for (uint32_t i = 0; i < command->guard_count; i++)
        if (!is_exempt(command, command->guards[i].key) &&
            !permits_guard(check, command, &command->guards[i]))
            return false;
    return true;
}

void range_denial_describe(const struct range_permission_check *check, struct buf *out) {
    if (check->took_too_much_work) {
        buf_printf(out,
                   "user %.*s has only `append`, and checking that no key lies in a journal takes "
                   "more than the limit of work; send fewer keys with zero bytes in one write",
                   (int)check->user.len, (const char *)check->user.data);
        return;
    }
    /* The row of a lease or hold is no key that anybody could grant. */
    if (check->missing == ACCESS_WRITE && !check->is_span && txn_key_is_reserved(check->key) &&
        !range_permits_some_write(check)) {
        buf_printf(out,
                   "user %.*s lacks the permission write, which even a change to a "
                   "lease or hold needs on some key; an administrator can grant it on any prefix "
                   "with `flotilla admin role`",
                   (int)check->user.len, (const char *)check->user.data);
        return;
    }
    buf_printf(out, "user %.*s lacks the permission %s on ", (int)check->user.len,
               (const char *)check->user.data, access_permission_name(check->missing));
    if (!check->is_span)
        buf_printf(out, "key %s", log_bytes(check->key));
    else if (check->key.len == 0 && check->end.len == 0)
        buf_printf(out, "the whole cluster");
    else
        buf_printf(out, "all of [%s, %s)", log_bytes(check->key),
                   check->end.len > 0 ? log_bytes(check->end) : "end");
    if (check->lies_in_journal) {
        buf_printf(out, ", which lies where a counter has its journal, so `append` does not cover "
                        "it; choose a key that is not a counter's key followed by a zero byte");
        return;
    }
    if (check->missing == ACCESS_WRITE && !check->is_span &&
        access_allows_key(check->policy, check->user, ACCESS_APPEND, check->key))
        buf_printf(out, " (its `append` allows only inserts that do not expire, and adds with "
                        "`journal`)");
    buf_printf(out, "; an administrator can grant it with `flotilla admin role`");
}

struct audit_event range_denial_event(const struct range_permission_check *check) {
    return (struct audit_event){.kind = AUDIT_REFUSAL,
                                .detail = slice_from_text(access_permission_name(check->missing)),
                                .key = check->key};
}
