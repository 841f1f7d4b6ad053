/* A standby's bookmark is an object whose name has its id and its moment (names.h). An older one is
 * removed only when a listing shows a later one, so a prune always finds one, also where listings
 * trail. It contains a newline and a version u32, which is missing before cluster version 9. */
#include "base/memory.h"
#include "layers/backup/archive/following/following.h"
#include "layers/backup/archive/state.h"

/* The usual listing has the new bookmark and one old one. */
struct marking {
    struct backup_bookmark kept;    /* the standby's lowest bookmark that stays */
    struct backup_bookmark removed; /* the last one so far */
    bool lists_again;
    struct buf contents;
};

static backup_object_cb on_changed;

static void on_listed(void *ctx, const struct backup_object_result *result) {
    struct backup_archive *archive = ctx;
    struct backup_objects *objects = archive->config.objects;
    struct marking *marking = archive->operation.state;
    if (result->status != STATUS_OK) {
        on_changed(archive, result);
        return;
    }
    size_t own = 0;
    for (size_t i = 0; i < result->name_count; i++) {
        const struct backup_bookmark found = backup_bookmark_name_parse(result->names[i]);
        if (found.cluster_id == marking->kept.cluster_id && own++ == 0) marking->removed = found;
    }
    marking->lists_again = own > 2 || result->more;
    if (own >= 2 && marking->removed.ts < marking->kept.ts)
        objects->remove(objects, backup_bookmark_name(marking->removed).text, on_changed, archive);
    else
        backup_archive_succeed(archive);
}

static void on_changed(void *ctx, const struct backup_object_result *result) {
    struct backup_archive *archive = ctx;
    struct backup_objects *objects = archive->config.objects;
    const struct marking *marking = archive->operation.state;
    if (result->status != STATUS_OK && result->status != STATUS_EXISTS)
        backup_archive_fail(archive, result->status, "cannot store the standby's bookmark: %s",
                            result->error);
    else if (marking->lists_again)
        objects->list(objects, BACKUP_BOOKMARK_FOLDER, backup_bookmark_name(marking->removed).text,
                      on_listed, archive);
    else
        backup_archive_succeed(archive);
}

static void marking_done(void *state) {
    buf_done(&((struct marking *)state)->contents);
}

void backup_archive_set_bookmark(struct backup_archive *archive, uint64_t cluster_id, uint64_t ts,
                                 uint32_t version, bool replaces, backup_done_cb *cb, void *ctx) {
    const struct backup_name name = backup_bookmark_name((struct backup_bookmark){cluster_id, ts});
    struct marking *marking = MEMORY_NEW(struct marking);
    *marking = (struct marking){
        .kept = {cluster_id, replaces ? ts : 0}, .removed = {cluster_id}, .lists_again = replaces};
    encode_u8(&marking->contents, '\n');
    encode_u32(&marking->contents, version);
    backup_archive_begin(archive, (struct backup_operation){cb, ctx, marking, marking_done});
    archive->config.objects->put(archive->config.objects, name.text,
                                 slice_from_buf(&marking->contents), on_changed, archive);
}
