/* `flotilla ledger balance`, `statement` and `look-up`: the clients' words for `account`, `entries`
 * and `show`. Released scripts give them one operand, which is a counter or an idempotency key. */
#include "base/config/config_names.h"
#include "cmd/kv/short_forms.h"
#include "cmd/ledger/group.h"

/* An unknown flag counts as taking a value, as --config does. */
static bool takes_next_word(const char *name, const struct config_table *one,
                            const struct config_table *other) {
    const struct config_option *option = config_find_option(one, slice_from_text(name));
    if (!option) option = config_find_option(other, slice_from_text(name));
    if (option) return option->kind != CONFIG_BOOL;
    return !strchr(name, '=') && !slice_has_prefix(slice_from_text(name), SLICE_LITERAL("no-"));
}

static size_t count_operands(const struct command_args *args, const struct config_table *other) {
    size_t count = 0;
    for (size_t i = 0; i < args->count; i++) {
        const char *word = args->words[i];
        if (strcmp(word, "--") == 0) return count + args->count - i - 1;
        if (strncmp(word, "--", 2) != 0)
            count++;
        else if (takes_next_word(word + 2, args->table, other))
            i++;
    }
    return count;
}

static int run_either(const struct command_args *args, const struct command *of_ledger,
                      const struct command *of_key) {
    if (count_operands(args, of_ledger->table) < 2) return of_key->run(args);
    struct command_args own = *args;
    own.table = of_ledger->table;
    return of_ledger->run(&own);
}

static int run_balance(const struct command_args *args) {
    return run_either(args, &command_ledger_account, &command_balance);
}

static int run_statement(const struct command_args *args) {
    return run_either(args, &command_ledger_entries, &command_statement);
}

static int run_look_up(const struct command_args *args) {
    return run_either(args, &command_ledger_show, &command_look_up);
}

const struct command command_ledger_balance = {.name = "balance",
                                               .help = "the same as `account`",
                                               .run = run_balance,
                                               .table = &kv_short_balance_table};
const struct command command_ledger_statement = {.name = "statement",
                                                 .help = "the same as `entries`",
                                                 .run = run_statement,
                                                 .table = &kv_short_statement_table};
const struct command command_ledger_look_up = {.name = "look-up",
                                               .help = "the same as `show`",
                                               .run = run_look_up,
                                               .table = &kv_short_look_up_table};
