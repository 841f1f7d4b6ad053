/* What the server's files share: server.c (life, arrivals), server_call.c (unary calls),
 * server_stream.c (streams and refusals), server_admission.c (who is let in), server_drain.c,
 * server_share.c (what a caller may take), server_branch.c (further loops). */
#ifndef FLOTILLA_RPC_SERVER_INTERNAL_H
#define FLOTILLA_RPC_SERVER_INTERNAL_H

#include "base/access/caller.h"
#include "base/containers/arena.h"
#include "base/containers/hashmap.h"
#include "rpc/grpc/core.h"
#include "rpc/grpc/cork.h"
#include "rpc/grpc/log_throttle.h"
#include "rpc/grpc/server/server.h"
#include "rpc/grpc/stream_internal.h"
#include "rpc/limits.h"
#include "rpc/replaced_functions/recvmsg.h"
#include "rpc/security/authorize.h"
#include "rpc/security/tls/listener.h"

/* To calls that a handler may have acted on. It must not say that nothing has changed. */
#define RPC_SERVER_CUT_OFF \
    "the server is shutting down; the outcome of what was under way is unknown"

#define RPC_SERVER_DISMISSED \
    "the server is cut off from its cluster; the outcome of what was under way is unknown"

#define RPC_SERVER_STOPPING "the server is shutting down; this attempt changed nothing"

struct rpc_server;

struct rpc_server_drain {
    void (*done)(void *ctx); /* NULL: the drain has not begun */
    void *ctx;
    uint64_t deadline_us;
    struct rpc_timer timer;
};

struct rpc_server_method {
    struct rpc_server *server;
    const struct rpc_method *method; /* NULL: the catch-all for methods that nobody registered */
    void *ctx;
    void *registered; /* the core's handle; NULL: it takes only local calls */
};

/* A posted request for the next arrival at one method. Reused for arrival after arrival. */
struct rpc_accept {
    struct rpc_tag tag;
    struct rpc_server_method *method;
    struct rpc_carrier call;
    gpr_timespec deadline;
    grpc_metadata_array metadata;
    grpc_byte_buffer *payload;          /* unary: the request; NULL when the client sent none */
    grpc_call_details details;          /* catch-all only */
    bool has_token;                     /* valid or not */
    struct rpc_credentials credentials; /* from rpc_server_admit on */
    struct rpc_handshake handshake;     /* likewise */
    char client_name[CALLER_NAME_BYTES_MAX + 1]; /* likewise; as it was sent, but cut */
    const struct rpc_stream *pipe; /* that has brought it, in place of `call` (rpc/grpc/piped.h) */
};

/* A unary answer to a client, until the core has sent it. */
struct rpc_unread_answer {
    struct list_node node;
    struct rpc_carrier call;
    struct account *account;
    char *peer; /* owned, since a cancelled call forgets it; NULL: not asked for yet */
    struct answer_ticket *ticket; /* owned; NULL: the pool of answers pays */
    size_t bytes;
    uint64_t since_us;
    uint64_t ended_us; /* when it was cancelled for being unread; 0: it was not */
};

struct rpc_server {
    struct rpc_loop *loop;
    struct rpc_server_config config; /* `listen` is owned; bounds are filled in */
    char *listen;
    grpc_server *core;            /* of `first` */
    struct rpc_listener listener; /* not of a branch */
    /* Itself, unless it is a branch. A branch that is `freed` may outlive it. */
    struct rpc_server *first;
    struct list_node branches, in_branches; /* both belong to the first loop's thread */
    _Atomic uint32_t branches_draining;
    uint16_t port;
    struct rpc_cork cork; /* of the answers to unary calls */
    bool started;
    bool adds_local;       /* rpc_server_set_adds_local */
    bool freed;            /* rpc_server_free was called: nothing is reported any more */
    bool shut_down;        /* the core has said so */
    bool *gone;            /* set when the struct is freed; NULL: nobody waits */
    uint32_t accepts_open; /* posted requests that have not come home */
    size_t method_count;
    struct rpc_server_method methods[RPC_SERVER_METHODS_MAX];
    struct rpc_server_method unknown;
    struct rpc_tag shutdown_tag;
    struct rpc_timer disconnect_timer; /* runs while the core shuts down */
    struct list_node calls;            /* unary calls to be answered */
    struct list_node answered;         /* unary calls whose answer the core has yet to send */
    struct list_node streams;          /* open */
    /* Only the first's are used, for all loops. Each loop may pass a bound by one arrival. */
    _Atomic uint32_t call_count, stream_count;
    _Atomic size_t request_bytes; /* of `calls` */
    struct rpc_server_drain drain;
    struct rpc_timer dismiss_timer; /* dismiss.c */
    /* ---- server_unread.c ---- */
    struct list_node unread;
    bool overdrawn; /* at the last sweep: RPC_OVERDRAFT_FACTOR */
    /* ---- server_admission.c ---- */
    struct rpc_authorizer authorizer;
    struct rpc_server *policy_borrower; /* or NULL */
    struct rpc_timer sweep_timer;
    struct rpc_unauthenticated *unauthenticated; /* the first's; NULL: plaintext is accepted */
    struct list_node anonymous;                  /* such calls, while their request is awaited */
    uint32_t anonymous_count;
    struct rpc_log_throttle refused_handshakes;
};

