#include "program/dial.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/address.h"
#include "base/log.h"
#include "program/security_options.h"

#define CONNECT_TIMEOUT_US 500000

struct rpc_loop *dial_loop_new(void) {
    /* The answer speaks for itself; connections coming and going do not matter here. */
    if (log_level_current == LOG_INFO) log_set_level(LOG_ERROR);
    return security_loop_new();
}

static bool socket_refuses(const struct addrinfo *to) {
    const struct timeval timeout = {.tv_usec = CONNECT_TIMEOUT_US};
    int fd = socket(to->ai_family, to->ai_socktype | SOCK_CLOEXEC, to->ai_protocol);
    if (fd < 0) return false;
    bool refuses = setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout)) == 0 &&
                   connect(fd, to->ai_addr, to->ai_addrlen) != 0 && errno == ECONNREFUSED;
    (void)close(fd); /* nothing was sent */
    return refuses;
}

static bool address_refuses(struct slice text) {
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    struct address address;
    struct addrinfo *found;
    char host[ADDRESS_BYTES_MAX + 1], port[sizeof("65535")];
    if (address_parse(text, ADDRESS_TO_DIAL, &address)) return false;
    snprintf(host, sizeof(host), "%.*s", (int)address.host.len, (const char *)address.host.data);
    snprintf(port, sizeof(port), "%u", address.port);
    if (getaddrinfo(host, port, &hints, &found) != 0) return false;
    bool refuses = true;
    for (const struct addrinfo *each = found; each && refuses; each = each->ai_next)
        refuses = socket_refuses(each);
    freeaddrinfo(found);
    return refuses;
}

bool refused_by_placement(const char *addresses, struct buf *error) {
    for (struct slice rest = slice_from_text(addresses); rest.len;) {
        if (!address_refuses(slice_next_item(&rest))) return false;
    }
    buf_printf(error, "no connection to placement at %s: %s; is it running at that address?",
               addresses, strerror(ECONNREFUSED));
    return true;
}
