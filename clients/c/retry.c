#include "clients/c/retry.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/numbers.h"
#include "base/prng.h"

#define READ_ATTEMPTS_MAX 3u
/* The first page may have to be read twice. The others are about what a node reads in one turn. */
#define FIRST_PAGE_ROWS 1000u
#define PAGE_ROWS 4000u
/* A write is overdue after such a part of its time. */
#define OVERDUE_DIVISOR 4u
#define OVERDUE_US_MIN 100000u
#define PAUSE_US_MIN 20000u
#define PAUSE_US_MAX 500000u

static void ask(struct library_client *client, const struct router_request *request,
                router_done_fn *done, void *ctx, bool *answered) {
    const struct router_port port = library_client_port(client);
    *answered = false;
    port.submit(port.ctx, request, done, ctx);
    library_client_await(client, answered);
}

static bool has_time(const struct library_client *client, uint64_t deadline_us) {
    return !library_client_interrupted(client) && library_client_now_us(client) < deadline_us;
}

/* Nobody takes the connection, and the route does not wait for that to change. */
static bool is_refused(struct library_client *client) {
    struct buf why = {0};
    bool refused = library_route_failure(library_client_route(client), &why) != ROUTER_OK;
    buf_done(&why);
    return refused;
}

/* ---- reads ---- */

struct read {
    struct library_client *client;
    struct router_request request;
    router_done_fn *done;
    void *ctx;
    uint32_t attempts;
    bool answered, again;
};

static void on_read(void *ctx, const struct router_reply *reply) {
    struct read *read = ctx;
    struct library_client *client = read->client;
    read->answered = true;
    read->again = reply->code == ROUTER_UNAVAILABLE && ++read->attempts < READ_ATTEMPTS_MAX &&
                  has_time(client, read->request.deadline_us) &&
                  !library_route_ready(library_client_route(client)) && !is_refused(client);
    if (!read->again) read->done(read->ctx, reply);
}

void library_read(struct library_client *client, const struct router_request *request,
                  uint64_t timeout_us, router_done_fn *done, void *ctx) {
    struct read read = {.client = client, .request = *request, .done = done, .ctx = ctx};
    read.request.deadline_us = library_client_now_us(client) + timeout_us;
    do {
        ask(client, &read.request, on_read, &read, &read.answered);
    } while (read.again);
}

/* ---- scans ---- */

struct pages {
    struct library_client *client;
    const struct library_scan *scan;
    struct router_request request; /* of the next page */
    struct buf resume;
    uint64_t rows_left, taken;
    bool more;
    bool settled; /* no page that was asked for ahead is under way */
};

static void on_page(void *ctx, const struct router_reply *reply);

static void limit_page(struct pages *pages, uint32_t rows) {
    pages->request.row_limit = pages->rows_left < rows ? (uint32_t)pages->rows_left : rows;
}

static void advance(struct pages *pages, const struct router_reply *reply) {
    struct router_request *next = &pages->request;
    pages->rows_left -= reply->row_count;
    limit_page(pages, PAGE_ROWS);
    buf_assign(&pages->resume, reply->resume);
    *(next->reverse ? &next->end : &next->start) = slice_from_buf(&pages->resume);
    if (next->read_mode == RANGE_READ_STALE || reply->as_of == 0) return;
    next->read_mode = RANGE_READ_AT;
    next->at = reply->as_of;
}

/* A slow reader may have used up its time, so after a failure the page is asked for as usual,
 * unless an operator has ended the scan. */
static void on_page_ahead(void *ctx, const struct router_reply *reply) {
    struct pages *pages = ctx;
    pages->settled = true;
    if (pages->more && (reply->code == ROUTER_OK || reply->reason == REASON_ENDED))
        on_page(pages, reply);
}

/* The servers read the next page while the reader takes this one. Only in a snapshot, whose rows do
 * not depend on when they are read, and not before the reader has wanted a second page. A router
 * of our own sends nothing while it calls back. */
static void ask_ahead(struct pages *pages) {
    if (pages->taken == 0 || pages->rows_left == 0 || pages->request.read_mode != RANGE_READ_AT ||
        library_client_interrupted(pages->client) ||
        library_route_router(library_client_route(pages->client)))
        return;
    const struct router_port port = library_client_port(pages->client);
    struct router_request request = pages->request;
    request.deadline_us = library_client_now_us(pages->client) + pages->scan->timeout_us;
    pages->settled = false;
    port.submit(port.ctx, &request, on_page_ahead, pages);
    library_route_flush(library_client_route(pages->client));
}

