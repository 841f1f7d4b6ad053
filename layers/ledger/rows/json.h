/* The JSON form of accounts, transfers, entries and totals (docs/ledger/reference.md).
 *
 * A new field goes into json.c, and so reaches every place. Each function adds fields to `object`,
 * and copies what it needs. Threads: any. */
#ifndef FLOTILLA_LEDGER_ROWS_JSON_H
#define FLOTILLA_LEDGER_ROWS_JSON_H

#include "base/json.h"
#include "layers/ledger/ledger.h"

/* Where the object is shown. */
enum ledger_json_place {
    LEDGER_JSON_SHELL,
    LEDGER_JSON_CONSOLE, /* ids and data are escaped, like all keys there */
    LEDGER_JSON_FEED,    /* the object is of one row, so what other rows hold is left out */
};

void ledger_json_account(cJSON *object, enum ledger_json_place place,
                         const struct ledger_account *account);
void ledger_json_transfer(cJSON *object, enum ledger_json_place place,
                          const struct ledger_history *history);
void ledger_json_change(cJSON *object, enum ledger_json_place place, struct slice account,
                        const struct ledger_change_record *change);
void ledger_json_decision(cJSON *object, enum ledger_json_place place,
                          const struct ledger_decision *decision);
/* Without `with_pending`, nothing reveals what is held: such a statement is for a customer. */
void ledger_json_entry(cJSON *object, enum ledger_json_place place, struct slice account,
                       const struct ledger_entry *entry, bool with_pending);
/* A line of a trial balance. */
void ledger_json_total(cJSON *object, enum ledger_json_place place,
                       const struct ledger_total *total);

/* ---- parts, for the objects around those ---- */

/* Adds `decline`, if there is a cause. */
void ledger_json_decline(cJSON *object, enum ledger_json_place place,
                         const struct ledger_decline *decline);
/* Adds what the row that ends a pending transfer says of it: `state`, `ended_at` and `posting`. */
void ledger_json_end(cJSON *object, enum ledger_json_place place, const struct ledger_end *end);
/* Adds `posted`, and `with_pending` also `held` and `available`. */
void ledger_json_balances(cJSON *object, const struct ledger_balances *balances, bool with_pending);
/* Always a string, since it may exceed 2^53. */
void ledger_json_amount(cJSON *object, const char *name, txn_amount amount);

#endif
