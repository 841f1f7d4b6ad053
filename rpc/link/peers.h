/* The streams between equals: the nodes of a cluster, or the members of placement. One part that
 * both use (node_peers.c, member_service.c).
 *
 * Between two of them there is a stream per kind of frame, which carries frames both ways. Of two
 * streams that one peer has dialled the newer one counts, because a peer that dials again has given
 * up the old one, whatever this side's kernel still believes of it. Who dials is `enum
 * rpc_dialling`. If both have, they send on the stream of the one with the lower id.
 *
 * Among placement's members, who may have slept through the coming of others, everybody dials whom
 * he knows, and answers on the stream of whom he does not.
 *
 * Of the processes that run with copies of one directory only the newest is heard: each says who it
 * is when a stream opens, and placement tells of nodes. What remains: until one of the two has
 * reached this process, an older one that it has a stream with is believed.
 *
 * Frames that find no stream, or a full queue, are dropped; Raft and the snapshot protocol live
 * with that, and are told (unreachable), at most ten times a second per channel.
 *
 * Threads: the loop thread, except rpc_peers_send and rpc_peers_refuse. */
#ifndef FLOTILLA_RPC_PEERS_H
#define FLOTILLA_RPC_PEERS_H

#include <pthread.h>

#include "base/containers/hashmap.h"
#include "base/telemetry/metrics.h"
#include "rpc/grpc/client.h"
#include "rpc/grpc/server/server.h"

enum rpc_channel_kind { RPC_CHANNEL_RAFT, RPC_CHANNEL_SNAPSHOT };
#define RPC_CHANNEL_KINDS 2

enum rpc_dialling {
    RPC_DIAL_HIGHER_NEEDED, /* higher ids for good, others when a frame finds no stream */
    RPC_DIAL_NEEDED,        /* only then, and the links to a peer are closed when it is not used */
    RPC_DIAL_ALL,           /* every peer, for good */
};

struct rpc_peer;
struct rpc_peer_demand;
struct rpc_peers;

/* A stream that a peer has dialled to us. Lives until its on_close. */
struct rpc_inbound {
    struct rpc_peer *peer;
    enum rpc_channel_kind kind;
    struct rpc_stream *stream; /* counted */
    struct rpc_stream
        *predecessor; /* counted, or NULL: it drains, and ends with this one at last */
};

/* `link`: we dial; `inbound`: they do; both may be NULL. Written by the loop thread under the lock
 * held for writing, read by senders under it held for reading. */
struct rpc_peer_channel {
    struct rpc_peer *peer;
    enum rpc_channel_kind kind;
    struct rpc_link *link;
    struct rpc_inbound *inbound;
    _Atomic uint64_t drop_reported_us; /* when a drop was last reported */
};

struct rpc_peer {
    struct idmap_node map_node; /* by id */
    struct rpc_peers *peers;
    char *address; /* owned; NULL: not known */
    bool listed;   /* set since the last rpc_peers_end_book */
    /* Of the newest process of the peer's directory that was heard of, from placement or from
     * itself; loop thread. Older ones are not heard, nor told apart from unknown ones. */
    uint64_t incarnation;
    _Atomic bool needed; /* a frame has found no stream, and nobody has dialled yet */
    _Atomic bool used;   /* a frame has come or gone since the last look for unused links */
    struct rpc_peer_channel channels[RPC_CHANNEL_KINDS];
};

struct rpc_peers_config {
    struct rpc_loop *loop;
    const char *noun;                       /* "node" */
    const char *methods[RPC_CHANNEL_KINDS]; /* static paths; NULL: no such channel */
    struct metric *dropped[RPC_CHANNEL_KINDS];
    enum rpc_dialling (*dialling)(void *ctx); /* loop thread; NULL: RPC_DIAL_ALL */
    /* Loop thread. CORRUPTION: the peer breaks protocol, and its stream is closed. */
    enum status (*frame)(void *ctx, uint64_t from, enum rpc_channel_kind kind, struct slice frame);
    void (*unreachable)(void *ctx, uint64_t peer); /* any thread */
    void *ctx;
};

struct rpc_peers {
    struct rpc_peers_config config;
    struct rpc_identity identity; /* from the start on */
    bool started;
    bool has_book;                  /* peers without an address are refused */
    pthread_rwlock_t lock;          /* guards `map` and the channels against the senders */
    struct idmap map;               /* struct rpc_peer */
    struct rpc_peer_demand *demand; /* the task that dials the peers that are needed */
    struct rpc_timer unused_timer;  /* from start to stop, if there is a `dialling` */
};

void rpc_peers_init(struct rpc_peers *peers, const struct rpc_peers_config *config);
/* Dials those whose addresses came before. */
void rpc_peers_start(struct rpc_peers *peers, const struct rpc_identity *identity);
void rpc_peers_stop(struct rpc_peers *peers); /* closes streams and links */
void rpc_peers_done(struct rpc_peers *peers); /* nobody sends any more */

/* The own id is ignored. `incarnation`: of the newest process that is known of; 0: none is. */
void rpc_peers_set(struct rpc_peers *peers, uint64_t peer_id, const char *address,
                   uint64_t incarnation);
/* Not a peer any more: its streams are closed, and it is dialled no longer. */
void rpc_peers_remove(struct rpc_peers *peers, uint64_t peer_id);
/* Those that were set since the last call are all peers. Others are removed, and their streams are
 * refused until they are set. */
void rpc_peers_end_book(struct rpc_peers *peers);
const char *rpc_peers_address(const struct rpc_peers *peers, uint64_t peer_id); /* or NULL */
uint64_t rpc_peers_incarnation(struct rpc_peers *peers, uint64_t peer_id);      /* or 0 */
/* Closes the links to peers that were not used since the last call. A timer calls it. */
void rpc_peers_close_unused(struct rpc_peers *peers);
/* A stream that a peer has opened: takes or refuses it. */
void rpc_peers_open(struct rpc_peers *peers, enum rpc_channel_kind kind, struct rpc_stream *stream);

/* Any thread. */
void rpc_peers_send(struct rpc_peers *peers, uint64_t to, enum rpc_channel_kind kind,
                    struct slice frame);
/* Any thread: what was in the frames of a peer is what no correct one sends. */
void rpc_peers_refuse(struct rpc_peers *peers, uint64_t from);

#endif
