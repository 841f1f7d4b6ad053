/* What evaluating a command may read from the engine, found out beforehand. So those reads can be
 * made by threads that may wait for the disk.
 *
 * Wants decide nothing. One too many is a wasted read; one that is missing makes the evaluation
 * wait for the disk. Of intervals, only the beginnings are wanted: their walk waits by itself
 * (intervals/walk.h). */
#ifndef FLOTILLA_TXN_WANTS_H
#define FLOTILLA_TXN_WANTS_H

#include "txn/evaluate.h"

enum txn_want_kind {
    TXN_WANT_NEWEST,   /* the newest version of `key` */
    TXN_WANT_NOTE,     /* and the note of its oldest one */
    TXN_WANT_INTERVAL, /* the first newest versions of [key, end), up to one above `version` */
    TXN_WANT_HEAD,     /* the same of the head of `key` at `version`; from `end` on, if given */
    TXN_WANT_RECORD,   /* the row `key` of `meta`: a request's record */
    TXN_WANT_PART,     /* the same: the record of a part of a transaction */
    TXN_WANT_LOCK,     /* the row `key` of `lock` */
};

struct txn_want {
    enum txn_want_kind kind;
    struct slice key, end;
    uint64_t version;
    struct txn_pin *pin; /* pins.h; may be NULL */
};

/* Borrows the want. False: no more are asked for. */
typedef bool txn_want_fn(void *ctx, const struct txn_want *want);

/* The wants of a command, by the locks that there are now. All lie in the span, like the reads of
 * its evaluation. It changes nothing. */
void txn_each_want(struct txn_apply *apply, const struct txn_span *span,
                   const struct txn_command *command, struct arena *arena, txn_want_fn *each,
                   void *ctx);
/* Makes the same reads as the evaluation would, and drops the answers. Any thread. */
enum status txn_want_read(struct storage_engine *engine, const struct txn_want *want) MUST_CHECK;

/* In a round, before txn_evaluate: reads the command's wants from `view` (storage/view.h), and
 * keeps what the round can keep. BUSY: the view lacks one, or they are too many for one turn. */
enum status txn_apply_prepare(struct txn_apply *apply, struct storage_engine *view,
                              const struct txn_span *span, const struct txn_command *command,
                              struct arena *arena) MUST_CHECK;
/* What txn_evaluate reads from now on: the engine, or a view of it that never says BUSY. */
void txn_apply_read_from(struct txn_apply *apply, struct storage_engine *engine);

#endif
