/* The kinds of findings and notes (health.h). The verdict records nothing without a kind, and the
 * gauge flotilla_cluster_findings has the kind as a label. So a new finding has its metric at once,
 * and the shipped alerts fire for it. Alerts match the names: never change one.
 *
 * docs/reference/findings.md explains each kind. */
#ifndef FLOTILLA_PLACEMENT_REPORT_FINDING_KINDS_H
#define FLOTILLA_PLACEMENT_REPORT_FINDING_KINDS_H

#include <stdbool.h>

/* X(enumerator, name, level). A FINDING counts against health, and a NOTE does not. Placement's
 * leader cannot see what is PROBED: that is a finding of the program that asks the servers. */
#define PLACEMENT_KIND_TABLE(X)                             \
    X(NOT_FORMED, "not-formed", FINDING)                    \
    X(MEMBER_SILENT, "member-silent", FINDING)              \
    X(MEMBER_BEHIND, "member-behind", FINDING)              \
    X(CLOCK_AHEAD, "clock-ahead", FINDING)                  \
    X(BLOCKED, "placement-blocked", FINDING)                \
    X(NODE_SILENT, "node-silent", FINDING)                  \
    X(NODE_SET_BACK, "node-set-back", FINDING)              \
    X(NODE_UNFIT, "node-unfit", FINDING)                    \
    X(NODE_UNCONFIRMED, "node-unconfirmed", FINDING)        \
    X(DISK_NEARLY_FULL, "disk-nearly-full", FINDING)        \
    X(STALL, "stall", FINDING)                              \
    X(NO_MAJORITY, "no-majority", FINDING)                  \
    X(NO_LEADER, "no-leader", FINDING)                      \
    X(UNDER_REPLICATED, "under-replicated", FINDING)        \
    X(DAMAGED, "damaged", FINDING)                          \
    X(BACKUP_BEHIND, "backup-behind", FINDING)              \
    X(CLOSED, "closed", FINDING)                            \
    X(ROLE_LOST, "role-lost", FINDING)                      \
    X(STANDBY_STALLED, "standby-stalled", FINDING)          \
    X(STANDBY_BEHIND, "standby-behind", FINDING)            \
    X(PLACEMENT_LEADERLESS, "placement-leaderless", PROBED) \
    X(NODE_UNHEARD, "node-unheard", PROBED)                 \
    X(NODE_NOT_SERVING, "node-not-serving", PROBED)         \
    X(NODE_BEHIND, "node-behind", PROBED)                   \
    X(DISK_FULL, "disk-full", PROBED)                       \
    X(FEED_FILLS_DISKS, "feed-fills-disks", PROBED)         \
    X(OTHER, "other", PROBED)                               \
    X(REPAIR_PAUSED, "repair-paused", NOTE)                 \
    X(SCHEDULER_PAUSED, "scheduler-paused", NOTE)           \
    X(NODE_DRAINED, "node-drained", NOTE)                   \
    X(NOT_ISOLATED, "not-isolated", NOTE)                   \
    X(RULE_UNMET, "rule-unmet", NOTE)                       \
    X(LABELS, "labels", NOTE)                               \
    X(DISK_SMALL, "disk-small", NOTE)                       \
    X(FEW_MEMBERS, "few-members", NOTE)                     \
    X(POLICY_FULL, "policy-full", NOTE)                     \
    X(LAST_RANGE, "last-range", NOTE)                       \
    X(LOCK_HELD, "lock-held", NOTE)                         \
    X(GIVE_BACK_REFUSED, "give-back-refused", NOTE)         \
    X(TIMESTAMPS_SHORT, "timestamps-short", NOTE)           \
    X(TIMESTAMPS_AHEAD, "timestamps-ahead", NOTE)           \
    X(STANDBY, "standby", NOTE)                             \
    X(DRILL, "drill", NOTE)                                 \
    X(OTHER_NOTE, "other-note", NOTE)

enum placement_kind {
#define PLACEMENT_KIND_ENUMERATOR(enumerator, name, level) PLACEMENT_KIND_##enumerator,
    PLACEMENT_KIND_TABLE(PLACEMENT_KIND_ENUMERATOR)
#undef PLACEMENT_KIND_ENUMERATOR
        PLACEMENT_KINDS
};

const char *placement_kind_name(enum placement_kind kind);
bool placement_kind_is_note(enum placement_kind kind);
bool placement_kind_is_probed(enum placement_kind kind);
/* For placement's advice, which may be of another release: OTHER or OTHER_NOTE, unless this release
 * has a kind of that name and level. */
enum placement_kind placement_kind_named(const char *name, bool is_note);

#endif
