/* The simulator itself: that it repeats, that seeds differ, and that it notices. */
#include "tests/sim/sim.h"

#include <criterion/criterion.h>
#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/log.h"
#include "tests/seeds.h"

/* In a process of its own, because simulated processes that end by a failed disk leave their memory
 * behind. */
static struct sim_result run(uint64_t seed, const char *scenario) {
    struct sim_options options = {.seed = seed, .scenario = scenario, .hurt_us = 4000000};
    struct sim_result result = {0};
    int ends[2];
    log_set_level(LOG_NONE);
    cr_assert_eq(pipe(ends), 0);
    pid_t pid = fork();
    cr_assert_geq(pid, 0);
    if (pid == 0) {
        sim_run(&options, &result);
        _exit(write(ends[1], &result, sizeof(result)) == (ssize_t)sizeof(result) ? 0 : 1);
    }
    int status = 0;
    cr_assert_eq(waitpid(pid, &status, 0), pid);
    cr_assert_eq(status, 0, "seed %u of %s", (unsigned)seed, scenario);
    cr_assert_eq(read(ends[0], &result, sizeof(result)), (ssize_t)sizeof(result));
    (void)close(ends[0]);
    (void)close(ends[1]);
    return result;
}

/* A failure that does not come back cannot be understood: one seed is one run, to the byte. */
Test(sim, repeats_a_seed_to_the_byte) {
    static const char *const scenarios[] = {"mixed", "disks", "snapshots"};
    for (uint32_t i = 0; i < 3; i += SWEEP_STRIDE) {
        struct sim_result first = run(7 + i, scenarios[i]), second = run(7 + i, scenarios[i]);
        cr_assert_eq(first.trace_hash, second.trace_hash);
        cr_assert_eq(first.events, second.events);
        cr_assert_gt(first.operations, 100);
    }
}

/* Processes that end in order release what they hold: the leak sanitizer looks on. */
Test(sim, leaves_no_memory_behind) {
    static const char *const scenarios[] = {"machines", "network", "snapshots"};
    uint64_t operations = 0; /* of all: a seed may draw few clients and much trouble */
    log_set_level(LOG_NONE);
    for (uint32_t i = 0; i < 3; i++) {
        struct sim_options options = {.seed = 3 + i, .scenario = scenarios[i], .hurt_us = 3000000};
        struct sim_result result;
        sim_run(&options, &result);
        operations += result.operations;
    }
    cr_assert_gt(operations, 300);
}

/* In this process, where the leak sanitizer looks on. A scenario that runs nothing passes, too. */
Test(sim, runs_programs_and_repeats_them) {
    struct sim_options options = {.seed = 53, .scenario = "contention", .hurt_us = 2000000};
    struct sim_result result;
    log_set_level(LOG_NONE);
    sim_run(&options, &result);
    cr_assert(result.life.programs_committed > 20 && result.life.programs_refused > 0);
    cr_assert(result.life.programs_fenced > 0 && result.life.programs_unanswered > 0);
    options.scenario = "crashpoints";
    sim_run(&options, &result);
    cr_assert_gt(result.life.crash_points, 8);
    cr_assert_eq(run(13, "workloads").trace_hash, run(13, "workloads").trace_hash);
}

/* A backup of nothing equals its model, too. */
Test(sim, restores_some_requests_and_loses_others) {
    struct sim_result result = {0};
    uint64_t seed = 0;
    while (seed < 20 && !(result.life.requests_kept && result.life.requests_redone))
        result = run(++seed, "backup");
    cr_assert(result.life.requests_kept > 0 && result.life.requests_redone > 0);
    cr_assert_gt(result.life.plans_checked, 0);
    cr_assert_eq(run(seed, "backup").trace_hash, result.trace_hash);
}

