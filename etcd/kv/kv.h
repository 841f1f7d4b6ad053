/* etcd's KV service (README.md). Threads: that of the router. */
#ifndef FLOTILLA_ETCD_KV_KV_H
#define FLOTILLA_ETCD_KV_KV_H

#include "etcd/caller.h"
#include "etcd/kv/counts.h"

#define ETCD_REQUEST_BYTES_MAX (2U << 20)
#define ETCD_ANSWER_BYTES_MAX (256U << 20)

/* What it points to is borrowed until the call ends. */
struct etcd_kv_call {
    struct etcd_caller caller;
    struct etcd_counts *counts;
    struct account *account; /* pays for the rows that the call keeps; NULL: none */
    uint64_t deadline_us;
    /* Of Range, Put, DeleteRange, Txn or Compact. The owner checks the permission to compact. */
    const ProtobufCMessage *request;
};

/* The call ends with exactly one of `reply`, `end` and `fail_router`, possibly before this returns.
 * It needs no timer, and router_free ends it. The owner flushes the router. */
void etcd_kv_serve(const struct etcd_kv_call *call);

#endif
