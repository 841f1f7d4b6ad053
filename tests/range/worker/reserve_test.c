/* The way out of a full cluster (range/worker/reserve.c). */
#include <criterion/criterion.h>

#include "base/log.h"
#include "range/disk_room.h"
#include "tests/range/harness/cluster.h"

#define SECOND UINT64_C(1000000)

static struct cluster *cluster;

static void start(uint64_t retention_ms) {
    struct cluster_config config = cluster_config_default(5);
    config.workers = 2;
    config.retention_ms = retention_ms;
    log_set_level(LOG_NONE);
    cluster = cluster_new(&config);
    cr_assert_neq(cluster_wait_leader(cluster, 1), 0);
}

static void stop(void) {
    cluster_free(cluster);
}

TestSuite(range_reserve, .fini = stop, .timeout = 60);

static void set_room(uint64_t node, enum range_room room) {
    range_store_set_room(cluster_store(cluster, node), room, SLICE_LITERAL("the disk is full"));
}

static void set_all(enum range_room room) {
    for (uint64_t node = 1; node <= 3; node++)
        set_room(node, room);
    cluster_run_us(cluster, SECOND);
}

static enum range_reply_code ask(enum txn_op_kind kind) {
    struct txn_op ops[] = {
        {.kind = TXN_OP_DELETE, .key = SLICE_LITERAL("old")},
        {.kind = kind, .key = SLICE_LITERAL("key"), .minimum = INT64_MIN, .maximum = INT64_MAX}};
    struct buf command = cluster_command(&(struct txn_command){.op_count = 2, .ops = ops});
    const struct range_request request = {.kind = RANGE_WRITE,
                                          .range_id = 1,
                                          .timeout_us = SECOND,
                                          .command = slice_from_buf(&command)};
    struct cluster_call *call = cluster_send(cluster, cluster_wait_leader(cluster, 1), &request);
    cr_assert(cluster_await(cluster, call, 3 * SECOND));
    enum range_reply_code code = call->reply.code;
    cluster_call_free(cluster, call);
    buf_done(&command);
    return code;
}

Test(range_reserve, only_deletions_use_its_upper_half_and_nothing_its_end) {
    struct buf value = {0};
    start(0);
    cr_assert_eq(ask(TXN_OP_PUT), RANGE_REPLY_OK);
    set_all(RANGE_ROOM_SCARCE);
    cr_assert_eq(ask(TXN_OP_PUT), RANGE_REPLY_UNAVAILABLE);
    cr_assert_eq(ask(TXN_OP_INSERT), RANGE_REPLY_UNAVAILABLE);
    cr_assert_eq(ask(TXN_OP_ADD), RANGE_REPLY_UNAVAILABLE);
    cr_assert_eq(ask(TXN_OP_DELETE), RANGE_REPLY_OK);
    cr_assert_not(cluster_read(cluster, 1, SLICE_LITERAL("key"), &value));
    cr_assert(cluster_converge(cluster, SECOND));
    set_all(RANGE_ROOM_NONE);
    cr_assert_eq(ask(TXN_OP_DELETE), RANGE_REPLY_UNAVAILABLE);
    buf_done(&value);
}

static void spare_everywhere(uint64_t bytes) {
    for (uint64_t node = 1; node <= 3; node++)
        range_store_set_disk_room(cluster_store(cluster, node),
                                  (struct range_disk_room){.spare_bytes = bytes});
}

Test(range_reserve, very_full_disks_take_a_ration_of_deletions_in_each_retention) {
    start(1000);
    uint64_t ts = cluster_lock(cluster, 1, SLICE_LITERAL("locked"));
    spare_everywhere(4000);
    set_all(RANGE_ROOM_NONE);
    cr_assert_eq(ask(TXN_OP_PUT), RANGE_REPLY_UNAVAILABLE);
    cr_assert_eq(ask(TXN_OP_DELETE), RANGE_REPLY_OK);
    for (int count = 0; ask(TXN_OP_DELETE) == RANGE_REPLY_OK; count++)
        cr_assert_lt(count, 20);
    cluster_release(cluster, 1, SLICE_LITERAL("locked"), ts);
    cluster_run_us(cluster, 10 * SECOND);
    cr_assert_eq(ask(TXN_OP_DELETE), RANGE_REPLY_UNAVAILABLE);
    cluster_run_us(cluster, 25 * SECOND);
    cr_assert_eq(ask(TXN_OP_DELETE), RANGE_REPLY_OK);
    cr_assert(cluster_converge(cluster, SECOND));
}

