/* A restore gives the state of its moment, and opens no cluster that holds anything else. */
#include <inttypes.h>

#include "range/protocol/import_message.h"
#include "tests/layers/backup/restore/site.h"
#include "txn/request_record.h"

#define KEYS 26U /* the letters */
#define TIMES 400U

enum change { NONE, PUT = RANGE_EXPORT_PUT, DELETION = RANGE_EXPORT_DELETION, RECORD };

static const char letters[] = "abcdefghijklmnopqrstuvwxyz";
static enum change history[KEYS][TIMES + 1];
static struct backup_archive *writer;

static void init(void) {
    fixture_init();
    site_init();
    writer = new_writer();
}

static void done(void) {
    site_done();
    fixture_done();
}

TestSuite(backup_restore, .init = init, .fini = done, .timeout = 240);

/* ---- the model, and backups of it ---- */

static struct slice key_of(uint32_t key) {
    return slice_make(&letters[key], key < KEYS);
}

/* Of the key's versions, or of its one request record. 0: none. */
static uint64_t newest(uint32_t key, bool record, uint64_t ts) {
    while (ts > 0 && (history[key][ts] == NONE || (history[key][ts] == RECORD) != record))
        ts--;
    return ts;
}

static struct range_export_row row_of(uint32_t key, uint64_t ts) {
    struct range_export_row row = {.kind = history[key][ts], .key = key_of(key), .ts = ts};
    struct buf value = {0};
    if (history[key][ts] == PUT) buf_printf(&value, "%c%" PRIu64, letters[key], ts);
    if (history[key][ts] == RECORD) {
        row.kind = RANGE_EXPORT_RECORD;
        row.id = SLICE_LITERAL("rid");
        txn_request_record_encode(
            &value, &(struct txn_request_record){.commit_ts = ts, .outcome.commit_ts = ts});
    }
    if (value.len > 0) row.value = solo_keep(&value);
    return row;
}

static void add_rows(struct backup_piece_writer *rows, const struct backup_coverage *coverage,
                     uint32_t key, bool record) {
    for (uint64_t ts = newest(key, record, coverage->until_ts); ts > coverage->after_ts;
         ts = newest(key, record, ts - 1)) {
        struct range_export_row row = row_of(key, ts);
        bool base = coverage->after_ts == 0;
        if (!base || row.kind != RANGE_EXPORT_DELETION) backup_piece_writer_add(rows, &row);
        if (base) return;
    }
}

static void back_up(uint32_t first, uint32_t end, uint64_t after, uint64_t until) {
    const struct backup_coverage coverage = {key_of(first ? first : KEYS), key_of(end), after,
                                             until};
    struct backup_piece_writer *rows = backup_piece_writer_new(writer);
    struct backup_piece piece = {.coverage = coverage};
    for (uint32_t key = first; key < end; key++) {
        add_rows(rows, &coverage, key, false);
        add_rows(rows, &coverage, key, true);
    }
    if (backup_piece_writer_piece(rows)->rows > 0) {
        MUST(backup_piece_writer_store, rows, &coverage);
        piece = *backup_piece_writer_piece(rows);
    }
    cr_assert_eq(list_piece(writer, piece), STATUS_OK);
    backup_piece_writer_free(rows);
}

/* Every key has a value from 1 on and a record from 2 on. */
static void back_up_letters(void) {
    for (uint32_t key = 0; key < KEYS; key++) {
        history[key][1] = PUT;
        history[key][2] = RECORD;
    }
    site.config.batch_bytes = site.config.check_bytes = 50;
    back_up(0, 20, 0, 2);
    back_up(20, KEYS, 0, 2);
}

