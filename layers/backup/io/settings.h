/* Files of `name = value` lines: AWS credentials, environment files and Kafka's properties. */
#ifndef FLOTILLA_BACKUP_IO_SETTINGS_H
#define FLOTILLA_BACKUP_IO_SETTINGS_H

#include "base/access/secret.h"

/* Set `rest` to the file's contents. The other slices point into them. */
struct backup_settings {
    struct slice rest;
    uint32_t line;
    struct slice section; /* the last [section] so far */
    struct slice name, value;
    size_t indent; /* bytes before the name */
};

/* Goes to the next setting, past a BOM, blanks, and lines that begin with # or ;. NOT_FOUND at the
 * end. INVALID if `line` is neither a setting nor a section. */
enum status backup_settings_next(struct backup_settings *settings) MUST_CHECK;

/* Without a BOM, and without blanks and line ends around it. */
struct slice backup_settings_trim(struct slice text);
/* A variable of the environment; NULL if it is unset or empty. */
const char *backup_settings_variable(const char *name);
/* Reads a regular file whatever its mode: ~/.aws/config and the tokens that Kubernetes mounts are
 * often readable by all. IO with a sentence. */
enum status backup_settings_read_file(const char *path, struct buf *error,
                                      struct secret *ret_text) MUST_CHECK;

#endif
