/* A cluster of any size whose machines have finite processors, on virtual time. The stores and the
 * routers are the product's. The oracle and the range map answer without placement, and nothing
 * fails.
 *
 * A machine has a *loop*, which runs its router and takes all that arrives, and a node also has a
 * *worker*. A thread runs a turn at once, and then stays busy for its cost (machines/processor.h).
 * What it has sent leaves when that is over. Two busy threads get half of the processor each. */
#ifndef FLOTILLA_TESTS_SIM_CAPACITY_CLUSTER_H
#define FLOTILLA_TESTS_SIM_CAPACITY_CLUSTER_H

#include "base/containers/heap.h"
#include "base/containers/list.h"
#include "base/prng.h"
#include "placement/oracle/timestamps.h"
#include "range/orphans.h"
#include "router/proxy.h"
#include "tests/sim/machines/processor.h"

#define CAPACITY_SECOND_US UINT64_C(1000000)
#define CAPACITY_WHOLE_PROCESSOR_PPM 1000000U

struct capacity_machine;

/* Zeroed but for its functions at first. */
struct capacity_event {
    struct heap_node at;         /* virtual ns */
    struct list_node link;       /* in an outbox or an inbox */
    struct capacity_machine *to; /* whose loop runs it; NULL: it costs nobody anything */
    bool is_in_inbox;
    void (*fire)(struct capacity_event *event);
    void (*drop)(struct capacity_event *event); /* the cluster ends before; may be NULL */
};

struct capacity_thread {
    bool is_busy;
    uint64_t left_ns; /* of a whole processor's time */
    struct list_node outbox;
};

/* The stream from one machine's router to one node. */
struct capacity_stream {
    struct range_session session;
    struct router_peer peer;
    struct capacity_machine *router, *node;
};

struct capacity_machine {
    struct capacity_cluster *cluster;
    uint32_t index;
    uint32_t speed_ppm;   /* of a whole processor */
    uint64_t advanced_ns; /* the threads' work is accounted for until then */
    uint64_t used_ns;     /* of a whole processor's time, since the measurement began */
    uint64_t departed_ns; /* when its last message left */
    struct sim_work work; /* so far */
    struct capacity_event wake;
    struct capacity_thread loop, worker;
    struct list_node inbox;
    bool has_heard_clients, has_answered_clients; /* in this turn; each costs one frame */
    struct router *router;
    /* ---- of a node ---- */
    uint64_t node_id; /* 0: the machine is only a router */
    struct storage_engine *engine;
    struct range_store *store;
    struct capacity_stream *streams; /* by the index of the router's machine */
    enum { CAPACITY_SYNC_NONE, CAPACITY_SYNC_WANTED, CAPACITY_SYNC_RUNNING } sync;
    uint64_t synced_us; /* when the running sync ends */
    struct capacity_event sweep_timer;
    struct range_orphan_sweep sweep;
};

struct capacity_config {
    uint64_t seed;
    uint32_t nodes;   /* at least 3; each has a router */
    uint32_t routers; /* at least as many; the others have machines of their own */
    uint32_t ranges;
    uint32_t speed_ppm; /* of each machine */
    bool scatters;      /* followers lie on random nodes, and not on the leader's next two */
    struct delays delays;
    /* Appends the first key of a range, from the second on. */
    void (*append_start)(struct buf *out, uint32_t range, uint32_t ranges);
};

struct capacity_cluster {
    struct capacity_config config;
    struct prng prng;
    struct clock clock;
    uint64_t now_ns;
    struct heap events;
    uint64_t event_count, trace_hash;
    struct capacity_machine *machines; /* config.routers; the nodes come first */
    struct capacity_thread *running;   /* whose turn it is; NULL: nobody's */
    struct router_range *map;          /* by range id, less 1 */
    struct placement_timestamps oracle;
};

/* ---- cluster.c ---- */
/* Its ranges have leaders, evenly spread, and its routers know them. */
struct capacity_cluster *capacity_cluster_new(const struct capacity_config *config);
/* The routers answer their open calls first, and then all events are dropped. */
void capacity_cluster_free(struct capacity_cluster *cluster);

/* ---- machine.c ---- */
void capacity_machine_init(struct capacity_cluster *cluster, uint32_t index);
void capacity_machine_set_speed(struct capacity_machine *machine, uint32_t speed_ppm);
void capacity_run_us(struct capacity_cluster *cluster, uint64_t us);
/* Sets or moves a timer. One that is in its machine's inbox stays there. */
void capacity_schedule(struct capacity_cluster *cluster, struct capacity_event *event,
                       uint64_t at_us);
void capacity_cancel(struct capacity_cluster *cluster, struct capacity_event *event);
/* The event arrives `delay_us` after the end of the running turn, or from now if none runs. Those
 * of one machine with the same delay keep their order. */
void capacity_send(struct capacity_cluster *cluster, struct capacity_event *event,
                   uint64_t delay_us);
void capacity_drop_events(struct capacity_cluster *cluster);

static inline uint64_t capacity_now_us(const struct capacity_cluster *cluster) {
    return cluster->now_ns / 1000;
}

#endif
