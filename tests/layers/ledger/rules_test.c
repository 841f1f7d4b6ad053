/* Runs the tables in rules/, whose README has the notation. */
#include <criterion/criterion.h>
#include <glob.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "layers/ledger/calls/call.h"
#include "layers/ledger/check/check.h"
#include "tests/layers/ledger/calls.h"

#define ROWS_MAX 64U /* of a table */
#define LINE_BYTES_MAX 256U

struct mode {
    enum rig_layout layout;
    uint32_t page_limit; /* 0: the default */
    bool forgets;        /* before each call, so that none guesses */
    bool repeats;
};

struct row {
    const char *place; /* "FILE:LINE: the call" */
    const char *text, *expected;
    bool is_joined; /* to the row above */
};

struct table {
    struct mode mode;
    uint32_t count;
    struct row rows[ROWS_MAX];
    struct call *calls[ROWS_MAX]; /* NULL: the row is a step of the test */
    bool has_failed;
};

static const char *volatile running = ""; /* the place of that row */

/* So that a failed assertion of the product names its row too. */
static void name_running_row(int number) {
    if (write(STDERR_FILENO, running, strlen(running)) < 0 || write(STDERR_FILENO, "\n", 1) < 0)
        _exit(1);
}

static void set_up(void) {
    cr_assert(signal(SIGABRT, name_running_row) != SIG_ERR);
}

TestSuite(ledger_rules, .init = set_up, .timeout = 120);

/* Only a table's first failure is told, since the others follow from it. */
static void expect(struct table *table, uint32_t row, const char *when, const char *expected,
                   const char *found) {
    if (table->has_failed ||
        strstr(calls_format(" or %s or ", expected), calls_format(" or %s or ", found)))
        return;
    table->has_failed = true;
    cr_expect_fail("%s%s\n  expected: %s\n  found:    %s", table->rows[row].place, when, expected,
                   found);
}

/* ---- steps of the test ---- */

static const char *open_accounts(char *rest) {
    const struct call *last = calls_make_one("open bank EUR floor=none");
    while (*rest && last->result == LEDGER_DONE) {
        char *amount = calls_take(&rest, ' ');
        const char *id = calls_take(&amount, ':');
        last = calls_make_one(calls_format("open %s EUR", id));
        if (*amount && last->result == LEDGER_DONE)
            last = calls_make_one(
                calls_format("transfer fund-%s bank:-%s %s:%s", id, amount, id, amount));
    }
    return last->result == LEDGER_DONE ? "" : last->outcome;
}

/* "{ID}" stands for the hash of the id. */
static struct slice take_key(char **rest) {
    char *tail = calls_take(rest, ' ');
    const char *head = calls_take(&tail, '{');
    if (!*tail) return slice_from_text(head);
    const struct slice hash = ledger_hash(&rig.arena, slice_from_text(calls_take(&tail, '}')));
    return slice_from_text(calls_format("%s%.*s%s", head, LEDGER_TEXT(hash), tail));
}

static const char *get(struct slice key) {
    const struct rig_rows found = rig_scan(key);
    if (found.count == 0 || !slice_equal(found.rows->key, key)) return "none";
    return arena_copy_text(&rig.arena, found.rows->value);
}

static const char *write_raw(char *rest, bool deletes) {
    const struct slice key = take_key(&rest);
    if (deletes)
        rig_delete(key);
    else
        rig_put(key, slice_from_text(rest));
    rig_await();
    return "";
}

static const char *check_books(void) {
    const unsigned damages = rig_check();
    const char *names = "";
    for (unsigned damage = 0; damages >> damage != 0; damage++)
        if (damages >> damage & 1U)
            names = calls_format("%s %s", names, ledger_damage_name((enum ledger_damage)damage));
    return damages != 0 ? names + 1 : "sound";
}

static const char *pass_time(char *rest) {
    int64_t ms;
    if (!txn_number_parse(slice_from_text(calls_take(&rest, ' ')), &ms)) return NULL;
    if (*rest && strcmp(rest, "without-expirer") != 0) return NULL;
    rig_wait_ms((uint64_t)ms, !*rest);
    return "";
}

static const char *permission_of(const struct call *call) {
    if (!call) return NULL;
    return access_permission_name(ledger_permission(&call->sent.request));
}

