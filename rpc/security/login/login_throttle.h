/* Limits the logins that fail, by the host they come from: a burst, then one a second (a leaky
 * bucket). It does not count by user, or a stranger could lock a user out. An IPv6 /64 is one host.
 * Hosts share a fixed number of buckets by a seeded hash.
 *
 * Threads: one. */
#ifndef FLOTILLA_RPC_SECURITY_LOGIN_THROTTLE_H
#define FLOTILLA_RPC_SECURITY_LOGIN_THROTTLE_H

#include "base/slice.h"

#define LOGIN_THROTTLE_BURST 5u
#define LOGIN_THROTTLE_INTERVAL_US UINT64_C(1000000)
#define LOGIN_THROTTLE_BUCKETS 4096u

/* Zeroed except `seed` is ready for use. */
struct login_throttle {
    uint64_t seed;
    uint64_t empty_at_us[LOGIN_THROTTLE_BUCKETS];
};

/* `address`: as rpc_call_address gives it. */
uint32_t login_throttle_bucket(const struct login_throttle *throttle, const char *address);
/* From when login_throttle_take succeeds. */
uint64_t login_throttle_due_us(const struct login_throttle *throttle, uint32_t bucket);
/* Counts an attempt as failed in advance. False: there were too many. */
bool login_throttle_take(struct login_throttle *throttle, uint32_t bucket, uint64_t now_us);
/* An attempt that was taken has succeeded, or could not be checked. */
void login_throttle_refund(struct login_throttle *throttle, uint32_t bucket);

#endif
