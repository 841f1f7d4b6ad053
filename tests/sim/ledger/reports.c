/* All pages of a report must show what the replay gives for one moment. A report that is not exact
 * needs a reason, and must still be right wherever no import or archive is in its way. */
#include <inttypes.h>

#include "base/numbers.h"
#include "tests/sim/ledger/archiving.h"
#include "tests/sim/ledger/history.h"

#define RULE_REPORTS "a report shows the books of one moment"

struct audit {
    const struct history *history;
    const struct books_call *call;
    const struct books_report *report;
    uint64_t from_ts, to_ts; /* each page has read a snapshot between these */
};

static void require(const struct audit *audit, bool holds, const char *flaw, uint32_t number) {
    const struct books_call *call = audit->call;
    if (holds) return;
    sim_broken(audit->history->books->sim, RULE_REPORTS,
               "call %d from %" PRIu64 " to %" PRIu64 " for %" PRIu64 " is of %" PRIu64 ": %s %u",
               call->request.op, call->asked_ts, call->told_ts, call->request.until,
               audit->report->at, flaw, number);
}

static bool exists(const struct audit *audit, uint32_t account, uint64_t ts) {
    return history_state_at(audit->history, account, ts)->terms.state != 0;
}

/* ---- reasons not to be exact ---- */

static bool ends_early(const struct audit *audit) {
    return audit->report->at < audit->call->request.until;
}

static bool is_archived_after(const struct audit *audit, uint32_t account, uint64_t moment) {
    return moment < archiving_opening_at(&audit->history->accounts[account], audit->to_ts);
}

static bool may_import(const struct audit *audit, uint32_t account) {
    const enum ledger_state state =
        history_state_at(audit->history, account, audit->from_ts)->terms.state;
    return account >= BOOKS_FIRST_IMPORTED && account < BOOKS_FIRST_GUEST &&
           (state == 0 || state == LEDGER_IMPORTING);
}

static bool has_reason(const struct audit *audit, uint64_t oldest_moment) {
    for (uint32_t account = 0; account < BOOKS_ACCOUNTS; account++)
        if (is_archived_after(audit, account, oldest_moment) || may_import(audit, account))
            return true;
    return ends_early(audit);
}

/* ---- lists of accounts ---- */

/* The account's last entry up to the report's moment, of those that were written by `ts`. */
static struct books_entry closing_entry(const struct audit *audit, uint32_t number, uint64_t ts) {
    const struct history_account *account = &audit->history->accounts[number];
    for (size_t i = account->entry_count; i-- > 0;)
        if (account->entries[i].ts <= ts && account->entries[i].entry.version <= audit->report->at)
            return account->entries[i].entry;
    return (struct books_entry){0};
}

static bool is_read_at(const struct audit *audit, const struct books_told_account *told,
                       uint64_t ts) {
    const struct ledger_terms *terms = &history_state_at(audit->history, told->number, ts)->terms;
    const struct ledger_balances *balances = &told->balances;
    const struct books_entry due = closing_entry(audit, told->number, ts);
    if (!history_same_terms(&told->terms, terms) || balances->at != audit->report->at) return false;
    if (!balances->exact && is_archived_after(audit, told->number, balances->at)) return true;
    const bool may_be_exact = terms->state != LEDGER_IMPORTING && !ends_early(audit);
    const bool may_be_sealed_between = audit->report->pages > 1 && may_import(audit, told->number);
    return (balances->exact ? may_be_exact : !may_be_exact || may_be_sealed_between) &&
           balances->available == due.available && balances->held == due.held;
}

static bool is_selected(const struct ledger_request *request, struct slice name) {
    for (uint32_t i = 0; i < request->name_count; i++)
        if (slice_equal(request->names[i], name)) return true;
    return request->name_count == 0 && slice_has_prefix(name, request->id);
}

static void judge_accounts(const struct audit *audit) {
    const struct slice *names = audit->history->books->names;
    bool is_listed[BOOKS_ACCOUNTS] = {0};
    struct slice previous = SLICE_EMPTY;
    for (size_t i = 0; i < audit->report->account_count; i++) {
        const struct books_told_account *told = &audit->report->accounts[i];
        uint64_t ts = audit->from_ts;
        while (ts <= audit->to_ts && !is_read_at(audit, told, ts))
            ts = history_next_ts(audit->history, ts);
        require(audit, ts <= audit->to_ts, "it misstates account", told->number);
        require(audit, slice_compare(previous, names[told->number]) < 0, "it misplaces account",
                told->number);
        previous = names[told->number];
        is_listed[told->number] = true;
    }
    for (uint32_t account = 0; account < BOOKS_ACCOUNTS; account++) {
        if (!is_selected(&audit->call->request, names[account]))
            require(audit, !is_listed[account], "nobody has asked for account", account);
        else if (exists(audit, account, audit->from_ts))
            require(audit, is_listed[account], "it lacks account", account);
    }
}

/* ---- trial balances ---- */

static bool is_in_doubt(const struct audit *audit, uint32_t account) {
    const bool was_imported_into = closing_entry(audit, account, audit->from_ts).version !=
                                   closing_entry(audit, account, audit->to_ts).version;
    if (!audit->report->is_inexact)
        return was_imported_into && !exists(audit, account, audit->from_ts);
    return was_imported_into || is_archived_after(audit, account, audit->report->at);
}

