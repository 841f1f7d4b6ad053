/* Which commands may use a disk's reserve: those that give space back, or keep or end what is there
 * already. None of them leaves a new key for a user. */
#ifndef FLOTILLA_TXN_FRUGAL_H
#define FLOTILLA_TXN_FRUGAL_H

#include "txn/command.h"

/* A write over several ranges is judged part by part. */
bool txn_command_is_frugal(const struct txn_command *command);
/* Of a frugal command: it serves a lease, a hold or a transaction's end, and is no user's deletion.
 */
bool txn_command_is_upkeep(const struct txn_command *command);

#endif
