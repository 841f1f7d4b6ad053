#include "tests/sweep/mutant.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

static const char *chosen;

/* A mutant may loop for ever. Processor time bounds it, whatever else the machine does. */
static void limit_time(void) {
    const char *limit = getenv("MUTANT_CPU_MS");
    long limit_ms = limit ? strtol(limit, NULL, 10) : 0;
    struct itimerval timer = {.it_value = {limit_ms / 1000, limit_ms % 1000 * 1000}};
    if (setitimer(ITIMER_PROF, &timer, NULL) != 0) abort();
}

__attribute__((constructor)) static void begin(void) {
    chosen = getenv("MUTANT");
    limit_time();
    if (pthread_atfork(NULL, NULL, limit_time) != 0) abort();
}

_Bool mutant_is_off(const char *id) {
    if (chosen) return strcmp(chosen, id) != 0;
    if (dprintf(STDOUT_FILENO, "mutant %s\n", id) < 0) abort();
    return 1;
}
