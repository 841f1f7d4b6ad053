#include "cmd/kv/import_batches.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "cmd/kv/consent.h"
#include "cmd/kv/import_overlap.h"

/* Fewer rows at the end of a file are not worth a question and a plan. */
#define CUT_ROWS_MIN 64U
/* Of a batch whose keys others keep creating. */
#define COMPARISONS_MAX 8U
#define PIPE_WAIT_US 1000000U

/* Only the last row of a large batch can bring a guard. */
_Static_assert(LIBRARY_BATCH_ROWS < TXN_COMMAND_PARTS_MAX, "a batch is one write");

bool import_follows_an_attempt(const struct import *import) {
    return import->options->kv.request_id[0] != 0;
}

/* ---- writing ---- */

static void batch_add(struct import *import, struct import_batch *batch) {
    const struct json_row *row = &import->reader.row;
    if (batch->count == 0) {
        batch->first_line = import->reader.first_line;
        batch->is_load = import->has_loads;
        batch->due_us = clock_monotonic_us(clock_system()) + PIPE_WAIT_US;
    }
    batch->origins[batch->count] = (struct import_origin){import->reader.first_line, row->version};
    batch->ops[batch->count++] =
        (struct txn_op){.kind = TXN_OP_PUT,
                        .key = arena_copy(&batch->arena, slice_from_buf(&row->key)),
                        .value = arena_copy(&batch->arena, slice_from_buf(&row->value)),
                        .deadline_ms = row->deadline_ms};
    batch->bytes += row->key.len + row->value.len;
    const struct txn_op *op = &batch->ops[batch->count - 1];
    batch->is_load = batch->is_load && op->deadline_ms == 0 && import_history_ignores(op) &&
                     (op == batch->ops || slice_compare(op[-1].key, op->key) < 0);
    batch->last_line = import->reader.next_line - 1;
    if (batch->last_line <= import->counted_line) return;
    import->counted_line = batch->last_line;
    key_repeats_add(&import->keys, slice_from_buf(&row->key));
}

bool import_batch_is_full(const struct import_batch *batch) {
    const struct library_batch_size size = batch->is_load ? LIBRARY_LOAD : LIBRARY_SMALL_BATCH;
    return batch->count >= size.rows || batch->bytes >= size.bytes || batch->is_overdue;
}

void import_batch_clear(struct import_batch *batch) {
    arena_reset(&batch->arena);
    batch->bytes = batch->count = 0;
    batch->is_of_piece = batch->is_overdue = batch->meets_keys = batch->has_done_part = false;
}

static void say_failure(const struct import *import, const struct import_batch *batch,
                        const char *outcome, struct slice why) {
    const bool needs_reading = import->batch_exit_code == CMD_DENIED && !import->options->overwrite;
    common_complain_text(
        "import", "%s, %slines %" PRIu64 " to %" PRIu64 ": %s: %.*s%s", import->name,
        batch->is_of_piece || batch->has_done_part ? "some of the " : "", batch->first_line,
        batch->last_line, outcome, (int)why.len, (const char *)why.data,
        needs_reading ? "; with --overwrite, which replaces values, it needs no `read`" : "");
}

void import_refuse_batch(struct import *import, const struct import_batch *batch,
                         struct slice why) {
    import->refused = true;
    import->batch_exit_code = CMD_FAILED;
    say_failure(import, batch, "refused", why);
}

static void batch_answered(void *ctx, const struct router_reply *reply) {
    struct import_batch *batch = ctx;
    struct import *import = batch->import;
    bool decided = reply->code == ROUTER_OK;
    batch->meets_keys = decided && reply->outcome->result == TXN_REFUSED_EXISTS;
    if (decided && reply->outcome->result == TXN_DONE) {
        import->progress.rows += batch->count;
        return;
    }
    batch->has_done_part |= batch->sent->has_done_part;
    import->has_written_part |= batch->has_done_part;
    if (batch->meets_keys) return;
    if (import->batch_exit_code == CMD_UNKNOWN) return; /* that batch needs the id again */
    const int earlier_exit_code = import->batch_exit_code;
    bool unknown = reply->code == ROUTER_UNKNOWN || import_follows_an_attempt(import);
    import->refused = decided;
    import->batch_exit_code = decided   ? CMD_FAILED
                              : unknown ? CMD_UNKNOWN
                                        : kv_exit_code(reply->code);
    if (batch->is_of_piece && import->batch_exit_code == earlier_exit_code) return; /* said */
    struct slice why =
        decided ? slice_from_text(txn_result_text(reply->outcome->result)) : reply->text;
    if (decided && reply->outcome->result == TXN_REFUSED_GUARD)
        why = SLICE_LITERAL(
            "their ledger was paused meanwhile; `flotilla admin status` says if it still is");
    const char *outcome =
        unknown ? "unknown whether an earlier run imported them; this one did not" : "not done";
    if (reply->code == ROUTER_UNKNOWN) outcome = "unknown whether done";
    say_failure(import, batch, decided ? "refused" : outcome, why);
}

