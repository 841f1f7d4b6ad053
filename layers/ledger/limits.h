/* Limits of ledgers: checked, documented, stated in errors. */
#ifndef FLOTILLA_LEDGER_LIMITS_H
#define FLOTILLA_LEDGER_LIMITS_H

#include "txn/limits.h"
#include "txn/number.h"

#define LEDGER_ID_BYTES_MAX 128U /* of an account or a transfer */
#define LEDGER_CURRENCY_BYTES_MAX 12U
#define LEDGER_DECIMALS_MAX 30U
#define LEDGER_DATA_BYTES_MAX 1024U
#define LEDGER_LEGS_MAX 100U
/* Of an amount or a balance, either way. So available and held can always be added. */
#define LEDGER_AMOUNT_MAX (((txn_amount)1 << 126) - 1)
#define LEDGER_TIMEOUT_MS_MAX (UINT64_C(3660) * 24 * 60 * 60 * 1000)
/* The caller's own guards and operations of one transfer. */
#define LEDGER_OWN_STEPS_MAX 9000U
/* Of one pending transfer: its adjustments, and the postings that keep it open. */
#define LEDGER_OPEN_STEPS_MAX 100U
#define LEDGER_BATCH_MAX 1000U
#define LEDGER_IMPORT_TRANSFERS_MAX 800U
#define LEDGER_IMPORT_LEGS_MAX 1600U
/* 1971. An earlier version would look like a Unix time to a statement. */
#define LEDGER_IMPORT_TIME_MS_MIN UINT64_C(31536000000)
#define LEDGER_PAGE_DEFAULT 100U
#define LEDGER_PAGE_MAX 1000U
#define LEDGER_PREFIXES_MAX 100U /* of a trial balance */
#define LEDGER_PENDING_PAGE_MAX 100U
#define LEDGER_REVERSALS_SHOWN_MAX 1000U

_Static_assert(LEDGER_OWN_STEPS_MAX + 6 * LEDGER_LEGS_MAX + 6 <= TXN_COMMAND_PARTS_MAX,
               "a transfer is one write");
_Static_assert(LEDGER_IMPORT_TRANSFERS_MAX + 5 * LEDGER_IMPORT_LEGS_MAX <= TXN_COMMAND_PARTS_MAX,
               "an import is one write");
/* A server's wall clock that is ahead of the oracle puts a deadline off by at most so much. */
#define LEDGER_ORACLE_LAG_MS_MAX UINT64_C(86400000)

#endif
