/* Names of options: finding them, what was meant by a mistyped one, and the environment's. */
#include "base/config/config_names.h"

#include <unistd.h>

#include "base/assert.h"
#include "base/numbers.h"

#define VARIABLE_PREFIX "FLOTILLA_"

void config_environment_name(const char *name, char ret_text[CONFIG_VARIABLE_BYTES_MAX]) {
    ASSERT_CMP(strlen(name), <, CONFIG_NAME_BYTES_MAX);
    char *end = stpcpy(ret_text, VARIABLE_PREFIX);
    for (; *name; name++) {
        bool lower = *name >= 'a' && *name <= 'z';
        *end++ = lower ? (char)(*name - 'a' + 'A') : *name == '-' ? '_' : *name;
    }
    *end = 0;
}

const struct config_option *config_find_option(const struct config_table *table,
                                               struct slice name) {
    for (size_t i = 0; i < table->option_count; i++) {
        if (slice_equal(slice_from_text(table->options[i].name), name)) return &table->options[i];
    }
    return NULL;
}

/* The optimal string alignment distance, by the last three rows of the usual table. */
size_t config_typing_errors(struct slice typed, struct slice name) {
    size_t rows[3][CONFIG_NAME_BYTES_MAX + 1];
    const uint8_t *a = typed.data, *b = name.data;
    ASSERT_CMP(name.len, <=, CONFIG_NAME_BYTES_MAX);
    for (size_t j = 0; j <= name.len; j++)
        rows[0][j] = j;
    for (size_t i = 1; i <= typed.len; i++) {
        size_t *row = rows[i % 3];
        const size_t *above = rows[(i - 1) % 3];
        row[0] = i;
        for (size_t j = 1; j <= name.len; j++) {
            size_t replaced = above[j - 1] + (a[i - 1] != b[j - 1]);
            row[j] = min_u64(replaced, min_u64(above[j], row[j - 1]) + 1);
            if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
                row[j] = min_u64(row[j], rows[(i - 2) % 3][j - 2] + 1);
        }
    }
    return rows[typed.len % 3][name.len];
}

const struct config_option *config_nearest_option(const struct config_table *table,
                                                  struct slice name, size_t *distance_max) {
    const struct config_option *nearest = NULL;
    for (size_t i = 0; name.len <= CONFIG_NAME_BYTES_MAX && i < table->option_count; i++) {
        size_t distance = config_typing_errors(name, slice_from_text(table->options[i].name));
        if (distance > *distance_max) continue;
        nearest = &table->options[i];
        *distance_max = distance - (distance > 0);
    }
    return nearest;
}

/* ---- the environment ---- */

/* "FLOTILLA_DATA_DIR" after its prefix as an option's name: "data-dir". */
static struct slice name_of_variable(struct slice rest, char ret_text[CONFIG_NAME_BYTES_MAX]) {
    size_t len = rest.len < CONFIG_NAME_BYTES_MAX ? rest.len : CONFIG_NAME_BYTES_MAX;
    for (size_t i = 0; i < len; i++) {
        char c = (char)rest.data[i];
        bool upper = c >= 'A' && c <= 'Z';
        ret_text[i] = c == '_' ? '-' : upper ? (char)(c - 'A' + 'a') : c;
    }
    return slice_make(ret_text, len);
}

static enum status check_variable(const struct config_table *const *tables, size_t table_count,
                                  struct slice variable, struct slice name, struct buf *error) {
    const struct config_option *nearest = NULL;
    const struct config_option *flag = NULL;
    size_t distance_max = CONFIG_TYPING_ERRORS_MAX;
    for (size_t i = 0; i < table_count; i++) {
        const struct config_option *option = config_find_option(tables[i], name);
        if (option && !config_is_flag_only(option)) return STATUS_OK;
        if (option) flag = option;
        option = config_nearest_option(tables[i], name, &distance_max);
        if (option && !config_is_flag_only(option)) nearest = option;
    }
    if (flag && flag->kind == CONFIG_BOOL) {
        buf_printf(error,
                   "%.*s in the environment has no effect; unset it, and give --%s as a flag",
                   (int)variable.len, (const char *)variable.data, flag->name);
        return STATUS_INVALID;
    }
    buf_printf(error, "%.*s in the environment is not an option of any command; ",
               (int)variable.len, (const char *)variable.data);
    if (nearest) {
        char meant[CONFIG_VARIABLE_BYTES_MAX];
        config_environment_name(nearest->name, meant);
        buf_printf(error, "did you mean %s? If not, ", meant);
    }
    buf_printf(error, "unset it, because it has no effect");
    return STATUS_INVALID;
}

enum status config_check_environment(const struct config_table *const *tables, size_t table_count,
                                     struct buf *error) {
    /* The file of options, and what the scripts of the tree tell each other. */
    static const char *const others[] = {"CONFIG", "BIN"};
    const struct slice prefix = SLICE_LITERAL(VARIABLE_PREFIX);
    for (char **entry = environ; *entry; entry++) {
        struct slice variable = slice_make(*entry, strcspn(*entry, "="));
        char text[CONFIG_NAME_BYTES_MAX];
        bool is_other = false;
        if (!slice_has_prefix(variable, prefix)) continue;
        struct slice rest = slice_make(variable.data + prefix.len, variable.len - prefix.len);
        for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
            is_other = is_other || slice_equal(rest, slice_from_text(others[i]));
        if (is_other) continue;
        enum status status =
            check_variable(tables, table_count, variable, name_of_variable(rest, text), error);
        if (status != STATUS_OK) return status;
    }
    return STATUS_OK;
}
