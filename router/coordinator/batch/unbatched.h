/* Why a write across ranges has a transaction of its own, and joins no batch. Each cause has a
 * counter, so that users can see what makes their writes slow. Private to router/coordinator/. */
#ifndef FLOTILLA_ROUTER_COORDINATOR_UNBATCHED_H
#define FLOTILLA_ROUTER_COORDINATOR_UNBATCHED_H

#include "txn/command.h"

/* The texts of the counters (router/metrics.h) explain them. */
enum router_unbatched_cause {
    ROUTER_UNBATCHED_NO_CAUSE,
    ROUTER_UNBATCHED_QUIET,
    ROUTER_UNBATCHED_STEPS,
    ROUTER_UNBATCHED_BYTES,
    ROUTER_UNBATCHED_GUARD,
    ROUTER_UNBATCHED_OPERATION,
    ROUTER_UNBATCHED_TRANSACTION,
    ROUTER_UNBATCHED_PRIORITY,
    ROUTER_UNBATCHED_CONTENTION,
    ROUTER_UNBATCHED_SENT_BACK,
    ROUTER_UNBATCHED_TROUBLE,
};

/* What keeps such a write out of every batch; NO_CAUSE: nothing does. */
enum router_unbatched_cause router_unbatched_cause_of(const struct txn_command *command);
void router_unbatched_count(enum router_unbatched_cause cause);

#endif
