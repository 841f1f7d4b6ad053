/* Keeps what a reply says, with numbers in place of names. */
#include "base/codec.h"
#include "tests/sim/ledger/clients.h"

uint32_t books_account_of(const struct books *books, struct slice name) {
    uint32_t account = 0;
    while (account < BOOKS_ACCOUNTS && !slice_equal(books->names[account], name))
        account++;
    if (account == BOOKS_ACCOUNTS && name.len > 0)
        sim_broken(books->sim, "a ledger has only what clients have named", "the account %.*s",
                   (int)name.len, (const char *)name.data);
    return account;
}

uint32_t books_number_of(const struct books *books, struct slice text) {
    uint32_t number = 0;
    for (size_t i = 0; i < text.len; i++)
        if (text.data[i] >= '0' && text.data[i] <= '9') number = number * 10 + text.data[i] - '0';
    if (text.len == 0 || number >= books->content_count)
        sim_broken(books->sim, "a ledger has only what clients have named", "'%.*s'", (int)text.len,
                   (const char *)text.data);
    return number;
}

uint32_t books_content_of(const struct books *books, const struct ledger_record *record) {
    if (!record->redacted) return books_number_of(books, record->data);
    return books_number_of(books, record->imported ? record->id : record->user);
}

struct books_legs books_legs_of(const struct books *books, const struct ledger_record *record) {
    struct books_legs legs = {0};
    for (uint32_t i = 0; i < record->leg_count; i++) {
        const uint32_t account = books_account_of(books, record->legs[i].account);
        legs.named |= 1U << account;
        legs.amounts[account] = record->legs[i].amount;
    }
    return legs;
}

void books_ids_add(struct books_ids *ids, uint32_t id) {
    ids->count++;
    ids->last = id;
    ids->checksum = checksum64_seeded(slice_make(&id, sizeof(id)), ids->checksum);
}

static void keep_steps(const struct books *books, const struct ledger_history *from,
                       struct books_told_transfer *told) {
    told->rest = told->legs;
    for (uint32_t i = 0; from->remaining && i < from->record.leg_count; i++)
        told->rest.amounts[books_account_of(books, from->remaining[i].account)] =
            from->remaining[i].amount;
    for (uint32_t i = 0; i < from->adjustment_count; i++)
        books_ids_add(&told->adjustments, books_number_of(books, from->adjustments[i]));
    for (uint32_t i = 0; i < from->posting_count; i++)
        books_ids_add(&told->postings, books_number_of(books, from->postings[i]));
    if (from->posting_count + from->adjustment_count == 0 && from->end &&
        from->end->posting.len > 0)
        books_ids_add(&told->postings, books_number_of(books, from->end->posting));
}

static struct books_told_transfer told_transfer(const struct books *books,
                                                const struct ledger_history *from) {
    const struct ledger_record *record = &from->record;
    struct books_told_transfer told = {.content = books_content_of(books, record),
                                       .state = ledger_history_state(from),
                                       .version = record->version,
                                       .ended_at = from->end ? from->end->version : 0,
                                       .deadline_ms = record->moment_ms,
                                       .forced = record->forced,
                                       .reversal_count = from->reversal_count,
                                       .legs = books_legs_of(books, record)};
    for (uint32_t i = 0; from->reversed && i < record->leg_count; i++)
        told.reversed.amounts[books_account_of(books, record->legs[i].account)] = from->reversed[i];
    keep_steps(books, from, &told);
    return told;
}

static struct books_told_account told_account(const struct books *books,
                                              const struct ledger_account *from) {
    return (struct books_told_account){books_account_of(books, from->id), from->terms,
                                       from->has_balances, from->balances};
}

static struct books_answer answer_of(struct books *books, const struct ledger_reply *reply) {
    struct arena *arena = &books->arena;
    const struct books_answer answer = {
        .result = reply->result,
        .replayed = reply->replayed,
        .cause = reply->decline.cause,
        .cause_account = books_account_of(books, reply->decline.account),
        .account_count = reply->account_count,
        .transfer_count = reply->transfer_count,
        .accounts = ARENA_NEW_ARRAY(arena, struct books_told_account, reply->account_count + 1),
        .transfers = ARENA_NEW_ARRAY(arena, struct books_told_transfer, reply->transfer_count + 1)};
    for (uint32_t i = 0; i < reply->account_count; i++)
        answer.accounts[i] = told_account(books, &reply->accounts[i]);
    for (uint32_t i = 0; i < reply->transfer_count; i++)
        answer.transfers[i] = told_transfer(books, &reply->transfers[i]);
    return answer;
}

