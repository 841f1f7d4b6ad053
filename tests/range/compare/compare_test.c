/* Comparisons in the background: damage is found and stays known; nothing else raises an alarm. */
#include <criterion/criterion.h>

#include "range/formats/verdict.h"
#include "range/worker/worker.h"
#include "storage/mvcc.h"
#include "tests/memory_engine/memory_engine.h"
#include "tests/range/harness/cluster.h"

#define SECOND UINT64_C(1000000)
#define PERIOD (8 * SECOND)

static struct cluster *cluster;

static struct cluster_config comparing(uint64_t seed) {
    struct cluster_config config = cluster_config_default(seed);
    log_set_level(LOG_NONE);
    config.retention_ms = 500;
    config.compare_period_ms = PERIOD / 1000;
    return config;
}

static void start(struct cluster_config config) {
    cluster = cluster_new(&config);
    cr_assert_neq(cluster_wait_leader(cluster, 1), 0);
}

static void stop(void) {
    if (cluster) cluster_free(cluster);
    cluster = NULL;
}

TestSuite(range_compare, .fini = stop, .timeout = 300);

static struct range_status status_of(uint64_t range_id) {
    struct range_status status;
    cr_assert(cluster_status(cluster, cluster_wait_leader(cluster, range_id), range_id, &status));
    return status;
}

static struct range_compared compared(uint64_t range_id) {
    return status_of(range_id).compared;
}

static uint64_t follower(void) {
    return cluster_wait_leader(cluster, 1) % 3 + 1;
}

/* Behind the back of the log. */
static void plant(uint64_t node, struct slice key, struct slice value) {
    struct storage_batch *batch = storage_batch_new(cluster_engine(cluster, node));
    mvcc_put(batch, key, 1, value);
    cr_assert_eq(storage_write(cluster_engine(cluster, node), batch, STORAGE_SYNCED), STATUS_OK);
    storage_batch_free(batch);
}

/* 100 rows of 1000 bytes on every node. */
static void plant_bulk(void) {
    static const uint8_t value[1000];
    for (uint64_t node = 1; node <= 3; node++)
        for (uint8_t i = 0; i < 100; i++)
            plant(node, slice_make((uint8_t[]){'b', i}, 2), slice_make(value, sizeof(value)));
}

/* Returns the id of the range that a split has made. */
static uint64_t reshape(enum range_request_kind kind, struct slice key) {
    const struct range_request request = {
        .kind = kind, .range_id = 1, .timeout_us = 5 * SECOND, .split_key = key};
    for (int attempt = 0; attempt < 100; attempt++) {
        struct cluster_call *call =
            cluster_send(cluster, cluster_wait_leader(cluster, 1), &request);
        cr_assert(cluster_await(cluster, call, 6 * SECOND));
        bool done = call->reply.code == RANGE_REPLY_OK;
        uint64_t right_id = done && kind == RANGE_SPLIT ? call->reply.sibling->range_id : 0;
        cluster_call_free(cluster, call);
        if (done) return right_id;
        cluster_run_us(cluster, SECOND / 10);
    }
    cr_assert_fail("the range is not split or merged");
    return 0;
}

Test(range_compare, every_range_is_compared_within_the_period_and_rests_between) {
    struct cluster_config config = comparing(1);
    config.ranges = 12;
    config.workers = 2;
    start(config);
    cluster_run_us(cluster, PERIOD);
    uint64_t first = status_of(1).applied_index;
    for (int round = 0; round < 3; round++) {
        uint64_t began_ms = cluster_now_us(cluster) / 1000;
        cluster_run_us(cluster, PERIOD);
        for (uint64_t id = 1; id <= config.ranges; id++) {
            cr_assert_geq(compared(id).at_ms, began_ms);
            cr_assert_eq(compared(id).damaged_ms, 0);
        }
    }
    cr_assert_leq(status_of(1).applied_index - first, 2 * 5);
}

