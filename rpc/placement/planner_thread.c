#include "rpc/placement/planner_thread.h"

#include "base/memory.h"
#include "base/mutex.h"

struct placement_planner_thread {
    pthread_t id;
    pthread_mutex_t lock; /* of the two fields below */
    pthread_cond_t changed;
    struct placement_round *round; /* to be run; NULL: none */
    bool stopping;
};

/* NULL: the thread is to end. */
static struct placement_round *await_round(struct placement_planner_thread *thread) {
    mutex_lock(&thread->lock);
    while (!thread->round && !thread->stopping)
        ASSERT(pthread_cond_wait(&thread->changed, &thread->lock) == 0);
    struct placement_round *round = thread->stopping ? NULL : thread->round;
    thread->round = NULL;
    mutex_unlock(&thread->lock);
    return round;
}

static void *run(void *ctx) {
    struct placement_round *round;
    while ((round = await_round(ctx)))
        placement_round_run(round);
    return NULL;
}

static void start_round(void *ctx, struct placement_round *round) {
    struct placement_planner_thread *thread = ctx;
    mutex_lock(&thread->lock);
    ASSERT(!thread->round);
    thread->round = round;
    mutex_unlock(&thread->lock);
    ASSERT(pthread_cond_signal(&thread->changed) == 0);
}

struct placement_planner_thread *placement_planner_thread_new(struct placement_driver *driver) {
    struct placement_planner_thread *thread = MEMORY_NEW(struct placement_planner_thread);
    ASSERT(pthread_mutex_init(&thread->lock, NULL) == 0);
    ASSERT(pthread_cond_init(&thread->changed, NULL) == 0);
    if (pthread_create(&thread->id, NULL, run, thread) != 0)
        fatal("cannot start the planner's thread: raise the limit on threads or on memory");
    placement_driver_delegate_rounds(driver, start_round, thread);
    return thread;
}

void placement_planner_thread_free(struct placement_planner_thread *thread) {
    if (!thread) return;
    mutex_lock(&thread->lock);
    thread->stopping = true;
    mutex_unlock(&thread->lock);
    ASSERT(pthread_cond_signal(&thread->changed) == 0);
    ASSERT(pthread_join(thread->id, NULL) == 0);
    ASSERT(pthread_cond_destroy(&thread->changed) == 0);
    ASSERT(pthread_mutex_destroy(&thread->lock) == 0);
    memory_free(thread);
}
