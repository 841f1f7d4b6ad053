/* Who is at the other end. It comes from a verified certificate, whose subject alternative name is
 * a URI (`node:3`, `node:NAME`, `placement:`, `router:`, `user:NAME`), or from a login's token.
 * It never comes from what a message claims.
 *
 * Threads: plain values. */
#ifndef FLOTILLA_RPC_SECURITY_PRINCIPAL_H
#define FLOTILLA_RPC_SECURITY_PRINCIPAL_H

#include "base/access/access.h"

enum principal_kind {
    PRINCIPAL_ANONYMOUS, /* TLS, with neither certificate nor token */
    PRINCIPAL_USER,
    PRINCIPAL_ROUTER,
    PRINCIPAL_NODE,
    PRINCIPAL_PLACEMENT,
    PRINCIPAL_INSECURE, /* plaintext, at a server that was told to take it: may do everything */
};

struct principal {
    enum principal_kind kind;
    char name[ACCESS_NAME_BYTES_MAX + 1]; /* of a user; of a node, its name or its id in decimal */
};

#define PRINCIPAL_TEXT_BYTES (sizeof("placement:") + ACCESS_NAME_BYTES_MAX)

/* False: `text` is none of the names that a certificate may have. A NAME has letters, digits
 * and `._-@`. The colon after `placement` and `router` may be left out. */
bool principal_parse(struct slice text, struct principal *ret_principal);
/* "user:ada", "router", "anonymous". Returns `text`. */
const char *principal_format(const struct principal *principal, char text[PRINCIPAL_TEXT_BYTES]);

#endif
