/* The key that a backup is encrypted with. */
#ifndef FLOTILLA_BACKUP_ARCHIVE_KEY_H
#define FLOTILLA_BACKUP_ARCHIVE_KEY_H

#include "base/slice.h"
#include "base/status.h"

#define BACKUP_KEY_BYTES 32
#define BACKUP_KEY_FILE_HELP                                                                       \
    "a key file holds 32 random bytes in hex or base64; for a new backup, make one with `openssl " \
    "rand -hex 32`"

struct backup_key {
    uint8_t bytes[BACKUP_KEY_BYTES];
};

/* Reads the contents of a key file. A byte order mark and white space are ignored. */
bool backup_key_parse(struct slice text, struct backup_key *ret_key) MUST_CHECK;

#endif
