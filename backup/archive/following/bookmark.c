/* A standby's bookmark is an object whose name says all (names.h). The new one is stored before the
 * older ones are removed, so a prune always finds one. */
#include "backup/archive/following/following.h"
#include "backup/archive/state.h"
#include "base/memory.h"

static backup_object_cb on_changed;

/* The operation's state is the standby's lowest bookmark that stays. */
static void on_listed(void *ctx, const struct backup_object_result *result) {
    struct backup_archive *archive = ctx;
    const struct backup_bookmark *kept = archive->operation.state;
    if (result->status != STATUS_OK) {
        on_changed(archive, result);
        return;
    }
    for (size_t i = 0; i < result->name_count; i++) {
        const struct backup_bookmark found = backup_bookmark_name_parse(result->names[i]);
        if (found.cluster_id != kept->cluster_id || found.ts >= kept->ts) continue;
        archive->config.objects->remove(archive->config.objects, result->names[i], on_changed,
                                        archive);
        return;
    }
    backup_archive_succeed(archive);
}

static void on_changed(void *ctx, const struct backup_object_result *result) {
    struct backup_archive *archive = ctx;
    struct backup_objects *objects = archive->config.objects;
    const struct backup_bookmark *kept = archive->operation.state;
    const struct backup_name after =
        backup_bookmark_name((struct backup_bookmark){kept->cluster_id});
    if (result->status == STATUS_OK || result->status == STATUS_EXISTS)
        objects->list(objects, BACKUP_BOOKMARK_FOLDER, after.text, on_listed, archive);
    else
        backup_archive_fail(archive, result->status, "cannot store the standby's bookmark: %s",
                            result->error);
}

void backup_archive_set_bookmark(struct backup_archive *archive, uint64_t cluster_id, uint64_t ts,
                                 bool replaces, backup_done_cb *cb, void *ctx) {
    const struct backup_name name = backup_bookmark_name((struct backup_bookmark){cluster_id, ts});
    struct backup_bookmark *kept = MEMORY_NEW(struct backup_bookmark);
    *kept = (struct backup_bookmark){cluster_id, replaces ? ts : 0};
    backup_archive_begin(archive, (struct backup_operation){cb, ctx, kept});
    archive->config.objects->put(archive->config.objects, name.text, SLICE_LITERAL("\n"),
                                 on_changed, archive);
}
