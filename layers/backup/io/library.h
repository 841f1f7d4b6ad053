/* Shared libraries that are loaded when first needed, so that servers run without them. */
#ifndef FLOTILLA_BACKUP_IO_LIBRARY_H
#define FLOTILLA_BACKUP_IO_LIBRARY_H

#include "base/slice.h"
#include "base/status.h"

/* Applied to one list of functions, these give the fields of a table and their names. */
#define BACKUP_LIBRARY_FIELD(name) __typeof__(name) *(name);
#define BACKUP_LIBRARY_NAME(name) #name,

struct backup_library {
    const char *file;
    const char *package;      /* Debian's, for the advice */
    const char *const *names; /* ends with NULL */
};

/* Fills `table`, which has one function pointer for each name. The library stays loaded.
 * UNSUPPORTED with a sentence. Any thread. */
enum status backup_library_load(const struct backup_library *library, struct buf *error,
                                void *table) MUST_CHECK;

#endif
