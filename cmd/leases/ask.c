#include "cmd/leases/ask.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/config/quantity.h"
#include "cmd/kv/consent.h"
#include "cmd/kv/mismatch.h"

struct lease_asker lease_asker_make(struct kv_session *session, const char *name) {
    return (struct lease_asker){
        .session = session,
        .name = name,
        .fresh_id = library_request_id_new(),
        .caller = {kv_library(session), kv_loop(session), kv_session_options(session)->router}};
}

void lease_asker_done(struct lease_asker *asker) {
    library_lease_caller_done(&asker->caller);
}

const char *lease_request_id(const struct lease_asker *asker) {
    const char *given = kv_session_options(asker->session)->request_id;
    return given && given[0] ? given : asker->fresh_id.text;
}

uint64_t lease_now_us(void) {
    return clock_monotonic_us(clock_system());
}

void lease_pause(struct lease_asker *asker, uint64_t us) {
    const bool never = false;
    (void)rpc_loop_run_until(kv_loop(asker->session), &never, us); /* the time passes */
}

bool lease_parse_id(const struct lease_asker *asker, const char *text, int64_t *ret_id) {
    size_t len = strlen(text);
    bool sound = len <= 16 && strspn(text, "0123456789abcdefABCDEF") == len;
    *ret_id = sound ? (int64_t)strtoull(text, NULL, 16) : 0;
    /* A decimal id is never taken: one of up to 16 digits would pass for another, hexadecimal one.
     */
    if (len > 16 && len <= 19 && strspn(text, "0123456789") == len)
        common_complain_text(asker->name,
                             "'%s' is not an id: ids are 16 hexadecimal digits. If it is a "
                             "client's decimal number, write %016llx",
                             text, strtoull(text, NULL, 10));
    else if (*ret_id == 0)
        common_complain_text(asker->name, "'%s' is not an id: 1 to 16 hexadecimal digits, not 0",
                             text);
    return *ret_id != 0;
}

bool lease_parse_ttl(const struct lease_asker *asker, const char *text, uint64_t *ret_ms) {
    if (!quantity_parse_ms(slice_from_text(text), ret_ms) && *ret_ms >= LEASE_TTL_MS_MIN)
        return true;
    common_complain_text(asker->name,
                         "a time to live needs a unit and is at least 1s, such as 30s or 10m");
    return false;
}

static int say_failure(struct lease_asker *asker, const struct lease_question *question,
                       enum router_code code) {
    struct buf *text = &asker->caller.text;
    bool in_doubt = asker->caller.in_doubt;
    struct router_once once;
    const char *run = code == ROUTER_DENIED ? "Correct that, and run" : "Run";
    if (in_doubt && question->command && kv_once(asker->session, &once))
        buf_printf(text, ". %s it again with the same --idempotency-key to find out", run);
    else if (in_doubt && question->command && kv_session_options(asker->session)->request_id)
        buf_printf(text, ". %s the same command again with --request-id %s to find out", run,
                   lease_request_id(asker));
    common_complain_text(asker->name, "%s%s", in_doubt ? "unknown whether it was done: " : "",
                         buf_text(text));
    return in_doubt ? CMD_UNKNOWN : kv_exit_code(code);
}

int lease_ask(struct lease_asker *asker, struct lease_question question) {
    struct library_lease_call call = {
        .request = {.op = question.op,
                    .id = question.id,
                    .ttl_ms = question.ttl_ms,
                    .with_keys = question.with_keys,
                    .step_count = question.step_count,
                    .steps = question.steps,
                    .keep = question.keep,
                    .step_amounts = question.step_amounts,
                    .on_release = question.on_release,
                    .on_lapse = question.on_lapse,
                    .give_back_ignores_bounds = question.give_back_ignores_bounds,
                    .keeps_amount = question.keeps_amount,
                    .keep_amount = question.keep_amount,
                    .key = question.key},
        .timeout_us = question.timeout_us,
        .despite_interruption = question.despite_signal};
    if (call.timeout_us == 0)
        call.timeout_us = kv_session_options(asker->session)->timeout_ms * 1000;
    struct txn_command command;
    struct router_once once;
    if (question.command) {
        command = *question.command;
        kv_consent_if_given(asker->session, &command);
        if (kv_once(asker->session, &once)) call.request.once = &once;
        if (call.request.once) /* the server refuses one beside the key */
            command.request_id = slice_from_text(kv_session_options(asker->session)->request_id);
        else if (command.request_id.len == 0)
            command.request_id = slice_from_text(lease_request_id(asker));
        call.request.command = &command;
    }
    enum router_code code = library_lease_call(&asker->caller, &call);
    asker->answer = asker->caller.answer;
    return code == ROUTER_OK ? CMD_OK : say_failure(asker, &question, code);
}

