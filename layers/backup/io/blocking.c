#include "layers/backup/io/blocking.h"

#include <signal.h>

#include "base/memory.h"
#include "base/mutex.h"

struct worker {
    struct backup_blocking *blocking;
    pthread_t thread;
};

struct backup_blocking {
    struct rpc_loop *loop;
    struct rpc_task deliver;
    struct worker workers[BACKUP_BLOCKING_THREADS_MAX];
    uint32_t thread_count;

    pthread_mutex_t mutex; /* guards what follows */
    pthread_cond_t submitted, returned;
    struct list_node waiting, running, finished;
    bool closed;
};

static struct backup_blocking_call *call_of(struct list_node *node) {
    return CONTAINER_OF(node, struct backup_blocking_call, node);
}

static void *work(void *argument) {
    struct worker *worker = argument;
    struct backup_blocking *blocking = worker->blocking;
    mutex_lock(&blocking->mutex);
    while (!blocking->closed || !list_empty(&blocking->waiting)) {
        struct list_node *node = list_pop_front(&blocking->waiting);
        if (!node) {
            ASSERT(pthread_cond_wait(&blocking->submitted, &blocking->mutex) == 0);
            continue;
        }
        list_push_back(&blocking->running, node);
        mutex_unlock(&blocking->mutex);
        struct backup_blocking_call *call = call_of(node);
        if (!call->cancelled) call->run(call, (uint32_t)(worker - blocking->workers));
        mutex_lock(&blocking->mutex);
        list_remove(node);
        list_push_back(&blocking->finished, node);
        ASSERT(pthread_cond_signal(&blocking->returned) == 0);
        rpc_loop_post(blocking->loop, &blocking->deliver);
    }
    mutex_unlock(&blocking->mutex);
    return NULL;
}

/* A call stays in its list until its turn, because an earlier one may cancel it. */
static bool complete_one(struct backup_blocking *blocking) {
    mutex_lock(&blocking->mutex);
    struct list_node *node = list_pop_front(&blocking->finished);
    mutex_unlock(&blocking->mutex);
    if (!node) return false;
    call_of(node)->done(call_of(node));
    return true;
}

static void deliver(struct rpc_task *task) {
    struct backup_blocking *blocking = CONTAINER_OF(task, struct backup_blocking, deliver);
    if (blocking->closed) {
        memory_free(blocking);
        return;
    }
    for (uint32_t i = 0; i < BACKUP_BLOCKING_THREADS_MAX; i++)
        if (!complete_one(blocking)) return;
    rpc_loop_post(blocking->loop, task);
}

struct backup_blocking *backup_blocking_new(struct rpc_loop *loop, uint32_t thread_count) {
    ASSERT_CMP(thread_count, <=, BACKUP_BLOCKING_THREADS_MAX);
    struct backup_blocking *blocking = MEMORY_NEW(struct backup_blocking);
    *blocking = (struct backup_blocking){.loop = loop,
                                         .deliver.run = deliver,
                                         .thread_count = thread_count,
                                         .mutex = PTHREAD_MUTEX_INITIALIZER,
                                         .submitted = PTHREAD_COND_INITIALIZER,
                                         .returned = PTHREAD_COND_INITIALIZER};
    list_init(&blocking->waiting);
    list_init(&blocking->running);
    list_init(&blocking->finished);
    /* The threads inherit this mask, and so leave signals to the program. */
    sigset_t all, before;
    sigfillset(&all);
    ASSERT(pthread_sigmask(SIG_SETMASK, &all, &before) == 0);
    for (uint32_t i = 0; i < thread_count; i++) {
        struct worker *worker = &blocking->workers[i];
        worker->blocking = blocking;
        ASSERT(pthread_create(&worker->thread, NULL, work, worker) == 0);
    }
    ASSERT(pthread_sigmask(SIG_SETMASK, &before, NULL) == 0);
    return blocking;
}

static bool cancel_in(const struct backup_blocking *blocking, struct list_node *calls,
                      const void *owner) {
    bool found = false;
    LIST_FOR_EACH (node, calls) {
        if (!blocking->closed && call_of(node)->owner != owner) continue;
        call_of(node)->cancelled = true;
        found = true;
    }
    return found;
}

void backup_blocking_cancel(struct backup_blocking *blocking, const void *owner) {
    mutex_lock(&blocking->mutex);
    cancel_in(blocking, &blocking->waiting, owner);
    cancel_in(blocking, &blocking->finished, owner);
    while (cancel_in(blocking, &blocking->running, owner))
        ASSERT(pthread_cond_wait(&blocking->returned, &blocking->mutex) == 0);
    mutex_unlock(&blocking->mutex);
}

void backup_blocking_free(struct backup_blocking *blocking) {
    if (!blocking) return;
    mutex_lock(&blocking->mutex);
    blocking->closed = true;
    ASSERT(pthread_cond_broadcast(&blocking->submitted) == 0);
    mutex_unlock(&blocking->mutex);
    backup_blocking_cancel(blocking, NULL);
    for (uint32_t i = 0; i < blocking->thread_count; i++)
        ASSERT(pthread_join(blocking->workers[i].thread, NULL) == 0);
    while (complete_one(blocking)) {
    }
    /* A posted task cannot be taken back, so it frees the memory in that case. */
    if (!blocking->deliver.queued) memory_free(blocking);
}

void backup_blocking_submit(struct backup_blocking *blocking, struct backup_blocking_call *call) {
    mutex_lock(&blocking->mutex);
    list_push_back(&blocking->waiting, &call->node);
    ASSERT(pthread_cond_signal(&blocking->submitted) == 0);
    mutex_unlock(&blocking->mutex);
}
