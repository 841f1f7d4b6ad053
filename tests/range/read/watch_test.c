/* Watches at a range: answered when something happens, from what is remembered or from the versions
 * themselves, and once more by whoever leads then. (tests/sim/clients/watchers.c follows whole
 * watches.) */
#include <criterion/criterion.h>

#include "base/log.h"
#include "range/worker/worker.h"
#include "tests/range/harness/cluster.h"

#define SECOND 1000000u

static void quiet(void) {
    log_set_level(LOG_NONE);
}

TestSuite(range_watch, .init = quiet, .timeout = 60);

static struct cluster *cluster_of(struct cluster_config config) {
    struct cluster *cluster = cluster_new(&config);
    cr_assert_neq(cluster_wait_leader(cluster, 1), 0);
    cluster_run_us(cluster, SECOND / 10); /* it has applied an entry of its term */
    return cluster;
}

static uint64_t put(struct cluster *cluster, const char *name, const char *value) {
    struct buf command = cluster_put(cluster_key(1, name), slice_from_text(value));
    struct txn_outcome outcome = cluster_write(cluster, 1, slice_from_buf(&command));
    cr_assert_eq(outcome.result, TXN_DONE);
    buf_done(&command);
    return outcome.commit_ts;
}

static struct cluster_call *watch(struct cluster *cluster,
                                  const struct range_watch_position *position) {
    struct range_watch_question question = {.position = *position, .previous_values = true};
    struct range_request request = {
        .kind = RANGE_WATCH, .range_id = 1, .timeout_us = SECOND, .watch = &question};
    return cluster_send(cluster, cluster_wait_leader(cluster, 1), &request);
}

static void expect_event(const struct range_event *event, const char *name, uint64_t version,
                         const char *value, uint64_t previous_version) {
    cr_assert(slice_equal(event->key, cluster_key(1, name)));
    cr_assert_eq(event->version, version);
    cr_assert(slice_equal(event->value, slice_from_text(value)));
    cr_assert_eq(event->previous_version, previous_version);
}

Test(range_watch, waits_until_something_happens) {
    struct cluster *cluster = cluster_of(cluster_config_default(1));
    uint64_t first = put(cluster, "a", "1");
    struct cluster_call *call =
        watch(cluster, &(struct range_watch_position){.after = RANGE_WATCH_FROM_NOW});
    cr_assert(cluster_await(cluster, call, SECOND / 10));
    cr_assert_eq(call->reply.watch->position.after, first);
    cr_assert_eq(call->reply.watch->event_count, 0);
    cluster_call_free(cluster, call);
    call = watch(cluster, &(struct range_watch_position){.after = first});
    cluster_run_us(cluster, SECOND / 2);
    cr_assert_not(call->done);
    uint64_t second = put(cluster, "a", "2");
    cr_assert(cluster_await(cluster, call, SECOND / 10));
    cr_assert_eq(call->reply.watch->event_count, 1);
    expect_event(&call->reply.watch->events[0], "a", second, "2", first);
    cr_assert(slice_equal(call->reply.watch->events[0].previous_value, SLICE_LITERAL("1")));
    cr_assert_eq(call->reply.watch->position.after, second);
    cluster_call_free(cluster, call);
    cluster_free(cluster);
}

/* Who hears nothing for long is told up to when that is certain: not the last write, but now. */
Test(range_watch, says_in_time_that_nothing_happened) {
    struct cluster *cluster = cluster_of(cluster_config_default(2));
    uint64_t last = put(cluster, "a", "1");
    struct cluster_call *call = watch(cluster, &(struct range_watch_position){.after = last});
    cr_assert(cluster_await(cluster, call, SECOND + SECOND / 10));
    cr_assert_eq(call->reply.code, RANGE_REPLY_OK);
    cr_assert_eq(call->reply.watch->event_count, 0);
    uint64_t closed = call->reply.watch->position.after;
    cr_assert_gt(closed, last);
    cr_assert_gt(put(cluster, "a", "2"), closed);
    cluster_call_free(cluster, call);
    cluster_free(cluster);
}