/* The rows of journals and ledgers stay together, and with their guards. */
static bool may_be_cut(const struct import *import, const struct import_batch *batch) {
    const struct txn_command *command = &batch->command;
    if (!import->may_reorder || command->guard_count > 0 ||
        command->request_id.len + LIBRARY_PART_SUFFIX_BYTES > TXN_REQUEST_ID_BYTES_MAX ||
        (batch->count < CUT_ROWS_MIN && !batch->is_of_piece && !import_batch_is_full(batch)))
        return false;
    for (uint32_t i = 0; i < command->op_count; i++)
        if (!import_history_ignores(&command->ops[i])) return false;
    return true;
}

static void make_sendable(struct import *import, struct import_batch *batch,
                          struct library_batch *sent) {
    *sent = (struct library_batch){.write = {.command = &batch->command,
                                             .timeout_us = import->options->kv.timeout_ms * 1000,
                                             .done = batch_answered,
                                             .ctx = batch},
                                   .may_be_cut = may_be_cut(import, batch)};
    batch->sent = sent;
}

/* Each run finds other rows missing, so this is a request of its own. */
static void write_missing_rows(struct import *import, struct import_batch *batch) {
    struct buf why = {0};
    const int exit_code = import_overlap_leave_out(import->session, &batch->command, &why);
    if (exit_code == CMD_FAILED) {
        import_refuse_batch(import, batch, slice_from_buf(&why));
    } else if (exit_code != CMD_OK) {
        import->batch_exit_code = import_follows_an_attempt(import) ? CMD_UNKNOWN : exit_code;
        say_failure(import, batch, "cannot be compared with the stored values",
                    slice_from_buf(&why));
    } else if (batch->command.op_count == 0) {
        batch->meets_keys = false;
        import->progress.rows += batch->count;
    } else {
        const struct library_request_id fresh = library_request_id_new();
        batch->command.request_id = arena_copy(&batch->arena, slice_from_text(fresh.text));
        make_sendable(import, batch, import->sent);
        library_parts_write(&import->parts, import->sent, 1);
    }
    buf_done(&why);
}

static void complete_batch(struct import *import, struct import_batch *batch) {
    for (uint32_t tries = 0; batch->meets_keys && import->batch_exit_code == CMD_OK; tries++) {
        if (tries < COMPARISONS_MAX)
            write_missing_rows(import, batch);
        else
            import_refuse_batch(import, batch, SLICE_LITERAL("others keep writing their keys"));
    }
}

/* The inserts have other ids than the puts, so a refused run can be repeated with --overwrite. No
 * later run would end an overdue batch at the same line. */
static void name_batch(const struct import *import, struct import_batch *batch) {
    if (batch->is_overdue) {
        const struct library_request_id fresh = library_request_id_new();
        snprintf(batch->request_id, sizeof(batch->request_id), "%s", fresh.text);
        return;
    }
    snprintf(batch->request_id, sizeof(batch->request_id), "%s%c%" PRIu64, import->id,
             import->options->overwrite ? (batch->is_of_piece ? '+' : '-')
                                        : (batch->is_of_piece ? ':' : '.'),
             batch->origins[0].line);
}

int import_write_batches(struct import *import, uint32_t count) {
    uint32_t write_count = 0;
    for (uint32_t i = 0; i < count && import->batch_exit_code == CMD_OK; i++) {
        struct import_batch *batch = &import->batches[i];
        name_batch(import, batch);
        batch->import = import;
        batch->command = (struct txn_command){.request_id = slice_from_text(batch->request_id),
                                              .op_count = batch->count,
                                              .ops = batch->ops,
                                              .guards = batch->guards};
        import->batch_exit_code = import_history_prepare(&import->history, &batch->command,
                                                         batch->origins, &batch->arena);
        if (import->batch_exit_code == CMD_OK)
            import->batch_exit_code =
                import_deadlines_prepare(&import->deadlines, &batch->command, &batch->arena);
        if (!import->options->overwrite) import_overlap_protect(&batch->command);
        kv_consent_if_given(import->session, &batch->command);
        if (batch->command.op_count == 0) { /* all its rows are the copier's, or left out */
            if (import->batch_exit_code == CMD_OK) import->progress.rows += batch->count;
            continue;
        }
        make_sendable(import, batch, &import->sent[write_count++]);
    }
    const bool is_prepared = import->batch_exit_code == CMD_OK;
    if (is_prepared && write_count > 0)
        library_parts_write(&import->parts, import->sent, write_count);
    for (uint32_t i = 0; i < count; i++)
        complete_batch(import, &import->batches[i]);
    if (import->batch_exit_code != CMD_OK) import->next_line = import->batches[0].first_line;
    if (!is_prepared && import->progress.rows == 0) import->next_line = 1;
    for (uint32_t i = 0; i < count; i++)
        import_batch_clear(&import->batches[i]);
    return import->batch_exit_code;
}

