/* Calls from inside the process, for a client of another port. They pass the same admission, bounds
 * and audit as those from the network, and a method cannot tell the two apart.
 *
 * Threads: the server's loop. The method must also send and close there. */
#ifndef FLOTILLA_RPC_GRPC_SERVER_LOCAL_H
#define FLOTILLA_RPC_GRPC_SERVER_LOCAL_H

#include "rpc/grpc/server/server.h"
#include "rpc/security/tls/certificate.h"

struct rpc_local;

/* Events come from a task of the loop, never from inside the functions below. */
struct rpc_local_events {
    /* The message is borrowed. It counts as unread until rpc_local_next or rpc_local_free. */
    void (*on_message)(void *ctx, struct slice message);
    /* The last event. It overtakes an unread message only if the server cuts the call off. */
    void (*on_end)(void *ctx, enum rpc_code code, struct slice text);
};

struct rpc_local_request {
    const char *method;                    /* the server must have it */
    const struct certificate *certificate; /* verified; zeroed: none; INSECURE: no TLS */
    struct slice token;                    /* empty: none */
    const struct slice *message;           /* the only one; NULL: just check the caller */
    uint64_t timeout_us;                   /* 0: none */
};

/* `address` is the client's, "ipv4:127.0.0.1:41234", and is copied. */
struct rpc_local *rpc_local_new(struct rpc_loop *loop, const char *address,
                                const struct rpc_local_events *events, void *ctx);
/* Exactly once for each `local`. Returns a new account of the caller's user, for what the other
 * port holds. NULL: the caller is refused, as on_end will tell, or is not a client. */
struct account *rpc_server_take_local(struct rpc_server *server, struct rpc_local *local,
                                      const struct rpc_local_request *request);
void rpc_local_next(struct rpc_local *local);
/* Cancels the call unless it is over. No event follows. NULL is fine. */
void rpc_local_free(struct rpc_local *local);

/* A call that a member of placement wants made for a user whom it has authenticated. */
struct rpc_delegation {
    const char *user, *address; /* as the member says */
    const char *method;
    struct slice message;
    uint64_t timeout_us; /* 0: none */
};

/* Makes that call while the member's `call` is open and not cut off. The user is admitted as with
 * a certificate of its own that is valid for as long as the member's. The caller frees the result.
 *
 * NULL: the member is not believed. Only placement's certificate can name a user. A caller in
 * plaintext can name only root, and then gets what it could have had by calling directly. */
struct rpc_local *rpc_call_delegate(const struct rpc_call *call,
                                    const struct rpc_delegation *delegation,
                                    const struct rpc_local_events *events, void *ctx);

/* Before the start: the methods that are added while this is set take only local calls. */
void rpc_server_set_adds_local(struct rpc_server *server, bool local);

#endif
