#include "layers/ledger/calls/decision.h"

#include <openssl/sha.h>
#include <stdarg.h>
#include <stdio.h>

#include "layers/ledger/calls/booking.h"

#define TEXT_BYTES_MAX 512U

/* ---- digests. They are stored, so these bytes never change. ---- */

static void encode_bound(struct buf *out, bool is_asked, struct ledger_bound bound) {
    if (is_asked) ledger_bound_append(out, bound);
    encode_u8(out, 0);
}

static void encode_update(struct buf *out, const struct ledger_change *change) {
    encode_u8(out, 'u');
    encode_u8(out, (uint8_t)change->terms.state);
    encode_u8(out, change->seals);
    encode_bound(out, change->sets_floor, change->terms.floor);
    encode_bound(out, change->sets_ceiling, change->terms.ceiling);
    if (change->sets_data) encode_bytes(out, change->data);
}

/* The transfers' own digests cover the rest. */
static void encode_import(struct buf *out, const struct ledger_request *request) {
    encode_u8(out, 'i');
    for (uint32_t i = 0; i < request->transfer_count; i++)
        encode_bytes(out, request->transfers[i].id);
}

static void digest_of(const struct ledger_request *request,
                      uint8_t ret_digest[LEDGER_DIGEST_BYTES]) {
    uint8_t digest[SHA256_DIGEST_LENGTH];
    struct buf content = {0};
    if (request->op == LEDGER_UPDATE_ACCOUNT)
        encode_update(&content, &request->change);
    else if (request->op == LEDGER_IMPORT)
        encode_import(&content, request);
    else
        encode_u8(&content, request->op == LEDGER_REDACT ? 'r' : 'v');
    ASSERT(SHA256(content.data, content.len, digest));
    memcpy(ret_digest, digest, LEDGER_DIGEST_BYTES);
    buf_done(&content);
}

/* ---- the row ---- */

static struct slice subject_of(const struct ledger_request *request) {
    return request->op == LEDGER_IMPORT ? SLICE_EMPTY : request->id;
}

struct slice ledger_decision_key(struct ledger_call *call) {
    const struct ledger_request *request = call->request;
    ASSERT(ledger_call_has_id(call));
    const struct slice hash =
        ledger_decision_hash(&call->arena, subject_of(request), request->change_id);
    return ledger_call_key(call, (struct ledger_key){.row = LEDGER_ROW_DECISION, .hash = hash});
}

struct txn_op ledger_decision_insert(struct ledger_call *call, struct ledger_decision decision) {
    ASSERT(decision.result >= LEDGER_DONE && decision.result <= LEDGER_INVALID);
    decision.as_of = call->as_of;
    decision.subject = subject_of(call->request);
    decision.id = call->request->change_id;
    digest_of(call->request, decision.digest);
    return ledger_op_on(TXN_OP_INSERT, ledger_decision_key(call),
                        ledger_decision_encode(&call->arena, &decision));
}

void ledger_decision_store(struct ledger_call *call, const struct ledger_decision *decision,
                           const struct txn_guard *basis, ledger_reply_fn *then) {
    struct txn_guard guards[2] = {
        ledger_guard_version(ledger_prefix(&call->arena, call->request->ledger), 0)};
    struct txn_op insert = ledger_decision_insert(call, *decision);
    struct txn_command command = {
        .guard_count = 1, .guards = guards, .op_count = 1, .ops = &insert};
    if (basis) guards[command.guard_count++] = *basis;
    ledger_call_write(call, command, then);
}

bool ledger_decision_take(struct ledger_call *call, const struct range_row *row,
                          struct ledger_decision *ret_decision) {
    const struct slice id = call->request->change_id;
    uint8_t digest[LEDGER_DIGEST_BYTES];
    if (!ledger_decision_decode(arena_copy(&call->arena, row->value), ret_decision)) {
        ledger_call_damaged(call, "decision of change", id);
        return false;
    }
    digest_of(call->request, digest);
    if (memcmp(digest, ret_decision->digest, LEDGER_DIGEST_BYTES) != 0)
        *ret_decision = ledger_decision_refusal(
            call, LEDGER_MISMATCH,
            "the change id %.*s belongs to another change, which was %s; this one was not made",
            LEDGER_TEXT(id), ret_decision->result == LEDGER_DONE ? "done" : "refused");
    return true;
}

/* ---- answers ---- */

void ledger_decision_answer(struct ledger_call *call, const struct ledger_decision *decision,
                            bool replayed) {
    call->reply.is_decision = ledger_call_has_id(call);
    call->reply.replayed = replayed && decision->result <= LEDGER_DECLINED;
    call->reply.decline = decision->decline;
    call->reply.text = decision->text;
    if (decision->result == LEDGER_NOT_FOUND) call->reply.account_count = 0;
    ledger_call_answer(call, decision->result);
}

struct ledger_decision ledger_decision_decline(struct ledger_call *call,
                                               struct ledger_decline decline) {
    return (struct ledger_decision){.result = LEDGER_DECLINED,
                                    .decline = decline,
                                    .text = ledger_decline_text(&call->arena, &decline)};
}

struct ledger_decision ledger_decision_refusal(struct ledger_call *call, enum ledger_result result,
                                               const char *format, ...) {
    char text[TEXT_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments); /* each has at most two ids */
    va_end(arguments);
    return (struct ledger_decision){.result = result,
                                    .text = arena_copy(&call->arena, slice_from_text(text))};
}
