/* struct ledger_memory (ledger.h). Folder-private. */
#ifndef FLOTILLA_LEDGER_CALLS_MEMORY_H
#define FLOTILLA_LEDGER_CALLS_MEMORY_H

#include "layers/ledger/ledger.h"

#define LEDGER_REQUEST_ID_BYTES 16U

struct slice ledger_memory_draw_id(struct ledger_memory *memory, struct arena *arena);

/* ---- the oracle's time ---- */

/* The oracle has issued `ts` after `asked_us`. */
void ledger_memory_note_time(struct ledger_memory *memory, uint64_t ts, uint64_t asked_us);
/* The greatest timestamp that is known to be issued; 0: none. */
uint64_t ledger_memory_issued_ts(const struct ledger_memory *memory);
/* The oracle's milliseconds, or a little more. 0: no timestamp has been seen lately. */
uint64_t ledger_memory_now_ms(const struct ledger_memory *memory, uint64_t now_us);

/* ---- catalog entries, which nothing deletes ---- */

void ledger_memory_note_entry(struct ledger_memory *memory, struct slice ledger); /* it exists */
bool ledger_memory_has_entry(const struct ledger_memory *memory, struct slice ledger);

/* ---- terms ---- */

/* False: guesses in this ledger have lately been wrong too often. */
bool ledger_memory_guess(const struct ledger_memory *memory, struct slice ledger,
                         struct slice account, struct ledger_terms *ret_terms);
/* The `copy` of the ledger's usual terms, or 0. A new account takes it, so that one guess fits the
 * accounts from before and after a pause. */
uint64_t ledger_memory_usual_copy(const struct ledger_memory *memory, struct slice ledger);
void ledger_memory_forget(struct ledger_memory *memory, struct slice ledger); /* its usual terms */
/* The account had these terms a moment ago, while its ledger had no marker. A booking that guesses
 * the stamp of a pause passes that pause. */
void ledger_memory_note_terms(struct ledger_memory *memory, struct slice ledger,
                              struct slice account, const struct ledger_terms *terms);

#endif
