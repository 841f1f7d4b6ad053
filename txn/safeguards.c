#include "txn/safeguards.h"

#include "base/log.h"
#include "txn/status_probe.h"

const struct txn_op *txn_safeguards_refused_op(const struct txn_command *command) {
    const struct txn_op *raw = txn_ops_lacking_consent(command->ops, command->op_count);
    return raw && !txn_is_status_probe(command) ? raw : NULL;
}

void txn_safeguards_explain(struct buf *text, struct slice key) {
    buf_printf(text,
               "key %s belongs to a ledger, and the safeguards refuse raw changes to it; "
               "leave out the keys that begin with " ACCESS_LEDGER_PREFIX ", or use the ledger's "
               "own calls (\"ledger drop\" deletes one). To change the key all the same, use "
               "Flotilla's shell with --may-damage-ledgers, or its API with may_damage_ledgers",
               log_bytes(key));
}
