/* The map of a cluster whose ranges split and merge, from reports in any order. */
#include "placement/view/spans.h"

#include <criterion/criterion.h>

#include "base/log.h"
#include "base/prng.h"
#include "placement/view/view.h"

#define KEYS 64u /* single letters from 0x40 on; ranges begin and end at them */
#define RANGES_MAX 512u

/* What a cluster has gone through: each version of each range, and who has each key now. */
struct history {
    struct prng prng;
    struct placement_descriptor versions[RANGES_MAX];
    uint32_t version_count;
    uint32_t present[KEYS]; /* index in versions, of the range that begins there; UINT32_MAX */
    uint64_t next_id;
};

static struct slice key_of(uint32_t at) {
    static uint8_t keys[KEYS];
    keys[at % KEYS] = (uint8_t)(0x40 + at);
    return at == 0 || at == KEYS ? SLICE_EMPTY : slice_make(&keys[at], 1);
}

static uint32_t at_of(const struct buf *key, uint32_t empty) {
    return key->len ? key->data[0] - 0x40u : empty;
}

static void add_version(struct history *history, uint64_t range_id, uint32_t start, uint32_t end,
                        struct placement_epoch epoch) {
    cr_assert_lt(history->version_count, RANGES_MAX);
    history->versions[history->version_count] =
        (struct placement_descriptor){.range_id = range_id,
                                      .start = buf_from_slice(key_of(start)),
                                      .end = buf_from_slice(key_of(end)),
                                      .epoch = epoch,
                                      .next_replica_id = 2,
                                      .replica_count = 1,
                                      .replicas = {{1, 1, PLACEMENT_VOTER}}};
    history->present[start] = history->version_count++;
}

static void change(struct history *history) {
    uint32_t at = (uint32_t)prng_below(&history->prng, KEYS);
    while (history->present[at] == UINT32_MAX)
        at--;
    const struct placement_descriptor *range = &history->versions[history->present[at]];
    uint32_t end = at_of(&range->end, KEYS);
    uint64_t id = range->range_id, kind = prng_below(&history->prng, 5);
    struct placement_epoch epoch = range->epoch;
    if (kind == 0) { /* its replicas move, some more than others */
        epoch.conf_version += 1 + prng_below(&history->prng, 9);
        add_version(history, id, at, end, epoch);
    } else if (kind < 3 && end - at > 1) {
        uint32_t middle = at + 1 + (uint32_t)prng_below(&history->prng, end - at - 1);
        epoch.span_version++;
        add_version(history, id, at, middle, epoch);
        add_version(history, history->next_id++, middle, end, epoch);
    } else if (end < KEYS) {
        const struct placement_descriptor *right = &history->versions[history->present[end]];
        if (epoch.span_version < right->epoch.span_version)
            epoch.span_version = right->epoch.span_version;
        epoch.span_version++;
        uint32_t right_end = at_of(&right->end, KEYS);
        history->present[end] = UINT32_MAX;
        add_version(history, id, at, right_end, epoch);
    }
}

static void begin(struct history *history, uint64_t seed, uint32_t changes) {
    *history = (struct history){.next_id = 2};
    memset(history->present, 0xff, sizeof(history->present));
    prng_init(&history->prng, seed);
    add_version(history, 1, 0, KEYS, (struct placement_epoch){1, 1});
    for (uint32_t i = 0; i < changes; i++)
        change(history);
}

static void end(struct history *history) {
    for (uint32_t i = 0; i < history->version_count; i++)
        placement_descriptor_done(&history->versions[i]);
}

/* Nothing that was told of is a hole, and for each key the newest counts of what was told. */
static void check(const struct placement_view *view, const struct history *history,
                  const uint32_t *order, uint32_t told) {
    for (uint32_t key = 0; key < KEYS; key++) {
        const struct placement_descriptor *newest = NULL;
        for (uint32_t i = 0; i < told; i++) {
            const struct placement_descriptor *each = &history->versions[order[i]];
            if (at_of(&each->start, 0) > key || at_of(&each->end, KEYS) <= key) continue;
            if (!newest || each->epoch.span_version > newest->epoch.span_version ||
                (each->range_id == newest->range_id &&
                 each->epoch.conf_version > newest->epoch.conf_version))
                newest = each;
        }
        uint8_t byte = (uint8_t)(0x40 + key);
        uint32_t at = placement_spans_at(&view->spans, slice_make(&byte, 1));
        const struct placement_descriptor *found =
            at < view->spans.count ? &view->spans.pieces[at]->descriptor : NULL;
        if (found && at_of(&found->start, 0) > key) found = NULL;
        cr_assert_eq(!found, !newest, "key %u after %u reports", key, told);
        if (!newest) continue;
        cr_assert_eq(found->range_id, newest->range_id, "key %u after %u reports", key, told);
        cr_assert_eq(found->epoch.span_version, newest->epoch.span_version);
        cr_assert_eq(found->epoch.conf_version, newest->epoch.conf_version);
    }
}

/* Splits and merges at random, told of in any order: never an overlap, never a key lost, and in the
 * end exactly the ranges that there are. */
Test(placement_spans, any_order_of_reports_makes_the_same_map) {
    log_set_level(LOG_NONE);
    for (uint64_t seed = 1; seed <= 60; seed++) {
        static struct history history;
        static uint32_t order[RANGES_MAX];
        struct placement_view view;
        begin(&history, seed, 5 + (uint32_t)seed);
        placement_view_init(&view, 1000);
        for (uint32_t i = 0; i < history.version_count; i++) {
            uint32_t at = (uint32_t)prng_below(&history.prng, i + 1);
            order[i] = order[at];
            order[at] = i;
        }
        for (uint32_t i = 0; i < history.version_count; i++) {
            placement_view_learn(&view, &history.versions[order[i]]);
            placement_view_check(&view);
            check(&view, &history, order, i + 1);
        }
        uint32_t ranges = 0;
        for (uint32_t i = 0; i < KEYS; i++)
            ranges += history.present[i] != UINT32_MAX;
        cr_assert_eq(view.spans.count, ranges);
        cr_assert_eq(view.ranges.count, ranges, "ranges that were merged away are forgotten");
        placement_view_done(&view);
        end(&history);
    }
}
