/* The old rules of evaluation, for the entries that earlier releases have left in logs.
 *
 * A replica may get such an entry at any time, and must evaluate it as the others did. So a rule
 * never goes, and its version never changes. New entries need none of them. Each has a stored
 * cluster that fails without it (tests/releases/README.md).
 *
 * Five rules follow from the cluster version that an entry states; they are below. Four are older
 * than that statement, so each command has them in its format (command.h):
 *
 *   rule              of entries before
 *   `unbounded`       command format 2
 *   no `budgeted`     cluster version 4
 *   no `marks_plain`  cluster version 5
 *   no `knows_wide`   cluster version 7 */
#ifndef FLOTILLA_TXN_RULES_H
#define FLOTILLA_TXN_RULES_H

#include <stdbool.h>
#include <stdint.h>

/* All false: the rules of today. */
struct txn_rules {
    /* Commands also meet a neighbour's locks where a bound lies in the head of a journal, if the
     * table has them, as on the nodes of release 0.4.0. Replicas may then differ. */
    bool unconfined;
    /* Members of groups, and open adds, have the smaller limits (limits.h). */
    bool small_members;
    /* A journal's entry names the deletion of its counter as `previous`, so a journal that begins
     * anew begins with a gap. */
    bool journals_follow_deletions;
    /* Guards on versions cost steps for the keys and values that they cover (limits.h), and their
     * refusal names no key. */
    bool charges_guards;
    /* An import has no rows with a deadline, and leaves the range's `has_deadlines` alone. */
    bool imports_no_deadlines;
};

/* Of an entry that states this cluster version; 0: it states none. */
static inline struct txn_rules txn_rules_of(uint32_t cluster_version) {
    return (struct txn_rules){
        .unconfined = cluster_version < 8,
        .small_members = cluster_version < 8,
        .journals_follow_deletions = cluster_version < 9,
        .charges_guards = cluster_version < 10,
        .imports_no_deadlines = cluster_version < 11,
    };
}

#endif
