/* The open connections, and the bounds on their number and time (limits.h).
 *
 * When the port is full, one connection ends for each that arrives: a stranger's before one that
 * was admitted, and of those the oldest of the host that has most. So strangers can neither fill
 * the port nor push a scraper out. A host that was admitted before may have several times as many,
 * so its handshakes also outlast strangers with many addresses. A connection that waits for the
 * loop cannot be ended. While it is the next to end, those who arrive wait in the listen queue.
 *
 * A port with an API ends only strangers' connections, waiting or not, and otherwise turns the
 * arrival away. Without TLS it has no strangers.
 *
 * Threads: the HTTP thread. */
#ifndef FLOTILLA_RPC_HTTP_CONNECTIONS_H
#define FLOTILLA_RPC_HTTP_CONNECTIONS_H

#include <microhttpd.h>

#include "base/containers/list.h"
#include "rpc/grpc/log_throttle.h"
#include "rpc/http/api.h"
#include "rpc/http/limits.h"
#include "rpc/http/tls.h"
#include "rpc/http/transport.h"

enum http_connection_state {
    HTTP_READING,  /* or writing the last answer */
    HTTP_WAITING,  /* suspended: its request is in the exchange */
    HTTP_ANSWERED, /* resumed: `response` is to be queued */
    HTTP_CUT,      /* its socket is shut down; libmicrohttpd has yet to notice */
};

struct http_connection {
    struct list_node node; /* in order of arrival */
    struct http_connections *owner;
    struct MHD_Connection *mhd;
    struct account *account;                  /* with an API: pays for the connection itself */
    struct http_call *call;                   /* with an API: the present one, or NULL */
    struct http_tls_credentials *credentials; /* NULL: plaintext */
    struct http_transport transport;          /* with `credentials` */
    struct http_peer peer;                    /* its certificate: once it is `used` */
    enum http_connection_state state;
    bool known_host;      /* when it arrived, its host was among `known_hosts` */
    bool used;            /* a request has come */
    bool admitted;        /* and was let in */
    uint64_t deadline_us; /* for its next request; monotonic */
    uint64_t probe_us;    /* with an API: when to check that its client is still there */
    struct MHD_Response *response;
    unsigned code;
};

struct http_connections {
    struct list_node all;
    struct http_tls *tls;
    const struct http_api *api; /* or NULL */
    uint32_t count_max;
    uint64_t moved_bytes;                                    /* grows when TLS or a call moves on */
    char known_hosts[HTTP_KNOWN_HOSTS_MAX][HTTP_HOST_BYTES]; /* a ring */
    uint32_t known_hosts_next;                               /* the entry to be replaced */
    struct rpc_log_throttle unused;
};

void http_connections_init(struct http_connections *connections, struct http_tls *tls,
                           const struct http_api *api);
struct http_connection *http_connections_add(struct http_connections *connections,
                                             struct MHD_Connection *mhd, uint64_t now_us);
/* It has ended, and is freed. */
void http_connections_remove(struct http_connections *connections,
                             struct http_connection *connection, uint64_t now_us);
/* When a request has come. The first time, this verifies the certificate. */
const struct http_peer *http_connection_peer(struct http_connection *connection);
/* Its request was let in: it is no stranger's, and has time and bytes for the next one. */
void http_connections_admit(struct http_connections *connections,
                            struct http_connection *connection, uint64_t now_us);

bool http_connections_can_make_room(struct http_connections *connections);
/* Ends one if the port is full. Only if it can. False: the arrival must be turned away. */
bool http_connections_make_room(struct http_connections *connections);
void http_connection_cut(struct http_connection *connection);
void http_connections_cut_overdue(struct http_connections *connections, uint64_t now_us);

#endif
