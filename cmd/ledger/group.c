#include "cmd/ledger/group.h"

/* clang-format off */
static const struct command *const parts[] = {
    &command_ledger_open,
    &command_ledger_update,
    &command_ledger_freeze,
    &command_ledger_unfreeze,
    &command_ledger_seal,
    &command_ledger_close,
    &command_ledger_account,
    &command_ledger_balance,
    &command_ledger_accounts,
    &command_ledger_entries,
    &command_ledger_statement,
    &command_ledger_changes,
    &command_ledger_redact,

    &command_ledger_transfer,
    &command_ledger_authorize,
    &command_ledger_adjust,
    &command_ledger_post,
    &command_ledger_void,
    &command_ledger_reverse,
    &command_ledger_show,
    &command_ledger_look_up,
    &command_ledger_pending,

    &command_ledger_trial_balance,
    &command_ledger_transfers,
    &command_ledger_check,
    &command_ledger_archive,
    &command_ledger_import,
    &command_ledger_discard,
    &command_ledger_pause,
    &command_ledger_resume,
    &command_ledger_go_back,
    &command_ledger_drop,

    &command_statement,
    &command_balance,
    &command_look_up,
    NULL,
};
/* clang-format on */

static const struct command_heading headings[] = {
    {&command_ledger_open, "Accounts"},
    {&command_ledger_transfer, "Transfers"},
    {&command_ledger_trial_balance, "Whole ledgers"},
    {&command_statement, "Counters with journals, and idempotency keys"},
    {0}};

const struct command command_ledger = {.name = "ledger",
                                       .help = "keep accounts, make transfers and print statements",
                                       .parts = parts,
                                       .headings = headings};
