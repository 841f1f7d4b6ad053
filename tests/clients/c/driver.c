/* libflotilla as tests/clients/README.md describes a driver. */
#include <flotilla.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LINE_BYTES 512
#define VALUE_BYTES_MAX (1024 * 1024)
#define WORDS_MAX 8
#define LOCK_TTL_MS 10000
#define GAVE_UP FLOTILLA_COMPACTED /* no transaction ends with this code by itself */

static struct flotilla *db;
static uint32_t timeout_ms;
static const char *words[WORDS_MAX]; /* behind the command's name; NULL where there is none */
static char result[LINE_BYTES];

static struct flotilla_bytes word(int at) {
    return flotilla_text(words[at]);
}

static int64_t number(int at) {
    return strtoll(words[at], NULL, 10);
}

static struct flotilla_bytes own(const char *id) {
    return flotilla_text(strcmp(id, "-") == 0 ? "" : id);
}

static const struct flotilla_write_options *writing(const char *id) {
    static struct flotilla_write_options options = {.size = sizeof(options)};
    options.timeout_ms = timeout_ms;
    options.request_id = own(id);
    return &options;
}

static void set_result(int64_t value) {
    (void)snprintf(result, sizeof(result), "%" PRId64, value); /* it fits */
}

static void set_text(const char *text) {
    (void)snprintf(result, sizeof(result), "%s", text); /* the scenarios' texts fit */
}

static bool await_line(void) {
    char line[LINE_BYTES];
    return fgets(line, sizeof(line), stdin) != NULL;
}

static void print_pair(struct flotilla_bytes key, struct flotilla_bytes value) {
    printf("%.*s %.*s\n", (int)key.len, (const char *)key.data, (int)value.len,
           (const char *)value.data);
}

/* ---- reads and writes; each command gets an empty `command` ---- */

static enum flotilla_code put(struct flotilla_command *command) {
    flotilla_command_put(command, word(0), word(1));
    enum flotilla_code code = words[2]
                                  ? flotilla_write_with_lease(db, number(2), command, writing("-"))
                                  : flotilla_write(db, command, writing("-"));
    set_result((int64_t)flotilla_last(db)->version);
    return code;
}

static enum flotilla_code get(struct flotilla_command *command) {
    const struct flotilla_read_options options = {sizeof(options), .timeout_ms = timeout_ms};
    struct flotilla_row row;
    enum flotilla_code code = flotilla_get(db, word(0), &options, &row);
    if (code == FLOTILLA_OK && row.found) /* the scenarios' values fit */
        (void)snprintf(result, sizeof(result), "%s %" PRIu64, (const char *)row.value.data,
                       row.version);
    return code;
}

static enum flotilla_code reserve(struct flotilla_command *command) {
    flotilla_command_add(command, word(0), 1, &(struct flotilla_bounds){INT64_MIN, number(1)});
    enum flotilla_code code = flotilla_write(db, command, writing(words[2]));
    if (code == FLOTILLA_OK) set_result(flotilla_last(db)->numbers[0]);
    return code;
}

static enum flotilla_code clamp(struct flotilla_command *command) {
    flotilla_command_max(command, word(0), number(1));
    flotilla_command_min(command, word(0), number(2));
    enum flotilla_code code = flotilla_write(db, command, writing("-"));
    if (code == FLOTILLA_OK) set_result(flotilla_last(db)->numbers[1]);
    return code;
}

static enum flotilla_code expire(struct flotilla_command *command) {
    flotilla_command_put_with_ttl(command, word(0), word(0), (uint64_t)number(1));
    enum flotilla_code code = flotilla_write(db, command, writing(words[2]));
    if (code == FLOTILLA_OK) set_result((int64_t)flotilla_last(db)->version);
    return code;
}

static bool on_row(void *rows, const struct flotilla_row *row) {
    print_pair(row->key, row->value);
    bool pauses = row->value.len == 5 && memcmp(row->value.data, "pause", 5) == 0;
    return (++*(int *)rows > 1 && !pauses) || await_line();
}

static enum flotilla_code scan(struct flotilla_command *command) {
    const struct flotilla_read_options options = {sizeof(options), .timeout_ms = timeout_ms};
    const struct flotilla_interval keys = {.start = word(0), .prefix = true};
    int rows = 0;
    return flotilla_scan(db, &keys, &options, on_row, &rows);
}

