/* A router meets the locks of others: who gives way, who queues, and how it recovers them. */
#include "tests/range/harness/coordinator_script.h"

COORDINATOR_SUITE(router_conflicts);

#define PREWRITES "prewrite a =a; prewrite h =h"
#define OLDER 0u
#define YOUNGER UINT64_MAX

static struct txn_lock lock_of(const char *key, uint64_t age) {
    return (struct txn_lock){.key = slice_from_text(key),
                             .ts = 7,
                             .id = {{9}},
                             .age = age,
                             .anchor = SLICE_LITERAL("r"),
                             .part = SLICE_LITERAL("g")};
}

static void begin(void) {
    leader_write("", "=a =h");
    ASKED(PREWRITES);
}

/* The part at "h" has met a lock, and was not sent again. */
static void roll_back(void) {
    leader_say('a', TXN_DONE, 10);
    ASKED("check h");
    leader_say('h', TXN_ENDED, 0);
    ASKED("finish a");
    leader_say_span('a', TXN_ENDED, "", "g");
}

/* The write has rolled back and sleeps behind the lock at "h", which now goes. */
static void wake_up(void) {
    CLAIMED("await h");
    leader_answer_claim(RANGE_CLAIM_HELD);
}

static void fail_both(char anchor, char other) {
    leader_fail(anchor, ROUTER_BUSY);
    leader_fail(other, ROUTER_BUSY);
}

/* ---- wait-die ---- */

Test(router_conflicts, older_one_asks_again_and_pushes_once) {
    begin();
    for (int i = 0; i < 6; i++) {
        leader_say_locked('h', lock_of("h", YOUNGER));
        ASKED(i == 0 ? "push r; prewrite h =h" : "prewrite h =h");
    }
    leader_fail('h', ROUTER_BUSY);
    roll_back();
}

Test(router_conflicts, age_tells_priority_and_then_who_came_first) {
    static const enum txn_priority priorities[] = {TXN_PRIORITY_LOW, TXN_PRIORITY_NORMAL,
                                                   TXN_PRIORITY_NORMAL, TXN_PRIORITY_HIGH};
    uint64_t ages[4];
    for (int i = 0; i < 4; i++) {
        leader_write_as(priorities[i], "=a =h");
        ASKED(PREWRITES);
        ages[i] = leader_command('h')->part->age;
    }
    cr_assert(ages[3] < ages[1] && ages[1] < ages[2] && ages[2] < ages[0]);
}

Test(router_conflicts, ids_decide_between_equal_ages) {
    begin();
    struct txn_lock lock = lock_of("h", leader_command('h')->part->age);
    memset(&lock.id, 0xff, sizeof(lock.id));
    leader_say_locked('h', lock);
    ASKED("push r; prewrite h =h");
    memset(&lock.id, 0, sizeof(lock.id));
    leader_say_locked('h', lock);
    roll_back();
}

Test(router_conflicts, younger_one_gives_way_but_not_to_the_dead_for_ever) {
    begin();
    for (uint32_t i = 0; i <= ROUTER_LOCK_PAUSES_MAX; i++) {
        leader_say_locked('h', lock_of("h", OLDER));
        ASKED(i == ROUTER_LOCK_PAUSES_MAX ? "push r" : "");
        roll_back();
        wake_up();
        ASKED_SOON(PREWRITES);
    }
}

Test(router_conflicts, lock_for_update_is_neither_awaited_nor_recovered) {
    struct txn_lock lock = lock_of("h", YOUNGER);
    lock.ts = 0;
    begin();
    leader_say_locked('h', lock);
    roll_back();
}

Test(router_conflicts, locked_write_is_not_sent_again_just_before_its_deadline) {
    struct txn_op op = {.kind = TXN_OP_PUT, .key = SLICE_LITERAL("h")};
    struct txn_lock lock = lock_of("h", OLDER);
    lock.ts = 0;
    const struct client *client = leader_submit(
        (struct router_request){.op = ROUTER_WRITE,
                                .command = &(struct txn_command){.op_count = 1, .ops = &op},
                                .deadline_us = leader_router->now_us + 100000});
    for (int i = 0; i < 2; i++) {
        cr_assert(leader_questions()[0]);
        leader_pass(40000);
        leader_say_locked('h', lock);
        leader_pass(DELAY_CLEAN_UP_US);
        if (i == 0) leader_answer_claim(RANGE_CLAIM_HELD);
    }
    leader_pass(20000);
    cr_assert(client->answered);
    cr_assert_neq(client->code, ROUTER_UNKNOWN);
    ASKED("");
}