/* Increments overlap in time, and bases are renewed for random spans. */
static void back_up_random_history(struct prng *prng) {
    for (uint32_t key = 0; key < KEYS; key++)
        for (uint64_t ts = 1; ts <= TIMES; ts++)
            history[key][ts] =
                prng_below(prng, 4 * key + 2) ? NONE : (enum change)prng_between(prng, PUT, RECORD);
    back_up(0, KEYS, 0, 50);
    for (uint64_t ts = 60; ts <= TIMES; ts += 10) {
        uint32_t cut = (uint32_t)prng_between(prng, 1, KEYS - 5);
        back_up(0, cut, ts - prng_between(prng, 10, 15), ts);
        back_up(cut, KEYS, ts - 10, ts);
        if (prng_below(prng, 4) == 0) back_up(cut, cut + (uint32_t)prng_between(prng, 1, 5), 0, ts);
    }
}

static uint64_t stored_record_ts(uint32_t key) {
    struct txn_op op = {.kind = TXN_OP_PUT, .key = key_of(key)};
    struct txn_command command = {.request_id = SLICE_LITERAL("id"), .op_count = 1, .ops = &op};
    struct buf meta_key = {0}, value = {0};
    struct txn_request_record record = {0};
    txn_request_record_key(&meta_key, &command);
    if (storage_get(solo.engine, NULL, STORAGE_META, solo_keep(&meta_key), &value) == STATUS_OK)
        cr_assert_eq(txn_request_record_decode(solo_keep(&value), &solo.arena, &record), STATUS_OK);
    return record.commit_ts;
}

static void expect_state_at(uint64_t at_ts) {
    const struct mvcc_reader reader = {.engine = solo.engine};
    struct buf value = {0};
    for (uint32_t key = 0; key < KEYS; key++) {
        uint64_t ts = newest(key, false, at_ts);
        struct mvcc_version found = {0};
        bool lives = history[key][ts] == PUT;
        enum status status = mvcc_get(&reader, key_of(key), MVCC_TS_MAX, &value, &found);
        cr_assert_eq(status, lives ? STATUS_OK : STATUS_NOT_FOUND, "key %c", letters[key]);
        if (lives)
            cr_assert(found.commit_ts == ts && slice_equal(found.value, row_of(key, ts).value));
        cr_assert_eq(stored_record_ts(key), newest(key, true, at_ts), "key %c", letters[key]);
    }
    buf_done(&value);
    cr_assert_not(site.facts.restoring);
    LIST_FOR_EACH (node, &solo.worker->all)
        cr_assert_gt(CONTAINER_OF(node, struct range_replica, in_all)->range_state.safe_point,
                     TIMES);
}

static void expect_end(enum status status, const char *words) {
    enum status found = site_finish();
    cr_assert_eq(found, status, "%s: %s", status_text(found), site.report.error);
    expect_text(site.report.error, words);
}

static void expect_run(enum status status, const char *words) {
    site_begin();
    expect_end(status, words);
}

static void run_until_some_are_checked(void) {
    site_begin();
    while (site.report.keys == 0)
        cr_assert(site_turn());
}

/* The site has only node 1, and answers for the other replicas. */
static void stage_at_one_replica(void) {
    site.answers_for_peers = true;
}

/* ---- into a new cluster ---- */

Test(backup_restore, equals_the_model_whatever_is_lost_or_killed) {
    for (uint64_t seed = 1; seed <= seeds_of(30); seed++) {
        struct prng *prng = &site.prng;
        site_done();
        fixture_restart(seed);
        site_init();
        prng_init(prng, seed);
        config.block_bytes = 60;
        writer = new_writer();
        back_up_random_history(prng);
        uint64_t at_ts = prng_between(prng, 50, TIMES);
        site.config.at = (struct backup_window){at_ts, at_ts};
        site.config.fan_in = (uint32_t)prng_between(prng, 2, 9);
        site.config.batch_bytes = (uint32_t)prng_between(prng, 1, 400);
        site.config.check_bytes = (uint32_t)prng_between(prng, 1, 400);
        site.config.split_bytes = prng_between(prng, 1, 400);
        site.loss = 0.05;
        store->faults.refused = 0.05;
        site.config.retry_us = 1000;
        if (seed % 3 > 0) stage_at_one_replica();
        site.config.shares = seed % 3 == 2;
        for (int kills = 0; kills < 3; kills++) {
            site_begin();
            while (site_turn() && prng_below(prng, site.report.begun ? 50 : 500) > 0)
                continue;
            cr_assert_eq(site.report.status, STATUS_OK, "%s", site.report.error);
        }
        expect_run(STATUS_OK, "");
        expect_state_at(at_ts);
    }
}

