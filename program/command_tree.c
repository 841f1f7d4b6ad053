#include "program/command_tree.h"

#include "base/assert.h"

static const struct command *find_in(const struct command *const *list, const char *name) {
    for (; list && *list; list++)
        if (strcmp((*list)->name, name) == 0) return *list;
    return NULL;
}

const struct command *command_tree_find(const struct command *group, char *const *words,
                                        size_t word_count, size_t *ret_used) {
    size_t used = 0;
    for (; used < word_count; used++) {
        const struct command *part = find_in(group->parts, words[used]);
        if (!part) part = find_in(group->hidden, words[used]);
        if (!part) break;
        group = part;
    }
    *ret_used = used;
    return group;
}

/* NOLINTNEXTLINE(misc-no-recursion): the tree is a constant, three levels deep. */
void command_tree_walk(const struct command *group, const char *path, enum command_tree_scope scope,
                       command_tree_visit_fn *visit, void *ctx) {
    const struct command *const *lists[] = {group->parts,
                                            scope == COMMAND_TREE_ALL ? group->hidden : NULL};
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
        for (const struct command *const *part = lists[i]; part && *part; part++) {
            struct buf below = {0};
            buf_printf(&below, "%s %s", path, (*part)->name);
            visit(ctx, (const char *)below.data, *part);
            command_tree_walk(*part, (const char *)below.data, scope, visit, ctx);
            buf_done(&below);
        }
    }
}

static void collect_table(void *ctx, const char *path, const struct command *command) {
    struct command_tree_tables *tables = ctx;
    ASSERT_CMP(tables->count, <, COMMAND_TREE_TABLES_MAX);
    if (command->table) tables->all[tables->count++] = command->table;
}

void command_tree_collect_tables(const struct command *root,
                                 struct command_tree_tables *ret_tables) {
    ret_tables->count = 0;
    command_tree_walk(root, "", COMMAND_TREE_ALL, collect_table, ret_tables);
}
