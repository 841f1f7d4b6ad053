/* The names of a backup's objects. Numbers have 12 digits, so that names sort by them.
 *
 *   manifest/<number>
 *   piece/<the number of its writer's claim>-<its id in hex>
 *   standby/<its cluster id in hex>-<the timestamp from which it needs the backup, likewise>
 *   standby/roll-call
 *   standby/roll-answer */
#ifndef FLOTILLA_BACKUP_ARCHIVE_NAMES_H
#define FLOTILLA_BACKUP_ARCHIVE_NAMES_H

#include "layers/backup/archive/catalog.h"
#include "layers/backup/objects.h"

#define BACKUP_MANIFEST_FOLDER "manifest/"
#define BACKUP_PIECE_FOLDER "piece/"
#define BACKUP_BOOKMARK_FOLDER "standby/"
#define BACKUP_ROLL_CALL_NAME BACKUP_BOOKMARK_FOLDER "roll-call"
#define BACKUP_ROLL_ANSWER_NAME BACKUP_BOOKMARK_FOLDER "roll-answer"

struct backup_name {
    char text[BACKUP_NAME_BYTES_MAX];
};

struct backup_name backup_manifest_name(uint64_t number);
struct backup_name backup_piece_name(uint64_t writer, const uint8_t *id);

/* These return the number, or 0 for any other name. */
uint64_t backup_manifest_name_parse(const char *name);
uint64_t backup_piece_name_parse(const char *name, uint8_t *ret_id);

struct backup_bookmark {
    uint64_t cluster_id, ts;
};

struct backup_name backup_bookmark_name(struct backup_bookmark bookmark);
struct backup_bookmark backup_bookmark_name_parse(const char *name); /* zeros for any other name */

#endif