/* Another leader remembers what it has applied itself, one that was started since nothing. */
Test(range_watch, goes_on_with_another_leader) {
    struct cluster *cluster = cluster_of(cluster_config_default(3));
    uint64_t first = put(cluster, "a", "1"), second = put(cluster, "b", "2");
    for (int restarts = 0; restarts < 2; restarts++) {
        uint64_t leader = cluster_leader(cluster, 1);
        cluster_kill(cluster, leader);
        cluster_run_us(cluster, SECOND);
        cluster_start(cluster, leader);
        cluster_run_us(cluster, SECOND);
        struct cluster_call *call =
            watch(cluster, &(struct range_watch_position){.after = first - 1});
        cr_assert(cluster_await(cluster, call, SECOND));
        cr_assert_eq(call->reply.watch->event_count, 2);
        expect_event(&call->reply.watch->events[0], "a", first, "1", 0);
        expect_event(&call->reply.watch->events[1], "b", second, "2", 0);
        cluster_call_free(cluster, call);
    }
    cluster_free(cluster);
}

static void delete_absent(struct cluster *cluster) {
    struct txn_op op = {.kind = TXN_OP_DELETE, .key = cluster_key(1, "absent")};
    struct buf command = cluster_command(&(struct txn_command){.ops = &op, .op_count = 1});
    cr_assert_eq(cluster_write(cluster, 1, slice_from_buf(&command)).result, TXN_DONE);
    buf_done(&command);
}

struct steps {
    const struct range_worker *worker;
    const struct cluster_call *call;
    uint64_t most; /* in a turn, for watches */
};

static bool count_steps(void *ctx) {
    struct steps *steps = ctx;
    if (steps->worker->watches->steps > steps->most) steps->most = steps->worker->watches->steps;
    return steps->call->done;
}

/* Commands that changed nothing leave no effects, so a watch takes no steps for them. */
Test(range_watch, takes_no_steps_for_commands_without_effect) {
    struct cluster_config config = cluster_config_default(5);
    config.read_steps_max = 40;
    struct cluster *cluster = cluster_of(config);
    uint64_t first = put(cluster, "a", "1");
    for (int i = 0; i < 100; i++)
        delete_absent(cluster);
    uint64_t last = put(cluster, "b", "2");
    struct cluster_call *call = watch(cluster, &(struct range_watch_position){.after = first});
    uint64_t leader = cluster_leader(cluster, 1);
    struct steps steps = {cluster_store(cluster, leader)->workers[0], call, 0};
    cr_assert(cluster_run_until(cluster, SECOND / 2, count_steps, &steps));
    cr_assert_eq(call->reply.watch->event_count, 1);
    expect_event(&call->reply.watch->events[0], "b", last, "2", 0);
    cr_assert_leq(steps.most, 10, "%lu steps", (unsigned long)steps.most);
    cluster_call_free(cluster, call);
    cluster_free(cluster);
}

/* Who has no time is told how far it was looked, not that there is nothing up to now. */
Test(range_watch, says_how_far_it_looked) {
    struct cluster_config config = cluster_config_default(6);
    config.read_steps_max = 40;
    struct cluster *cluster = cluster_of(config);
    struct range_watch_position position = {.after = put(cluster, "a", "1")};
    uint64_t last = 0;
    for (int i = 0; i < 30; i++)
        last = put(cluster, "b", "2");
    uint32_t calls = 0, events = 0;
    for (; position.after < last; calls++) {
        struct range_watch_question question = {.position = position};
        struct range_request request = {
            .kind = RANGE_WATCH, .range_id = 1, .timeout_us = 1, .watch = &question};
        struct cluster_call *call = cluster_send(cluster, cluster_leader(cluster, 1), &request);
        cr_assert(cluster_await(cluster, call, SECOND));
        cr_assert_eq(call->reply.code, RANGE_REPLY_OK);
        position = call->reply.watch->position;
        events += call->reply.watch->event_count;
        cluster_call_free(cluster, call);
    }
    cr_assert_eq(events, 30);
    cr_assert_gt(calls, 1);
    cluster_free(cluster);
}

/* Gives the keys 0 .. count - 1, of two bytes each, a version in one command. */
static uint64_t put_many(struct cluster *cluster, uint32_t count, size_t value_bytes) {
    static uint8_t value[TXN_VALUE_BYTES_MAX];
    static uint16_t keys[RANGE_EVENTS_MAX];
    static struct txn_op ops[RANGE_EVENTS_MAX];
    for (uint32_t i = 0; i < count; i++) {
        keys[i] = (uint16_t)i;
        ops[i] = (struct txn_op){.kind = TXN_OP_PUT,
                                 .key = slice_make(&keys[i], sizeof(keys[i])),
                                 .value = slice_make(value, value_bytes)};
    }
    struct buf command = cluster_command(&(struct txn_command){.ops = ops, .op_count = count});
    struct txn_outcome outcome = cluster_write(cluster, 1, slice_from_buf(&command));
    cr_assert_eq(outcome.result, TXN_DONE);
    buf_done(&command);
    return outcome.commit_ts;
}

