/* The reserved row in which Compact notes its revision.
 *
 *   name   'C'
 *   value  revision varint */
#ifndef FLOTILLA_ETCD_COMPACTION_H
#define FLOTILLA_ETCD_COMPACTION_H

#include "range/protocol/request.h"
#include "txn/reserved.h"

static inline struct slice etcd_compaction_key(struct arena *arena) {
    return txn_reserved_key(arena, SLICE_LITERAL("C"));
}

/* An absent row gives 0. */
static inline int64_t etcd_compaction_of(const struct range_row *row) {
    struct decoder in = decoder_make(row->value);
    return (int64_t)decode_varint(&in);
}

#endif
