/* The parts of the service flotilla.v1.KeyValue (kv_service.h), file by file. The services of
 * layers use them too. */
#ifndef FLOTILLA_RPC_KV_SERVICE_INTERNAL_H
#define FLOTILLA_RPC_KV_SERVICE_INTERNAL_H

#include "leases/leases.h"
#include "router/interactive/interactive.h"
#include "router/open_rows.h"
#include "router/router.h"
#include "router/watch.h"
#include "rpc/grpc/server/server.h"

/* The sender of a request to flotilla.v1.KeyValue, and the router that serves it. */

/* What the parts of the service work with. */
struct kv_backend {
    struct rpc_loop *loop;
    struct rpc_server *server;
    struct router *router;
    struct lease_recent_holds *recent_holds;  /* NULL: it serves no holds */
    const struct router_open_rows *open_rows; /* NULL: none */
};

/* Valid until the call is answered, or the stream's on_close has returned. */
struct kv_caller {
    const struct kv_backend *backend;
    struct rpc_call *call;     /* either this */
    struct rpc_stream *stream; /* or this */
    struct slice user;         /* empty: root or insecure, who may do everything */
    /* Of a call, which may outlive its server: the policy at its arrival. Who keeps the caller
     * beyond the handler takes a reference. Streams follow the server's policy. */
    struct access_policy *policy;
};

/* kv_request_ids.c: gives each user a namespace of request ids, and finds the outcome of an id with
 * status probes.
 *
 * Inside the cluster an id is its first 48 bytes, followed by 16 bytes of SHA-256(user ‖ 0 ‖ id).
 * An interactive transaction's anchor is its id, so that becomes a key which nobody else uses, near
 * to the one that the client chose. Stored request records depend on this form. The ids of root and
 * of insecure clients stay as they are.
 *
 * Threads: the loop thread. */

/* As router_submit_narrowed, in the caller's name and namespace. It checks no permissions, so
 * services call kv_access_submit instead. The caller is borrowed until this returns. */
void kv_request_ids_submit(const struct kv_caller *caller, const struct router_request *request,
                           router_done_fn *done, void *ctx);
/* The id in the caller's namespace. */
struct slice kv_request_ids_scope(const struct kv_caller *caller, struct slice id,
                                  struct arena *arena);

/* kv_access.c: the one place where a router decides on permissions and audit rules, for
 * flotilla.v1.KeyValue and for etcd's API. Every read and write of a client reaches the router
 * through kv_access_submit or kv_access_submit_lease, which check it, and name the user for the
 * node's check. Watches and waits for locks ask first. No service looks at the policy itself.
 *
 * Threads: the loop thread. */

#define KV_TIMEOUT_US_MAX 600000000U

extern const struct rpc_status kv_not_ready; /* for unary calls while the server starts */

/* The router's time for a unary call, a little less than the caller's. 0: it has no deadline. */
uint64_t kv_call_timeout_us(const struct rpc_call *call);
struct Flotilla__V1__PipeReply;
/* Fails a unary call as a reply of a Pipe would. */
void kv_call_fail(struct rpc_call *call, const struct Flotilla__V1__PipeReply *reply);

/* Of methods with RPC_ROLE_USER. */
struct kv_caller kv_caller_of_call(const struct kv_backend *backend, struct rpc_call *call);
struct kv_caller kv_caller_of_stream(const struct kv_backend *backend, struct rpc_stream *stream);

/* As router_submit_narrowed, for GET, SCAN and WRITE. The caller is borrowed until this returns.
 * ROUTER_DENIED: a permission is missing, which is audited. ROUTER_UNAVAILABLE: also while no
 * policy is known. */
void kv_access_submit(const struct kv_caller *caller, const struct router_request *request,
                      router_done_fn *done, void *ctx);
/* As lease_submit, in the caller's name. The request's own command and steps must have passed
 * kv_access_check_write. The audit rules see what the call adds to them, and a denial is audited.
 */
void kv_access_submit_lease(const struct kv_caller *caller, const struct lease_env *env,
                            const struct lease_request *request, lease_done_fn *done, void *ctx);
/* kv_access_submit as a port, which borrows the caller for as long as it is used. */
struct router_port kv_access_port(struct kv_caller *caller);
/* OK, or one of those two codes with a sentence in `error`. */
enum router_code kv_access_check_watch(const struct kv_caller *caller,
                                       const struct router_interval *intervals, uint32_t count,
                                       struct buf *error);
/* Permissions alone, for a write that the audit rules have seen or will see. */
enum router_code kv_access_check_permissions(const struct kv_caller *caller,
                                             const struct txn_command *command, struct buf *error);
enum router_code kv_access_check_read(const struct kv_caller *caller, struct slice key,
                                      struct buf *error);
