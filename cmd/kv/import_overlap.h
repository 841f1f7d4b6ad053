/* How an import without --overwrite leaves alone the values that are there.
 *
 * Its rows are inserts, so the cluster itself refuses to replace a value, whoever else is writing.
 * Only a write that is refused so is compared with the stored values. */
#ifndef FLOTILLA_CMD_KV_IMPORT_OVERLAP_H
#define FLOTILLA_CMD_KV_IMPORT_OVERLAP_H

#include "cmd/kv/kv.h"

/* Turns the puts into inserts, except those of a journal's entries. An entry's key names its
 * version, so it can only meet another form of itself, as when it returns from an archive. */
void import_overlap_protect(struct txn_command *write);
/* Sorts the operations, and takes out each insert whose value is stored already or comes twice.
 * Returns an exit code, with a sentence in `why`. CMD_FAILED: a key has another value. */
int import_overlap_leave_out(struct kv_session *session, struct txn_command *write,
                             struct buf *why);
/* The sentences for a key that has another value in the cluster, and in the input. */
void import_overlap_explain_stored(const struct kv_session *session, struct slice key,
                                   struct buf *why);
void import_overlap_explain_repeated(const struct kv_session *session, struct slice key,
                                     struct buf *why);

#endif