/* A standby that nobody reads shows no half increment either. */
Test(sim, reads_a_standby_and_promotes_it) {
    struct sim_result result = {0};
    uint64_t seed = 0;
    while (seed < 20 && !result.life.promotions_undoing)
        result = run(++seed, "standby");
    cr_assert(result.life.promotions_undoing > 0 && result.life.standby_reads > 0);
    cr_assert_eq(run(seed, "standby").trace_hash, result.trace_hash);
}

Test(sim, forms_groups) {
    uint64_t prewrites = 0;
    for (uint64_t seed = 1; seed <= 10 && prewrites == 0; seed++)
        prewrites = run(seed, "calm").life.group_prewrites;
    cr_assert_gt(prewrites, 0);
}

Test(sim, forms_large_groups) {
    uint64_t prewrites = 0;
    for (uint64_t seed = 1; seed <= 19 && prewrites == 0; seed += 2)
        prewrites = run(seed, "overload").life.large_prewrites;
    cr_assert_gt(prewrites, 0);
}

/* Ten thousand seeds are worth nothing if they are all the same run. */
Test(sim, makes_another_run_of_another_seed) {
    cr_assert_neq(run(1, "mixed").trace_hash, run(2, "mixed").trace_hash);
}

/* The exit code of a run, in a process of its own and without its report. */
static int run_alone(const struct sim_options *options) {
    pid_t pid = fork();
    cr_assert_geq(pid, 0);
    if (pid == 0) {
        struct sim_result result;
        int nowhere = open("/dev/null", O_WRONLY);
        if (nowhere >= 0) (void)dup2(nowhere, STDERR_FILENO); /* else it is only noisy */
        sim_run(options, &result);
        _exit(0);
    }
    int status = 0;
    cr_assert_eq(waitpid(pid, &status, 0), pid);
    return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

/* Each has a limit so tiny that the run would not end if it stayed: a mailbox of one frame beside
 * slow syncs, and ranges of 2 kB. With a queue of one request, releases need room of their own. */
Test(sim, ends_in_spite_of_tiny_limits) {
    struct sim_options options = {.seed = 3600698, .scenario = "handovers", .hurt_us = 10000000};
    log_set_level(LOG_NONE);
    cr_assert_eq(run_alone(&options), 0);
    options.seed = 910051;
    cr_assert_eq(run_alone(&options), 0);
    options.seed = 3600579;
    options.scenario = "transactions";
    cr_assert_eq(run_alone(&options), 0);
}

/* A statement over two ranges is not of one instant, but the issuer must add up in the end. */
Test(sim, judges_an_issuer_that_was_cut) {
    const struct sim_options options = {
        .seed = 3717499, .scenario = "retention", .hurt_us = 4000000};
    log_set_level(LOG_NONE);
    cr_assert_eq(run_alone(&options), 0);
}

/* Disks that acknowledge what they have not written break what Raft stands on; a simulator that
 * does not see that would not see a missing fsync either. */
Test(sim, notices_disks_that_lie) {
    bool noticed = false;
    log_set_level(LOG_NONE);
    for (uint64_t seed = 1; seed <= 20 && !noticed; seed++) {
        struct sim_options options = {
            .seed = seed, .scenario = "disks", .hurt_us = 4000000, .disks_lie = true};
        noticed = run_alone(&options) == SIM_EXIT_BROKEN;
    }
    cr_assert(noticed);
}

/* A lease is only as good as the clocks: were one to read under a lease when they pass the bound,
 * somebody has to see it, or the same would go unseen within the bound. */
Test(sim, notices_leases_on_clocks_that_pass_the_bound) {
    bool noticed = false;
    log_set_level(LOG_NONE);
    for (uint64_t seed = 1; seed <= 150 && !noticed; seed++) {
        struct sim_options options = {
            .seed = seed, .scenario = "overdrawn", .hurt_us = 6000000, .trust_leases = true};
        noticed = run_alone(&options) == SIM_EXIT_BROKEN;
    }
    cr_assert(noticed);
}