Test(backup_restore, reads_few_pieces_at_once_and_each_only_to_check_and_to_merge) {
    back_up_letters();
    for (uint64_t ts = 3; ts <= TIMES; ts++) {
        history[ts % KEYS][ts] = ts % 3 ? PUT : DELETION;
        back_up(0, KEYS, ts - 1, ts);
    }
    uint64_t before = store->calls_made;
    site.config.fan_in = 4;
    site_begin();
    for (uint64_t calls = before; site_turn(); calls = store->calls_made)
        if (store->calls_made - calls > TIMES / 4) cr_assert_fail("too many gets at once");
    cr_assert_lt(store->calls_made - before, store->count + TIMES + 30);
    expect_state_at(TIMES);
}

/* As the request records of a hot key do. */
Test(backup_restore, reads_few_pieces_at_once_if_one_key_fills_many_bases) {
    back_up_letters();
    for (uint32_t i = 0; i < TIMES; i++)
        back_up(7, 8, 0, 2);
    site.config.fan_in = 4;
    site_begin();
    for (uint64_t calls = store->calls_made; site_turn(); calls = store->calls_made)
        if (store->calls_made - calls > TIMES / 4) cr_assert_fail("too many gets at once");
    expect_state_at(2);
}

Test(backup_restore, uses_the_log_if_a_replica_takes_no_table) {
    back_up_letters();
    expect_run(STATUS_OK, "");
    expect_state_at(2);
    cr_assert_eq(memory_engine_kept_tables(solo.engine), 0);
}

Test(backup_restore, a_shared_one_passes_over_sealed_ranges_and_waits_for_claimed_ones) {
    back_up_letters();
    stage_at_one_replica();
    site.config.shares = true;
    site_begin();
    while (solo_replica(SOLO_LEFT)->range_state.safe_point == 0)
        cr_assert(site_turn());
    uint64_t killed_us = solo.now_us;
    site.config.entropy[0]++;
    expect_run(STATUS_OK, "");
    cr_assert_geq(solo.now_us, killed_us + (RANGE_IMPORT_CLAIM_US / 2));
    cr_assert_leq(site.report.keys, KEYS - 6); /* the left range has a to f */
    expect_state_at(2);
}

/* Its merge begins at "g", with spilled rows, and is then limited to the keys from "p" on. */
Test(backup_restore, a_shared_one_that_begins_in_the_middle_misses_no_spilled_row) {
    back_up_random_history(&site.prng);
    stage_at_one_replica();
    site.config.shares = true;
    site.config.fan_in = 2;
    solo_replica(SOLO_LEFT)->claim.until_us = solo.now_us + RANGE_IMPORT_CLAIM_US;
    expect_run(STATUS_OK, "");
    expect_state_at(TIMES);
}

Test(backup_restore, splits_where_bases_begin) {
    back_up_letters();
    site.config.split_bytes = 100;
    expect_run(STATUS_OK, "");
    cr_assert(slice_equal(slice_from_buf(&solo_replica(SOLO_RIGHT)->descriptor.end), key_of(20)));
}

Test(backup_restore, resumes_its_own_moment_though_the_backup_has_grown) {
    back_up_letters();
    run_until_some_are_checked();
    history[KEYS - 1][3] = PUT;
    back_up(0, KEYS, 2, 3);
    site.config.at = (struct backup_window){3, 3};
    expect_run(STATUS_EXISTS, "--at 2,");
    site.config.at = (struct backup_window){0};
    expect_run(STATUS_OK, "");
    cr_assert(site.report.kept_bytes > 0 && site.report.kept_bytes < site.report.row_bytes);
    cr_assert(site.report.keys == KEYS && site.report.records == KEYS);
    expect_state_at(2);
}

