/* The port of the library's transactions, which attaches keys to their leases.
 *
 * A router of its own takes such a commit like any write. A pipe cannot name a lease, so through
 * other routers the commit is a WriteWithLease. That call blocks, and the commit may be submitted
 * from a callback. So the port only keeps it, and wakes the caller of flotilla_commit.
 *
 * Threads: the connection's. */
#ifndef FLOTILLA_CLIENTS_C_LEASED_COMMIT_H
#define FLOTILLA_CLIENTS_C_LEASED_COMMIT_H

#include "clients/c/internal.h"

struct library_leased_commit {
    /* ---- set by the owner ---- */
    struct flotilla *db;
    bool *wake; /* becomes true when a commit is kept; valid while one may be submitted */
    /* ---- the commit that is kept; it borrows from its transaction ---- */
    struct router_request request;
    router_done_fn *done; /* NULL: there is none */
    void *ctx;
};

struct router_port library_leased_commit_port(struct library_leased_commit *commit);
/* Sends the commit that is kept, if any, and answers it. Not from a callback. */
void library_leased_commit_send(struct library_leased_commit *commit);

#endif
