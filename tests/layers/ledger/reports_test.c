/* What the tables in rules/ cannot say of reports: changes between pages, their work, their size.
 */
#include <criterion/criterion.h>

#include "base/prng.h"
#include "layers/ledger/calls/cursor.h"
#include "tests/layers/ledger/calls.h"

static void make(const char *text) {
    const struct call *call = calls_make_one(text);
    cr_assert_eq(call->result, LEDGER_DONE, "%s: %s", text, call->outcome);
}

static void set_up(void) {
    rig_start(RIG_MANY_RANGES);
    make("open bank EUR floor=none");
    make("open ada EUR");
    make("open zoe EUR");
    make("transfer fund bank:-100 ada:100");
}

TestSuite(ledger_reports, .init = set_up, .fini = rig_stop, .timeout = 60);

struct page {
    const char *cursor;
    uint32_t records;
    bool exact;
};

static void on_page(void *ctx, const struct ledger_reply *reply) {
    struct page *page = ctx;
    cr_assert_eq(reply->result, LEDGER_DONE);
    *page = (struct page){arena_copy_text(&rig.arena, reply->cursor), reply->transfer_count,
                          reply->exact};
    for (uint32_t i = 0; i < reply->entry_count; i++)
        page->records += reply->entries[i].record != NULL;
}

static struct page read_page(const char *text, const char *cursor) {
    struct page page = {""};
    struct rig_call *call = &calls_parse(text)->sent;
    call->request.cursor = slice_from_text(cursor);
    call->done = on_page;
    call->ctx = &page;
    rig_submit(call);
    rig_await();
    return page;
}

static void expect_rest(const char *text, struct page first, const char *expected) {
    const struct call *rest = calls_make_one(calls_format("%s cursor=%s", text, first.cursor));
    cr_expect(strcmp(rest->outcome, expected) == 0, "%s: %s", text, rest->outcome);
}

Test(ledger_reports, later_pages_keep_the_moment_of_the_first) {
    make("transfer t1 ada:-10 zoe:10");
    make("authorize p1 ada:-1 bank:1");
    make("authorize p2 ada:-1 bank:1");
    const struct page accounts = read_page("accounts limit=1", "");
    const struct page totals = read_page("trial-balance limit=1", "");
    const struct page transfers = read_page("transfers limit=1", "");
    const struct page pending = read_page("pending ada limit=1", "");
    make("open eve EUR");
    make("transfer t2 zoe:-10 ada:7 eve:3");
    make("close zoe");
    make("void p1");
    make("void p2");
    expect_rest("accounts", accounts, "bank -100, eve 0, zoe 10");
    expect_rest("trial-balance", totals, "EUR 3 100 10");
    expect_rest("transfers", transfers, "fund t1");
    cr_expect_eq(read_page("pending ada", pending.cursor).records, 1);
}

static bool is_rest_exact(const char *text, struct page page) {
    while (page.exact && page.cursor[0])
        page = read_page(text, page.cursor);
    return page.exact;
}

static void expect_inexact_after(void (*change)(void)) {
    const char *const reports[] = {"accounts", "trial-balance", "transfers"};
    struct page first[COUNT_OF(reports)];
    for (size_t i = 0; i < COUNT_OF(reports); i++)
        first[i] = read_page(calls_format("%s limit=1", reports[i]), "");
    change();
    for (size_t i = 0; i < COUNT_OF(reports); i++) {
        cr_expect(first[i].exact && !is_rest_exact(reports[i], first[i]), "%s", reports[i]);
        const struct page anew = read_page(calls_format("%s limit=1", reports[i]), "");
        cr_expect(is_rest_exact(reports[i], anew), "%s", reports[i]);
    }
}

static void import_around_the_cursor(void) {
    make("open abe EUR state=importing floor=none");
    make("open eve EUR state=importing");
    make("import i1 on=2023-11-30 abe:-5 eve:5");
    make("seal abe");
    make("seal eve");
}

Test(ledger_reports, an_import_between_pages_is_noticed) {
    expect_inexact_after(import_around_the_cursor);
}

