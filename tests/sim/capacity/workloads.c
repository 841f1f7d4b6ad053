#include "tests/sim/capacity/workloads.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "layers/ledger/rows/catalog_requests.h"
#include "leases/leases.h"
#include "leases/recent_holds.h"
#include "router/interactive/interactive.h"
#include "router/watch.h"
#include "tests/sim/capacity/load.h"

#define ACCOUNTS 100000U
#define LIMIT INT64_C(1000000000000000)
#define HOLD_TTL_MS 600000U
#define LEDGER_ACCOUNTS 500U
#define LEDGER_NAME "books"
#define LEDGER_PREFIX ACCESS_LEDGER_PREFIX LEDGER_NAME "/"
#define HASH_PREFIXES 0x10000U /* of four hexadecimal digits */
#define PAYERS_ROW "out"

/* ---- names ---- */

static struct slice written(const char *name, int len) {
    ASSERT(len > 0 && (size_t)len < CAPACITY_NAME_BYTES);
    return slice_make(name, (size_t)len);
}

static struct slice account_name(char *name, uint32_t account) {
    return written(name, snprintf(name, CAPACITY_NAME_BYTES, "%06u", account));
}

static struct slice balance_key(char *name, uint32_t account) {
    return written(name, snprintf(name, CAPACITY_NAME_BYTES, "%06u/balance", account));
}

/* Ids are scattered, as those of the libraries are. */
static struct slice id_of(char *name, const struct capacity_operation *operation) {
    const uint64_t scattered = (operation->number + 1) * UINT64_C(0x9e3779b97f4a7c15);
    return written(
        name, snprintf(name, CAPACITY_NAME_BYTES, "%016" PRIx64 "-%u", scattered, operation->step));
}

static void append_account_start(struct buf *out, uint32_t range, uint32_t ranges) {
    buf_printf(out, "%06" PRIu64, (uint64_t)ACCOUNTS * range / ranges);
}

/* A third of the ranges have the records of transfers. */
static void append_ledger_start(struct buf *out, uint32_t range, uint32_t ranges) {
    const uint32_t of_records = (ranges + 1) / 3;
    const uint32_t of_accounts = ranges - of_records;
    if (range < of_accounts)
        buf_printf(out, LEDGER_PREFIX "a:%06u", LEDGER_ACCOUNTS * range / of_accounts);
    else
        buf_printf(out, LEDGER_PREFIX "t:%04x", (range - of_accounts) * HASH_PREFIXES / of_records);
}

/* ---- the way to a router ---- */

static uint64_t server_now_us(void *ctx) {
    return capacity_now_us(((const struct capacity_server *)ctx)->machine->cluster);
}

static uint64_t server_random(void *ctx) {
    return prng_next(&((struct capacity_server *)ctx)->machine->cluster->prng);
}

static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    struct router *router = ((const struct capacity_server *)ctx)->machine->router;
    if (router)
        router_open_rows_submit(&ledger_catalog_rows, router, request, server_now_us(ctx), done,
                                done_ctx);
    else
        done(done_ctx, &(struct router_reply){.code = ROUTER_UNAVAILABLE});
}

static struct router_port port_of(const struct capacity_operation *operation) {
    return (struct router_port){operation->server, submit, server_now_us};
}

/* ---- writes, as those of `flotilla bench hot-issuer` and `bank` ---- */

struct write {
    struct txn_command command;
    struct txn_op ops[4];
    char names[5][CAPACITY_NAME_BYTES];
};

/* A bounded add and a row for the payer, and perhaps the same for the payee. */
static void make_write(struct write *write, const struct capacity_operation *operation,
                       bool has_payee) {
    write->command =
        (struct txn_command){.request_id = id_of(write->names[4], operation), .ops = write->ops};
    for (uint32_t party = 0; party <= (uint32_t)has_payee; party++) {
        const uint32_t account = party == 0 ? operation->from : operation->to;
        const uint32_t at = write->command.op_count;
        char *row = write->names[at + 1];
        const int row_len = snprintf(row, CAPACITY_NAME_BYTES, "%06u/%012" PRIu64 "/%s", account,
                                     operation->number, party == 0 ? PAYERS_ROW : "in");
        write->ops[at] = (struct txn_op){.kind = TXN_OP_ADD,
                                         .escrow = has_payee,
                                         .key = balance_key(write->names[at], account),
                                         .delta = party == 0 ? -1 : 1,
                                         .minimum = -LIMIT,
                                         .maximum = LIMIT};
        write->ops[at + 1] = (struct txn_op){
            .kind = TXN_OP_INSERT, .key = written(row, row_len), .value = SLICE_LITERAL("1")};
        write->command.op_count += 2;
    }
}

static void on_written(void *ctx, const struct router_reply *reply) {
    if (reply->code != ROUTER_OK) {
        capacity_operation_failed(ctx, reply->code, reply->retry_after_us);
        return;
    }
    ASSERT_CMP(reply->outcome->result, ==, TXN_DONE);
    capacity_operation_done(ctx);
}

