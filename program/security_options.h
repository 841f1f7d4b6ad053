/* How this process secures its connections. The options are part of COMMON_OPTIONS; common_load
 * applies a client's. They hold for the whole process, like the log level.
 *
 * Threads: apply and use while there is one; the others from any. */
#ifndef FLOTILLA_PROGRAM_SECURITY_OPTIONS_H
#define FLOTILLA_PROGRAM_SECURITY_OPTIONS_H

#include "base/config/config.h"
#include "rpc/security/tls/tls.h"

struct flotilla;

struct security_options {
    char *certs_dir;
    char *user, *password_file; /* of clients */
    bool insecure;
    bool core_dumps;
    char *tls_mode;                /* of servers; else NULL */
    bool insecure_listen_anywhere; /* of servers */
    uint64_t connection_age_s;     /* of servers */
};

#define SECURITY_OPTION(at, name, kind, field, fallback, help) \
    { name, kind, (at) + offsetof(struct security_options, field), fallback, "", 0, 0, help }
#define SECURITY_TLS_MODE(type)                                                               \
    {                                                                                         \
        "tls-mode", CONFIG_CHOICE, offsetof(type, common.security.tls_mode), "require",       \
            "require|prefer|allow", 0, 0,                                                     \
            "require, or while migrating from plaintext (with --insecure) first allow, then " \
            "prefer"                                                                          \
    }
#define SECURITY_SECONDS(at, name, field, fallback, help)                                    \
    {                                                                                        \
        name, CONFIG_U64, (at) + offsetof(struct security_options, field), fallback, "s", 1, \
            86400, help                                                                      \
    }

/* `at`: the offset of the struct security_options in the command's values. */
#define SECURITY_OPTIONS(at)                                                                       \
    SECURITY_OPTION(at, "certs-dir", CONFIG_PATH, certs_dir, "",                                   \
                    "use TLS, with ca.crt, tls.crt and tls.key from this directory"),              \
        SECURITY_OPTION(                                                                           \
            at, "user", CONFIG_TEXT, user, "",                                                     \
            "log in as this user with a password; --certs-dir then needs only ca.crt"),            \
        SECURITY_OPTION(at, "password-file", CONFIG_PATH, password_file, "",                       \
                        "read the password of --user from the first line of this file instead of " \
                        "the terminal"),                                                           \
        SECURITY_OPTION(at, "core-dumps", CONFIG_BOOL, core_dumps, "false",                        \
                        "with --certs-dir: allow core dumps, which contain the private key"),      \
        SECURITY_OPTION(at, "insecure", CONFIG_BOOL, insecure, "false",                            \
                        "allow plaintext connections, which are not authenticated")

/* Beside COMMON_OPTIONS, in the table of a server. */
#define SECURITY_SERVER_OPTIONS(type)                                                             \
    SECURITY_TLS_MODE(type),                                                                      \
        SECURITY_OPTION(                                                                          \
            offsetof(type, common.security), "insecure-listen-anywhere", CONFIG_BOOL,             \
            insecure_listen_anywhere, "false",                                                    \
            "with --insecure: also accept plaintext on addresses other than loopback"),           \
        SECURITY_SECONDS(offsetof(type, common.security), "connection-age-s", connection_age_s,   \
                         "3600",                                                                  \
                         "with TLS: a connection older than this takes no new calls, and closes " \
                         "after its last one")

/* For a client: reads the certificates. With neither those nor --insecure, every address among the
 * `values` of `table` must be a loopback one. With --user it logs in at those addresses.
 * INVALID, or as rpc_login_new, with a sentence. */
enum status security_apply_client(const struct security_options *options,
                                  const struct config_table *table, const void *values,
                                  struct buf *error) MUST_CHECK;
/* For a server, which calls it itself before it makes its loop: reads the certificates, which must
 * be those of a `kind`. daemon_admit must follow. INVALID with a sentence. */
enum status security_apply_server(const struct security_options *options, enum principal_kind kind,
                                  struct buf *error) MUST_CHECK;
bool security_accepts_plaintext(void); /* by what a server has applied */
/* From now on the process is a client with these certificates. INVALID with a sentence. */
enum status security_use_directory(const char *certs_dir, struct buf *error) MUST_CHECK;

/* rpc_loop_new and flotilla_connect, with what was applied. The latter: NULL with a sentence. */
struct rpc_loop *security_loop_new(void);
struct flotilla *security_connect(const char *addresses, struct buf *error);

/* Whom servers take this client for: --user, or the user of its certificate; else empty. */
struct slice security_user(void);
/* What --user has logged in with, until security_log_out; else empty. */
struct slice security_password(void);

/* At the end of the process, after its loops. */
void security_log_out(void);

#endif
