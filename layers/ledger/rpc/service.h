/* The service flotilla.v1.Ledger, for kv_service_new. */
#ifndef FLOTILLA_LEDGER_RPC_SERVICE_H
#define FLOTILLA_LEDGER_RPC_SERVICE_H

#include "rpc/kv/layer.h"

extern const struct kv_layer ledger_layer;

#endif
