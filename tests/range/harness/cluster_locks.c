/* Parts of transactions whose coordinator is the test. */
#include "base/assert.h"
#include "tests/range/harness/cluster.h"
#include "txn/reserved.h"

static struct txn_part part_of(enum txn_phase phase, struct slice key) {
    struct txn_part part = {
        .phase = phase, .anchor = SLICE_LITERAL("anchor"), .key = key, .from = key};
    uint64_t id = checksum64(key); /* each key has a transaction of its own */
    memcpy(part.id.bytes, &id, sizeof(id));
    return part;
}

static uint64_t run(struct cluster *cluster, uint64_t range_id, struct txn_command *command) {
    command->reserved = txn_key_is_reserved(command->part->key);
    struct buf encoded = cluster_command(command);
    struct txn_outcome outcome = cluster_write(cluster, range_id, slice_from_buf(&encoded));
    ASSERT(outcome.result == TXN_DONE);
    buf_done(&encoded);
    return outcome.commit_ts;
}

uint64_t cluster_lock(struct cluster *cluster, uint64_t range_id, struct slice key) {
    struct txn_part part = part_of(TXN_PREWRITE, key);
    struct txn_op op = {.kind = TXN_OP_PUT, .key = part.key, .value = SLICE_LITERAL("1")};
    return run(cluster, range_id, &(struct txn_command){.op_count = 1, .ops = &op, .part = &part});
}

void cluster_release(struct cluster *cluster, uint64_t range_id, struct slice key,
                     uint64_t commit_ts) {
    struct txn_part part = part_of(TXN_RELEASE, key);
    part.commit_ts = commit_ts;
    run(cluster, range_id, &(struct txn_command){.part = &part});
}
