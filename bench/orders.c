#include "bench/orders.h"

#include "base/memory.h"
#include "bench/digits.h"
#include "bench/limits.h"
#include "router/interactive/interactive.h"
#include "txn/number.h"

#define SMALL_ROW_BYTES 100U
#define LARGE_ROW_BYTES 300U
#define LINE_BYTES 60U
#define FACTS 2U /* the rows that an order reads without updating them */

/* One run of an order's transaction. */
struct attempt {
    struct orders *orders;
    uint32_t client;
    uint64_t number;
    struct order order;
    struct router_txn *txn;
    struct arena arena;
    struct slice counters[ORDERS_LINES], facts[FACTS]; /* their keys */
    int64_t counts[ORDERS_LINES];                      /* as they were read */
    router_done_fn *done;
    void *done_ctx;
};

/* ---- keys and values ---- */

static bool has_counter(const struct order *order, uint32_t lines, uint32_t counter) {
    for (uint32_t line = 0; line < lines; line++)
        if (order->counters[line] == counter) return true;
    return false;
}

struct order orders_draw(const struct orders_config *config, uint64_t number) {
    struct prng prng;
    struct order order = {0};
    prng_init(&prng, config->seed << 32 ^ number);
    order.shop = (uint32_t)prng_below(&prng, config->shops);
    order.customer = (uint32_t)prng_below(&prng, ORDERS_CUSTOMERS);
    order.counters[0] =
        order.shop * ORDERS_COUNTERS + (uint32_t)prng_below(&prng, ORDERS_DISTRICTS);
    for (uint32_t line = 1; line < ORDERS_LINES;) {
        uint64_t shop = prng_below(&prng, 100) == 0 ? prng_below(&prng, config->shops) : order.shop;
        uint64_t article = prng_below(&prng, ORDERS_ARTICLES);
        uint32_t counter = (uint32_t)(shop * ORDERS_COUNTERS + ORDERS_DISTRICTS + article);
        if (!has_counter(&order, line, counter)) order.counters[line++] = counter;
    }
    return order;
}

void orders_append_shop(struct buf *out, uint32_t shop) {
    buf_append(out, SLICE_LITERAL(ORDERS_PREFIX));
    bench_append_decimal(out, shop, ORDERS_SHOP_DIGITS);
}

static void append_row(struct buf *out, uint32_t shop, const char *kind, uint32_t number) {
    orders_append_shop(out, shop);
    buf_append(out, slice_from_text(kind));
    bench_append_decimal(out, number, 3);
}

static bool is_district(uint32_t counter) {
    return counter % ORDERS_COUNTERS < ORDERS_DISTRICTS;
}

void orders_append_counter(struct buf *out, uint32_t counter) {
    uint32_t shop = counter / ORDERS_COUNTERS, place = counter % ORDERS_COUNTERS;
    if (is_district(counter))
        append_row(out, shop, "/district/", place);
    else
        append_row(out, shop, "/stock/", place - ORDERS_DISTRICTS);
}

void orders_append_line(struct buf *out, const struct orders_config *config, uint32_t shop,
                        uint64_t number, uint32_t line) {
    orders_append_shop(out, shop);
    buf_append(out, SLICE_LITERAL("/order/"));
    bench_append_id(out, config->run, number);
    buf_append_byte(out, '/');
    bench_append_decimal(out, line, 2);
}

bool orders_parse_value(struct slice value, int64_t *ret_number) {
    size_t len = 0;
    while (len < value.len && value.data[len] != ' ')
        len++;
    return txn_number_parse(slice_make(value.data, len), ret_number);
}

enum status orders_append_split_keys(struct buf *out, uint32_t shops, uint32_t ranges) {
    if (shops < ranges) return STATUS_INVALID;
    for (uint32_t range = 1; range < ranges; range++) {
        if (range > 1) buf_append_byte(out, ',');
        orders_append_shop(out, shops * range / ranges);
    }
    return STATUS_OK;
}

