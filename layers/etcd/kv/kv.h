/* etcd's KV service (README.md). Threads: that of the router. */
#ifndef FLOTILLA_ETCD_KV_KV_H
#define FLOTILLA_ETCD_KV_KV_H

#include "base/resources/answer_room.h"
#include "layers/etcd/caller.h"
#include "layers/etcd/kv/counts.h"

#define ETCD_REQUEST_BYTES_MAX (2U << 20)
#define ETCD_ANSWER_BYTES_MAX 0x7fffffffU /* gRPC's largest message */

/* A packed message, as slices that lie in an arena. */
struct etcd_parts {
    struct arena arena;
    struct slice *slices;
    size_t count;
    struct answer_ticket *ticket; /* pays for the arena; NULL: the answer is small */
};

/* `gone`: the call must end, and the router may not be used. */
typedef void etcd_resume_fn(void *ctx, bool gone);

/* Both get the caller's `ctx`. */
struct etcd_answer_io {
    /* Calls `resume` once, after it has returned: at that time, or earlier with `gone`. */
    void (*pause)(void *ctx, uint64_t until_us, etcd_resume_fn *resume, void *resume_ctx);
    /* In place of the caller's `reply`. It may take the arena and the ticket, and zero them. */
    void (*reply)(void *ctx, struct etcd_parts *parts);
};

#define ETCD_TXN_OPS_DEFAULT 1024U
/* Of one part of a deletion. A key weighs one, and one more for each KiB with its value. */
#define ETCD_PART_WEIGHT 2000U

/* Zeros stand for the defaults. */
struct etcd_kv_limits {
    uint32_t txn_ops_max;     /* as etcd's --max-txn-ops */
    bool deletes_in_portions; /* a DeleteRange that is too large takes several revisions */
    uint32_t part_weight;
    size_t event_bytes_max; /* of the intervals that one revision deletes; what a watcher holds */
};

/* What it points to is borrowed until the call ends. */
struct etcd_kv_call {
    struct etcd_caller caller;
    struct etcd_counts *counts;
    struct account *account; /* pays for the rows that the call keeps; NULL: none */
    const struct etcd_answer_io *answers;
    size_t answer_bytes_max;    /* 0: ETCD_ANSWER_BYTES_MAX */
    struct slice short_pages;   /* the prefix under which a page may end early; empty: none */
    uint64_t large_deadline_us; /* if later, for a call that reads much or waits for memory */
    uint64_t deadline_us;
    struct etcd_kv_limits limits;
    /* Whether the user may write all these keys. It gets the caller's `ctx`. NULL: yes. */
    bool (*may_write)(void *ctx, const struct router_interval *interval);
    /* Of Range, Put, DeleteRange, Txn or Compact. The owner checks the permission to compact. */
    const ProtobufCMessage *request;
};

/* The call ends with exactly one of `reply`, `end` and `fail_router`, possibly before this returns.
 * router_free ends it, unless it pauses. The owner flushes the router. */
void etcd_kv_serve(const struct etcd_kv_call *call);

#endif
