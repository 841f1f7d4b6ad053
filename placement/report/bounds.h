/* The range map as a user may see it (base/access/access_bounds.h). The driver's thread. */
#ifndef FLOTILLA_PLACEMENT_REPORT_BOUNDS_H
#define FLOTILLA_PLACEMENT_REPORT_BOUNDS_H

#include "base/access/access_bounds.h"
#include "placement/messages.h"

struct placement_driver;

struct access_bounds placement_bounds_of(const struct access_lister *lister,
                                         const struct placement_descriptor *descriptor,
                                         struct arena *arena);

/* Turns the key by which a user asks for ranges into the one to look up: a stand-in becomes the
 * start of its range, borrowed until the driver's next turn. False: the user may not ask by it. */
bool placement_bounds_admit(const struct placement_driver *driver,
                            const struct access_lister *lister, struct slice *key) MUST_CHECK;

/* Rewrites a page that the driver has just answered. It then borrows from the arena too. */
void placement_bounds_hide(const struct placement_driver *driver,
                           const struct access_lister *lister, struct arena *arena,
                           struct placement_range_map *map);

#endif
