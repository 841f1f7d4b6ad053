/* The summary of removed keys, and the watches from below the safe point that rely on it. */
#include <stdio.h>

#include "base/numbers.h"
#include "range/gc/internal.h"
#include "tests/range/harness/solo.h"
#include "txn/reserved.h"

#define S(text) slice_from_text(text)
#define DAY_TS (UINT64_C(86400000) << MVCC_TS_COUNTER_BITS)
#define EVERYWHERE ((struct range_forgotten_keys){0})

SOLO_SUITE(range_forgotten);

/* ---- the summary ---- */

static void note(struct range_forgotten *summary, struct slice key, uint64_t ts) {
    struct range_forgotten_edit *edit = range_forgotten_edit_begin(summary, EVERYWHERE);
    range_forgotten_note(edit, key, ts);
    range_forgotten_edit_end(edit);
}

static uint64_t newest(const struct range_forgotten *summary, const char *start, const char *end) {
    return range_forgotten_newest(summary, (struct range_forgotten_keys){S(start), S(end)});
}

static uint64_t newest_of(const struct range_forgotten *summary, struct slice key) {
    struct buf end = buf_from_slice(key);
    buf_append_byte(&end, 0);
    uint64_t ts =
        range_forgotten_newest(summary, (struct range_forgotten_keys){key, slice_from_buf(&end)});
    buf_done(&end);
    return ts;
}

/* An erasure takes the keys out, and no watch can then pass over their deletions. */
Test(range_forgotten, a_flattened_summary_has_no_keys_and_a_higher_floor) {
    struct range_forgotten summary = {0};
    range_forgotten_keep(&summary, 5);
    note(&summary, S("customer/17/name"), 30);
    note(&summary, S("other"), 20);
    cr_assert(range_forgotten_names(&summary, S("customer/17/")));
    cr_assert_not(range_forgotten_names(&summary, S("customer/18/")));
    range_forgotten_flatten(&summary);
    cr_assert_not(range_forgotten_names(&summary, S("customer/17/")));
    cr_assert(summary.kept && summary.len == 0 && summary.floor == 30);
}

/* Some share a prefix around the length at which keys are cut. */
static struct slice some_key(struct prng *prng) {
    static const uint8_t letters[] = {0, 1, 'a', 'b', 0xff};
    size_t prefix = prng_below(prng, 4) ? 0 : RANGE_FORGOTTEN_KEY_BYTES_MAX - 4;
    size_t len = prefix + prng_between(prng, 1, 8);
    uint8_t *key = arena_alloc(&solo.arena, len);
    memset(key, letters[prng_below(prng, sizeof(letters))], prefix);
    for (size_t i = prefix; i < len; i++)
        key[i] = letters[prng_below(prng, sizeof(letters))];
    return slice_make(key, len);
}

/* Its bytes give the same summary. With one of them changed, they are refused or can be used. */
static void check_bytes(const struct range_forgotten *summary, struct prng *prng) {
    struct buf bytes = {0};
    struct range_forgotten decoded;
    range_forgotten_encode(&bytes, summary);
    struct decoder in = decoder_make(slice_from_buf(&bytes));
    range_forgotten_decode(&in, &decoded);
    cr_assert(decoder_finished(&in) && decoded.floor == summary->floor);
    cr_assert(slice_equal(slice_make(decoded.steps, decoded.len),
                          slice_make(summary->steps, summary->len)));
    bytes.data[prng_below(prng, bytes.len)] = (uint8_t)prng_next(prng);
    in = decoder_make(slice_from_buf(&bytes));
    range_forgotten_decode(&in, &decoded);
    if (!in.failed) note(&decoded, S("k"), 5);
    cr_assert(in.failed || newest_of(&decoded, S("k")) >= 5);
    buf_done(&bytes);
}

