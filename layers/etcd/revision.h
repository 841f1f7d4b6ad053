/* etcd's revisions are commit timestamps in a shorter form, which stays below 2^53 until 2095 so
 * that JavaScript and jq do not round it:
 *
 *   revision = milliseconds since 2026 began * 4096 + counter
 *
 * The oracle keeps its counter below 4096, so each timestamp that it gives out has a revision of
 * its own. Both directions keep the order. */
#ifndef FLOTILLA_ETCD_REVISION_H
#define FLOTILLA_ETCD_REVISION_H

#include "storage/mvcc.h"

#define ETCD_REVISION_EPOCH_MS UINT64_C(1767225600000)
#define ETCD_REVISIONS_PER_MS 4096U

/* A position between two timestamps rounds down. 0 stays 0; all else before 2026 is revision 1. */
static inline int64_t etcd_revision_from_ts(uint64_t ts) {
    if (ts <= ETCD_REVISION_EPOCH_MS << MVCC_TS_COUNTER_BITS) return ts > 0;
    uint64_t ms = (ts >> MVCC_TS_COUNTER_BITS) - ETCD_REVISION_EPOCH_MS;
    uint64_t counter = ts & ((UINT64_C(1) << MVCC_TS_COUNTER_BITS) - 1);
    if (counter >= ETCD_REVISIONS_PER_MS) counter = ETCD_REVISIONS_PER_MS - 1;
    return (int64_t)(ms * ETCD_REVISIONS_PER_MS + counter);
}

/* Takes any number: 0 and below give 0, and the result is INT64_MAX at most. */
static inline uint64_t etcd_revision_to_ts(int64_t revision) {
    if (revision <= 0) return 0;
    uint64_t ms = (uint64_t)revision / ETCD_REVISIONS_PER_MS + ETCD_REVISION_EPOCH_MS;
    if (ms > (uint64_t)INT64_MAX >> MVCC_TS_COUNTER_BITS) return INT64_MAX;
    return ms << MVCC_TS_COUNTER_BITS | (uint64_t)revision % ETCD_REVISIONS_PER_MS;
}

#endif
