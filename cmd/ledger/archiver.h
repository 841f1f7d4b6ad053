/* Moves the old entries of journals out, a file at a time: it gathers portions of entries, stores
 * the file, and only then replaces each portion, oldest first. It keeps no state of its own, since
 * a journal's opening entry tells where to go on.
 *
 * Functions that return an exit code have said why, unless it is CMD_OK. */
#ifndef FLOTILLA_CMD_LEDGER_ARCHIVER_H
#define FLOTILLA_CMD_LEDGER_ARCHIVER_H

#include "cmd/cli/progress.h"
#include "cmd/ledger/archive_files.h"

struct archiver {
    /* ---- set by the owner ---- */
    struct ledger_session *session; /* it has a ledger, if accounts are archived */
    struct archive_files files;     /* open; its `run` is not before `until` */
    uint64_t until;
    uint64_t file_bytes;
    struct progress progress; /* of the entries that are replaced */
    /* ---- for the owner to read ---- */
    uint64_t marked; /* of those, how many were rewritten or had a gap */
    /* ---- private ---- */
    struct archiver_portion *portions; /* of the next file */
    size_t portion_count, portion_cap;
    struct arena arena; /* of their names */
};

int archiver_add_journal(struct archiver *archiver, struct slice counter);
int archiver_add_account(struct archiver *archiver, struct slice id);
int archiver_flush(struct archiver *archiver); /* after the last of those */
void archiver_done(struct archiver *archiver);

#endif
