/* `flotilla ledger`, and those of its commands that this folder has. */
#ifndef FLOTILLA_CMD_LEDGER_GROUP_H
#define FLOTILLA_CMD_LEDGER_GROUP_H

#include "cmd/commands.h"

extern const struct command command_ledger;

extern const struct command command_ledger_account;
extern const struct command command_ledger_check;

#endif
