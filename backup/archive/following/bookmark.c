/* A standby's bookmark is an object whose name says all (names.h). The new one is stored before the
 * older ones are removed, so a prune always finds one. */
#include "backup/archive/following/following.h"
#include "backup/archive/state.h"
#include "base/memory.h"

static backup_object_cb on_changed;

static void on_listed(void *ctx, const struct backup_object_result *result) {
    struct backup_archive *archive = ctx;
    const struct backup_bookmark *own = archive->operation.state;
    if (result->status != STATUS_OK) {
        on_changed(archive, result);
        return;
    }
    for (size_t i = 0; i < result->name_count; i++) {
        const struct backup_bookmark found = backup_bookmark_name_parse(result->names[i]);
        if (found.cluster_id != own->cluster_id || found.ts >= own->ts) continue;
        archive->config.objects->remove(archive->config.objects, result->names[i], on_changed,
                                        archive);
        return;
    }
    backup_archive_succeed(archive);
}

static void list(struct backup_archive *archive) {
    const struct backup_bookmark *own = archive->operation.state;
    const struct backup_name after =
        backup_bookmark_name((struct backup_bookmark){own->cluster_id});
    archive->config.objects->list(archive->config.objects, BACKUP_BOOKMARK_FOLDER, after.text,
                                  on_listed, archive);
}

static void on_changed(void *ctx, const struct backup_object_result *result) {
    if (result->status == STATUS_OK || result->status == STATUS_EXISTS)
        list(ctx);
    else
        backup_archive_fail(ctx, result->status, "cannot store the standby's bookmark: %s",
                            result->error);
}

static void on_added(void *ctx, const struct backup_object_result *result) {
    if (result->status == STATUS_OK || result->status == STATUS_EXISTS)
        backup_archive_succeed(ctx);
    else
        on_changed(ctx, result);
}

void backup_archive_set_bookmark(struct backup_archive *archive, uint64_t cluster_id, uint64_t ts,
                                 bool replaces, backup_done_cb *cb, void *ctx) {
    struct backup_bookmark *own = MEMORY_NEW(struct backup_bookmark);
    *own = (struct backup_bookmark){cluster_id, ts};
    backup_archive_begin(archive, (struct backup_operation){cb, ctx, own});
    archive->config.objects->put(archive->config.objects, backup_bookmark_name(*own).text,
                                 SLICE_LITERAL("\n"), replaces ? on_changed : on_added, archive);
}
