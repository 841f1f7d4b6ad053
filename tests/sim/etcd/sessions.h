/* Clients that put keys with a ttl through any router, refresh them, and make them permanent for a
 * while. Their keys lie before those of the ledger. */
#ifndef FLOTILLA_TESTS_SIM_ETCD_SESSIONS_H
#define FLOTILLA_TESTS_SIM_ETCD_SESSIONS_H

#include "tests/sim/world.h"

struct sessions;

struct sessions *sessions_new(struct sim *sim);
/* The faults are over, and each client has seen its last keys end. */
bool sessions_are_done(const struct sessions *sessions);
void sessions_free(struct sessions *sessions); /* once they are done */

#endif
