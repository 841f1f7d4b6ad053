#include "rpc/security/login/login_throttle.h"

#include <arpa/inet.h>
#include <stdio.h>

#include "base/codec.h"

#define IPV6_NETWORK_BYTES 8u

/* Some versions of gRPC percent-encode the bracket. */
static bool parse_ipv6(const char *address, struct in6_addr *ret_host) {
    char host[INET6_ADDRSTRLEN];
    return (sscanf(address, "ipv6:[%45[0-9a-f:]", host) == 1 ||
            sscanf(address, "ipv6:%%5B%45[0-9a-f:]", host) == 1) &&
           inet_pton(AF_INET6, host, ret_host) == 1;
}

uint32_t login_throttle_bucket(const struct login_throttle *throttle, const char *address) {
    const char *port = strrchr(address, ':');
    struct slice host = slice_make(address, port ? (size_t)(port - address) : 0);
    struct in6_addr ipv6;
    if (parse_ipv6(address, &ipv6)) host = slice_make(&ipv6, IPV6_NETWORK_BYTES);
    return (uint32_t)(checksum64_seeded(host, throttle->seed) % LOGIN_THROTTLE_BUCKETS);
}

uint64_t login_throttle_due_us(const struct login_throttle *throttle, uint32_t bucket) {
    const uint64_t credit_us = (LOGIN_THROTTLE_BURST - 1) * LOGIN_THROTTLE_INTERVAL_US;
    uint64_t empty_at_us = throttle->empty_at_us[bucket];
    return empty_at_us > credit_us ? empty_at_us - credit_us : 0;
}

bool login_throttle_take(struct login_throttle *throttle, uint32_t bucket, uint64_t now_us) {
    if (now_us < login_throttle_due_us(throttle, bucket)) return false;
    uint64_t *empty_at_us = &throttle->empty_at_us[bucket];
    *empty_at_us = (*empty_at_us > now_us ? *empty_at_us : now_us) + LOGIN_THROTTLE_INTERVAL_US;
    return true;
}

void login_throttle_refund(struct login_throttle *throttle, uint32_t bucket) {
    throttle->empty_at_us[bucket] -= LOGIN_THROTTLE_INTERVAL_US;
}
