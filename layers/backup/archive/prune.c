/* Pruning, in steps that may be cut off anywhere:
 *
 * 1. Choose the oldest manifest that a promised moment or a standby needs.
 * 2. Check that the manifests from there on are intact and that their pieces exist. Read those up
 *    to that moment: if they are intact, no later moment can need the older part to get around
 *    damage.
 * 3. Retire the older manifests in a new one.
 * 4. Remove their pieces, and then them.
 * 5. Remove the pieces that earlier writers never listed. Those writers can append no more. */
#include <stdlib.h>

#include "base/memory.h"
#include "base/numbers.h"
#include "layers/backup/archive/inspection.h"

#define REMOVALS_AT_ONCE 16
#define NOTHING_PRUNED "; nothing was pruned. Run `flotilla backup verify`"

struct listed_piece {
    uint8_t id[BACKUP_ID_BYTES];
    uint64_t writer;
    bool exists;
};

struct pruning {
    struct backup_prune *prune;
    uint64_t keep_ts;
    uint64_t first;  /* the oldest manifest to keep */
    uint64_t lowest; /* the oldest manifest at the target that is not yet being removed */
    uint64_t writer; /* as of the last manifest that `listed` includes */
    struct listed_piece *listed;
    size_t listed_count, listed_cap;
    size_t sought;     /* the pieces before this one are known to exist */
    struct buf cursor; /* of the listing of pieces */

    uint64_t inspected_ts; /* the pieces up to this moment are read; 0 if nothing is retired */
    struct backup_inspection inspection;

    struct backup_name *doomed; /* to be removed */
    size_t doomed_count, doomed_cap;
    uint32_t removing;
    backup_step_fn *after_removals;
};

static int compare_ids(const void *a, const void *b) {
    return memcmp(a, b, BACKUP_ID_BYTES);
}

static void note_listed(struct pruning *pruning, const struct backup_piece *piece) {
    MEMORY_RESERVE(pruning->listed, pruning->listed_cap, pruning->listed_count + 1);
    struct listed_piece *listed = &pruning->listed[pruning->listed_count++];
    *listed = (struct listed_piece){.writer = piece->writer};
    memcpy(listed->id, piece->id, sizeof listed->id);
}

static struct listed_piece *find_listed(const struct pruning *pruning, const uint8_t *id) {
    if (pruning->listed_count == 0) return NULL;
    return bsearch(id, pruning->listed, pruning->listed_count, sizeof *pruning->listed,
                   compare_ids);
}

static void list(struct backup_archive *archive, const char *folder, const char *after,
                 backup_object_cb *cb) {
    archive->config.objects->list(archive->config.objects, folder, after, cb, archive);
}

static void start_listing_pieces(struct backup_archive *archive, backup_object_cb *cb) {
    struct pruning *pruning = archive->operation.state;
    if (pruning->listed_count > 0)
        qsort(pruning->listed, pruning->listed_count, sizeof *pruning->listed, compare_ids);
    list(archive, BACKUP_PIECE_FOLDER, "", cb);
}

/* True if the target's failure has ended the operation. */
static bool ended_by(struct backup_archive *archive, const struct backup_object_result *result) {
    if (result->status == STATUS_OK) return false;
    backup_archive_fail(archive, result->status, "cannot prune the backup: %s", result->error);
    return true;
}

static void doom(struct pruning *pruning, struct backup_name name) {
    if (pruning->prune->dry_run) return;
    MEMORY_RESERVE(pruning->doomed, pruning->doomed_cap, pruning->doomed_count + 1);
    pruning->doomed[pruning->doomed_count++] = name;
}

static backup_object_cb on_removed, on_orphans_listed;

static void remove_doomed(struct backup_archive *archive, backup_step_fn *then) {
    struct pruning *pruning = archive->operation.state;
    struct backup_objects *objects = archive->config.objects;
    pruning->after_removals = then;
    for (; pruning->doomed_count > 0 && pruning->removing < REMOVALS_AT_ONCE; pruning->removing++)
        objects->remove(objects, pruning->doomed[--pruning->doomed_count].text, on_removed,
                        archive);
    if (pruning->removing == 0) then(archive);
}

