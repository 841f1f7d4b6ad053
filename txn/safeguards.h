/* The safeguards protect the keys of one prefix, which a layer changes by operations that say
 * `is_bookkeeping`. Any other change there is raw, and is refused unless it consents. The layer
 * words the refusal (range/protocol/protected_prefix.h).
 *
 * Threads: any. */
#ifndef FLOTILLA_TXN_SAFEGUARDS_H
#define FLOTILLA_TXN_SAFEGUARDS_H

#include "base/access/access.h"
#include "txn/command.h"

/* The protected keys begin with the first, and lie before the second. Stored grants fix both. */
#define TXN_PROTECTED_PREFIX ACCESS_LEDGER_PREFIX
#define TXN_PROTECTED_END ACCESS_LEDGER_END

static inline bool txn_key_is_protected(struct slice key) {
    return slice_has_prefix(key, SLICE_LITERAL(TXN_PROTECTED_PREFIX));
}

/* The protected keys in the span of a clear. False: there can be none. */
static inline bool txn_clear_protected_part(const struct txn_op *clear, struct slice *ret_start,
                                            struct slice *ret_end) {
    const struct slice first = SLICE_LITERAL(TXN_PROTECTED_PREFIX);
    const struct slice behind = SLICE_LITERAL(TXN_PROTECTED_END);
    *ret_start = slice_compare(clear->key, first) > 0 ? clear->key : first;
    *ret_end = slice_compare(clear->value, behind) < 0 ? clear->value : behind;
    return slice_compare(*ret_start, *ret_end) < 0;
}

/* Whether the operation is a clear that any value in that part refuses. */
static inline bool txn_clear_lacks_consent(const struct txn_op *op, struct slice *ret_start,
                                           struct slice *ret_end) {
    return op->kind == TXN_OP_CLEAR && !op->has_consent &&
           txn_clear_protected_part(op, ret_start, ret_end);
}

/* Lets the operation pass the safeguards. One on any other key stays as it is. */
static inline void txn_op_consent(struct txn_op *op) {
    struct slice start;
    struct slice end;
    op->has_consent = op->kind == TXN_OP_CLEAR ? txn_clear_protected_part(op, &start, &end)
                                               : txn_key_is_protected(op->key);
}

static inline void txn_command_consent(struct txn_command *command) {
    for (uint32_t i = 0; i < command->op_count; i++)
        txn_op_consent(&command->ops[i]);
}

static inline bool txn_command_consents(const struct txn_command *command) {
    for (uint32_t i = 0; i < command->op_count; i++)
        if (command->ops[i].has_consent) return true;
    return false;
}

/* Consent is no part of what was asked, so digests are taken of this. */
static inline struct txn_command txn_command_without_consent(struct txn_command command,
                                                             struct arena *arena) {
    const struct txn_op *given = command.ops;
    if (!txn_command_consents(&command)) return command;
    command.ops = ARENA_NEW_ARRAY(arena, struct txn_op, command.op_count);
    for (uint32_t i = 0; i < command.op_count; i++) {
        command.ops[i] = given[i];
        command.ops[i].has_consent = false;
    }
    return command;
}

/* The first operation that the safeguards would refuse, or NULL. A clear is judged by the rows that
 * its evaluation finds. */
static inline const struct txn_op *txn_ops_lacking_consent(const struct txn_op *ops,
                                                           uint32_t count) {
    for (uint32_t i = 0; i < count; i++)
        if (!ops[i].is_bookkeeping && !ops[i].has_consent && ops[i].kind != TXN_OP_CLEAR &&
            txn_key_is_protected(ops[i].key))
            return &ops[i];
    return NULL;
}

/* The same for a command. A question about a request id changes no row, and passes. */
const struct txn_op *txn_safeguards_refused_op(const struct txn_command *command);

#endif
