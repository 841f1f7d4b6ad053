#include "bench/verify.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "bench/limits.h"
#include "txn/journal/entry.h"

void verify_begin(struct verifier *verifier, struct ledger *ledger) {
    *verifier = (struct verifier){.ledger = ledger};
    for (size_t n = 0; n < ledger->count; n++)
        ledger->entries[n].seen = false;
}

static void finding(struct verifier *verifier, uint64_t *counter, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

static void finding(struct verifier *verifier, uint64_t *counter, const char *format, ...) {
    (*counter)++;
    struct verdict *verdict = &verifier->verdict;
    if (verdict->detail_count >= BENCH_DETAILS_MAX) return;
    verdict->detail_count++;
    char line[512];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(line, sizeof(line), format, arguments); /* a cut line still says enough */
    va_end(arguments);
    buf_printf(&verdict->details, "%s\n", line);
}

/* Of the present issuer. */
static int64_t limit_of(struct verifier *verifier) {
    buf_clear(&verifier->scratch);
    issuer_append_prefix(&verifier->scratch, 0);
    bool is_hottest =
        slice_equal(slice_from_buf(&verifier->scratch), slice_from_buf(&verifier->prefix));
    return is_hottest ? verifier->ledger->hottest_limit : verifier->ledger->limit;
}

/* All rows of the present issuer have passed. */
static void close_issuer(struct verifier *verifier) {
    if (verifier->prefix.len == 0) return;
    struct verdict *verdict = &verifier->verdict;
    int prefix_len = (int)verifier->prefix.len;
    const char *prefix = (const char *)verifier->prefix.data;
    int64_t limit = limit_of(verifier);
    if (verifier->exposure < verifier->sum)
        finding(verifier, &verdict->lost,
                "lost: %.*sexposure is %" PRId64 ", its reservations sum to %" PRId64, prefix_len,
                prefix, verifier->exposure, verifier->sum);
    if (verifier->exposure > verifier->sum)
        finding(verifier, &verdict->doubled,
                "doubled: %.*sexposure is %" PRId64 ", its reservations sum to %" PRId64,
                prefix_len, prefix, verifier->exposure, verifier->sum);
    int64_t least = verifier->ledger->transfers ? -limit : 0;
    bool above = verifier->has_own && verifier->exposure > limit;
    bool below = verifier->exposure < least && (verifier->has_own || verifier->sum >= 0);
    if (above || below)
        finding(verifier, &verdict->overbooked,
                "overbooked: %.*sexposure is %" PRId64 ", allowed is %" PRId64 " to %" PRId64,
                prefix_len, prefix, verifier->exposure, least, limit);
    buf_clear(&verifier->prefix);
}

static void open_issuer(struct verifier *verifier, struct slice prefix) {
    if (slice_equal(slice_from_buf(&verifier->prefix), prefix)) return;
    close_issuer(verifier);
    buf_assign(&verifier->prefix, prefix);
    verifier->exposure = 0;
    verifier->sum = 0;
    verifier->has_own = false;
    verifier->verdict.issuers++;
}

/* A reservation that carries this run's mark. */
static void check_own(struct verifier *verifier, const struct issuer_key *key, int64_t amount) {
    struct verdict *verdict = &verifier->verdict;
    struct ledger *ledger = verifier->ledger;
    verdict->reservations++;
    if (key->n >= ledger->count) {
        finding(verifier, &verdict->doubled, "doubled: R-%" PRIu64 " is there but was never made",
                key->n);
        return;
    }
    struct ledger_entry *entry = &ledger->entries[key->n];
    buf_clear(&verifier->scratch);
    issuer_append_prefix(&verifier->scratch, entry->issuer);
    if (!slice_equal(key->issuer_prefix, slice_from_buf(&verifier->scratch))) {
        /* Its right place stays empty, so an acknowledged one is counted as lost at the end. */
        finding(verifier, &verdict->doubled, "doubled: R-%" PRIu64 " is there under %.*s", key->n,
                (int)key->issuer_prefix.len, (const char *)key->issuer_prefix.data);
        return;
    }
    entry->seen = true;
    if (entry->state == LEDGER_REFUSED || entry->state == LEDGER_NOT_DONE)
        finding(verifier, &verdict->doubled, "doubled: R-%" PRIu64 " is there but was %s", key->n,
                ledger_state_name(entry->state));
    else if (amount != ledger_delta(ledger, key->n))
        finding(verifier, &verdict->lost,
                "lost: R-%" PRIu64 " has the amount %" PRId64 ", not %" PRId64, key->n, amount,
                ledger_delta(ledger, key->n));
    if (entry->state == LEDGER_UNKNOWN || entry->state == LEDGER_PENDING) verdict->unknown_there++;
}

/* False: it is no whole number of the ledger's units. */
static bool to_units(const struct verifier *verifier, txn_amount amount, int64_t *ret_number) {
    int64_t unit = verifier->ledger->unit > 0 ? verifier->ledger->unit : 1;
    if (amount % unit != 0 || txn_amount_is_wide(amount / unit)) return false;
    *ret_number = (int64_t)(amount / unit);
    return true;
}

/* Turns the row of an exposure's entry into the reservation that it stands for. */
static bool read_entry(struct verifier *verifier, struct slice value, struct issuer_key *key,
                       int64_t *ret_amount) {
    struct txn_journal_entry entry;
    int64_t sum;
    if (!txn_journal_value_decode(value, &entry) || !to_units(verifier, entry.sum, &sum))
        return false;
    open_issuer(verifier, key->issuer_prefix);
    if (sum != verifier->exposure - verifier->sum)
        finding(verifier, &verifier->verdict.lost, "lost: the sum after %.*s does not follow",
                (int)entry.note.len, (const char *)entry.note.data);
    buf_assign(&verifier->entry_key, key->issuer_prefix);
    buf_append(&verifier->entry_key, SLICE_LITERAL(ISSUER_RESERVATIONS));
    buf_append(&verifier->entry_key, entry.note);
    return issuer_parse_key(slice_from_buf(&verifier->entry_key), key) == STATUS_OK &&
           key->reservation && to_units(verifier, entry.delta, ret_amount);
}

static bool read_value(struct verifier *verifier, bool is_entry, struct slice value,
                       struct issuer_key *key, int64_t *ret_number) {
    txn_amount exposure;
    if (is_entry) return key->exposure && read_entry(verifier, value, key, ret_number);
    if (!key->exposure || verifier->ledger->unit == 0)
        return issuer_parse_number(value, ret_number) == STATUS_OK;
    return txn_amount_parse(value, &exposure) && to_units(verifier, exposure, ret_number);
}

void verify_row(struct verifier *verifier, struct slice key, struct slice value) {
    struct verdict *verdict = &verifier->verdict;
    /* A scan that gives a row twice or out of order would hide or invent reservations. */
    bool ascends = slice_compare(slice_from_buf(&verifier->last_key), key) < 0;
    buf_assign(&verifier->last_key, key);
    struct issuer_key parsed = {0};
    int64_t number;
    const struct slice counter = txn_journal_counter_of(key);
    bool is_own = issuer_parse_key(counter, &parsed) == STATUS_OK &&
                  (verifier->judges_bare ? parsed.bare : parsed.own);
    if (parsed.bare && parsed.reservation && parsed.run == verifier->ledger->run)
        verifier->saw_bare = true;
    if (ascends && !is_own) {
        verdict->foreign++;
        return;
    }
    if (!ascends || (!parsed.exposure && !parsed.reservation) ||
        !read_value(verifier, counter.len < key.len, value, &parsed, &number)) {
        finding(verifier, &verdict->malformed, "malformed: %.*s = %.*s%s", (int)key.len,
                (const char *)key.data, (int)(value.len < 40 ? value.len : 40),
                (const char *)value.data, ascends ? "" : " (out of order)");
        return;
    }
    open_issuer(verifier, parsed.issuer_prefix);
    if (parsed.exposure) {
        verifier->exposure = number;
        return;
    }
    if (__builtin_add_overflow(verifier->sum, number, &verifier->sum))
        finding(verifier, &verdict->malformed, "malformed: the sum over %.*s overflows",
                (int)parsed.issuer_prefix.len, (const char *)parsed.issuer_prefix.data);
    if (parsed.run == verifier->ledger->run) {
        verifier->has_own = true;
        check_own(verifier, &parsed, number);
    } else {
        verdict->others++;
    }
}

bool verify_begin_again(struct verifier *verifier) {
    if (!verifier->saw_bare || verifier->judges_bare || verifier->verdict.reservations > 0)
        return false;
    verify_done(verifier);
    verify_begin(verifier, verifier->ledger);
    verifier->judges_bare = true;
    return true;
}

void verify_finish(struct verifier *verifier) {
    close_issuer(verifier);
    struct ledger *ledger = verifier->ledger;
    for (size_t n = 0; n < ledger->count; n++) {
        const struct ledger_entry *entry = &ledger->entries[n];
        if (entry->state == LEDGER_ACKED && !entry->seen)
            finding(verifier, &verifier->verdict.lost,
                    "lost: R-%zu over %" PRIu32 " was acknowledged and is not there", n,
                    entry->amount);
        if (ledger->pairs && n % 2 == 1 && entry->seen != entry[-1].seen)
            finding(verifier, &verifier->verdict.lost,
                    "lost: only one of R-%zu and R-%zu is there, which were made together", n - 1,
                    n);
    }
}

void verify_done(struct verifier *verifier) {
    buf_done(&verifier->prefix);
    buf_done(&verifier->scratch);
    buf_done(&verifier->last_key);
    buf_done(&verifier->entry_key);
    buf_done(&verifier->verdict.details);
}

bool verdict_clean(const struct verdict *verdict) {
    return verdict->lost == 0 && verdict->doubled == 0 && verdict->overbooked == 0 &&
           verdict->malformed == 0;
}

void verdict_note(struct verdict *verdict, uint64_t *count, struct slice subject,
                  const char *what) {
    (*count)++;
    if (verdict->detail_count >= BENCH_DETAILS_MAX) return;
    verdict->detail_count++;
    buf_printf(&verdict->details, "%.*s: %s\n", (int)subject.len, (const char *)subject.data, what);
}
