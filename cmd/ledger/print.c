#include "cmd/ledger/print.h"

#include "cmd/ledger/id_text.h"
#include "cmd/moment.h"
#include "layers/ledger/rows/json.h"

/* ---- text ---- */

void ledger_begin_field(struct buf *out, const char *name) {
    buf_printf(out, "%-11s", name);
}

void ledger_append_field(struct buf *out, const char *name, struct slice value) {
    if (value.len == 0) return;
    ledger_begin_field(out, name);
    kv_append_word(out, value, false);
    buf_append_byte(out, '\n');
}

void ledger_append_id_field(struct buf *out, const char *name, struct slice id) {
    if (id.len == 0) return;
    ledger_begin_field(out, name);
    ledger_append_id(out, id);
    buf_append_byte(out, '\n');
}

void ledger_warn_not_exact(const struct ledger_session *session, enum ledger_state state,
                           uint64_t asked, uint64_t reached) {
    if (state == LEDGER_IMPORTING)
        common_complain_text(session->command,
                             "not exact: the account is importing, so earlier entries may follow "
                             "until `flotilla ledger seal` ends that");
    else if (reached < asked)
        common_complain_text(session->command,
                             "not exact: the cluster has only reached %s; ask again later, or ask "
                             "the primary if this is a standby",
                             moment_format(reached).text);
    else
        common_complain_text(session->command,
                             "not exact: the entries of that time are archived, or a raw write has "
                             "changed the account, which `flotilla ledger check %.*s` would find",
                             (int)session->ledger.len, (const char *)session->ledger.data);
}

void ledger_warn_report_not_exact(const struct ledger_session *session, uint64_t asked,
                                  uint64_t reached) {
    if (reached < asked)
        ledger_warn_not_exact(session, LEDGER_OPEN, asked, reached);
    else
        common_complain_text(session->command,
                             "not exact: an account is importing, the ledger was paused, repaired "
                             "or imported into meanwhile, entries of that time are "
                             "archived, or a raw write has changed an account, which `flotilla "
                             "ledger check %.*s` would find",
                             (int)session->ledger.len, (const char *)session->ledger.data);
}

int ledger_withhold_inexact(const struct ledger_session *session) {
    common_complain_text(session->command,
                         "the figures could be wrong; to print them, give --allow-inexact");
    return CMD_FAILED;
}

void ledger_warn_of_no_account(const struct ledger_session *session, struct slice prefix) {
    if (ledger_warn_of_drop(session)) return;
    common_complain_text(session->command, "the ledger %.*s has no account%s",
                         (int)session->ledger.len, (const char *)session->ledger.data,
                         prefix.len > 0 ? " with this prefix" : "; check its name");
    ledger_warn_of_escapes(session);
}

/* ---- outcomes ---- */

static const char *outcome_name(const struct ledger_reply *reply, int exit_code) {
    if (exit_code == CMD_UNKNOWN) return "unknown";
    if (reply->result == LEDGER_DONE) return "done";
    if (reply->result == LEDGER_DECLINED) return "declined";
    return reply->result == LEDGER_MISMATCH ? "mismatch" : "not-done";
}

static void append_outcome_json(struct buf *out, const struct ledger_reply *reply, int exit_code) {
    cJSON *object = json_object();
    json_add_text(object, "outcome", outcome_name(reply, exit_code));
    if (reply->result != LEDGER_DONE) json_add_bytes(object, "text", reply->text, false);
    if (reply->result <= LEDGER_DECLINED) json_add_bool(object, "replayed", reply->replayed);
    if (reply->result == LEDGER_DENIED) json_add_bool(object, "denied", true);
    if (reply->failure.reason == REASON_STANDBY) json_add_bool(object, "standby", true);
    ledger_json_decline(object, LEDGER_JSON_SHELL, &reply->decline);
    if (reply->account_count > 0)
        ledger_json_account(json_add_object(object, "account"), LEDGER_JSON_SHELL, reply->accounts);
    if (reply->transfer_count > 0)
        ledger_json_transfer(json_add_object(object, "transfer"), LEDGER_JSON_SHELL,
                             reply->transfers);
    json_print_take(out, object);
    buf_append_byte(out, '\n');
}

static void complain(const struct ledger_session *session, const struct ledger_reply *reply,
                     int exit_code, bool is_of_id) {
    const int len = (int)reply->text.len;
    const char *text = (const char *)reply->text.data;
    const bool is_stored = is_of_id && reply->transfer_count > 0;
    if (exit_code != ledger_exit_code(reply))
        common_complain_text(session->command,
                             "unknown whether an earlier run did it; this one did not: %.*s. %s "
                             "the same command again to find out; it is never done twice",
                             len, text,
                             reply->result == LEDGER_FAILED ? "Run" : "Correct that, and run");
    else if (reply->result == LEDGER_DECLINED)
        common_complain_text(session->command, "declined%s: %.*s%s",
                             kv_decided_by(reply->replayed, NULL), len, text,
                             is_stored ? ". Nothing has moved, and this id is used up" : "");
    else
        (void)ledger_complain(session, reply); /* that is the exit code */
}

int ledger_print_outcome(const struct ledger_session *session, const struct ledger_reply *reply,
                         const char *done_text, bool is_of_id) {
    int exit_code = ledger_exit_code(reply);
    struct buf out = {0};
    if (is_of_id && (exit_code == CMD_UNAVAILABLE || exit_code == CMD_DENIED ||
                     reply->failure.reason == REASON_STANDBY))
        exit_code = CMD_UNKNOWN;
    if (session->options->json)
        append_outcome_json(&out, reply, exit_code);
    else if (exit_code == CMD_OK)
        buf_printf(&out, "%s\n", done_text);
    const bool is_printed = kv_print_take(session->kv, &out);
    if (exit_code != CMD_OK) complain(session, reply, exit_code, is_of_id);
    if (exit_code != CMD_OK || is_printed) return exit_code;
    common_complain_text(session->command, "done, but the result could not be printed. Run the "
                                           "same command again to get it; it is never done twice");
    return CMD_UNKNOWN; /* CMD_FAILED would say "declined" */
}