static void append_refusal(struct buf *text, const struct lease_asker *asker,
                           const struct lease_question *question) {
    const struct kv_lease_answer *answer = asker->answer;
    const struct txn_outcome *outcome = answer->outcome;
    const struct key_form form = kv_key_form(kv_session_options(asker->session));
    struct slice own_key = question->command && !answer->once.steps_differed
                               ? library_refused_key(question->command, outcome)
                               : SLICE_EMPTY;
    if (question->op == LEASE_HOLD_RELEASE) own_key = answer->refused_key;
    buf_printf(text, "refused%s: ", kv_decided_by(outcome->replayed, &answer->once));
    if (own_key.len > 0) {
        kv_append_key(text, own_key, form);
        buf_printf(text, ": ");
    }
    buf_printf(text, "%s",
               outcome->result == TXN_REFUSED_REQUEST_ID_REUSED
                   ? kv_refusal_text(asker->session, outcome->result)
                   : answer->refusal);
    if (answer->refused_key.len == 0 || question->op == LEASE_HOLD_RELEASE) return;
    buf_printf(text, " (the hold's own step on key ");
    kv_append_key(text, answer->refused_key, form);
    buf_printf(text, ")");
}

static void say_refusal(const struct lease_asker *asker, const struct lease_question *question) {
    const struct kv_lease_answer *answer = asker->answer;
    struct buf text = {0};
    append_refusal(&text, asker, question);
    if (question->op == LEASE_HOLD_RELEASE && answer->refused_key.len > 0)
        buf_printf(&text, "; put a number there that can take the give-back (see `flotilla hold "
                          "show`), and release the hold again");
    else if (question->op == LEASE_HOLD_RELEASE)
        buf_printf(&text, "; `flotilla hold list` shows the keys to correct");
    else if (answer->state == LEASE_HOLD_OPEN)
        buf_printf(&text, "; the hold is still open");
    else if (answer->state != LEASE_HOLD_UNTOLD)
        buf_printf(&text, "; the hold %s", kv_hold_absence(answer->state));
    const enum txn_result result = answer->outcome->result;
    if (result == TXN_REFUSED_MISMATCH || result == TXN_REFUSED_REQUEST_ID_REUSED) {
        buf_printf(&text, "; " KV_ADVICE_ON_MISMATCH);
    } else if (question->command && answer->outcome->replayed &&
               (answer->state == LEASE_HOLD_OPEN || answer->state == LEASE_HOLD_UNTOLD)) {
        struct router_once once;
        buf_printf(&text, ". To try again, use a new %s",
                   kv_once(asker->session, &once) ? "--idempotency-key" : "--request-id");
    }
    common_complain(asker->name, &text);
    buf_done(&text);
}

int lease_demand(struct lease_asker *asker, const char *noun, struct lease_question question) {
    int exit_code = lease_ask(asker, question);
    if (exit_code != CMD_OK) return exit_code;
    const struct kv_lease_answer *answer = asker->answer;
    if (answer->result == LEASE_DONE) return CMD_OK;
    if (answer->outcome) {
        say_refusal(asker, &question);
        return CMD_FAILED;
    }
    enum lease_hold_state state = answer->state;
    bool untold = state == LEASE_HOLD_UNTOLD || state == LEASE_HOLD_UNKNOWN;
    bool ends = !question.command && question.op != LEASE_HOLD_EXTEND;
    bool unknown = asker->caller.in_doubt && ends && (untold || state == LEASE_HOLD_RELEASED);
    const char *advice = "";
    if (unknown)
        advice = "; an attempt of this command that got no answer may have ended it";
    else if (untold && question.op == LEASE_HOLD_CONFIRM)
        advice = ". Check the id with `flotilla hold list`. If an earlier confirmation may have "
                 "ended it, repeat that with its --request-id or --idempotency-key to find out";
    common_complain_text(asker->name, "%s %016" PRIx64 " %s%s", noun, (uint64_t)answer->lease.id,
                         answer->result == LEASE_EXISTS ? "exists already" : kv_hold_absence(state),
                         advice);
    return unknown ? CMD_UNKNOWN : CMD_FAILED;
}
