/* The files of `flotilla ledger archive`, in a directory or a bucket. Each is an export
 * (rows/export_frame.h) with the name RUN-NUMBER.jsonl, where RUN is the version at which the
 * command began. With a key it is sealed (layers/backup/archive/sealed_file.h), and its name ends
 * with .jsonl.enc. Functions that return an exit code have said why, unless it is CMD_OK. */
#ifndef FLOTILLA_CMD_LEDGER_ARCHIVE_FILES_H
#define FLOTILLA_CMD_LEDGER_ARCHIVE_FILES_H

#include "cmd/ledger/session.h"
#include "cmd/rows/export_frame.h"
#include "layers/backup/archive/key.h"
#include "layers/backup/io/target.h"
#include "layers/backup/retrying.h"
#include "router/statement.h"

/* A zeroed one can be closed. */
struct archive_files {
    struct ledger_session *session;
    struct backup_objects *target;
    struct backup_retrying *retrying;
    const struct backup_key *key; /* borrowed; NULL: the files are not encrypted */
    uint64_t run;
    uint64_t count;  /* of the files that are stored */
    struct buf text; /* of the next one */
    struct export_tally tally;
};

int archive_files_open(struct archive_files *files, struct ledger_session *session,
                       const struct backup_target_config *config, const struct backup_key *key,
                       uint64_t run);
void archive_files_add(struct archive_files *files, struct slice counter,
                       const struct router_statement_entry *entry);
/* CMD_OK: all entries that were added are durable, and have been read back. */
int archive_files_store(struct archive_files *files);
void archive_files_close(struct archive_files *files);

#endif
