/* Stores manifests: claims, additions, and changes of the head alone.
 *
 * The target gives each number to one manifest, and the loser reads the winner's before it decides
 * again. A put that succeeds proves nothing yet, because pruning frees old numbers for a writer
 * that has slept. The newest manifest is never pruned, so every put is followed by a load. */
#include <inttypes.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "layers/backup/archive/state.h"

struct claim {
    uint64_t id;
    struct backup_claim asked;
};

struct append {
    uint64_t claim_id;
    uint32_t cluster_version;
    uint64_t history_ts, stored_ts;
    struct backup_manifest draft; /* its pieces and placement */
    struct arena arena;
};

static void apply_outgoing(struct backup_archive *archive) {
    struct backup_manifest manifest = {0};
    const char *why;
    enum status status =
        backup_manifest_open(&archive->sealer, slice_from_buf(&archive->outgoing), &manifest, &why);
    ASSERT(status == STATUS_OK);
    backup_archive_apply(archive, &manifest);
    backup_manifest_done(&manifest);
}

static void on_put(void *ctx, const struct backup_object_result *result) {
    struct backup_archive *archive = ctx;
    archive->stored = result->status == STATUS_OK;
    if (archive->stored) {
        apply_outgoing(archive);
        backup_archive_load(archive, archive->after_put);
    } else if (result->status == STATUS_EXISTS) {
        backup_archive_load(archive, archive->after_put);
        /* Even if the listing hides it, or this would try the same number for ever. */
        archive->load.newest = archive->head.number + 1;
    } else {
        backup_archive_fail(archive, result->status, "cannot store %s: %s",
                            backup_manifest_name(archive->head.number + 1).text, result->error);
    }
}

static void summarize(const struct backup_catalog *catalog, struct backup_manifest *manifest) {
    manifest->head.summary = manifest->head.number;
    MEMORY_RESERVE(manifest->runs, manifest->run_cap, catalog->run_count);
    for (size_t i = 0; i < catalog->run_count; i++)
        if (catalog->runs[i].first_manifest >= manifest->head.first)
            manifest->runs[manifest->run_count++] = catalog->runs[i];
}

static void fail_too_large(struct backup_archive *archive) {
    backup_archive_fail(archive, STATUS_TOO_LARGE,
                        "the backup has too many pieces; prune it, or back up to a new location");
}

/* All keys have been copied anew since a damaged manifest, and that gives a moment. */
static bool is_mended(const struct backup_catalog *catalog) {
    if (!catalog->sound_ts) return false;
    struct backup_chains chains =
        backup_catalog_chains(catalog, backup_catalog_newest_moment(catalog));
    const uint64_t base_ts = backup_chains_oldest_base(&chains);
    backup_chains_done(&chains);
    return base_ts >= catalog->sound_ts;
}

static bool is_summary_due(const struct backup_archive *archive, const struct backup_head *next) {
    if (next->first != archive->head.first) return true;
    if (archive->catalog.sound_ts) return is_mended(&archive->catalog);
    return next->number - next->summary >= archive->config.summary_every;
}

/* The head of `manifest` is the last one with the caller's changes. */
static void put_next(struct backup_archive *archive, struct backup_manifest manifest,
                     backup_step_fn *then) {
    struct backup_head *head = &manifest.head;
    ASSERT(archive->damage.len == 0);
    head->number++;
    memcpy(head->previous, archive->head_sha256, sizeof head->previous);
    if (is_summary_due(archive, head)) summarize(&archive->catalog, &manifest);
    bool needs_placement = head->summary == head->number;
    for (size_t i = 0; i < manifest.piece_count; i++) {
        const struct backup_coverage *coverage = &manifest.pieces[i].coverage;
        needs_placement |= backup_is_base(coverage) && coverage->begin.len == 0;
        head->newest_ts = max_u64(head->newest_ts, coverage->until_ts);
    }
    struct buf placement = {0};
    if (needs_placement) buf_assign(&placement, slice_from_buf(&archive->catalog.placement));
    control_backup_follow(&placement, manifest.placement);
    manifest.placement = slice_from_buf(&placement);

    uint8_t id[BACKUP_ID_BYTES];
    backup_archive_random(archive, id, sizeof id);
    struct backup_objects *objects = archive->config.objects;
    archive->after_put = then;
    archive->outgoing_number = head->number;
    if (backup_manifest_seal(&archive->sealer, id, &manifest, &archive->outgoing))
        objects->put(objects, backup_manifest_name(head->number).text,
                     slice_from_buf(&archive->outgoing), on_put, archive);
    else
        backup_archive_load(archive, fail_too_large); /* so as not to call back from the call */
    memory_free(manifest.runs);
    buf_done(&placement);
}

