/* Judges when calls with a change id take effect, and what histories and redactions leave. */
#include <inttypes.h>

#include "tests/sim/ledger/history.h"

#define RULE_ONCE "a change id takes effect once, and never after its final answer"
#define RULE_HISTORY "an account's history has its changes in order"
#define RULE_REDACTION "a redaction removes only the data of its account's transfers"

#define BROKEN(history, ts, rule, format, ...) \
    sim_broken((history)->books->sim, rule, "at %" PRIu64 ": " format, ts, __VA_ARGS__)

/* ---- change ids ---- */

static bool may_take_effect(const struct books_call *call, uint64_t ts) {
    if (call->request.change_id.len == 0 || call->answer.result == 0) return true;
    for (uint32_t i = 0; call->answer.outcomes && i < call->request.transfer_count; i++)
        if (call->answer.outcomes[i].result != LEDGER_DONE) return false;
    return call->answer.result == LEDGER_DONE && ts <= call->told_ts;
}

static void take_id(struct history *history, struct slice id, uint64_t ts) {
    const struct books *books = history->books;
    size_t at = 0;
    while (at < books->call_count && !slice_equal(books->calls[at]->request.change_id, id))
        at++;
    if (at == books->call_count || history->has_changed[at] ||
        !may_take_effect(books->calls[at], ts))
        BROKEN(history, ts, RULE_ONCE, "%.*s", (int)id.len, (const char *)id.data);
    history->has_changed[at] = true;
}

void history_require_open_call(const struct history *history, enum ledger_op op, uint32_t id,
                               uint64_t ts) {
    for (size_t i = 0; i < history->books->call_count; i++) {
        const struct books_call *call = history->books->calls[i];
        const uint32_t ids = op == LEDGER_IMPORT ? call->request.transfer_count : 1;
        if (call->request.op == op && call->subject <= id && id < call->subject + ids &&
            may_take_effect(call, ts))
            return;
    }
    BROKEN(history, ts, RULE_ONCE, "call %d about t%u", op, id);
}

/* ---- histories ---- */

void history_take_change(struct history *history, const struct history_row *row,
                         const struct ledger_key *key) {
    const uint32_t number = books_account_of(history->books, key->account);
    struct history_account *account = &history->accounts[number];
    struct ledger_change_record change;
    if (!ledger_change_decode(row->value, row->ts, &change) || change.version != row->ts ||
        (account->changed_ts > 0 && key->place <= account->place))
        BROKEN(history, row->ts, RULE_HISTORY, "account %u has a misplaced line", number);
    account->changed_ts = row->ts;
    account->place = key->place;
    account->recorded = change.terms;
    if (change.what & LEDGER_CHANGED_REDACTED) account->redacted_place = key->place;
    if (change.id.len > 0) take_id(history, change.id, row->ts);
}

void history_require_change(const struct history *history, uint32_t account,
                            const struct ledger_terms *terms, uint64_t ts) {
    if (!history_same_terms(&history->accounts[account].recorded, terms))
        BROKEN(history, ts, RULE_HISTORY, "it lacks the terms of account %u", account);
}

/* ---- redactions ---- */

static bool is_of_account(const struct history *history, const struct history_fate *fate,
                          uint32_t account, uint64_t ts) {
    const uint32_t of = fate->content->of;
    const struct history_fate *original =
        of != BOOKS_NONE ? history_fate_at(history, of, ts) : NULL;
    return books_name(&fate->legs, account) || (original && books_name(&original->legs, account));
}

static bool has_lost_only_data(struct history *history, const struct history_row *row) {
    const struct history_row *first = history->rows;
    struct ledger_record record;
    while (!slice_equal(first->key, row->key))
        first++;
    if (!ledger_record_decode(&history->arena, first->value, first->ts, &record)) return false;
    record.data = SLICE_EMPTY;
    record.redacted = true;
    return slice_equal(ledger_record_encode(&history->arena, &record), row->value);
}

void history_take_redaction(struct history *history, const struct history_row *row,
                            const struct ledger_record *record) {
    const uint32_t id = books_number_of(history->books, record->id);
    struct history_fate *fate = &history->fates[id];
    bool is_asked = false;
    for (uint32_t account = 0; fate->content && account < BOOKS_ACCOUNTS; account++)
        is_asked |= fate->version <= history->accounts[account].redacted_place &&
                    is_of_account(history, fate, account, row->ts);
    if (!is_asked || fate->redacted_ts > 0 || !has_lost_only_data(history, row))
        BROKEN(history, row->ts, RULE_REDACTION, "t%u", id);
    fate->redacted_ts = row->ts;
}

bool history_is_redacted(const struct history *history, const struct books_call *call,
                         uint64_t ts) {
    for (uint32_t id = 0; id < history->id_count; id++) {
        const struct history_fate *fate = history_fate_at(history, id, call->asked_ts);
        if (fate && is_of_account(history, fate, call->subject, call->asked_ts) &&
            (fate->redacted_ts == 0 || fate->redacted_ts > ts))
            return false;
    }
    return true;
}
