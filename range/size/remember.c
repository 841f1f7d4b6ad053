/* What a replica knows of its rows without reading them, kept over restarts.
 *
 * STORAGE_RAFT (raft_log state 'm'), from cluster version 7 on; all numbers are varints:
 *   span_version ‖ last deletion ‖ knowledge ‖ bytes ‖ written ‖ swept ‖ dead ‖ the four bounds of
 *   the safe point at the last survey ‖ reclaims ‖ twice (smaller bytes ‖ length-prefixed key)
 *
 * A row of another span or form counts as none, and a snapshot deletes it. The sizes may lag behind
 * the last writes, which the next survey makes up for. The last deletion may not: the first batch
 * with a later one sets it to UINT64_MAX. */
#include "range/size/internal.h"

#include "base/numbers.h"
#include "range/erasure.h"
#include "storage/engine_impl.h"

static void encode_cut(struct buf *out, const struct range_cut *cut) {
    encode_varint(out, cut->smaller_bytes);
    encode_bytes(out, slice_from_buf(&cut->key));
}

static void decode_cut(struct decoder *in, struct range_cut *ret_cut) {
    ret_cut->smaller_bytes = decode_varint(in);
    buf_assign(&ret_cut->key, decode_bytes(in));
}

/* False: the row says that already. */
static bool put(struct range_replica *replica, uint64_t deletion_ts, struct storage_batch *batch) {
    struct range_replica_size *size = replica->size;
    const uint64_t numbers[] = {replica->descriptor.epoch.span_version,
                                deletion_ts,
                                size->knowledge,
                                size->measure.bytes,
                                size->written_bytes,
                                size->swept_bytes,
                                size->dead_bytes,
                                size->surveyed.versions,
                                size->surveyed.requests,
                                size->surveyed.attempts,
                                size->surveyed.marks,
                                size->reclaims};
    struct buf row = {0};
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
        encode_varint(&row, numbers[i]);
    encode_cut(&row, &size->measure.between_groups);
    encode_cut(&row, &size->measure.between_keys);
    uint64_t hash = checksum64(slice_from_buf(&row));
    bool differs = hash != size->row_hash;
    if (differs)
        raft_log_put_state(&replica->host.log, batch, RAFT_LOG_MEASURE, slice_from_buf(&row));
    size->row_hash = hash;
    size->row_has_deletion = deletion_ts != UINT64_MAX;
    buf_done(&row);
    return differs;
}

void range_size_remember(struct range_replica *replica) {
    struct range_worker *worker = replica->worker;
    if (replica->life != RANGE_ACTIVE || worker->sizes->replica == replica ||
        replica->size->measure.unreadable || worker->room.room != RANGE_ROOM_ROOMY)
        return;
    struct storage_batch *batch = storage_batch_new(worker->store->engine);
    enum status status = STATUS_OK;
    if (put(replica, replica->last_deletion_ts, batch))
        status = storage_write(worker->store->engine, batch, STORAGE_BUFFERED);
    if (status != STATUS_OK)
        range_worker_fatal(worker, "write of its measure", range_replica_id(replica), status);
    storage_batch_free(batch);
}

static bool erase_cut(struct range_cut *cut, struct slice prefix) {
    if (!range_erasure_in_key(slice_from_buf(&cut->key), prefix)) return false;
    buf_clear(&cut->key);
    return true;
}

/* A survey that is under way may have met a key that is gone by now. The stored row may be older
 * than the measure, so it is replaced in any case. */
void range_size_erase(struct range_replica *replica, struct slice prefix,
                      struct storage_batch *batch) {
    struct range_replica_size *size = replica->size;
    const struct range_worker_sizes *sizes = replica->worker->sizes;
    bool stale = sizes->replica == replica && range_erasure_overlaps(&replica->descriptor, prefix);
    stale |= erase_cut(&size->measure.between_groups, prefix);
    stale |= erase_cut(&size->measure.between_keys, prefix);
    if (stale) range_size_reset(replica, replica->figures.approximate_bytes);
    if (sizes->replica != replica && !size->measure.unreadable) {
        put(replica, replica->last_deletion_ts, batch);
        return;
    }
    raft_log_put_state(&replica->host.log, batch, RAFT_LOG_MEASURE, SLICE_EMPTY);
    size->row_hash = 0;
    size->row_has_deletion = false;
}

void range_size_deleted(struct range_replica *replica) {
    replica->last_deletion_ts = replica->apply.state.last_commit_ts;
    if (replica->size->row_has_deletion) put(replica, UINT64_MAX, replica->worker->apply.batch);
}

void range_size_take_row(struct range_replica *replica, struct slice row) {
    struct range_replica_size read = *replica->size;
    struct decoder in = decoder_make(row);
    if (decode_varint(&in) != replica->descriptor.epoch.span_version) return;
    uint64_t deletion_ts = decode_varint(&in), knowledge = decode_varint(&in);
    read.knowledge = (enum range_size_knowledge)knowledge;
    read.measure = (struct range_measure){.bytes = decode_varint(&in)};
    uint64_t *numbers[] = {&read.written_bytes,     &read.swept_bytes,
                           &read.dead_bytes,        &read.surveyed.versions,
                           &read.surveyed.requests, &read.surveyed.attempts,
                           &read.surveyed.marks};
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
        *numbers[i] = decode_varint(&in);
    read.reclaims = decode_varint(&in) != 0;
    decode_cut(&in, &read.measure.between_groups);
    decode_cut(&in, &read.measure.between_keys);
    if (!decoder_finished(&in) || knowledge > RANGE_SIZE_MEASURED) {
        range_measure_done(&read.measure);
        return;
    }
    read.row_hash = checksum64(row);
    read.row_has_deletion = deletion_ts != UINT64_MAX;
    *replica->size = read;
    replica->last_deletion_ts = min_u64(replica->last_deletion_ts, deletion_ts);
}
