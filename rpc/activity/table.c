#include "rpc/activity/table.h"

#include "base/assert.h"
#include "base/log.h"
#include "rpc/activity/internal.h"
#include "rpc/activity/names.h"
#include "rpc/grpc/loop_activities.h"

#define BY_OPERATOR " was ended by an operator (`flotilla admin activity end`)"

static struct rpc_activity *activity_of(const struct tree_node *node) {
    return node ? CONTAINER_OF(node, struct rpc_activity, by_id) : NULL;
}

/* A probe, which has no type, stands before all of its id. */
static int compare(const struct tree_node *left, const struct tree_node *right) {
    const struct rpc_activity *a = activity_of(left);
    const struct rpc_activity *b = activity_of(right);
    if (a->id != b->id) return a->id < b->id ? -1 : 1;
    const uintptr_t first = a->type ? (uintptr_t)a : 0;
    const uintptr_t second = b->type ? (uintptr_t)b : 0;
    return (first > second) - (first < second);
}

void rpc_activity_tree_init(struct tree *tree) {
    *tree = (struct tree){.compare = compare};
}

void rpc_activity_insert(struct tree *tree, struct rpc_activity *activity) {
    ASSERT(activity->type && !activity->table);
    activity->table = tree;
    tree_insert(tree, &activity->by_id);
}

struct rpc_activity *rpc_activity_from(const struct tree *tree, uint64_t id) {
    const struct rpc_activity probe = {.id = id};
    return activity_of(tree_lower_bound(tree, &probe.by_id));
}

void rpc_activity_enter(struct rpc_activity *activity, const struct rpc_activity_type *type,
                        uint64_t id, struct rpc_loop *loop, const struct rpc_stream *stream) {
    struct rpc_activity_table *table = rpc_loop_activities(loop);
    if (!table) return;
    ASSERT(!activity->table);
    *activity = (struct rpc_activity){.type = type,
                                      .id = id != 0 ? id : prng_next(&table->prng),
                                      .begun_us = rpc_loop_now_us(loop),
                                      .client = account_caller(rpc_stream_account(stream))};
    rpc_activity_insert(&table->activities, activity);
}

void rpc_activity_leave(struct rpc_activity *activity) {
    if (activity->table) tree_remove(activity->table, &activity->by_id);
    activity->table = NULL;
}

/* ---- ending ---- */

const char *rpc_activity_end_text(enum rpc_activity_kind kind, enum reason reason) {
    static const char *const texts[] = {
        [RPC_ACTIVITY_TRANSACTION] = "the transaction" BY_OPERATOR "; this attempt changed nothing",
        [RPC_ACTIVITY_LOCK] = "the wait for the lock" BY_OPERATOR,
        [RPC_ACTIVITY_WATCH] = "the watch" BY_OPERATOR,
        [RPC_ACTIVITY_SCAN] = "the scan" BY_OPERATOR,
        [RPC_ACTIVITY_HELD_LOCK] = "the watch of the held lock" BY_OPERATOR,
        [RPC_ACTIVITY_SNAPSHOT] = "the snapshot" BY_OPERATOR};
    if (reason == REASON_ENDED) return texts[kind];
    return "the transaction was ended because it held locks while idle for longer than the "
           "cluster's idle-lock-timeout; this attempt changed nothing. Do slow work before you "
           "lock";
}

void rpc_activity_end_stream(const struct rpc_activity *activity, struct rpc_stream *stream) {
    rpc_stream_end_with_reason(stream, RPC_INVALID_ARGUMENT, REASON_ENDED,
                               rpc_activity_end_text(activity->type->kind, REASON_ENDED));
}

void rpc_activity_log_end(const struct rpc_activity *activity, enum reason reason) {
    const struct caller *client = activity->client;
    log_info("activity_ended",
             "id=" RPC_ACTIVITY_ID_FORMAT " reason=%s user=\"%s\" address=\"%s\" client=\"%s\"",
             activity->id, reason_name(reason), client->user, client->address, client->name);
}

static bool commits(const struct rpc_activity *activity) {
    struct rpc_activity_view view = {0};
    activity->type->look(activity, &view);
    return view.state == RPC_ACTIVITY_COMMITTING;
}

/* Ending one may change the tree, so the search begins anew after each. */
enum rpc_activity_end rpc_activity_end(struct tree *tree, uint64_t id) {
    enum rpc_activity_end result = RPC_END_NOT_FOUND;
    for (struct rpc_activity *at = rpc_activity_from(tree, id); at && at->id == id;
         at = rpc_activity_from(tree, id)) {
        if (commits(at)) return RPC_END_COMMITTING;
        rpc_activity_log_end(at, REASON_ENDED);
        rpc_activity_leave(at);
        at->type->end(at);
        result = RPC_END_ENDED;
    }
    return result;
}

/* ---- the bound on idle locks ---- */

void rpc_activity_set_idle_timeout(struct rpc_loop *loop, uint64_t timeout_ms) {
    struct rpc_activity_table *table = rpc_loop_activities(loop);
    if (table) atomic_store(&table->service->idle_timeout_us, timeout_ms * 1000);
}

uint64_t rpc_activity_idle_timeout_us(struct rpc_loop *loop) {
    struct rpc_activity_table *table = rpc_loop_activities(loop);
    return table ? atomic_load(&table->service->idle_timeout_us) : 0;
}
