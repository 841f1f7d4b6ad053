/* Transactions: router/interactive/interactive.h, whose steps are waited for. */
#include <inttypes.h>

#include "base/memory.h"
#include "clients/c/earlier_runs.h"
#include "clients/c/internal.h"
#include "clients/c/renewer.h"
#include "clients/c/retry.h"
#include "txn/safeguards.h"

#define PAUSE_US_MIN 2000u
#define PAUSE_DOUBLINGS_MAX 7u
#define SETTLE_STEPS 4u
#define WAYS_OUT                                                                              \
    "Keep writers out with the option `lock` of flotilla_txn_scan_with, or with "             \
    "flotilla_txn_get_for_update for single keys; or read what may change before the commit " \
    "with its option `snapshot`, or with flotilla_txn_get_snapshot"
/* A router's advice to those who repeat a transaction themselves. */
#define RUN_AGAIN_ADVICE "; run the transaction again under the same request id"

struct flotilla_txn {
    struct flotilla *db;
    struct router_txn *txn;
    const char *problem; /* of its options, or of a write's arguments; NULL: none */
    struct library_renewal renewal;
    uint64_t step_timeout_us;
    bool may_repeat;  /* it has a given id or key, so an earlier run may have committed */
    bool id_is_fixed; /* it was sent, or the program may have seen it */
    struct buf idempotency_key, fingerprint, scope;
    bool same_steps, may_damage_ledgers;
    struct buf read_key; /* the first key that it has read; empty: none */
    struct arena values; /* of the last get */
};

static uint64_t now_us(const struct flotilla *db) {
    return library_client_now_us(db->client);
}

/* Before a call returns and the loop stands still: locks are renewed, or their release has left. */
static void tend_locks(struct flotilla_txn *txn) {
    library_renewer_set(txn->db->renewer, &txn->renewal, txn->txn);
    library_client_drain(txn->db->client);
}

/* The callback has made a report. */
static enum flotilla_code await(struct flotilla *db, bool *answered) {
    library_client_await(db->client, answered);
    *answered = false;
    return db->reports.code;
}

/* False: there is no time for another attempt. */
static bool back_off(struct flotilla *db, uint32_t attempts, uint64_t deadline_us) {
    uint64_t most_us = PAUSE_US_MIN
                       << (attempts < PAUSE_DOUBLINGS_MAX ? attempts : PAUSE_DOUBLINGS_MAX);
    uint64_t pause_us = prng_below(&db->prng, most_us);
    return now_us(db) + pause_us < deadline_us && library_client_pause(db->client, pause_us);
}

/* `read` NULL: the step was none. */
static enum flotilla_code report_step(struct flotilla_txn *txn, const struct router_reply *read) {
    struct router_txn_view view = router_txn_view(txn->txn);
    if (txn->problem) return library_report_invalid(txn->db, txn->problem);
    if (view.outcome.state == ROUTER_TXN_COMMITTED)
        return library_report_invalid(txn->db, "the transaction is committed; begin another one");
    if (view.outcome.state == ROUTER_TXN_OPEN && read && read->code != ROUTER_OK) {
        view.outcome.state = router_txn_state_of_failure(read->code);
        view.outcome.text = read->text;
    }
    enum flotilla_code code = library_report(txn->db, &view);
    txn->db->reports.id_is_fixed = &txn->id_is_fixed;
    return code;
}

/* Before each step that has a key. Programs print ids, so the id takes no zero byte. */
static void anchor_at(struct flotilla_txn *txn, struct slice key) {
    if (txn->id_is_fixed) return;
    const uint8_t *zero = key.len > 0 ? memchr(key.data, 0, key.len) : NULL;
    if (zero) key.len = (size_t)(zero - key.data);
    txn->id_is_fixed = true;
    router_txn_anchor_at(txn->txn, key);
}

/* ---- beginning and ending ---- */

/* `fresh` is the request id unless one is given. Without either it is invalid from the start.
 * `last` is the attempt before this one, or NULL. */
