/* A ledger's rows as fields (docs/ledger/reference.md). For lines.c. */
#ifndef FLOTILLA_BACKUP_FEED_LEDGER_LINES_H
#define FLOTILLA_BACKUP_FEED_LEDGER_LINES_H

#include "base/json.h"
#include "layers/backup/feed/sink.h"

enum backup_ledger_row {
    BACKUP_LEDGER_TOLD,     /* its fields are in the object */
    BACKUP_LEDGER_INTERNAL, /* a counter, an index, an end (with fields), or archiving's work */
    BACKUP_LEDGER_FOREIGN,  /* the ledger would not have made this change */
};

enum backup_ledger_row backup_ledger_add_fields(cJSON *object, const struct range_event *event,
                                                enum backup_verdict verdict);

#endif