static void send_write(struct capacity_operation *operation, bool has_payee) {
    struct write write;
    make_write(&write, operation, has_payee);
    const struct router_request request = {
        .op = ROUTER_WRITE, .command = &write.command, .deadline_us = operation->deadline_us};
    submit(operation->server, &request, on_written, operation);
}

static void attempt_reservation(struct capacity_operation *operation) {
    send_write(operation, false);
}

static void attempt_transfer(struct capacity_operation *operation) {
    send_write(operation, true);
}

/* ---- interactive transactions: read two keys, and overwrite both ---- */

static void fail_transaction(struct capacity_operation *operation, enum router_code code) {
    router_txn_free(operation->txn);
    capacity_operation_failed(operation, code, 0);
}

static void on_committed(void *ctx, const struct router_txn_outcome *outcome) {
    struct capacity_operation *operation = ctx;
    ASSERT(outcome->state <= ROUTER_TXN_UNAVAILABLE || outcome->state == ROUTER_TXN_DEADLINE);
    if (outcome->state != ROUTER_TXN_COMMITTED) {
        fail_transaction(operation, ROUTER_UNAVAILABLE);
        return;
    }
    router_txn_free(operation->txn);
    capacity_operation_done(operation);
}

static void on_read(void *ctx, const struct router_reply *reply) {
    struct capacity_operation *operation = ctx;
    if (reply->code != ROUTER_OK) {
        fail_transaction(operation, reply->code == ROUTER_BUSY ? ROUTER_BUSY : ROUTER_UNAVAILABLE);
        return;
    }
    const uint32_t accounts[] = {operation->from, operation->to};
    for (uint32_t i = 0; i < 2; i++) {
        char name[CAPACITY_NAME_BYTES];
        const struct txn_op put = {
            .kind = TXN_OP_PUT, .key = balance_key(name, accounts[i]), .value = SLICE_LITERAL("1")};
        router_txn_write(operation->txn, &put);
    }
    operation->event.to->work.counts[SIM_WORK_CALL]++;
    router_txn_commit(operation->txn, on_committed, operation);
}

static void attempt_transaction(struct capacity_operation *operation) {
    char names[3][CAPACITY_NAME_BYTES];
    const uint64_t now_us = server_now_us(operation->server);
    if (now_us >= operation->deadline_us) {
        capacity_operation_failed(operation, ROUTER_TIMEOUT, 0);
        return;
    }
    const struct router_port port = port_of(operation);
    const struct router_txn_options options = {.request_id = id_of(names[2], operation),
                                               .timeout_us = operation->deadline_us - now_us};
    const struct slice keys[] = {balance_key(names[0], operation->from),
                                 balance_key(names[1], operation->to)};
    const struct router_request get = {.op = ROUTER_GET, .key_count = 2, .keys = keys};
    operation->txn = router_txn_new(&port, &options);
    router_txn_read(operation->txn, &get, false, on_read, operation);
}

/* ---- holds: reserve, and then confirm ---- */

static void on_hold_answered(void *ctx, const struct lease_reply *reply) {
    struct capacity_operation *operation = ctx;
    if (reply->code != ROUTER_OK) {
        capacity_operation_failed(operation, reply->code, reply->retry_after_us);
        return;
    }
    ASSERT_CMP(reply->result, ==, LEASE_DONE);
    if (operation->step > 0) {
        capacity_operation_done(operation);
        return;
    }
    operation->hold = reply->lease.id;
    capacity_operation_next_step(operation);
}

static void attempt_hold(struct capacity_operation *operation) {
    struct capacity_server *server = operation->server;
    const bool reserves = operation->step == 0;
    struct write write;
    make_write(&write, operation, false);
    write.ops[0].escrow = true;
    if (!reserves) write.command.op_count = 0;
    const struct lease_env env = {.router = server->machine->router,
                                  .ctx = server,
                                  .now_us = server_now_us,
                                  .random = server_random,
                                  .recent_holds = server->recent_holds};
    const struct lease_request request = {.op = reserves ? LEASE_HOLD_RESERVE : LEASE_HOLD_CONFIRM,
                                          .id = operation->hold,
                                          .ttl_ms = HOLD_TTL_MS,
                                          .deadline_us = operation->deadline_us,
                                          .command = &write.command};
    lease_submit(&env, &request, on_hold_answered, operation);
}

/* ---- a ledger ---- */

static void on_ledger_answered(void *ctx, const struct ledger_reply *reply) {
    if (reply->result == LEDGER_FAILED) {
        capacity_operation_failed(ctx, reply->failure.code, reply->failure.retry_after_us);
        return;
    }
    if (reply->result != LEDGER_DONE)
        fatal("a ledger's call: %.*s", (int)reply->text.len, (const char *)reply->text.data);
    capacity_operation_done(ctx);
}

static void call_ledger(struct capacity_operation *operation) {
    const struct ledger_env env = {.memory = operation->server->ledger_memory,
                                   .port = port_of(operation),
                                   .clock = &operation->load->cluster->clock};
    operation->ledger.request.ledger = SLICE_LITERAL(LEDGER_NAME);
    operation->ledger.request.deadline_us = operation->deadline_us;
    ledger_submit(&env, &operation->ledger.request, on_ledger_answered, operation);
}