Test(range_compare, comparisons_in_the_background_leave_the_cache_alone) {
    start(comparing(1));
    cluster_run_us(cluster, PERIOD / 2);
    uint64_t first_ms = compared(1).at_ms;
    cr_assert_neq(first_ms, 0);
    cluster_run_us(cluster, 2 * PERIOD);
    cr_assert_gt(compared(1).at_ms, first_ms);
    for (uint64_t node = 1; node <= 3; node++)
        cr_assert_eq(memory_engine_cache_emptyings(cluster_engine(cluster, node)), 0);
}

Test(range_compare, a_difference_stays_known_until_all_replicas_agree) {
    start(comparing(2));
    uint64_t odd = follower();
    plant(odd, cluster_key(1, "z"), SLICE_LITERAL("1"));
    cluster_run_us(cluster, PERIOD);
    uint64_t found_ms = compared(1).damaged_ms;
    cr_assert_neq(found_ms, 0);
    cr_assert_eq(compared(1).unreadable_node, 0);
    for (uint64_t node = 1; node <= 3; node++)
        cluster_kill(cluster, node);
    for (uint64_t node = 1; node <= 3; node++)
        if (node != odd) cluster_start(cluster, node);
    cluster_run_us(cluster, 3 * PERIOD); /* the two that are left agree */
    cr_assert_eq(compared(1).damaged_ms, found_ms);
    for (uint64_t node = 1; node <= 3; node++)
        if (node != odd) plant(node, cluster_key(1, "z"), SLICE_LITERAL("1"));
    cluster_start(cluster, odd);
    cluster_run_us(cluster, 2 * PERIOD);
    cr_assert_eq(compared(1).damaged_ms, 0);
}

Test(range_compare, a_difference_is_found_while_a_third_replica_is_away) {
    start(comparing(3));
    plant(1, cluster_key(1, "z"), SLICE_LITERAL("1"));
    cluster_kill(cluster, 3);
    cluster_run_us(cluster, 2 * PERIOD);
    cr_assert_neq(compared(1).damaged_ms, 0);
}

Test(range_compare, a_replica_that_cannot_read_is_named) {
    start(comparing(4));
    uint64_t odd = follower();
    cluster_run_us(cluster, PERIOD / 2);
    memory_engine_fail(cluster_engine(cluster, odd), MEMORY_ENGINE_READ, 0, STATUS_CORRUPTION);
    cluster_run_us(cluster, PERIOD);
    memory_engine_fail(cluster_engine(cluster, odd), MEMORY_ENGINE_READ, 0, STATUS_OK);
    cr_assert_neq(compared(1).damaged_ms, 0);
    cr_assert_eq(compared(1).unreadable_node, odd);
}

static bool hashes(void *node) {
    return range_checksums_paced(cluster_store(cluster, *(uint64_t *)node)->checksums) > 0;
}

/* The replica misses the verdict, and its own finding is about data that it has no more. */
Test(range_compare, a_snapshot_ends_the_comparison_that_it_overtakes) {
    struct cluster_config config = comparing(10);
    config.compare_period_ms = 3600000;
    config.log_entries_kept = 8;
    config.log_compact_step = 4;
    start(config);
    uint64_t odd = follower();
    cluster_hold_background(cluster, odd, true);
    cr_assert(cluster_run_until(cluster, 70 * SECOND, hashes, &odd));
    cluster_isolate(cluster, odd, true);
    memory_engine_fail(cluster_engine(cluster, odd), MEMORY_ENGINE_READ, 0, STATUS_CORRUPTION);
    cluster_hold_background(cluster, odd, false);
    cluster_run_us(cluster, 10 * SECOND);
    memory_engine_fail(cluster_engine(cluster, odd), MEMORY_ENGINE_READ, 0, STATUS_OK);
    struct buf command = cluster_add(cluster_key(1, "a"), 1, SLICE_EMPTY);
    for (int i = 0; i < 50; i++)
        cr_assert_eq(cluster_write(cluster, 1, slice_from_buf(&command)).result, TXN_DONE);
    buf_done(&command);
    cluster_run_us(cluster, 10 * SECOND);
    cluster_heal(cluster);
    cr_assert(cluster_converge(cluster, 10 * SECOND));
    range_store_transfer(cluster_store(cluster, cluster_wait_leader(cluster, 1)), 1, odd);
    cluster_run_us(cluster, 10 * SECOND);
    cr_assert_eq(cluster_leader(cluster, 1), odd);
    cr_assert_neq(compared(1).at_ms, 0);
    cr_assert_eq(compared(1).damaged_ms, 0);
}