static void stamp_terms(void) {
    const struct slice key = SLICE_LITERAL(RIG_PREFIX "a:zoe/");
    struct ledger_terms terms;
    make("freeze zoe");
    const struct range_row *row = rig_scan(key).rows;
    cr_assert(ledger_terms_decode(row->value, &terms));
    terms.copy = row->version;
    rig_put(key, ledger_terms_encode(&rig.arena, &terms));
    rig_await();
}

Test(ledger_reports, the_stamp_of_a_repair_between_pages_is_noticed) {
    expect_inexact_after(stamp_terms);
}

static void remove_later_accounts(void) {
    rig_delete(SLICE_LITERAL(RIG_PREFIX "d:bank"));
    rig_delete(SLICE_LITERAL(RIG_PREFIX "d:zoe"));
    rig_await();
}

Test(ledger_reports, accounts_that_vanish_between_pages_are_noticed) {
    expect_inexact_after(remove_later_accounts);
}

static void drop_and_open_again(void) {
    const struct rig_rows all = rig_scan(SLICE_LITERAL(RIG_PREFIX));
    for (uint32_t i = 0; i < all.count; i++)
        rig_delete(all.rows[i].key);
    rig_await();
    make("open ada EUR");
    make("open bank EUR floor=none");
    make("open zoe EUR");
}

Test(ledger_reports, a_ledger_that_begins_anew_between_pages_is_noticed) {
    expect_inexact_after(drop_and_open_again);
}

static void drop_and_open_again_without_history(void) {
    drop_and_open_again();
    rig_delete(SLICE_LITERAL(RIG_PREFIX "a:bank/changes/0000000000000000"));
    rig_delete(SLICE_LITERAL(RIG_PREFIX "a:zoe/changes/0000000000000000"));
    rig_await();
}

Test(ledger_reports, so_is_one_whose_accounts_have_no_history) {
    expect_inexact_after(drop_and_open_again_without_history);
}

static void on_result(void *ctx, const struct ledger_reply *reply) {
    *(enum ledger_result *)ctx = reply->result;
}

static enum ledger_result result_of(struct rig_call *call) {
    enum ledger_result result = LEDGER_FAILED;
    call->done = on_result;
    call->ctx = &result;
    rig_submit(call);
    rig_await();
    return result;
}

Test(ledger_reports, pending_transfers_of_a_moment_are_all_listed_or_refused) {
    make("authorize p1 ada:-1 bank:1");
    make("authorize p2 ada:-1 bank:1");
    cr_expect_eq(read_page("pending ada at=p2", "").records, 2);
    struct rig_call *call = &calls_parse("pending ada at=p2")->sent;
    drop_and_open_again();
    cr_expect_eq(result_of(call), LEDGER_NOT_FOUND);
    make("authorize p1 bank:-5 ada:5");
    make("authorize p2 bank:-5 ada:5");
    cr_expect_eq(result_of(call), LEDGER_NOT_FOUND);
}

/* So it looks to a statement if an archive falls between its reads of the two journals. */
Test(ledger_reports, an_empty_statement_is_not_exact_without_the_history_of_the_held_amount) {
    const char *const statement = "statement ada after=t1 until=t1";
    const struct slice held = SLICE_LITERAL(RIG_PREFIX "a:ada/held");
    make("authorize p1 ada:-1 bank:1");
    make("transfer t1 ada:-10 zoe:10");
    make("authorize p2 ada:-1 bank:1");
    cr_expect(read_page(statement, "").exact);
    const struct rig_rows journal = rig_scan(held);
    for (uint32_t i = 0; i < journal.count; i++)
        if (journal.rows[i].key.len > held.len) rig_delete(journal.rows[i].key);
    rig_await();
    cr_expect(!read_page(statement, "").exact);
}

Test(ledger_reports, freezes_and_openings_between_pages_leave_a_report_exact) {
    const struct page first = read_page("accounts limit=1", "");
    make("freeze zoe");
    make("open eve EUR");
    cr_expect(is_rest_exact("accounts limit=1", first));
}

static uint64_t rows_asked;

static void count_rows(const struct router_request *request) {
    rows_asked += request->key_count + request->row_limit;
}

static uint64_t rows_asked_by(const char *text) {
    rows_asked = 0;
    rig.before_request = count_rows;
    make(text);
    rig.before_request = NULL;
    return rows_asked;
}

