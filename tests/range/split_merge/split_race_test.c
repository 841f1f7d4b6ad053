/* Splits that meet something else: reads and changes under way, followers that apply them late or
 * never, replicas that were removed or replaced meanwhile, leaders that are lost. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "base/log.h"
#include "range/metrics.h"
#include "range/worker/worker.h"
#include "tests/range/harness/cluster.h"

#define SECOND 1000000u
#define AWAY 3u /* the node that sleeps through it; never leads */

static void quiet(void) {
    log_set_level(LOG_NONE);
}

TestSuite(range_split_race, .init = quiet, .timeout = 60);

/* ---- asking ---- */

static void add(struct cluster *cluster, uint64_t range_id, const char *name) {
    struct buf command = cluster_add(cluster_key(1, name), 1, SLICE_EMPTY);
    cr_assert_eq(cluster_write(cluster, range_id, slice_from_buf(&command)).result, TXN_DONE);
    buf_done(&command);
}

static int64_t number(struct cluster *cluster, uint64_t range_id, const char *name) {
    return cluster_read_number(cluster, range_id, cluster_key(1, name));
}

static struct cluster_call *ask_to_split(struct cluster *cluster) {
    struct range_request request = {.kind = RANGE_SPLIT,
                                    .range_id = 1,
                                    .timeout_us = 2 * SECOND,
                                    .split_key = cluster_key(1, "m")};
    return cluster_send(cluster, cluster_wait_leader(cluster, 1), &request);
}

/* Returns the id of the right half. */
static uint64_t split(struct cluster *cluster) {
    struct cluster_call *call = ask_to_split(cluster);
    cr_assert(cluster_await(cluster, call, 3 * SECOND));
    cr_assert_eq(call->reply.code, RANGE_REPLY_OK);
    uint64_t right = call->reply.sibling->range_id;
    cluster_call_free(cluster, call);
    return right;
}

static struct cluster_call *ask_to_change(struct cluster *cluster, uint64_t range_id,
                                          enum range_replica_change_kind kind, uint64_t node) {
    struct range_replica_change change = {kind, node};
    struct range_request request = {.kind = RANGE_CHANGE_REPLICAS,
                                    .range_id = range_id,
                                    .timeout_us = SECOND,
                                    .change_count = 1,
                                    .changes = &change};
    return cluster_send(cluster, cluster_wait_leader(cluster, range_id), &request);
}

static void change(struct cluster *cluster, uint64_t range_id, enum range_replica_change_kind kind,
                   uint64_t node) {
    enum range_reply_code code = RANGE_REPLY_BUSY;
    for (int attempt = 0; attempt < 100 && code != RANGE_REPLY_OK; attempt++) {
        struct cluster_call *call = ask_to_change(cluster, range_id, kind, node);
        cr_assert(cluster_await(cluster, call, 2 * SECOND));
        code = call->reply.code;
        cluster_call_free(cluster, call);
        cluster_run_us(cluster, 20000);
    }
    cr_assert_eq(code, RANGE_REPLY_OK);
}

/* ---- clusters ---- */

struct lead_wait {
    struct cluster *cluster;
    uint64_t node;
};

static bool leads_elsewhere(void *ctx) {
    const struct lead_wait *wait = ctx;
    uint64_t leader = cluster_leader(wait->cluster, 1);
    if (leader == wait->node)
        range_store_transfer(cluster_store(wait->cluster, leader), 1, leader % 3 + 1);
    return leader != 0 && leader != wait->node;
}

/* Five nodes, the first three with a replica, of which AWAY does not lead. */
static struct cluster *cluster_of(struct cluster_config config) {
    config.nodes = 5;
    config.replicas = 3;
    struct cluster *cluster = cluster_new(&config);
    struct lead_wait wait = {cluster, AWAY};
    cr_assert(cluster_run_until(cluster, 5 * SECOND, leads_elsewhere, &wait));
    cluster_run_us(cluster, SECOND / 10); /* it has applied an entry of its term */
    return cluster;
}

static bool is_here(struct cluster *cluster, uint64_t node, uint64_t range_id) {
    struct range_status status;
    return cluster_status(cluster, node, range_id, &status);
}

/* ---- requests under way ---- */

/* A read that was sent to the whole range shows what there was, or is refused; it never finds the
 * other half's keys gone. */
