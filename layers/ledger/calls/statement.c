/* A page of an account's statement.
 *
 * Every movement has an entry in the journal of `available`, whose note says what it did to `held`.
 * So a page of that journal, and the held amount at its newest entry, give all balances. */
#include "layers/ledger/calls/call.h"
#include "layers/ledger/reports/records.h"
#include "txn/journal/entry.h"

struct run {
    struct ledger_account *account;
    uint32_t count;
    struct ledger_entry *entries; /* in the page's order */
};

/* Amounts that a raw write has left may be of any size. They wrap, and the page is not exact. */
static txn_amount sum_of(struct ledger_call *call, txn_amount a, txn_amount b) {
    txn_amount sum;
    if (__builtin_add_overflow(a, b, &sum)) call->reply.exact = false;
    return sum;
}

static void fill_in_held(struct ledger_call *call, txn_amount held) {
    const struct run *run = call->state;
    for (uint32_t from_newest = 0; from_newest < run->count; from_newest++) {
        const uint32_t at =
            call->request->newest_first ? from_newest : run->count - 1 - from_newest;
        struct ledger_entry *entry = &run->entries[at];
        entry->held = held;
        if (entry->kind == LEDGER_OPENING)
            entry->movement = (struct ledger_movement){sum_of(call, entry->available, held), held};
        else
            held = sum_of(call, held, -entry->movement.held);
    }
}

static bool is_shown(const struct ledger_call *call, const struct ledger_entry *entry) {
    return call->request->with_pending || entry->movement.posted != 0 ||
           entry->kind == LEDGER_OPENING;
}

static void answer(struct ledger_call *call) {
    const struct run *run = call->state;
    for (uint32_t i = 0; i < run->count; i++)
        if (is_shown(call, &run->entries[i]))
            run->entries[call->reply.entry_count++] = run->entries[i];
    call->reply.entries = run->entries;
    ledger_call_answer(call, LEDGER_DONE);
}

static bool needs_record(const struct ledger_call *call, const struct ledger_entry *entry) {
    return is_shown(call, entry) && entry->transfer.len > 0;
}

static void read_page(struct ledger_call *call, uint32_t limit);

/* If the records do not fit into one answer, this reads a shorter page. */
static void on_records(struct ledger_call *call) {
    const struct run *run = call->state;
    uint32_t taken = 0;
    for (uint32_t i = 0; i < run->count; i++) {
        struct ledger_entry *entry = &run->entries[i];
        if (!needs_record(call, entry)) continue;
        if (taken == call->records->count) {
            ASSERT_CMP(i, >, 0);
            read_page(call, i);
            return;
        }
        entry->record = call->records->items[taken++];
        if (!entry->record) call->reply.exact = false;
    }
    answer(call);
}

static void read_records(struct ledger_call *call) {
    const struct run *run = call->state;
    struct slice *ids = ARENA_NEW_ARRAY(&call->arena, struct slice, run->count + 1);
    uint32_t count = 0;
    for (uint32_t i = 0; i < run->count; i++)
        if (needs_record(call, &run->entries[i])) ids[count++] = run->entries[i].transfer;
    ledger_read_records(call, call->page->as_of, ids, count, on_records);
}

static void on_held(struct ledger_call *call) {
    const struct run *run = call->state;
    const struct router_balance held = call->page->closing;
    run->account->balances.held = held.sum;
    run->account->balances.exact &= held.exact;
    call->reply.exact &= held.exact && (run->count == 0 || !held.gap);
    fill_in_held(call, held.sum);
    if (call->request->with_transfers)
        read_records(call);
    else
        answer(call);
}

/* An entry that the ledger has not written counts as a transfer without an id. */
static struct ledger_entry entry_of(struct ledger_call *call,
                                    const struct router_statement_entry *from) {
    const bool is_opening = from->entry.origin == TXN_JOURNAL_OPENING;
    struct ledger_note note = {.kind = is_opening ? LEDGER_OPENING : LEDGER_TRANSFER};
    const bool is_ours = is_opening || ledger_note_decode(from->entry.note, &note);
    /* An opening entry also stands for entries from before `after`. */
    const bool begins_in_archive = is_opening && call->request->after > 0;
    if (from->gap || from->rewritten || !is_ours || begins_in_archive) call->reply.exact = false;
    return (struct ledger_entry){
        .version = from->entry.name.version,
        .transfer = arena_copy(&call->arena, note.transfer),
        .kind = note.kind,
        .imported = from->entry.origin == TXN_JOURNAL_IMPORTED,
        .movement = {.posted = sum_of(call, from->entry.delta, note.held), .held = note.held},
        .available = from->entry.sum};
}

static void on_page(struct ledger_call *call) {
    struct run *run = call->state;
    const struct router_statement *page = call->page;
    struct router_statement_request held = {
        .key = ledger_account_key(call, LEDGER_ROW_HELD, call->request->id), .balance_only = true};
    run->count = page->count;
    run->entries = ARENA_NEW_ARRAY(&call->arena, struct ledger_entry, page->count + 1);
    for (uint32_t i = 0; i < page->count; i++) {
        run->entries[i] = entry_of(call, &page->entries[i]);
        if (run->entries[i].version > held.until) held.until = run->entries[i].version;
    }
    call->reply.cursor = arena_copy(&call->arena, page->cursor);
    run->account->has_balances = page->has_closing;
    if (page->has_closing) { /* no entry lies between the page's newest and that moment */
        held.until = page->closing.at;
        /* The entries may not lead to that balance, or the balance may not be that of `until`. */
        if (page->closing.gap || !page->closing.exact) call->reply.exact = false;
        run->account->balances = (struct ledger_balances){
            .available = page->closing.sum,
            .at = page->closing.at,
            .exact = page->closing.exact && run->account->terms.state != LEDGER_IMPORTING};
    }
    if (held.until > 0)
        ledger_call_read_journal(call, &held, on_held);
    else
        answer(call);
}

static void read_page(struct ledger_call *call, uint32_t limit) {
    const struct ledger_request *request = call->request;
    const struct router_statement_request page = {
        .key = ledger_account_key(call, LEDGER_ROW_AVAILABLE, request->id),
        .after = request->after,
        .until = request->until,
        .newest_first = request->newest_first,
        .limit = limit,
        .cursor = request->cursor};
    ledger_call_read_journal(call, &page, on_page);
}

static void on_terms(struct ledger_call *call, const struct router_reply *reply) {
    const struct ledger_request *request = call->request;
    struct run *run = LEDGER_CALL_STATE(call, struct run);
    struct ledger_terms terms;
    if (reply->rows->version == 0) {
        ledger_call_lacks_account(call);
        return;
    }
    if (!ledger_call_take_terms(call, reply->rows, request->id, &terms)) return;
    run->account = ledger_call_tell_account(call, &terms, SLICE_EMPTY);
    call->reply.exact = terms.state != LEDGER_IMPORTING;
    read_page(call, request->limit);
}

void ledger_statement_begin(struct ledger_call *call) {
    const struct slice key = ledger_account_key(call, LEDGER_ROW_TERMS, call->request->id);
    ledger_call_get(call, LEDGER_NEW_SNAPSHOT, &key, 1, on_terms);
}
