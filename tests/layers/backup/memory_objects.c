#include "tests/layers/backup/memory_objects.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"

enum verb { PUT, GET, LIST, REMOVE };

struct memory_call {
    struct memory_call *next;
    enum verb verb;
    char name[BACKUP_NAME_BYTES_MAX], after[BACKUP_NAME_BYTES_MAX];
    struct buf bytes;
    struct backup_extent extent;
    backup_object_cb *cb; /* NULL if nobody waits */
    void *ctx;
    bool scheduled;
    uint64_t due_us;
};

static void copy_name(char *to, const char *name) {
    size_t len = strlen(name);
    ASSERT(len < BACKUP_NAME_BYTES_MAX);
    ASSERT(strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789./-") == len);
    memcpy(to, name, len + 1);
}

static size_t lower_bound(const struct memory_objects *store, const char *name) {
    size_t low = 0, high = store->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (strcmp(store->items[middle].name, name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct buf *memory_objects_find(struct memory_objects *store, const char *name) {
    size_t idx = lower_bound(store, name);
    bool found = idx < store->count && strcmp(store->items[idx].name, name) == 0;
    return found ? &store->items[idx].bytes : NULL;
}

void memory_objects_set(struct memory_objects *store, const char *name, struct slice bytes) {
    struct memory_object object = {.bytes = buf_from_slice(bytes)};
    copy_name(object.name, name);
    memory_objects_erase(store, object.name);
    size_t idx = lower_bound(store, object.name);
    MEMORY_RESERVE(store->items, store->cap, store->count + 1);
    memmove(store->items + idx + 1, store->items + idx, (store->count++ - idx) * sizeof object);
    store->items[idx] = object;
}

void memory_objects_erase(struct memory_objects *store, const char *name) {
    if (!memory_objects_find(store, name)) return;
    size_t idx = lower_bound(store, name);
    struct memory_object *object = &store->items[idx];
    buf_done(&object->bytes);
    memmove(object, object + 1, (--store->count - idx) * sizeof *object);
}

static struct memory_call *begin(struct backup_objects *self, enum verb verb, const char *name,
                                 backup_object_cb *cb, void *ctx) {
    struct memory_objects *store = (struct memory_objects *)self;
    struct memory_call *call = MEMORY_NEW(struct memory_call), **link = &store->calls;
    *call = (struct memory_call){.verb = verb, .cb = cb, .ctx = ctx};
    copy_name(call->name, name);
    while (*link)
        link = &(*link)->next;
    *link = call;
    store->calls_made++;
    return call;
}

static void put(struct backup_objects *self, const char *name, struct slice bytes,
                backup_object_cb *cb, void *ctx) {
    begin(self, PUT, name, cb, ctx)->bytes = buf_from_slice(bytes);
}

static void get(struct backup_objects *self, const char *name, struct backup_extent extent,
                backup_object_cb *cb, void *ctx) {
    ASSERT(extent.len > 0);
    begin(self, GET, name, cb, ctx)->extent = extent;
}

static void list(struct backup_objects *self, const char *folder, const char *after,
                 backup_object_cb *cb, void *ctx) {
    copy_name(begin(self, LIST, folder, cb, ctx)->after, after);
}

static void remove_object(struct backup_objects *self, const char *name, backup_object_cb *cb,
                          void *ctx) {
    begin(self, REMOVE, name, cb, ctx);
}

static void cancel(struct backup_objects *self, void *ctx) {
    for (struct memory_call *call = ((struct memory_objects *)self)->calls; call; call = call->next)
        if (call->ctx == ctx) call->cb = NULL;
}

static void answer(const struct memory_call *call, enum status status) {
    struct backup_object_result result = {.status = status, .error = status_text(status)};
    if (call->cb) call->cb(call->ctx, &result);
}

static void store_object(struct memory_objects *store, const struct memory_call *call) {
    memory_objects_set(store, call->name, slice_from_buf(&call->bytes));
    store->items[lower_bound(store, call->name)].put = ++store->puts;
}

/* A listing is the folder at one moment. So if it lacks this object, it has all earlier ones. */
static void remove_from_folder(struct memory_objects *store, const char *name) {
    const size_t folder_len = strcspn(name, "/");
    memory_objects_erase(store, name);
    for (size_t i = 0; i < store->count; i++)
        if (strncmp(store->items[i].name, name, folder_len) == 0) store->items[i].put = 0;
}

static bool is_listed(const struct memory_objects *store, const struct memory_object *object) {
    return object->put == 0 || object->put + store->faults.unlisted_puts <= store->puts;
}

static enum status do_put(struct memory_objects *store, const struct memory_call *call) {
    if (store->faults.full) return STATUS_NO_SPACE;
    if (memory_objects_find(store, call->name)) return STATUS_EXISTS;
    store_object(store, call);
    if (store->twin) store_object(store->twin, call);
    return STATUS_OK;
}

static void do_get(struct memory_objects *store, struct memory_call *call) {
    const char *unreadable = store->faults.unreadable;
    if (unreadable && strncmp(call->name, unreadable, strlen(unreadable)) == 0) {
        answer(call, STATUS_IO);
        return;
    }
    const struct buf *found = memory_objects_find(store, call->name);
    if (!found) {
        answer(call, STATUS_NOT_FOUND);
        return;
    }
    uint64_t offset = call->extent.offset;
    if (offset < found->len)
        buf_assign(&call->bytes, slice_make(found->data + offset,
                                            min_u64(call->extent.len, found->len - offset)));
    store->bytes_read += call->bytes.len;
    call->cb(call->ctx, &(struct backup_object_result){.bytes = slice_from_buf(&call->bytes)});
}

static void do_list(const struct memory_objects *store, const struct memory_call *call) {
    const char *names[BACKUP_LIST_NAMES_MAX];
    struct backup_object_result result = {.names = names};
    size_t page = store->faults.page_names ? store->faults.page_names : BACKUP_LIST_NAMES_MAX;
    size_t folder_len = strlen(call->name);
    const char *from = strcmp(call->after, call->name) > 0 ? call->after : call->name;
    for (size_t i = lower_bound(store, from); i < store->count && !result.more; i++) {
        const char *name = store->items[i].name;
        if (strncmp(name, call->name, folder_len) != 0) break;
        if (strchr(name + folder_len, '/') || strcmp(name, call->after) <= 0) continue;
        if (!is_listed(store, &store->items[i])) continue;
        result.more = result.name_count == page;
        if (!result.more) names[result.name_count++] = name;
    }
    call->cb(call->ctx, &result);
}

static void perform(struct memory_objects *store, struct memory_call *call) {
    if (call->verb == PUT) {
        answer(call, do_put(store, call));
    } else if (call->verb == REMOVE) {
        remove_from_folder(store, call->name);
        if (store->twin) remove_from_folder(store->twin, call->name);
        answer(call, STATUS_OK);
    } else if (call->cb && call->verb == GET) {
        do_get(store, call);
    } else if (call->cb) {
        do_list(store, call);
    }
}

/* False if the call has yet to take effect. */
static bool complete(struct memory_objects *store, struct memory_call *call) {
    const struct memory_faults *faults = &store->faults;
    double draw = prng_unit(&store->prng);
    if (draw < faults->refused) {
        answer(call, STATUS_UNAVAILABLE);
        return true;
    }
    if (call->cb && draw < faults->refused + faults->late + faults->reply_lost) {
        answer(call, STATUS_TIMEOUT);
        call->cb = NULL;
        call->scheduled = false;
        if (draw < faults->refused + faults->late) return false;
    }
    perform(store, call);
    return true;
}

static void drop(struct memory_call **link) {
    struct memory_call *call = *link;
    *link = call->next;
    buf_done(&call->bytes);
    memory_free(call);
}

uint64_t memory_objects_tick(struct memory_objects *store, uint64_t now_us) {
    for (struct memory_call *call = store->calls; call; call = call->next) {
        if (call->scheduled) continue;
        call->due_us = now_us + prng_between(&store->prng, 0, store->faults.delay_us_max);
        call->scheduled = true;
    }
    uint64_t due_us = UINT64_MAX;
    for (struct memory_call **link = &store->calls; *link;) {
        struct memory_call *call = *link;
        if (call->scheduled && call->due_us <= now_us && complete(store, call)) {
            drop(link);
        } else {
            due_us = min_u64(due_us, call->scheduled ? call->due_us : now_us);
            link = &call->next;
        }
    }
    return due_us;
}

struct memory_objects *memory_objects_new(uint64_t seed) {
    struct memory_objects *store = MEMORY_NEW(struct memory_objects);
    store->objects = (struct backup_objects){put, get, list, remove_object, cancel};
    prng_init(&store->prng, seed);
    return store;
}

struct memory_objects *memory_objects_copy(const struct memory_objects *store) {
    struct memory_objects *copy = memory_objects_new(store->calls_made);
    for (size_t i = 0; i < store->count; i++)
        memory_objects_set(copy, store->items[i].name, slice_from_buf(&store->items[i].bytes));
    return copy;
}

void memory_objects_free(struct memory_objects *store) {
    if (!store) return;
    while (store->calls)
        drop(&store->calls);
    for (size_t i = 0; i < store->count; i++)
        buf_done(&store->items[i].bytes);
    memory_free(store->items);
    memory_free(store);
}
