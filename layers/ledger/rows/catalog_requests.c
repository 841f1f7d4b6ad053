#include "layers/ledger/rows/catalog_requests.h"

#include "layers/ledger/rows/catalog.h"
#include "txn/reserved.h"

#define SCRATCH_BYTES 1024U

static bool is_entry(struct arena *scratch, struct slice key) {
    struct slice ledger;
    arena_reset(scratch);
    return ledger_catalog_key_decode(scratch, key, &ledger);
}

static bool gets_entries(struct arena *scratch, const struct router_request *get) {
    if (get->claim || get->record_id.len > 0) return false;
    for (uint32_t i = 0; i < get->key_count; i++)
        if (txn_key_is_reserved(get->keys[i]) && !is_entry(scratch, get->keys[i])) return false;
    return true;
}

static bool puts_entry(struct arena *scratch, const struct txn_op *op) {
    struct ledger_catalog_entry entry;
    return op->kind == TXN_OP_PUT && !op->tracked && !txn_op_has_ttl(op) &&
           is_entry(scratch, op->key) && ledger_catalog_decode(scratch, op->value, 1, &entry);
}

static bool writes_entries(struct arena *scratch, const struct txn_command *command) {
    if (command->reserved) return false;
    for (uint32_t i = 0; i < command->guard_count; i++) {
        const struct txn_guard *guard = &command->guards[i];
        if (txn_key_is_reserved(guard->end)) return false;
        if (!txn_key_is_reserved(guard->key)) continue;
        if (guard->kind != TXN_GUARD_VERSION || !is_entry(scratch, guard->key)) return false;
    }
    for (uint32_t i = 0; i < command->op_count; i++)
        if (txn_key_is_reserved(command->ops[i].key) && !puts_entry(scratch, &command->ops[i]))
            return false;
    return true;
}

static bool admits(const struct router_request *request) {
    struct arena scratch = {.block_bytes = SCRATCH_BYTES};
    const bool is_admitted = request->op == ROUTER_GET ? gets_entries(&scratch, request)
                                                       : writes_entries(&scratch, request->command);
    arena_done(&scratch);
    return is_admitted;
}

static struct slice marker_for(struct arena *arena, struct slice key) {
    struct slice ledger;
    return ledger_catalog_key_decode(arena, key, &ledger) ? ledger_prefix(arena, ledger) : key;
}

static const struct txn_command *command_as_markers(struct arena *arena,
                                                    const struct txn_command *given) {
    struct txn_command *command = arena_alloc(arena, sizeof(*command));
    *command = *given;
    command->guards = ARENA_NEW_ARRAY(arena, struct txn_guard, given->guard_count + 1);
    command->ops = ARENA_NEW_ARRAY(arena, struct txn_op, given->op_count + 1);
    for (uint32_t i = 0; i < given->guard_count; i++) {
        command->guards[i] = given->guards[i];
        command->guards[i].key = marker_for(arena, given->guards[i].key);
    }
    for (uint32_t i = 0; i < given->op_count; i++) {
        command->ops[i] = given->ops[i];
        command->ops[i].key = marker_for(arena, given->ops[i].key);
    }
    return command;
}

static struct router_request as_markers(struct arena *arena, const struct router_request *request) {
    struct router_request stand_in = *request;
    if (request->op == ROUTER_WRITE) {
        stand_in.command = command_as_markers(arena, request->command);
        return stand_in;
    }
    struct slice *keys = ARENA_NEW_ARRAY(arena, struct slice, request->key_count);
    for (uint32_t i = 0; i < request->key_count; i++)
        keys[i] = marker_for(arena, request->keys[i]);
    stand_in.keys = keys;
    return stand_in;
}

const struct router_open_rows ledger_catalog_rows = {.admits = admits, .stand_in = as_markers};
