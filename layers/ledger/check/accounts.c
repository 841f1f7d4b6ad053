/* Checks the rows of accounts: terms, counters, journals and the directory. */
#include <inttypes.h>

#include "base/memory.h"
#include "layers/ledger/check/pass.h"

static const struct {
    enum ledger_row row;
    const char *name;
} journals[LEDGER_JOURNALS] = {{LEDGER_ROW_AVAILABLE, "available"}, {LEDGER_ROW_HELD, "held"}};

static size_t journal_of(enum ledger_row row) {
    return row == LEDGER_ROW_HELD ? LEDGER_JOURNAL_HELD : LEDGER_JOURNAL_AVAILABLE;
}

static struct ledger_finding
at_key(enum ledger_damage damage, const struct ledger_checked_account *account, struct slice key) {
    return (struct ledger_finding){damage, account->node.key, .key = key};
}

static struct ledger_finding at_row(struct ledger_pass *pass, enum ledger_damage damage,
                                    const struct ledger_checked_account *account,
                                    enum ledger_row row) {
    const struct ledger_key key = {.row = row, .account = account->node.key};
    return at_key(damage, account, ledger_pass_key(pass, key));
}

static txn_amount posted_of(const struct ledger_checked_account *account) {
    return ledger_wrapping_add(account->journals[LEDGER_JOURNAL_AVAILABLE].counter,
                               account->journals[LEDGER_JOURNAL_HELD].counter);
}

/* ---- gaps ---- */

/* The rule of router/statement.c. `older` is NULL at the beginning of the journal. */
static bool has_gap(const struct ledger_journal_link *link, const struct txn_journal_entry *older) {
    if (!older) return link->version != 0 || link->sum != 0;
    if (link->newer.position > 0 && link->newer.position != older->name.position + 1) return true;
    if (older->origin == TXN_JOURNAL_ADDED && link->version != older->name.version) return true;
    return link->sum != older->sum;
}

static void check_link(struct ledger_pass *pass, size_t journal,
                       const struct txn_journal_entry *older) {
    const struct ledger_journal_link *link = &pass->account_rows.links[journal];
    if (link->is_broken || !has_gap(link, older)) return;
    const enum ledger_damage damage =
        link->sum == (older ? older->sum : 0) ? LEDGER_DAMAGE_GAP : LEDGER_DAMAGE_WRONG_AMOUNT;
    struct ledger_finding finding =
        at_row(pass, damage, pass->account_rows.account, journals[journal].row);
    const bool is_counter = link->newer.version == 0;
    if (!is_counter) finding.key = txn_journal_key(&pass->scratch, finding.key, link->newer);
    ledger_pass_report(
        pass, finding, "%s `%s` %s %s of version %" PRIu64 ", but %s %s of version %" PRIu64,
        is_counter ? "the counter" : "this entry of", journals[journal].name,
        is_counter ? "is" : "follows", ledger_pass_digits(pass, link->sum), link->version,
        is_counter ? "its entries end at" : "the entries before it end at",
        ledger_pass_digits(pass, older ? older->sum : 0), older ? older->name.version : 0);
}

/* ---- an account's group of rows ---- */

static void check_amounts_against_terms(struct ledger_pass *pass) {
    const struct ledger_account_rows *rows = &pass->account_rows;
    const struct ledger_checked_account *account = rows->account;
    const struct ledger_terms *terms = &account->terms;
    const txn_amount available = account->journals[LEDGER_JOURNAL_AVAILABLE].counter;
    const txn_amount held = account->journals[LEDGER_JOURNAL_HELD].counter;
    if (terms->ceiling.is_set && rows->posted != posted_of(account))
        ledger_pass_report(
            pass, at_row(pass, LEDGER_DAMAGE_WRONG_AMOUNT, account, LEDGER_ROW_POSTED),
            "the counter `posted` is %s, but `available` and `held` sum to %s",
            ledger_pass_digits(pass, rows->posted), ledger_pass_digits(pass, posted_of(account)));
    if (terms->state == LEDGER_CLOSED && (available != 0 || held != 0))
        ledger_pass_report(pass,
                           at_row(pass, LEDGER_DAMAGE_BROKEN_TERMS, account, LEDGER_ROW_TERMS),
                           "the account is closed, but has %s available and %s held",
                           ledger_pass_digits(pass, available), ledger_pass_digits(pass, held));
    if (terms->state == LEDGER_IMPORTING && terms->imported_version != rows->newest_version)
        ledger_pass_report(pass,
                           at_row(pass, LEDGER_DAMAGE_BROKEN_TERMS, account, LEDGER_ROW_TERMS),
                           "the account's import has reached version %" PRIu64
                           ", but its entries end at version %" PRIu64,
                           terms->imported_version, rows->newest_version);
}

