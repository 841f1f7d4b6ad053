/* The event loop.
 *
 * Posting. `posted` is a stack that any thread pushes to and the loop takes as a whole. The loop
 * sets `sleeping` before it blocks and then looks at the stack once more; a poster pushes and then
 * takes `sleeping` away. Whatever the interleaving, either the loop sees the task or the poster
 * sees the sleeper and wakes it, once (both sides use sequentially consistent operations).
 *
 * Waking. The core has no call for it, but an empty batch on any call completes at once: the loop
 * keeps a call on a channel that leads nowhere for this. */
#include "rpc/grpc/loop.h"

#include <errno.h>
#include <grpc/support/time.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>

#include "base/access/caller.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/memory.h"
#include "base/telemetry/process.h"
#include "rpc/grpc/client_name.h"
#include "rpc/grpc/compat/compat.h"
#include "rpc/grpc/core.h"
#include "rpc/grpc/loop_activities.h"
#include "rpc/grpc/server/first_loop.h"
#include "rpc/limits.h"
#include "rpc/metrics.h"
#include "rpc/security/authenticate.h"
#include "rpc/security/tls/tls_internal.h"

/* How long rpc_loop_free waits for the core to give everything back. */
#define LOOP_SETTLE_US 10000000u

struct rpc_loop {
    grpc_completion_queue *queue;
    grpc_channel *wake_channel; /* leads nowhere; carries wake_call */
    grpc_call *wake_call;
    struct rpc_tag wake_tag;
    const struct clock *clock;
    _Atomic(struct rpc_task *) posted; /* newest first */
    _Atomic bool sleeping;             /* blocked, or about to block after one more look */
    _Atomic bool stopping;
    _Atomic(const void *) thread; /* marks the thread in rpc_loop_run; NULL: not running */
    pthread_t spawned;
    bool has_spawned; /* from rpc_loop_spawn to rpc_loop_join */
    struct rpc_authenticator authenticator;
    struct heap timers;
    struct list_node hooks, last_hooks, idle_hooks;
    struct list_node *next_hook; /* cursor of the running walk, so that a hook may remove others */
    size_t held;                 /* rpc_loop_hold minus rpc_loop_release */
    bool in_turn;
    struct rpc_tls *tls;                   /* owned; NULL: plaintext */
    struct rpc_activity_table *activities; /* borrowed; NULL: none */
    struct caller self;                    /* only its name is set */
};

/* Its address is different in every thread. */
static _Thread_local char thread_marker;

static void wake_done(struct rpc_tag *tag, bool ok) {
    /* The wake-up is the coming home itself. */
}

static void dispatch(const grpc_event *event) {
    struct rpc_tag *tag = event->tag;
    tag->done(tag, event->success != 0);
}

static void open_queue(struct rpc_loop *loop, grpc_cq_polling_type polling) {
    const grpc_completion_queue_attributes attributes = {.version = GRPC_CQ_CURRENT_VERSION,
                                                         .cq_completion_type = GRPC_CQ_NEXT,
                                                         .cq_polling_type = polling};
    loop->queue = grpc_completion_queue_create(grpc_completion_queue_factory_lookup(&attributes),
                                               &attributes, NULL);
    loop->wake_channel =
        grpc_lame_client_channel_create("wake", GRPC_STATUS_UNAVAILABLE, "only for wake-ups");
    loop->wake_call = grpc_channel_create_call(loop->wake_channel, NULL, GRPC_PROPAGATE_DEFAULTS,
                                               loop->queue, grpc_slice_from_static_string("/wake"),
                                               NULL, gpr_inf_future(GPR_CLOCK_MONOTONIC), NULL);
}

static void close_queue(struct rpc_loop *loop) {
    grpc_call_unref(loop->wake_call);
    grpc_channel_destroy(loop->wake_channel);
    grpc_completion_queue_shutdown(loop->queue);
    grpc_event event;
    do {
        event = grpc_completion_queue_next(loop->queue, gpr_inf_future(GPR_CLOCK_MONOTONIC), NULL);
        if (event.type == GRPC_OP_COMPLETE) dispatch(&event);
    } while (event.type != GRPC_QUEUE_SHUTDOWN);
    grpc_completion_queue_destroy(loop->queue);
}

struct rpc_loop *rpc_loop_new(void) {
    rpc_core_init();
    struct rpc_loop *loop = MEMORY_NEW(struct rpc_loop);
    loop->clock = clock_system();
    open_queue(loop, GRPC_CQ_DEFAULT_POLLING);
    loop->wake_tag.done = wake_done;
    rpc_authenticator_init(&loop->authenticator);
    list_init(&loop->hooks);
    list_init(&loop->last_hooks);
    list_init(&loop->idle_hooks);
    loop->next_hook = &loop->hooks;
    return loop;
}

