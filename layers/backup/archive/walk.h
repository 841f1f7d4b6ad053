/* Reads consecutive manifests, several at a time, and checks that each follows the one before. */
#ifndef FLOTILLA_BACKUP_ARCHIVE_WALK_H
#define FLOTILLA_BACKUP_ARCHIVE_WALK_H

#include "layers/backup/archive/manifest.h"
#include "layers/backup/objects.h"

#define BACKUP_WALK_AHEAD 16

struct backup_walk_slot {
    struct backup_walk *walk;
    bool arrived;
    enum status status;
    struct buf bytes; /* the object, or the target's error */
};

struct backup_walk {
    struct backup_objects *objects;
    struct backup_sealer *sealer;
    void (*wake)(void *ctx); /* a manifest has arrived; may end or restart the walk */
    void *ctx;
    uint64_t next, unrequested, last; /* numbers */
    uint64_t backup_id;               /* that the manifests must have; 0 for any */
    bool has_previous;
    uint8_t previous[BACKUP_HASH_BYTES];
    struct backup_walk_slot slots[BACKUP_WALK_AHEAD];

    /* What backup_walk_next found. */
    enum status status; /* CORRUPTION also for a missing manifest */
    struct buf error;
    struct backup_manifest manifest; /* empty unless OK */
};

/* Cancels what is under way. It keeps `objects` and `sealer`, which its owner sets once. */
void backup_walk_stop(struct backup_walk *walk);
void backup_walk_start(struct backup_walk *walk, uint64_t first, uint64_t last,
                       void (*wake)(void *ctx), void *ctx);

/* Moves to the next manifest, also past a bad one. False if it has to wait, or has ended. */
bool backup_walk_next(struct backup_walk *walk);

static inline bool backup_walk_ended(const struct backup_walk *walk) {
    return walk->next > walk->last;
}

#endif
