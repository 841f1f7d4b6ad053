/* A file that is encrypted like a backup, but stands alone, as those of `ledger archive` do.
 *
 *   file = BACKUP_SEALED_FILE_MARK ‖ 0x0a ‖ random id (16 bytes) ‖ one block (block.h) */
#ifndef FLOTILLA_BACKUP_ARCHIVE_SEALED_FILE_H
#define FLOTILLA_BACKUP_ARCHIVE_SEALED_FILE_H

#include "base/text/encoding.h"
#include "layers/backup/archive/block.h"

#define BACKUP_SEALED_FILE_MARK ENCODING_ENCRYPTED_MARK

/* Replaces `file`. No two files of a key may have the same id. */
void backup_sealed_file_make(const struct backup_key *key, const uint8_t id[BACKUP_ID_BYTES],
                             struct slice contents, struct buf *file);
/* Replaces `contents`. INVALID: it is no such file. CORRUPTION: it has the wrong length. MISMATCH:
 * the key is wrong, or the file was altered. */
enum status backup_sealed_file_open(const struct backup_key *key, struct slice file,
                                    struct buf *contents) MUST_CHECK;

#endif
