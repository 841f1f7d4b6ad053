#include "leases/audit.h"

#include <inttypes.h>

#include "base/log.h"
#include "range/audit_rules.h"

/* An inserting step is sent as a put with a guard (ending.h). */
static bool is_inserting_step(const struct txn_command *command, const struct txn_op *op) {
    for (uint32_t i = 0; txn_op_is_blind_put(op) && i < command->guard_count; i++)
        if (command->guards[i].kind == TXN_GUARD_ABSENT &&
            slice_equal(command->guards[i].key, op->key))
            return true;
    return false;
}

bool lease_audit_write(const struct range_auditor *auditor, const struct txn_command *command,
                       uint32_t own_op_count) {
    if (!auditor || auditor->rules.count == 0 || command->op_count <= own_op_count) return true;
    struct arena arena = {0};
    struct txn_command added = {.op_count = command->op_count - own_op_count};
    added.ops = ARENA_NEW_ARRAY(&arena, struct txn_op, added.op_count);
    for (uint32_t i = 0; i < added.op_count; i++) {
        added.ops[i] = command->ops[own_op_count + i];
        if (is_inserting_step(command, &added.ops[i])) added.ops[i].kind = TXN_OP_INSERT;
    }
    bool has_room = range_audit_command(auditor, &added);
    arena_done(&arena);
    return has_room;
}

bool lease_audit_lost_entry(int64_t id, const struct lease_timer *timer, uint32_t add) {
    ASSERT(add < timer->add_count && timer->adds[add].journal);
    if (!audit_has_room_for_data()) return false;
    const struct slice key = timer->adds[add].key;
    struct buf detail = {0};
    buf_printf(&detail, "permitted: hold=%016" PRIx64, (uint64_t)id);
    if (timer->owner.len > 0) buf_printf(&detail, " owner=");
    buf_append(&detail, timer->owner);
    audit_record(&(struct audit_event){.kind = AUDIT_DATA,
                                       .principal = "server",
                                       .action = "give-back without entry",
                                       .detail = slice_from_buf(&detail),
                                       .key = key,
                                       .succeeded = true});
    buf_done(&detail);
    log_warn("give_back_without_entry", "hold=%016" PRIx64 " key=%s", (uint64_t)id, log_key(key));
    return true;
}