void rpc_loop_take_no_connections(struct rpc_loop *loop) {
    ASSERT(!rpc_loop_running(loop) && loop->held == 0);
    close_queue(loop);
    open_queue(loop, GRPC_CQ_NON_LISTENING);
}

void rpc_loop_take_tls(struct rpc_loop *loop, struct rpc_tls *tls) {
    ASSERT(!loop->tls);
    loop->tls = tls;
    if (tls) rpc_tls_watch(tls, loop);
}

void rpc_loop_set_activities(struct rpc_loop *loop, struct rpc_activity_table *table) {
    loop->activities = table;
}

struct rpc_activity_table *rpc_loop_activities(const struct rpc_loop *loop) {
    return loop->activities;
}

struct rpc_tls *rpc_loop_tls(const struct rpc_loop *loop) {
    return loop->tls;
}

void rpc_loop_set_client_name(struct rpc_loop *loop, const char *name) {
    loop->self = caller_make(SLICE_EMPTY, SLICE_EMPTY, slice_from_text(name));
}

const char *rpc_loop_client_name(const struct rpc_loop *loop) {
    return loop->self.name;
}

grpc_completion_queue *rpc_loop_queue(struct rpc_loop *loop) {
    return loop->queue;
}

void rpc_loop_hold(struct rpc_loop *loop) {
    loop->held++;
}

struct rpc_authenticator *rpc_loop_authenticator(struct rpc_loop *loop) {
    return &loop->authenticator;
}

void rpc_loop_release(struct rpc_loop *loop) {
    ASSERT_CMP(loop->held, >, 0);
    loop->held--;
}

bool rpc_loop_running(const struct rpc_loop *loop) {
    return loop->in_turn || atomic_load(&loop->thread) != NULL;
}

bool rpc_loop_on_thread(const struct rpc_loop *loop) {
    const void *thread = atomic_load(&loop->thread);
    return thread == NULL || thread == &thread_marker;
}

uint64_t rpc_loop_now_us(const struct rpc_loop *loop) {
    return clock_monotonic_us(loop->clock);
}

/* ---- tasks ---- */

static void wake(struct rpc_loop *loop) {
    if (!atomic_exchange(&loop->sleeping, false)) return;
    metric_add(&metric_rpc_loop_wakes_total, 1);
    rpc_start_batch(loop->wake_call, NULL, 0, &loop->wake_tag);
}

void rpc_loop_post(struct rpc_loop *loop, struct rpc_task *task) {
    if (atomic_exchange(&task->queued, true)) return;
    struct rpc_task *head = atomic_load(&loop->posted);
    do {
        task->next = head;
    } while (!atomic_compare_exchange_weak(&loop->posted, &head, task));
    wake(loop);
}

struct call_task {
    struct rpc_task task;
    void (*fn)(void *ctx);
    void *ctx;
};

static void call_task_run(struct rpc_task *task) {
    struct call_task *call = CONTAINER_OF(task, struct call_task, task);
    call->fn(call->ctx);
    memory_free(call);
}

void rpc_loop_call(struct rpc_loop *loop, void (*fn)(void *ctx), void *ctx) {
    struct call_task *call = MEMORY_NEW(struct call_task);
    call->task.run = call_task_run;
    call->fn = fn;
    call->ctx = ctx;
    rpc_loop_post(loop, &call->task);
}

struct awaited_task {
    struct call_task call;
    sem_t done;
};

static void awaited_task_run(struct rpc_task *task) {
    struct awaited_task *awaited = CONTAINER_OF(task, struct awaited_task, call.task);
    awaited->call.fn(awaited->call.ctx);
    ASSERT(sem_post(&awaited->done) == 0);
}

static void post_awaited(struct rpc_loop *loop, struct awaited_task *awaited) {
    awaited->call.task.run = awaited_task_run;
    ASSERT(sem_init(&awaited->done, 0, 0) == 0);
    rpc_loop_post(loop, &awaited->call.task);
}

static void await_task(struct awaited_task *awaited) {
    while (sem_wait(&awaited->done) != 0)
        ASSERT(errno == EINTR);
    ASSERT(sem_destroy(&awaited->done) == 0);
}

