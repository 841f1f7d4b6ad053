/* Reads at a timestamp: what was there then, whoever is asked and whenever. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "base/log.h"
#include "range/worker/worker.h"
#include "tests/range/harness/cluster.h"

#define SECOND 1000000u

static void quiet(void) {
    log_set_level(LOG_NONE);
}

TestSuite(range_read_at, .init = quiet, .timeout = 60);

static struct cluster *new_cluster(struct cluster_config config) {
    config.retention_ms = config.retention_ms ? config.retention_ms : 600000;
    struct cluster *cluster = cluster_new(&config);
    for (uint64_t range = 1; range <= config.ranges; range++)
        cr_assert_neq(cluster_wait_leader(cluster, range), 0);
    cluster_run_us(cluster, SECOND / 10);
    return cluster;
}

static uint64_t put(struct cluster *cluster, uint64_t range_id, const char *value) {
    struct buf command = cluster_put(cluster_key(range_id, "name"), slice_from_text(value));
    struct txn_outcome outcome = cluster_write(cluster, range_id, slice_from_buf(&command));
    cr_assert_eq(outcome.result, TXN_DONE);
    buf_done(&command);
    return outcome.commit_ts;
}

static struct cluster_call *send_get(struct cluster *cluster, uint64_t range_id, uint64_t at) {
    struct slice key = cluster_key(range_id, "name");
    struct range_request request = {.kind = RANGE_GET,
                                    .range_id = range_id,
                                    .timeout_us = SECOND,
                                    .read_mode = RANGE_READ_AT,
                                    .at = at,
                                    .key_count = 1,
                                    .keys = &key};
    return cluster_send(cluster, cluster_wait_leader(cluster, range_id), &request);
}

static struct cluster_call *get(struct cluster *cluster, uint64_t range_id, uint64_t at) {
    struct cluster_call *call = send_get(cluster, range_id, at);
    cr_assert(cluster_await(cluster, call, 2 * SECOND));
    return call;
}

/* value NULL: there was none. Returns the moment that the answer names. */
static uint64_t expect_at(struct cluster *cluster, uint64_t at, const char *value) {
    struct cluster_call *call = get(cluster, 1, at);
    cr_assert_eq(call->reply.code, RANGE_REPLY_OK);
    cr_assert(call->reply.dated && call->reply.row_count == 1);
    cr_expect_eq(call->reply.rows[0].version != 0, value != NULL);
    if (value) cr_expect(slice_equal(call->reply.rows[0].value, slice_from_text(value)));
    uint64_t as_of = call->reply.as_of;
    cluster_call_free(cluster, call);
    return as_of;
}

static void expect_refused(struct cluster *cluster, uint64_t at, const char *why,
                           enum reason reason) {
    struct cluster_call *call = get(cluster, 1, at);
    cr_assert_eq(call->reply.code, RANGE_REPLY_INVALID);
    cr_expect_eq(call->reply.reason, reason);
    cr_expect(memmem(call->reply.text.data, call->reply.text.len, why, strlen(why)), "%.*s",
              (int)call->reply.text.len, (const char *)call->reply.text.data);
    cluster_call_free(cluster, call);
}

/* The past stays what it was, also where there is no write behind it, and on an idle range. */
Test(range_read_at, shows_what_was_there_then) {
    struct cluster *cluster = new_cluster(cluster_config_default(1));
    uint64_t first = put(cluster, 1, "one"), second = put(cluster, 1, "two");
    cr_expect_eq(expect_at(cluster, first, "one"), first);
    (void)expect_at(cluster, first - 1, NULL);
    (void)expect_at(cluster, second, "two");
    uint64_t now = expect_at(cluster, RANGE_AT_NOW, "two");
    cr_expect_gt(now, second);
    cluster_run_us(cluster, SECOND);
    (void)expect_at(cluster, now, "two");
    (void)put(cluster, 1, "three");
    (void)expect_at(cluster, now, "two");
    cluster_free(cluster);
}

/* What may be gone is not guessed at; nor is what may still come. */
Test(range_read_at, neither_too_old_nor_from_the_future) {
    struct cluster_config config = cluster_config_default(2);
    config.retention_ms = 1000;
    struct cluster *cluster = new_cluster(config);
    uint64_t first = put(cluster, 1, "one");
    (void)put(cluster, 1, "two");
    cluster_run_us(cluster, 4 * SECOND);
    expect_refused(cluster, first, "keeps its history from", REASON_COMPACTED);
    uint64_t now = expect_at(cluster, RANGE_AT_NOW, "two");
    expect_refused(cluster, now + ((uint64_t)SECOND << 18), "has not been issued yet",
                   REASON_FUTURE);
    cluster_free(cluster);
}

static int64_t number_of(const struct cluster_call *call) {
    if (call->reply.rows[0].version == 0) return 0;
    char text[32] = {0};
    memcpy(text, call->reply.rows[0].value.data, call->reply.rows[0].value.len);
    return atoll(text);
}

/* Writes that are under way while a read chooses its moment are in it or not, once and for all; and
 * what one range shows there, the others do. Leaders change meanwhile. */
Test(range_read_at, one_moment_is_one_cut_for_ever) {
    struct cluster_config config = cluster_config_default(3);
    config.ranges = 2;
    config.delay_max_us = 4000;
    config.oracle_us = 3000;
    struct cluster *cluster = new_cluster(config);
    struct prng *prng = cluster_prng(cluster);
    int answered = 0;
    for (int i = 1; i <= 150; i++) {
        char value[32];
        (void)snprintf(value, sizeof(value), "%d", i);
        (void)put(cluster, 1, value); /* before the same in range 2 */
        struct buf command = cluster_put(cluster_key(2, "name"), slice_from_text(value));
        struct range_request request = {.kind = RANGE_WRITE,
                                        .range_id = 2,
                                        .timeout_us = SECOND,
                                        .command = slice_from_buf(&command)};
        struct cluster_call *write =
            cluster_send(cluster, cluster_wait_leader(cluster, 2), &request);
        cluster_run_us(cluster, prng_below(prng, 12000));
        struct cluster_call *right = send_get(cluster, 2, RANGE_AT_NOW);
        if (i % 10 == 0) range_store_transfer(cluster_store(cluster, 1 + i / 10 % 3), 2, 1);
        (void)cluster_await(cluster, write, SECOND); /* whatever becomes of it */
        if (cluster_await(cluster, right, SECOND) && right->reply.code == RANGE_REPLY_OK) {
            struct cluster_call *left = get(cluster, 1, right->reply.as_of);
            struct cluster_call *again = get(cluster, 2, right->reply.as_of);
            if (left->reply.code == RANGE_REPLY_OK && again->reply.code == RANGE_REPLY_OK) {
                cr_assert_eq(number_of(again), number_of(right), "in round %d", i);
                cr_assert_geq(number_of(left), number_of(right), "in round %d", i);
                answered++;
            }
            cluster_call_free(cluster, left);
            cluster_call_free(cluster, again);
        }
        cluster_call_free(cluster, write);
        cluster_call_free(cluster, right);
        buf_done(&command);
    }
    cr_assert_gt(answered, 100);
    cluster_free(cluster);
}