static void read_while_split(bool lease_reads) {
    struct cluster_config config = cluster_config_default(1);
    config.delay_min_us = config.delay_max_us = 3000;
    config.lease_reads = lease_reads;
    struct cluster *cluster = cluster_of(config);
    struct cluster_call *calls[60], *asked = NULL;
    struct range_epoch whole = cluster_descriptor(cluster, 1)->epoch;
    int refused = 0;
    add(cluster, 1, "a");
    add(cluster, 1, "x");
    for (int i = 0; i < 60; i++) {
        struct slice key = cluster_key(1, i % 2 ? "a" : "x");
        struct range_request request = {.kind = RANGE_GET,
                                        .range_id = 1,
                                        .epoch = whole,
                                        .timeout_us = SECOND,
                                        .key_count = 1,
                                        .keys = &key};
        calls[i] = cluster_send(cluster, cluster_leader(cluster, 1), &request);
        if (i == 20) asked = ask_to_split(cluster);
        cluster_run_us(cluster, 500);
    }
    cr_assert(cluster_await(cluster, asked, SECOND));
    cr_assert_eq(asked->reply.code, RANGE_REPLY_OK);
    for (int i = 0; i < 60; i++) {
        cr_assert(cluster_await(cluster, calls[i], SECOND));
        if (calls[i]->reply.code == RANGE_REPLY_OK)
            cr_expect(slice_equal(calls[i]->reply.rows[0].value, SLICE_LITERAL("1")), "read %d", i);
        else
            cr_assert_eq(calls[i]->reply.code, RANGE_REPLY_STALE_EPOCH);
        refused += calls[i]->reply.code == RANGE_REPLY_STALE_EPOCH ? 1 : 0;
        cluster_call_free(cluster, calls[i]);
    }
    cr_assert(refused > 0 && refused < 60, "%d", refused);
    cluster_call_free(cluster, asked);
    cluster_free(cluster);
}

Test(range_split_race, reads_under_a_lease_are_served_or_refused) {
    read_while_split(true);
}

Test(range_split_race, reads_with_an_index_are_served_or_refused) {
    read_while_split(false);
}

/* One of them is first; the other is refused or made for what there is then, never half of each. */
Test(range_split_race, a_change_of_replicas_and_a_split_exclude_each_other) {
    for (uint64_t us = 0; us < 4000; us += 200) {
        struct cluster_config config = cluster_config_default(100 + us);
        config.delay_min_us = config.delay_max_us = 500;
        struct cluster *cluster = cluster_of(config);
        bool split_first = us % 400 == 0;
        struct cluster_call *first =
            split_first ? ask_to_split(cluster) : ask_to_change(cluster, 1, RANGE_REMOVE, AWAY);
        cluster_run_us(cluster, us);
        struct cluster_call *second =
            split_first ? ask_to_change(cluster, 1, RANGE_REMOVE, AWAY) : ask_to_split(cluster);
        cr_assert(cluster_await(cluster, first, 3 * SECOND));
        cr_assert(cluster_await(cluster, second, 3 * SECOND));
        cr_expect_eq(first->reply.code, RANGE_REPLY_OK, "after %lu us", (unsigned long)us);
        enum range_reply_code code = second->reply.code;
        cr_expect(code == RANGE_REPLY_OK || code == RANGE_REPLY_BUSY ||
                      code == RANGE_REPLY_STALE_EPOCH,
                  "code %d after %lu us", (int)code, (unsigned long)us);
        cr_assert(cluster_converge(cluster, 5 * SECOND), "after %lu us", (unsigned long)us);
        cluster_call_free(cluster, first);
        cluster_call_free(cluster, second);
        cluster_free(cluster);
    }
}

/* Whoever leads when the entry is applied, and whether its proposer lives or not: both halves are
 * led, or the whole is, with all that was written. */
