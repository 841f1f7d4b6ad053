/* A ledger's *catalog entry* says that the ledger has had an account, and what was done to it. It
 * is a reserved row (txn/reserved.h): no deletion of the ledger's rows reaches it, whole backups
 * and standbys carry it, and nothing deletes it. Transfers do not touch it. From cluster
 * version 10.
 *
 *   name    'L' ‖ the ledger's name, with bit 7 set in each byte
 *   value   format u8 (1) ‖ (tag u8 ‖ bytes (varint length, not 0))*, by ascending tags
 *
 * An erasure waits for each reserved row in which its prefix occurs. So the name is not plain text,
 * and a field holds versions and checksums, never a user's ids or data.
 *
 * Rules for writers:
 *
 * 1. Write the entry before a ledger's first account, or in the same write. An opening does so. A
 *    copier that brings accounts must do so too. Write none for a name that never had an account.
 * 2. Read it, set your fields, and send ledger_catalog_put under ledger_catalog_guard. A refusal of
 *    that guard means: read again. Fields of unknown tags are kept.
 * 3. A ledger may have rows but no entry yet, as after an upgrade. That reads as an entry without
 *    fields, and a put makes it. The node that leads its directory makes it within seconds.
 * 4. A client gets, guards and puts the row like any other, also in one write with the marker
 *    (catalog_requests.h). Only a router of its own can scan the entries.
 *
 * Results lie in the arena, or borrow from the arguments. Threads: any. */
#ifndef FLOTILLA_LEDGER_ROWS_CATALOG_H
#define FLOTILLA_LEDGER_ROWS_CATALOG_H

#include "layers/ledger/rows/keys.h"
#include "txn/command.h"

#define LEDGER_CATALOG_BYTES_MAX 24576U /* of the value */

/* Never renumbered. Each tag's comment lays out its bytes, or names the header that does. Tags
 * below 16 are for drops and repairs, those below 32 for imports, and the rest for others. */
enum ledger_catalog_tag {
    LEDGER_CATALOG_TAG_MIN = 1,
    LEDGER_CATALOG_TRACES = 1,   /* traces.h */
    LEDGER_CATALOG_VACATED = 2,  /* traces.h */
    LEDGER_CATALOG_IMPORTS = 16, /* imports.h */
    LEDGER_CATALOG_TAG_MAX = 255,
};

/* Zeroed, it is that of a ledger without the row. */
struct ledger_catalog_entry {
    uint64_t version;    /* of the row that was read; 0: there was none */
    struct slice fields; /* encoded; only the functions below read and write them */
};

struct slice ledger_catalog_key(struct arena *arena, struct slice ledger); /* of a valid name */
struct ledger_span ledger_catalog_span(struct arena *arena);               /* of all entries */
/* False: it is no entry's key. */
bool ledger_catalog_key_decode(struct arena *arena, struct slice key, struct slice *ret_ledger);

/* Takes the value and version of a row as it was read, present or not. The entry has its own copy.
 * False: the row is damaged, or of a later format. */
bool ledger_catalog_decode(struct arena *arena, struct slice value, uint64_t version,
                           struct ledger_catalog_entry *ret_entry) MUST_CHECK;
/* Empty: it has no such field. */
struct slice ledger_catalog_field(const struct ledger_catalog_entry *entry,
                                  enum ledger_catalog_tag tag);
/* Empty bytes remove the field. False: the entry would be too large, and is unchanged. */
bool ledger_catalog_set(struct arena *arena, struct ledger_catalog_entry *entry,
                        enum ledger_catalog_tag tag, struct slice bytes) MUST_CHECK;

/* The row is still as it was read. */
struct txn_guard ledger_catalog_guard(struct arena *arena, struct slice ledger,
                                      const struct ledger_catalog_entry *entry);
struct txn_op ledger_catalog_put(struct arena *arena, struct slice ledger,
                                 const struct ledger_catalog_entry *entry);

#endif
