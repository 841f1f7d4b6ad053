#include "layers/ledger/calls/call.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/memory.h"
#include "base/numbers.h"
#include "layers/ledger/calls/invariants.h"
#include "layers/ledger/calls/locks.h"
#include "layers/ledger/rows/marker.h"
#include "router/reply_text.h"

/* A call that has lost so many races fails as busy and stores nothing, so its client retries. */
#define WRITES_MAX 16U
#define OVERTAKEN_PAUSE_US 20000U
#define TEXT_BYTES_MAX 1024U

/* ---- answers ---- */

static void drop_page(struct ledger_call *call) {
    if (call->page) router_statement_done(call->page);
    call->page = NULL;
}

static void on_primary(struct ledger_call *call, const struct router_reply *reply) {
    call->read_again(call);
}

/* A write of nothing, which a standby refuses. */
static void ask_for_primary(struct ledger_call *call) {
    struct txn_guard guard = {.kind = TXN_GUARD_ABSENT,
                              .key = ledger_prefix(&call->arena, call->request->ledger)};
    call->reply = (struct ledger_reply){0};
    ledger_call_write(call, (struct txn_command){.guard_count = 1, .guards = &guard}, on_primary);
}

void ledger_call_answer(struct ledger_call *call, enum ledger_result result) {
    ASSERT((result == LEDGER_DONE) == (call->reply.text.len == 0));
    if (call->read_again && !call->has_met_primary && result <= LEDGER_DENIED) {
        ask_for_primary(call);
        return;
    }
    ASSERT(!call->is_waiting);
    ASSERT((result == LEDGER_DECLINED) == (call->reply.decline.cause != LEDGER_CAUSE_NONE));
    ASSERT(!call->reply.replayed || result == LEDGER_DONE || result == LEDGER_DECLINED);
    call->reply.result = result;
    ledger_locks_release(call->locks);
    call->done(call->ctx, &call->reply);
    drop_page(call);
    arena_done(&call->arena);
    memory_free(call);
}

void ledger_call_refuse(struct ledger_call *call, enum ledger_result result, const char *format,
                        ...) {
    char text[TEXT_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments); /* a longer one is cut */
    va_end(arguments);
    call->reply.text = slice_from_text(text);
    ledger_call_answer(call, result);
}

struct slice ledger_decline_text(struct arena *arena, const struct ledger_decline *decline) {
    static const char *const texts[] = {
        [LEDGER_CAUSE_NO_ACCOUNT] = "there is no such account",
        [LEDGER_CAUSE_INSUFFICIENT_FUNDS] = "insufficient funds",
        [LEDGER_CAUSE_OVER_CEILING] = "it would pass its ceiling",
        [LEDGER_CAUSE_FROZEN] = "it is frozen",
        [LEDGER_CAUSE_CLOSED] = "it is closed",
        [LEDGER_CAUSE_IMPORTING] = "it takes only imports until it is sealed",
        [LEDGER_CAUSE_OVERFLOW] = "its balance would reach 2^126",
        [LEDGER_CAUSE_NO_TRANSFER] = "the named transfer does not exist, or was declined",
        [LEDGER_CAUSE_NOT_PENDING] = ("the named transfer is not a pending one. In place of an "
                                      "adjustment, name the transfer that it adjusts"),
        [LEDGER_CAUSE_NOT_POSTED] = "the pending transfer has not been posted",
        [LEDGER_CAUSE_ALREADY_POSTED] = "the pending transfer has been posted",
        [LEDGER_CAUSE_ALREADY_VOIDED] = "the pending transfer has been voided",
        [LEDGER_CAUSE_EXPIRED] = ("the pending transfer has expired. To post it anyway, use "
                                  "`forced` and a new id"),
        [LEDGER_CAUSE_EXCEEDS_ORIGINAL] =
            ("the named transfer has not that much left. Only a posting may take more, with "
             "`may_exceed` and a new id. Name only that transfer's accounts, give a reversal the "
             "opposite signs, and give a posting legs if the rest does not balance"),
        [LEDGER_CAUSE_GUARD] = "guard",
        [LEDGER_CAUSE_OPERATION] = "operation",
        [LEDGER_CAUSE_NOT_EMPTY] = "it cannot close while it has a balance or a held amount",
        [LEDGER_CAUSE_NOT_IMPORTING] = "only an account that was opened for an import takes one",
        [LEDGER_CAUSE_OUT_OF_ORDER] = "it already has an entry with a later date",
        [LEDGER_CAUSE_WITHHELD] = "a repair of the ledger has left it out",
    };
    _Static_assert(sizeof(texts) / sizeof(*texts) == LEDGER_CAUSE_LAST + 1, "a cause lacks a text");
    struct buf text = {0};
    ASSERT(decline->cause != LEDGER_CAUSE_NONE && decline->cause <= LEDGER_CAUSE_LAST);
    if (decline->account.len > 0)
        buf_printf(&text, "account %.*s: ", LEDGER_TEXT(decline->account));
    buf_printf(&text, "%s", texts[decline->cause]);
    if (decline->refusal != TXN_DONE)
        buf_printf(&text, " %u: %s", decline->index, txn_result_text(decline->refusal));
    const struct slice kept = arena_copy(arena, slice_from_buf(&text));
    buf_done(&text);
    return kept;
}

