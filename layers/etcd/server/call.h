/* What the gateway's services share: its state, and one unary call. Threads: the loop thread. */
#ifndef FLOTILLA_ETCD_SERVER_CALL_H
#define FLOTILLA_ETCD_SERVER_CALL_H

#include "base/prng.h"
#include "layers/etcd/kv/kv.h"
#include "layers/etcd/lock/lock.h"
#include "layers/etcd/server/gateway.h"
#include "leases/leases.h"
#include "rpc/grpc/message.h"
#include "rpc/kv/service_internal.h"

/* Begins a row of a table of methods: {GATEWAY_METHOD("KV/Range"), .unary = ...}. */
#define GATEWAY_METHOD(name) RPC_METHOD("/etcdserverpb." name, RPC_ROLE_USER)

#define GATEWAY_TIMEOUT_US_DEFAULT 7000000U
/* What a short-lived request record has left after the oracle's largest step: an attempt's life. */
#define GATEWAY_TIMEOUT_US_MAX 60000000U
#define GATEWAY_REQUEST_BYTES_MAX ETCD_REQUEST_BYTES_MAX
#define GATEWAY_ANSWER_BYTES_MAX ETCD_ANSWER_BYTES_MAX

/* One for each loop thread. They share no state. */
struct gateway {
    struct gateway *next_branch; /* a list that begins at the first; its thread owns the links */
    struct kv_backend backend;   /* its server is the gateway's own */
    struct prng prng;
    uint64_t member_id;
    struct buf address; /* the bound one */
    struct gateway_config config;
    struct login_tokens *tokens;     /* NULL without TLS */
    struct gateway_members *members; /* NULL in a branch */
    struct gateway_watches *watches;
    struct gateway_keepers *keepers;
    struct etcd_counts *counts;
    struct etcd_lock_lines lines;
    struct list_node pauses; /* of calls that wait for memory */
};

struct gateway_call {
    struct gateway *gateway;
    struct kv_caller caller; /* for kv_access_submit */
    struct arena arena;      /* holds `request`, and is freed with the call */
    const void *request;
    uint64_t deadline_us; /* on the loop's clock, a little before the caller's */
};

/* Unpacks the request, skipping unknown fields. NULL: the call has been refused. */
struct gateway_call *gateway_call_new(struct gateway *gateway, struct rpc_call *rpc,
                                      const ProtobufCMessageDescriptor *type, struct slice bytes);
/* Each of these three answers the call and frees it. */
void gateway_reply(struct gateway_call *call, const ProtobufCMessage *response);
void gateway_fail(struct gateway_call *call, enum rpc_code code, const char *text);
void gateway_fail_router(struct gateway_call *call, enum router_code code, struct slice text);
void gateway_call_free(struct gateway_call *call); /* one that was answered otherwise */

struct gateway_error {
    enum rpc_code code;
    const char *text;
};

/* A router's failure in etcd's words, where etcd has some. Otherwise `text`, in the arena. */
struct gateway_error gateway_error_from_router(struct arena *arena, enum router_code code,
                                               struct slice text);
Etcdserverpb__ResponseHeader gateway_header(const struct gateway *gateway, int64_t revision);
struct etcd_caller gateway_caller(struct gateway *gateway, const struct etcd_io *io, void *ctx);
struct lease_env gateway_lease_env(struct gateway *gateway);

/* Each adds its methods to the gateway's server. */
void gateway_serve_auth(struct gateway *gateway);
void gateway_serve_election(struct gateway *gateway);
void gateway_serve_cluster(struct gateway *gateway);
void gateway_serve_kv(struct gateway *gateway);
void gateway_serve_lease(struct gateway *gateway);

#endif
