/* The meaning of the guard COMPARE (command.h). */
#ifndef FLOTILLA_TXN_COMPARE_H
#define FLOTILLA_TXN_COMPARE_H

#include "storage/mvcc.h"
#include "txn/command.h"

bool txn_compare_is_known(const struct txn_guard *guard); /* its target and its relation */
/* Of a known guard. `present` is the key's newest put, or NULL if the key is absent. */
bool txn_compare_holds(const struct txn_guard *guard, const struct mvcc_version *present);

#endif
