/* Statements of a journal whose old entries are archived. The test plays the store. */
#include "router/archive.h"

#include <criterion/criterion.h>

#include "base/prng.h"

#define ENTRIES 40U
#define NOW 1000U
#define COUNTER SLICE_LITERAL("account")
#define POINTER_ROW (ENTRIES + 1)

/* In the order of their keys: the counter, the entries, and the pointer. A version of 0 stands for
 * a row that is absent. Entry n, from 1, adds n at version 10 n. */
static struct range_row rows[ENTRIES + 2];
static struct arena arena;
static struct prng prng;
static uint32_t deleted_rows_passed;

static txn_amount sum_up_to(uint64_t n) {
    return (txn_amount)n * (n + 1) / 2;
}

static struct range_row *row_of_entry(uint64_t n) {
    return &rows[ENTRIES + 1 - n];
}

static void put_entry(uint64_t n, enum txn_journal_origin origin, uint64_t version) {
    const struct txn_journal_entry entry = {
        {10 * n}, n, sum_up_to(n), 10 * (n - 1), .origin = origin};
    struct buf value = {0};
    txn_journal_value_encode(&value, &entry);
    *row_of_entry(n) = (struct range_row){.key = txn_journal_key(&arena, COUNTER, entry.name),
                                          .value = arena_copy(&arena, slice_from_buf(&value)),
                                          .version = version};
    buf_done(&value);
}

static void fill(void) {
    rows[0] = (struct range_row){.key = COUNTER, .value = SLICE_LITERAL("820"), .version = 400};
    for (uint64_t n = 1; n <= ENTRIES; n++)
        put_entry(n, TXN_JOURNAL_ADDED, 10 * n);
    rows[POINTER_ROW] =
        (struct range_row){.key = txn_journal_key(&arena, COUNTER, TXN_JOURNAL_POINTER)};
}

static void set_up(void) {
    prng_init(&prng, 85);
    fill();
}

static void tear_down(void) {
    arena_done(&arena);
}

TestSuite(archive, .init = set_up, .fini = tear_down);

static bool lies_in(struct slice key, struct slice start, struct slice end) {
    return slice_compare(key, start) >= 0 && slice_compare(key, end) < 0;
}

/* It may end a page after any row, as at the bound of a range. */
static struct router_reply scan(const struct router_request *request, struct range_row *found) {
    struct router_reply reply = {.rows = found, .as_of = NOW};
    for (uint32_t i = 1; i <= ENTRIES && !reply.more; i++) {
        const struct range_row *row = &rows[request->reverse ? ENTRIES + 1 - i : i];
        if (!lies_in(row->key, request->start, request->end)) continue;
        deleted_rows_passed += row->version == 0;
        if (row->version > 0) found[reply.row_count++] = *row;
        reply.more = reply.row_count == request->row_limit || prng_next(&prng) % 4 == 0;
        reply.resume = slice_make(row->key.data, row->key.len + !request->reverse);
    }
    return reply;
}

static struct router_statement *read_page(struct router_statement_request request) {
    struct router_statement *page = arena_alloc(&arena, sizeof(*page));
    request.key = COUNTER;
    cr_assert_eq(router_statement_init(page, &request, &(struct buf){0}), STATUS_OK);
    while (!page->finished) {
        const struct router_request next = router_statement_next(page);
        struct range_row found[ENTRIES] = {rows[0], rows[POINTER_ROW]};
        struct router_reply reply = {.row_count = 2, .rows = found, .as_of = NOW};
        if (next.op == ROUTER_SCAN) reply = scan(&next, found);
        cr_assert_eq(router_statement_take(page, &reply, 0), 0);
    }
    return page;
}

static enum router_archive_verdict archive(uint64_t n, uint64_t copied_at) {
    const struct router_archive_portion portion = {COUNTER, {10 * n}, copied_at};
    struct router_statement *page = read_page(router_archive_read(&portion));
    struct txn_guard guard;
    struct txn_op ops[ENTRIES + 1];
    struct txn_command write = {.guards = &guard, .ops = ops};
    const enum router_archive_verdict verdict =
        router_archive_replace(&portion, page, &arena, &write);
    for (struct range_row *row = rows; row <= &rows[POINTER_ROW]; row++)
        for (const struct txn_op *op = ops; op < ops + write.op_count; op++) {
            if (!slice_equal(op->key, row->key)) continue;
            cr_assert(row == &rows[POINTER_ROW] || lies_in(row->key, guard.key, guard.end));
            row->value = op->value;
            row->version = op->kind == TXN_OP_PUT ? NOW : 0;
        }
    router_statement_done(page);
    return verdict;
}