static void leave_account(struct ledger_pass *pass) {
    const struct ledger_checked_account *account = pass->account_rows.account;
    if (!account) return;
    for (size_t journal = 0; journal < LEDGER_JOURNALS; journal++)
        if (account->journals[journal].opening_version == 0) check_link(pass, journal, NULL);
    if (account->has_terms) check_amounts_against_terms(pass);
    pass->account_rows = (struct ledger_account_rows){0};
}

struct ledger_checked_account *ledger_pass_find_account(const struct ledger_pass *pass,
                                                        struct slice id) {
    struct bytesmap_node *node = bytesmap_get(&pass->by_id, id);
    return node ? CONTAINER_OF(node, struct ledger_checked_account, node) : NULL;
}

static struct ledger_checked_account *find_or_add(struct ledger_pass *pass, struct slice id) {
    struct ledger_checked_account *account = ledger_pass_find_account(pass, id);
    if (account) return account;
    account = arena_alloc(&pass->arena, sizeof(*account));
    *account = (struct ledger_checked_account){0};
    bytesmap_put(&pass->by_id, &account->node, arena_copy(&pass->arena, id));
    list_push_back(&pass->accounts, &account->link);
    pass->summary.accounts++;
    return account;
}

static struct ledger_checked_account *enter_account(struct ledger_pass *pass, struct slice id) {
    struct ledger_account_rows *rows = &pass->account_rows;
    if (rows->account && slice_equal(rows->account->node.key, id)) return rows->account;
    leave_account(pass);
    rows->account = find_or_add(pass, id);
    return rows->account;
}

static void take_terms(struct ledger_pass *pass, struct ledger_checked_account *account,
                       const struct range_row *row) {
    account->terms_version = row->version;
    account->has_terms = ledger_terms_decode(row->value, &account->terms);
    if (!account->has_terms)
        ledger_pass_report(pass, at_key(LEDGER_DAMAGE_MALFORMED, account, row->key),
                           "the terms cannot be read");
    pass->summary.importing += account->terms.state == LEDGER_IMPORTING;
}

static bool take_number(struct ledger_pass *pass, const struct range_row *row,
                        txn_amount *ret_amount) {
    if (txn_amount_parse(row->value, ret_amount)) return true;
    ledger_pass_report(pass, at_key(LEDGER_DAMAGE_MALFORMED, pass->account_rows.account, row->key),
                       "the counter is not a number");
    return false;
}

static void take_counter(struct ledger_pass *pass, size_t journal, const struct range_row *row) {
    struct ledger_journal_link *link = &pass->account_rows.links[journal];
    link->version = row->version;
    link->is_broken = !take_number(pass, row, &link->sum);
    pass->account_rows.account->journals[journal].counter = link->sum;
}

static void take_posted(struct ledger_pass *pass, const struct range_row *row) {
    const struct ledger_checked_account *account = pass->account_rows.account;
    if (take_number(pass, row, &pass->account_rows.posted) && account->has_terms &&
        !account->terms.counts_posted)
        ledger_pass_report(pass, at_key(LEDGER_DAMAGE_UNEXPECTED, account, row->key),
                           "the account has a counter `posted`, but no ceiling");
}

static void take_directory_row(struct ledger_pass *pass, struct ledger_checked_account *account,
                               const struct range_row *row) {
    account->is_listed = true;
    if (row->value.len > LEDGER_DATA_BYTES_MAX)
        ledger_pass_report(pass, at_key(LEDGER_DAMAGE_MALFORMED, account, row->key),
                           "the account's data has more than %u bytes", LEDGER_DATA_BYTES_MAX);
}

static void take_change(struct ledger_pass *pass, uint64_t place, const struct range_row *row) {
    const struct ledger_checked_account *account = pass->account_rows.account;
    struct ledger_change_record change;
    if (!ledger_change_decode(row->value, row->version, &change) || change.version > row->version ||
        change.version < place || (place == 0) != (change.what == LEDGER_CHANGED_OPENED))
        ledger_pass_report(pass, at_key(LEDGER_DAMAGE_MALFORMED, account, row->key),
                           "the row is no change of an account");
}

