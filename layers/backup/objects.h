/* The port to a target: named objects that never change, in a directory or a bucket.
 *
 * - Everything happens on one thread. Any number of calls may be under way, and they complete in
 *   any order. Each calls back once, never from inside the call. A callback may make new calls and
 *   cancel others, but must not free the port.
 * - Names are relative to the target, keep to [a-z0-9./-], and are copied by the call.
 * - An object is visible whole or not at all. Once a put or a removal has completed, it is durable,
 *   and every get and put sees it. A listing may trail: it shows the folder as it was a little
 *   earlier. So only a get proves that an object is missing.
 * - A call is one attempt, in bounded time; retrying.h repeats it. UNAVAILABLE, TIMEOUT, BUSY, IO
 *   and NO_SPACE may pass, and a put or removal that ends so may still take effect. Any other
 *   failure is final, such as INVALID for refused credentials or a missing bucket. */
#ifndef FLOTILLA_BACKUP_OBJECTS_H
#define FLOTILLA_BACKUP_OBJECTS_H

#include "base/slice.h"
#include "base/status.h"

#define BACKUP_NAME_BYTES_MAX 128 /* with the NUL */
#define BACKUP_LIST_NAMES_MAX 1000
#define BACKUP_DIRECTORY_NAMES_MAX 100000 /* each page of a directory costs reading all of it */

/* A part of an object. What lies beyond the object's end is left out, without an error. */
struct backup_extent {
    uint64_t offset;
    uint64_t len; /* above 0 */
};

/* Valid until the callback returns. */
struct backup_object_result {
    enum status status;
    const char *error;        /* unless OK: the reason, for the user, without credentials */
    struct slice bytes;       /* get */
    const char *const *names; /* list: whole names, ascending */
    size_t name_count;        /* at most one of the two bounds above */
    bool more;                /* list: ask again after the last name; there is at least one */
};

typedef void backup_object_cb(void *ctx, const struct backup_object_result *result);

/* An implementation has this as its first member. */
struct backup_objects {
    /* EXISTS if the name is taken. `bytes` is borrowed until the callback or `cancel`. */
    void (*put)(struct backup_objects *self, const char *name, struct slice bytes,
                backup_object_cb *cb, void *ctx);
    /* NOT_FOUND if there is no such object. */
    void (*get)(struct backup_objects *self, const char *name, struct backup_extent extent,
                backup_object_cb *cb, void *ctx);
    /* The objects directly in `folder` ("manifest/") whose whole names sort above `after` ("" for
     * all). A folder that does not exist is empty. */
    void (*list)(struct backup_objects *self, const char *folder, const char *after,
                 backup_object_cb *cb, void *ctx);
    /* OK also if there is no such object. */
    void (*remove)(struct backup_objects *self, const char *name, backup_object_cb *cb, void *ctx);
    /* No call that was made with `ctx` calls back or reads its bytes any more. It may still take
     * effect. */
    void (*cancel)(struct backup_objects *self, void *ctx);
};

#endif