static bool on_event(void *ctx, const struct flotilla_event *event) {
    print_pair(event->key, event->value);
    return event->value.len != 3 || memcmp(event->value.data, "end", 3) != 0;
}

static enum flotilla_code watch(struct flotilla_command *command) {
    const struct flotilla_watch_options options = {sizeof(options), .after = (uint64_t)number(1)};
    const struct flotilla_interval keys = {.start = word(0), .prefix = true};
    return flotilla_watch(db, &keys, &options, on_event, NULL);
}

/* ---- transactions ---- */

static enum flotilla_code run(enum flotilla_code (*body)(struct flotilla_txn *, void *),
                              const char *id) {
    const struct flotilla_txn_options options = {.size = sizeof(options),
                                                 .request_id = own(id),
                                                 .timeout_ms = timeout_ms,
                                                 .step_timeout_ms = timeout_ms / 4};
    return flotilla_run(db, &options, body, NULL);
}

static enum flotilla_code add_one(struct flotilla_txn *txn, void *ctx) {
    return flotilla_txn_add(txn, word(0), 1, NULL);
}

static enum flotilla_code take_seat(struct flotilla_txn *txn, void *ctx) {
    struct flotilla_row seat = {.key = word(1)};
    enum flotilla_code code = flotilla_txn_get(txn, &seat, 1);
    if (code != FLOTILLA_OK) return code;
    if (seat.found) return GAVE_UP;
    code = flotilla_txn_put(txn, seat.key, flotilla_text("taken"));
    return code == FLOTILLA_OK ? add_one(txn, ctx) : code;
}

static enum flotilla_code put_next(struct flotilla_txn *txn, void *ctx) {
    struct flotilla_row row = {.key = word(0)};
    char next[24]; /* any number fits */
    enum flotilla_code code = flotilla_txn_get_for_update(txn, &row, 1);
    if (code != FLOTILLA_OK) return code;
    (void)snprintf(next, sizeof(next), "%ld", row.found ? strtol(row.value.data, NULL, 10) + 1 : 1);
    return flotilla_txn_put(txn, row.key, flotilla_text(next));
}

static enum flotilla_code say_and_put_line(struct flotilla_txn *txn, const char *said) {
    char line[LINE_BYTES];
    printf("%s\n", said);
    if (!fgets(line, sizeof(line), stdin)) return GAVE_UP;
    return flotilla_txn_put(txn, word(0), (struct flotilla_bytes){line, strcspn(line, "\n")});
}

static enum flotilla_code put_line(struct flotilla_txn *txn, void *ctx) {
    struct flotilla_row row = {.key = word(0)};
    const enum flotilla_code code = flotilla_txn_get_for_update(txn, &row, 1);
    return code == FLOTILLA_OK ? say_and_put_line(txn, "locked") : code;
}

static enum flotilla_code read_and_put_line(struct flotilla_txn *txn, void *ctx) {
    struct flotilla_row row = {.key = word(0)};
    const enum flotilla_code code = flotilla_txn_get(txn, &row, 1);
    return code == FLOTILLA_OK ? say_and_put_line(txn, "read") : code;
}

static enum flotilla_code max_then_min(struct flotilla_txn *txn, void *ctx) {
    enum flotilla_code code = flotilla_txn_max(txn, word(0), number(1));
    return code == FLOTILLA_OK ? flotilla_txn_min(txn, word(0), number(2)) : code;
}

static enum flotilla_code insert_and_put(struct flotilla_txn *txn, void *ctx) {
    const uint64_t ttl_ms = (uint64_t)number(2);
    enum flotilla_code code = flotilla_txn_insert_with_ttl(txn, word(0), word(0), ttl_ms);
    return code == FLOTILLA_OK ? flotilla_txn_put_with_ttl(txn, word(1), word(0), ttl_ms) : code;
}

static enum flotilla_code expire_in_txn(struct flotilla_command *command) {
    return run(insert_and_put, "-");
}

static enum flotilla_code clamp_in_txn(struct flotilla_command *command) {
    return run(max_then_min, "-");
}

static enum flotilla_code count(struct flotilla_command *command) {
    return run(add_one, words[1]);
}

static enum flotilla_code book(struct flotilla_command *command) {
    return run(take_seat, words[2]);
}

static enum flotilla_code increment(struct flotilla_command *command) {
    return run(put_next, "-");
}

