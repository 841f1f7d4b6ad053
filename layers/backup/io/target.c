#include "layers/backup/io/target.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/prng.h"
#include "layers/backup/io/target/directory.h"
#include "layers/backup/io/target/s3.h"

#define PROBE_ATTEMPTS 4u
#define PROBE_PAUSE_US 200000u

struct target {
    struct backup_objects objects;
    struct backup_store *store;
    struct backup_blocking *blocking;
    _Atomic uint64_t progress;
};

struct call {
    struct backup_request request;
    struct backup_store *store;
    enum status status;
    backup_object_cb *cb;
};

static void run_call(struct backup_blocking_call *blocking, uint32_t thread_idx) {
    struct call *call = CONTAINER_OF(blocking, struct call, request.call);
    call->status = call->store->perform(call->store, &call->request, thread_idx);
    if (call->status == STATUS_OK) ++*call->request.progress;
}

static void complete_call(struct backup_blocking_call *blocking) {
    struct call *call = CONTAINER_OF(blocking, struct call, request.call);
    struct backup_request *request = &call->request;
    backup_request_sort_names(request);
    const struct backup_object_result result = {.status = call->status,
                                                .error = buf_text(&request->error),
                                                .bytes = slice_from_buf(&request->received),
                                                .names = (const char *const *)request->names,
                                                .name_count = request->name_count,
                                                .more = request->more};
    if (!blocking->cancelled) call->cb(blocking->owner, &result);
    backup_request_done(request);
    memory_free(call);
}

static void copy_name(char *copy, const char *name) {
    ASSERT_CMP(strlen(name), <, BACKUP_NAME_BYTES_MAX);
    memcpy(copy, name, strlen(name) + 1);
}

static void submit(struct backup_objects *self, const char *name,
                   const struct backup_request *request, backup_object_cb *cb, void *ctx) {
    struct target *target = CONTAINER_OF(self, struct target, objects);
    struct call *call = MEMORY_NEW(struct call);
    *call = (struct call){.request = *request, .store = target->store, .cb = cb};
    call->request.call =
        (struct backup_blocking_call){.run = run_call, .done = complete_call, .owner = ctx};
    call->request.progress = &target->progress;
    copy_name(call->request.name, name);
    backup_blocking_submit(target->blocking, &call->request.call);
}

static void put_object(struct backup_objects *self, const char *name, struct slice bytes,
                       backup_object_cb *cb, void *ctx) {
    submit(self, name, &(struct backup_request){.verb = BACKUP_VERB_PUT, .bytes = bytes}, cb, ctx);
}

static void get_object(struct backup_objects *self, const char *name, struct backup_extent extent,
                       backup_object_cb *cb, void *ctx) {
    submit(self, name, &(struct backup_request){.verb = BACKUP_VERB_GET, .extent = extent}, cb,
           ctx);
}

static void list_objects(struct backup_objects *self, const char *folder, const char *after,
                         backup_object_cb *cb, void *ctx) {
    struct backup_request request = {.verb = BACKUP_VERB_LIST};
    copy_name(request.after, after);
    submit(self, folder, &request, cb, ctx);
}

static void remove_object(struct backup_objects *self, const char *name, backup_object_cb *cb,
                          void *ctx) {
    submit(self, name, &(struct backup_request){.verb = BACKUP_VERB_REMOVE}, cb, ctx);
}

static void cancel_calls(struct backup_objects *self, void *ctx) {
    backup_blocking_cancel(CONTAINER_OF(self, struct target, objects)->blocking, ctx);
}

/* On the caller's thread, before the others exist. Replaces `error`. */
static enum status perform_now(struct backup_store *store, enum backup_verb verb, const char *name,
                               struct buf *error) {
    for (uint32_t attempt = 1;; attempt++) {
        struct backup_request request = {.verb = verb, .bytes = SLICE_LITERAL("probe\n")};
        copy_name(request.name, name);
        const enum status status = store->perform(store, &request, 0);
        buf_assign(error, slice_from_buf(&request.error));
        backup_request_done(&request);
        if (status != STATUS_UNAVAILABLE || attempt == PROBE_ATTEMPTS) return status;
        usleep(attempt * PROBE_PAUSE_US);
    }
}

