#include "tests/layers/ledger/snapshot.h"

#include "base/memory.h"

void ledger_snapshot_add(struct ledger_snapshot *snapshot, const struct range_row *row) {
    struct ledger_copy_row copy = {arena_copy(&snapshot->arena, row->key),
                                   arena_copy(&snapshot->arena, row->value), row->version};
    copy.version = ledger_copy_source_take(&snapshot->versions, &copy);
    MEMORY_RESERVE(snapshot->rows, snapshot->cap, snapshot->count + 1);
    snapshot->rows[snapshot->count++] = copy;
}

static void rewind_rows(void *ctx, struct slice ledger) {
    ((struct ledger_snapshot *)ctx)->next = 0;
}

static enum ledger_read read_row(void *ctx, struct buf *error, struct ledger_copy_row *ret_row) {
    struct ledger_snapshot *snapshot = ctx;
    if (snapshot->next == snapshot->count) return LEDGER_READ_END;
    *ret_row = snapshot->rows[snapshot->next++];
    return LEDGER_READ_ROW;
}

struct ledger_source ledger_snapshot_source(struct ledger_snapshot *snapshot) {
    return (struct ledger_source){snapshot, rewind_rows, read_row};
}

void ledger_snapshot_clear(struct ledger_snapshot *snapshot) {
    arena_done(&snapshot->arena);
    ledger_copy_source_done(&snapshot->versions);
    memory_free(snapshot->rows);
    *snapshot = (struct ledger_snapshot){0};
}
