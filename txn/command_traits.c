/* What follows from a decoded command: its span, its anchor, and the feature that it needs. */
#include "txn/command.h"

#include "txn/group/group.h"
#include "txn/locks/fence.h"
#include "txn/safeguards.h"

static void widen(struct slice key, struct slice *first, struct slice *last) {
    if (slice_compare(key, *first) < 0) *first = key;
    if (slice_compare(key, *last) > 0) *last = key;
}

void txn_command_span(const struct txn_command *command, struct slice *ret_first,
                      struct slice *ret_last) {
    struct slice first = txn_command_anchor(command), last = first;
    for (uint32_t i = 0; i < command->guard_count; i++) {
        widen(command->guards[i].key, &first, &last);
        if (command->guards[i].end.len > 0) widen(command->guards[i].end, &first, &last);
    }
    for (uint32_t i = 0; i < command->op_count; i++)
        widen(command->ops[i].key, &first, &last);
    *ret_first = first;
    *ret_last = last;
}

static bool key_within(struct slice key, struct slice start, struct slice end) {
    return slice_compare(key, start) >= 0 && (end.len == 0 || slice_compare(key, end) < 0);
}

bool txn_command_within(const struct txn_command *command, struct slice start, struct slice end) {
    for (uint32_t i = 0; i < command->guard_count; i++) {
        const struct txn_guard *guard = &command->guards[i];
        if (!key_within(guard->key, start, end)) return false;
        if (end.len > 0 && slice_compare(guard->end, end) > 0) return false;
    }
    for (uint32_t i = 0; i < command->op_count; i++)
        if (!key_within(command->ops[i].key, start, end)) return false;
    return true;
}

uint32_t txn_command_anchor_op(const struct txn_command *command) {
    const struct txn_op *ops = command->ops;
    uint32_t anchor = 0;
    for (uint32_t i = 0; i < command->op_count; i++) {
        if (ops[i].is_scope) return i;
        if (txn_op_traits(ops[i].kind)->inserts && !txn_op_traits(ops[anchor].kind)->inserts)
            anchor = i;
    }
    return anchor;
}

bool txn_command_inserts(const struct txn_command *command) {
    if (command->part && command->part->phase == TXN_FINISH) return command->part->inserts;
    if (txn_command_is_attempt(command) || command->op_count == 0) return false;
    const struct txn_op *anchor = &command->ops[txn_command_anchor_op(command)];
    return txn_op_traits(anchor->kind)->inserts && !anchor->is_scope;
}

bool txn_command_has_escrow(const struct txn_command *command) {
    for (uint32_t i = 0; i < command->op_count; i++)
        if (command->ops[i].escrow) return true;
    return false;
}

static bool serves_holds(const struct txn_command *command) {
    for (uint32_t i = 0; i < command->op_count; i++)
        if (command->ops[i].needs_key) return true;
    for (uint32_t i = 0; i < command->guard_count; i++)
        if (command->guards[i].presumed) return true;
    return command->fingerprint != 0;
}

/* The newest features come first. */
enum feature txn_command_feature(const struct txn_command *command) {
    const struct txn_part *part = command->part;
    enum feature of_ops = txn_ops_feature(command->ops, command->op_count);
    if (part && part->members > 0 && txn_guards_are_of_attempts(command))
        return FEATURE_GROUPED_ATTEMPTS;
    if (part && part->members > 0 && txn_command_uses_meta(command)) return FEATURE_EXPIRING_KEYS;
    if (of_ops == FEATURE_BLIND_DELETES || of_ops == FEATURE_EXPIRING_KEYS) return of_ops;
    if (txn_command_consents(command)) return FEATURE_SAFEGUARDS;
    if (part && part->members > 0 && txn_shares_have_large_members(part))
        return FEATURE_LARGE_MEMBERS;
    if (of_ops != FEATURE_PLAIN_WRITES) return of_ops;
    if (command->knows_wide) return FEATURE_LEDGERS;
    if (part &&
        (txn_group_is_large(part->members) || txn_decision_needs_large_groups(part->decision)))
        return FEATURE_LARGE_GROUPS;
    if (command->short_keys) return FEATURE_SHORT_KEYS;
    if (serves_holds(command)) return FEATURE_HOLD_STATES;
    if (txn_command_raises_fence(command)) return FEATURE_FENCES;
    if (part && part->members > 0 && (command->guard_count > 0 || command->reserved))
        return FEATURE_GUARDED_GROUPS;
    if (command->reserved || command->short_lived || txn_command_uses_meta(command))
        return FEATURE_LEASES;
    if (part && (part->phase == TXN_HEARTBEATS || txn_part_is_of_group(part) || part->early))
        return FEATURE_SHARED_STEPS;
    if (txn_command_is_attempt(command) ||
        (part && command->guard_count + command->op_count > TXN_COMMAND_PARTS_MAX))
        return FEATURE_ATTEMPTS;
    if (part && part->phase >= TXN_HEARTBEAT) return FEATURE_HEARTBEATS;
    if (part && part->budgeted) return FEATURE_WORK_BUDGETS;
    return part || txn_command_has_escrow(command) ? FEATURE_TRANSACTIONS : FEATURE_PLAIN_WRITES;
}

bool txn_command_uses_meta(const struct txn_command *command) {
    for (uint32_t i = 0; i < command->guard_count; i++)
        if (command->guards[i].kind == TXN_GUARD_COMPARE) return true;
    for (uint32_t i = 0; i < command->op_count; i++)
        if (command->ops[i].tracked) return true;
    return false;
}

struct slice txn_command_anchor(const struct txn_command *command) {
    if (command->part)
        return command->part->phase == TXN_RELEASE ? command->part->from : command->part->key;
    if (txn_command_is_attempt(command)) return command->guards[0].key;
    if (command->op_count > 0) return command->ops[txn_command_anchor_op(command)].key;
    return command->guard_count > 0 ? command->guards[0].key : SLICE_EMPTY;
}
