/* What a process finds out about its machine, and how a budget is divided. */
#include <criterion/criterion.h>
#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/prng.h"
#include "base/resources/budget.h"
#include "base/slice.h"

#define MIB (UINT64_C(1) << 20)
#define GIB (UINT64_C(1) << 30)
#define MOUNT_V2 "30 23 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n"

static char root[] = "/tmp/flotilla-cgroups-XXXXXX";
static const struct machine large = {
    .processors = 16, .physical_bytes = 64 * GIB, .limit_bytes = 64 * GIB};

static void set_up(void) {
    cr_assert(mkdtemp(root) && chdir(root) == 0);
}

static int remove_one(const char *path, const struct stat *found, int kind, struct FTW *where) {
    return remove(path);
}

static void tear_down(void) {
    cr_assert_eq(nftw(root, remove_one, 4, FTW_DEPTH | FTW_PHYS), 0);
}

struct file {
    const char *path;
    const char *text;
};

static void put(struct file file) {
    struct buf parent = {0};
    for (const char *slash = strchr(file.path, '/'); slash; slash = strchr(slash + 1, '/')) {
        buf_assign(&parent, slice_make(file.path, (size_t)(slash - file.path)));
        cr_assert(access(buf_text(&parent), F_OK) == 0 || mkdir(buf_text(&parent), 0700) == 0);
    }
    buf_done(&parent);
    /* ext4 waits for the disk when a file is truncated and written again. */
    cr_assert(unlink(file.path) == 0 || errno == ENOENT);
    FILE *out = fopen(file.path, "we");
    cr_assert(out && fputs(file.text, out) >= 0 && fclose(out) == 0);
}
#define PUT(path, text) put((struct file){path, text})

static void expect(uint32_t processors, uint64_t limit_bytes) {
    struct machine machine = machine_within_cgroups(large, root);
    cr_assert_eq(machine.processors, processors);
    cr_assert_eq(machine.limit_bytes, limit_bytes);
    cr_assert_eq(machine.physical_bytes, large.physical_bytes);
}

TestSuite(machine, .init = set_up, .fini = tear_down, .timeout = 60);

Test(machine, is_whole_without_control_groups) {
    expect(16, 64 * GIB);
    struct machine real = machine_read();
    cr_assert(real.processors >= 1 && real.limit_bytes > 0);
    cr_assert_leq(real.limit_bytes, real.physical_bytes);
}

Test(machine, takes_the_least_limit_of_all_ancestors_in_version_2) {
    PUT("proc/self/mountinfo", "23 1 8:1 / / rw - ext4 /dev/sda1 rw\n" MOUNT_V2);
    PUT("proc/self/cgroup", "0::/pods/db\n");
    PUT("sys/fs/cgroup/pods/db/memory.max", "max\n");
    PUT("sys/fs/cgroup/pods/db/cpu.max", "max 100000\n");
    PUT("sys/fs/cgroup/pods/other/memory.max", "1048576\n");
    expect(16, 64 * GIB);
    PUT("sys/fs/cgroup/pods/db/memory.max", "8589934592\n");
    PUT("sys/fs/cgroup/pods/db/cpu.max", "250000 100000\n");
    expect(3, 8 * GIB);
    PUT("sys/fs/cgroup/pods/memory.high", "4294967296\n");
    PUT("sys/fs/cgroup/cpu.max", "5000 100000\n");
    expect(1, 4 * GIB);
    cr_assert_eq(machine_processors_milli(root), 50);
}

Test(machine, reads_version_1_beside_an_empty_version_2) {
    PUT("proc/self/mountinfo",
        "31 23 0:27 / /c/set rw - cgroup cgroup rw,cpuset\n"
        "32 23 0:28 / /c/cpu rw - cgroup cgroup rw,cpu,cpuacct\n"
        "33 23 0:29 / /c/my\\040memory rw - cgroup cgroup rw,memory\n" MOUNT_V2);
    PUT("proc/self/cgroup", "5:cpuset:/x\n4:memory:/a/b:c\n2:cpu,cpuacct:/d\n0::/\n");
    PUT("c/my memory/a/b:c/memory.limit_in_bytes", "9223372036854771712\n");
    PUT("c/cpu/d/cpu.cfs_quota_us", "-1\n");
    PUT("c/cpu/d/cpu.cfs_period_us", "100000\n");
    expect(16, 64 * GIB);
    PUT("c/my memory/a/memory.limit_in_bytes", "2147483648\n");
    PUT("c/cpu/d/cpu.cfs_quota_us", "400000\n");
    expect(4, 2 * GIB);
}

Test(machine, finds_a_group_that_a_container_mounts_as_its_top) {
    PUT("proc/self/mountinfo", "33 23 0:29 /docker/abc /c ro - cgroup cgroup rw,memory\n");
    PUT("c/memory.limit_in_bytes", "1073741824\n");
    PUT("proc/self/cgroup", "4:memory:/docker/abc\n");
    expect(16, GIB);
    PUT("proc/self/cgroup", "4:memory:/docker/abcd\n");
    expect(16, 64 * GIB);
}