static void make_history(unsigned from, unsigned to) {
    for (unsigned i = from; i < to; i++)
        make(calls_format("transfer t%u bank:-2 ada:1 zoe:1", i));
}

Test(ledger_reports, history_outside_the_period_costs_nothing) {
    make_history(0, 3);
    const uint64_t totals = rows_asked_by("trial-balance at=t1");
    const uint64_t transfers = rows_asked_by("transfers after=t0 until=t1 limit=5");
    make_history(3, 60);
    cr_expect_eq(rows_asked_by("trial-balance at=t30"), totals);
    cr_expect_eq(rows_asked_by("transfers after=t29 until=t30 limit=5"), transfers);
}

static void expect_in_several_pages(const char *text, uint32_t expected) {
    struct page page = read_page(text, "");
    uint32_t records = page.records;
    cr_expect_lt(records, expected, "%s", text);
    while (page.cursor[0]) {
        page = read_page(text, page.cursor);
        records += page.records;
    }
    cr_expect_eq(records, expected, "%s", text);
}

Test(ledger_reports, large_records_end_a_page_early) {
    enum { TRANSFERS = 90, IDLE_LEGS = 50 };
    const char *legs = "ada:-1 zoe:1";
    for (unsigned i = 0; i < IDLE_LEGS; i++) {
        make(calls_format("open x*%u EUR", LEDGER_ID_BYTES_MAX - i));
        legs = calls_format("%s x*%u:0", legs, LEDGER_ID_BYTES_MAX - i);
    }
    for (unsigned i = 0; i < TRANSFERS; i++)
        make(calls_format("authorize p%u %s data=x*1024", i, legs));
    expect_in_several_pages("pending ada", TRANSFERS);
    expect_in_several_pages("transfers after=fund with-pending", TRANSFERS);
    expect_in_several_pages("statement ada after=fund with-pending with-transfers", TRANSFERS);
    expect_in_several_pages("statement ada newest-first with-pending with-transfers",
                            TRANSFERS + 1);
}

Test(ledger_reports, many_short_legs_end_a_page_early) {
    enum { TRANSFERS = 82 };
    const char *legs = "ada:-1 zoe:1";
    for (unsigned i = 2; i < LEDGER_LEGS_MAX; i++) {
        make(calls_format("open x%u EUR", i));
        legs = calls_format("%s x%u:0", legs, i);
    }
    for (unsigned i = 0; i < TRANSFERS; i++)
        make(calls_format("transfer t%u %s", i, legs));
    expect_in_several_pages("statement ada after=fund with-transfers", TRANSFERS);
}

static struct slice draw_text(struct prng *prng, struct slice alphabet) {
    const size_t len = prng_between(prng, 1, 3);
    uint8_t *text = arena_alloc(&rig.arena, len);
    for (size_t i = 0; i < len; i++)
        text[i] = alphabet.data[prng_below(prng, alphabet.len)];
    return slice_make(text, len);
}

/* A server of 0.5.0 takes all bytes of a cursor for the key. A range's bound may be any key. */
Test(ledger_reports, old_and_new_servers_go_on_at_the_same_account) {
    struct prng prng;
    prng_init(&prng, 1);
    for (unsigned i = 0; i < 3000; i++) {
        struct ledger_position sent = {draw_text(&prng, SLICE_LITERAL("ab\0\1\xff")), .after = i,
                                       .ends_early = i % 2};
        sent.moment = prng_next(&prng);
        const struct slice cursor = ledger_position_encode(&rig.arena, &sent);
        const struct slice id = draw_text(&prng, SLICE_LITERAL("`abc"));
        struct ledger_position read = {0};
        struct buf old = {0};
        cr_assert(ledger_position_decode(&rig.arena, cursor, &read) &&
                  ledger_cursor_decode(cursor, &old));
        cr_assert(slice_equal(read.key, sent.key) && read.moment == sent.moment &&
                  read.after == sent.after && read.ends_early == sent.ends_early);
        cr_assert_eq(slice_compare(id, slice_from_buf(&old)) < 0, slice_compare(id, sent.key) < 0);
        buf_done(&old);
    }
}
