/* A backup of the replicated state, and a new group of one member made from it.
 *
 *   "flotilla placement backup\n" ‖ version u8 (1) ‖ term u64 ‖ wall clock in ms u64 ‖
 *   snapshot (state_records.c): varint length ‖ bytes ‖ checksum64 of all before ‖ addition*
 *   addition = CONTROL_ADDITION_MARK u8 ‖ parts of the policy that have changed since
 *              (base/access/access_parts.h): varint length ‖ bytes
 *
 * The lost group went on after the backup, so a restore skips all that it may have handed out: ids
 * of nodes, members and ranges, versions of the address book, and terms, from which operator ids
 * and versions of the map are made. What is skipped grows with the backup's age. So a second
 * restore from the same file also skips what the first one has handed out. Nodes that have joined
 * or restarted since register again (placement_state_skipped). */
#ifndef FLOTILLA_PLACEMENT_BACKUP_H
#define FLOTILLA_PLACEMENT_BACKUP_H

#include "placement/state/state.h"

/* With its additions it fits into one message. */
#define PLACEMENT_BACKUP_BYTES_MAX PLACEMENT_SNAPSHOT_BYTES_MAX

struct placement_backup {
    uint64_t term, wall_ms; /* of the member that led */
    struct placement_state state;
    /* If set before decoding, it gets the policy's parts unread, and those of additions. Otherwise
     * there must be no addition. */
    struct buf *parts;
};

struct placement_restore {
    uint64_t wall_ms;   /* now */
    uint64_t margin_ms; /* by which the lost oracle may have been further ahead of this clock */
};

void placement_backup_encode(const struct placement_backup *backup, struct buf *out);
/* Replaces `out` by the addition to a backup whose policy had the revision `since`. */
void placement_backup_encode_addition(const struct access_policy *policy, uint64_t since,
                                      struct buf *out);
/* Into a zeroed backup, whose state the caller frees also after a failure. CORRUPTION, UNSUPPORTED,
 * with a sentence. */
enum status placement_backup_decode(struct slice bytes, struct placement_backup *backup,
                                    struct buf *error) MUST_CHECK;
/* Replaces `out` by the same backup with its additions worked in. Errors as above. */
enum status placement_backup_merge(struct slice bytes, struct buf *out,
                                   struct buf *error) MUST_CHECK;
/* Raises the backup's counters, and fills `batch` with all that placement_driver_open needs as
 * member *ret_member_id. With a sentence: EXISTS: the engine is not empty; MISMATCH: the clock
 * cannot be right; IO. */
enum status placement_backup_restore(struct placement_backup *backup,
                                     const struct placement_restore *restore,
                                     struct storage_engine *engine, struct storage_batch *batch,
                                     struct buf *error, uint64_t *ret_member_id) MUST_CHECK;

#endif
