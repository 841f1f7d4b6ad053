/* What an interactive transaction sends, and makes of each answer. */
#include "base/prng.h"
#include "tests/router/interactive/scripted_port.h"

TestSuite(router_interactive_rules, .init = begin, .fini = tear_down);

/* ---- options and limits ---- */

Test(router_interactive_rules, options_are_checked_at_their_bounds) {
    for (uint32_t over = 0; over < 2; over++) {
        const struct router_txn_options cases[] = {
            {.priority = TXN_PRIORITY_HIGH + over},
            {.timeout_us = ROUTER_TXN_TIMEOUT_US_MAX + over},
            {.request_id = zeros(TXN_REQUEST_ID_BYTES_MAX + over)},
            {.request_id = zeros(0), .read_only = !over}};
        for (size_t i = 0; i < COUNT(cases); i++) {
            begin_with(cases[i]);
            cr_assert_eq(state(), over ? ROUTER_TXN_INVALID : ROUTER_TXN_OPEN, "case %zu", i);
        }
    }
}

Test(router_interactive_rules, calls_end_with_their_own_time_or_that_of_the_transaction) {
    get("a", false, 5);
    cr_assert_eq(call.request.deadline_us, now_us + ROUTER_TXN_CALL_TIMEOUT_US_DEFAULT);
    BEGIN(.timeout_us = 100, .call_timeout_us = UINT64_MAX);
    get("a", false, 5);
    cr_assert_eq(call.request.deadline_us, now_us + 100);
    BEGIN(.timeout_us = 100, .call_timeout_us = 30);
    get("a", false, 5);
    cr_assert_eq(call.request.deadline_us, now_us + 30);
    now_us += 99;
    router_txn_read(txn, get_of("a"), false, on_read, NULL);
    cr_assert_eq(call.request.deadline_us, ++now_us);
    serve("a", "", 5);
    cr_assert(shown.code == ROUTER_TIMEOUT && state() == ROUTER_TXN_DEADLINE);
}

Test(router_interactive_rules, read_only_one_keeps_nothing_and_takes_nothing_for_update) {
    for (int locks = 0; locks < 2; locks++) {
        BEGIN(.at = RANGE_AT_NOW);
        size_t bytes = router_txn_view(txn).memory_bytes;
        get("ab", false, 5);
        cr_assert(router_txn_view(txn).start_ts == 5 && router_txn_view(txn).memory_bytes == bytes);
        if (locks)
            want("a");
        else
            router_txn_read(txn, get_of("a"), true, on_read, NULL);
        cr_assert(!call.done && shown.code == ROUTER_INVALID && state() == ROUTER_TXN_INVALID);
    }
}

Test(router_interactive_rules, reads_count_against_the_limit_once) {
    for (uint32_t i = 1; i < TXN_COMMAND_PARTS_MAX; i++)
        put("a", "");
    router_txn_roll_back_to(txn, 0);
    get("bb", false, 5);
    cr_assert_eq(state(), ROUTER_TXN_OPEN);
    get("cd", false, 5);
    cr_assert(shown.code == ROUTER_INVALID && state() == ROUTER_TXN_TOO_LARGE);
}

Test(router_interactive_rules, key_that_is_read_and_written_counts_once) {
    get("a", false, 5);
    put("b", "");
    get("b", true, 5);
    for (uint32_t i = 1; i < TXN_COMMAND_PARTS_MAX; i++)
        put("a", "");
    cr_assert_eq(state(), ROUTER_TXN_OPEN);
    put("b", "");
    cr_assert_eq(state(), ROUTER_TXN_TOO_LARGE);
}

Test(router_interactive_rules, commit_that_outgrows_a_write_is_not_sent) {
    struct txn_op op = {
        .kind = TXN_OP_PUT, .key = zeros(1), .value = zeros(TXN_VALUE_BYTES_MAX - 1)};
    for (int i = 0; i < 10; i++)
        router_txn_write(txn, &op);
    cr_assert_eq(state(), ROUTER_TXN_OPEN);
    commit();
    cr_assert(!call.done && told.state == ROUTER_TXN_TOO_LARGE);
    begin();
    op.value.len += 2;
    router_txn_write(txn, &op);
    cr_assert_eq(state(), ROUTER_TXN_TOO_LARGE);
}

