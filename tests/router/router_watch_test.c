/* The router's watches: one of them goes over many ranges, which are split and told in parts
 * meanwhile. (tests/sim/clients/watchers.c has them under every fault.) */
#include "router/watch.h"

#include "storage/mvcc.h"
#include "tests/range/harness/router_fake.h"
#include "tests/seeds.h"

#define KEYS 26u /* "a" to "z" */

struct watcher {
    struct fake *fake;
    struct router_watch *watch;
    uint64_t due_us;
    uint64_t progress;
    uint64_t told[KEYS]; /* version of each key that was told last */
    uint32_t events;
    uint32_t refuse_percent; /* so often there is no room for events */
    bool held;
};

static bool on_changed(void *ctx, const struct range_event *events, uint32_t count) {
    struct watcher *watcher = ctx;
    if (prng_below(&watcher->fake->prng, 100) < watcher->refuse_percent) {
        watcher->held = true;
        return false;
    }
    for (uint32_t i = 0; i < count; i++) {
        uint64_t *told = &watcher->told[events[i].key.data[0] - 'a'];
        cr_assert_eq(events[i].previous_version, *told, "%c: version %lu comes behind %lu, not %lu",
                     events[i].key.data[0], (unsigned long)events[i].version,
                     (unsigned long)events[i].previous_version, (unsigned long)*told);
        cr_assert_gt(events[i].version, watcher->progress);
        *told = events[i].version;
        watcher->events++;
    }
    return true;
}

static void on_progress(void *ctx, uint64_t version) {
    struct watcher *watcher = ctx;
    cr_assert_geq(version, watcher->progress);
    watcher->progress = version;
}

static void on_over(void *ctx, uint64_t compacted, struct slice why) {
    (void)ctx;
    cr_assert_fail("over at %lu: %.*s", (unsigned long)compacted, (int)why.len,
                   (const char *)why.data);
}

static void on_wake_at(void *ctx, uint64_t at_us) {
    ((struct watcher *)ctx)->due_us = at_us;
}

static const struct router_watch_events events = {
    .changed = on_changed, .progress = on_progress, .over = on_over, .wake_at = on_wake_at};

static void watch_all(struct watcher *watcher, struct fake *fake) {
    struct router_interval all = {SLICE_EMPTY, SLICE_EMPTY};
    *watcher = (struct watcher){.fake = fake};
    watcher->watch = router_watch_new(fake->router, &all, 1, 0, false, &events, watcher);
}

static void run_for(struct watcher *watcher, uint64_t us) {
    struct fake *fake = watcher->fake;
    uint64_t until_us = fake->now_us + us;
    while (fake->now_us < until_us) {
        if (watcher->held) {
            watcher->held = false;
            router_watch_hold(watcher->watch, false);
        }
        if (watcher->due_us <= fake->now_us) {
            watcher->due_us = UINT64_MAX;
            router_watch_turn(watcher->watch, fake->now_us);
        }
        fake_run(fake, fake->now_us + 100);
    }
}

static void put_random(struct fake *fake, struct answer *answer) {
    char key[2] = {(char)('a' + prng_below(&fake->prng, KEYS)), 0};
    fake_put(fake, key, "value", NULL, answer);
}

/* Where a part of the answer ended belongs to one key. A range that begins behind that key is asked
 * for all of its own first key, which was not begun. */
Test(router_watch, tells_every_version_once_while_ranges_are_split) {
    for (uint64_t seed = 1; seed <= 20; seed += SWEEP_STRIDE) {
        struct fake fake;
        struct answer answers[120];
        struct watcher watcher;
        fake_start_warm(&fake, 1);
        prng_init(&fake.prng, seed);
        uint64_t before_ts = fake.next_ts;
        fake.watch_events_max = 1 + (uint32_t)prng_below(&fake.prng, 3);
        for (uint32_t i = 0; i < 60; i++) {
            put_random(&fake, &answers[i]);
            fake_run(&fake, fake.now_us + 500);
        }
        watch_all(&watcher, &fake);
        watcher.refuse_percent = 20;
        for (uint32_t i = 60; i < 120; i++) {
            const uint8_t key = (uint8_t)('a' + prng_below(&fake.prng, KEYS));
            if (i < 84 && i % 2 == 0) /* while old versions are still being told */
                fake_split(&fake, slice_make(&key, 1));
            put_random(&fake, &answers[i]);
            run_for(&watcher, prng_below(&fake.prng, 400));
        }
        run_for(&watcher, FAKE_SECOND / 4);
        cr_assert_eq(watcher.events, fake.next_ts - before_ts, "seed %lu: %u events",
                     (unsigned long)seed, watcher.events);
        cr_assert_eq(watcher.progress, fake.next_ts - 1);
        router_watch_free(watcher.watch);
        fake_done(&fake);
    }
}

#define INTERVALS 5U

/* on_changed fails at an event that comes twice. */
Test(router_watch, intervals_that_overlap_tell_each_of_their_keys_once) {
    static const char letters[] = "abcdefghijklmnopqrstuvwxyz";
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct fake fake;
        struct answer answers[KEYS];
        struct router_interval intervals[INTERVALS];
        bool watched[KEYS] = {false};
        fake_start_warm(&fake, 1);
        prng_init(&fake.prng, seed);
        for (uint32_t i = 0; i < INTERVALS; i++) {
            uint64_t start = prng_below(&fake.prng, KEYS);
            uint64_t end = start + prng_between(&fake.prng, 1, 8);
            intervals[i].start = slice_make(&letters[start], 1);
            intervals[i].end = end < KEYS ? slice_make(&letters[end], 1) : SLICE_EMPTY;
            for (uint64_t key = start; key < end && key < KEYS; key++)
                watched[key] = true;
        }
        struct watcher watcher = {.fake = &fake};
        watcher.watch =
            router_watch_new(fake.router, intervals, INTERVALS, 0, false, &events, &watcher);
        for (uint32_t key = 0; key < KEYS; key++)
            fake_put(&fake, (const char[]){letters[key], 0}, "value", NULL, &answers[key]);
        run_for(&watcher, FAKE_SECOND / 4);
        for (uint32_t key = 0; key < KEYS; key++)
            cr_assert_eq(watcher.told[key] > 0, watched[key], "seed %lu", (unsigned long)seed);
        router_watch_free(watcher.watch);
        fake_done(&fake);
    }
}