void rpc_loop_call_and_wait(struct rpc_loop *loop, void (*fn)(void *ctx), void *ctx) {
    if (rpc_loop_on_thread(loop)) {
        fn(ctx);
        return;
    }
    struct awaited_task awaited = {.call = {.fn = fn, .ctx = ctx}};
    post_awaited(loop, &awaited);
    await_task(&awaited);
}

static void run_tasks(struct rpc_loop *loop) {
    if (!atomic_load(&loop->posted)) return;
    struct rpc_task *newest = atomic_exchange(&loop->posted, NULL);
    struct rpc_task *oldest = NULL;
    while (newest) {
        struct rpc_task *next = newest->next;
        newest->next = oldest;
        oldest = newest;
        newest = next;
    }
    while (oldest) {
        struct rpc_task *task = oldest;
        /* Read before `queued` is cleared: from then on the task may be posted again. */
        oldest = task->next;
        atomic_store(&task->queued, false);
        task->run(task);
    }
}

/* ---- timers ---- */

void rpc_timer_start(struct rpc_loop *loop, struct rpc_timer *timer, uint64_t at_us) {
    ASSERT(rpc_loop_on_thread(loop));
    ASSERT(timer->fire != NULL);
    heap_remove(&loop->timers, &timer->node);
    heap_push(&loop->timers, &timer->node, at_us);
}

void rpc_timer_stop(struct rpc_loop *loop, struct rpc_timer *timer) {
    ASSERT(rpc_loop_on_thread(loop));
    heap_remove(&loop->timers, &timer->node);
}

static void run_timers(struct rpc_loop *loop) {
    struct heap_node *due = heap_min(&loop->timers);
    if (!due) return;
    uint64_t now_us = rpc_loop_now_us(loop);
    /* A timer that starts itself again for at once must not hold the turn for ever. */
    for (size_t left = loop->timers.count; left > 0; left--) {
        due = heap_min(&loop->timers);
        if (!due || due->key > now_us) return;
        heap_remove(&loop->timers, due);
        struct rpc_timer *timer = CONTAINER_OF(due, struct rpc_timer, node);
        timer->fire(timer);
    }
}

/* ---- hooks ---- */

void rpc_loop_add_hook(struct rpc_loop *loop, struct rpc_turn_hook *hook) {
    ASSERT(rpc_loop_on_thread(loop));
    list_push_back(&loop->hooks, &hook->node);
}

void rpc_loop_add_last_hook(struct rpc_loop *loop, struct rpc_turn_hook *hook) {
    ASSERT(rpc_loop_on_thread(loop));
    list_push_back(&loop->last_hooks, &hook->node);
}

void rpc_loop_add_idle_hook(struct rpc_loop *loop, struct rpc_turn_hook *hook) {
    ASSERT(rpc_loop_on_thread(loop));
    list_push_back(&loop->idle_hooks, &hook->node);
}

void rpc_loop_remove_hook(struct rpc_loop *loop, struct rpc_turn_hook *hook) {
    ASSERT(rpc_loop_on_thread(loop));
    if (loop->next_hook == &hook->node) loop->next_hook = hook->node.next;
    list_remove(&hook->node);
}

static void run_hooks(struct rpc_loop *loop, struct list_node *hooks) {
    loop->next_hook = hooks->next;
    while (loop->next_hook != hooks) {
        struct rpc_turn_hook *hook = CONTAINER_OF(loop->next_hook, struct rpc_turn_hook, node);
        loop->next_hook = loop->next_hook->next;
        hook->end_of_turn(hook);
    }
}

/* ---- turns ---- */

/* Blocks until an event is there, a task is posted, a timer is due, or until_us. */
static grpc_event wait_for_event(struct rpc_loop *loop, uint64_t until_us) {
    const struct heap_node *first = heap_min(&loop->timers);
    if (first && first->key < until_us) until_us = first->key;
    atomic_store(&loop->sleeping, true);
    bool ready = atomic_load(&loop->posted) != NULL || atomic_load(&loop->stopping);
    gpr_timespec deadline = gpr_inf_past(GPR_CLOCK_MONOTONIC);
    if (!ready && until_us == UINT64_MAX) {
        deadline = gpr_inf_future(GPR_CLOCK_MONOTONIC);
    } else if (!ready) {
        uint64_t now_us = rpc_loop_now_us(loop);
        if (until_us > now_us) deadline = rpc_deadline_from_timeout(until_us - now_us);
    }
    grpc_event event = grpc_completion_queue_next(loop->queue, deadline, NULL);
    atomic_store(&loop->sleeping, false);
    return event;
}