/* ---- what a damaged range does ---- */

static void start_with_a_short_log(struct cluster_config config) {
    config.log_entries_kept = 8;
    config.log_compact_step = 4;
    start(config);
}

static void outrun_the_log(void) {
    struct buf command = cluster_add(cluster_key(1, "a"), 1, SLICE_EMPTY);
    for (int i = 0; i < 50; i++)
        cr_assert_eq(cluster_write(cluster, 1, slice_from_buf(&command)).result, TXN_DONE);
    buf_done(&command);
}

static enum range_reply_code get_from(uint64_t node, enum range_read_mode mode) {
    struct slice key = cluster_key(1, "z");
    const struct range_request request = {.kind = RANGE_GET,
                                          .range_id = 1,
                                          .timeout_us = SECOND,
                                          .read_mode = mode,
                                          .follower = mode != RANGE_READ_STALE,
                                          .keys = &key,
                                          .key_count = 1};
    struct cluster_call *call = cluster_send(cluster, node, &request);
    cr_assert(cluster_await(cluster, call, 2 * SECOND));
    const enum range_reply_code code = call->reply.code;
    cluster_call_free(cluster, call);
    return code;
}

static uint64_t applied_at(uint64_t node) {
    struct range_status status;
    cr_assert(cluster_status(cluster, node, 1, &status));
    return status.applied_index;
}

Test(range_compare, the_odd_replica_leads_and_serves_only_if_a_person_says_so) {
    start(comparing(12));
    const uint64_t odd = cluster_leader(cluster, 1);
    plant(odd, cluster_key(1, "z"), SLICE_LITERAL("1"));
    cluster_run_us(cluster, PERIOD);
    cr_assert_neq(cluster_wait_leader(cluster, 1), odd);
    cr_assert_eq(compared(1).odd_node, odd);
    for (int round = 0; round < 6; round++) {
        const uint64_t node = round == 0 ? odd : cluster_wait_leader(cluster, 1);
        cluster_kill(cluster, node);
        cluster_run_us(cluster, 3 * SECOND);
        cr_assert_neq(cluster_wait_leader(cluster, 1), odd);
        cluster_start(cluster, node);
        cluster_run_us(cluster, SECOND);
    }
    for (uint64_t node = 1; node <= 3; node++) {
        const enum range_reply_code code = node == odd ? RANGE_REPLY_NOT_LEADER : RANGE_REPLY_OK;
        cr_assert_eq(get_from(node, RANGE_READ_STALE), code);
        cr_assert_eq(get_from(node, RANGE_READ_LINEARIZABLE), code);
    }
    range_store_transfer(cluster_store(cluster, cluster_wait_leader(cluster, 1)), 1, odd);
    cluster_run_us(cluster, PERIOD);
    cr_assert_eq(cluster_leader(cluster, 1), odd);
    cr_assert_eq(get_from(odd, RANGE_READ_LINEARIZABLE), RANGE_REPLY_OK);
}

