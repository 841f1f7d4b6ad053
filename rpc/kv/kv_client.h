/* A client of a router's public face (flotilla.v1.KeyValue, rpc/proto/flotilla/v1/kv.proto), for
 * programs that live on a loop: the bench and tests. Requests and replies are those of the router
 * library (router/router.h), so a program can use either the library or the hop.
 *
 * By default many requests travel together: what was submitted during one turn of the loop leaves
 * as one message of the Pipe stream at the end of the turn. With `unary` every request is a gRPC
 * call of its own, as a simple client in any language would make it.
 *
 * Nothing is retried here. When the connection breaks, reads are answered UNAVAILABLE, and writes
 * UNKNOWN if they may have left: settle them by submitting them again with the same request id. The
 * connection comes back by itself; meanwhile requests wait for it, within their deadlines, or, with
 * `fail_fast`, are answered when no address has taken the pipe (rpc/link/failover.h): BUSY if a
 * server has said so, else UNAVAILABLE. A connection that is still being made is waited for. A
 * pipe that stays silent counts as broken (client/watchdog.h).
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_KV_CLIENT_H
#define FLOTILLA_RPC_KV_CLIENT_H

#include "router/router.h"
#include "rpc/grpc/client.h"
#include "rpc/kv/hint.h"
#include "rpc/kv/lease_client.h"

struct kv_client;

/* What a pipe tells rpc/kv/leaders.h. None of these may submit, or free the client. */
struct kv_client_events {
    void (*on_open)(void *ctx, const struct rpc_handshake *server);
    void (*on_hint)(void *ctx, const struct kv_hint *hint);
    void (*on_silent)(void *ctx); /* see kv_client_submit_via */
    void (*on_close)(void *ctx);  /* also of a pipe that never opened */
};

struct kv_client_config {
    const char *address; /* of a router or node: "127.0.0.1:7000". Several, with commas: the first
                            one that serves (unary: that connects), and the next when it is lost */
    bool unary;
    bool fail_fast;
    uint64_t default_timeout_us; /* 0: 5 s */
    uint32_t outstanding_max;    /* beyond: BUSY, at once; 0: KV_CLIENT_OUTSTANDING_DEFAULT */
    /* ---- for rpc/kv/leaders.h ---- */
    bool once; /* it carries only guests, and does not open a second pipe */
    enum rpc_hints hints;
    const struct kv_client_events *events; /* static; NULL: none */
    void *ctx;
};

#define KV_CLIENT_OUTSTANDING_DEFAULT 65536u
/* Requests that wait for the connection; beyond: BUSY, at once. Whatever the bytes: so is who would
 * wait there for half of the time that he has, by what the connection has carried of late. */
#define KV_CLIENT_UNSENT_BYTES_MAX (32u * 1024u * 1024u)

struct kv_client *kv_client_new(struct rpc_loop *loop, const struct kv_client_config *config);
/* Every outstanding request is answered (UNKNOWN or UNAVAILABLE) first. Not inside a callback. */
void kv_client_free(struct kv_client *client);

/* The request is copied as far as needed; its deadline_us is on the loop's clock (rpc_loop_now_us),
 * 0: now + default. What operators ask (ROUTER_TRANSFER and beyond) is no part of the public face:
 * INVALID, as is a request too large for a message. The callback comes exactly once, on the loop
 * thread, possibly before submit returns; it may submit. Replies are as the router gives them; a
 * router that stays silent past a deadline is answered for: TIMEOUT for reads, UNKNOWN for writes.
 * A look-up (struct router_once) is always a unary call, and its reply has no label. */
void kv_client_submit(struct kv_client *client, const struct router_request *request,
                      router_done_fn *done, void *ctx);
/* Likewise for LEASE_HOLD_RESERVE and LEASE_HOLD_CONFIRM, which fail as writes do. Any other `op`,
 * and a `unary` client, get INVALID. A reply that is OK says the rest by kv_client_hold_answer. */
void kv_client_submit_hold(struct kv_client *client, const struct lease_request *request,
                           router_done_fn *done, void *ctx);
/* Of the very reply that such a callback has got, and valid as long. */
const struct kv_lease_answer *kv_client_hold_answer(const struct router_reply *reply);
/* Sends what was submitted now, instead of at the end of the turn. A callback may call it. */
void kv_client_flush(struct kv_client *client);

bool kv_client_connected(const struct kv_client *client); /* unary: true */
/* Why requests do not wait for the connection: DENIED, or with fail_fast UNAVAILABLE or BUSY. A
 * sentence is appended to `why`, unless that is NULL. Otherwise OK. */
enum router_code kv_client_failure(const struct kv_client *client, struct buf *why);
uint32_t kv_client_outstanding(const struct kv_client *client);

/* ---- guests: requests that travel by the pipe of another client ---- */

/* A pipe is silent when it has served nothing for so long, or for half the time of a guest,
 * although a guest was sent. A router has the same patience with a node. A large guest adds
 * the time that slow links may need for it. */
#define KV_CLIENT_SILENCE_US 500000u

/* As kv_client_submit at `home`, but by the pipe of `via`, unless that is backed up. `via` is
 * `home`, or takes guests.
 *
 * A guest returns to its home when that pipe breaks or is silent, or when its server fails it
 * early. A write that may have been done returns only if it has a request id. It then ends decided
 * or UNKNOWN, whatever the second attempt is told. If a silent pipe answers first, that counts. */
void kv_client_submit_via(struct kv_client *home, struct kv_client *via,
                          const struct router_request *request, router_done_fn *done, void *ctx);
/* Its pipe is open, has the newest credentials, and has answered since it was last silent. */
bool kv_client_takes_guests(const struct kv_client *client);
/* Where its pipe is, or was dialled last. Borrowed until the loop turns. */
struct slice kv_client_address(const struct kv_client *client);
/* The first half of kv_client_free: it answers what it carries, and takes nothing more. A home may
 * be freed only when no other client carries its requests. NULL is fine. */
void kv_client_stop(struct kv_client *client);

#endif
