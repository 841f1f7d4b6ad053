/* How a group is decided and released, whole or by excerpts, and how large its members may be. */
#include <stdio.h>

#include "base/prng.h"
#include "tests/txn/group_harness.h"

TestSuite(txn_group, .init = set_up, .fini = tear_down);

Test(txn_group, each_member_has_its_own_version_result_and_record) {
    reserve(&group, "x", 4, false);
    reserve(&group, "y", 7, false);
    reserve(&group, "z", 6, false);
    decide(&group);
    cr_assert(group.outcomes[1].result == TXN_REFUSED_BOUND && group.outcomes[1].number == 4);
    release(&group);
    cr_assert_str_eq(range_value(&range, "a"), "10");
    cr_assert_eq(range_version(&range, "x"), group.commit_ts - 2);
    cr_assert_null(range_value(&range, "y"));
    for (uint32_t i = 0; i < 3; i++)
        expect_decided(&group, i);
    cr_assert_eq(txn_locks_count(range.locks), 0);
}

Test(txn_group, max_and_min_see_earlier_members_and_wait_for_open_escrows) {
    struct group second = {.id = 2};
    reserve(&group, "x", 4, true);
    decide(&group);
    struct build *high = reserve(&second, "y", 0, false);
    high->ops[0] = (struct txn_op){.kind = TXN_OP_MAX, .key = text("a"), .number = 3};
    cr_assert_eq(alone(high).result, TXN_LOCKED);
    release(&group);
    reserve(&second, "z", 1, true);
    reserve(&second, "w", 0, false)->ops[0] =
        (struct txn_op){.kind = TXN_OP_MIN, .key = text("a"), .number = INT64_MIN};
    decide(&second);
    release(&second);
    cr_assert_eq(second.outcomes[0].numbers[0], 4);
    cr_assert_eq(second.outcomes[2].numbers[0], INT64_MIN);
    uint64_t version;
    cr_assert_eq(number_at(text("a"), second.outcomes[1].commit_ts, &version), 5);
    cr_assert_eq(number_at(text("a"), second.outcomes[2].commit_ts, &version), INT64_MIN);
}

Test(txn_group, result_that_counted_on_a_replayed_member_is_void) {
    alone(reserve(&group, "x", 1, false));
    reserve(&group, "y", 2, false);
    decide(&group);
    cr_assert(group.outcomes[0].result == TXN_ENDED && group.outcomes[1].result == TXN_LOCKED);
    release(&group);
    cr_assert_eq(alone(&group.members[1]).numbers[0], 3);
}

Test(txn_group, refusal_elsewhere_stands_beside_a_void_result) {
    static const char *const rows[] = {"x", "y"};
    for (int i = 0; i < 2; i++)
        build_add(reserve(&group, rows[i], 1, false), "n", -1, 0, 0);
    decide(&group);
    release(&group);
    cr_assert(group.outcomes[1].result == TXN_REFUSED_BOUND && group.outcomes[1].index == 2);
    expect_decided(&group, 1);
}

Test(txn_group, request_that_comes_twice_is_done_once) {
    for (int i = 0; i < 2; i++) {
        struct build *member = reserve(&group, "x", 1, true);
        member->ops[1].kind = TXN_OP_PUT;
    }
    decide(&group);
    release(&group);
    cr_assert_str_eq(range_value(&range, "a"), "1");
}

Test(txn_group, refused_member_keeps_its_other_attempts_out) {
    struct build *member = reserve(&group, "x", 11, true);
    member->ops[1] = member->ops[0];
    member->ops[1].key = text("x");
    struct group second = group;
    second.id = 2;
    decide(&group);
    decide(&second);
    cr_assert_eq(group.outcomes[0].result, TXN_REFUSED_BOUND);
    cr_assert_eq(second.outcomes[0].result, TXN_LOCKED);
    cr_assert_eq(alone(member).result, TXN_LOCKED);
}

Test(txn_group, router_that_knows_no_groups_commits_nothing) {
    reserve(&group, "x", 1, true);
    decide(&group);
    struct group blind = group;
    blind.decided = SLICE_EMPTY;
    cr_assert_eq(ask(&blind, TXN_FINISH, 0).result, TXN_REFUSED_WRONG_RANGE);
    ask(&group, TXN_FINISH, 0);
    ask(&blind, TXN_RELEASE, 1);
    cr_assert_eq(txn_locks_count(range.locks), 1);
    cr_assert(slice_equal(ask(&blind, TXN_CHECK, 0).detail, group.decided));
    cr_assert(slice_equal(txn_answered_decision(ask(&blind, TXN_FINISH, 0).detail), group.decided));
    ask(&group, TXN_RELEASE, 1);
    expect_decided(&group, 0);
}

