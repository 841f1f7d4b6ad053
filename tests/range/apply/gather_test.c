/* A follower applies once a tick, unless somebody waits or much has gathered. */
#include "tests/range/harness/script.h"

TestSuite(range_apply_gathers, .init = script_init, .fini = script_done, .timeout = 60);

static struct range_replica *gathering(struct range_replica *replica) {
    solo.store->config.gather_apply_bytes = 1000;
    return replica;
}

static void commit_put(struct range_replica *replica, const char *value) {
    struct txn_op op = {.kind = TXN_OP_PUT, .key = BYTES('e'), .value = slice_from_text(value)};
    struct txn_command command = {
        .commit_ts = script_last_index(replica) + 1, .op_count = 1, .ops = &op};
    struct buf encoded = {0}, body = buf_from_slice(BYTES(SPAN, 1));
    txn_command_encode(&encoded, &command);
    encode_bytes(&body, solo_keep(&encoded));
    script_commit(replica, RANGE_ENTRY_COMMANDS, solo_keep(&body));
}

static uint64_t unapplied(const struct range_replica *replica) {
    return script_last_index(replica) - replica->applied.applied.index;
}

Test(range_apply_gathers, until_the_next_tick) {
    struct range_replica *follower = gathering(script_follower(2, "c", "m"));
    for (unsigned round = 0; round < 2; round++) {
        commit_put(follower, "1");
        commit_put(follower, "2");
        cr_assert_eq(unapplied(follower), 2);
        script_pass(TICK_US);
        cr_assert_eq(unapplied(follower), 0);
    }
}

Test(range_apply_gathers, until_it_is_much) {
    struct range_replica *follower = gathering(script_follower(2, "c", "m"));
    commit_put(follower, solo_text('v', 600));
    cr_assert_eq(unapplied(follower), 1);
    commit_put(follower, solo_text('v', 600));
    cr_assert_eq(unapplied(follower), 0);
}

Test(range_apply_gathers, only_commands) {
    struct range_replica *follower = gathering(script_follower(2, "c", "m"));
    commit_put(follower, "1");
    script_commit(follower, RANGE_ENTRY_MERGE_END, BYTES(1));
    cr_assert_eq(unapplied(follower), 0);
}

Test(range_apply_gathers, nothing_of_a_leader) {
    struct range_replica *leader = gathering(script_leader(2, "c", "m"));
    SOLO_EXPECT(script_ask(leader, solo_put("e", "1")), RANGE_REPLY_OK);
    cr_assert_eq(unapplied(leader), 0);
}
