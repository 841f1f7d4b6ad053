/* A loop knows the table of what clients have open on it, so that each of its services finds it. */
#ifndef FLOTILLA_RPC_GRPC_LOOP_ACTIVITIES_H
#define FLOTILLA_RPC_GRPC_LOOP_ACTIVITIES_H

struct rpc_activity_table;
struct rpc_loop;

/* Before the loop runs. It borrows the table (rpc/activity/service.h). */
void rpc_loop_set_activities(struct rpc_loop *loop, struct rpc_activity_table *table);
/* NULL: it has none. */
struct rpc_activity_table *rpc_loop_activities(const struct rpc_loop *loop);

#endif
