/* Clients of etcd's KV service, through any router. Their keys lie before those of the ledger. */
#ifndef FLOTILLA_TESTS_SIM_ETCD_KV_CLIENTS_H
#define FLOTILLA_TESTS_SIM_ETCD_KV_CLIENTS_H

#include "tests/sim/world.h"

struct kv_clients;

/* As router_submit_narrowed. A short-lived request record outlasts a step of the oracle's clock
 * only by the life of attempts, so seeds that cut that life to a second get ordinary records. */
void kv_submit(struct sim_router *router, struct router_request request, router_done_fn *done,
               void *ctx);

struct kv_clients *kv_clients_new(struct sim *sim);
/* The faults are over, every write is decided, and each client has read all keys once more. */
bool kv_clients_are_done(const struct kv_clients *clients);
/* Compares the history with the model, and returns the number of its calls. */
uint64_t kv_clients_judge(struct kv_clients *clients);
void kv_clients_free(struct kv_clients *clients); /* once they are done */

#endif
