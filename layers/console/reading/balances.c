/* The view of an account's balances over time. A period with few entries has a point for each.
 * Otherwise the balances are read at evenly spaced moments, so the work does not grow with the
 * journal.
 *
 *   the present → the period's start, if it has one → its first entries → samples, if more follow
 */
#include "base/assert.h"
#include "layers/console/reading/reading.h"
#include "storage/mvcc.h"

#define ENTRIES_MAX 200U
#define SAMPLES 40U

struct series {
    cJSON *points;
    uint64_t from, until;           /* versions */
    const char *posted, *available; /* at `until`; in the arena */
    uint32_t sample_count;
    bool exact;
};

static void add_point(struct series *series, uint64_t version, const char *posted,
                      const char *available) {
    cJSON *point = json_add_object(series->points, NULL);
    json_add_u64(point, "version", version);
    json_add_text(point, "posted", posted);
    json_add_text(point, "available", available);
}

/* What is not known is left out. */
static void add_balances(struct series *series, const Flotilla__V1__AccountResponse *told) {
    const Flotilla__V1__Balances *balances = told->account ? told->account->balances : NULL;
    if (balances && balances->exact)
        add_point(series, balances->at, balances->posted, balances->available);
    else
        series->exact = false;
}

static void get_account(struct console_reading *reading, uint64_t at,
                        console_reading_step_fn *then) {
    Flotilla__V1__GetAccountRequest get = FLOTILLA__V1__GET_ACCOUNT_REQUEST__INIT;
    get.ledger = console_reading_text(reading->parameters.ledger);
    get.id = console_reading_text(reading->parameters.id);
    get.at = at;
    console_reading_call(reading, LEDGER_METHOD("GetAccount"), &get.base,
                         &flotilla__v1__account_response__descriptor, then);
}

static void finish(struct console_reading *reading) {
    struct series *series = reading->state;
    add_point(series, series->until, series->posted, series->available);
    json_add_bool(reading->json, "sampled", series->sample_count > 0);
    json_add_bool(reading->json, "exact", series->exact);
    console_reading_finish(reading);
}

/* The first version of a millisecond is never taken for a Unix time (router/statement.c). */
static uint64_t whole_ms(uint64_t version) {
    return version >> MVCC_TS_COUNTER_BITS << MVCC_TS_COUNTER_BITS;
}

static void on_sample(struct console_reading *reading, const void *response);

static void sample_on(struct console_reading *reading) {
    struct series *series = reading->state;
    ASSERT_CMP(series->from, <=, series->until);
    while (++series->sample_count < SAMPLES) {
        const uint64_t step = (series->until - series->from) / SAMPLES;
        const uint64_t at = whole_ms(series->from + step * series->sample_count);
        if (at <= series->from) continue;
        get_account(reading, at, on_sample);
        return;
    }
    finish(reading);
}

static void on_sample(struct console_reading *reading, const void *response) {
    add_balances(reading->state, response);
    sample_on(reading);
}

static void on_entries(struct console_reading *reading, const void *response) {
    const Flotilla__V1__AccountStatementResponse *page = response;
    struct series *series = reading->state;
    const bool has_all = page->cursor[0] == 0;
    series->exact &= page->exact != 0;
    for (size_t i = 0; i < page->n_entries && (has_all || i == 0); i++) {
        const Flotilla__V1__AccountEntry *entry = page->entries[i];
        add_point(series, entry->version, entry->posted, entry->available);
        series->from = entry->version;
    }
    if (has_all)
        finish(reading);
    else
        sample_on(reading);
}

static void read_entries(struct console_reading *reading) {
    const struct series *series = reading->state;
    Flotilla__V1__AccountStatementRequest page = FLOTILLA__V1__ACCOUNT_STATEMENT_REQUEST__INIT;
    page.ledger = console_reading_text(reading->parameters.ledger);
    page.account = console_reading_text(reading->parameters.id);
    page.after = series->from;
    page.until = series->until;
    page.with_pending = true;
    page.limit = ENTRIES_MAX;
    console_reading_call(reading, LEDGER_METHOD("AccountStatement"), &page.base,
                         &flotilla__v1__account_statement_response__descriptor, on_entries);
}

static void on_start(struct console_reading *reading, const void *response) {
    add_balances(reading->state, response);
    read_entries(reading);
}

static void on_present(struct console_reading *reading, const void *response) {
    const Flotilla__V1__AccountResponse *told = response;
    if (!console_reading_has_found(reading, told->result)) return;
    const Flotilla__V1__Balances *now = told->account->balances;
    const uint64_t period = (uint64_t)reading->parameters.seconds * 1000 << MVCC_TS_COUNTER_BITS;
    struct series *series = arena_alloc(&reading->arena, sizeof(*series));
    *series = (struct series){
        .points = json_add_array(reading->json, "points"),
        .from = period > 0 && period < now->at ? whole_ms(now->at - period) : 0,
        .until = now->at,
        .posted = arena_copy_text(&reading->arena, slice_from_text(now->posted)),
        .available = arena_copy_text(&reading->arena, slice_from_text(now->available)),
        .exact = now->exact};
    reading->state = series;
    if (series->from > 0)
        get_account(reading, series->from, on_start);
    else
        read_entries(reading);
}

void console_read_balances(struct console_reading *reading) {
    get_account(reading, 0, on_present);
}
