#include "txn/journal/account.h"

#include "txn/journal/entry.h"

struct account {
    struct txn_account_row *parent, *counter;
};

struct slice txn_account_parent(struct slice counter) {
    size_t len = counter.len;
    while (len > 0 && counter.data[len - 1] != '/')
        len--;
    return len < counter.len ? slice_make(counter.data, len) : SLICE_EMPTY;
}

static void take_row(void *ctx, struct slice key, const struct mvcc_version *newest) {
    const struct account *account = ctx;
    const bool is_parent = key.len < account->counter->key.len;
    struct txn_account_row *row = is_parent ? account->parent : account->counter;
    row->is_known = txn_cached_from(newest, &row->cached);
}

enum status txn_account_read(const struct mvcc_reader *reader, struct txn_account_row *parent,
                             struct txn_account_row *counter, uint64_t ts) {
    struct arena arena = {.block_bytes = TXN_KEY_BYTES_MAX};
    const struct slice keys[] = {parent ? parent->key : counter->key, counter->key};
    const struct mvcc_neighbours rows = {.keys = keys,
                                         .count = parent ? 2 : 1,
                                         .end = txn_journal_head(&arena, counter->key, ts).end,
                                         .take = take_row,
                                         .ctx = &(struct account){parent, counter}};
    bool is_empty = false;
    enum status status = mvcc_get_neighbours(reader, &rows, &is_empty);
    arena_done(&arena);
    counter->cached.head_is_clear = is_empty;
    if (status == STATUS_OK) return STATUS_OK;
    counter->is_known = false;
    if (parent) parent->is_known = false;
    return status;
}