/* Its log is needed, so it wins the election. */
Test(range_compare, the_odd_replica_overwrites_nobody_even_if_the_range_stops) {
    start_with_a_short_log(comparing(13));
    const uint64_t first = cluster_leader(cluster, 1), odd = follower(), behind = odd % 3 + 1;
    plant(odd, cluster_key(1, "z"), SLICE_LITERAL("1"));
    cluster_run_us(cluster, PERIOD);
    cluster_isolate(cluster, behind, true);
    outrun_the_log();
    const uint64_t index = applied_at(behind);
    cluster_kill(cluster, first);
    cluster_heal(cluster);
    cluster_run_us(cluster, 30 * SECOND);
    cr_assert_eq(applied_at(behind), index);
    cr_assert_neq(get_from(odd, RANGE_READ_LINEARIZABLE), RANGE_REPLY_OK);
    cluster_start(cluster, first);
    outrun_the_log();
    cr_assert_eq(cluster_leader(cluster, 1), first);
}

Test(range_compare, a_voter_that_may_be_intact_is_overwritten_only_when_the_range_needs_it) {
    start_with_a_short_log(comparing(14));
    const uint64_t leader = cluster_leader(cluster, 1), other = follower(), behind = other % 3 + 1;
    plant(leader, cluster_key(1, "z"), SLICE_LITERAL("1"));
    plant(other, cluster_key(1, "z"), SLICE_LITERAL("2"));
    cluster_run_us(cluster, PERIOD);
    cr_assert(compared(1).damaged_ms != 0 && compared(1).odd_node == 0);
    cluster_isolate(cluster, behind, true);
    outrun_the_log();
    const uint64_t index = applied_at(behind);
    cluster_heal(cluster);
    cluster_run_us(cluster, 30 * SECOND);
    outrun_the_log();
    cr_assert_eq(applied_at(behind), index);
    cluster_kill(cluster, other);
    cluster_run_us(cluster, 5 * SECOND);
    cr_assert_eq(applied_at(behind), index);
    cluster_run_us(cluster, 20 * SECOND); /* the next comparison's entry cannot be committed */
    cr_assert_gt(applied_at(behind), index);
    outrun_the_log();
}

Test(range_compare, no_odd_replica_is_named_before_the_upgrade_is_final) {
    struct cluster_config config = comparing(15);
    config.version = 10;
    start(config);
    plant(follower(), cluster_key(1, "z"), SLICE_LITERAL("1"));
    cluster_run_us(cluster, PERIOD);
    cr_assert(compared(1).damaged_ms != 0 && compared(1).odd_node == 0);
}

/* A letter is a hash, and a dash a replica that has given none. -1: none is odd. */
static int odd_of(const char *hashes) {
    struct range_answer answers[RANGE_REPLICAS_MAX] = {0};
    uint32_t count = 0, odd = 0;
    for (; hashes[count]; count++)
        if (hashes[count] != '-')
            answers[count] =
                (struct range_answer){.state = RANGE_CHECKSUM_DONE, .hash = (uint8_t)hashes[count]};
    return range_verdict_find_odd(answers, count, &odd) ? (int)odd : -1;
}

Test(range_compare, a_replica_is_odd_only_alone_against_a_majority) {
    cr_assert(odd_of("baa") == 0 && odd_of("aab") == 2 && odd_of("a-baa") == 2);
    static const char *const unclear[] = {"a", "ab", "aaa", "aa-", "ab-", "abc", "aab-", "aaabb"};
    for (size_t i = 0; i < sizeof(unclear) / sizeof(unclear[0]); i++)
        cr_assert_eq(odd_of(unclear[i]), -1, "%s", unclear[i]);
}

/* The hash takes five seconds, and no leader lasts for one. */
Test(range_compare, keeps_its_pace_and_outlives_its_leaders) {
    struct cluster_config config = comparing(5);
    config.compare_bytes_per_s = 20000;
    start(config);
    plant_bulk();
    uint64_t began_us = cluster_now_us(cluster);
    while (compared(1).at_ms == 0) {
        cr_assert_lt(cluster_now_us(cluster) - began_us, PERIOD);
        range_store_transfer(cluster_store(cluster, cluster_wait_leader(cluster, 1)), 1,
                             follower());
        cluster_run_us(cluster, SECOND / 2);
    }
    cr_assert_gt(cluster_now_us(cluster) - began_us, 4 * SECOND);
    cr_assert_eq(compared(1).damaged_ms, 0);
}

