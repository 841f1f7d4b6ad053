/* The workload of `flotilla bench orders`: interactive transactions in the shape of TPC-C's new
 * order. An order reads 11 counters, then its shop and its customer. It adds one to each counter,
 * and inserts a line for each.
 *
 *   key below bench/shop/      bytes  value, filled up with a blank and letters
 *   SHOP                       100    0
 *   SHOP/customer/NNN          300    0
 *   SHOP/district/NNN          100    a counter: the number of lines that name it
 *   SHOP/stock/NNN             300    likewise
 *   SHOP/order/RUN-NUMBER/LL   60     a line: the number of the counter that it names
 *
 * Counters are numbered shop by shop, and a shop's districts come before its stock. */
#ifndef FLOTILLA_BENCH_ORDERS_H
#define FLOTILLA_BENCH_ORDERS_H

#include "bench/load.h"

#define ORDERS_PREFIX "bench/shop/"
#define ORDERS_SHOP_DIGITS 4U
#define ORDERS_SHOPS_MAX 10000U
#define ORDERS_DISTRICTS 10U /* of a shop, as are the next three */
#define ORDERS_ARTICLES 500U
#define ORDERS_CUSTOMERS 500U
#define ORDERS_COUNTERS (ORDERS_DISTRICTS + ORDERS_ARTICLES)
#define ORDERS_LINES 11U /* one for the district, and ten for articles */

struct orders_config {
    uint32_t shops;
    uint64_t seed;
    uint64_t run; /* random; keeps keys and request ids apart from those of other runs */
};

struct order {
    uint32_t shop, customer;
    uint32_t counters[ORDERS_LINES]; /* all differ; one article in a hundred is of any shop */
};

/* The same config and number always give the same order. */
struct order orders_draw(const struct orders_config *config, uint64_t number);

void orders_append_shop(struct buf *out, uint32_t shop);
void orders_append_counter(struct buf *out, uint32_t counter);
void orders_append_line(struct buf *out, const struct orders_config *config, uint32_t shop,
                        uint64_t number, uint32_t line);
/* False: the value does not begin with a number. */
bool orders_parse_value(struct slice value, int64_t *ret_number);
/* Keys between shops, with commas. INVALID: there are fewer shops than ranges. */
enum status orders_append_split_keys(struct buf *out, uint32_t shops, uint32_t ranges) MUST_CHECK;

struct orders {
    /* ---- set by the owner; the rest is zero at first ---- */
    struct orders_config config;
    const struct bench_target *servers;
    const struct clock *clock;
    /* ---- what happened ---- */
    struct buf outcomes; /* an enum bench_outcome for each order, by its number */
    uint64_t conflicts;  /* of the latest load */
    /* ---- of the request that is about to be sent ---- */
    uint64_t number;
    struct arena arena;
    struct txn_guard guard;
    struct txn_command command;
};

void orders_done(struct orders *orders);
/* Writes the rows of each shop that does not exist yet. Its target is `servers`. */
struct bench_workload orders_openings(struct orders *orders);
/* These two work only with each other. Each attempt of the load is one run of a transaction. */
struct bench_workload orders_workload(struct orders *orders);
struct bench_target orders_target(struct orders *orders);

#endif
