/* The values of options as YAML that config_load reads back. */
#ifndef FLOTILLA_TESTS_BASE_CONFIG_PRINT_H
#define FLOTILLA_TESTS_BASE_CONFIG_PRINT_H

#include "base/config/config.h"

void config_print_values(const struct config_table *table, const void *source, struct buf *out);

#endif
