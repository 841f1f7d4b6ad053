/* `flotilla count`, `estimate`, `split-keys` and `current-version`. */
#include <inttypes.h>

#include "clients/c/question_caller.h"
#include "cmd/commands.h"
#include "cmd/kv/span.h"
#include "router/span_questions.h"

struct question_options {
    struct kv_options kv;
    struct span_options span;
    uint64_t parts;
    bool keep;
    const char *command;
    enum kv_question_kind kind;
};

#define EXIT_CODES "Exit codes: 0 answered, 2 usage error, 3 timed out, 5 permission denied."

static const struct config_option count_option_table[] = {
    SPAN_OPTIONS(struct question_options),
    KV_AT(struct question_options),
    KV_OPTIONS(struct question_options),
};

static const struct config_table count_table = {
    .command = "count",
    .synopsis = "Prints the exact number of keys from START up to but not including END, as of one "
                "moment. The nodes do the counting, so no keys are transferred. " EXIT_CODES,
    .examples = "  flotilla count --prefix issuer/\n"
                "  flotilla count log/2024 log/2025 --at -5m\n",
    TABLE_OPTIONS(count_option_table),
    SPAN_OPERANDS(struct question_options),
};

static const struct config_option estimate_option_table[] = {
    SPAN_OPTIONS(struct question_options),
    KV_OPTIONS(struct question_options),
};

static const struct config_table estimate_table = {
    .command = "estimate",
    .synopsis = "Prints about how many rows and bytes a scan from START up to but not including "
                "END would return. It reads a small sample. " EXIT_CODES,
    .examples = "  flotilla estimate --prefix issuer/\n"
                "  flotilla estimate --json\n",
    TABLE_OPTIONS(estimate_option_table),
    SPAN_OPERANDS(struct question_options),
};

static const struct config_option split_keys_option_table[] = {
    SPAN_OPTIONS(struct question_options),
    {"parts", CONFIG_U64, offsetof(struct question_options, parts), "2", "", 1,
     ROUTER_SAMPLE_PARTS_MAX, "number of parts to divide the span into", .flag_only = true},
    KV_OPTIONS(struct question_options),
};

static const struct config_table split_keys_table = {
    .command = "split-keys",
    .synopsis =
        "Prints keys that divide the span from START up to but not including END into parts of "
        "about equal bytes, one a line. Each key begins a part, and START begins the first. A span "
        "with few rows gets fewer parts. The command splits no range. " EXIT_CODES,
    .examples = "  flotilla split-keys --prefix issuer/ --parts 8\n",
    TABLE_OPTIONS(split_keys_option_table),
    SPAN_OPERANDS(struct question_options),
};

static const struct config_option current_version_option_table[] = {
    OPTION_OF(struct question_options, "keep", CONFIG_BOOL, keep, "false", "", 0, 0,
              "keep the version readable until this command is stopped, for 24 hours at most; exit "
              "with 1 if that is refused, or the version is lost",
              .flag_only = true),
    KV_ENTRY(struct question_options, "json", CONFIG_BOOL, json, "false", "", 0, 0,
             "print one line of JSON instead of text"),
    KV_CONNECTION(struct question_options),
};

static const struct config_table current_version_table = {
    .command = "current-version",
    .synopsis = "Prints a version that shows every write acknowledged so far. Reads with it as "
                "their --at see one snapshot. " EXIT_CODES,
    .examples = "  flotilla current-version\n"
                "  flotilla current-version --keep\n",
    TABLE_OPTIONS(current_version_option_table),
};

static void print_keys(struct kv_session *session, const struct library_answer *answer) {
    const struct kv_options *options = kv_session_options(session);
    struct buf out = {0};
    for (uint32_t i = 0; i < answer->key_count; i++) {
        if (options->json) {
            cJSON *object = json_object();
            json_add_bytes(object, "key", answer->keys[i], options->hex);
            json_print_take(&out, object);
        } else {
            kv_append_key(&out, answer->keys[i], kv_key_form(options));
        }
        buf_append_byte(&out, '\n');
    }
    (void)kv_print_take(session, &out); /* kv_main tells */
}

