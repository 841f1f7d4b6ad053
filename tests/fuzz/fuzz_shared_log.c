/* Recovery from the marker of group 1 and one row of a shared log. If it succeeds, the log is
 * whole. The input is the marker with its length in front, and then the row. */
#include "base/assert.h"
#include "base/codec.h"
#include "storage/shared_log.h"
#include "tests/memory_engine/memory_engine.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool pass_entry(void *ctx, uint64_t index, struct slice entry) {
    return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const uint8_t marker[10] = {'p', 0xff, [9] = 1};
    static const uint8_t row[10] = {'j'};
    struct decoder in = decoder_make(slice_make(data, size));
    struct storage_engine *engine = memory_engine_new();
    struct storage_batch *batch = storage_batch_new(engine);
    storage_batch_put(batch, STORAGE_RAFT, slice_make(marker, sizeof(marker)), decode_bytes(&in));
    storage_batch_put(batch, STORAGE_RAFT, slice_make(row, sizeof(row)),
                      decode_fixed(&in, decoder_left(&in)));
    ASSERT(storage_write(engine, batch, STORAGE_SYNCED) == STATUS_OK);
    if (shared_log_recover(engine) == STATUS_OK) {
        struct raft_log log;
        ASSERT(raft_log_open(&log, engine, 1) == STATUS_OK);
        ASSERT(raft_log_read(&log, 1, log.last_index, pass_entry, NULL) == STATUS_OK);
    }
    storage_batch_free(batch);
    storage_close(engine);
    return 0;
}
