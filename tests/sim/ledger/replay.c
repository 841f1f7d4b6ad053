/* Judges one commit by the history before it. Its records and ends say which transfers it books.
 * Their contents say what all its other rows must hold. */
#include <inttypes.h>

#include "storage/mvcc.h"
#include "tests/sim/ledger/history.h"
#include "txn/journal/entry.h"

#define RULE_ZERO "each currency sums to zero"
#define RULE_BOUNDS "no transfer takes an account past a bound"
#define RULE_OUTCOME "an id has one outcome"
#define RULE_ENTRIES "every leg has exactly one entry, and every entry its transfer"
#define RULE_HELD "held amounts equal the open pending transfers"
#define RULE_ENDS "a pending transfer ends in exactly one way"
#define RULE_FROZEN "a frozen account pays nothing"
#define RULE_CLOSED "a closed account has nothing"
#define RULE_REVERSALS "reversals never exceed their transfer"
#define RULE_DECLINES "a decline was true at some moment of its call"
#define RULE_CHOSEN "chosen amounts are right at their transfer's version"
#define RULE_ASKED "a commit does what a client has asked"

#define BROKEN(commit, rule, format, ...)                                                    \
    sim_broken((commit)->history->books->sim, rule, "at %" PRIu64 ": " format, (commit)->ts, \
               __VA_ARGS__)

struct commit {
    struct history *history;
    uint64_t ts;
    struct history_state states[BOOKS_ACCOUNTS]; /* as it leaves them */
    uint32_t changed;                            /* bits, by account */
    struct ledger_record records[BOOKS_IMPORTS_MAX];
    uint32_t record_count;
    uint32_t ended, order; /* BOOKS_NONE: it has no such row */
    struct ledger_end end;
    uint32_t entries_due;
};

/* ---- its rows ---- */

static void take_record(struct commit *commit, const struct history_row *row) {
    struct ledger_record record;
    if (row->deleted || commit->record_count == BOOKS_IMPORTS_MAX ||
        !ledger_record_decode(&commit->history->arena, row->value, row->ts, &record))
        BROKEN(commit, RULE_OUTCOME, "%.*s is no record", (int)row->key.len, row->key.data);
    if (record.redacted) {
        history_take_redaction(commit->history, row, &record);
        return;
    }
    uint32_t at = commit->record_count++;
    for (; at > 0 && commit->records[at - 1].version > record.version; at--)
        commit->records[at] = commit->records[at - 1];
    commit->records[at] = record;
}

static void take_end(struct commit *commit, const struct history_row *row, struct slice hash) {
    struct history *history = commit->history;
    for (uint32_t id = 0; id < history->id_count && commit->ended == BOOKS_NONE; id++)
        if (history->fates[id].last_step &&
            slice_equal(ledger_hash(&history->arena, history->fates[id].content->transfer.id),
                        hash))
            commit->ended = id;
    if (commit->ended == BOOKS_NONE || !ledger_end_decode(row->value, row->ts, &commit->end))
        BROKEN(commit, RULE_ENDS, "%.*s ends no pending transfer", (int)row->key.len,
               row->key.data);
}

static void take_account_row(struct commit *commit, const struct history_row *row,
                             const struct ledger_key *key) {
    const uint32_t account = books_account_of(commit->history->books, key->account);
    struct history_state *state = &commit->states[account];
    txn_amount amount = 0;
    commit->changed |= 1U << account;
    if (key->row == LEDGER_ROW_TERMS ? !ledger_terms_decode(row->value, &state->terms)
                                     : !row->deleted && !txn_amount_parse(row->value, &amount))
        BROKEN(commit, RULE_ASKED, "%.*s is malformed", (int)row->key.len, row->key.data);
    if (key->row == LEDGER_ROW_AVAILABLE) state->available = amount;
    if (key->row == LEDGER_ROW_HELD) state->held = amount;
    if (key->row == LEDGER_ROW_POSTED) state->counted = amount;
}

