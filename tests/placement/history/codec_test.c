/* Random requests and replies come back as they went, and none is accepted when it is cut short. */
#include "tests/placement/history/fixture.h"

static struct prng prng;

static uint64_t number(void) {
    uint64_t shift = prng_below(&prng, 64);
    return prng_next(&prng) >> shift;
}

static struct slice some_bytes(void) {
    return letters(prng_below(&prng, 140));
}

static struct history_hold some_hold(void) {
    return (struct history_hold){.name = some_bytes(),
                                 .kind = (enum history_hold_kind)(1 + prng_below(&prng, 3)),
                                 .owner = number(),
                                 .ts = number(),
                                 .progress_ts = number(),
                                 .lifetime_ms = number(),
                                 .note = some_bytes(),
                                 .generation = number(),
                                 .moved_ts = number(),
                                 .state = (enum history_hold_state)prng_below(&prng, 3)};
}

static bool same_hold(const struct history_hold *a, const struct history_hold *b) {
    return slice_equal(a->name, b->name) && slice_equal(a->note, b->note) && a->kind == b->kind &&
           a->owner == b->owner && a->ts == b->ts && a->progress_ts == b->progress_ts &&
           a->lifetime_ms == b->lifetime_ms && a->generation == b->generation &&
           a->moved_ts == b->moved_ts && a->state == b->state;
}

static struct slice cut_short(const struct buf *bytes) {
    return slice_make(bytes->data, prng_below(&prng, bytes->len));
}

Test(control_codec, requests) {
    prng_init(&prng, 1);
    for (int i = 0; i < 500; i++) {
        const struct control_request sent = {
            .op = (enum control_op)(1 + prng_below(&prng, CONTROL_RESTORE_CANCEL)),
            .hold = some_hold(),
            .digest = number(),
            .restore_id = number(),
            .above_ts = number(),
            .backup = some_bytes()};
        struct control_request got;
        struct buf bytes = {0};
        control_request_encode(&bytes, &sent);
        cr_assert_eq(control_request_decode(cut_short(&bytes), &got), STATUS_CORRUPTION);
        cr_assert_eq(control_request_decode(slice_from_buf(&bytes), &got), STATUS_OK);
        cr_assert(got.op == sent.op && same_hold(&got.hold, &sent.hold) &&
                  got.digest == sent.digest && got.restore_id == sent.restore_id &&
                  got.above_ts == sent.above_ts && slice_equal(got.backup, sent.backup));
        buf_done(&bytes);
    }
}

Test(control_codec, reports_of_followers) {
    prng_init(&prng, 3);
    for (int i = 0; i < 500; i++) {
        const uint64_t age_ms = number();
        const struct control_request sent = {
            .op = CONTROL_FOLLOW, .follower = {true, number(), age_ms / 2, age_ms, some_bytes()}};
        struct control_request got;
        struct buf bytes = {0};
        control_request_encode(&bytes, &sent);
        cr_assert_eq(control_request_decode(slice_from_buf(&bytes), &got), STATUS_OK);
        cr_assert(got.follower.is_given && got.follower.primary_ts == sent.follower.primary_ts &&
                  got.follower.age_ms_min == age_ms / 2 && got.follower.age_ms_max == age_ms &&
                  slice_equal(got.follower.stall, sent.follower.stall));
        bytes.len--;
        cr_assert_eq(control_request_decode(slice_from_buf(&bytes), &got), STATUS_CORRUPTION);
        buf_done(&bytes);
    }
}

Test(control_codec, replies) {
    prng_init(&prng, 2);
    for (uint32_t i = 0; i < 500; i++) {
        struct history_hold holds[] = {some_hold(), some_hold()}, room[HISTORY_HOLDS_MAX];
        const struct control_reply sent = {
            .status = i % 2 ? STATUS_OK : STATUS_COMPACTED,
            .text = some_bytes(),
            .facts = {number(), number(), i, i + 1, number(), number(), i % 5 == 0},
            .hold_count = i % 3,
            .holds = holds,
            .digest = number(),
            .backup = some_bytes()};
        struct control_reply got;
        struct buf bytes = {0};
        control_reply_encode(&bytes, &sent);
        cr_assert_eq(control_reply_decode(cut_short(&bytes), room, &got), STATUS_CORRUPTION);
        cr_assert_eq(control_reply_decode(slice_from_buf(&bytes), room, &got), STATUS_OK);
        cr_assert(got.status == sent.status && slice_equal(got.text, sent.text) &&
                  got.hold_count == sent.hold_count && got.digest == sent.digest &&
                  slice_equal(got.backup, sent.backup));
        cr_assert_arr_eq(&got.facts, &sent.facts, offsetof(struct control_facts, restoring) + 1);
        for (uint32_t j = 0; j < got.hold_count; j++)
            cr_assert(same_hold(&got.holds[j], &holds[j]));
        buf_done(&bytes);
    }
}
