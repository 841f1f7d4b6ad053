/* Removes the users' data of an account and of its transfers. Each call is one step.
 *
 * The first step is a change of the account (accounts.c). Each further one reads a page of all the
 * ledger's records, since no index has an account's declined or archived transfers.
 *
 * 1. A record loses its data, and nothing else. It keeps its version by stating it.
 * 2. Only records up to the first step's snapshot lose it, so a late step spares newer transfers.
 * 3. No record loses it unless the account's history has the redaction.
 * 4. A step's cursor lies behind no record that still has data to lose.
 *
 *   cursor  the first step's place u64 ‖ the next key, without the section of transfers */
#include "layers/ledger/calls/redact.h"

#include "layers/ledger/calls/booking.h"
#include "layers/ledger/calls/cursor.h"

#define PAGE_ROWS 512U     /* an audit rule would take 1,000 for an export */
#define CANDIDATES_MAX 64U /* so that a step's write stays small, also with the widest records */

struct candidate {
    struct slice key;
    uint64_t row_version;
    struct ledger_record record;
    bool is_of_account; /* false: that depends on its original */
};

struct run {
    uint64_t place;
    struct slice section;
    struct ledger_span span; /* that is left */
    uint32_t count;
    struct candidate candidates[CANDIDATES_MAX];
};

static void read_history(struct ledger_call *call);

/* ---- cursors ---- */

static void tell_cursor(struct ledger_call *call, uint64_t place, struct slice rest) {
    struct buf bytes = {0};
    encode_u64(&bytes, place);
    buf_append(&bytes, rest);
    call->reply.cursor = ledger_cursor_encode(&call->arena, slice_from_buf(&bytes));
    buf_done(&bytes);
}

void ledger_redact_tell_start(struct ledger_call *call, uint64_t place) {
    tell_cursor(call, place, SLICE_EMPTY);
}

static void tell_next_key(struct ledger_call *call, struct slice key) {
    const struct run *run = call->state;
    ASSERT(slice_has_prefix(key, run->section));
    tell_cursor(call, run->place,
                slice_make(key.data + run->section.len, key.len - run->section.len));
}

static bool take_cursor(struct ledger_call *call) {
    struct run *run = call->state;
    struct buf bytes = {0};
    struct buf start = buf_from_slice(run->section);
    const bool is_cursor = ledger_cursor_decode(call->request->cursor, &bytes);
    struct decoder in = decoder_make(slice_from_buf(&bytes));
    run->place = decode_u64(&in);
    buf_append(&start, decode_fixed(&in, decoder_left(&in)));
    run->span.start = arena_copy(&call->arena, slice_from_buf(&start));
    buf_done(&start);
    buf_done(&bytes);
    return is_cursor && !in.failed;
}

static void refuse_cursor(struct ledger_call *call) {
    ledger_call_refuse(call, LEDGER_INVALID,
                       "the history of account %.*s has no redaction with this cursor; run it "
                       "again from its start",
                       LEDGER_TEXT(call->request->id));
}

/* ---- the write ---- */

static void on_rewritten(struct ledger_call *call, const struct router_reply *reply) {
    if (reply->outcome->result == TXN_DONE)
        ledger_call_answer(call, LEDGER_DONE);
    else
        read_history(call);
}

static void rewrite(struct ledger_call *call) {
    struct run *run = call->state;
    struct arena *arena = &call->arena;
    struct txn_command command = {.guard_count = 1,
                                  .guards =
                                      ARENA_NEW_ARRAY(arena, struct txn_guard, run->count + 1),
                                  .ops = ARENA_NEW_ARRAY(arena, struct txn_op, run->count + 1)};
    command.guards[0] = ledger_guard_version(ledger_prefix(arena, call->request->ledger), 0);
    for (struct candidate *each = run->candidates; each < run->candidates + run->count; each++) {
        if (!each->is_of_account) continue;
        ASSERT(each->record.version > 0 && each->record.version <= run->place);
        each->record.data = SLICE_EMPTY;
        each->record.redacted = true;
        command.guards[command.guard_count++] = ledger_guard_version(each->key, each->row_version);
        command.ops[command.op_count++] =
            ledger_op_on(TXN_OP_PUT, each->key, ledger_record_encode(arena, &each->record));
    }
    call->reply.redacted = command.op_count;
    if (command.op_count > 0)
        ledger_call_write(call, command, on_rewritten);
    else
        ledger_call_answer(call, LEDGER_DONE);
}