static enum flotilla_code keep(struct flotilla_command *command) {
    return run(put_line, "-");
}

static enum flotilla_code rewrite(struct flotilla_command *command) {
    return run(read_and_put_line, "-");
}

/* ---- commands whose words are spans, steps and options ---- */

static struct flotilla_tuple *span_tuple; /* of the last span that was a tuple's */

static struct flotilla_interval span_of(struct flotilla_bytes span) {
    const char *text = span.data;
    if (text[0] == '(') {
        const struct flotilla_element only = {FLOTILLA_ELEMENT_TEXT, {text + 1, span.len - 2}};
        flotilla_tuple_free(span_tuple);
        span_tuple = flotilla_tuple_pack(&only, 1);
        return *flotilla_tuple_span(span_tuple);
    }
    const char *dots = strstr(text, "..");
    size_t len = dots ? (size_t)(dots - text) : span.len;
    if (len >= span.len) return (struct flotilla_interval){.start = span, .prefix = true};
    return (struct flotilla_interval){{text, len}, {dots + 2, span.len - len - 2}};
}

/* What follows the name and its separator, or NULL if the word has another name. */
static const char *behind(const char *text, const char *name) {
    size_t len = strcspn(text, ":=");
    if (len != strlen(name) || strncmp(text, name, len) != 0) return NULL;
    return text + len + (text[len] != '\0');
}

static const char *option(const char *name) {
    for (size_t i = 1; i < WORDS_MAX && words[i]; i++)
        if (behind(words[i], name)) return behind(words[i], name);
    return NULL;
}

static struct flotilla_bytes text_option(const char *name) {
    const char *text = option(name);
    return flotilla_text(text ? text : "");
}

static uint64_t number_option(const char *name) {
    const char *text = option(name);
    return text ? strtoull(text, NULL, 10) : 0;
}

/* Splits at the first separator, if there is one. */
static struct flotilla_pair pair_of(const char *text, const char *separator) {
    size_t len = strcspn(text, separator);
    return (struct flotilla_pair){{text, len}, flotilla_text(text + len + (text[len] != '\0'))};
}

static void add_step(struct flotilla_command *command, const char *step) {
    const struct flotilla_pair pair = pair_of(step + strcspn(step, ":") + 1, ":");
    int64_t value = pair.value.len > 0 ? strtoll(pair.value.data, NULL, 10) : 0;
    if (behind(step, "put")) flotilla_command_put(command, pair.key, pair.value);
    if (behind(step, "insert")) flotilla_command_insert(command, pair.key, pair.value);
    if (behind(step, "delete")) flotilla_command_delete(command, pair.key);
    if (behind(step, "add")) flotilla_command_add(command, pair.key, value, NULL);
    if (behind(step, "if_exists")) flotilla_command_if_exists(command, pair.key);
    if (behind(step, "if_absent")) flotilla_command_if_absent(command, pair.key);
    if (behind(step, "if_equals")) flotilla_command_if_equals(command, pair.key, pair.value);
    if (behind(step, "if_version")) flotilla_command_if_version(command, pair.key, (uint64_t)value);
    if (behind(step, "clear")) {
        const struct flotilla_interval span = span_of(pair.key);
        flotilla_command_clear(command, &span, 0);
    }
    if (behind(step, "unchanged")) {
        const struct flotilla_interval span = span_of(pair.key);
        if (span.prefix)
            flotilla_command_if_unchanged(command, span.start, span.end, (uint64_t)value);
        else
            flotilla_command_if_span_unchanged(command, &span, (uint64_t)value);
    }
}

static enum flotilla_code write_steps(struct flotilla_command *command) {
    for (size_t i = 0; i < WORDS_MAX && words[i]; i++)
        add_step(command, words[i]);
    return flotilla_write(db, command, writing("-"));
}

static enum flotilla_code put_bulk(struct flotilla_command *command) {
    const struct flotilla_bulk_options options = {sizeof(options), .timeout_ms = timeout_ms};
    struct flotilla_pair pairs[WORDS_MAX];
    size_t pair_count = 0, written = 0;
    for (; pair_count < WORDS_MAX && words[pair_count]; pair_count++)
        pairs[pair_count] = pair_of(words[pair_count], "=");
    enum flotilla_code code =
        flotilla_put_bulk(db, pair_count > 0 ? pairs : NULL, pair_count, &options, &written);
    set_result((int64_t)written);
    return code;
}

