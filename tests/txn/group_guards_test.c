/* How the guards of a group's members are judged, on their own keys and on others. */
#include "tests/txn/group_harness.h"

TestSuite(txn_guards, .init = set_up, .fini = tear_down);

/* ---- guards ---- */

static uint64_t put_alone(const char *key, const char *value) {
    struct build build;
    build_begin(&build, "");
    build_put(&build, key, value);
    return alone(&build).commit_ts;
}

Test(txn_guards, guard_refuses_its_own_member_before_any_operation) {
    put_alone("y", "taken");
    hold(&group, "first", "x", 1);
    struct build *second = hold(&group, "second", "b", 11);
    build_guard(second, TXN_GUARD_ABSENT, "y");
    build_put(second, "y", "second");
    hold(&group, "third", "z", 2);
    decide(&group);
    cr_assert(group.outcomes[1].result == TXN_REFUSED_GUARD && group.outcomes[1].index == 1);
    release(&group);
    for (uint32_t i = 0; i < 3; i++)
        expect_decided(&group, i);
    cr_assert_str_eq(range_value(&range, "a"), "3");
    cr_assert_str_eq(range_value(&range, "y"), "taken");
    cr_assert_null(range_value(&range, "b"));
}

Test(txn_guards, guard_on_the_key_of_an_earlier_member_waits_for_a_later_group) {
    hold(&group, "first", "x", 11);
    hold(&group, "second", "x", 1);
    hold(&group, "third", "y", 1);
    hold(&group, "fourth", "y", 1);
    decide(&group);
    cr_assert(group.outcomes[1].result == TXN_LOCKED && group.outcomes[3].result == TXN_LOCKED);
    release(&group);
    cr_assert_eq(alone(&group.members[1]).result, TXN_DONE);
    cr_assert_eq(alone(&group.members[3]).result, TXN_REFUSED_GUARD);
    cr_assert_str_eq(range_value(&range, "a"), "2");
}

Test(txn_guards, guards_mean_what_they_mean_alone) {
    for (uint8_t round = 0; round < 16; round++) {
        const char *key = round & 1 ? "x" : "never";
        uint64_t version = put_alone("x", "1");
        group = (struct group){.id = round};
        struct build *member = hold(&group, "", key, 0);
        member->guards[0] = (struct txn_guard){.kind = TXN_GUARD_EXISTS + round / 4,
                                               .key = text(key),
                                               .value = text(round & 2 ? "1" : ""),
                                               .version = round & 2 ? version : 0};
        decide(&group);
        group.commit_ts = group.decided.len = 0;
        release(&group);
        member->command.op_count = 1;
        cr_assert_eq(alone(member).result, group.outcomes[0].result, "round %u", round);
    }
}

Test(txn_guards, guard_that_no_lock_would_keep_true_sends_its_member_alone) {
    hold(&group, "entry", "x", 1)->guards[0].key = SLICE_LITERAL("y\0j1");
    hold(&group, "escrow", "z", 1)->guards[0].key = text("a");
    hold(&group, "interval", "w", 1)->guards[0] =
        (struct txn_guard){.kind = TXN_GUARD_UNCHANGED, .key = text("w"), .end = text("x")};
    decide(&group);
    for (uint32_t i = 0; i < 3; i++)
        cr_assert_eq(group.outcomes[i].result, TXN_ENDED);
}

/* It has read "b" and "n" at that moment, and overwrites them. Its id is its anchor. */
static void build_attempt(struct build *build, const char *id, uint64_t snapshot,
                          const char *value) {
    build_begin(build, id);
    build_guard(build, TXN_GUARD_ANCHOR, id);
    build->guards[0].version = snapshot;
    build_unchanged(build, "b", "", snapshot);
    build_unchanged(build, "n", "", snapshot);
    build_put(build, "b", value);
    build_put(build, "n", value);
}

static struct build *attempt(struct group *of, const char *id, uint64_t snapshot) {
    struct build *member = &of->members[of->count++];
    build_attempt(member, id, snapshot, "1");
    return member;
}

static struct txn_outcome attempt_alone(const char *id, uint64_t snapshot) {
    struct build build;
    build_attempt(&build, id, snapshot, "2");
    return alone(&build);
}

Test(txn_guards, attempt_that_commits_is_the_outcome_of_all_attempts) {
    const uint64_t snapshot = put_alone("b", "0");
    attempt(&group, "id", snapshot);
    attempt(&group, "rival", snapshot);
    decide(&group);
    cr_assert(group.outcomes[0].result == TXN_DONE && group.outcomes[1].result == TXN_LOCKED);
    release(&group);
    const struct txn_outcome again = attempt_alone("id", range.next_ts);
    cr_assert(again.result == TXN_DONE && again.other_attempt);
    cr_assert_eq(again.commit_ts, group.outcomes[0].commit_ts);
    cr_assert_str_eq(range_value(&range, "n"), "1");
    cr_assert_null(range_value(&range, "id"));
    cr_assert_eq(attempt_alone("rival", snapshot).result, TXN_REFUSED_GUARD);
}

