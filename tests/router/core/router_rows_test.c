/* Reads in the router: how they are cut, what a node may answer, and who serves stale ones. */
#include "base/log.h"
#include "base/resources/account.h"
#include "tests/range/harness/router_wire.h"

TestSuite(router_rows, .init = wire_start, .fini = wire_done);

#define SCAN(...) SUBMIT(.op = ROUTER_SCAN, __VA_ARGS__)
#define STALE .read_mode = RANGE_READ_STALE
#define ROW_BYTES (RANGE_ROW_BYTES + 2)    /* of a scanned row here */
#define THIRD (ROUTER_REPLY_BYTES_MAX / 3) /* of an answer, in bytes */

/* Each letter is a row, and a blank one without a key. Empty `resume`: there is no more. */
static struct range_reply page(const struct sent *sent, const char *keys, const char *resume) {
    struct range_reply reply = wire_success(sent);
    reply.rows = ARENA_NEW_ARRAY(&wire.arena, struct range_row, strlen(keys) + 1);
    for (; *keys; keys++)
        reply.rows[reply.row_count++] =
            (struct range_row){wire_bytes(*keys, *keys != ' '), wire_bytes(*keys, 1), 1};
    reply.more = *resume != 0;
    reply.resume = S(resume);
    return reply;
}

static void give_page(const char *keys, const char *resume) {
    struct sent *sent = TAKE(1);
    wire_reply(sent, page(sent, keys, resume));
}

/* Answers the first keys of a GET with rows that count so many bytes each. */
static void give_rows(const struct sent *sent, uint32_t count, size_t row_bytes) {
    struct range_reply reply = wire_success(sent);
    cr_assert(count <= reply.row_count);
    reply.row_count = count;
    for (uint32_t i = 0; i < count; i++)
        reply.rows[i].value =
            wire_bytes((char)sent->request.keys[i].data[0], row_bytes - RANGE_ROW_BYTES);
    wire_reply(sent, reply);
}

static struct sent *take_keys(const char *keys) {
    struct sent *sent = TAKE(1);
    cr_assert_eq(sent->request.key_count, strlen(keys), "%s", keys);
    for (uint32_t i = 0; keys[i]; i++)
        cr_assert_eq(sent->request.keys[i].data[0], keys[i]);
    return sent;
}

static void expect_rows(const struct result *result, const char *keys, const char *resume) {
    ENDED(result, OK, "");
    cr_assert_str_eq(result->keys, keys);
    cr_assert_str_eq(result->values, keys);
    cr_assert_str_eq(result->text, resume);
    cr_assert_eq(result->reply.more, *resume != 0);
    NOTHING_SENT();
}

Test(router_rows, the_first_range_dates_a_get_for_the_others) {
    struct result *get = wire_get("qbha");
    struct sent *sent = take_keys("ab");
    cr_assert_eq(sent->request.at, RANGE_AT_NOW);
    NOTHING_SENT();
    wire_ok(sent);
    struct sent *second = take_keys("h"), *third = take_keys("q");
    cr_assert(second->request.at == 70 && third->request.at == 70);
    wire_ok(third);
    wire_ok(second);
    expect_rows(get, "qbha", "");
    cr_assert_eq(get->reply.as_of, 70);
}

Test(router_rows, a_get_whose_date_is_refused_as_too_old_begins_again_once) {
    struct result *get = wire_get("ha");
    wire_ok(take_keys("a"));
    REPLY(take_keys("h"), INVALID, .reason = REASON_COMPACTED, .text = S("too old"));
    struct sent *again = take_keys("a");
    cr_assert_eq(again->request.at, RANGE_AT_NOW);
    wire_ok(again);
    REPLY(take_keys("h"), INVALID, .reason = REASON_COMPACTED, .text = S("still too old"));
    ENDED(get, INVALID, "still too old");
}

Test(router_rows, ranges_are_asked_side_by_side_when_no_timestamp_is_to_be_made) {
    const enum range_read_mode modes[] = {RANGE_READ_LINEARIZABLE, RANGE_READ_INDEX, RANGE_READ_AT};
    for (int i = 0; i < 3; i++) {
        GET("ha", .read_mode = modes[i], .per_range = i == 0, .at = i == 2 ? 9 : RANGE_AT_NOW);
        cr_assert_eq(take_keys("a")->request.read_mode, modes[i]);
        cr_assert_eq(take_keys("h")->request.at, i == 2 ? 9 : 0);
    }
}

