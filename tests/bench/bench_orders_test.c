/* The verification of orders must be able to fail: each kind of wrong data is shown to it. */
#include <criterion/criterion.h>

#include "bench/orders_audit.h"

static const struct orders_config config = {.shops = 3, .seed = 1, .run = 0xabc};

/* What the data has of order 0. */
struct remains {
    uint32_t lines;   /* the first so many */
    uint32_t updates; /* likewise */
    int64_t count;    /* of the updated counters */
    uint32_t shift;   /* of the last line's counter */
    uint64_t run;     /* 0: that of the config */
};

static const struct remains whole = {.lines = ORDERS_LINES, .updates = ORDERS_LINES, .count = 1};

static void feed(struct orders_audit *audit, struct buf *key, int64_t number) {
    struct buf value = {0};
    buf_printf(&value, "%lld letters", (long long)number);
    orders_audit_row(audit, slice_from_buf(key), slice_from_buf(&value));
    buf_done(&value);
    buf_done(key);
    *key = (struct buf){0};
}

static void feed_order(struct orders_audit *audit, struct remains remains) {
    const struct order order = orders_draw(&config, 0);
    const struct orders_config writer = {.run = remains.run ? remains.run : config.run};
    struct buf key = {0};
    orders_append_shop(&key, order.shop);
    feed(audit, &key, 0);
    for (uint32_t line = 0; line < ORDERS_LINES; line++) {
        uint32_t counter = order.counters[line] + (line == ORDERS_LINES - 1 ? remains.shift : 0);
        orders_append_counter(&key, counter);
        feed(audit, &key, line < remains.updates ? remains.count : 0);
        if (line >= remains.lines) continue;
        orders_append_line(&key, &writer, order.shop, 0, line);
        feed(audit, &key, counter);
    }
}

static void expect(uint8_t outcome, struct remains remains, struct verdict wanted) {
    struct orders_audit audit;
    orders_audit_init(&audit, &config, slice_make(&outcome, 1));
    feed_order(&audit, remains);
    orders_audit_close(&audit);
    const char *details = buf_text(&audit.verdict.details);
    cr_expect_eq(audit.verdict.reservations, wanted.reservations, "%s", details);
    cr_expect_eq(audit.verdict.lost, wanted.lost, "%s", details);
    cr_expect_eq(audit.verdict.doubled, wanted.doubled, "%s", details);
    cr_expect_eq(audit.verdict.malformed, 0, "%s", details);
    orders_audit_done(&audit);
}

Test(bench_orders, accepts_whole_orders_and_absent_ones_that_were_not_acknowledged) {
    expect(BENCH_DONE, whole, (struct verdict){.reservations = 1});
    expect(BENCH_UNKNOWN, whole, (struct verdict){.reservations = 1});
    expect(BENCH_UNKNOWN, (struct remains){0}, (struct verdict){0});
    expect(BENCH_NOT_DONE, (struct remains){0}, (struct verdict){0});
}

Test(bench_orders, finds_a_lost_order_although_another_run_has_one_of_that_number) {
    struct remains of_other_run = whole;
    of_other_run.run = 7;
    expect(BENCH_DONE, (struct remains){0}, (struct verdict){.lost = 1});
    expect(BENCH_DONE, of_other_run, (struct verdict){.lost = 1});
}

Test(bench_orders, finds_a_doubled_order) {
    struct remains twice = whole;
    twice.count = 2;
    expect(BENCH_DONE, twice, (struct verdict){.reservations = 1, .doubled = ORDERS_LINES});
    expect(BENCH_NOT_DONE, whole, (struct verdict){.reservations = 1, .doubled = 1});
}

Test(bench_orders, finds_a_torn_order_whatever_its_outcome) {
    const struct remains half = {.lines = 5, .updates = 5, .count = 1};
    const struct remains lacks_update = {
        .lines = ORDERS_LINES, .updates = ORDERS_LINES - 1, .count = 1};
    expect(BENCH_DONE, half, (struct verdict){.lost = 1});
    expect(BENCH_UNKNOWN, half, (struct verdict){.lost = 1});
    expect(BENCH_UNKNOWN, lacks_update, (struct verdict){.reservations = 1, .lost = 1});
    expect(BENCH_UNKNOWN, (struct remains){.updates = 1, .count = 1},
           (struct verdict){.doubled = 1});
}

Test(bench_orders, finds_an_altered_line) {
    struct remains altered = whole;
    altered.shift = config.shops * ORDERS_COUNTERS;
    expect(BENCH_DONE, altered, (struct verdict){.reservations = 1, .lost = 1});
}

Test(bench_orders, finds_rows_that_no_run_writes) {
    const char *rows[][2] = {
        {"bench/shop/x", "0"},
        {"bench/shop/10000", "0"},
        {"bench/shop/0001/other/001", "0"},
        {"bench/shop/0001/stock/500", "0"},
        {"bench/shop/0001/stock/001", "many"},
        {"bench/shop/0001/district/001", "-1"},
        {"bench/shop/0001/order/other-0/00", "5100000"},
        {"bench/shop/0001/order/0000000000000abc-1/00", "0"}, /* was never issued */
        {"bench/shop/0009/order/0000000000000abc-0/00", "0"}, /* of another shop */
    };
    const uint8_t outcome = BENCH_UNKNOWN;
    struct orders_audit audit;
    orders_audit_init(&audit, &config, slice_make(&outcome, 1));
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        orders_audit_row(&audit, slice_from_text(rows[i][0]), slice_from_text(rows[i][1]));
        cr_assert_eq(audit.verdict.malformed, i + 1, "%s", rows[i][0]);
    }
    orders_audit_done(&audit);
}
