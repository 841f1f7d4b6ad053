/* KeyValue.Statement and Balance: they send the reads of router/statement.h in the caller's name.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_KV_STATEMENT_SERVICE_H
#define FLOTILLA_RPC_KV_STATEMENT_SERVICE_H

#include "rpc/kv/service_internal.h"

/* It borrows both arguments, and is freed after the server and the router. */
struct statement_service *statement_service_new(const struct kv_backend *backend,
                                                const bool *ready);
void statement_service_free(struct statement_service *service);

#endif
