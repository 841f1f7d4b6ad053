/* Keeps locks for update alive while the program is outside of the library: a thread with a
 * connection of its own. So they outlive neither the process nor a long pause of it. Private to
 * the library. Threads: that of the library's connection. */
#ifndef FLOTILLA_RPC_LIBRARY_RENEWER_H
#define FLOTILLA_RPC_LIBRARY_RENEWER_H

#include "base/list.h"
#include "range/router/interactive.h"
#include "rpc/security/tls.h"

struct flotilla_renewer;

/* Of one transaction; its fields are the renewer's. Zeroed: not renewed. */
struct flotilla_renewal {
    struct list_node link;
    struct router_request request;
    struct range_claim claim;
    uint64_t deadline_us;
    bool seen; /* by an earlier round */
};

/* Copies the addresses, borrows `tls` (NULL: plaintext). The thread begins with the first lock. */
struct flotilla_renewer *flotilla_renewer_new(const char *addresses, const struct rpc_tls *tls);
void flotilla_renewer_free(struct flotilla_renewer *renewer);
/* From now on renews what the transaction holds now. NULL: nothing; say so before it is freed. */
void flotilla_renewer_set(struct flotilla_renewer *renewer, struct flotilla_renewal *renewal,
                          struct router_txn *txn);

#endif
