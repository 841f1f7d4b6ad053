#include "bench/orders_audit.h"

#include <ctype.h>

#include "base/memory.h"
#include "bench/digits.h"

#define COUNTERS_MAX ((int64_t)ORDERS_SHOPS_MAX * ORDERS_COUNTERS)
#define COUNT_MAX UINT32_MAX /* so that no sum overflows */
#define DIGITS_MAX 18U       /* likewise */

void orders_audit_init(struct orders_audit *audit, const struct orders_config *config,
                       struct slice outcomes) {
    *audit = (struct orders_audit){.config = config,
                                   .outcomes = outcomes,
                                   .lines = memory_zalloc(outcomes.len + 1),
                                   .surplus = memory_zalloc(COUNTERS_MAX * sizeof(int64_t))};
}

void orders_audit_done(struct orders_audit *audit) {
    memory_free(audit->lines);
    memory_free(audit->surplus);
    buf_done(&audit->scratch);
    buf_done(&audit->verdict.details);
}

/* These two consume the start of `rest`, if it is as wanted. */
static bool take_text(struct slice *rest, struct slice text) {
    if (!slice_has_prefix(*rest, text)) return false;
    *rest = slice_make(rest->data + text.len, rest->len - text.len);
    return true;
}

static bool take_number(struct slice *rest, uint64_t bound, uint64_t *ret_number) {
    uint64_t number = 0;
    size_t len = 0;
    for (; len < rest->len && len < DIGITS_MAX && isdigit(rest->data[len]); len++)
        number = number * 10 + (uint64_t)(rest->data[len] - '0');
    if (len == 0 || number >= bound) return false;
    *rest = slice_make(rest->data + len, rest->len - len);
    *ret_number = number;
    return true;
}

static void add_to_surplus(struct orders_audit *audit, uint64_t counter, int64_t amount) {
    audit->surplus[counter] += amount;
    if (counter >= audit->counter_end) audit->counter_end = (uint32_t)counter + 1;
}

/* `rest` is what the key has behind "order/". False: no run writes such a line. */
static bool take_line(struct orders_audit *audit, struct slice key, struct slice rest,
                      int64_t counter) {
    struct verdict *verdict = &audit->verdict;
    uint64_t number = 0, line = 0;
    if (counter >= COUNTERS_MAX) return false;
    add_to_surplus(audit, (uint64_t)counter, -1);
    buf_clear(&audit->scratch);
    bench_append_id(&audit->scratch, audit->config->run, 0);
    if (!take_text(&rest, slice_make(audit->scratch.data, BENCH_RUN_DIGITS + 1))) return true;
    if (!take_number(&rest, audit->outcomes.len, &number) ||
        !take_text(&rest, SLICE_LITERAL("/")) || !take_number(&rest, ORDERS_LINES, &line))
        return false;
    const struct order order = orders_draw(audit->config, number);
    buf_clear(&audit->scratch);
    orders_append_line(&audit->scratch, audit->config, order.shop, number, (uint32_t)line);
    if (!slice_equal(slice_from_buf(&audit->scratch), key)) return false;
    if (counter != order.counters[line])
        verdict_note(verdict, &verdict->lost, key, "it names another counter");
    audit->lines[number]++;
    return true;
}

/* False: no run writes such a row. */
static bool take_row(struct orders_audit *audit, struct slice key, int64_t number) {
    struct slice rest = key;
    uint64_t shop = 0, place = 0;
    if (!take_text(&rest, SLICE_LITERAL(ORDERS_PREFIX)) ||
        !take_number(&rest, ORDERS_SHOPS_MAX, &shop))
        return false;
    if (rest.len == 0 || take_text(&rest, SLICE_LITERAL("/customer/"))) return true;
    if (take_text(&rest, SLICE_LITERAL("/order/"))) return take_line(audit, key, rest, number);
    const bool is_stock = take_text(&rest, SLICE_LITERAL("/stock/"));
    if (!is_stock && !take_text(&rest, SLICE_LITERAL("/district/"))) return false;
    if (!take_number(&rest, is_stock ? ORDERS_ARTICLES : ORDERS_DISTRICTS, &place) || rest.len > 0)
        return false;
    add_to_surplus(audit, shop * ORDERS_COUNTERS + (is_stock ? ORDERS_DISTRICTS : 0) + place,
                   number);
    return true;
}

void orders_audit_row(void *ctx, struct slice key, struct slice value) {
    struct orders_audit *audit = ctx;
    int64_t number = 0;
    if (!orders_parse_value(value, &number) || number < 0 || number > COUNT_MAX ||
        !take_row(audit, key, number))
        verdict_note(&audit->verdict, &audit->verdict.malformed, key, "no run writes such a row");
}

/* The finding is named by the key of the order's first line. */
static void note_order(struct orders_audit *audit, uint64_t *count, uint64_t number,
                       const char *what) {
    const uint32_t shop = orders_draw(audit->config, number).shop;
    buf_clear(&audit->scratch);
    orders_append_line(&audit->scratch, audit->config, shop, number, 0);
    verdict_note(&audit->verdict, count, slice_from_buf(&audit->scratch), what);
}

static void judge_order(struct orders_audit *audit, uint64_t number) {
    struct verdict *verdict = &audit->verdict;
    const enum bench_outcome outcome = audit->outcomes.data[number];
    const unsigned lines = audit->lines[number];
    verdict->reservations += lines == ORDERS_LINES;
    if (lines == 0) {
        if (outcome == BENCH_DONE)
            note_order(audit, &verdict->lost, number, "the order was acknowledged, but is missing");
    } else if (outcome != BENCH_DONE && outcome != BENCH_UNKNOWN) {
        note_order(audit, &verdict->doubled, number, "the order was not done, but is there");
    } else if (lines < ORDERS_LINES) {
        note_order(audit, &verdict->lost, number, "the order is torn: it lacks some of its lines");
    }
}

static void judge_counter(struct orders_audit *audit, uint32_t counter) {
    struct verdict *verdict = &audit->verdict;
    if (audit->surplus[counter] == 0) return;
    buf_clear(&audit->scratch);
    orders_append_counter(&audit->scratch, counter);
    const struct slice key = slice_from_buf(&audit->scratch);
    if (audit->surplus[counter] < 0)
        verdict_note(verdict, &verdict->lost, key, "it counts less than the lines that name it");
    else
        verdict_note(verdict, &verdict->doubled, key, "it counts more than the lines that name it");
}

void orders_audit_close(struct orders_audit *audit) {
    for (uint64_t number = 0; number < audit->outcomes.len; number++)
        judge_order(audit, number);
    for (uint32_t counter = 0; counter < audit->counter_end; counter++)
        judge_counter(audit, counter);
}