static void on_removed(void *ctx, const struct backup_object_result *result) {
    struct backup_archive *archive = ctx;
    struct pruning *pruning = archive->operation.state;
    if (ended_by(archive, result)) return;
    pruning->removing--;
    remove_doomed(archive, pruning->after_removals);
}

/* ---- step 5 ---- */

static void list_more_orphans(struct backup_archive *archive) {
    struct pruning *pruning = archive->operation.state;
    list(archive, BACKUP_PIECE_FOLDER, buf_text(&pruning->cursor), on_orphans_listed);
}

static void on_orphans_listed(void *ctx, const struct backup_object_result *result) {
    struct backup_archive *archive = ctx;
    struct pruning *pruning = archive->operation.state;
    if (ended_by(archive, result)) return;
    bool more = result->more;
    for (size_t i = 0; i < result->name_count; i++) {
        uint8_t id[BACKUP_ID_BYTES];
        uint64_t writer = backup_piece_name_parse(result->names[i], id);
        if (writer >= pruning->writer) {
            more = false;
        } else if (writer > 0 && !find_listed(pruning, id)) {
            pruning->prune->orphans++;
            doom(pruning, backup_piece_name(writer, id));
        }
    }
    if (more) buf_assign(&pruning->cursor, slice_from_text(result->names[result->name_count - 1]));
    remove_doomed(archive, more ? list_more_orphans : backup_archive_succeed);
}

/* ---- step 4 ---- */

static void remove_manifests(struct backup_archive *archive) {
    struct pruning *pruning = archive->operation.state;
    while (pruning->lowest < pruning->first && pruning->doomed_count < BACKUP_LIST_NAMES_MAX)
        doom(pruning, backup_manifest_name(pruning->lowest++));
    if (pruning->doomed_count > 0)
        remove_doomed(archive, remove_manifests);
    else
        start_listing_pieces(archive, on_orphans_listed);
}

static void doom_pieces(struct pruning *pruning, const struct backup_manifest *manifest) {
    pruning->prune->manifests++;
    for (size_t i = 0; i < manifest->piece_count; i++) {
        const struct backup_piece *piece = &manifest->pieces[i];
        if (piece->rows == 0) continue;
        pruning->prune->pieces++;
        pruning->prune->bytes += piece->bytes;
        doom(pruning, backup_piece_name(piece->writer, piece->id));
        if (pruning->prune->dry_run) note_listed(pruning, piece); /* or it counts as an orphan */
    }
}

static void remove_retired_pieces(struct backup_archive *archive) {
    struct pruning *pruning = archive->operation.state;
    struct backup_walk *walk = &archive->walk;
    if (pruning->removing > 0) return;
    while (backup_walk_next(walk)) {
        /* An earlier prune may have left gaps. A damaged manifest's pieces become orphans. */
        walk->has_previous = false;
        if (walk->status == STATUS_OK) {
            doom_pieces(pruning, &walk->manifest);
        } else if (walk->status != STATUS_CORRUPTION) {
            backup_archive_fail_walk(archive);
            return;
        }
    }
    if (pruning->doomed_count > 0)
        remove_doomed(archive, remove_retired_pieces);
    else if (backup_walk_ended(walk))
        remove_manifests(archive);
}

static void on_retired_arrived(void *ctx) {
    remove_retired_pieces(ctx);
}

static void on_manifests_listed(void *ctx, const struct backup_object_result *result) {
    struct backup_archive *archive = ctx;
    struct pruning *pruning = archive->operation.state;
    if (ended_by(archive, result)) return;
    for (size_t i = 0; i < result->name_count && !pruning->lowest; i++)
        pruning->lowest = backup_manifest_name_parse(result->names[i]);
    if (!pruning->lowest && result->more) {
        list(archive, BACKUP_MANIFEST_FOLDER, result->names[result->name_count - 1],
             on_manifests_listed);
        return;
    }
    if (!pruning->lowest) pruning->lowest = pruning->first;
    backup_archive_walk(archive, pruning->lowest, pruning->first - 1, on_retired_arrived);
    remove_retired_pieces(archive);
}

