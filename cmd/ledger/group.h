/* `flotilla ledger`, and those of its commands that this folder has. */
#ifndef FLOTILLA_CMD_LEDGER_GROUP_H
#define FLOTILLA_CMD_LEDGER_GROUP_H

#include "cmd/commands.h"

extern const struct command command_ledger;
extern const struct command command_ledger_balance, command_ledger_statement,
    command_ledger_look_up;

extern const struct command command_ledger_open, command_ledger_update, command_ledger_freeze,
    command_ledger_unfreeze, command_ledger_seal, command_ledger_close, command_ledger_account,
    command_ledger_accounts, command_ledger_entries, command_ledger_changes, command_ledger_redact;
extern const struct command command_ledger_transfer, command_ledger_authorize,
    command_ledger_adjust, command_ledger_post, command_ledger_void, command_ledger_reverse,
    command_ledger_show, command_ledger_pending;
extern const struct command command_ledger_trial_balance, command_ledger_transfers;
extern const struct command command_ledger_check, command_ledger_archive, command_ledger_import;
extern const struct command command_ledger_pause, command_ledger_resume, command_ledger_go_back,
    command_ledger_drop, command_ledger_discard;

#endif
