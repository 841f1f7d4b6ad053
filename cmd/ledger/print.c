#include "cmd/ledger/print.h"

#include "cmd/moment.h"
#include "storage/mvcc.h"
#include "txn/refusal_name.h"

/* ---- JSON ---- */

void ledger_json_amount(cJSON *object, const char *name, txn_amount amount) {
    uint8_t text[TXN_AMOUNT_TEXT_BYTES_MAX + 1] = {0};
    (void)txn_amount_format(amount, text); /* a zero byte ends it */
    json_add_text(object, name, (const char *)text);
}

void ledger_json_moment(cJSON *object, const char *name, uint64_t version) {
    json_add_u64(object, name, version);
    json_add_text(object, "time", moment_format(version).text);
}

static void add_bound(cJSON *object, const char *name, struct ledger_bound bound) {
    if (bound.is_set)
        ledger_json_amount(object, name, bound.amount);
    else
        json_add_null(object, name);
}

cJSON *ledger_json_account(cJSON *object, const struct ledger_account *account) {
    const struct ledger_balances *balances = &account->balances;
    json_add_bytes(object, "id", account->id, false);
    json_add_text(object, "currency", account->terms.currency);
    json_add_u64(object, "decimals", account->terms.decimals);
    json_add_text(object, "state", ledger_account_state_name(account->terms.state));
    add_bound(object, "floor", account->terms.floor);
    add_bound(object, "ceiling", account->terms.ceiling);
    json_add_bytes(object, "data", account->data, false);
    if (!account->has_balances) return object;
    ledger_json_amount(object, "posted", ledger_posted(balances->available, balances->held));
    ledger_json_amount(object, "held", balances->held);
    ledger_json_amount(object, "available", balances->available);
    ledger_json_moment(object, "at", balances->at);
    json_add_bool(object, "exact", balances->exact);
    return object;
}

static void add_decline(cJSON *object, const struct ledger_decline *decline) {
    if (decline->cause == LEDGER_CAUSE_NONE) return;
    cJSON *told = json_add_object(object, "decline");
    json_add_text(told, "cause", ledger_cause_name(decline->cause));
    if (decline->account.len > 0) json_add_bytes(told, "account", decline->account, false);
    if (decline->refusal == TXN_DONE) return;
    json_add_u64(told, "index", decline->index);
    json_add_text(told, "refusal", txn_refusal_name(decline->refusal));
}

static void add_legs(cJSON *legs, const struct ledger_history *history) {
    for (uint32_t i = 0; i < history->record.leg_count; i++) {
        const struct ledger_leg *leg = &history->record.legs[i];
        cJSON *object = json_add_object(legs, NULL);
        json_add_bytes(object, "account", leg->account, false);
        ledger_json_amount(object, "amount", leg->amount);
        if (leg->currency.len > 0) json_add_bytes(object, "currency", leg->currency, false);
        if (history->reversed) ledger_json_amount(object, "reversed", history->reversed[i]);
    }
}

cJSON *ledger_json_transfer(cJSON *object, const struct ledger_history *history) {
    const struct ledger_record *record = &history->record;
    json_add_bytes(object, "id", record->id, false);
    json_add_text(object, "kind", ledger_kind_name(record->kind));
    json_add_text(object, "state", ledger_transfer_state_name(ledger_history_state(history)));
    ledger_json_moment(object, "version", record->version);
    add_legs(json_add_array(object, "legs"), history);
    if (record->of.len > 0) json_add_bytes(object, "of", record->of, false);
    json_add_bytes(object, "data", record->data, false);
    json_add_bool(object, "imported", record->imported);
    add_decline(object, &record->decline);
    if (record->moment_ms > 0)
        json_add_text(object, "expires",
                      moment_format(record->moment_ms << MVCC_TS_COUNTER_BITS).text);
    if (history->end) json_add_u64(object, "ended_at", history->end->version);
    if (history->end && history->end->posting.len > 0)
        json_add_bytes(object, "posting", history->end->posting, false);
    if (!history->reversed) return object;
    cJSON *reversals = json_add_array(object, "reversals");
    for (uint32_t i = 0; i < history->reversal_count; i++) {
        struct buf id = buf_from_slice(history->reversals[i]);
        json_add_text(reversals, NULL, buf_text(&id));
        buf_done(&id);
    }
    json_add_bool(object, "more_reversals", history->more_reversals);
    return object;
}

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
    add_decline(object, &reply->decline);
    if (reply->account_count > 0)
        ledger_json_account(json_add_object(object, "account"), reply->accounts);
    if (reply->transfer_count > 0)
        ledger_json_transfer(json_add_object(object, "transfer"), reply->transfers);
    json_print_take(out, object);
    buf_append_byte(out, '\n');
}

static void complain(const struct ledger_session *session, const struct ledger_reply *reply,
                     int exit_code, bool is_of_id) {
    const int len = (int)reply->text.len;
    const char *text = (const char *)reply->text.data;
    if (exit_code != ledger_exit_code(reply))
        common_complain_text(session->command,
                             "unknown whether an earlier run did it; this one did not: %.*s. %s "
                             "the same command again to find out; it is never done twice",
                             len, text,
                             reply->result == LEDGER_DENIED ? "Correct that, and run" : "Run");
    else if (reply->result == LEDGER_DECLINED)
        common_complain_text(session->command, "declined%s: %.*s%s",
                             kv_decided_by(reply->replayed, NULL), len, text,
                             is_of_id ? ". Nothing has moved, and this id is used up" : "");
    else
        (void)ledger_complain(session, reply); /* that is the exit code */
}

int ledger_print_outcome(const struct ledger_session *session, const struct ledger_reply *reply,
                         const char *done_text, bool is_of_id) {
    int exit_code = ledger_exit_code(reply);
    struct buf out = {0};
    if (is_of_id && (exit_code == CMD_UNAVAILABLE || exit_code == CMD_DENIED))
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
