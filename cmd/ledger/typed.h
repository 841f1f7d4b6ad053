/* Amounts on the command line. They are typed as the currency is written, such as 10.50, or with
 * --minor-units as integers, such as 1050. No text means one amount in one form and another in the
 * other. */
#ifndef FLOTILLA_CMD_LEDGER_TYPED_H
#define FLOTILLA_CMD_LEDGER_TYPED_H

#include "cmd/ledger/session.h"

#define LEDGER_MINOR_UNITS_OPTION(type)                                         \
    OPTION_OF(type, "minor-units", CONFIG_BOOL, minor_units, "false", "", 0, 0, \
              "amounts are integers in the currency's smallest unit: 1050 for 10.50")

/* `what` names the place of the text. `terms` has the currency; NULL stands for --minor-units.
 * False: it has said what is wrong. */
bool ledger_typed_amount(const struct ledger_session *session, const char *what, struct slice text,
                         const struct ledger_terms *terms, txn_amount *ret_amount);

#endif
