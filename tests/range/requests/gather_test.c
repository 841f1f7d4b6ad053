/* Commands that come while a round of their range is on its way share the next one, unless the way
 * is long. */
#include <criterion/criterion.h>

#include "base/log.h"
#include "range/core/core.h"
#include "range/metrics.h"
#include "tests/range/harness/cluster.h"

#define SECOND 1000000u
#define COMMANDS (RANGE_GATHER_COMMANDS_MAX + 1)

static void quiet(void) {
    log_set_level(LOG_NONE);
}

TestSuite(range_gather, .init = quiet, .timeout = 60);

struct load {
    struct cluster *cluster;
    uint64_t leader;
    struct buf command;
    struct cluster_call *calls[COMMANDS];
    uint32_t count;
    int64_t entries_before;
};

static void begin_with(struct load *load, const struct cluster_config *config) {
    load->cluster = cluster_new(config);
    load->leader = cluster_wait_leader(load->cluster, 1);
    cr_assert_neq(load->leader, 0);
    cluster_run_us(load->cluster, SECOND / 2);
    load->command = cluster_add(cluster_key(1, "sum"), 1, SLICE_EMPTY);
    load->count = 0;
    load->entries_before = metric_range_entries_proposed_total.value;
}

/* Messages take `delay_us`, so that an entry is on its way for twice that, which counts as nearby;
 * disks take no time, the workers' turns `work_us`. */
static void begin_working(struct load *load, uint64_t delay_us, uint64_t work_us) {
    struct cluster_config config = cluster_config_default(7);
    config.delay_min_us = config.delay_max_us = delay_us;
    config.work_us = work_us;
    config.overlap_step_us = UINT32_MAX;
    begin_with(load, &config);
}

static void begin(struct load *load, uint64_t delay_us) {
    begin_working(load, delay_us, 0);
}

/* Sends one command in a frame of its own, and lets that much time pass. */
static void send_and_run(struct load *load, uint64_t us) {
    struct range_request request = {.kind = RANGE_WRITE,
                                    .range_id = 1,
                                    .timeout_us = SECOND,
                                    .command = slice_from_buf(&load->command)};
    load->calls[load->count++] = cluster_send(load->cluster, load->leader, &request);
    cluster_run_us(load->cluster, us);
}

static int64_t entries(const struct load *load) {
    return metric_range_entries_proposed_total.value - load->entries_before;
}

/* All are answered, in order of arrival. */
static void end(struct load *load) {
    for (uint32_t i = 0; i < load->count; i++) {
        cr_assert(cluster_await(load->cluster, load->calls[i], SECOND));
        cr_assert_eq(load->calls[i]->reply.code, RANGE_REPLY_OK);
        cr_assert_eq(load->calls[i]->reply.outcome.numbers[0], i + 1);
        cluster_call_free(load->cluster, load->calls[i]);
    }
    cr_assert(cluster_converge(load->cluster, SECOND));
    buf_done(&load->command);
    cluster_free(load->cluster);
}

/* Ten commands that come one by one cost one entry, not ten. */
Test(range_gather, while_an_entry_is_on_its_way) {
    struct load load;
    begin(&load, 4000);
    send_and_run(&load, 5000); /* it arrives, gets a timestamp, is proposed */
    for (int i = 0; i < 10; i++)
        send_and_run(&load, 200);
    cr_assert_eq(entries(&load), 1);
    cr_assert(!load.calls[0]->done);
    cr_assert(cluster_await(load.cluster, load.calls[10], SECOND));
    cr_assert_eq(entries(&load), 2);
    end(&load);
}

/* Nobody who is alone waits for others. */
Test(range_gather, not_when_nothing_is_on_its_way) {
    struct load load;
    begin(&load, 100);
    double gathered_us = metric_range_stage_gather_us.value;
    for (int i = 0; i < 5; i++)
        send_and_run(&load, 20000);
    cr_assert_eq(entries(&load), 5);
    cr_assert_eq(metric_range_stage_gather_us.value, gathered_us);
    end(&load);
}