static struct txn_lock own_lock(bool committed) {
    struct txn_lock lock = lock_of("h", OLDER);
    leader_write("", "=b =h");
    ASKED("prewrite b =b; prewrite h =h");
    lock.id = leader_command('h')->part->id;
    leader_say('h', TXN_DONE, 7);
    if (committed) leader_say('b', TXN_DONE, 8);
    ASKED_SOON(committed ? "finish b 8" : "");
    return lock;
}

Test(router_conflicts, gives_way_to_an_open_transaction_of_the_same_router) {
    struct txn_lock lock = own_lock(false);
    begin();
    leader_say_locked('h', lock);
    roll_back();
}

Test(router_conflicts, follows_a_commit_three_times_while_it_has_the_turn) {
    struct txn_lock lock = own_lock(true);
    begin();
    for (int attempt = 0; attempt < 2; attempt++) {
        for (int i = 0; i < 4; i++) {
            leader_say_locked('h', lock);
            ASKED(i < 3 ? "prewrite h =h" : "");
        }
        roll_back();
        wake_up();
        ASKED_SOON(PREWRITES);
    }
}

Test(router_conflicts, without_a_queue_only_the_first_attempt_follows_a_commit) {
    struct txn_lock lock = own_lock(true);
    leader_write("", "?h =a");
    ASKED("prewrite a =a; prewrite h ?h");
    leader_say_locked('h', lock);
    ASKED("prewrite h ?h");
    leader_say_locked('h', lock_of("h", OLDER));
    roll_back();
    wake_up();
    ASKED_SOON("prewrite a =a; prewrite h ?h");
    leader_say_locked('h', lock);
    roll_back();
}

/* ---- queues ---- */

static void take_the_turn(void) {
    begin();
    leader_say_locked('h', lock_of("h", OLDER));
    roll_back();
    wake_up();
    ASKED_SOON(PREWRITES);
}

Test(router_conflicts, turns_go_by_priority_and_age_and_pass_at_once) {
    take_the_turn();
    leader_write_as(TXN_PRIORITY_LOW, "=b =h");
    leader_write("", "=c =h");
    leader_write("id", "@d =h");
    leader_write_as(TXN_PRIORITY_HIGH, "=e =h");
    ASKED_SOON("");
    fail_both('a', 'h');
    ASKED("prewrite e =e; prewrite h =h");
    fail_both('e', 'h');
    ASKED("prewrite c =c; prewrite h =h");
    fail_both('c', 'h');
    ASKED("prewrite d @d; prewrite h =h");
    fail_both('d', 'h');
    ASKED("prewrite b =b; prewrite h =h");
    fail_both('b', 'h');
    cr_assert_eq(leader_router->coordinator->wait_queues.for_keys.count, 0);
}

Test(router_conflicts, turn_passes_to_a_higher_priority_after_a_failed_attempt) {
    take_the_turn();
    leader_write("", "=c =h");
    leader_write_as(TXN_PRIORITY_HIGH, "=e =h");
    leader_say_locked('h', lock_of("h", OLDER));
    roll_back();
    wake_up();
    leader_pass(DELAY_CLEAN_UP_US);
    leader_pass(0);
    ASKED("prewrite e =e; prewrite h =h");
    fail_both('e', 'h');
    ASKED(PREWRITES);
}

Test(router_conflicts, write_in_doubt_passes_its_turn_on) {
    take_the_turn();
    leader_write("", "=c =h");
    const char *asked;
    do {
        leader_fail('a', ROUTER_UNKNOWN);
        leader_fail('h', ROUTER_UNKNOWN);
        asked = leader_questions();
    } while (strcmp(asked, "check a; check h") == 0);
    cr_assert_str_eq(asked, "prewrite c =c; prewrite h =h");
}

static void meet_lock_for_update(char key) {
    const char name[] = {key, 0};
    struct txn_lock lock = lock_of(name, OLDER);
    lock.ts = 0;
    leader_say_locked(key, lock);
}

