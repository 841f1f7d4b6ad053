/* Rows of a backup, which enter a range through its log with their old versions. */
#ifndef FLOTILLA_RANGE_IMPORT_H
#define FLOTILLA_RANGE_IMPORT_H

#include "range/core/core.h"

/* `bytes`: range/protocol/import_message.h. INVALID and UNAVAILABLE append to `text`. BUSY: not
 * now. */
enum status range_import_propose(struct range_replica *replica, struct slice bytes,
                                 struct buf *text, struct raft_log_id *ret_id) MUST_CHECK;

/* struct range_entry_type */
enum status range_import_check(struct slice body, struct buf *why) MUST_CHECK;
bool range_import_alone(struct slice body);
void range_import_apply(struct range_replica *replica, const struct raft_entry *entry,
                        struct slice body);

#endif
