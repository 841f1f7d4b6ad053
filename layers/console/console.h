/* The console of a member of placement: pages and a JSON API over HTTP, and the same views over
 * gRPC (docs/console/README.md). It only reads. A member that does not lead forwards each question
 * to the one that does; when none answers, it tells what it knows itself.
 *
 *   order at start:  console_new → console_serve_http → the servers start
 *   order at stop:   console_stop → the servers are freed → console_free → the driver is freed
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_CONSOLE_CONSOLE_H
#define FLOTILLA_CONSOLE_CONSOLE_H

#include "placement/placement.h"
#include "rpc/http/server.h"
#include "rpc/placement/console_service.h"

struct console;

/* `data_in_plaintext`: a caller without TLS gets the views of data too. */
struct console *console_new(struct rpc_loop *loop, struct rpc_server *server,
                            struct placement_driver *driver, bool data_in_plaintext);
void console_serve_http(struct console *console, struct http_server *server);
/* Answers what waits for the leader, and forwards no more. NULL is fine for both. */
void console_stop(struct console *console);
void console_free(struct console *console);

#endif
