/* Finds the oldest standby of a backup, by the version in each one's newest bookmark (bookmark.c).
 */
#include "base/control/features.h"
#include "base/memory.h"
#include "layers/backup/archive/following/following.h"
#include "layers/backup/archive/state.h"

#define UNTOLD_CLUSTER_VERSION 8U /* the last whose bookmarks have no version */

#define BOOKMARK_BYTES 5U

struct counting {
    uint64_t since_ts;
    struct backup_census census, *ret_census;
    struct backup_bookmark *unread;
    size_t count, cap;
};

static backup_object_cb on_read;

static void read_next(struct backup_archive *archive) {
    const struct counting *counting = archive->operation.state;
    struct backup_objects *objects = archive->config.objects;
    if (counting->count == 0) {
        *counting->ret_census = counting->census;
        backup_archive_succeed(archive);
        return;
    }
    objects->get(objects, backup_bookmark_name(counting->unread[counting->count - 1]).text,
                 (struct backup_extent){0, BOOKMARK_BYTES}, on_read, archive);
}

/* A bookmark that cannot be read, or has just been replaced, proves no more than an old one. */
static void on_read(void *ctx, const struct backup_object_result *result) {
    struct backup_archive *archive = ctx;
    struct counting *counting = archive->operation.state;
    struct decoder in = decoder_make(result->status == STATUS_OK ? result->bytes : SLICE_EMPTY);
    (void)decode_u8(&in); /* the newline */
    struct backup_census found = {decode_u32(&in), counting->unread[--counting->count].cluster_id};
    if (found.version == 0) found.version = UNTOLD_CLUSTER_VERSION;
    if (found.version < counting->census.version) counting->census = found;
    read_next(archive);
}

/* Names sort by the cluster, and then by the moment. */
static void note_bookmark(struct counting *counting, struct backup_bookmark bookmark) {
    if (bookmark.ts == 0 || bookmark.ts < counting->since_ts) return;
    if (counting->count > 0 &&
        counting->unread[counting->count - 1].cluster_id == bookmark.cluster_id)
        counting->count--;
    MEMORY_RESERVE(counting->unread, counting->cap, counting->count + 1);
    counting->unread[counting->count++] = bookmark;
}

static void on_listed(void *ctx, const struct backup_object_result *result) {
    struct backup_archive *archive = ctx;
    struct backup_objects *objects = archive->config.objects;
    if (result->status != STATUS_OK) {
        backup_archive_fail(archive, result->status, "cannot list the standbys: %s", result->error);
        return;
    }
    for (size_t i = 0; i < result->name_count; i++)
        note_bookmark(archive->operation.state, backup_bookmark_name_parse(result->names[i]));
    if (result->more)
        objects->list(objects, BACKUP_BOOKMARK_FOLDER, result->names[result->name_count - 1],
                      on_listed, archive);
    else
        read_next(archive);
}

static void counting_done(void *state) {
    memory_free(((struct counting *)state)->unread);
}

void backup_archive_take_census(struct backup_archive *archive, uint64_t since_ts,
                                struct backup_census *ret_census, backup_done_cb *cb, void *ctx) {
    struct backup_objects *objects = archive->config.objects;
    struct counting *counting = MEMORY_NEW(struct counting);
    *counting = (struct counting){since_ts, {CLUSTER_VERSION_NEWEST}, ret_census};
    backup_archive_begin(archive, (struct backup_operation){cb, ctx, counting, counting_done});
    objects->list(objects, BACKUP_BOOKMARK_FOLDER, "", on_listed, archive);
}
