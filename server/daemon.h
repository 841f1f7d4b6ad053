/* The life of a server process. A node, a placement member and a router each supply a
 * `struct daemon_role`; daemon_main calls its functions in the order in which they are listed.
 *
 *   STARTING  until daemon_ready; a signal ends the process without a drain
 *   SERVING   the first signal makes the health service say NOT_SERVING, and begins the drain
 *   DRAINING  the role hands its work over, then calls in flight finish; a signal cuts this short
 *   LEAVING   the role says goodbye, which takes a moment at most
 *   STOPPED   the loop has ended, and everything is taken down in reverse
 *
 * Threads: the main thread, which is the loop's. */
#ifndef FLOTILLA_CMD_DAEMON_H
#define FLOTILLA_CMD_DAEMON_H

#include "base/control/delays.h"
#include "base/resources/budget.h"
#include "program/common.h"
#include "rpc/http/monitoring.h"
#include "rpc/standard/services.h"
#include "server/identity/security_past.h"
#include "storage/rocksdb/rocksdb_engine.h"

/* The member `daemon` of a server's configuration struct. */
struct daemon_options {
    char *listen, *ready_file; /* each server has entries of its own for these two */
    char *http_listen;
    char *etcd_listen, *etcd_advertise, *etcd_http_listen; /* NULL without DAEMON_ETCD_OPTIONS */
    char *etcd_short_pages;
    bool etcd_grpc_only;
    uint64_t etcd_max_txn_ops;
    bool etcd_delete_in_portions;
    char *audit_log;
    bool audit_keys;
    uint64_t audit_file_bytes, audit_files_kept;
    char *trace_file; /* of those who have DAEMON_TRACE_OPTIONS */
    uint64_t trace_file_bytes;
    uint64_t memory_bytes;       /* of those who have DAEMON_MEMORY_OPTION; 0: the default */
    uint64_t user_share_percent; /* likewise */
};

/* Entries of a server's option table: a number, and anything without a unit and bounds. */
#define DAEMON_U64(type, name, field, ...) \
    { name, CONFIG_U64, offsetof(type, field), __VA_ARGS__ }
#define DAEMON_KIND(type, name, kind, field, fallback, help) \
    { name, kind, offsetof(type, field), fallback, "", 0, 0, help }
#define DAEMON_OPTION(type, name, kind, field, ...) \
    { name, kind, offsetof(type, daemon.field), __VA_ARGS__ }

/* The entries that every server has. */
#define DAEMON_OPTIONS(type)                                                                       \
    DAEMON_OPTION(type, "http-listen", CONFIG_LISTEN, http_listen, "", "", 0, 0,                   \
                  "address for /metrics, /healthz, /readyz and placement's console; if empty, no " \
                  "HTTP is served"),                                                               \
        DAEMON_OPTION(type, "audit-log", CONFIG_PATH, audit_log, "", "", 0, 0,                     \
                      "file in which this process records logins, admin commands and refusals; "   \
                      "if empty, and with TLS: audit/audit.log in --data-dir or --state-dir, or "  \
                      "else the log"),                                                             \
        DAEMON_OPTION(type, "audit-keys", CONFIG_BOOL, audit_keys, "false", "", 0, 0,              \
                      "show users' keys in the audit log (they are redacted otherwise)"),          \
        DAEMON_OPTION(type, "audit-file-bytes", CONFIG_U64, audit_file_bytes, "16777216", "bytes", \
                      4096, UINT64_C(1) << 40, "size at which the audit log is rotated"),          \
        DAEMON_OPTION(type, "audit-files-kept", CONFIG_U64, audit_files_kept, "7", "files", 1,     \
                      1000, "number of rotated audit log files to keep")

/* And for a server that traces slow requests. */
#define DAEMON_TRACE_OPTIONS(type)                                                                 \
    DAEMON_OPTION(type, "trace-file", CONFIG_PATH, trace_file, "", "", 0, 0,                       \
                  "file for traces of requests slower than --slow-ms, as OTLP JSON lines"),        \
        DAEMON_OPTION(type, "trace-file-bytes", CONFIG_U64, trace_file_bytes, "16777216", "bytes", \
                      4096, UINT64_C(1) << 40,                                                     \
                      "size at which the trace file is rotated; three older files are kept")

