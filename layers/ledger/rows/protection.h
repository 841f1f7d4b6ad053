/* What stores and routers say and audit when they protect the rows of ledgers. */
#ifndef FLOTILLA_LEDGER_ROWS_PROTECTION_H
#define FLOTILLA_LEDGER_ROWS_PROTECTION_H

#include "range/protocol/protected_prefix.h"

extern const struct range_protected_prefix ledger_protected_prefix;

#endif