Test(txn_group, record_of_a_part_that_took_no_member_is_not_collected) {
    alone(reserve(&group, "x", 1, true));
    decide(&group);
    ask(&group, TXN_FORGET, 1);
    cr_assert_eq(ask(&group, TXN_CHECK, 1).result, TXN_DONE);
}

Test(txn_group, split_takes_each_request_along_with_its_anchor) {
    reserve(&group, "n", 1, true);
    reserve(&group, "x", 2, true);
    decide(&group);
    txn_apply_begin(range.apply, range.batch);
    range.in_round = true;
    txn_apply_split(range.apply, &range.span, text("p"));
    ask(&group, TXN_FINISH, 0);
    ask_within(&group, TXN_RELEASE, "p", "");
    expect_decided(&group, 1);
    cr_assert_eq(alone(&group.members[0]).result, TXN_LOCKED);
    ask_within(&group, TXN_RELEASE, "m", "p");
    expect_decided(&group, 0);
}

/* A reservation is acknowledged before its locks are released, and may be what makes the key. */
Test(txn_group, add_that_needs_its_key_waits_for_the_escrow_that_makes_it) {
    struct group later = {.id = 2};
    reserve(&group, "x", 4, true);
    decide(&group);
    struct build *rest = reserve(&later, "y", -1, true);
    rest->ops[0].needs_key = true;
    rest->ops[0].minimum = INT64_MIN;
    decide(&later);
    cr_expect_eq(later.outcomes[0].result, TXN_LOCKED);
    release(&later);
    cr_assert_eq(alone(rest).result, TXN_LOCKED);
    release(&group);
    cr_assert_eq(alone(rest).result, TXN_DONE);
    cr_assert_str_eq(range_value(&range, "a"), "3");
}

/* ---- excerpts ---- */

static struct slice excerpt_of(const struct group *of, const struct txn_share *shares,
                               uint32_t count) {
    struct txn_decision whole;
    struct buf excerpt = {0};
    cr_assert_eq(txn_decision_decode(of->decided, of->commit_ts, &range.arena, &whole), STATUS_OK);
    txn_excerpt_encode(&excerpt, &whole, shares, count);
    return keep(&excerpt);
}

/* Of the part at "m", in a range that has all keys. */
static void release_after_merge(const struct group *of, struct slice excerpt) {
    struct txn_part part = part_of(of, TXN_RELEASE, 1);
    struct build build;
    part.from = text("a");
    part.commit_ts = of->commit_ts;
    part.decision = excerpt;
    build_begin(&build, "");
    build.command.part = &part;
    cr_assert_eq(alone(&build).result, TXN_DONE);
}

Test(txn_group, excerpt_gives_each_member_its_fate_and_leaves_other_parts_alone) {
    const struct txn_share shares[] = {{.member = 0}, {.member = 1}, {.member = 2}};
    reserve(&group, "x", 4, false);
    reserve(&group, "y", 7, false);
    reserve(&group, "z", 6, false);
    decide(&group);
    release_after_merge(&group, excerpt_of(&group, shares, 3));
    cr_assert(txn_locks_count(range.locks) == 1 && !range_value(&range, "a"));
    cr_assert_eq(ask(&group, TXN_FINISH, 0).result, TXN_COMMITTED);
    for (uint32_t i = 0; i < 3; i++)
        expect_decided(&group, i);
}

Test(txn_group, lock_stays_if_the_excerpt_lacks_its_member) {
    reserve(&group, "x", 1, true);
    reserve(&group, "y", 1, true);
    decide(&group);
    cr_assert_eq(ask(&group, TXN_FINISH, 0).result, TXN_COMMITTED);
    release_after_merge(&group, excerpt_of(&group, &(struct txn_share){.member = 0}, 1));
    cr_assert(txn_locks_count(range.locks) == 1 && !range_value(&range, "y"));
    ask(&group, TXN_RELEASE, 1);
    expect_decided(&group, 1);
}

static void draw_decision(struct prng *prng, uint32_t members, struct buf *out) {
    for (uint32_t i = 0; i < members; i++) {
        txn_amount number = (int64_t)prng_next(prng);
        struct txn_outcome fate = {.numbers = &number, .number_count = prng_below(prng, 4) == 0};
        if (prng_below(prng, 4) == 0)
            fate = (struct txn_outcome){.result = TXN_REFUSED_BOUND, .index = 1, .number = number};
        txn_outcome_encode(out, &fate);
    }
}