static struct flotilla_txn *begin(struct flotilla *db, const struct flotilla_txn_options *options,
                                  const char *fresh, uint64_t age,
                                  const struct router_txn_view *last) {
    struct flotilla_txn *txn = MEMORY_NEW(struct flotilla_txn);
    txn->db = db;
    txn->step_timeout_us = options->step_timeout_ms > 0 ? options->step_timeout_ms * UINT64_C(1000)
                                                        : ROUTER_TXN_CALL_TIMEOUT_US_DEFAULT;
    bool fresh_id = options->request_id.len == 0;
    buf_assign(&txn->idempotency_key, library_slice(options->idempotency_key));
    buf_assign(&txn->fingerprint, library_slice(options->fingerprint));
    buf_assign(&txn->scope, library_slice(options->scope));
    txn->same_steps = options->same_steps != 0;
    txn->may_damage_ledgers = options->may_damage_ledgers != 0;
    txn->may_repeat =
        (!fresh_id || txn->idempotency_key.len > 0) && !options->read_only && options->at == 0;
    const struct router_txn_options own = {
        .request_id = fresh_id ? slice_from_text(fresh) : library_slice(options->request_id),
        .age = age,
        .fresh_id = fresh_id,
        .is_first_attempt = fresh_id && !last,
        .contended_keys = last ? last->contended_keys : NULL,
        .contended_count = last ? last->contended_count : 0,
        .idempotency_key = slice_from_buf(&txn->idempotency_key),
        .fingerprint = slice_from_buf(&txn->fingerprint),
        .scope = slice_from_buf(&txn->scope),
        .same_steps = txn->same_steps,
        .timeout_us = options->timeout_ms * UINT64_C(1000),
        .call_timeout_us = txn->step_timeout_us,
        .snapshot_isolation = options->snapshot_isolation,
        .priority = (enum txn_priority)options->priority,
        .read_only = options->read_only,
        .at = options->at};
    const struct router_port port = library_client_port(db->client);
    txn->txn = router_txn_new(&port, &own);
    return txn;
}

struct flotilla_txn *flotilla_begin(struct flotilla *db,
                                    const struct flotilla_txn_options *options) {
    struct flotilla_txn_options own = {0};
    const struct library_request_id fresh = library_request_id_new();
    const char *problem = library_copy_sized(&own, sizeof(own), options);
    struct flotilla_txn *txn = begin(db, &own, problem ? "" : fresh.text, 0, NULL);
    txn->problem = problem;
    (void)report_step(txn, NULL); /* the first use tells it again */
    return txn;
}

void flotilla_txn_free(struct flotilla_txn *txn) {
    if (!txn) return;
    if (txn->db->reports.id_is_fixed == &txn->id_is_fixed) txn->db->reports.id_is_fixed = NULL;
    library_renewer_set(txn->db->renewer, &txn->renewal, NULL);
    router_txn_free(txn->txn);
    txn->txn = NULL;
    tend_locks(txn);
    arena_done(&txn->values);
    buf_done(&txn->idempotency_key);
    buf_done(&txn->fingerprint);
    buf_done(&txn->scope);
    buf_done(&txn->read_key);
    memory_free(txn);
}

/* Who waits for the outcome of a request. */
struct ending {
    struct flotilla *db;
    struct router_txn_view view;
    bool answered;
};

static void on_outcome(void *ctx, const struct router_txn_outcome *outcome) {
    struct ending *ending = ctx;
    ending->view.outcome = *outcome;
    (void)library_report(ending->db, &ending->view); /* await returns it */
    ending->answered = true;
}

static enum flotilla_code settle(struct ending *ending, uint64_t deadline_us) {
    struct flotilla *db = ending->db;
    const struct router_port port = library_client_port(db->client);
    uint32_t attempts = 0;
    do {
        router_txn_status(&port, ending->view.request_id, ending->view.anchor, deadline_us,
                          on_outcome, ending);
    } while (await(db, &ending->answered) == FLOTILLA_UNKNOWN &&
             back_off(db, attempts++, deadline_us));
    library_client_drain(db->client);
    return db->reports.code;
}

/* As library_ask_earlier_runs. */
static bool ask_earlier_runs(struct flotilla_txn *txn, struct slice readable_key) {
    const struct library_request_id fresh = library_request_id_new();
    struct slice key = slice_from_buf(&txn->idempotency_key);
    struct slice id =
        key.len > 0 ? slice_from_text(fresh.text) : router_txn_view(txn->txn).request_id;
    const struct library_earlier_runs runs = {
        .request_id = id,
        .once = {.key = key,
                 .fingerprint = slice_from_buf(&txn->fingerprint),
                 .scope = slice_from_buf(&txn->scope),
                 .same_steps = txn->same_steps},
        .readable_key = readable_key,
        .timeout_us = SETTLE_STEPS * txn->step_timeout_us};
    return library_ask_earlier_runs(txn->db, &runs);
}