Test(machine, takes_nonsense_for_no_limit) {
    PUT("proc/self/mountinfo", MOUNT_V2);
    PUT("proc/self/cgroup", "0::/\n");
    const char *texts[] = {"", "\n", "0 0\n", "12x 1\n", "-5 1\n", "99999999999999999999999 1\n"};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        PUT("sys/fs/cgroup/memory.max", texts[i]);
        PUT("sys/fs/cgroup/cpu.max", texts[i]);
        expect(16, 64 * GIB);
    }
}

/* Damaged tables may hide the limit, but never make one up. */
Test(machine, survives_damaged_tables) {
    struct prng prng;
    prng_init(&prng, 1);
    PUT("sys/fs/cgroup/a/memory.max", "1073741824\n");
    for (unsigned round = 0; round < 500; round++) {
        char mounts[] = MOUNT_V2;
        char groups[] = "0::/a/b\n";
        const char bytes[] = " :,/\\-\n0";
        mounts[prng_below(&prng, sizeof(mounts) - 1)] = bytes[prng_below(&prng, sizeof(bytes))];
        groups[prng_below(&prng, sizeof(groups) - 1)] = bytes[prng_below(&prng, sizeof(bytes))];
        PUT("proc/self/mountinfo", mounts);
        PUT("proc/self/cgroup", groups);
        uint64_t limit_bytes = machine_within_cgroups(large, root).limit_bytes;
        cr_assert(limit_bytes == GIB || limit_bytes == 64 * GIB);
    }
}

Test(budget, default_follows_the_machine_or_its_control_group) {
    struct machine machine = large;
    cr_assert_eq(budget_default_bytes(&machine), 16 * GIB);
    machine.limit_bytes = 4 * GIB;
    cr_assert_eq(budget_divide(BUDGET_NODE, &machine, 0).memory_bytes, 2 * GIB);
    machine.limit_bytes = 100 * MIB;
    cr_assert_eq(budget_default_bytes(&machine), BUDGET_BYTES_MIN);
}

Test(budget, threads_follow_the_processors_as_far_as_memory_allows) {
    struct budget node = budget_divide(BUDGET_NODE, &large, 0);
    cr_assert(node.workers == 8 && node.compaction_threads == 4 && node.loop_threads == 4);
    cr_assert_eq(budget_divide(BUDGET_NODE, &large, GIB).workers, 2);
    struct budget router = budget_divide(BUDGET_ROUTER, &large, GIB);
    cr_assert(router.workers == 0 && router.loop_threads == 8 && router.client_bytes == 768 * MIB);
}

Test(budget, shares_add_up_and_none_is_empty) {
    struct prng prng;
    prng_init(&prng, 2);
    for (unsigned round = 0; round < 10000; round++) {
        const struct machine machine = {.processors = 1 + (uint32_t)prng_below(&prng, 300)};
        uint64_t bytes = BUDGET_BYTES_MIN + prng_below(&prng, UINT64_C(1) << (round % 44));
        struct budget node = budget_divide(BUDGET_NODE, &machine, bytes);
        cr_assert_eq(node.block_cache_bytes + BUDGET_WRITE_BUFFER_COPIES * node.write_buffer_bytes +
                         node.client_bytes + node.queue_bytes + node.counter_cache_bytes +
                         node.key_filter_bytes + node.rest_bytes,
                     bytes);
        cr_assert(node.block_cache_bytes >= bytes / 100 * 24 && node.rest_bytes >= bytes / 9);
        cr_assert(node.write_buffer_bytes >= 8 * MIB && node.queue_bytes >= 16 * MIB);
        cr_assert(node.counter_cache_bytes >= 16 * MIB && node.key_filter_bytes >= MIB);
        cr_assert(node.workers >= 1 && node.compaction_threads >= 1 && node.loop_threads >= 1);
        struct budget router = budget_divide(BUDGET_ROUTER, &machine, bytes);
        cr_assert_eq(router.client_bytes + router.rest_bytes, bytes);
    }
}

Test(budget, write_buffers_grow_with_the_data_at_the_cost_of_the_cache) {
    const struct {
        uint64_t memory_gib, data_gib, buffer_mib;
    } cases[] = {{8, 100, 32}, {8, 256, 64}, {8, 4096, 128}, {1, 4096, 64}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct budget node = budget_divide(BUDGET_NODE, &large, cases[i].memory_gib * GIB);
        uint64_t both = node.block_cache_bytes + 2 * node.write_buffer_bytes;
        budget_fit_data(&node, cases[i].data_gib * GIB);
        cr_assert_eq(node.write_buffer_bytes, cases[i].buffer_mib * MIB);
        cr_assert_eq(node.block_cache_bytes + 2 * node.write_buffer_bytes, both);
    }
}

/* One request must not get a server in a small container killed. */
Test(budget, a_large_answer_stays_within_the_machine) {
    struct machine machine = large;
    cr_assert_eq(budget_divide(BUDGET_NODE, &machine, 256 * MIB).answer_bytes_max, 256 * MIB);
    machine.limit_bytes = 512 * MIB;
    cr_assert_eq(budget_divide(BUDGET_NODE, &machine, 256 * MIB).answer_bytes_max, 128 * MIB);
    cr_assert_eq(budget_divide(BUDGET_NODE, &machine, GIB).answer_bytes_max, 0);
}
