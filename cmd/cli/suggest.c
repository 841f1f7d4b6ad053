#include "base/config/config_names.h"
#include "cmd/cli/cli.h"

#define PREFIX_BYTES_MIN 3u
/* Two edits make almost anything of a word that is no longer. */
#define SHORT_WORD_BYTES 4u

static bool suggest_longer(const struct command *const *list, struct slice word, struct buf *out) {
    for (; *list && word.len >= PREFIX_BYTES_MIN; list++) {
        if (!slice_has_prefix(slice_from_text((*list)->name), word)) continue;
        buf_printf(out, "%s", (*list)->name);
        return true;
    }
    return false;
}

struct part_search {
    const char *word;
    struct buf *out;
};

/* Keeps the first match. A path begins with a blank. */
static void match_part(void *ctx, const char *path, const struct command *command) {
    const struct part_search *search = ctx;
    if (search->out->len == 0 && strcmp(command->name, search->word) == 0)
        buf_printf(search->out, "%s", path + 1);
}

static void match_longer_part(void *ctx, const char *path, const struct command *command) {
    const struct part_search *search = ctx;
    const size_t len = strlen(search->word);
    if (search->out->len == 0 && strncmp(command->name, search->word, len) == 0 &&
        command->name[len] == '-')
        buf_printf(search->out, "%s", path + 1);
}

static bool suggest_nearest(const struct command *const *list, struct slice word, struct buf *out) {
    const char *nearest = NULL;
    size_t too_many = 1 + (word.len <= SHORT_WORD_BYTES ? 1 : CONFIG_TYPING_ERRORS_MAX);
    for (; *list; list++) {
        size_t errors = config_typing_errors(word, slice_from_text((*list)->name));
        if (errors >= too_many) continue;
        nearest = (*list)->name;
        too_many = errors;
    }
    if (nearest) buf_printf(out, "%s", nearest);
    return nearest != NULL;
}

bool suggest_command(const struct command *group, const char *word, struct buf *out) {
    struct part_search search = {word, out};
    command_tree_walk(group, "", COMMAND_TREE_LISTED, match_part, &search);
    if (out->len > 0 || suggest_longer(group->parts, slice_from_text(word), out) ||
        suggest_nearest(group->parts, slice_from_text(word), out))
        return true;
    command_tree_walk(group, "", COMMAND_TREE_LISTED, match_longer_part, &search);
    return out->len > 0;
}
