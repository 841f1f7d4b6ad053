#include "cmd/cli/suggest.h"

#include "base/config/config_names.h"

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

static bool suggest_part(const struct command *const *list, const char *word, struct buf *out) {
    for (; *list; list++) {
        for (const struct command *const *part = (*list)->parts; part && *part; part++) {
            if (strcmp((*part)->name, word) != 0) continue;
            buf_printf(out, "%s %s", (*list)->name, word);
            return true;
        }
    }
    return false;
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

bool suggest_command(const struct command *const *list, const char *word, struct buf *out) {
    return suggest_longer(list, slice_from_text(word), out) || suggest_part(list, word, out) ||
           suggest_nearest(list, slice_from_text(word), out);
}