Test(router_rows, a_get_that_comes_in_pieces_begins_again_at_a_timestamp) {
    struct result *get = wire_get("ab");
    give_rows(take_keys("ab"), 1, 40);
    give_rows(take_keys("ab"), 1, 40);
    struct sent *rest = take_keys("b");
    cr_assert_eq(rest->request.at, 70);
    wire_ok(rest);
    expect_rows(get, "ab", "");
}

Test(router_rows, a_get_takes_neither_no_rows_nor_too_many_nor_an_unasked_date) {
    wire_get("a");
    struct sent *sent = TAKE(1);
    struct range_row rows[2] = {0};
    for (uint32_t count = 0; count <= 2; count++) {
        const struct range_reply reply = {
            .kind = RANGE_GET, .rows = rows, .row_count = count, .dated = count == 1};
        cr_assert_eq(wire_try(sent, reply), STATUS_CORRUPTION);
    }
}

Test(router_rows, a_request_has_a_bounded_size_of_keys) {
    enum { FITTING = ROUTER_GET_BYTES_MAX / TXN_KEY_BYTES_MAX };
    struct slice keys[FITTING + 1], key = wire_bytes('a', TXN_KEY_BYTES_MAX);
    for (int i = 0; i <= FITTING; i++)
        keys[i] = key;
    SUBMIT(.op = ROUTER_GET, .keys = keys, .key_count = FITTING + 1, .per_range = true);
    cr_assert_eq(TAKE(1)->request.key_count, FITTING);
    take_keys("a");
}

Test(router_rows, an_answer_is_filled_to_the_last_byte) {
    struct result *get = wire_get("abc");
    give_rows(TAKE(1), 3, THIRD);
    expect_rows(get, "abc", "");
    get = wire_get("abcd");
    give_rows(TAKE(1), 4, THIRD);
    give_rows(TAKE(1), 4, THIRD);
    expect_rows(get, "abc", "");
}

Test(router_rows, too_large_a_get_is_halved_while_keys_are_open) {
    struct result *get = GET("habicdqj", .per_range = true);
    struct sent *first = take_keys("abcd"), *second = take_keys("hij"), *third = take_keys("q");
    give_rows(first, 4, THIRD);
    cr_assert(wire.router->outstanding_bytes > 2 * THIRD - 100 &&
              wire.router->outstanding_bytes < 3 * THIRD - 100);
    REPLY(third, NOT_LEADER, .leader_node = 2);
    NOTHING_SENT();
    REPLY(second, BUSY);
    wire_await();
    wire_ok(take_keys("hi"));
    expect_rows(get, "habi", "");
}

Test(router_rows, rows_that_are_wanted_no_more_are_neither_asked_for_nor_counted) {
    struct result *get = GET("habcqdrr", .per_range = true);
    struct sent *first = TAKE(1), *second = TAKE(1), *third = TAKE(1);
    give_rows(first, 4, THIRD);
    give_rows(third, 1, 40);
    NOTHING_SENT();
    wire_ok(second);
    expect_rows(get, "hab", "");
    get = GET("habcidjj", .per_range = true);
    first = TAKE(1);
    second = TAKE(1);
    give_rows(first, 4, THIRD);
    REPLY(second, BUSY);
    wire_await();
    wire_ok(take_keys("h"));
    expect_rows(get, "hab", "");
}

Test(router_rows, locks_are_acquired_in_order_and_range_by_range) {
    struct range_claim claim = {.action = RANGE_CLAIM_ACQUIRE, .request_id = S("id")};
    ENDED(GET("ba", .claim = &claim), INVALID, "order");
    ENDED(GET("aa", .claim = &claim), INVALID, "order");
    struct result *get = GET("abh", .claim = &claim, STALE);
    wire_ok(take_keys("ab"));
    expect_rows(get, "ab", "");
}

