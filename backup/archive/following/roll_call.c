/* Only a follower removes the call, so its absence is the answer, however many switches ask. A call
 * that nobody waits for any more stays until a follower comes by. */
#include "backup/archive/following/following.h"
#include "backup/archive/state.h"
#include "base/memory.h"

struct calling {
    struct backup_roll_call *call; /* NULL at a follower */
    uint64_t ts;
    struct buf bytes;
};

/* Other bytes count as an old call. */
static uint64_t called_ts(struct slice bytes) {
    struct decoder in = decoder_make(bytes);
    const uint64_t ts = decode_u64(&in);
    return decoder_finished(&in) ? ts : 0;
}

static void on_changed(void *ctx, const struct backup_object_result *result) {
    struct backup_archive *archive = ctx;
    const struct calling *calling = archive->operation.state;
    if (calling->call) calling->call->is_made = result->status == STATUS_OK;
    if (result->status == STATUS_OK || result->status == STATUS_EXISTS)
        backup_archive_succeed(archive);
    else
        backup_archive_fail(archive, result->status, "cannot %s " BACKUP_ROLL_CALL_NAME ": %s",
                            calling->call ? "store" : "remove", result->error);
}

static void on_read(void *ctx, const struct backup_object_result *result) {
    struct backup_archive *archive = ctx;
    struct backup_objects *objects = archive->config.objects;
    struct calling *calling = archive->operation.state;
    struct backup_roll_call *call = calling->call;
    const bool is_there = result->status == STATUS_OK;
    if (!is_there && result->status != STATUS_NOT_FOUND) {
        backup_archive_fail(archive, result->status, "cannot read " BACKUP_ROLL_CALL_NAME ": %s",
                            result->error);
    } else if (!call && is_there && called_ts(result->bytes) <= calling->ts) {
        objects->remove(objects, BACKUP_ROLL_CALL_NAME, on_changed, archive);
    } else if (call && !is_there && !call->is_made) {
        encode_u64(&calling->bytes, calling->ts);
        objects->put(objects, BACKUP_ROLL_CALL_NAME, slice_from_buf(&calling->bytes), on_changed,
                     archive);
    } else {
        if (call) call->is_answered = !is_there;
        if (call && is_there) call->is_made = called_ts(result->bytes) >= calling->ts;
        backup_archive_succeed(archive);
    }
}

static void calling_done(void *state) {
    buf_done(&((struct calling *)state)->bytes);
}

static void begin(struct backup_archive *archive, struct calling asked, backup_done_cb *cb,
                  void *ctx) {
    struct backup_objects *objects = archive->config.objects;
    struct calling *calling = MEMORY_NEW(struct calling);
    *calling = asked;
    backup_archive_begin(archive, (struct backup_operation){cb, ctx, calling, calling_done});
    objects->get(objects, BACKUP_ROLL_CALL_NAME, (struct backup_extent){0, sizeof asked.ts + 1},
                 on_read, archive);
}

void backup_archive_call_roll(struct backup_archive *archive, struct backup_roll_call *call,
                              backup_done_cb *cb, void *ctx) {
    begin(archive, (struct calling){call, call->ts}, cb, ctx);
}

void backup_archive_answer_roll_call(struct backup_archive *archive, uint64_t moment_ts,
                                     backup_done_cb *cb, void *ctx) {
    begin(archive, (struct calling){.ts = moment_ts}, cb, ctx);
}
