/* What a transfer is told if its id has a record. Folder-private. */
#ifndef FLOTILLA_LEDGER_CALLS_REPEAT_H
#define FLOTILLA_LEDGER_CALLS_REPEAT_H

#include "layers/ledger/ledger.h"

/* The first outcome, or a MISMATCH that states it. An import's date counts as content if the first
 * was imported too. The reply points to `first`, and into the arena. */
struct ledger_reply ledger_judge_repeat(struct arena *arena, const struct ledger_transfer *asked,
                                        const struct ledger_history *first);

#endif
