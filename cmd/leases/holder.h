/* A key that one process holds under a lease: the lock of `lock`, and the office of `elect`.
 *
 * The lease lasts for at least its time to live from when the last successful renewal was sent. Of
 * that time, the next renewal begins after 1/4, and may take until 3/4 once the key is held. A
 * watch tells at once when the key is deleted or replaced.
 * Functions that return an exit code have said why, unless it is CMD_OK. */
#ifndef FLOTILLA_CMD_LEASES_HOLDER_H
#define FLOTILLA_CMD_LEASES_HOLDER_H

#include "cmd/leases/ask.h"

#define HOLDER_EXIT_LOST 75 /* EX_TEMPFAIL */
#define HOLDER_LOOK_US 20000U

struct holder {
    struct lease_asker asker;
    struct slice key, value;
    int64_t lease; /* 0: none is granted */
    uint64_t ttl_us, renewed_us;
    uint64_t token; /* the key's version; 0: not held yet */
    bool acts;      /* somebody relies on the key being held */
    bool gone;      /* the key is known to be lost, so another may hold it already */
    bool was_ended; /* `gone` only because an operator has ended the watch */
    struct watch_client *watch;
};

/* Who has a key. */
struct holder_sighting {
    uint64_t token; /* 0: nobody */
    uint64_t as_of;
    struct buf value;
};

/* `ttl` as the user has typed it. holder_end follows in any case. */
int holder_acquire(struct holder *holder, const char *ttl, bool waits);
/* Renews the lease if that is due. Any failure means that the key must count as lost. */
int holder_keep(struct holder *holder);
void holder_end(struct holder *holder);

int holder_look(struct lease_asker *asker, struct slice key, struct holder_sighting *sighting);
/* Until the key changes after that sighting, a signal comes, or the time is over. It fails if
 * an operator ends the watch. */
int holder_await_change(struct lease_asker *asker, struct slice key,
                        const struct holder_sighting *sighting, uint64_t timeout_us);

#endif