Test(router_rows, locks_are_released_side_by_side_in_bounded_requests) {
    char id[] = "id";
    struct range_claim claim = {.action = RANGE_CLAIM_RELEASE, .request_id = S(id)};
    struct slice keys[RANGE_CLAIM_KEYS_MAX + 1];
    for (uint32_t i = 0; i <= RANGE_CLAIM_KEYS_MAX; i++)
        keys[i] = S("a");
    SUBMIT(.op = ROUTER_GET, .keys = keys, .key_count = RANGE_CLAIM_KEYS_MAX + 1, .claim = &claim);
    id[0] = '!';
    TAKE(1);
    REPLY(take_keys("a"), NOT_LEADER, .leader_node = 2);
    SAME(TAKE(2)->request.claim->request_id, "id");
}

Test(router_rows, a_scan_passes_on_its_options_within_the_limits) {
    SCAN(STALE, .max_age_ms = 7, .keys_only = true, .row_limit = UINT32_MAX,
         .byte_limit = UINT32_MAX);
    struct sent *sent = TAKE(1);
    cr_assert(sent->request.keys_only && sent->request.max_age_ms == 7);
    cr_assert_eq(sent->request.row_limit, RANGE_SCAN_ROWS_MAX);
    cr_assert_eq(sent->request.byte_limit, RANGE_REPLY_BYTES_MAX);
    wire_ok(sent);
    TAKE(2);
}

Test(router_rows, a_page_is_in_order_inside_its_piece_and_gets_on) {
    const struct {
        bool reverse;
        const char *keys, *resume;
        bool sound;
    } cases[] = {
        {false, "bd", "", true},   {false, "a", "", false},  {false, "e", "", false},
        {false, "cb", "", false},  {false, "cc", "", false}, {false, "bcd", "", false},
        {false, "", "b", false},   {false, "", "e", false},  {false, "c", "c", false},
        {false, "bd", "c", false}, {false, "c", "d", true},  {true, "db", "", true},
        {true, "bc", "", false},   {true, "cc", "", false},  {true, "c", "c", true},
        {true, "c", "d", false},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct result *scan =
            SCAN(.start = S("b"), .end = S("e"), .row_limit = 2, .reverse = cases[i].reverse);
        struct sent *sent = TAKE(1);
        cr_assert_eq(wire_try(sent, page(sent, cases[i].keys, cases[i].resume)) == STATUS_OK,
                     cases[i].sound, "case %zu", i);
        if (cases[i].sound) expect_rows(scan, cases[i].keys, cases[i].resume);
    }
    SCAN(.end = S("e"));
    struct sent *sent = TAKE(1);
    cr_assert_eq(wire_try(sent, page(sent, " ", "")), STATUS_CORRUPTION);
}

Test(router_rows, the_next_range_gets_what_is_left_of_the_limits) {
    struct result *scan = SCAN(.row_limit = 3, .byte_limit = 1000);
    size_t bytes = wire.router->outstanding_bytes;
    give_page("ab", "");
    cr_assert(wire.router->outstanding_bytes > bytes);
    struct sent *sent = TAKE(1);
    cr_assert_eq(sent->request.row_limit, 1);
    cr_assert_eq(sent->request.byte_limit, 1000 - 2 * ROW_BYTES);
    cr_assert_eq(sent->request.at, 70);
    cr_assert_eq(wire_try(sent, page(sent, "hi", "")), STATUS_CORRUPTION);
    wire_reply(sent, page(sent, "h", ""));
    expect_rows(scan, "abh", "p");
}

Test(router_rows, only_the_first_row_may_pass_the_byte_limit) {
    struct result *scan = SCAN(.byte_limit = 1);
    give_page("a", "");
    expect_rows(scan, "a", "g");
    scan = SCAN(.byte_limit = 2 * ROW_BYTES - 1);
    give_page("a", "");
    give_page("h", "");
    expect_rows(scan, "a", "g");
    scan = SCAN(.byte_limit = 2 * ROW_BYTES);
    give_page("a", "");
    give_page("h", "");
    expect_rows(scan, "ah", "p");
}

