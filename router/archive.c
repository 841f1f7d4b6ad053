#include "router/archive.h"

struct router_statement_request router_archive_read(const struct router_archive_portion *portion) {
    return (struct router_statement_request){
        .key = portion->key, .until = portion->last.version, .limit = ROUTER_STATEMENT_ENTRIES_MAX};
}

static bool is_before(struct txn_journal_name a, struct txn_journal_name b) {
    return a.version < b.version || (a.version == b.version && a.position < b.position);
}

static void add_op(struct txn_command *command, enum txn_op_kind kind, struct slice key,
                   struct slice value) {
    command->ops[command->op_count++] = (struct txn_op){.kind = kind, .key = key, .value = value};
}

static void put_opening(struct slice counter, const struct txn_journal_entry *last,
                        struct arena *arena, struct txn_command *command) {
    const struct txn_journal_entry opening = {
        .delta = last->sum, .sum = last->sum, .origin = TXN_JOURNAL_OPENING};
    const struct slice key = txn_journal_key(arena, counter, last->name);
    struct buf value = {0};
    txn_journal_value_encode(&value, &opening);
    add_op(command, TXN_OP_PUT, key, arena_copy(arena, slice_from_buf(&value)));
    add_op(command, TXN_OP_PUT, txn_journal_key(arena, counter, TXN_JOURNAL_POINTER),
           slice_make(key.data + key.len - TXN_JOURNAL_NAME_BYTES, TXN_JOURNAL_NAME_BYTES));
    buf_done(&value);
}

/* The guard ends with the oldest entry, because deleted rows lie behind that. */
static void replace(struct slice counter, const struct router_statement *page, uint32_t count,
                    struct arena *arena, struct txn_command *command) {
    const struct txn_journal_entry *last = &page->entries[count - 1].entry;
    struct slice end = txn_journal_key(arena, counter, page->entries[0].entry.name);
    end.len++;
    command->guards[command->guard_count++] =
        (struct txn_guard){.kind = TXN_GUARD_UNCHANGED,
                           .key = txn_journal_key(arena, counter, last->name),
                           .end = end,
                           .version = page->as_of};
    put_opening(counter, last, arena, command);
    for (uint32_t i = 0; i + 1 < count; i++)
        add_op(command, TXN_OP_DELETE, txn_journal_key(arena, counter, page->entries[i].entry.name),
               SLICE_EMPTY);
}

enum router_archive_verdict router_archive_replace(const struct router_archive_portion *portion,
                                                   const struct router_statement *page,
                                                   struct arena *arena,
                                                   struct txn_command *command) {
    uint32_t count = 0;
    bool is_any_left = false;
    ASSERT(page->finished);
    for (; count < page->count; count++) {
        const struct router_statement_entry *found = &page->entries[count];
        if (is_before(portion->last, found->entry.name)) break;
        if (found->entry.origin == TXN_JOURNAL_OPENING) continue;
        if (found->row_version > portion->copied_at) return ROUTER_ARCHIVE_CHANGED;
        is_any_left = true;
    }
    if (page->cursor.len > 0 && is_before(page->entries[page->count - 1].entry.name, portion->last))
        return ROUTER_ARCHIVE_TOO_MANY;
    if (is_any_left) replace(portion->key, page, count, arena, command);
    return ROUTER_ARCHIVE_READY;
}
