#include "base/log.h"
#include "program/cluster_age.h"
#include "program/signals.h"
#include "rpc/metrics.h"
#include "rpc/security/tls/loopback.h"
#include "server/startup.h"
#include "server/systemd.h"

#define WAITING_LOG_PAUSE_US 10000000u

static void warn(const struct plaintext_server *server) {
    const struct security_options *options = server->options;
    log_warn("insecure", "listen=%s tls=%s meaning=\"anyone who can connect has full access\"",
             server->listen, options->certs_dir[0] ? options->tls_mode : "off");
}

static enum status refuse_network(const struct plaintext_server *server, struct buf *error) {
    buf_printf(error,
               "plaintext at --listen %s lets the whole network read, write and stop the cluster; "
               "use TLS alone (--certs-dir; see `flotilla cert --help`), or give both --insecure "
               "and --insecure-listen-anywhere",
               server->listen);
    return STATUS_INVALID;
}

static enum status refuse_fallback(enum security_past past, struct buf *error) {
    if (past == SECURITY_PAST_TLS)
        buf_printf(error, "this data directory has been served with TLS: give --certs-dir again, "
                          "or --insecure to let in anyone who can reach the port");
    else
        buf_printf(error, "this data directory may have been served with TLS, since it was "
                          "restored or last used by a release that does not record that: give "
                          "--certs-dir, or --insecure to let in anyone who can reach the port");
    return STATUS_INVALID;
}

/* UNANSWERED: a signal came. */
static enum cluster_age await_age(const char *placement) {
    struct buf why = {0};
    enum cluster_age age = cluster_age_ask(placement, 0, &why);
    while (age == CLUSTER_AGE_UNANSWERED && !signals_pending()) {
        systemd_note_waiting();
        log_warn("placement_waiting",
                 "what=cluster_age members=%s reason=\"%.*s\" hint=\"only a cluster that predates "
                 "TLS may listen beyond loopback without --certs-dir or --insecure\"",
                 placement, (int)why.len, (const char *)why.data);
        age = cluster_age_ask(placement, WAITING_LOG_PAUSE_US, &why);
    }
    buf_done(&why);
    return age;
}

/* A server that has both options does not wait. It asks for the sake of those who will ask it. */
static enum status admit_to_network(const struct plaintext_server *server, enum security_past *past,
                                    struct buf *error) {
    const struct security_options *options = server->options;
    if (options->insecure && !options->insecure_listen_anywhere)
        return refuse_network(server, error);
    enum cluster_age age = CLUSTER_AGE_SINCE_TLS;
    if (server->placement[0] && *past == SECURITY_PAST_PLAINTEXT) {
        struct buf why = {0};
        age = options->insecure ? cluster_age_ask(server->placement, 0, &why)
                                : await_age(server->placement);
        buf_done(&why);
    }
    if (age == CLUSTER_AGE_BEFORE_TLS) *past = SECURITY_PAST_BEFORE_TLS;
    if (age == CLUSTER_AGE_BEFORE_TLS || options->insecure) return STATUS_OK;
    return age == CLUSTER_AGE_UNANSWERED ? STATUS_SHUTDOWN : refuse_network(server, error);
}

enum status plaintext_admit(const struct plaintext_server *server, enum security_past *past,
                            struct buf *error) {
    const struct security_options *options = server->options;
    if (options->certs_dir[0]) *past = SECURITY_PAST_TLS;
    if (!security_accepts_plaintext()) return STATUS_OK;
    if (!options->insecure && (*past == SECURITY_PAST_TLS || *past == SECURITY_PAST_UNKNOWN))
        return refuse_fallback(*past, error);
    if (*past == SECURITY_PAST_UNKNOWN) *past = SECURITY_PAST_PLAINTEXT;
    if (*past != SECURITY_PAST_BEFORE_TLS && !rpc_all_loopback(server->listen)) {
        enum status status = admit_to_network(server, past, error);
        if (status != STATUS_OK) return status;
    }
    warn(server);
    if (*past != SECURITY_PAST_BEFORE_TLS) return STATUS_OK;
    metric_set(&metric_rpc_cluster_before_tls, 1);
    if (!rpc_all_loopback(server->listen))
        log_warn("insecure_cluster_before_tls",
                 "listen=%s meaning=\"THE WHOLE NETWORK MAY READ, WRITE AND STOP THIS CLUSTER\" "
                 "way_out=\"docs/security.md, From plaintext to TLS\"",
                 server->listen);
    return STATUS_OK;
}