static void lose_leader_after(uint64_t us, bool kill) {
    struct cluster_config config = cluster_config_default(500 + us);
    config.sync_us = 200;
    struct cluster *cluster = cluster_of(config);
    add(cluster, 1, "a");
    add(cluster, 1, "x");
    uint64_t leader = cluster_leader(cluster, 1);
    struct cluster_call *call = ask_to_split(cluster);
    cluster_run_us(cluster, us);
    if (kill)
        cluster_kill(cluster, leader);
    else
        range_store_transfer(cluster_store(cluster, leader), 1, 3 - leader);
    cluster_run_us(cluster, SECOND);
    if (kill) cluster_start(cluster, leader);
    cr_assert(cluster_converge(cluster, 5 * SECOND), "after %lu us", (unsigned long)us);
    struct range_descriptor newest = {0};
    cr_assert(cluster_newest(cluster, 1, &newest));
    bool whole = newest.end.len == 0;
    if (call->done && call->reply.code == RANGE_REPLY_OK) cr_assert_not(whole);
    uint64_t right = 1;
    for (uint64_t id = 2; id <= CLUSTER_RANGES_MAX && !whole && right == 1; id++)
        if (is_here(cluster, AWAY, id)) right = id;
    cr_assert(whole || right != 1);
    cr_expect_eq(number(cluster, 1, "a"), 1);
    cr_expect_eq(number(cluster, right, "x"), 1);
    range_descriptor_done(&newest);
    cluster_call_free(cluster, call);
    cluster_free(cluster);
}

Test(range_split_race, leaders_may_die_at_any_instant_of_a_split) {
    for (uint64_t us = 50; us <= 2500; us += 50)
        lose_leader_after(us, true);
}

Test(range_split_race, leaders_may_hand_over_at_any_instant_of_a_split) {
    for (uint64_t us = 50; us <= 2500; us += 50)
        lose_leader_after(us, false);
}

static struct cluster_call *ask_for_x(struct cluster *cluster, uint64_t node, uint64_t range_id,
                                      struct range_request request) {
    struct range_descriptor newest = {0};
    struct cluster_call *call = NULL;
    request.range_id = range_id;
    if (cluster_newest(cluster, range_id, &newest) &&
        range_descriptor_contains(&newest, cluster_key(1, "x"))) {
        if (request.epoch.conf_version == 0) request.epoch = newest.epoch;
        call = cluster_send(cluster, node, &request);
    }
    range_descriptor_done(&newest);
    return call;
}

/* True: it was done, by the whole range or by its right half. */
static bool write_elsewhere(struct cluster *cluster, uint64_t old_leader, uint64_t right) {
    struct buf command = cluster_add(cluster_key(1, "x"), 1, SLICE_EMPTY);
    struct range_request request = {
        .kind = RANGE_WRITE, .timeout_us = 20000, .command = slice_from_buf(&command)};
    bool written = false;
    for (uint64_t node = 1; node <= 3 && !written; node++) {
        for (int half = 0; half < 2 && node != old_leader && !written; half++) {
            struct cluster_call *call = ask_for_x(cluster, node, half ? right : 1, request);
            if (!call) continue;
            written = cluster_await(cluster, call, 30000) && call->reply.code == RANGE_REPLY_OK;
            cluster_call_free(cluster, call);
        }
    }
    buf_done(&command);
    return written;
}

static void expect_no_old_read(struct cluster *cluster, uint64_t node, uint64_t range_id,
                               struct range_epoch epoch) {
    struct slice key = cluster_key(1, "x");
    struct range_request request = {.kind = RANGE_GET,
                                    .range_id = range_id,
                                    .epoch = epoch,
                                    .timeout_us = 20000,
                                    .key_count = 1,
                                    .keys = &key};
    struct cluster_call *call = cluster_send(cluster, node, &request);
    cr_expect_not(cluster_await(cluster, call, 30000) && call->reply.code == RANGE_REPLY_OK,
                  "range %lu shows %.*s", (unsigned long)range_id,
                  (int)call->reply.rows[0].value.len, (const char *)call->reply.rows[0].value.data);
    cluster_call_free(cluster, call);
}

/* A leader that is cut off while its range is split may believe in its lease of the whole; nobody
 * writes to the right half before that is over, although it is another range. */