/* Reads all pages, which must have the entries from `first` on. */
static void expect_entries(uint64_t first, bool is_opening, bool newest_first) {
    struct router_statement_request request = {.newest_first = newest_first,
                                               .limit = 1 + prng_next(&prng) % ENTRIES};
    uint64_t count = 0;
    do {
        struct router_statement *page = read_page(request);
        for (const struct router_statement_entry *at = page->entries;
             at < page->entries + page->count; at++) {
            const uint64_t n = newest_first ? ENTRIES - count++ : first + count++;
            const bool opens = is_opening && n == first;
            cr_assert(at->entry.name.version == 10 * n && at->entry.sum == sum_up_to(n));
            cr_assert(at->entry.delta == (opens ? sum_up_to(n) : n) && !at->gap && !at->rewritten);
            cr_assert_eq(at->entry.origin == TXN_JOURNAL_OPENING, opens);
        }
        request.cursor = arena_copy(&arena, page->cursor);
        router_statement_done(page);
    } while (request.cursor.len > 0);
    cr_assert_eq(count, ENTRIES + 1 - first);
}

static void expect_journal(uint64_t first, bool is_opening) {
    expect_entries(first, is_opening, false);
    expect_entries(first, is_opening, true);
    for (uint64_t at = 5; at < NOW / 2; at += 5) {
        struct router_statement *page =
            read_page((struct router_statement_request){.until = at, .balance_only = true});
        const bool is_archived = is_opening && at < 10 * first;
        cr_assert(page->closing.exact != is_archived && page->closing.archived == is_archived);
        cr_assert(is_archived ||
                  page->closing.sum == sum_up_to(at / 10 < ENTRIES ? at / 10 : ENTRIES));
        router_statement_done(page);
    }
}

Test(archive, statements_end_at_the_opening_entry_and_pass_no_deleted_row) {
    for (unsigned round = 0; round < 20; round++) {
        fill();
        for (uint64_t n = 1 + round; n <= ENTRIES; n += 1 + prng_next(&prng) % 12) {
            cr_assert_eq(archive(n, NOW - 1), ROUTER_ARCHIVE_READY);
            cr_assert_eq(archive(1 + prng_next(&prng) % n, NOW - 1), ROUTER_ARCHIVE_READY);
            expect_journal(n, true);
        }
    }
    cr_assert_eq(deleted_rows_passed, 0);
}

Test(archive, an_entry_that_is_newer_than_the_copy_stays) {
    row_of_entry(3)->version = 900;
    cr_assert_eq(archive(5, 899), ROUTER_ARCHIVE_CHANGED);
    cr_assert(row_of_entry(1)->version == 10 && row_of_entry(3)->version == 900);
    cr_assert_eq(archive(5, 900), ROUTER_ARCHIVE_READY);
    expect_journal(5, true);
}

Test(archive, entries_that_are_imported_again_show_although_the_pointer_stays) {
    for (uint64_t last = 1; last <= ENTRIES; last++) {
        fill();
        cr_assert_eq(archive(last, NOW), ROUTER_ARCHIVE_READY);
        for (uint64_t n = 1; n <= last; n++)
            put_entry(n, TXN_JOURNAL_IMPORTED, NOW);
        expect_journal(1, false);
    }
}

Test(archive, a_pointer_to_no_entry_hides_nothing) {
    for (uint64_t version = 5; version < NOW / 2; version += 10) {
        uint8_t name[TXN_JOURNAL_NAME_BYTES];
        txn_journal_name_format((struct txn_journal_name){version}, name);
        rows[POINTER_ROW].value = slice_make(name, sizeof(name));
        expect_journal(1, false);
    }
}

Test(archive, a_reader_whose_next_entries_were_archived_sees_a_gap) {
    for (unsigned newest_first = 0; newest_first < 2; newest_first++) {
        fill();
        struct router_statement_request request = {.newest_first = newest_first, .limit = 20};
        struct router_statement *first = read_page(request);
        cr_assert_eq(archive(30, NOW), ROUTER_ARCHIVE_READY);
        request.cursor = first->cursor;
        struct router_statement *second = read_page(request);
        cr_assert(second->count > 0 && second->entries->gap);
        cr_assert_eq(second->entries->entry.origin, TXN_JOURNAL_OPENING);
        router_statement_done(first);
        router_statement_done(second);
    }
}
