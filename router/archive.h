/* Replaces the oldest entries of a journal, of which the caller has a copy, by an opening entry
 * (docs/internals/journals.md). This only says what to read and what to write.
 *
 * 1. One write replaces a portion, so a journal has no gap at any moment.
 * 2. An entry that was written after the copy was read is never removed.
 *
 * Threads: any. */
#ifndef FLOTILLA_ROUTER_ARCHIVE_H
#define FLOTILLA_ROUTER_ARCHIVE_H

#include "router/statement.h"

/* A page has room for so many, and the earlier opening entry. */
#define ROUTER_ARCHIVE_ENTRIES_MAX (ROUTER_STATEMENT_ENTRIES_MAX - 1)
#define ROUTER_ARCHIVE_OPS_MAX (ROUTER_STATEMENT_ENTRIES_MAX + 1)

/* All entries of a counter up to `last`, as a read of the version `copied_at` has found them. */
struct router_archive_portion {
    struct slice key;
    struct txn_journal_name last;
    uint64_t copied_at;
};

enum router_archive_verdict {
    ROUTER_ARCHIVE_READY,    /* the command replaces whatever is left of the portion */
    ROUTER_ARCHIVE_CHANGED,  /* an entry is newer than the copy */
    ROUTER_ARCHIVE_TOO_MANY, /* the portion has more entries than one page */
};

struct router_statement_request router_archive_read(const struct router_archive_portion *portion);
/* Takes that page, once it is finished. If the verdict is READY and entries are left, it appends a
 * guard and up to ROUTER_ARCHIVE_OPS_MAX operations, whose bytes lie in the arena. If that guard
 * refuses the write, the page must be read again. */
enum router_archive_verdict router_archive_replace(const struct router_archive_portion *portion,
                                                   const struct router_statement *page,
                                                   struct arena *arena,
                                                   struct txn_command *command);

#endif
