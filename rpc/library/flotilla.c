/* range/router/interactive.h over rpc/kv_client.h, on a loop that runs while a call waits. */
#include "rpc/library/flotilla.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/address.h"
#include "base/memory.h"
#include "base/prng.h"
#include "range/router/interactive.h"
#include "rpc/kv_client.h"
#include "rpc/library/renewer.h"
#include "rpc/security/login.h"
#include "rpc/security/loopback.h"
#include "rpc/security/tls.h"

#define PAUSE_US_MIN 2000u
#define PAUSE_DOUBLINGS_MAX 7u
#define SETTLE_STEPS 4u
#define FRESH_ID_BYTES 33u

struct flotilla {
    struct rpc_loop *loop;
    struct kv_client *client;
    struct router_port port;
    struct rpc_timer turn_timer;
    struct prng prng;
    bool answered;
    struct flotilla_renewer *renewer;
    struct rpc_turn_hook turn_hook;
    bool idle;               /* no request is under way */
    enum flotilla_code code; /* of the report */
    struct flotilla_report report;
    struct arena report_arena;
};

struct flotilla_txn {
    struct flotilla *db;
    struct router_txn *txn;
    struct flotilla_renewal renewal;
    uint64_t step_timeout_us;
    struct arena values; /* of the last get */
};

static struct slice slice_of(struct flotilla_bytes bytes) {
    return slice_make(bytes.data, bytes.len);
}

static struct flotilla_bytes bytes_of(struct slice slice) {
    return (struct flotilla_bytes){slice.data, slice.len};
}

struct flotilla_bytes flotilla_text(const char *text) {
    return bytes_of(slice_from_text(text));
}

static struct flotilla_bytes copy_terminated(struct arena *arena, struct slice bytes) {
    uint8_t *copy = arena_alloc(arena, bytes.len + 1);
    if (bytes.len > 0) memcpy(copy, bytes.data, bytes.len);
    copy[bytes.len] = 0;
    return (struct flotilla_bytes){copy, bytes.len};
}

/* ---- the connection ---- */

static uint64_t now_us(void *ctx) {
    const struct flotilla *db = ctx;
    return rpc_loop_now_us(db->loop);
}

static void on_turn(struct rpc_timer *timer) {
    /* The client sends at the end of this turn. */
}

static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    struct flotilla *db = ctx;
    db->idle = false;
    kv_client_submit(db->client, request, done, done_ctx);
    rpc_timer_start(db->loop, &db->turn_timer, now_us(db));
}

static void on_end_of_turn(struct rpc_turn_hook *hook) {
    struct flotilla *db = CONTAINER_OF(hook, struct flotilla, turn_hook);
    db->idle = kv_client_outstanding(db->client) == 0;
}

/* Before a call returns, and the loop stands still: locks are renewed, or their release has left.
 */
static void tend_locks(struct flotilla_txn *txn) {
    struct flotilla *db = txn->db;
    flotilla_renewer_set(db->renewer, &txn->renewal, txn->txn);
    if (!db->idle)
        (void)rpc_loop_run_until(db->loop, &db->idle, RANGE_CLAIM_RENEW_US); /* else they expire */
}

static enum flotilla_code await(struct flotilla *db) {
    (void)rpc_loop_run_until(db->loop, &db->answered, UINT64_MAX / 2); /* deadlines end it */
    db->answered = false;
    return db->code;
}

/* False: there is no time for another attempt. */
static bool back_off(struct flotilla *db, uint32_t attempts, uint64_t deadline_us) {
    const bool never = false;
    uint64_t most_us = PAUSE_US_MIN
                       << (attempts < PAUSE_DOUBLINGS_MAX ? attempts : PAUSE_DOUBLINGS_MAX);
    uint64_t pause_us = prng_below(&db->prng, most_us);
    if (now_us(db) + pause_us >= deadline_us) return false;
    (void)rpc_loop_run_until(db->loop, &never, pause_us); /* it is false */
    return true;
}

/* Leaves *ret_tls alone for plaintext. */
static enum status check_config(const struct flotilla_config *config, struct buf *error,
                                struct rpc_tls **ret_tls) {
    const char *problem = address_list_problem(slice_from_text(config->addresses));
    if (!problem && config->certs_dir && config->certs_dir[0])
        return rpc_tls_new(&(struct rpc_tls_config){.directory = config->certs_dir}, error,
                           ret_tls);
    if (!problem && !config->insecure && !rpc_all_loopback(config->addresses))
        problem = "is beyond loopback: set certs_dir for TLS, or insecure for plaintext";
    if (problem) buf_printf(error, "'%s' %s", config->addresses, problem);
    return problem ? STATUS_INVALID : STATUS_OK;
}

