/* Keeps what a reply says, with numbers in place of names. */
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

static struct books_told_transfer told_transfer(const struct books *books,
                                                const struct ledger_history *from) {
    const struct ledger_record *record = &from->record;
    struct books_told_transfer told = {.content = books_content_of(books, record),
                                       .state = ledger_history_state(from),
                                       .version = record->version,
                                       .ended_at = from->end ? from->end->version : 0,
                                       .reversal_count = from->reversal_count,
                                       .legs = books_legs_of(books, record)};
    for (uint32_t i = 0; from->reversed && i < record->leg_count; i++)
        told.reversed.amounts[books_account_of(books, record->legs[i].account)] = from->reversed[i];
    return told;
}

static struct books_answer answer_of(struct books *books, const struct ledger_reply *reply) {
    struct arena *arena = &books->arena;
    const struct books_answer answer = {
        .result = reply->result,
        .replayed = reply->replayed,
        .has_more = reply->cursor.len > 0,
        .cause = reply->decline.cause,
        .cause_account = books_account_of(books, reply->decline.account),
        .account_count = reply->account_count,
        .transfer_count = reply->transfer_count,
        .accounts = ARENA_NEW_ARRAY(arena, struct books_told_account, reply->account_count + 1),
        .transfers = ARENA_NEW_ARRAY(arena, struct books_told_transfer, reply->transfer_count + 1)};
    for (uint32_t i = 0; i < reply->account_count; i++) {
        const struct ledger_account *account = &reply->accounts[i];
        answer.accounts[i] =
            (struct books_told_account){books_account_of(books, account->id), account->terms,
                                        account->has_balances, account->balances};
    }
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

void books_keep_page(struct books_call *call, const struct ledger_reply *page) {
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
            .held = entry->held};
    }
}
