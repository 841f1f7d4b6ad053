#include "layers/backup/archive/state.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "storage/mvcc.h"

#define BLOCK_BYTES (64u << 10)
/* Opening a backup reads the manifests from the last summary on, so at most this many. */
#define SUMMARY_EVERY 256
#define ERROR_BYTES_MAX 2048

struct backup_archive *backup_archive_new(const struct backup_archive_config *config) {
    struct backup_archive *archive = MEMORY_NEW(struct backup_archive);
    archive->config = *config;
    archive->config.key = NULL;
    if (!config->block_bytes) archive->config.block_bytes = BLOCK_BYTES;
    if (!config->summary_every) archive->config.summary_every = SUMMARY_EVERY;
    if (config->key) archive->sealer = (struct backup_sealer){true, *config->key};
    archive->walk.objects = config->objects;
    archive->walk.sealer = &archive->sealer;
    return archive;
}

static void drop_operation(struct backup_archive *archive) {
    struct backup_operation *operation = &archive->operation;
    if (!operation->cb) return;
    archive->config.objects->cancel(archive->config.objects, archive);
    backup_walk_stop(&archive->walk);
    buf_done(&archive->outgoing);
    archive->stored = false;
    if (operation->state_done) operation->state_done(operation->state);
    memory_free(operation->state);
    *operation = (struct backup_operation){0};
}

void backup_archive_free(struct backup_archive *archive) {
    if (!archive) return;
    drop_operation(archive);
    backup_catalog_done(&archive->catalog);
    backup_catalog_done(&archive->stretch);
    buf_done(&archive->damage);
    backup_sealer_done(&archive->sealer);
    memory_free(archive);
}

const struct backup_catalog *backup_archive_catalog(const struct backup_archive *archive) {
    return &archive->catalog;
}

void backup_archive_begin(struct backup_archive *archive, struct backup_operation operation) {
    ASSERT(!archive->operation.cb && operation.cb);
    archive->operation = operation;
}

static void finish(struct backup_archive *archive, enum status status, const char *error) {
    struct backup_operation operation = archive->operation;
    drop_operation(archive);
    operation.cb(operation.ctx, status, error);
}

void backup_archive_succeed(struct backup_archive *archive) {
    finish(archive, STATUS_OK, "");
}

void backup_archive_fail(struct backup_archive *archive, enum status status, const char *format,
                         ...) {
    char error[ERROR_BYTES_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(error, sizeof error, format, args);
    va_end(args);
    finish(archive, status, error);
}

void backup_archive_fail_walk(struct backup_archive *archive) {
    backup_archive_fail(archive, archive->walk.status, "%s", buf_text(&archive->walk.error));
}

void backup_archive_random(struct backup_archive *archive, void *bytes, size_t len) {
    const uint64_t *entropy = archive->config.entropy;
    ASSERT((entropy[0] | entropy[1] | entropy[2] | entropy[3]) != 0 && len <= BACKUP_HASH_BYTES);
    uint64_t input[] = {entropy[0], entropy[1], entropy[2], entropy[3], archive->ids_made++};
    uint8_t hash[BACKUP_HASH_BYTES];
    backup_sha256(slice_make(input, sizeof input), hash);
    memcpy(bytes, hash, len);
}

/* A long gap fades over several manifests, since those of a full copy come in between. */
static void note_gap(struct backup_catalog *catalog, uint64_t stored_ts) {
    if (catalog->stored_ts == 0 || stored_ts <= catalog->stored_ts) return;
    catalog->gap_ms =
        max_u64((stored_ts - catalog->stored_ts) >> MVCC_TS_COUNTER_BITS, catalog->gap_ms * 3 / 4);
}

void backup_archive_apply(struct backup_archive *archive, const struct backup_manifest *manifest) {
    struct backup_catalog *catalog = &archive->catalog;
    const struct backup_head *head = &manifest->head;
    if (head->summary == head->number) {
        backup_catalog_done(catalog);
        for (size_t i = 0; i < manifest->run_count; i++)
            backup_catalog_add_run(catalog, &manifest->runs[i]);
        archive->open_run_idx = catalog->run_count;
    }
    archive->head = *head;
    memcpy(archive->head_sha256, manifest->sha256, sizeof archive->head_sha256);
    catalog->backup_id = head->backup_id;
    catalog->cluster_id = head->cluster_id;
    catalog->cluster_version = head->cluster_version;
    catalog->first_manifest = head->first;
    catalog->last_manifest = head->number;
    catalog->newest_ts = head->newest_ts;
    catalog->history_ts = head->history_ts;
    catalog->full_ts = head->full_ts;
    catalog->shared_ts = head->shared_ts;
    note_gap(catalog, head->stored_ts);
    catalog->stored_ts = head->stored_ts;
    catalog->handover = head->handover;
    control_backup_follow(&catalog->placement, manifest->placement);
    for (size_t i = 0; i < manifest->piece_count; i++) {
        backup_catalog_add_piece(catalog, &manifest->pieces[i], archive->open_run_idx);
        /* Pruning keeps or drops whole runs, and a base is where it can cut. */
        if (backup_is_base(&manifest->pieces[i].coverage))
            archive->open_run_idx = catalog->run_count;
    }
}

void backup_archive_walk(struct backup_archive *archive, uint64_t first, uint64_t last,
                         void (*wake)(void *ctx)) {
    backup_walk_start(&archive->walk, first, last, wake, archive);
    archive->walk.backup_id = archive->head.backup_id;
}