void ledger_call_decline(struct ledger_call *call, struct ledger_decline decline) {
    call->reply.decline = decline;
    call->reply.text = ledger_decline_text(&call->arena, &decline);
    ledger_call_answer(call, LEDGER_DECLINED);
}

void ledger_call_lacks_account(struct ledger_call *call) {
    ledger_call_refuse(call, LEDGER_NOT_FOUND, "the ledger %.*s has no account %.*s",
                       LEDGER_TEXT(call->request->ledger), LEDGER_TEXT(call->request->id));
}

void ledger_call_damaged(struct ledger_call *call, const char *what, struct slice id) {
    call->reply = (struct ledger_reply){0};
    ledger_call_refuse(call, LEDGER_DAMAGED,
                       "a raw write or a later release has changed the %s %.*s; run `flotilla "
                       "ledger check %.*s`",
                       what, LEDGER_TEXT(id), LEDGER_TEXT(call->request->ledger));
}

struct ledger_history *ledger_call_tell_record(struct ledger_call *call,
                                               const struct ledger_record *record) {
    struct ledger_history *history = arena_alloc(&call->arena, sizeof(*history));
    *history = (struct ledger_history){.record = *record};
    call->reply.transfer_count = 1;
    call->reply.transfers = history;
    return history;
}

struct ledger_account *ledger_call_tell_account(struct ledger_call *call,
                                                const struct ledger_terms *terms,
                                                struct slice data) {
    struct ledger_account *account = arena_alloc(&call->arena, sizeof(*account));
    *account = (struct ledger_account){
        .id = call->request->id, .data = arena_copy(&call->arena, data), .terms = *terms};
    call->reply.account_count = 1;
    call->reply.accounts = account;
    return account;
}

/* A standby cannot know what its primary has decided, so its refusal is no final answer. */
void ledger_call_fail(struct ledger_call *call, const struct router_reply *failure) {
    const struct slice text = router_failure_cause(failure);
    const bool is_standby = failure->reason == REASON_STANDBY;
    call->read_again = NULL;
    call->reply =
        (struct ledger_reply){.failure = {.code = is_standby ? ROUTER_UNAVAILABLE : failure->code,
                                          .reason = failure->reason,
                                          .retry_after_us = failure->retry_after_us}};
    if (is_standby)
        ledger_call_refuse(call, LEDGER_FAILED, "%.*s", LEDGER_TEXT(text));
    else if (failure->code == ROUTER_DENIED)
        ledger_call_refuse(call, LEDGER_DENIED, "%.*s", LEDGER_TEXT(text));
    else if (failure->code == ROUTER_INVALID)
        ledger_call_refuse(call, LEDGER_INVALID, "%.*s", LEDGER_TEXT(text));
    else
        ledger_call_refuse(call, LEDGER_FAILED, "%.*s; repeat the call", LEDGER_TEXT(text));
}

