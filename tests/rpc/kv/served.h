/* The public service and its client over real gRPC, in front of a real router whose nodes are the
 * make-believe ones of the router's own tests. Everything lives on one loop. */
#ifndef FLOTILLA_TESTS_RPC_KV_SERVED_H
#define FLOTILLA_TESTS_RPC_KV_SERVED_H

#include "rpc/kv/kv_client.h"
#include "rpc/kv/kv_service.h"
#include "tests/range/harness/router_fake.h"

#define WAIT_US 10000000U

extern struct rpc_loop *loop;
extern struct rpc_server *server;
extern struct kv_service *service;
extern struct kv_client *client;
extern struct fake fake;
extern bool fake_stopped; /* neither nodes nor the router's clock run */
extern char address[64];

void serve(uint16_t port);
void connect_client(bool unary);
void set_up(void);
void tear_down(void);
void run_until_outstanding(size_t count); /* the router has so many requests */

/* ---- a client's requests, waited for ---- */

struct waiting {
    struct answer answer;
    bool done;
};

void on_answer(void *ctx, const struct router_reply *reply);
void submit(const struct router_request *request, struct waiting *waiting);
void await(struct waiting *waiting);
void ask(const struct router_request *request, struct waiting *waiting);
void ask_ops(struct txn_op *ops, uint32_t count, struct txn_guard *guards, uint32_t guard_count,
             const char *request_id, struct waiting *waiting);
struct txn_op put_op(const char *key, const char *value);
struct txn_op add_op(const char *key, int64_t delta, int64_t minimum, int64_t maximum);
void ask_put(const char *key, const char *value, struct waiting *waiting);
void ask_keys(const char *const *names, uint32_t count, struct waiting *waiting);

#endif
