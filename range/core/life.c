/* The life of a replica, as one state. dqlite's state machines (lib/sm.c) are the model: a table
 * says what may follow what, and whoever makes a step is checked against it.
 *
 *   CREATING   ──its records are durable────────▶ ACTIVE      create.c, snapshot_receive.c
 *              ──found after a restart──────────▶ ACTIVE      recover.c
 *              ──found removed, not deleted─────▶ LEAVING     recover.c
 *   ACTIVE     ──a whole snapshot is to go in───▶ INSTALLING  ready.c
 *              ──removed────────────────────────▶ LEAVING     remove.c
 *              ──its left neighbour takes all───▶ TOMBSTONE   absorb.c
 *   INSTALLING ──it is in, some turns later─────▶ ACTIVE      snapshot_receive.c
 *   LEAVING    ──deletion is in the log batch───▶ DELETING    remove.c
 *   DELETING   ──that is durable────────────────▶ TOMBSTONE   remove.c
 *
 * A tombstone is found after a restart as well, and ends when another replica of its range is born
 * here under a higher id. Everything ends with the process. */
#include "range/core/core.h"

#include "base/assert.h"

#define TO(life) (1u << RANGE_##life)

static const unsigned allowed[] = {
    [RANGE_CREATING] = TO(ACTIVE) | TO(LEAVING),
    [RANGE_ACTIVE] = TO(INSTALLING) | TO(LEAVING) | TO(TOMBSTONE),
    [RANGE_INSTALLING] = TO(ACTIVE),
    [RANGE_LEAVING] = TO(DELETING),
    [RANGE_DELETING] = TO(TOMBSTONE),
    [RANGE_TOMBSTONE] = 0,
};

void range_life_enter(struct range_replica *replica, enum range_life next) {
    ASSERT((allowed[replica->life] >> next & 1) != 0);
    replica->life = next;
}
