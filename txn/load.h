/* A *load* is a large command that only puts or inserts ascending keys. Where its keys' span has no
 * live key, a replica takes it in as a table, which spares it the write-ahead log, the memtable and
 * the compactions on the way down.
 *
 * The table has the very rows that the operations would write, and is installed atomically with the
 * batch of its round. So each replica chooses for itself, and no format knows of loads. */
#ifndef FLOTILLA_TXN_LOAD_H
#define FLOTILLA_TXN_LOAD_H

#include "txn/evaluate.h"

struct txn_evaluation;

/* Smaller tables cost more in syncs and files than they save. */
#define TXN_LOAD_BYTES_MIN (768U * 1024U)

struct txn_table {
    struct storage_ingest *ingest; /* prepared */
    struct buf begin, end;         /* in `data` */
    uint64_t commit_ts, hash;      /* of its rows */
    bool has_note;                 /* its anchor's row has the request's record */
};

/* What is ready for the next command of a range. */
struct txn_load {
    uint64_t commit_ts;      /* of that command; 0: nothing is */
    struct txn_table *table; /* NULL: the command is evaluated like any other */
};

bool txn_is_load(const struct txn_span *span, const struct txn_command *command);
/* The command may become a table, so nothing is to be read for its operations. */
bool txn_load_may_be_table(const struct txn_span *span, const struct txn_command *command);

/* On any thread, while the engine has all earlier commands of the range and gets no later one. It
 * reads and writes the disk. */
enum status txn_load_prepare(struct storage_engine *engine, struct slice encoded,
                             struct txn_load *ret_load) MUST_CHECK;
void txn_load_done(struct txn_load *load);

/* In place of the operations. False: the command has no table. */
bool txn_load_commit(struct txn_evaluation *eval);
/* The table that must be installed with the batch of the round, or NULL. The caller frees it. */
struct txn_table *txn_apply_take_table(struct txn_apply *apply);
/* Once it is installed. MISMATCH: the engine has other versions of that timestamp there. */
enum status txn_table_read_back(const struct txn_table *table,
                                struct storage_engine *engine) MUST_CHECK;
void txn_table_free(struct txn_table *table); /* NULL is fine */

#endif