/* Its outcome. NULL: the text is no step. */
static const char *run_step(const char *text) {
    char *rest = calls_format("%s", text);
    const char *verb = calls_take(&rest, ' ');
    if (strcmp(verb, "given") == 0) return open_accounts(rest);
    if (strcmp(verb, "wait") == 0) return pass_time(rest);
    if (strcmp(verb, "get") == 0) return get(take_key(&rest));
    if (strcmp(verb, "put") == 0) return write_raw(rest, false);
    if (strcmp(verb, "delete") == 0) return write_raw(rest, true);
    if (strcmp(verb, "check") == 0) return check_books();
    if (strcmp(verb, "permission") == 0) return permission_of(calls_parse(rest));
    return NULL;
}

/* ---- calls ---- */

static const char *outcome_of(const struct call *call, bool replayed) {
    return calls_format("%s%s", replayed ? "replayed " : "", call->outcome);
}

static bool is_stored(const struct call *call) {
    const struct ledger_request *request = &call->sent.request;
    if (request->op == LEDGER_REDACT) return false; /* its last step does not know */
    if (call->is_unused) return false;
    if (call->result == LEDGER_DECLINED)
        return request->op == LEDGER_MAKE_TRANSFER || request->change_id.len > 0;
    return call->result == LEDGER_DONE && ledger_permission(request) != ACCESS_READ &&
           !request->dry_run;
}

static uint64_t hash_of_rows(void) {
    const struct rig_rows all = rig_scan(SLICE_EMPTY);
    uint64_t hash = 0;
    for (uint32_t i = 0; i < all.count; i++)
        hash += checksum64_seeded(all.rows[i].key, all.rows[i].version);
    return hash;
}

static void repeat_calls(struct table *table, uint32_t first, uint32_t end, const char *when) {
    struct call *const *calls = table->calls;
    const char *expected[ROWS_MAX];
    const uint64_t hash = hash_of_rows();
    for (uint32_t i = first; i < end; i++)
        expected[i] = outcome_of(calls[i], calls[i]->replayed || is_stored(calls[i]));
    running = table->rows[first].place;
    calls_make(calls + first, end - first);
    for (uint32_t i = first; i < end; i++)
        expect(table, i, when, expected[i], outcome_of(calls[i], calls[i]->replayed));
    expect(table, first, when, "no change", hash_of_rows() == hash ? "no change" : "changed rows");
}

static void run_calls(struct table *table, uint32_t first, uint32_t end) {
    struct call **calls = table->calls;
    for (uint32_t i = first; i < end; i++) {
        calls[i] = calls_parse(table->rows[i].text);
        if (!calls[i]) {
            expect(table, i, "", "a call or a step", "a word that rules/README.md does not have");
            return;
        }
        if (calls[i]->sent.request.limit == 0 && calls[i]->sent.request.name_count == 0)
            calls[i]->sent.request.limit = table->mode.page_limit;
    }
    if (table->mode.forgets) rig_forget();
    calls_make(calls + first, end - first);
    for (uint32_t i = first; i < end; i++)
        expect(table, i, "", table->rows[i].expected, outcome_of(calls[i], calls[i]->replayed));
    if (table->mode.repeats && calls[first]->sent.loss == RIG_LOSES_NOTHING)
        repeat_calls(table, first, end, " (repeated)");
}

/* Whatever has happened since, an id still has its first outcome. */
static void repeat_transfers(struct table *table) {
    for (uint32_t i = 0; i < table->count; i++) {
        struct call *call = table->calls[i];
        if (!call || call->sent.request.transfer_count == 0 || !is_stored(call)) continue;
        if (i % 2 == 0) rig_forget();
        repeat_calls(table, i, i + 1, " (repeated after the table)");
    }
}

static void run_table(struct table *table) {
    for (uint32_t first = 0, end = 1; first < table->count && !table->has_failed; first = end++) {
        const struct row *row = &table->rows[first];
        running = row->place;
        while (end < table->count && table->rows[end].is_joined)
            end++;
        const char *outcome = end == first + 1 ? run_step(row->text) : NULL;
        if (outcome)
            expect(table, first, "", row->expected, outcome);
        else
            run_calls(table, first, end);
    }
    const uint32_t last = table->count - 1;
    if (table->has_failed || strcmp(table->rows[last].text, "check") == 0) return;
    if (table->mode.repeats) repeat_transfers(table);
    expect(table, last, " (the books after it)", "sound", check_books());
}