void ledger_call_cancel(struct ledger_call *call) {
    ledger_call_fail(
        call, &(struct router_reply){.code = ROUTER_UNAVAILABLE,
                                     .text = SLICE_LITERAL("the server has ended the call")});
}

/* Repeats that kept guessing would write in vain, and their locks would hold up the pause. */
static void fail_as_paused(struct ledger_call *call, struct slice text) {
    ledger_memory_forget(call->env.memory, call->request->ledger);
    ledger_call_fail(call, &(struct router_reply){.code = ROUTER_UNAVAILABLE, .text = text});
}

static void fail_with_marker(struct ledger_call *call, const struct ledger_marker *marker) {
    struct buf text = {0};
    ledger_marker_explain(&text, call->request->ledger, marker);
    fail_as_paused(call, slice_from_buf(&text));
    buf_done(&text);
}

static void explain_pause(struct ledger_call *call, const struct range_row *row) {
    if (row->version == 0) {
        fail_as_paused(call, SLICE_LITERAL("the ledger was paused a moment ago"));
        return;
    }
    const struct ledger_marker marker = ledger_marker_decode(row->value);
    fail_with_marker(call, &marker);
}

static void on_marker(struct ledger_call *call, const struct router_reply *reply) {
    explain_pause(call, reply->rows);
}

/* A guard that fails does not tell the marker's value, which has the cause and the way out. */
void ledger_call_paused(struct ledger_call *call) {
    if (call->pause.version > 0) {
        explain_pause(call, &call->pause);
        return;
    }
    const struct slice key = ledger_prefix(&call->arena, call->request->ledger);
    ledger_call_peek(call, &key, 1, on_marker);
}

/* ---- keys ---- */

struct slice ledger_call_key(struct ledger_call *call, struct ledger_key key) {
    key.ledger = call->request->ledger;
    return ledger_key_encode(&call->arena, &key);
}

struct slice ledger_account_key(struct ledger_call *call, enum ledger_row row,
                                struct slice account) {
    return ledger_call_key(call, (struct ledger_key){.row = row, .account = account});
}

struct slice ledger_transfer_key(struct ledger_call *call, enum ledger_row row, struct slice hash) {
    return ledger_call_key(call, (struct ledger_key){.row = row, .hash = hash});
}

/* ---- requests ---- */

static uint64_t now_us(const struct ledger_call *call) {
    return call->env.port.now_us(call->env.port.ctx);
}

static void on_reply(void *ctx, const struct router_reply *reply) {
    struct ledger_call *call = ctx;
    ledger_reply_fn *if_rejected = call->if_rejected;
    const bool is_rejected = reply->code == ROUTER_DENIED || reply->code == ROUTER_INVALID;
    ASSERT(call->is_waiting);
    call->is_waiting = false;
    call->if_rejected = NULL;
    if (is_rejected && if_rejected) {
        if_rejected(call, reply);
        return;
    }
    if (reply->code != ROUTER_OK) {
        ledger_call_fail(call, reply);
        return;
    }
    if (reply->row_count < call->key_count) {
        ledger_call_refuse(call, LEDGER_INVALID,
                           "the rows that this call reads are too large for one answer; ask for "
                           "fewer at a time, or run `flotilla ledger check`");
        return;
    }
    if (reply->outcome)
        call->has_met_primary = true;
    else
        call->as_of = reply->as_of;
    ledger_memory_note_time(call->env.memory,
                            reply->outcome ? reply->outcome->commit_ts : reply->as_of,
                            call->asked_us);
    call->then(call, reply);
}

static void send(struct ledger_call *call, struct router_request request, ledger_reply_fn *then) {
    ASSERT(!call->is_waiting);
    call->is_waiting = true;
    request.deadline_us = call->request->deadline_us;
    request.is_admitted = call->is_admitted;
    call->is_admitted = true;
    call->asked_us = now_us(call);
    call->key_count = request.key_count;
    call->then = then;
    if (ledger_locks_are_active(call->locks))
        ledger_locks_submit(call->locks, &request, on_reply, call);
    else
        call->env.port.submit(call->env.port.ctx, &request, on_reply, call);
}

