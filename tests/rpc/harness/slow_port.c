#include "tests/rpc/harness/slow_port.h"

#include <arpa/inet.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/clock.h"
#include "base/memory.h"

#define PAIRS_MAX 64u /* ever; later connections are not taken */
#define LOOK_MS 10

struct pair {
    int fds[2];      /* to the caller and to the target; -1: ended */
    uint64_t due_us; /* nothing passes before */
};

struct slow_port {
    int listener;
    struct sockaddr_in target;
    uint64_t delay_us;
    char address[32];
    struct pair pairs[PAIRS_MAX];
    uint32_t pair_count;
    atomic_bool stop;
    pthread_t thread;
};

static struct sockaddr_in loopback(uint16_t port) {
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
}

static void hang_up(struct pair *pair) {
    for (int side = 0; side < 2; side++) {
        if (pair->fds[side] >= 0) ASSERT(close(pair->fds[side]) == 0);
        pair->fds[side] = -1;
    }
}

static void take(struct slow_port *port, uint64_t now_us) {
    struct pair *pair = &port->pairs[port->pair_count++];
    pair->fds[0] = accept(port->listener, NULL, NULL);
    pair->fds[1] = socket(AF_INET, SOCK_STREAM, 0);
    pair->due_us = now_us + port->delay_us;
    if (connect(pair->fds[1], &port->target, sizeof(port->target)) != 0) hang_up(pair);
}

static void pass_on(struct pair *pair, uint32_t side) {
    char bytes[16384];
    ssize_t len = read(pair->fds[side], bytes, sizeof(bytes));
    if (len <= 0 || send(pair->fds[!side], bytes, (size_t)len, MSG_NOSIGNAL) != len) hang_up(pair);
}

static void turn(struct slow_port *port) {
    uint64_t now_us = clock_monotonic_us(clock_system());
    struct pollfd polled[2 * PAIRS_MAX + 1];
    uint32_t sides = 2 * port->pair_count;
    for (uint32_t i = 0; i < sides; i++) {
        const struct pair *pair = &port->pairs[i / 2];
        polled[i] = (struct pollfd){now_us >= pair->due_us ? pair->fds[i % 2] : -1, POLLIN};
    }
    polled[sides] = (struct pollfd){port->pair_count < PAIRS_MAX ? port->listener : -1, POLLIN};
    if (poll(polled, sides + 1, LOOK_MS) <= 0) return;
    for (uint32_t i = 0; i < sides; i++)
        if (polled[i].revents) pass_on(&port->pairs[i / 2], i % 2);
    if (polled[sides].revents) take(port, clock_monotonic_us(clock_system()));
}

static void *run(void *ctx) {
    struct slow_port *port = ctx;
    while (!atomic_load(&port->stop))
        turn(port);
    return NULL;
}

struct slow_port *slow_port_new(const char *target, uint32_t delay_ms) {
    struct slow_port *port = MEMORY_NEW(struct slow_port);
    struct sockaddr_in own = loopback(0);
    socklen_t len = sizeof(own);
    port->target = loopback((uint16_t)strtoul(strchr(target, ':') + 1, NULL, 10));
    port->delay_us = (uint64_t)delay_ms * 1000;
    port->listener = socket(AF_INET, SOCK_STREAM, 0);
    ASSERT(bind(port->listener, &own, len) == 0 && listen(port->listener, PAIRS_MAX) == 0);
    ASSERT(getsockname(port->listener, &own, &len) == 0);
    (void)snprintf(port->address, sizeof(port->address), "127.0.0.1:%u", ntohs(own.sin_port));
    ASSERT(pthread_create(&port->thread, NULL, run, port) == 0);
    return port;
}

const char *slow_port_address(const struct slow_port *port) {
    return port->address;
}

void slow_port_free(struct slow_port *port) {
    atomic_store(&port->stop, true);
    ASSERT(pthread_join(port->thread, NULL) == 0);
    for (uint32_t i = 0; i < port->pair_count; i++)
        hang_up(&port->pairs[i]);
    ASSERT(close(port->listener) == 0);
    memory_free(port);
}
