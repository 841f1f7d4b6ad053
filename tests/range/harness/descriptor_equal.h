/* Compares two descriptors field by field. */
#ifndef FLOTILLA_TESTS_RANGE_HARNESS_DESCRIPTOR_EQUAL_H
#define FLOTILLA_TESTS_RANGE_HARNESS_DESCRIPTOR_EQUAL_H

#include "range/protocol/descriptor.h"

static inline bool range_descriptor_equal(const struct range_descriptor *a,
                                          const struct range_descriptor *b) {
    if (a->range_id != b->range_id || a->epoch.conf_version != b->epoch.conf_version ||
        a->epoch.span_version != b->epoch.span_version)
        return false;
    if (!slice_equal(slice_from_buf(&a->start), slice_from_buf(&b->start))) return false;
    if (!slice_equal(slice_from_buf(&a->end), slice_from_buf(&b->end))) return false;
    if (a->joint != b->joint || a->next_replica_id != b->next_replica_id ||
        a->replica_count != b->replica_count)
        return false;
    for (uint32_t i = 0; i < a->replica_count; i++) {
        const struct range_replica_ref *x = &a->replicas[i], *y = &b->replicas[i];
        if (x->replica_id != y->replica_id || x->node_id != y->node_id || x->role != y->role)
            return false;
    }
    return true;
}

#endif
