/* Who looks at the cluster. The permission monitor shows what the cluster does, but of the keys
 * that it does it to only those that the user may read (docs/security.md, "What monitor sees").
 *
 * Threads: plain values; all is borrowed. */
#ifndef FLOTILLA_RPC_SECURITY_VIEWER_H
#define FLOTILLA_RPC_SECURITY_VIEWER_H

#include "rpc/security/principal.h"

#define RPC_REDACTED_KEY "redacted" /* stands for a key that the viewer does not see */

struct rpc_viewer {
    const struct access_policy *policy; /* NULL: none is known yet, and only root sees keys */
    const char *user;                   /* "": nobody, who sees none */
};

/* An insecure caller counts as root, and a server as nobody. */
const char *rpc_viewer_user(const struct principal *principal);

/* Who sees the beginning of a key, such as its group, may read all keys that begin so. */
bool rpc_viewer_sees(const struct rpc_viewer *viewer, struct slice key);
bool rpc_viewer_sees_all(const struct rpc_viewer *viewer);
/* The key, or RPC_REDACTED_KEY. */
struct slice rpc_viewer_redact(const struct rpc_viewer *viewer, struct slice key);

#endif