/* The connection frees the login. */
static enum status log_in(const struct flotilla_config *config, struct rpc_tls *tls,
                          struct buf *error) {
    struct rpc_login *login = NULL;
    if (!config->user || !config->user[0]) return STATUS_OK;
    if (!tls || !config->password) {
        buf_printf(error, "a login needs a password and TLS: set password and certs_dir");
        return STATUS_INVALID;
    }
    const struct rpc_login_config login_config = {.tls = tls,
                                                  .addresses = config->addresses,
                                                  .user = config->user,
                                                  .password = slice_from_text(config->password)};
    enum status status = rpc_login_new(&login_config, error, &login);
    rpc_tls_set_login(tls, login);
    return status;
}

static struct flotilla *open_take(const char *addresses, struct rpc_tls *tls) {
    const struct kv_client_config config = {.address = addresses};
    struct flotilla *db = MEMORY_NEW(struct flotilla);
    db->loop = rpc_loop_new();
    rpc_loop_take_tls(db->loop, tls);
    db->client = kv_client_new(db->loop, &config);
    db->port = (struct router_port){.ctx = db, .submit = submit, .now_us = now_us};
    db->turn_timer.fire = on_turn;
    db->turn_hook.end_of_turn = on_end_of_turn;
    rpc_loop_add_hook(db->loop, &db->turn_hook);
    db->idle = true;
    db->renewer = flotilla_renewer_new(addresses, tls);
    db->report.text = "";
    prng_init(&db->prng, prng_seed_from_system());
    return db;
}

struct flotilla *flotilla_connect(const struct flotilla_config *config,
                                  char error[FLOTILLA_ERROR_BYTES]) {
    struct buf text = {0};
    struct rpc_tls *tls = NULL;
    if (check_config(config, &text, &tls) == STATUS_OK && log_in(config, tls, &text) == STATUS_OK)
        return open_take(config->addresses, tls);
    rpc_tls_free(tls);
    (void)snprintf(error, FLOTILLA_ERROR_BYTES, "%s", (const char *)text.data); /* may be cut */
    buf_done(&text);
    return NULL;
}

struct flotilla *flotilla_open(const char *addresses) {
    char error[FLOTILLA_ERROR_BYTES];
    return flotilla_connect(&(struct flotilla_config){.addresses = addresses}, error);
}

void flotilla_close(struct flotilla *db) {
    if (!db) return;
    rpc_timer_stop(db->loop, &db->turn_timer);
    rpc_loop_remove_hook(db->loop, &db->turn_hook);
    flotilla_renewer_free(db->renewer);
    kv_client_free(db->client);
    struct rpc_login *login = rpc_loop_login(db->loop);
    rpc_loop_free(db->loop);
    rpc_login_free(login);
    arena_done(&db->report_arena);
    memory_free(db);
}

/* ---- reports ---- */

const struct flotilla_report *flotilla_last(const struct flotilla *db) {
    return &db->report;
}

static enum flotilla_code report(struct flotilla *db, const struct router_txn_view *view) {
    static const enum flotilla_code codes[] = {
        [ROUTER_TXN_OPEN] = FLOTILLA_OK,
        [ROUTER_TXN_COMMITTED] = FLOTILLA_OK,
        [ROUTER_TXN_UNKNOWN] = FLOTILLA_UNKNOWN,
        [ROUTER_TXN_CONFLICT] = FLOTILLA_CONFLICT,
        [ROUTER_TXN_UNAVAILABLE] = FLOTILLA_UNAVAILABLE,
        [ROUTER_TXN_ABORTED] = FLOTILLA_ABORTED,
        [ROUTER_TXN_REFUSED] = FLOTILLA_REFUSED,
        [ROUTER_TXN_DEADLINE] = FLOTILLA_DEADLINE,
        [ROUTER_TXN_TOO_LARGE] = FLOTILLA_TOO_LARGE,
        [ROUTER_TXN_INVALID] = FLOTILLA_INVALID,
        [ROUTER_TXN_DENIED] = FLOTILLA_DENIED,
    };
    struct arena *arena = &db->report_arena;
    arena_reset(arena);
    db->report = (struct flotilla_report){.text = copy_terminated(arena, view->outcome.text).data,
                                          .key = copy_terminated(arena, view->outcome.key),
                                          .version = view->outcome.commit_ts,
                                          .replayed = view->outcome.replayed,
                                          .request_id = copy_terminated(arena, view->request_id),
                                          .anchor = copy_terminated(arena, view->anchor)};
    db->code = codes[view->outcome.state];
    return db->code;
}