Test(range_forgotten, no_removal_is_lost_to_the_bound_a_split_or_a_merge) {
    enum { KEYS = 400 };
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct prng prng;
        struct slice keys[KEYS];
        uint64_t times[KEYS];
        struct range_state halves[2] = {{.forgotten.kept = true}};
        struct range_forgotten_keys own[2] = {0};
        prng_init(&prng, seed);
        for (uint32_t i = 0; i < KEYS;) {
            if (i >= KEYS / 2 && !halves[1].forgotten.kept) {
                halves[1] = range_state_inherited(&halves[0]);
                own[0].end = own[1].start = some_key(&prng);
            }
            size_t side = halves[1].forgotten.kept ? prng_below(&prng, 2) : 0;
            struct range_forgotten *summary = &halves[side].forgotten;
            struct range_forgotten_edit *edit = range_forgotten_edit_begin(summary, own[side]);
            for (uint64_t left = prng_below(&prng, seed * 5); left > 0 && i < KEYS; left--) {
                keys[i] = some_key(&prng);
                times[i] = 1 + prng_below(&prng, seed % 4 * DAY_TS + 50);
                bool is_right = own[0].end.len > 0 && slice_compare(keys[i], own[0].end) >= 0;
                if (is_right != side) continue;
                range_forgotten_note(edit, keys[i], times[i]);
                i++;
            }
            range_forgotten_edit_end(edit);
            check_bytes(summary, &prng);
        }
        range_state_join_forgotten(&halves[0], &halves[1]);
        for (uint32_t i = 0; i < KEYS; i++)
            cr_assert_geq(newest_of(&halves[0].forgotten, keys[i]), times[i]);
    }
}

static void churn(struct range_forgotten *summary, uint64_t ts) {
    char key[64];
    for (unsigned i = 0; i < 600; i++) {
        cr_assert_gt(snprintf(key, sizeof(key), "/app/%c/%x", "ac"[i % 2], i * 2654435761U), 0);
        note(summary, S(key), ts + i);
    }
}

Test(range_forgotten, busy_directories_leave_the_quiet_one_between_them_alone) {
    struct range_forgotten summary = {.kept = true};
    note(&summary, S("/app/b/x"), 7);
    churn(&summary, 100);
    cr_assert_eq(newest(&summary, "/app/b/", "/app/b0"), 7);
    cr_assert_eq(newest(&summary, "/app/c/", "/app/c0"), 699);
    cr_assert_eq(newest(&summary, "/b", "/c"), 0);
}

Test(range_forgotten, stale_removals_make_room_for_fresh_ones) {
    struct range_forgotten summary = {.kept = true};
    for (uint8_t letter = 'A'; letter < 0xff; letter++)
        note(&summary, slice_make(&letter, 1), DAY_TS + letter);
    churn(&summary, 3 * DAY_TS);
    cr_assert_lt(newest(&summary, "/app/b/", "/app/b0"), 3 * DAY_TS);
}

Test(range_forgotten, reserved_keys_are_unknown_and_take_no_room) {
    struct range_forgotten summary = {.kept = true};
    note(&summary, txn_reserved_key(&solo.arena, S("L1")), 9);
    cr_assert_eq(summary.len, 0);
    cr_assert_eq(newest(&summary, "a", ""), UINT64_MAX);
    const struct range_forgotten_keys users = {.end = txn_reserved_start()};
    cr_assert_eq(range_forgotten_newest(&summary, users), 0);
}

Test(range_forgotten, a_merge_with_a_range_that_has_no_summary_raises_the_floor) {
    for (int side = 0; side < 2; side++) {
        struct range_state states[2] = {{.safe_point = 50}, {.safe_point = 50}};
        range_state_join_forgotten(&states[0], &states[1]);
        cr_assert_not(states[0].forgotten.kept);
        states[side] = (struct range_state){.safe_point = 90, .forgotten = {10, true}};
        range_state_join_forgotten(&states[0], &states[1]);
        cr_assert(states[0].forgotten.kept && states[0].forgotten.floor == 50);
    }
}

/* ---- watches ---- */

#define RETENTION_US UINT64_C(400000)

static void start(void) {
    solo.config.retention_ms = RETENTION_US / 1000;
    solo_start();
}

/* Everything so far falls below the safe point, and the range loses what it has in memory. */
static void forget_all(void) {
    uint64_t last = solo_write(solo_put("f", "1"));
    solo_run_us(3 * RETENTION_US);
    cr_assert_geq(solo_replica(SOLO_LEFT)->range_state.swept, last);
    range_effects_forget(solo_replica(SOLO_LEFT));
}