static void run_turn(struct rpc_loop *loop, uint64_t until_us) {
    ASSERT(!loop->in_turn);
    loop->in_turn = true;
    grpc_event event = wait_for_event(loop, until_us);
    uint32_t handled = 0;
    while (event.type == GRPC_OP_COMPLETE) {
        dispatch(&event);
        if (++handled == RPC_LOOP_EVENTS_PER_TURN) break;
        event = grpc_completion_queue_next(loop->queue, gpr_inf_past(GPR_CLOCK_MONOTONIC), NULL);
    }
    run_tasks(loop);
    run_timers(loop);
    run_hooks(loop, &loop->hooks);
    run_hooks(loop, &loop->last_hooks);
    rpc_run_deferred_batches(); /* an idle hook may take long */
    run_hooks(loop, &loop->idle_hooks);
    rpc_run_deferred_batches();
    metric_add(&metric_rpc_loop_turns_total, 1);
    metric_add(&metric_rpc_loop_events_total, handled);
    loop->in_turn = false;
}

void rpc_loop_run(struct rpc_loop *loop) {
    ASSERT(!rpc_loop_running(loop));
    atomic_store(&loop->thread, &thread_marker);
    do {
        run_turn(loop, UINT64_MAX);
    } while (!atomic_load(&loop->stopping));
    atomic_store(&loop->stopping, false);
    atomic_store(&loop->thread, NULL);
}

void rpc_loop_stop(struct rpc_loop *loop) {
    atomic_store(&loop->stopping, true);
    wake(loop);
}

static void *run_spawned(void *loop) {
    rpc_loop_run(loop);
    return NULL;
}

static void name_thread(void *number) {
    process_name_thread("loop-%u", *(const uint32_t *)number);
}

void rpc_loop_spawn(struct rpc_loop *loop, uint32_t number) {
    ASSERT(!rpc_loop_running(loop));
    struct awaited_task first = {.call = {.fn = name_thread, .ctx = &number}};
    post_awaited(loop, &first);
    if (pthread_create(&loop->spawned, NULL, run_spawned, loop) != 0)
        fatal("cannot start loop thread %u; raise the limit on threads (ulimit -u)", number);
    loop->has_spawned = true;
    await_task(&first);
}

void rpc_loop_spawn_without_signals(struct rpc_loop *loop) {
    sigset_t all, before;
    ASSERT(sigfillset(&all) == 0 && pthread_sigmask(SIG_SETMASK, &all, &before) == 0);
    rpc_loop_spawn(loop, 0);
    ASSERT(pthread_sigmask(SIG_SETMASK, &before, NULL) == 0);
}

void rpc_loop_join(struct rpc_loop *loop) {
    if (!loop->has_spawned) return;
    rpc_loop_stop(loop);
    ASSERT(pthread_join(loop->spawned, NULL) == 0);
    loop->has_spawned = false;
}

bool rpc_loop_run_until(struct rpc_loop *loop, const bool *done, uint64_t timeout_us) {
    ASSERT(!rpc_loop_running(loop));
    uint64_t until_us = rpc_loop_now_us(loop) + timeout_us;
    while (!*done && rpc_loop_now_us(loop) < until_us)
        run_turn(loop, until_us);
    return *done;
}

void rpc_loop_wait(struct rpc_loop *loop, const bool *done) {
    while (!*done)
        (void)rpc_loop_run_until(loop, done, 1000000);
}

void rpc_loop_pause(struct rpc_loop *loop, uint64_t pause_us) {
    const bool never = false;
    (void)rpc_loop_run_until(loop, &never, pause_us);
}

/* Turns until nothing is held any more. */
static void settle(struct rpc_loop *loop) {
    uint64_t until_us = rpc_loop_now_us(loop) + LOOP_SETTLE_US;
    while (loop->held > 0 && rpc_loop_now_us(loop) < until_us)
        run_turn(loop, until_us);
}

void rpc_loop_free(struct rpc_loop *loop) {
    if (!loop) return;
    ASSERT(!rpc_loop_running(loop));
    settle(loop);
    run_tasks(loop);
    ASSERT_CMP(loop->held, ==, 0);
    rpc_tls_free(loop->tls);
    ASSERT_CMP(loop->timers.count, ==, 0);
    ASSERT(list_empty(&loop->hooks) && list_empty(&loop->last_hooks));
    ASSERT(list_empty(&loop->idle_hooks));
    close_queue(loop);
    rpc_authenticator_done(&loop->authenticator);
    heap_done(&loop->timers);
    memory_free(loop);
    grpc_shutdown();
}