static bool is_entry(const struct history_row *row) {
    return txn_journal_counter_of(row->key).len < row->key.len;
}

/* The rows that only serve look-ups are judged by the answers to those. */
static void take_row(struct commit *commit, const struct history_row *row) {
    struct ledger_key key;
    if (slice_has_prefix(row->key, SLICE_LITERAL(BOOKS_ORDER_PREFIX)))
        commit->order = books_number_of(commit->history->books, row->key);
    else if (!ledger_key_decode(&commit->history->arena, row->key, &key))
        BROKEN(commit, RULE_ASKED, "%.*s is no key of a ledger", (int)row->key.len, row->key.data);
    else if (key.row == LEDGER_ROW_RECORD)
        take_record(commit, row);
    else if (key.row == LEDGER_ROW_END)
        take_end(commit, row, key.hash);
    else if (key.row == LEDGER_ROW_CHANGE)
        history_take_change(commit->history, row, &key);
    else if (key.row < LEDGER_ROW_DIRECTORY && key.row != LEDGER_ROW_PENDING)
        take_account_row(commit, row, &key);
}

/* ---- its transfers ---- */

static const struct books_entry *newest_entry(const struct history_account *account) {
    static const struct books_entry none;
    return account->entry_count > 0 ? &account->entries[account->entry_count - 1].entry : &none;
}

/* `due` has all but the balances. */
static void expect_entry(struct commit *commit, uint32_t number, struct history_entry due) {
    struct history_account *account = &commit->history->accounts[number];
    const struct books_entry before = *newest_entry(account);
    struct books_entry *entry = &due.entry;
    if (entry->posted_change == 0 && entry->held_change == 0) return;
    if (entry->version <= before.version)
        BROKEN(commit, RULE_ENTRIES, "t%u is not account %u's newest", entry->id, number);
    entry->available = before.available + entry->posted_change - entry->held_change;
    entry->held = before.held + entry->held_change;
    MEMORY_RESERVE(account->entries, account->entry_cap, account->entry_count + 1);
    account->entries[account->entry_count++] = due;
    if (entry->kind <= LEDGER_REVERSAL) commit->history->fates[entry->id].entered |= 1U << number;
    commit->entries_due += entry->held_change != 0 ? 2 : 1;
}

static const char *rule_against(enum ledger_kind kind, enum ledger_cause cause) {
    if (cause == LEDGER_CAUSE_INSUFFICIENT_FUNDS || cause == LEDGER_CAUSE_OVER_CEILING)
        return RULE_BOUNDS;
    if (cause == LEDGER_CAUSE_FROZEN) return RULE_FROZEN;
    if (cause == LEDGER_CAUSE_CLOSED) return RULE_CLOSED;
    if (cause < LEDGER_CAUSE_NO_TRANSFER || cause > LEDGER_CAUSE_EXCEEDS_ORIGINAL)
        return RULE_ASKED;
    return kind == LEDGER_REVERSAL ? RULE_REVERSALS : RULE_ENDS;
}

static void require_consent(const struct commit *commit, const struct books_content *content,
                            const struct history_verdict *verdict) {
    for (uint32_t account = 0; account <= BOOKS_ACCOUNTS; account++) {
        if (verdict->causes[account] == 0) continue;
        const enum ledger_cause cause = (enum ledger_cause)__builtin_ctz(verdict->causes[account]);
        BROKEN(commit, rule_against(content->transfer.kind, cause),
               "t%u is done despite %s of account %u", content->id, ledger_cause_name(cause),
               account);
    }
    if (verdict->is_ambiguous)
        BROKEN(commit, RULE_REVERSALS, "t%u names several postings", content->id);
    if (verdict->is_unbalanced) BROKEN(commit, RULE_ZERO, "t%u does not balance", content->id);
}