/* At 8 MiB/s, a comparison would take one and a half periods. */
Test(range_compare, the_rate_follows_the_data) {
    static const uint8_t value[256 << 10];
    struct cluster_config config = comparing(11);
    config.compare_period_ms = 2000;
    start(config);
    for (uint64_t node = 1; node <= 3; node++) {
        for (uint8_t i = 0; i < 96; i++)
            plant(node, slice_make((uint8_t[]){'b', i}, 2), slice_make(value, sizeof(value)));
        range_size_reset(range_worker_find(range_store_worker(cluster_store(cluster, node), 0), 1),
                         0);
    }
    cluster_run_us(cluster, 6 * SECOND);
    for (int round = 0; round < 3; round++) {
        uint64_t before_ms = compared(1).at_ms;
        cluster_run_us(cluster, 2 * SECOND);
        cr_assert_gt(compared(1).at_ms, before_ms);
    }
}

/* One life of the nodes is too short for all ranges. */
Test(range_compare, goes_on_where_it_was_after_restarts) {
    struct cluster_config config = comparing(6);
    config.ranges = 15;
    config.compare_period_ms = 3600000;
    start(config);
    uint64_t first_ms[16] = {0};
    uint32_t count = 0;
    for (int life = 0; count < config.ranges; life++) {
        cr_assert_lt(life, 8);
        cluster_run_us(cluster, 90 * SECOND);
        for (uint64_t id = 1; id <= config.ranges; id++) {
            uint64_t at_ms = compared(id).at_ms;
            if (first_ms[id] != 0) cr_assert_eq(at_ms, first_ms[id]);
            count += first_ms[id] == 0 && at_ms != 0;
            first_ms[id] = at_ms;
        }
        if (life == 0) cr_assert_lt(count, config.ranges);
        for (uint64_t node = 1; node <= 3; node++) {
            cluster_kill(cluster, node);
            cluster_start(cluster, node);
        }
    }
}

Test(range_compare, damage_follows_its_keys_through_a_split_and_a_merge) {
    struct cluster_config config = comparing(7);
    config.compare_period_ms = 80000;
    start(config);
    plant(follower(), cluster_key(1, "z"), SLICE_LITERAL("1"));
    cluster_run_us(cluster, 12 * SECOND);
    uint64_t right = reshape(RANGE_SPLIT, cluster_key(1, "m"));
    cluster_run_us(cluster, SECOND);
    cr_assert_neq(compared(right).damaged_ms, 0);
    cluster_run_us(cluster, 30 * SECOND);
    cr_assert_eq(compared(1).damaged_ms, 0);
    cr_assert_neq(compared(right).damaged_ms, 0);
    reshape(RANGE_MERGE, cluster_key(1, "m"));
    cr_assert_neq(compared(1).damaged_ms, 0);
}

/* The engine refuses while a hash has an iterator open. */
static void compact(uint64_t node) {
    for (int i = 0; storage_reclaim(cluster_engine(cluster, node),
                                    &(struct storage_span){.family = STORAGE_DATA});
         i++) {
        cr_assert_lt(i, 1000);
        cluster_run_us(cluster, SECOND / 200);
    }
}

static void write_some(uint64_t range_id, const char *name) {
    struct buf command = cluster_add(cluster_key(1, name), 1, SLICE_EMPTY);
    for (int i = 0; i < 5; i++) {
        cr_assert_eq(cluster_write(cluster, range_id, slice_from_buf(&command)).result, TXN_DONE);
        cluster_run_us(cluster, prng_below(cluster_prng(cluster), SECOND / 5));
        cr_assert_eq(compared(range_id).damaged_ms, 0);
    }
    buf_done(&command);
}

