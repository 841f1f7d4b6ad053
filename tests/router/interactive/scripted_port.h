/* An interactive transaction whose port is the test. Each file that includes this has its own. Keys
 * are single letters; "?a5" guards "a" since version 5, "?a-c5" an interval, and "=a" writes. */
#ifndef FLOTILLA_TESTS_ROUTER_INTERACTIVE_SCRIPTED_PORT_H
#define FLOTILLA_TESTS_ROUTER_INTERACTIVE_SCRIPTED_PORT_H

#include <criterion/criterion.h>
#include <inttypes.h>
#include <stdio.h>

#include "router/interactive/interactive.h"
#include "txn/status_probe.h"

#define KEYS_MAX 16u
#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static struct router_txn *txn;
static struct router_txn_outcome told;
static struct router_reply shown; /* without its rows, which are in `trace` */
static struct buf trace;
static uint64_t now_us = 1000;
static struct {
    struct router_request request;
    struct range_claim claim; /* a request only lends it */
    router_done_fn *done;
    void *ctx;
} call;

/* A long key is shown by its length. */
static inline void trace_key(const char *before, struct slice key) {
    if (key.len == 1)
        buf_printf(&trace, "%s%c", before, key.data[0] ? key.data[0] : '0');
    else
        buf_printf(&trace, "%s(%zu)", before, key.len);
}

static inline void trace_command(const struct txn_command *command) {
    bool probes = txn_is_status_probe(command);
    buf_printf(&trace, "%s", probes ? "probe" : "commit");
    for (uint32_t i = 1; i < command->guard_count && !probes; i++) {
        trace_key(" ?", command->guards[i].key);
        if (command->guards[i].end.len > 0) trace_key("-", command->guards[i].end);
        buf_printf(&trace, "%" PRIu64, command->guards[i].version);
    }
    for (uint32_t i = 0; i < command->op_count; i++)
        trace_key(command->ops[i].kind == TXN_OP_INSERT ? " !" : " =", command->ops[i].key);
    buf_printf(&trace, ";");
}

static inline void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                          void *done_ctx) {
    static const char *const actions[] = {"",        "acquire",   "renew",
                                          "blocked", "unblocked", "release"};
    if (request->op == ROUTER_WRITE) trace_command(request->command);
    if (request->claim) {
        buf_printf(&trace, "%s ", actions[request->claim->action]);
        for (uint32_t i = 0; i < request->key_count; i++)
            trace_key("", request->keys[i]);
        buf_printf(&trace, ";");
    }
    if (request->claim && request->claim->action != RANGE_CLAIM_ACQUIRE) {
        cr_expect_eq(request->deadline_us, now_us + RANGE_CLAIM_RENEW_US);
        return;
    }
    cr_assert(!call.done);
    call.request = *request;
    if (request->claim) {
        call.claim = *request->claim;
        call.request.claim = &call.claim;
    }
    call.done = done;
    call.ctx = done_ctx;
}

static inline uint64_t read_clock(void *ctx) {
    return now_us;
}

static const struct router_port port = {.submit = submit, .now_us = read_clock};

#define TRACED(wanted)                                                              \
    do {                                                                            \
        buf_append_byte(&trace, 0);                                                 \
        cr_assert_str_eq((char *)trace.data, wanted, "traced: \"%s\"", trace.data); \
        buf_clear(&trace);                                                          \
    } while (0)

static inline void reply_with(struct router_reply reply) {
    router_done_fn *done = call.done;
    cr_assert(done);
    call.done = NULL;
    done(call.ctx, &reply);
}

static inline void fail(enum router_code code) {
    reply_with((struct router_reply){.code = code, .text = SLICE_LITERAL("why")});
}

static inline void decide(struct txn_outcome outcome) {
    reply_with((struct router_reply){.outcome = &outcome});
}

static inline void tear_down(void) {
    router_txn_free(txn);
    if (call.done) call.done(call.ctx, &(struct router_reply){.code = ROUTER_TIMEOUT});
    call.done = NULL;
    buf_done(&trace);
}

