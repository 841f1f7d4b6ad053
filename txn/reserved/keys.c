#include "txn/reserved.h"

#include "base/assert.h"
#include "storage/limits.h"
#include "txn/command.h"

_Static_assert(TXN_RESERVED_PREFIX_BYTES + 2 * TXN_RESERVED_NAME_BYTES_MAX + 1024 <=
                   STORAGE_KEY_BYTES_MAX,
               "the engine takes a name of zeros, which it stores twice as long");

struct slice txn_reserved_key(struct arena *arena, struct slice name) {
    ASSERT_CMP(name.len, >, 0);
    return arena_pad(arena, name);
}

struct slice txn_reserved_name(struct slice key) {
    ASSERT_CMP(key.len, >, TXN_RESERVED_PREFIX_BYTES);
    return slice_make(key.data + TXN_RESERVED_PREFIX_BYTES, key.len - TXN_RESERVED_PREFIX_BYTES);
}

bool txn_command_names_reserved(const struct txn_command *command) {
    for (uint32_t i = 0; i < command->op_count; i++)
        if (txn_key_is_reserved(command->ops[i].key)) return true;
    for (uint32_t i = 0; i < command->guard_count; i++) {
        const struct txn_guard *guard = &command->guards[i];
        if (txn_key_is_reserved(guard->key) || txn_key_is_reserved(guard->end)) return true;
    }
    return false;
}
