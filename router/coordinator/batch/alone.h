/* Why a write across ranges has a transaction of its own, and joins no group. Each cause has a
 * counter, so that users can see what makes their writes slow. Private to router/coordinator/. */
#ifndef FLOTILLA_ROUTER_COORDINATOR_ALONE_H
#define FLOTILLA_ROUTER_COORDINATOR_ALONE_H

#include "txn/command.h"

/* The texts of the counters (router/metrics.h) explain them. */
enum router_alone_cause {
    ROUTER_ALONE_NO_CAUSE,
    ROUTER_ALONE_QUIET,
    ROUTER_ALONE_STEPS,
    ROUTER_ALONE_BYTES,
    ROUTER_ALONE_GUARD,
    ROUTER_ALONE_OPERATION,
    ROUTER_ALONE_TRANSACTION,
    ROUTER_ALONE_PRIORITY,
    ROUTER_ALONE_CONTENTION,
    ROUTER_ALONE_SENT_BACK,
    ROUTER_ALONE_TROUBLE,
};

/* What keeps such a write out of every group of that cluster; NO_CAUSE: nothing does. */
enum router_alone_cause router_alone_cause_of(const struct txn_command *command,
                                              uint32_t cluster_version);
void router_alone_count(enum router_alone_cause cause);

#endif
