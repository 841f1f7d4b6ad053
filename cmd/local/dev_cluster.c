/* `flotilla dev-cluster`: a cluster on this machine that stays up until it is told to end.
 *
 *   start   placement, nodes and a router as processes, at ports that are known beforehand; then
 *           wait until a read through the router is answered
 *   stay    look after the processes; one that ends by itself ends all, with its last lines
 *   stop    on Ctrl-C or SIGTERM; the directory goes too, unless it is to be kept */
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/memory.h"
#include "cmd/commands.h"
#include "cmd/local/cluster_root.h"
#include "cmd/local/demo_cluster.h"
#include "program/common.h"
#include "program/signals.h"
#include "rpc/kv/kv_client.h"
#include "rpc/placement/placement_client.h"

#define SERVE_TIMEOUT_US 30000000u
#define ROLE_INTERVAL_US 1000000U
#define HEALTH_INTERVAL_US 200000u
#define PORT_DEFAULT 7000u

struct dev_options {
    struct common_options common;
    uint64_t nodes, port, memory_bytes;
    char *data_dir, *ready_file, *etcd_listen, *etcd_http_listen;
    bool keep, secure;
};

#define OPTION(...) OPTION_OF(struct dev_options, __VA_ARGS__)

static const struct config_option dev_option_table[] = {
    OPTION("nodes", CONFIG_U64, nodes, "0", "", 0, DEMO_NODES_MAX,
           "number of nodes; with 3 or more, every range has 3 replicas; 0: as many as the "
           "data directory has, or 1"),
    OPTION("port", CONFIG_U64, port, "7000", "", 1024, 65000,
           "port of the router; placement uses PORT + 1 and the nodes PORT + 101 upwards; each "
           "serves HTTP on its own port + 50"),
    OPTION("etcd-listen", CONFIG_LISTEN, etcd_listen, "", "", 0, 0,
           "address at which the router serves etcd's v3 API; if empty, it does not"),
    OPTION("etcd-http-listen", CONFIG_LISTEN, etcd_http_listen, "", "", 0, 0,
           "a second address for etcd's JSON API, without gRPC; needs --etcd-listen"),
    OPTION("data-dir", CONFIG_PATH, data_dir, "", "", 0, 0,
           "directory for data and logs: new, empty, or from an earlier dev-cluster, which "
           "resumes; a temporary one if not given"),
    OPTION("secure", CONFIG_BOOL, secure, "false", "", 0, 0,
           "use mutual TLS everywhere, with generated certificates; the data directory "
           "remembers this"),
    OPTION("keep", CONFIG_BOOL, keep, "false", "", 0, 0, "keep the temporary directory"),
    OPTION("ready-file", CONFIG_PATH, ready_file, "", "", 0, 0,
           "file to write the router's address to, once the cluster serves"),
    DEMO_MEMORY_OPTION(struct dev_options),
    COMMON_OPTIONS(struct dev_options),
};

static const struct config_table dev_table = {
    .command = "dev-cluster",
    .synopsis =
        "Starts a cluster on this machine and keeps it running: placement, a router, and "
        "by default one node. Ctrl-C stops it cleanly and removes its data, unless --keep "
        "or --data-dir is given. It is for development only, and stops if one of its servers dies.",
    .examples = "  flotilla dev-cluster\n"
                "  flotilla dev-cluster --data-dir ~/flotilla      # keeps its data between runs\n"
                "  flotilla dev-cluster --nodes 3 --port 17000\n",
    TABLE_OPTIONS(dev_option_table),
};

struct dev_cluster {
    struct dev_options options;
    struct cluster_root root;
    struct demo_cluster cluster;
    struct rpc_loop *loop;
    struct signals *signals;
    bool stopping, answered, is_closed, serves;
    struct buf error;
};

/* ---- the directory ---- */

static bool has_directory(const char *root, const char *name) {
    struct buf path = {0};
    struct stat found;
    buf_printf(&path, "%s/%s", root, name);
    bool there = stat((const char *)path.data, &found) == 0 && S_ISDIR(found.st_mode);
    buf_done(&path);
    return there;
}

/* Nodes of an earlier dev-cluster there; 0: it is none's. */
static uint32_t count_nodes(const char *root) {
    uint32_t count = 0;
    char name[16];
    if (!has_directory(root, "placement")) return 0;
    do
        snprintf(name, sizeof(name), "node%u", ++count);
    while (count <= DEMO_NODES_MAX && has_directory(root, name));
    return count - 1;
}

