/* The stages of a call:
 *
 *   NONE -> UNDER_WAY      backup_call_begins, not before `retry_us`
 *   UNDER_WAY -> ANSWERED  take_answer
 *   UNDER_WAY -> NONE      placement_answered, after a failure that may pass
 *   any -> NONE            backup_call_reset
 *
 * 1. Placement has one request of a call at most, and none while the stage is NONE. An operation of
 *    the archive cannot be dropped, so this does not hold for the archive.
 * 2. A failure of placement that may pass is never the call's answer. */
#include "layers/backup/restore/call.h"

#include "base/assert.h"

/* Closing and opening wait for a heartbeat of each node, which is no trouble. */
#define QUIET_RETRIES_US 15000000U

void backup_call_reset(struct backup_call *call) {
    call->state->config.control->cancel(call->state->config.control, call);
    call->stage = BACKUP_CALL_NONE;
    call->first_us = call->retry_us = 0;
    buf_clear(&call->text);
}

void backup_call_done(struct backup_call *call) {
    backup_call_reset(call);
    buf_done(&call->text);
    buf_done(&call->holds);
}

void backup_call_repeat(struct backup_call *call, uint64_t pause_us) {
    backup_call_reset(call);
    call->retry_us = call->state->now_us + pause_us;
    backup_restoring_wait(call->state, call->retry_us, SLICE_EMPTY);
}

bool backup_call_begins(struct backup_call *call) {
    if (call->stage != BACKUP_CALL_NONE) return false;
    if (call->state->now_us < call->retry_us) {
        backup_restoring_wait(call->state, call->retry_us, SLICE_EMPTY);
        return false;
    }
    call->stage = BACKUP_CALL_UNDER_WAY;
    if (!call->first_us) call->first_us = call->state->now_us;
    return true;
}

static void take_answer(struct backup_call *call, enum status status, struct slice text) {
    call->stage = BACKUP_CALL_ANSWERED;
    call->status = status;
    buf_assign(&call->text, text);
}

void backup_call_answer(void *call, enum status status, const char *error) {
    take_answer(call, status, slice_from_text(error));
}

static void take_final_reply(struct backup_call *call, const struct control_reply *reply) {
    ASSERT(!control_may_pass(reply->status)); /* invariant 2 */
    if (reply->status == STATUS_OK || reply->has_role) call->facts = reply->facts;
    if (reply->has_role) call->role = reply->role;
    call->successor = reply->successor;
    buf_clear(&call->holds);
    for (uint32_t i = 0; i < reply->hold_count; i++)
        history_hold_encode(&call->holds, &reply->holds[i]);
    take_answer(call, reply->status, reply->text);
}

static void placement_answered(void *ctx, const struct control_reply *reply) {
    struct backup_call *call = ctx;
    const struct backup_restoring *state = call->state;
    ASSERT(call->stage != BACKUP_CALL_NONE); /* invariant 1 */
    if (!control_may_pass(reply->status)) {  /* a member that does not lead may be far behind */
        take_final_reply(call, reply);
        return;
    }
    call->stage = BACKUP_CALL_NONE;
    call->retry_us = state->now_us + state->config.retry_us;
    if (reply->status != STATUS_BUSY || state->now_us > call->first_us + QUIET_RETRIES_US)
        buf_assign(&call->text, reply->text);
}

bool backup_call_ask(struct backup_call *call, const struct control_request *request) {
    struct backup_restoring *state = call->state;
    if (call->stage == BACKUP_CALL_ANSWERED) return true;
    if (backup_call_begins(call))
        state->config.control->call(state->config.control, request, placement_answered, call);
    backup_restoring_wait(state, call->stage == BACKUP_CALL_NONE ? call->retry_us : UINT64_MAX,
                          slice_from_buf(&call->text));
    return false;
}

bool backup_call_succeeded(struct backup_call *call) {
    if (call->stage != BACKUP_CALL_ANSWERED) return false;
    if (call->status != STATUS_OK)
        backup_restoring_fail_with(call->state, call->status, slice_from_buf(&call->text));
    return call->status == STATUS_OK;
}

bool backup_call_open(struct backup_call *call) {
    if (backup_call_begins(call))
        backup_archive_open(call->state->config.archive, backup_call_answer, call);
    return backup_call_succeeded(call);
}