/* ---- files ---- */

/* With one blank between any two. */
static const char *append_words(const char *text, char *words) {
    while (*words) {
        const char *word = calls_take(&words, ' ');
        if (*word) text = calls_format("%s%s%s", text, *text ? " " : "", word);
    }
    return text;
}

static void add_line(struct table *table, const char *place, char *line) {
    const bool is_joined = line[0] == '&';
    const char *text = append_words("", calls_take(&line, '|') + is_joined);
    if (*text) {
        if (table->count == ROWS_MAX) cr_assert_fail("%s: split this table", place);
        table->rows[table->count++] =
            (struct row){calls_format("%s: %s", place, text), text, "", is_joined};
    }
    if (table->count == 0) cr_assert_fail("%s: an outcome without a call", place);
    struct row *row = &table->rows[table->count - 1];
    row->expected = append_words(row->expected, line);
}

/* Up to the next empty line. */
static void read_table(FILE *file, const char *path, unsigned *line_number, struct table *table) {
    char line[LINE_BYTES_MAX];
    while (fgets(line, sizeof(line), file)) {
        ++*line_number;
        line[strcspn(line, "\n")] = '\0';
        if (!line[0]) return;
        if (line[0] != '#') add_line(table, calls_format("%s:%u", path, *line_number), line);
    }
}

static void run_file(const char *path, struct mode mode) {
    FILE *file = fopen(path, "re");
    cr_assert(file, "cannot open %s", path);
    for (unsigned line_number = 0; !feof(file) && !ferror(file);) {
        struct table table = {mode};
        rig_start(mode.layout);
        read_table(file, path, &line_number, &table);
        if (table.count > 0) run_table(&table);
        running = "";
        rig_stop();
    }
    cr_assert(!ferror(file));
    cr_assert_eq(fclose(file), 0);
}

static void run_all(struct mode mode) {
    glob_t paths;
    cr_assert_eq(glob(RULES_DIRECTORY "/*.txt", 0, NULL, &paths), 0);
    for (size_t i = 0; i < paths.gl_pathc; i++)
        run_file(paths.gl_pathv[i], mode);
    globfree(&paths);
}

static void expect_seen(uint64_t seen, unsigned number, const char *what) {
    cr_expect(seen >> number & 1U, "no table has %s (number %u)", what, number);
}

/* A new result or cause of a decline needs a row that really gets it. */
Test(ledger_rules, hold_and_cover_every_outcome) {
    run_all((struct mode){RIG_ONE_RANGE});
    for (enum ledger_result result = LEDGER_DONE; calls_result_name(result); result++)
        expect_seen(calls_seen.results, result, calls_result_name(result));
    for (enum ledger_cause cause = LEDGER_CAUSE_NO_ACCOUNT; cause <= LEDGER_CAUSE_LAST; cause++)
        expect_seen(calls_seen.causes, cause, ledger_cause_name(cause));
    for (enum ledger_kind kind = LEDGER_TRANSFER; kind <= LEDGER_OPENING; kind++)
        expect_seen(calls_seen.entry_kinds, kind, ledger_kind_name(kind));
    for (unsigned state = LEDGER_IS_POSTED; state <= LEDGER_IS_EXPIRED; state++)
        expect_seen(calls_seen.transfer_states, state, "this state of a transfer");
    for (unsigned op = LEDGER_OPEN_ACCOUNT; op <= LEDGER_EXPIRE_TRANSFER; op++)
        expect_seen(calls_seen.ops, op, "this call");
}

/* No outcome depends on where the rows lie. */
Test(ledger_rules, hold_across_ranges) {
    run_all((struct mode){RIG_MANY_RANGES});
}

/* Nor on what a server remembers, or on where a page ends. */
Test(ledger_rules, hold_without_guesses_and_in_pages_of_one) {
    run_all((struct mode){RIG_ONE_RANGE, .page_limit = 1, .forgets = true});
}

/* A repeat gets the first outcome, and changes no row. */
Test(ledger_rules, hold_when_every_call_is_repeated) {
    run_all((struct mode){RIG_ONE_RANGE, .repeats = true});
}