static enum status choose_root(struct dev_cluster *dev) {
    struct dev_options *options = &dev->options;
    uint32_t there = options->data_dir[0] ? count_nodes(options->data_dir) : 0;
    if (there > 0 && options->nodes > 0 && options->nodes != there) {
        buf_printf(&dev->error,
                   "%s holds a cluster of %u nodes, not %" PRIu64
                   "; leave --nodes out, or choose another --data-dir",
                   options->data_dir, there, options->nodes);
        return STATUS_INVALID;
    }
    if (options->nodes == 0) options->nodes = there > 0 ? there : 1;
    if (there == 0)
        return cluster_root_make(&dev->root, options->data_dir, "flotilla-dev",
                                 options->keep || options->data_dir[0], &dev->error);
    if (has_directory(options->data_dir, DEMO_CA_DIR)) options->secure = true;
    cluster_root_adopt(&dev->root, options->data_dir);
    return STATUS_OK;
}

/* ---- start ---- */

static enum status start(struct dev_cluster *dev) {
    if (dev->options.etcd_http_listen[0] && !dev->options.etcd_listen[0]) {
        buf_printf(&dev->error, "--etcd-http-listen needs --etcd-listen");
        return STATUS_INVALID;
    }
    enum status status = choose_root(dev);
    if (status != STATUS_OK) return status;
    const struct demo_cluster_config config = {.root = cluster_root_path(&dev->root),
                                               .nodes = (uint32_t)dev->options.nodes,
                                               .split_keys = "",
                                               .etcd_listen = dev->options.etcd_listen,
                                               .etcd_http_listen = dev->options.etcd_http_listen,
                                               .memory_bytes = dev->options.memory_bytes,
                                               .secure = dev->options.secure,
                                               .port = (uint16_t)dev->options.port};
    return demo_cluster_start(&dev->cluster, &config, &dev->error);
}

static void signal_caught(void *ctx, uint32_t number) {
    struct dev_cluster *dev = ctx;
    dev->stopping = dev->answered = true;
}

static void read_done(void *ctx, const struct router_reply *reply) {
    struct dev_cluster *dev = ctx;
    if (dev->is_closed) return;
    dev->answered = true;
    dev->serves = reply->code == ROUTER_OK;
    if (!dev->serves) buf_assign(&dev->error, reply->text);
}

static void role_told(void *ctx, const struct control_reply *reply) {
    struct dev_cluster *dev = ctx;
    if (reply->status == STATUS_OK &&
        (reply->facts.restoring || reply->role.role == CLUSTER_DEMOTED))
        dev->answered = dev->serves = dev->is_closed = true;
}

/* The first read that is answered: placement, the node and the router have found each other. A
 * closed cluster answers none, and must stay up so that it can be opened. */
static bool wait_serves(struct dev_cluster *dev) {
    const struct placement_client_config members = {
        .loop = dev->loop, .addresses = (const char *)dev->cluster.placement_address.data};
    struct placement_client *placement = NULL;
    if (placement_client_new_for_queries(&members, &dev->error, &placement)) return false;
    const struct kv_client_config config = {.address =
                                                (const char *)dev->cluster.router_address.data};
    struct kv_client *client = kv_client_new(dev->loop, &config);
    struct slice key = SLICE_LITERAL("greeting");
    struct router_request request = {.op = ROUTER_GET,
                                     .deadline_us = rpc_loop_now_us(dev->loop) + SERVE_TIMEOUT_US,
                                     .key_count = 1,
                                     .keys = &key};
    kv_client_submit(client, &request, read_done, dev);
    while (!rpc_loop_run_until(dev->loop, &dev->answered, ROLE_INTERVAL_US))
        placement_client_control(placement, &(struct control_request){.op = CONTROL_ROLE},
                                 role_told, dev);
    placement_client_free(placement);
    kv_client_free(client);
    if (dev->stopping) buf_clear(&dev->error); /* the client's end is no mistake */
    return dev->serves && !dev->stopping;
}

