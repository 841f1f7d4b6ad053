/* The part of `flotilla admin status` that says who accepts plaintext and when certificates expire.
 *
 * In JSON: insecure (any server that answered accepts plaintext), and, when asked over TLS,
 * certificates: [{address, insecure, expiry_s (Unix time)}]; only the address of a silent server.
 *
 * Threads: the loop's, outside of a turn. */
#ifndef FLOTILLA_CMD_ADMIN_SECURITY_H
#define FLOTILLA_CMD_ADMIN_SECURITY_H

#include "base/json.h"
#include "rpc/grpc/loop.h"

/* Notes in `status` a server that is to be asked. */
void admin_security_add(cJSON *status, struct slice address);
/* Asks them all at once, completes `status`, and appends the same for people to `lines`. */
void admin_security_report(struct rpc_loop *loop, uint64_t timeout_us, cJSON *status,
                           struct buf *lines);

#endif
