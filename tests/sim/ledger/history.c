#include "tests/sim/ledger/history.h"

#include <stdlib.h>

#include "layers/ledger/rows/catalog.h"
#include "storage/mvcc.h"
#include "tests/sim/ledger/archiving.h"
#include "tests/sim/rules/rules.h"

static void keep_row(struct history *history, struct history_row row) {
    row.key = arena_copy(&history->arena, row.key);
    row.value = arena_copy(&history->arena, row.value);
    MEMORY_RESERVE(history->rows, history->row_cap, history->row_count + 1);
    history->rows[history->row_count++] = row;
    history->row_bytes += row.key.len + row.value.len;
}

static bool on_change(void *ctx, const struct mvcc_change *change) {
    struct history *history = ctx;
    const struct mvcc_version *version = &change->version;
    struct slice ledger;
    if (ledger_catalog_key_decode(&history->arena, change->key, &ledger)) return true;
    keep_row(history, (struct history_row){version->commit_ts, change->key, version->value,
                                           version->kind == MVCC_DELETE});
    return true;
}

static void read_disks(struct history *history) {
    struct sim *sim = history->books->sim;
    SIM_EACH_RANGE(sim, slot, range_id) {
        const struct sim_node *leader = sim_rules_leader(sim, range_id);
        const struct range_descriptor *range = &sim_replica_on(leader, range_id)->descriptor;
        const struct mvcc_reader reader = {.engine = leader->host.engine};
        struct mvcc_history part = {.start = slice_from_buf(&range->start),
                                    .end = slice_from_buf(&range->end),
                                    .after = history->books->moved_ts,
                                    .until = MVCC_TS_MAX};
        struct mvcc_pace pace = {.steps_left = UINT64_MAX};
        ASSERT_CMP(mvcc_each_change(&reader, &part, on_change, history, &pace), ==, STATUS_OK);
        buf_done(&pace.resume);
    }
}

static int compare_rows(const void *a, const void *b) {
    const struct history_row *left = a;
    const struct history_row *right = b;
    if (left->ts != right->ts) return left->ts < right->ts ? -1 : 1;
    return slice_compare(left->key, right->key);
}

struct history *history_new(const struct books *books) {
    struct history *history = MEMORY_NEW(struct history);
    const struct history *before = books->history;
    history->books = books;
    history->id_count = books->content_count;
    history->fates = memory_zalloc((history->id_count + 1) * sizeof(*history->fates));
    history->has_changed = memory_zalloc((books->call_count + 1) * sizeof(bool));
    history->order_ts = memory_zalloc((history->id_count + 1) * sizeof(*history->order_ts));
    for (struct history_account *account = history->accounts;
         account < history->accounts + BOOKS_ACCOUNTS; account++) {
        MEMORY_RESERVE(account->states, account->state_cap, 1);
        account->states[account->state_count++] = (struct history_state){0};
    }
    for (size_t i = 0; before && i < before->row_count; i++)
        if (before->rows[i].ts <= books->moved_ts) keep_row(history, before->rows[i]);
    read_disks(history);
    if (history->row_count == 0) return history;
    qsort(history->rows, history->row_count, sizeof(*history->rows), compare_rows);
    for (size_t first = 0, end = 0; first < history->row_count; first = end) {
        while (end < history->row_count && history->rows[end].ts == history->rows[first].ts)
            end++;
        if (archiving_replay(history, &history->rows[first], end - first)) continue;
        history_replay(history, &history->rows[first], end - first);
    }
    return history;
}

void history_free(struct history *history) {
    if (!history) return;
    for (uint32_t account = 0; account < BOOKS_ACCOUNTS; account++) {
        memory_free(history->accounts[account].states);
        memory_free(history->accounts[account].entries);
    }
    memory_free(history->rows);
    memory_free(history->fates);
    memory_free(history->order_ts);
    memory_free(history->has_changed);
    arena_done(&history->arena);
    memory_free(history);
}

const struct history_state *history_state_at(const struct history *history, uint32_t account,
                                             uint64_t ts) {
    const struct history_account *own = &history->accounts[account];
    const struct history_state *state = &own->states[own->state_count - 1];
    while (state->ts > ts)
        state--;
    return state;
}

const struct history_fate *history_fate_at(const struct history *history, uint32_t id,
                                           uint64_t ts) {
    const struct history_fate *fate = &history->fates[id];
    return fate->content && fate->ts <= ts ? fate : NULL;
}

uint64_t history_next_ts(const struct history *history, uint64_t ts) {
    size_t low = 0;
    size_t high = history->row_count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (history->rows[middle].ts > ts)
            high = middle;
        else
            low = middle + 1;
    }
    return low < history->row_count ? history->rows[low].ts : UINT64_MAX;
}
