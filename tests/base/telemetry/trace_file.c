/* The file of traces: what is in it, and that it holds nobody up. */
#include "base/telemetry/trace_file.h"

#include <criterion/criterion.h>
#include <fcntl.h>
#include <ftw.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log.h"

static char directory[] = "/tmp/flotilla-traces-XXXXXX";

static void set_up(void) {
    cr_assert(mkdtemp(directory) && chdir(directory) == 0);
    log_set_level(LOG_NONE);
}

static int remove_one(const char *path, const struct stat *found, int kind, struct FTW *where) {
    return remove(path);
}

static void tear_down(void) {
    cr_assert_eq(nftw(directory, remove_one, 4, FTW_DEPTH | FTW_PHYS), 0);
}

TestSuite(trace_file, .init = set_up, .fini = tear_down, .timeout = 60);

static const struct otlp_resource resource = {"flotilla-node", "1.0", "db1", 42};

static struct trace_file *open_file(uint64_t bytes_max) {
    const struct trace_file_config config = {"traces", bytes_max, resource};
    struct buf error = {0};
    struct trace_file *file;
    cr_assert_eq(trace_file_open(&config, &error, &file), STATUS_OK);
    return file;
}

static void emit(unsigned count) {
    struct trace trace = {.name = "slow_write", .duration_us = 5};
    for (unsigned i = 0; i < count; i++)
        trace_emit(&trace);
}

Test(trace_file, stages_are_spans_at_their_times) {
    struct trace trace = {.name = "slow_write",
                          .failed = true,
                          .duration_us = 30,
                          .end_unix_us = 1030,
                          .attributes = {{"range", .number = 17}}};
    trace_add_stage(&trace, "gather", 10);
    trace_add_stage(&trace, "quorum", 20);
    trace_add_stage_beside(&trace, "quorum", "fsync", 5);
    struct buf line = {0};
    struct prng ids;
    prng_init(&ids, 1);
    otlp_append_trace(&line, &resource, &trace, &ids);
    buf_append_byte(&line, 0);
    const char *const wanted[] = {
        ("\"slow_write\",\"kind\":2,\"startTimeUnixNano\":\"1000000\",\"endTimeUnixNano\":"
         "\"1030000\""),
        "\"quorum\",\"kind\":1,\"startTimeUnixNano\":\"1010000\",\"endTimeUnixNano\":\"1030000\"",
        "\"fsync\",\"kind\":1,\"startTimeUnixNano\":\"1010000\",\"endTimeUnixNano\":\"1015000\"",
        "{\"key\":\"range\",\"value\":{\"intValue\":\"17\"}}],\"status\":{\"code\":2}",
    };
    for (size_t i = 0; i < sizeof(wanted) / sizeof(wanted[0]); i++)
        cr_expect(strstr((const char *)line.data, wanted[i]), "%s", wanted[i]);
    buf_done(&line);
}

Test(trace_file, rotation_bounds_the_disk) {
    struct trace_file *file = open_file(4096);
    emit(TRACE_FILE_QUEUE_MAX);
    trace_file_close(file);
    struct stat oldest;
    cr_expect_eq(metric_trace_file_written_total.value, TRACE_FILE_QUEUE_MAX);
    cr_assert_eq(stat("traces.3", &oldest), 0);
    cr_expect_lt(oldest.st_size, 2 * 4096);
    cr_expect_neq(access("traces.4", F_OK), 0);
}

/* A pipe that nobody reads holds the writer at its first log line, as a hung disk would. */
Test(trace_file, a_stuck_writer_costs_traces_and_holds_nobody_up) {
    int ends[2];
    cr_assert_eq(pipe2(ends, O_NONBLOCK), 0);
    while (write(ends[1], "x", 1) == 1)
        continue;
    cr_assert_eq(fcntl(ends[1], F_SETFL, 0), 0);
    log_set_fd(ends[1]);
    log_set_level(LOG_WARN);
    struct trace_file *file = open_file(4096);
    cr_assert(unlink("traces") == 0 && mkdir("traces", 0700) == 0);
    emit(10 * TRACE_FILE_QUEUE_MAX);
    cr_expect_geq(metric_trace_file_lost_total.value, 8 * TRACE_FILE_QUEUE_MAX);
    cr_assert(signal(SIGPIPE, SIG_IGN) != SIG_ERR && close(ends[0]) == 0);
    trace_file_close(file);
    cr_expect_eq(metric_trace_file_lost_total.value, 10 * TRACE_FILE_QUEUE_MAX);
}
