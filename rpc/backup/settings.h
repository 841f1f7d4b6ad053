/* Files of `name = value` lines: AWS credentials, environment files and Kafka's properties. */
#ifndef FLOTILLA_RPC_BACKUP_SETTINGS_H
#define FLOTILLA_RPC_BACKUP_SETTINGS_H

#include "base/slice.h"
#include "base/status.h"

/* Set `rest` to the file's contents. The other slices point into them. */
struct backup_settings {
    struct slice rest;
    uint32_t line;
    struct slice section; /* the last [section] so far */
    struct slice name, value;
};

/* Goes to the next setting, past a BOM, blanks, and lines that begin with # or ;. NOT_FOUND at the
 * end. INVALID if `line` is neither a setting nor a section. */
enum status backup_settings_next(struct backup_settings *settings) MUST_CHECK;

#endif
