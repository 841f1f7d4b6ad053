/* What a row has beside its value (mvcc.h): a deadline, or the three fields of a tracked row, on
 * which etcd's API and leases are built. */
#ifndef FLOTILLA_STORAGE_ROW_META_H
#define FLOTILLA_STORAGE_ROW_META_H

#include "base/codec.h"

/* As it is stored, all is 0 for a plain row, and a `create_ts` of 0 means the row's own timestamp:
 * a prewrite does not know when it will commit. Replies and events have it resolved. */
struct mvcc_meta {
    uint64_t create_ts; /* of the first put since the key was absent, or of the last plain write */
    uint64_t count;     /* of the puts since then, that one included: etcd's `version` */
    int64_t lease;      /* 0: none */
    /* In milliseconds since 1970; 0: none. A deletion has one if it is the key's expiry. It is no
     * part of the bytes below. */
    uint64_t deadline_ms;
};

/* Of a put at `commit_ts`. A plain row reads as newly created. */
static inline struct mvcc_meta mvcc_meta_resolve(struct mvcc_meta stored, uint64_t commit_ts) {
    if (stored.create_ts == 0) stored.create_ts = commit_ts;
    if (stored.count == 0) stored.count = 1;
    return stored;
}

static inline bool mvcc_meta_is_set(const struct mvcc_meta *meta) {
    return meta->count > 0;
}

/* count varint, not 0 ‖ create_ts varint ‖ lease zigzag */
static inline void mvcc_meta_encode(struct buf *out, const struct mvcc_meta *meta) {
    encode_varint(out, meta->count);
    encode_varint(out, meta->create_ts);
    encode_zigzag(out, meta->lease);
}

/* A failure is the decoder's. */
static inline struct mvcc_meta mvcc_meta_decode(struct decoder *in) {
    struct mvcc_meta meta = {.count = decode_varint(in)};
    meta.create_ts = decode_varint(in);
    meta.lease = decode_zigzag(in);
    if (!mvcc_meta_is_set(&meta)) in->failed = true;
    return meta;
}

#endif