static enum flotilla_code clear(struct flotilla_command *command) {
    struct flotilla_write_options options = *writing("-");
    options.idempotency_key = own(words[1]);
    const struct flotilla_interval span = span_of(word(0));
    enum flotilla_code code =
        flotilla_clear(db, &span, words[2] ? FLOTILLA_TO_LAST_KEY : 0, &options);
    set_text(flotilla_last(db)->replayed ? "replayed" : "");
    return code;
}

static enum flotilla_code delete_span(struct flotilla_command *command) {
    const struct flotilla_span_options options = {sizeof(options), .timeout_ms = timeout_ms};
    const struct flotilla_interval span = span_of(word(0));
    return flotilla_delete_span(db, &span, &options, NULL);
}

static void append_printable(struct flotilla_bytes bytes, char last) {
    size_t len = strlen(result);
    const char *text = bytes.data;
    for (size_t i = 0; i < bytes.len && len + 2 < sizeof(result); i++)
        result[len++] = (char)(text[i] >= '!' && text[i] <= '~' ? text[i] : '?');
    if (len + 1 < sizeof(result)) result[len++] = last;
    result[len] = '\0';
}

static bool list_row(void *ctx, const struct flotilla_row *row) {
    append_printable(row->key, '=');
    append_printable(row->value, ' ');
    return true;
}

static struct flotilla_interval scanned_span(void) {
    struct flotilla_interval span = span_of(word(0));
    span.reverse = option("reverse") != NULL;
    span.row_limit = number_option("limit");
    return span;
}

static enum flotilla_code write_own(struct flotilla_txn *txn) {
    enum flotilla_code code = FLOTILLA_OK;
    if (option("clear")) {
        const struct flotilla_interval span = span_of(text_option("clear"));
        code = flotilla_txn_clear(txn, &span, 0);
    }
    if (option("put") && code == FLOTILLA_OK)
        code = flotilla_txn_put(txn, text_option("put"), flotilla_text("own"));
    if (option("delete") && code == FLOTILLA_OK)
        code = flotilla_txn_delete(txn, text_option("delete"));
    return code;
}

static enum flotilla_code list_in_txn(struct flotilla_txn *txn, void *ctx) {
    const enum flotilla_code code = write_own(txn);
    const struct flotilla_interval span = scanned_span();
    const struct flotilla_txn_scan_options options = {.size = sizeof(options),
                                                      .after = text_option("after"),
                                                      .snapshot = option("snapshot") != NULL,
                                                      .lock = option("lock") != NULL,
                                                      .keys_only = option("keys_only") != NULL};
    result[0] = '\0';
    return code == FLOTILLA_OK ? flotilla_txn_scan_with(txn, &span, &options, list_row, ctx) : code;
}

static enum flotilla_code list_rows(struct flotilla_command *command) {
    if (option("in_txn")) return run(list_in_txn, "-");
    const struct flotilla_interval span = scanned_span();
    const struct flotilla_read_options options = {.size = sizeof(options),
                                                  .timeout_ms = timeout_ms,
                                                  .keys_only = option("keys_only") != NULL,
                                                  .at = number_option("at"),
                                                  .after = text_option("after")};
    enum flotilla_code code = flotilla_scan(db, &span, &options, list_row, NULL);
    if (option("version")) set_result((int64_t)flotilla_last(db)->version);
    return code;
}

/* ---- questions about a span ---- */

static enum flotilla_code count_keys(struct flotilla_command *command) {
    const struct flotilla_interval span = span_of(word(0));
    uint64_t keys = 0;
    enum flotilla_code code =
        flotilla_count(db, &span, words[1] ? (uint64_t)number(1) : 0, timeout_ms, &keys);
    set_result((int64_t)keys);
    return code;
}

static enum flotilla_code estimate(struct flotilla_command *command) {
    const struct flotilla_interval span = span_of(word(0));
    struct flotilla_size size = {0};
    enum flotilla_code code = flotilla_estimate(db, &span, timeout_ms, &size);
    (void)snprintf(result, sizeof(result), "%" PRIu64 " %" PRIu64, size.rows,
                   size.bytes); /* it fits */
    return code;
}

