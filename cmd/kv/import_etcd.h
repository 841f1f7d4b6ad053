/* `flotilla import --from-etcd`: copies the keys and leases of a running etcd. */
#ifndef FLOTILLA_CMD_KV_IMPORT_ETCD_H
#define FLOTILLA_CMD_KV_IMPORT_ETCD_H

#include "cmd/backup/insecure_endpoint.h"
#include "cmd/kv/kv.h"

struct import_etcd_options {
    char *endpoint, *placement;
    char *ca_file, *cert_file, *key_file, *user, *password_file;
    bool insecure_endpoint;
};

/* Entries for the option table of a struct with a member `etcd`. */
#define IMPORT_ETCD_OPTION(type, name, kind, field, help) \
    OPTION_OF(type, name, kind, etcd.field, "", "", 0, 0, help)
#define IMPORT_ETCD_OPTIONS(type)                                                                \
    IMPORT_ETCD_OPTION(type, "from-etcd", CONFIG_TEXT, endpoint,                                 \
                       "copy the keys and leases of the etcd at this client URL"),               \
        IMPORT_ETCD_OPTION(                                                                      \
            type, "placement", CONFIG_ADDRESSES, placement,                                      \
            "with --from-etcd, in place of --router: addresses of placement's members"),         \
        IMPORT_ETCD_OPTION(type, "etcd-cacert", CONFIG_PATH, ca_file,                            \
                           "trust the certificate authority in this file for etcd"),             \
        IMPORT_ETCD_OPTION(type, "etcd-cert", CONFIG_PATH, cert_file,                            \
                           "the client certificate for etcd"),                                   \
        IMPORT_ETCD_OPTION(type, "etcd-key", CONFIG_PATH, key_file, "the key of --etcd-cert"),   \
        IMPORT_ETCD_OPTION(type, "etcd-user", CONFIG_TEXT, user, "log in to etcd as this user"), \
        IMPORT_ETCD_OPTION(type, "etcd-password-file", CONFIG_PATH, password_file,               \
                           "read the password of --etcd-user from this file instead of asking"), \
        INSECURE_ENDPOINT_OPTION(type, etcd.insecure_endpoint)

/* The exit code; unless that is CMD_OK, it has said why. */
int import_etcd(struct kv_session *session, const struct import_etcd_options *options,
                bool may_overwrite);

#endif
