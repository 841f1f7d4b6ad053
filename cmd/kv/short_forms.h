/* The help of `flotilla ledger balance`, `statement` and `look-up`, and their options when they
 * have one operand (cmd/ledger/synonyms.c). */
#ifndef FLOTILLA_CMD_KV_SHORT_FORMS_H
#define FLOTILLA_CMD_KV_SHORT_FORMS_H

#include "base/config/config.h"

extern const struct config_table kv_short_balance_table, kv_short_statement_table,
    kv_short_look_up_table;

#endif
