/* `flotilla ledger discard`: takes back imports that are not sealed. */
#include <inttypes.h>

#include "cmd/ledger/group.h"
#include "cmd/ledger/pause.h"
#include "program/confirm.h"

#define ACCOUNTS_MAX 100U

struct options {
    struct kv_options kv;
    bool dry_run, yes;
};

static const struct config_option option_table[] = {
    OPTION_OF(struct options, "dry-run", CONFIG_BOOL, dry_run, "false", "", 0, 0,
              "say what would be discarded, but change nothing"),
    CONFIRM_OPTION(struct options),
    LEDGER_OPTIONS(struct options),
};

static const struct config_table table = {
    .command = "ledger discard",
    .synopsis =
        "Takes back imports that are not sealed. It deletes the importing accounts and their "
        "transfers, and frees the ids. With ACCOUNT, it deletes only that account and those that "
        "transfers connect it to. Accounts that are connected to a sealed one stay. Other calls to "
        "the ledger may have to wait meanwhile. If it is stopped, run it again. It needs the "
        "permissions `read` and `write` on the ledger. Exit codes: 0 done, 1 refused, 2 usage "
        "error, 3 timed out, 5 permission denied.",
    .examples = "  flotilla ledger discard shop --dry-run\n"
                "  flotilla ledger discard home giro --yes\n",
    TABLE_OPTIONS(option_table),
    LEDGER_OPERANDS(struct options, " [ACCOUNT...]", 1, 1 + ACCOUNTS_MAX),
};

static void append_draft(struct buf *out, const struct ledger_draft_report *draft) {
    buf_printf(out, "%" PRIu64 " transfer%s and %" PRIu64 " account%s", draft->transfers,
               draft->transfers == 1 ? "" : "s", draft->accounts, draft->accounts == 1 ? "" : "s");
    for (size_t i = 0; i < draft->accounts && i < LEDGER_DRAFT_IDS_MAX; i++) {
        buf_printf(out, "%s", i == 0 ? ": " : ", ");
        buf_append(out, draft->ids[i]);
    }
    if (draft->accounts > LEDGER_DRAFT_IDS_MAX)
        buf_printf(out, " and %" PRIu64 " more", draft->accounts - LEDGER_DRAFT_IDS_MAX);
    if (draft->given_up > 0)
        buf_printf(out, "; %" PRIu64 " account%s what an unfinished import has booked so far",
                   draft->given_up, draft->given_up == 1 ? " keeps" : "s keep");
    if (draft->unfinished > 0)
        buf_printf(out, "; that ends %" PRIu64 " unfinished import%s", draft->unfinished,
                   draft->unfinished == 1 ? "" : "s");
}

static bool is_confirmed(const struct options *options, const struct ledger_draft_report *draft) {
    struct buf text = {0};
    append_draft(&text, draft);
    const bool is_yes = confirm(table.command, options->yes, "This deletes %s", buf_text(&text));
    buf_done(&text);
    return is_yes;
}

static int print_result(struct ledger_session *session, const struct options *options,
                        const struct ledger_copier_report *report) {
    const char *name = options->kv.operands.items[0].text;
    struct buf out = {0};
    if (options->kv.json) {
        cJSON *object = json_object();
        json_add_text(object, "ledger", name);
        json_add_bool(object, "dry_run", options->dry_run);
        json_add_u64(object, "transfers", report->draft.transfers);
        json_add_u64(object, "accounts", report->draft.accounts);
        json_add_u64(object, "kept", report->draft.pinned);
        json_print_take(&out, object);
    } else if (report->unchanged > 0) {
        buf_printf(&out, "found nothing to discard in the ledger %s", name);
    } else {
        buf_printf(&out, "%s ", options->dry_run ? "would discard" : "discarded");
        append_draft(&out, &report->draft);
    }
    buf_append_byte(&out, '\n');
    return kv_print_take(session->kv, &out) ? CMD_OK : CMD_FAILED;
}

static int run_copier(const struct options *options, struct kv_copying *copying) {
    const struct ledger_copier_report *report = ledger_copier_report(copying->copier);
    const int exit_code = kv_copying_run(copying, LEDGER_STAGE_JUDGE);
    if (exit_code != CMD_OK || report->unchanged > 0) return exit_code;
    if (options->dry_run) return CMD_OK;
    if (!is_confirmed(options, &report->draft)) return CMD_FAILED;
    return kv_copying_run(copying, LEDGER_STAGE_OPEN);
}

static int discard(struct ledger_session *session, void *target) {
    struct slice accounts[ACCOUNTS_MAX];
    struct ledger_copier_config config = {LEDGER_TASK_DISCARD, .accounts = accounts};
    struct kv_copying copying;
    for (size_t i = 1; i < session->options->operands.count; i++) {
        accounts[config.account_count++] = ledger_operand(session, i);
        if (ledger_id_is_valid(ledger_operand(session, i))) continue;
        common_complain_text(table.command,
                             "an account's id has 1 to 128 bytes, and no control characters");
        return CMD_USAGE;
    }
    int exit_code = ledger_start_copier(session, &copying, config);
    if (exit_code == CMD_OK) exit_code = run_copier(target, &copying);
    if (exit_code == CMD_OK)
        exit_code = print_result(session, target, ledger_copier_report(copying.copier));
    ledger_copier_free(copying.copier);
    return exit_code;
}

static int run(const struct command_args *args) {
    struct options options = {0};
    return ledger_main(args, &options, &options.kv, discard);
}

const struct command command_ledger_discard = {.name = "discard",
                                               .help = "take back imports that are not sealed",
                                               .run = run,
                                               .table = &table};