Test(router_rows, a_scan_gathers_rows_over_ranges_and_empty_pieces) {
    struct result *scan = SCAN(.reverse = true);
    give_page("z", "");
    give_page("", "n");
    give_page("mlkjih", "");
    give_page("a", "");
    expect_rows(scan, "zmlkjiha", "");
}

Test(router_rows, a_get_whose_moment_would_show_an_overdue_key_starts_over) {
    struct result *get = wire_get("ha");
    wire_ok(take_keys("a"));
    REPLY(take_keys("h"), AGAIN);
    struct sent *again = take_keys("a");
    cr_assert_eq(again->request.at, RANGE_AT_NOW);
    wire_ok(again);
    wire_ok(take_keys("h"));
    expect_rows(get, "ha", "");
}

Test(router_rows, a_scan_starts_over_for_overdue_keys_only_until_it_has_dropped_a_megabyte) {
    struct result *scan = SCAN(.byte_limit = ROUTER_REPLY_BYTES_MAX);
    for (int start = 0; start < 3; start++) {
        struct sent *first = TAKE(1);
        cr_assert_eq(first->request.at, RANGE_AT_NOW);
        struct range_reply reply = page(first, "a", "");
        reply.rows[0].value = wire_bytes('a', 600000);
        wire_reply(first, reply);
        REPLY(TAKE(1), AGAIN);
    }
    expect_rows(scan, "a", "g");
}

Test(router_rows, a_scan_tells_its_progress_at_the_deadline) {
    wire.timeout_us = MS;
    struct result *scan = SCAN(.reverse = false);
    give_page("a", "");
    give_page("", "k");
    TAKE(1);
    wire_pass(MS);
    expect_rows(scan, "a", "k");
}

Test(router_rows, a_stale_read_asks_each_replica_once_a_round) {
    wire.timeout_us = 50 * MS;
    struct result *get = GET("a", STALE);
    cr_assert_eq(wire_route(1)->unheard_us, 0);
    REPLY(TAKE(1), UNAVAILABLE);
    REPLY(TAKE(2), NOT_LEADER);
    cr_assert_eq(wire.refreshes, 0);
    REPLY(TAKE(3), NOT_LEADER);
    cr_assert_eq(wire.refreshes, 1);
    SENT_AFTER(MS, 2 * MS + 1);
    TAKE(2);
    wire_pass(50 * MS);
    ENDED(get, TIMEOUT, "node 2");
    cr_assert_eq(wire_route(1)->leader_node, 1);
}

Test(router_rows, a_stale_read_without_replicas_names_them) {
    for (uint64_t node = 1; node <= 3; node++)
        wire_down(node);
    wire.timeout_us = 50 * MS;
    struct result *get = GET("a", STALE);
    wire_pass(50 * MS);
    ENDED(get, UNAVAILABLE, "): no replica answers; they are on nodes 1, 2, 3");
}

/* Placement had still named a range that was merged away. */
Test(router_rows, a_stale_read_forgets_a_range_that_no_node_has) {
    uint64_t range_id, leader_node;
    router_set_near_node(wire.router, 1);
    GET("a", STALE);
    for (uint64_t node = 1; node <= 3; node++) {
        cr_assert(router_locate(wire.router, SLICE_LITERAL("a"), &range_id, &leader_node));
        REPLY(TAKE(node), NO_RANGE);
    }
    cr_assert_not(router_locate(wire.router, SLICE_LITERAL("a"), &range_id, &leader_node));
}

Test(router_rows, a_stale_read_begins_anew_at_another_range) {
    router_set_near_node(wire.router, 2);
    GET("a", STALE);
    REPLY(TAKE(2), NO_RANGE);
    cr_assert_eq(wire.refreshes, 1);
    REPLY(TAKE(3), NOT_LEADER, .descriptor = wire_range(7, "", "g", 6));
    struct sent *sent = TAKE(2);
    cr_assert_eq(sent->request.range_id, 7);
    REPLY(sent, STALE_EPOCH);
    NOTHING_SENT();
}

Test(router_rows, only_a_replica_that_is_too_old_sends_a_stale_read_to_the_leader) {
    router_set_near_node(wire.router, 2);
    GET("a", STALE, .max_age_ms = 5);
    REPLY(TAKE(2), UNAVAILABLE);
    wire_ok(TAKE(3));
    GET("a", STALE, .max_age_ms = 5);
    REPLY(TAKE(2), NOT_LEADER);
    wire_ok(TAKE(1));
}

