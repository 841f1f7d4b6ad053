#include <stdio.h>

#include "cmd/local/demo_cluster.h"
#include "program/common.h"
#include "rpc/security/tls/authority.h"
#include "rpc/security/tls/pem.h"

#define LIFETIME_S (10 * 365 * 86400)

static enum status issue(const struct authority *authority, const char *root, const char *name,
                         struct principal principal, struct buf *error) {
    const struct authority_profile profile = {
        .principal = principal,
        .hosts = principal.kind == PRINCIPAL_USER ? NULL : AUTHORITY_HOSTS_LOOPBACK,
        .lifetime_s = LIFETIME_S};
    struct buf path = {0};
    buf_printf(&path, "%s/" DEMO_CERTS_DIR, root);
    enum status status = common_make_directory((const char *)path.data, error);
    buf_printf(&path, "/%s", name);
    if (!status) status = authority_issue(authority, &profile, (const char *)path.data, error);
    buf_done(&path);
    return status;
}

static enum status open_authority(const char *root, struct buf *error,
                                  struct authority **ret_authority) {
    struct buf path = {0};
    enum status status = STATUS_OK;
    buf_printf(&path, "%s/" DEMO_CA_DIR, root);
    const char *ca_dir = (const char *)path.data;
    if (!pem_file_exists(ca_dir, AUTHORITY_FILE_KEY))
        status = authority_create(ca_dir, LIFETIME_S, error);
    if (!status) status = authority_load(ca_dir, error, ret_authority);
    buf_done(&path);
    return status;
}

enum status demo_certificates_make(const char *root, uint32_t nodes, struct buf *error) {
    const struct principal placement = {PRINCIPAL_PLACEMENT}, router = {PRINCIPAL_ROUTER},
                           user = {PRINCIPAL_USER, ACCESS_ROOT};
    struct authority *authority = NULL;
    enum status status = open_authority(root, error, &authority);
    if (!status) status = issue(authority, root, "placement", placement, error);
    if (!status) status = issue(authority, root, "router", router, error);
    if (!status) status = issue(authority, root, ACCESS_ROOT, user, error);
    for (uint32_t id = 1; id <= nodes && !status; id++) {
        struct principal node = {PRINCIPAL_NODE};
        char name[16];
        snprintf(node.name, sizeof(node.name), "%u", id);
        snprintf(name, sizeof(name), "node%u", id);
        status = issue(authority, root, name, node, error);
    }
    authority_free(authority);
    return status;
}
