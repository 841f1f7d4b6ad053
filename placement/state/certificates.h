/* What the replicated state knows of nodes' certificates, so that those of a node that is gone can
 * be refused (base/access/retired_nodes.h).
 *
 * An id never returns, so all certificates for node:ID retire with their node. A name may return,
 * so each node's record says when its newest certificate for node:NAME became valid. */
#ifndef FLOTILLA_PLACEMENT_STATE_CERTIFICATES_H
#define FLOTILLA_PLACEMENT_STATE_CERTIFICATES_H

#include "base/access/retired_nodes.h"
#include "placement/state/state.h"

/* Adds to `retired`. The result changes only with book_version or range_version. */
void placement_state_retired(const struct placement_state *state, struct retired_nodes *retired);

#endif