static void expect_end_once_opened(void) {
    site.facts.restoring = false;
    range_store_set_phase(solo.store, (struct cluster_phase){2});
    expect_end(STATUS_OK, "");
    cr_assert(site.report.finished_before);
}

Test(backup_restore, ends_if_another_run_opens_the_cluster_during_its_imports) {
    back_up_letters();
    run_until_some_are_checked();
    expect_end_once_opened();
}

Test(backup_restore, ends_if_another_run_opens_the_cluster_while_it_plans) {
    back_up_letters();
    run_until_some_are_checked();
    site_begin();
    while (!site.report.begun)
        cr_assert(site_turn());
    expect_end_once_opened();
}

Test(backup_restore, a_row_that_was_not_imported_keeps_the_cluster_closed) {
    back_up_letters();
    run_until_some_are_checked();
    struct storage_batch *batch = storage_batch_new(solo.engine);
    mvcc_put(batch, SLICE_LITERAL("zz"), 1, SLICE_EMPTY);
    cr_assert_eq(storage_write(solo.engine, batch, STORAGE_SYNCED), STATUS_OK);
    storage_batch_free(batch);
    expect_end(STATUS_MISMATCH, "another run will not help: restore into a new cluster");
    cr_assert(site.facts.restoring);
}

Test(backup_restore, records_that_expire_meanwhile_are_no_difference) {
    back_up_letters();
    run_until_some_are_checked();
    solo_replica(SOLO_RIGHT)->range_state.expiry.requests = 3;
    expect_end(STATUS_OK, "");
    cr_assert_eq(site.report.keys, KEYS);
}

Test(backup_restore, a_deleted_key_makes_a_cluster_not_empty) {
    back_up_letters();
    solo_write(solo_put("x", "1"));
    uint64_t deleted_ts = solo_write(solo_put("x", NULL));
    expect_run(STATUS_EXISTS, "not empty");
    solo_safe_point(SOLO_RIGHT, deleted_ts);
    expect_run(STATUS_EXISTS, "not empty");
    cr_assert_eq(range_store_restore_phase(solo.store), 0);
}

Test(backup_restore, a_write_just_before_the_closing_is_spared) {
    back_up_letters();
    site_begin();
    while (!site.report.begun)
        cr_assert(site_turn());
    solo_write(solo_put("x", "mine"));
    expect_end(STATUS_EXISTS, "not empty");
    cr_assert_str_eq(solo_value("x"), "mine");
    cr_assert_str_eq(solo_value("a"), "");
}

Test(backup_restore, a_shared_one_never_opens_a_cluster_that_others_may_be_filling) {
    back_up_letters();
    stage_at_one_replica();
    site.config.shares = true;
    site_begin();
    while (!site.report.begun)
        cr_assert(site_turn());
    solo_write(solo_put("x", "mine"));
    expect_end(STATUS_MISMATCH, "stays closed");
    cr_assert(site.facts.restoring);
}

/* The piece becomes missing. */
static void back_up_and_lose(uint64_t after, uint64_t until) {
    memory_objects_erase(store, add(writer, after, until).text);
}

Test(backup_restore, damage_leaves_the_cluster_fit_for_another_moment) {
    back_up_letters();
    back_up_and_lose(2, 3);
    expect_run(STATUS_CORRUPTION, "is missing");
    cr_assert(site.report.damaged && !site.report.begun && !site.facts.restoring);
    site.config.at = (struct backup_window){2, 2};
    expect_run(STATUS_OK, "");
    expect_state_at(2);
}

Test(backup_restore, older_pieces_stand_in_for_damaged_bases) {
    back_up_random_history(&site.prng);
    back_up_and_lose(0, TIMES - 25);
    back_up_and_lose(0, TIMES - 5);
    expect_run(STATUS_OK, "");
    cr_assert_eq(site.report.checked->problem_count, 2);
    expect_state_at(TIMES);
}

