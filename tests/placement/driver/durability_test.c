/* What a member syncs before it speaks, and when it has to stop. */
#include <sys/wait.h>
#include <unistd.h>

#include "base/assert.h"
#include "placement/driver/internal.h"
#include "raft/message_codec.h"
#include "tests/placement/harness/calls.h"

#define STOPPED 42

static const char *expected_reason;

TestSuite(placement_durability, .init = calls_begin, .fini = calls_end);

static void stop(const char *reason) {
    _exit(strstr(reason, expected_reason) ? STOPPED : 1);
}

static void assert_stops(void (*event)(void), const char *reason) {
    int status;
    pid_t child = fork();
    cr_assert_geq(child, 0);
    if (child == 0) {
        expected_reason = reason;
        fatal_set_handler(stop);
        event();
        _exit(0);
    }
    cr_assert_eq(waitpid(child, &status, 0), child);
    cr_assert(WIFEXITED(status) && WEXITSTATUS(status) == STOPPED, "%s", reason);
}

/* From the leader to its first follower, which is returned. */
static struct placement_driver *tell(struct raft_message message) {
    struct buf frame = {0};
    message.from = driver->config.member_id;
    message.to = follower(0)->id;
    encode_u8(&frame, PLACEMENT_FRAME_VERSION);
    encode_u64(&frame, group.wall_ms);
    raft_encode_message(&frame, &message);
    ASSERT(!placement_driver_message(follower(0)->driver, message.from, slice_from_buf(&frame),
                                     group.now_us));
    buf_done(&frame);
    return follower(0)->driver;
}

static void propose(void) {
    ASSERT(!placement_driver_propose(driver, &(struct placement_command){.kind = PLACEMENT_EXTEND},
                                     NULL));
}

static void sync_fails(void) {
    propose();
    memory_engine_fail(driver->engine, MEMORY_ENGINE_SYNC, 0, STATUS_IO);
    placement_driver_run(driver, group.now_us);
}

static void write_of_effects_fails(void) {
    propose();
    memory_engine_fail(driver->engine, MEMORY_ENGINE_WRITE, 1, STATUS_IO);
    group_settle(&group);
}

Test(placement_durability, a_failed_write_stops_the_member) {
    assert_stops(sync_fails, "writing its log failed");
    assert_stops(write_of_effects_fails, "writing what was applied failed");
}

static enum raft_entry_kind garbage_kind;

static void garbage_is_committed(void) {
    const struct raft_entry entry = {
        {.term = driver->serving_term, .index = driver->applied.index + 1},
        garbage_kind,
        payload_copy(TEXT("garbage"))};
    placement_driver_apply(driver, &entry, 1);
    payload_unref(entry.payload);
}

Test(placement_durability, an_unreadable_entry_is_never_skipped) {
    garbage_kind = RAFT_ENTRY_NORMAL;
    assert_stops(garbage_is_committed, "cannot be applied");
    garbage_kind = RAFT_ENTRY_CONF_CHANGE;
    assert_stops(garbage_is_committed, "cannot be applied");
}

static void commit_is_beyond_the_log(void) {
    tell((struct raft_message){
        .kind = RAFT_MSG_HEARTBEAT, .term = driver->serving_term, .commit = last_index() + 1});
}

Test(placement_durability, a_member_that_has_lost_entries_stops) {
    assert_stops(commit_is_beyond_the_log, "its log contradicts");
}

Test(placement_durability, a_vote_is_synced_before_it_is_sent) {
    struct placement_driver *voter = tell((struct raft_message){.kind = RAFT_MSG_VOTE,
                                                                .force = true,
                                                                .term = driver->serving_term + 1,
                                                                .log = raft_last_id(driver->raft)});
    cr_assert(placement_driver_turn(voter, group.now_us));
    cr_assert_eq(group.message_count, 0);
    cr_assert_eq(storage_write(voter->engine, placement_driver_batch(voter), STORAGE_SYNCED),
                 STATUS_OK);
    placement_driver_synced(voter, group.now_us);
    cr_assert_eq(group.message_count, 1);
    cr_assert_eq(memory_engine_unsynced_writes(voter->engine), 0, "it is written once");
}

/* As when a snapshot comes in the same turn as the entry at its index. */
Test(placement_durability, the_last_entry_of_a_snapshot_is_not_applied_again) {
    struct placement_driver *other = follower(0)->driver;
    group_run(&group, 60000);
    uint64_t next_range_id = other->state.next_range_id;
    struct buf bytes = {0};
    placement_command_encode(
        &bytes, &(struct placement_command){.kind = PLACEMENT_RANGE_IDS, .range_id_count = 1});
    struct raft_entry entry = {{.term = driver->serving_term, .index = last_index() + 1},
                               RAFT_ENTRY_NORMAL,
                               payload_copy(slice_from_buf(&bytes))};
    tell((struct raft_message){.kind = RAFT_MSG_APPEND,
                               .term = driver->serving_term,
                               .log = raft_last_id(other->raft),
                               .entry_count = 1,
                               .entries = &entry});
    placement_driver_run(other, group.now_us);
    other->applied = entry.id;
    tell((struct raft_message){
        .kind = RAFT_MSG_HEARTBEAT, .term = entry.id.term, .commit = entry.id.index});
    placement_driver_run(other, group.now_us);
    cr_assert(raft_commit_index(other->raft) == entry.id.index &&
              other->state.next_range_id == next_range_id);
    payload_unref(entry.payload);
    buf_done(&bytes);
}

/* The founders are in no entry, so a newcomer must not be given the log from its start. */
Test(placement_durability, the_first_entry_goes_with_a_change_in_the_middle_of_a_batch) {
    const struct raft_conf_change change = {.count = 1,
                                            .changes = {{.kind = RAFT_CONF_ADD_LEARNER, .id = 4}}};
    cr_assert_eq(raft_propose_conf_change(driver->raft, &change, NULL), STATUS_OK);
    propose();
    group_settle(&group);
    cr_assert_eq(driver->log_base.index, 1);
}