/* Status tells of a plain write with the same id, too. It knows no idempotency keys. */
static enum flotilla_code settle_commit(struct flotilla_txn *txn, struct ending *ending,
                                        uint64_t deadline_us) {
    if (txn->idempotency_key.len > 0) return txn->db->reports.code;
    if (settle(ending, deadline_us) == FLOTILLA_OK && txn->may_repeat)
        (void)ask_earlier_runs(txn, SLICE_EMPTY); /* without a key it always reports */
    return txn->db->reports.code;
}

enum flotilla_code flotilla_commit(struct flotilla_txn *txn) {
    struct ending ending = {.db = txn->db, .view = router_txn_view(txn->txn)};
    struct flotilla *db = txn->db;
    uint64_t until_us = 0;
    if (txn->problem) return report_step(txn, NULL);
    txn->id_is_fixed = true;
    for (uint32_t attempts = 0;; attempts++) {
        library_renewer_begin_step(&txn->renewal, txn->txn);
        router_txn_commit(txn->txn, on_outcome, &ending);
        enum flotilla_code code = await(db, &ending.answered);
        tend_locks(txn);
        if (attempts == 0) until_us = now_us(db) + SETTLE_STEPS * txn->step_timeout_us;
        if (code != FLOTILLA_UNKNOWN || !back_off(db, attempts, until_us)) return db->reports.code;
        /* Not before: the question for the status uses the request id up. */
        if (now_us(db) >= ending.view.deadline_us) return settle_commit(txn, &ending, until_us);
    }
}

/* An anchor that is not derived from the request may be the wrong key, where even a request that
 * has committed has left no record. */
static enum flotilla_code ask_status(struct flotilla *db, struct router_txn_view asked,
                                     bool is_derived, uint32_t timeout_ms) {
    struct arena arena = {0}; /* the arguments may be those of the last report */
    struct ending ending = {.db = db,
                            .view = {.request_id = arena_copy(&arena, asked.request_id),
                                     .anchor = arena_copy(&arena, asked.anchor)}};
    enum flotilla_code code = settle(&ending, now_us(db) + timeout_ms * UINT64_C(1000));
    arena_done(&arena);
    if (code == FLOTILLA_ABORTED && !is_derived)
        return library_report_invalid(db, "the request may have committed, though not at this "
                                          "anchor; to settle it, call flotilla_status_of_write or "
                                          "flotilla_status_of_txn");
    if (code == FLOTILLA_ABORTED)
        db->reports.last.text = "it has not committed under this user in the request-window (24 "
                                "hours by default), and never will: its id is used up";
    /* Else the next question would take it for derived. */
    if (code != FLOTILLA_OK && !is_derived) db->reports.last.anchor = flotilla_text("");
    return code;
}

enum flotilla_code flotilla_status(struct flotilla *db, struct flotilla_bytes request_id,
                                   struct flotilla_bytes anchor, uint32_t timeout_ms) {
    const struct flotilla_report *last = &db->reports.last;
    const struct router_txn_view asked = {.request_id = library_slice(request_id),
                                          .anchor = library_slice(anchor)};
    bool is_derived = anchor.len > 0 && slice_equal(asked.anchor, library_slice(last->anchor)) &&
                      slice_equal(asked.request_id, library_slice(last->request_id));
    return ask_status(db, asked, is_derived, timeout_ms);
}

enum flotilla_code flotilla_status_of_write(struct flotilla *db, struct flotilla_bytes request_id,
                                            const struct flotilla_command *command,
                                            uint32_t timeout_ms) {
    struct txn_command view;
    const struct router_hold_ends *ends = NULL;
    if (!library_command_view(db, command, &view, &ends)) return db->reports.code;
    if (ends) return library_report_invalid(db, "only a repeat settles a write that ends holds");
    view.request_id = library_slice(request_id);
    if (!library_check_command(db, &view)) return db->reports.code;
    const struct router_txn_view asked = {.request_id = library_slice(request_id),
                                          .anchor = txn_command_anchor(&view)};
    return ask_status(db, asked, true, timeout_ms);
}

enum flotilla_code flotilla_status_of_txn(struct flotilla *db, struct flotilla_bytes request_id,
                                          uint32_t timeout_ms) {
    const struct slice id = library_slice(request_id);
    return ask_status(db, (struct router_txn_view){.request_id = id, .anchor = id}, true,
                      timeout_ms);
}

