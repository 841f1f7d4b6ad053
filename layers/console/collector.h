/* While this member leads placement, it asks every node what it has done
 * (rpc/node/node_activity.h). That happens in rounds, a second apart, and each round makes one
 * column of the history. A large cluster is asked a few nodes at a time, so its rounds take longer
 * and no turn of the loop does. Threads: the loop thread. */
#ifndef FLOTILLA_CONSOLE_COLLECTOR_H
#define FLOTILLA_CONSOLE_COLLECTOR_H

#include "base/address.h"
#include "base/containers/hashmap.h"
#include "layers/console/history.h"
#include "placement/placement.h"
#include "rpc/node/node_activity.h"
#include "rpc/placement/router_report.h"

#define CONSOLE_SLOW_WRITES_MAX 256u

/* What a node said in the last round. */
struct console_node_figures {
    bool insecure;
    uint64_t memory_bytes; /* 0: not known */
    double processors;     /* 1: one of them all the time */
    double per_s[RANGE_OPERATIONS];
    uint64_t write_p99_us; /* UINT64_MAX: there were no writes */
};

enum console_hearing {
    CONSOLE_NOT_ASKED,
    CONSOLE_SILENT, /* the call failed */
    CONSOLE_TOLD,
};

struct console_node {
    struct idmap_node by_id;
    struct console_collector *collector;
    struct rpc_client *client;
    uint64_t round; /* in which placement named it last */
    enum console_hearing hearing;
    uint64_t heard_us;                   /* when that became known */
    struct buf problem;                  /* why it does not serve; empty: it does */
    struct console_node_figures figures; /* CONSOLE_TOLD */
    bool tells_waits;                    /* in the last round; else `waits` is empty */
    struct rpc_lock_waits waits;
};

struct console_slow_write {
    uint64_t node_id;                   /* 0: a router has told of it */
    char router[ADDRESS_BYTES_MAX + 1]; /* where that one listens */
    bool is_call;                       /* a client's whole call, not one command at a leader */
    union {
        struct rpc_slow_write call;
        struct range_slow_write write;
    };
};

struct console_collector {
    struct rpc_loop *loop;
    struct placement_driver *driver;
    struct rpc_timer timer;
    struct idmap nodes; /* struct console_node; none while this member does not lead */
    uint64_t cluster_id;
    uint64_t leads_since_us; /* the first round of this member's lead; only if `begun_us` is set */

    /* The round that is under way, or was the last. */
    uint64_t round;
    uint64_t begun_us;            /* 0: the last attempt found that this member does not lead */
    struct idmap_node *unasked;   /* the next node to ask; NULL: all were */
    uint32_t unanswered;          /* nodes, asked or not */
    struct console_column column; /* what the answers add up to */

    struct console_history history;
    uint64_t slow_count; /* ever; the ring has the newest */
    struct console_slow_write slow[CONSOLE_SLOW_WRITES_MAX];
};

/* `collector` is zeroed, and must not move. */
void console_collector_start(struct console_collector *collector, struct rpc_loop *loop,
                             struct placement_driver *driver);
void console_collector_done(struct console_collector *collector);
/* Adds the writes of a router's clients to the round that is next to end. */
void console_collector_hear_router(struct console_collector *collector,
                                   const struct rpc_router_report *report);
/* NULL: it is not known. */
const struct console_node *console_collector_node(const struct console_collector *collector,
                                                  uint64_t node_id);

#endif
