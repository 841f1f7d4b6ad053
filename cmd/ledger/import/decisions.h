/* The flags that decide what a file leaves open: which rows count, their signs, and their fees. */
#ifndef FLOTILLA_CMD_LEDGER_IMPORT_DECISIONS_H
#define FLOTILLA_CMD_LEDGER_IMPORT_DECISIONS_H

#include "cmd/ledger/import/job.h"

struct import_decisions {
    struct config_list only, except, ignored;
    char *keep_lines, *unmarked, *fee_account, *fee_payer, *fee_sign, *counterparty_column;
    bool negate, negate_balances, fee_included, refund_rows, full_numbers;
};

#define IMPORT_DECISION(type, name, kind, field, usual, choices, help) \
    OPTION_OF(type, name, kind, decisions.field, usual, choices, 0, 0, help)

/* For a struct with the member `decisions`. */
#define IMPORT_DECISION_OPTIONS(type)                                                              \
    IMPORT_DECISION(type, "only", CONFIG_LIST, only, "", "",                                       \
                    "import only the rows with one of these values: Status=paid,settled"),         \
        IMPORT_DECISION(type, "except", CONFIG_LIST, except, "", "",                               \
                        "leave out the rows with one of these values: Status=failed,pending"),     \
        IMPORT_DECISION(type, "ignore-column", CONFIG_LIST, ignored, "", "",                       \
                        "a column that seems to affect the money, but does not"),                  \
        IMPORT_DECISION(type, "keep-lines", CONFIG_TEXT, keep_lines, "", "",                       \
                        "the numbers of lines that look like balances, but are transfers: 2,918"), \
        IMPORT_DECISION(                                                                           \
            type, "counterparty-column", CONFIG_TEXT, counterparty_column, "", "",                 \
            "a column like 'Account' that names the other side of a statement's rows"),            \
        IMPORT_DECISION(type, "refund-rows", CONFIG_BOOL, refund_rows, "false", "",                \
                        "each refund that a column mentions also has a row of its own"),           \
        IMPORT_DECISION(type, "full-numbers", CONFIG_BOOL, full_numbers, "false", "",              \
                        "account numbers of over 15 digits really end in zeros"),                  \
        IMPORT_DECISION(type, "negate", CONFIG_BOOL, negate, "false", "",                          \
                        "reverse the sign of each amount, as for a card with positive purchases"), \
        IMPORT_DECISION(type, "negate-balances", CONFIG_BOOL, negate_balances, "false", "",        \
                        "the column of balances shows what the account owes"),                     \
        IMPORT_DECISION(type, "unmarked", CONFIG_CHOICE, unmarked, "auto", "auto|debit|credit",    \
                        "debit or credit: what an amount without a sign, CR or DR is"),            \
        IMPORT_DECISION(type, "fee-account", CONFIG_TEXT, fee_account, "", "",                     \
                        "the account that receives the fees of --fee-column"),                     \
        IMPORT_DECISION(type, "fee-included", CONFIG_BOOL, fee_included, "false", "",              \
                        "the amounts of a statement or of legs are already net of their fees"),    \
        IMPORT_DECISION(type, "fee-payer", CONFIG_CHOICE, fee_payer, "auto", "auto|from|to",       \
                        "from or to: who pays the fee of a row that names both accounts"),         \
        IMPORT_DECISION(                                                                           \
            type, "fee-sign", CONFIG_CHOICE, fee_sign, "auto", "auto|plus|minus",                  \
            "plus or minus: the sign of a fee that is charged, if others are refunded")

/* After the names of the columns are chosen. Returns NULL, or what is wrong. */
const char *import_decisions_apply(const struct import_decisions *decisions, struct import_job *job,
                                   struct import_reader_options *reading);

#endif