/* Fencing rests on a put that fails if its name is taken. Some servers ignore that condition. */
static enum status probe_writing(struct backup_store *store, struct buf *error) {
    char name[BACKUP_NAME_BYTES_MAX];
    (void)snprintf(name, sizeof(name), "probe-%016" PRIx64, prng_seed_from_system()); /* fits */
    enum status status = perform_now(store, BACKUP_VERB_PUT, name, error);
    if (status != STATUS_OK && status != STATUS_EXISTS) return status;
    status = perform_now(store, BACKUP_VERB_PUT, name, error);
    /* A writer need not be allowed to delete, and a probe that stays does no harm. */
    struct buf ignored = {0};
    (void)perform_now(store, BACKUP_VERB_REMOVE, name, &ignored);
    buf_done(&ignored);
    if (status != STATUS_OK) return status == STATUS_EXISTS ? STATUS_OK : status;
    buf_printf(error, "the target overwrites objects in spite of If-None-Match, so two writers "
                      "could corrupt it; use a server with conditional writes, or a directory");
    return STATUS_UNSUPPORTED;
}

static enum status probe(struct backup_store *store, enum backup_url_kind kind,
                         const struct backup_target_config *config, struct buf *error) {
    struct buf why = {0};
    const enum status status = config->writes ? probe_writing(store, &why)
                                              : perform_now(store, BACKUP_VERB_LIST, "", &why);
    if (status != STATUS_OK) buf_append(error, slice_from_buf(&why));
    buf_done(&why);
    /* A refusal may pass while our settings stay the same. */
    const bool may_pass = kind == BACKUP_URL_S3 || config->is_lasting;
    return status == STATUS_INVALID && may_pass ? STATUS_UNAVAILABLE : status;
}

static enum status open_store(const struct backup_target_config *config, struct buf *error,
                              enum backup_url_kind *ret_kind, struct backup_store **ret_store) {
    struct backup_url url;
    const char *problem = backup_url_parse(config->url ? config->url : "", &url);
    if (!problem) *ret_kind = url.kind;
    if (!problem && url.kind == BACKUP_URL_DIRECTORY)
        return backup_directory_open(url.path, config, error, ret_store);
    if (!problem && url.kind == BACKUP_URL_S3)
        return backup_s3_open(&url, config, error, ret_store);
    buf_printf(error, "%s", problem ? problem : "a backup needs a directory or s3://BUCKET/PATH");
    return STATUS_INVALID;
}

enum status backup_target_open(struct rpc_loop *loop, const struct backup_target_config *config,
                               struct buf *error, struct backup_objects **ret_objects) {
    struct backup_store *store = NULL;
    enum backup_url_kind kind = BACKUP_URL_DIRECTORY;
    enum status status = open_store(config, error, &kind, &store);
    if (status != STATUS_OK) return status;
    status = probe(store, kind, config, error);
    if (status != STATUS_OK) {
        store->close(store);
        return status;
    }
    struct target *target = MEMORY_NEW(struct target);
    target->objects =
        (struct backup_objects){put_object, get_object, list_objects, remove_object, cancel_calls};
    target->store = store;
    target->blocking = backup_blocking_new(loop, BACKUP_BLOCKING_THREADS_MAX);
    *ret_objects = &target->objects;
    return STATUS_OK;
}

uint64_t backup_target_progress(struct backup_objects *objects) {
    return CONTAINER_OF(objects, struct target, objects)->progress;
}

void backup_target_close(struct backup_objects *objects) {
    if (!objects) return;
    struct target *target = CONTAINER_OF(objects, struct target, objects);
    backup_blocking_free(target->blocking);
    target->store->close(target->store);
    memory_free(target);
}