static bool may_succeed_later(enum flotilla_code code) {
    return code == FLOTILLA_CONFLICT || code == FLOTILLA_UNAVAILABLE;
}

/* A body may give up because it has read what an earlier run wrote: "the seat is taken". A failure
 * that it only passes on from the library has no such cause, and speaks for this attempt alone. */
static enum flotilla_code after_failed_body(struct flotilla_txn *txn, enum flotilla_code code) {
    if (!txn->may_repeat || txn->read_key.len == 0 || code == txn->db->reports.code) return code;
    return ask_earlier_runs(txn, slice_from_buf(&txn->read_key)) ? txn->db->reports.code : code;
}

/* One call of flotilla_run. */
struct runs {
    struct flotilla_txn_options options; /* copies, since the program's may be those of a report */
    struct arena arena;
    const char *fresh; /* the request id unless one is given; the first run may anchor it */
    struct router_txn_view last; /* only its contended keys, in `last_arena` */
    struct arena last_arena;
    uint32_t conflicts;
    struct buf conflict_text; /* of the last one */
    struct buf conflict_key;  /* of the last one that named a key */
    uint32_t other_failures;  /* since a run had a conflict, or met its deadline */
};

static void keep_bytes(struct arena *arena, struct flotilla_bytes *bytes) {
    *bytes = library_bytes(arena_copy(arena, library_slice(*bytes)));
}

static void keep_contended_keys(struct runs *runs, struct router_txn_view view) {
    if (view.contended_count == 0) return;
    arena_reset(&runs->last_arena);
    struct slice *keys = ARENA_NEW_ARRAY(&runs->last_arena, struct slice, view.contended_count);
    for (uint32_t i = 0; i < view.contended_count; i++)
        keys[i] = arena_copy(&runs->last_arena, view.contended_keys[i]);
    runs->last =
        (struct router_txn_view){.contended_keys = keys, .contended_count = view.contended_count};
}

/* Of a run that has ended with the last report. */
static void note_failure(struct runs *runs, const struct library_reports *reports) {
    if (reports->code == FLOTILLA_UNAVAILABLE) runs->other_failures++;
    if (reports->code == FLOTILLA_CONFLICT || reports->code == FLOTILLA_DEADLINE)
        runs->other_failures = 0;
    if (reports->code != FLOTILLA_CONFLICT) return;
    const char *text = reports->last.text;
    const char *advice = strstr(text, RUN_AGAIN_ADVICE);
    runs->conflicts++;
    buf_assign(&runs->conflict_text,
               slice_make(text, advice ? (size_t)(advice - text) : strlen(text)));
    if (reports->last.key.len > 0)
        buf_assign(&runs->conflict_key, library_slice(reports->last.key));
}

/* Completes the report of a call whose time is up. If conflicts have used that up, the report is
 * the last of them, although the last run was cut short. Only repeated failures of another kind
 * show that the cluster is at fault. */
static enum flotilla_code explain(struct flotilla *db, const struct runs *runs) {
    struct library_reports *reports = &db->reports;
    struct arena *arena = library_report_arena(db);
    const bool is_conflict = runs->conflicts > 0 && runs->other_failures <= 1;
    struct buf last = {0}, text = {0};
    buf_printf(&last, "%s%s", reports->last.text,
               reports->code == FLOTILLA_DEADLINE ? "; the option `timeout_ms` covers all runs"
                                                  : "");
    buf_append(&text, slice_from_buf(is_conflict ? &runs->conflict_text : &last));
    if (runs->conflicts > 0)
        buf_printf(&text, ". The transaction met %" PRIu32 " conflict%s. " WAYS_OUT,
                   runs->conflicts, runs->conflicts == 1 ? "" : "s");
    if (is_conflict) {
        if (reports->code != FLOTILLA_CONFLICT)
            buf_printf(&text, ". The last run failed: %s", buf_text(&last));
        reports->code = FLOTILLA_CONFLICT;
        reports->last.key = library_copy_terminated(arena, slice_from_buf(&runs->conflict_key));
    }
    reports->last.text = arena_copy_text(arena, slice_from_buf(&text));
    buf_done(&text);
    buf_done(&last);
    return reports->code;
}

