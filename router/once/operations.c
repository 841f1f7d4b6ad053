/* What a write without a fingerprint is compared by. Records have these checksums, so the bytes
 * that they cover must never change. */
#include "router/router.h"
#include "txn/reserved.h"

#define SCRATCH_BLOCK_BYTES 4096U

uint64_t router_once_checksum(const struct txn_op *ops, uint32_t count) {
    struct arena scratch = {.block_bytes = SCRATCH_BLOCK_BYTES};
    struct txn_command asked = {.ops = ARENA_NEW_ARRAY(&scratch, struct txn_op, (size_t)count + 1)};
    for (uint32_t i = 0; i < count; i++) {
        if (txn_key_is_reserved(ops[i].key)) continue; /* it attaches a key to its lease */
        struct txn_op *op = &asked.ops[asked.op_count++];
        *op = ops[i];
        op->has_consent = op->has_value = false;
        if (op->tracked) op->lease = 0;
    }
    const uint64_t checksum = txn_command_fingerprint_of(&asked) | 1;
    arena_done(&scratch);
    return checksum;
}
