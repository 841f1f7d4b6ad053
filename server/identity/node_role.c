#include "server/identity/node_role.h"

#include <pthread.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/telemetry/process.h"

#define RECORD_KEY SLICE_LITERAL("\0o")

struct node_role {
    struct storage_engine *engine;
    struct placement_client *placement;
    pthread_t thread;
    pthread_mutex_t mutex; /* guards the rest */
    pthread_cond_t changed;
    struct buf waiting; /* empty: nothing is to be written */
    bool stops;
};

enum status node_role_load(struct storage_engine *engine, struct buf *error, struct buf *ret_copy) {
    const enum status status = storage_get(engine, NULL, STORAGE_META, RECORD_KEY, ret_copy);
    if (status == STATUS_OK || status == STATUS_NOT_FOUND) return STATUS_OK;
    buf_printf(error, "cannot read the node's copy of the cluster's role: %s", status_text(status));
    return status;
}

static void write_copy(const struct node_role *role, struct slice copy) {
    struct storage_batch *batch = storage_batch_new(role->engine);
    storage_batch_put(batch, STORAGE_META, RECORD_KEY, copy);
    const enum status status = storage_write(role->engine, batch, STORAGE_SYNCED);
    if (status != STATUS_OK) fatal("cannot store the cluster's role: %s", status_text(status));
    storage_batch_free(batch);
    placement_client_role_stored(role->placement, copy);
}

/* The caller owns the copy. It is empty when the thread is to end. */
static struct buf await_copy(struct node_role *role) {
    ASSERT(pthread_mutex_lock(&role->mutex) == 0);
    while (role->waiting.len == 0 && !role->stops)
        ASSERT(pthread_cond_wait(&role->changed, &role->mutex) == 0);
    const struct buf copy = role->waiting;
    role->waiting = (struct buf){0};
    ASSERT(pthread_mutex_unlock(&role->mutex) == 0);
    return copy;
}

static void *run(void *ctx) {
    process_name_thread("role");
    for (struct buf copy = await_copy(ctx); copy.len > 0; copy = await_copy(ctx)) {
        write_copy(ctx, slice_from_buf(&copy));
        buf_done(&copy);
    }
    return NULL;
}

struct node_role *node_role_new(struct storage_engine *engine, struct placement_client *placement) {
    struct node_role *role = MEMORY_NEW(struct node_role);
    role->engine = engine;
    role->placement = placement;
    ASSERT(pthread_mutex_init(&role->mutex, NULL) == 0);
    ASSERT(pthread_cond_init(&role->changed, NULL) == 0);
    if (pthread_create(&role->thread, NULL, run, role) != 0)
        fatal("cannot start the thread for the role; raise the limit on threads (ulimit -u)");
    return role;
}

void node_role_free(struct node_role *role) {
    if (!role) return;
    ASSERT(pthread_mutex_lock(&role->mutex) == 0);
    role->stops = true;
    ASSERT(pthread_cond_signal(&role->changed) == 0);
    ASSERT(pthread_mutex_unlock(&role->mutex) == 0);
    ASSERT(pthread_join(role->thread, NULL) == 0);
    ASSERT(pthread_cond_destroy(&role->changed) == 0);
    ASSERT(pthread_mutex_destroy(&role->mutex) == 0);
    memory_free(role);
}

void node_role_store(struct node_role *role, struct slice copy) {
    ASSERT(copy.len > 0);
    ASSERT(pthread_mutex_lock(&role->mutex) == 0);
    buf_assign(&role->waiting, copy);
    ASSERT(pthread_cond_signal(&role->changed) == 0);
    ASSERT(pthread_mutex_unlock(&role->mutex) == 0);
}