static enum flotilla_code
run_until_settled(struct flotilla *db, struct runs *runs,
                  enum flotilla_code (*body)(struct flotilla_txn *txn, void *ctx), void *ctx) {
    uint64_t begun_us = now_us(db); /* all attempts are about as old, so none starves */
    uint64_t deadline_us = begun_us + runs->options.timeout_ms * UINT64_C(1000);
    for (uint32_t attempts = 1;; attempts++) {
        struct flotilla_txn *txn = begin(db, &runs->options, runs->fresh, begun_us + attempts,
                                         attempts > 1 ? &runs->last : NULL);
        /* Under an idempotency key, nobody sees the id, and each run has its own anchor. */
        txn->id_is_fixed = attempts > 1 && txn->idempotency_key.len == 0;
        (void)report_step(txn, NULL); /* the first use tells it again */
        enum flotilla_code code = body(txn, ctx);
        code = code == FLOTILLA_OK ? flotilla_commit(txn) : after_failed_body(txn, code);
        const struct slice id = router_txn_view(txn->txn).request_id;
        if (attempts == 1 && id.len > 0) runs->fresh = arena_copy_text(&runs->arena, id);
        keep_contended_keys(runs, router_txn_view(txn->txn));
        flotilla_txn_free(txn);
        db->reports.last.attempts = attempts;
        if (code == db->reports.code) note_failure(runs, &db->reports);
        if (!may_succeed_later(code)) return code;
        if (!back_off(db, attempts, deadline_us)) return library_report_given_up(db, code);
        uint64_t at_us = now_us(db);
        if (at_us + 1000 > deadline_us) return code;
        runs->options.timeout_ms = (uint32_t)((deadline_us - at_us) / 1000);
    }
}

enum flotilla_code flotilla_run(struct flotilla *db, const struct flotilla_txn_options *options,
                                enum flotilla_code (*body)(struct flotilla_txn *txn, void *ctx),
                                void *ctx) {
    const struct library_request_id fresh = library_request_id_new();
    struct runs runs = {.fresh = fresh.text};
    struct flotilla_txn_options *own = &runs.options;
    const char *problem = library_copy_sized(own, sizeof(*own), options);
    if (problem) return library_report_invalid(db, problem);
    keep_bytes(&runs.arena, &own->request_id);
    keep_bytes(&runs.arena, &own->idempotency_key);
    keep_bytes(&runs.arena, &own->fingerprint);
    keep_bytes(&runs.arena, &own->scope);
    if (own->timeout_ms == 0) own->timeout_ms = ROUTER_TXN_TIMEOUT_US_MAX / 1000;
    enum flotilla_code code = run_until_settled(db, &runs, body, ctx);
    /* A code that is not the report's is the body's own. */
    if (code == db->reports.code && (may_succeed_later(code) || code == FLOTILLA_DEADLINE))
        code = explain(db, &runs);
    buf_done(&runs.conflict_text);
    buf_done(&runs.conflict_key);
    arena_done(&runs.last_arena);
    arena_done(&runs.arena);
    return code;
}

/* ---- reads ---- */

enum read_kind { READ_GUARDED, READ_SNAPSHOT, READ_LOCKED };

struct reading {
    struct flotilla_txn *txn;
    enum read_kind kind;
    /* What remains. Its keys are copies: the program's may be those of the last report, and each
     * reply makes a new one. */
    struct router_request request;
    struct arena arena; /* of these keys, and of the values of a GET */
    struct buf resume;  /* SCAN */
    uint64_t rows_left;
    struct flotilla_row *rows; /* GET: the next one */
    flotilla_row_fn *each;     /* SCAN */
    void *ctx;
    bool answered;
};

static void take_values(struct reading *reading, const struct router_reply *reply) {
    for (uint32_t i = 0; i < reply->row_count; i++, reading->rows++) {
        reading->rows->version = reply->rows[i].version;
        reading->rows->found = reply->rows[i].version > 0;
        library_set_row_deadline(reading->rows, reply->rows[i].meta.deadline_ms);
        reading->rows->value = library_copy_terminated(&reading->arena, reply->rows[i].value);
    }
    reading->request.keys += reply->row_count;
    reading->request.key_count -= reply->row_count;
    reading->rows_left = reading->request.key_count;
}

/* The program has seen nothing of the last page behind this row. */
static void stop_at(struct reading *reading, struct slice key) {
    const struct router_txn_view view = router_txn_view(reading->txn->txn);
    struct router_interval unread = view.guarded;
    if (!view.has_guarded) return;
    buf_assign(&reading->resume, key);
    if (reading->request.reverse) {
        unread.end = slice_from_buf(&reading->resume);
    } else {
        buf_append_byte(&reading->resume, 0);
        unread.start = slice_from_buf(&reading->resume);
    }
    if (unread.end.len == 0 || slice_compare(unread.start, unread.end) < 0)
        router_txn_unread(reading->txn->txn, unread);
}