Test(router_rows, silent_replicas_are_asked_last_with_growing_patience) {
    GET("a", STALE);
    for (uint32_t i = 0; i < 5; i++) {
        TAKE(i % 3 + 1);
        cr_assert_eq(wire_await(), 100 * MS << i);
    }
    TAKE(3);
    cr_assert_eq(wire_await() / (100 * MS), 16);
}

Test(router_rows, a_silent_replica_is_forgiven_when_it_speaks_or_reconnects) {
    for (int speaks = 0; speaks < 2; speaks++) {
        wire_start();
        router_set_near_node(wire.router, 2);
        GET("a", STALE);
        struct sent *late = TAKE(2);
        wire_await();
        wire_ok(TAKE(3));
        GET("a", STALE);
        wire_ok(TAKE(3));
        if (speaks)
            wire_ok(late);
        else
            wire_down(2);
        wire_up(2);
        GET("a", STALE);
        TAKE(2);
    }
}

Test(router_rows, a_stale_read_is_as_old_as_its_oldest_range) {
    struct result *get = GET("ahq", STALE);
    for (uint64_t node = 1; node <= 3; node++) {
        wire.as_of = node == 2 ? 30 : 50;
        wire_ok(TAKE(node));
    }
    cr_assert_eq(get->reply.as_of, 30);
}

Test(router_rows, a_stale_answer_does_not_show_who_leads) {
    wire_down(1);
    wire_get("a");
    TAKE(2);
    router_set_near_node(wire.router, 3);
    GET("a", STALE);
    REPLY(TAKE(3), LOCKED);
    wire_await();
    wire_ok(TAKE(3));
    cr_assert(wire_route(1)->searching);
}

Test(router_rows, each_range_is_asked_for_its_piece_of_a_scan) {
    const char *bounds[] = {"b", "g", "p", "x"};
    for (int reverse = 0; reverse < 2; reverse++) {
        struct result *scan = SCAN(.start = S("b"), .end = S("x"), .reverse = reverse,
                                   .read_mode = RANGE_READ_AT, .at = 9);
        for (int i = 0; i < 3; i++) {
            int piece = reverse ? 2 - i : i;
            struct sent *sent = TAKE(1);
            SAME(sent->request.start, bounds[piece]);
            SAME(sent->request.end, bounds[piece + 1]);
            cr_assert(sent->request.reverse == reverse && sent->request.at == 9);
            wire_ok(sent);
        }
        expect_rows(scan, "", "");
    }
}

Test(router_rows, a_scan_per_range_takes_no_timestamp) {
    struct result *scan = SCAN(.start = S("q"), .per_range = true);
    give_page("r", "s");
    expect_rows(scan, "r", "s");
    cr_assert_eq(scan->reply.as_of, 0);
}

Test(router_rows, a_get_without_a_claim_is_not_cut_like_one) {
    char keys[301] = {0};
    memset(keys, 'a', 300);
    wire_get(keys);
    cr_assert_eq(TAKE(1)->request.key_count, 300);
}

Test(router_rows, halving_never_wants_more_than_fits) {
    struct result *get = GET("habcdqqqqqqq", .per_range = true);
    struct sent *first = TAKE(1), *second = TAKE(1);
    TAKE(1);
    give_rows(first, 4, THIRD - 100);
    REPLY(second, BUSY);
    wire_await();
    wire_ok(take_keys("h"));
    expect_rows(get, "habc", "");
}

/* ---- answers that come after the router has asked again ---- */

/* Node 1 keeps silent, and the others say that it leads. */
static void outwait_patience(uint64_t us) {
    uint64_t until_us = wire.now_us + us;
    while (wire.now_us < until_us || wire.taken < wire.sent_count) {
        wire_await();
        const struct sent *sent = wire.sent[wire.taken++];
        if (sent->node_id != 1) REPLY(sent, NOT_LEADER, .leader_node = 1);
    }
}

