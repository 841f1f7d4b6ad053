/* The value that a lock will write, for readers outside an apply round. */
#ifndef FLOTILLA_TXN_LOCK_VALUE_H
#define FLOTILLA_TXN_LOCK_VALUE_H

#include "txn/locks/locks.h"

/* Fills in the value of a PUT that came from the table, from the arena. NOT_FOUND: the lock is not
 * in its part's row (part_rows.h). Other errors are the engine's, CORRUPTION and UNSUPPORTED. */
enum status txn_lock_fetch_value(struct storage_engine *engine, struct arena *arena,
                                 struct txn_lock *lock) MUST_CHECK;

#endif