static enum flotilla_code split_keys(struct flotilla_command *command) {
    const struct flotilla_interval span = span_of(word(0));
    struct flotilla_keys cuts = {0};
    enum flotilla_code code =
        flotilla_split_keys(db, &span, (uint32_t)number(1), timeout_ms, &cuts);
    for (size_t i = 0; i < cuts.count; i++)
        append_printable(cuts.keys[i], ' ');
    return code;
}

static enum flotilla_code current_version(struct flotilla_command *command) {
    uint64_t version = 0;
    enum flotilla_code code = flotilla_current_version(db, timeout_ms, &version);
    set_result((int64_t)version);
    return code;
}

static enum flotilla_code snapshot(struct flotilla_command *command) {
    struct flotilla_snapshot *held = NULL;
    enum flotilla_code code = flotilla_snapshot_open(db, (uint64_t)number(0), timeout_ms, &held);
    if (code == FLOTILLA_OK) printf("%" PRIu64 "\n", flotilla_snapshot_version(held));
    char line[16];
    while (code == FLOTILLA_OK && fgets(line, sizeof(line), stdin) && strcmp(line, "end\n") != 0) {
        code = flotilla_snapshot_check(db, held);
        if (code == FLOTILLA_OK) printf("held\n");
    }
    flotilla_snapshot_close(held);
    return code;
}

/* ---- leases, locks and holds ---- */

static int64_t lock_lease; /* revoked once the lock's outcome is printed */

static enum flotilla_code lease(struct flotilla_command *command) {
    int64_t id = 0;
    enum flotilla_code code = flotilla_lease_grant(db, (uint64_t)number(0), timeout_ms, &id);
    set_result(id);
    return code;
}

static enum flotilla_code lock(struct flotilla_command *command) {
    enum flotilla_code code = flotilla_lease_grant(db, LOCK_TTL_MS, timeout_ms, &lock_lease);
    if (code == FLOTILLA_OK)
        code = flotilla_lock(db, lock_lease, word(0), flotilla_text(""), (uint32_t)number(1));
    if (flotilla_last(db)->refusal == FLOTILLA_REFUSAL_GUARD) return FLOTILLA_CONFLICT;
    if (code != FLOTILLA_OK) return code;
    printf("%" PRIu64 "\n", flotilla_last(db)->version);
    flotilla_command_if_version(command, word(0), flotilla_last(db)->version);
    flotilla_command_add(command, word(2), 1, NULL);
    return await_line() ? flotilla_write(db, command, writing("-")) : GAVE_UP;
}

static enum flotilla_code hold(struct flotilla_command *command) {
    int64_t id = 0;
    flotilla_command_add(command, word(0), 1, NULL);
    enum flotilla_code code =
        flotilla_hold_reserve(db, (uint64_t)number(1), command, writing("-"), &id);
    set_result(id);
    return code;
}

static enum flotilla_code confirm(struct flotilla_command *command) {
    return flotilla_hold_confirm(db, number(0), NULL, writing("-"));
}

static enum flotilla_code release(struct flotilla_command *command) {
    return flotilla_hold_release(db, number(0), timeout_ms);
}

/* ---- ledgers ---- */

struct payment {
    char debit[LINE_BYTES], fingerprint[LINE_BYTES];
    struct flotilla_add_options from, to;
};

static struct payment payment_of_words(void) {
    struct payment payment = {
        .from = {sizeof(payment.from), .minimum = "0", .wide = true, .must_exist = true,
                 .note = word(3)},
        .to = {sizeof(payment.to), .escrow = true, .wide = true, .note = word(3)}};
    /* They are shorter than their line. */
    (void)snprintf(payment.debit, LINE_BYTES, "%s%s", strcmp(words[2], "0") == 0 ? "" : "-",
                   words[2]);
    (void)snprintf(payment.fingerprint, LINE_BYTES, "%s %s %s", words[0], words[1], words[2]);
    return payment;
}

static enum flotilla_code pay(struct flotilla_command *command) {
    const struct payment payment = payment_of_words();
    struct flotilla_write_options options = *writing("-");
    options.idempotency_key = word(3);
    options.fingerprint = flotilla_text(payment.fingerprint);
    flotilla_command_add_with(command, word(0), payment.debit, &payment.from);
    flotilla_command_add_with(command, word(1), words[2], &payment.to);
    enum flotilla_code code = flotilla_write(db, command, &options);
    set_text(flotilla_last(db)->replayed ? "replayed" : "");
    return code;
}

