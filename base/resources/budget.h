/* One budget of memory and the processors of a machine, divided among the parts of a server.
 *
 * | share           | of a node's budget              | of a router's |
 * |-----------------|---------------------------------|---------------|
 * | clients         | 1/4                             | 3/4           |
 * | workers' queues | 1/8, up to 320 MiB for a worker |               |
 * | write buffers   | 1/8, up to 64 to 256 MiB        |               |
 * | counters' cache | 1/8, up to 1 GiB a worker       |               |
 * | absent keys     | 1/128, up to 1 GiB              |               |
 * | rest            | 1/8                             | 1/4           |
 * | block cache     | what remains: 24% or more       |               |
 *
 * These functions only calculate. Each part keeps to its own share. Threads: any. */
#ifndef FLOTILLA_BASE_RESOURCES_BUDGET_H
#define FLOTILLA_BASE_RESOURCES_BUDGET_H

#include <stdint.h>

#include "base/resources/machine.h"

/* With less, the largest request does not fit into the shares that it passes through. */
#define BUDGET_BYTES_MIN (UINT64_C(128) << 20)
#define BUDGET_BYTES_MAX (UINT64_C(1) << 44)
/* Write buffers fill while as many are being flushed, so their share is twice their size. */
#define BUDGET_WRITE_BUFFER_COPIES 2u

enum budget_role { BUDGET_NODE, BUDGET_ROUTER };

struct budget {
    uint64_t memory_bytes;       /* the whole */
    uint64_t block_cache_bytes;  /* blocks of tables, their indexes and filters too */
    uint64_t write_buffer_bytes; /* counts BUDGET_WRITE_BUFFER_COPIES times */
    uint64_t client_bytes;       /* buffers of clients' calls, streams, scans and transactions */
    uint64_t queue_bytes;        /* mailboxes, waiting commands and Raft entries, of all workers */
    uint64_t rest_bytes;         /* code, stacks, replicas, locks, and the allocator's slack */
    /* The workers' newest versions of keys that change often; the engine's filter of absent keys.
     */
    uint64_t counter_cache_bytes, key_filter_bytes;
    /* No share: how large one answer of etcd's API may be even if the clients' share is smaller. It
     * takes at most half of what the machine has beyond the budget. */
    uint64_t answer_bytes_max;
    uint32_t processors;
    uint32_t workers;            /* threads that run ranges; 0 on a router */
    uint32_t compaction_threads; /* 0 on a router */
    uint32_t loop_threads;       /* that serve clients */
};

/* The budget of a server that was given none: a quarter of the machine's memory, or half of what
 * its control group allows if that is less. The page cache and other processes get the remainder.
 * It is never below BUDGET_BYTES_MIN. */
uint64_t budget_default_bytes(const struct machine *machine);

/* Divides `memory_bytes`, which lies within the bounds above; 0 stands for the default. The shares
 * add up to it. */
struct budget budget_divide(enum budget_role role, const struct machine *machine,
                            uint64_t memory_bytes);

/* A node with much data gets larger write buffers from its block cache, which spares it a level. */
void budget_fit_data(struct budget *budget, uint64_t data_bytes);

/* How much of its share the block cache may lend to the counters' cache. */
uint64_t budget_loan_bytes(const struct budget *budget);

#endif