Test(router_interactive_rules, write_beyond_the_limit_of_bytes_is_not_buffered) {
    for (int i = 0; i < 10; i++)
        router_txn_write(txn, &(struct txn_op){.kind = TXN_OP_PUT,
                                               .key = zeros(1),
                                               .value = zeros(TXN_VALUE_BYTES_MAX)});
    cr_assert(state() == ROUTER_TXN_TOO_LARGE && router_txn_view(txn).savepoint == 9);
}

Test(router_interactive_rules, savepoint_of_the_future_ends_it) {
    put("a", "");
    router_txn_roll_back_to(txn, 1);
    cr_assert_eq(state(), ROUTER_TXN_OPEN);
    for (int i = 0; i < 2; i++)
        router_txn_roll_back_to(txn, 2);
    cr_assert_eq(state(), ROUTER_TXN_INVALID);
}

/* ---- reads and their guards ---- */

Test(router_interactive_rules, read_that_fails_leaves_nothing) {
    router_txn_read(txn, get_of("a"), true, on_read, NULL);
    fail(ROUTER_BUSY);
    cr_assert(shown.code == ROUTER_BUSY && state() == ROUTER_TXN_OPEN);
    get("b", true, 5);
    commit();
    TRACED("commit ?b5;");
}

Test(router_interactive_rules, read_copies_its_keys_and_ignores_other_modes) {
    char keys[] = "ac";
    struct router_request *request = get_of(keys);
    request->max_age_ms = request->at = 3;
    request->claim = &(struct range_claim){0};
    router_txn_read(txn, request, true, on_read, NULL);
    cr_assert_eq(call.request.max_age_ms, 0);
    keys[0] = 'b';
    serve("a", "", 5);
    *request = (struct router_request){
        .op = ROUTER_SCAN, .start = slice_make(keys, 1), .end = slice_make(keys + 1, 1)};
    router_txn_read(txn, request, false, on_read, NULL);
    keys[0] = keys[1] = 'x';
    serve("", "", 6);
    commit();
    TRACED("commit ?a5 ?b-c5;");
}

Test(router_interactive_rules, keeps_copies_of_its_id_its_writes_and_its_locks) {
    char text[] = "a";
    BEGIN(.request_id = slice_from_text(text));
    put(text, text);
    lock(text, 5);
    text[0] = 'x';
    router_txn_notify(&port, router_txn_renewal(txn));
    router_txn_read(txn, get_of("a"), false, on_read, &trace);
    reply_with((struct router_reply){.row_count = 1, .rows = &(struct range_row){.version = 0}});
    TRACED("renew a;*aa,");
    cr_assert(slice_equal(router_txn_view(txn).request_id, SLICE_LITERAL("a")));
}

Test(router_interactive_rules, may_be_freed_while_it_reads) {
    router_txn_read(txn, get_of("a"), false, on_read, NULL);
    begin();
    cr_assert_neq(shown.code, ROUTER_TIMEOUT, "no callback has come");
}

Test(router_interactive_rules, takes_nothing_once_it_is_over) {
    BEGIN(.read_only = true);
    now_us += ROUTER_TXN_TIMEOUT_US_MAX;
    put("", "no key");
    put("a", "1");
    cr_assert(state() == ROUTER_TXN_DEADLINE && router_txn_view(txn).savepoint == 0);
}

Test(router_interactive_rules, own_write_hides_a_key_unless_it_is_read_for_update) {
    put("a", "1");
    put("b", "1");
    add("c", 1);
    get("ac", false, 5);
    get("b", true, 6);
    commit();
    TRACED("commit ?c5 ?b5 =a =b =c;");
    cr_assert(call.request.command->guards[0].version == 5 && call.request.command->ops[2].escrow);
}

Test(router_interactive_rules, blind_writes_have_no_snapshot) {
    BEGIN(.snapshot_isolation = true, .priority = TXN_PRIORITY_LOW);
    put("a", "1");
    commit();
    TRACED("commit =a;");
    cr_assert_eq(call.request.command->guards[0].version, UINT64_MAX);
    cr_assert_eq(call.request.priority, TXN_PRIORITY_LOW);
}

