/* Guards that need only the timestamps of versions: UNCHANGED and VERSION. All of a command's are
 * judged together: from memory where that shows the answer, else by a walk (intervals/walk.h).
 * Folder-private.
 *
 * Memory only saves reads. The verdict is a function of the state before the command. */
#ifndef FLOTILLA_TXN_VERSION_GUARDS_H
#define FLOTILLA_TXN_VERSION_GUARDS_H

#include "txn/evaluation.h"
#include "txn/intervals/walk.h"

/* Whether the guard is one of them. Where a key costs the steps of its value, it is read instead.
 */
static inline bool txn_is_version_guard(const struct txn_span *span,
                                        const struct txn_guard *guard) {
    if (guard->end.len > 0) return true;
    return !span->rules.charges_guards &&
           (guard->kind == TXN_GUARD_UNCHANGED || guard->kind == TXN_GUARD_VERSION);
}

/* Whether the table of last writes shows that such a guard on one key holds. */
bool txn_is_known_unchanged(const struct txn_evaluation *eval, const struct txn_guard *guard);
/* The part of such a guard's interval that has to be read: none, unless its key is before its end.
 * `ordinal` counts the command's intervals from 0. The keys are borrowed until the dead spans
 * change. */
struct txn_guard txn_interval_to_read(const struct txn_evaluation *eval, struct txn_guard guard,
                                      uint32_t ordinal);

/* One UNCHANGED guard on a key, at once. It keeps no value, and its work counts for the round. */
enum status txn_judge_unchanged_key(struct txn_evaluation *eval, const struct txn_guard *guard,
                                    enum txn_result *ret_result) MUST_CHECK;

struct txn_guards_judged {
    struct txn_verdict verdict;
    uint64_t *steps; /* that the keys of each guard cost, by its index; NULL: none */
};

/* BUSY: the walk is not over, and is left in `span->walk`. The results lie in the arena. */
enum status txn_judge_version_guards(struct txn_evaluation *eval,
                                     struct txn_guards_judged *ret_judged) MUST_CHECK;

#endif
