/* What holds for the options of all commands. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/config/config_names.h"
#include "cmd/admin/node_names.h"
#include "cmd/commands.h"
#include "program/command_tree.h"
#include "program/common.h"

static struct command_tree_tables tables;

static void collect(void) {
    command_tree_collect_tables(&command_flotilla, &tables);
}

TestSuite(options, .init = collect);

static const struct config_option *option_of(const struct config_table *table, const char *name) {
    return config_find_option(table, slice_from_text(name));
}

Test(options, a_span_may_be_given_as_a_prefix_and_a_range_by_a_key) {
    uint32_t spans = 0, ranges = 0;
    for (size_t i = 0; i < tables.count; i++) {
        const struct config_table *table = tables.all[i];
        if (option_of(table, "start") || (table->operands && strstr(table->operands, "START"))) {
            spans++;
            cr_expect(option_of(table, "prefix"), "%s", table->command);
        }
        if (option_of(table, "range")) {
            ranges++;
            cr_expect(option_of(table, "key"), "%s", table->command);
            cr_expect(option_of(table, "range")->default_text, "%s", table->command);
        }
    }
    cr_expect_geq(spans, 4);
    cr_expect_geq(ranges, 8);
}

Test(options, a_node_is_text_so_that_it_may_be_a_name) {
    static const char *const names[] = {"node", "to-node", "leader", "server"};
    for (size_t i = 0; i < tables.count; i++) {
        for (size_t j = 0; j < sizeof(names) / sizeof(names[0]); j++) {
            const struct config_option *option = option_of(tables.all[i], names[j]);
            cr_expect(!option || option->kind == CONFIG_TEXT || option->kind == CONFIG_WORDS,
                      "%s --%s", tables.all[i]->command, names[j]);
        }
    }
}

struct values {
    char *prefix;
    bool keep;
};

/* The other commands have `prefix` and `keep`, in the environment and in the file. */
Test(options, one_that_is_only_a_flag_passes_over_what_is_set_for_other_commands) {
    static const struct config_option options[] = {
        OPTION_OF(struct values, "prefix", CONFIG_TEXT, prefix, "", "", 0, 0, "",
                  .flag_only = true),
        OPTION_OF(struct values, "keep", CONFIG_BOOL, keep, "false", "", 0, 0, "",
                  .flag_only = true)};
    const struct config_table table = {.command = "old", TABLE_OPTIONS(options)};
    char path[] = "/tmp/flotilla-options-XXXXXX", flag[] = "--keep", *flags[] = {flag};
    FILE *file = fdopen(mkstemp(path), "w");
    cr_assert(file && fputs("prefix: a/\nkeep: 30d\n", file) >= 0 && fclose(file) == 0);
    setenv("FLOTILLA_CONFIG", path, 1);
    setenv("FLOTILLA_PREFIX", "b/", 1);
    setenv("FLOTILLA_KEEP", "7d", 1);
    struct values values = {0};
    struct buf error = {0};
    const struct config_tables others = {tables.all, tables.count};
    cr_assert_eq(config_load(&table, others, 1, flags, &values, &error), STATUS_OK, "%s",
                 buf_text(&error));
    cr_expect(values.keep && !values.prefix[0]);
    config_free_values(&table, &values);
    cr_expect_eq(config_load(&table, (struct config_tables){0}, 0, NULL, &values, &error),
                 STATUS_INVALID);
    cr_expect(strstr(buf_text(&error), "only on the command line"));
    cr_expect_eq(unlink(path), 0);
    buf_done(&error);
}

Test(options, sentences_name_the_nodes_that_have_names) {
    struct placement_report_node nodes[] = {{.id = 3, .name = "db3", .address = "a:1"},
                                            {.id = 10, .name = "b:1", .address = "b:1"}};
    const struct admin_node_names names = {{.nodes = nodes, .node_count = 2}};
    struct buf text = buf_from_slice(
        SLICE_LITERAL("node 3: node 10, node 30, node 3.0.0.1:7, node 3rd (node 3) node 3"));
    admin_name_nodes(&names, &text);
    cr_expect_str_eq(buf_text(&text),
                     "node db3: node 10, node 30, node 3.0.0.1:7, node 3rd (node db3) node db3");
    buf_done(&text);
}
