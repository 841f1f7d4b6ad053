/* Between the first step of a redaction, in accounts.c, and the others. Folder-private. */
#ifndef FLOTILLA_LEDGER_CALLS_REDACT_H
#define FLOTILLA_LEDGER_CALLS_REDACT_H

#include "layers/ledger/calls/call.h"

/* Gives the reply the cursor of the second step. `place` is that of the first in the history. */
void ledger_redact_tell_start(struct ledger_call *call, uint64_t place);

#endif