/* The step explains the commit's end row. */
static void book_step(struct commit *commit, const struct history_fate *fate,
                      const struct books_legs *rest) {
    const struct books_content *content = fate->content;
    struct history_fate *pending = &commit->history->fates[content->of];
    history_take_step(commit->history, pending, fate, rest);
    const bool is_open = history_is_open(pending, commit->ts);
    if (commit->ended != content->of ||
        commit->end.kind != (is_open ? LEDGER_PENDING : pending->end) ||
        !slice_equal(commit->end.posting, is_open ? SLICE_EMPTY : content->transfer.id))
        BROKEN(commit, RULE_ENDS, "t%u leaves t%u with a wrong end", content->id, content->of);
    commit->ended = BOOKS_NONE;
}

static void book(struct commit *commit, struct history_fate *fate) {
    const struct books_content *content = fate->content;
    const uint64_t date_ms = content->transfer.time_ms;
    const struct history_verdict verdict =
        history_verdict_at(commit->history, content, commit->ts - 1);
    if (content->has_choices && !history_same_amounts(&fate->legs, &verdict.legs))
        BROKEN(commit, RULE_CHOSEN, "t%u has others", content->id);
    require_consent(commit, content, &verdict);
    if (date_ms > 0)
        history_require_open_call(commit->history, LEDGER_IMPORT, content->id, commit->ts);
    if (!history_same_amounts(&fate->legs, &verdict.legs) ||
        (fate->deadline_ms > 0) != (content->transfer.timeout_ms > 0) ||
        commit->order != content->order ||
        (date_ms > 0 ? fate->version >> MVCC_TS_COUNTER_BITS != date_ms
                     : fate->version != commit->ts))
        BROKEN(commit, RULE_ASKED, "t%u has other legs, operations or a wrong date", content->id);
    commit->order = BOOKS_NONE;
    if (content->order != BOOKS_NONE) commit->history->order_ts[content->order] = commit->ts;
    fate->original = verdict.original;
    for (uint32_t account = 0; account < BOOKS_ACCOUNTS; account++)
        expect_entry(commit, account,
                     (struct history_entry){{fate->version, content->id, content->transfer.kind,
                                             date_ms > 0, verdict.posted_change.amounts[account],
                                             verdict.held_change.amounts[account]},
                                            commit->ts,
                                            date_ms});
    if (books_is_step(content))
        book_step(commit, fate, &verdict.rest);
    else if (content->transfer.kind == LEDGER_PENDING)
        history_take_step(commit->history, fate, fate, &verdict.legs);
}

static void decide(struct commit *commit, const struct ledger_record *record) {
    const struct books *books = commit->history->books;
    const struct books_content *content = books->contents[books_number_of(books, record->data)];
    struct history_fate *fate = &commit->history->fates[content->id];
    if (fate->content || !slice_equal(record->id, content->transfer.id))
        BROKEN(commit, RULE_OUTCOME, "t%u has a second record", content->id);
    *fate =
        (struct history_fate){.content = content,
                              .ts = commit->ts,
                              .version = record->version,
                              .deadline_ms = record->kind == LEDGER_PENDING ? record->moment_ms : 0,
                              .cause = record->decline.cause,
                              .cause_account = books_account_of(books, record->decline.account),
                              .legs = books_legs_of(books, record),
                              .original = BOOKS_NONE};
    if (fate->cause == LEDGER_CAUSE_NONE)
        book(commit, fate);
    else if (!history_objects(commit->history, content, fate->cause, fate->cause_account,
                              content->asked_ts, commit->ts - 1))
        BROKEN(commit, RULE_DECLINES, "the %s t%u is declined for %s of account %u",
               ledger_kind_name(record->kind), content->id, ledger_cause_name(fate->cause),
               fate->cause_account);
}

static bool was_voided(const struct books *books, uint32_t id) {
    for (size_t i = 0; i < books->call_count; i++)
        if (books->calls[i]->request.op == LEDGER_VOID_TRANSFER && books->calls[i]->subject == id)
            return true;
    return false;
}

