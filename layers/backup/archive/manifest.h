/* One link of a backup's chain. Numbers are varints unless they have a type.
 *
 *   manifest = "FLOTMANI" ‖ format u8 ‖ encrypted u8 ‖ id 16 ‖ block (block.h) of the body ‖
 *              checksum64 of all before
 *   body     = number ‖ SHA-256 of the manifest before ‖ backup id u64 ‖ cluster id u64 ‖
 *              cluster version u32 ‖ writer ‖ claim id u64 ‖ first ‖ summary ‖ newest ts ‖
 *              placement bytes ‖ count ‖ run* ‖ count ‖ piece* ‖ tail
 *   tail     = history ts ‖ full ts ‖ shared ts ‖ switch id ‖ last ts ‖ closed by ‖ stored ts,
 *              without those at its end that are 0
 *   coverage = begin bytes ‖ end bytes ‖ after ts ‖ until ts
 *   run      = coverage ‖ first manifest ‖ last manifest ‖ pieces ‖ size
 *   piece    = coverage ‖ rows, and unless that is 0: size of rows ‖ size ‖ offset of the index ‖
 *              id 16 ‖ SHA-256
 *
 * The format is 3 with a stored ts (from cluster version 8), 2 with any other tail or an addition
 * to placement (from cluster version 7), and otherwise 1. Every later format keeps the first two
 * fields and the last, so that a newer format, a wrong key and damage can be told apart. */
#ifndef FLOTILLA_BACKUP_ARCHIVE_MANIFEST_H
#define FLOTILLA_BACKUP_ARCHIVE_MANIFEST_H

#include "base/control/control.h"
#include "layers/backup/archive/block.h"

#define BACKUP_MANIFEST_BYTES_MAX (BACKUP_BLOCK_CONTENTS_BYTES_MAX + (2u << 20))

/* What every manifest says of the whole backup. */
struct backup_head {
    uint64_t number; /* from 1 */
    uint8_t previous[BACKUP_HASH_BYTES];
    uint64_t backup_id, cluster_id;
    uint32_t cluster_version;
    uint64_t writer, claim_id; /* the last claim: its manifest, and a random number */
    uint64_t first;            /* the oldest manifest that is not retired */
    uint64_t summary;          /* the last manifest that is a summary; it may be this one */
    uint64_t newest_ts;
    uint64_t history_ts, full_ts, shared_ts, stored_ts; /* as in the catalog */
    struct backup_handover handover;
};

struct backup_manifest {
    struct backup_head head;
    /* What has changed, for control_backup_follow. All of it with every summary, where loading
     * begins, and with every base of the first key, since each plan needs one of those. */
    struct slice placement;
    struct backup_run *runs; /* a summary: the catalog before this manifest */
    size_t run_count, run_cap;
    struct backup_piece *pieces;
    size_t piece_count, piece_cap;
    /* Set by backup_manifest_open. */
    struct buf body;
    uint8_t sha256[BACKUP_HASH_BYTES];
};

void backup_manifest_done(struct backup_manifest *manifest);

void backup_manifest_encode(const struct backup_manifest *manifest, struct buf *out);
/* Into a zeroed manifest, which borrows from `body`. Free it also after a failure. */
bool backup_manifest_decode(struct slice body, struct backup_manifest *manifest) MUST_CHECK;

/* Replaces `object`. False if the manifest is too large. */
bool backup_manifest_seal(struct backup_sealer *sealer, const uint8_t *id,
                          const struct backup_manifest *manifest, struct buf *object) MUST_CHECK;
/* Like decoding, but borrows nothing. `ret_why` continues a sentence after the object's name. */
enum status backup_manifest_open(struct backup_sealer *sealer, struct slice object,
                                 struct backup_manifest *manifest, const char **ret_why) MUST_CHECK;

#endif
