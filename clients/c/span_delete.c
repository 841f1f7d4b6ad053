#include "clients/c/span_delete.h"

#include "clients/c/internal.h"
#include "clients/c/retry.h"
#include "layers/ledger/rows/protection.h"

struct step {
    struct router_span_delete *deletion;
    struct buf *why;
    enum router_code code;
};

static void on_answer(void *ctx, const struct router_reply *reply) {
    struct step *step = ctx;
    const struct router_reply taken = router_span_delete_take(step->deletion, reply);
    step->code = taken.code;
    if (taken.code != ROUTER_OK) buf_assign(step->why, taken.text);
}

static void count(struct library_question_caller *caller, const struct router_request *request,
                  uint64_t timeout_us, struct step *step) {
    const struct kv_question question = {
        .kind = KV_QUESTION_COUNT, .start = request->start, .end = request->end, .at = request->at};
    const enum router_code code = library_ask(caller, &question, timeout_us);
    on_answer(step, &(struct router_reply){
                        .code = code, .count = caller->answer.rows, .text = caller->answer.text});
}

enum router_code library_delete_span(struct library_question_caller *caller,
                                     struct router_span_delete_config config, uint64_t timeout_us,
                                     struct buf *why, struct router_span_delete *ret_deletion) {
    struct step step = {.deletion = ret_deletion, .why = why};
    config.nonce[0] = prng_seed_from_system();
    config.nonce[1] = prng_seed_from_system();
    config.protected_prefix = &ledger_protected_prefix;
    router_span_delete_init(ret_deletion, &config);
    while (step.code == ROUTER_OK && !ret_deletion->finished) {
        const struct router_request request = router_span_delete_next(ret_deletion);
        const struct library_write write = {
            .command = request.command, .timeout_us = timeout_us, .done = on_answer, .ctx = &step};
        if (request.count_only)
            count(caller, &request, timeout_us, &step);
        else if (request.op == ROUTER_SCAN)
            library_read(caller->client, &request, timeout_us, on_answer, &step);
        else
            library_write(caller->client, &write);
    }
    return step.code;
}

enum flotilla_code flotilla_delete_span(struct flotilla *db,
                                        const struct flotilla_interval *interval,
                                        const struct flotilla_span_options *options,
                                        uint64_t *ret_deleted) {
    struct flotilla_span_options own = {0};
    const char *problem = library_copy_sized(&own, sizeof(own), options);
    const struct flotilla_bytes limit = interval->prefix ? interval->start : interval->end;
    bool endless = limit.len == 0 || library_is_behind_all_tuples(limit);
    if (ret_deleted) *ret_deleted = 0;
    if (!problem && endless && !own.to_last_key)
        problem = "the span has no end or prefix, or is that of the empty tuple; to delete up to "
                  "the last key, set `to_last_key`";
    if (!problem && (interval->reverse || interval->row_limit > 0))
        problem = "`reverse` and `row_limit` are for scans; a deletion takes the whole span";
    if (problem) return library_report_invalid(db, problem);

    struct buf end = {0}, why = {0};
    struct router_span_delete deletion;
    const struct router_interval keys = library_interval(interval, &end);
    const struct router_span_delete_config config = {.start = keys.start,
                                                     .end = keys.end,
                                                     .as_of = own.as_of,
                                                     .has_consent = own.may_damage_ledgers != 0};
    enum router_code code = library_delete_span(
        &db->questions, config, library_timeout_us(own.timeout_ms), &why, &deletion);
    if (library_report_text(db, library_code(code), slice_from_buf(&why)) != FLOTILLA_OK)
        db->reports.last.key =
            library_copy_terminated(library_report_arena(db), slice_from_buf(&deletion.start));
    db->reports.last.version = deletion.as_of;
    if (ret_deleted) *ret_deleted = deletion.deleted;
    router_span_delete_done(&deletion);
    buf_done(&why);
    buf_done(&end);
    return db->reports.code;
}
