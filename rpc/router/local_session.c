#include "rpc/router/local_session.h"

#include <pthread.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/mutex.h"

#define TAKEN_BYTES_MIN 4096U
/* With so much gathered the session is behind. As much again may be on its way to the router. */
#define GATHERED_BYTES_MAX (8u << 20)

/* Frames of replies, in their order. */
struct frames {
    struct buf *items;
    size_t count, cap;
    size_t bytes; /* of their memory */
};

struct rpc_local_session {
    struct range_session base;
    _Atomic uint32_t refs; /* the owner's, those of workers, and one while the task is posted */
    struct rpc_loop *loop;
    void (*deliver)(void *ctx, struct slice frame); /* NULL: closed. Loop thread */
    void *ctx;
    struct rpc_task task;
    pthread_mutex_t mutex; /* over the two below */
    struct frames gathered;
    bool posted;
    struct frames delivered; /* loop thread: what is handed over now */
};

static struct rpc_local_session *session_of(struct range_session *base) {
    return CONTAINER_OF(base, struct rpc_local_session, base);
}

static void retain(struct range_session *base) {
    atomic_fetch_add_explicit(&session_of(base)->refs, 1, memory_order_relaxed);
}

static void release(struct range_session *base) {
    struct rpc_local_session *session = session_of(base);
    uint32_t before = atomic_fetch_sub_explicit(&session->refs, 1, memory_order_acq_rel);
    ASSERT_CMP(before, >, 0);
    if (before > 1) return;
    ASSERT(pthread_mutex_destroy(&session->mutex) == 0);
    ASSERT_CMP(session->gathered.count, ==, 0); /* the task has a reference while there are any */
    memory_free(session->gathered.items);
    memory_free(session->delivered.items);
    memory_free(session);
}

/* Worker threads, and the loop thread for what is answered at once. */
static void gather(struct range_session *base, struct buf *frame) {
    struct rpc_local_session *session = session_of(base);
    mutex_lock(&session->mutex);
    struct frames *gathered = &session->gathered;
    MEMORY_RESERVE(gathered->items, gathered->cap, gathered->count + 1);
    gathered->items[gathered->count++] = *frame;
    gathered->bytes += frame->cap;
    *frame = (struct buf){0};
    bool first = !session->posted;
    session->posted = true;
    mutex_unlock(&session->mutex);
    if (!first) return;
    retain(base);
    rpc_loop_post(session->loop, &session->task);
}

static void gather_copy(struct range_session *base, struct slice frame) {
    struct buf copy = buf_from_slice(frame);
    gather(base, &copy);
}

/* A worker keeps its buffer for small frames. */
static void gather_take(struct range_session *base, struct buf *frame) {
    if (frame->len < TAKEN_BYTES_MIN)
        gather_copy(base, slice_from_buf(frame));
    else
        gather(base, frame);
}

static bool is_behind(struct range_session *base) {
    struct rpc_local_session *session = session_of(base);
    mutex_lock(&session->mutex);
    bool behind = session->gathered.bytes >= GATHERED_BYTES_MAX;
    mutex_unlock(&session->mutex);
    return behind;
}

static void hand_over(struct rpc_task *task) {
    struct rpc_local_session *session = CONTAINER_OF(task, struct rpc_local_session, task);
    mutex_lock(&session->mutex);
    struct frames empty = session->delivered;
    session->delivered = session->gathered;
    session->gathered = empty;
    session->posted = false;
    mutex_unlock(&session->mutex);

    struct frames *delivered = &session->delivered;
    for (size_t i = 0; i < delivered->count; i++) {
        if (session->deliver) session->deliver(session->ctx, slice_from_buf(&delivered->items[i]));
        buf_done(&delivered->items[i]);
    }
    delivered->count = delivered->bytes = 0;
    release(&session->base);
}

struct rpc_local_session *rpc_local_session_new(struct rpc_loop *loop,
                                                void (*deliver)(void *ctx, struct slice frame),
                                                void *ctx) {
    struct rpc_local_session *session = MEMORY_NEW(struct rpc_local_session);
    session->base = (struct range_session){.send = gather_copy,
                                           .send_take = gather_take,
                                           .retain = retain,
                                           .release = release,
                                           .is_behind = is_behind};
    atomic_init(&session->refs, 1);
    session->loop = loop;
    session->deliver = deliver;
    session->ctx = ctx;
    session->task.run = hand_over;
    ASSERT(pthread_mutex_init(&session->mutex, NULL) == 0);
    return session;
}

void rpc_local_session_close(struct rpc_local_session *session) {
    if (!session) return;
    ASSERT(rpc_loop_on_thread(session->loop));
    session->deliver = NULL;
    release(&session->base);
}

struct range_session *rpc_local_session_base(struct rpc_local_session *session) {
    return &session->base;
}
