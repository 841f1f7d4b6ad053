/* Attempts: commands under one request id that differ, because a transaction that is run again may
 * read other values and write other keys. An ANCHOR guard gives all of them one request record.
 * Folder-private.
 *
 * 1. A commit, or a refusal by an operation, is the outcome of all attempts.
 * 2. A conflict (a guard that fails) leaves a provisional record. That keeps out the attempts whose
 *    snapshots are older than it, so also every copy of the one that failed. Later ones replace it.
 * 3. A status probe replaces it too, by a refusal for good.
 * 4. The outcome of a plain write under the same id and anchor is not theirs: they are refused. A
 *    record says that it is a plain write's if its command was logged with `marks_plain`. Any
 *    other record counts as an attempt's, since a committed transaction must never be refused. */
#ifndef FLOTILLA_TXN_ATTEMPT_H
#define FLOTILLA_TXN_ATTEMPT_H

#include "txn/request_record.h"

/* Whether the record that a whole command, or the prewrite at its anchor, leads to is `plain`.
 * Inserting commands need no mark: attempts never find their records. */
bool txn_marks_record_plain(const struct txn_command *command);
/* Makes the record that an attempt is about to leave provisional, if it tells of a conflict. */
void txn_attempt_mark(struct txn_request_record *record);
bool txn_attempt_is_provisional(const struct txn_request_record *record);
/* Whether any command is evaluated as if the record were not there. */
bool txn_attempt_supersedes(const struct txn_command *command,
                            const struct txn_request_record *record);
/* Whether it is told the record's outcome, although that is of another command. */
bool txn_attempt_shares(const struct txn_command *command, const struct txn_request_record *record);

#endif
