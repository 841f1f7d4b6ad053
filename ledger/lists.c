/* Pages of accounts, and of an account's pending transfers and changes. Each scans an index, and
 * reads the rows that it names at the same snapshot. So no entry is read. A cursor has the rest of
 * the key at which the scan goes on. */
#include "ledger/call.h"
#include "ledger/cursor.h"

struct run {
    struct slice index; /* what all keys of the index begin with */
    uint32_t count;
    struct ledger_account *accounts;
    struct slice *ids; /* of transfers */
};

/* ---- the index ---- */

static void tell_cursor(struct ledger_call *call, const struct router_reply *page) {
    const struct run *run = call->state;
    if (!page->more) return;
    ASSERT(slice_has_prefix(page->resume, run->index));
    const struct slice rest =
        slice_make(page->resume.data + run->index.len, page->resume.len - run->index.len);
    call->reply.cursor = ledger_cursor_encode(&call->arena, rest);
}

static void scan_index(struct ledger_call *call, uint64_t at, struct slice index,
                       ledger_reply_fn *then) {
    const struct ledger_request *request = call->request;
    struct run *run = LEDGER_CALL_STATE(call, struct run);
    struct ledger_span span = ledger_span_of(&call->arena, index);
    struct buf start = buf_from_slice(index);
    const bool is_valid = request->cursor.len == 0 || ledger_cursor_decode(request->cursor, &start);
    run->index = index;
    span.start = arena_copy(&call->arena, slice_from_buf(&start));
    buf_done(&start);
    if (is_valid)
        ledger_call_scan(call, at, span, request->limit > 0 ? request->limit : LEDGER_PAGE_DEFAULT,
                         then);
    else
        ledger_call_refuse(call, LEDGER_INVALID, "the cursor is not from a page of this list");
}

/* ---- accounts ---- */

enum { TERMS, AVAILABLE, HELD, ROWS };

static void on_accounts(struct ledger_call *call, const struct router_reply *reply) {
    const struct run *run = call->state;
    for (uint32_t i = 0; i < run->count; i++) {
        const struct range_row *rows = &reply->rows[(size_t)i * ROWS];
        struct ledger_account *account = &run->accounts[i];
        struct ledger_balances *balances = &account->balances;
        if (!ledger_call_take_terms(call, &rows[TERMS], account->id, &account->terms) ||
            !ledger_call_take_counter(call, &rows[AVAILABLE], account->id, &balances->available) ||
            !ledger_call_take_counter(call, &rows[HELD], account->id, &balances->held))
            return;
        account->has_balances = true;
        balances->at = call->as_of;
        balances->exact = account->terms.state != LEDGER_IMPORTING;
    }
    call->reply.account_count = run->count;
    call->reply.accounts = run->accounts;
    ledger_call_answer(call, LEDGER_DONE);
}

static void on_directory(struct ledger_call *call, const struct router_reply *page) {
    struct run *run = call->state;
    struct arena *arena = &call->arena;
    struct slice *keys = ARENA_NEW_ARRAY(arena, struct slice, (size_t)page->row_count * ROWS + 1);
    run->accounts = ARENA_NEW_ARRAY(arena, struct ledger_account, page->row_count + 1);
    tell_cursor(call, page);
    for (; run->count < page->row_count; run->count++) {
        const struct range_row *row = &page->rows[run->count];
        struct slice *own = &keys[(size_t)run->count * ROWS];
        struct ledger_key key;
        if (!ledger_key_decode(arena, arena_copy(arena, row->key), &key)) {
            ledger_call_damaged(call, "directory of ledger", call->request->ledger);
            return;
        }
        run->accounts[run->count] =
            (struct ledger_account){.id = key.account, .data = arena_copy(arena, row->value)};
        own[TERMS] = ledger_account_key(call, LEDGER_ROW_TERMS, key.account);
        own[AVAILABLE] = ledger_account_key(call, LEDGER_ROW_AVAILABLE, key.account);
        own[HELD] = ledger_account_key(call, LEDGER_ROW_HELD, key.account);
    }
    if (run->count > 0)
        ledger_call_get(call, call->as_of, keys, run->count * ROWS, on_accounts);
    else
        ledger_call_answer(call, LEDGER_DONE);
}

void ledger_list_accounts_begin(struct ledger_call *call) {
    scan_index(call, LEDGER_NEW_SNAPSHOT,
               ledger_account_key(call, LEDGER_ROW_DIRECTORY, call->request->id), on_directory);
}

/* ---- pending transfers ---- */

static void on_records(struct ledger_call *call, const struct router_reply *reply) {
    const struct run *run = call->state;
    struct ledger_history *transfers =
        ARENA_NEW_ARRAY(&call->arena, struct ledger_history, run->count);
    for (uint32_t i = 0; i < run->count; i++) {
        transfers[i] = (struct ledger_history){0};
        if (!ledger_call_take_record(call, &reply->rows[i], run->ids[i], &transfers[i].record))
            return;
    }
    call->reply.transfer_count = run->count;
    call->reply.transfers = transfers;
    ledger_call_answer(call, LEDGER_DONE);
}

static void on_pending_ids(struct ledger_call *call, const struct router_reply *page) {
    struct run *run = call->state;
    struct arena *arena = &call->arena;
    struct slice *keys = ARENA_NEW_ARRAY(arena, struct slice, page->row_count + 1);
    run->ids = ARENA_NEW_ARRAY(arena, struct slice, page->row_count + 1);
    tell_cursor(call, page);
    for (; run->count < page->row_count; run->count++) {
        const struct slice id = page->rows[run->count].value;
        if (!ledger_id_is_valid(id)) {
            ledger_call_damaged(call, "pending transfers of account", call->request->id);
            return;
        }
        run->ids[run->count] = arena_copy(arena, id);
        keys[run->count] = ledger_transfer_key(call, LEDGER_ROW_RECORD, ledger_hash(arena, id));
    }
    if (run->count > 0)
        ledger_call_get(call, call->as_of, keys, run->count, on_records);
    else
        ledger_call_answer(call, LEDGER_DONE);
}

static void on_terms(struct ledger_call *call, const struct router_reply *reply) {
    if (reply->rows->version == 0)
        ledger_call_lacks_account(call);
    else
        scan_index(call, call->as_of,
                   ledger_account_key(call, LEDGER_ROW_PENDING, call->request->id), on_pending_ids);
}

void ledger_list_pending_begin(struct ledger_call *call) {
    const struct slice key = ledger_account_key(call, LEDGER_ROW_TERMS, call->request->id);
    ledger_call_get(call, LEDGER_NEW_SNAPSHOT, &key, 1, on_terms);
}

/* ---- changes ---- */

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
    tell_cursor(call, page);
    call->reply.change_count = page->row_count;
    call->reply.changes = changes;
    ledger_call_answer(call, LEDGER_DONE);
}

static void on_changed_account(struct ledger_call *call, const struct router_reply *reply) {
    struct slice index = ledger_account_key(call, LEDGER_ROW_CHANGE, call->request->id);
    index.len -= LEDGER_PLACE_DIGITS;
    if (reply->rows->version == 0)
        ledger_call_lacks_account(call);
    else
        scan_index(call, call->as_of, index, on_changes);
}

void ledger_list_changes_begin(struct ledger_call *call) {
    const struct slice key = ledger_account_key(call, LEDGER_ROW_TERMS, call->request->id);
    ledger_call_get(call, LEDGER_NEW_SNAPSHOT, &key, 1, on_changed_account);
}