/* The marker is the last key of each get. */
static void on_rows(struct ledger_call *call, const struct router_reply *reply) {
    struct router_reply asked = *reply;
    struct ledger_marker marker = {LEDGER_MARKER_NONE};
    const struct range_row *row = &reply->rows[--asked.row_count];
    if (row->version > 0) marker = ledger_marker_decode(row->value);
    call->pause = (struct range_row){0};
    if (marker.kind == LEDGER_MARKER_PAUSED && call->passes_pause)
        call->pause = (struct range_row){.value = arena_copy(&call->arena, row->value),
                                         .version = row->version};
    if (marker.kind == LEDGER_MARKER_NONE || call->pause.version > 0 ||
        (ledger_marker_leaves_whole(marker.kind) && call->only_reads)) {
        call->after_get(call, &asked);
        return;
    }
    fail_with_marker(call, &marker);
}

void ledger_call_get(struct ledger_call *call, uint64_t at, const struct slice *keys,
                     uint32_t count, ledger_reply_fn *then) {
    struct slice *all = ARENA_NEW_ARRAY(&call->arena, struct slice, count + 1);
    for (uint32_t i = 0; i < count; i++)
        all[i] = keys[i];
    all[count] = ledger_prefix(&call->arena, call->request->ledger);
    const struct router_request request = {.op = ROUTER_GET,
                                           .read_mode = RANGE_READ_AT,
                                           .at = at,
                                           .key_count = count + 1,
                                           .keys = all};
    call->after_get = then;
    send(call, request, on_rows);
}

void ledger_call_peek(struct ledger_call *call, const struct slice *keys, uint32_t count,
                      ledger_reply_fn *then) {
    const struct router_request request = {.op = ROUTER_GET,
                                           .read_mode = RANGE_READ_LINEARIZABLE,
                                           .per_range = true,
                                           .key_count = count,
                                           .keys = keys};
    send(call, request, then);
}

static void scan_at_snapshot(struct ledger_call *call, const struct router_reply *reply) {
    call->scan->at = reply->as_of;
    send(call, *call->scan, call->after_scan);
}

void ledger_call_scan(struct ledger_call *call, uint64_t at, struct ledger_span span,
                      uint32_t row_limit, ledger_reply_fn *then) {
    const struct router_request request = {.op = ROUTER_SCAN,
                                           .read_mode = RANGE_READ_AT,
                                           .at = at,
                                           .start = arena_copy(&call->arena, span.start),
                                           .end = arena_copy(&call->arena, span.end),
                                           .row_limit = row_limit};
    if (at != LEDGER_NEW_SNAPSHOT) {
        send(call, request, then);
        return;
    }
    call->scan = arena_alloc(&call->arena, sizeof(*call->scan));
    *call->scan = request;
    call->after_scan = then;
    ledger_call_get(call, at, NULL, 0, scan_at_snapshot);
}

static void on_guarded_write(struct ledger_call *call, const struct router_reply *reply) {
    if (reply->outcome->result == TXN_REFUSED_GUARD && reply->outcome->index == call->marker_guard)
        ledger_call_paused(call);
    else
        call->after_write(call, reply);
}

/* A pause changes all terms, and so stops a booking, which begins with a guard on them. Any other
 * write must guard the marker's absence. True: this has added that guard. */
static bool guard_marker(struct ledger_call *call, struct txn_command *command) {
    if (command->guard_count > 0 && command->guards->presumed) return false;
    const struct slice marker = ledger_prefix(&call->arena, call->request->ledger);
    struct txn_guard *guards =
        ARENA_NEW_ARRAY(&call->arena, struct txn_guard, command->guard_count + 1);
    for (uint32_t i = 0; i < command->guard_count; i++) {
        if (slice_equal(command->guards[i].key, marker)) return false;
        guards[i] = command->guards[i];
    }
    call->marker_guard = command->guard_count++;
    guards[call->marker_guard] = (struct txn_guard){.kind = TXN_GUARD_ABSENT, .key = marker};
    command->guards = guards;
    return true;
}