Test(txn_guards, conflict_of_an_attempt_keeps_out_only_older_ones) {
    const uint64_t snapshot = put_alone("b", "0");
    const uint64_t written = put_alone("n", "0");
    attempt(&group, "id", snapshot);
    decide(&group);
    cr_assert(group.outcomes[0].result == TXN_REFUSED_GUARD && group.outcomes[0].index == 2);
    release(&group);
    cr_assert(attempt_alone("id", written).replayed);
    const uint64_t later = group.commit_ts;
    group = (struct group){.id = 2};
    attempt(&group, "id", later);
    decide(&group);
    release(&group);
    cr_assert_str_eq(range_value(&range, "b"), "1");
    cr_assert_eq(attempt_alone("id", range.next_ts).commit_ts, group.outcomes[0].commit_ts);
}

Test(txn_guards, open_attempt_keeps_out_another_with_other_keys) {
    struct group second = {.id = 2};
    attempt(&group, "id", put_alone("b", "0"));
    decide(&group);
    struct build *other = attempt(&second, "id", range.next_ts);
    other->guards[1].key = other->ops[0].key = text("c");
    other->guards[2].key = other->ops[1].key = text("o");
    cr_assert_eq(alone(other).result, TXN_LOCKED);
    decide(&second);
    cr_assert_eq(second.outcomes[0].result, TXN_LOCKED);
}

/* Release 0.2.0 reads only 0 and 1 in the second byte. */
Test(txn_guards, released_routers_cannot_read_the_refusal_of_a_guard) {
    put_alone("x", "taken");
    hold(&group, "first", "x", 1);
    decide(&group);
    cr_assert(group.verdicts[0].data[1] == 0 && group.verdicts[1].data[1] == 2);
}

/* ---- guards on other keys ---- */

static struct build *freeze(struct group *of, const char *flag) {
    struct build *member = &of->members[of->count++];
    build_begin(member, "freeze");
    build_put(member, "b", "audit");
    build_put(member, flag, "1");
    return member;
}

Test(txn_guards, groups_share_a_guarded_key_and_keep_its_writers_out) {
    struct group second = {.id = 2};
    struct group third = {.id = 3};
    pay(&group, "first", "x");
    pay(&second, "second", "x");
    freeze(&third, "x");
    decide(&group);
    decide(&second);
    decide(&third);
    cr_assert(group.outcomes[0].result == TXN_DONE && second.outcomes[0].result == TXN_DONE);
    cr_assert_eq(third.outcomes[0].result, TXN_LOCKED);
    release(&third);
    release(&group);
    cr_assert_eq(alone(&third.members[0]).result, TXN_LOCKED);
    release(&second);
    cr_assert_eq(alone(&third.members[0]).result, TXN_DONE);
    cr_assert_str_eq(range_value(&range, "a"), "2");
    cr_assert_eq(txn_locks_count(range.locks), 0);
}

Test(txn_guards, guard_is_judged_before_a_later_write_of_its_key_and_never_beside_an_earlier_one) {
    struct group second = {.id = 2};
    struct group third = {.id = 3};
    pay(&group, "before", "x");
    freeze(&group, "x");
    pay(&group, "behind", "x");
    pay(&second, "beside", "x");
    pay(&third, "afterwards", "x");
    decide(&group);
    decide(&second);
    cr_assert(group.outcomes[0].result == TXN_DONE && group.outcomes[1].result == TXN_DONE);
    cr_assert(group.outcomes[2].result == TXN_LOCKED && second.outcomes[0].result == TXN_LOCKED);
    release(&group);
    release(&second);
    decide(&third);
    release(&third);
    cr_assert_eq(third.outcomes[0].result, TXN_REFUSED_GUARD);
    expect_decided(&third, 0);
}

Test(txn_guards, guarded_key_stays_locked_if_its_writer_is_refused) {
    struct group second = {.id = 2};
    pay(&group, "first", "x");
    build_add(freeze(&group, "x"), "y", -1, 0, 0);
    decide(&group);
    cr_assert_eq(group.outcomes[1].result, TXN_REFUSED_BOUND);
    freeze(&second, "x")->command.request_id = text("other");
    second.members[0].ops[0].key = text("c");
    cr_assert_eq(alone(&second.members[0]).result, TXN_LOCKED);
}

Test(txn_guards, guard_waits_for_open_adds_and_keeps_later_ones_out) {
    struct group second = {.id = 2};
    reserve(&group, "x", 1, true);
    decide(&group);
    pay(&second, "guards", "a")->ops[0].key = text("y");
    decide(&second);
    cr_assert_eq(second.outcomes[0].result, TXN_LOCKED);
    release(&group);
    release(&second);
    second.id = 3;
    second.members[0].guards[0].kind = TXN_GUARD_EXISTS;
    reserve(&second, "z", 1, true);
    decide(&second);
    cr_assert(second.outcomes[0].result == TXN_DONE && second.outcomes[1].result == TXN_DONE);
    cr_assert_eq(alone(reserve(&group, "w", 1, true)).result, TXN_LOCKED);
    release(&second);
    cr_assert_str_eq(range_value(&range, "a"), "2");
}
