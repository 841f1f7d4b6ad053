/* Asking one server's flotilla.v1.Activity. Threads: the loop thread.
 *
 * Each `done` comes exactly once, never before its call returns; before rpc_client_free returns at
 * the latest. */
#ifndef FLOTILLA_RPC_ACTIVITY_CLIENT_H
#define FLOTILLA_RPC_ACTIVITY_CLIENT_H

#include "rpc/activity/table.h"
#include "rpc/grpc/client.h"

/* Its keys are valid during the callback. A newer server may tell other kinds and states. */
struct rpc_activity_listed {
    uint64_t id;
    enum rpc_activity_kind kind;
    enum rpc_activity_state state;
    bool roams;
    struct caller client;
    uint64_t age_us, idle_us;
    uint64_t version; /* of a snapshot; else 0 */
    uint32_t key_count, shown_count;
    struct rpc_activity_key keys[RPC_ACTIVITY_KEYS_MAX]; /* `shown_count` of them */
};

/* Borrowed until `done` has come. */
struct rpc_activity_asker {
    struct rpc_client *client;
    uint64_t timeout_us; /* of each call */
    void *ctx;
    void (*listed)(void *ctx, const struct rpc_activity_listed *activity);
    void (*ended)(void *ctx, uint64_t id, bool commits); /* one that commits was left alone */
    void (*done)(void *ctx, const struct rpc_status *status);
};

struct rpc_activity_target {
    uint64_t id;
    bool roams;
};

/* Goes through all pages. What begins or ends meanwhile may be left out. */
void rpc_activity_list(struct rpc_activity_asker *asker);
/* At most RPC_ACTIVITY_ENDS_MAX. */
void rpc_activity_ask_to_end(struct rpc_activity_asker *asker,
                             const struct rpc_activity_target *targets, size_t count);

#endif
