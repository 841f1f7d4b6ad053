/* What a directory and a bucket implement: the calls of backup/objects.h, blocking. */
#ifndef FLOTILLA_BACKUP_IO_TARGET_STORE_H
#define FLOTILLA_BACKUP_IO_TARGET_STORE_H

#include "layers/backup/io/blocking.h"
#include "layers/backup/objects.h"

enum backup_verb { BACKUP_VERB_PUT, BACKUP_VERB_GET, BACKUP_VERB_LIST, BACKUP_VERB_REMOVE };

struct backup_request {
    struct backup_blocking_call call;
    enum backup_verb verb;
    char name[BACKUP_NAME_BYTES_MAX];  /* list: the folder */
    char after[BACKUP_NAME_BYTES_MAX]; /* list */
    struct slice bytes;                /* put */
    struct backup_extent extent;       /* get */

    /* The store writes the rest. */
    _Atomic uint64_t *progress; /* it raises this during a long transfer; may be NULL */
    struct buf error, received;
    char **names;
    size_t name_count, name_cap;
    bool more;
};

struct backup_store {
    /* Several at a time, but only one for each `thread_idx`. */
    enum status (*perform)(struct backup_store *self, struct backup_request *request,
                           uint32_t thread_idx);
    void (*close)(struct backup_store *self);
};

const char *backup_verb_text(enum backup_verb verb); /* "write" */

/* Offers an entry of the listed folder, in any order. Names that cannot be ours are left out. */
void backup_request_add_name(struct backup_request *request, const char *entry);
/* Leaves the lowest names, as many as a page holds. */
void backup_request_sort_names(struct backup_request *request);
void backup_request_done(struct backup_request *request);

#endif
