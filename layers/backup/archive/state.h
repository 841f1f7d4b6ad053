/* What the operations of an archive share. An operation is a sequence of steps, each of which
 * starts the next or ends the operation. Its callback may free the archive, so a step returns at
 * once after either. */
#ifndef FLOTILLA_BACKUP_ARCHIVE_STATE_H
#define FLOTILLA_BACKUP_ARCHIVE_STATE_H

#include "layers/backup/archive/archive.h"
#include "layers/backup/archive/names.h"
#include "layers/backup/archive/runs.h"
#include "layers/backup/archive/walk.h"

typedef void backup_step_fn(struct backup_archive *archive);

struct backup_operation {
    backup_done_cb *cb; /* NULL while none runs */
    void *ctx;
    void *state;                     /* freed at the end */
    void (*state_done)(void *state); /* optional */
};

/* The state of load.c. */
struct backup_load {
    backup_step_fn *then;
    uint64_t newest;   /* the highest manifest seen */
    uint64_t expected; /* a known manifest that the target has yet to show; 0: none */
    uint64_t sought;   /* the manifest that a get looks for, since the listing lacks it */
    uint64_t stride;   /* of the search past a long listing */
    bool overshot;
    uint32_t attempts;
    struct backup_passed_damage *passed; /* NULL unless it opens to write */
    bool follows_damage;                 /* the walk's last manifest was damaged */
};

struct backup_archive {
    struct backup_archive_config config; /* without `key` */
    struct backup_sealer sealer;
    uint64_t ids_made;

    struct backup_catalog catalog;
    size_t open_run_idx;     /* the runs from here on may grow */
    struct backup_head head; /* of the last manifest */
    uint8_t head_sha256[BACKUP_HASH_BYTES];
    uint64_t claim_id, writer; /* of our claim; the id is 0 without one */
    uint64_t own_id;           /* tells this writer from those that share its claim */

    struct backup_operation operation;
    struct backup_walk walk;
    struct backup_load load;
    /* The state of remains.c. */
    struct buf damage; /* not empty: `head` is that of the last intact manifest */
    struct backup_catalog stretch;
    /* The state of append.c. */
    struct buf outgoing;
    bool stored; /* the target has taken `outgoing` */
    uint64_t outgoing_number;
    backup_step_fn *after_put;
};

void backup_archive_begin(struct backup_archive *archive, struct backup_operation operation);
void backup_archive_succeed(struct backup_archive *archive);
void backup_archive_fail(struct backup_archive *archive, enum status status, const char *format,
                         ...) __attribute__((format(printf, 3, 4)));
void backup_archive_fail_walk(struct backup_archive *archive); /* with the walk's error */

/* Fills at most BACKUP_HASH_BYTES. */
void backup_archive_random(struct backup_archive *archive, void *bytes, size_t len);

/* Takes in a summary, or the manifest that follows the last. */
void backup_archive_apply(struct backup_archive *archive, const struct backup_manifest *manifest);

/* Walks manifests of the open backup. `wake` gets the archive. */
void backup_archive_walk(struct backup_archive *archive, uint64_t first, uint64_t last,
                         void (*wake)(void *ctx));

/* load.c: brings the catalog up to date. A failure ends the operation. */
void backup_archive_load(struct backup_archive *archive, backup_step_fn *then);

/* remains.c: completes a load whose walk has just met a damaged manifest. */
void backup_archive_load_remains(struct backup_archive *archive);

/* mend.c: the same for a writer, once remains.c has found the newest intact head. */
void backup_archive_load_past_damage(struct backup_archive *archive);

/* append.c: tries once to store a manifest without pieces, and loads the catalog. `head` is the
 * last one with the caller's changes. */
void backup_archive_amend(struct backup_archive *archive, const struct backup_head *head,
                          backup_step_fn *then);

#endif