/* ---- step 3 ---- */

static void retire(struct backup_archive *archive) {
    const struct pruning *pruning = archive->operation.state;
    struct backup_head head = archive->head;
    head.first = pruning->first;
    if (archive->head.first < pruning->first && !pruning->prune->dry_run)
        backup_archive_amend(archive, &head, retire);
    else
        list(archive, BACKUP_MANIFEST_FOLDER, "", on_manifests_listed);
}

/* ---- step 2 ---- */

static void on_inspected(struct backup_archive *archive) {
    struct pruning *pruning = archive->operation.state;
    if (pruning->prune->checked.problem_count > 0)
        backup_inspection_fail(&pruning->inspection, NOTHING_PRUNED);
    else
        backup_archive_load(archive, retire);
}

static backup_object_cb on_sought;

/* The listing may trail the newest pieces. */
static void seek_unlisted(struct backup_archive *archive) {
    struct pruning *pruning = archive->operation.state;
    while (pruning->sought < pruning->listed_count && pruning->listed[pruning->sought].exists)
        pruning->sought++;
    if (pruning->sought == pruning->listed_count) {
        backup_inspection_run(&pruning->inspection, on_inspected);
        return;
    }
    const struct listed_piece *piece = &pruning->listed[pruning->sought];
    struct backup_objects *objects = archive->config.objects;
    objects->get(objects, backup_piece_name(piece->writer, piece->id).text,
                 (struct backup_extent){0, 1}, on_sought, archive);
}

static void on_sought(void *ctx, const struct backup_object_result *result) {
    struct backup_archive *archive = ctx;
    struct pruning *pruning = archive->operation.state;
    struct listed_piece *piece = &pruning->listed[pruning->sought];
    if (result->status == STATUS_NOT_FOUND) {
        backup_archive_fail(archive, STATUS_CORRUPTION, "%s is missing" NOTHING_PRUNED,
                            backup_piece_name(piece->writer, piece->id).text);
    } else if (!ended_by(archive, result)) {
        piece->exists = true;
        seek_unlisted(archive);
    }
}

static void on_kept_listed(void *ctx, const struct backup_object_result *result) {
    struct backup_archive *archive = ctx;
    struct pruning *pruning = archive->operation.state;
    if (ended_by(archive, result)) return;
    for (size_t i = 0; i < result->name_count; i++) {
        uint8_t id[BACKUP_ID_BYTES];
        uint64_t writer = backup_piece_name_parse(result->names[i], id);
        struct listed_piece *listed = writer ? find_listed(pruning, id) : NULL;
        if (listed && listed->writer == writer) listed->exists = true;
    }
    if (result->more)
        list(archive, BACKUP_PIECE_FOLDER, result->names[result->name_count - 1], on_kept_listed);
    else
        seek_unlisted(archive);
}

static void note_kept(struct pruning *pruning, const struct backup_piece *piece) {
    const struct backup_coverage *coverage = &piece->coverage;
    uint64_t first_ts = backup_is_base(coverage) ? coverage->until_ts : coverage->after_ts + 1;
    if (first_ts <= pruning->inspected_ts) backup_inspection_add(&pruning->inspection, piece);
    note_listed(pruning, piece);
}

static void on_kept_arrived(void *ctx) {
    struct backup_archive *archive = ctx;
    struct backup_walk *walk = &archive->walk;
    while (backup_walk_next(walk)) {
        if (walk->status != STATUS_OK) {
            backup_archive_fail(archive, walk->status, "%s" NOTHING_PRUNED, buf_text(&walk->error));
            return;
        }
        for (size_t i = 0; i < walk->manifest.piece_count; i++)
            if (walk->manifest.pieces[i].rows > 0)
                note_kept(archive->operation.state, &walk->manifest.pieces[i]);
    }
    if (backup_walk_ended(walk)) start_listing_pieces(archive, on_kept_listed);
}

/* ---- step 1 ---- */