Test(router_rows, a_get_that_outlasts_all_patience_takes_the_rows_of_its_first_attempt) {
    wire.timeout_us = 120000 * MS;
    struct result *get = wire_get("abc");
    struct sent *first = TAKE(1);
    outwait_patience(10000 * MS);
    wire_ok(first);
    expect_rows(get, "abc", "");
}

Test(router_rows, a_renewal_takes_the_answer_to_its_first_attempt) {
    wire.timeout_us = 120000 * MS;
    const struct range_renew_request renew = {RANGE_RENEW_ANY, 1, &(int64_t){7}};
    const struct range_renew_reply noted = {1, 1, &(struct range_renewal){RANGE_RENEWAL_NOTED, 9}};
    struct result *renewal = SUBMIT(.op = ROUTER_RENEW, .renew = &renew);
    struct sent *first = TAKE(1);
    outwait_patience(2000 * MS);
    REPLY(first, OK, .kind = RANGE_RENEW, .renew = &noted);
    cr_assert(renewal->done && renewal->reply.code == ROUTER_OK);
}

Test(router_rows, a_get_remembers_only_its_latest_attempts) {
    wire.timeout_us = 120000 * MS;
    struct result *get = wire_get("abc");
    struct sent *first = TAKE(1);
    outwait_patience(100000 * MS);
    wire_ok(first);
    cr_assert_not(get->done);
    uint32_t probe = wire.taken - 12;
    while (wire.sent[probe]->node_id != 1)
        probe++;
    wire_ok(wire.sent[probe]);
    expect_rows(get, "abc", "");
}

Test(router_rows, a_stale_read_takes_the_rows_of_a_replica_that_it_has_passed) {
    router_set_near_node(wire.router, 1);
    struct result *get = GET("a", STALE);
    struct sent *first = TAKE(1);
    wire_await();
    TAKE(2);
    wire_ok(first);
    expect_rows(get, "a", "");
}

Test(router_rows, late_rows_for_an_earlier_question_are_dropped) {
    struct result *get = GET("abc", .per_range = true);
    struct sent *first = TAKE(1);
    wire_await();
    give_rows(TAKE(2), 1, RANGE_ROW_BYTES + 1);
    TAKE(2);
    wire_ok(first);
    cr_assert_not(get->done, "the first key was answered meanwhile");

    wire_start();
    get = GET("abe", .per_range = true);
    first = TAKE(1);
    wire_map(wire_range(1, "", "d", 6), 1);
    wire_await();
    wire_ok(first);
    cr_assert_not(get->done, "the get was cut meanwhile");
}

Test(router_rows, a_late_page_covers_the_piece_that_it_was_asked_for) {
    struct result *scan = SCAN(.start = S("a"), .end = S("f"));
    struct sent *first = TAKE(1);
    wire_map(wire_range(1, "", "d", 6), 1);
    wire_await();
    SAME(TAKE(2)->request.end, "d");
    wire_reply(first, page(first, "be", ""));
    expect_rows(scan, "be", "");
}

/* ---- against a client's account: pages shrink, answers wait, and all is given back ---- */

#define POOL_BYTES ((size_t)64 << 20)
#define VALUE_BYTES ((size_t)200000)

static struct client_share *share;
static struct account *client, *other;

static void set_up(void) {
    share = client_share_new(
        &(struct client_share_config){.bytes = ACCOUNT_POOLS * POOL_BYTES, .user_percent = 100});
    client = account_open(share, SLICE_EMPTY);
    other = account_open(share, SLICE_EMPTY);
    wire_start();
    log_set_level(LOG_NONE);
}

static void tear_down(void) {
    wire_done();
    account_unref(client);
    account_unref(other);
    client_share_unref(share);
}

TestSuite(router_room, .init = set_up, .fini = tear_down, .timeout = 60);

static void reply_large(const struct sent *sent) {
    struct range_reply reply = wire_success(sent);
    for (uint32_t i = 0; i < reply.row_count; i++)
        reply.rows[i].value = wire_bytes('v', VALUE_BYTES);
    wire_reply(sent, reply);
}

static uint64_t used_bytes(void) {
    return client_share_view(share).used_bytes;
}

