#include "txn/load.h"

#include "base/assert.h"
#include "base/codec.h"
#include "base/memory.h"
#include "storage/clears/clears.h"
#include "txn/evaluation.h"
#include "txn/reserved.h"

/* A few large rows are cheap in a memtable, too. */
#define BYTES_PER_ROW_MAX 4096U
/* The worker passes old versions as it reads the table back. */
#define OLD_ROWS_PER_ROW_MAX 8U

bool txn_is_load(const struct txn_span *span, const struct txn_command *command) {
    if (span->load_bytes_min == 0 ||
        command->op_count <= span->load_bytes_min / BYTES_PER_ROW_MAX || command->guard_count > 0 ||
        command->part || command->short_keys)
        return false;
    size_t bytes = 0;
    for (const struct txn_op *op = command->ops; op < command->ops + command->op_count; op++) {
        if ((op->kind != TXN_OP_PUT && op->kind != TXN_OP_INSERT) || op->tracked || op->is_scope ||
            txn_op_has_ttl(op) || txn_key_is_reserved(op->key) ||
            (op > command->ops && slice_compare(op[-1].key, op->key) >= 0))
            return false;
        bytes += op->key.len + op->value.len;
    }
    return bytes >= span->load_bytes_min;
}

bool txn_load_may_be_table(const struct txn_span *span, const struct txn_command *command) {
    if (span->load && span->load->commit_ts == command->commit_ts) return span->load->table;
    return txn_is_load(span, command);
}

/* From its first key to just behind its last. */
static struct buf end_of(const struct txn_command *command) {
    struct buf end = buf_from_slice(command->ops[command->op_count - 1].key);
    buf_append_byte(&end, 0);
    return end;
}

/* ---- the table ---- */

static uint64_t hash_row(uint64_t hash, struct slice key, struct slice row) {
    return checksum64_seeded(row, checksum64_seeded(key, hash));
}

enum status txn_table_read_back(const struct txn_table *table, struct storage_engine *engine) {
    const struct storage_span span = {STORAGE_DATA, slice_from_buf(&table->begin),
                                      slice_from_buf(&table->end)};
    struct storage_iterator *rows = storage_iterator_new_uncached(engine, &span);
    uint64_t hash = 0;
    for (storage_iterator_seek_first(rows); storage_iterator_valid(rows);
         storage_iterator_next(rows))
        if (mvcc_version_of(storage_iterator_key(rows)) == table->commit_ts)
            hash = hash_row(hash, storage_iterator_key(rows), storage_iterator_value(rows));
    const enum status status = storage_iterator_status(rows);
    storage_iterator_free(rows);
    return status == STATUS_OK && hash != table->hash ? STATUS_MISMATCH : status;
}

void txn_table_free(struct txn_table *table) {
    if (!table) return;
    storage_ingest_free(table->ingest);
    buf_done(&table->begin);
    buf_done(&table->end);
    memory_free(table);
}

static bool stop_at_row(void *ctx, struct slice key, uint64_t commit_ts, struct slice value) {
    *(bool *)ctx = true;
    return false;
}

static enum status require_few_rows(struct storage_engine *engine, const struct txn_table *table,
                                    uint64_t rows_max) {
    struct storage_iterator *rows = storage_iterator_new(
        engine, NULL, STORAGE_DATA, slice_from_buf(&table->begin), slice_from_buf(&table->end));
    uint64_t steps = 0;
    for (storage_iterator_seek_first(rows); storage_iterator_valid(rows) && steps <= rows_max;
         storage_iterator_next(rows))
        steps += 1 + storage_iterator_value(rows).len / BYTES_PER_ROW_MAX;
    const enum status status = steps > rows_max ? STATUS_EXISTS : storage_iterator_status(rows);
    storage_iterator_free(rows);
    return status;
}

/* Sets the table's span. EXISTS: that has a live key, so others may be writing there, or it has too
 * much history. */
static enum status find_room(struct storage_engine *engine, const struct txn_command *command,
                             struct txn_table *table) {
    const uint64_t rows_max = (uint64_t)command->op_count * OLD_ROWS_PER_ROW_MAX;
    struct mvcc_pace pace = {.steps_left = (rows_max + 1) * (1 + MVCC_SEEK_STEPS)};
    struct buf behind = end_of(command);
    bool is_live = false;
    table->commit_ts = command->commit_ts;
    mvcc_span_bounds(STORAGE_DATA, command->ops->key, slice_from_buf(&behind), &table->begin,
                     &table->end);
    enum status status =
        mvcc_scan(&(struct mvcc_reader){.engine = engine}, command->ops->key,
                  slice_from_buf(&behind), MVCC_TS_MAX, false, stop_at_row, &is_live, &pace);
    if (status == STATUS_OK && (is_live || pace.resume.len > 0)) status = STATUS_EXISTS;
    buf_done(&pace.resume);
    buf_done(&behind);
    return status == STATUS_OK ? require_few_rows(engine, table, rows_max) : status;
}

