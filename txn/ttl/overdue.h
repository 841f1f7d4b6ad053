/* Keys whose deadlines have passed, as an evaluation sees them. The time is that of the command's
 * entry, so no replica consults a clock. Private to txn/.
 *
 * 1. A command that expires keys deletes those that are due and not locked. It judges each by its
 *    present row, so it spares one that was refreshed since the leader chose it.
 * 2. Any other command has no effect if it would look at a key that is overdue and not locked.
 * 3. So the first kind removes whatever stops the second. */
#ifndef FLOTILLA_TXN_TTL_OVERDUE_H
#define FLOTILLA_TXN_TTL_OVERDUE_H

#include "txn/evaluation.h"

/* Evaluates a command of the first kind, as far as its steps go. */
enum status txn_overdue_expire(struct txn_evaluation *eval) MUST_CHECK;
/* If the second rule stops the command, its outcome is LOCKED and `is_overdue`. The detail then
 * lists those keys, each with its deadline: (key as bytes ‖ deadline varint)*. */
enum status txn_overdue_meet(struct txn_evaluation *eval) MUST_CHECK;

#endif
