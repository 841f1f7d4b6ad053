/* How nodes announce the newest cluster version that they understand (base/control/features.h).
 *
 * Up to CLUSTER_VERSION_AUTOMATIC, the version follows the `range_version` that nodes
 * register with. Release 747247ff raises it by that rule too, without a bound, whenever it applies
 * a registration. So no registration and no node record holds a higher number before the upgrade
 * is finalized. That release also refuses a request with an unknown field. A node therefore
 * announces its newest version at the end of its program's version, a text that every release
 * stores unread and replaces at the node's next start: "0.2.0/cluster-5". */
#ifndef FLOTILLA_PLACEMENT_CLUSTER_VERSION_H
#define FLOTILLA_PLACEMENT_CLUSTER_VERSION_H

#include "base/control/features.h"
#include "base/slice.h"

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
