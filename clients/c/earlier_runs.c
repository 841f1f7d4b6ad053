#include "clients/c/earlier_runs.h"

#include "clients/c/retry.h"
#include "router/reply_text.h"

struct question {
    struct flotilla *db;
    const struct library_earlier_runs *runs;
    bool reported;
};

static void on_answer(void *ctx, const struct router_reply *reply) {
    struct question *question = ctx;
    const struct library_earlier_runs *runs = question->runs;
    bool keyed = runs->once.key.len > 0;
    struct router_txn_view view = {0};
    if (!keyed) view.request_id = view.anchor = runs->request_id;
    struct buf text = {0};
    if (reply->code != ROUTER_OK) {
        buf_printf(&text, "an earlier run under this %s may have committed: ",
                   keyed ? "idempotency key" : "request id");
        buf_append(&text, reply->text);
        view.outcome =
            (struct router_txn_outcome){.state = ROUTER_TXN_UNKNOWN, .text = slice_from_buf(&text)};
    } else if (runs->once.same_steps) {
        if (!reply->outcome || reply->outcome->result != TXN_DONE) return;
        view.outcome = (struct router_txn_outcome){
            .state = ROUTER_TXN_UNKNOWN,
            .text =
                SLICE_LITERAL("a run under this idempotency key has committed, but this one gave "
                              "up, so their steps cannot be compared. Look the key up, and "
                              "prefer a fingerprint to same_steps")};
    } else if (reply->outcome->result == TXN_DONE) {
        view.outcome = (struct router_txn_outcome){.state = ROUTER_TXN_COMMITTED,
                                                   .commit_ts = reply->outcome->commit_ts,
                                                   .replayed = true};
    } else if (runs->readable_key.len == 0 || (keyed && reply->outcome->replayed) ||
               reply->outcome->result == TXN_REFUSED_MISMATCH) {
        view.outcome = (struct router_txn_outcome){.state = ROUTER_TXN_REFUSED,
                                                   .replayed = keyed && reply->outcome->result !=
                                                                            TXN_REFUSED_MISMATCH,
                                                   .refusal = reply->outcome->result,
                                                   .text = router_refusal_text(reply)};
    } else {
        return;
    }
    if (reply->once && !runs->once.same_steps) {
        view.outcome.result = reply->once->result;
        view.outcome.steps_differed = reply->once->steps_differed;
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
    const struct library_write write = {.command = &command,
                                        .once = runs->once.key.len > 0 ? &runs->once : NULL,
                                        .timeout_us = runs->timeout_us,
                                        .done = on_answer,
                                        .ctx = &question};
    const struct router_once key = {.key = runs->once.key, .scope = runs->once.scope};
    const struct router_request look_up = {.op = ROUTER_GET, .once = &key};
    if (runs->once.same_steps)
        library_read(db->client, &look_up, runs->timeout_us, on_answer, &question);
    else
        library_write(db->client, &write);
    return question.reported;
}