struct books_answer books_keep_reply(struct books *books, const struct ledger_request *request,
                                     const struct ledger_reply *reply) {
    struct books_answer answer = answer_of(books, reply);
    if (!reply->outcomes) return answer;
    answer.outcomes = ARENA_NEW_ARRAY(&books->arena, struct books_answer, request->transfer_count);
    for (uint32_t i = 0; i < request->transfer_count; i++)
        answer.outcomes[i] = answer_of(books, &reply->outcomes[i]);
    return answer;
}

/* ---- pages ---- */

static const struct books_told_transfer *keep_record(struct books *books,
                                                     const struct ledger_history *from) {
    if (!from) return NULL;
    struct books_told_transfer *told = arena_alloc(&books->arena, sizeof(*told));
    *told = told_transfer(books, from);
    return told;
}

static void keep_entries(struct books_call *call, const struct ledger_reply *page) {
    struct books_statement *statement = &call->statement;
    statement->is_inexact |= !page->exact;
    if (page->accounts->has_balances) statement->closing = page->accounts->balances;
    MEMORY_RESERVE(statement->entries, statement->cap, statement->count + page->entry_count);
    for (uint32_t i = 0; i < page->entry_count; i++) {
        const struct ledger_entry *entry = &page->entries[i];
        statement->entries[statement->count++] = (struct books_entry){
            .version = entry->version,
            .id = entry->kind == LEDGER_OPENING ? BOOKS_NONE
                                                : books_number_of(call->books, entry->transfer),
            .kind = entry->kind,
            .imported = entry->imported,
            .posted_change = entry->movement.posted,
            .held_change = entry->movement.held,
            .available = entry->available,
            .held = entry->held,
            .record = keep_record(call->books, entry->record)};
    }
}

uint32_t books_group_of(const struct ledger_request *request, struct slice name) {
    for (; name.len > 0; name.len--)
        for (uint32_t i = 0; i < request->name_count; i++)
            if (slice_equal(request->names[i], name)) return i;
    return BOOKS_NAMES_MAX;
}

static void keep_total(struct books_call *call, const struct ledger_total *from) {
    const uint32_t currency =
        slice_equal(from->currency, SLICE_LITERAL("USD")) ? BOOKS_USD : BOOKS_EUR;
    struct books_total *total =
        &call->report.totals[currency][books_group_of(&call->request, from->prefix)];
    total->accounts += from->accounts;
    total->debits += from->debits;
    total->credits += from->credits;
    total->held += from->held;
}

static void keep_report(struct books_call *call, const struct ledger_reply *page) {
    struct books_report *report = &call->report;
    if (report->pages++ == 0) report->at = page->at;
    report->has_drifted |= page->at != report->at;
    report->is_inexact |= !page->exact;
    MEMORY_RESERVE(report->accounts, report->account_cap,
                   report->account_count + page->account_count);
    MEMORY_RESERVE(report->transfers, report->transfer_cap,
                   report->transfer_count + page->transfer_count);
    for (uint32_t i = 0; i < page->account_count; i++)
        report->accounts[report->account_count++] = told_account(call->books, &page->accounts[i]);
    for (uint32_t i = 0; i < page->transfer_count; i++)
        report->transfers[report->transfer_count++] =
            told_transfer(call->books, &page->transfers[i]);
    for (uint32_t i = 0; i < page->total_count; i++)
        keep_total(call, &page->totals[i]);
}

void books_keep_page(struct books_call *call, const struct ledger_reply *page) {
    if (call->request.op == LEDGER_STATEMENT) keep_entries(call, page);
    if (books_call_reports(call)) keep_report(call, page);
}

void books_forget_pages(struct books_call *call) {
    memory_free(call->statement.entries);
    memory_free(call->report.accounts);
    memory_free(call->report.transfers);
    call->statement = (struct books_statement){0};
    call->report = (struct books_report){0};
}