Test(backup_restore, a_shared_one_plans_around_the_damage_that_it_meets) {
    back_up_random_history(&site.prng);
    back_up_and_lose(0, TIMES - 5);
    stage_at_one_replica();
    site.config.shares = true;
    expect_run(STATUS_OK, "");
    cr_assert_eq(site.report.checked->problem_count, 1);
    expect_state_at(TIMES);
}

/* ---- into a live cluster ---- */

Test(backup_restore, a_prefix_does_not_replace_what_a_client_writes_meanwhile) {
    back_up_letters();
    site.config.prefix = SLICE_LITERAL("h");
    site.stalls = true;
    site_begin();
    while (!site.report.begun)
        cr_assert(site_turn());
    solo_write(solo_put("h", "mine"));
    site.stalls = false;
    expect_end(STATUS_EXISTS, "--overwrite");
    cr_assert_str_eq(solo_value("h"), "mine");
    site.config.existing = BACKUP_EXISTING_OVERWRITE;
    expect_run(STATUS_OK, "");
    cr_assert_str_eq(solo_value("h"), "h1");
    cr_assert_str_eq(solo_value("i"), "");
    cr_assert_eq(stored_record_ts('h' - 'a'), 0);
}

Test(backup_restore, a_prefix_knows_its_size_before_it_is_written) {
    back_up_letters();
    site.config.prefix = SLICE_LITERAL("h");
    site.config.into = SLICE_LITERAL("old/h");
    site_begin();
    while (!site.report.begun)
        cr_assert(site_turn());
    cr_assert_eq(site.report.expected_bytes, strlen("old/h") + strlen("h1"));
    expect_end(STATUS_OK, "");
    cr_assert_eq(site.report.row_bytes, site.report.expected_bytes);
}

Test(backup_restore, a_prefix_is_merged_again_after_damage) {
    back_up_letters();
    for (uint64_t ts = 3; ts <= 20; ts++) {
        history[ts][ts] = PUT;
        back_up(0, KEYS, ts - 1, ts);
    }
    back_up_and_lose(0, 10);
    site.config.prefix = SLICE_LITERAL("h");
    site.config.fan_in = 2;
    expect_run(STATUS_OK, "");
    cr_assert_str_eq(solo_value("h"), "h7");
}

Test(backup_restore, missing_keys_yield_to_a_write_at_any_step) {
    back_up_letters();
    site.config.prefix = SLICE_LITERAL("h");
    site.config.existing = BACKUP_EXISTING_KEEP;
    for (int turns = 0; site.report.keys == 0; turns++) {
        solo_write(solo_put("h", NULL));
        site_begin();
        while (!site.report.begun)
            cr_assert(site_turn());
        for (int i = 0; i < turns; i++)
            site_turn();
        solo_settle();
        site.stalls = true; /* the next request comes after the client's */
        site_turn();
        solo_write(solo_put("h", "mine"));
        site.stalls = false;
        expect_end(STATUS_OK, "");
        cr_assert_str_eq(solo_value("h"), "mine");
        cr_assert_eq(site.report.keys + site.report.existing_keys, 1);
    }
}

/* ---- deadlines in a prefix ---- */

#define NOW_MS UINT64_C(1800000000000)

/* The keys h0, h1 and h2 expire long before the cluster's time, just before it, and after it. */
static void back_up_deadlines(uint32_t cluster_version) {
    static const uint64_t deadlines_ms[] = {NOW_MS - 60000, NOW_MS - 5000, NOW_MS + 60000};
    const struct backup_coverage coverage = {.until_ts = 2};
    struct backup_piece_writer *rows = backup_piece_writer_new(writer);
    for (unsigned i = 0; i < SOLO_COUNT(deadlines_ms); i++) {
        const char key[] = {'h', (char)('0' + i)};
        struct buf value = {0};
        encode_varint(&value, deadlines_ms[i]);
        buf_append_byte(&value, 'v');
        backup_piece_writer_add(rows, &(struct range_export_row){.kind = RANGE_EXPORT_EXPIRING,
                                                                 .key = slice_make(key, sizeof key),
                                                                 .ts = 1,
                                                                 .value = solo_keep(&value)});
    }
    MUST(backup_piece_writer_store, rows, &coverage);
    cr_assert_eq(list_piece(writer, *backup_piece_writer_piece(rows)), STATUS_OK);
    backup_piece_writer_free(rows);
    solo.next_ts = NOW_MS << MVCC_TS_COUNTER_BITS;
    site.config.prefix = SLICE_LITERAL("h");
    router_set_cluster_version(site.config.router, cluster_version);
}

