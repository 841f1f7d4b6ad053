/* A page of a period's transfers. It goes through the accounts, and through the period in each
 * one's journal. A transfer is listed where the first of its legs that has an entry is met. The
 * request's limit bounds the entries that a page takes, so a page has fewer transfers than that. */
#include "base/numbers.h"
#include "layers/ledger/reports/directory.h"
#include "layers/ledger/reports/journals.h"
#include "layers/ledger/reports/records.h"

#define WIDTH_MAX 32U
/* A page that begins within an account expects so many entries of each. */
#define BUSY_ACCOUNT_ENTRIES 8U

_Static_assert(WIDTH_MAX <= LEDGER_JOURNALS_MAX, "a round is read side by side");

struct candidate {
    uint32_t account;
    uint64_t after; /* from which a later page would find its entry */
};

struct run {
    struct ledger_directory directory;
    uint32_t next; /* the account to look at */
    /* The journals of the next round. Any of them may fill the page, and the others are then read
     * in vain. So it begins at one, and doubles. */
    uint32_t width;
    uint32_t room; /* for entries */
    bool is_cut;   /* the page ends before its accounts do */
    uint32_t count;
    struct candidate *candidates;
    struct slice *ids; /* of their transfers */
};

/* ---- records ---- */

static bool is_listed_at(const struct ledger_record *record, struct slice account) {
    for (uint32_t i = 0; i < record->leg_count; i++)
        if (ledger_movement_is_entered(ledger_movement_of(record->kind, &record->legs[i])))
            return slice_equal(record->legs[i].account, account);
    return false;
}

static void on_records(struct ledger_call *call) {
    const struct run *run = call->state;
    const struct ledger_records *records = call->records;
    struct ledger_history *listed =
        ARENA_NEW_ARRAY(&call->arena, struct ledger_history, records->count + 1);
    for (uint32_t i = 0; i < records->count; i++) {
        const struct ledger_history *history = records->items[i];
        const struct slice account = run->directory.accounts[run->candidates[i].account].id;
        if (!history || history->record.decline.cause != LEDGER_CAUSE_NONE)
            call->reply.exact = false;
        else if (is_listed_at(&history->record, account))
            listed[call->reply.transfer_count++] = *history;
    }
    if (records->count < run->count) {
        const struct candidate *unread = &run->candidates[records->count];
        ledger_directory_continue_at(call, unread->account, unread->after);
    }
    call->reply.transfers = listed;
    ledger_call_answer(call, LEDGER_DONE);
}

/* ---- entries ---- */

/* The page wants the account's entries after this version. */
static uint64_t start_of(const struct ledger_call *call, uint32_t account) {
    const struct ledger_directory *directory = call->state;
    const struct ledger_position *start = &call->report->start;
    const bool is_resumed = slice_equal(directory->accounts[account].id, start->key);
    return min_u64(max_u64(call->request->after, is_resumed ? start->after : 0), start->moment);
}

static void cut_at(struct ledger_call *call, struct candidate next) {
    struct run *run = call->state;
    run->is_cut = true;
    ledger_directory_continue_at(call, next.account, next.after);
}

static void take_entry(struct ledger_call *call, struct candidate candidate,
                       const struct router_statement_entry *from) {
    struct run *run = call->state;
    struct ledger_note note = {0};
    /* An opening entry stands for archived ones. A ledger gives each entry a version of its own. */
    const bool is_ours = from->entry.origin != TXN_JOURNAL_OPENING &&
                         from->entry.name.position == 0 &&
                         ledger_note_decode(from->entry.note, &note);
    if (!is_ours || from->gap || from->rewritten) call->reply.exact = false;
    if (run->directory.is_new[candidate.account] && from->entry.origin == TXN_JOURNAL_IMPORTED)
        call->reply.exact = false;
    if (!is_ours || note.kind == LEDGER_VOID || note.kind == LEDGER_EXPIRY) return;
    if (note.kind == LEDGER_PENDING && !call->request->with_pending) return;
    run->candidates[run->count] = candidate;
    run->ids[run->count++] = arena_copy(&call->arena, note.transfer);
}

static void take_journal(struct ledger_call *call, uint32_t account,
                         const struct router_statement *page) {
    struct run *run = call->state;
    if (run->is_cut) return;
    const uint32_t taken = (uint32_t)min_u64(page->count, run->room);
    struct candidate next = {account, start_of(call, account)};
    for (uint32_t i = 0; i < taken; i++) {
        take_entry(call, next, &page->entries[i]);
        next.after = page->entries[i].entry.name.version;
    }
    run->room -= taken;
    if (taken < page->count || !page->has_closing)
        cut_at(call, next);
    else if (page->closing.gap || !page->closing.exact)
        call->reply.exact = false;
}

static void ask_if_changed(struct ledger_call *call, uint32_t account,
                           struct ledger_journals *journals) {
    const struct run *run = call->state;
    const struct ledger_account *own = &run->directory.accounts[account];
    const uint64_t after = start_of(call, account);
    if (own->terms.state == LEDGER_IMPORTING) call->reply.exact = false;
    if (run->directory.versions[account].available <= after) return;
    const struct slice key = ledger_account_key(call, LEDGER_ROW_AVAILABLE, own->id);
    journals->items[journals->count++] = (struct ledger_journal){
        {.key = key, .after = after, .until = call->reply.at, .limit = run->room}, account};
}

static void read_round(struct ledger_call *call) {
    struct run *run = call->state;
    struct ledger_journals journals = {.snapshot = call->report->snapshot, .take = take_journal};
    while (!run->is_cut && run->next < run->directory.count && journals.count < run->width) {
        if (run->room == 0)
            cut_at(call, (struct candidate){run->next});
        else
            ask_if_changed(call, run->next++, &journals);
    }
    run->width = (uint32_t)min_u64(2 * run->width, WIDTH_MAX);
    if (journals.count > 0)
        ledger_read_journals(call, &journals, read_round);
    else
        ledger_read_records(call, call->report->snapshot, run->ids, run->count, on_records);
}

static void on_moment(struct ledger_call *call) {
    struct run *run = LEDGER_CALL_STATE(call, struct run);
    run->width = 1;
    run->room = ledger_report_limit(call);
    run->candidates = ARENA_NEW_ARRAY(&call->arena, struct candidate, run->room);
    run->ids = ARENA_NEW_ARRAY(&call->arena, struct slice, run->room);
    const uint32_t accounts =
        call->report->start.after > 0 ? 1 + run->room / BUSY_ACCOUNT_ENTRIES : run->room;
    ledger_directory_read(call, (uint32_t)min_u64(accounts, LEDGER_REPORT_ACCOUNTS), read_round);
}

void ledger_list_transfers_begin(struct ledger_call *call) {
    ledger_directory_begin(call, on_moment);
}
