/* What drops and repairs leave in a ledger's catalog entry (catalog.h), for later commands to
 * consult. Only the copier changes these *traces*, and only together with the marker.
 *
 *   field  awaits_undo u8 ‖ horizon u64 ‖ undone u64 ‖ drops u8 ‖ drop* ‖ fact* (left out, sorted)
 *   drop   moment u64 ‖ facts u64, whose top bit says "torn" ‖ fact, the newest
 *   fact   key u64 ‖ version u64
 *
 * From cluster version 11, a field of its own has `vacated` as a u64.
 *
 * Threads: any. */
#ifndef FLOTILLA_LEDGER_ROWS_TRACES_H
#define FLOTILLA_LEDGER_ROWS_TRACES_H

#include "layers/ledger/rows/catalog.h"

#define LEDGER_VACATED_CLUSTER_VERSION 11U
#define LEDGER_DROPS_MAX 8U
#define LEDGER_LEFT_OUT_MAX 500U

/* Names a record, a void, an expiry or a change of an account, alike in all its copies. */
struct ledger_fact_name {
    uint64_t key; /* a checksum of its key behind the prefix, and of whether it is a decline */
    uint64_t version;
};

/* Books with that many facts up to the newest one, and with that one, are the dropped ones. */
struct ledger_drop {
    uint64_t moment; /* the last one of whole books; 0: they were not whole */
    uint64_t facts;
    struct ledger_fact_name newest;
    bool was_torn; /* by an unsafe recovery, so the undo is no repair of that */
};

/* Zeroed, there are none. */
struct ledger_traces {
    bool awaits_undo; /* it is paused as deleted: by `pause --deleted`, or by a part of an undo */
    uint64_t horizon; /* books up to this version may have left-out facts that are not listed */
    uint64_t undone;  /* the newest version in the source of the last undo */
    uint32_t drop_count;
    struct ledger_drop drops[LEDGER_DROPS_MAX]; /* that are not undone, the oldest first */
    uint32_t left_out_count;
    const struct ledger_fact_name *left_out;
    uint64_t vacated; /* a drop left the name without rows then, and no copy has come since */
};

int ledger_fact_name_compare(const void *left, const void *right); /* for qsort and bsearch */

/* In the arena. Empty: there are none. */
struct slice ledger_traces_encode(struct arena *arena, const struct ledger_traces *traces);
bool ledger_traces_decode(struct arena *arena, struct slice field,
                          struct ledger_traces *ret_traces) MUST_CHECK;
/* A field that cannot be read becomes a horizon, so that all older books need consent. */
struct ledger_traces ledger_traces_of(struct arena *arena,
                                      const struct ledger_catalog_entry *entry);
/* False: the entry would be too large. */
bool ledger_traces_store(struct arena *arena, const struct ledger_traces *traces,
                         struct ledger_catalog_entry *entry) MUST_CHECK;
/* The oldest makes room. Older books are still refused, since they are not the newest drop's. */
void ledger_traces_add_drop(struct ledger_traces *traces, struct ledger_drop drop);

#endif