static void expect_same_fate(const struct txn_outcome *got, const struct txn_outcome *wanted) {
    cr_assert(got->result == wanted->result && got->commit_ts == wanted->commit_ts);
    cr_assert(got->index == wanted->index && got->number == wanted->number);
    cr_assert_eq(got->number_count, wanted->number_count);
    cr_assert(got->number_count == 0 || got->numbers[0] == wanted->numbers[0]);
}

Test(txn_group, any_excerpt_says_what_its_decision_says) {
    struct prng prng;
    prng_init(&prng, 69);
    group.commit_ts = 5000;
    for (uint32_t round = 0; round < 200; round++) {
        uint32_t members = 1 + (uint32_t)prng_below(&prng, TXN_GROUP_MEMBERS_MAX), count = 0;
        struct txn_share shares[TXN_PART_MEMBERS_MAX];
        struct txn_decision whole, excerpt;
        struct buf decided = {0};
        draw_decision(&prng, members, &decided);
        group.decided = keep(&decided);
        for (uint64_t member = prng_below(&prng, members);
             member < members && count < TXN_PART_MEMBERS_MAX;
             member += 1 + prng_below(&prng, 1 + round))
            shares[count++] = (struct txn_share){.member = (uint16_t)member};
        struct slice bytes = excerpt_of(&group, shares, count);
        cr_assert_eq(txn_decision_decode(bytes, 5000, &range.arena, &excerpt), STATUS_OK);
        cr_assert_eq(txn_decision_decode(group.decided, 5000, &range.arena, &whole), STATUS_OK);
        for (uint32_t member = 0, at = 0; member <= members; member++) {
            bool is_named = at < count && shares[at].member == member;
            cr_assert_eq(txn_decision_on(&excerpt, member) != NULL, is_named);
            if (is_named)
                expect_same_fate(txn_decision_on(&excerpt, member), &whole.outcomes[member]);
            at += is_named;
        }
    }
}

/* ---- large members ---- */

static struct build *add_to_many(struct group *of, uint32_t count) {
    static const char *const keys[] = {"a", "b", "c", "d", "e", "f", "g", "h",
                                       "n", "o", "p", "q", "r", "s", "t", "u"};
    struct build *member = &of->members[of->count++];
    build_begin(member, "many");
    for (uint32_t i = 0; i < count; i++)
        build_add(member, keys[i], i + 1, 0, 100);
    return member;
}

static void put_large_row(struct group *of, size_t bytes) {
    uint8_t *value = memset(arena_alloc(&range.arena, bytes), 'v', bytes);
    reserve(of, "x", 1, true)->ops[1].value = slice_make(value, bytes);
}

Test(txn_group, member_has_sixteen_operations_with_their_results) {
    add_to_many(&group, TXN_MEMBER_OPS_MAX);
    decide(&group);
    release(&group);
    cr_assert_eq(group.outcomes[0].number_count, TXN_MEMBER_OPS_MAX);
    expect_decided(&group, 0);
    cr_assert_gt(group.verdicts[1].data[1], 2, "released routers must not read this verdict");
}

Test(txn_group, member_has_a_row_of_a_few_kibibytes) {
    struct group second = {.id = 2};
    put_large_row(&group, 6000);
    decide(&group);
    release(&group);
    pay(&second, "reads", "x")->guards[0].kind = TXN_GUARD_EXISTS;
    decide(&second);
    cr_assert(group.outcomes[0].result == TXN_DONE && second.outcomes[0].result == TXN_DONE);
}

Test(txn_group, entries_before_cluster_version_8_keep_their_limits) {
    range.span.rules.small_members = true;
    for (uint8_t form = 0; form < 4; form++) {
        group = (struct group){.id = form + 1};
        if (form == 0) add_to_many(&group, TXN_SMALL_MEMBER_OPS_MAX + 1)->ops[8].key = text("i");
        if (form == 1) put_large_row(&group, TXN_SMALL_MEMBER_BYTES_MAX);
        if (form == 2) hold(&group, "beside", "x", 1)->guards[0].key = text("y");
        if (form == 3) pay(&group, "elsewhere", "y");
        decide(&group);
        release(&group);
        cr_assert_eq(group.outcomes[0].result, form < 3 ? TXN_ENDED : TXN_LOCKED, "form %u", form);
    }
}