Test(router_interactive_rules, scan_guards_what_its_page_covers) {
    const struct slice b = SLICE_LITERAL("b"), y = SLICE_LITERAL("y");
    const struct {
        struct router_request request;
        const char *resume, *wanted;
    } cases[] = {{{.start = b, .end = y}, "m", "..mcommit ?b-m5 =z;"},
                 {{.start = b, .end = y, .reverse = true}, "m", "..mcommit ?m-y5 =z;"},
                 {{.start = b, .end = y, .reverse = true}, "", "commit ?b-y5 =z;"},
                 {{.start = b, .end = b}, "", "commit =z;"},
                 {{.start = zeros(TXN_BOUND_BYTES_MAX), .end = b}, "", "commit ?(4096)-b5 =z;"},
                 {{.end = zeros(TXN_KEY_BYTES_MAX)}, "", "commit ?0-(4096)5 =z;"},
                 {{.end = zeros(TXN_BOUND_BYTES_MAX)}, "", "commit ?0-(4096)5 ?(4096)5 =z;"}};
    for (size_t i = 0; i < COUNT(cases); i++) {
        begin();
        scan(cases[i].request, "", cases[i].resume);
        put("z", "");
        commit();
        TRACED(cases[i].wanted);
    }
}

static struct router_interval between(const char *start, const char *end) {
    return (struct router_interval){slice_from_text(start), slice_from_text(end)};
}

static void read_page(const char *start, const char *end) {
    const struct router_request request = {
        .op = ROUTER_SCAN, .start = slice_from_text(start), .end = slice_from_text(end)};
    router_txn_read(txn, &request, false, on_read, NULL);
    serve("", "", 5);
}

Test(router_interactive_rules, pages_that_join_or_overlap_are_one_guard) {
    read_page("f", "h");
    read_page("b", "d");
    read_page("m", "p");
    read_page("d", "f");
    read_page("n", "q");
    put("z", "");
    commit();
    TRACED("commit ?b-h5 ?m-q5 =z;");
}

Test(router_interactive_rules, pages_that_join_take_no_room) {
    char start[16] = "0", end[16];
    for (uint32_t i = 1; i <= 3 * TXN_COMMAND_PARTS_MAX; i++) {
        (void)snprintf(end, sizeof(end), "%08u", i);
        read_page(start, end);
        memcpy(start, end, sizeof(start));
    }
    cr_assert_lt(router_txn_view(txn).memory_bytes, 16384);
    put("z", "");
    commit();
    TRACED("commit ?0-(8)5 =z;");
}

Test(router_interactive_rules, pages_that_lie_apart_count_as_keys) {
    char start[16], end[16];
    for (uint32_t i = 0; i <= TXN_COMMAND_PARTS_MAX; i++) {
        cr_assert_eq(state(), ROUTER_TXN_OPEN);
        (void)snprintf(start, sizeof(start), "%08ua", i);
        (void)snprintf(end, sizeof(end), "%08ub", i);
        read_page(start, end);
    }
    cr_assert_eq(state(), ROUTER_TXN_TOO_LARGE);
}

Test(router_interactive_rules, full_page_ends_at_its_last_row) {
    const struct slice b = SLICE_LITERAL("b"), y = SLICE_LITERAL("y");
    scan((struct router_request){.start = b, .end = y, .row_limit = 1}, "c", "m");
    scan((struct router_request){.start = b, .end = y, .row_limit = 1, .reverse = true}, "x", "n");
    put("z", "");
    commit();
    TRACED("c1,..(2)x1,..xcommit ?b-(2)5 ?x-y5 =z;");
}

Test(router_interactive_rules, unread_rows_stay_guarded_by_another_page) {
    read_page("b", "");
    read_page("m", "p");
    router_txn_unread(txn, between("d", ""));
    put("z", "");
    commit();
    TRACED("commit ?b-d5 ?m-p5 =z;");
}

Test(router_interactive_rules, no_more_can_be_unread_than_was_read) {
    read_page("b", "m");
    router_txn_unread(txn, between("d", "p"));
    put("z", "");
    commit();
    cr_assert(!call.done && told.state == ROUTER_TXN_INVALID);
}

