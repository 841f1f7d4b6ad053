/* The bounds of ranges are made from keys, so a user sees only those that it may list: by `read`,
 * `backup` or `admin`.
 *
 * Any other bound lies in a gap between the user's grants, and is replaced by a stand-in from the
 * same gap. With a grant on `bob/`:
 *
 *   ["ann/1", "ann/2")  of range 7    ["\0redacted/7", "\0redacted/7/")
 *   ["ann/2", "bob/5")  of range 8    ["bob.\xff\xffredacted/8", "bob/5")
 *   ["bob/5", "cat/1")                ["bob/5", "bob0redacted")
 *
 * So the spans of one user never overlap, have its keys in the right ranges, and show a bound at a
 * grant's edge only if there is one: its own router can use them as its map. They depend only on
 * the range and the policy, so placement and the nodes tell the same. They keep close to the
 * grants, so that they do not collide with true bounds from a server that has an older policy or
 * program.
 *
 * Threads: any. */
#ifndef FLOTILLA_BASE_ACCESS_BOUNDS_H
#define FLOTILLA_BASE_ACCESS_BOUNDS_H

#include "base/access/access.h"
#include "base/containers/arena.h"

/* A user; borrowed. Where a function takes NULL, that is a server, which sees all bounds. */
struct access_lister {
    const struct access_policy *policy; /* NULL: none is known yet, and only root sees any */
    struct slice user;
};

struct access_bounds {
    struct slice start, end; /* an empty end is no end */
};

bool access_bounds_shows_all(const struct access_lister *lister);
/* The result borrows from `bounds`, the policy and the arena. */
struct access_bounds access_bounds_show(const struct access_lister *lister, uint64_t range_id,
                                        struct access_bounds bounds, struct arena *arena);

/* Whether the user may learn which range has this key, or ends at it. Of other keys, repeated
 * questions would spell out a bound. */
bool access_bounds_may_find(const struct access_lister *lister, struct slice key);
/* The range whose stand-in begins at this key; 0: the key is none such. */
uint64_t access_bounds_stand_in_of(struct slice key);

#endif
