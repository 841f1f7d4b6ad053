#include "program/security_options.h"

#include <stdio.h>

#include "base/access/caller.h"
#include "base/assert.h"
#include "clients/c/flotilla.h"
#include "program/password.h"
#include "rpc/grpc/client_name.h"
#include "rpc/security/login/login.h"
#include "rpc/security/tls/loopback.h"

static const char *const mode_names[] = {
    [RPC_TLS_REQUIRE] = "require", [RPC_TLS_PREFER] = "prefer", [RPC_TLS_ALLOW] = "allow"};

static struct {
    struct rpc_tls *tls; /* each loop gets a copy; NULL: plaintext */
    struct buf certs_dir;
    bool insecure;
    struct rpc_login *login; /* of --user; else NULL */
    struct buf user;
    struct secret password;
    char client_name[CALLER_NAME_BYTES_MAX + 1]; /* "flotilla export"; empty at a server */
} applied;

/* No directory: plaintext. */
static enum status use(struct rpc_tls_config config, struct buf *error) {
    const char *certs_dir = config.directory;
    struct rpc_tls *tls = NULL;
    enum status status = certs_dir[0] ? rpc_tls_new(&config, error, &tls) : STATUS_OK;
    if (status != STATUS_OK) return status;
    rpc_tls_free(applied.tls);
    applied.tls = tls;
    buf_assign(&applied.certs_dir, slice_make(certs_dir, strlen(certs_dir) + 1));
    return STATUS_OK;
}

enum status security_use_directory(const char *certs_dir, struct buf *error) {
    return use((struct rpc_tls_config){.directory = certs_dir, .mode = RPC_TLS_REQUIRE}, error);
}

/* ---- clients ---- */

/* NULL: the option is of another kind. */
static const char *addresses_of(const struct config_option *option, const void *values) {
    const char *addresses = NULL;
    if (option->kind == CONFIG_ADDRESS || option->kind == CONFIG_ADDRESSES ||
        option->kind == CONFIG_LISTEN)
        memcpy(&addresses, (const char *)values + option->offset, sizeof(addresses));
    return addresses;
}

static enum status check_addresses(const struct config_table *table, const void *values,
                                   struct buf *error) {
    for (size_t i = 0; i < table->option_count; i++) {
        const struct config_option *option = &table->options[i];
        const char *addresses = addresses_of(option, values);
        if (strcmp(option->name, "endpoints") == 0) continue; /* the bench's etcd is not ours */
        if (!addresses || rpc_all_loopback(addresses)) continue;
        buf_printf(error,
                   "--%s %s is not a loopback address: give --certs-dir for TLS, or --insecure for "
                   "plaintext",
                   option->name, addresses);
        return STATUS_INVALID;
    }
    return STATUS_OK;
}

/* Appends the command's addresses that are at their default, or the others. */
static void list_addresses(const struct config_table *table, const void *values, bool defaults,
                           struct buf *list) {
    for (size_t i = 0; i < table->option_count; i++) {
        const char *addresses = addresses_of(&table->options[i], values);
        const char *fallback = table->options[i].default_text;
        if (addresses && addresses[0] && defaults == (fallback && !strcmp(addresses, fallback)))
            buf_printf(list, "%s%s", list->len ? "," : "", addresses);
    }
}

static enum status log_in(const struct security_options *options, const struct config_table *table,
                          const void *values, struct buf *error) {
    struct buf addresses = {0};
    if (!applied.tls) {
        buf_printf(error, "--user sends a password, so it needs TLS: give --certs-dir");
        return STATUS_INVALID;
    }
    list_addresses(table, values, false, &addresses);
    list_addresses(table, values, true, &addresses);
    if (!addresses.len) return STATUS_OK; /* the command calls nobody */
    buf_printf(&applied.user, "%s", options->user);
    bool had_mark = false;
    enum status status = password_read(options->password_file, "--password-file",
                                       "Password: ", error, &applied.password, &had_mark);
    struct rpc_login_config config = {.tls = applied.tls,
                                      .addresses = (const char *)addresses.data,
                                      .user = options->user,
                                      .password = slice_from_secret(&applied.password)};
    if (status == STATUS_OK) status = rpc_login_new(&config, error, &applied.login);
    if (status == STATUS_MISMATCH && had_mark) {
        buf_clear(error);
        password_restore_mark(&applied.password);
        config.password = slice_from_secret(&applied.password);
        status = rpc_login_new(&config, error, &applied.login);
    }
    rpc_tls_set_login(applied.tls, applied.login);
    buf_done(&addresses);
    return status;
}

