#include "cmd/server/daemon.h"

#include <errno.h>
#include <libgen.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "base/access/audit.h"
#include "base/assert.h"
#include "base/telemetry/trace_file.h"
#include "cmd/common.h"
#include "rpc/http/metrics.h"
#include "rpc/replaced_functions/check.h"
#include "rpc/security/tls/loopback.h"

static struct trace_file *trace_file;

static enum status make_directory_of(const char *file, struct buf *error) {
    struct buf path = {0};
    buf_printf(&path, "%s", file);
    enum status status = common_make_directory(dirname((char *)path.data), error);
    buf_done(&path);
    return status;
}

static enum status open_audit_log(const struct daemon_options *options, struct buf *error) {
    const struct audit_config config = {.path = options->audit_log,
                                        .keys = options->audit_keys,
                                        .file_bytes_max = options->audit_file_bytes,
                                        .files_kept = (uint32_t)options->audit_files_kept};
    enum status status = make_directory_of(config.path, error);
    if (status == STATUS_OK) status = audit_open(&config, error);
    if (status != STATUS_OK) buf_printf(error, " (--audit-log)");
    return status;
}

enum status daemon_start(const struct daemon_options *options, struct buf *error) {
    enum status status = rpc_replaced_check(error);
    if (status != STATUS_OK) return status;
    umask(S_IRWXG | S_IRWXO);
    audit_metrics_register();
    http_metrics_register();
    return options->audit_log[0] ? open_audit_log(options, error) : STATUS_OK;
}

enum status daemon_export_traces(const struct daemon_options *options, const char *service,
                                 struct buf *error) {
    static struct utsname machine;
    trace_file_metrics_register();
    if (!options->trace_file[0]) return STATUS_OK;
    ASSERT(uname(&machine) == 0);
    const struct trace_file_config config = {.path = options->trace_file,
                                             .bytes_max = options->trace_file_bytes,
                                             .resource = {.service = service,
                                                          .version = common_version(),
                                                          .host = machine.nodename,
                                                          .pid = (uint64_t)getpid()},
                                             .seed = prng_seed_from_system()};
    enum status status = make_directory_of(config.path, error);
    if (status == STATUS_OK) status = trace_file_open(&config, error, &trace_file);
    if (status != STATUS_OK) buf_printf(error, " (--trace-file)");
    return status;
}

enum status daemon_serve_http(const struct daemon_options *options,
                              const struct security_options *security, struct http_server *http,
                              struct http_monitoring *monitoring, struct buf *error) {
    const char *listen = options->http_listen;
    bool plaintext = !security->certs_dir[0];
    if (!listen[0]) return STATUS_OK;
    bool anywhere = security->insecure && security->insecure_listen_anywhere;
    if (plaintext && !anywhere && !rpc_all_loopback(listen)) {
        buf_printf(error,
                   "plaintext at --http-listen %s shows the cluster to the whole network; use "
                   "TLS (--certs-dir), or give both --insecure and --insecure-listen-anywhere",
                   listen);
        return STATUS_INVALID;
    }
    monitoring->version = common_version();
    http_monitoring_add(http, monitoring);
    enum status status = http_server_start(http, listen, error);
    if (status == STATUS_OK)
        log_info("http_listening", "url=%s://%.*s:%u", plaintext ? "http" : "https",
                 (int)(strrchr(listen, ':') - listen), listen, http_server_port(http));
    else
        buf_printf(error, " (--http-listen)");
    return status;
}

/* The protocol of sd_notify(3). The variable may be inherited from a service that has ended, so a
 * failure stops nothing. */
static void notify_systemd(struct slice state) {
    const char *name = getenv("NOTIFY_SOCKET");
    struct sockaddr_un to = {.sun_family = AF_UNIX};
    size_t len = name ? strnlen(name, sizeof(to.sun_path)) : 0;
    if (len == 0) return;
    memcpy(to.sun_path, name, len);
    if (name[0] == '@') to.sun_path[0] = '\0'; /* an abstract socket */
    socklen_t to_len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len);
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || sendto(fd, state.data, state.len, 0, (struct sockaddr *)&to, to_len) < 0)
        log_warn("systemd_not_notified", "socket=%s error=\"%s\"", name, strerror(errno));
    if (fd >= 0) (void)close(fd); /* a datagram has left or not */
}

enum status daemon_ready(const char *ready_file, const char *address, struct buf *error) {
    enum status status = ready_file[0] ? common_write_file(ready_file, address, error) : STATUS_OK;
    if (status == STATUS_OK) notify_systemd(SLICE_LITERAL("READY=1"));
    return status;
}

void daemon_stop(void) {
    trace_file_close(trace_file);
    trace_file = NULL;
    audit_close();
}
