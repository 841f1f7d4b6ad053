#include "base/access/access_bounds.h"

#include <inttypes.h>

#include "base/access/access_grant.h"
#include "base/prefix.h"

#define LISTING (ACCESS_READ | ACCESS_BACKUP | ACCESS_ADMIN | ACCESS_OF_LEDGERS)
#define STAND_IN "redacted"
#define ZERO slice_make("", 1)
#define ID_DIGITS_MAX 19U

/* Where the user's grants lie in relation to a span. */
struct surroundings {
    bool overlaps;
    struct access_bounds hull; /* of the grants that overlap it */
    struct access_bounds gap;  /* between the nearest grants before and behind it */
};

static bool is_before_end(struct slice key, struct slice end) {
    return end.len == 0 || slice_compare(key, end) < 0;
}

static bool ends_before(struct slice end, struct slice other) {
    return end.len > 0 && is_before_end(end, other);
}

static void add_grant(struct surroundings *around, struct access_bounds span,
                      struct access_bounds grant, struct arena *arena) {
    if (!is_before_end(span.start, grant.end)) {
        if (slice_compare(grant.end, around->gap.start) > 0)
            around->gap.start = arena_copy(arena, grant.end);
    } else if (!is_before_end(grant.start, span.end)) {
        if (is_before_end(grant.start, around->gap.end)) around->gap.end = grant.start;
    } else {
        if (!around->overlaps || slice_compare(grant.start, around->hull.start) < 0)
            around->hull.start = grant.start;
        if (!around->overlaps || ends_before(around->hull.end, grant.end))
            around->hull.end = arena_copy(arena, grant.end);
        around->overlaps = true;
    }
}

static struct surroundings survey(const struct access_lister *lister, struct access_bounds span,
                                  struct arena *arena) {
    struct surroundings around = {0};
    struct buf end = {0};
    const struct access_rows roles =
        access_rows_of(lister->policy, ACCESS_ROW_MEMBER, lister->user);
    for (size_t i = 0; i < roles.count; i++) {
        const struct access_rows grants =
            access_rows_of(lister->policy, ACCESS_ROW_GRANT, roles.items[i].item);
        for (size_t j = 0; j < grants.count; j++) {
            const struct access_row *grant = &grants.items[j];
            if (!(access_grant_permissions(grant) & LISTING)) continue;
            prefix_assign_end(&end, grant->item, access_grant_is_of_tuple(grant));
            add_grant(&around, span, (struct access_bounds){grant->item, slice_from_buf(&end)},
                      arena);
        }
    }
    buf_done(&end);
    return around;
}

static struct slice join(struct arena *arena, struct slice head, struct slice tail) {
    struct buf key = buf_from_slice(head);
    buf_append(&key, tail);
    const struct slice joined = arena_copy(arena, slice_from_buf(&key));
    buf_done(&key);
    return joined;
}

static struct slice join_id(struct arena *arena, struct slice head, uint64_t range_id) {
    struct buf tail = {0};
    buf_printf(&tail, STAND_IN "/%" PRIu64, range_id);
    const struct slice key = join(arena, head, slice_from_buf(&tail));
    buf_done(&tail);
    return key;
}

/* What the stand-ins at the beginning of a gap begin with: its start, and as many zero bytes as
 * they need to come before its end. False: the gap has only such keys, which tell nothing. */
static bool find_low_head(struct access_bounds gap, struct arena *arena, struct slice *ret_head) {
    struct slice head = gap.start;
    while (!is_before_end(join(arena, head, SLICE_LITERAL(STAND_IN "0")), gap.end)) {
        head = join(arena, head, ZERO);
        if (!is_before_end(head, gap.end)) return false;
    }
    *ret_head = head;
    return true;
}

/* Likewise just before the end of a gap, which has one. */
static bool find_high_head(struct access_bounds gap, struct arena *arena, struct slice *ret_head) {
    size_t len = gap.end.len;
    while (len > 0 && gap.end.data[len - 1] == 0)
        len--;
    if (len == 0) return false;
    const uint8_t tail[] = {(uint8_t)(gap.end.data[len - 1] - 1), 0xff, 0xff};
    *ret_head = join(arena, slice_make(gap.end.data, len - 1), slice_make(tail, sizeof(tail)));
    return slice_compare(*ret_head, gap.start) > 0;
}

bool access_bounds_shows_all(const struct access_lister *lister) {
    if (!lister) return true;
    const struct access_policy *policy = lister->policy;
    return access_allows_span(policy, lister->user, ACCESS_READ, SLICE_EMPTY, SLICE_EMPTY) ||
           access_allows_span(policy, lister->user, ACCESS_BACKUP, SLICE_EMPTY, SLICE_EMPTY) ||
           access_allows_span(policy, lister->user, ACCESS_ADMIN, SLICE_EMPTY, SLICE_EMPTY);
}

struct access_bounds access_bounds_show(const struct access_lister *lister, uint64_t range_id,
                                        struct access_bounds bounds, struct arena *arena) {
    if (access_bounds_shows_all(lister)) return bounds;
    const struct surroundings around = survey(lister, bounds, arena);
    struct access_bounds before = around.gap; /* the gaps in which its start and its end may lie */
    struct access_bounds behind = around.gap;
    if (around.overlaps) {
        before.end = around.hull.start;
        behind.start = around.hull.end;
    }
    const bool hides_start = !slice_equal(bounds.start, before.start) &&
                             (!around.overlaps || slice_compare(bounds.start, before.end) < 0);
    const bool hides_end = !slice_equal(bounds.end, behind.end) &&
                           (!around.overlaps || ends_before(behind.start, bounds.end));
    struct slice head;
    if (!around.overlaps && hides_start && (hides_end || bounds.end.len == 0)) {
        if (!find_low_head(around.gap, arena, &head)) return bounds;
        const struct slice start = join_id(arena, head, range_id);
        return (struct access_bounds){start, join(arena, start, SLICE_LITERAL("/"))};
    }
    if (hides_start && find_high_head(before, arena, &head))
        bounds.start = join_id(arena, head, range_id);
    if (hides_end && find_low_head(behind, arena, &head))
        bounds.end = join(arena, head, SLICE_LITERAL(STAND_IN));
    return bounds;
}

bool access_bounds_may_find(const struct access_lister *lister, struct slice key) {
    if (key.len == 0 || access_bounds_shows_all(lister)) return true;
    struct arena arena = {0};
    const struct access_bounds point = {key, join(&arena, key, ZERO)};
    const struct surroundings around = survey(lister, point, &arena);
    const bool may = around.overlaps || slice_equal(around.gap.start, key);
    arena_done(&arena);
    return may;
}

uint64_t access_bounds_stand_in_of(struct slice key) {
    const struct slice mark = SLICE_LITERAL(STAND_IN "/");
    size_t at = key.len;
    while (at > 0 && key.data[at - 1] >= '0' && key.data[at - 1] <= '9')
        at--;
    if (at < mark.len || key.len - at > ID_DIGITS_MAX ||
        !slice_equal(slice_make(key.data + at - mark.len, mark.len), mark))
        return 0;
    uint64_t range_id = 0;
    for (; at < key.len; at++)
        range_id = 10 * range_id + (uint64_t)(key.data[at] - '0');
    return range_id;
}
