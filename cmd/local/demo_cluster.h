/* A whole cluster on this machine: placement, nodes and a router as processes of their own, each
 * with a directory and a log file under one root. */
#ifndef FLOTILLA_CMD_DEMO_CLUSTER_H
#define FLOTILLA_CMD_DEMO_CLUSTER_H

#include "base/resources/budget.h"
#include "base/slice.h"
#include "base/status.h"
#include "cmd/local/child.h"

#define DEMO_NODES_MAX 16u
/* With fixed ports, each process serves HTTP so far above its own. */
#define DEMO_HTTP_PORT_OFFSET 50u

struct demo_node {
    struct child child;
    uint16_t port;
    bool expected_down; /* killed on purpose and not started again */
};

struct demo_cluster {
    const char *root;                           /* borrowed */
    const char *etcd_listen, *etcd_http_listen; /* likewise, or NULL */
    struct child placement, router;
    uint16_t placement_port, router_port;
    uint32_t node_count;
    uint64_t split_bytes;
    char memory[32]; /* the argument that gives a node or the router its part */
    bool secure, http;
    struct demo_node nodes[DEMO_NODES_MAX];
    struct buf placement_address, router_address; /* NUL-terminated */
};

#define DEMO_MEMORY_OPTION(type)                                                               \
    {                                                                                          \
        "memory", CONFIG_U64, offsetof(type, memory_bytes), CONFIG_AUTO, "bytes",              \
            BUDGET_BYTES_MIN, BUDGET_BYTES_MAX,                                                \
            "memory that the nodes and the router share equally; auto: as much as one server " \
            "would take"                                                                       \
    }

struct demo_cluster_config {
    const char *root; /* an empty directory, or that of an earlier life with as many nodes */
    uint32_t nodes;
    const char *etcd_listen, *etcd_http_listen; /* of the router; NULL or "": none */
    const char *split_keys;                     /* comma-separated; "": one range */
    uint64_t split_bytes;                       /* of the nodes; 0: their default */
    uint64_t memory_bytes; /* of nodes and router together; 0: the default of one server */
    uint16_t port; /* of the router; placement has the next, nodes from + 101 on. 0: free ones */
    bool secure;   /* TLS everywhere (demo_certificates.c); this process becomes the user root */
};

/* Starts everything and waits until each process says that it is ready. On failure what runs is for
 * demo_cluster_stop as after success. SHUTDOWN: a signal is pending. */
enum status demo_cluster_start(struct demo_cluster *cluster,
                               const struct demo_cluster_config *config,
                               struct buf *error) MUST_CHECK;
enum status demo_cluster_start_node(struct demo_cluster *cluster, uint32_t index,
                                    struct buf *error) MUST_CHECK;
/* Kills at once, as a crash would. */
void demo_cluster_kill_node(struct demo_cluster *cluster, uint32_t index);
/* The node that serves at "host:port"; node_count: none. */
uint32_t demo_cluster_node_at(const struct demo_cluster *cluster, struct slice address);
/* False: a process that should run has ended; `error` says which and how. */
bool demo_cluster_healthy(struct demo_cluster *cluster, struct buf *error);
void demo_cluster_print_tails(const struct demo_cluster *cluster, FILE *out);
/* SIGTERM to all, then SIGKILL to those that take too long. True: all ended by themselves, with
 * code 0; else `error` names those that did not. */
bool demo_cluster_stop(struct demo_cluster *cluster, struct buf *error);

/* demo_certificates.c: the certificates of a cluster on this machine, under its root: ca/, and
 * certs/NAME for placement, router, node1 ... and the user root. */

#define DEMO_CA_DIR "ca"
#define DEMO_CERTS_DIR "certs"

/* Makes the authority unless it is there, and all certificates anew. Errors as in
 * rpc/security/tls/authority.h. */
enum status demo_certificates_make(const char *root, uint32_t nodes, struct buf *error) MUST_CHECK;

#endif
