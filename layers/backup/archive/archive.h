/* A backup at its target: a chain of manifests, which list pieces.
 *
 * Everything in this folder runs on the target's thread, needs no clock, and repeats no failed
 * call: give it a retrying target (retrying.h). A callback never comes from inside the call, and
 * may start the next operation. Any object may be freed with calls under way, which then never
 * call back. Free in this order: readers, writers and plans; the archive; the target.
 *
 * An archive runs one operation at a time (open, claim, append, plan, verify, prune). Any number of
 * pieces may be read and written beside it. */
#ifndef FLOTILLA_BACKUP_ARCHIVE_ARCHIVE_H
#define FLOTILLA_BACKUP_ARCHIVE_ARCHIVE_H

#include "layers/backup/archive/catalog.h"
#include "layers/backup/archive/key.h"
#include "layers/backup/objects.h"

struct backup_archive;

struct backup_archive_config {
    struct backup_objects *objects;
    const struct backup_key *key; /* copied; NULL for a backup without encryption */
    /* Names and the keys of single objects derive from this. It must never be used twice: fill all
     * four with prng_seed_from_system. Needed only for writing and pruning. */
    uint64_t entropy[4];
    /* 0 for the defaults. */
    uint32_t block_bytes;   /* rows that are compressed together: 64 KiB */
    uint32_t summary_every; /* manifests from one summary to the next: 256 */
    /* Damaged manifests do not keep the backup from opening. It must not be claimed or pruned. */
    bool passes_damage;
};

/* `error` is a sentence for the user, valid until the callback returns. Beside the target's own:
 *   CORRUPTION   an object is damaged or missing; the sentence names it
 *   MISMATCH     a wrong, missing or needless key; a backup of another cluster
 *   UNSUPPORTED  written by a newer release
 *   LOCKED       another agent has claimed the backup */
typedef void backup_done_cb(void *ctx, enum status status, const char *error);

struct backup_archive *backup_archive_new(const struct backup_archive_config *config);
void backup_archive_free(struct backup_archive *archive);

/* Reads the catalog, or brings it up to date. An empty target is OK, with `last_manifest` 0. */
void backup_archive_open(struct backup_archive *archive, backup_done_cb *cb, void *ctx);

/* Zeroed is ready for use. The caller frees `text`. */
struct backup_passed_damage {
    struct buf text;       /* what is wrong with a manifest; empty: nothing */
    uint64_t newest_count; /* so many manifests at the end of the chain are damaged */
};

/* Opens the backup for a claim, also past damaged manifests: see the catalog's `sound_ts`. `passed`
 * is borrowed until the callback, and changes only if there is damage. */
void backup_archive_open_to_write(struct backup_archive *archive,
                                  struct backup_passed_damage *passed, backup_done_cb *cb,
                                  void *ctx);

/* Lives as long as the archive, and changes with its operations. */
const struct backup_catalog *backup_archive_catalog(const struct backup_archive *archive);

/* With `passes_damage`: what is wrong with a manifest that opening has passed, or NULL. The catalog
 * then has only the moments that the intact manifests give. */
const char *backup_archive_damage(struct backup_archive *archive);
/* Whether the backup may have had a newer moment before that damage. */
bool backup_archive_may_hide_newer(const struct backup_archive *archive);

struct backup_claim {
    uint64_t cluster_id;
    /* Not 0: for a full copy. If one is unfinished, the catalog keeps that one's `full_ts`. */
    uint64_t full_ts;
    /* Joins the writers of an unfinished shared copy, or else begins one at `full_ts`. If the
     * backup has reached that timestamp by then, the claim is not shared. */
    bool shares;
    uint64_t refused_ts; /* the shared copy at this timestamp cannot be finished */
};

/* Opens the backup, or creates it, and becomes its only writer by storing a manifest. No earlier
 * writer can append after that, so only now does the catalog say for certain what is left to do.
 * A later claim fences all writers that share this one. */
void backup_archive_claim_for(struct backup_archive *archive, const struct backup_claim *asked,
                              backup_done_cb *cb, void *ctx);
/* Takes a task among the writers of a claim: OK for the first that names it, EXISTS for the others.
 * This only saves work. It stores a tiny piece that no manifest lists, and runs beside any
 * operation. */
void backup_archive_reserve(struct backup_archive *archive, struct slice task, backup_object_cb *cb,
                            void *ctx);
void backup_archive_cancel_reserving(struct backup_archive *archive, void *ctx);
bool backup_archive_is_new(const struct backup_archive *archive); /* our claim has created it */

struct backup_addition {
    /* Stored since the claim, and listed in no earlier addition. Pieces may overlap in keys and in
     * time. Together they hold every row of each one's coverage. */
    const struct backup_piece *pieces;
    size_t piece_count;
    uint32_t cluster_version;
    struct slice placement;         /* placement's backup; empty if it has not changed */
    uint64_t history_ts, stored_ts; /* raise those of the catalog */
};

/* Stores the next manifest. `addition` is copied. After a failure the manifest may or may not be
 * stored, and the claim is gone with all its pieces: claim again, and go on from the catalog. */
void backup_archive_append(struct backup_archive *archive, const struct backup_addition *addition,
                           backup_done_cb *cb, void *ctx);

#endif