/* Every key below 16 is guarded exactly if more pages cover it than were taken back. */
Test(router_interactive_rules, guards_cover_what_random_pages_have_left) {
    struct prng prng;
    prng_init(&prng, 111);
    for (int round = 0; round < 500; round++) {
        int pages[16] = {0};
        begin();
        for (uint64_t left = prng_below(&prng, 6); left > 0; left--) {
            const int start = (int)prng_below(&prng, 15);
            const int end = start + 1 + (int)prng_below(&prng, (uint64_t)(15 - start));
            const int taken = start + (int)prng_below(&prng, (uint64_t)(end - start + 1));
            const char keys[3][2] = {
                {(char)('a' + start)}, {(char)('a' + taken)}, {(char)('a' + end)}};
            read_page(keys[0], keys[2]);
            router_txn_unread(txn, between(keys[1], keys[2]));
            for (int key = start; key < taken; key++)
                pages[key]++;
        }
        put("z", "");
        commit();
        const struct txn_command *command = call.request.command;
        for (int key = 0; key < 16; key++) {
            int guards = 0;
            for (uint32_t i = 1; i < command->guard_count; i++)
                guards += command->guards[i].key.data[0] <= 'a' + key &&
                          'a' + key < command->guards[i].end.data[0];
            cr_assert_eq(guards, pages[key] > 0, "round %d, key %d", round, key);
        }
    }
}

Test(router_interactive_rules, snapshot_read_has_no_guard_but_keeps_the_snapshot) {
    router_txn_read_snapshot(txn, get_of("a"), on_read, NULL);
    serve("a", "", 5);
    router_txn_read_snapshot(txn, &(struct router_request){.op = ROUTER_SCAN}, on_read, NULL);
    cr_assert_eq(call.request.at, 5);
    serve("ab", "", 6);
    cr_assert(!router_txn_view(txn).has_guarded);
    get("b", false, 7);
    put("z", "");
    commit();
    TRACED("commit ?b5 =z;");
}

Test(router_interactive_rules, conflict_names_the_written_key_of_an_interval) {
    read_page("b", "m");
    put("z", "");
    commit();
    decide((struct txn_outcome){TXN_REFUSED_GUARD, .index = 1, .detail = SLICE_LITERAL("f")});
    cr_assert(told.state == ROUTER_TXN_CONFLICT && slice_equal(told.key, SLICE_LITERAL("f")));
}

Test(router_interactive_rules, fresh_id_begins_with_the_text_of_the_first_key) {
#define FRESH "0123456789abcdef0123456789abcdef"
#define TAIL "89abcdef0123456789abcdef"
#define LONG "0123456789012345678901234567890123456789"
    static const char *const cases[][2] = {{"key/1", "key/1" TAIL},
                                           {"k\xc3\xa9\xff/1", "k\xc3\xa9" TAIL},
                                           {LONG "more", LONG TAIL},
                                           {"\xff", FRESH},
                                           {"", FRESH}};
    for (size_t i = 0; i < COUNT(cases); i++) {
        BEGIN(.request_id = SLICE_LITERAL(FRESH), .fresh_id = true);
        router_txn_anchor_at(txn, slice_from_text(cases[i][0]));
        router_txn_anchor_at(txn, SLICE_LITERAL("later"));
        put("z", "");
        commit();
        cr_assert(slice_equal(call.request.command->request_id, slice_from_text(cases[i][1])));
        cr_assert(slice_equal(call.request.command->guards[0].key, router_txn_view(txn).anchor));
    }
}

Test(router_interactive_rules, id_that_was_given_or_sent_stays) {
    for (int fresh = 0; fresh < 2; fresh++) {
        BEGIN(.fresh_id = fresh);
        if (fresh) get("a", false, 5);
        router_txn_anchor_at(txn, SLICE_LITERAL("key"));
        cr_assert(slice_equal(router_txn_view(txn).request_id, SLICE_LITERAL("id")));
    }
}

Test(router_interactive_rules, own_writes_keep_to_the_bounds_of_a_page) {
    const uint32_t two_rows = 2 * (RANGE_ROW_BYTES + 2);
    const struct {
        struct router_request request;
        const char *stored, *resume, *wanted;
    } cases[] = {{{.row_limit = UINT32_MAX}, "bcde", "", "*a7,b1,*c3,*d4,"},
                 {{.keys_only = true}, "bcde", "", "*a,b,*c,*d,"},
                 {{.start = SLICE_LITERAL("c"), .end = SLICE_LITERAL("d")}, "", "", "*c2,"},
                 {{.reverse = true}, "e", "d", "*d4,..d"},
                 {{.reverse = false}, "b", "c", "*a7,b1,..c"},
                 {{.byte_limit = 1}, "b", "", "*a7,..b"},
                 {{.byte_limit = two_rows - 1}, "b", "", "*a7,..b"},
                 {{.byte_limit = two_rows}, "b", "", "*a7,b1,..c"}};
    add("a", 1);
    put("a", "7");
    add("c", 2);
    add("d", 1);
    put("d", NULL);
    add("d", 4);
    put("e", NULL);
    for (size_t i = 0; i < COUNT(cases); i++) {
        scan(cases[i].request, cases[i].stored, cases[i].resume);
        TRACED(cases[i].wanted);
    }
}

