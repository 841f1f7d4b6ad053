/* raft_simulate FROM COUNT: runs the simulation for many seeds and prints the ones that fail, with
 * the broken rule, and totals as JSON. */
#include <stdio.h>
#include <stdlib.h>

#include "base/json.h"
#include "base/log.h"
#include "tests/raft/simulation/simulation.h"

int main(int argc, char **argv) {
    if (argc != 3) {
        fprintf(stderr, "usage: %s FROM COUNT\n", argv[0]);
        return 2;
    }
    log_set_level(LOG_NONE);
    uint64_t from = strtoull(argv[1], NULL, 10), count = strtoull(argv[2], NULL, 10);
    struct simulation_result total = {0};
    uint64_t failed = 0;
    for (uint64_t seed = from; seed < from + count; seed++) {
        struct simulation_options options = simulation_options_of(seed);
        struct simulation_result result = simulation_run(&options);
        if (result.failed) {
            failed++;
            printf("%s\n", result.reason);
            (void)fflush(stdout); /* a crash in the next seed must not swallow it */
        }
        total.events += result.events;
        total.commits += result.commits;
        total.elections += result.elections;
        total.reads += result.reads;
        total.lease_reads += result.lease_reads;
        total.crashes += result.crashes;
        total.snapshots += result.snapshots;
        total.conf_changes += result.conf_changes;
        total.quiet += result.quiet;
    }
    cJSON *summary = json_object();
    json_add_u64(summary, "seeds", count);
    json_add_u64(summary, "failed", failed);
    json_add_u64(summary, "events", total.events);
    json_add_u64(summary, "commits", total.commits);
    json_add_u64(summary, "elections", total.elections);
    json_add_u64(summary, "reads", total.reads);
    json_add_u64(summary, "lease_reads", total.lease_reads);
    json_add_u64(summary, "crashes", total.crashes);
    json_add_u64(summary, "snapshots", total.snapshots);
    json_add_u64(summary, "conf_changes", total.conf_changes);
    json_add_u64(summary, "quiet", total.quiet);
    struct buf line = {0};
    json_print_take(&line, summary);
    printf("%.*s\n", (int)line.len, (const char *)line.data);
    buf_done(&line);
    return failed ? 1 : 0;
}