Test(backup_restore, a_prefix_leaves_out_only_the_keys_that_are_surely_overdue) {
    back_up_deadlines(CLUSTER_VERSION_NEWEST);
    site.config.wall_ms = NOW_MS - 10000; /* timestamps are ahead */
    expect_run(STATUS_OK, "");
    cr_assert(site.report.keys == 2 && site.report.expired_keys == 1);
    cr_assert_eq(site.report.row_bytes, site.report.expected_bytes);
    cr_assert_str_eq(solo_value("h2"), "v");
}

Test(backup_restore, a_prefix_loses_no_key_to_timestamps_that_are_far_ahead) {
    back_up_deadlines(CLUSTER_VERSION_NEWEST);
    site.config.wall_ms = NOW_MS - 90000;
    expect_run(STATUS_OK, "");
    cr_assert(site.report.keys == 3 && site.report.expired_keys == 0);
}

Test(backup_restore, a_prefix_with_deadlines_leaves_an_older_cluster_unchanged) {
    back_up_deadlines(feature_version(FEATURE_DEADLINES) - 1);
    expect_run(STATUS_UNSUPPORTED, "keys with a ttl");
    cr_assert_not(site.report.begun);
}

/* ---- an unfinished prefix ---- */

#define AGE SLICE_LITERAL("-10m")

static void kill_before_first_key(void) {
    site.stalls = true;
    site_begin();
    do
        cr_assert(site_turn());
    while (!site.report.begun);
    site_begin();
    for (int turns = 0; turns < 100; turns++) { /* until its requests have timed out */
        solo.now_us += 1000;
        router_tick(site.config.router, solo.now_us);
    }
    site.stalls = false;
}

/* The run for moment 2 has stored its record, and no key. The backup has moment 3 as well. */
static void interrupt_prefix(void) {
    back_up_letters();
    history['h' - 'a'][3] = PUT;
    back_up(0, KEYS, 2, 3);
    site.config.prefix = SLICE_LITERAL("h");
    site.config.at = (struct backup_window){2, 2};
    site.config.at_text = AGE;
    kill_before_first_key();
    site.config.at = (struct backup_window){3, 3};
}

Test(backup_restore, the_same_age_continues_a_prefix_at_its_first_moment) {
    interrupt_prefix();
    site.config.at_text = SLICE_LITERAL("-5m");
    expect_run(STATUS_EXISTS, "--at 2,");
    site.config.at_text = AGE;
    site.loss = 0.2;
    expect_run(STATUS_OK, "");
    cr_assert_str_eq(solo_value("h"), "h1");
    site.config.existing = BACKUP_EXISTING_OVERWRITE;
    expect_run(STATUS_OK, "");
    cr_assert_str_eq(solo_value("h"), "h3");
}

Test(backup_restore, a_run_that_found_the_prefix_empty_goes_on_whatever_the_run_before_it_was) {
    site.config.existing = BACKUP_EXISTING_OVERWRITE;
    interrupt_prefix();
    site.config.existing = BACKUP_EXISTING_REFUSE;
    kill_before_first_key();
    solo_write(solo_put("h", "h1"));
    expect_run(STATUS_OK, "");
}

Test(backup_restore, an_unfinished_prefix_is_forgotten_after_a_day) {
    interrupt_prefix();
    solo.next_ts += (UINT64_C(24) * 3600 * 1000) << MVCC_TS_COUNTER_BITS;
    expect_run(STATUS_OK, "");
    cr_assert_str_eq(solo_value("h"), "h3");
}
