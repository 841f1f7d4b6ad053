/* The console's routes: one for each file of web/, and one for each view. Threads: the loop's. */
#ifndef FLOTILLA_CONSOLE_HTTP_H
#define FLOTILLA_CONSOLE_HTTP_H

#include "rpc/http/server.h"
#include "rpc/placement/console_service.h"

struct console_http {
    const struct rpc_console_service *service;
    struct console_route *routes; /* owned */
};

/* Before the server starts. `http` and `service` must outlive it. */
void console_http_init(struct console_http *http, struct http_server *server,
                       const struct rpc_console_service *service);
void console_http_done(struct console_http *http); /* a zeroed one is fine */

#endif
