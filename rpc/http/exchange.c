#include "rpc/http/exchange.h"

#include <errno.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/mutex.h"

static struct http_request *first_of(const struct list_node *list) {
    return list_empty(list) ? NULL : CONTAINER_OF(list->next, struct http_request, node);
}

static struct http_request *pop(struct list_node *list) {
    struct http_request *request = first_of(list);
    if (request) list_remove(&request->node);
    return request;
}

void http_exchange_init(struct http_exchange *exchange, struct rpc_loop *loop,
                        struct rpc_task *task) {
    *exchange = (struct http_exchange){
        .loop = loop, .task = task, .wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
    if (exchange->wake_fd < 0)
        fatal("cannot make an eventfd: %s; raise the limit of open files (ulimit -n)",
              strerror(errno));
    ASSERT(pthread_mutex_init(&exchange->lock, NULL) == 0);
    list_init(&exchange->waiting);
    list_init(&exchange->open);
    list_init(&exchange->answered);
}

void http_exchange_done(struct http_exchange *exchange) {
    struct http_request *request;
    while ((request = pop(&exchange->waiting)) || (request = pop(&exchange->answered)))
        http_request_free(request);
    while ((request = pop(&exchange->open)))
        request->exchange = NULL;
    ASSERT(pthread_mutex_destroy(&exchange->lock) == 0);
    (void)close(exchange->wake_fd); /* It holds no data. */
}

void http_exchange_wake(struct http_exchange *exchange) {
    ASSERT(eventfd_write(exchange->wake_fd, 1) == 0);
}

void http_exchange_submit(struct http_exchange *exchange, struct http_request *request) {
    request->exchange = exchange;
    mutex_lock(&exchange->lock);
    list_push_back(&exchange->waiting, &request->node);
    mutex_unlock(&exchange->lock);
    rpc_loop_post(exchange->loop, exchange->task);
}

struct http_request *http_exchange_collect(struct http_exchange *exchange, uint64_t now_us) {
    mutex_lock(&exchange->lock);
    const struct http_request *oldest = first_of(&exchange->waiting);
    bool overdue = oldest && oldest->deadline_us <= now_us;
    struct http_request *request = pop(overdue ? &exchange->waiting : &exchange->answered);
    mutex_unlock(&exchange->lock);
    return request;
}

struct http_request *http_exchange_take(struct http_exchange *exchange) {
    mutex_lock(&exchange->lock);
    struct http_request *request = pop(&exchange->waiting);
    if (request) list_push_back(&exchange->open, &request->node);
    bool more = !list_empty(&exchange->waiting);
    mutex_unlock(&exchange->lock);
    if (more) rpc_loop_post(exchange->loop, exchange->task);
    return request;
}

void http_exchange_answer(struct http_exchange *exchange, struct http_request *request) {
    mutex_lock(&exchange->lock);
    if (!request->abandoned) {
        list_remove(&request->node);
        list_push_back(&exchange->answered, &request->node);
    }
    mutex_unlock(&exchange->lock);
    http_exchange_wake(exchange);
}

void http_exchange_abandon(struct http_request *request) {
    struct http_exchange *exchange = request->exchange;
    mutex_lock(&exchange->lock);
    request->abandoned = true;
    list_remove(&request->node);
    list_push_back(&exchange->waiting, &request->node);
    mutex_unlock(&exchange->lock);
    rpc_loop_post(exchange->loop, exchange->task);
}

void http_exchange_remove(struct http_exchange *exchange, struct http_request *request) {
    mutex_lock(&exchange->lock);
    list_remove(&request->node);
    mutex_unlock(&exchange->lock);
}
