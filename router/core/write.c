/* WRITE: one command for one range. */
#include "router/core/operations.h"
#include "txn/reserved/short_form.h"
#include "txn/safeguards.h"

/* Consent is no part of what was asked: with it or without, a repeat finds the record of its
 * request id. */
static void restate_consent(struct router_call *call, struct txn_command *command) {
    const struct txn_command plain = txn_command_without_consent(*command, &call->arena);
    command->fingerprint = txn_command_fingerprint_of(&plain);
}

static void encode(struct router_call *call, const struct txn_command *command) {
    struct router *router = call->router;
    struct txn_command sent = *command;
    if (!command->part && txn_command_consents(command)) restate_consent(call, &sent);
    sent.short_keys = txn_command_can_be_shortened(command);
    buf_clear(&router->encoded);
    txn_command_encode(&router->encoded, &sent);
}

bool router_write_begin(struct router_call *call, const struct router_request *request) {
    struct router *router = call->router;
    const struct txn_command *command = request->command;
    struct txn_command widened;
    if (!request->narrowed && txn_command_names_reserved(command)) {
        widened = *command;
        widened.reserved = true;
        command = &widened;
    }
    struct buf error = {0};
    enum router_code code =
        txn_command_check(command, &error) == STATUS_OK ? ROUTER_OK : ROUTER_INVALID;
    /* Before cluster version 11, only router/expiring/ can make such a key end. */
    if (code == ROUTER_OK && !router_has(router, FEATURE_DEADLINES) &&
        txn_ops_have_ttl(command->ops, command->op_count)) {
        buf_printf(&error, "this kind of write cannot have a ttl");
        code = ROUTER_INVALID;
    }
    if (code != ROUTER_OK) {
        router_call_fail(call, code, slice_from_buf(&error));
        buf_done(&error);
        return false;
    }
    ASSERT_CMP(command->commit_ts, ==, 0); /* the range's leader stamps it */
    encode(call, command);
    call->command = arena_copy(&call->arena, slice_from_buf(&router->encoded));
    call->anchor = arena_copy(&call->arena, txn_command_anchor(command));
    if (call->service == CALL_CLIENT) call->age = txn_age(request->priority, ++router->logical_ts);
    call->holds_claims = request->claim_age > 0;
    call->has_private_id = request->has_private_id;
    call->has_request_id = command->request_id.len > 0 || call->service != CALL_CLIENT;
    return true;
}

static const struct txn_command *decode(const struct router_call *call, struct arena *arena) {
    struct txn_command *command = arena_alloc(arena, sizeof(*command));
    enum status status = txn_command_decode(call->command, arena, command);
    ASSERT_CMP(status, ==, STATUS_OK); /* it was encoded here */
    return command;
}

const struct txn_command *router_write_command(struct router_call *call) {
    if (!call->decoded) {
        call->decoded = decode(call, &call->arena);
        router_call_charge(call);
    }
    return call->decoded;
}

/* The id is not `short_lived`: with a high priority, that marks the write of a fence's owner, which
 * passes locks for update (range/locks/update_locks.c). */
void router_write_draw_id(struct router_call *call, const struct txn_command *command) {
    struct router *router = call->router;
    ASSERT(!call->has_request_id && !router_call_part(call)->uncertain);
    uint64_t words[2];
    words[0] = prng_next(&router->prng);
    words[1] = prng_next(&router->prng);
    struct txn_command named = *command;
    named.request_id = slice_make(words, sizeof(words));
    encode(call, &named);
    call->command = arena_copy(&call->arena, slice_from_buf(&router->encoded));
    call->decoded = NULL;
    call->has_request_id = call->has_drawn_id = true;
    router_call_charge(call);
}

/* Nothing else reads the command of a step, so its call does not keep it. */
bool router_write_fits(struct router_part *part, const struct route *route) {
    struct router_call *call = part->call;
    const struct range_descriptor *range = &route->descriptor;
    if (part->fits && part->range_id == range->range_id &&
        part->sent.span_version == range->epoch.span_version)
        return true;
    const struct txn_command *command = call->service == CALL_CLIENT
                                            ? router_write_command(call)
                                            : decode(call, &call->router->scratch);
    part->fits =
        txn_command_within(command, slice_from_buf(&range->start), slice_from_buf(&range->end));
    return part->fits;
}

enum status router_write_reply(struct router_part *part, const struct range_reply *reply) {
    struct router_call *call = part->call;
    struct router *router = call->router;
    if (reply->outcome.result == TXN_REFUSED_WRONG_RANGE && call->service != CALL_STEP) {
        /* The range was split before the command was evaluated: nothing happened. */
        router_want_refresh(router);
        router_part_back_off(part);
        return STATUS_OK;
    }
    if (reply->outcome.commit_ts > router->logical_ts)
        router->logical_ts = reply->outcome.commit_ts;
    router_call_answer(call, &reply->outcome);
    return STATUS_OK;
}
