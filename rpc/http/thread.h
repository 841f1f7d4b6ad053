/* The HTTP thread: it accepts, shakes hands, reads requests into the exchange, and writes the
 * answers that it finds there. Nothing else calls libmicrohttpd.
 *
 * Threads: start and stop from the loop thread. */
#ifndef FLOTILLA_RPC_HTTP_THREAD_H
#define FLOTILLA_RPC_HTTP_THREAD_H

#include "rpc/http/api.h"
#include "rpc/http/exchange.h"

struct http_thread;

/* If `api` is NULL, it has the TLS of the exchange's loop. Errors as of http_server_start. */
enum status http_thread_start(struct http_exchange *exchange, const struct http_api *api,
                              const char *listen, struct buf *error,
                              struct http_thread **ret_thread) MUST_CHECK;
uint16_t http_thread_port(const struct http_thread *thread);
void http_thread_adopt(const struct http_thread *thread, int fd); /* as http_server_adopt */
/* Whoever still waits is answered 503. Returns when the thread has ended. NULL is fine. */
void http_thread_stop(struct http_thread *thread);

#endif
