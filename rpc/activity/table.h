/* What clients have open on one loop (README.md). Each service enters its own streams, and is asked
 * about them only when an operator looks.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_ACTIVITY_TABLE_H
#define FLOTILLA_RPC_ACTIVITY_TABLE_H

#include "base/access/caller.h"
#include "base/containers/tree.h"
#include "rpc/grpc/loop.h"
#include "rpc/grpc/stream.h"

#define RPC_ACTIVITY_KEYS_MAX 8U /* that are shown of one */
#define RPC_ACTIVITY_KEY_BYTES_MAX 256U
#define RPC_ACTIVITY_PAGE_MAX 128U
#define RPC_ACTIVITY_ENDS_MAX 32U /* of one call */

/* The numbers of both are those of activity.proto. */
enum rpc_activity_kind {
    RPC_ACTIVITY_TRANSACTION = 1,
    RPC_ACTIVITY_LOCK,
    RPC_ACTIVITY_WATCH,
    RPC_ACTIVITY_SCAN,
    RPC_ACTIVITY_HELD_LOCK, /* sent as a WATCH with `holds_lock`, of which older commands warn */
    RPC_ACTIVITY_SNAPSHOT,
};

enum rpc_activity_state {
    RPC_ACTIVITY_IDLE,
    RPC_ACTIVITY_ACTIVE,
    RPC_ACTIVITY_WAITING,
    RPC_ACTIVITY_COMMITTING,
};

struct rpc_activity_key {
    struct slice start, end;
    bool is_interval; /* else `start` is the key */
};

/* What an activity does at this moment. Its keys are borrowed. */
struct rpc_activity_view {
    enum rpc_activity_state state;
    uint64_t idle_since_us; /* IDLE */
    uint64_t version;       /* of a SNAPSHOT */
    uint32_t key_count;     /* may be more than `keys` has */
    struct rpc_activity_key keys[RPC_ACTIVITY_KEYS_MAX];
};

struct rpc_activity;

struct rpc_activity_type {
    enum rpc_activity_kind kind;
    bool roams; /* see series.h */
    /* The view is zeroed before. */
    void (*look)(const struct rpc_activity *activity, struct rpc_activity_view *view);
    /* Tells its client REASON_ENDED. Never called while it commits. It has left the table. */
    void (*end)(struct rpc_activity *activity);
};

/* Embedded in its owner. Zeroed: it is in no table. */
struct rpc_activity {
    struct tree_node by_id;
    struct tree *table;
    const struct rpc_activity_type *type;
    uint64_t id; /* the calls of one waiter or transaction may share it */
    uint64_t begun_us;
    const struct caller *client;
};

/* Enters a server's stream, which must be open until the activity leaves. An id of 0 is replaced by
 * a random one. On a loop that no service lists, this does nothing. */
void rpc_activity_enter(struct rpc_activity *activity, const struct rpc_activity_type *type,
                        uint64_t id, struct rpc_loop *loop, const struct rpc_stream *stream);
void rpc_activity_leave(struct rpc_activity *activity); /* also one that is in no table */

static inline void rpc_activity_view_add(struct rpc_activity_view *view,
                                         struct rpc_activity_key key) {
    if (view->key_count < RPC_ACTIVITY_KEYS_MAX) view->keys[view->key_count] = key;
    view->key_count++;
}

/* A static sentence for the client of an activity that has ended for REASON_ENDED or REASON_IDLE.
 */
const char *rpc_activity_end_text(enum rpc_activity_kind kind, enum reason reason);
/* Ends the stream of a watch, a snapshot, or a wait for a lock. */
void rpc_activity_end_stream(const struct rpc_activity *activity, struct rpc_stream *stream);
/* Logs that it has been ended, with its client. */
void rpc_activity_log_end(const struct rpc_activity *activity, enum reason reason);

/* The setting idle-lock-timeout, for all loops of the process. 0: there is none. */
void rpc_activity_set_idle_timeout(struct rpc_loop *loop, uint64_t timeout_ms);
uint64_t rpc_activity_idle_timeout_us(struct rpc_loop *loop);

#endif
