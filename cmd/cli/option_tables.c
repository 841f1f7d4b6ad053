#include "cmd/cli/option_tables.h"

#include "base/assert.h"
#include "cmd/commands.h"

static void collect_table(void *ctx, const struct command *command) {
    struct option_tables *tables = ctx;
    ASSERT_CMP(tables->count, <, OPTION_TABLES_MAX);
    tables->all[tables->count++] = command->table;
}

void option_tables_collect(struct option_tables *ret_tables) {
    ret_tables->count = 0;
    commands_each(collect_table, ret_tables);
}
