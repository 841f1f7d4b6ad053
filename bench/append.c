/* A list is a value of 64-bit little-endian elements; an append is a get and a put.
 *
 * The key of a list is PREFIX/SLOT/RUN/GENERATION. In odd slots run and generation count down. So
 * the interval from an even slot's list to its odd neighbour's holds no list of the past, and
 * crosses a range boundary at PREFIX/ODD. */
#include "bench/append.h"

#include <inttypes.h>

#include "base/memory.h"

#define STEPS_MAX 4u
#define COMMITS_PER_GENERATION 12u

_Static_assert(2 * STEPS_MAX >= BENCH_APPEND_SLOTS, "a record has room for reads of all lists");

struct bench_append_client {
    struct bench_append *append;
    void *ctx;
    enum { IDLE, STEPPING, SCANNING, SETTLING, ENDED } state;
    struct router_txn *txn;
    struct bench_txn record;
    struct bench_list_op ops[2 * STEPS_MAX];
    struct arena arena; /* of the transaction */
    uint64_t generation;
    uint32_t steps_left;
    bool verifies;   /* `generation`, until that has succeeded */
    bool for_update; /* serializable by snapshot isolation and reads for update */
    /* ---- the step ---- */
    uint32_t slot;
    bool appends;
    struct router_request scan; /* what remains */
};

static uint32_t draw(struct bench_append_client *client, uint32_t bound) {
    return (uint32_t)prng_below(&client->append->prng, bound);
}

/* A zero byte follows it in memory. */
static struct slice key_of(struct bench_append_client *client, uint32_t slot) {
    uint64_t flip = slot % 2 ? UINT64_MAX : 0;
    struct buf text = {0};
    buf_printf(&text, "%s/%u/%016" PRIx64 "/%08" PRIx32, client->append->prefix, slot,
               client->append->run ^ flip, (uint32_t)(client->generation ^ flip));
    buf_append_byte(&text, 0);
    struct slice key = arena_copy(&client->arena, slice_from_buf(&text));
    buf_done(&text);
    return slice_make(key.data, key.len - 1);
}

static struct bench_list_op *add_op(struct bench_append_client *client, uint32_t slot) {
    struct bench_list_op *op = &client->ops[client->record.op_count++];
    *op = (struct bench_list_op){.list = client->generation * BENCH_APPEND_SLOTS + slot};
    return op;
}

static void note_elements(struct bench_append_client *client, struct bench_list_op *op,
                          struct slice value) {
    struct decoder in = decoder_make(value);
    op->count = (uint32_t)((value.len + 7) / 8); /* a torn one is garbage to the checker */
    uint64_t *elements = ARENA_NEW_ARRAY(&client->arena, uint64_t, op->count + 1);
    for (uint32_t i = 0; i < op->count; i++)
        elements[i] = decode_u64(&in);
    op->elements = elements;
}

/* ---- answers ---- */

static void on_outcome(void *ctx, const struct router_txn_outcome *outcome) {
    struct bench_append_client *client = ctx;
    struct bench_append *append = client->append;
    bool committed = outcome->state == ROUTER_TXN_COMMITTED;
    bool conflict = outcome->state == ROUTER_TXN_CONFLICT;
    if (outcome->state >= ROUTER_TXN_REFUSED && outcome->state != ROUTER_TXN_DEADLINE &&
        append->complaint.len == 0)
        buf_append(&append->complaint, outcome->text);
    if (outcome->state == ROUTER_TXN_UNKNOWN) {
        client->state = SETTLING;
    } else {
        append->settled += client->state == SETTLING;
        append->committed += committed;
        append->conflicts += conflict;
        append->failed += !committed && !conflict;
        client->record.end = committed ? BENCH_TXN_COMMITTED : BENCH_TXN_ABORTED;
        client->state = ENDED;
    }
    append->wake(client->ctx, !committed && !conflict);
}

static bool read_failed(struct bench_append_client *client, const struct router_reply *reply) {
    const struct router_txn_outcome outcome = {.state = ROUTER_TXN_UNAVAILABLE};
    if (reply->code != ROUTER_OK) on_outcome(client, &outcome);
    return reply->code != ROUTER_OK;
}

static void put_appended(struct bench_append_client *client, struct slice list, uint64_t element) {
    struct buf value = buf_from_slice(list);
    encode_u64(&value, element);
    const struct txn_op put = {.kind =
                                   list.len == 0 && draw(client, 2) ? TXN_OP_INSERT : TXN_OP_PUT,
                               .key = key_of(client, client->slot),
                               .value = slice_from_buf(&value)};
    router_txn_write(client->txn, &put);
    buf_done(&value);
}

static void on_got(void *ctx, const struct router_reply *reply) {
    struct bench_append_client *client = ctx;
    struct bench_append *append = client->append;
    if (read_failed(client, reply)) return;
    struct slice list = reply->rows[0].value;
    note_elements(client, add_op(client, client->slot), list);
    if (draw(client, 8) == 0) { /* garbage, should anybody ever see it */
        uint64_t savepoint = router_txn_view(client->txn).savepoint;
        put_appended(client, list, ++append->last_number);
        router_txn_roll_back_to(client->txn, savepoint);
    }
    if (client->appends) {
        add_op(client, client->slot)->appended = ++append->last_number;
        put_appended(client, list, append->last_number);
    }
    append->wake(client->ctx, false);
}

