/* Backups: damage is refused, and a restore hands out nothing twice. */
#include "placement/state/backup.h"

#include <criterion/criterion.h>

#include "placement/driver.h"
#include "placement/service/service.h"
#include "placement/state/plaintext.h"
#include "tests/memory_engine/memory_engine.h"

#define TAKEN_MS UINT64_C(1700000000000)
#define HOUR_MS 3600000u
#define MARGIN_MS 500u

static struct storage_engine *engine;
static struct storage_batch *batch;
static struct placement_backup backup;
static struct buf file, error;
static uint64_t member_id;
static struct slice name; /* of who joins */

static struct placement_outcome join(uint64_t node_id, uint8_t uuid) {
    struct placement_outcome outcome = {0};
    struct placement_command command = {.kind = PLACEMENT_REGISTER};
    command.registration = (struct placement_register_request){.cluster_id = 77,
                                                               .node_id = node_id,
                                                               .incarnation = 5,
                                                               .address = SLICE_LITERAL("a:1"),
                                                               .name = name,
                                                               .range_version = 1,
                                                               .uuid = {{uuid}}};
    placement_state_apply(&backup.state, &command, batch, &outcome);
    placement_state_check(&backup.state);
    return outcome;
}

static void setup(void) {
    log_set_level(LOG_NONE);
    engine = memory_engine_new();
    batch = storage_batch_new(engine);
    backup = (struct placement_backup){.term = 3, .wall_ms = TAKEN_MS};
    placement_state_init(&backup.state);
    backup.state.cluster_id = 77;
    backup.state.timestamp_bound = (TAKEN_MS + 3000) << PLACEMENT_TIMESTAMP_COUNTER_BITS;
    cr_assert_eq(join(0, 1).node_id, 1);
    placement_backup_encode(&backup, &file);
}

static void teardown(void) {
    placement_state_done(&backup.state);
    storage_batch_free(batch);
    storage_close(engine);
    buf_done(&file);
    buf_done(&error);
}

TestSuite(placement_backup, .init = setup, .fini = teardown);

static enum status decode(size_t len) {
    placement_state_done(&backup.state);
    return placement_backup_decode(slice_make(file.data, len), &backup, &error);
}

static enum status restore_at(uint64_t wall_ms) {
    cr_assert_eq(decode(file.len), STATUS_OK);
    storage_batch_clear(batch);
    return placement_backup_restore(&backup, &(struct placement_restore){wall_ms, MARGIN_MS},
                                    engine, batch, &error, &member_id);
}

Test(placement_backup, any_damage_is_refused) {
    for (size_t at = 0; at < file.len; at++) {
        cr_assert_eq(decode(at), STATUS_CORRUPTION);
        file.data[at] ^= 1;
        cr_assert_eq(decode(file.len), STATUS_CORRUPTION, "byte %zu", at);
        file.data[at] ^= 1;
    }
}

static uint64_t plaintext_expiry_after_restore(uint64_t expiry_ms, uint64_t wall_ms) {
    cr_assert_eq(decode(file.len), STATUS_OK);
    backup.state.range_version = backup.state.nodes[0].range_version = CLUSTER_VERSION_NEWEST;
    backup.state.plaintext_expiry_ms = expiry_ms;
    buf_clear(&file);
    placement_backup_encode(&backup, &file);
    cr_assert_eq(restore_at(wall_ms), STATUS_OK);
    return backup.state.plaintext_expiry_ms;
}

/* The lost placement may have admitted plaintext, or granted leases, since its backup. */
Test(placement_backup, what_it_says_of_plaintext_is_not_trusted) {
    const uint64_t soon_ms = TAKEN_MS + HOUR_MS;
    const uint64_t late_ms = TAKEN_MS + PLACEMENT_PLAINTEXT_EXPIRY_MS;
    cr_assert_geq(plaintext_expiry_after_restore(PLACEMENT_PLAINTEXT_NEVER, soon_ms),
                  soon_ms + PLACEMENT_PLAINTEXT_EXPIRY_MS);
    cr_assert_eq(plaintext_expiry_after_restore(0, soon_ms), 0);
    cr_assert_geq(plaintext_expiry_after_restore(0, late_ms),
                  late_ms + PLACEMENT_PLAINTEXT_EXPIRY_MS);
}

