/* The formats are those of cgroups(7) and proc(5). */
#include "base/resources/machine.h"

#include <errno.h>
#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/numbers.h"
#include "base/slice.h"

#define NO_LIMIT UINT64_MAX
#define MILLI UINT64_C(1000)
#define AFFINITY_SETS 8u /* of 1,024 processors each: as many as Linux supports */

/* A tree of control groups, and how one of its directories states a limit. */
struct hierarchy {
    const char *controller; /* of version 1; "" is the one tree of version 2 */
    uint64_t (*limit_in)(const char *directory);
};

/* ---- the limits of one group ---- */

/* The number at `position` in the file's first line. "max" and -1 are no limit, like any other text
 * that is not a positive number. */
static uint64_t read_number(const char *directory, const char *name, unsigned position) {
    char path[PATH_MAX];
    char line[64];
    if (snprintf(path, sizeof(path), "%s/%s", directory, name) >= (int)sizeof(path))
        return NO_LIMIT;
    FILE *file = fopen(path, "re");
    if (!file) return NO_LIMIT;
    char *rest = fgets(line, sizeof(line), file);
    (void)fclose(file); /* it was only read */
    const char *word = strsep(&rest, " \n");
    for (unsigned i = 0; i < position; i++)
        word = strsep(&rest, " \n");
    if (!word || word[strspn(word, "0123456789")] != '\0') return NO_LIMIT;
    errno = 0;
    uint64_t number = strtoull(word, NULL, 10);
    return errno != 0 || number == 0 ? NO_LIMIT : number;
}

/* In thousandths of a processor, rounded up. */
static uint64_t processors_of_quota(uint64_t quota_us, uint64_t period_us) {
    if (quota_us > NO_LIMIT / MILLI || period_us == NO_LIMIT) return NO_LIMIT;
    return (quota_us * MILLI - 1) / period_us + 1;
}

static uint64_t memory_in_v1(const char *directory) {
    return read_number(directory, "memory.limit_in_bytes", 0);
}

/* Above memory.high the kernel throttles a process, which is as bad for a server. */
static uint64_t memory_in_v2(const char *directory) {
    return min_u64(read_number(directory, "memory.max", 0),
                   read_number(directory, "memory.high", 0));
}

static uint64_t processors_in_v1(const char *directory) {
    return processors_of_quota(read_number(directory, "cpu.cfs_quota_us", 0),
                               read_number(directory, "cpu.cfs_period_us", 0));
}

static uint64_t processors_in_v2(const char *directory) {
    return processors_of_quota(read_number(directory, "cpu.max", 0),
                               read_number(directory, "cpu.max", 1));
}

/* ---- finding the groups ---- */

static bool lists(const char *items, const char *wanted) {
    struct slice list = slice_from_text(items);
    do {
        if (slice_equal(slice_next_item(&list), slice_from_text(wanted))) return true;
    } while (list.len > 0);
    return false;
}

static FILE *open_below(const char *root, const char *name) {
    struct buf path = {0};
    buf_printf(&path, "%s%s", root, name);
    FILE *file = fopen(buf_text(&path), "re");
    buf_done(&path);
    return file;
}

/* This process's group in a tree, from a line such as "4:cpu,cpuacct:/system.slice/a.service". */
static bool find_group(const char *root, const char *controller, struct buf *ret_group) {
    FILE *file = open_below(root, "/proc/self/cgroup");
    if (!file) return false;
    char *line = NULL;
    size_t capacity = 0;
    bool found = false;
    while (!found && getline(&line, &capacity, file) > 0) {
        char *rest = line;
        (void)strsep(&rest, ":"); /* the number of the tree */
        const char *controllers = strsep(&rest, ":");
        found = rest && lists(controllers, controller);
        if (found) buf_assign(ret_group, slice_make(rest, strcspn(rest, "\n")));
    }
    free(line);
    (void)fclose(file); /* it was only read */
    return found;
}

/* mountinfo writes a blank or a backslash as three octal digits. */
static void unescape(char *text) {
    char *out = text;
    for (const char *in = text; *in; in++) {
        if (in[0] == '\\' && strspn(in + 1, "01234567") >= 3) {
            *out++ = (char)((in[1] - '0') * 64 + (in[2] - '0') * 8 + (in[3] - '0'));
            in += 3;
        } else {
            *out++ = *in;
        }
    }
    *out = '\0';
}

struct mount {
    char *top;   /* the group that is mounted: a container often sees only its own */
    char *point; /* the directory of that group */
};