static void open_account(struct capacity_operation *operation) {
    operation->ledger.request = (struct ledger_request){
        .op = LEDGER_OPEN_ACCOUNT,
        .id = account_name(operation->ledger.names[0], (uint32_t)operation->number),
        .change.terms = {.currency = "EUR", .decimals = 2}};
    call_ledger(operation);
}

static void attempt_ledger_transfer(struct capacity_operation *operation) {
    struct ledger_leg *legs = operation->ledger.legs;
    legs[0] = (struct ledger_leg){account_name(operation->ledger.names[0], operation->from), -1};
    legs[1] = (struct ledger_leg){account_name(operation->ledger.names[1], operation->to), 1};
    operation->ledger.transfer = (struct ledger_transfer){
        .id = id_of(operation->ledger.names[2], operation), .leg_count = 2, .legs = legs};
    operation->ledger.request = (struct ledger_request){
        .op = LEDGER_MAKE_TRANSFER, .transfer_count = 1, .transfers = &operation->ledger.transfer};
    call_ledger(operation);
}

/* ---- watches of transfers ---- */

static bool on_changed(void *ctx, const struct range_event *events, uint32_t count) {
    struct capacity_server *server = ctx;
    const struct slice mark = SLICE_LITERAL(PAYERS_ROW);
    for (uint32_t i = 0; i < count; i++) {
        const struct slice key = events[i].key;
        server->load->watched +=
            slice_equal(slice_make(key.data + key.len - mark.len, mark.len), mark);
    }
    server->machine->has_answered_clients |= count > 0;
    return true;
}

static bool on_ordered(void *ctx, const struct range_event *events, uint32_t count,
                       uint64_t progress) {
    (void)progress; /* only events count */
    return on_changed(ctx, events, count);
}

static void on_progress(void *ctx, uint64_t version) {
    (void)ctx;
    (void)version;
}

static void on_over(void *ctx, uint64_t compacted, struct slice why) {
    (void)ctx;
    (void)compacted;
    fatal("a watch has ended: %.*s", (int)why.len, (const char *)why.data);
}

static void wake_watch_at(void *ctx, uint64_t at_us) {
    struct capacity_server *server = ctx;
    capacity_schedule(server->machine->cluster, &server->watch_timer, at_us);
}

static void turn_watch(struct capacity_event *event) {
    struct capacity_server *server = CONTAINER_OF(event, struct capacity_server, watch_timer);
    router_watch_turn(server->watch, server_now_us(server));
}

/* Every second watch is an ordered one. */
static void start_watch(struct capacity_server *server) {
    static const struct router_watch_events events = {.changed = on_changed,
                                                      .committed = on_ordered,
                                                      .progress = on_progress,
                                                      .over = on_over,
                                                      .wake_at = wake_watch_at};
    struct capacity_machine *machine = server->machine;
    const uint32_t routers = machine->cluster->config.routers;
    char names[2][CAPACITY_NAME_BYTES];
    const struct router_interval share = {
        account_name(names[0], ACCOUNTS * machine->index / routers),
        account_name(names[1], ACCOUNTS * (machine->index + 1) / routers)};
    server->watch =
        router_watch_new(machine->router, &share, 1, RANGE_WATCH_FROM_NOW, false, &events, server);
    if (machine->index % 2 == 1) router_watch_set_ordered(server->watch, 0);
    server->watch_timer = (struct capacity_event){.to = machine, .fire = turn_watch};
    wake_watch_at(server, 0);
}

/* ---- servers ---- */

void capacity_server_start(struct capacity_server *server, struct capacity_load *load,
                           struct capacity_machine *machine) {
    *server = (struct capacity_server){.load = load,
                                       .machine = machine,
                                       .ledger_memory =
                                           ledger_memory_new(prng_next(&machine->cluster->prng)),
                                       .recent_holds = lease_recent_holds_new()};
    if (load->workload->is_watched) start_watch(server);
}

void capacity_server_stop(struct capacity_server *server) {
    if (server->watch) router_watch_free(server->watch);
}

void capacity_server_done(struct capacity_server *server) {
    ledger_memory_free(server->ledger_memory);
    lease_recent_holds_free(server->recent_holds);
}

const struct capacity_workload capacity_workloads[CAPACITY_WORKLOAD_COUNT] = {
    {"reserve", ACCOUNTS, append_account_start, attempt_reservation},
    {"transfer", ACCOUNTS, append_account_start, attempt_transfer},
    {"transaction", ACCOUNTS, append_account_start, attempt_transaction},
    {"hold", ACCOUNTS, append_account_start, attempt_hold},
    {"ledger", LEDGER_ACCOUNTS, append_ledger_start, attempt_ledger_transfer,
     .preparations = LEDGER_ACCOUNTS, .prepare = open_account},
    {"watch", ACCOUNTS, append_account_start, attempt_transfer, .is_watched = true},
};
