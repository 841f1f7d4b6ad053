#include <fnmatch.h>
#include <stdio.h>

#include "base/config/config_names.h"
#include "cmd/cli/cli.h"

/* The value of an option is known by its name or its kind, an operand by the command's usage. */
struct rule {
    const char *pattern;
    enum complete_kind kind;
};

static const struct rule value_rules[] = {
    {"*-dir", COMPLETE_DIRECTORIES}, {"directory", COMPLETE_DIRECTORIES},
    {"*-file", COMPLETE_FILES},      {"config", COMPLETE_FILES},
    {"prefix", COMPLETE_KEYS},       {"key", COMPLETE_KEYS},
    {"*", COMPLETE_NOTHING_ELSE}};

static const struct rule operand_rules[] = {{"*FILE*", COMPLETE_FILES},
                                            {"*KEY*", COMPLETE_KEYS},
                                            {"*START*", COMPLETE_KEYS},
                                            {"*", COMPLETE_NOTHING_ELSE}};

/* The last rule matches everything. */
static enum complete_kind apply(const struct rule *rules, const char *text) {
    while (fnmatch(rules->pattern, text, 0) != 0)
        rules++;
    return rules->kind;
}

static void offer(const struct complete_request *request, const char *dashes, const char *name,
                  const char *help) {
    char word[CONFIG_VARIABLE_BYTES_MAX];
    snprintf(word, sizeof(word), "%s%s", dashes, name);
    if (slice_has_prefix(slice_from_text(word), slice_from_text(request->partial)))
        request->offer(request->ctx, word, help);
}

static void offer_commands(const struct complete_request *request,
                           const struct command *const *list) {
    for (; *list; list++)
        offer(request, "", (*list)->name, (*list)->help);
}

static void offer_options(const struct complete_request *request,
                          const struct config_table *table) {
    bool negated = slice_has_prefix(slice_from_text(request->partial), SLICE_LITERAL("--no-"));
    for (size_t i = 0; i < table->option_count; i++) {
        const struct config_option *option = &table->options[i];
        offer(request, "--", option->name, option->help);
        if (negated && option->kind == CONFIG_BOOL)
            offer(request, "--no-", option->name, option->help);
    }
    offer(request, "--", "config", "read options from this YAML file");
    offer(request, "--", "help", "print the options and examples");
}

static bool is_option(const char *word) {
    return strncmp(word, "--", 2) == 0;
}

/* The word after it is its value. */
static bool takes_value(const struct config_table *table, const char *word) {
    if (!is_option(word)) return false;
    const struct config_option *option = config_find_option(table, slice_from_text(word + 2));
    return option ? option->kind != CONFIG_BOOL : strcmp(word, "--config") == 0;
}

static enum complete_kind kind_of_value(const struct config_table *table, const char *name) {
    const struct config_option *option = config_find_option(table, slice_from_text(name));
    enum complete_kind kind = apply(value_rules, name);
    bool is_path = option && option->kind == CONFIG_PATH;
    return is_path && kind == COMPLETE_NOTHING_ELSE ? COMPLETE_FILES : kind;
}

/* Of "--name=val". */
static enum complete_kind kind_of_attached_value(const struct config_table *table,
                                                 const char *partial) {
    char name[CONFIG_NAME_BYTES_MAX];
    snprintf(name, sizeof(name), "%.*s", (int)strcspn(partial + 2, "="), partial + 2);
    enum complete_kind kind = kind_of_value(table, name);
    return kind == COMPLETE_KEYS ? COMPLETE_NOTHING_ELSE : kind;
}

/* `first`: the index of the word after the command's name. */
static enum complete_kind complete_arguments(const struct complete_request *request,
                                             const struct config_table *table, size_t first) {
    size_t operand_count = 0;
    bool after_dashes = false;
    for (size_t i = first; i < request->word_count; i++) {
        const char *word = request->words[i];
        if (after_dashes || !is_option(word))
            operand_count++;
        else if (strcmp(word, "--") == 0)
            after_dashes = true;
        else if (takes_value(table, word) && ++i == request->word_count)
            return kind_of_value(table, word + 2);
    }
    const char *partial = request->partial;
    bool is_operand = after_dashes || partial[0] != '-';
    if (is_operand && operand_count < table->operands_max) {
        bool is_value = operand_count > 0 && strstr(table->operands, "VALUE");
        return is_value ? COMPLETE_NOTHING_ELSE : apply(operand_rules, table->operands);
    }
    if (after_dashes) return COMPLETE_NOTHING_ELSE;
    if (is_option(partial) && strchr(partial, '=')) return kind_of_attached_value(table, partial);
    offer_options(request, table);
    return COMPLETE_NOTHING_ELSE;
}

enum complete_kind complete(const struct complete_request *request) {
    bool for_help = request->word_count > 0 && strcmp(request->words[0], "help") == 0;
    size_t first = for_help ? 1 : 0, used;
    const struct command *command = command_tree_find(request->root, request->words + first,
                                                      request->word_count - first, &used);
    if (command->table && !for_help) return complete_arguments(request, command->table, used);
    if (command == &command_manual && !for_help) return COMPLETE_DIRECTORIES;
    if (first + used == request->word_count && command->parts)
        offer_commands(request, command->parts);
    return COMPLETE_NOTHING_ELSE;
}