static enum flotilla_code add_both(struct flotilla_txn *txn, void *ctx) {
    const struct payment *payment = ctx;
    enum flotilla_code code = flotilla_txn_add_with(txn, word(0), payment->debit, &payment->from);
    return code == FLOTILLA_OK ? flotilla_txn_add_with(txn, word(1), words[2], &payment->to) : code;
}

static enum flotilla_code run_payment(struct flotilla_bytes scope) {
    struct payment payment = payment_of_words();
    const struct flotilla_txn_options options = {.size = sizeof(options),
                                                 .timeout_ms = timeout_ms,
                                                 .step_timeout_ms = timeout_ms / 4,
                                                 .idempotency_key = word(3),
                                                 .fingerprint = flotilla_text(payment.fingerprint),
                                                 .scope = scope};
    return flotilla_run(db, &options, add_both, &payment);
}

static enum flotilla_code pay_in_txn(struct flotilla_command *command) {
    return run_payment(flotilla_text(""));
}

static enum flotilla_code pay_in_scope(struct flotilla_command *command) {
    enum flotilla_code code = run_payment(word(0));
    set_text(flotilla_last(db)->replayed ? "replayed" : "");
    return code;
}

static enum flotilla_code look_up(struct flotilla_command *command) {
    static const char *const names[] = {"none", "done", "refused"};
    enum flotilla_outcome outcome = FLOTILLA_OUTCOME_NONE;
    enum flotilla_code code = flotilla_look_up(db, word(0), timeout_ms, &outcome);
    set_text(names[outcome]);
    return code;
}

static enum flotilla_code statement(struct flotilla_command *command) {
    struct flotilla_statement_options options = {sizeof(options), .timeout_ms = timeout_ms,
                                                 .limit = 2};
    struct flotilla_statement page;
    do {
        enum flotilla_code code = flotilla_statement(db, word(0), &options, &page);
        if (code != FLOTILLA_OK) return code;
        for (size_t i = 0; i < page.count; i++)
            printf("%s %s %s%s\n", page.entries[i].delta, page.entries[i].sum,
                   (const char *)page.entries[i].note.data, page.entries[i].gap ? " gap" : "");
        options.cursor = page.cursor;
    } while (page.cursor);
    set_text(page.closing->sum);
    return FLOTILLA_OK;
}

static enum flotilla_code balance(struct flotilla_command *command) {
    struct flotilla_balance told;
    enum flotilla_code code = flotilla_balance(db, word(0), (uint64_t)number(1), timeout_ms, &told);
    if (code == FLOTILLA_OK) set_text(told.sum);
    return code;
}

static enum flotilla_code open_account(struct flotilla_command *command) {
    const struct flotilla_ledger ledger = {db, "drivers", timeout_ms};
    return flotilla_ledger_open(&ledger, words[0], "EUR", NULL);
}

/* Of any size that fits in a line. */
static struct flotilla_element integer_of(const char *text) {
    static uint8_t magnitude[255];
    bool negative = text[0] == '-';
    memset(magnitude, 0, sizeof(magnitude));
    for (const char *digit = text + negative; *digit; digit++) {
        unsigned carry = (unsigned)(*digit - '0');
        for (size_t i = sizeof(magnitude); i-- > 0; carry >>= 8) {
            carry += magnitude[i] * 10U;
            magnitude[i] = (uint8_t)carry;
        }
    }
    return (struct flotilla_element){negative ? FLOTILLA_ELEMENT_BIG_NEGATIVE
                                              : FLOTILLA_ELEMENT_BIG_POSITIVE,
                                     {magnitude, sizeof(magnitude)}};
}

static enum flotilla_code tuple(struct flotilla_command *command) {
    const struct flotilla_element pair[] = {{FLOTILLA_ELEMENT_TEXT, word(0)}, integer_of(words[1])};
    struct flotilla_tuple *packed = flotilla_tuple_pack(pair, 2);
    if (!packed) return FLOTILLA_INVALID;
    for (size_t i = 0; i < packed->key.len && 2 * i + 3 <= sizeof(result); i++)
        (void)snprintf(result + 2 * i, 3, "%02x",
                       ((const uint8_t *)packed->key.data)[i]); /* it fits */
    flotilla_tuple_free(packed);
    return FLOTILLA_OK;
}

/* ---- lines ---- */