/* Takes "36 27 0:33 /top /point rw shared:1 - cgroup cgroup rw,memory" apart, in place. False when
 * the line mounts something else than the controller's tree. */
static bool parse_mount(char *line, const char *controller, struct mount *ret_mount) {
    char *tail = strstr(line, " - ");
    if (!tail) return false;
    *tail = '\0';
    tail += strlen(" - ");
    const char *type = strsep(&tail, " ");
    (void)strsep(&tail, " "); /* the source */
    const char *options = strsep(&tail, " \n");
    if (!options || strcmp(type, controller[0] ? "cgroup" : "cgroup2") != 0) return false;
    if (controller[0] && !lists(options, controller)) return false;
    for (unsigned i = 0; i < 3; i++)
        (void)strsep(&line, " "); /* ids and device */
    char *top = strsep(&line, " ");
    char *point = strsep(&line, " ");
    if (!point) return false;
    unescape(top);
    unescape(point);
    *ret_mount = (struct mount){.top = top, .point = point};
    return true;
}

/* The least limit of the group and of those of its ancestors that the mount shows. */
static uint64_t least_in_mount(const char *root, const struct mount *mount, const char *group,
                               const struct hierarchy *hierarchy) {
    size_t top_len = strcmp(mount->top, "/") == 0 ? 0 : strlen(mount->top);
    if (strncmp(group, mount->top, top_len) != 0) return NO_LIMIT;
    const char *below = group + top_len;
    if (below[0] != '\0' && below[0] != '/') return NO_LIMIT;

    struct buf directory = {0};
    buf_printf(&directory, "%s%s", root, mount->point);
    uint64_t least = hierarchy->limit_in(buf_text(&directory));
    while (below[0] != '\0') {
        size_t len = 1 + strcspn(below + 1, "/");
        buf_append(&directory, slice_make(below, len));
        least = min_u64(least, hierarchy->limit_in(buf_text(&directory)));
        below += len;
    }
    buf_done(&directory);
    return least;
}

static uint64_t least_limit(const char *root, struct hierarchy hierarchy) {
    struct buf group = {0};
    char *line = NULL;
    size_t capacity = 0;
    uint64_t least = NO_LIMIT;
    FILE *file = open_below(root, "/proc/self/mountinfo");
    if (!file) return NO_LIMIT;
    bool found = find_group(root, hierarchy.controller, &group);
    while (found && getline(&line, &capacity, file) > 0) {
        struct mount mount;
        if (parse_mount(line, hierarchy.controller, &mount))
            least = min_u64(least, least_in_mount(root, &mount, buf_text(&group), &hierarchy));
    }
    free(line);
    (void)fclose(file); /* it was only read */
    buf_done(&group);
    return least;
}

/* ---- the machine ---- */

static uint64_t quota_milli(const char *root) {
    return min_u64(least_limit(root, (struct hierarchy){"cpu", processors_in_v1}),
                   least_limit(root, (struct hierarchy){"", processors_in_v2}));
}

struct machine machine_within_cgroups(struct machine machine, const char *root) {
    uint64_t bytes = min_u64(least_limit(root, (struct hierarchy){"memory", memory_in_v1}),
                             least_limit(root, (struct hierarchy){"", memory_in_v2}));
    uint64_t processors = (quota_milli(root) - 1) / MILLI + 1;
    machine.limit_bytes = min_u64(machine.limit_bytes, bytes);
    machine.processors = (uint32_t)min_u64(machine.processors, processors);
    return machine;
}

/* The affinity mask reflects a cpuset as well. */
static uint32_t processors_allowed(void) {
    cpu_set_t sets[AFFINITY_SETS];
    long count = sched_getaffinity(0, sizeof(sets), sets) == 0 ? CPU_COUNT_S(sizeof(sets), sets)
                                                               : sysconf(_SC_NPROCESSORS_ONLN);
    return count > 0 ? (uint32_t)count : 1;
}

struct machine machine_read(void) {
    long pages = sysconf(_SC_PHYS_PAGES);
    ASSERT(pages > 0);
    uint64_t bytes = (uint64_t)pages * (uint64_t)sysconf(_SC_PAGESIZE);
    const struct machine whole = {
        .processors = processors_allowed(), .physical_bytes = bytes, .limit_bytes = bytes};
    return machine_within_cgroups(whole, "");
}

uint64_t machine_processors_milli(const char *root) {
    return min_u64(processors_allowed() * MILLI, quota_milli(root));
}