Test(range_compare, splits_merges_locks_and_compactions_raise_no_alarm) {
    for (uint64_t seed = 1; seed <= 5; seed++) {
        struct cluster_config config = comparing(seed);
        config.workers = 2;
        config.compare_period_ms = 200;
        config.compare_bytes_per_s = 400000;
        start(config);
        plant_bulk();
        for (uint64_t round = 0; round < 4; round++) {
            write_some(1, "z");
            write_some(reshape(RANGE_SPLIT, cluster_key(1, "m")), "z");
            const char locked[] = {'l', (char)('0' + round), 0};
            cluster_lock(cluster, 1, cluster_key(1, locked));
            write_some(1, "a");
            cluster_release(cluster, 1, cluster_key(1, locked), 0);
            compact(round % 3 + 1);
            reshape(RANGE_MERGE, cluster_key(1, "m"));
        }
        cr_assert_gt(compared(1).at_ms + 5000, cluster_now_us(cluster) / 1000);
        stop();
    }
}

Test(range_compare, nothing_is_written_when_it_is_off) {
    struct cluster_config config = comparing(8);
    config.compare_period_ms = 0;
    start(config);
    cluster_run_us(cluster, SECOND / 2);
    uint64_t index = status_of(1).applied_index;
    cluster_run_us(cluster, 2 * PERIOD);
    cr_assert_eq(status_of(1).applied_index, index);
    stop();
}

Test(range_compare, verdicts_and_answers_are_read_back_or_refused) {
    struct prng prng;
    struct buf bytes = {0};
    prng_init(&prng, 9);
    for (int i = 0; i < 1000; i++) {
        struct range_verdict verdict = {.index = prng_between(&prng, 1, UINT32_MAX)}, read;
        verdict.span_version = prng_next(&prng);
        verdict.outcome = (enum range_verdict_outcome)prng_below(&prng, 6);
        verdict.at_ms = prng_below(&prng, 3);
        verdict.unreadable_node = prng_below(&prng, 3);
        verdict.odd_node = prng_below(&prng, 2) * prng_between(&prng, 1000, 2000);
        bool sound = (verdict.odd_node == 0 || verdict.outcome == RANGE_VERDICT_DIFFER) &&
                     verdict.outcome >= 1 && verdict.outcome <= 4 && verdict.at_ms > 0 &&
                     (verdict.outcome == RANGE_VERDICT_UNREADABLE) == (verdict.unreadable_node > 0);
        buf_clear(&bytes);
        range_verdict_encode(&bytes, &verdict);
        cr_assert_neq(range_verdict_decode(slice_make(bytes.data, bytes.len - 1), &read),
                      STATUS_OK);
        cr_assert_eq(range_verdict_decode(slice_from_buf(&bytes), &read) == STATUS_OK, sound);
        cr_assert(!sound ||
                  (read.index == verdict.index && read.outcome == verdict.outcome &&
                   read.span_version == verdict.span_version && read.at_ms == verdict.at_ms &&
                   read.unreadable_node == verdict.unreadable_node &&
                   read.odd_node == verdict.odd_node));

        struct range_answer answer = {.index = verdict.index, .hash = prng_next(&prng)}, heard;
        answer.state = (enum range_checksum_state)prng_below(&prng, 5);
        sound = answer.state <= RANGE_CHECKSUM_UNREADABLE;
        buf_clear(&bytes);
        range_answer_encode(&bytes, &answer);
        cr_assert_neq(range_answer_decode(slice_make(bytes.data, bytes.len - 1), &heard),
                      STATUS_OK);
        cr_assert_eq(range_answer_decode(slice_from_buf(&bytes), &heard) == STATUS_OK, sound);
        cr_assert(!sound || (heard.index == answer.index && heard.state == answer.state &&
                             heard.hash == answer.hash));
    }
    buf_done(&bytes);
}
