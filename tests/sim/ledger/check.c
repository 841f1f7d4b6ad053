/* Feeds the product's `ledger check` with snapshots of a sound ledger. */
#include "layers/ledger/check/check.h"

#include <inttypes.h>
#include <stdlib.h>

#include "storage/mvcc.h"
#include "tests/sim/ledger/history.h"
#include "tests/sim/rules/rules.h"

#define RULE_CHECK "ledger check finds nothing in a sound ledger"

struct snapshot {
    struct sim *sim;
    uint64_t ts;
    struct arena arena;
    struct range_row *rows;
    size_t count, cap;
};

static bool on_row(void *ctx, struct slice key, uint64_t version, struct slice value) {
    struct snapshot *snapshot = ctx;
    if (!slice_has_prefix(key, SLICE_LITERAL(ACCESS_LEDGER_PREFIX))) return true;
    MEMORY_RESERVE(snapshot->rows, snapshot->cap, snapshot->count + 1);
    snapshot->rows[snapshot->count++] =
        (struct range_row){.key = arena_copy(&snapshot->arena, key),
                           .value = arena_copy(&snapshot->arena, value),
                           .version = version};
    return true;
}

static int compare_keys(const void *a, const void *b) {
    return slice_compare(((const struct range_row *)a)->key, ((const struct range_row *)b)->key);
}

static void read_disks(struct snapshot *snapshot) {
    struct sim *sim = snapshot->sim;
    SIM_EACH_RANGE(sim, slot, range_id) {
        const struct sim_node *leader = sim_rules_leader(sim, range_id);
        const struct range_descriptor *range = &sim_replica_on(leader, range_id)->descriptor;
        const struct mvcc_reader reader = {.engine = leader->host.engine};
        const enum status status =
            mvcc_scan(&reader, slice_from_buf(&range->start), slice_from_buf(&range->end),
                      snapshot->ts, false, on_row, snapshot, NULL);
        ASSERT_CMP(status, ==, STATUS_OK);
    }
    if (snapshot->rows)
        qsort(snapshot->rows, snapshot->count, sizeof(*snapshot->rows), compare_keys);
}

static void on_finding(void *ctx, const struct ledger_finding *finding) {
    const struct snapshot *snapshot = ctx;
    sim_broken(snapshot->sim, RULE_CHECK, "at %" PRIu64 ": %.*s: %.*s", snapshot->ts,
               (int)finding->key.len, (const char *)finding->key.data, (int)finding->text.len,
               (const char *)finding->text.data);
}

void history_check_snapshot(const struct history *history, uint64_t ts) {
    struct snapshot snapshot = {.sim = history->books->sim, .ts = ts};
    struct ledger_check *check = ledger_check_new(&(struct ledger_check_config){
        .ledger = SLICE_LITERAL(BOOKS_NAME), .seed = ts, .found = on_finding, .ctx = &snapshot});
    uint64_t transfers = 0;
    read_disks(&snapshot);
    do {
        for (size_t i = 0; i < snapshot.count; i++)
            ledger_check_row(check, &snapshot.rows[i]);
    } while (!ledger_check_end_pass(check));
    const struct ledger_check_summary *summary = ledger_check_summary(check);
    for (uint32_t id = 0; id < history->id_count; id++)
        transfers += history_fate_at(history, id, ts) != NULL;
    if (summary->has_more || summary->transfers != transfers)
        sim_broken(snapshot.sim, RULE_CHECK, "it counts %" PRIu64 " of %" PRIu64 " transfers",
                   summary->transfers, transfers);
    ledger_check_free(check);
    memory_free(snapshot.rows);
    arena_done(&snapshot.arena);
}