static void judge_total(const struct audit *audit, uint32_t currency, uint32_t group) {
    const struct books_total *told = &audit->report->totals[currency][group];
    struct books_total due = {0};
    uint64_t accounts_max = 0;
    bool has_doubt = false;
    for (uint32_t account = 0; account < BOOKS_ACCOUNTS; account++) {
        if (books_currency_of(account) != currency ||
            books_group_of(&audit->call->request, audit->history->books->names[account]) != group)
            continue;
        const struct books_entry last = closing_entry(audit, account, audit->to_ts);
        has_doubt |= is_in_doubt(audit, account);
        accounts_max += exists(audit, account, audit->to_ts);
        due.accounts += exists(audit, account, audit->from_ts);
        due.debits += history_debit(last.available + last.held);
        due.credits += history_debit(-last.available - last.held);
        due.held += last.held;
    }
    require(audit, due.accounts <= told->accounts && told->accounts <= accounts_max,
            "it miscounts the accounts of prefix", group);
    if (has_doubt) return;
    require(audit,
            due.debits == told->debits && due.credits == told->credits && due.held == told->held,
            "it has wrong sums for prefix", group);
}

static void judge_trial_balance(const struct audit *audit) {
    require(audit, !audit->report->is_inexact || has_reason(audit, audit->report->at),
            "it is inexact without a reason; pages:", audit->report->pages);
    for (uint32_t currency = 0; currency < BOOKS_CURRENCIES; currency++)
        for (uint32_t group = 0; group <= BOOKS_NAMES_MAX; group++)
            judge_total(audit, currency, group);
}

/* ---- lists of transfers ---- */

/* NULL: it is not listed. */
static const struct books_told_transfer *find_listed(const struct audit *audit, uint32_t id) {
    const struct books_told_transfer *found = NULL;
    for (size_t i = 0; i < audit->report->transfer_count; i++) {
        const struct books_told_transfer *told = &audit->report->transfers[i];
        if (audit->history->books->contents[told->content]->id != id) continue;
        require(audit, !found, "it repeats transfer", id);
        require(audit, history_tells(told, history_fate_at(audit->history, id, audit->to_ts)),
                "it misstates transfer", id);
        found = told;
    }
    return found;
}

static bool is_of_period(const struct audit *audit, const struct history_fate *fate) {
    const struct ledger_request *request = &audit->call->request;
    return fate->entered != 0 && request->after < fate->version &&
           fate->version <= audit->report->at &&
           (request->with_pending || fate->content->transfer.kind != LEDGER_PENDING);
}

static bool may_be_missing(const struct audit *audit, const struct history_fate *fate) {
    const bool is_new = fate->ts > audit->from_ts; /* so it is imported */
    for (uint32_t account = 0; account < BOOKS_ACCOUNTS; account++) {
        if (!(fate->entered >> account & 1)) continue;
        if (audit->report->is_inexact
                ? is_new || is_archived_after(audit, account, fate->version - 1)
                : !exists(audit, account, audit->from_ts))
            return true;
    }
    return false;
}

static void judge_transfers(const struct audit *audit) {
    require(audit, !audit->report->is_inexact || has_reason(audit, audit->call->request.after),
            "it is inexact without a reason; pages:", audit->report->pages);
    for (uint32_t id = 0; id < audit->history->id_count; id++) {
        const struct history_fate *fate = &audit->history->fates[id];
        if (find_listed(audit, id))
            require(audit, is_of_period(audit, fate), "nobody has asked for transfer", id);
        else if (is_of_period(audit, fate))
            require(audit, may_be_missing(audit, fate), "it lacks transfer", id);
    }
}

static void judge_pending(const struct audit *audit) {
    const uint64_t at = audit->report->at;
    for (uint32_t id = 0; id < audit->history->id_count; id++) {
        const struct history_fate *fate = &audit->history->fates[id];
        const struct books_told_transfer *told = find_listed(audit, id);
        if (history_is_open(fate, at) && books_name(&fate->legs, audit->call->subject))
            require(audit, told && history_tells_steps(told, fate, at),
                    "it lacks what remains of transfer", id);
        else
            require(audit, !told, "the account had no open transfer", id);
    }
}

/* ---- all ---- */

/* Only pending transfers need old versions, and a copy has none from before it was made. */
static bool may_refuse(const struct history *history, const struct books_call *call) {
    const uint64_t until = call->request.until;
    const uint64_t moved_ts = history->books->moved_ts;
    if (call->request.op != LEDGER_LIST_PENDING) return false;
    if (until > call->asked_ts) return true;
    if (until > 0 && moved_ts > 0 && until < history_next_ts(history, moved_ts)) return true;
    return history_state_at(history, call->subject, until > 0 ? until : call->asked_ts)
               ->terms.state == 0;
}

static bool is_of_asked_moment(const struct audit *audit) {
    const struct books_call *call = audit->call;
    const uint64_t at = audit->report->at;
    if (audit->report->has_drifted || at > call->told_ts) return false;
    if (call->request.until == 0) return at >= call->asked_ts;
    if (ends_early(audit)) return at >= call->asked_ts && audit->report->is_inexact;
    return at == call->request.until;
}

void history_judge_report(const struct history *history, const struct books_call *call) {
    static void (*const judges[])(const struct audit *) = {
        [LEDGER_LIST_ACCOUNTS] = judge_accounts,
        [LEDGER_TRIAL_BALANCE] = judge_trial_balance,
        [LEDGER_LIST_TRANSFERS] = judge_transfers,
        [LEDGER_LIST_PENDING] = judge_pending};
    const struct audit audit = {history, call, &call->report,
                                max_u64(call->asked_ts, call->report.at), call->told_ts};
    if (call->answer.result != LEDGER_DONE) {
        require(&audit, may_refuse(history, call), "it has the result", call->answer.result);
        return;
    }
    require(&audit, is_of_asked_moment(&audit),
            "it is of another moment; pages:", call->report.pages);
    judges[call->request.op](&audit);
}