/* And for a server with a router. */
#define DAEMON_ETCD_OPTIONS(type)                                                                  \
    DAEMON_OPTION(type, "etcd-listen", CONFIG_LISTEN, etcd_listen, "", "", 0, 0,                   \
                  "address for clients of etcd's v3 API; if empty, that API is not served"),       \
        DAEMON_OPTION(                                                                             \
            type, "etcd-short-pages", CONFIG_TEXT, etcd_short_pages, "/registry/", "", 0, 0,       \
            "key prefix under which a page that exceeds the memory is shortened instead "          \
            "of refused; if empty, none is"),                                                      \
        DAEMON_OPTION(type, "etcd-max-txn-ops", CONFIG_U64, etcd_max_txn_ops, "1024",              \
                      "operations", 1, 10000,                                                      \
                      "most compares, or operations of one branch, in a Txn of etcd's API"),       \
        DAEMON_OPTION(type, "etcd-delete-in-portions", CONFIG_BOOL, etcd_delete_in_portions,       \
                      "false", "", 0, 0,                                                           \
                      "let a DeleteRange with over 64 MiB of events take several revisions; "      \
                      "otherwise it is refused"),                                                  \
        DAEMON_OPTION(type, "etcd-http-listen", CONFIG_LISTEN, etcd_http_listen, "", "", 0, 0,     \
                      "a second address for etcd's JSON API, without gRPC; needs --etcd-listen"),  \
        DAEMON_OPTION(                                                                             \
            type, "etcd-grpc-only", CONFIG_BOOL, etcd_grpc_only, "false", "", 0, 0,                \
            "serve no HTTP at --etcd-listen, for gRPC clients that also offer http/1.1"),          \
        DAEMON_OPTION(type, "etcd-advertise", CONFIG_ADDRESSES, etcd_advertise, "", "", 0, 0,      \
                      "addresses of all etcd gateways, comma-separated, for clients that ask for " \
                      "the member list; if empty, those that placement knows")

/* And for a server that divides a budget. */
#define DAEMON_MEMORY_OPTION(type)                                                                \
    DAEMON_OPTION(type, "memory", CONFIG_U64, memory_bytes, CONFIG_AUTO, "bytes",                 \
                  BUDGET_BYTES_MIN, BUDGET_BYTES_MAX,                                             \
                  "memory for caches, buffers and queues; auto: a quarter of the machine's, or "  \
                  "half of the cgroup's limit if that is less"),                                  \
        DAEMON_OPTION(                                                                            \
            type, "user-share-percent", CONFIG_U64, user_share_percent, "100", "percent", 1, 100, \
            "most of the clients' memory and streams that any one user but root may hold")

enum daemon_state {
    DAEMON_STARTING,
    DAEMON_SERVING,
    DAEMON_DRAINING,
    DAEMON_LEAVING,
    DAEMON_STOPPED
};

/* The first member of a server's own struct, which its role's functions get as `ctx`. */
struct daemon {
    const struct daemon_role *role;
    struct common_options *common; /* the first member of the struct that the table fills */
    const struct daemon_options *options;
    enum daemon_state state;
    int exit_code;
    char log_name[32];            /* how the log names the process, as "node=3"; set by the role */
    _Atomic uint64_t cluster_id;  /* that its clients of placement are bound to; 0: none yet */
    struct rpc_identity identity; /* of the server; set by `open_directory`, or zero */
    const char *directory;        /* for its own files; set by `open_directory`, or NULL */
    struct buf engine_path, address; /* both end with a zero byte */
    struct budget budget;            /* of a node or a router; set by `prepare` */
    struct delays delays;            /* all are on, except in a benchmark */
    bool spares_first_loop;          /* it gets no connections; likewise */
    struct storage_engine *engine;
    struct rpc_loop *loop;
    struct signals *signals;
    struct rpc_timer waiting_timer; /* runs from `begin` until the server is ready */
    struct rpc_server *server;
    struct rpc_health *health;
    struct rpc_reflection *reflection;
    struct rpc_activity_service *activity; /* of a node or a router */
    struct http_server *http;
    struct http_monitoring monitoring;
    struct router *router; /* for the gateway, as is `logins`; both are set by `open` */
    struct login_service *logins;
    struct client_loops *loops;         /* likewise */
    struct router_runtime *runtime;     /* likewise */
    const char *client_address;         /* likewise: --advertise-client; NULL or empty: none */
    struct gateway *gateway;            /* with --etcd-listen, from daemon_ready on */
    struct etcd_json_server *etcd_json; /* likewise, if it serves HTTP */
    struct rpc_health *etcd_health;     /* of the gateway's port */
    struct isolation_watch *isolation;  /* of a node or a router, from daemon_ready on */
};