static void print_json(struct kv_session *session, enum kv_question_kind kind,
                       const struct library_answer *answer) {
    cJSON *object = json_object();
    if (kind == KV_QUESTION_ESTIMATE) {
        json_add_u64(object, "rows", answer->rows);
        json_add_u64(object, "bytes", answer->bytes);
    } else {
        if (kind == KV_QUESTION_COUNT) json_add_u64(object, "count", answer->rows);
        json_add_u64(object, "version", answer->version);
    }
    kv_print_json_take(session, object);
}

static void print_answer(struct kv_session *session, enum kv_question_kind kind,
                         const struct library_answer *answer) {
    if (kind == KV_QUESTION_SPLIT_KEYS) {
        print_keys(session, answer);
        return;
    }
    if (kv_session_options(session)->json) {
        print_json(session, kind, answer);
        return;
    }
    struct buf out = {0};
    if (kind == KV_QUESTION_ESTIMATE)
        buf_printf(&out, "about %" PRIu64 " rows, %" PRIu64 " bytes\n", answer->rows,
                   answer->bytes);
    else
        buf_printf(&out, "%" PRIu64 "\n",
                   kind == KV_QUESTION_COUNT ? answer->rows : answer->version);
    (void)kv_print_take(session, &out); /* kv_main tells */
}

static int ask(struct kv_session *session, const struct question_options *options,
               const struct kv_question *question) {
    struct library_question_caller caller = {kv_library(session), kv_loop(session),
                                             options->kv.router};
    const enum router_code code = library_ask(&caller, question, options->kv.timeout_ms * 1000);
    if (code == ROUTER_OK)
        print_answer(session, question->kind, &caller.answer);
    else
        common_complain_text(options->command, "%.*s", (int)caller.answer.text.len,
                             (const char *)caller.answer.text.data);
    library_question_caller_done(&caller);
    return code == ROUTER_OK ? CMD_OK : kv_exit_code(code);
}

static int run(struct kv_session *session, void *target) {
    const struct question_options *options = target;
    struct kv_question question = {.kind = options->kind, .parts = (uint32_t)options->parts};
    struct span span = {0};
    const bool is_sound =
        (options->kind == KV_QUESTION_VERSION ||
         span_choose(session, options->command, &options->span, &span)) &&
        (options->kind != KV_QUESTION_COUNT || kv_parse_at(session, &question.at));
    question.start = slice_from_buf(&span.start);
    question.end = slice_from_buf(&span.end);
    int exit_code = is_sound ? kv_probe_router(options->command, options->kv.router) : CMD_USAGE;
    if (exit_code == CMD_OK)
        exit_code = options->keep ? kv_hold_snapshot(session) : ask(session, options, &question);
    span_done(&span);
    return exit_code;
}

static int run_question(const struct command_args *args, enum kv_question_kind kind) {
    struct question_options options = {.command = args->table->command, .kind = kind};
    return kv_main(args, &options, &options.kv, run);
}

static int cmd_count(const struct command_args *args) {
    return run_question(args, KV_QUESTION_COUNT);
}

static int cmd_estimate(const struct command_args *args) {
    return run_question(args, KV_QUESTION_ESTIMATE);
}

static int cmd_split_keys(const struct command_args *args) {
    return run_question(args, KV_QUESTION_SPLIT_KEYS);
}

static int cmd_current_version(const struct command_args *args) {
    return run_question(args, KV_QUESTION_VERSION);
}

const struct command command_count = {
    .name = "count", .help = "count the keys of a span", .run = cmd_count, .table = &count_table};

const struct command command_estimate = {.name = "estimate",
                                         .help = "estimate the rows and bytes of a span",
                                         .run = cmd_estimate,
                                         .table = &estimate_table};

const struct command command_split_keys = {.name = "split-keys",
                                           .help = "print keys that divide a span evenly",
                                           .run = cmd_split_keys,
                                           .table = &split_keys_table};

const struct command command_current_version = {.name = "current-version",
                                                .help = "print a version to read at",
                                                .run = cmd_current_version,
                                                .table = &current_version_table};
