/* The names and types that one place has released, where they differ from the common form.
 * Programs rely on them, so none may go, and a new field needs none. For json.c, which calls these
 * functions on a complete object. */
#ifndef FLOTILLA_LEDGER_ROWS_JSON_ALIASES_H
#define FLOTILLA_LEDGER_ROWS_JSON_ALIASES_H

#include "layers/ledger/rows/json.h"

void ledger_json_account_aliases(cJSON *object, enum ledger_json_place place,
                                 const struct ledger_account *account);
void ledger_json_transfer_aliases(cJSON *object, enum ledger_json_place place,
                                  const struct ledger_history *history);
void ledger_json_entry_aliases(cJSON *object, enum ledger_json_place place,
                               const struct ledger_entry *entry);

#endif
