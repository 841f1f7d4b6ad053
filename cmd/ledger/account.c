/* `flotilla ledger account`. */
#include "cmd/ledger/decimal.h"
#include "cmd/ledger/group.h"
#include "cmd/ledger/session.h"

struct account_options {
    struct kv_options kv;
};

static const struct config_option account_options[] = {KV_CONNECTION(struct account_options)};

static const struct config_table account_table = {
    .command = "ledger account",
    .synopsis = "Prints what an account has available.",
    .examples = "  flotilla ledger account shop ada\n",
    TABLE_OPTIONS(account_options),
    LEDGER_OPERANDS(struct account_options, " ACCOUNT", 2, 2),
};

static int print_account(struct ledger_session *session, void *target) {
    const struct ledger_reply *reply =
        ledger_ask(session, (struct ledger_request){.op = LEDGER_GET_ACCOUNT,
                                                    .id = ledger_operand(session, 1)});
    if (reply->result != LEDGER_DONE) return ledger_complain(session, reply);
    const struct ledger_account *account = reply->accounts;
    struct buf out = {0};
    ledger_decimal_append(&out, account->balances.available, account->terms.decimals);
    buf_printf(&out, " %s\n", account->terms.currency);
    return kv_print_take(session->kv, &out) ? CMD_OK : CMD_FAILED;
}

static int run_account(const struct command_args *args) {
    struct account_options options = {0};
    return ledger_main(args, &options, &options.kv, print_account);
}

const struct command command_ledger_account = {.name = "account",
                                               .help = "print an account with its balances",
                                               .run = run_account,
                                               .table = &account_table};