Test(placement_backup, join_tokens_do_not_come_back) {
    backup.state.join_tokens.count = 1;
    buf_clear(&file);
    placement_backup_encode(&backup, &file);
    cr_assert_eq(restore_at(TAKEN_MS), STATUS_OK);
    cr_expect_eq(backup.state.join_tokens.count, 0);
}

Test(placement_backup, the_restored_member_is_ahead_of_the_lost_ones) {
    struct placement_config config;
    struct placement_driver *driver = NULL;
    cr_assert_eq(restore_at(TAKEN_MS + HOUR_MS), STATUS_OK);
    cr_assert_eq(storage_write(engine, batch, STORAGE_SYNCED), STATUS_OK);
    placement_config_defaults(&config);
    config.member_id = member_id;
    config.member_count = 0;
    cr_assert_eq(placement_driver_open(&config, engine, &(struct placement_transport){0},
                                       clock_system(), 1, &error, &driver),
                 STATUS_OK);
    cr_expect_eq(driver->state.timestamp_bound >> PLACEMENT_TIMESTAMP_COUNTER_BITS,
                 TAKEN_MS + 3000 + HOUR_MS + MARGIN_MS);
    cr_expect_gt(driver->state.next_range_id, 3600 * PLACEMENT_RANGE_IDS_BATCH);
    cr_expect_gt(driver->state.next_node_id, 3600);
    cr_expect_gt(driver->state.book_version, 3600);
    cr_expect_gt(raft_term(driver->raft), 3600);
    cr_expect_not(placement_driver_knows_member(driver, 3600));
    placement_driver_free(driver);
    cr_expect_eq(restore_at(TAKEN_MS + HOUR_MS), STATUS_EXISTS);
}

Test(placement_backup, a_clock_before_the_backup_is_refused) {
    cr_assert_eq(restore_at(TAKEN_MS - 1), STATUS_MISMATCH);
}

Test(placement_backup, a_node_that_joined_later_keeps_its_id) {
    cr_assert_eq(join(2, 2).status, STATUS_MISMATCH);
    cr_assert_eq(restore_at(TAKEN_MS), STATUS_OK);
    uint64_t fresh = join(0, 9).node_id;
    cr_assert_gt(fresh, 3);
    cr_assert_eq(join(2, 2).node_id, 2);
    cr_assert_eq(join(2, 3).status, STATUS_EXISTS);
    cr_assert_eq(join(3, 2).status, STATUS_MISMATCH);
    cr_assert_eq(join(fresh + 1, 4).status, STATUS_MISMATCH);
}

static enum status apply(struct placement_command command) {
    struct placement_outcome outcome = {0};
    placement_state_apply(&backup.state, &command, batch, &outcome);
    placement_state_check(&backup.state);
    return outcome.status;
}

static void back_up_and_restore(void) {
    buf_clear(&file);
    placement_backup_encode(&backup, &file);
    cr_assert_eq(restore_at(TAKEN_MS), STATUS_OK);
    placement_state_check(&backup.state);
}

Test(placement_backup, no_replica_is_born_twice) {
    backup.state.replication_factor = backup.state.birth_nodes = 1;
    cr_assert_eq(apply((struct placement_command){.kind = PLACEMENT_BIRTH}), STATUS_OK);
    cr_assert_eq(backup.state.unconfirmed, 1);
    back_up_and_restore();
    cr_assert_eq(backup.state.unconfirmed, 0);
}

/* A refusal would stop a node that serves. */
Test(placement_backup, a_later_node_with_its_predecessors_name_is_taken_back) {
    name = SLICE_LITERAL("db2");
    cr_assert_eq(join(0, 2).node_id, 2);
    back_up_and_restore();
    cr_assert_eq(join(3, 3).status, STATUS_OK);
    cr_assert_eq(join(3, 3).status, STATUS_OK, "and when it asks again");
    cr_assert_eq(placement_state_node(&backup.state, 3)->name.len, 0);
    cr_assert_eq(join(0, 4).status, STATUS_EXISTS);
}

Test(placement_backup, a_later_node_can_be_given_up) {
    const struct placement_command give_up = {
        .kind = PLACEMENT_NODE_SET,
        .node = {.node_id = 2, .field = PLACEMENT_NODE_STATE, .state = PLACEMENT_NODE_GONE}};
    cr_assert_eq(apply(give_up), STATUS_MISMATCH);
    back_up_and_restore();
    cr_assert_eq(apply(give_up), STATUS_OK);
    back_up_and_restore();
    cr_assert_eq(join(2, 2).status, STATUS_MISMATCH);
}
