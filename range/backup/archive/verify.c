#include <inttypes.h>

#include "base/memory.h"
#include "base/numbers.h"
#include "range/backup/archive/piece.h"
#include "range/backup/archive/state.h"
#include "range/backup/archive/upkeep.h"

#define PIECES_AT_ONCE 8

struct check {
    struct backup_piece_reader *reader; /* NULL: unused */
    struct backup_piece piece;
    struct arena keys;
    struct range_export_row last; /* without its value */
    struct buf last_key, last_id;
    uint64_t rows;
    bool misfit; /* a row is out of order, or outside the coverage */
};

struct verifying {
    struct backup_verify *verify;
    uint64_t first_manifest;
    size_t piece_idx; /* the next of the walk's manifest */
    struct check checks[PIECES_AT_ONCE];
    struct backup_catalog found; /* from the pieces alone, without summaries */
    uint64_t damaged_pieces;
    struct backup_window damage; /* from the first moment that may need one, to their last row */
};

static void advance(void *ctx);

static void report(struct backup_verify *verify, const char *text, const char *more) {
    if (verify->problem_count++ < BACKUP_PROBLEMS_NAMED_MAX)
        buf_printf(&verify->problems, "%s%s\n", text, more);
}

static void note_damage(struct verifying *verifying, const struct backup_coverage *coverage) {
    struct backup_window *damage = &verifying->damage;
    uint64_t first_ts = backup_is_base(coverage) ? coverage->until_ts : coverage->after_ts + 1;
    if (verifying->damaged_pieces++ == 0) *damage = (struct backup_window){first_ts, 0};
    damage->first_ts = min_u64(damage->first_ts, first_ts);
    damage->last_ts = max_u64(damage->last_ts, coverage->until_ts);
}

/* A moment is spared if it lies before all damage, or starts from bases behind all of it. */
static uint64_t newest_spared(const struct backup_catalog *catalog, struct backup_window damage) {
    uint64_t ts = backup_catalog_newest_moment(catalog);
    struct backup_chains chains = backup_catalog_chains(catalog, ts);
    bool renewed = backup_chains_oldest_base(&chains) > damage.last_ts;
    backup_chains_done(&chains);
    if (renewed) return ts;
    struct backup_windows windows = backup_catalog_windows(catalog);
    ts = 0;
    for (size_t i = 0; i < windows.count && windows.items[i].first_ts < damage.first_ts; i++)
        ts = min_u64(windows.items[i].last_ts, damage.first_ts - 1);
    memory_free(windows.items);
    return ts;
}

static void check_done(struct check *check) {
    backup_piece_reader_free(check->reader);
    arena_done(&check->keys);
    buf_done(&check->last_key);
    buf_done(&check->last_id);
    *check = (struct check){0};
}

static void start_check(struct backup_archive *archive, struct check *check,
                        const struct backup_piece *piece) {
    struct backup_read_options options = {.checks_sha256 = true, .wake = advance, .ctx = archive};
    check->reader = backup_piece_reader_new(archive, piece, &options);
    check->piece = *piece;
    check->piece.coverage = backup_coverage_copy(&piece->coverage, &check->keys);
}