void ledger_pass_account_row(struct ledger_pass *pass, const struct ledger_key *key,
                             const struct range_row *row) {
    if (key->row == LEDGER_ROW_DIRECTORY) {
        leave_account(pass);
        take_directory_row(pass, find_or_add(pass, key->account), row);
        return;
    }
    struct ledger_checked_account *account = enter_account(pass, key->account);
    if (key->row == LEDGER_ROW_TERMS)
        take_terms(pass, account, row);
    else if (key->row == LEDGER_ROW_POSTED)
        take_posted(pass, row);
    else if (key->row == LEDGER_ROW_CHANGE)
        take_change(pass, key->place, row);
    else
        take_counter(pass, journal_of(key->row), row);
}

/* ---- entries ---- */

/* Only the present terms are known, so only an entry that is newer can break them. NULL: it does
 * not. A frozen account's pending transfers can still be voided, but not posted. */
static const char *broken_rule(const struct ledger_checked_account *account,
                               const struct txn_journal_entry *entry,
                               const struct ledger_note *note) {
    const struct ledger_terms *terms = &account->terms;
    const bool pays = entry->delta < 0 || ledger_wrapping_add(entry->delta, note->held) < 0;
    if (!account->has_terms || entry->name.version <= account->terms_version) return NULL;
    if (terms->state == LEDGER_CLOSED) return "the entry was made after the account had closed";
    if (terms->state == LEDGER_FROZEN && pays) return "the account has paid while it was frozen";
    if (terms->floor.is_set && entry->delta < 0 && entry->sum < terms->floor.amount)
        return "the entry has taken the account below its floor";
    return NULL;
}

static void take_movement(struct ledger_pass *pass, size_t journal,
                          const struct txn_journal_entry *entry, const struct ledger_note *note,
                          const struct range_row *row) {
    const struct ledger_checked_account *account = pass->account_rows.account;
    struct ledger_finding finding = {LEDGER_DAMAGE_REWRITTEN, account->node.key, note->transfer,
                                     row->key};
    if (entry->origin == TXN_JOURNAL_ADDED && row->version != entry->name.version)
        ledger_pass_report(pass, finding,
                           "the entry of version %" PRIu64 " was written at version %" PRIu64,
                           entry->name.version, row->version);
    const char *rule =
        journal == LEDGER_JOURNAL_AVAILABLE ? broken_rule(account, entry, note) : NULL;
    finding.damage = LEDGER_DAMAGE_BROKEN_TERMS;
    if (rule && account->terms.state == LEDGER_CLOSED)
        ledger_pass_report(pass, finding, "%s", rule);
    else if (rule)
        ledger_pass_note_breach(pass, &finding, rule);
    const struct ledger_fact fact = {.row = journals[journal].row,
                                     .account = account->node.key,
                                     .transfer = note->transfer,
                                     .kind = note->kind,
                                     .version = entry->name.version,
                                     .amount = entry->delta,
                                     .held = note->held};
    ledger_facts_add(pass->facts, &fact, 1);
}

static bool decode_entry(const struct range_row *row, struct txn_journal_entry *entry,
                         struct ledger_note *ret_note) {
    if (!txn_journal_value_decode(row->value, entry) || entry->name.version == 0 ||
        entry->name.version > row->version)
        return false;
    if (entry->origin == TXN_JOURNAL_OPENING)
        return entry->delta == entry->sum && entry->previous == 0;
    return ledger_note_decode(entry->note, ret_note);
}

void ledger_pass_entry(struct ledger_pass *pass, const struct ledger_key *counter,
                       struct txn_journal_name name, const struct range_row *row) {
    struct ledger_checked_account *account = enter_account(pass, counter->account);
    struct ledger_account_rows *rows = &pass->account_rows;
    const size_t journal = journal_of(counter->row);
    struct txn_journal_entry entry = {.name = name};
    struct ledger_note note;
    /* Readers verify a journal's pointer, so a wrong one does no harm. */
    if (name.version == 0 && txn_journal_name_parse(row->value, &(struct txn_journal_name){0}))
        return;
    if (account->journals[journal].opening_version > 0) {
        pass->summary.leftovers++;
        return;
    }
    pass->summary.entries++;
    if (journal == LEDGER_JOURNAL_AVAILABLE && rows->newest_version == 0)
        rows->newest_version = name.version;
    if (!decode_entry(row, &entry, &note)) {
        ledger_pass_report(pass, at_key(LEDGER_DAMAGE_MALFORMED, account, row->key),
                           "the row is no entry of a ledger");
        rows->links[journal].is_broken = true;
        return;
    }
    check_link(pass, journal, &entry);
    rows->links[journal] = (struct ledger_journal_link){
        .version = entry.previous, .sum = entry.sum - entry.delta, .newer = name};
    if (entry.origin != TXN_JOURNAL_OPENING) {
        take_movement(pass, journal, &entry, &note, row);
        return;
    }
    account->journals[journal].opening_version = name.version;
    account->journals[journal].opening_sum = entry.sum;
    pass->summary.archived++;
}

