/* Asks running servers whether their cluster was created before TLS: how a process without a data
 * directory, or with a new one, learns that it may speak plaintext beyond loopback unasked.
 *
 * Threads: the main thread, before the process has a loop. The question travels in plaintext. */
#ifndef FLOTILLA_PROGRAM_CLUSTER_AGE_H
#define FLOTILLA_PROGRAM_CLUSTER_AGE_H

#include "base/slice.h"
#include "base/status.h"

enum cluster_age {
    CLUSTER_AGE_UNANSWERED,
    CLUSTER_AGE_SINCE_TLS,  /* some have answered, and none says BEFORE_TLS */
    CLUSTER_AGE_BEFORE_TLS, /* one server says so */
};

/* Asks all `addresses` (comma-separated) at once. While none answers it asks again, until
 * `patience_us` have passed or a signal has come; `why` then has the reason of one silence. */
enum cluster_age cluster_age_ask(const char *addresses, uint64_t patience_us, struct buf *why);

#endif