/* Calls `fn` for each branch, on the branch's thread, and waits for that. `fn` may free it. */
void rpc_server_each_branch(struct rpc_server *server,
                            void (*fn)(struct rpc_server *branch, const void *ctx),
                            const void *ctx);

/* All take the call out of `accept` (call, payload). */
void rpc_server_take_unary(struct rpc_server *server, struct rpc_accept *accept);
void rpc_server_take_stream(struct rpc_server *server, struct rpc_accept *accept);
/* Answer with a status alone. The reason is NOT_WRITTEN, unless `status` has another. */
void rpc_server_refuse_status(struct rpc_server *server, struct rpc_accept *accept,
                              const struct rpc_status *status);
void rpc_server_refuse(struct rpc_server *server, struct rpc_accept *accept, enum rpc_code code,
                       struct slice text);
/* For a call that comes after rpc_server_free. */
void rpc_server_refuse_late(struct rpc_server *server, struct rpc_accept *accept);
/* True when the caller may speak to this method; else it has been refused. */
bool rpc_server_admit(struct rpc_server *server, struct rpc_accept *accept);
/* Reads the request of a unary call; rpc_server_take_unary follows. */
void rpc_server_await_request(struct rpc_server *server, struct rpc_accept *accept);

/* ---- server_audit.c ---- */

/* As rpc_audit, with the address of the call if it is set. */
void rpc_server_audit(struct rpc_authorizer *authorizer, struct rpc_carrier call,
                      const struct rpc_credentials *credentials, const char *path,
                      const struct audit_event *event);

/* Of an open call that is not cut off. The second is for methods with RPC_ROLE_PLACEMENT. */
struct rpc_server *rpc_call_server(const struct rpc_call *call);
struct certificate rpc_call_certificate_of_placement(const struct rpc_call *call);

/* The first value of that key; empty: there is none. Only while the call arrives. */
struct slice rpc_server_metadata(const struct rpc_accept *accept, const char *key);
/* The server must have it. */
struct rpc_server_method *rpc_server_find_method(struct rpc_server *server, const char *path);
/* Never NULL: unknown methods have one that stands for them all. */
const struct rpc_method *rpc_server_method_of(const struct rpc_accept *accept);
bool rpc_server_is_anonymous(const struct rpc_accept *accept);
/* How much of one of the server's bounds may be in use when this caller is still served. */
size_t rpc_server_share(const struct rpc_accept *accept, size_t bound);
/* A new account for the call. NULL: it carries nothing that a client can make grow. */
struct account *rpc_server_open_account(const struct rpc_server *server,
                                        const struct rpc_accept *accept);
/* The code that tells this caller to retry, because the server has no room for its call. */
enum rpc_code rpc_server_busy_code(const struct rpc_server *server,
                                   const struct rpc_accept *accept);
/* Whether a client calls, rather than one of the cluster's own processes. */
bool rpc_server_is_client(const struct rpc_accept *accept);

void rpc_server_admission_start(struct rpc_server *server); /* once the port is bound */
void rpc_server_admission_stop(struct rpc_server *server);
/* Both end those that would not be admitted now. */
void rpc_server_reauthorize_calls(struct rpc_server *server);
void rpc_server_reauthorize_streams(struct rpc_server *server);
/* Likewise for one stream that is not `unauthorized` yet. */
void rpc_server_reauthorize_stream(const struct rpc_server *server, struct rpc_stream *stream);
/* Tells the streams that have asked for it when the server's certificate is a new one. */
void rpc_server_announce_renewal(struct rpc_server *server);
void rpc_server_bound_unread(struct rpc_server *server);
void rpc_server_free_when_idle(struct rpc_server *server);
void rpc_server_abandon_calls(struct rpc_server *server);
/* Whether rpc_server_dismiss_clients ends such a call or stream. A local one has no connection. */
static inline bool rpc_server_dismisses(enum rpc_role role, struct rpc_carrier call) {
    return role == RPC_ROLE_USER && call.core;
}
/* The first marks the unary calls that the second ends, unless they are answered by then. */
void rpc_server_dismiss_calls(struct rpc_server *server);
void rpc_server_end_dismissed_calls(struct rpc_server *server);
/* Whether a drain waits for the calls and streams of methods with this role. */
bool rpc_server_drain_awaits(enum rpc_role role);
uint32_t rpc_server_count_awaited_calls(const struct rpc_server *server);
/* Shuts down the connections that this process has accepted at `port`: those from `peers`, as
 * grpc_call_get_peer names them, or with NULL all. Their descriptors stay the core's. Without /proc
 * it does nothing. Any thread. */
void rpc_server_disconnect(uint16_t port, const struct bytesmap *peers);
/* Whether `fd` is such a connection from `peer` at this moment. Any thread. */
bool rpc_server_socket_is_from(int fd, uint16_t port, const char *peer);

#endif