static void expect_each_version_once(uint32_t keys, size_t value_bytes) {
    struct cluster_config config = cluster_config_default(7);
    config.nodes = 1;
    struct cluster *cluster = cluster_of(config);
    struct range_watch_position position = {.after = put(cluster, "a", "1")};
    uint64_t last = 0, told[RANGE_EVENTS_MAX] = {0};
    for (int i = 0; i < 3; i++)
        last = put_many(cluster, keys, value_bytes);
    struct buf resume = {0};
    uint32_t events = 0, calls = 0;
    for (; position.after < last; calls++) {
        struct cluster_call *call = watch(cluster, &position);
        cr_assert(cluster_await(cluster, call, SECOND) && call->reply.code == RANGE_REPLY_OK);
        for (uint32_t i = 0; i < call->reply.watch->event_count; i++, events++) {
            const struct range_event *event = &call->reply.watch->events[i];
            uint16_t key;
            memcpy(&key, event->key.data, sizeof(key));
            cr_assert_eq(event->previous_version, told[key], "of %u keys", keys);
            told[key] = event->version;
        }
        position = call->reply.watch->position;
        buf_assign(&resume, position.key);
        position.key = slice_from_buf(&resume);
        cluster_call_free(cluster, call);
    }
    cr_assert_eq(events, 3 * keys);
    cr_assert_gt(calls, 1);
    buf_done(&resume);
    cluster_free(cluster);
}

Test(range_watch, full_answers_lose_and_repeat_nothing) {
    expect_each_version_once(4, RANGE_REPLY_BYTES_MAX / 10); /* full within a later command */
    expect_each_version_once(6, RANGE_REPLY_BYTES_MAX / 10); /* within the first one */
    expect_each_version_once(RANGE_EVENTS_MAX * 2 / 5, 1);   /* many small events */
}

/* Its keys may be another range's by then. */
Test(range_watch, is_refused_when_the_range_is_split) {
    struct cluster *cluster = cluster_of(cluster_config_default(4));
    uint64_t last = put(cluster, "a", "1");
    struct cluster_call *call = watch(cluster, &(struct range_watch_position){.after = last});
    struct range_request split = {
        .kind = RANGE_SPLIT, .range_id = 1, .timeout_us = SECOND, .split_key = cluster_key(1, "m")};
    struct cluster_call *asked = cluster_send(cluster, cluster_leader(cluster, 1), &split);
    cr_assert(cluster_await(cluster, asked, SECOND));
    cr_assert_eq(asked->reply.code, RANGE_REPLY_OK);
    cr_assert(cluster_await(cluster, call, SECOND / 10));
    cr_assert_eq(call->reply.code, RANGE_REPLY_STALE_EPOCH);
    cr_assert_not_null(call->reply.sibling);
    cluster_call_free(cluster, call);
    cluster_call_free(cluster, asked);
    cluster_free(cluster);
}

/* Nobody else meets what a dead router has left; the watch's router settles it when it is told. */
Test(range_watch, names_the_lock_that_holds_it_back) {
    struct cluster *cluster = cluster_of(cluster_config_default(9));
    struct txn_lock lock;
    uint64_t locked = cluster_lock(cluster, 1, cluster_key(1, "z"));
    cr_assert_gt(cluster_lock(cluster, 1, cluster_key(1, "b")), locked);
    cr_assert_gt(put(cluster, "a", "1"), locked);
    struct cluster_call *call = watch(cluster, &(struct range_watch_position){.after = locked - 1});
    cr_assert(cluster_await(cluster, call, SECOND / 4));
    cr_assert_eq(call->reply.code, RANGE_REPLY_LOCKED);
    cr_assert_eq(txn_lock_decode(call->reply.text, &lock), STATUS_OK);
    cr_assert_eq(lock.ts, locked);
    cluster_call_free(cluster, call);
    cluster_free(cluster);
}