static void cut_off_leader_after(uint64_t us) {
    struct cluster_config config = cluster_config_default(900 + us);
    config.sync_us = 200;
    struct cluster *cluster = cluster_of(config);
    add(cluster, 1, "x");
    uint64_t leader = cluster_leader(cluster, 1);
    uint64_t right = cluster_store(cluster, leader)->ids->batches[0].next;
    struct range_epoch whole = cluster_descriptor(cluster, 1)->epoch;
    cluster_call_free(cluster, ask_to_split(cluster));
    cluster_run_us(cluster, us);
    cluster_isolate(cluster, leader, true);
    uint64_t end_us = cluster_now_us(cluster) + 3 * SECOND;
    while (!write_elsewhere(cluster, leader, right)) {
        cr_assert_lt(cluster_now_us(cluster), end_us, "after %lu us", (unsigned long)us);
        cluster_run_us(cluster, 5000);
    }
    expect_no_old_read(cluster, leader, 1, whole);
    struct range_status status;
    if (cluster_status(cluster, leader, right, &status))
        expect_no_old_read(cluster, leader, right, (struct range_epoch){2, 2});
    cluster_heal(cluster);
    cr_assert(cluster_converge(cluster, 5 * SECOND), "after %lu us", (unsigned long)us);
    cluster_free(cluster);
}

Test(range_split_race, a_leader_that_is_cut_off_shows_nothing_old) {
    for (uint64_t us = 50; us <= 2500; us += 50)
        cut_off_leader_after(us);
}

/* ---- who applies it late ---- */

/* AWAY has the split in its log and much to apply before it, a command in each long turn. */
static struct cluster *with_slow_follower(uint64_t seed, uint64_t *ret_right) {
    struct cluster_config config = cluster_config_default(seed);
    config.apply_round_commands = 1;
    struct cluster *cluster = cluster_of(config);
    cluster_slow(cluster, AWAY, 30000);
    for (int i = 0; i < 30; i++)
        add(cluster, 1, i % 2 ? "a" : "x");
    *ret_right = split(cluster);
    cr_assert_not(is_here(cluster, AWAY, *ret_right));
    return cluster;
}

/* It makes its right half itself, from what it has; nothing is sent in vain. */
Test(range_split_race, a_slow_follower_needs_no_snapshot) {
    uint64_t right = 0;
    struct cluster *cluster = with_slow_follower(11, &right);
    int64_t installed = metric_range_snapshots_installed_total.value;
    add(cluster, right, "x");
    cr_assert(cluster_converge(cluster, 3 * SECOND));
    cr_expect_eq(metric_range_snapshots_installed_total.value, installed);
    cluster_free(cluster);
}

/* Else the loss of one more replica would leave the right half without a leader until then. */
Test(range_split_race, a_slow_follower_votes_for_a_half_that_it_does_not_have) {
    uint64_t right = 0;
    struct cluster *cluster = with_slow_follower(12, &right);
    uint64_t lost = cluster_wait_leader(cluster, right);
    cluster_slow(cluster, AWAY, 100000);
    cluster_kill(cluster, lost);
    cr_assert_eq(cluster_wait_leader(cluster, right), 3 - lost);
    cr_expect_not(is_here(cluster, AWAY, right));
    cluster_slow(cluster, AWAY, 0);
    add(cluster, right, "x");
    cr_expect_eq(number(cluster, right, "x"), 16);
    cluster_start(cluster, lost);
    cr_assert(cluster_converge(cluster, 5 * SECOND));
    cluster_free(cluster);
}

/* A learner that gets the whole range while that is split has both halves in the end. */
Test(range_split_race, a_snapshot_of_the_whole_may_be_under_way) {
    struct cluster_config config = cluster_config_default(13);
    config.snapshot_bytes_per_s = 200000; /* of some 800 kB */
    struct cluster *cluster = cluster_of(config);
    for (int i = 0; i < 200; i++) {
        char name[8], value[4000] = {0};
        (void)snprintf(name, sizeof(name), "%c%d", i % 2 ? 'a' : 'x', i); /* cannot be cut */
        struct buf command = cluster_put(cluster_key(1, name), slice_make(value, sizeof(value)));
        cr_assert_eq(cluster_write(cluster, 1, slice_from_buf(&command)).result, TXN_DONE);
        buf_done(&command);
    }
    change(cluster, 1, RANGE_ADD_LEARNER, 4);
    cluster_run_us(cluster, SECOND / 10);
    cr_assert_not(is_here(cluster, 4, 1), "it is under way");
    uint64_t right = split(cluster);
    add(cluster, right, "x");
    cr_assert(cluster_converge(cluster, 20 * SECOND));
    cr_assert(is_here(cluster, 4, 1) && is_here(cluster, 4, right));
    cluster_free(cluster);
}