Test(router_interactive_rules, own_values_do_not_outgrow_a_reply) {
    for (const char *key = "abc"; *key; key++)
        router_txn_write(txn, &(struct txn_op){.kind = TXN_OP_PUT,
                                               .key = slice_make(key, 1),
                                               .value = zeros(TXN_VALUE_BYTES_MAX)});
    get("abcd", false, 5);
    cr_assert_eq(shown.row_count, 2);
    scan((struct router_request){.byte_limit = UINT32_MAX}, "", "");
    cr_assert(shown.row_count == 2 && shown.more);
}

Test(router_interactive_rules, add_that_gives_no_number_ends_it_when_it_is_read) {
    static const struct {
        const char *value;
        int64_t delta;
        bool fits;
    } cases[] = {{"x", 1, false},
                 {"0", INT64_MAX, true},
                 {"1", INT64_MAX, false},
                 {"0", INT64_MIN, true},
                 {"-1", INT64_MIN, false}};
    for (size_t i = 0; i < 2 * COUNT(cases); i++) {
        begin();
        put("a", cases[i / 2].value);
        add("a", cases[i / 2].delta);
        if (i % 2)
            lock("a", 5);
        else
            get("a", false, 5);
        cr_assert_eq(shown.code, cases[i / 2].fits ? ROUTER_OK : ROUTER_INVALID);
        cr_assert_eq(state(), cases[i / 2].fits ? ROUTER_TXN_OPEN : ROUTER_TXN_INVALID);
    }
}

/* ---- the commit ---- */

Test(router_interactive_rules, reader_commits_at_its_snapshot_and_asks_only_about_other_attempts) {
    for (int i = 0; i < 3; i++) {
        BEGIN(.fresh_id = i == 1, .read_only = i == 2);
        get("a", false, 5);
        commit();
        TRACED(i == 0 ? "commit;" : "");
        if (i == 0) decide((struct txn_outcome){.commit_ts = 9});
        cr_assert(told.state == ROUTER_TXN_COMMITTED && told.commit_ts == 5);
        router_txn_read(txn, get_of("a"), false, on_read, NULL);
        cr_assert(shown.code == ROUTER_INVALID && shown.text.len > 0);
        now_us += ROUTER_TXN_TIMEOUT_US_MAX;
        commit();
        cr_assert(!call.done && told.state == ROUTER_TXN_COMMITTED);
    }
}

Test(router_interactive_rules, failed_commit_says_whether_another_attempt_may_succeed) {
    static const enum router_txn_state states[] = {
        [ROUTER_INVALID] = ROUTER_TXN_INVALID,  [ROUTER_CROSS_RANGE] = ROUTER_TXN_INVALID,
        [ROUTER_BUSY] = ROUTER_TXN_UNAVAILABLE, [ROUTER_TIMEOUT] = ROUTER_TXN_UNAVAILABLE,
        [ROUTER_UNKNOWN] = ROUTER_TXN_UNKNOWN,  [ROUTER_UNAVAILABLE] = ROUTER_TXN_UNAVAILABLE,
        [ROUTER_DENIED] = ROUTER_TXN_DENIED};
    for (enum router_code code = ROUTER_INVALID; code <= ROUTER_DENIED; code++) {
        begin();
        commit();
        fail(code);
        cr_assert(told.state == states[code] && slice_equal(told.text, SLICE_LITERAL("why")));
        begin();
        commit();
        now_us += ROUTER_TXN_TIMEOUT_US_MAX;
        fail(code);
        cr_assert_eq(told.state, code == ROUTER_UNKNOWN ? ROUTER_TXN_UNKNOWN : ROUTER_TXN_DEADLINE);
    }
}

Test(router_interactive_rules, unknown_stays_unknown_and_is_sent_again_until_the_deadline) {
    put("a", "1");
    for (int i = 0; i < 3; i++) {
        commit();
        TRACED("commit =a;");
        fail(i == 1 ? ROUTER_BUSY : ROUTER_UNKNOWN);
        cr_assert_eq(told.state, ROUTER_TXN_UNKNOWN);
    }
    now_us += ROUTER_TXN_TIMEOUT_US_MAX;
    commit();
    cr_assert(!call.done && told.state == ROUTER_TXN_UNKNOWN);
}