static void end_pending(struct commit *commit) {
    struct history *history = commit->history;
    struct history_fate *fate = &history->fates[commit->ended];
    const struct history_step *last = fate->last_step;
    if (fate->end_ts > 0 || (commit->end.kind != LEDGER_VOID && commit->end.kind != LEDGER_EXPIRY))
        BROKEN(commit, RULE_ENDS, "t%u ends twice, or lacks a step's record", commit->ended);
    fate->end = commit->end.kind;
    fate->end_ts = commit->ts;
    if (fate->end == LEDGER_VOID && !was_voided(history->books, commit->ended))
        BROKEN(commit, RULE_ASKED, "nobody has voided t%u", commit->ended);
    if (fate->end == LEDGER_VOID)
        history_require_open_call(history, LEDGER_VOID_TRANSFER, commit->ended, commit->ts);
    if (fate->end == LEDGER_EXPIRY &&
        (last->deadline_ms == 0 || last->deadline_ms > commit->ts >> MVCC_TS_COUNTER_BITS))
        BROKEN(commit, "no pending transfer expires before its deadline", "t%u", commit->ended);
    if (fate->end == LEDGER_EXPIRY &&
        history->books->contents[commit->ended]->expiry_sent_ms < last->earliest_expiry_ms)
        BROKEN(commit, HISTORY_RULE_EARLY, "t%u", commit->ended);
    for (uint32_t account = 0; account < BOOKS_ACCOUNTS; account++)
        expect_entry(
            commit, account,
            (struct history_entry){{commit->ts, commit->ended, fate->end,
                                    .held_change = -history_debit(last->rest.amounts[account])},
                                   commit->ts});
}

/* ---- its accounts ---- */

static bool was_asked(const struct books *books, uint32_t account,
                      const struct ledger_terms *before, const struct ledger_terms *after) {
    const enum ledger_op op = before->state == 0 ? LEDGER_OPEN_ACCOUNT : LEDGER_UPDATE_ACCOUNT;
    for (size_t i = 0; i < books->call_count; i++) {
        const struct ledger_request *request = &books->calls[i]->request;
        if (request->op != op || books->calls[i]->subject != account) continue;
        const struct ledger_terms asked = before->state == 0
                                              ? request->change.terms
                                              : history_changed_terms(*before, &request->change);
        if (history_same_terms(&asked, after)) return true;
    }
    return false;
}

static txn_amount set_aside(const struct commit *commit, uint32_t account) {
    const struct history *history = commit->history;
    txn_amount sum = 0;
    for (uint32_t id = 0; id < history->id_count; id++)
        if (history_is_open(&history->fates[id], commit->ts))
            sum += history_debit(history->fates[id].last_step->rest.amounts[account]);
    return sum;
}

static void check_account(struct commit *commit, uint32_t number) {
    struct history_account *account = &commit->history->accounts[number];
    const struct ledger_terms before = account->states[account->state_count - 1].terms;
    const struct history_state *state = &commit->states[number];
    const bool has_changed = (commit->changed >> number & 1) != 0;
    if (state->held != (has_changed ? set_aside(commit, number) : newest_entry(account)->held))
        BROKEN(commit, RULE_HELD, "account %u", number);
    if (state->available != newest_entry(account)->available)
        BROKEN(commit, RULE_ENTRIES, "account %u has another balance than its legs", number);
    if (!has_changed) return;
    if ((state->terms.state == LEDGER_CLOSED && (state->available != 0 || state->held != 0)) ||
        (before.state == LEDGER_CLOSED && state->terms.state != LEDGER_CLOSED))
        BROKEN(commit, RULE_CLOSED, "account %u", number);
    if (state->terms.ceiling.is_set && state->counted != state->available + state->held)
        BROKEN(commit, "a ceiling bounds the posted amount", "account %u counts another", number);
    if (!history_same_terms(&before, &state->terms) &&
        !was_asked(commit->history->books, number, &before, &state->terms))
        BROKEN(commit, RULE_ASKED, "nobody wants these terms for account %u", number);
    history_require_change(commit->history, number, &state->terms, commit->ts);
    MEMORY_RESERVE(account->states, account->state_cap, account->state_count + 1);
    account->states[account->state_count] = *state;
    account->states[account->state_count++].ts = commit->ts;
}

