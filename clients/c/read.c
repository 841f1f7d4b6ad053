/* Reads without a transaction. */
#include "clients/c/internal.h"
#include "clients/c/retry.h"

_Static_assert(FLOTILLA_AT_NOW == RANGE_AT_NOW, "it is passed on as it is");

static const char *read_options(const struct flotilla_read_options *given,
                                struct flotilla_read_options *own) {
    const char *problem = library_copy_sized(own, sizeof(*own), given);
    if (problem) return problem;
    if (own->stale && own->at > 0) return "the options `at` and `stale` cannot be used together";
    if (own->stale && own->follower)
        return "the options `follower` and `stale` cannot be used together";
    return own->max_age_ms > 0 && !own->stale ? "the option `max_age_ms` needs `stale`" : NULL;
}

static struct router_request request_of(enum router_op op,
                                        const struct flotilla_read_options *options) {
    enum range_read_mode mode = options->stale ? RANGE_READ_STALE : RANGE_READ_LINEARIZABLE;
    return (struct router_request){.op = op,
                                   .read_mode = options->at > 0 ? RANGE_READ_AT : mode,
                                   .follower = options->follower != 0,
                                   .at = options->at,
                                   .max_age_ms = options->max_age_ms};
}

/* ---- a row's deadline ---- */

/* Programs allocate rows, so the struct cannot grow. The deadline lies in what is padding to the
 * programs of 0.7.0, with its lowest byte first. */
_Static_assert(sizeof(struct flotilla_row) ==
                   offsetof(struct flotilla_row, found) + sizeof(uint64_t),
               "a row has the size that it had without a deadline");

void library_set_row_deadline(struct flotilla_row *row, uint64_t deadline_ms) {
    for (size_t i = 0; i < sizeof(row->private_expiry); i++)
        row->private_expiry[i] = (uint8_t)(deadline_ms >> (8 * i));
}

uint64_t flotilla_row_expires_at_ms(const struct flotilla_row *row) {
    uint64_t deadline_ms = 0;
    for (size_t i = 0; i < sizeof(row->private_expiry); i++)
        deadline_ms |= (uint64_t)row->private_expiry[i] << (8 * i);
    return deadline_ms;
}

/* ---- get ---- */

struct get {
    struct flotilla *db;
    struct slice key;
    struct flotilla_row *row;
};

static void on_value(void *ctx, const struct router_reply *reply) {
    struct get *get = ctx;
    struct slice text = reply->code == ROUTER_OK ? SLICE_EMPTY : reply->text;
    if (library_report_text(get->db, library_code(reply->code), text) != FLOTILLA_OK) return;
    const struct range_row row = reply->row_count > 0 ? reply->rows[0] : (struct range_row){0};
    struct arena *arena = library_report_arena(get->db);
    get->db->reports.last.version = reply->as_of;
    *get->row = (struct flotilla_row){.key = library_copy_terminated(arena, get->key),
                                      .value = library_copy_terminated(arena, row.value),
                                      .version = row.version,
                                      .found = row.version > 0};
    library_set_row_deadline(get->row, row.meta.deadline_ms);
}

enum flotilla_code flotilla_get(struct flotilla *db, struct flotilla_bytes key,
                                const struct flotilla_read_options *options,
                                struct flotilla_row *ret_row) {
    struct flotilla_read_options own = {0};
    const char *problem = read_options(options, &own);
    if (problem) return library_report_invalid(db, problem);
    struct get get = {.db = db, .key = library_slice(key), .row = ret_row};
    struct router_request request = request_of(ROUTER_GET, &own);
    request.key_count = 1;
    request.keys = &get.key;
    library_read(db->client, &request, library_timeout_us(own.timeout_ms), on_value, &get);
    return db->reports.code;
}

/* ---- scan ---- */

struct scan {
    flotilla_row_fn *each;
    void *ctx;
    uint64_t as_of; /* the oldest of the pages' */
    enum router_code code;
    enum reason reason;
    struct buf text;
};

bool library_deliver_rows(const struct router_reply *page, flotilla_row_fn *each, void *ctx) {
    for (uint32_t i = 0; i < page->row_count; i++) {
        struct flotilla_row row = {.key = library_bytes(page->rows[i].key),
                                   .value = library_bytes(page->rows[i].value),
                                   .version = page->rows[i].version,
                                   .found = true};
        library_set_row_deadline(&row, page->rows[i].meta.deadline_ms);
        if (!each(ctx, &row)) return false;
    }
    return true;
}

