/* A gRPC server on a loop: tables of unary and streaming methods.
 *
 * Methods that nobody registered are answered UNIMPLEMENTED; more calls than the bounds allow,
 * RESOURCE_EXHAUSTED; messages over RPC_MESSAGE_BYTES_MAX, RESOURCE_EXHAUSTED with both sizes in
 * the text. Bytes that are not HTTP/2 close that connection and nothing else.
 *
 * Threads: everything here is for the loop thread (rpc/grpc/loop.h). A server that is to use more
 * threads gets a branch on each further loop. */
#ifndef FLOTILLA_RPC_SERVER_H
#define FLOTILLA_RPC_SERVER_H

#include "base/access/audit.h"
#include "base/access/retired_nodes.h"
#include "rpc/grpc/loop.h"
#include "rpc/grpc/server/call_kind.h"
#include "rpc/grpc/stream.h"
#include "rpc/link/handshake.h"
#include "rpc/security/role.h"

struct rpc_server;
struct rpc_call; /* one unary call that waits for its answer */

/* Must answer the call, now or later, by exactly one rpc_call_reply or rpc_call_fail. `request` is
 * borrowed until the handler returns. */
typedef void rpc_unary_fn(void *ctx, struct rpc_call *call, struct slice request);
/* A stream was opened. Must call rpc_stream_accept or rpc_stream_refuse before it returns. */
typedef void rpc_open_fn(void *ctx, struct rpc_stream *stream);

struct rpc_method {
    const char *path_by_rpc_method;
    enum rpc_role role;
    rpc_unary_fn *unary; /* either this */
    rpc_open_fn *open;   /* or this: a client-, server- or bidirectional stream */
    bool handshake;      /* internal: the caller's identity is checked before the handler runs */
    bool during_drain;   /* it is served while the server drains; unary methods only */
    struct rpc_stream_options stream; /* of streaming methods */
    uint32_t bytes_max;               /* of a request; 0: RPC_MESSAGE_BYTES_MAX (unary methods) */
    enum rpc_call_kind kind;          /* of a unary method for clients; the server times it */
};

/* Begins a row of a table: {RPC_METHOD("/flotilla.v1.Node/Raft", RPC_ROLE_NODE), .open = ...}.
 * Nothing else may name the field of the path, so that a row without a role does not compile. */
#define RPC_METHOD(path, callers) .path_by_rpc_method = (path), .role = (callers)

static inline const char *rpc_method_path(const struct rpc_method *method) {
    return method->path_by_rpc_method;
}
#pragma GCC poison path_by_rpc_method

/* How the clients of another product's API show a token, and expect to be refused. It holds for
 * local calls too (local.h). */
struct rpc_dialect {
    const char *token_key; /* metadata, besides `authorization`; neither needs "Bearer" */
    const char *no_method; /* why a method is missing, and the way out */
    /* For a call that is not admitted, after the audit. Returns the code, and may change `text`. */
    enum rpc_code (*reword)(enum rpc_code code, bool has_token, bool anonymous, struct buf *text);
};

struct rpc_server_config {
    const char *listen;           /* "127.0.0.1:7001", "[::1]:7001"; port 0: any free one */
    struct rpc_identity identity; /* rpc_server_set_identity can set it later */
    uint32_t calls_max;           /* 0: RPC_SERVER_CALLS_DEFAULT */
    uint32_t streams_max;         /* peers' included; 0: twice the places of the share */
    size_t request_bytes_max;     /* 0: RPC_SERVER_REQUEST_BYTES_DEFAULT */
    /* What clients' calls and streams are charged to; the server takes a reference. NULL: a share
     * of its own, of RPC_SERVER_CLIENT_BYTES_DEFAULT. */
    struct client_share *share;
    uint32_t answer_bytes_max;         /* of a unary call; 0: RPC_MESSAGE_BYTES_MAX */
    const struct rpc_dialect *dialect; /* static; NULL: Flotilla's own */
    /* Static. Not NULL: the port will have more methods later, so a call of an unknown one gets
     * UNAVAILABLE with this sentence. */
    const char *not_yet;
};

struct rpc_server *rpc_server_new(struct rpc_loop *loop, const struct rpc_server_config *config);
/* A server on another loop for the port of `first`, before that starts. The core gives connections
 * to the loops in turn. A call goes to its connection's loop, unless that lacks the method or is
 * behind with it: then it goes to the next.
 *
 * A branch takes only methods that `first` has too, with handlers' state of its own. It needs its
 * own token verifier, and a loop whose TLS follows that of `first` (rpc_tls_follow). Bounds, policy
 * and identity are those of `first`, which also starts, drains and frees it. The branch's loop must
 * run on another thread from rpc_server_start until rpc_server_free has returned. */
struct rpc_server *rpc_server_new_branch(struct rpc_server *first, struct rpc_loop *loop);
/* Before start. The table must outlive the server. */
void rpc_server_add(struct rpc_server *server, const struct rpc_method *methods, size_t count,
                    void *ctx);
/* Binds and serves. INVALID: the address is unreadable. LOCKED: the port is taken. `error` says
 * which address and what to do. */
enum status rpc_server_start(struct rpc_server *server, struct buf *error) MUST_CHECK;
/* Appends HOST:PORT: the host as given, the port that is bound. Started only. */
void rpc_server_address(const struct rpc_server *server, struct buf *out);
uint16_t rpc_server_port(const struct rpc_server *server); /* the bound one, after start */
struct client_share *rpc_server_client_share(const struct rpc_server *server); /* borrowed */
const struct rpc_identity *rpc_server_identity(const struct rpc_server *server);
void rpc_server_set_identity(struct rpc_server *server, const struct rpc_identity *identity);