/* Moves the text into the arena, and leaves the buffer empty for the next one. */
static struct slice keep(struct arena *arena, struct buf *text) {
    struct slice kept = arena_copy(arena, slice_from_buf(text));
    buf_clear(text);
    return kept;
}

/* Random letters, so that the rows do not vanish in compression. */
static struct slice value_of(struct arena *arena, struct prng *prng, int64_t number, size_t bytes) {
    uint8_t *value = arena_alloc(arena, bytes);
    uint64_t bits = 0;
    for (size_t i = 0; i < bytes; i++, bits >>= 8) {
        if (i % sizeof(bits) == 0) bits = prng_next(prng);
        value[i] = (uint8_t)('0' + (bits & 63));
    }
    value[txn_number_format(number, value)] = ' ';
    return slice_make(value, bytes);
}

static size_t bytes_of_counter(uint32_t counter) {
    return is_district(counter) ? SMALL_ROW_BYTES : LARGE_ROW_BYTES;
}

/* ---- the shops ---- */

static bool next_shop(void *ctx, struct bench_op *op) {
    const struct orders *orders = ctx;
    return op->sequence < orders->config.shops;
}

static void add_row(struct orders *orders, struct prng *prng, struct buf *key, size_t bytes) {
    struct txn_op *op = &orders->command.ops[orders->command.op_count++];
    *op = (struct txn_op){.kind = TXN_OP_PUT, .key = keep(&orders->arena, key)};
    op->value = value_of(&orders->arena, prng, 0, bytes);
}

static void open_shop(void *ctx, const struct bench_op *op, struct router_request *ret_request) {
    struct orders *orders = ctx;
    const uint32_t shop = (uint32_t)op->sequence;
    struct buf text = {0};
    struct prng prng;
    prng_init(&prng, shop);
    arena_reset(&orders->arena);
    orders->command = (struct txn_command){.guard_count = 1, .guards = &orders->guard};
    orders->command.ops =
        ARENA_NEW_ARRAY(&orders->arena, struct txn_op, 1 + ORDERS_CUSTOMERS + ORDERS_COUNTERS);
    orders_append_shop(&text, shop);
    add_row(orders, &prng, &text, SMALL_ROW_BYTES);
    for (uint32_t customer = 0; customer < ORDERS_CUSTOMERS; customer++) {
        append_row(&text, shop, "/customer/", customer);
        add_row(orders, &prng, &text, LARGE_ROW_BYTES);
    }
    for (uint32_t place = 0; place < ORDERS_COUNTERS; place++) {
        orders_append_counter(&text, shop * ORDERS_COUNTERS + place);
        add_row(orders, &prng, &text, bytes_of_counter(place));
    }
    orders->guard = (struct txn_guard){.kind = TXN_GUARD_ABSENT, .key = orders->command.ops[0].key};
    buf_done(&text);
    *ret_request = (struct router_request){.op = ROUTER_WRITE, .command = &orders->command};
}

static bool judge_opening(void *ctx, const struct bench_op *op, const struct router_reply *reply,
                          enum bench_outcome *ret_outcome, struct buf *error) {
    enum txn_result result = reply->outcome->result;
    *ret_outcome = BENCH_DONE;
    if (result == TXN_DONE || result == TXN_REFUSED_GUARD) return true;
    buf_printf(error, "a shop could not be opened: %s", txn_result_text(result));
    return false;
}

static void shop_opened(void *ctx, const struct bench_op *op, enum bench_outcome outcome) {}

struct bench_workload orders_openings(struct orders *orders) {
    return (struct bench_workload){orders, next_shop, open_shop, NULL, judge_opening, shop_opened};
}

/* ---- a run of the transaction ---- */

/* The reply may borrow from the transaction, which is therefore freed last. */
static void end_attempt(struct attempt *attempt, const struct router_reply *reply) {
    attempt->done(attempt->done_ctx, reply);
    router_txn_free(attempt->txn);
    arena_done(&attempt->arena);
    memory_free(attempt);
}