enum router_code kv_access_check_span(const struct kv_caller *caller,
                                      enum access_permission permission, struct slice start,
                                      struct slice end, struct buf *error);
/* For a call that any reader may make, whichever keys it may read. */
enum router_code kv_access_check_reader(const struct kv_caller *caller, struct buf *error);
/* For a call that affects the keys of all users, and so needs the permission to write them all. */
enum router_code kv_access_check_all_keys(const struct kv_caller *caller, struct buf *error);
/* For a choice between two ways to serve a call, so a no is not audited. */
bool kv_access_may_write(const struct kv_caller *caller, const struct router_interval *interval);
/* Whether the caller is a user who may act on the leases and holds of others. */
bool kv_access_is_admin(const struct kv_caller *caller);
/* Audits a denial that leases/ has answered to a renewal. */
void kv_access_note_denial(const struct kv_caller *caller);
/* For a write that leases/ sends. Audit rules apply. */
enum router_code kv_access_check_write(const struct kv_caller *caller,
                                       const struct txn_command *command, struct buf *error);

/* lease_service.c: the methods for leases and holds. It borrows both arguments, and is freed after
 * the server. Threads: the loop thread. */
struct lease_service *lease_service_new(const struct kv_backend *backend, const bool *ready);
void lease_service_free(struct lease_service *service);
/* Gets the reply, all but its id, exactly once and possibly at once. It is borrowed. */
typedef void kv_piped_fn(void *ctx, struct Flotilla__V1__PipeReply *reply);
struct Flotilla__V1__PipeCall;
/* Serves `reserve_hold` or `confirm_hold` of a Pipe. A `timeout_us` of 0 is the default. */
void kv_serve_piped_hold(const struct kv_caller *caller, const struct Flotilla__V1__PipeCall *call,
                         uint64_t timeout_us, kv_piped_fn *done, void *ctx);

/* lock/service.c: KeyValue.Lock; likewise. */
struct lock_service *lock_service_new(const struct kv_backend *backend, const bool *ready);
void lock_service_free(struct lock_service *service);

/* role_service.c: KeyValue.Role. It is freed after the server and after `placement`. */
struct placement_client;
struct role_service *role_service_new(const struct kv_backend *backend,
                                      struct placement_client *placement);
void role_service_free(struct role_service *service); /* NULL is fine */

/* snapshot_service.c: KeyValue.HoldSnapshot; likewise, and after the router. New calls get the
 * borrowed `refusal` while that is not OK. */
struct snapshot_service *snapshot_service_new(const struct kv_backend *backend,
                                              struct placement_client *placement,
                                              const struct rpc_status *refusal);
void snapshot_service_free(struct snapshot_service *service); /* NULL is fine */

/* span_service.c: answers a call of KeyValue.DeleteSpan, now or later. Threads: the loop thread. */
void kv_delete_span(const struct kv_backend *backend, struct rpc_call *call, struct slice bytes);

/* question_service.c: likewise for KeyValue.Count, Estimate, SplitKeys and CurrentVersion. */
void kv_serve_count(const struct kv_backend *backend, struct rpc_call *call, struct slice bytes);
void kv_serve_estimate(const struct kv_backend *backend, struct rpc_call *rpc, struct slice bytes);
void kv_serve_split_keys(const struct kv_backend *backend, struct rpc_call *rpc,
                         struct slice bytes);
void kv_serve_current_version(const struct kv_backend *backend, struct rpc_call *call,
                              struct slice bytes);

/* look_up_service.c: likewise for KeyValue.LookUp. */
void kv_serve_look_up(const struct kv_backend *backend, struct rpc_call *call, struct slice bytes);

/* txn/service.c: Transact and Status of flotilla.v1.KeyValue: a part of kv_service.h, with its
 * threads and its order at stop. */

struct txn_service;

struct txn_service *txn_service_new(const struct kv_backend *backend);
struct txn_sessions *txn_service_sessions(struct txn_service *service); /* also for pipes */
void txn_service_set_ready(struct txn_service *service, bool ready);
void txn_service_free(struct txn_service *service);

/* watch_service.c: KeyValue.Watch (rpc/proto/flotilla/v1/kv.proto): a stream of events per client,
 * from the router's watches (router/watch.h). What a client does not read is not asked for:
 * it waits in the store, as versions. Part of kv_service.c; the same threads and order at stop. */

struct watch_service;

struct watch_service *watch_service_new(struct rpc_loop *loop, struct rpc_server *server,
                                        struct router *router);
void watch_service_free(struct watch_service *service);
/* New watches are refused with this status, which is borrowed. NULL: no longer. */
void watch_service_refuse(struct watch_service *service, const struct rpc_status *why);

/* lease_service.c */
struct lease_env kv_lease_env(const struct kv_backend *backend);

#endif
