/* What the files behind flotilla_ledger_* share. Threads: the connection's. */
#ifndef FLOTILLA_CLIENTS_C_LEDGER_H
#define FLOTILLA_CLIENTS_C_LEDGER_H

#include "clients/c/internal.h"
#include "clients/c/ledger_caller.h"
#include "clients/c/ledger_results.h"

/* NULL is empty. */
static inline struct slice library_text_slice(const char *text) {
    return text ? slice_from_text(text) : SLICE_EMPTY;
}

/* Fills in the ledger's name and time-out, and makes the call. It reports nothing, so the arguments
 * of the program's call stay valid. The next call replaces the reply. */
const struct ledger_reply *library_ledger_ask(const struct flotilla_ledger *ledger,
                                              struct library_ledger_call call);
/* Replaces the last report, and returns its code. */
enum flotilla_code library_ledger_report(struct flotilla *db, const struct ledger_reply *reply);

/* What it points to is in the arena. */
struct flotilla_transfer_outcome library_ledger_outcome(struct arena *arena,
                                                        const struct ledger_reply *reply);

#endif
