/* `flotilla delete-span`: removes the keys of an interval, and counts them. */
#include <inttypes.h>
#include <stdio.h>

#include "clients/c/span_delete.h"
#include "cmd/commands.h"
#include "cmd/kv/consent.h"
#include "cmd/kv/span.h"

#define COMMAND "delete-span"

struct delete_span_options {
    struct kv_options kv;
    struct span_options span;
    uint64_t as_of;
};

#define OPTION(...) OPTION_OF(struct delete_span_options, __VA_ARGS__)

static const struct config_option delete_span_option_table[] = {
    SPAN_OPTIONS(struct delete_span_options),
    OPTION("as-of", CONFIG_U64, as_of, "0", "", 0, UINT64_MAX,
           "keep the keys that were written after this version; 0: after the command began"),
    KV_CONSENT(struct delete_span_options),
    KV_OPTIONS(struct delete_span_options),
};

static const struct config_table delete_span_table = {
    .command = COMMAND,
    .synopsis = "Deletes the keys from START up to but not including END, or those with a prefix. "
                "It deletes them in one atomic step, and then counts them. Keys that are written "
                "after it has begun are kept. --timeout-ms applies to each request. Exit codes: 0 "
                "complete, 2 usage error, 3 timed out, 4 "
                "incomplete (the message says how to resume), 5 permission denied.",
    .examples = "  flotilla delete-span --prefix sessions/\n"
                "  flotilla delete-span log/2025-01 log/2025-07\n",
    TABLE_OPTIONS(delete_span_option_table),
    SPAN_OPERANDS(struct delete_span_options),
};

static void print_result(struct kv_session *session, const struct router_span_delete *deletion) {
    if (kv_session_options(session)->json) {
        cJSON *object = json_object();
        json_add_text(object, "outcome", deletion->finished ? "done" : "incomplete");
        json_add_u64(object, "deleted", deletion->deleted);
        json_add_u64(object, "portions", deletion->portions);
        json_add_u64(object, "as_of", deletion->as_of);
        kv_print_json_take(session, object);
    } else if (deletion->finished) {
        struct buf out = {0};
        buf_printf(&out, "deleted %" PRIu64 " key%s\n", deletion->deleted,
                   deletion->deleted == 1 ? "" : "s");
        (void)kv_print_take(session, &out); /* kv_main tells */
        if (deletion->deleted > 0)
            fprintf(stderr, "the version before the deletion is %" PRIu64 "\n", deletion->as_of);
    }
}

static int delete_span(struct kv_session *session, const struct delete_span_options *options,
                       const struct span *span) {
    const struct router_span_delete_config config = {.start = slice_from_buf(&span->start),
                                                     .end = slice_from_buf(&span->end),
                                                     .as_of = options->as_of,
                                                     .has_consent = options->kv.may_damage_ledgers};
    struct router_span_delete deletion;
    struct buf why = {0};
    struct library_question_caller caller = {kv_library(session), kv_loop(session),
                                             options->kv.router};
    enum router_code code =
        library_delete_span(&caller, config, options->kv.timeout_ms * 1000, &why, &deletion);
    library_question_caller_done(&caller);
    bool began = deletion.portions > 0 || code == ROUTER_UNKNOWN;
    if (code != ROUTER_OK && library_client_interrupted(kv_library(session)))
        buf_assign(&why, SLICE_LITERAL("interrupted"));
    print_result(session, &deletion);
    if (code != ROUTER_OK && deletion.cleared_at > 0)
        common_complain_text(COMMAND, "the keys are deleted, but could not be counted: %s",
                             buf_text(&why));
    else if (code != ROUTER_OK && began)
        common_complain_text(COMMAND,
                             "stopped after at least %" PRIu64 " keys: %s. To finish, run the same "
                             "command with --as-of %" PRIu64,
                             deletion.deleted, buf_text(&why), deletion.as_of);
    else if (code != ROUTER_OK)
        common_complain_text(COMMAND, "nothing was deleted: %s", buf_text(&why));
    router_span_delete_done(&deletion);
    buf_done(&why);
    if (code == ROUTER_OK) return CMD_OK;
    return began ? CMD_UNKNOWN : kv_exit_code(code);
}

/* An unset variable in a script must not widen the span. NULL: it is as its author meant it. */
static const char *doubt_about(const struct delete_span_options *options, const struct span *span) {
    if (options->span.prefix[0]) return NULL;
    if (options->kv.operands.count == 0)
        return "give START and END, or a --prefix that is not empty. To delete every key, give '' "
               "as START, and --to-last-key";
    if (span->end.len == 0 && !options->span.to_last_key) return SPAN_ADVICE_ON_OPEN_END;
    if (span->end.len > 0 &&
        slice_compare(slice_from_buf(&span->start), slice_from_buf(&span->end)) >= 0)
        return "END must come after START";
    return NULL;
}

static int run(struct kv_session *session, void *target) {
    const struct delete_span_options *options = target;
    struct span span = {0};
    int exit_code = CMD_USAGE;
    if (span_choose(session, COMMAND, &options->span, &span)) {
        const char *doubt = doubt_about(options, &span);
        if (doubt)
            common_complain_text(COMMAND, "%s", doubt);
        else
            exit_code = delete_span(session, options, &span);
    }
    span_done(&span);
    return exit_code;
}

static int cmd_delete_span(const struct command_args *args) {
    struct delete_span_options options = {0};
    return kv_main(args, &options, &options.kv, run);
}

const struct command command_delete_span = {.name = COMMAND,
                                            .help = "delete the keys of an interval or a prefix",
                                            .run = cmd_delete_span,
                                            .table = &delete_span_table};