/* ---- the reads ---- */

static bool names_account(const struct ledger_call *call, const struct ledger_record *record) {
    return ledger_find_leg(record, call->request->id) < record->leg_count;
}

/* A reversal, an adjustment or a declined posting may lack some accounts of its original, or all.
 */
static bool may_lack_accounts(const struct ledger_record *record) {
    return record->kind == LEDGER_REVERSAL || ledger_is_adjustment(record) ||
           (record->kind == LEDGER_POSTING && record->decline.cause != LEDGER_CAUSE_NONE);
}

static void on_originals(struct ledger_call *call, const struct router_reply *reply) {
    struct run *run = call->state;
    const struct range_row *row = reply->rows;
    for (struct candidate *each = run->candidates; each < run->candidates + run->count; each++) {
        struct ledger_record original;
        if (each->is_of_account) continue;
        if (row->version > 0) {
            if (!ledger_call_take_record(call, row, each->record.of, &original)) return;
            each->is_of_account = original.version <= run->place && names_account(call, &original);
        }
        row++;
    }
    rewrite(call);
}

static void read_originals(struct ledger_call *call) {
    const struct run *run = call->state;
    struct slice keys[CANDIDATES_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < run->count; i++) {
        const struct candidate *each = &run->candidates[i];
        if (each->is_of_account) continue;
        keys[count++] = ledger_transfer_key(call, LEDGER_ROW_RECORD,
                                            ledger_hash(&call->arena, each->record.of));
    }
    if (count > 0)
        ledger_call_get(call, call->as_of, keys, count, on_originals);
    else
        rewrite(call);
}

/* False: the call is answered. */
static bool take_row(struct ledger_call *call, const struct range_row *row) {
    struct run *run = call->state;
    struct arena *arena = &call->arena;
    struct ledger_key key;
    struct ledger_record record;
    if (!ledger_key_decode(arena, row->key, &key) || key.row != LEDGER_ROW_RECORD) return true;
    if (!ledger_record_decode(arena, arena_copy(arena, row->value), row->version, &record)) {
        ledger_call_damaged(call, "record", row->key);
        return false;
    }
    if (record.data.len == 0 || record.version > run->place) return true;
    const bool is_of_account = names_account(call, &record);
    if (is_of_account || may_lack_accounts(&record))
        run->candidates[run->count++] =
            (struct candidate){arena_copy(arena, row->key), row->version, record, is_of_account};
    return true;
}

static void on_page(struct ledger_call *call, const struct router_reply *page) {
    struct run *run = call->state;
    uint32_t taken = 0;
    run->count = 0;
    for (; taken < page->row_count && run->count < CANDIDATES_MAX; taken++)
        if (!take_row(call, &page->rows[taken])) return;
    if (taken < page->row_count)
        tell_next_key(call, page->rows[taken].key);
    else if (page->more)
        tell_next_key(call, page->resume);
    read_originals(call);
}

/* A standby that has the first step also has all the records that it covers. */
static void on_history(struct ledger_call *call, const struct router_reply *reply) {
    const struct run *run = call->state;
    const uint32_t limit = call->request->limit;
    struct ledger_change_record change;
    if (ledger_change_decode(reply->rows->value, reply->rows->version, &change) &&
        (change.what & LEDGER_CHANGED_REDACTED)) {
        ledger_call_scan(call, call->as_of, run->span, limit > 0 ? limit : PAGE_ROWS, on_page);
        return;
    }
    call->read_again = read_history;
    refuse_cursor(call);
}

static void read_history(struct ledger_call *call) {
    const struct run *run = call->state;
    const struct slice key = ledger_call_key(call, (struct ledger_key){.row = LEDGER_ROW_CHANGE,
                                                                       .account = call->request->id,
                                                                       .place = run->place});
    call->reply = (struct ledger_reply){0};
    ledger_call_get(call, LEDGER_NEW_SNAPSHOT, &key, 1, on_history);
}

void ledger_redact_begin(struct ledger_call *call) {
    if (call->request->cursor.len == 0) {
        ledger_update_begin(call);
        return;
    }
    struct run *run = LEDGER_CALL_STATE(call, struct run);
    run->section = ledger_section(&call->arena, call->request->ledger, LEDGER_ROW_RECORD);
    run->span = ledger_span_of(&call->arena, run->section);
    if (take_cursor(call))
        read_history(call);
    else
        refuse_cursor(call);
}