void backup_archive_amend(struct backup_archive *archive, const struct backup_head *head,
                          backup_step_fn *then) {
    ASSERT(head->first >= archive->head.first && head->first <= archive->head.number);
    put_next(archive, (struct backup_manifest){.head = *head}, then);
}

static uint64_t random_id(struct backup_archive *archive) {
    uint64_t id = 0;
    while (id == 0)
        backup_archive_random(archive, &id, sizeof id);
    return id;
}

static void fail_fenced(struct backup_archive *archive) {
    if (archive->head.handover.closed_by) {
        backup_archive_fail(archive, STATUS_LOCKED,
                            "the promotion of a standby has closed this backup; back up the "
                            "promoted cluster to a new location");
        return;
    }
    backup_archive_fail(archive, STATUS_LOCKED,
                        "another agent has taken over this backup (%s); run only one at a time",
                        backup_manifest_name(archive->head.writer).text);
}

static void try_claim(struct backup_archive *archive) {
    const struct claim *claim = archive->operation.state;
    const struct backup_claim *asked = &claim->asked;
    struct backup_head head = archive->head;
    bool resumes = asked->full_ts && head.full_ts >= archive->catalog.sound_ts &&
                   backup_catalog_oldest_base(&archive->catalog) < head.full_ts;
    bool joins = resumes && asked->shares && head.shared_ts && head.shared_ts != asked->refused_ts;
    if (head.number == 0)
        head = (struct backup_head){
            .backup_id = random_id(archive), .cluster_id = asked->cluster_id, .first = 1};
    if (head.handover.closed_by) {
        fail_fenced(archive);
    } else if (head.cluster_id != asked->cluster_id) {
        backup_archive_fail(archive, STATUS_MISMATCH,
                            "this location holds a backup of another cluster (%016" PRIx64
                            ", not %016" PRIx64 "); back up to a new location",
                            head.cluster_id, asked->cluster_id);
    } else if (head.claim_id == claim->id || joins) {
        archive->claim_id = head.claim_id;
        archive->own_id = claim->id;
        archive->writer = head.writer;
        backup_archive_succeed(archive);
    } else if (archive->stored) {
        fail_fenced(archive);
    } else {
        head.writer = head.number + 1;
        head.claim_id = claim->id;
        if (!resumes || asked->shares) head.full_ts = asked->full_ts;
        head.shared_ts = asked->shares && head.newest_ts < head.full_ts ? head.full_ts : 0;
        put_next(archive, (struct backup_manifest){.head = head}, try_claim);
    }
}

void backup_archive_claim_for(struct backup_archive *archive, const struct backup_claim *asked,
                              backup_done_cb *cb, void *ctx) {
    struct claim *claim = MEMORY_NEW(struct claim);
    *claim = (struct claim){random_id(archive), *asked};
    backup_archive_begin(archive, (struct backup_operation){cb, ctx, claim});
    archive->claim_id = 0;
    backup_archive_load(archive, try_claim);
}

