#include "layers/ledger/rows/protection.h"

#include "base/access/access.h"
#include "base/control/settings.h"

/* The end row of a pending transfer (keys.h), which each of its later steps replaces. */
static bool is_end_of_transfer(struct slice key) {
    const struct slice suffix = SLICE_LITERAL("/end");
    const uint8_t *slash = key.len > suffix.len ? memchr(key.data, '/', key.len) : NULL;
    return slash && slice_equal(slice_make(key.data + key.len - suffix.len, suffix.len), suffix) &&
           slash[1] == 't';
}

/* A ledger puts other rows only to open, change, import or archive an account. */
static bool is_audited(const struct txn_op *op) {
    return op->kind == TXN_OP_PUT && !is_end_of_transfer(op->key);
}

const struct range_protected_prefix ledger_protected_prefix = {
    .raw_change =
        "belongs to a ledger, and the safeguards refuse raw changes to it; "
        "leave out the keys that begin with " ACCESS_LEDGER_PREFIX ", or use the ledger's "
        "own calls (\"ledger drop\" deletes one). To change the key all the same, use "
        "Flotilla's shell with --may-damage-ledgers, or its API with may_damage_ledgers",
    .bar =
        "an unsafe recovery may have torn this ledger; if that has ended, pause the torn ledgers "
        "with `flotilla ledger pause NAME --torn`, and set " SETTING_LEDGER_BAR " to 0",
    .is_audited = is_audited,
};
