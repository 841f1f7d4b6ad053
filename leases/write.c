/* Writes that attach keys to a lease. */
#include "leases/write.h"

#include "base/containers/hashmap.h"
#include "leases/call.h"
#include "txn/reserved.h"

struct slice lease_key(struct arena *arena, int64_t id) {
    const struct lease_name name = {LEASE_KIND_LEASE, id};
    return lease_row_key(arena, LEASE_ROW_MARKER, name, SLICE_EMPTY);
}

struct slice lease_attachment_key(struct arena *arena, int64_t id, struct slice key) {
    return lease_row_key(arena, LEASE_ROW_ATTACHMENT, (struct lease_name){LEASE_KIND_LEASE, id},
                         key);
}

static bool attaches(const struct txn_op *op) {
    return txn_op_traits(op->kind)->tracks && op->tracked && op->lease != 0;
}

void lease_attach(struct txn_command *command, struct arena *arena) {
    uint32_t own_count = command->op_count, extra = 0;
    for (uint32_t i = 0; i < own_count; i++)
        extra += attaches(&command->ops[i]);
    if (extra == 0 || txn_command_names_reserved(command)) return;
    lease_command_grow(command, arena, extra);
    command->reserved = true;
    struct idmap guarded = {0};
    for (uint32_t i = 0; i < own_count; i++) {
        const struct txn_op *op = &command->ops[i];
        if (!attaches(op)) continue;
        command->ops[command->op_count++] =
            lease_op_put(lease_attachment_key(arena, op->lease, op->key), SLICE_EMPTY);
        if (idmap_get(&guarded, (uint64_t)op->lease)) continue;
        idmap_put(&guarded, ARENA_NEW_ARRAY(arena, struct idmap_node, 1), (uint64_t)op->lease);
        command->guards[command->guard_count++] =
            (struct txn_guard){.kind = TXN_GUARD_EXISTS, .key = lease_key(arena, op->lease)};
    }
    idmap_done(&guarded);
}

struct router_request lease_attach_request(const struct router_request *request,
                                           struct arena *arena) {
    struct router_request attached = *request;
    if (request->op != ROUTER_WRITE || !txn_command_uses_meta(request->command)) return attached;
    struct txn_command *command = ARENA_NEW_ARRAY(arena, struct txn_command, 1);
    *command = *request->command;
    lease_attach(command, arena);
    attached.command = command;
    attached.claim_age = 0; /* the claim does not hold the attachments */
    return attached;
}

bool lease_write_prepare(struct txn_command *command, int64_t id, struct arena *arena,
                         struct buf *error) {
    bool has_put = false;
    lease_command_grow(command, arena, 0);
    for (uint32_t i = 0; i < command->op_count; i++) {
        if (!txn_op_traits(command->ops[i].kind)->tracks) continue;
        has_put = command->ops[i].tracked = true;
        command->ops[i].lease = id;
    }
    if (id == 0 || !has_put || txn_command_inserts(command)) {
        buf_printf(error, "a write with a lease needs the lease's id and a put, since only puts "
                          "take a lease; in place of an insert, use a put with a guard that the "
                          "key is absent");
        return false;
    }
    lease_attach(command, arena);
    return true;
}

struct lease_reply lease_write_reply(const struct router_reply *written, uint32_t own_guard_count) {
    if (written->code != ROUTER_OK)
        return (struct lease_reply){.code = written->code,
                                    .text = written->text,
                                    .retry_after_us = written->retry_after_us,
                                    .met_standby = written->reason == REASON_STANDBY};
    const struct txn_outcome *outcome = written->outcome;
    if (outcome->result == TXN_REFUSED_GUARD && outcome->index >= own_guard_count)
        return (struct lease_reply){.result = LEASE_NOT_FOUND};
    return (struct lease_reply){.result = outcome->result == TXN_DONE ? LEASE_DONE : LEASE_REFUSED,
                                .outcome = outcome};
}

static void written(struct lease_call *call, const struct router_reply *reply) {
    const struct lease_reply told = lease_write_reply(reply, call->own_guard_count);
    call->reply.outcome = told.outcome;
    lease_call_answer(call, told.result);
}

void lease_write_begin(struct lease_call *call) {
    struct txn_command command = *call->request.command;
    struct buf error = {0};
    call->own_guard_count = command.guard_count;
    if (txn_command_check(&command, &error) == STATUS_OK &&
        lease_write_prepare(&command, call->name.id, &call->scratch, &error))
        lease_call_write(call, command, call->request.user, written);
    else
        lease_call_fail(call, ROUTER_INVALID, slice_from_buf(&error));
    buf_done(&error);
}
