/* What the audit log hears of the writes that end leases and holds. Folder-private.
 *
 * Both functions come before the write. If they return false, the log has no room, and the write
 * must not be sent. */
#ifndef FLOTILLA_LEASES_AUDIT_H
#define FLOTILLA_LEASES_AUDIT_H

#include "leases/rows.h"

/* Holds the operations behind the caller's own against the audit rules. `auditor` may be NULL. */
bool lease_audit_write(const struct range_auditor *auditor, const struct txn_command *command,
                       uint32_t own_op_count) MUST_CHECK;
/* The give-back of the timer's add at this position is about to go without its entry. That is
 * recorded whatever the rules are, and whoever ends the hold. */
bool lease_audit_lost_entry(int64_t id, const struct lease_timer *timer, uint32_t add) MUST_CHECK;

#endif
