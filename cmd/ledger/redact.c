/* `flotilla ledger redact` asks for one step after the other. layers/ledger/calls/redact.c makes
 * them. */
#include <inttypes.h>

#include "cmd/ledger/group.h"
#include "cmd/ledger/id_text.h"
#include "cmd/ledger/session.h"

struct redact_options {
    struct kv_options kv;
    char *change_id, *cursor;
};

#define OPTION(...) OPTION_OF(struct redact_options, __VA_ARGS__)

static const struct config_option redact_options[] = {
    OPTION(
        "change-id", CONFIG_TEXT, change_id, "", "", 0, 0,
        "the redaction's name in the account's history; a repeat under that name keeps newer data"),
    OPTION("cursor", CONFIG_TEXT, cursor, "", "", 0, 0, "continue where an earlier run stopped"),
    LEDGER_OPTIONS(struct redact_options),
};

static const struct config_table redact_table = {
    .command = "ledger redact",
    .synopsis = "Removes the data of an account, and of all its transfers so far, for good. Ids, "
                "amounts and times stay. It reads every transfer of the ledger, which stays in "
                "use, and needs the permission ledger-admin. Exit codes: 0 done, 1 not possible "
                "(the message says why), 2 usage error, 3 timed out and nothing was changed, 4 "
                "not finished (run it again), 5 permission denied.",
    .examples = "  flotilla ledger redact shop ada\n",
    TABLE_OPTIONS(redact_options),
    LEDGER_OPERANDS(struct redact_options, " ACCOUNT", 2, 2),
};

static void print_result(const struct ledger_session *session, struct slice account,
                         uint64_t transfers) {
    struct buf out = {0};
    if (session->options->json) {
        cJSON *object = json_object();
        json_add_text(object, "outcome", "done");
        json_add_u64(object, "transfers", transfers);
        kv_print_json_take(session->kv, object);
        return;
    }
    buf_printf(&out, "done: account ");
    ledger_append_id(&out, account);
    buf_printf(&out, " is redacted; transfers that lost their data in this run: %" PRIu64 "\n",
               transfers);
    buf_printf(&out,
               "To take the old values out of the nodes' files, run `flotilla admin erase "
               "--prefix " ACCESS_LEDGER_PREFIX
               "%.*s/ --wait-for-records`. That can take up to 30 hours.\n",
               (int)session->ledger.len, (const char *)session->ledger.data);
    (void)kv_print_take(session->kv, &out); /* kv_main tells */
}

static int complain(const struct ledger_session *session, const struct ledger_reply *reply,
                    struct buf *cursor) {
    if (reply->result != LEDGER_FAILED || cursor->len == 0) return ledger_complain(session, reply);
    common_complain_text(session->command,
                         "not finished: %.*s. Some transfers may still have their data, so run it "
                         "again; --cursor %s skips what is done",
                         (int)reply->text.len, (const char *)reply->text.data, buf_text(cursor));
    return CMD_UNKNOWN;
}

static int redact(struct ledger_session *session, void *target) {
    const struct redact_options *options = target;
    struct ledger_request request = {.op = LEDGER_REDACT,
                                     .id = ledger_operand(session, 1),
                                     .change_id = slice_from_text(options->change_id)};
    struct buf cursor = buf_from_slice(slice_from_text(options->cursor));
    const struct ledger_reply *reply;
    uint64_t transfers = 0;
    do {
        request.cursor = slice_from_buf(&cursor);
        reply = ledger_ask(session, request);
        if (reply->result != LEDGER_DONE) break;
        transfers += reply->redacted;
        buf_assign(&cursor, reply->cursor);
    } while (cursor.len > 0);
    const int exit_code = complain(session, reply, &cursor);
    if (exit_code == CMD_OK) print_result(session, request.id, transfers);
    buf_done(&cursor);
    return exit_code;
}

static int run_command(const struct command_args *args) {
    struct redact_options options = {0};
    return ledger_main(args, &options, &options.kv, redact);
}

const struct command command_ledger_redact = {.name = "redact",
                                              .help =
                                                  "remove the data of an account and its transfers",
                                              .run = run_command,
                                              .table = &redact_table};
