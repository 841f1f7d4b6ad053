/* What follows from a decoded command: its span, its anchor, and what it uses. */
#include "txn/command.h"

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
    for (uint32_t i = 0; i < command->op_count; i++) {
        widen(command->ops[i].key, &first, &last);
        if (command->ops[i].kind == TXN_OP_CLEAR) widen(command->ops[i].value, &first, &last);
    }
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
    for (uint32_t i = 0; i < command->op_count; i++) {
        const struct txn_op *op = &command->ops[i];
        if (!key_within(op->key, start, end)) return false;
        if (op->kind == TXN_OP_CLEAR && end.len > 0 && slice_compare(op->value, end) > 0)
            return false;
    }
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