/* A step fails with a sentence. SHUTDOWN is no failure: the process ends with exit code 0. */
typedef enum status daemon_step_fn(void *ctx, struct buf *error);

struct daemon_role {
    const struct config_table *table;
    enum principal_kind principal;
    const char *trace_service; /* "flotilla-node"; NULL: the table has no DAEMON_TRACE_OPTIONS */

    daemon_step_fn *prepare;        /* registers metrics and checks options */
    daemon_step_fn *errand;         /* optional: a job in place of serving, then SHUTDOWN */
    daemon_step_fn *open_directory; /* TLS is set up; calls daemon_admit */
    daemon_step_fn *open;           /* the loop exists; adds services and calls daemon_listen */
    daemon_step_fn *begin;          /* both ports are open; leads to daemon_ready, now or later */

    void (*hand_over)(void *ctx); /* optional; leads to daemon_drain */
    void (*leave)(void *ctx);     /* optional; leads to daemon_stop */

    /* These three also follow a start that failed at any step. */
    void (*end)(void *ctx);     /* optional; both ports are still open */
    void (*close)(void *ctx);   /* the HTTP port is closed */
    void (*release)(void *ctx); /* the server is gone; the loop and the engine go next */

    void (*explain_unready)(void *ctx, struct buf *reason); /* as in struct http_monitoring */
    void (*list_nodes)(void *ctx, struct buf *out);         /* as in isolation_watch.h; optional */
    bool needs_serving_node;                                /* likewise */
    void (*render_state)(void *ctx, struct buf *out); /* as in struct http_monitoring; optional */
};

/* Runs the server and returns its exit code. Set `role`, `common` and `options`; zero the rest. */
int daemon_main(struct daemon *daemon, const struct command_args *args);

/* Sets `budget` from --memory and the machine. The role may then override parts of it. */
void daemon_divide_budget(struct daemon *daemon, enum budget_role role);
/* `config.directory` is the data directory, which is created when it is missing. */
enum status daemon_open_engine(struct daemon *daemon, struct storage_rocksdb_config config,
                               struct buf *error) MUST_CHECK;
/* Opens the engine, if `config` is not NULL, and decides whether the server may start with
 * plaintext. A first start that is refused leaves no directory behind. */
typedef enum status daemon_past_fn(struct storage_engine *engine, struct buf *error,
                                   enum security_past *ret_past);
enum status daemon_admit(struct daemon *daemon, const struct storage_rocksdb_config *config,
                         daemon_past_fn *load_past, struct buf *error,
                         enum security_past *ret_past) MUST_CHECK;
/* Binds --listen, and sets `address` and `http`. */
enum status daemon_listen(struct daemon *daemon, struct buf *error) MUST_CHECK;
/* Binds --etcd-listen.
 * Logs `ready` with `fields` before the address, writes the ready file, and tells systemd. */
enum status daemon_ready(struct daemon *daemon, const char *fields, struct buf *error) MUST_CHECK;

/* These take the daemon as `ctx`, so that they can be callbacks. */
void daemon_drain(void *ctx); /* lets the calls in flight finish */
void daemon_stop(void *ctx);
void daemon_fail(struct daemon *daemon); /* stops with exit code 1; the caller has logged why */

/* placement_list_check for daemon->cluster_id. SHUTDOWN: a signal came meanwhile. */
enum status daemon_check_placement(struct daemon *daemon, const char *addresses,
                                   struct buf *error) MUST_CHECK;

#endif
