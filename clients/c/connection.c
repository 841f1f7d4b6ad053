/* A connection's beginning and end: its configuration, TLS, the login, and its client. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>

#include "base/address.h"
#include "base/assert.h"
#include "base/log.h"
#include "base/memory.h"
#include "clients/c/internal.h"
#include "clients/c/renewer.h"
#include "layers/ledger/rpc/client.h"
#include "rpc/grpc/client_name.h"
#include "rpc/kv/client/standby.h"
#include "rpc/kv/watch_client.h"
#include "rpc/security/login/login.h"
#include "rpc/security/tls/loopback.h"

#define FIRST_MAP_US 10000000u
#define FIRST_MAP_LOOK_US 50000u

static bool is_set(const char *text) {
    return text && text[0];
}

static const char *addresses_of(const struct flotilla_config *config) {
    return is_set(config->placement) ? config->placement : config->addresses;
}

static const char *check_members(const struct flotilla_config *config) {
    if (is_set(config->addresses) == is_set(config->placement))
        return "set either addresses (of routers or nodes) or placement";
    if (is_set(config->standby) && is_set(config->placement))
        return "standby needs addresses (of routers or nodes) instead of placement";
    if (is_set(config->user) && !(is_set(config->certs_dir) && config->password))
        return "a login needs a password and TLS: set password and certs_dir";
    return NULL;
}

static enum status check_addresses(const struct flotilla_config *config, const char *addresses,
                                   struct buf *error) {
    const char *problem = address_list_problem(slice_from_text(addresses));
    if (!problem && !is_set(config->certs_dir) && !config->insecure && !rpc_all_loopback(addresses))
        problem = "is not a loopback address: set certs_dir for TLS, or insecure for plaintext";
    if (problem) buf_printf(error, "'%s' %s", addresses, problem);
    return problem ? STATUS_INVALID : STATUS_OK;
}

static enum status read_config(const struct flotilla_config *given, struct buf *error,
                               struct flotilla_config *config) {
    const char *problem = library_copy_sized(config, sizeof(*config), given);
    if (!problem) problem = check_members(config);
    if (problem) {
        buf_printf(error, "%s", problem);
        return STATUS_INVALID;
    }
    enum status status = check_addresses(config, addresses_of(config), error);
    if (status != STATUS_OK || !is_set(config->standby)) return status;
    return check_addresses(config, config->standby, error);
}

/* The core starts threads, which inherit the signal mask. A program that waits for its signals on
 * one thread would lose them to these. */
static struct rpc_loop *loop_new_without_signals(void) {
    sigset_t all, before;
    ASSERT(sigfillset(&all) == 0 && pthread_sigmask(SIG_SETMASK, &all, &before) == 0);
    struct rpc_loop *loop = rpc_loop_new();
    ASSERT(pthread_sigmask(SIG_SETMASK, &before, NULL) == 0);
    return loop;
}

/* The loop frees the certificates. */
static enum status secure(struct flotilla *db, const struct flotilla_config *config,
                          struct buf *error) {
    struct rpc_tls *tls = NULL;
    if (!is_set(config->certs_dir)) return STATUS_OK;
    enum status status =
        rpc_tls_new(&(struct rpc_tls_config){.directory = config->certs_dir}, error, &tls);
    rpc_loop_take_tls(db->loop, tls);
    return status;
}

/* flotilla_close frees the login. */
static enum status log_in(struct flotilla *db, const struct flotilla_config *config,
                          struct buf *error) {
    struct rpc_tls *tls = rpc_loop_tls(db->loop);
    struct rpc_login *login = NULL;
    const struct rpc_login_config login_config = {.tls = tls,
                                                  .addresses = db->route.addresses,
                                                  .user = config->user,
                                                  .password = slice_from_text(config->password)};
    enum status status = rpc_login_new(&login_config, error, &login);
    rpc_tls_set_login(tls, login);
    return status;
}

/* A user whom placement refuses hears so now, and not when the time of each call is over. */
static enum status await_map(struct flotilla *db, struct buf *error) {
    const struct library_route *route = library_client_route(db->client);
    uint64_t until_us = rpc_loop_now_us(db->loop) + FIRST_MAP_US;
    enum router_code code;
    do {
        buf_clear(error);
        code = library_client_probe(db->client, FIRST_MAP_LOOK_US, error);
        if (library_route_ready(route)) return STATUS_OK;
    } while (code != ROUTER_DENIED && (code == ROUTER_OK || !db->route.fail_fast) &&
             rpc_loop_now_us(db->loop) < until_us);
    if (code == ROUTER_DENIED)
        buf_printf(error, "; other users connect to routers: set addresses instead of placement");
    if (code == ROUTER_OK)
        buf_printf(error, "no range map from placement at %s; `flotilla admin status` says why",
                   db->route.addresses);
    return STATUS_UNAVAILABLE;
}

