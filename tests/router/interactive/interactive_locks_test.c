/* How an interactive transaction takes, renews and releases its locks for update. */
#include "tests/router/interactive/scripted_port.h"

TestSuite(router_interactive_locks, .init = begin, .fini = tear_down);

/* ---- locks for update ---- */

Test(router_interactive_locks, claim_has_the_rank_of_its_transaction) {
    static const int32_t ranks[] = {[TXN_PRIORITY_LOW] = -1, [TXN_PRIORITY_HIGH] = 1};
    for (uint32_t i = 0; i < COUNT(ranks); i++) {
        BEGIN(.priority = i, .age = i);
        want("a");
        const struct range_claim *claim = call.request.claim;
        cr_assert(claim->priority == ranks[i] && claim->age == (i > 0 ? i : now_us));
        cr_assert(!claim->holds_others && slice_equal(claim->request_id, SLICE_LITERAL("id")));
    }
}

Test(router_interactive_locks, locks_are_taken_in_order_and_holders_say_when_they_are_blocked) {
    want("ecabda");
    grant("WH");
    grant("HW");
    TRACED("acquire abcde;acquire abcde;acquire bcde;");
    cr_assert(call.request.claim->holds_others);
    grant("H");
    grant("W");
    grant("W");
    TRACED("acquire cde;blocked ab;acquire cde;acquire cde;");
    now_us += RANGE_CLAIM_RENEW_US;
    grant("W");
    router_txn_notify(&port, router_txn_renewal(txn));
    TRACED("blocked ab;acquire cde;renew ab;");
    grant("HHHH");
    serve("ecabda", "", 5);
    want("zay");
    TRACED("unblocked abcde;acquire yz;");
    router_txn_free(txn);
    txn = NULL;
    TRACED("release abcdeyz;");
}

Test(router_interactive_locks, deadlock_ends_it_and_frees_all_claims) {
    want("abc");
    grant("HDW");
    TRACED("acquire abc;release abc;");
    commit();
    cr_assert(told.state == ROUTER_TXN_CONFLICT && slice_equal(told.key, SLICE_LITERAL("b")));
    cr_assert(shown.code == ROUTER_INVALID && router_txn_renewal(txn).key_count == 0);
}

Test(router_interactive_locks, lock_that_cannot_be_had_ends_it) {
    static const struct {
        enum router_code code;
        uint32_t left_us;
        enum router_txn_state state;
    } cases[] = {{ROUTER_OK, 0, ROUTER_TXN_DEADLINE},
                 {ROUTER_TIMEOUT, RANGE_CLAIM_RENEW_US, ROUTER_TXN_DEADLINE},
                 {ROUTER_TIMEOUT, RANGE_CLAIM_RENEW_US + 1, ROUTER_TXN_UNAVAILABLE},
                 {ROUTER_BUSY, 1, ROUTER_TXN_UNAVAILABLE},
                 {ROUTER_INVALID, 1, ROUTER_TXN_INVALID}};
    for (size_t i = 0; i < COUNT(cases); i++) {
        begin();
        want("a");
        now_us += ROUTER_TXN_TIMEOUT_US_MAX - cases[i].left_us;
        fail(cases[i].code);
        TRACED("acquire a;release a;");
        cr_assert_eq(state(), cases[i].state);
        cr_assert_eq(memmem(shown.text.data, shown.text.len, "why", 3) != NULL, i > 0);
    }
}

Test(router_interactive_locks, locks_are_bounded) {
    static struct slice keys[TXN_COMMAND_PARTS_MAX + 1];
    static uint16_t numbers[COUNT(keys) + TXN_KEY_BYTES_MAX];
    for (size_t i = 0; i < COUNT(numbers); i++)
        numbers[i] = (uint16_t)i;
    router_txn_lock(txn, &(struct router_request){.key_count = 1, .keys = keys}, on_read, NULL);
    cr_assert_eq(state(), ROUTER_TXN_INVALID);
    for (uint32_t i = 0; i < 4; i++) {
        uint32_t over = i % 2, len = i < 2 ? 2 : TXN_KEY_BYTES_MAX;
        uint32_t count = (i < 2 ? TXN_COMMAND_PARTS_MAX : TXN_COMMAND_BYTES_MAX / len) + over;
        for (uint32_t k = 0; k < count; k++)
            keys[k] = slice_make(&numbers[k], len);
        begin();
        router_txn_lock(txn, &(struct router_request){.key_count = count, .keys = keys}, on_read,
                        NULL);
        cr_assert_eq(state(), over ? ROUTER_TXN_TOO_LARGE : ROUTER_TXN_OPEN);
        cr_assert(over ? !call.done : call.request.key_count == RANGE_CLAIM_KEYS_MAX);
    }
}

Test(router_interactive_locks, key_is_guarded_from_its_oldest_read_on) {
    lock("a", 4);
    lock("b", 5);
    get("ac", false, 6);
    lock("c", 7);
    lock("d", 8);
    lock("e", 9);
    put("e", "1");
    get("de", false, 10);
    commit();
    TRACED("commit ?a4 ?b5 ?c5 ?d5 ?e9 =e;");
}

Test(router_interactive_locks, holder_locks_what_it_writes_and_releases_after_the_commit) {
    lock("b", 5);
    put("a", "1");
    put("b", "1");
    put("c", "1");
    commit();
    grant("HH");
    TRACED("acquire ac;commit ?b5 =a =b =c;");
    decide((struct txn_outcome){.commit_ts = 9});
    TRACED("release bac;");
}

/* ---- a router that takes shortcuts ---- */

static void lock_with_values(void) {
    const struct range_row rows[] = {{.value = SLICE_LITERAL("1"), .version = 3},
                                     {.value = SLICE_LITERAL("2"), .version = 4}};
    router_txn_lock(txn, get_of("ba"), on_read, &trace);
    cr_assert(call.request.claim->then_read);
    reply_with((struct router_reply){.row_count = 2, .rows = rows, .as_of = 5});
    TRACED("acquire ab;b2,a1,");
}

static void commit_and_hear_released(void) {
    commit();
    cr_assert_neq(call.request.claim_age, 0);
    buf_clear(&trace);
    reply_with(
        (struct router_reply){.outcome = &(struct txn_outcome){.commit_ts = 9}, .released = true});
}

Test(router_interactive_locks, releases_only_what_its_router_may_have_left) {
    for (int left = 0; left < 3; left++) {
        begin();
        lock_with_values();
        put("a", "");
        if (left != 1) put("b", "");
        if (left == 2) now_us += RANGE_CLAIM_RENEW_US;
        commit_and_hear_released();
        TRACED(left ? "release ab;" : "");
    }
}