/* The name reveals no key of an encrypted backup, whose id is secret. */
void backup_archive_reserve(struct backup_archive *archive, struct slice task, backup_object_cb *cb,
                            void *ctx) {
    struct buf named = buf_from_slice(task);
    uint8_t id[BACKUP_HASH_BYTES];
    encode_u64(&named, archive->head.backup_id);
    backup_sha256(slice_from_buf(&named), id);
    buf_done(&named);
    struct backup_objects *objects = archive->config.objects;
    objects->put(objects, backup_piece_name(archive->writer, id).text,
                 slice_make(&archive->own_id, sizeof archive->own_id), cb, ctx);
}

void backup_archive_cancel_reserving(struct backup_archive *archive, void *ctx) {
    archive->config.objects->cancel(archive->config.objects, ctx);
}

bool backup_archive_is_new(const struct backup_archive *archive) {
    return archive->writer == 1;
}

static bool has_changes(const struct backup_manifest *manifest) {
    for (size_t i = 0; i < manifest->piece_count; i++)
        if (manifest->pieces[i].rows > 0 && !backup_is_base(&manifest->pieces[i].coverage))
            return true;
    return false;
}

static backup_step_fn try_append;

/* The addition is stored, whoever has got the summary's number. */
static void after_summary(struct backup_archive *archive) {
    archive->stored = true;
    try_append(archive);
}

static void try_append(struct backup_archive *archive) {
    const struct append *append = archive->operation.state;
    if (archive->head.claim_id != append->claim_id) {
        fail_fenced(archive);
    } else if (archive->stored && archive->outgoing_number < archive->head.first) {
        /* Only writers that share the claim can have got so far ahead. */
        backup_archive_fail(archive, STATUS_LOCKED,
                            "the other processes have finished this backup without this one");
    } else if (archive->stored && is_mended(&archive->catalog)) {
        backup_archive_amend(archive, &archive->head, after_summary);
    } else if (archive->stored) {
        archive->claim_id = append->claim_id;
        backup_archive_succeed(archive);
    } else {
        struct backup_manifest manifest = append->draft;
        manifest.head = archive->head;
        if (append->cluster_version > manifest.head.cluster_version)
            manifest.head.cluster_version = append->cluster_version;
        manifest.head.history_ts = max_u64(manifest.head.history_ts, append->history_ts);
        manifest.head.stored_ts = max_u64(manifest.head.stored_ts, append->stored_ts);
        /* A switch was cancelled by force, while the target was away. */
        if (has_changes(&manifest)) manifest.head.handover.last_ts = 0;
        put_next(archive, manifest, try_append);
    }
}

static void append_done(void *state) {
    arena_done(&((struct append *)state)->arena);
}

void backup_archive_append(struct backup_archive *archive, const struct backup_addition *addition,
                           backup_done_cb *cb, void *ctx) {
    ASSERT(archive->claim_id != 0);
    struct append *append = MEMORY_NEW(struct append);
    *append = (struct append){archive->claim_id, addition->cluster_version, addition->history_ts,
                              addition->stored_ts};
    archive->claim_id = 0; /* only success gives it back */
    struct backup_manifest *draft = &append->draft;
    draft->placement = arena_copy(&append->arena, addition->placement);
    draft->pieces = ARENA_NEW_ARRAY(&append->arena, struct backup_piece, addition->piece_count);
    for (size_t i = 0; i < addition->piece_count; i++) {
        struct backup_piece piece = addition->pieces[i];
        ASSERT(backup_coverage_is_valid(&piece.coverage));
        ASSERT(piece.rows == 0 || (piece.writer == archive->writer && piece.bytes > 0));
        piece.coverage = backup_coverage_copy(&piece.coverage, &append->arena);
        draft->pieces[draft->piece_count++] = piece;
    }
    backup_archive_begin(archive, (struct backup_operation){cb, ctx, append, append_done});
    if (archive->head.claim_id == append->claim_id)
        try_append(archive);
    else
        backup_archive_load(archive, fail_fenced); /* so as not to call back from the call */
}