static void check_sums(const struct commit *commit) {
    txn_amount sums[2] = {0};
    for (uint32_t account = 0; account < BOOKS_ACCOUNTS; account++)
        sums[account < BOOKS_WORLD] +=
            commit->states[account].available + commit->states[account].held;
    if (sums[0] != 0 || sums[1] != 0) BROKEN(commit, RULE_ZERO, "%s", sums[0] ? "EUR" : "USD");
}

/* ---- its entries ---- */

static bool shows(const struct commit *commit, const struct txn_journal_entry *got, bool is_of_held,
                  const struct books_entry *due) {
    const txn_amount delta = is_of_held ? due->held_change : due->posted_change - due->held_change;
    struct ledger_note note;
    return got->name.version == due->version && got->name.position == 0 && got->delta == delta &&
           got->sum == (is_of_held ? due->held : due->available) && (!is_of_held || delta != 0) &&
           got->origin == (due->imported ? TXN_JOURNAL_IMPORTED : TXN_JOURNAL_ADDED) &&
           ledger_note_decode(got->note, &note) && note.kind == due->kind &&
           note.held == due->held_change &&
           books_number_of(commit->history->books, note.transfer) == due->id;
}

static bool is_due(const struct commit *commit, const struct history_row *row) {
    struct history *history = commit->history;
    struct txn_journal_entry got;
    struct slice counter;
    struct ledger_key key;
    if (row->deleted || !txn_journal_key_parse(row->key, &counter, &got.name) ||
        !txn_journal_value_decode(row->value, &got) ||
        !ledger_key_decode(&history->arena, counter, &key) ||
        (key.row != LEDGER_ROW_AVAILABLE && key.row != LEDGER_ROW_HELD))
        return false;
    const struct history_account *account =
        &history->accounts[books_account_of(history->books, key.account)];
    for (size_t i = account->entry_count; i-- > 0 && account->entries[i].ts == commit->ts;)
        if (shows(commit, &got, key.row == LEDGER_ROW_HELD, &account->entries[i].entry))
            return true;
    return false;
}

static void check_entries(const struct commit *commit, const struct history_row *rows,
                          size_t count) {
    uint32_t found = 0;
    for (const struct history_row *row = rows; row < rows + count; row++) {
        if (!is_entry(row)) continue;
        if (!is_due(commit, row))
            BROKEN(commit, RULE_ENTRIES, "%s has '%.*s'", row->key.data, (int)row->value.len,
                   row->value.data);
        found++;
    }
    if (found != commit->entries_due)
        BROKEN(commit, RULE_ENTRIES, "%u of %u entries are there", found, commit->entries_due);
}

void history_replay(struct history *history, const struct history_row *rows, size_t count) {
    struct commit commit = {history, rows->ts, .ended = BOOKS_NONE, .order = BOOKS_NONE};
    for (uint32_t account = 0; account < BOOKS_ACCOUNTS; account++)
        commit.states[account] = *history_state_at(history, account, commit.ts);
    for (size_t i = 0; i < count; i++)
        if (!is_entry(&rows[i])) take_row(&commit, &rows[i]);
    check_sums(&commit);
    for (uint32_t i = 0; i < commit.record_count; i++)
        decide(&commit, &commit.records[i]);
    if (commit.ended != BOOKS_NONE) end_pending(&commit);
    if (commit.order != BOOKS_NONE)
        BROKEN(&commit, RULE_ASKED, "order %u comes without its transfer", commit.order);
    for (uint32_t account = 0; account < BOOKS_ACCOUNTS; account++)
        check_account(&commit, account);
    check_entries(&commit, rows, count);
}