static bool on_page(void *ctx, const struct router_reply *reply) {
    struct scan *scan = ctx;
    scan->code = reply->code;
    if (reply->code != ROUTER_OK) {
        scan->reason = reply->reason;
        buf_assign(&scan->text, reply->text);
        return false;
    }
    if (reply->as_of < scan->as_of) scan->as_of = reply->as_of;
    return library_deliver_rows(reply, scan->each, scan->ctx);
}

enum flotilla_code flotilla_scan(struct flotilla *db, const struct flotilla_interval *interval,
                                 const struct flotilla_read_options *options, flotilla_row_fn *each,
                                 void *ctx) {
    struct flotilla_read_options own = {0};
    const char *problem = read_options(options, &own);
    if (problem) return library_report_invalid(db, problem);
    struct buf end = {0};
    const struct router_interval keys = library_interval(interval, &end);
    struct scan scan = {.each = each, .ctx = ctx, .as_of = UINT64_MAX};
    struct library_scan pages = {.request = request_of(ROUTER_SCAN, &own),
                                 .row_limit = interval->row_limit,
                                 .timeout_us = library_timeout_us(own.timeout_ms),
                                 .page = on_page,
                                 .ctx = &scan};
    pages.request.start = keys.start;
    pages.request.end = keys.end;
    pages.request.reverse = interval->reverse;
    pages.request.keys_only = own.keys_only;
    pages.request.per_range = own.per_range;
    struct buf resumed = {0};
    if (library_scan_after(&pages.request, library_slice(own.after), &resumed))
        library_scan(db->client, &pages);
    else
        scan.as_of = 0; /* nothing was read */
    buf_done(&resumed);
    if (library_report_text(db, library_code(scan.code), slice_from_buf(&scan.text)) == FLOTILLA_OK)
        db->reports.last.version = scan.as_of;
    library_report_ending(db, scan.reason);
    buf_done(&scan.text);
    buf_done(&end);
    return db->reports.code;
}

/* ---- look-up ---- */

struct look_up {
    struct flotilla *db;
    enum flotilla_outcome *outcome;
};

static void on_looked_up(void *ctx, const struct router_reply *reply) {
    const struct look_up *look_up = ctx;
    struct flotilla *db = look_up->db;
    struct slice text = reply->code == ROUTER_OK ? SLICE_EMPTY : reply->text;
    if (library_report_text(db, library_code(reply->code), text) != FLOTILLA_OK) return;
    if (!reply->outcome) {
        *look_up->outcome = FLOTILLA_OUTCOME_NONE;
    } else if (reply->outcome->result != TXN_DONE) {
        *look_up->outcome = FLOTILLA_OUTCOME_REFUSED;
        db->reports.last.refusal = library_refusal(reply->outcome->result);
        db->reports.last.text = txn_result_text(reply->outcome->result);
    } else {
        *look_up->outcome = FLOTILLA_OUTCOME_DONE;
        db->reports.last.version = reply->outcome->commit_ts;
        if (reply->once)
            db->reports.last.result =
                library_copy_terminated(library_report_arena(db), reply->once->result);
    }
}

enum flotilla_code flotilla_look_up(struct flotilla *db, struct flotilla_bytes idempotency_key,
                                    uint32_t timeout_ms, enum flotilla_outcome *ret_outcome) {
    return flotilla_look_up_in_scope(db, idempotency_key, (struct flotilla_bytes){0}, timeout_ms,
                                     ret_outcome);
}

enum flotilla_code flotilla_look_up_in_scope(struct flotilla *db,
                                             struct flotilla_bytes idempotency_key,
                                             struct flotilla_bytes scope, uint32_t timeout_ms,
                                             enum flotilla_outcome *ret_outcome) {
    return flotilla_look_up_of(db, NULL, idempotency_key, scope, timeout_ms, ret_outcome);
}

enum flotilla_code flotilla_look_up_of(struct flotilla *db, const char *owner,
                                       struct flotilla_bytes idempotency_key,
                                       struct flotilla_bytes scope, uint32_t timeout_ms,
                                       enum flotilla_outcome *ret_outcome) {
    if (owner && owner[0] == 0)
        return library_report_invalid(db, "the owner is empty; give a user's name, or NULL");
    const struct router_once once = {.key = library_slice(idempotency_key),
                                     .scope = library_slice(scope),
                                     .owner = owner ? slice_from_text(owner) : SLICE_EMPTY};
    const struct router_request request = {.op = ROUTER_GET, .once = &once};
    library_read(db->client, &request, library_timeout_us(timeout_ms), on_looked_up,
                 &(struct look_up){db, ret_outcome});
    return db->reports.code;
}