struct slice security_user(void) {
    const struct certificate *own = applied.tls ? rpc_tls_certificate(applied.tls) : NULL;
    if (applied.login) return slice_from_buf(&applied.user);
    if (!own || own->principal.kind != PRINCIPAL_USER) return SLICE_EMPTY;
    return slice_from_text(own->principal.name);
}

struct slice security_password(void) {
    return slice_from_secret(&applied.password);
}

void security_log_out(void) {
    rpc_login_free(applied.login);
    secret_done(&applied.password);
}

enum status security_apply_client(const struct security_options *options,
                                  const struct config_table *table, const void *values,
                                  struct buf *error) {
    if (options->password_file[0] && !options->user[0]) {
        /* Otherwise the command would run as the user of the certificate, often root. */
        buf_printf(error, "--password-file is for logging in: give --user NAME with it");
        return STATUS_INVALID;
    }
    (void)snprintf(applied.client_name, sizeof(applied.client_name), "flotilla %s",
                   table->command); /* it fits */
    applied.insecure = options->insecure;
    enum status status = security_use_directory(options->certs_dir, error);
    if (status == STATUS_OK && options->user[0]) return log_in(options, table, values, error);
    if (status != STATUS_OK || applied.tls || options->insecure) return status;
    return check_addresses(table, values, error);
}

/* ---- servers ---- */

static enum status parse_mode(const struct security_options *options, struct buf *error,
                              enum rpc_tls_mode *ret_mode) {
    for (size_t mode = 0; mode < sizeof(mode_names) / sizeof(mode_names[0]); mode++) {
        if (strcmp(options->tls_mode, mode_names[mode]) != 0) continue;
        if (mode != RPC_TLS_REQUIRE && !(options->certs_dir[0] && options->insecure)) {
            buf_printf(error,
                       "--tls-mode %s accepts both TLS and plaintext: give --certs-dir and "
                       "--insecure with it",
                       options->tls_mode);
            return STATUS_INVALID;
        }
        *ret_mode = (enum rpc_tls_mode)mode;
        return STATUS_OK;
    }
    fatal("--tls-mode %s is not a known mode", options->tls_mode);
}

static enum status check_kind(const char *certs_dir, enum principal_kind kind, struct buf *error) {
    const struct certificate *own = rpc_tls_certificate(applied.tls);
    char text[PRINCIPAL_TEXT_BYTES];
    if (own && own->principal.kind == kind) return STATUS_OK;
    if (!own) {
        buf_printf(error, "--certs-dir %s has no tls.crt; `flotilla cert create-node` makes one",
                   certs_dir);
        return STATUS_INVALID;
    }
    buf_printf(error,
               "--certs-dir %s has the certificate of %s, not of this kind of server; give it a "
               "directory of its own, which `flotilla cert create-node` makes",
               certs_dir, principal_format(&own->principal, text));
    return STATUS_INVALID;
}

enum status security_apply_server(const struct security_options *options, enum principal_kind kind,
                                  struct buf *error) {
    enum rpc_tls_mode mode = RPC_TLS_REQUIRE;
    enum status status = parse_mode(options, error, &mode);
    const struct rpc_tls_config config = {.directory = options->certs_dir,
                                          .mode = mode,
                                          .connection_age_ms_max =
                                              (uint32_t)(options->connection_age_s * 1000)};
    if (status == STATUS_OK) status = use(config, error);
    if (status == STATUS_OK && applied.tls) status = check_kind(options->certs_dir, kind, error);
    return status;
}

bool security_accepts_plaintext(void) {
    return rpc_tls_accepts_plaintext(applied.tls);
}

/* ---- connections ---- */

struct rpc_loop *security_loop_new(void) {
    struct rpc_loop *loop = rpc_loop_new();
    rpc_loop_take_tls(loop, rpc_tls_copy(applied.tls));
    rpc_loop_set_client_name(loop, applied.client_name);
    return loop;
}

struct flotilla *security_connect(const char *addresses, struct buf *error) {
    const struct flotilla_config config = {.size = sizeof(config),
                                           .addresses = addresses,
                                           .certs_dir = (const char *)applied.certs_dir.data,
                                           .insecure = applied.insecure,
                                           .user = (const char *)applied.user.data,
                                           .password = (const char *)applied.password.data,
                                           .client_name = applied.client_name};
    char text[FLOTILLA_ERROR_BYTES];
    struct flotilla *db = flotilla_connect(&config, text);
    if (!db) buf_printf(error, "%s", text);
    return db;
}
