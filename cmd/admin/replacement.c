#include "cmd/admin/replacement.h"

#include <stdio.h>
#include <unistd.h>

#include "base/assert.h"
#include "cmd/admin/print.h"
#include "program/confirm.h"

/* An attempt is repeated only after a question, or after another command has succeeded. */
#define ATTEMPTS_MAX 100U
#define AGAIN (-1)

/* A script that hides standard error, or that runs in the background, would wait for ever. */
static bool has_person(void) {
    const pid_t foreground = tcgetpgrp(STDIN_FILENO);
    return isatty(STDIN_FILENO) && isatty(STDERR_FILENO) &&
           (foreground < 0 || foreground == getpgrp());
}

static bool is_consented(const char *command) {
    if (has_person()) return confirm(command, false, "This weakens a protection");
    common_complain_text(command,
                         "this weakens a protection; nothing was changed: add --yes to proceed");
    return false;
}

static void show(const char *command, const struct admin_replacer *replacer,
                 struct admin_replacement *replacement, const char *tense) {
    struct placement_weakening *weakening = &replacement->weakening;
    if (replacement->was.len == 0 || (replacer->json && weakening->sentences.len == 0)) return;
    admin_printf(stderr, "%-*s %s\n%s %s\n", (int)strlen(tense),
                 "was:", buf_text(&replacement->was), tense, buf_text(&replacement->will_be));
    for (const char *line = buf_text(&weakening->sentences); *line; line = strchr(line, '\n') + 1)
        admin_printf(stderr, "WARNING: %.*s\n", (int)strcspn(line, "\n"), line);
    if (weakening->sentences.len > 0 && weakening->drops_a_part && !replacer->options.keep)
        admin_printf(stderr, "`flotilla %s --keep` changes only the parts that you name.\n",
                     command);
}

/* A user who may not read may not change either. The refusal and its audit record must name the
 * change, so a request of its kind is sent, which is invalid in case the user is admitted. */
static void ask_for_denial(struct admin_asker *asker, const struct placement_admin_request *kind) {
    const struct placement_admin_request invalid = {
        .what = kind->what, .access.kind = kind->access.kind, .rule.replicas = 2};
    const bool is_accepted = admin_ask(asker, &invalid);
    ASSERT(!is_accepted);
    if (asker->status == STATUS_INVALID || asker->status == STATUS_NOT_FOUND)
        buf_assign(&asker->text, SLICE_LITERAL("your permissions have just changed: try again"));
}

/* `approved`: the fingerprint that the person has seen; 0: none. The state is read again after the
 * question. */
static int attempt(struct admin_asker *asker, const struct admin_replacer *replacer,
                   struct admin_replacement *replacement, uint64_t *approved) {
    const int exit_code = replacer->prepare(replacer->ctx, asker, replacement);
    if (exit_code != CMD_OK) {
        if (asker->status == STATUS_MISMATCH) ask_for_denial(asker, &replacement->request);
        common_complain(asker->command, &asker->text);
        return exit_code;
    }
    const bool asks = !replacer->options.yes;
    const bool is_approved = *approved != 0 && *approved == replacement->fingerprint;
    if (asks && !is_approved && replacement->weakening.endangers_data) {
        show(asker->command, replacer, replacement, "will be:");
        *approved = replacement->fingerprint;
        return is_consented(asker->command) ? AGAIN : CMD_FAILED;
    }
    if (asks || replacer->options.keep || replacement->is_derived)
        replacement->request.if_unchanged = replacement->fingerprint;
    if (admin_ask(asker, &replacement->request)) {
        if (!is_approved) show(asker->command, replacer, replacement, "now:");
        return CMD_OK;
    }
    if (asker->status == STATUS_EXISTS && replacement->request.if_unchanged) return AGAIN;
    common_complain(asker->command, &asker->text);
    return CMD_FAILED;
}

int admin_replace(struct admin_asker *asker, const struct admin_replacer *replacer) {
    uint64_t approved = 0;
    for (uint32_t i = 0; i < ATTEMPTS_MAX; i++) {
        struct admin_replacement replacement = {0};
        const int exit_code = attempt(asker, replacer, &replacement, &approved);
        arena_done(&replacement.arena);
        buf_done(&replacement.was);
        buf_done(&replacement.will_be);
        buf_done(&replacement.weakening.sentences);
        if (exit_code != AGAIN) return exit_code;
    }
    common_complain_text(asker->command,
                         "other commands keep changing it; nothing was changed: try again");
    return CMD_FAILED;
}