/* As txn_evaluation_stage_record. */
static enum status place_record(struct storage_engine *engine, const struct txn_command *command,
                                struct txn_table *table) {
    if (!txn_is_idempotent(command) || !txn_command_inserts(command)) return STATUS_OK;
    struct mvcc_version version;
    struct buf value = {0};
    const enum status status = mvcc_get(&(struct mvcc_reader){.engine = engine},
                                        txn_command_anchor(command), MVCC_TS_MAX, &value, &version);
    buf_done(&value);
    table->has_note = status == STATUS_NOT_FOUND;
    return table->has_note ? STATUS_OK : status;
}

static void encode_note(struct buf *out, struct slice encoded, const struct txn_command *command) {
    struct txn_outcome outcome = {.result = TXN_DONE, .commit_ts = command->commit_ts};
    const struct txn_evaluation eval = {
        .command = command, .outcome = &outcome, .fingerprint = txn_command_fingerprint(encoded)};
    const struct txn_request_record record = txn_evaluation_record(&eval);
    txn_request_record_encode_note(out, command->request_id, &record);
}

static enum status add_rows(struct txn_table *table, struct slice encoded,
                            const struct txn_command *command) {
    const uint32_t anchor = txn_command_anchor_op(command);
    struct buf note = {0};
    struct buf key = {0};
    struct buf row = {0};
    enum status status = STATUS_OK;
    if (table->has_note) encode_note(&note, encoded, command);
    for (uint32_t i = 0; i < command->op_count && status == STATUS_OK; i++) {
        buf_clear(&key);
        buf_clear(&row);
        mvcc_encode_version_key(&key, command->ops[i].key, command->commit_ts);
        mvcc_encode_put(&row, i == anchor ? slice_from_buf(&note) : SLICE_EMPTY,
                        command->ops[i].value);
        table->hash = hash_row(table->hash, slice_from_buf(&key), slice_from_buf(&row));
        status = storage_ingest_add(table->ingest, STORAGE_DATA, slice_from_buf(&key),
                                    slice_from_buf(&row));
    }
    buf_done(&note);
    buf_done(&key);
    buf_done(&row);
    return status;
}

/* While compactions are behind, more tables would only wait for them. */
enum status txn_load_prepare(struct storage_engine *engine, struct slice encoded,
                             struct txn_load *ret_load) {
    struct arena arena = {0};
    struct txn_command command;
    ASSERT(txn_command_decode(encoded, &arena, &command) == STATUS_OK);
    struct txn_table *table = MEMORY_NEW(struct txn_table);
    enum status status =
        storage_backlog_percent(engine) > 0 ? STATUS_BUSY : find_room(engine, &command, table);
    if (status == STATUS_OK) status = place_record(engine, &command, table);
    if (status == STATUS_OK) status = storage_ingest_new(engine, &table->ingest);
    if (status == STATUS_OK) status = add_rows(table, encoded, &command);
    if (status == STATUS_OK) {
        storage_ingest_expect_batch(table->ingest);
        status = storage_ingest_prepare(table->ingest, NULL, 0);
    }
    *ret_load = (struct txn_load){command.commit_ts, status == STATUS_OK ? table : NULL};
    if (status != STATUS_OK) txn_table_free(table);
    arena_done(&arena);
    return status == STATUS_EXISTS || status == STATUS_BUSY ? STATUS_OK : status;
}

void txn_load_done(struct txn_load *load) {
    txn_table_free(load->table);
    *load = (struct txn_load){0};
}

/* ---- its round ---- */

bool txn_load_commit(struct txn_evaluation *eval) {
    const struct txn_command *command = eval->command;
    struct txn_apply *apply = eval->apply;
    struct txn_load *load = eval->span->load;
    if (!load || !load->table || command->op_count > apply->steps_max) return false;
    ASSERT(load->commit_ts == command->commit_ts && !apply->table);
    apply->table = load->table;
    load->table = NULL;
    eval->outcome->commit_ts = command->commit_ts;
    eval->record_staged = apply->table->has_note;
    struct buf end = end_of(command);
    struct storage_engine *engine = apply->overlay.reader.engine;
    if (storage_has_clears(engine, command->ops->key, slice_from_buf(&end), MVCC_TS_MAX))
        for (uint32_t i = 0; i < command->op_count; i++)
            storage_clears_written(engine, apply->batch, command->ops[i].key);
    txn_dead_spans_written_in(&apply->overlay.dead, command->ops->key, slice_from_buf(&end));
    txn_apply_outdate(apply, command->ops->key, slice_from_buf(&end), command->commit_ts);
    buf_done(&end);
    return true;
}

struct txn_table *txn_apply_take_table(struct txn_apply *apply) {
    struct txn_table *table = apply->table;
    apply->table = NULL;
    return table;
}
