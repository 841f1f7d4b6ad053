/* A range takes rows with old versions only during a restore, and only those that are its own. */
#include "range/metrics.h"
#include "range/protocol/import_message.h"
#include "tests/range/harness/solo.h"
#include "tests/seeds.h"

#define BEGUN_TS 100U

SOLO_SUITE(range_import);

static struct range_export_row put(const char *key) {
    return (struct range_export_row){.kind = RANGE_EXPORT_PUT,
                                     .key = slice_from_text(key),
                                     .ts = 7,
                                     .value = SLICE_LITERAL("v")};
}

static struct range_request import_with(struct range_import head, struct range_export_row row) {
    struct buf bytes = {0};
    range_import_encode(&bytes, &head);
    range_export_row_encode(&bytes, &row);
    return (struct range_request){
        .kind = RANGE_IMPORT, .range_id = SOLO_MIDDLE, .import = solo_keep(&bytes)};
}

static struct range_request import_of(struct range_export_row row, bool seals) {
    return import_with((struct range_import){.begun_ts = BEGUN_TS, .seals = seals}, row);
}

static bool is_stored(const char *key) {
    struct buf value = {0};
    struct mvcc_version version;
    enum status status = mvcc_get(&(struct mvcc_reader){.engine = solo.engine},
                                  slice_from_text(key), MVCC_TS_MAX, &value, &version);
    buf_done(&value);
    return status == STATUS_OK;
}

static void start(void) {
    solo_start();
    range_store_set_phase(solo.store, (struct cluster_phase){1});
}

Test(range_import, is_refused_by_an_open_cluster) {
    solo_start();
    SOLO_EXPECT(solo_ask(import_of(put("h"), false)), RANGE_REPLY_UNAVAILABLE);
    cr_assert_not(is_stored("h"));
}

Test(range_import, no_write_gets_a_timestamp_after_the_closing) {
    solo_start();
    solo.oracle_held = true;
    const struct range_reply *queued = solo_ask(solo_put("h", "mine"));
    SOLO_EXPECT(queued, SOLO_WAITS);
    range_store_set_phase(solo.store, (struct cluster_phase){1});
    solo_resume();
    SOLO_EXPECT(queued, RANGE_REPLY_UNAVAILABLE);
    cr_assert_not(is_stored("h"));
}

Test(range_import, a_lock_from_before_the_closing_can_end) {
    solo_start();
    solo_write(solo_lock("h"));
    range_store_set_phase(solo.store, (struct cluster_phase){1});
    SOLO_EXPECT(solo_ask(solo_lock("i")), RANGE_REPLY_UNAVAILABLE);
    SOLO_EXPECT(solo_ask(solo_put("i", "mine")), RANGE_REPLY_UNAVAILABLE);
    SOLO_EXPECT(solo_ask(solo_release("h", 0)), RANGE_REPLY_OK);
}

Test(range_import, is_void_behind_the_seal_also_after_a_restart) {
    start();
    SOLO_EXPECT(solo_ask(import_of(put("h"), true)), RANGE_REPLY_OK);
    cr_assert_eq(solo_open(), STATUS_OK);
    range_store_set_phase(solo.store, (struct cluster_phase){1});
    solo_depose(SOLO_MIDDLE);
    solo_elect(SOLO_MIDDLE);
    SOLO_EXPECT(solo_ask(import_of(put("i"), false)), RANGE_REPLY_OK);
    SOLO_EXPECT(solo_ask(import_with((struct range_import){.begun_ts = BEGUN_TS - 1}, put("i"))),
                RANGE_REPLY_INVALID);
    cr_assert(is_stored("h") && !is_stored("i"));
}

