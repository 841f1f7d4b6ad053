/* A roll call has two objects (names.h):
 *
 *   call    its timestamp u64
 *   answer  the standby's moment u64 ‖ kept ts u64
 *
 * A follower replaces the answer, and then removes the call. Nobody else removes it, so its absence
 * says that there is an answer, however many switches ask. A call that nobody waits for any more
 * stays until a follower comes by. */
#include "base/memory.h"
#include "layers/backup/archive/following/following.h"
#include "layers/backup/archive/state.h"

#define OBJECT_BYTES_MAX 17U /* one more than either has */

struct calling {
    struct backup_roll_call *call;
    struct buf bytes; /* of a put */
};

static struct calling *calling_of(const struct backup_archive *archive) {
    return archive->operation.state;
}

/* True if the target's failure has ended the operation. Only gets find nothing, and only puts find
 * their names taken. */
static bool ended_by(struct backup_archive *archive, const struct backup_object_result *result) {
    const enum status status = result->status;
    if (status == STATUS_OK || status == STATUS_NOT_FOUND || status == STATUS_EXISTS) return false;
    backup_archive_fail(archive, status, "cannot use " BACKUP_ROLL_CALL_NAME " or its answer: %s",
                        result->error);
    return true;
}

static void get(struct backup_archive *archive, const char *name, backup_object_cb *cb) {
    struct backup_objects *objects = archive->config.objects;
    objects->get(objects, name, (struct backup_extent){0, OBJECT_BYTES_MAX}, cb, archive);
}

static void put(struct backup_archive *archive, const char *name, backup_object_cb *cb) {
    struct backup_objects *objects = archive->config.objects;
    objects->put(objects, name, slice_from_buf(&calling_of(archive)->bytes), cb, archive);
}

static void remove_object(struct backup_archive *archive, const char *name, backup_object_cb *cb) {
    archive->config.objects->remove(archive->config.objects, name, cb, archive);
}

/* Other bytes count as an old call. */
static uint64_t called_ts(const struct backup_object_result *result) {
    struct decoder in = decoder_make(result->status == STATUS_OK ? result->bytes : SLICE_EMPTY);
    const uint64_t ts = decode_u64(&in);
    return decoder_finished(&in) ? ts : 0;
}

static void calling_done(void *state) {
    buf_done(&((struct calling *)state)->bytes);
}

static void begin(struct backup_archive *archive, struct backup_roll_call *call,
                  struct backup_operation operation, backup_object_cb *on_call_read) {
    struct calling *calling = MEMORY_NEW(struct calling);
    calling->call = call;
    operation.state = calling;
    operation.state_done = calling_done;
    backup_archive_begin(archive, operation);
    get(archive, BACKUP_ROLL_CALL_NAME, on_call_read);
}

/* ---- the switch ---- */

static void on_call_stored(void *ctx, const struct backup_object_result *result) {
    if (ended_by(ctx, result)) return;
    calling_of(ctx)->call->is_made = result->status == STATUS_OK;
    backup_archive_succeed(ctx);
}

/* Two followers may get in each other's way. Then the call is made again. */
static void on_answer_read(void *ctx, const struct backup_object_result *result) {
    if (ended_by(ctx, result)) return;
    struct backup_roll_call *call = calling_of(ctx)->call;
    struct decoder in = decoder_make(result->status == STATUS_OK ? result->bytes : SLICE_EMPTY);
    const uint64_t moment_ts = decode_u64(&in);
    call->kept_ts = decode_u64(&in);
    call->is_answered = call->is_made = decoder_finished(&in) && moment_ts >= call->ts;
    backup_archive_succeed(ctx);
}

static void on_own_call_read(void *ctx, const struct backup_object_result *result) {
    if (ended_by(ctx, result)) return;
    struct calling *calling = calling_of(ctx);
    if (result->status == STATUS_OK) {
        calling->call->is_made = called_ts(result) >= calling->call->ts;
        backup_archive_succeed(ctx);
    } else if (calling->call->is_made) {
        get(ctx, BACKUP_ROLL_ANSWER_NAME, on_answer_read);
    } else {
        encode_u64(&calling->bytes, calling->call->ts);
        put(ctx, BACKUP_ROLL_CALL_NAME, on_call_stored);
    }
}

void backup_archive_call_roll(struct backup_archive *archive, struct backup_roll_call *call,
                              backup_done_cb *cb, void *ctx) {
    begin(archive, call, (struct backup_operation){cb, ctx}, on_own_call_read);
}

/* ---- the follower ---- */

static void on_call_removed(void *ctx, const struct backup_object_result *result) {
    if (ended_by(ctx, result)) return;
    calling_of(ctx)->call->is_answered = true;
    backup_archive_succeed(ctx);
}

static void on_answer_stored(void *ctx, const struct backup_object_result *result) {
    if (!ended_by(ctx, result)) remove_object(ctx, BACKUP_ROLL_CALL_NAME, on_call_removed);
}

static void on_old_answer_removed(void *ctx, const struct backup_object_result *result) {
    if (ended_by(ctx, result)) return;
    struct calling *calling = calling_of(ctx);
    encode_u64(&calling->bytes, calling->call->ts);
    encode_u64(&calling->bytes, calling->call->kept_ts);
    put(ctx, BACKUP_ROLL_ANSWER_NAME, on_answer_stored);
}

static void on_call_read(void *ctx, const struct backup_object_result *result) {
    if (ended_by(ctx, result)) return;
    if (result->status == STATUS_OK && called_ts(result) <= calling_of(ctx)->call->ts)
        remove_object(ctx, BACKUP_ROLL_ANSWER_NAME, on_old_answer_removed);
    else
        backup_archive_succeed(ctx);
}

void backup_archive_answer_roll_call(struct backup_archive *archive,
                                     struct backup_roll_call *answer, backup_done_cb *cb,
                                     void *ctx) {
    begin(archive, answer, (struct backup_operation){cb, ctx}, on_call_read);
}

/* ---- the agent ---- */

static void on_call_heard(void *ctx, const struct backup_object_result *result) {
    if (ended_by(ctx, result)) return;
    calling_of(ctx)->call->ts = called_ts(result);
    backup_archive_succeed(ctx);
}

void backup_archive_hear_roll_call(struct backup_archive *archive, struct backup_roll_call *heard,
                                   backup_done_cb *cb, void *ctx) {
    begin(archive, heard, (struct backup_operation){cb, ctx}, on_call_heard);
}