/* The first restorable moment from `ts` on, or else the newest; 0 if there is none. */
static uint64_t moment_from(const struct backup_catalog *catalog, uint64_t ts) {
    struct backup_windows windows = backup_catalog_windows(catalog);
    uint64_t moment = 0;
    for (size_t i = 0; i < windows.count && (moment == 0 || moment < ts); i++)
        moment = min_u64(max_u64(ts, windows.items[i].first_ts), windows.items[i].last_ts);
    memory_free(windows.items);
    return moment;
}

/* Later moments start from the same bases or from newer ones, so the oldest moment decides. */
static uint64_t first_needed(const struct backup_catalog *catalog, uint64_t keep_ts) {
    struct backup_chains chains = backup_catalog_chains(catalog, moment_from(catalog, keep_ts));
    uint64_t base_ts = backup_chains_oldest_base(&chains);
    backup_chains_done(&chains);
    for (size_t i = 0; i < catalog->run_count; i++) { /* in the order of their first manifests */
        const struct backup_coverage *coverage = &catalog->runs[i].coverage;
        if (backup_is_base(coverage) ? coverage->until_ts >= base_ts : coverage->until_ts > base_ts)
            return i == 0 ? catalog->first_manifest : catalog->runs[i].first_manifest;
    }
    return catalog->first_manifest;
}

static uint64_t oldest_moment_left(const struct backup_catalog *catalog, uint64_t first) {
    struct backup_catalog left = {.runs = catalog->runs, .run_count = catalog->run_count};
    for (; left.run_count > 0 && left.runs->first_manifest < first; left.run_count--)
        left.runs++;
    return moment_from(&left, 0);
}

static void choose(struct backup_archive *archive) {
    struct pruning *pruning = archive->operation.state;
    if (archive->head.number == 0) {
        backup_archive_fail(archive, STATUS_NOT_FOUND, "there is no backup at this location");
        return;
    }
    pruning->first = first_needed(&archive->catalog, pruning->keep_ts);
    if (pruning->first > archive->head.first)
        pruning->inspected_ts = moment_from(&archive->catalog, pruning->keep_ts);
    pruning->writer = archive->head.writer;
    for (size_t i = 0; i < archive->catalog.run_count; i++)
        if (archive->catalog.runs[i].first_manifest < pruning->first)
            pruning->prune->total_bytes += archive->catalog.runs[i].bytes;
    pruning->prune->oldest_ts = oldest_moment_left(&archive->catalog, pruning->first);
    backup_archive_walk(archive, pruning->first, archive->head.number, on_kept_arrived);
}

static void on_bookmarks_listed(void *ctx, const struct backup_object_result *result) {
    struct backup_archive *archive = ctx;
    struct pruning *pruning = archive->operation.state;
    struct backup_prune *prune = pruning->prune;
    if (ended_by(archive, result)) return;
    for (size_t i = 0; i < result->name_count; i++) {
        const uint64_t ts = backup_bookmark_name_parse(result->names[i]).ts;
        if (ts == 0 || ts >= pruning->keep_ts) continue;
        if (ts >= prune->standbys_from_ts)
            pruning->keep_ts = prune->standby_ts = ts;
        else
            prune->overrun_ts = max_u64(prune->overrun_ts, ts);
    }
    if (result->more)
        list(archive, BACKUP_BOOKMARK_FOLDER, result->names[result->name_count - 1],
             on_bookmarks_listed);
    else
        backup_archive_load(archive, choose);
}

static void pruning_done(void *state) {
    struct pruning *pruning = state;
    memory_free(pruning->listed);
    memory_free(pruning->doomed);
    buf_done(&pruning->cursor);
    backup_inspection_done(&pruning->inspection);
    buf_done(&pruning->prune->checked.problems);
}

void backup_archive_prune(struct backup_archive *archive, struct backup_prune *prune,
                          backup_done_cb *cb, void *ctx) {
    struct pruning *pruning = MEMORY_NEW(struct pruning);
    pruning->prune = prune;
    pruning->keep_ts = prune->keep_ts;
    pruning->inspection = (struct backup_inspection){archive, &pruning->prune->checked};
    backup_archive_begin(archive, (struct backup_operation){cb, ctx, pruning, pruning_done});
    list(archive, BACKUP_BOOKMARK_FOLDER, "", on_bookmarks_listed);
}
