#include "range/protocol/protected_prefix.h"

#include "base/log.h"

void range_protected_explain(const struct range_protected_prefix *prefix, struct slice key,
                             struct buf *text) {
    buf_printf(text, "key %s %s", log_bytes(key),
               prefix ? prefix->raw_change
                      : "is protected, and the safeguards refuse raw changes to it");
}

struct slice range_protected_bar_text(const struct range_protected_prefix *prefix) {
    return slice_from_text(prefix ? prefix->bar
                                  : "an unsafe recovery has barred bookkeeping from this range");
}

bool range_protected_is_audited(const struct range_protected_prefix *prefix,
                                const struct txn_op *op) {
    return !prefix || prefix->is_audited(op);
}
