/* One request with its answer. The HTTP thread fills in the request, the loop the answer, and the
 * HTTP thread sends it. One thread has it at a time; it changes hands through exchange.h. */
#ifndef FLOTILLA_RPC_HTTP_REQUEST_H
#define FLOTILLA_RPC_HTTP_REQUEST_H

#include "rpc/http/peer.h"
#include "rpc/http/server.h"

#define HTTP_TEXT "text/plain; charset=utf-8"

struct http_request {
    struct list_node node;              /* in a list of the exchange */
    struct http_exchange *exchange;     /* NULL: the server is gone, the answer goes nowhere */
    struct http_connection *connection; /* only the HTTP thread follows it */
    uint64_t deadline_us;               /* for the loop to take it; monotonic */
    _Atomic bool abandoned;             /* by http_exchange_abandon */
    /* ---- the request: texts end with a NUL ---- */
    struct http_peer peer;
    struct buf path;
    struct buf parameters;          /* name, NUL, value, NUL, and so on */
    struct buf host, authorization; /* headers; empty: not sent */
    bool embedded_elsewhere;        /* a browser sends it for a page of another origin */
    bool shown_as_page;             /* a browser will show the answer to its user */
    struct principal principal;     /* by its token or its certificate; admission sets it */
    /* ---- the answer ---- */
    bool admitted; /* else the connection ends with the answer */
    unsigned code;
    const char *content_type;
    struct buf body;
    http_render_fn *render; /* NULL, or it is still to make the rest of the body */
    const void *render_ctx;
};

void http_request_free(struct http_request *request);

#endif
