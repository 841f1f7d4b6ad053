#include "txn/reserved/frugal.h"

#include "txn/reserved.h"

/* Timers, ends of holds, and the reaper's stretches (leases/rows.h). A new lease or hold
 * needs a marker too, which is not among them. */
static bool is_upkeep_row(struct slice key) {
    if (!txn_key_is_reserved(key)) return false;
    uint8_t row = txn_reserved_name(key).data[0];
    return row == 't' || row == 'e' || row == 'g';
}

static bool is_frugal(const struct txn_op *op) {
    switch (op->kind) {
    case TXN_OP_DELETE:
    case TXN_OP_CLEAR:
        return true;
    case TXN_OP_PUT:
        return is_upkeep_row(op->key);
    case TXN_OP_ADD:
        /* Of a hold that its owner releases. Those that lapse are escrows, and wait for room. */
        return op->needs_key && !op->escrow;
    default:
        return false;
    }
}

bool txn_command_is_frugal(const struct txn_command *command) {
    if (command->part && command->part->phase != TXN_PREWRITE) return true;
    for (uint32_t i = 0; i < command->op_count; i++)
        if (!is_frugal(&command->ops[i])) return false;
    return true;
}

bool txn_command_is_upkeep(const struct txn_command *command) {
    const struct txn_part *part = command->part;
    if (part && (part->phase != TXN_PREWRITE || txn_key_is_reserved(part->anchor))) return true;
    return command->op_count == 0 || txn_command_names_reserved(command);
}
