/* One direction of a long network path: copies a socket on standard input to a socket on standard
 * output, each byte so many microseconds after it came. What is on its way does not hold up what
 * follows, up to CHUNKS_MAX pieces. It ends when either side does.
 *
 *     late_copy MICROSECONDS
 */
#include <errno.h>
#include <poll.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define CHUNKS_MAX 1024U
#define CHUNK_BYTES 16384U
#define NS_PER_S 1000000000

struct chunk {
    int64_t due_ns;
    size_t len;
    char bytes[CHUNK_BYTES];
};

/* A ring of what is on its way. */
struct path {
    int64_t delay_ns;
    bool input_open;
    uint32_t first, count;
    struct chunk chunks[CHUNKS_MAX];
};

static int64_t now_ns(void) {
    struct timespec now;
    if (clock_gettime(CLOCK_MONOTONIC, &now) != 0) abort();
    return (int64_t)now.tv_sec * NS_PER_S + now.tv_nsec;
}

/* Waits for input, but no longer than until the first chunk is due. */
static void take_input(struct path *path) {
    bool wanted = path->input_open && path->count < CHUNKS_MAX;
    struct pollfd input = {.fd = wanted ? STDIN_FILENO : -1, .events = POLLIN};
    int64_t left_ns = path->count > 0 ? path->chunks[path->first].due_ns - now_ns() : NS_PER_S;
    if (left_ns < 0) left_ns = 0;
    const struct timespec left = {.tv_sec = left_ns / NS_PER_S, .tv_nsec = left_ns % NS_PER_S};
    if (ppoll(&input, 1, &left, NULL) <= 0) return;
    struct chunk *chunk = &path->chunks[(path->first + path->count) % CHUNKS_MAX];
    ssize_t len = read(STDIN_FILENO, chunk->bytes, CHUNK_BYTES);
    if (len <= 0) {
        path->input_open = len < 0 && errno == EINTR;
        return;
    }
    chunk->len = (size_t)len;
    chunk->due_ns = now_ns() + path->delay_ns;
    path->count++;
}

/* False: the receiver is gone. */
static bool deliver_due(struct path *path) {
    while (path->count > 0 && path->chunks[path->first].due_ns <= now_ns()) {
        const struct chunk *chunk = &path->chunks[path->first];
        for (size_t at = 0; at < chunk->len;) {
            ssize_t len = write(STDOUT_FILENO, chunk->bytes + at, chunk->len - at);
            if (len < 0 && errno != EINTR) return false;
            if (len > 0) at += (size_t)len;
        }
        path->count--;
        /* An empty ring begins anew, so that an idle path touches little memory. */
        path->first = path->count > 0 ? (path->first + 1) % CHUNKS_MAX : 0;
    }
    return true;
}

int main(int argc, char **argv) {
    static struct path path;
    char *end = NULL;
    long delay_us = argc == 2 ? strtol(argv[1], &end, 10) : -1;
    if (delay_us < 0 || delay_us > INT32_MAX || end == argv[1] || *end != '\0') {
        (void)fputs("usage: late_copy MICROSECONDS, between two sockets\n", stderr);
        return 2;
    }
    path.delay_ns = (int64_t)delay_us * 1000;
    path.input_open = true;
    (void)prctl(PR_SET_TIMERSLACK, 1UL); /* without it, each delay is 50 us longer */
    bool delivered = true;
    while (delivered && (path.input_open || path.count > 0)) {
        take_input(&path);
        delivered = deliver_due(&path);
    }
    (void)shutdown(STDOUT_FILENO, SHUT_WR); /* it may be closed already */
    return 0;
}