static void queue_up(void) {
    meet_lock_for_update('h');
    roll_back();
    CLAIMED("acquire h");
}

static void commit_both(void) {
    leader_say('a', TXN_DONE, 10);
    leader_say('h', TXN_DONE, 10);
}

Test(router_conflicts, write_queues_up_behind_locks_for_update) {
    leader_write_as(TXN_PRIORITY_LOW, "=a =h");
    ASKED(PREWRITES);
    queue_up();
    leader_pass(LEADER_TIMEOUT_US / 2);
    ASKED("");
    const struct range_claim *claim = leader_answer_claim(RANGE_CLAIM_HELD);
    cr_assert(claim->for_write && claim->priority == -1 && !claim->holds_others);
    cr_assert_eq(claim->sleepers, 1);
    ASKED(PREWRITES);
    CLAIMED("");
    commit_both();
    CLAIMED("release h");
}

Test(router_conflicts, full_router_queues_its_writes_up) {
    begin();
    leader_router->config.outstanding_max = 1;
    queue_up();
}

/* Otherwise the writes that fill it would wait for a dead router's locks for ever. */
Test(router_conflicts, full_router_prewrites_and_recovers) {
    leader_router->config.outstanding_max = 1;
    begin();
    leader_say_locked('h', lock_of("h", YOUNGER));
    ASKED("push r; prewrite h =h");
}

/* Each of its keys has refused the write. It has got "h", and asks for "i". */
static void queue_up_for_both(void) {
    leader_write("", "=h =i");
    ASKED("write h =h =i");
    struct txn_lock lock = lock_of("i", OLDER);
    lock.ts = 0;
    leader_say_locked('h', lock);
    CLAIMED("acquire i");
    leader_answer_claim(RANGE_CLAIM_HELD);
    ASKED("write h =h =i");
    leader_set_range(2, "g", "i");
    leader_set_range(4, "i", "p");
    meet_lock_for_update('h');
    CLAIMED("release i; acquire h");
    cr_assert_neq(leader_answer_claim(RANGE_CLAIM_HELD)->age, 0);
    CLAIMED("acquire i");
}

static void expect_step_back(void) {
    const char *claimed = leader_claims();
    cr_assert(strstr(claimed, "release h") && strstr(claimed, "acquire i"), "%s", claimed);
    cr_assert_not(leader_answer_claim(RANGE_CLAIM_HELD)->holds_others);
    CLAIMED("release i; acquire h");
    cr_assert_eq(leader_answer_claim(RANGE_CLAIM_HELD)->age, 0);
    CLAIMED("acquire i");
    ASKED("");
}

Test(router_conflicts, write_that_gives_way_queues_up_again_as_the_oldest) {
    queue_up_for_both();
    leader_answer_claim(RANGE_CLAIM_WAITING);
    CLAIMED("blocked h; acquire i");
    leader_answer_claim(RANGE_CLAIM_DEADLOCK);
    expect_step_back();
}

Test(router_conflicts, write_keeps_one_key_while_it_waits_for_another_for_longer_each_time) {
    queue_up_for_both();
    leader_pass(300000);
    leader_answer_claim(RANGE_CLAIM_WAITING);
    expect_step_back();
    leader_pass(300000);
    leader_answer_claim(RANGE_CLAIM_WAITING);
    CLAIMED("blocked h; acquire i");
    leader_answer_claim(RANGE_CLAIM_HELD);
    ASKED("prewrite h =h; prewrite i =i");
}

Test(router_conflicts, write_queues_up_again_when_its_claim_is_lost) {
    begin();
    queue_up();
    leader_answer_claim(RANGE_CLAIM_HELD);
    ASKED(PREWRITES);
    meet_lock_for_update('h');
    roll_back();
    CLAIMED("release h; acquire h");
}

Test(router_conflicts, write_wakes_when_its_claim_fails) {
    begin();
    queue_up();
    ASKED_SOON("");
    leader_refuse_claim(RANGE_REPLY_DENIED, lock_of("h", OLDER));
    ASKED(PREWRITES);
}

