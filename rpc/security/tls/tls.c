/* The certificates of a loop: which are in use, their reload, and the warnings of their expiry. */
#include "rpc/security/tls/tls_internal.h"

#include <inttypes.h>
#include <openssl/crypto.h>
#include <pthread.h>
#include <time.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "rpc/limits.h"
#include "rpc/metrics.h"

#define DAY_S INT64_C(86400)

/* A warning is logged when so much time is left. */
static const int64_t warning_before_s[] = {30 * DAY_S, 7 * DAY_S, 0};

struct rpc_tls {
    struct rpc_tls_config config; /* its directory points into `directory` */
    struct buf directory;
    pthread_mutex_t lock;    /* to write `files`, and for other threads to read it */
    struct tls_files *files; /* counted */
    struct rpc_loop *loop;   /* NULL until one has taken it */
    struct rpc_login *login; /* borrowed; NULL: none */
    struct list_node observers;
    struct list_node followers;
    struct list_node in_followers; /* of its leader; alone without one */
    struct rpc_timer timer;
    uint64_t reload_at_us; /* when the timer is due; 0: it has none */
    struct buf problem;    /* of the last reload */
    size_t warnings;       /* that were due at the last look */
};

static struct rpc_tls *new_take(const struct rpc_tls_config *config, struct tls_files *files) {
    struct rpc_tls *tls = MEMORY_NEW(struct rpc_tls);
    buf_printf(&tls->directory, "%s", config->directory);
    tls->config = *config;
    tls->config.directory = (const char *)tls->directory.data;
    tls->files = files;
    list_init(&tls->observers);
    list_init(&tls->followers);
    list_init(&tls->in_followers);
    ASSERT(pthread_mutex_init(&tls->lock, NULL) == 0);
    return tls;
}

enum status rpc_tls_new(const struct rpc_tls_config *config, struct buf *error,
                        struct rpc_tls **ret_tls) {
    struct buf problem = {0};
    struct tls_files *files = NULL;
    const enum status status = tls_files_open(config->directory, &problem, &files);
    if (status == STATUS_OK)
        *ret_tls = new_take(config, files);
    else
        buf_printf(error, "the certificates in %s cannot be used: %s; see `flotilla cert --help`",
                   config->directory, (const char *)problem.data);
    buf_done(&problem);
    return status;
}

struct rpc_tls *rpc_tls_copy(const struct rpc_tls *tls) {
    if (!tls) return NULL;
    struct rpc_tls *copy = new_take(&tls->config, tls_files_ref(tls->files));
    copy->login = tls->login;
    return copy;
}

struct rpc_tls *rpc_tls_follow(struct rpc_tls *leader) {
    struct rpc_tls *follower = rpc_tls_copy(leader);
    if (follower) list_push_back(&leader->followers, &follower->in_followers);
    return follower;
}

void rpc_tls_set_login(struct rpc_tls *tls, struct rpc_login *login) {
    tls->login = login;
}

struct rpc_login *rpc_loop_login(const struct rpc_loop *loop) {
    const struct rpc_tls *tls = rpc_loop_tls(loop);
    return tls ? tls->login : NULL;
}

void rpc_tls_free(struct rpc_tls *tls) {
    if (!tls) return;
    ASSERT(list_empty(&tls->followers) && list_empty(&tls->observers));
    list_remove(&tls->in_followers);
    if (tls->loop) rpc_timer_stop(tls->loop, &tls->timer);
    ASSERT(pthread_mutex_destroy(&tls->lock) == 0);
    tls_files_unref(tls->files);
    buf_done(&tls->directory);
    buf_done(&tls->problem);
    memory_free(tls);
}

/* ---- questions ---- */

bool rpc_tls_accepts_plaintext(const struct rpc_tls *tls) {
    return !tls || tls->config.mode != RPC_TLS_REQUIRE;
}

bool rpc_tls_dials_plaintext(const struct rpc_tls *tls) {
    return !tls || tls->config.mode == RPC_TLS_ALLOW;
}

uint32_t rpc_tls_connection_age_ms_max(const struct rpc_tls *tls) {
    uint32_t given_ms = tls->config.connection_age_ms_max;
    return given_ms ? given_ms : RPC_TLS_CONNECTION_AGE_MS_DEFAULT;
}

const struct trust_store *rpc_tls_trust(const struct rpc_tls *tls) {
    return tls->files->trust;
}

const struct revocation_list *rpc_tls_revocations(const struct rpc_tls *tls) {
    return tls->files->revocations;
}

const struct certificate *rpc_tls_certificate(const struct rpc_tls *tls) {
    return tls->files->chain.len > 0 ? &tls->files->own : NULL;
}

bool rpc_tls_uses(const struct rpc_tls *tls, const struct tls_files *files) {
    return tls->files == files;
}