/* The key's deletion came in another entry, and the range has forgotten both by now. */
Test(range_import, a_late_increment_brings_back_nothing_below_the_safe_point) {
    const struct range_import increment = {.begun_ts = 2 * BEGUN_TS, .is_increment = true};
    struct range_export_row later = put("j");
    later.ts = BEGUN_TS + 1;
    start();
    SOLO_EXPECT(solo_ask(import_of(put("h"), true)), RANGE_REPLY_OK);
    range_store_set_phase(solo.store, (struct cluster_phase){2, CLUSTER_STANDBY, BEGUN_TS});
    SOLO_EXPECT(solo_ask(import_with(increment, put("i"))), RANGE_REPLY_OK);
    SOLO_EXPECT(solo_ask(import_with(increment, later)), RANGE_REPLY_OK);
    cr_assert(!is_stored("i") && is_stored("j"));
}

Test(range_import, refuses_what_the_range_could_not_read_or_does_not_hold) {
    start();
    struct range_export_row rows[] = {put("a"), put("p"), put("h"), put("h"), put("h"), put("h")};
    rows[2].ts = BEGUN_TS + 1;
    rows[3].kind = RANGE_EXPORT_DELETION;
    rows[4].kind = 99;
    rows[5].kind = RANGE_EXPORT_RECORD;
    rows[5].id = SLICE_LITERAL("rid");
    for (size_t i = 0; i < SOLO_COUNT(rows); i++)
        SOLO_EXPECT(solo_ask(import_of(rows[i], false)), RANGE_REPLY_INVALID);
}

Test(range_import, takes_deadlines_only_from_the_cluster_version_that_has_them) {
    const struct range_import increment = {.begun_ts = BEGUN_TS, .is_increment = true};
    struct range_export_row rows[] = {put("h"), put("i")};
    rows[0].kind = RANGE_EXPORT_EXPIRING;
    rows[1].kind = RANGE_EXPORT_DELETION;
    rows[0].value = rows[1].value = SLICE_LITERAL("\x09");
    solo_start();
    range_store_set_phase(solo.store, (struct cluster_phase){2, CLUSTER_STANDBY, 1});
    atomic_store(&solo.store->version, feature_version(FEATURE_DEADLINES) - 1);
    for (size_t i = 0; i < SOLO_COUNT(rows); i++)
        SOLO_EXPECT(solo_ask(import_with(increment, rows[i])), RANGE_REPLY_UNAVAILABLE);
    range_store_set_version(solo.store, feature_version(FEATURE_DEADLINES));
    for (size_t i = 0; i < SOLO_COUNT(rows); i++)
        SOLO_EXPECT(solo_ask(import_with(increment, rows[i])), RANGE_REPLY_OK);
    rows[1].value = SLICE_LITERAL("\x09v");
    SOLO_EXPECT(solo_ask(import_with(increment, rows[1])), RANGE_REPLY_INVALID);
}

static int64_t mismatches(void) {
    return atomic_load(&metric_range_installation_mismatches_total.value);
}

Test(range_import, a_spoilt_table_is_installed_again) {
    start();
    memory_engine_spoil(solo.engine, MEMORY_ENGINE_LOSES_ALL, 3);
    SOLO_EXPECT(solo_ask(import_of(put("h"), false)), RANGE_REPLY_OK);
    memory_engine_spoil(solo.engine, MEMORY_ENGINE_CHANGES_LAST_VALUE, 3);
    SOLO_EXPECT(solo_ask(import_of(put("i"), false)), RANGE_REPLY_OK);
    range_store_set_phase(solo.store, (struct cluster_phase){2});
    cr_assert_str_eq(solo_value("h"), "v");
    cr_assert_str_eq(solo_value("i"), "v");
    cr_assert_eq(mismatches(), 4);
}

Test(range_import, a_table_that_stays_wrong_stops_the_node) {
    start();
    memory_engine_spoil(solo.engine, MEMORY_ENGINE_LOSES_ALL, 7);
    solo_send(import_of(put("h"), false));
    solo_expect_fatal("import failed");
}

