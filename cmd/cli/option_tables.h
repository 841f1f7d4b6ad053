/* The option tables of all commands. One environment and one configuration file serve many
 * commands, so a name there is wrong only when no command has such an option. */
#ifndef FLOTILLA_CMD_OPTION_TABLES_H
#define FLOTILLA_CMD_OPTION_TABLES_H

#include "base/config/config.h"

#define OPTION_TABLES_MAX 256u

struct option_tables {
    const struct config_table *all[OPTION_TABLES_MAX];
    size_t count;
};

void option_tables_collect(struct option_tables *ret_tables);

#endif
