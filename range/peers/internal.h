/* The state of peers/, and what its files ask of each other. */
#ifndef FLOTILLA_RANGE_PEERS_INTERNAL_H
#define FLOTILLA_RANGE_PEERS_INTERNAL_H

#include "range/node/node.h"
#include "range/peers/peers.h"

/* ---- liveness.c ---- */

/* Of a replica that may have to wake. */
struct range_replica_waking {
    struct range_replica *replica;
    struct list_node in_waking;  /* liveness.waking: something happened to a node it relies on */
    uint64_t suspected;          /* replica that led it when that one's node was lost; 0: none */
    bool wake_leader;            /* a replica's node has restarted */
    bool look_again;             /* a node that was silent is heard */
    struct list_node in_resting; /* worker->liveness->resting */
    uint64_t shrink_us;          /* when it leaves that list */
};

/* Whether another node is heard, for other threads. */
struct range_heard_node {
    uint64_t node_id;
    bool heard;
};

/* Of a worker. */
struct range_worker_liveness {
    struct list_node resting; /* replicas that went quiet, and still have their buffers */
    struct list_node waking;  /* quiet ranges that have to look after their leaders, in turn */
    uint32_t beat_elapsed;    /* ticks since the last beats */
    struct range_beat_targets targets; /* room for those of the next beats */
    uint64_t beats_read;               /* position among the beats that have arrived */
    uint64_t review_us;                /* when it next looks which nodes it shares ranges with */
    struct range_heard_node *heard;    /* of each shared peer; under published_lock */
    uint32_t heard_count, heard_cap;
    struct range_unfit_nodes verdict; /* as of the last tick (unfit.c) */
    bool unfit, drained;              /* it names this node so */
};

void range_liveness_beat(struct range_worker *worker, const struct range_arrived_beat *arrived);
/* Lets other threads know which nodes are heard (range_store_hears). */
void range_liveness_publish(struct range_worker *worker);

/* ---- outbox.c ---- */

/* Another node: Raft messages of this turn to it, and whether it is alive. */
struct range_peer {
    struct idmap_node by_node;
    struct list_node in_dirty; /* outbox.dirty */
    struct buf frame;
    uint64_t incarnation;  /* of its last beat; 0: it was never heard */
    uint32_t silent_ticks; /* since then, up to an election time-out */
    uint32_t answer_ticks; /* its beats are answered for so many more */
    bool shared;           /* a replica of this worker lists it, or did at the last review */
};

/* Of a worker. */
struct range_worker_outbox {
    struct idmap peers; /* struct range_peer, by node id */
    struct list_node dirty;
};

void range_outbox_add_beat(struct range_worker *worker, uint64_t node_id,
                           const struct range_beat *beat, bool echo);
/* Made if it is not known. It stays while it is shared or heard (liveness.c). */
struct range_peer *range_outbox_peer(struct range_worker *worker, uint64_t node_id);
void range_outbox_drop_peer(struct range_worker *worker, struct range_peer *peer);

/* ---- transfer.c ---- */

/* Of a replica. */
struct range_replica_transfer {
    struct list_node requests; /* struct range_pending, of clients */
    uint64_t retry_us;         /* draining: not before */
    uint64_t leads_since_us;
    uint32_t returned; /* draining: bits, as in figures.drain_offered, of those that led and did not
                          keep it */
};

/* ---- unfit.c ---- */

/* One bit for each replica, by its place in the descriptor. */
struct range_unfit_voters {
    uint32_t unfit, full, shunned, drained, suspect;
};

struct range_unfit_voters range_unfit_voters(const struct range_replica *replica);

#endif
