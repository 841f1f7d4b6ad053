/* Opening a member: configurations, damaged directories, failing disks, restores. */
#include "placement/state/backup.h"
#include "tests/placement/harness/calls.h"
#include "tests/placement/harness/same_state.h"

static struct storage_engine *engine;
static struct storage_batch *batch;
static struct placement_config config;
static struct placement_driver *opened;
static struct buf bytes;

static void setup(void) {
    calls_begin();
    engine = memory_engine_new();
    batch = storage_batch_new(engine);
    placement_config_defaults(&config);
}

static void teardown(void) {
    placement_driver_free(opened);
    storage_batch_free(batch);
    storage_close(engine);
    buf_done(&bytes);
    calls_end();
}

TestSuite(placement_recovery, .init = setup, .fini = teardown);

static enum status open_member(void) {
    struct buf error = {0};
    placement_driver_free(opened);
    opened = NULL;
    enum status status = placement_driver_open(&config, engine, &(struct placement_transport){0},
                                               &group.clock, group.now_us, &error, &opened);
    cr_assert_eq(status != STATUS_OK, error.len > 0);
    buf_done(&error);
    return status;
}

static void form(void) {
    cr_assert_eq(open_member(), STATUS_OK);
    placement_driver_run(opened, group.now_us);
    cr_assert_not(placement_driver_pending(opened));
    placement_driver_run(opened, group.now_us);
    cr_assert(opened->state.cluster_id);
}

static void write_batch(void) {
    cr_assert_eq(storage_write(engine, batch, STORAGE_SYNCED), STATUS_OK);
    storage_batch_clear(batch);
}

Test(placement_recovery, every_field_of_the_configuration_is_checked) {
    struct placement_config bad[15];
    memcpy(config.members, (uint64_t[]){5, 3, 1, 4, 2}, sizeof(config.members));
    config.member_count = 5;
    config.birth_nodes = PLACEMENT_NODES_MAX;
    config.initial_ranges = PLACEMENT_INITIAL_RANGES_MAX;
    config.split_keys = "";
    for (size_t i = 0; i < COUNT(bad); i++)
        bad[i] = config;
    cr_assert_eq(open_member(), STATUS_OK);
    cr_assert_eq(opened->split_key_count, PLACEMENT_INITIAL_RANGES_MAX - 1);
    for (uint32_t i = 0; i < 5; i++)
        cr_assert_eq(opened->conf.voters.ids[i], i + 1);
    bad[0].members[4] = 5;
    bad[1].member_id = bad[1].member_count = 0;
    bad[2].member_count = 4;
    bad[3].member_count = 7;
    bad[4].replication_factor = PLACEMENT_REPLICAS_MAX + 1;
    bad[5].birth_nodes++;
    bad[6].initial_ranges++;
    bad[7].tick_us = 0;
    bad[8].heartbeat_ticks = 0;
    bad[9].election_ticks = config.heartbeat_ticks;
    bad[10].timestamp_window_ms = 0;
    bad[11].silence_ms = 0;
    bad[12].settings.replace_after_ms = 0;
    bad[13].node_heartbeat_ms = 0;
    bad[14].member_id = 6;
    for (size_t i = 0; i < COUNT(bad); i++) {
        config = bad[i];
        cr_assert_eq(open_member(), STATUS_INVALID, "configuration %zu", i);
    }
}

Test(placement_recovery, a_directory_has_its_owner_from_the_first_start_on) {
    cr_assert_eq(open_member(), STATUS_OK);
    memory_engine_crash(engine, 0);
    config.member_id = config.members[0] = 2;
    cr_assert_eq(open_member(), STATUS_MISMATCH);
    config.member_id = config.members[0] = 1;
    cr_assert_eq(open_member(), STATUS_OK);
}

static void open_with_each_fault(unsigned operations) {
    for (uint64_t countdown = 0;; countdown++) {
        memory_engine_crash(engine, memory_engine_unsynced_writes(engine));
        memory_engine_fail(engine, operations, countdown, STATUS_IO);
        enum status status = open_member();
        cr_assert_eq(status, memory_engine_failed(engine) ? STATUS_IO : STATUS_OK);
        if (status == STATUS_OK) break;
    }
    memory_engine_fail_after(engine, 0, STATUS_OK);
}

Test(placement_recovery, a_failed_read_is_not_taken_for_an_empty_directory) {
    open_with_each_fault(MEMORY_ENGINE_READ);
    open_with_each_fault(MEMORY_ENGINE_READ);
}

Test(placement_recovery, a_failed_first_write_is_told) {
    open_with_each_fault(MEMORY_ENGINE_WRITE);
}

Test(placement_recovery, a_damaged_apply_state_is_refused) {
    form();
    const struct raft_log log = opened->host.log;
    cr_assert_eq(raft_log_get_state(&log, RAFT_LOG_APPLY_STATE, &bytes), STATUS_OK);
    size_t whole = bytes.len;
    encode_u8(&bytes, 0);
    for (size_t len = 0; len <= bytes.len; len++) {
        raft_log_put_state(&log, batch, RAFT_LOG_APPLY_STATE, slice_make(bytes.data, len));
        write_batch();
        cr_assert_eq(open_member(), len == whole ? STATUS_OK : STATUS_CORRUPTION);
    }
    /* The version, the applied term and index, the compacted index. */
    static const size_t fields[] = {0, 2, 3, 5};
    for (size_t i = 0; i < COUNT(fields); i++) {
        bytes.data[fields[i]] ^= 64;
        raft_log_put_state(&log, batch, RAFT_LOG_APPLY_STATE, slice_make(bytes.data, whole));
        bytes.data[fields[i]] ^= 64;
        write_batch();
        cr_assert_eq(open_member(), STATUS_CORRUPTION);
    }
}

