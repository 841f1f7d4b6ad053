/* What the three servers do alike: private files, the audit log, traces, the HTTP port, and saying
 * that they are ready.
 *
 * Threads: the main thread. */
#ifndef FLOTILLA_CMD_DAEMON_H
#define FLOTILLA_CMD_DAEMON_H

#include "base/config/config.h"
#include "cmd/security_options.h"
#include "rpc/http/monitoring.h"

/* The member `daemon` of a server's configuration struct. */
struct daemon_options {
    char *http_listen;
    char *audit_log;
    bool audit_keys;
    uint64_t audit_file_bytes, audit_files_kept;
    char *trace_file; /* of those who have DAEMON_TRACE_OPTIONS */
    uint64_t trace_file_bytes;
};

#define DAEMON_OPTION(type, name, kind, field, ...) \
    { name, kind, offsetof(type, daemon.field), __VA_ARGS__ }

/* Entries for a server's option table. */
#define DAEMON_OPTIONS(type)                                                                       \
    DAEMON_OPTION(                                                                                 \
        type, "http-listen", CONFIG_LISTEN, http_listen, "", "", 0, 0,                             \
        "address for /metrics, /healthz, /readyz and placement's console; default: none"),         \
        DAEMON_OPTION(type, "audit-log", CONFIG_PATH, audit_log, "", "", 0, 0,                     \
                      "file for this process's records of logins, admin commands and refusals"),   \
        DAEMON_OPTION(type, "audit-keys", CONFIG_BOOL, audit_keys, "false", "", 0, 0,              \
                      "show users' keys in the audit log (they are redacted otherwise)"),          \
        DAEMON_OPTION(type, "audit-file-bytes", CONFIG_U64, audit_file_bytes, "16777216", "bytes", \
                      4096, UINT64_C(1) << 40,                                                     \
                      "size at which a file of the audit log is rotated"),                         \
        DAEMON_OPTION(type, "audit-files-kept", CONFIG_U64, audit_files_kept, "7", "files", 1,     \
                      1000, "rotated files that are kept of each")

/* And for a server that traces slow requests. */
#define DAEMON_TRACE_OPTIONS(type)                                                                 \
    DAEMON_OPTION(type, "trace-file", CONFIG_PATH, trace_file, "", "", 0, 0,                       \
                  "file for the traces of requests beyond --slow-ms, as OTLP JSON lines"),         \
        DAEMON_OPTION(type, "trace-file-bytes", CONFIG_U64, trace_file_bytes, "16777216", "bytes", \
                      4096, UINT64_C(1) << 40,                                                     \
                      "size at which it is rotated; three older files are kept")

/* Before files are made and threads start. From now on files get mode 0600 and directories 0700.
 * IO, INVALID, NO_SPACE, UNSUPPORTED with a sentence. */
enum status daemon_start(const struct daemon_options *options, struct buf *error) MUST_CHECK;
/* Opens --trace-file, if that is given. After daemon_start, before anything is traced. `service` is
 * static: "flotilla-node". Errors as of daemon_start. */
enum status daemon_export_traces(const struct daemon_options *options, const char *service,
                                 struct buf *error) MUST_CHECK;
/* Adds /metrics, /healthz and /readyz to the routes that `http` has, and serves at --http-listen,
 * if that is given. The address is logged (`http_listening`). `monitoring` is borrowed for the
 * server's life; its version is set here. INVALID, LOCKED, IO with a sentence. */
enum status daemon_serve_http(const struct daemon_options *options,
                              const struct security_options *security, struct http_server *http,
                              struct http_monitoring *monitoring, struct buf *error) MUST_CHECK;
/* Writes the ready file ("": none) and tells systemd, if it waits. IO, NO_SPACE with a sentence. */
enum status daemon_ready(const char *ready_file, const char *address, struct buf *error) MUST_CHECK;
void daemon_stop(void); /* also without a start, or after one that failed */

#endif
