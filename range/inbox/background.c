/* Work beside the turns of the workers: what takes so long that all other ranges of a worker would
 * wait for it.
 *
 * A worker hands a job over; `run` is called once, on a thread of range_store_run_background (or by
 * whoever calls range_store_work), and then `done` in a later turn of the worker, any number of
 * turns later. In between the worker goes on with whatever comes: so `run` may touch only what
 * belongs to the job, and the engine, and what the job consists of must stay until `done`. If the
 * store is closed before that, `done` is never called; no thread runs anything then, and the owner
 * frees what it has. An engine that fails ends the process, as on a worker's thread. */
#include "range/inbox/internal.h"

#include "base/assert.h"
#include "base/mutex.h"

void range_background_init(struct range_background *background) {
    ASSERT(pthread_mutex_init(&background->lock, NULL) == 0);
    ASSERT(pthread_cond_init(&background->changed, NULL) == 0);
    list_init(&background->jobs);
}

void range_background_done(struct range_background *background) {
    ASSERT(pthread_cond_destroy(&background->changed) == 0);
    ASSERT(pthread_mutex_destroy(&background->lock) == 0);
}

void range_background_stop(struct range_background *background) {
    mutex_lock(&background->lock);
    background->stopped = true;
    ASSERT(pthread_cond_broadcast(&background->changed) == 0);
    mutex_unlock(&background->lock);
}

void range_background_submit(struct range_worker *worker, struct range_job *job,
                             void (*run)(struct range_job *job),
                             void (*done)(struct range_job *job)) {
    struct range_background *background = worker->store->background;
    ASSERT(!job->busy);
    *job = (struct range_job){.run = run, .done = done, .busy = true, .worker = worker};
    list_init(&job->link);
    mutex_lock(&background->lock);
    list_push_back(&background->jobs, &job->link);
    ASSERT(pthread_cond_signal(&background->changed) == 0);
    mutex_unlock(&background->lock);
}

void range_background_finish(struct range_job *job) {
    ASSERT(job->busy);
    job->busy = false;
    job->done(job);
}

void range_background_forget(struct range_job *job) {
    if (!job->busy) return;
    mutex_lock(&job->worker->store->background->lock);
    list_remove(&job->link);
    mutex_unlock(&job->worker->store->background->lock);
}

static void run(struct range_job *job) {
    job->run(job);
    range_inbox_job(job->worker, job);
}

bool range_background_has_job(struct range_store *store) {
    mutex_lock(&store->background->lock);
    bool has = !list_empty(&store->background->jobs);
    mutex_unlock(&store->background->lock);
    return has;
}

bool range_background_run_job(struct range_store *store) {
    mutex_lock(&store->background->lock);
    struct list_node *first = list_pop_front(&store->background->jobs);
    mutex_unlock(&store->background->lock);
    if (first) run(CONTAINER_OF(first, struct range_job, link));
    return first != NULL;
}

/* NULL: the store stops. What still waits then is nobody's business any more. */
static struct range_job *wait_for_job(struct range_background *background) {
    struct list_node *first = NULL;
    mutex_lock(&background->lock);
    while (!background->stopped && (first = list_pop_front(&background->jobs)) == NULL)
        ASSERT(pthread_cond_wait(&background->changed, &background->lock) == 0);
    mutex_unlock(&background->lock);
    return first ? CONTAINER_OF(first, struct range_job, link) : NULL;
}

void range_store_run_background(struct range_store *store) {
    struct range_job *job;
    while ((job = wait_for_job(store->background)) != NULL)
        run(job);
}
