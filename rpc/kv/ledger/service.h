/* flotilla.v1.Ledger: a part of kv_service.h, with its threads and its order at stop. */
#ifndef FLOTILLA_RPC_KV_LEDGER_SERVICE_H
#define FLOTILLA_RPC_KV_LEDGER_SERVICE_H

#include "rpc/kv/service_internal.h"

/* It borrows both arguments, and is freed after the server and the router. */
struct ledger_service *ledger_service_new(const struct kv_backend *backend, const bool *ready);
void ledger_service_free(struct ledger_service *service);

#endif