Test(range_import, is_applied_again_after_a_restart_before_its_check) {
    start();
    memory_engine_spoil(solo.engine, MEMORY_ENGINE_LOSES_ALL, 1);
    solo.disk_held = true;
    SOLO_EXPECT(solo_ask(import_of(put("h"), false)), SOLO_WAITS);
    cr_assert_not(is_stored("h"));
    cr_assert_eq(solo_open(), STATUS_OK);
    solo_resume();
    solo_depose(SOLO_MIDDLE);
    solo_elect(SOLO_MIDDLE);
    cr_assert(is_stored("h"));
}

Test(range_import, copies_of_a_slow_one_share_its_entry) {
    start();
    solo.disk_held = true;
    const struct raft *raft = solo_replica(SOLO_MIDDLE)->raft;
    uint64_t before = raft_last_id(raft).index;
    const struct range_reply *replies[6];
    for (size_t i = 0; i < SOLO_COUNT(replies); i++)
        replies[i] = solo_ask(import_of(put(i % 2 ? "h" : "i"), false));
    SOLO_EXPECT(replies[4], SOLO_WAITS);
    cr_assert_eq(raft_last_id(raft).index, before + 2);
    solo.disk_held = false;
    solo_settle();
    for (size_t i = 0; i < SOLO_COUNT(replies); i++)
        SOLO_EXPECT(replies[i], RANGE_REPLY_OK);
    cr_assert(is_stored("h") && is_stored("i"));
    SOLO_EXPECT(solo_ask(import_of(put("h"), false)), RANGE_REPLY_OK);
}

Test(range_import, a_version_that_a_compaction_may_drop_is_not_missed) {
    solo_start();
    solo_safe_point(SOLO_MIDDLE, 10);
    range_store_set_phase(solo.store, (struct cluster_phase){1});
    struct range_export_row row = put("h");
    SOLO_EXPECT(solo_ask(import_of(row, false)), RANGE_REPLY_OK);
    row.ts--;
    memory_engine_spoil(solo.engine, MEMORY_ENGINE_LOSES_ALL, 1);
    SOLO_EXPECT(solo_ask(import_of(row, false)), RANGE_REPLY_OK);
    cr_assert_eq(mismatches(), 0);
}

static void apply_unchecked(struct range_export_row row) {
    struct buf entry = {0};
    encode_u8(&entry, RANGE_ENTRY_VERSION);
    encode_u8(&entry, RANGE_ENTRY_IMPORT);
    buf_append(&entry, import_of(row, false).import);
    solo_propose(SOLO_MIDDLE, solo_keep(&entry));
    solo_settle();
}

Test(range_import, an_entry_with_keys_of_another_range_is_void) {
    start();
    apply_unchecked(put("x"));
    cr_assert_not(is_stored("x"));
}

Test(range_import, a_restore_leaves_no_rows_in_the_log) {
    start();
    const struct range_apply_state *state = &solo_replica(SOLO_MIDDLE)->applied;
    SOLO_EXPECT(solo_ask(import_of(put("h"), false)), RANGE_REPLY_OK);
    uint64_t first_import = state->applied.index;
    SOLO_EXPECT(solo_ask(import_of(put("i"), false)), RANGE_REPLY_OK);
    cr_assert_geq(state->truncated.index, first_import);
}

Test(range_import, large_entries_do_not_stay_in_the_log) {
    static const uint8_t value[256U << 10];
    solo_start();
    for (unsigned key = 0; key < 8; key++) {
        struct range_export_row row = put(solo_key('h', key));
        row.value = slice_make(value, sizeof(value));
        apply_unchecked(row);
    }
    const struct range_apply_state *state = &solo_replica(SOLO_MIDDLE)->applied;
    cr_assert_leq(state->applied.index - state->truncated.index, 2);
}

