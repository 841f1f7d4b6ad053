/* A page of an account's changes. They only grow at their end, so each page reads the present. */
#include "layers/ledger/reports/report.h"

static void on_changes(struct ledger_call *call, const struct router_reply *page) {
    struct ledger_change_record *changes =
        ARENA_NEW_ARRAY(&call->arena, struct ledger_change_record, page->row_count + 1);
    for (uint32_t i = 0; i < page->row_count; i++) {
        const struct range_row *row = &page->rows[i];
        if (!ledger_change_decode(arena_copy(&call->arena, row->value), row->version,
                                  &changes[i])) {
            ledger_call_damaged(call, "changes of account", call->request->id);
            return;
        }
    }
    if (page->more) ledger_report_continue_at(call, page->resume, 0);
    call->reply.change_count = page->row_count;
    call->reply.changes = changes;
    ledger_call_answer(call, LEDGER_DONE);
}

static void on_account(struct ledger_call *call, const struct router_reply *reply) {
    if (reply->rows->version == 0)
        ledger_call_lacks_account(call);
    else
        ledger_report_scan(call, call->report->snapshot, ledger_report_limit(call), on_changes);
}

static void read_account(struct ledger_call *call) {
    const struct slice key = ledger_account_key(call, LEDGER_ROW_TERMS, call->request->id);
    ledger_call_get(call, call->report->snapshot, &key, 1, on_account);
}

void ledger_list_changes_begin(struct ledger_call *call) {
    struct slice index = ledger_account_key(call, LEDGER_ROW_CHANGE, call->request->id);
    index.len -= LEDGER_PLACE_DIGITS;
    ledger_report_begin(call, index, read_account);
}