static void on_page(void *ctx, const struct router_reply *reply) {
    struct bench_append_client *client = ctx;
    if (read_failed(client, reply)) return;
    struct bench_list_op *pair = &client->ops[client->record.op_count - 2];
    for (uint32_t odd = 0; odd < 2; odd++) {
        struct slice key = key_of(client, client->slot + odd);
        for (uint32_t i = 0; i < reply->row_count; i++)
            if (slice_equal(reply->rows[i].key, key))
                note_elements(client, &pair[odd], reply->rows[i].value);
    }
    struct slice *front = client->scan.reverse ? &client->scan.end : &client->scan.start;
    if (reply->more)
        *front = arena_copy(&client->arena, reply->resume);
    else
        client->state = STEPPING;
    client->append->wake(client->ctx, false);
}

/* ---- steps ---- */

static void begin_scan(struct bench_append_client *client) {
    client->slot -= client->slot % 2;
    client->scan = (struct router_request){.op = ROUTER_SCAN,
                                           .start = key_of(client, client->slot),
                                           .end = key_of(client, client->slot + 1),
                                           .reverse = draw(client, 2)};
    client->scan.row_limit = draw(client, 3);
    client->scan.end.len++;
    (void)add_op(client, client->slot); /* both are empty unless a page has them */
    (void)add_op(client, client->slot + 1);
    client->state = SCANNING;
    router_txn_read(client->txn, &client->scan, client->for_update, on_page, client);
}

static void step(struct bench_append_client *client) {
    if (client->steps_left == 0) {
        router_txn_commit(client->txn, on_outcome, client);
        return;
    }
    client->steps_left--;
    client->slot = client->verifies ? client->steps_left : draw(client, BENCH_APPEND_SLOTS);
    client->appends = !client->verifies && draw(client, 2);
    if (!client->verifies && !client->appends && draw(client, 2)) {
        begin_scan(client);
        return;
    }
    struct slice key = key_of(client, client->slot);
    const struct router_request get = {.op = ROUTER_GET, .key_count = 1, .keys = &key};
    if (client->for_update && draw(client, 2))
        router_txn_lock(client->txn, &get, on_got, client);
    else
        router_txn_read(client->txn, &get, client->for_update, on_got, client);
}

static void begin(struct bench_append_client *client, const struct router_port *port,
                  uint64_t now_us) {
    struct bench_append *append = client->append;
    if (append->phase == BENCH_APPEND_RUNS) {
        client->generation = append->generation = append->committed / COMMITS_PER_GENERATION;
    } else if (!client->verifies) {
        client->verifies = true;
        client->generation = append->verified++;
    }
    client->steps_left = client->verifies ? BENCH_APPEND_SLOTS : 1 + draw(client, STEPS_MAX);
    client->for_update = !client->verifies && draw(client, 8) == 0;
    struct buf id = {0};
    /* The id is the anchor: they lie in all ranges of the lists. */
    buf_printf(&id, "%.16s/%u-%" PRIx64 "-%" PRIu64, append->prefix,
               draw(client, BENCH_APPEND_SLOTS), append->run, ++append->last_number);
    const struct router_txn_options options = {.request_id = slice_from_buf(&id),
                                               .fresh_id = true,
                                               .call_timeout_us = append->call_timeout_us,
                                               .snapshot_isolation = append->snapshot_isolation ||
                                                                     client->for_update};
    client->txn = router_txn_new(port, &options);
    buf_done(&id);
    client->record.end = BENCH_TXN_UNKNOWN;
    client->record.begun_us = now_us;
    client->record.op_count = 0;
    client->state = STEPPING;
}

static void record(struct bench_append_client *client, uint64_t now_us) {
    client->record.ended_us = now_us;
    bench_history_add(&client->append->history, &client->record);
    if (client->record.end == BENCH_TXN_COMMITTED) client->verifies = false;
    router_txn_free(client->txn);
    arena_reset(&client->arena);
    client->state = IDLE;
}

static void settle(struct bench_append_client *client, const struct router_port *port) {
    struct router_txn_view view = router_txn_view(client->txn);
    router_txn_status(port, view.request_id, view.anchor,
                      port->now_us(port->ctx) + client->append->call_timeout_us, on_outcome,
                      client);
}

void bench_append_turn(struct bench_append_client *client, const struct router_port *port,
                       uint64_t now_us) {
    if (bench_append_idle(client)) return;
    if (client->state == IDLE) begin(client, port, now_us);
    if (client->state == STEPPING) {
        step(client);
    } else if (client->state == SCANNING) {
        router_txn_read(client->txn, &client->scan, client->for_update, on_page, client);
    } else if (client->state == SETTLING) {
        settle(client, port);
    } else {
        record(client, now_us);
        client->append->wake(client->ctx, false);
    }
}

bool bench_append_idle(const struct bench_append_client *client) {
    const struct bench_append *append = client->append;
    if (client->state != IDLE || client->verifies || append->phase == BENCH_APPEND_RUNS)
        return false;
    return append->phase == BENCH_APPEND_RESTS || append->verified > append->generation;
}

/* ---- life ---- */

struct bench_append_client *bench_append_client_new(struct bench_append *append, uint32_t number,
                                                    void *client_ctx) {
    struct bench_append_client *client = MEMORY_NEW(struct bench_append_client);
    client->append = append;
    client->ctx = client_ctx;
    client->record = (struct bench_txn){.client = number, .ops = client->ops};
    return client;
}

void bench_append_client_free(struct bench_append_client *client) {
    client->record.end = BENCH_TXN_UNKNOWN;
    if (client->state != IDLE) record(client, client->record.begun_us);
    arena_done(&client->arena);
    memory_free(client);
}

void bench_append_done(struct bench_append *append) {
    bench_history_done(&append->history);
    buf_done(&append->complaint);
}