/* ---- reading ---- */

static enum import_input input_of(const struct row_reader *reader) {
    if (reader->state == ROW_IN_TABLE) return IMPORT_INPUT_TABLE;
    return reader->state == ROW_IN_DOCUMENTS ? IMPORT_INPUT_DOCUMENTS : IMPORT_INPUT_ROWS;
}

/* What the reader has assumed, or will lose. */
static void say_notices(struct import *import) {
    struct row_reader *reader = &import->reader;
    if (reader->table.notice[0])
        common_complain_text("import", "%s: %s", import->name, reader->table.notice);
    if (reader->keeps_base64)
        common_complain_text("import",
                             "warning: %s seems to have rows of etcd, which are stored in base64; "
                             "to decode them, give --format etcd in place of the columns",
                             import->name);
    if (reader->has_met_lease && !import->has_told_of_lease)
        common_complain_text("import",
                             "warning: %s has keys with a lease, which will never expire; "
                             "--from-etcd copies leases too",
                             import->name);
    import->has_told_of_lease = reader->has_met_lease;
    reader->table.notice[0] = 0;
    reader->keeps_base64 = false;
}

/* An export is refused at its header, before any row of it is written. */
static enum status add_prefix(struct import *import, struct buf *error) {
    struct row_reader *reader = &import->reader;
    if (import->prefix.bytes.len == 0 && !import->prefix.is_tuple)
        return reader->has_row ? key_prefix_apply(&import->prefix, &reader->row, error) : STATUS_OK;
    const struct txn_op put = {.key = slice_from_buf(&reader->row.key),
                               .value = slice_from_buf(&reader->row.value)};
    if (import->history.is_in_export) reader->first_line = reader->next_line - 1;
    if (import->history.is_in_export || (reader->has_row && !import_history_ignores(&put))) {
        buf_printf(error,
                   "the input has a journal or a ledger, whose keys cannot change; import "
                   "it without --prefix%s",
                   import->prefix.is_tuple ? " and --tuple" : "");
        return STATUS_INVALID;
    }
    import->prefix.keeps_tuples = input_of(reader) == IMPORT_INPUT_ROWS;
    return reader->has_row ? key_prefix_apply(&import->prefix, &reader->row, error) : STATUS_OK;
}

/* Whoever writes to a pipe may be waiting to see the rows. With a given id, though, the batches
 * must be those of the earlier run. */
static bool becomes_overdue(const struct import *import, struct import_batch *batch) {
    batch->is_overdue = !import->may_reorder && !import_follows_an_attempt(import) &&
                        import->reader.state != ROW_IN_EXPORT && batch->count > 0 &&
                        !import_batch_is_full(batch) &&
                        clock_monotonic_us(clock_system()) >= batch->due_us;
    return batch->is_overdue;
}

enum status import_take_line(struct import *import, struct import_batch *batch, struct buf *error) {
    struct row_reader *reader = &import->reader;
    bool was_undecided = reader->state == ROW_UNDECIDED;
    enum status status;
    if (kv_signalled(import->session)) return STATUS_SHUTDOWN; /* skipping never waits */
    while ((status = row_reader_next(reader, error)) == STATUS_BUSY) {
        if (kv_interrupted(import->session)) return STATUS_SHUTDOWN;
        if (becomes_overdue(import, batch)) return STATUS_OK;
    }
    if (reader->lines.converter) import->progress.total_bytes = 0; /* it counts converted bytes */
    if (status == STATUS_OK && reader->state == ROW_IN_EXPORT && !import->check.passed)
        status = export_check_run(&import->check, import->session, reader, error);
    if (status == STATUS_OK) status = add_prefix(import, error);
    if (status != STATUS_OK) return status;
    if (was_undecided && reader->state != ROW_UNDECIDED)
        import_warn_of_unused(import->options, input_of(reader));
    say_notices(import);
    if (reader->has_row) batch_add(import, batch);
    (void)becomes_overdue(import, batch); /* the caller asks whether the batch is full */
    return STATUS_OK;
}

uint64_t import_file_bytes(const struct import *import) {
    struct stat file;
    if (fstat(import->reader.lines.fd, &file) != 0 || !S_ISREG(file.st_mode)) return 0;
    return (uint64_t)file.st_size;
}
