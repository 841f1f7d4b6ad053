#include "txn/safeguards.h"

#include "txn/status_probe.h"

const struct txn_op *txn_safeguards_refused_op(const struct txn_command *command) {
    const struct txn_op *raw = txn_ops_lacking_consent(command->ops, command->op_count);
    return raw && !txn_is_status_probe(command) ? raw : NULL;
}