struct tls_files *rpc_tls_files(struct rpc_tls *tls) {
    mutex_lock(&tls->lock);
    struct tls_files *files = tls_files_ref(tls->files);
    mutex_unlock(&tls->lock);
    return files;
}

void rpc_tls_observe(struct rpc_tls *tls, struct rpc_tls_observer *observer) {
    list_push_back(&tls->observers, &observer->node);
    observer->on_files(observer, tls->files);
}

/* ---- every second ---- */

struct renewal {
    struct rpc_tls *tls;
    struct tls_files *files;
};

static void renew(void *ctx) {
    const struct renewal *renewal = ctx;
    struct rpc_tls *tls = renewal->tls;
    struct tls_files *before = tls->files;
    mutex_lock(&tls->lock);
    tls->files = tls_files_ref(renewal->files);
    mutex_unlock(&tls->lock);
    tls_files_unref(before);
    LIST_FOR_EACH (at, &tls->observers) {
        struct rpc_tls_observer *observer = CONTAINER_OF(at, struct rpc_tls_observer, node);
        observer->on_files(observer, tls->files);
    }
}

/* Followers come first. A loop remembers its verdict on a connection's certificate, so it must
 * know every authority that the listener accepts. */
static void renew_all(struct rpc_tls *tls, struct tls_files *files) {
    LIST_FOR_EACH (at, &tls->followers) {
        struct rpc_tls *follower = CONTAINER_OF(at, struct rpc_tls, in_followers);
        rpc_loop_call_and_wait(follower->loop, renew, &(struct renewal){follower, files});
    }
    renew(&(struct renewal){tls, files});
}

static void reload(struct rpc_tls *tls) {
    struct buf problem = {0};
    struct tls_files *files = tls_files_read(tls->config.directory, tls->files, &problem);
    if (files != tls->files) {
        renew_all(tls, files);
        metric_add(&metric_rpc_tls_reloads_total, 1);
        log_info("tls_reloaded", "directory=%s serial=%s", tls->config.directory,
                 files->own.serial);
    }
    if (problem.len > 0) metric_add(&metric_rpc_tls_reload_failures_total, 1);
    if (problem.len > 0 && !slice_equal(slice_from_buf(&problem), slice_from_buf(&tls->problem)))
        log_warn("tls_reload_failed", "directory=%s problem=\"%s\" serial_in_use=%s",
                 tls->config.directory, (const char *)problem.data, files->own.serial);
    tls_files_unref(files);
    buf_done(&tls->problem);
    tls->problem = problem;
}

static void report_expiry(struct rpc_tls *tls) {
    if (!rpc_tls_certificate(tls)) return;
    metric_set(&metric_rpc_tls_certificate_expiry_s, tls->files->expiry_s);
    int64_t left_s = tls->files->expiry_s - time(NULL);
    size_t due = 0;
    for (size_t i = 0; i < sizeof(warning_before_s) / sizeof(warning_before_s[0]); i++)
        due += left_s <= warning_before_s[i];
    if (due > tls->warnings)
        log_warn(left_s > 0 ? "tls_certificate_expires" : "tls_certificate_expired",
                 "directory=%s days_left=%" PRId64
                 " way_out=\"renew %s there; no restart is needed\"",
                 tls->config.directory, left_s / DAY_S,
                 tls->files->expiry_s < tls->files->own.not_after_s ? "its CA" : "it");
    tls->warnings = due;
}

static void start_timer(struct rpc_tls *tls) {
    tls->reload_at_us = rpc_loop_now_us(tls->loop) + RPC_TLS_RELOAD_US;
    rpc_timer_start(tls->loop, &tls->timer, tls->reload_at_us);
}

static void timer_fired(struct rpc_timer *timer) {
    struct rpc_tls *tls = CONTAINER_OF(timer, struct rpc_tls, timer);
    reload(tls);
    report_expiry(tls);
    start_timer(tls);
}

void rpc_tls_catch_up(struct rpc_tls *tls) {
    if (tls && tls->reload_at_us > 0 && rpc_loop_now_us(tls->loop) >= tls->reload_at_us)
        timer_fired(&tls->timer);
}

void rpc_tls_watch(struct rpc_tls *tls, struct rpc_loop *loop) {
    ASSERT(!tls->loop);
    tls->loop = loop;
    if (!list_empty(&tls->in_followers)) return;
    tls->timer.fire = timer_fired;
    report_expiry(tls);
    start_timer(tls);
}

/* gRPC's threads may outlive main(). OpenSSL's exit handler would free what they still use, and
 * lose their thread-local state. It can be declined only before OpenSSL's first use. */
__attribute__((constructor)) static void keep_openssl_at_exit(void) {
    if (!OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL))
        fatal("OpenSSL cannot be initialised; check the installation of libssl3");
}