static enum router_code code_of(enum router_txn_state state) {
    switch (state) {
    case ROUTER_TXN_COMMITTED:
    case ROUTER_TXN_CONFLICT:
        return ROUTER_OK;
    case ROUTER_TXN_UNKNOWN:
        return ROUTER_UNKNOWN;
    case ROUTER_TXN_UNAVAILABLE:
        return ROUTER_UNAVAILABLE;
    case ROUTER_TXN_DEADLINE:
        return ROUTER_TIMEOUT;
    default:
        return ROUTER_INVALID;
    }
}

/* The load hears of a conflict as of a write that a guard has refused. */
static void on_outcome(void *ctx, const struct router_txn_outcome *outcome) {
    const struct txn_outcome as_write = {
        .result = outcome->state == ROUTER_TXN_CONFLICT ? TXN_REFUSED_GUARD : TXN_DONE};
    const struct router_reply reply = {
        .code = code_of(outcome->state), .text = outcome->text, .outcome = &as_write};
    end_attempt(ctx, &reply);
}

/* False: the read has failed, and the attempt is over. */
static bool take_counts(struct attempt *attempt, const struct router_reply *reply, uint32_t count,
                        int64_t *ret_counts) {
    const struct router_reply damaged = {
        .code = ROUTER_INVALID,
        .text = SLICE_LITERAL("a shop's row is missing or altered; delete " ORDERS_PREFIX
                              " and run again")};
    if (reply->code != ROUTER_OK) {
        end_attempt(attempt, reply);
        return false;
    }
    bool is_sound = reply->row_count == count;
    for (uint32_t i = 0; is_sound && i < count; i++)
        is_sound =
            orders_parse_value(reply->rows[i].value, &ret_counts[i]) && ret_counts[i] < INT64_MAX;
    if (!is_sound) end_attempt(attempt, &damaged);
    return is_sound;
}

static void write_lines(struct attempt *attempt) {
    const struct orders_config *config = &attempt->orders->config;
    struct arena *arena = &attempt->arena;
    struct buf text = {0};
    struct prng prng;
    prng_init(&prng, config->run ^ attempt->number);
    for (uint32_t line = 0; line < ORDERS_LINES; line++) {
        const uint32_t counter = attempt->order.counters[line];
        const struct txn_op update = {
            .kind = TXN_OP_PUT,
            .key = attempt->counters[line],
            .value = value_of(arena, &prng, attempt->counts[line] + 1, bytes_of_counter(counter))};
        router_txn_write(attempt->txn, &update);
        buf_clear(&text);
        orders_append_line(&text, config, attempt->order.shop, attempt->number, line);
        const struct txn_op insert = {.kind = TXN_OP_INSERT,
                                      .key = slice_from_buf(&text),
                                      .value = value_of(arena, &prng, counter, LINE_BYTES)};
        router_txn_write(attempt->txn, &insert);
    }
    buf_done(&text);
}

static void on_facts(void *ctx, const struct router_reply *reply) {
    struct attempt *attempt = ctx;
    int64_t unused[FACTS];
    if (!take_counts(attempt, reply, FACTS, unused)) return;
    write_lines(attempt);
    router_txn_commit(attempt->txn, on_outcome, attempt);
}

static void on_counters(void *ctx, const struct router_reply *reply) {
    struct attempt *attempt = ctx;
    const struct router_request get = {
        .op = ROUTER_GET, .key_count = FACTS, .keys = attempt->facts};
    if (take_counts(attempt, reply, ORDERS_LINES, attempt->counts))
        router_txn_read(attempt->txn, &get, false, on_facts, attempt);
}

static void port_submit(void *ctx, const struct router_request *request, router_done_fn *done,
                        void *done_ctx) {
    const struct attempt *attempt = ctx;
    const struct bench_target *servers = attempt->orders->servers;
    servers->submit(servers->ctx, attempt->client, request, done, done_ctx);
}

static uint64_t port_now_us(void *ctx) {
    const struct attempt *attempt = ctx;
    return clock_monotonic_us(attempt->orders->clock);
}

