#include "tests/router/interactive/scripted_port.h"

TestSuite(turns, .fini = tear_down);

static void begin_after_losing(const char *letters) {
    const struct router_request *keys = get_of(letters);
    BEGIN(.contended_keys = keys->keys, .contended_count = keys->key_count);
}

static void expect_contended(const char *letters) {
    const struct router_txn_view view = router_txn_view(txn);
    cr_assert_eq(view.contended_count, strlen(letters));
    for (uint32_t i = 0; i < view.contended_count; i++)
        cr_assert(slice_equal(view.contended_keys[i], slice_make(&letters[i], 1)));
}

/* It has the turn of "a", and has read "a" and "b". */
static void begin_in_turn(void) {
    begin_after_losing("a");
    router_txn_read(txn, get_of("ab"), false, on_read, NULL);
    grant("H");
    serve("ab", "", 5);
    TRACED("acquire a;");
}

Test(turns, only_a_conflict_on_a_written_key_asks_for_one) {
    for (uint32_t guard = 1; guard <= 2; guard++) {
        begin();
        get("ab", false, 5);
        put("b", "1");
        commit();
        decide((struct txn_outcome){.result = TXN_REFUSED_GUARD, .index = guard});
        expect_contended(guard == 2 ? "b" : "");
    }
}

Test(turns, all_are_taken_in_order_before_the_snapshot) {
    begin_after_losing("ca");
    router_txn_read(txn, get_of("x"), false, on_read, NULL);
    grant("HW");
    grant("H");
    serve("x", "", 5);
    get("y", false, 0);
    TRACED("acquire ac;acquire c;");
    router_txn_free(txn);
    txn = NULL;
    TRACED("release ac;");
}

Test(turns, a_turn_that_fails_or_does_not_come_ends_nothing) {
    begin_after_losing("a");
    router_txn_read(txn, get_of("a"), false, on_read, NULL);
    fail(ROUTER_DENIED);
    serve("a", "", 5);
    TRACED("acquire a;release a;");
    begin_after_losing("a");
    router_txn_read(txn, get_of("a"), false, on_read, NULL);
    now_us += ROUTER_TXN_CALL_TIMEOUT_US_DEFAULT / 2 + 1;
    grant("W");
    serve("a", "", 5);
    put("a", "1");
    commit();
    TRACED("acquire a;release a;commit ?a5 =a;");
}

Test(turns, an_operator_can_end_a_transaction_that_waits_for_one) {
    begin_after_losing("a");
    router_txn_read(txn, get_of("a"), false, on_read, NULL);
    cr_assert(router_txn_view(txn).waits_for_turn);
    reply_with((struct router_reply){.code = ROUTER_INVALID, .reason = REASON_ENDED});
    cr_assert(!call.done && shown.reason == REASON_ENDED && state() == ROUTER_TXN_INVALID);
}

Test(turns, the_commit_locks_what_it_writes) {
    begin_in_turn();
    put("a", "1");
    put("c", "1");
    commit();
    grant("HH");
    TRACED("acquire ac;commit ?a5 ?b5 =a =c;");
    cr_assert_gt(call.request.claim_age, 0);
}

Test(turns, a_commit_that_would_wait_gives_them_up_and_notes_the_key) {
    begin_in_turn();
    put("a", "1");
    put("b", "1");
    commit();
    cr_assert(call.claim.only_tries);
    grant("HW");
    TRACED("acquire ab;release ab;commit ?a5 ?b5 =a =b;");
    cr_assert_eq(call.request.claim_age, 0);
    expect_contended("ab");
}

Test(turns, so_does_a_lock_for_update) {
    begin_in_turn();
    want("c");
    cr_assert(call.claim.only_tries);
    grant("W");
    cr_assert_not(call.claim.only_tries);
    TRACED("acquire c;release a;acquire c;");
    grant("H");
    serve("c", "", 6);
    cr_assert_eq(state(), ROUTER_TXN_OPEN);
}

Test(turns, too_many_keys_are_refused) {
    struct slice keys[ROUTER_TXN_CONTENDED_KEYS_MAX + 1] = {0};
    BEGIN(.contended_keys = keys, .contended_count = COUNT(keys));
    cr_assert_eq(state(), ROUTER_TXN_INVALID);
    BEGIN(.contended_keys = keys, .contended_count = 1);
    cr_assert_eq(state(), ROUTER_TXN_INVALID);
}
