/* The agent with a real archive in memory, and a scripted cluster in virtual time. */
#include "layers/backup/agent/agent.h"

#include <criterion/criterion.h>

#include "base/assert.h"
#include "base/control/backup_note.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "layers/backup/archive/names.h"
#include "layers/backup/archive/piece.h"
#include "layers/backup/archive/plan.h"
#include "layers/backup/archive/runs.h"
#include "layers/backup/retrying.h"
#include "storage/mvcc.h"
#include "tests/layers/backup/agent/source.h"
#include "tests/layers/backup/memory_objects.h"

#define PIECE_ROWS UINT64_C(4)
#define MS_TS(ms) ((uint64_t)(ms) << MVCC_TS_COUNTER_BITS)
#define START(...) start(&first, (struct backup_agent_config){.cut_us = 20000, __VA_ARGS__})
#define UNTIL(condition)                                      \
    for (unsigned waited = 0; !(condition); waited++, step()) \
        if (waited == 100000) cr_assert_fail("never: " #condition)

static struct process {
    struct backup_archive *archive;
    struct backup_agent *agent;
    struct backup_agent_report report;
} first, second;
static struct memory_objects *store;
static struct backup_retrying *retrying;

static void kill_process(struct process *process) {
    if (!process->agent) return;
    backup_agent_free(process->agent);
    backup_archive_free(process->archive);
    *process = (struct process){0};
}

static void start(struct process *process, struct backup_agent_config config) {
    kill_process(process);
    config.archive = process->archive = backup_archive_new(&(struct backup_archive_config){
        .objects = backup_retrying_objects(retrying), .entropy = {prng_next(&source.prng)}});
    config.control = &source.control;
    config.retry_us = 2000;
    config.piece_bytes = PIECE_ROWS * SOURCE_ROW_BYTES;
    config.page_bytes = 3 * SOURCE_ROW_BYTES;
    process->agent = backup_agent_new(&config);
}

static void tick(struct process *process) {
    if (!process->agent) return;
    backup_agent_tick(process->agent, source.now_us);
    process->report = backup_agent_report(process->agent);
}

static void step(void) {
    source_step();
    memory_objects_tick(store, source.now_us);
    tick(&first);
    tick(&second);
    backup_retrying_tick(retrying, source.now_us);
}

/* One key is hot, so that its versions fill several pieces. */
static void write_for(uint64_t ms) {
    for (; ms > 0; ms--, step())
        source_put(prng_below(&source.prng, 3) ? prng_below(&source.prng, SOURCE_KEYS) : 6);
}

static void set_up_from(uint64_t seed) {
    source_init(seed);
    store = memory_objects_new(seed);
    retrying = backup_retrying_new(&store->objects, UINT64_MAX);
    for (unsigned key = 0; key < SOURCE_KEYS; key++)
        source_put(key);
}

static void set_up(void) {
    set_up_from(1);
}

static void tear_down(void) {
    kill_process(&first);
    kill_process(&second);
    backup_retrying_free(retrying);
    memory_objects_free(store);
}

TestSuite(backup_agent, .init = set_up, .fini = tear_down);

/* ---- reading back ---- */

static void expect_ok(void *ctx, enum status status, const char *error) {
    cr_assert_eq(status, STATUS_OK, "%s", error);
}

static void settle(struct memory_objects *copy) {
    while (memory_objects_tick(copy, 1) != UINT64_MAX) {
    }
}

static void read_piece(struct memory_objects *copy, struct backup_archive *archive,
                       const struct backup_plan *plan, const struct backup_piece *piece,
                       uint64_t versions[SOURCE_KEYS]) {
    struct backup_piece_reader *reader =
        backup_piece_reader_new(archive, piece, &(struct backup_read_options){0});
    struct range_export_row row;
    enum backup_read read;
    ASSERT(piece->rows <= 2 * PIECE_ROWS);
    while ((read = backup_piece_reader_next(reader, &row)) != BACKUP_READ_END) {
        ASSERT(read != BACKUP_READ_FAILED);
        if (read == BACKUP_READ_WAIT)
            settle(copy);
        else if (backup_plan_wants(plan, piece, row.key, row.ts))
            versions[row.key.data[0]] = max_u64(versions[row.key.data[0]], row.ts);
    }
    backup_piece_reader_free(reader);
}

static void expect_restorable(uint64_t ts) {
    struct memory_objects *copy = memory_objects_copy(store);
    struct backup_archive *archive =
        backup_archive_new(&(struct backup_archive_config){.objects = &copy->objects});
    struct backup_plan plan = {0};
    uint64_t found[SOURCE_KEYS] = {0}, written[SOURCE_KEYS] = {0};
    backup_archive_open(archive, expect_ok, NULL);
    settle(copy);
    backup_archive_plan_intact(archive, ts, NULL, &plan, expect_ok, NULL);
    settle(copy);
    for (size_t i = 0; i < plan.piece_count; i++)
        read_piece(copy, archive, &plan, &plan.pieces[i], found);
    for (size_t i = 0; i < source.row_count && source.rows[i].ts <= ts; i++)
        written[source.rows[i].key.data[0]] = source.rows[i].ts;
    cr_assert_arr_eq(found, written, sizeof found);
    cr_assert(slice_equal(slice_from_buf(&plan.placement), SLICE_LITERAL("users")));
    backup_plan_done(&plan);
    backup_archive_free(archive);
    memory_objects_free(copy);
}

static void expect_end(enum status status) {
    UNTIL(first.report.over);
    cr_assert_eq(first.report.status, status, "%s", status_name(first.report.status));
    if (status == STATUS_OK) expect_restorable(first.report.moment_ts);
}

static void expect_to_catch_up(const struct process *process) {
    uint64_t ts = source_put(0);
    UNTIL(process->report.moment_ts >= ts);
    expect_restorable(process->report.moment_ts);
}

static void follow(void) {
    START(.continuous = true);
    UNTIL(first.report.moment_ts);
}

/* ---- single runs ---- */

Test(backup_agent, holds_history_after_a_run_only_on_request) {
    START();
    expect_end(STATUS_OK);
    uint64_t moment_ts = first.report.moment_ts;
    cr_assert_eq(source.hold.state, HISTORY_HOLD_RELEASED);
    cr_assert_eq(source.hold.progress_ts, moment_ts);
    write_for(100);
    START(.keeps_history = true);
    expect_end(STATUS_OK);
    cr_assert_eq(first.report.gap_ts, moment_ts);
    write_for(100);
    START(.keeps_history = true);
    expect_end(STATUS_OK);
    cr_assert_eq(first.report.rows, 100);
    cr_assert_eq(source.hold.ts, first.report.moment_ts);
    START(.full = true);
    expect_end(STATUS_OK);
    cr_assert_eq(first.report.rows, SOURCE_KEYS);
}

Test(backup_agent, a_full_run_keeps_the_moments_that_were_held_for_it) {
    START(.keeps_history = true);
    expect_end(STATUS_OK);
    uint64_t ts = source_put(3);
    write_for(10);
    START(.full = true, .bytes_per_s = 10 * SOURCE_ROW_BYTES);
    UNTIL(first.report.rows >= 30);
    backup_agent_stop(first.agent);
    expect_end(STATUS_SHUTDOWN); /* the changes alone are not what was asked for */
    expect_restorable(ts);
    ts = source_put(3);
    START(.full = true);
    expect_end(STATUS_OK);
    cr_assert(first.report.continues && first.report.rows < SOURCE_KEYS);
    expect_restorable(ts);
}

Test(backup_agent, a_full_run_reports_forgotten_changes_and_completes) {
    START(.keeps_history = true);
    expect_end(STATUS_OK);
    uint64_t ts = first.report.moment_ts;
    source.forgotten_ts = source_put(3);
    START(.full = true);
    expect_end(STATUS_OK);
    cr_assert_eq(first.report.gap_ts, ts);
}

Test(backup_agent, goes_on_where_a_slow_run_was_stopped) {
    START(.bytes_per_s = 10 * SOURCE_ROW_BYTES);
    uint64_t began_us = source.now_us;
    UNTIL(first.report.rows >= 30);
    cr_assert_eq((source.now_us - began_us) / 100000, 28, "the first page is free");
    backup_agent_stop(first.agent);
    expect_end(STATUS_SHUTDOWN);
    source_put(0);
    START();
    expect_end(STATUS_OK);
    cr_assert_eq(first.report.rows, SOURCE_KEYS - 30 + 1);
}

Test(backup_agent, stops_scanning_while_the_target_is_full) {
    START();
    UNTIL(source.hold.generation);
    store->faults.full = true;
    write_for(200);
    cr_assert_leq(first.report.rows, 4 * PIECE_ROWS);
    cr_assert_eq(source.hold.progress_ts, 0);
    store->faults.full = false;
    expect_end(STATUS_OK);
}

/* ---- long copies ---- */

#define SLOWLY .bytes_per_s = 100 * SOURCE_ROW_BYTES
#define SHARE(process, ...)                      \
    start(process, (struct backup_agent_config){ \
                       .cut_us = 20000, .full = true, .shares = true, __VA_ARGS__})

static void use_many_ranges(void) {
    source.range_keys = 4;
}

Test(backup_agent, reads_one_range_of_each_node_at_once_and_lists_them_together) {
    use_many_ranges();
    start(&first, (struct backup_agent_config){0});
    expect_end(STATUS_OK);
    cr_assert_eq(source.most_exports, 3);
    cr_assert_eq(first.report.rows, SOURCE_KEYS);
    cr_assert_leq(backup_archive_catalog(first.archive)->last_manifest, 4);
}

Test(backup_agent, a_killed_full_run_goes_on) {
    use_many_ranges();
    START();
    expect_end(STATUS_OK);
    uint64_t ts = source_put(3);
    START(.full = true, SLOWLY);
    UNTIL(first.report.rows >= 30);
    START(.full = true);
    expect_end(STATUS_OK);
    cr_assert_leq(first.report.rows, SOURCE_KEYS / 2);
    cr_assert_gt(backup_catalog_oldest_base(backup_archive_catalog(first.archive)), ts);
    START(.full = true);
    expect_end(STATUS_OK);
    cr_assert_eq(first.report.rows, SOURCE_KEYS);
}

static void copy_for_ten_hours(void) {
    uint64_t bytes = first.report.stored_bytes;
    source.now_us += UINT64_C(10) * 3600 * 1000000;
    UNTIL(first.report.stored_bytes > bytes || first.report.over);
    cr_assert(!first.report.over, "%s", first.report.error);
}

Test(backup_agent, keeps_its_hold_for_as_long_as_pieces_come) {
    use_many_ranges();
    SHARE(&first, .bytes_per_s = SOURCE_ROW_BYTES);
    UNTIL(first.report.stored_bytes);
    for (int i = 0; i < 4; i++)
        copy_for_ten_hours();
    START(.full = true, SLOWLY);
    expect_end(STATUS_OK);
    cr_assert_lt(first.report.rows, SOURCE_KEYS);
}

Test(backup_agent, a_daily_run_leaves_history_held_for_36_hours) {
    for (int day = 0; day < 3; day++) {
        source.now_us += UINT64_C(24) * 3600 * 1000000;
        START(.keeps_history = true);
        expect_end(STATUS_OK);
        cr_assert_eq(first.report.gap_ts, 0);
        cr_assert_eq(source.hold.lifetime_ms / 60000, 36 * 60);
    }
}

Test(backup_agent, shares_a_copy_and_the_changes_before_it) {
    use_many_ranges();
    START(.keeps_history = true);
    expect_end(STATUS_OK);
    uint64_t ts = source_put(3);
    SHARE(&first, SLOWLY);
    SHARE(&second, SLOWLY);
    UNTIL(second.report.over);
    expect_end(STATUS_OK);
    cr_assert_eq(second.report.status, STATUS_OK);
    cr_assert_eq(second.report.moment_ts, first.report.moment_ts);
    cr_assert_leq(first.report.rows + second.report.rows, SOURCE_KEYS + 1);
    cr_assert(first.report.rows > 4 && second.report.rows > 4);
    cr_assert_eq(source.hold.state, HISTORY_HOLD_RELEASED);
    expect_restorable(ts);
}

Test(backup_agent, sharers_store_no_additions_to_the_users_of_another) {
    use_many_ranges();
    source.users_change = true;
    SHARE(&first, SLOWLY);
    SHARE(&second, SLOWLY);
    expect_end(STATUS_OK);
}

Test(backup_agent, finishes_the_spans_of_a_sharer_that_died) {
    use_many_ranges();
    SHARE(&second, SLOWLY);
    UNTIL(second.report.stored_bytes);
    uint64_t ts = source.hold.ts;
    kill_process(&second);
    write_for(100);
    SHARE(&first);
    expect_end(STATUS_OK);
    cr_assert_eq(first.report.moment_ts, ts);
    cr_assert_lt(first.report.rows, SOURCE_KEYS);
}

Test(backup_agent, a_sharer_that_finds_the_history_gone_fails_only_if_the_copy_is_unfinished) {
    use_many_ranges();
    SHARE(&first, SLOWLY);
    UNTIL(first.report.stored_bytes);
    struct process stalled = first;
    first = (struct process){0};
    SHARE(&second);
    UNTIL(second.report.over);
    source.forgotten_ts = source_put(0);
    first = stalled;
    expect_end(STATUS_OK);
    SHARE(&first, SLOWLY);
    UNTIL(first.report.stored_bytes);
    source.forgotten_ts = source_put(0);
    expect_end(STATUS_COMPACTED);
}

Test(backup_agent, begins_a_new_shared_copy_if_the_history_is_gone) {
    use_many_ranges();
    SHARE(&first, SLOWLY);
    UNTIL(first.report.stored_bytes);
    source.hold.state = HISTORY_HOLD_EXPIRED;
    uint64_t ts = source_put(0);
    SHARE(&first);
    expect_end(STATUS_OK);
    cr_assert_gt(first.report.moment_ts, ts);
}

Test(backup_agent, a_run_that_does_not_share_fences_all_sharers) {
    use_many_ranges();
    SHARE(&first, SLOWLY);
    UNTIL(first.report.stored_bytes);
    start(&second, (struct backup_agent_config){.cut_us = 20000, SLOWLY});
    expect_end(STATUS_LOCKED);
    UNTIL(second.report.moment_ts);
    expect_restorable(second.report.moment_ts);
}

/* ---- following ---- */

Test(backup_agent, stops_following_while_the_target_is_full) {
    follow();
    store->faults.full = true;
    write_for(500);
    cr_assert_leq(first.report.rows, SOURCE_KEYS + 10 * PIECE_ROWS);
    cr_assert_leq(source.hold.ts, first.report.moment_ts);
    store->faults.full = false;
    expect_to_catch_up(&first);
}

Test(backup_agent, stores_the_other_rows_while_one_range_lags) {
    follow();
    source.stalled[1] = true;
    uint64_t missing_ts = source_put(1);
    write_for(300);
    cr_assert_gt(first.report.rows, SOURCE_KEYS + 150);
    cr_assert_lt(first.report.moment_ts, missing_ts);
    UNTIL(first.report.trouble);
    source.stalled[1] = false;
    expect_to_catch_up(&first);
    expect_restorable(missing_ts);
}

Test(backup_agent, lets_the_hold_move_during_a_slow_base) {
    START(.continuous = true, .bytes_per_s = 40 * SOURCE_ROW_BYTES);
    write_for(700);
    cr_assert_eq(first.report.moment_ts, 0);
    cr_assert_gt(source.hold.ts, source.last_ts - MS_TS(200));
    expect_to_catch_up(&first);
}

static uint64_t oldest_base_ts(void) {
    return backup_catalog_oldest_base(backup_archive_catalog(first.archive));
}

Test(backup_agent, renews_bases_when_they_are_old_or_on_request) {
    START(.continuous = true, .base_age_ms = 300);
    write_for(250);
    uint64_t ts = source.last_ts;
    cr_assert_leq(first.report.rows, SOURCE_KEYS + 250);
    write_for(250);
    cr_assert_gt(oldest_base_ts(), ts);
    ts = source.last_ts;
    START(.continuous = true, .full = true);
    write_for(250);
    cr_assert_gt(oldest_base_ts(), ts);
    expect_restorable(ts);
}

static uint64_t manifests(void) {
    return backup_archive_catalog(first.archive)->last_manifest;
}

static void rest_for(uint64_t ms) {
    for (; ms > 0; ms--)
        step();
}

/* The interval is 20 ms, and the longest rest twenty of them. */
Test(backup_agent, rests_while_nothing_is_written_and_wakes_at_the_first_write) {
    follow();
    rest_for(2000);
    const uint64_t before = manifests();
    rest_for(4000);
    cr_assert(manifests() >= before + 9 && manifests() <= before + 11);
    const uint64_t last = manifests();
    UNTIL(manifests() > last);
    const uint64_t ts = source_put(0);
    rest_for(60);
    cr_assert_geq(first.report.moment_ts, ts);
}

Test(backup_agent, a_roll_call_ends_the_rest_once) {
    follow();
    rest_for(2000);
    uint64_t last = manifests();
    UNTIL(manifests() > last);
    struct buf call = {0};
    encode_u64(&call, backup_archive_catalog(first.archive)->newest_ts + MS_TS(30));
    memory_objects_set(store, BACKUP_ROLL_CALL_NAME, slice_from_buf(&call));
    buf_done(&call);
    last = manifests();
    rest_for(200);
    cr_assert_geq(manifests(), last + 3);
    rest_for(2000);
    last = manifests();
    rest_for(2000);
    cr_assert_leq(manifests(), last + 6, "a call that nobody answers must not keep it awake");
}

Test(backup_agent, makes_a_last_cut_when_it_is_stopped) {
    follow();
    uint64_t ts = source_put(3);
    backup_agent_stop(first.agent);
    expect_end(STATUS_OK);
    cr_assert_geq(first.report.moment_ts, ts);
    cr_assert_eq(source.hold.state, HISTORY_HOLD_ACTIVE);
}

Test(backup_agent, fails_when_its_hold_expires_and_then_takes_a_new_base) {
    follow();
    source.hold.state = HISTORY_HOLD_EXPIRED;
    expect_end(STATUS_COMPACTED);
    uint64_t ts = first.report.moment_ts;
    write_for(100);
    follow();
    cr_assert_eq(first.report.gap_ts, ts);
    expect_to_catch_up(&first);
    expect_restorable(ts);
}

Test(backup_agent, leaves_the_backup_to_the_last_claim_whoever_has_the_hold) {
    follow();
    start(&second, (struct backup_agent_config){.continuous = true, .cut_us = 20000});
    write_for(100);
    expect_end(STATUS_LOCKED);
    source.hold.generation++; /* a late request of the first agent */
    write_for(100);
    expect_to_catch_up(&second);
}

Test(backup_agent, takes_no_history_from_an_agent_that_claimed_later) {
    START();
    while (!backup_archive_catalog(first.archive)->last_manifest) {
        tick(&first);
        source_step();
        settle(store);
    }
    struct process paused = first;
    first = (struct process){0};
    follow();
    kill_process(&first);
    first = paused;
    expect_end(STATUS_LOCKED);
    follow();
    cr_assert_eq(first.report.gap_ts, 0);
}

Test(backup_agent, adds_no_changes_of_a_cluster_that_was_set_back) {
    static struct source copy;
    source.history_ms = 10000;
    follow();
    copy = source;
    write_for(30);
    expect_to_catch_up(&first);
    UNTIL(source.hold.ts == first.report.moment_ts);
    source.row_count = copy.row_count;
    source.hold = copy.hold;
    memcpy(source.note, copy.note, sizeof source.note);
    expect_end(STATUS_COMPACTED);
    START(.bytes_per_s = 100 * SOURCE_ROW_BYTES);
    UNTIL(first.report.stored_bytes || first.report.over);
    START();
    expect_end(STATUS_OK);
}

static void run_at_random(void) {
    struct prng *prng = &source.prng;
    struct backup_agent_config config = {.keeps_history = true, .base_age_ms = 150};
    config.continuous = prng_below(prng, 2);
    config.full = prng_below(prng, 4) == 0;
    config.cut_us = prng_between(prng, 1000, 30000);
    config.bytes_per_s = prng_below(prng, 2) * 1000 * SOURCE_ROW_BYTES;
    start(&first, config);
    write_for(prng_below(prng, 250));
    cr_assert_eq(first.report.gap_ts, 0);
}

Test(backup_agent, leaves_no_gap_and_no_wrong_moment_after_kills_and_faults) {
    for (uint64_t seed = 1; seed <= 10; seed++) {
        tear_down();
        set_up_from(seed);
        if (seed % 2) use_many_ranges();
        store->faults =
            (struct memory_faults){.refused = .01, .reply_lost = .01, .delay_us_max = 2000};
        source.replies_lost = .1;
        for (int i = 0; i < 8; i++)
            run_at_random();
        START();
        expect_end(STATUS_OK);
        struct backup_windows windows =
            backup_catalog_windows(backup_archive_catalog(first.archive));
        cr_assert_eq(windows.count, 1);
        for (int i = 0; i < 8; i++)
            expect_restorable(
                prng_between(&source.prng, windows.items[0].first_ts, windows.items[0].last_ts));
        memory_free(windows.items);
    }
}

/* ---- before the claim ---- */

#define PLACE 5U

static void follow_with_second(void) {
    start(&second,
          (struct backup_agent_config){.place = PLACE, .continuous = true, .cut_us = 20000});
    expect_to_catch_up(&second);
}

Test(backup_agent, a_single_run_takes_its_moment_from_a_resting_continuous_backup) {
    follow_with_second();
    rest_for(15000);
    const uint64_t ts = source.last_ts;
    START(.place = PLACE);
    expect_end(STATUS_OK);
    cr_assert(first.report.moment_ts >= ts && first.report.rows == 0);
    expect_to_catch_up(&second);
}

Test(backup_agent, a_single_run_replaces_a_crashed_backup_and_leaves_it_no_gap) {
    follow_with_second();
    kill_process(&second);
    START(.place = PLACE);
    UNTIL(first.report.awaits_continuous);
    expect_end(STATUS_OK);
    write_for(200);
    follow_with_second();
    cr_assert_eq(second.report.gap_ts, 0);
}

Test(backup_agent, nobody_waits_for_a_backup_that_has_stopped_and_a_restart_never_waits) {
    const uint64_t began_us = source.now_us;
    follow_with_second();
    follow_with_second();
    backup_agent_stop(second.agent);
    UNTIL(second.report.over);
    START(.place = PLACE);
    expect_end(STATUS_OK);
    cr_assert_lt(source.now_us - began_us, 2000000);
    cr_assert(!first.report.warnings && source.hold.state == HISTORY_HOLD_RELEASED);
}

static void damage_manifest(uint64_t number, bool is_removed) {
    if (is_removed)
        memory_objects_erase(store, backup_manifest_name(number).text);
    else
        memory_objects_find(store, backup_manifest_name(number).text)->data[20] ^= 1;
}

/* Whichever manifest it is, a claim too, and wherever the runs after it are killed. */
Test(backup_agent, goes_on_after_any_damaged_manifest_and_claims_no_lost_moment) {
    for (uint64_t seed = 1; seed <= 60; seed++) {
        tear_down();
        set_up_from(seed);
        use_many_ranges();
        follow_with_second();
        follow_with_second();
        const uint64_t count = backup_archive_catalog(second.archive)->last_manifest;
        kill_process(&second);
        damage_manifest(1 + prng_below(&source.prng, count), seed % 2);
        for (int run = 0; run < 3; run++) {
            const uint64_t kind = prng_below(&source.prng, 4);
            START(.place = PLACE, .accepts_loss = true, .takes_over = true, .keeps_history = true,
                  .continuous = kind < 2, .full = kind == 3);
            write_for(prng_below(&source.prng, 40));
            if (first.report.moment_ts) expect_restorable(first.report.moment_ts);
        }
        UNTIL(first.report.moment_ts);
        expect_restorable(first.report.moment_ts);
    }
}

Test(backup_agent, passes_a_damaged_last_manifest_only_if_that_was_an_agents) {
    START(.place = PLACE);
    expect_end(STATUS_OK);
    damage_manifest(manifests(), false);
    source.hold.progress_ts = 0;
    START(.place = PLACE);
    expect_end(STATUS_MISMATCH);
    START(.place = PLACE, .accepts_loss = true);
    expect_end(STATUS_OK);
    follow_with_second();
    expect_to_catch_up(&second);
    UNTIL(source.hold.progress_ts == second.report.moment_ts);
    damage_manifest(backup_archive_catalog(second.archive)->last_manifest, false);
    follow_with_second();
    cr_assert_not_null(second.report.warnings);
}

Test(backup_agent, tells_of_an_old_standby_until_that_has_long_been_silent) {
    const struct backup_name name =
        backup_bookmark_name((struct backup_bookmark){3, source.last_ts});
    memory_objects_set(store, name.text, SLICE_LITERAL("\n"));
    follow_with_second();
    cr_assert_eq(backup_note_decode(source.hold.note).standby_id, 3);
    source.now_us += BACKUP_STANDBY_SILENCE_MS * 1000;
    UNTIL(backup_note_decode(source.hold.note).standby_id == 0);
}

Test(backup_agent, a_note_is_read_whole_or_as_its_timestamp_whatever_follows_it) {
    for (size_t len = sizeof(uint64_t); len <= 40; len++) {
        struct buf bytes = {0}, again = {0};
        while (bytes.len < len)
            encode_u8(&bytes, prng_between(&source.prng, 1, 255));
        const struct backup_note note = backup_note_decode(slice_from_buf(&bytes));
        backup_note_encode(&again, &note);
        cr_assert_eq(again.len, len < 32 ? sizeof(uint64_t) : 32);
        cr_assert(slice_has_prefix(slice_from_buf(&bytes), slice_from_buf(&again)));
        buf_done(&bytes);
        buf_done(&again);
    }
}