Test(router_conflicts, claim_that_outlives_its_write_is_released) {
    const struct client *client = leader_write("", "=h");
    ASKED("write h =h");
    leader_pass(DELAY_CLEAN_UP_US);
    meet_lock_for_update('h');
    CLAIMED("acquire h");
    leader_pass(LEADER_TIMEOUT_US - DELAY_CLEAN_UP_US);
    cr_assert(client->answered && client->code == ROUTER_TIMEOUT);
    CLAIMED("release h");
    leader_answer_claim(RANGE_CLAIM_HELD);
    CLAIMED("release h");
}

Test(router_conflicts, write_whose_turn_comes_too_late_passes_it_on) {
    begin();
    queue_up();
    leader_pass(LEADER_TIMEOUT_US - DELAY_CLEAN_UP_US);
    leader_answer_claim(RANGE_CLAIM_HELD);
    CLAIMED("release h");
    ASKED("");
}

Test(router_conflicts, writes_share_a_claim_and_the_last_one_releases_it) {
    leader_write("", "=h");
    leader_write("", "=h =i");
    ASKED("write h =h; write h =h =i");
    meet_lock_for_update('h');
    meet_lock_for_update('h');
    CLAIMED("acquire h");
    leader_answer_claim(RANGE_CLAIM_WAITING);
    CLAIMED("acquire h");
    cr_assert_eq(leader_answer_claim(RANGE_CLAIM_HELD)->sleepers, 2);
    ASKED("write h =h =i; write h =h");
    leader_say('h', TXN_DONE, 10);
    CLAIMED("");
    leader_say('h', TXN_DONE, 11);
    CLAIMED("release h");
}

/* Its line may be waiting behind its own transaction's lock. */
Test(router_conflicts, commit_of_a_transaction_tries_again_without_its_turn) {
    leader_write("id", "@h =h");
    ASKED("write h @h =h");
    leader_pass(100000);
    meet_lock_for_update('h');
    leader_pass(199000);
    ASKED_SOON("write h @h =h");
    meet_lock_for_update('h');
    CLAIMED("acquire h");
}

Test(router_conflicts, write_with_claims_leaves_its_queue) {
    take_the_turn();
    queue_up();
    cr_assert_eq(leader_router->coordinator->wait_queues.for_keys.count, 0);
}

Test(router_conflicts, guards_escrows_and_other_keys_pass_a_queue) {
    take_the_turn();
    leader_write("", "?b =h");
    ASKED("prewrite h =h; prewrite b ?b");
    leader_write("", "=b ~h");
    ASKED("prewrite b =b; prewrite h ~h");
    leader_write("", "=b =i");
    ASKED("prewrite b =b; prewrite i =i");
}

Test(router_conflicts, queue_is_begun_by_who_wants_the_key_unbatched_and_has_read_nothing) {
    static const char *const writes[] = {"?a =h", "=a ~h =i", "@a ?b =h", "@a =h"};
    for (size_t i = 0; i < 4; i++) {
        leader_write("id", writes[i]);
        cr_assert(leader_questions()[0]);
        leader_say_locked('h', lock_of("h", OLDER));
        cr_assert_eq(leader_router->coordinator->wait_queues.for_keys.count, i == 3);
    }
}

Test(router_conflicts, turn_does_not_disturb_an_attempt_that_is_under_way) {
    leader_write("", "=b =h");
    ASKED("prewrite b =b; prewrite h =h");
    take_the_turn();
    leader_say_locked('b', lock_of("b", OLDER));
    cr_assert_eq(leader_router->coordinator->wait_queues.for_keys.count, 1,
                 "it has joined the queue of its other key");
    fail_both('a', 'h');
    ASKED_SOON("");
    cr_assert_eq(leader_router->coordinator->wait_queues.for_keys.count, 1);
}

/* ---- sleeping behind a transaction's lock ---- */

Test(router_conflicts, younger_one_sleeps_and_its_queue_recovers_the_holder) {
    begin();
    leader_say_locked('h', lock_of("h", OLDER));
    roll_back();
    CLAIMED("await h");
    leader_pass(LEADER_TIMEOUT_US / 2);
    leader_refuse_claim(RANGE_REPLY_LOCKED, lock_of("h", OLDER));
    ASKED("push r");
    CLAIMED("await h");
    leader_answer_claim(RANGE_CLAIM_HELD);
    ASKED(PREWRITES);
}

