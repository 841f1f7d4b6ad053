/* Who speaks to whom: checked at the opening of every internal stream, on both sides, so that a
 * node of another cluster, of another protocol version, or at a recycled address is never taken
 * for a peer. Carried as metadata of the call and of its answer:
 *
 *   key                    value (decimal text)
 *   flotilla-protocol      RPC_PROTOCOL_VERSION
 *   flotilla-cluster       cluster id
 *   flotilla-node          the sender's node id; 0: not a node (a router)
 *   flotilla-member        1: that id, and flotilla-to-node, are members' of placement, not nodes'
 *   flotilla-incarnation   of the node's process (placement/messages.h); 0: not a node's
 *   flotilla-to-node       request only: the node id that is expected to answer; 0: any
 *   flotilla-version       request only: the newest cluster version that the caller understands.
 *                          Calls to placement, and for a node's maintenance, send it too
 *   flotilla-reasons       1, beside that. Release 0.7.0 sends it alone, and takes a caller without
 *                          it for one that cannot decode all replies
 *   flotilla-tls-only      request of such a call only; 1: the caller's own ports take no plaintext
 *   flotilla-successor     request only; 1: it replaces a stream that the caller will half-close
 *   flotilla-certificate   request: 1, to hear of renewals; answer: the server's present digest
 *   flotilla-program       request of a client only: its process id, which tells callers on
 *                          loopback apart
 *   flotilla-heartbeats    request of a Transact only; 1 or 2: see `TransactResponse` in kv.proto
 *   flotilla-brief         request of a DeleteSpan only; 1: see that method in kv.proto
 *
 * Two more are words, and serve hints (`Hint` in kv.proto):
 *
 *   flotilla-hints         request of a Pipe only: "advertised" or "all"
 *   flotilla-for-clients   answer only: the node's --advertise-client */
#ifndef FLOTILLA_RPC_HANDSHAKE_H
#define FLOTILLA_RPC_HANDSHAKE_H

#include <stdbool.h>

#include "base/slice.h"
#include "base/status.h"

#define RPC_PROTOCOL_VERSION 2u

struct rpc_identity {
    uint64_t cluster_id; /* 0: not known yet; internal streams are refused until it is */
    uint64_t node_id;    /* 0: not a node */
    uint64_t incarnation;
    bool member;                /* node_id is that of a member of placement */
    uint32_t relayed_version;   /* of the router that a relay speaks for; 0: this is no relay */
    const char *client_address; /* of a node; it outlives the server. NULL or empty: none */
};

enum rpc_heartbeats { RPC_HEARTBEATS_NONE, RPC_HEARTBEATS_WITH_LOCKS, RPC_HEARTBEATS_ALWAYS };
enum rpc_hints { RPC_HINTS_NONE, RPC_HINTS_ADVERTISED, RPC_HINTS_ALL };

/* What the other side said; `protocol` 0 when it said nothing. */
struct rpc_handshake {
    uint32_t protocol;
    uint64_t cluster_id, node_id, to_node, incarnation, certificate, program;
    bool member, successor, is_brief, is_tls_only;
    uint32_t version; /* of a caller: flotilla-version, or the most that its silence allows */
    enum rpc_heartbeats heartbeats;
    enum rpc_hints hints;
    struct slice client_address; /* borrowed from the call; not checked */
};

/* UNSUPPORTED: a caller of that version could misread the cluster's data; `error` says so. */
enum status rpc_handshake_check_version(uint32_t caller_version, uint32_t cluster_version,
                                        struct buf *error) MUST_CHECK;
/* The server's view of a caller, and the caller's view of the server that answered. MISMATCH:
 * `error` names both sides' values and the way out. UNAVAILABLE: own cluster id not known yet. */
enum status rpc_handshake_check_caller(const struct rpc_identity *self,
                                       const struct rpc_handshake *caller,
                                       struct buf *error) MUST_CHECK;
enum status rpc_handshake_check_server(const struct rpc_identity *self, uint64_t to_node,
                                       const struct rpc_handshake *server,
                                       struct buf *error) MUST_CHECK;

#endif