static bool take_row(void *ctx, const struct flotilla_row *row) {
    struct reading *reading = ctx;
    reading->rows_left = reading->each(reading->ctx, row) ? reading->rows_left - 1 : 0;
    if (reading->rows_left == 0) stop_at(reading, library_slice(row->key));
    return reading->rows_left > 0;
}

static void take_page(struct reading *reading, const struct router_reply *reply) {
    struct router_request *request = &reading->request;
    if (!library_deliver_rows(reply, take_row, reading) || !reply->more) {
        reading->rows_left = 0;
        return;
    }
    router_txn_continue_scan(reading->txn->txn, router_txn_view(reading->txn->txn).scan_id);
    buf_assign(&reading->resume, reply->resume);
    *(request->reverse ? &request->end : &request->start) = slice_from_buf(&reading->resume);
}

static struct slice first_key(const struct router_request *request) {
    return request->op == ROUTER_GET ? request->keys[0] : request->start;
}

static void keep_read_key(struct reading *reading) {
    struct slice key = first_key(&reading->request);
    if (key.len == 0) key = SLICE_LITERAL("\0"); /* the first of all keys */
    if (key.len > TXN_KEY_BYTES_MAX) key.len = TXN_KEY_BYTES_MAX;
    buf_assign(&reading->txn->read_key, key);
}

static void on_read(void *ctx, const struct router_reply *reply) {
    struct reading *reading = ctx;
    reading->answered = true;
    if (report_step(reading->txn, reply) != FLOTILLA_OK) return;
    if (reading->txn->may_repeat && reading->txn->read_key.len == 0) keep_read_key(reading);
    if (reading->request.op == ROUTER_GET)
        take_values(reading, reply);
    else
        take_page(reading, reply);
}

static enum flotilla_code read_all(struct reading *reading) {
    struct flotilla *db = reading->txn->db;
    anchor_at(reading->txn, first_key(&reading->request));
    library_renewer_begin_step(&reading->txn->renewal, reading->txn->txn);
    do {
        reading->request.row_limit =
            reading->rows_left < RANGE_SCAN_ROWS_MAX ? (uint32_t)reading->rows_left : 0;
        if (reading->kind == READ_LOCKED)
            router_txn_lock(reading->txn->txn, &reading->request, on_read, reading);
        else if (reading->kind == READ_SNAPSHOT)
            router_txn_read_snapshot(reading->txn->txn, &reading->request, on_read, reading);
        else
            router_txn_read(reading->txn->txn, &reading->request, false, on_read, reading);
    } while (await(db, &reading->answered) == FLOTILLA_OK && reading->rows_left > 0);
    tend_locks(reading->txn);
    return db->reports.code;
}

static enum flotilla_code get(struct flotilla_txn *txn, struct flotilla_row *rows, size_t count,
                              enum read_kind kind) {
    if (count == 0 || count > RANGE_GET_KEYS_MAX)
        return library_report_invalid(txn->db, "a get takes 1 to 10000 keys");
    struct reading reading = {.txn = txn, .kind = kind, .rows = rows};
    struct slice *keys = ARENA_NEW_ARRAY(&reading.arena, struct slice, count);
    for (size_t i = 0; i < count; i++)
        keys[i] = arena_copy(&reading.arena, library_slice(rows[i].key));
    reading.request =
        (struct router_request){.op = ROUTER_GET, .keys = keys, .key_count = (uint32_t)count};
    enum flotilla_code code = read_all(&reading);
    arena_done(&txn->values); /* only now: a key may be a value of the last get */
    txn->values = reading.arena;
    return code;
}

enum flotilla_code flotilla_txn_get(struct flotilla_txn *txn, struct flotilla_row *rows,
                                    size_t count) {
    return get(txn, rows, count, READ_GUARDED);
}

enum flotilla_code flotilla_txn_get_for_update(struct flotilla_txn *txn, struct flotilla_row *rows,
                                               size_t count) {
    return get(txn, rows, count, READ_LOCKED);
}

enum flotilla_code flotilla_txn_get_snapshot(struct flotilla_txn *txn, struct flotilla_row *rows,
                                             size_t count) {
    return get(txn, rows, count, READ_SNAPSHOT);
}

