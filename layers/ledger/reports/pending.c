/* A page of an account's open pending transfers. No journal has their credits, so their index and
 * their ends are read at the report's moment, which must lie within the retention. The list of a
 * moment that was asked for is exact, or it is refused. */
#include "layers/ledger/calls/authorization.h"
#include "layers/ledger/reports/records.h"
#include "layers/ledger/reports/report.h"

struct run {
    uint32_t count;
    struct slice *ids, *keys; /* as in the index */
};

static void read_account(struct ledger_call *call);

/* A list that has asked for no moment goes on in the present, so that its cursor never expires. */
static void on_rejected(struct ledger_call *call, const struct router_reply *reply) {
    struct ledger_report *report = call->report;
    if (reply->reason != REASON_COMPACTED || report->start.moment == report->snapshot) {
        ledger_call_fail(call, reply);
    } else if (call->request->until > 0) {
        ledger_call_refuse(call, LEDGER_INVALID,
                           "pending transfers are listed only for moments within the retention; a "
                           "statement with pending entries shows what was held before that");
    } else {
        report->start.moment = report->snapshot;
        call->reply = (struct ledger_reply){.at = report->snapshot};
        read_account(call);
    }
}

static void on_ends(struct ledger_call *call, const struct router_reply *reply) {
    const struct run *run = call->state;
    struct ledger_history *listed =
        ARENA_NEW_ARRAY(&call->arena, struct ledger_history, reply->row_count);
    for (uint32_t i = 0; i < reply->row_count; i++) {
        struct ledger_history *history = call->records->items[i];
        const struct ledger_end *end;
        /* The ledger has gone back since that moment, and lost the transfer or left it out. Its id
         * may have been used anew. */
        const bool is_gone = !history || !ledger_is_authorization(&history->record) ||
                             history->record.version > call->reply.at;
        if (is_gone && call->reply.at < call->report->snapshot) {
            if (call->request->until == 0) continue; /* a list of the present */
            ledger_call_refuse(call, LEDGER_NOT_FOUND,
                               "transfer %.*s was pending at that moment, but a repair or a drop "
                               "has removed it since; give a moment after that, or none",
                               LEDGER_TEXT(run->ids[i]));
            return;
        }
        if (!ledger_call_take_end(call, &reply->rows[i], run->ids[i], &end)) return;
        if (!history || !ledger_history_follow(&call->arena, history, end)) {
            ledger_call_damaged(call, "rows of transfer", run->ids[i]);
            return;
        }
        listed[call->reply.transfer_count++] = *history;
    }
    call->reply.transfers = listed;
    ledger_call_answer(call, LEDGER_DONE);
}

static void on_records(struct ledger_call *call) {
    const struct run *run = call->state;
    const uint32_t count = call->records->count;
    struct slice *keys = ARENA_NEW_ARRAY(&call->arena, struct slice, count);
    if (count < run->count) ledger_report_continue_at(call, run->keys[count], 0);
    for (uint32_t i = 0; i < count; i++)
        keys[i] = ledger_transfer_key(call, LEDGER_ROW_END, ledger_hash(&call->arena, run->ids[i]));
    call->if_rejected = on_rejected;
    ledger_call_get(call, call->reply.at, keys, count, on_ends);
}

static void on_index(struct ledger_call *call, const struct router_reply *page) {
    struct run *run = LEDGER_CALL_STATE(call, struct run);
    struct arena *arena = &call->arena;
    run->ids = ARENA_NEW_ARRAY(arena, struct slice, page->row_count + 1);
    run->keys = ARENA_NEW_ARRAY(arena, struct slice, page->row_count + 1);
    if (page->more) ledger_report_continue_at(call, page->resume, 0);
    for (; run->count < page->row_count; run->count++) {
        const struct range_row *row = &page->rows[run->count];
        if (!ledger_id_is_valid(row->value)) {
            ledger_call_damaged(call, "pending transfers of account", call->request->id);
            return;
        }
        run->ids[run->count] = arena_copy(arena, row->value);
        run->keys[run->count] = arena_copy(arena, row->key);
    }
    if (run->count > 0)
        ledger_read_records(call, call->report->snapshot, run->ids, run->count, on_records);
    else
        ledger_call_answer(call, LEDGER_DONE);
}

/* An account that was copied here since may have had pending transfers, so its list is not empty,
 * but unknown. */
static void on_account(struct ledger_call *call, const struct router_reply *reply) {
    const struct ledger_request *request = call->request;
    if (reply->rows->version > 0) {
        call->if_rejected = on_rejected;
        ledger_report_scan(call, call->reply.at, ledger_report_limit(call), on_index);
    } else if (request->until > 0) {
        ledger_call_refuse(
            call, LEDGER_NOT_FOUND,
            "the ledger %.*s has no record of what account %.*s had pending at that moment. If the "
            "account was opened, imported or copied later, give a moment after that",
            LEDGER_TEXT(request->ledger), LEDGER_TEXT(request->id));
    } else {
        ledger_call_lacks_account(call);
    }
}

static void read_account(struct ledger_call *call) {
    const struct slice key = ledger_account_key(call, LEDGER_ROW_TERMS, call->request->id);
    if (call->report->start.ends_early) {
        ledger_call_refuse(call, LEDGER_INVALID,
                           "the cluster has not reached that moment; give an earlier one, or none");
        return;
    }
    call->if_rejected = on_rejected;
    ledger_call_get(call, call->reply.at, &key, 1, on_account);
}

void ledger_list_pending_begin(struct ledger_call *call) {
    ledger_report_begin(call, ledger_account_key(call, LEDGER_ROW_PENDING, call->request->id),
                        read_account);
}