static void on_page(void *ctx, const struct router_reply *reply) {
    struct pages *pages = ctx;
    bool goes_on = reply->code == ROUTER_OK && reply->more;
    if (goes_on) advance(pages, reply);
    if (goes_on) ask_ahead(pages);
    pages->more = pages->scan->page(pages->scan->ctx, reply) && goes_on;
    pages->taken++;
}

void library_scan(struct library_client *client, const struct library_scan *scan) {
    struct pages pages = {.client = client,
                          .scan = scan,
                          .request = scan->request,
                          .rows_left = scan->row_limit ? scan->row_limit : UINT64_MAX,
                          .more = true,
                          .settled = true};
    limit_page(&pages, FIRST_PAGE_ROWS);
    while (pages.more && pages.rows_left > 0) {
        library_read(client, &pages.request, scan->timeout_us, on_page, &pages);
        library_client_await(client, &pages.settled);
    }
    buf_done(&pages.resume);
}

bool library_scan_after(struct router_request *scan, struct slice after, struct buf *storage) {
    if (after.len == 0) return true;
    buf_assign(storage, after);
    if (!scan->reverse) buf_append_byte(storage, 0);
    struct slice bound = slice_from_buf(storage);
    if (!scan->reverse && slice_compare(bound, scan->start) > 0) scan->start = bound;
    if (scan->reverse && (scan->end.len == 0 || slice_compare(bound, scan->end) < 0))
        scan->end = bound;
    return scan->end.len == 0 || slice_compare(scan->start, scan->end) < 0;
}

/* ---- statements ---- */

struct statement_reads {
    struct router_statement *statement;
    uint64_t left_us;  /* for pauses */
    uint64_t pause_us; /* before the next read */
    enum router_code code;
    struct buf *error;
};

static void on_statement_read(void *ctx, const struct router_reply *reply) {
    struct statement_reads *reads = ctx;
    reads->code = reply->code;
    reads->pause_us = 0;
    if (reply->code == ROUTER_OK)
        reads->pause_us = router_statement_take(reads->statement, reply, reads->left_us);
    else
        buf_append(reads->error, reply->text);
}

enum router_code library_statement(struct library_client *client,
                                   struct router_statement *statement, uint64_t timeout_us,
                                   struct buf *error) {
    struct statement_reads reads = {
        .statement = statement, .left_us = timeout_us, .code = ROUTER_OK, .error = error};
    while (reads.code == ROUTER_OK && !statement->finished) {
        const struct router_request request = router_statement_next(statement);
        library_read(client, &request, timeout_us, on_statement_read, &reads);
        (void)library_client_pause(client,
                                   reads.pause_us); /* if interrupted, the next read fails */
        reads.left_us -= reads.pause_us;
    }
    return reads.code;
}

/* ---- writes ---- */

bool library_once_is_given(const struct router_once *once) {
    return once->key.len + once->result.len + once->fingerprint.len + once->scope.len > 0 ||
           once->same_steps;
}

struct library_request_id library_request_id_new(void) {
    struct library_request_id id;
    (void)snprintf(id.text, sizeof(id.text), "%016" PRIx64 "%016" PRIx64, prng_seed_from_system(),
                   prng_seed_from_system()); /* it fits */
    return id;
}

struct attempts {
    struct library_client *client;
    const struct library_write *write;
    uint64_t deadline_us;
    uint64_t pause_us;
    bool answered, over;
    bool unknown;           /* one of them may have been done */
    struct buf text;        /* of the last that may, if any: the others have changed nothing */
    uint32_t advice_offset; /* in that text */
    /* ---- of the last one ---- */
    enum router_code code;
    enum reason reason;
    uint32_t retry_after_us;
};

static void on_written(void *ctx, const struct router_reply *reply) {
    struct attempts *attempts = ctx;
    attempts->answered = true;
    attempts->code = reply->code;
    attempts->reason = reply->reason;
    if (reply->code == ROUTER_OK) {
        attempts->write->done(attempts->write->ctx, reply);
        return;
    }
    if (reply->code == ROUTER_UNKNOWN) attempts->unknown = true;
    attempts->retry_after_us = reply->retry_after_us;
    if (reply->code != ROUTER_UNKNOWN && attempts->unknown) return;
    buf_assign(&attempts->text, reply->text);
    attempts->advice_offset = reply->advice_offset;
}

/* It has all the time that is left. A router repeats a write until it is decided, so a second
 * attempt on the same connection would only add work. */
static void submit_attempt(struct attempts *attempts) {
    const struct library_write *write = attempts->write;
    const struct router_request request = {.op = ROUTER_WRITE,
                                           .command = write->command,
                                           .once = write->once,
                                           .hold_ends = write->hold_ends,
                                           .priority = write->priority,
                                           .fallback_lease = write->fallback_lease,
                                           .deadline_us = attempts->deadline_us};
    const struct router_port port = library_client_port(attempts->client);
    attempts->answered = false;
    port.submit(port.ctx, &request, on_written, attempts);
}