Test(txn_group, each_add_of_a_group_counts_against_the_limit_of_its_key) {
    reserve(&group, "x", 1, true);
    reserve(&group, "y", 1, true);
    reserve(&group, "z", 1, true);
    decide(&group);
    cr_assert_eq(txn_locks_sum_adds(range.locks, text("a")).count, 3);
}

Test(txn_group, scope_has_the_record_although_another_key_is_inserted) {
    struct build *member = reserve(&group, "x", 1, true);
    member->ops[0].is_scope = true;
    member->command.fingerprint = 7;
    decide(&group);
    release(&group);
    member->ops[1].key = text("y");
    cr_assert(alone(member).replayed && !range_value(&range, "y"));
}

/* ---- at random ---- */

static void draw_transfers(struct group *of, struct prng *prng) {
    of->count = (uint8_t)prng_between(prng, 1, MEMBERS_MAX - 1);
    for (uint32_t i = 0; i < of->count; i++) {
        struct build *member = &of->members[i];
        int64_t amount = (int64_t)prng_below(prng, 13) - 6;
        int64_t limit = (int64_t)prng_between(prng, 5, 15);
        char *id = arena_alloc(&range.arena, 32);
        (void)snprintf(id, 32, "row-%u-%u", of->id, i);
        build_begin(member, id);
        build_add(member, prng_below(prng, 2) ? "x" : "y", amount, -limit, limit);
        build_add(member, prng_below(prng, 2) ? "a" : "b", -amount, -limit, limit);
        member->ops[0].escrow = member->ops[1].escrow = prng_below(prng, 8) > 0;
        if (prng_below(prng, 2)) build_insert(member, id, "row");
        if (prng_below(prng, 3) > 0) continue;
        const char *flag = prng_below(prng, 2) ? "flag" : "pennant";
        bool raises = prng_below(prng, 2);
        build_guard(member, raises ? TXN_GUARD_ABSENT : TXN_GUARD_EXISTS, flag);
        if (prng_below(prng, 2)) continue;
        raises ? build_put(member, flag, "1") : build_delete(member, flag);
    }
}

/* Returns what its members have added to "x" and "y". */
static int64_t audit(struct group *of) {
    int64_t moved = 0;
    for (uint32_t i = 0; of->commit_ts > 0 && i < of->count; i++) {
        if (!txn_member_is_left_out(&of->outcomes[i])) expect_decided(of, i);
        if (of->outcomes[i].result == TXN_DONE) moved += of->members[i].ops[0].delta;
    }
    return moved;
}

static int64_t total_of(const char *first, const char *second) {
    uint64_t version;
    return number_at(text(first), MVCC_TS_MAX, &version) +
           number_at(text(second), MVCC_TS_MAX, &version);
}

Test(txn_group, open_groups_end_in_any_order) {
    static struct group open[3];
    struct prng prng;
    int64_t moved = 0;
    prng_init(&prng, 37);
    for (uint32_t round = 0; round < 80; round++) {
        for (uint32_t i = 0; i < 3; i++) {
            open[i] = (struct group){.id = (uint8_t)(3 * round + i)};
            draw_transfers(&open[i], &prng);
            decide(&open[i]);
            if (prng_below(&prng, 5) == 0) open[i].commit_ts = open[i].decided.len = 0;
        }
        for (uint32_t i = 0; i < 3; i++)
            release(&open[(round + i * (1 + round % 2)) % 3]);
        for (uint32_t i = 0; i < 3; i++)
            moved += audit(&open[i]);
        cr_assert(total_of("x", "y") == moved && total_of("a", "b") == -moved);
        cr_assert_eq(txn_locks_count(range.locks), 0);
    }
}

Test(txn_group, damaged_verdicts_give_a_sound_decision_or_none) {
    struct prng prng;
    prng_init(&prng, 38);
    draw_transfers(&group, &prng);
    decide(&group);
    for (uint32_t i = 0; i < 2000; i++) {
        struct buf damaged = buf_from_slice(group.verdicts[0]);
        struct buf decided = {0};
        struct txn_decision decision;
        damaged.data[prng_below(&prng, damaged.len)] ^= (uint8_t)(1U << prng_below(&prng, 8));
        const struct slice verdicts[] = {keep(&damaged), group.verdicts[1]};
        enum status status = txn_group_decide(group.count, verdicts, 2, &range.arena, &decided);
        struct slice bytes = keep(&decided);
        if (status != STATUS_OK) continue;
        cr_assert_eq(txn_decision_decode(bytes, 99, &range.arena, &decision), STATUS_OK);
        cr_assert_eq(decision.members, group.count);
    }
}