static inline void begin_with(struct router_txn_options options) {
    if (!options.request_id.data) options.request_id = SLICE_LITERAL("id");
    tear_down();
    txn = router_txn_new(&port, &options);
}

#define BEGIN(...) begin_with((struct router_txn_options){__VA_ARGS__})

static inline void begin(void) {
    BEGIN(0);
}

static inline enum router_txn_state state(void) {
    return router_txn_view(txn).outcome.state;
}

/* With a context, the rows are traced; those of the transaction itself with a star. */
static inline void on_read(void *ctx, const struct router_reply *reply) {
    shown = *reply;
    for (uint32_t i = 0; ctx && i < reply->row_count; i++) {
        trace_key(reply->rows[i].version == ROUTER_TXN_OWN_VERSION ? "*" : "", reply->rows[i].key);
        buf_append(&trace, reply->rows[i].value);
        buf_printf(&trace, ",");
    }
    if (ctx && reply->more) trace_key("..", reply->resume);
}

static inline void on_outcome(void *ctx, const struct router_txn_outcome *outcome) {
    *(struct router_txn_outcome *)ctx = *outcome;
}

static inline void commit(void) {
    told = (struct router_txn_outcome){0};
    router_txn_commit(txn, on_outcome, &told);
}

static inline struct router_request *get_of(const char *letters) {
    static struct slice keys[KEYS_MAX];
    static struct router_request request;
    request = (struct router_request){.op = ROUTER_GET, .keys = keys};
    for (; *letters; letters++)
        keys[request.key_count++] = slice_make(letters, 1);
    return &request;
}

/* Each of the keys holds "1". */
static inline void serve(const char *letters, const char *resume, uint64_t now_ts) {
    struct range_row rows[KEYS_MAX];
    struct router_reply reply = {.rows = rows,
                                 .more = resume[0] != 0,
                                 .resume = slice_from_text(resume),
                                 .as_of =
                                     call.request.at == RANGE_AT_NOW ? now_ts : call.request.at};
    cr_assert(call.request.read_mode == RANGE_READ_AT && !call.request.claim);
    for (; *letters; letters++)
        rows[reply.row_count++] =
            (struct range_row){slice_make(letters, 1), slice_make("1", !call.request.keys_only), 1};
    reply_with(reply);
}

static inline void get(const char *letters, bool for_update, uint64_t now_ts) {
    router_txn_read(txn, get_of(letters), for_update, on_read, NULL);
    serve(letters, "", now_ts);
}

static inline void scan(struct router_request request, const char *stored, const char *resume) {
    request.op = ROUTER_SCAN;
    router_txn_read(txn, &request, false, on_read, &trace);
    serve(stored, resume, 5);
}

/* For each key: Waiting, Held or Deadlock. */
static inline void grant(const char *answers) {
    struct range_row rows[KEYS_MAX] = {0};
    uint32_t count = 0;
    for (; *answers; answers++)
        rows[count++].version = *answers == 'H'   ? RANGE_CLAIM_HELD
                                : *answers == 'D' ? RANGE_CLAIM_DEADLOCK
                                                  : RANGE_CLAIM_WAITING;
    reply_with((struct router_reply){.row_count = count, .rows = rows});
}

static inline void want(const char *letters) {
    router_txn_lock(txn, get_of(letters), on_read, NULL);
}

static inline void lock(const char *key, uint64_t now_ts) {
    want(key);
    grant("H");
    serve(key, "", now_ts);
    buf_clear(&trace);
}

/* NULL deletes. */
static inline void put(const char *key, const char *value) {
    router_txn_write(txn, &(struct txn_op){.kind = value ? TXN_OP_PUT : TXN_OP_DELETE,
                                           .key = slice_from_text(key),
                                           .value = slice_from_text(value ? value : "")});
}

static inline void add(const char *key, int64_t delta) {
    router_txn_write(
        txn, &(struct txn_op){.kind = TXN_OP_ADD, .key = slice_from_text(key), .delta = delta});
}

static inline struct slice zeros(size_t len) {
    static uint8_t bytes[TXN_VALUE_BYTES_MAX + 1];
    return slice_make(bytes, len);
}

#endif
