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

static uint64_t *bucket_of(struct login_throttle *throttle, const char *address) {
    const char *port = strrchr(address, ':');
    struct slice host = slice_make(address, port ? (size_t)(port - address) : 0);
    struct in6_addr ipv6;
    if (parse_ipv6(address, &ipv6)) host = slice_make(&ipv6, IPV6_NETWORK_BYTES);
    return &throttle->empty_at_us[checksum64_seeded(host, throttle->seed) % LOGIN_THROTTLE_BUCKETS];
}

bool login_throttle_take(struct login_throttle *throttle, const char *address, uint64_t now_us) {
    uint64_t *empty_at_us = bucket_of(throttle, address);
    uint64_t next_us = (*empty_at_us > now_us ? *empty_at_us : now_us) + LOGIN_THROTTLE_INTERVAL_US;
    if (next_us - now_us > LOGIN_THROTTLE_BURST * LOGIN_THROTTLE_INTERVAL_US) return false;
    *empty_at_us = next_us;
    return true;
}

void login_throttle_refund(struct login_throttle *throttle, const char *address) {
    *bucket_of(throttle, address) -= LOGIN_THROTTLE_INTERVAL_US;
}
