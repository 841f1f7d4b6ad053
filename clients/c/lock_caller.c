#include "clients/c/lock_caller.h"

#include "base/numbers.h"
#include "base/prng.h"
#include "leases/lock/queue.h"

enum router_code library_lock_round(struct library_lease_caller *caller, struct library_lock *lock,
                                    uint64_t wait_us, uint64_t timeout_us) {
    /* Threads that share a lease must still exclude each other. */
    if (lock->waiter == 0) lock->waiter = prng_seed_from_system() | 1;
    const struct lease_lock_request request = {
        .lease = lock->lease,
        .key = lock->key,
        .value = lock->value,
        .waiter = slice_make(&lock->waiter, sizeof(lock->waiter)),
        .wait_ms = (uint32_t)min_u64((wait_us + 999) / 1000, LEASE_LOCK_ROUND_MS),
        .keeps_place = wait_us > 0};
    const struct library_lease_call call = {.timeout_us = timeout_us, .lock = &request};
    enum router_code code = library_lease_call(caller, &call);
    lock->in_doubt |= caller->in_doubt;
    if (code == ROUTER_OK)
        lock->is_in_line = request.keeps_place && caller->answer->result == LEASE_REFUSED;
    return code;
}
