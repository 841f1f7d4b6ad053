/* The state of this folder. */
#ifndef FLOTILLA_RPC_ACTIVITY_INTERNAL_H
#define FLOTILLA_RPC_ACTIVITY_INTERNAL_H

#include "base/prng.h"
#include "rpc/activity/table.h"

/* Of one loop. */
struct rpc_activity_table {
    struct rpc_activity_service *service;
    struct rpc_loop *loop;
    struct tree activities;
    struct prng prng;
};

/* Of the process. Nothing but the timeout changes once the server has started. */
struct rpc_activity_service {
    struct rpc_server *server;
    struct rpc_activity_table **tables; /* owned; the first is of the service's own loop */
    uint32_t table_count;
    struct rpc_series_table *series;
    _Atomic uint64_t idle_timeout_us;
};

enum rpc_activity_end { RPC_END_NOT_FOUND, RPC_END_ENDED, RPC_END_COMMITTING };

/* ---- table.c ---- */

void rpc_activity_tree_init(struct tree *tree);
void rpc_activity_insert(struct tree *tree, struct rpc_activity *activity);
/* The first with this id or a greater one. NULL: there is none. */
struct rpc_activity *rpc_activity_from(const struct tree *tree, uint64_t id);
/* Ends all that have this id, unless they commit. */
enum rpc_activity_end rpc_activity_end(struct tree *tree, uint64_t id);

/* ---- series.c; any thread ---- */

struct rpc_series_table *rpc_series_table_new(void);
void rpc_series_table_free(struct rpc_series_table *table);
/* Calls `visit` with the open ones, which nobody changes meanwhile. */
void rpc_series_visit(struct rpc_series_table *table, uint64_t now_us,
                      void (*visit)(void *ctx, const struct tree *open), void *ctx);
/* Whether its commit is under way here, or may have taken effect. */
bool rpc_series_commits(struct rpc_series_table *table, uint64_t id);
/* Its further calls are refused, even if none has come here yet. */
enum rpc_activity_end rpc_series_end(struct rpc_series_table *table, uint64_t id, uint64_t now_us);

#endif
