/* Clients that count in windows, as a rate limiter does: each add keeps its key's deadline, and a
 * new key gets a ttl. Every other client's add shares a write with a key of another range. */
#ifndef FLOTILLA_TESTS_SIM_ETCD_LIMITERS_H
#define FLOTILLA_TESTS_SIM_ETCD_LIMITERS_H

#include "tests/sim/world.h"

struct limiters;

struct limiters *limiters_new(struct sim *sim);
/* The faults are over, and each client has the answer to its last add. */
bool limiters_are_done(const struct limiters *limiters);
void limiters_free(struct limiters *limiters); /* once they are done */

#endif