static const struct {
    const char *name;
    enum flotilla_code (*run)(struct flotilla_command *command);
} commands[] = {{"put", put},
                {"get", get},
                {"reserve", reserve},
                {"scan", scan},
                {"watch", watch},
                {"count", count},
                {"book", book},
                {"increment", increment},
                {"lease", lease},
                {"lock", lock},
                {"hold", hold},
                {"open_account", open_account},
                {"confirm", confirm},
                {"release", release},
                {"clamp", clamp},
                {"clamp_in_txn", clamp_in_txn},
                {"expire", expire},
                {"expire_in_txn", expire_in_txn},
                {"pay", pay},
                {"pay_in_txn", pay_in_txn},
                {"pay_in_scope", pay_in_scope},
                {"look_up", look_up},
                {"statement", statement},
                {"balance", balance},
                {"tuple", tuple},
                {"keep", keep},
                {"rewrite", rewrite},
                {"write", write_steps},
                {"put_bulk", put_bulk},
                {"clear", clear},
                {"delete_span", delete_span},
                {"rows", list_rows},
                {"count_keys", count_keys},
                {"estimate", estimate},
                {"split_keys", split_keys},
                {"current_version", current_version},
                {"snapshot", snapshot}};

static void print_outcome(enum flotilla_code code) {
    static const char *const reasons[] = {"none",
                                          "guard",
                                          "exists",
                                          "not_a_number",
                                          "overflow",
                                          "bound",
                                          "request_id_reused",
                                          "other",
                                          "ended",
                                          "missing",
                                          "journal_keys",
                                          "journal_bound",
                                          "mismatch",
                                          "hold_ended"};
    const struct flotilla_report *report = flotilla_last(db);
    if (code == FLOTILLA_OK)
        printf("ok %s\n", result);
    else if (code == FLOTILLA_COMPACTED && report->history_broken)
        printf("history-broken\n");
    else if (code == FLOTILLA_INVALID && report->standby)
        printf("standby\n");
    else if (report->ended)
        printf("%s\n", report->idle ? "idle" : "ended");
    else if (code == GAVE_UP)
        printf("gave-up\n");
    else if (code == FLOTILLA_REFUSED)
        printf("refused %s\n", reasons[report->refusal]);
    else if (code == FLOTILLA_UNKNOWN)
        printf("unknown %s\n", report->text);
    else
        printf("%s %s\n", code == FLOTILLA_DENIED ? "denied" : "not-done", report->text);
}

static bool obey(char *line) {
    char *rest = NULL;
    const char *name = strtok_r(line, " \n", &rest);
    for (size_t i = 0; i < WORDS_MAX; i++)
        words[i] = strtok_r(NULL, " \n", &rest);
    result[0] = '\0';
    lock_lease = 0;
    for (size_t i = 0; name && i < sizeof(commands) / sizeof(commands[0]); i++) {
        if (strcmp(name, commands[i].name) != 0) continue;
        struct flotilla_command *command = flotilla_command_new();
        print_outcome(commands[i].run(command));
        flotilla_command_free(command);
        return lock_lease == 0 || flotilla_lease_revoke(db, lock_lease, timeout_ms) == FLOTILLA_OK;
    }
    return false;
}

int main(int argument_count, char **arguments) {
    static char line[LINE_BYTES + VALUE_BYTES_MAX];
    char error[FLOTILLA_ERROR_BYTES];
    if (argument_count < 3 || setvbuf(stdout, NULL, _IOLBF, 0) != 0) return 2;
    struct flotilla_config config = {.size = sizeof(config), .addresses = arguments[1]};
    config.certs_dir = getenv("FLOTILLA_CERTS_DIR"); /* as the other libraries do */
    if (argument_count == 6) {
        config.certs_dir = arguments[3];
        config.user = arguments[4];
        config.password = arguments[5];
    }
    config.standby = getenv("DRIVER_STANDBY");
    config.client_name = getenv("DRIVER_NAME");
    timeout_ms = (uint32_t)strtoul(arguments[2], NULL, 10);
    db = flotilla_connect(&config, error);
    if (!db) printf("not-done %s\n", error);
    bool well = db != NULL;
    while (well && fgets(line, sizeof(line), stdin))
        well = obey(line);
    flotilla_tuple_free(span_tuple);
    flotilla_close(db);
    return well ? 0 : 1;
}
