/* A card product; see ../README.md. */
#include <flotilla.h>

#include <stdio.h>
#include <stdlib.h>

#define SIZED(type, ...) (&(struct type){sizeof(struct type), __VA_ARGS__})
#define WITH(...) SIZED(flotilla_transfer_options, __VA_ARGS__)
#define PAYS(amount) (struct flotilla_leg[]){{"cash", "-" amount}, {"shop", amount}}, 2
#define BONUSES 1000

static struct flotilla_ledger book = {.timeout_ms = 120000};

static const struct flotilla_report *must(enum flotilla_code code) {
    if (code == FLOTILLA_OK) return flotilla_last(book.db);
    fprintf(stderr, "%s\n", flotilla_last(book.db)->text);
    abort();
}

/* Returns a moment between two postings. */
static uint64_t buy(void) {
    const struct flotilla_leg split[] = {{"promo", "up to 800"}, {"cash", "rest"}, {"shop", "800"}};
    must(flotilla_ledger_transfer(&book, "bread", split, 3, WITH(.data = flotilla_text("bakery"))));
    const struct flotilla_booked_leg *chosen = flotilla_last(book.db)->transfer->legs;
    printf("chosen %s %s %s\n", chosen[0].amount, chosen[1].amount, chosen[2].amount);

    const struct flotilla_transfer *hotel = NULL;
    must(flotilla_ledger_authorize(&book, "hotel", PAYS("200"), NULL));
    must(flotilla_ledger_adjust(&book, "longer", "hotel", PAYS("200"),
                                WITH(.expires_in_ms = 3600000)));
    must(flotilla_ledger_post(&book, "night", "hotel", PAYS("100"), WITH(.keep_open = true)));
    const uint64_t at = flotilla_last(book.db)->version;
    must(flotilla_ledger_look_up(&book, "hotel", &hotel));
    printf("remaining %s postings %zu adjustments %zu\n", hotel->remaining[0].amount,
           hotel->posting_count, hotel->adjustment_count);
    must(flotilla_ledger_post(&book, "bill", "hotel", PAYS("450"), WITH(.may_exceed = true)));
    return at;
}

static void settle(void) {
    static const struct flotilla_leg bonus[] = {{"bank", "-1"}, {"promo", "1"}};
    static const struct flotilla_leg sweep[] = {{"shop", "all"}, {"bank", "rest"}};
    static struct flotilla_new_transfer batch[] = {[BONUSES] = {"sweep", sweep, 2}};
    static char ids[BONUSES][32];
    const struct flotilla_transfer_outcome *outcomes = NULL;
    const struct flotilla_account *shop = NULL;
    unsigned done = 0;
    for (unsigned n = 0; n < BONUSES; n++) {
        snprintf(ids[n], sizeof(ids[n]), "bonus-%u", n);
        batch[n] = (struct flotilla_new_transfer){ids[n], bonus, 2};
    }
    const struct flotilla_transfer *swept =
        must(flotilla_ledger_batch(&book, batch, BONUSES + 1, &outcomes))->transfers[BONUSES];
    for (unsigned n = 0; n <= BONUSES; n++)
        done += outcomes[n].code == FLOTILLA_OK;
    printf("batch %u swept %s\n", done, swept->legs[0].amount);
    must(flotilla_ledger_reverse(&book, "chargeback", "bread", NULL, 0, WITH(.forced = true)));
    must(flotilla_ledger_account(&book, "shop", 0, &shop));
    printf("overdrawn %s\n", shop->balances->posted);
}

static bool print_account(void *ctx, const struct flotilla_account *account) {
    printf("named %s ", account->balances->posted);
    return true;
}

static bool count_transfer(void *count, const struct flotilla_transfer *transfer) {
    ++*(unsigned *)count;
    return true;
}

static bool print_first_entry(void *ctx, const struct flotilla_account_entry *entry) {
    printf("statement %s\n", (const char *)entry->record->data.data);
    return false;
}

static void report(uint64_t at) {
    const struct flotilla_trial_balance *balance = NULL;
    const struct flotilla_period *period = NULL;
    unsigned pending = 0, transfers = 0;
    must(flotilla_ledger_named_accounts(&book, (const char *[]){"cash", "nobody"}, 2, at,
                                        print_account, NULL));
    must(flotilla_ledger_pending_at(&book, "cash", at, count_transfer, &pending));
    printf("pending %u\n", pending);
    must(flotilla_ledger_trial_balance(&book, (const char *[]){"c"}, 1, at, &balance));
    for (size_t i = 0; i < balance->total_count; i++) {
        const struct flotilla_ledger_total *total = balance->totals[i];
        printf("total '%s' debits %s credits %s held %s\n", total->prefix, total->debits,
               total->credits, total->held);
    }
    printf("moment %d exact %d\n", balance->at == at, balance->exact);
    must(flotilla_ledger_transfers(&book, SIZED(flotilla_period_options, .after = at),
                                   count_transfer, &transfers, &period));
    printf("period %u exact %d\n", transfers, period->exact);
    must(flotilla_ledger_statement(
        &book, "shop", SIZED(flotilla_account_statement_options, .with_transfers = true),
        print_first_entry, NULL, NULL));
}

int main(int argument_count, char **arguments) {
    if (argument_count != 3) return 2;
    book.db = flotilla_open(arguments[1]);
    book.name = arguments[2];
    if (!book.db) return 1;
    const uint64_t at = buy();
    settle();
    report(at);
    flotilla_close(book.db);
    return 0;
}