Test(router_interactive_rules, refusal_names_a_key_only_of_its_own_attempt) {
    static const struct {
        enum txn_result result;
        uint32_t index;
        bool other_attempt, fresh_id;
        enum router_txn_state state;
        const char *key;
    } cases[] = {{TXN_REFUSED_TOO_OLD, 1, false, false, ROUTER_TXN_CONFLICT, "a"},
                 {TXN_REFUSED_GUARD, 1, true, false, ROUTER_TXN_CONFLICT, ""},
                 {TXN_REFUSED_GUARD, 1, true, true, ROUTER_TXN_CONFLICT, "a"},
                 {TXN_REFUSED_GUARD, UINT32_MAX, false, false, ROUTER_TXN_CONFLICT, ""},
                 {TXN_REFUSED_EXISTS, 0, false, false, ROUTER_TXN_REFUSED, "b"},
                 {TXN_REFUSED_EXISTS, 0, true, true, ROUTER_TXN_REFUSED, ""},
                 {TXN_REFUSED_EXISTS, UINT32_MAX, false, false, ROUTER_TXN_REFUSED, ""},
                 {TXN_REFUSED_REQUEST_ID_REUSED, 0, false, false, ROUTER_TXN_REFUSED, ""},
                 {TXN_REFUSED_WORK, 0, false, false, ROUTER_TXN_TOO_LARGE, ""}};
    for (size_t i = 0; i < COUNT(cases); i++) {
        bool refused = cases[i].state == ROUTER_TXN_REFUSED;
        BEGIN(.fresh_id = cases[i].fresh_id);
        get("a", false, 5);
        put("b", "1");
        commit();
        decide((struct txn_outcome){.result = cases[i].result,
                                    .index = cases[i].index,
                                    .other_attempt = cases[i].other_attempt});
        cr_assert(told.state == cases[i].state && told.text.len > 0, "case %zu", i);
        cr_assert(slice_equal(told.key, slice_from_text(cases[i].key)), "case %zu", i);
        cr_assert_eq(told.refusal, refused ? cases[i].result : TXN_DONE);
        cr_assert_eq(told.replayed, refused && cases[i].other_attempt);
    }
}

Test(router_interactive_rules, resent_commit_is_a_replay_only_if_another_attempt_may_equal_it) {
    for (int i = 0; i < 8; i++) {
        BEGIN(.fresh_id = i & 2);
        if (i & 4) get("a", false, 5);
        put("a", "1");
        commit();
        decide((struct txn_outcome){.commit_ts = 9, .replayed = i & 1});
        cr_assert(told.commit_ts == 9 && told.replayed == (i == 1));
    }
}

/* ---- the status of a request ---- */

Test(router_interactive_rules, status_is_unknown_unless_both_probes_are_answered) {
    for (int i = 0; i < 4; i++) {
        told = (struct router_txn_outcome){0};
        router_txn_status(&port, SLICE_LITERAL("i"), slice_make("k", i >= 2), 77, on_outcome,
                          &told);
        if (i >= 2) decide((struct txn_outcome){.result = TXN_REFUSED_GUARD});
        TRACED(i >= 2 ? "probe =k;probe !k;" : "probe =i;");
        cr_assert_eq(call.request.deadline_us, 77);
        fail(i % 2 ? ROUTER_TIMEOUT : ROUTER_UNAVAILABLE);
        cr_assert(told.state == ROUTER_TXN_UNKNOWN && told.text.len > 0);
    }
}

Test(router_interactive_rules, question_for_a_status_is_checked) {
    static const size_t lens[][2] = {{TXN_REQUEST_ID_BYTES_MAX, TXN_KEY_BYTES_MAX},
                                     {0, 1},
                                     {TXN_REQUEST_ID_BYTES_MAX + 1, 1},
                                     {1, TXN_KEY_BYTES_MAX + 1}};
    for (size_t i = 0; i < COUNT(lens); i++) {
        router_txn_status(&port, zeros(lens[i][0]), zeros(lens[i][1]), 0, on_outcome, &told);
        if (call.done) decide((struct txn_outcome){0});
        cr_assert_eq(told.state, i == 0 ? ROUTER_TXN_COMMITTED : ROUTER_TXN_INVALID);
    }
}