/* All that dials begins at the head of this list, and goes round. */
static void list_addresses(struct flotilla *db, const struct flotilla_config *config,
                           const char *all, struct buf *list) {
    const char *first = all;
    uint64_t count = 1;
    for (const char *at = all; config->spread && is_set(config->addresses) && *at; at++)
        if (*at == ',' && prng_between(&db->prng, 1, ++count) == 1) first = at + 1;
    buf_printf(list, "%s", first);
    if (first != all) buf_printf(list, ",%.*s", (int)(first - all - 1), all);
}

/* It runs in the first turn of the loop after a switch, before the pipes send anything. So it does
 * when the client begins or ceases to doubt which cluster is the primary. */
static void move(struct rpc_task *task) {
    struct flotilla *db = CONTAINER_OF(task, struct flotilla, move);
    if (!db->standby) return; /* the connection is being closed */
    db->route.addresses = kv_standby_current(db->standby);
    rpc_login_move(rpc_loop_login(db->loop), db->route.addresses);
    library_client_move(db->client, &db->route);
    library_lease_caller_move(&db->leases, db->route.addresses);
    library_question_caller_move(&db->questions, db->route.addresses);
    ledger_client_move(db->ledgers, db->route.addresses);
    library_renewer_move(db->renewer);
    if (db->watch) watch_client_move(db->watch, db->route.addresses);
}

static void follow_switches(struct flotilla *db, const struct flotilla_config *config) {
    list_addresses(db, config, config->standby, &db->standby_addresses);
    const char *const both[] = {db->route.addresses, buf_text(&db->standby_addresses)};
    db->move.run = move;
    db->standby =
        kv_standby_new(both, is_set(config->user) && !config->fail_fast, db->loop, &db->move);
    db->route.addresses = kv_standby_current(db->standby);
}

static enum status open_with(struct flotilla *db, const struct flotilla_config *config,
                             struct buf *error) {
    prng_init(&db->prng, prng_seed_from_system());
    list_addresses(db, config, addresses_of(config), &db->addresses);
    db->route = (struct library_route_config){.addresses = (const char *)db->addresses.data,
                                              .own_router = is_set(config->placement),
                                              .fail_fast = config->fail_fast,
                                              .insecure = config->insecure};
    db->reports.last.text = "";
    db->loop = loop_new_without_signals();
    rpc_loop_set_client_name(db->loop, is_set(config->client_name) ? config->client_name
                                                                   : program_invocation_short_name);
    enum status status = secure(db, config, error);
    if (status == STATUS_OK && is_set(config->standby)) follow_switches(db, config);
    if (status == STATUS_OK && is_set(config->user)) status = log_in(db, config, error);
    if (status == STATUS_OK) status = library_client_new(db->loop, &db->route, error, &db->client);
    if (status != STATUS_OK) return status;
    db->leases = (struct library_lease_caller){db->client, db->loop, db->route.addresses};
    db->questions = (struct library_question_caller){db->client, db->loop, db->route.addresses};
    db->ledgers = ledger_client_new(db->loop, db->route.addresses);
    db->renewer = library_renewer_new(&db->route, db->loop);
    return db->route.own_router ? await_map(db, error) : STATUS_OK;
}

struct flotilla *flotilla_connect(const struct flotilla_config *config,
                                  char error[FLOTILLA_ERROR_BYTES]) {
    struct flotilla_config own = {0};
    struct buf text = {0};
    struct flotilla *db = MEMORY_NEW(struct flotilla);
    if (read_config(config, &text, &own) != STATUS_OK || open_with(db, &own, &text) != STATUS_OK) {
        (void)snprintf(error, FLOTILLA_ERROR_BYTES, "%.*s", (int)text.len,
                       (const char *)text.data); /* it may be cut */
        flotilla_close(db);
        db = NULL;
    }
    buf_done(&text);
    return db;
}

struct flotilla *flotilla_open(const char *addresses) {
    const struct flotilla_config config = {.size = sizeof(config), .addresses = addresses};
    char error[FLOTILLA_ERROR_BYTES];
    return flotilla_connect(&config, error);
}

void flotilla_close(struct flotilla *db) {
    if (!db) return;
    kv_standby_free(db->standby);
    db->standby = NULL;
    library_renewer_free(db->renewer);
    library_lease_caller_done(&db->leases);
    library_question_caller_done(&db->questions);
    ledger_client_free(db->ledgers);
    library_client_free(db->client);
    struct rpc_login *login = db->loop ? rpc_loop_login(db->loop) : NULL;
    rpc_loop_free(db->loop);
    rpc_login_free(login);
    arena_done(&db->reports.arenas[0]);
    arena_done(&db->reports.arenas[1]);
    buf_done(&db->addresses);
    buf_done(&db->standby_addresses);
    memory_free(db);
}

void flotilla_interrupt(struct flotilla *db) {
    library_client_interrupt(db->client);
}

bool flotilla_set_log_level(const char *level) {
    enum log_level parsed;
    if (!log_level_parse(level, &parsed)) return false;
    log_set_level(parsed);
    return true;
}
