/* How placement hears of routers. Every router, in whatever program, asks once a second for a range
 * that does not exist. That *poll* also says what the router is, in fields that a question about
 * one range ignores. The oldest routers leave them empty.
 *
 *   range_id  PLACEMENT_POLL_RANGE_ID
 *   limit     the newest cluster version that the router understands
 *   since     the cluster version that it knows to be in force
 *   start     its process, in words */
#ifndef FLOTILLA_PLACEMENT_ROUTER_POLL_H
#define FLOTILLA_PLACEMENT_ROUTER_POLL_H

#include "base/control/control.h"
#include "base/numbers.h"
#include "placement/messages.h"

#define PLACEMENT_POLL_RANGE_ID UINT64_MAX

struct placement_driver;

struct placement_poll {
    uint32_t newest_version, known_version; /* 0: it does not say */
    struct slice program;
};

static inline struct placement_ranges_query placement_poll_query(struct placement_poll poll) {
    return (struct placement_ranges_query){.range_id = PLACEMENT_POLL_RANGE_ID,
                                           .limit = poll.newest_version,
                                           .since = poll.known_version,
                                           .start = poll.program};
}

static inline struct placement_poll placement_poll_of(const struct placement_ranges_query *query) {
    return (struct placement_poll){.newest_version = query->limit,
                                   .known_version = (uint32_t)min_u64(query->since, UINT32_MAX),
                                   .program = query->start};
}

/* A router has no id, so the connection of its polls stands for it. */
struct placement_caller {
    struct slice connection; /* the caller's end, HOST:PORT */
    struct slice user;       /* empty: none, as in plaintext */
};

enum placement_router_kind {
    PLACEMENT_ROUTER_EMBEDDED, /* no other call has told more */
    PLACEMENT_ROUTER_STAND_ALONE,
    PLACEMENT_ROUTER_OF_BACKUP,
    PLACEMENT_ROUTER_OF_FEED,
    PLACEMENT_ROUTER_OF_STANDBY,
};

/* What other calls on that connection show. Empty texts tell nothing. */
struct placement_router_role {
    enum placement_router_kind kind;
    struct slice address; /* that it listens on */
    struct slice program;
};

/* After placement_driver_ranges has answered the poll. Copies the texts, which are any bytes. */
void placement_driver_hear_poll(struct placement_driver *driver, struct placement_caller caller,
                                const struct placement_ranges_query *query);
/* Both do nothing unless that connection has polled lately. */
void placement_driver_name_router(struct placement_driver *driver, struct slice connection,
                                  const struct placement_router_role *role);
void placement_driver_name_job(struct placement_driver *driver, struct slice connection,
                               const struct control_request *request);

#endif
