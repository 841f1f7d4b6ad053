/* Work beside the turns of the workers: what takes so long that all other ranges of a worker would
 * wait for it.
 *
 * A worker hands a job over; `run` is called once, on a thread of range_store_run_background (or by
 * whoever calls range_store_work), and then `done` in a later turn of the worker, any number of
 * turns later. In between the worker goes on with whatever comes: so `run` may touch only what
 * belongs to the job, and the engine, and what the job consists of must stay until `done`. If the
 * store is closed before that, `done` is never called; no thread runs anything then, and the owner
 * frees what it has. An engine that fails ends the process, as on a worker's thread. */
#ifndef FLOTILLA_RANGE_BACKGROUND_H
#define FLOTILLA_RANGE_BACKGROUND_H

#include <pthread.h>
#include <stdbool.h>

#include "base/containers/list.h"

struct range_store;
struct range_worker;

struct range_job {
    void (*run)(struct range_job *job);
    void (*done)(struct range_job *job);
    bool busy;             /* handed over, `done` yet to come; the worker's */
    struct list_node link; /* store->background.jobs, while nobody runs it */
    struct range_worker *worker;
};

/* Of a store: the jobs that wait, in the order in which they came. */
struct range_background {
    pthread_mutex_t lock; /* of all below */
    pthread_cond_t changed;
    struct list_node jobs;
    bool stopped;
};

void range_background_init(struct range_background *background);
void range_background_done(struct range_background *background);
void range_background_stop(struct range_background *background);

/* By the worker. Not while the job is busy. */
void range_background_submit(struct range_worker *worker, struct range_job *job,
                             void (*run)(struct range_job *job),
                             void (*done)(struct range_job *job));
/* The worker's turn has found that the job has run. */
void range_background_finish(struct range_job *job);
/* Before a job is freed: it is not busy, or the store is closed and nobody runs anything. */
void range_background_forget(struct range_job *job);

#endif