static enum flotilla_code report_invalid(struct flotilla *db, const char *text) {
    const struct router_txn_view view = {
        .outcome = {.state = ROUTER_TXN_INVALID, .text = slice_from_text(text)}};
    return report(db, &view);
}

/* `read` NULL: the step was none. */
static enum flotilla_code report_step(struct flotilla_txn *txn, const struct router_reply *read) {
    struct router_txn_view view = router_txn_view(txn->txn);
    if (view.outcome.state == ROUTER_TXN_COMMITTED)
        return report_invalid(txn->db, "the transaction is committed; begin another one");
    if (view.outcome.state == ROUTER_TXN_OPEN && read && read->code != ROUTER_OK) {
        view.outcome.state = router_txn_state_of_failure(read->code);
        view.outcome.text = read->text;
    }
    return report(txn->db, &view);
}

/* ---- beginning and ending ---- */

static void draw_id(struct flotilla *db, char ret_id[FRESH_ID_BYTES]) {
    snprintf(ret_id, FRESH_ID_BYTES, "%016" PRIx64 "%016" PRIx64, prng_seed_from_system(),
             prng_next(&db->prng));
}

/* `fresh` is the request id unless one is given. */
static struct flotilla_txn *begin(struct flotilla *db, const struct flotilla_options *options,
                                  const char *fresh, uint64_t age) {
    const struct flotilla_options given = options ? *options : (struct flotilla_options){0};
    struct flotilla_txn *txn = MEMORY_NEW(struct flotilla_txn);
    txn->db = db;
    txn->step_timeout_us = given.step_timeout_ms > 0 ? given.step_timeout_ms * UINT64_C(1000)
                                                     : ROUTER_TXN_CALL_TIMEOUT_US_DEFAULT;
    const struct router_txn_options own = {.request_id = given.request_id.len > 0
                                                             ? slice_of(given.request_id)
                                                             : slice_from_text(fresh),
                                           .age = age,
                                           .fresh_id = given.request_id.len == 0,
                                           .timeout_us = given.timeout_ms * UINT64_C(1000),
                                           .call_timeout_us = txn->step_timeout_us,
                                           .snapshot_isolation = given.snapshot_isolation,
                                           .priority = (enum txn_priority)given.priority,
                                           .read_only = given.read_only,
                                           .at = given.at};
    txn->txn = router_txn_new(&db->port, &own);
    (void)report_step(txn, NULL); /* the first use tells it again */
    return txn;
}

struct flotilla_txn *flotilla_begin(struct flotilla *db, const struct flotilla_options *options) {
    char fresh[FRESH_ID_BYTES];
    draw_id(db, fresh);
    return begin(db, options, fresh, 0);
}

void flotilla_txn_free(struct flotilla_txn *txn) {
    if (!txn) return;
    flotilla_renewer_set(txn->db->renewer, &txn->renewal, NULL);
    router_txn_free(txn->txn);
    txn->txn = NULL;
    tend_locks(txn);
    arena_done(&txn->values);
    memory_free(txn);
}

/* Who waits for the outcome of a request. */
struct ending {
    struct flotilla *db;
    struct router_txn_view view;
};

static void on_outcome(void *ctx, const struct router_txn_outcome *outcome) {
    struct ending *ending = ctx;
    ending->view.outcome = *outcome;
    (void)report(ending->db, &ending->view); /* await returns it */
    ending->db->answered = true;
}

static enum flotilla_code settle(struct ending *ending, uint64_t deadline_us) {
    struct flotilla *db = ending->db;
    uint32_t attempts = 0;
    do {
        router_txn_status(&db->port, ending->view.request_id, ending->view.anchor, deadline_us,
                          on_outcome, ending);
    } while (await(db) == FLOTILLA_UNKNOWN && back_off(db, attempts++, deadline_us));
    return db->code;
}

