#include "clients/c/earlier_runs.h"

#include "clients/c/retry.h"

struct question {
    struct flotilla *db;
    const struct library_earlier_runs *runs;
    bool reported;
};

static void on_answer(void *ctx, const struct router_reply *reply) {
    struct question *question = ctx;
    const struct library_earlier_runs *runs = question->runs;
    struct router_txn_view view = {.request_id = runs->request_id, .anchor = runs->request_id};
    struct buf text = {0};
    if (reply->code != ROUTER_OK) {
        buf_printf(&text, "an earlier run under this request id may have committed: ");
        buf_append(&text, reply->text);
        view.outcome =
            (struct router_txn_outcome){.state = ROUTER_TXN_UNKNOWN, .text = slice_from_buf(&text)};
    } else if (reply->outcome->result == TXN_DONE) {
        view.outcome = (struct router_txn_outcome){.state = ROUTER_TXN_COMMITTED,
                                                   .commit_ts = reply->outcome->commit_ts,
                                                   .replayed = true};
    } else if (runs->readable_key.len == 0) {
        view.outcome = (struct router_txn_outcome){
            .state = ROUTER_TXN_REFUSED,
            .refusal = reply->outcome->result,
            .text = slice_from_text(txn_result_text(reply->outcome->result))};
    } else {
        return;
    }
    (void)library_report(question->db, &view); /* the caller reads the report */
    question->reported = true;
    buf_done(&text);
}

bool library_ask_earlier_runs(struct flotilla *db, const struct library_earlier_runs *runs) {
    struct txn_guard guards[] = {
        {.kind = TXN_GUARD_ANCHOR, .key = runs->request_id, .version = UINT64_MAX},
        {.kind = TXN_GUARD_EXISTS, .key = runs->readable_key},
        {.kind = TXN_GUARD_ABSENT, .key = runs->readable_key}};
    const struct txn_command command = {.request_id = runs->request_id,
                                        .guard_count = runs->readable_key.len > 0 ? 3 : 1,
                                        .guards = guards};
    struct question question = {.db = db, .runs = runs};
    const struct library_write write = {
        .command = &command, .timeout_us = runs->timeout_us, .done = on_answer, .ctx = &question};
    library_write(db->client, &write);
    return question.reported;
}
