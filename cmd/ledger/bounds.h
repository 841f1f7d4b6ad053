/* Accounts whose imported history ends beyond their floor or ceiling. */
#ifndef FLOTILLA_CMD_LEDGER_BOUNDS_H
#define FLOTILLA_CMD_LEDGER_BOUNDS_H

#include "cmd/ledger/session.h"

bool ledger_is_beyond_bound(const struct ledger_terms *terms, txn_amount posted);
/* Says on standard error where such an account ends. */
void ledger_complain_of_bound(const struct ledger_session *session, struct slice id,
                              const struct ledger_terms *terms, txn_amount posted);

#endif