enum flotilla_code flotilla_commit(struct flotilla_txn *txn) {
    struct ending ending = {.db = txn->db, .view = router_txn_view(txn->txn)};
    struct flotilla *db = txn->db;
    uint64_t until_us = 0;
    for (uint32_t attempts = 0;; attempts++) {
        router_txn_commit(txn->txn, on_outcome, &ending);
        enum flotilla_code code = await(db);
        tend_locks(txn);
        if (attempts == 0) until_us = now_us(db) + SETTLE_STEPS * txn->step_timeout_us;
        if (code != FLOTILLA_UNKNOWN || !back_off(db, attempts, until_us)) return db->code;
        /* Not before: the question for the status uses the request id up. */
        if (now_us(db) >= ending.view.deadline_us) return settle(&ending, until_us);
    }
}

enum flotilla_code flotilla_status(struct flotilla *db, struct flotilla_bytes request_id,
                                   struct flotilla_bytes anchor, uint32_t timeout_ms) {
    struct arena arena = {0}; /* the arguments may be those of the last report */
    struct ending ending = {.db = db,
                            .view = {.request_id = arena_copy(&arena, slice_of(request_id)),
                                     .anchor = arena_copy(&arena, slice_of(anchor))}};
    enum flotilla_code code = settle(&ending, now_us(db) + timeout_ms * UINT64_C(1000));
    arena_done(&arena);
    return code;
}

static bool may_succeed_later(enum flotilla_code code) {
    return code == FLOTILLA_CONFLICT || code == FLOTILLA_UNAVAILABLE;
}

enum flotilla_code flotilla_run(struct flotilla *db, const struct flotilla_options *options,
                                enum flotilla_code (*body)(struct flotilla_txn *txn, void *ctx),
                                void *ctx) {
    struct flotilla_options own = options ? *options : (struct flotilla_options){0};
    char fresh[FRESH_ID_BYTES], given[TXN_REQUEST_ID_BYTES_MAX];
    draw_id(db, fresh);
    if (own.request_id.len > 0 && own.request_id.len <= sizeof(given)) /* it may be a report's */
        own.request_id.data = memcpy(given, own.request_id.data, own.request_id.len);
    if (own.timeout_ms == 0) own.timeout_ms = ROUTER_TXN_TIMEOUT_US_MAX / 1000;
    uint64_t begun_us = now_us(db); /* all attempts are about as old, so none starves */
    uint64_t deadline_us = begun_us + own.timeout_ms * UINT64_C(1000);
    for (uint32_t attempts = 1;; attempts++) {
        struct flotilla_txn *txn = begin(db, &own, fresh, begun_us + attempts);
        enum flotilla_code code = body(txn, ctx);
        if (code == FLOTILLA_OK) code = flotilla_commit(txn);
        flotilla_txn_free(txn);
        db->report.attempts = attempts;
        if (!may_succeed_later(code) || !back_off(db, attempts, deadline_us)) return code;
        uint64_t at_us = now_us(db);
        if (at_us + 1000 > deadline_us) return code;
        own.timeout_ms = (uint32_t)((deadline_us - at_us) / 1000);
    }
}

/* ---- reads ---- */

struct reading {
    struct flotilla_txn *txn;
    struct router_request request; /* what remains */
    struct arena arena;
    uint64_t rows_left;
    struct flotilla_row *rows; /* GET: the next one */
    void (*each)(void *ctx, const struct flotilla_row *row);
    void *ctx;
};

static void take_values(struct reading *reading, const struct router_reply *reply) {
    for (uint32_t i = 0; i < reply->row_count; i++, reading->rows++) {
        reading->rows->found = reply->rows[i].version > 0;
        reading->rows->value = copy_terminated(&reading->arena, reply->rows[i].value);
    }
    reading->request.keys += reply->row_count;
    reading->request.key_count -= reply->row_count;
    reading->rows_left = reading->request.key_count;
}

static void take_page(struct reading *reading, const struct router_reply *reply) {
    struct router_request *request = &reading->request;
    for (uint32_t i = 0; i < reply->row_count; i++) {
        const struct flotilla_row row = {bytes_of(reply->rows[i].key),
                                         bytes_of(reply->rows[i].value), true};
        reading->each(reading->ctx, &row);
    }
    reading->rows_left = reply->more ? reading->rows_left - reply->row_count : 0;
    arena_reset(&reading->arena);
    if (reply->more)
        *(request->reverse ? &request->end : &request->start) =
            arena_copy(&reading->arena, reply->resume);
}

static void on_read(void *ctx, const struct router_reply *reply) {
    struct reading *reading = ctx;
    reading->txn->db->answered = true;
    if (report_step(reading->txn, reply) != FLOTILLA_OK) return;
    if (reading->request.op == ROUTER_GET)
        take_values(reading, reply);
    else
        take_page(reading, reply);
}

