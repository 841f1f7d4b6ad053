/* A replica gives up its last keys, and no replica of this node takes them: after unsafe recovery,
 * or in a split whose right half was removed here before. On the worker's thread. */
#ifndef FLOTILLA_RANGE_CEDE_H
#define FLOTILLA_RANGE_CEDE_H

#include "range/descriptor.h"

struct range_replica;
struct range_worker;

/* In an apply round, which ends with this entry: deletes the rows of `keys`, which begin where the
 * replica's descriptor ends by now. One entry may cede several times. */
void range_cede(struct range_replica *replica, const struct range_descriptor *keys);
/* That round (apply.ceded) is durable: the keys' locks are forgotten, and others may hold them. */
void range_cede_durable(struct range_worker *worker);

#endif