/* ---- after the last row ---- */

static void check_sums(struct ledger_pass *pass, const struct ledger_checked_account *account) {
    const txn_amount held = account->journals[LEDGER_JOURNAL_HELD].counter;
    if (held != account->pending_sum)
        ledger_pass_report(pass, at_row(pass, LEDGER_DAMAGE_WRONG_AMOUNT, account, LEDGER_ROW_HELD),
                           "%s is held, but the open pending transfers have set aside %s",
                           ledger_pass_digits(pass, held),
                           ledger_pass_digits(pass, account->pending_sum));
    for (size_t i = 0; i < LEDGER_JOURNALS; i++) {
        const struct ledger_checked_journal *journal = &account->journals[i];
        if (journal->opening_sum == journal->archived_sum) continue;
        ledger_pass_report(pass, at_key(LEDGER_DAMAGE_WRONG_AMOUNT, account, SLICE_EMPTY),
                           "the opening entry of `%s` is %s, but the transfers up to its version "
                           "%" PRIu64 " sum to %s",
                           journals[i].name, ledger_pass_digits(pass, journal->opening_sum),
                           journal->opening_version,
                           ledger_pass_digits(pass, journal->archived_sum));
    }
}

static void check_presence(struct ledger_pass *pass, const struct ledger_checked_account *account) {
    if (account->terms_version == 0)
        ledger_pass_report(pass, at_row(pass, LEDGER_DAMAGE_MISSING, account, LEDGER_ROW_TERMS),
                           "the account has rows, but no terms");
    else if (!account->is_listed)
        ledger_pass_report(pass, at_row(pass, LEDGER_DAMAGE_MISSING, account, LEDGER_ROW_DIRECTORY),
                           "the directory of accounts lacks it");
}

struct numbered_currency {
    struct bytesmap_node node;
    size_t number;
};

static struct ledger_check_currency *currency_of(struct ledger_pass *pass, struct bytesmap *by_name,
                                                 const struct ledger_terms *terms) {
    uint8_t name[1 + LEDGER_CURRENCY_BYTES_MAX] = {terms->decimals};
    memcpy(name + 1, terms->currency, LEDGER_CURRENCY_BYTES_MAX);
    const struct slice key = slice_make(name, sizeof(name));
    struct bytesmap_node *node = bytesmap_get(by_name, key);
    if (node) return &pass->currencies[CONTAINER_OF(node, struct numbered_currency, node)->number];
    struct numbered_currency *added = arena_alloc(&pass->arena, sizeof(*added));
    *added = (struct numbered_currency){.number = pass->summary.currency_count++};
    bytesmap_put(by_name, &added->node, arena_copy(&pass->arena, key));
    MEMORY_RESERVE(pass->currencies, pass->currency_cap, pass->summary.currency_count);
    pass->currencies[added->number] = (struct ledger_check_currency){*terms};
    pass->summary.currencies = pass->currencies;
    return &pass->currencies[added->number];
}

void ledger_pass_end_accounts(struct ledger_pass *pass) {
    struct bytesmap by_name = {0};
    leave_account(pass);
    LIST_FOR_EACH (link, &pass->accounts) {
        const struct ledger_checked_account *account =
            CONTAINER_OF(link, struct ledger_checked_account, link);
        arena_reset(&pass->scratch);
        check_presence(pass, account);
        check_sums(pass, account);
        if (!account->has_terms) continue;
        struct ledger_check_currency *currency = currency_of(pass, &by_name, &account->terms);
        currency->accounts++;
        currency->sum = ledger_wrapping_add(currency->sum, posted_of(account));
    }
    bytesmap_done(&by_name);
    for (size_t i = 0; i < pass->summary.currency_count; i++) {
        const struct ledger_check_currency *currency = &pass->currencies[i];
        if (currency->sum != 0)
            ledger_pass_report(pass, (struct ledger_finding){LEDGER_DAMAGE_UNBALANCED},
                               "the accounts in %s (%u decimals) sum to %s",
                               currency->terms.currency, currency->terms.decimals,
                               ledger_pass_digits(pass, currency->sum));
    }
}