/* Else holders that are merely slow, and follow each other, would starve it. */
Test(router_conflicts, write_that_has_slept_in_vain_keeps_its_place_at_the_leader) {
    struct txn_lock lock = lock_of("h", OLDER);
    leader_write("", "=h");
    ASKED("write h =h");
    leader_say_locked('h', lock);
    ASKED_SOON("");
    CLAIMED("await h");
    leader_answer_claim(RANGE_CLAIM_HELD);
    ASKED("write h =h");
    lock.id.bytes[0]++;
    leader_say_locked('h', lock);
    ASKED("push r");
    ASKED_SOON("write h =h");
    CLAIMED("");
    leader_pass(1000000);
    leader_say_locked('h', lock);
    CLAIMED("await h");
}

/* Another add may give it room while the lock stays. */
Test(router_conflicts, escrow_near_its_bound_tries_again_behind_an_open_one) {
    struct txn_lock lock = lock_of("h", OLDER);
    lock.kind = TXN_LOCK_ESCROW;
    leader_write("", "~h");
    ASKED("write h ~h");
    leader_pass(100000);
    leader_say_locked('h', lock);
    CLAIMED("await h");
    leader_refuse_claim(RANGE_REPLY_LOCKED, lock);
    ASKED("push r");
    leader_pass(199000);
    ASKED_SOON("write h ~h");
}

/* Blocked writes keep coming, so the range always has one open, and serves none. */
Test(router_conflicts, writes_that_wait_at_the_leader_do_not_close_its_range) {
    leader_write("", "=h");
    for (int i = 0; i < 120; i++) {
        cr_assert_not(leader_write("", i % 2 ? "=h" : "=i")->answered, "%d", i);
        cr_assert(leader_questions()[0]);
        leader_pass(50000);
        meet_lock_for_update(i % 2 ? 'i' : 'h');
    }
}

/* ---- recovery ---- */

static void name_orphans(uint8_t count) {
    struct txn_lock lock = lock_of("i", 5);
    struct buf bytes = {0};
    for (; lock.id.bytes[1] < count; lock.id.bytes[1]++)
        txn_lock_encode(&bytes, &lock);
    router_resolve_locks(leader_router, slice_from_buf(&bytes), leader_router->now_us);
    explicit_bzero(bytes.data, bytes.len);
    buf_done(&bytes);
}

static void recover(void) {
    name_orphans(1);
    ASKED("push r");
    const struct txn_part *push = leader_command('r')->part;
    cr_assert(push->alive_ts == 7 && !push->expired && push->id.bytes[0] == 9);
}

Test(router_conflicts, living_transaction_is_pushed_once_more_when_its_time_is_over) {
    static const uint32_t cases[][2] = {{30, 30}, {2 * TXN_LOCK_TTL_MS, TXN_LOCK_TTL_MS}};
    for (int i = 0; i < 2; i++) {
        const struct txn_outcome alive = {
            .result = TXN_ALIVE, .commit_ts = 11, .number = cases[i][0]};
        recover();
        leader_answer('r', alive);
        leader_pass(cases[i][1] * 1000 - 1);
        ASKED_SOON("push r");
        cr_assert(leader_command('r')->part->alive_ts == 11 && leader_command('r')->part->expired);
        leader_answer('r', alive);
        ALL_OVER();
    }
}

Test(router_conflicts, failed_push_ends_the_recovery) {
    recover();
    leader_fail('r', ROUTER_TIMEOUT);
    ALL_OVER();
}

Test(router_conflicts, lock_of_a_decided_transaction_is_released_and_nothing_forgotten) {
    for (int committed = 0; committed < 2; committed++) {
        recover();
        leader_say('r', committed ? TXN_COMMITTED : TXN_ENDED, 20);
        ASKED(committed ? "release i 20" : "release i");
        cr_assert(slice_equal(leader_command('i')->part->key, SLICE_LITERAL("g")));
        leader_say_span('i', TXN_DONE, "g", "j");
        ALL_OVER();
    }
}

