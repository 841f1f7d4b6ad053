/* An import under way: its lines become batches, and those writes. import.c has the rules. */
#ifndef FLOTILLA_CMD_KV_IMPORT_BATCHES_H
#define FLOTILLA_CMD_KV_IMPORT_BATCHES_H

#include "clients/c/parts.h"
#include "clients/c/piece.h"
#include "cmd/cli/progress.h"
#include "cmd/kv/import_deadlines.h"
#include "cmd/kv/import_history.h"
#include "cmd/kv/import_options.h"
#include "cmd/rows/export_check.h"
#include "cmd/rows/key_prefix.h"
#include "cmd/rows/key_repeats.h"

#define IMPORT_ID_BYTES_MAX (TXN_REQUEST_ID_BYTES_MAX - (sizeof("-18446744073709551615") - 1))

struct import_batch {
    struct import *import;
    uint64_t first_line, last_line;
    bool is_of_piece; /* then the lines are the piece's, and it has only some of them */
    bool is_load;     /* its rows are plain, permanent and ascend, so it may be large */
    bool is_overdue;  /* its rows have waited for more from a pipe until `due_us` */
    uint64_t due_us;
    bool meets_keys;    /* its write was refused because one exists */
    bool has_done_part; /* of a write that has failed */
    char request_id[TXN_REQUEST_ID_BYTES_MAX + 1];
    struct txn_command command;
    const struct library_batch *sent; /* while it is written */
    uint32_t count;
    size_t bytes;
    struct arena arena; /* of the keys and values */
    struct txn_op ops[LIBRARY_BATCH_ROWS];
    struct import_origin origins[LIBRARY_BATCH_ROWS];
    struct txn_guard guards[LIBRARY_BATCH_ROWS];
};

struct import {
    struct kv_session *session;
    const struct import_options *options;
    struct row_reader_options reading;
    struct key_prefix prefix;
    const char *name; /* of the input */
    char id[IMPORT_ID_BYTES_MAX + 1];
    bool may_reorder; /* the id says so: there are pieces, and batches are written in parts */
    bool has_loads;   /* likewise: sorted batches are large */
    struct library_parts parts;
    struct row_reader reader;
    struct export_check check;
    struct import_history history;
    struct import_deadlines deadlines;
    struct import_batch batches[LIBRARY_WRITES_MAX]; /* one for each stripe */
    struct library_batch sent[LIBRARY_WRITES_MAX];   /* those that are being written */
    struct progress progress;
    struct key_repeats keys;
    uint64_t counted_line; /* the keys up to this line are in `keys` */
    uint64_t next_line;    /* all before it are imported, or in the first batch */
    int batch_exit_code;
    bool refused; /* the last batch was, so its request id is used up */
    bool has_told_of_lease;
    bool has_written_part; /* of a batch that has failed */
};

/* An id that was given is that of an earlier attempt, as far as anybody here knows. */
bool import_follows_an_attempt(const struct import *import);
/* 0 unless the input is a regular file. */
uint64_t import_file_bytes(const struct import *import);

/* OK: a line is taken, whatever it held, or the batch is overdue. NOT_FOUND: the input has ended.
 * SHUTDOWN: interrupted. Else `error` says what is wrong with the reader's `first_line`. */
enum status import_take_line(struct import *import, struct import_batch *batch,
                             struct buf *error) MUST_CHECK;
bool import_batch_is_full(const struct import_batch *batch);
void import_batch_clear(struct import_batch *batch);
/* Writes the first `count` batches at once, and clears them. Returns the exit code. After a failure
 * `next_line` is the first batch's first. */
int import_write_batches(struct import *import, uint32_t count);
/* Ends the import at a batch that cannot be written for this reason. */
void import_refuse_batch(struct import *import, const struct import_batch *batch, struct slice why);

#endif
