/* The part that calls have in the traces of unfinished imports (rows/imports.h). Folder-private.
 *
 * A seal or a batch reads the catalog entry with its accounts' terms, and need not guard it. A
 * batch that follows a new trace changes those terms, and so does a discard. */
#ifndef FLOTILLA_LEDGER_CALLS_UNFINISHED_H
#define FLOTILLA_LEDGER_CALLS_UNFINISHED_H

#include "layers/ledger/calls/call.h"
#include "layers/ledger/rows/imports.h"

/* These take the entry's row. False: the call is answered. */

/* The draft that the request names must be the ledger's. */
bool ledger_call_take_imports(struct ledger_call *call, const struct range_row *row,
                              struct ledger_imports *ret_imports);
/* For a seal of the request's account. */
bool ledger_call_may_seal(struct ledger_call *call, const struct range_row *row);

/* Fails the call, which stores nothing: the import may still be running. */
void ledger_call_await_import(struct ledger_call *call, const struct ledger_import_trace *trace,
                              struct slice account);
/* An import without transfers. A dry run tells the traces, and any other changes them. */
void ledger_traces_begin(struct ledger_call *call);

#endif
