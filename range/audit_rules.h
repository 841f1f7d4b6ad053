/* What the audit rules record of a permitted request (docs/security.md, "Auditing a prefix"). The
 * server that knows the caller does it: a router, or a node to which a user talks directly.
 *
 * A record says that the request was permitted, not what became of it. The functions return false
 * if the log has no room. The request must then be refused, or a flood would hide the one that
 * counts. Threads: any. */
#ifndef FLOTILLA_RANGE_AUDIT_RULES_H
#define FLOTILLA_RANGE_AUDIT_RULES_H

#include "base/access/access_rows.h"
#include "base/access/audit.h"
#include "range/protocol/protected_prefix.h"
#include "txn/command.h"

#define RANGE_NO_AUDIT_ROOM "the audit log has no room for this request; retry after a pause"

struct range_auditor {
    struct access_rows rules;
    /* Adds the caller, and hands it to the log. */
    void (*record)(const void *ctx, const struct audit_event *event);
    const void *ctx;
    const struct range_protected_prefix *protected_prefix; /* borrowed; may be NULL */
};

/* One record for each operation under a rule that `append` would not allow. */
bool range_audit_command(const struct range_auditor *auditor,
                         const struct txn_command *command) MUST_CHECK;
/* One record, that names the rule. */
bool range_audit_rule(const struct range_auditor *auditor, const struct access_row *rule,
                      const char *action, struct slice key) MUST_CHECK;

/* Of [start, end) and the rule's keys. An empty `end`: no end. */
bool range_span_overlaps_rule(struct slice start, struct slice end, const struct access_row *rule);
bool range_span_covers_rule(struct slice start, struct slice end, const struct access_row *rule);

#endif
