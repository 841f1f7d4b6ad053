/* A client's side of KeyValue.Lock (kv.proto). lease_client.h reads its answer. */
#ifndef FLOTILLA_RPC_KV_LOCK_CLIENT_H
#define FLOTILLA_RPC_KV_LOCK_CLIENT_H

#include "leases/lock/queue.h"

#define KV_LOCK_METHOD "/flotilla.v1.KeyValue/Lock"

struct slice kv_lock_pack(struct arena *arena, const struct lease_lock_request *request);

#endif