Test(range_reserve, a_very_full_follower_takes_deletions_and_no_data) {
    start(0);
    spare_everywhere(1000000);
    set_room((cluster_leader(cluster, 1) % 3) + 1, RANGE_ROOM_NONE);
    cluster_run_us(cluster, SECOND);
    cr_assert_eq(ask(TXN_OP_DELETE), RANGE_REPLY_OK);
    cr_assert(cluster_converge(cluster, SECOND));
    cr_assert_eq(ask(TXN_OP_PUT), RANGE_REPLY_OK);
    cr_assert_not(cluster_converge(cluster, SECOND));
    /* No more data can follow now, so this is no longer in the way. */
    set_all(RANGE_ROOM_NONE);
    cr_assert_eq(ask(TXN_OP_DELETE), RANGE_REPLY_OK);
    cr_assert(cluster_converge(cluster, SECOND));
}

Test(range_reserve, a_transaction_ends_when_deletions_have_used_their_part) {
    start(0);
    uint64_t ts = cluster_lock(cluster, 1, SLICE_LITERAL("locked"));
    set_all(RANGE_ROOM_TIGHT);
    cr_assert_eq(ask(TXN_OP_DELETE), RANGE_REPLY_UNAVAILABLE);
    cluster_release(cluster, 1, SLICE_LITERAL("locked"), ts);
    cr_assert_eq(cluster_read_number(cluster, 1, SLICE_LITERAL("locked")), 1);
}

/* Else they would fill up until they take no deletion either. */
Test(range_reserve, a_leader_with_room_spares_the_reserve_of_a_majority) {
    start(0);
    uint64_t first = cluster_leader(cluster, 1) % 3 + 1, second = first % 3 + 1;
    set_room(first, RANGE_ROOM_SCARCE);
    cluster_run_us(cluster, SECOND / 10);
    cr_assert_eq(ask(TXN_OP_PUT), RANGE_REPLY_OK);
    set_room(second, RANGE_ROOM_SCARCE);
    for (int i = 0; i < 20; i++) {
        cluster_run_us(cluster, SECOND / 4);
        cr_assert_eq(ask(TXN_OP_PUT), RANGE_REPLY_UNAVAILABLE);
    }
    cr_assert_eq(ask(TXN_OP_DELETE), RANGE_REPLY_OK);
    set_room(second, RANGE_ROOM_ROOMY);
    cluster_run_us(cluster, 2 * SECOND + SECOND / 10);
    cr_assert_eq(ask(TXN_OP_PUT), RANGE_REPLY_OK);
}

Test(range_reserve, a_leader_with_room_stops_deletions_before_a_majority_takes_no_entries) {
    start(0);
    uint64_t ts = cluster_lock(cluster, 1, SLICE_LITERAL("locked"));
    uint64_t first = cluster_leader(cluster, 1) % 3 + 1, second = first % 3 + 1;
    set_room(first, RANGE_ROOM_TIGHT);
    set_room(second, RANGE_ROOM_TIGHT);
    cluster_run_us(cluster, SECOND / 10);
    cr_assert_eq(ask(TXN_OP_DELETE), RANGE_REPLY_UNAVAILABLE);
    cluster_release(cluster, 1, SLICE_LITERAL("locked"), ts);
    set_room(second, RANGE_ROOM_SCARCE);
    cluster_run_us(cluster, SECOND);
    cr_assert_eq(ask(TXN_OP_DELETE), RANGE_REPLY_OK);
}

Test(range_reserve, a_silent_voter_has_no_room) {
    start(0);
    uint64_t first = cluster_leader(cluster, 1) % 3 + 1;
    set_room(first, RANGE_ROOM_SCARCE);
    cluster_kill(cluster, first % 3 + 1);
    cluster_run_us(cluster, SECOND);
    cr_assert_eq(ask(TXN_OP_PUT), RANGE_REPLY_UNAVAILABLE);
    cr_assert_eq(ask(TXN_OP_DELETE), RANGE_REPLY_OK);
}

/* A step of the safe point takes 2 s here, and no leadership lasts so long. */
Test(range_reserve, history_is_given_up_while_leaderships_are_passed_around) {
    struct range_status before, after;
    start(16000);
    set_all(RANGE_ROOM_SCARCE);
    cr_assert_eq(ask(TXN_OP_DELETE), RANGE_REPLY_OK);
    cr_assert(cluster_status(cluster, cluster_wait_leader(cluster, 1), 1, &before));
    for (int i = 0; i < 20; i++) {
        uint64_t leader = cluster_wait_leader(cluster, 1);
        range_store_transfer(cluster_store(cluster, leader), 1, leader % 3 + 1);
        set_all(RANGE_ROOM_SCARCE);
    }
    cr_assert(cluster_status(cluster, cluster_wait_leader(cluster, 1), 1, &after));
    cr_assert_gt(after.last_commit_ts, before.last_commit_ts, "the safe point has passed it");
}