static void await_answer(struct attempts *attempts) {
    struct library_client *client = attempts->client;
    const struct library_write *write = attempts->write;
    uint64_t overdue_us = max_u64(write->timeout_us / OVERDUE_DIVISOR, OVERDUE_US_MIN);
    if (write->asks_again && !library_client_wait(client, &attempts->answered, overdue_us) &&
        has_time(client, attempts->deadline_us) &&
        library_route_ready(library_client_route(client)))
        write->asks_again(write->ctx);
    library_client_await(client, &attempts->answered);
}

/* May another attempt bring a decision? A router that nobody answers at is a wrong address, unless
 * one was there before. */
static bool is_worth_repeating(const struct attempts *attempts) {
    if (!has_time(attempts->client, attempts->deadline_us)) return false;
    switch (attempts->code) {
    case ROUTER_OK:
    case ROUTER_INVALID:
    case ROUTER_CROSS_RANGE:
    case ROUTER_DENIED:
        return false;
    case ROUTER_UNAVAILABLE:
        return attempts->unknown || !is_refused(attempts->client);
    case ROUTER_BUSY:
    case ROUTER_TIMEOUT:
    case ROUTER_UNKNOWN:
        return true;
    }
    return false;
}

/* False: no time is left for another attempt. */
static bool back_off(struct attempts *attempts) {
    const struct library_write *write = attempts->write;
    uint64_t pause_us = attempts->pause_us;
    if (attempts->retry_after_us > pause_us) pause_us = attempts->retry_after_us;
    if (library_client_now_us(attempts->client) + pause_us >= attempts->deadline_us) return false;
    if (attempts->code == ROUTER_UNKNOWN && write->asks_again) write->asks_again(write->ctx);
    attempts->pause_us *= 2;
    if (attempts->pause_us > PAUSE_US_MAX) attempts->pause_us = PAUSE_US_MAX;
    return library_client_pause(attempts->client, pause_us);
}

static void give_up(const struct attempts *attempts) {
    struct router_reply reply = {.code = attempts->unknown ? ROUTER_UNKNOWN : attempts->code,
                                 .reason = attempts->unknown ? REASON_NONE : attempts->reason,
                                 .text = slice_from_buf(&attempts->text)};
    if (library_client_interrupted(attempts->client))
        reply.text = SLICE_LITERAL("interrupted");
    else
        reply.advice_offset = attempts->advice_offset;
    attempts->write->done(attempts->write->ctx, &reply);
}

void library_write_all(struct library_client *client, const struct library_write *writes,
                       uint32_t count) {
    struct attempts all[LIBRARY_WRITES_MAX];
    ASSERT_CMP(count, <=, LIBRARY_WRITES_MAX);
    for (uint32_t i = 0; i < count; i++) {
        ASSERT(writes[i].once || writes[i].command->request_id.len > 0);
        all[i] =
            (struct attempts){.client = client,
                              .write = &writes[i],
                              .deadline_us = library_client_now_us(client) + writes[i].timeout_us,
                              .pause_us = PAUSE_US_MIN};
        submit_attempt(&all[i]);
    }
    for (bool again = true; again;) {
        again = false;
        for (struct attempts *attempts = all; attempts < all + count; attempts++) {
            await_answer(attempts);
            attempts->over = attempts->over || !is_worth_repeating(attempts) || !back_off(attempts);
            if (!attempts->over) submit_attempt(attempts);
            again |= !attempts->over;
        }
    }
    for (uint32_t i = 0; i < count; i++) {
        if (all[i].code != ROUTER_OK) give_up(&all[i]);
        buf_done(&all[i].text);
    }
    library_client_drain(client);
}

void library_write(struct library_client *client, const struct library_write *write) {
    library_write_all(client, write, 1);
}

struct slice library_refused_key(const struct txn_command *command,
                                 const struct txn_outcome *outcome) {
    if (outcome->result == TXN_REFUSED_REQUEST_ID_REUSED ||
        outcome->result == TXN_REFUSED_MISMATCH || outcome->result == TXN_REFUSED_HOLD_ENDED)
        return SLICE_EMPTY;
    if (outcome->result == TXN_REFUSED_GUARD || outcome->result == TXN_REFUSED_TOO_OLD)
        return outcome->index < command->guard_count ? command->guards[outcome->index].key
                                                     : SLICE_EMPTY;
    return outcome->index < command->op_count ? command->ops[outcome->index].key : SLICE_EMPTY;
}
