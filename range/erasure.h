/* What nodes answer to `flotilla admin erase` (the requests are in maintenance.h).
 * docs/internals/erasing.md has the whole procedure. All numbers are varints.
 *
 *   result    phase u8 ‖ counts ‖ newest timestamp                           (storage/erase.h)
 *   replicas  now_us ‖ tidied_us ‖ retention_ms ‖ request_window_ms ‖ summaries ‖ removed bounds ‖
 *             (commit index ‖ first index of the log ‖ descriptor)* */
#ifndef FLOTILLA_RANGE_ERASURE_H
#define FLOTILLA_RANGE_ERASURE_H

#include "range/protocol/descriptor.h"
#include "storage/erase.h"

struct range_erasure_replica {
    uint64_t node_id;
    uint64_t commit_index, log_first_index;
    struct range_descriptor descriptor; /* owned */
};

struct range_erasure_replicas {
    struct range_erasure_replica *items;
    size_t count, cap;
};

struct range_erasure_node {
    uint64_t now_us; /* by the node's monotonic clock */
    /* Every worker has tidied since then, and its shared log has no older row. 0: not yet. */
    uint64_t tidied_us;
    uint64_t retention_ms, request_window_ms;
    uint64_t summaries;      /* of removed keys (formats/forgotten.h) that name the prefix */
    uint64_t removed_bounds; /* tombstones of replicas with a bound that has the prefix */
};

/* Whether the key begins with the prefix, or is a reserved key whose name contains it. */
bool range_erasure_in_key(struct slice key, struct slice prefix);
/* Whether a bound of the range is such a key. */
bool range_erasure_in_bounds(const struct range_descriptor *descriptor, struct slice prefix);
/* Whether the range has keys with the prefix. */
bool range_erasure_overlaps(const struct range_descriptor *descriptor, struct slice prefix);
/* Whether the row is the record of an idempotency key (router/once/record.h) that has a result, or
 * is of an unknown format. Nothing tells whose data a result has. */
bool range_erasure_has_result(struct slice key, struct slice value);

/* ---- bytes (formats/erasure_codec.c). Pure; the only error is CORRUPTION. ---- */
void range_erasure_result_encode(struct buf *out, const struct storage_erase_result *result);
enum status range_erasure_result_decode(struct slice reply,
                                        struct storage_erase_result *ret_result) MUST_CHECK;
void range_erasure_node_encode(struct buf *out, const struct range_erasure_node *node);
void range_erasure_replica_encode(struct buf *out, const struct range_erasure_replica *replica);
/* Appends the replicas of one node's reply. */
enum status range_erasure_node_decode(struct slice reply, uint64_t node_id,
                                      struct range_erasure_replicas *replicas,
                                      struct range_erasure_node *ret_node) MUST_CHECK;
void range_erasure_replicas_done(struct range_erasure_replicas *replicas);

#endif
