#include "layers/backup/archive/inspection.h"

#include "base/assert.h"
#include "base/memory.h"

void backup_inspection_report(struct backup_inspection *inspection, const char *text,
                              const char *more) {
    if (inspection->found->problem_count++ < BACKUP_PROBLEMS_NAMED_MAX)
        buf_printf(&inspection->found->problems, "%s%s\n", text, more);
}

void backup_inspection_fail(struct backup_inspection *inspection, const char *advice) {
    ASSERT(inspection->found->problem_count > 0);
    const char *lines = buf_text(&inspection->found->problems);
    backup_archive_fail(inspection->archive, STATUS_CORRUPTION, "%.*s%s", (int)strcspn(lines, "\n"),
                        lines, advice);
}

static void check_done(struct backup_check *check) {
    backup_piece_reader_free(check->reader);
    buf_done(&check->last_key);
    buf_done(&check->last_id);
    *check = (struct backup_check){0};
}

static void check_row(struct backup_check *check, const struct range_export_row *row) {
    const struct backup_coverage *coverage = &check->piece->coverage;
    check->misfit |= check->rows ? range_export_row_compare(row, &check->last) < 0
                                 : slice_compare(row->key, coverage->begin) < 0;
    check->misfit |= !backup_is_before_end(row->key, coverage->end) ||
                     row->ts > coverage->until_ts ||
                     (!backup_is_base(coverage) && row->ts <= coverage->after_ts);
    buf_assign(&check->last_key, row->key);
    buf_assign(&check->last_id, row->id);
    check->last = (struct range_export_row){row->kind, slice_from_buf(&check->last_key), row->ts,
                                            slice_from_buf(&check->last_id)};
    check->rows++;
}

static void judge(struct backup_inspection *inspection, const struct backup_check *check) {
    const struct backup_piece *piece = check->piece;
    if (backup_piece_reader_status(check->reader) != STATUS_OK) {
        backup_inspection_report(inspection, backup_piece_reader_error(check->reader), "");
        backup_piece_set_add(&inspection->damaged, piece);
    } else if (check->misfit || check->rows != piece->rows) {
        backup_inspection_report(inspection, backup_piece_name(piece->writer, piece->id).text,
                                 " does not hold the rows that its manifest describes");
        backup_piece_set_add(&inspection->damaged, piece);
    } else {
        inspection->found->pieces++;
        inspection->found->rows += piece->rows;
        inspection->found->bytes += piece->bytes;
    }
}

/* False if the target has failed, which ends the operation. */
static bool continue_check(struct backup_inspection *inspection, struct backup_check *check) {
    struct range_export_row row;
    enum backup_read read;
    while ((read = backup_piece_reader_next(check->reader, &row)) == BACKUP_READ_ROW)
        check_row(check, &row);
    if (read == BACKUP_READ_WAIT) return true;
    enum status status = backup_piece_reader_status(check->reader);
    if (status != STATUS_OK && !backup_is_damage(status)) {
        backup_archive_fail(inspection->archive, status, "%s",
                            backup_piece_reader_error(check->reader));
        return false;
    }
    judge(inspection, check);
    check_done(check);
    return true;
}

static void advance(void *ctx) {
    struct backup_inspection *inspection = ctx;
    const struct backup_read_options options = {
        .checks_sha256 = !inspection->trusts_blocks, .wake = advance, .ctx = ctx};
    bool busy = false;
    for (size_t i = 0; i < BACKUP_CHECKS_AT_ONCE; i++) {
        struct backup_check *check = &inspection->checks[i];
        if (check->reader && !continue_check(inspection, check)) return;
        if (!check->reader && inspection->next_idx < inspection->count) {
            check->piece = &inspection->pieces[inspection->next_idx++];
            check->reader = backup_piece_reader_new(inspection->archive, check->piece, &options);
        }
        busy |= check->reader != NULL;
    }
    if (!busy) inspection->then(inspection->archive);
}

void backup_inspection_add(struct backup_inspection *inspection, const struct backup_piece *piece) {
    if (piece->rows == 0) return;
    MEMORY_RESERVE(inspection->pieces, inspection->cap, inspection->count + 1);
    struct backup_piece *added = &inspection->pieces[inspection->count++];
    *added = *piece;
    inspection->found->total_bytes += piece->bytes;
    added->coverage = backup_coverage_copy(&piece->coverage, &inspection->keys);
}

void backup_inspection_run(struct backup_inspection *inspection, backup_step_fn *then) {
    inspection->then = then;
    advance(inspection);
}

void backup_inspection_done(struct backup_inspection *inspection) {
    for (size_t i = 0; i < BACKUP_CHECKS_AT_ONCE; i++)
        check_done(&inspection->checks[i]);
    backup_piece_set_done(&inspection->damaged);
    memory_free(inspection->pieces);
    arena_done(&inspection->keys);
    *inspection = (struct backup_inspection){inspection->archive, inspection->found,
                                             inspection->trusts_blocks};
}
