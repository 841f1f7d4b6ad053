/* Where requests change hands between the HTTP thread and the loop.
 *
 *   submit → WAITING → take → OPEN → answer → ANSWERED → collect
 *               └───────────── overdue ──────────────────────┘
 *
 * Connections bound their number (limits.h). Neither side ever waits for the other's work. */
#ifndef FLOTILLA_RPC_HTTP_EXCHANGE_H
#define FLOTILLA_RPC_HTTP_EXCHANGE_H

#include <pthread.h>

#include "rpc/http/request.h"

struct http_exchange {
    struct rpc_loop *loop;
    struct rpc_task *task; /* posted while requests wait */
    int wake_fd;           /* an eventfd for the HTTP thread: readable after an answer */
    pthread_mutex_t lock;  /* guards the lists */
    struct list_node waiting, open, answered;
};

void http_exchange_init(struct http_exchange *exchange, struct rpc_loop *loop,
                        struct rpc_task *task);
/* After the HTTP thread's end. Open requests stay their handlers'. */
void http_exchange_done(struct http_exchange *exchange);
void http_exchange_wake(struct http_exchange *exchange); /* the HTTP thread; from any */

/* ---- the HTTP thread ---- */
void http_exchange_submit(struct http_exchange *exchange, struct http_request *request);
/* One that is answered, or one without an answer whose deadline has passed. NULL: none. */
struct http_request *http_exchange_collect(struct http_exchange *exchange, uint64_t now_us);
/* Makes the request wait for the loop a last time, wherever it is. Its answers are dropped. */
void http_exchange_abandon(struct http_request *request);

/* ---- the loop ---- */
/* The oldest; NULL: none. If more wait, the task runs again in the next turn. */
struct http_request *http_exchange_take(struct http_exchange *exchange);
void http_exchange_answer(struct http_exchange *exchange, struct http_request *request);
/* Takes an abandoned request out, so that it can be freed. */
void http_exchange_remove(struct http_exchange *exchange, struct http_request *request);

#endif
