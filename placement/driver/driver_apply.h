/* Applying committed entries, and the record of how far that has come. */
#ifndef FLOTILLA_PLACEMENT_DRIVER_DRIVER_APPLY_H
#define FLOTILLA_PLACEMENT_DRIVER_DRIVER_APPLY_H

#include "placement/driver.h"

/* Whether an entry can be applied, as far as its bytes tell: asked before it enters the log. */
enum status placement_driver_check_entry(const struct raft_entry *entry,
                                         struct buf *why) MUST_CHECK;
void placement_driver_apply(struct placement_driver *driver, const struct raft_entry *entries,
                            uint32_t count);
void placement_driver_put_apply_state(const struct placement_driver *driver,
                                      struct storage_batch *batch);
enum status placement_driver_read_apply_state(struct placement_driver *driver, struct slice bytes,
                                              uint64_t *ret_member_id) MUST_CHECK;

#endif
