/* A port that serves an API: requests have bodies, answers may come in parts, and both are charged
 * to the clients' memory. The API's handlers decide who is let in.
 *
 * A call takes turns between the HTTP thread and the loop. Each turn on the loop is one of the
 * steps below, and ends with an http_answer (server.h), at once or later. So a slow client holds
 * one part at most. */
#ifndef FLOTILLA_RPC_HTTP_API_H
#define FLOTILLA_RPC_HTTP_API_H

#include "rpc/http/request.h"

enum http_step {
    HTTP_STEP_VET,   /* the body is large: refuse the client, or call http_call_read_on */
    HTTP_STEP_SERVE, /* the request is complete */
    HTTP_STEP_NEXT,  /* the last answer had `more`, and has been written */
    HTTP_STEPS,
};

/* Only the thread whose turn it is may use it, apart from `aborted`. */
struct http_call {
    struct http_request request; /* the handler sets `admitted` for a client that it knows */
    const struct http_api *api;
    enum http_step step;
    bool is_post, has_origin;
    struct buf upload; /* the request's body; empty unless it is KEPT */
    enum { HTTP_UPLOAD_KEPT, HTTP_UPLOAD_TOO_LARGE, HTTP_UPLOAD_NO_MEMORY } upload_state;
    struct account *account; /* counted; the handler sets it to pay for what follows */
    enum account_pool pool;  /* of the answer */
    size_t sent_bytes;       /* of the answer's present part */
    bool more;               /* another part will follow; only the first one's code is sent */
    _Atomic bool aborted;    /* the handler wants the connection closed */
};

struct http_api {
    size_t call_bytes; /* of the handlers' struct, which begins with an http_call and is zeroed */
    size_t upload_bytes_max;
    void (*decode)(struct http_call *call); /* on the HTTP thread, before HTTP_STEP_SERVE */
    void (*steps[HTTP_STEPS])(struct http_call *call);
    /* On the loop, whoever's turn it was: the answer is written, or the connection has ended. */
    void (*closed)(struct http_call *call);
    struct client_share *share;
    struct rpc_tls *tls; /* NULL: plaintext */
};

/* Before http_server_start, instead of routes. `api` is borrowed for the server's life. Such a
 * server may start with a `listen` of NULL, and then serves only what it adopts. */
void http_server_set_api(struct http_server *server, const struct http_api *api);
/* Takes a connection that another listener has accepted, and from which nothing has been read. It
 * is bounded like the server's own. Any thread, between the start and http_server_free. */
void http_server_adopt(const struct http_server *server, int fd);
void http_call_read_on(struct http_call *call);

#endif