/* The last lock is another transaction's. */
static void name_orphan_in_two_ranges(void) {
    struct txn_lock locks[] = {lock_of("i", 5), lock_of("q", 5), lock_of("b", 5)};
    struct buf bytes = {0};
    locks[1].part = SLICE_LITERAL("p");
    locks[2].id.bytes[0]++;
    locks[2].anchor = SLICE_LITERAL("s");
    for (int i = 0; i < 3; i++)
        txn_lock_encode(&bytes, &locks[i]);
    router_resolve_locks(leader_router, slice_from_buf(&bytes), leader_router->now_us);
    explicit_bzero(bytes.data, bytes.len);
    buf_done(&bytes);
}

Test(router_conflicts, decided_orphan_is_released_in_all_named_ranges_at_once) {
    for (int i = 0; i < 4; i++) {
        bool committed = i & 1, under_way = i & 2;
        if (under_way) recover();
        name_orphan_in_two_ranges();
        ASKED(under_way ? "push s" : "push r; push s");
        leader_fail('s', ROUTER_TIMEOUT);
        leader_say('r', committed ? TXN_COMMITTED : TXN_ENDED, 20);
        ASKED(committed ? "release i 20; release q 20" : "release i; release q");
        cr_assert(slice_equal(leader_command('q')->part->key, SLICE_LITERAL("p")));
        leader_say_span('i', TXN_DONE, "g", "p");
        leader_say_span('q', TXN_DONE, "p", "");
        ALL_OVER();
    }
}

/* Of three parts, the one at "b" has yet to answer. Returns its prewrite. */
static const struct txn_command *check_parts(uint64_t *ret_fingerprint) {
    leader_write("id", "+g =i +b !r +q");
    ASKED("prewrite r !r +q; prewrite g +g =i; prewrite b +b");
    const struct txn_command *r = leader_command('r'), *g = leader_command('g'),
                             *b = leader_command('b');
    fail_both('r', 'g');
    leader_fail('b', ROUTER_BUSY);
    recover();
    leader_say_prewritten('r', r, 10, 3);
    ASKED("check g; check b");
    leader_say_prewritten('g', g, 30, 1);
    if (ret_fingerprint) *ret_fingerprint = r->part->fingerprint;
    return b;
}

Test(router_conflicts, recovery_leaves_the_record_that_the_coordinator_would) {
    const txn_amount sums[] = {1, 2, 3};
    uint64_t fingerprint;
    leader_say_prewritten('b', check_parts(&fingerprint), 20, 2);
    ASKED("finish r 30");
    const struct txn_command *finish = leader_command('r');
    cr_assert(finish->part->inserts && finish->part->fingerprint == fingerprint);
    cr_assert(slice_equal(finish->request_id, SLICE_LITERAL("id")) && finish->part->age == 5);
    cr_assert_arr_eq(leader_outcome_to_keep('r').numbers, sums, sizeof(sums));
    leader_say_span('r', TXN_COMMITTED, "r", "");
    ASKED("release q 30; release g 30; release b 30");
    leader_say_span('g', TXN_DONE, "g", "i");
    ASKED("release i 30");
}

Test(router_conflicts, recovery_does_as_the_anchor_says_when_a_part_is_missing) {
    for (int committed = 0; committed < 2; committed++) {
        check_parts(NULL);
        leader_say('b', TXN_ENDED, 0);
        ASKED("finish r");
        cr_assert_eq(leader_command('r')->part->outcome.len, 0);
        leader_say('r', committed ? TXN_COMMITTED : TXN_ENDED, 40);
        ASKED(committed ? "release q 40; release g 40" : "release q; release g");
        fail_both('q', 'g');
        ALL_OVER();
    }
}

Test(router_conflicts, recovery_commits_nothing_against_the_anchor) {
    leader_say_prewritten('b', check_parts(NULL), 20, 2);
    ASKED("finish r 30");
    leader_say_span('r', TXN_ENDED, "p", "");
    ASKED("release g; release b");
}

Test(router_conflicts, recoveries_are_bounded_and_orphans_leave_room_for_clients) {
    struct txn_lock lock = lock_of("i", 5);
    leader_router->config.outstanding_max = 6;
    name_orphans(9);
    cr_assert_eq(leader_router->coordinator->transactions.count, 3);
    for (; lock.id.bytes[1] < 9; lock.id.bytes[1]++)
        coordinator_recover(leader_router->coordinator, &lock);
    cr_assert_eq(leader_router->coordinator->transactions.count, 6);
}
