/* How a range writes journals (entry.h). Private to txn/.
 *
 * An entry is written in one step with the version that its add becomes, so it has that version and
 * the exact sum. It takes no lock, because the counter's lock stands for the journal's head:
 *
 * 1. An add is accepted only while the head lies in its range, has no live key, and no lock of
 *    another command on a name or an interval.
 * 2. While the add's lock is there, whoever reads or writes a name in the head meets it, and no
 *    split cuts the head (locks/heads.c).
 *
 * So no entry overwrites a row, and none appears below a timestamp that has been read. */
#ifndef FLOTILLA_TXN_JOURNAL_JOURNAL_H
#define FLOTILLA_TXN_JOURNAL_JOURNAL_H

#include "txn/evaluation.h"

/* ---- accepting ---- */

/* If the counter is not known: tries to learn it, its head, and a parent that the round is yet to
 * load, all at once (account.h). The head lies in the span. */
enum status txn_journal_load_account(struct txn_overlay *overlay, struct txn_overlay_key *counter,
                                     uint64_t ts) MUST_CHECK;
/* Whether the head has no live key. The overlay remembers it if so, which spares the next search.
 */
enum status txn_journal_look_at_head(struct txn_overlay *overlay, struct txn_overlay_key *counter,
                                     uint64_t ts, bool *ret_is_clear) MUST_CHECK;
/* The same reads of the engine, for another thread. The keys before `from` are known to be deleted;
 * empty: none are. */
enum status txn_journal_read_head(const struct mvcc_reader *reader, struct slice counter,
                                  struct slice from, uint64_t ts) MUST_CHECK;
/* DONE, or why the command cannot add to this journal. */
enum status txn_journal_judge(struct txn_evaluation *eval, struct txn_overlay_key *counter,
                              enum txn_result *ret_result) MUST_CHECK;

/* ---- writing ---- */

/* Of an add to a key that is staged and known. The note is borrowed until the commit. */
void txn_journal_stage(struct txn_overlay *overlay, struct txn_overlay_key *counter,
                       txn_amount delta, txn_amount sum, struct slice note);
/* The staged entries of a key, for its lock; and back. CORRUPTION.
 *
 *   entries  (delta ‖ sum ‖ note (bytes))* */
struct slice txn_journal_pack(struct txn_apply *apply, const struct txn_overlay_key *counter);
enum status txn_journal_unpack(struct txn_overlay *overlay, struct txn_overlay_key *counter,
                               struct slice entries) MUST_CHECK;
/* As txn_overlay_commit, with the rows of all staged entries. */
void txn_journal_commit(struct txn_apply *apply, uint64_t commit_ts);

#endif
