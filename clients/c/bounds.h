/* The keys at which ranges begin, as far as a bulk load has asked. They are a hint: one that is
 * stale or missing makes a write cross ranges, which is only slower.
 *
 * Threads: the client's. */
#ifndef FLOTILLA_CLIENTS_C_BOUNDS_H
#define FLOTILLA_CLIENTS_C_BOUNDS_H

#include "clients/c/question_caller.h"

/* Zeroed, it knows none. */
struct library_bounds {
    struct slice least, greatest; /* the keys between these were asked about; empty: none were */
    struct slice *keys;           /* ascending */
    size_t count, cap;
    struct arena arena; /* of all keys */
    bool has_failed;    /* a question has, so no more are asked */
};

/* Asks about those keys from `least` to `greatest` that are new to it. A user who may not scan
 * them gets no bounds. `timeout_us` is that of a write. */
void library_bounds_learn(struct library_bounds *bounds, struct library_question_caller *caller,
                          struct slice least, struct slice greatest, uint64_t timeout_us);
/* The number of bounds up to the key. It is the same for the keys of one range. */
size_t library_bounds_rank(const struct library_bounds *bounds, struct slice key);
void library_bounds_add(struct library_bounds *bounds, struct slice key); /* copies */
void library_bounds_done(struct library_bounds *bounds); /* it knows none afterwards */

/* Whether a scan finds no key from `least` to `greatest`, and no other writers at their node. Also
 * a hint: false after any failure. */
bool library_span_takes_load(struct library_client *client, struct slice least,
                             struct slice greatest, uint64_t timeout_us);

#endif