/* With a request id, the router sees the write through elections and splits. Nobody else will send
 * that id, so any fingerprint will do. */
void ledger_call_write(struct ledger_call *call, struct txn_command command,
                       ledger_reply_fn *then) {
    if (++call->writes > WRITES_MAX) {
        ledger_call_fail(
            call, &(struct router_reply){
                      .code = ROUTER_BUSY,
                      .text = SLICE_LITERAL("other calls keep changing what this one has read"),
                      .retry_after_us = OVERTAKEN_PAUSE_US});
        return;
    }
    command.request_id = ledger_memory_draw_id(call->env.memory, &call->arena);
    command.fingerprint = 1;
    command.short_lived = true;
    ASSERT(ledger_write_is_confined(&command, call->request->ledger));
    ASSERT(ledger_write_is_conditional(&command));
    ASSERT(ledger_write_balances(&command));
    const struct router_request request = {
        .op = ROUTER_WRITE, .command = &command, .has_private_id = true};
    call->after_write = then;
    send(call, request, guard_marker(call, &command) ? on_guarded_write : then);
}

/* ---- journals ---- */

static void on_journal(struct ledger_call *call, const struct router_reply *reply) {
    const uint64_t deadline_us = call->request->deadline_us;
    const uint64_t left_us = call->env.pause ? deadline_us - min_u64(now_us(call), deadline_us) : 0;
    const uint64_t pause_us = router_statement_take(call->page, reply, left_us);
    if (pause_us > 0 && call->env.pause)
        call->env.pause(call->ctx, call, pause_us);
    else if (call->page->finished)
        call->after_page(call);
    else
        ledger_call_resume(call);
}

static void read_more_of_journal(struct ledger_call *call) {
    send(call, router_statement_next(call->page), on_journal);
}

void ledger_call_resume(struct ledger_call *call) {
    call->after_pause(call);
}

void ledger_call_read_journal(struct ledger_call *call, const struct router_statement_request *page,
                              ledger_step_fn *then) {
    struct buf error = {0};
    drop_page(call);
    call->page = arena_alloc(&call->arena, sizeof(*call->page));
    call->after_page = then;
    call->after_pause = read_more_of_journal;
    if (router_statement_init(call->page, page, &error) == STATUS_OK)
        ledger_call_resume(call);
    else
        ledger_call_refuse(call, LEDGER_INVALID, "%s", buf_text(&error));
    buf_done(&error);
}

/* ---- rows ---- */

bool ledger_call_take_terms(struct ledger_call *call, const struct range_row *row,
                            struct slice account, struct ledger_terms *ret_terms) {
    if (ledger_terms_decode(row->value, ret_terms)) return true;
    ledger_call_damaged(call, "terms of account", account);
    return false;
}

bool ledger_call_take_record(struct ledger_call *call, const struct range_row *row, struct slice id,
                             struct ledger_record *ret_record) {
    const struct slice value = arena_copy(&call->arena, row->value);
    if (ledger_record_decode(&call->arena, value, row->version, ret_record) &&
        slice_equal(ret_record->id, id))
        return true;
    ledger_call_damaged(call, "record of transfer", id);
    return false;
}

bool ledger_call_take_end(struct ledger_call *call, const struct range_row *row, struct slice id,
                          const struct ledger_end **ret_end) {
    *ret_end = NULL;
    if (row->version == 0) return true;
    struct ledger_end *end = arena_alloc(&call->arena, sizeof(*end));
    *ret_end = end;
    if (ledger_end_decode(arena_copy(&call->arena, row->value), row->version, end)) return true;
    ledger_call_damaged(call, "end of transfer", id);
    return false;
}

bool ledger_call_take_counter(struct ledger_call *call, const struct range_row *row,
                              struct slice id, txn_amount *ret_amount) {
    *ret_amount = 0;
    if (row->version == 0 || txn_amount_parse(row->value, ret_amount)) return true;
    ledger_call_damaged(call, "amounts of", id);
    return false;
}
