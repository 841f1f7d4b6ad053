/* A transfer with what has become of it: one scan of its group of keys. */
#include "layers/ledger/calls/authorization.h"
#include "layers/ledger/calls/call.h"

#define PAGE_ROWS 512U /* an audit rule would take 1,000 for an export */

struct run {
    struct ledger_span span; /* that is left */
    struct ledger_history *history;
    txn_amount reversed[LEDGER_LEGS_MAX];
    struct slice *reversals; /* NULL until there is one */
};

static void take_reversal(struct ledger_call *call, struct slice id) {
    struct run *run = call->state;
    struct ledger_history *history = run->history;
    if (!run->reversals)
        run->reversals = ARENA_NEW_ARRAY(&call->arena, struct slice, LEDGER_REVERSALS_SHOWN_MAX);
    history->reversals = run->reversals;
    history->more_reversals = history->reversal_count == LEDGER_REVERSALS_SHOWN_MAX;
    if (!history->more_reversals)
        run->reversals[history->reversal_count++] = arena_copy(&call->arena, id);
}

/* These two are false if the call is answered. */
static bool take_end(struct ledger_call *call, const struct range_row *row) {
    const struct run *run = call->state;
    const struct ledger_end *end;
    if (!ledger_call_take_end(call, row, call->request->id, &end)) return false;
    if (ledger_history_follow(&call->arena, run->history, end)) return true;
    ledger_call_damaged(call, "end of transfer", call->request->id);
    return false;
}

static bool take_row(struct ledger_call *call, const struct range_row *row) {
    struct run *run = call->state;
    const struct slice id = call->request->id;
    struct ledger_key key;
    struct ledger_record record;
    if (!ledger_key_decode(&call->arena, row->key, &key) ||
        (key.row != LEDGER_ROW_RECORD && !run->history) ||
        (key.row == LEDGER_ROW_REVERSAL && !ledger_id_is_valid(row->value))) {
        ledger_call_damaged(call, "rows of transfer", id);
        return false;
    }
    if (key.row == LEDGER_ROW_END) return take_end(call, row);
    if (key.row == LEDGER_ROW_REVERSED)
        return ledger_call_take_counter(call, row, id, &run->reversed[key.leg]);
    if (key.row == LEDGER_ROW_REVERSAL) {
        take_reversal(call, row->value);
        return true;
    }
    if (!ledger_call_take_record(call, row, id, &record)) return false;
    run->history = ledger_call_tell_record(call, &record);
    run->history->reversed = run->reversed;
    return true;
}

static void on_adjusted_end(struct ledger_call *call, const struct router_reply *reply) {
    struct ledger_history *history = ((struct run *)call->state)->history;
    const struct ledger_end *end;
    if (!ledger_call_take_end(call, reply->rows, history->record.of, &end)) return;
    if (end && end->kind != LEDGER_PENDING) history->end = end;
    ledger_call_answer(call, LEDGER_DONE);
}

/* An adjustment ends with its pending transfer, whose rows lie elsewhere. */
static void answer(struct ledger_call *call, const struct ledger_record *record) {
    if (record->kind != LEDGER_PENDING || record->of.len == 0 ||
        record->decline.cause != LEDGER_CAUSE_NONE) {
        ledger_call_answer(call, LEDGER_DONE);
        return;
    }
    const struct slice key =
        ledger_transfer_key(call, LEDGER_ROW_END, ledger_hash(&call->arena, record->of));
    ledger_call_get(call, call->as_of, &key, 1, on_adjusted_end);
}

static void on_page(struct ledger_call *call, const struct router_reply *page) {
    struct run *run = call->state;
    for (uint32_t i = 0; i < page->row_count; i++)
        if (!take_row(call, &page->rows[i])) return;
    if (page->more && !(run->history && run->history->more_reversals)) {
        run->span.start = arena_copy(&call->arena, page->resume);
        ledger_call_scan(call, call->as_of, run->span, PAGE_ROWS, on_page);
    } else if (run->history) {
        answer(call, &run->history->record);
    } else {
        ledger_call_refuse(call, LEDGER_NOT_FOUND, "the ledger %.*s has no transfer %.*s so far",
                           LEDGER_TEXT(call->request->ledger), LEDGER_TEXT(call->request->id));
    }
}

void ledger_get_transfer_begin(struct ledger_call *call) {
    struct run *run = LEDGER_CALL_STATE(call, struct run);
    const struct slice hash = ledger_hash(&call->arena, call->request->id);
    run->span = ledger_span_of(&call->arena, ledger_transfer_key(call, LEDGER_ROW_RECORD, hash));
    ledger_call_scan(call, LEDGER_NEW_SNAPSHOT, run->span, PAGE_ROWS, on_page);
}