static enum flotilla_code read_all(struct reading *reading, bool for_update) {
    struct flotilla *db = reading->txn->db;
    do {
        reading->request.row_limit =
            reading->rows_left < RANGE_SCAN_ROWS_MAX ? (uint32_t)reading->rows_left : 0;
        if (for_update)
            router_txn_lock(reading->txn->txn, &reading->request, on_read, reading);
        else
            router_txn_read(reading->txn->txn, &reading->request, false, on_read, reading);
    } while (await(db) == FLOTILLA_OK && reading->rows_left > 0);
    tend_locks(reading->txn);
    return db->code;
}

static enum flotilla_code get(struct flotilla_txn *txn, struct flotilla_row *rows, size_t count,
                              bool for_update) {
    if (count == 0 || count > RANGE_GET_KEYS_MAX)
        return report_invalid(txn->db, "a get has 1 to 10000 keys");
    struct reading reading = {.txn = txn, .rows = rows};
    struct slice *keys = ARENA_NEW_ARRAY(&reading.arena, struct slice, count);
    for (size_t i = 0; i < count; i++)
        keys[i] = slice_of(rows[i].key);
    reading.request =
        (struct router_request){.op = ROUTER_GET, .keys = keys, .key_count = (uint32_t)count};
    enum flotilla_code code = read_all(&reading, for_update);
    arena_done(&txn->values); /* only now: a key may be a value of the last get */
    txn->values = reading.arena;
    return code;
}

enum flotilla_code flotilla_get(struct flotilla_txn *txn, struct flotilla_row *rows, size_t count) {
    return get(txn, rows, count, false);
}

enum flotilla_code flotilla_get_for_update(struct flotilla_txn *txn, struct flotilla_row *rows,
                                           size_t count) {
    return get(txn, rows, count, true);
}

enum flotilla_code flotilla_scan(struct flotilla_txn *txn, const struct flotilla_interval *interval,
                                 void (*each)(void *ctx, const struct flotilla_row *row),
                                 void *ctx) {
    struct reading reading = {.txn = txn,
                              .request = {.op = ROUTER_SCAN,
                                          .start = slice_of(interval->start),
                                          .end = slice_of(interval->end),
                                          .reverse = interval->reverse},
                              .rows_left = interval->row_limit ? interval->row_limit : UINT64_MAX,
                              .each = each,
                              .ctx = ctx};
    enum flotilla_code code = read_all(&reading, false);
    arena_done(&reading.arena);
    return code;
}

/* ---- writes ---- */

static enum flotilla_code write_op(struct flotilla_txn *txn, struct txn_op op) {
    router_txn_write(txn->txn, &op);
    tend_locks(txn);
    return report_step(txn, NULL);
}

enum flotilla_code flotilla_put(struct flotilla_txn *txn, struct flotilla_bytes key,
                                struct flotilla_bytes value) {
    return write_op(
        txn, (struct txn_op){.kind = TXN_OP_PUT, .key = slice_of(key), .value = slice_of(value)});
}

enum flotilla_code flotilla_insert(struct flotilla_txn *txn, struct flotilla_bytes key,
                                   struct flotilla_bytes value) {
    return write_op(
        txn,
        (struct txn_op){.kind = TXN_OP_INSERT, .key = slice_of(key), .value = slice_of(value)});
}

enum flotilla_code flotilla_delete(struct flotilla_txn *txn, struct flotilla_bytes key) {
    return write_op(txn, (struct txn_op){.kind = TXN_OP_DELETE, .key = slice_of(key)});
}

enum flotilla_code flotilla_add(struct flotilla_txn *txn, struct flotilla_bytes key, int64_t delta,
                                const struct flotilla_bounds *bounds) {
    return write_op(txn, (struct txn_op){.kind = TXN_OP_ADD,
                                         .key = slice_of(key),
                                         .delta = delta,
                                         .minimum = bounds ? bounds->minimum : INT64_MIN,
                                         .maximum = bounds ? bounds->maximum : INT64_MAX});
}

uint64_t flotilla_savepoint(const struct flotilla_txn *txn) {
    return router_txn_view(txn->txn).savepoint;
}

enum flotilla_code flotilla_roll_back_to(struct flotilla_txn *txn, uint64_t savepoint) {
    router_txn_roll_back_to(txn->txn, savepoint);
    tend_locks(txn);
    return report_step(txn, NULL);
}