Test(router_room, pages_shrink_with_the_room_and_no_scan_waits_to_begin) {
    struct account *accounts[100];
    const struct sent *sent[100];
    for (size_t i = 0; i < 100; i++) {
        accounts[i] = account_open(share, SLICE_EMPTY);
        SUBMIT(.op = ROUTER_SCAN, .start = S("a"), .end = S("b"), .account = accounts[i]);
        sent[i] = TAKE(1);
    }
    cr_assert_eq(sent[0]->request.byte_limit, RANGE_REPLY_BYTES_MAX);
    cr_assert_eq(sent[99]->request.byte_limit, ROUTER_PAGE_BYTES_MIN);
    cr_assert_gt(account_room(client, ACCOUNT_FETCHES), 0);
    for (size_t i = 0; i < 100; i++)
        wire_ok(sent[i]);
    cr_assert_eq(used_bytes(), 0);
    for (size_t i = 0; i < 100; i++)
        account_unref(accounts[i]);
}

Test(router_room, a_large_answer_waits_for_room_while_a_small_one_passes) {
    size_t taken = account_room(other, ACCOUNT_ANSWERS);
    account_charge(other, ACCOUNT_ANSWERS, taken);
    const struct result *large = GET("a", .account = client);
    reply_large(TAKE(1));
    const struct result *small = GET("b", .account = client);
    wire_ok(TAKE(1));
    cr_assert(small->done && !large->done);
    wire_pass(1000 * MS);
    NOTHING_SENT();

    account_release(other, ACCOUNT_ANSWERS, taken);
    wire_await();
    cr_assert_gt(used_bytes(), VALUE_BYTES);
    account_charge(other, ACCOUNT_ANSWERS, taken); /* Its room is reserved. */
    reply_large(TAKE(1));
    ENDED(large, OK, "");
    cr_assert_eq(used_bytes(), taken);
}

Test(router_room, a_client_that_does_not_read_is_told_so_at_its_deadline) {
    account_charge(client, ACCOUNT_ANSWERS, ACCOUNT_BACKLOG_BYTES_MAX);
    wire.timeout_us = 1000 * MS;
    const struct result *behind = GET("a", .account = client);
    reply_large(TAKE(1));
    const struct result *served = GET("a", .account = other);
    reply_large(TAKE(1));
    ENDED(served, OK, "");
    wire_pass(1001 * MS);
    ENDED(behind, BUSY, "memory");
    cr_assert_eq(used_bytes(), ACCOUNT_BACKLOG_BYTES_MAX);
}

Test(router_room, a_get_over_ranges_reserves_for_the_rows_that_it_gathers) {
    const struct result *get = GET("ah", .account = client, .per_range = true);
    const struct sent *first = TAKE(1);
    const struct sent *second = TAKE(1);
    reply_large(first);
    cr_assert_gt(used_bytes(), 2 * VALUE_BYTES);
    reply_large(second);
    ENDED(get, OK, "");
    cr_assert_eq(used_bytes(), 0);
}

Test(router_room, requests_are_refused_unsent_while_their_pool_is_full) {
    account_charge(other, ACCOUNT_REQUESTS, POOL_BYTES);
    ENDED(GET("a", .account = client), BUSY, "memory");
    NOTHING_SENT();
}

Test(router_room, a_withheld_answer_is_asked_for_again_until_the_deadline) {
    const struct result *get = wire_get("a");
    for (uint32_t i = 0; i < 2 * ROUTER_BUSY_MAX; i++) {
        REPLY(TAKE(1), BUSY, .retry_after_us = 0);
        wire_await();
    }
    wire_ok(TAKE(1));
    ENDED(get, OK, "");
}

Test(router_room, a_withheld_answer_to_a_watch_costs_the_range_no_credit_for_retries) {
    wire.timeout_us = 60000 * MS;
    const struct result *question = wire_call(ROUTER_WATCH);
    uint32_t credit = wire_route(1)->retry_credit;
    for (uint32_t i = 0; i < 2 * ROUTER_BUSY_MAX; i++) {
        REPLY(TAKE(1), BUSY, .retry_after_us = 0);
        cr_assert_not(question->done, "%s", question->text);
        wire_await();
    }
    cr_assert_eq(wire_route(1)->retry_credit, credit);
}