#define RPC_SERVER_DRAIN_US 2000000u /* what node, router and placement allow */

/* From here on new calls are refused with UNAVAILABLE, and open streams get on_stopping. `done` is
 * called from a timer once clients' calls and streams have ended, after `timeout_us` at the latest,
 * and not after rpc_server_free. Once per server. */
void rpc_server_drain(struct rpc_server *server, uint64_t timeout_us, void (*done)(void *ctx),
                      void *ctx);

/* Stops listening and ends every call and stream with UNAVAILABLE: on_close has been called for all
 * streams when this returns, and no handler is called afterwards. Calls that are still to be
 * answered stay valid until they are; their answers go nowhere. While the loop is not running the
 * port is free when this returns; inside a callback it is so a few turns later. */
void rpc_server_free(struct rpc_server *server);

/* Services that were registered, for reflection: `each` gets "flotilla.v1.Node" once per service.
 */
void rpc_server_each_service(const struct rpc_server *server,
                             void (*each)(void *ctx, struct slice service), void *ctx);

/* ---- who calls ---- */
/* Takes a reference of its own. Calls and streams whose role it no longer allows end within
 * RPC_REAUTHORIZE_INTERVAL_US. */
void rpc_server_set_policy(struct rpc_server *server, struct access_policy *policy);
/* Copies them. Calls and streams with those certificates end likewise. */
void rpc_server_set_retired(struct rpc_server *server, const struct retired_nodes *retired);
/* Another server of the same loop gets both, now and at each change. NULL: no longer. */
void rpc_server_lend_policy(struct rpc_server *server, struct rpc_server *borrower);
/* Borrowed until the next rpc_server_set_policy. NULL: none is known yet. */
struct access_policy *rpc_server_policy(const struct rpc_server *server);

/* What the token of a login (`authorization: Bearer TOKEN`) says. */
struct rpc_token_claims {
    struct principal principal; /* a user */
    int64_t not_after_s;        /* Unix time; the server checks it */
    uint64_t generation;        /* the verifier's own: which of the user's passwords it was */
};

struct rpc_token_verifier {
    /* For each call with a token. UNAVAILABLE: cannot tell yet. Any other error: it is no token. */
    enum status (*verify)(void *ctx, struct slice token, struct rpc_token_claims *ret_claims);
    /* After `verify`, and again while the call lasts. False: the token has become void. */
    bool (*holds)(void *ctx, const struct rpc_token_claims *claims);
    void *ctx;
};

/* Copies it. NULL, as at first: every token is refused. */
void rpc_server_set_token_verifier(struct rpc_server *server,
                                   const struct rpc_token_verifier *verifier);

/* All of these: before the call is answered. The principal is valid until then. */
const struct principal *rpc_call_principal(const struct rpc_call *call);
/* Unix time at which the caller's certificate became valid. 0: it has none. */
int64_t rpc_call_certified_s(const struct rpc_call *call);
/* The newest cluster version that the caller understands (rpc/link/handshake.h). */
uint32_t rpc_call_version(const struct rpc_call *call);
/* The call is in plaintext, or comes from a server that has not said that it takes only TLS. */
bool rpc_call_may_relay_plaintext(const struct rpc_call *call);
/* The caller wants an answer long before its deadline, even if that leaves work undone. */
bool rpc_call_is_brief(const struct rpc_call *call);
/* Borrowed; NULL: the method is not one for clients. */
struct account *rpc_call_account(const struct rpc_call *call);
/* Whether the server has ended the call: it is gone, or no longer admits the caller. The handler
 * must still answer, but should begin nothing more. */
bool rpc_call_is_cut_off(const struct rpc_call *call);
/* Appends where the call came from: "ipv4:127.0.0.1:41234". Nothing once the server is gone. */
void rpc_call_address(const struct rpc_call *call, struct buf *out);
/* Record the event with the caller's address. `principal` NULL: the caller; `action` NULL: the
 * method's path. An AUDIT_REFUSAL is also counted and logged. The stream is a server's. */
void rpc_call_audit(const struct rpc_call *call, const struct audit_event *event);
void rpc_stream_audit(const struct rpc_stream *stream, const struct audit_event *event);

/* ---- answering a unary call: each consumes the call ---- */
void rpc_call_reply(struct rpc_call *call, struct slice response);     /* copies */
void rpc_call_reply_take(struct rpc_call *call, struct buf *response); /* and frees it */
void rpc_call_fail(struct rpc_call *call, enum rpc_code code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Likewise, with a reason and a pause for the trailers (rpc/grpc/trailers.h). */
void rpc_call_fail_status(struct rpc_call *call, const struct rpc_status *status);
/* Time left of the caller's deadline in us, now; UINT64_MAX: the caller gave none. */
uint64_t rpc_call_timeout_us(const struct rpc_call *call);

/* ---- inside rpc_open_fn ---- */
/* `events` must live as long as the stream; events begin after the open handler has returned. */
void rpc_stream_accept(struct rpc_stream *stream, const struct rpc_stream_events *events,
                       void *ctx);
/* As rpc_call_timeout_us. Also later, until on_close has returned. */
uint64_t rpc_stream_timeout_us(const struct rpc_stream *stream);
/* No event will ever come. The reason is NOT_WRITTEN, unless `status` has another. */
void rpc_stream_refuse_status(struct rpc_stream *stream, const struct rpc_status *status);
void rpc_stream_refuse(struct rpc_stream *stream, enum rpc_code code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
