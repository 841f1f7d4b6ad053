/* Rows of a backup, which enter a range with their old versions: in tables that are staged at each
 * replica, or through the log. A standby gets its increments in the same way. */
#ifndef FLOTILLA_RANGE_IMPORT_H
#define FLOTILLA_RANGE_IMPORT_H

#include "range/requests/requests.h"

/* ---- admit.c ---- */

/* OK: it is proposed, or the index is 0 and the call gets its answer without an entry. Only a part
 * of a table may come to a follower. INVALID and UNAVAILABLE append to `text`. BUSY: not now. */
enum status range_import_admit(struct range_replica *replica, struct range_client *client,
                               const struct range_request *request, struct buf *text,
                               struct raft_log_id *ret_id) MUST_CHECK;

/* ---- import.c ---- */

/* struct range_entry_type */
enum status range_import_check(struct slice body, struct buf *why) MUST_CHECK;
bool range_import_alone(struct slice body);
void range_import_apply(struct range_replica *replica, const struct raft_entry *entry,
                        struct slice body);

/* ---- increment.c ---- */

/* struct range_entry_type */
enum status range_increment_check(struct slice body, struct buf *why) MUST_CHECK;
void range_increment_apply(struct range_replica *replica, const struct raft_entry *entry,
                           struct slice body);

/* ---- stage.c ---- */

/* Drops the tables that were staged for the replica, if it is sealed or gone for good. */
void range_import_tidy(const struct range_replica *replica);
/* Gives up the tables whose next part was due before this time. UINT64_MAX: the worker ends. */
void range_import_expire(struct range_worker *worker, uint64_t now_us);

#endif
