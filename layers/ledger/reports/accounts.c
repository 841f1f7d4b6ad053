/* A page of accounts with their balances at the report's moment, or the totals of such a page. A
 * counter that has not changed since that moment is the balance. For the others, journals tell it.
 */
#include "layers/ledger/reports/directory.h"
#include "layers/ledger/reports/journals.h"
#include "layers/ledger/rows/totals.h"

enum { AVAILABLE, HELD, COUNTERS };

struct run {
    struct ledger_directory directory;
    uint32_t next; /* the counter to look at, counted through all accounts */
};

/* ---- answers ---- */

static void answer_with_accounts(struct ledger_call *call) {
    const struct ledger_directory *directory = call->state;
    call->reply.account_count = directory->count;
    call->reply.accounts = directory->accounts;
    for (uint32_t i = 0; i < directory->count; i++)
        call->reply.exact &= directory->accounts[i].balances.exact;
    ledger_call_answer(call, LEDGER_DONE);
}

static struct slice longest_prefix(const struct ledger_request *request, struct slice id) {
    struct slice longest = SLICE_EMPTY;
    for (uint32_t i = 0; i < request->name_count; i++)
        if (request->names[i].len > longest.len && slice_has_prefix(id, request->names[i]))
            longest = request->names[i];
    return longest;
}

/* False: its amounts are too large, as only a raw write can make them. */
static bool total_of(const struct ledger_request *request, const struct ledger_account *account,
                     struct ledger_total *total) {
    txn_amount posted;
    *total = (struct ledger_total){.currency = slice_from_text(account->terms.currency),
                                   .prefix = longest_prefix(request, account->id),
                                   .decimals = account->terms.decimals,
                                   .accounts = 1,
                                   .held = account->balances.held};
    if (__builtin_add_overflow(account->balances.available, total->held, &posted)) return false;
    if (posted < 0) return !__builtin_sub_overflow((txn_amount)0, posted, &total->debits);
    total->credits = posted;
    return true;
}

/* The page ends before a sum would overflow, so a client with wider integers gets it right. */
static void answer_with_totals(struct ledger_call *call) {
    const struct ledger_directory *directory = call->state;
    struct ledger_totals totals = {0};
    for (uint32_t i = 0; i < directory->count; i++) {
        const struct ledger_account *account = &directory->accounts[i];
        struct ledger_total own;
        if (!total_of(call->request, account, &own)) {
            ledger_call_damaged(call, "amounts of", account->id);
            return;
        }
        if (!ledger_totals_add(&call->arena, &totals, &own, 1)) {
            ledger_directory_continue_at(call, i, 0);
            break;
        }
        call->reply.exact &= account->balances.exact;
    }
    call->reply.total_count = totals.count;
    call->reply.totals = totals.items;
    ledger_call_answer(call, LEDGER_DONE);
}

/* ---- balances ---- */

static void take_past(struct ledger_call *call, uint32_t counter,
                      const struct router_statement *page) {
    const struct ledger_directory *directory = call->state;
    struct ledger_balances *balances = &directory->accounts[counter / COUNTERS].balances;
    if (counter % COUNTERS == HELD)
        balances->held = page->closing.sum;
    else
        balances->available = page->closing.sum;
    balances->exact &= page->closing.exact;
    if (directory->is_new[counter / COUNTERS] && page->closing.sum != 0) balances->exact = false;
}

static void ask_if_changed(struct ledger_call *call, uint32_t counter,
                           struct ledger_journals *journals) {
    const struct ledger_directory *directory = call->state;
    const struct ledger_counter_versions *versions = &directory->versions[counter / COUNTERS];
    const bool is_held = counter % COUNTERS == HELD;
    if ((is_held ? versions->held : versions->available) <= call->reply.at) return;
    const struct slice key =
        ledger_account_key(call, is_held ? LEDGER_ROW_HELD : LEDGER_ROW_AVAILABLE,
                           directory->accounts[counter / COUNTERS].id);
    journals->items[journals->count++] = (struct ledger_journal){
        {.key = key, .until = call->reply.at, .balance_only = true}, counter};
}

static void read_past(struct ledger_call *call) {
    struct run *run = call->state;
    struct ledger_journals journals = {.snapshot = call->report->snapshot, .take = take_past};
    while (run->next < run->directory.count * COUNTERS && journals.count < LEDGER_JOURNALS_MAX)
        ask_if_changed(call, run->next++, &journals);
    if (journals.count > 0)
        ledger_read_journals(call, &journals, read_past);
    else if (call->request->op == LEDGER_TRIAL_BALANCE)
        answer_with_totals(call);
    else
        answer_with_accounts(call);
}

static void on_accounts(struct ledger_call *call) {
    const struct ledger_directory *directory = call->state;
    for (uint32_t i = 0; i < directory->count; i++) {
        struct ledger_account *account = &directory->accounts[i];
        account->has_balances = true;
        account->balances.at = call->reply.at;
        account->balances.exact = call->reply.exact && account->terms.state != LEDGER_IMPORTING;
    }
    read_past(call);
}

static void on_moment(struct ledger_call *call) {
    const struct ledger_request *request = call->request;
    (void)LEDGER_CALL_STATE(call, struct run); /* the steps find it in the call */
    if (request->op == LEDGER_LIST_ACCOUNTS && request->name_count > 0)
        ledger_directory_read_named(call, on_accounts);
    else if (request->op == LEDGER_TRIAL_BALANCE && request->limit == 0)
        ledger_directory_read(call, LEDGER_REPORT_ACCOUNTS, on_accounts);
    else
        ledger_directory_read(call, ledger_report_limit(call), on_accounts);
}

void ledger_list_accounts_begin(struct ledger_call *call) {
    ledger_directory_begin(call, on_moment);
}