/* The router cuts an import at the end of a range, and both parts must be sound. */
Test(range_import, can_be_cut_at_any_key) {
    struct prng prng;
    prng_init(&prng, 1);
    solo_start();
    for (uint64_t round = 0; round < seeds_of(200); round++) {
        struct buf bytes = {0};
        struct range_import import = {.begun_ts = prng_between(&prng, 8, UINT64_MAX - 1)}, part;
        range_import_encode(&bytes, &import);
        unsigned cut = (unsigned)prng_below(&prng, 22);
        size_t before = bytes.len;
        for (unsigned key = 1; key < 20; key += (unsigned)prng_below(&prng, 3)) {
            struct range_export_row row = put(solo_key('h', key));
            range_export_row_encode(&bytes, &row);
            if (key < cut) before = bytes.len;
        }
        struct slice all = solo_keep(&bytes), key = slice_from_text(solo_key('h', cut));
        cr_assert_eq(range_import_bytes_from(all, key), all.len - before);
        cr_assert(range_import_decode(slice_make(all.data, before), &part));
        cr_assert(part.begun_ts == import.begun_ts && slice_compare(part.last_key, key) < 0);
        cr_assert_not(range_import_decode(slice_make(all.data, before - 1), &part));
    }
}

/* ---- staged tables ---- */

static struct range_request request_of(const struct range_import *import) {
    struct buf bytes = {0};
    range_import_encode(&bytes, import);
    return (struct range_request){.kind = RANGE_IMPORT,
                                  .range_id = SOLO_MIDDLE,
                                  .start = SLICE_LITERAL("g"),
                                  .end = SLICE_LITERAL("p"),
                                  .import = solo_keep(&bytes)};
}

static uint64_t answer_to(struct range_import import) {
    import.begun_ts = BEGUN_TS;
    const struct range_reply *reply = solo_ask(request_of(&import));
    while (range_store_work(solo.store))
        solo_settle();
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    return reply->as_of;
}

static struct slice encoded(const char *key) {
    struct buf bytes = {0};
    const struct range_export_row row = put(key);
    range_export_row_encode(&bytes, &row);
    return solo_keep(&bytes);
}

/* It has the keys h and i. */
static struct range_import_table table_of_two(void) {
    const struct range_export_row rows[] = {put("h"), put("i")};
    return (struct range_import_table){
        .number = 1,
        .range_id = SOLO_MIDDLE,
        .conf_version = solo.conf_version,
        .bytes = 2 * encoded("h").len,
        .hash = range_import_hash(range_import_hash(0, &rows[0]), &rows[1]),
        .newest_ts = rows[0].ts,
        .first_key = rows[0].key,
        .last_key = rows[1].key};
}

static uint64_t stage(struct range_import_table table, const char *key, uint32_t part) {
    table.offset = part * encoded(key).len;
    return answer_to((struct range_import){.table = table, .rows = encoded(key)});
}

static struct range_import_table stage_both(void) {
    const struct range_import_table table = table_of_two();
    cr_assert_eq(stage(table, "h", 0), RANGE_IMPORT_DONE);
    cr_assert_eq(stage(table, "i", 1), RANGE_IMPORT_DONE);
    return table;
}

static void restart(void) {
    cr_assert_eq(solo_open(), STATUS_OK);
    range_store_set_phase(solo.store, (struct cluster_phase){1});
    solo_resume();
    solo_depose(SOLO_MIDDLE);
    solo_elect(SOLO_MIDDLE);
}

Test(range_import, a_follower_keeps_a_table_across_a_restart_until_it_is_installed) {
    start();
    solo_depose(SOLO_MIDDLE);
    const struct range_import install = {.table = stage_both()};
    restart();
    cr_assert_not(is_stored("h"));
    memory_engine_spoil(solo.engine, MEMORY_ENGINE_LOSES_ALL, 1);
    cr_assert_eq(answer_to(install), RANGE_IMPORT_DONE);
    cr_assert(is_stored("h") && is_stored("i") && mismatches() == 1);
    cr_assert_eq(memory_engine_kept_tables(solo.engine), 0);
    cr_assert_eq(answer_to(install), RANGE_IMPORT_DONE); /* as in a replay */
}