Test(placement_recovery, a_damaged_hard_state_is_not_taken_for_none) {
    cr_assert_eq(open_member(), STATUS_OK);
    raft_log_put_state(&opened->host.log, batch, RAFT_LOG_HARD_STATE, TEXT("\xff"));
    write_batch();
    cr_assert_neq(open_member(), STATUS_OK);
}

Test(placement_recovery, a_log_without_an_apply_state_is_refused) {
    struct raft_log log;
    cr_assert_eq(raft_log_open(&log, engine, PLACEMENT_RAFT_GROUP), STATUS_OK);
    raft_log_reset(&log, batch, 5);
    write_batch();
    cr_assert_eq(open_member(), STATUS_CORRUPTION);
}

Test(placement_recovery, a_damaged_record_is_not_hidden_by_good_ones_behind_it) {
    form();
    storage_batch_put(batch, STORAGE_META, TEXT("\0pm"), TEXT("\1"));
    write_batch();
    cr_assert_eq(open_member(), STATUS_CORRUPTION);
}

Test(placement_recovery, the_production_loop_syncs_before_it_answers) {
    struct result result;
    form();
    driver = opened;
    call_register(group_node(1), &result);
    group.now_us += 500; /* passes during the sync */
    placement_driver_run(opened, group.now_us - 500);
    cr_assert(result.id == 1 && opened->now_us == group.now_us);
    cr_assert_eq(storage_batch_count(opened->batch) + storage_batch_count(opened->effects), 0);
    memory_engine_crash(engine, 0);
    form();
    cr_assert_eq(opened->state.node_count, 1);
}

Test(placement_recovery, compaction_keeps_a_tail_and_is_bounded_per_turn) {
    const struct placement_command command = {.kind = PLACEMENT_EXTEND, .timestamp_bound = 1};
    config.log_entries_kept = 10;
    form();
    cr_assert_eq(opened->log_base.index, 0);
    for (int i = 0; i < 300; i++)
        cr_assert_eq(placement_driver_propose(opened, &command, NULL), STATUS_OK);
    placement_driver_run(opened, group.now_us);
    cr_assert_eq(opened->log_base.index, PLACEMENT_COMPACT_ENTRIES_MAX);
    for (uint64_t kept = 10; kept <= 20; kept++) {
        cr_assert_eq(placement_driver_propose(opened, &command, NULL), STATUS_OK);
        placement_driver_run(opened, group.now_us);
        cr_assert_eq(opened->applied.index - opened->log_base.index, kept);
    }
}

Test(placement_recovery, a_restore_skips_ahead_by_the_age_of_the_backup) {
    const uint64_t age_s = 5000;
    const struct placement_state *old = &driver->state;
    struct placement_backup backup = {0};
    announce_founders(PLACEMENT_COMMAND_VERSION);
    placement_backup_encode(
        &(struct placement_backup){.term = 7, .wall_ms = group.wall_ms + 60000, .state = *old},
        &bytes);
    cr_assert_eq(placement_backup_decode(slice_from_buf(&bytes), &backup, &driver->text),
                 STATUS_OK);
    struct placement_restore restore = {.wall_ms = 2 * backup.wall_ms, .margin_ms = 9};
    cr_assert_eq(
        placement_backup_restore(&backup, &restore, engine, batch, &bytes, &config.member_id),
        STATUS_MISMATCH);
    restore.wall_ms = backup.wall_ms + age_s * 1000;
    cr_assert_eq(
        placement_backup_restore(&backup, &restore, engine, batch, &bytes, &config.member_id),
        STATUS_OK);
    write_batch();
    assert_state_is_stored(&backup.state, engine);
    placement_state_done(&backup.state);
    config.member_count = 0;
    cr_assert_eq(open_member(), STATUS_OK);
    const struct placement_state *state = &opened->state;
    cr_assert_eq(state->timestamp_bound >> PLACEMENT_TIMESTAMP_COUNTER_BITS, restore.wall_ms + 9);
    cr_assert_gt(state->next_range_id, old->next_range_id + age_s * PLACEMENT_RANGE_IDS_BATCH);
    cr_assert_gt(state->next_node_id, old->next_node_id + age_s);
    cr_assert_gt(state->book_version, old->book_version + age_s * PLACEMENT_NODES_MAX);
    cr_assert(state->members.count == 0 && state->members.next_id > config.member_id);
    cr_assert(config.member_id > 3 + age_s && raft_term(opened->raft) > 7 + age_s);
    cr_assert_gt(opened->log_base.index, 0, "who joins must get a snapshot");
    form();
    cr_assert(placement_driver_may_answer(opened));
}

Test(placement_recovery, a_backup_of_a_newer_program_is_not_taken_for_damage) {
    /* The versions of the file and of its snapshot. */
    static const size_t versions_at[] = {26, 45};
    for (size_t i = 0; i < COUNT(versions_at); i++) {
        struct placement_backup backup = {0};
        placement_backup_encode(&(struct placement_backup){.state = driver->state}, &bytes);
        cr_assert_eq(bytes.data[versions_at[i]], 1);
        bytes.data[versions_at[i]]++;
        bytes.len -= sizeof(uint64_t);
        encode_u64(&bytes, checksum64(slice_from_buf(&bytes)));
        cr_assert_eq(placement_backup_decode(slice_from_buf(&bytes), &backup, &driver->text),
                     STATUS_UNSUPPORTED);
        placement_state_done(&backup.state);
    }
}

Test(placement_recovery, records_that_cannot_be_read_are_no_empty_state) {
    struct placement_state state;
    form();
    placement_state_init(&state);
    memory_engine_fail_after(engine, 0, STATUS_IO);
    cr_assert_eq(placement_state_load(&state, engine), STATUS_IO);
    placement_state_done(&state);
}