/* Enough for an entry that is worth its cost do not wait for the one before. */
Test(range_gather, until_many_wait) {
    struct load load;
    begin(&load, 8000);
    send_and_run(&load, 200);
    for (uint32_t i = 1; i < RANGE_GATHER_COMMANDS_MAX; i++)
        send_and_run(&load, 10);
    cluster_run_us(load.cluster, 10000); /* all have arrived; the first is not committed yet */
    cr_assert_eq(entries(&load), 1, "one is lacking");
    send_and_run(&load, 8500); /* it arrives; still not committed */
    cr_assert_eq(entries(&load), 2);
    cr_assert(!load.calls[0]->done);
    end(&load);
}

/* Where a quorum takes long, commands are late by no more than the bound. */
Test(range_gather, for_a_bounded_time) {
    struct load load;
    begin(&load, 30000);
    send_and_run(&load, 5000);
    send_and_run(&load, 40000);
    cr_assert_eq(entries(&load), 1);
    cluster_run_us(load.cluster, 30000); /* the first is committed after 60 ms more */
    cr_assert_eq(entries(&load), 2);
    cr_assert(!load.calls[0]->done);
    end(&load);
}

/* Where turns take long, the bound is a number of them: what costs most is spared longest. */
Test(range_gather, longer_when_turns_are_long) {
    struct load load;
    begin_working(&load, 30000, 1500);
    send_and_run(&load, 5000);
    send_and_run(&load, 40000);
    cr_assert_eq(entries(&load), 1);
    cluster_run_us(load.cluster, 30000); /* as above, where it was proposed by now */
    cr_assert_eq(entries(&load), 1);
    cr_assert(!load.calls[0]->done);
    end(&load);
}

/* ---- between zones ---- */

/* One command has gone before, so that the leader knows how far the oracle is. */
static void begin_apart(struct load *load, uint64_t delay_us, uint64_t oracle_us) {
    struct cluster_config config = cluster_config_default(7);
    config.delay_min_us = config.delay_max_us = delay_us;
    config.oracle_us = oracle_us;
    begin_with(load, &config);
    send_and_run(load, 50000);
    load->entries_before = metric_range_entries_proposed_total.value;
}

/* Each of them takes as long as a lone one: from the client and back, the oracle, the quorum. */
Test(range_gather, not_behind_the_network) {
    const struct {
        uint64_t delay_us, oracle_us;
    } cases[] = {{2500, 100}, {2500, 5000}, {50, 5000}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct load load;
        begin_apart(&load, cases[i].delay_us, cases[i].oracle_us);
        for (int j = 0; j < 7; j++)
            send_and_run(&load, 600);
        send_and_run(&load, 4 * cases[i].delay_us + cases[i].oracle_us + 500);
        cr_assert(load.calls[8]->done, "case %zu", i);
        cr_assert_eq(entries(&load), 8, "case %zu", i);
        end(&load);
    }
}

/* The short round trips to the oracle's last place say nothing about its new one. */
Test(range_gather, not_behind_an_oracle_that_has_moved_away) {
    struct load load;
    begin_apart(&load, 2500, 100);
    cluster_move_oracle(load.cluster, 5000);
    send_and_run(&load, 50000);
    for (int i = 0; i < 7; i++)
        send_and_run(&load, 600);
    cluster_run_us(load.cluster, 50000);
    cr_assert_eq(entries(&load), 8);
    end(&load);
}

/* However long the way is, many commands still share their rounds. */
Test(range_gather, a_long_way_has_a_few_rounds_on_it) {
    struct load load;
    begin_apart(&load, 2500, 5000);
    const struct range_worker *worker =
        range_store_worker(cluster_store(load.cluster, load.leader), 0);
    int64_t asks = (int64_t)worker->oracle.asked;
    for (uint32_t i = 1; i < COMMANDS; i++)
        send_and_run(&load, 200);
    cluster_run_us(load.cluster, 50000);
    asks = (int64_t)worker->oracle.asked - asks;
    cr_assert(asks > COMMANDS / 8 && asks < COMMANDS / 2, "%d asks", (int)asks);
    cr_assert_leq(entries(&load), asks);
    end(&load);
}

/* A round that is slow for its work, not for the network, is still worth sharing. */
Test(range_gather, behind_a_slow_quorum_nearby) {
    struct load load;
    begin_apart(&load, 100, 100);
    for (uint64_t node = 1; node <= 3; node++)
        if (node != load.leader) cluster_slow(load.cluster, node, 8000);
    for (int i = 0; i < 8; i++)
        send_and_run(&load, 600);
    cr_assert_leq(entries(&load), 2, "the followers are late from their next turn on");
    end(&load);
}