Test(range_import, a_table_that_a_replica_lacks_stops_the_node) {
    start();
    solo_send(request_of(&(struct range_import){.begun_ts = BEGUN_TS, .table = table_of_two()}));
    solo_expect_fatal("import failed");
}

Test(range_import, a_table_with_a_gap_a_repeat_or_another_hash_is_not_kept) {
    start();
    struct range_import_table table = table_of_two();
    cr_assert_eq(stage(table, "i", 1), RANGE_IMPORT_CHANGED);
    cr_assert_eq(stage(table, "h", 0), RANGE_IMPORT_DONE);
    cr_assert_eq(stage(table, "h", 1), RANGE_IMPORT_CHANGED);
    table.hash++;
    cr_assert_eq(stage(table, "h", 0), RANGE_IMPORT_DONE);
    cr_assert_eq(stage(table, "i", 1), RANGE_IMPORT_CHANGED);
    cr_assert_eq(memory_engine_kept_tables(solo.engine), 0);
}

Test(range_import, a_table_is_void_for_other_replicas_and_behind_a_seal) {
    start();
    const struct range_import_table table = stage_both();
    struct range_import_table outdated = table;
    outdated.conf_version--;
    cr_assert_eq(stage(outdated, "h", 0), RANGE_IMPORT_CHANGED);
    cr_assert_eq(answer_to((struct range_import){.table = outdated}), RANGE_IMPORT_CHANGED);
    cr_assert_eq(answer_to((struct range_import){.claimant = 1, .seals = true}), RANGE_IMPORT_DONE);
    cr_assert_eq(memory_engine_kept_tables(solo.engine), 0);
    cr_assert_eq(answer_to((struct range_import){.table = table}), RANGE_IMPORT_SEALED);
    cr_assert_not(is_stored("h"));
}

/* ---- claims ---- */

Test(range_import, a_claim_lapses_and_a_seal_ends_all_claims_and_rows) {
    start();
    cr_assert_eq(answer_to((struct range_import){.claimant = 1}), RANGE_IMPORT_DONE);
    cr_assert_eq(answer_to((struct range_import){.claimant = 2}), RANGE_IMPORT_TAKEN);
    solo_run_us(RANGE_IMPORT_CLAIM_US);
    cr_assert_eq(answer_to((struct range_import){.claimant = 2}), RANGE_IMPORT_DONE);
    cr_assert_eq(answer_to((struct range_import){.claimant = 1, .seals = true}), RANGE_IMPORT_DONE);
    cr_assert_eq(answer_to((struct range_import){.claimant = 2}), RANGE_IMPORT_SEALED);
    const struct range_import late = {
        .begun_ts = BEGUN_TS + 1, .claimant = 2, .rows = encoded("h")};
    cr_assert_eq(solo_ask(request_of(&late))->as_of, RANGE_IMPORT_SEALED);
    cr_assert_not(is_stored("h"));
}

Test(range_import, a_claimant_cannot_seal_keys_that_it_has_not_filled) {
    start();
    struct range_request seal =
        request_of(&(struct range_import){.begun_ts = BEGUN_TS, .claimant = 1, .seals = true});
    seal.end = SLICE_LITERAL("k");
    cr_assert_eq(solo_ask(seal)->as_of, RANGE_IMPORT_TAKEN);
    cr_assert_eq(solo_replica(SOLO_MIDDLE)->range_state.safe_point, 0);
}

Test(range_import, a_safe_point_of_a_used_range_is_no_seal) {
    solo_start();
    solo_safe_point(SOLO_MIDDLE, solo_write(solo_put("h", "mine")));
    range_store_set_phase(solo.store, (struct cluster_phase){1});
    SOLO_EXPECT(solo_ask(request_of(&(struct range_import){.begun_ts = BEGUN_TS, .claimant = 1})),
                RANGE_REPLY_INVALID);
}