/* Ranges that rest: who was away meanwhile gets both halves although nobody asks for them. */
Test(range_split_race, halves_that_rest_reach_who_was_away) {
    struct cluster_config config = cluster_config_default(14);
    config.quiesce_ticks = 15;
    struct cluster *cluster = cluster_of(config);
    cluster_run_us(cluster, SECOND);
    cluster_kill(cluster, AWAY);
    uint64_t right = split(cluster);
    cluster_run_us(cluster, 2 * SECOND);
    cr_assert_eq(metric_range_quiet.value, 4, "two halves on two nodes");
    cluster_start(cluster, AWAY);
    cr_assert(cluster_converge(cluster, 2 * SECOND));
    cr_assert(is_here(cluster, AWAY, right));
    cluster_free(cluster);
}

/* ---- who was removed or replaced meanwhile ---- */

/* AWAY sleeps; the range is split, and the logs are cut or not: it applies the split, or gets
 * snapshots from behind it. */
static struct cluster *with_sleeper(uint64_t seed, bool short_logs, uint64_t *ret_right) {
    struct cluster_config config = cluster_config_default(seed);
    if (short_logs) config.log_entries_kept = config.log_compact_step = 4;
    struct cluster *cluster = cluster_of(config);
    add(cluster, 1, "a");
    add(cluster, 1, "x");
    cluster_run_us(cluster, SECOND / 10);
    cluster_kill(cluster, AWAY);
    *ret_right = split(cluster);
    for (int i = 0; i < 60; i++)
        add(cluster, i % 2 ? 1 : *ret_right, i % 2 ? "a" : "x");
    return cluster;
}

static void wake(struct cluster *cluster) {
    cluster_start(cluster, AWAY);
    cr_assert(cluster_converge(cluster, 20 * SECOND));
}

/* Node 5 never had anything. */
static bool holds_rows_of(struct cluster *cluster, uint64_t node, uint64_t range_id) {
    return cluster_hash(cluster, node, range_id) != cluster_hash(cluster, 5, range_id);
}

/* Its right half was removed before it was born: neither a replica nor rows of it are left. */
static void remove_right_half(bool short_logs) {
    uint64_t right = 0;
    struct cluster *cluster = with_sleeper(21, short_logs, &right);
    change(cluster, right, RANGE_REMOVE, AWAY);
    wake(cluster);
    cr_assert(is_here(cluster, AWAY, 1) && !is_here(cluster, AWAY, right));
    cluster_run_us(cluster, SECOND);
    cr_expect(holds_rows_of(cluster, AWAY, 1));
    cr_expect_not(holds_rows_of(cluster, AWAY, right));
    cluster_free(cluster);
}

Test(range_split_race, right_half_that_was_removed_before_its_birth_leaves_nothing) {
    remove_right_half(false);
    remove_right_half(true);
}

/* The same, and the node is to have a later replica of it. */
static void replace_right_half(bool short_logs) {
    uint64_t right = 0;
    struct cluster *cluster = with_sleeper(22, short_logs, &right);
    change(cluster, right, RANGE_REMOVE, AWAY);
    change(cluster, right, RANGE_ADD_LEARNER, AWAY);
    wake(cluster);
    cr_assert(is_here(cluster, AWAY, 1) && is_here(cluster, AWAY, right));
    change(cluster, right, RANGE_PROMOTE, AWAY);
    cr_expect_eq(number(cluster, right, "x"), 31);
    cluster_free(cluster);
}

Test(range_split_race, right_half_that_was_replaced_before_its_birth_comes) {
    replace_right_half(false);
    replace_right_half(true);
}

/* The parent's replica goes, with all that it held when it fell asleep, and the right half stays.
 */
static void remove_parent(bool short_logs) {
    uint64_t right = 0;
    struct cluster *cluster = with_sleeper(23, short_logs, &right);
    change(cluster, 1, RANGE_REMOVE, AWAY);
    wake(cluster);
    cr_assert(!is_here(cluster, AWAY, 1) && is_here(cluster, AWAY, right));
    cluster_run_us(cluster, SECOND);
    cr_expect_not(holds_rows_of(cluster, AWAY, 1));
    cr_expect(holds_rows_of(cluster, AWAY, right));
    cluster_crash(cluster, AWAY);
    wake(cluster);
    cr_expect_eq(number(cluster, right, "x"), 31);
    cluster_free(cluster);
}

Test(range_split_race, removed_parent_leaves_its_right_half) {
    remove_parent(false);
    remove_parent(true);
}
