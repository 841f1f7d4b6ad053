/* The rows of one ledger in memory, as a source for the copier. A zeroed one is valid. */
#ifndef FLOTILLA_TESTS_LEDGER_SNAPSHOT_H
#define FLOTILLA_TESTS_LEDGER_SNAPSHOT_H

#include "layers/ledger/copier/copier.h"

struct ledger_snapshot {
    struct arena arena;
    struct ledger_copy_source versions;
    struct ledger_copy_row *rows;
    size_t count, cap, next;
};

void ledger_snapshot_add(struct ledger_snapshot *snapshot, const struct range_row *row);
struct ledger_source ledger_snapshot_source(struct ledger_snapshot *snapshot);
void ledger_snapshot_clear(struct ledger_snapshot *snapshot);

#endif
