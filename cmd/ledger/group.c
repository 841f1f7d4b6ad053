#include "cmd/ledger/group.h"

/* clang-format off */
static const struct command *const parts[] = {
    &command_ledger_account,

    &command_ledger_check,

    &command_statement,
    &command_balance,
    &command_look_up,
    NULL,
};
/* clang-format on */

static const struct command_heading headings[] = {
    {&command_ledger_account, "Accounts"},
    {&command_ledger_check, "Whole ledgers"},
    {&command_statement, "Counters with journals, and idempotency keys"},
    {0}};

const struct command command_ledger = {.name = "ledger",
                                       .help = "keep accounts, make transfers and print statements",
                                       .parts = parts,
                                       .headings = headings};
