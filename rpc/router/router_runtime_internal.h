/* The object behind router_runtime.h: the range map (router_runtime.c), and its chores beside a
 * store (router_runtime_store.c), which only a node links. */
#ifndef FLOTILLA_RPC_ROUTER_RUNTIME_INTERNAL_H
#define FLOTILLA_RPC_ROUTER_RUNTIME_INTERNAL_H

#include <pthread.h>

#include "base/prng.h"
#include "range/orphans.h"
#include "rpc/placement/placement_client.h"
#include "rpc/router/router_runtime.h"
#include "rpc/router/scan_holds.h"

struct router_runtime {
    struct rpc_loop *loop;
    struct router_runtime_config config;
    struct placement_client *placement;
    bool owns_placement;
    struct rpc_node_client *nodes;
    struct router *router;
    uint64_t complained_us;
    bool mapped;                  /* a map with ranges has been seen */
    uint64_t cluster_id;          /* of that map */
    struct rpc_timer first_timer; /* asks for the first map again */
    uint64_t first_pause_us;
    struct rpc_timer members_timer; /* for the next poll (placement/router_poll.h) */
    bool is_polling;                /* the answer to one is due */
    uint32_t told_version;          /* the cluster version in the last one */
    struct buf failure;             /* why the last request for the map failed; empty: it did not */
    bool denied;                    /* that failure was placement's refusal of this user */
    /* Everything that the router knows is at least as new as this version of the map. 0: none. */
    uint64_t known_version;
    bool news_asked;
    uint64_t news_version; /* that the news under way lead to; 0: no page of them came yet */
    struct rpc_scan_holds scan_holds;
    struct rpc_timer scan_timer; /* for their requests that have to wait */
    /* ---- beside a store ---- */
    struct range_store *store;
    uint64_t node_id;
    uint32_t store_version;         /* the cluster version that the store has learned */
    struct rpc_timer version_timer; /* until the store has the newest cluster version */
    struct range_orphan_sweep sweep;
    struct rpc_timer sweep_timer;
    struct lease_reaper *reaper;
    struct rpc_timer reaper_timer;
    struct prng reaper_prng;
    struct lease_sweeper *sweeper;
    struct rpc_timer sweeper_timer;
    struct router_record_gc *record_gc;
    pthread_t record_reader;
    bool reads_records; /* that thread has record_gc, until it is joined */
};

/* Asks again and again until there is one. */
void router_runtime_ask_first_map(struct router_runtime *runtime);

/* Polls at once if the process has learned of a new cluster version: `finalize` waits for that. */
void router_runtime_tell_version(struct router_runtime *runtime);

#endif
