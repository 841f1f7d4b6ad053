#include "layers/backup/retrying.h"

#include "base/memory.h"
#include "base/numbers.h"

#define PAUSE_US_MIN 50000
#define PAUSE_US_MAX 5000000

enum verb { PUT, COMPARE, GET, LIST, REMOVE };
enum stage { SENT, FAILED, PAUSING };

struct call {
    struct call *next;
    struct backup_retrying *owner;
    enum verb verb;
    enum stage stage;
    char *name, *after;
    struct slice bytes;
    struct backup_extent extent;
    backup_object_cb *cb;
    void *ctx;
    char *error; /* of the last attempt that failed */
    uint64_t paused_us, due_us;
};

struct backup_retrying {
    struct backup_objects objects;
    struct backup_objects *inner;
    uint64_t patience_us;
    struct call *calls;
};

static backup_object_cb on_result;

static void attempt(struct call *call) {
    struct backup_objects *inner = call->owner->inner;
    call->stage = SENT;
    switch (call->verb) {
    case PUT:
        inner->put(inner, call->name, call->bytes, on_result, call);
        break;
    case COMPARE:
    case GET:
        inner->get(inner, call->name, call->extent, on_result, call);
        break;
    case LIST:
        inner->list(inner, call->name, call->after, on_result, call);
        break;
    case REMOVE:
        inner->remove(inner, call->name, on_result, call);
        break;
    }
}

static void call_free(struct call *call) {
    struct call **link = &call->owner->calls;
    while (*link != call)
        link = &(*link)->next;
    *link = call->next;
    memory_free(call->name);
    memory_free(call->after);
    memory_free(call->error);
    memory_free(call);
}

static bool may_pass(enum status status) {
    return status == STATUS_UNAVAILABLE || status == STATUS_TIMEOUT || status == STATUS_BUSY ||
           status == STATUS_IO || status == STATUS_NO_SPACE;
}

static struct backup_object_result compare(const struct call *call,
                                           const struct backup_object_result *found) {
    if (found->status != STATUS_OK) return *found;
    if (slice_equal(found->bytes, call->bytes))
        return (struct backup_object_result){.status = STATUS_OK};
    return (struct backup_object_result){.status = STATUS_EXISTS, .error = "it already exists"};
}

static void on_result(void *ctx, const struct backup_object_result *result) {
    static const struct backup_object_result pruned = {
        .status = STATUS_BUSY, .error = "an object was removed while it was being stored"};
    struct call *call = ctx;
    if (call->verb == COMPARE && result->status == STATUS_NOT_FOUND) {
        call->verb = PUT;
        result = &pruned;
    }
    if (may_pass(result->status) && call->paused_us < call->owner->patience_us) {
        memory_free(call->error);
        call->error = memory_copy_text(result->error);
        call->stage = FAILED;
    } else if (call->verb == PUT && result->status == STATUS_EXISTS) {
        call->verb = COMPARE;
        call->extent.len = call->bytes.len + 1;
        attempt(call);
    } else {
        struct backup_object_result final = call->verb == COMPARE ? compare(call, result) : *result;
        backup_object_cb *cb = call->cb;
        void *cb_ctx = call->ctx;
        call_free(call);
        cb(cb_ctx, &final);
    }
}

static void begin(struct backup_objects *self, const char *name, struct call fields) {
    struct call *call = MEMORY_NEW(struct call);
    *call = fields;
    call->owner = (struct backup_retrying *)self;
    call->name = memory_copy_text(name);
    call->next = call->owner->calls;
    call->owner->calls = call;
    attempt(call);
}

static void put(struct backup_objects *self, const char *name, struct slice bytes,
                backup_object_cb *cb, void *ctx) {
    begin(self, name, (struct call){.verb = PUT, .bytes = bytes, .cb = cb, .ctx = ctx});
}

static void get(struct backup_objects *self, const char *name, struct backup_extent extent,
                backup_object_cb *cb, void *ctx) {
    begin(self, name, (struct call){.verb = GET, .extent = extent, .cb = cb, .ctx = ctx});
}

static void list(struct backup_objects *self, const char *folder, const char *after,
                 backup_object_cb *cb, void *ctx) {
    begin(self, folder,
          (struct call){.verb = LIST, .after = memory_copy_text(after), .cb = cb, .ctx = ctx});
}

static void remove_object(struct backup_objects *self, const char *name, backup_object_cb *cb,
                          void *ctx) {
    begin(self, name, (struct call){.verb = REMOVE, .cb = cb, .ctx = ctx});
}

static void cancel(struct backup_objects *self, void *ctx) {
    struct backup_retrying *retrying = (struct backup_retrying *)self;
    for (struct call *call = retrying->calls, *next; call; call = next) {
        next = call->next;
        if (call->ctx != ctx) continue;
        retrying->inner->cancel(retrying->inner, call);
        call_free(call);
    }
}

struct backup_retrying *backup_retrying_new(struct backup_objects *inner, uint64_t patience_us) {
    struct backup_retrying *retrying = MEMORY_NEW(struct backup_retrying);
    retrying->objects = (struct backup_objects){put, get, list, remove_object, cancel};
    retrying->inner = inner;
    retrying->patience_us = patience_us;
    return retrying;
}

void backup_retrying_free(struct backup_retrying *retrying) {
    if (!retrying) return;
    while (retrying->calls)
        cancel(&retrying->objects, retrying->calls->ctx);
    memory_free(retrying);
}

struct backup_objects *backup_retrying_objects(struct backup_retrying *retrying) {
    return &retrying->objects;
}

uint64_t backup_retrying_tick(struct backup_retrying *retrying, uint64_t now_us) {
    uint64_t due_us = UINT64_MAX;
    for (struct call *call = retrying->calls; call; call = call->next) {
        if (call->stage == FAILED) {
            uint64_t pause_us = min_u64(PAUSE_US_MIN + call->paused_us, PAUSE_US_MAX);
            call->paused_us += pause_us;
            call->due_us = now_us + pause_us;
            call->stage = PAUSING;
        }
        if (call->stage != PAUSING) continue;
        if (call->due_us <= now_us)
            attempt(call);
        else
            due_us = min_u64(due_us, call->due_us);
    }
    return due_us;
}

const char *backup_retrying_trouble(const struct backup_retrying *retrying) {
    for (const struct call *call = retrying->calls; call; call = call->next)
        if (call->error) return call->error;
    return NULL;
}