static void check_row(struct check *check, const struct range_export_row *row) {
    const struct backup_coverage *coverage = &check->piece.coverage;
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

/* This and the next return false if the target has failed, which ends the operation. */
static bool continue_check(struct backup_archive *archive, struct check *check) {
    struct backup_verify *verify = ((struct verifying *)archive->operation.state)->verify;
    struct range_export_row row;
    enum backup_read read;
    while ((read = backup_piece_reader_next(check->reader, &row)) == BACKUP_READ_ROW)
        check_row(check, &row);
    if (read == BACKUP_READ_WAIT) return true;
    enum status status = backup_piece_reader_status(check->reader);
    if (status == STATUS_CORRUPTION) {
        report(verify, backup_piece_reader_error(check->reader), "");
        note_damage(archive->operation.state, &check->piece.coverage);
    } else if (status != STATUS_OK) {
        backup_archive_fail(archive, status, "%s", backup_piece_reader_error(check->reader));
        return false;
    } else if (check->misfit || check->rows != check->piece.rows) {
        report(verify, backup_piece_name(check->piece.writer, check->piece.id).text,
               " does not hold the rows that its manifest describes");
        note_damage(archive->operation.state, &check->piece.coverage);
    } else {
        verify->pieces++;
        verify->rows += check->rows;
        verify->bytes += check->piece.bytes;
    }
    check_done(check);
    return true;
}

static bool start_next_check(struct backup_archive *archive, struct check *check) {
    struct verifying *verifying = archive->operation.state;
    struct backup_walk *walk = &archive->walk;
    while (!check->reader) {
        if (verifying->piece_idx < walk->manifest.piece_count) {
            const struct backup_piece *piece = &walk->manifest.pieces[verifying->piece_idx++];
            backup_catalog_add_piece(&verifying->found, piece, 0);
            if (piece->rows > 0) start_check(archive, check, piece);
            continue;
        }
        if (!backup_walk_next(walk)) break;
        verifying->piece_idx = 0;
        if (walk->status == STATUS_OK) {
            verifying->verify->manifests++;
        } else if (walk->status == STATUS_CORRUPTION || walk->status == STATUS_MISMATCH) {
            report(verifying->verify, buf_text(&walk->error), "");
        } else {
            backup_archive_fail_walk(archive);
            return false;
        }
    }
    return true;
}

static bool keeps_promises(const struct backup_catalog *catalog,
                           const struct backup_catalog *found) {
    struct backup_windows promised = backup_catalog_windows(catalog);
    struct backup_windows covered = backup_catalog_windows(found);
    bool kept = true;
    for (size_t i = 0; i < promised.count; i++)
        kept &= backup_windows_contain(&covered, promised.items[i]);
    memory_free(promised.items);
    memory_free(covered.items);
    return kept;
}

static void start(struct backup_archive *archive) {
    struct verifying *verifying = archive->operation.state;
    if (archive->head.number == 0) {
        backup_archive_fail(archive, STATUS_NOT_FOUND, "there is no backup at this location");
        return;
    }
    buf_done(&verifying->verify->problems);
    *verifying->verify = (struct backup_verify){0};
    backup_catalog_done(&verifying->found);
    verifying->damaged_pieces = 0;
    verifying->first_manifest = archive->head.first;
    backup_archive_walk(archive, archive->head.first, archive->head.number, advance);
}

/* What a prune has removed meanwhile is not damage. */
static void fail_unless_pruned(struct backup_archive *archive) {
    const struct verifying *verifying = archive->operation.state;
    uint64_t count = verifying->verify->problem_count;
    if (archive->head.first != verifying->first_manifest)
        start(archive);
    else
        backup_archive_fail(
            archive, STATUS_CORRUPTION,
            "%" PRIu64
            " %s damaged or missing; put back a good copy, or start a backup in a new target",
            count, count == 1 ? "object is" : "objects are");
}

static void advance(void *ctx) {
    struct backup_archive *archive = ctx;
    struct verifying *verifying = archive->operation.state;
    struct backup_verify *verify = verifying->verify;
    bool busy = false;
    for (size_t i = 0; i < PIECES_AT_ONCE; i++) {
        struct check *check = &verifying->checks[i];
        if (check->reader && !continue_check(archive, check)) return;
        if (!start_next_check(archive, check)) return;
        busy |= check->reader != NULL;
    }
    if (busy || !backup_walk_ended(&archive->walk)) return;
    if (verify->problem_count == 0 && !keeps_promises(&archive->catalog, &verifying->found))
        report(verify, backup_manifest_name(archive->head.summary).text,
               " promises moments that the pieces do not cover");
    if (verifying->damaged_pieces > 0 && verifying->damaged_pieces == verify->problem_count)
        verify->spared_ts = newest_spared(&archive->catalog, verifying->damage);
    if (verify->problem_count == 0)
        backup_archive_succeed(archive);
    else
        backup_archive_load(archive, fail_unless_pruned);
}

static void verifying_done(void *state) {
    struct verifying *verifying = state;
    for (size_t i = 0; i < PIECES_AT_ONCE; i++)
        check_done(&verifying->checks[i]);
    backup_catalog_done(&verifying->found);
}

void backup_archive_verify(struct backup_archive *archive, struct backup_verify *verify,
                           backup_done_cb *cb, void *ctx) {
    struct verifying *verifying = MEMORY_NEW(struct verifying);
    verifying->verify = verify;
    backup_archive_begin(archive, (struct backup_operation){cb, ctx, verifying, verifying_done});
    backup_archive_load(archive, start);
}
