/* What a layer tells stores and routers about the keys that the safeguards protect
 * (txn/safeguards.h). The store does not know what those keys mean, or which commands mend them.
 *
 * The prefix itself is part of the stored formats, so the safeguards hold in every process. One
 * that is handed NULL refuses the same writes in general words, and audits all bookkeeping.
 *
 * Threads: any. */
#ifndef FLOTILLA_RANGE_PROTOCOL_PROTECTED_PREFIX_H
#define FLOTILLA_RANGE_PROTOCOL_PROTECTED_PREFIX_H

#include "txn/ops/ops.h"

struct range_protected_prefix {
    const char *raw_change; /* the refusal of one; it follows "key K " */
    const char *bar;        /* the refusal of bookkeeping after an unsafe recovery */
    /* Whether audit rules record this operation of bookkeeping. */
    bool (*is_audited)(const struct txn_op *op);
};

/* Appends the refusal of a raw change to the key. */
void range_protected_explain(const struct range_protected_prefix *prefix, struct slice key,
                             struct buf *text);
struct slice range_protected_bar_text(const struct range_protected_prefix *prefix);
bool range_protected_is_audited(const struct range_protected_prefix *prefix,
                                const struct txn_op *op);

#endif
