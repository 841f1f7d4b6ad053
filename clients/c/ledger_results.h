/* Copies the parts of a ledger's replies into an arena, as the structs of flotilla.h. */
#ifndef FLOTILLA_CLIENTS_C_LEDGER_RESULTS_H
#define FLOTILLA_CLIENTS_C_LEDGER_RESULTS_H

#include "clients/c/internal.h"
#include "layers/ledger/ledger.h"

/* NULL: it is none. */
const struct flotilla_decline *library_ledger_decline(struct arena *arena,
                                                      const struct ledger_decline *from);
const struct flotilla_balances *library_ledger_balances(struct arena *arena,
                                                        const struct ledger_balances *from);
const struct flotilla_account *library_ledger_account(struct arena *arena,
                                                      const struct ledger_account *from);
const struct flotilla_transfer *library_ledger_transfer(struct arena *arena,
                                                        const struct ledger_history *from);
struct flotilla_account_entry library_ledger_entry(struct arena *arena,
                                                   const struct ledger_entry *from);
struct flotilla_recorded_change library_ledger_change(struct arena *arena,
                                                      const struct ledger_change_record *from);
const struct flotilla_ledger_total *library_ledger_total(struct arena *arena,
                                                         const struct ledger_total *from);

#endif
