/* The owner of a feed's hold, which also remembers the id of the feed's sink.
 *
 *   owner   tag (20 bits) ‖ hash of the sink's id (24 bits) ‖ random (20 bits)
 *
 * The note would be the natural place for the id, but release 019a49df refuses any addition to it.
 * That release takes every owner for a random number, and its own lack the tag. */
#ifndef FLOTILLA_BACKUP_FEED_OWNER_H
#define FLOTILLA_BACKUP_FEED_OWNER_H

#include "layers/backup/feed/feed.h"

/* The owner that succeeds `previous` (0: none). A sink without an id passes the stored hash on. */
uint64_t backup_feed_owner_next(const struct backup_feed_config *config, uint64_t previous);
/* False if either of them has no id. */
bool backup_feed_owner_has_other_sink(uint64_t owner, struct slice sink_id);

#endif
