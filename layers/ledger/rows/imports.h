/* What a ledger's catalog entry (catalog.h) keeps about the runs of `flotilla ledger import`.
 *
 * A run leaves a *trace* before its first batch, and removes it after its last. Meanwhile the
 * trace's accounts take no seal and no other import. A run that has all the transfers of a trace
 * may replace it. A discard takes its accounts out of all traces, and begins the next *draft*. Each
 * call of a run names its draft, so none takes effect in a later one.
 *
 *   field   draft varint (from 1) ‖ trace*
 *   trace   digest u64 ‖ first u64 ‖ count varint ‖ first date varint ‖ last date varint ‖
 *           accounts (varint length): checksums of their ids, u32 each, ascending
 *
 * Results lie in the arena, or borrow from the arguments. Threads: any. */
#ifndef FLOTILLA_LEDGER_ROWS_IMPORTS_H
#define FLOTILLA_LEDGER_ROWS_IMPORTS_H

#include "layers/ledger/rows/catalog.h"

#define LEDGER_TRACES_MAX 32U
#define LEDGER_TRACE_ACCOUNTS_MAX 2000U
#define LEDGER_IMPORTS_BYTES_MAX 12288U /* the rest of the entry is left to drops and repairs */

/* It stands for the run's transfers from its first new one to its last, oldest first. */
struct ledger_import_trace {
    uint64_t digest; /* of them all; it also names the trace */
    uint64_t first;  /* the checksum of the first one's id */
    uint64_t count;
    uint64_t first_ms, last_ms;
    struct slice accounts; /* encoded. Empty: there are too many, so it names every account. */
};

struct ledger_imports {
    uint64_t draft;
    uint32_t count;
    struct ledger_import_trace traces[LEDGER_TRACES_MAX];
};

/* Empty bytes are the first draft, without traces. False: they are damaged. */
bool ledger_imports_decode(struct slice bytes, struct ledger_imports *ret_imports) MUST_CHECK;
struct slice ledger_imports_encode(struct arena *arena, const struct ledger_imports *imports);
/* Of an entry's row as it was read, present or not. False: it is damaged. */
bool ledger_imports_read(struct arena *arena, struct slice value, uint64_t version,
                         struct ledger_catalog_entry *ret_entry,
                         struct ledger_imports *ret_imports) MUST_CHECK;
void ledger_imports_remove(struct ledger_imports *imports, uint64_t digest); /* if it is there */
/* The trace that keeps the account from a seal or an import, or NULL. */
const struct ledger_import_trace *ledger_imports_naming(const struct ledger_imports *imports,
                                                        struct slice account);
/* The trace that keeps a new one out, since it shares an account or takes the room, or NULL. */
const struct ledger_import_trace *ledger_imports_obstacle(const struct ledger_imports *imports,
                                                          const struct ledger_import_trace *trace);

/* For `accounts`, from at least one id. */
struct slice ledger_import_trace_accounts(struct arena *arena, const struct slice *ids,
                                          size_t count);
bool ledger_import_trace_names(const struct ledger_import_trace *trace, struct slice account);
/* Appends a sentence with the ways out. `account` is one that the trace names, or empty. */
void ledger_import_trace_explain(struct buf *out, const struct ledger_import_trace *trace,
                                 struct slice ledger, struct slice account);

#endif