static void name_rows(struct attempt *attempt) {
    const struct order *order = &attempt->order;
    struct buf text = {0};
    for (uint32_t line = 0; line < ORDERS_LINES; line++) {
        orders_append_counter(&text, order->counters[line]);
        attempt->counters[line] = keep(&attempt->arena, &text);
    }
    orders_append_shop(&text, order->shop);
    attempt->facts[0] = keep(&attempt->arena, &text);
    append_row(&text, order->shop, "/customer/", order->customer);
    attempt->facts[1] = keep(&attempt->arena, &text);
    buf_done(&text);
}

/* All runs of an order have one request id, so at most one commits. The id begins with the first
 * key that is read, which anchors the transaction in its shop's range. */
static void begin(struct attempt *attempt, uint64_t deadline_us) {
    const struct router_port port = {.ctx = attempt, .submit = port_submit, .now_us = port_now_us};
    const uint64_t now_us = port_now_us(attempt);
    const uint64_t timeout_us = deadline_us > now_us ? deadline_us - now_us : 1;
    struct buf id = buf_from_slice(attempt->counters[0]);
    bench_append_id(&id, attempt->orders->config.run, attempt->number);
    const struct router_txn_options options = {.request_id = slice_from_buf(&id),
                                               .call_timeout_us = timeout_us};
    attempt->txn = router_txn_new(&port, &options);
    buf_done(&id);
}

static void submit(void *ctx, uint32_t client, const struct router_request *request,
                   router_done_fn *done, void *done_ctx) {
    struct orders *orders = ctx;
    struct attempt *attempt = MEMORY_NEW(struct attempt);
    *attempt = (struct attempt){.orders = orders,
                                .client = client,
                                .number = orders->number,
                                .order = orders_draw(&orders->config, orders->number),
                                .done = done,
                                .done_ctx = done_ctx};
    name_rows(attempt);
    begin(attempt, request->deadline_us);
    const struct router_request get = {
        .op = ROUTER_GET, .key_count = ORDERS_LINES, .keys = attempt->counters};
    router_txn_read(attempt->txn, &get, false, on_counters, attempt);
}

struct bench_target orders_target(struct orders *orders) {
    return (struct bench_target){orders, submit};
}

/* ---- the load; an operation's `entry` is the number of its order ---- */

static bool next_order(void *ctx, struct bench_op *op) {
    struct orders *orders = ctx;
    if (op->sequence == 0) orders->conflicts = 0;
    if (orders->outcomes.len >= BENCH_LEDGER_ENTRIES_MAX) return false;
    op->entry = orders->outcomes.len;
    buf_append_byte(&orders->outcomes, BENCH_UNKNOWN);
    return true;
}

static void choose_order(void *ctx, const struct bench_op *op, struct router_request *ret_request) {
    struct orders *orders = ctx;
    orders->number = op->entry;
    *ret_request = (struct router_request){.op = ROUTER_WRITE};
}

static enum bench_step step(void *ctx, struct bench_op *op, const struct router_reply *reply) {
    struct orders *orders = ctx;
    if (reply->outcome->result == TXN_DONE) return BENCH_STEP_JUDGE;
    orders->conflicts++;
    return BENCH_STEP_CONFLICT;
}

static bool judge_order(void *ctx, const struct bench_op *op, const struct router_reply *reply,
                        enum bench_outcome *ret_outcome, struct buf *error) {
    *ret_outcome = BENCH_DONE;
    return true;
}

static void decided(void *ctx, const struct bench_op *op, enum bench_outcome outcome) {
    struct orders *orders = ctx;
    orders->outcomes.data[op->entry] = (uint8_t)outcome;
}

struct bench_workload orders_workload(struct orders *orders) {
    return (struct bench_workload){orders, next_order, choose_order, step, judge_order, decided};
}

void orders_done(struct orders *orders) {
    buf_done(&orders->outcomes);
    arena_done(&orders->arena);
}