static void print_welcome(const struct dev_cluster *dev) {
    const struct dev_options *options = &dev->options;
    const char *router = (const char *)dev->cluster.router_address.data;
    const char *placement = (const char *)dev->cluster.placement_address.data;
    struct buf to_router = {0}, to_placement = {0};
    if (options->port != PORT_DEFAULT) {
        buf_printf(&to_router, " --router %s", router);
        buf_printf(&to_placement, " --placement %s", placement);
    }
    printf("ready: %" PRIu64 " node%s, router at %s, placement at %s\n", options->nodes,
           options->nodes > 1 ? "s" : "", router, placement);
    if (dev->is_closed) printf("it refuses clients for now; `flotilla admin status` says why\n");
    if (options->etcd_listen[0]) printf("etcd gateway: %s\n", options->etcd_listen);
    if (options->etcd_http_listen[0]) printf("etcd's JSON API: %s\n", options->etcd_http_listen);
    printf("console: %s://127.0.0.1:%u/%s\n", options->secure ? "https" : "http",
           dev->cluster.placement_port + DEMO_HTTP_PORT_OFFSET,
           options->secure ? " (needs a client certificate: docs/security.md)" : "");
    if (!options->secure)
        printf("insecure: anyone on this machine has full access; see --secure\n");
    printf("data and logs: %s%s\n\n", cluster_root_path(&dev->root),
           dev->root.keep ? "" : " (removed at the end)");
    if (options->secure) {
        char absolute[PATH_MAX]; /* the other terminal may be in another directory */
        const char *root = cluster_root_path(&dev->root);
        printf("    export FLOTILLA_CERTS_DIR='%s/" DEMO_CERTS_DIR "/" ACCESS_ROOT "'\n",
               realpath(root, absolute) ? absolute : root);
    }
    printf("    flotilla put greeting 'hello, world'%s\n", buf_text(&to_router));
    printf("    flotilla get greeting%s\n", buf_text(&to_router));
    printf("    flotilla admin status%s\n"
           "\n"
           "Ctrl-C stops it.\n",
           buf_text(&to_placement));
    (void)fflush(stdout); /* nobody to tell when stdout is gone */
    buf_done(&to_router);
    buf_done(&to_placement);
}

/* ---- stay, stop ---- */

static bool stay(struct dev_cluster *dev) {
    while (!dev->stopping) {
        (void)rpc_loop_run_until(dev->loop, &dev->stopping, HEALTH_INTERVAL_US);
        if (!dev->stopping && !demo_cluster_healthy(&dev->cluster, &dev->error)) return false;
    }
    return true;
}

static bool serve(struct dev_cluster *dev) {
    dev->loop = security_loop_new();
    dev->signals = signals_watch(dev->loop, signal_caught, dev);
    bool good = wait_serves(dev);
    if (good) {
        print_welcome(dev);
        const char *ready_file = dev->options.ready_file;
        const char *address = (const char *)dev->cluster.router_address.data;
        good = !ready_file[0] || common_write_file(ready_file, address, &dev->error) == STATUS_OK;
    }
    good = good && stay(dev);
    if (dev->stopping) fprintf(stderr, "stopping\n");
    signals_free(dev->signals);
    rpc_loop_free(dev->loop);
    return good || dev->stopping;
}

static int run_dev_cluster(struct dev_cluster *dev) {
    enum status status = start(dev);
    bool good = status == STATUS_OK && serve(dev);
    if (status == STATUS_SHUTDOWN) good = true; /* Ctrl-C before it was up */
    if (!good) {
        common_complain("dev-cluster", &dev->error);
        demo_cluster_print_tails(&dev->cluster, stderr);
    }
    buf_clear(&dev->error);
    if (!demo_cluster_stop(&dev->cluster, &dev->error)) {
        fprintf(stderr, "flotilla dev-cluster: not a clean stop: %.*s\n", (int)dev->error.len,
                (const char *)dev->error.data);
        good = false;
    }
    cluster_root_done(&dev->root);
    buf_done(&dev->error);
    if (status == STATUS_INVALID) return CMD_USAGE;
    return good ? CMD_OK : CMD_FAILED;
}

static int cmd_dev_cluster(const struct command_args *args) {
    struct dev_cluster *dev = MEMORY_NEW(struct dev_cluster);
    int exit_code = common_load(&dev_table, args, &dev->options, &dev->options.common);
    if (exit_code == COMMON_GO_ON) {
        if (log_level_current == LOG_INFO) log_set_level(LOG_ERROR);
        exit_code = run_dev_cluster(dev);
        config_free_values(&dev_table, &dev->options);
    }
    memory_free(dev);
    return exit_code;
}

const struct command command_dev_cluster = {
    .name = "dev-cluster",
    .help = "start a local cluster for development",
    .run = cmd_dev_cluster,
    .table = &dev_table,
};