enum flotilla_code flotilla_txn_scan(struct flotilla_txn *txn,
                                     const struct flotilla_interval *interval,
                                     flotilla_row_fn *each, void *ctx) {
    return flotilla_txn_scan_with(txn, interval, NULL, each, ctx);
}

enum flotilla_code flotilla_txn_scan_after(struct flotilla_txn *txn,
                                           const struct flotilla_interval *interval,
                                           struct flotilla_bytes after, flotilla_row_fn *each,
                                           void *ctx) {
    const struct flotilla_txn_scan_options options = {.size = sizeof(options), .after = after};
    return flotilla_txn_scan_with(txn, interval, &options, each, ctx);
}

enum flotilla_code flotilla_txn_scan_with(struct flotilla_txn *txn,
                                          const struct flotilla_interval *interval,
                                          const struct flotilla_txn_scan_options *options,
                                          flotilla_row_fn *each, void *ctx) {
    struct flotilla_txn_scan_options own = {0};
    const char *problem = library_copy_sized(&own, sizeof(own), options);
    if (own.snapshot && own.lock)
        problem = "the options `snapshot` and `lock` cannot be used together";
    if (problem) return library_report_invalid(txn->db, problem);
    struct buf end = {0};
    const struct router_interval keys = library_interval(interval, &end);
    struct reading reading = {.txn = txn,
                              .request = {.op = ROUTER_SCAN, .reverse = interval->reverse},
                              .rows_left = interval->row_limit ? interval->row_limit : UINT64_MAX,
                              .each = each,
                              .ctx = ctx};
    reading.request.keys_only = own.keys_only != 0;
    if (own.snapshot) reading.kind = READ_SNAPSHOT;
    if (own.lock) reading.kind = READ_LOCKED;
    reading.request.start = arena_copy(&reading.arena, keys.start);
    reading.request.end = arena_copy(&reading.arena, keys.end);
    bool has_keys = library_scan_after(&reading.request, library_slice(own.after), &reading.resume);
    enum flotilla_code code = has_keys ? read_all(&reading) : report_step(txn, NULL);
    buf_done(&reading.resume);
    arena_done(&reading.arena);
    buf_done(&end);
    return code;
}

/* ---- writes ---- */

static enum flotilla_code write_op(struct flotilla_txn *txn, struct txn_op op) {
    if (txn->may_damage_ledgers) txn_op_consent(&op);
    anchor_at(txn, op.key);
    router_txn_write(txn->txn, &op);
    tend_locks(txn);
    return report_step(txn, NULL);
}

enum flotilla_code flotilla_txn_put(struct flotilla_txn *txn, struct flotilla_bytes key,
                                    struct flotilla_bytes value) {
    return write_op(txn, (struct txn_op){.kind = TXN_OP_PUT,
                                         .key = library_slice(key),
                                         .value = library_slice(value)});
}

enum flotilla_code flotilla_txn_insert(struct flotilla_txn *txn, struct flotilla_bytes key,
                                       struct flotilla_bytes value) {
    return write_op(txn, (struct txn_op){.kind = TXN_OP_INSERT,
                                         .key = library_slice(key),
                                         .value = library_slice(value)});
}

enum flotilla_code flotilla_txn_put_with_ttl(struct flotilla_txn *txn, struct flotilla_bytes key,
                                             struct flotilla_bytes value, uint64_t ttl_ms) {
    return write_op(txn, library_op_with_ttl(TXN_OP_PUT, key, value, ttl_ms));
}

enum flotilla_code flotilla_txn_insert_with_ttl(struct flotilla_txn *txn, struct flotilla_bytes key,
                                                struct flotilla_bytes value, uint64_t ttl_ms) {
    return write_op(txn, library_op_with_ttl(TXN_OP_INSERT, key, value, ttl_ms));
}

enum flotilla_code flotilla_txn_delete(struct flotilla_txn *txn, struct flotilla_bytes key) {
    return write_op(txn, (struct txn_op){.kind = TXN_OP_DELETE, .key = library_slice(key)});
}

enum flotilla_code flotilla_txn_clear(struct flotilla_txn *txn,
                                      const struct flotilla_interval *interval, unsigned flags) {
    struct buf end = {0};
    const enum flotilla_code code = write_op(txn, library_clear_op(interval, flags, &end));
    buf_done(&end);
    return code;
}

