/* The cluster version: which formats the processes of a cluster may write (docs/upgrading.md).
 *
 * Up to PLACEMENT_CLUSTER_VERSION_AUTOMATIC, the version follows the `range_version` that nodes
 * register with. Release 747247ff raises it by that rule too, without a bound, whenever it applies
 * a registration. So no registration and no node record holds a higher number before the upgrade
 * is finalized. That release also refuses a request with an unknown field. A node therefore
 * announces its newest version at the end of its program's version, a text that every release
 * stores unread and replaces at the node's next start: "0.2.0/cluster-5".
 *
 * To add a version, raise PLACEMENT_CLUSTER_VERSION_NEWEST and RANGE_VERSION_NEWEST
 * (range/store.h). The version of placement's commands follows (command.h). */
#ifndef FLOTILLA_PLACEMENT_CLUSTER_VERSION_H
#define FLOTILLA_PLACEMENT_CLUSTER_VERSION_H

#include "base/slice.h"

#define PLACEMENT_CLUSTER_VERSION_AUTOMATIC 4u /* the last that needs no finalizing */
#define PLACEMENT_CLUSTER_VERSION_HISTORY 5u   /* history holds and restores */
#define PLACEMENT_CLUSTER_VERSION_SCALE_OUT 6u /* the first after release 0.2.0 */
#define PLACEMENT_CLUSTER_VERSION_LEDGER 7u    /* the first after release 0.3.0 */
#define PLACEMENT_CLUSTER_VERSION_NEWEST PLACEMENT_CLUSTER_VERSION_LEDGER

/* What a node runs. */
struct placement_program {
    struct slice version;     /* for people */
    uint32_t cluster_version; /* the newest that it understands */
};

/* Appends the `version` of a registration to `out`, and returns its `range_version`. */
uint32_t placement_program_announce(struct placement_program program, struct buf *out);
/* The inverse, for a registration or a node's record. The result borrows from `version`. */
struct placement_program placement_program_of(struct slice version, uint32_t range_version);

#endif
