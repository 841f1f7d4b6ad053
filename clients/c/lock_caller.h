/* A wait in line for a lock, as rounds between which the owner renews the lease. flotilla_lock and
 * the commands `lock` and `elect` are both made of it. Threads: the client's. */
#ifndef FLOTILLA_CLIENTS_C_LOCK_CALLER_H
#define FLOTILLA_CLIENTS_C_LOCK_CALLER_H

#include "clients/c/lease_caller.h"

struct library_lock {
    /* ---- set by the owner, and borrowed ---- */
    int64_t lease;
    struct slice key, value;
    /* ---- after a round ---- */
    bool is_in_line;
    bool in_doubt; /* an attempt without an answer may still enter the line or take the key */
    /* ---- its own ---- */
    uint64_t waiter;
};

/* Waits for up to `wait_us`, and keeps its place. With 0 it tries once and leaves the line.
 * Otherwise as library_lease_call, with the answer of a put whose key must be absent. */
enum router_code library_lock_round(struct library_lease_caller *caller, struct library_lock *lock,
                                    uint64_t wait_us, uint64_t timeout_us);

#endif