static bool is_compacted(const char *start, const char *end, uint64_t after) {
    struct range_request request = solo_watch(start, end ? end : start, after);
    if (!end) request.end.len++; /* with its 0 */
    request.timeout_us = SOLO_TICK_US;
    const struct range_reply *reply = solo_ask(request);
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    cr_assert_eq(reply->watch->event_count, 0);
    return reply->watch->compacted;
}

Test(range_forgotten, a_watch_resumes_unless_its_keys_changed_below_the_safe_point) {
    start();
    solo_write(solo_put("a", "1"));
    solo_write(solo_put("b", "1"));
    uint64_t after = solo_write(solo_put("c", "old"));
    uint64_t replaced = solo_write(solo_put("a", "2")), deleted = solo_write(solo_put("b", NULL));
    forget_all();
    cr_assert_eq(solo_open(), STATUS_OK);
    solo_depose(SOLO_LEFT);
    solo_elect(SOLO_LEFT);
    cr_assert(is_compacted("a", "b", replaced - 1) && !is_compacted("a", "b", replaced));
    cr_assert(is_compacted("b", "c", deleted - 1) && !is_compacted("b", "c", deleted));
    cr_assert(is_compacted("b", NULL, after) && !is_compacted("d", NULL, after));
    uint64_t last = solo_write(solo_put("c", "new"));
    struct range_watch_question question = {.position.after = after, .previous_values = true};
    struct range_request request = solo_watch("c", "e", 0);
    request.watch = &question;
    const struct range_watch_answer *answer = solo_ask(request)->watch;
    cr_assert(!answer->compacted && answer->event_count == 1 && answer->position.after == last);
    cr_assert(slice_equal(answer->events[0].previous_value, S("old")));
}

Test(range_forgotten, a_scan_that_the_safe_point_overtakes_looks_beyond_its_end) {
    start();
    uint64_t after = solo_write(solo_put("a", "1")), until = solo_write(solo_put("a", "2"));
    solo_write(solo_put("b", "1")); /* it might have superseded a version up to `until` */
    forget_all();
    struct range_watch_question question = {.position = {after, until, S("b"), after}};
    struct range_request request = solo_watch("a", "c", 0);
    request.watch = &question;
    cr_assert(solo_ask(request)->watch->compacted);
}

Test(range_forgotten, a_key_that_exists_does_not_depend_on_the_summary) {
    start();
    uint64_t after = solo_write(solo_put("b", "1"));
    forget_all();
    note(&solo_replica(SOLO_LEFT)->range_state.forgotten, S("b"), after + 1);
    cr_assert(is_compacted("b", "c", after) && !is_compacted("b", NULL, after));
}

Test(range_forgotten, an_upgraded_range_has_forgotten_all_up_to_its_safe_point) {
    start();
    uint64_t before = solo_write(solo_put("b", "1"));
    forget_all();
    /* As the entries before cluster version 6 have left it. */
    solo_replica(SOLO_LEFT)->range_state.forgotten = (struct range_forgotten){0};
    cr_assert(is_compacted("b", NULL, before));
    uint64_t since = solo_write(solo_put("c", "1"));
    forget_all();
    cr_assert(is_compacted("b", NULL, before) && !is_compacted("b", NULL, since));
}

Test(range_forgotten, a_recovered_range_has_forgotten_all_before_the_recovery) {
    start();
    uint64_t before = solo_write(solo_put("b", "1"));
    range_forgotten_keep(&solo_replica(SOLO_LEFT)->range_state.forgotten, UINT64_MAX);
    forget_all();
    cr_assert(is_compacted("b", NULL, before));
    uint64_t since = solo_write(solo_put("c", "1"));
    forget_all();
    cr_assert(is_compacted("b", NULL, before) && !is_compacted("b", NULL, since));
}

Test(range_forgotten, a_restored_range_has_forgotten_all_before_the_restore) {
    start();
    uint64_t before = solo_write(solo_put("b", "1"));
    forget_all();
    cr_assert_not(is_compacted("b", NULL, before));
    range_safe_point_start_at(solo_replica(SOLO_LEFT), before + 1);
    solo_replica(SOLO_LEFT)->apply.record_changed = false; /* no round is under way */
    cr_assert(is_compacted("b", NULL, before));
}