enum flotilla_code flotilla_txn_add(struct flotilla_txn *txn, struct flotilla_bytes key,
                                    int64_t delta, const struct flotilla_bounds *bounds) {
    return write_op(txn, library_add_op(key, delta, bounds));
}

enum flotilla_code flotilla_txn_max(struct flotilla_txn *txn, struct flotilla_bytes key,
                                    int64_t number) {
    return write_op(
        txn, (struct txn_op){.kind = TXN_OP_MAX, .key = library_slice(key), .number = number});
}

enum flotilla_code flotilla_txn_min(struct flotilla_txn *txn, struct flotilla_bytes key,
                                    int64_t number) {
    return write_op(
        txn, (struct txn_op){.kind = TXN_OP_MIN, .key = library_slice(key), .number = number});
}

enum flotilla_code flotilla_txn_put_with_expiry(struct flotilla_txn *txn, struct flotilla_bytes key,
                                                struct flotilla_bytes value,
                                                const struct flotilla_expiry *expiry) {
    const struct txn_op op = {
        .kind = TXN_OP_PUT, .key = library_slice(key), .value = library_slice(value)};
    return write_op(txn, library_op_with_expiry(op, expiry));
}

enum flotilla_code flotilla_txn_insert_with_expiry(struct flotilla_txn *txn,
                                                   struct flotilla_bytes key,
                                                   struct flotilla_bytes value,
                                                   const struct flotilla_expiry *expiry) {
    const struct txn_op op = {
        .kind = TXN_OP_INSERT, .key = library_slice(key), .value = library_slice(value)};
    return write_op(txn, library_op_with_expiry(op, expiry));
}

enum flotilla_code flotilla_txn_max_with_expiry(struct flotilla_txn *txn, struct flotilla_bytes key,
                                                int64_t number,
                                                const struct flotilla_expiry *expiry) {
    const struct txn_op op = {.kind = TXN_OP_MAX, .key = library_slice(key), .number = number};
    return write_op(txn, library_op_with_expiry(op, expiry));
}

enum flotilla_code flotilla_txn_min_with_expiry(struct flotilla_txn *txn, struct flotilla_bytes key,
                                                int64_t number,
                                                const struct flotilla_expiry *expiry) {
    const struct txn_op op = {.kind = TXN_OP_MIN, .key = library_slice(key), .number = number};
    return write_op(txn, library_op_with_expiry(op, expiry));
}

/* The transaction can no longer commit, which it would do without that write. */
static enum flotilla_code refuse_write(struct flotilla_txn *txn, const char *problem) {
    if (router_txn_view(txn->txn).outcome.state == ROUTER_TXN_OPEN) txn->problem = problem;
    return report_step(txn, NULL);
}

enum flotilla_code flotilla_txn_add_with(struct flotilla_txn *txn, struct flotilla_bytes key,
                                         const char *delta,
                                         const struct flotilla_add_options *options) {
    struct txn_op op;
    const char *problem = library_add_op_with(key, delta, options, &op);
    return problem ? refuse_write(txn, problem) : write_op(txn, op);
}

static enum flotilla_code end_hold(struct flotilla_txn *txn, struct router_hold_end end) {
    router_txn_end_hold(txn->txn, &end);
    tend_locks(txn);
    return report_step(txn, NULL);
}

enum flotilla_code flotilla_txn_confirm(struct flotilla_txn *txn, int64_t hold,
                                        const char *keep_amount) {
    struct router_hold_end end;
    const char *problem = library_confirmation(hold, keep_amount, &end);
    return problem ? refuse_write(txn, problem) : end_hold(txn, end);
}

enum flotilla_code flotilla_txn_release(struct flotilla_txn *txn, int64_t hold) {
    return end_hold(txn, (struct router_hold_end){.id = hold, .release = true});
}

enum flotilla_code flotilla_txn_set_result(struct flotilla_txn *txn, struct flotilla_bytes result) {
    router_txn_set_result(txn->txn, library_slice(result));
    tend_locks(txn);
    return report_step(txn, NULL);
}

uint64_t flotilla_txn_savepoint(const struct flotilla_txn *txn) {
    return router_txn_view(txn->txn).savepoint;
}

enum flotilla_code flotilla_txn_roll_back_to(struct flotilla_txn *txn, uint64_t savepoint) {
    router_txn_roll_back_to(txn->txn, savepoint);
    tend_locks(txn);
    return report_step(txn, NULL);
}
