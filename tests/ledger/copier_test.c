/* The copier over a real router and store: what it refuses, and what it leaves if it is killed. */
#include <criterion/criterion.h>
#include <inttypes.h>

#include "base/prng.h"
#include "ledger/rows/marker.h"
#include "ledger/rows/traces.h"
#include "tests/ledger/calls.h"
#include "tests/ledger/snapshot.h"

#define PREFIX SLICE_LITERAL(RIG_PREFIX)
#define KILLED "killed"
#define DONE "done"

static struct ledger_snapshot past;
static uint64_t runs, writes;
static struct ledger_copier_report last;
static const char *notes;      /* of the last run */
static const char *overtaking; /* calls that are made just before the next write of a run */

static void (*between_polls)(void);

static void set_up(void) {
    rig_start(RIG_MANY_RANGES);
}

static void tear_down(void) {
    ledger_snapshot_clear(&past);
    rig_stop();
}

TestSuite(ledger_copier, .init = set_up, .fini = tear_down);

/* ---- the books ---- */

/* Makes the calls between the semicolons, and joins their outcomes. */
static const char *make(const char *calls) {
    const char *outcomes = "";
    for (char *rest = calls_format("%s", calls); rest && *rest;)
        outcomes = calls_format("%s%s;", outcomes, calls_make_one(calls_take(&rest, ';'))->outcome);
    return outcomes;
}

static void take_snapshot(void) {
    const struct rig_rows all = rig_scan(PREFIX);
    ledger_snapshot_clear(&past);
    for (uint32_t i = 0; i < all.count; i++)
        ledger_snapshot_add(&past, &all.rows[i]);
}

static void book_the_past(void) {
    make("open bank EUR floor=none;open ada EUR data=Ada;open bob EUR ceiling=900;"
         "transfer fund bank:-500 ada:500 data=secret;transfer sale ada:-50 bob:50;"
         "reverse part of=sale ada:5 bob:-5;authorize ride ada:-20 bob:20 timeout=900000;"
         "authorize tip ada:-3 bob:3");
    take_snapshot();
}

static void book_later(void) {
    const char *outcomes =
        make("post fare of=ride ada:-15 bob:15;void tip;reverse more of=sale ada:7 bob:-7;"
             "open cy EUR;transfer gift ada:-9 cy:9;reverse back of=gift ada:1 cy:-1;"
             "authorize room ada:-30 cy:30 timeout=900000;freeze bob id=f;update ada ceiling=999;"
             "update bob ceiling=none;redact ada;transfer much cy:-99 ada:99");
    cr_assert_str_eq(strstr(outcomes, "declined"), "declined insufficient_funds cy;");
}

static void cut_word(char *text, const char *word) {
    const size_t len = strlen(word);
    for (char *found; (found = strstr(text, word)) != NULL;)
        memmove(found, found + len, strlen(found + len) + 1);
}

/* What a client can learn. A copied entry shows "imported" in the place of its kind. */
static const char *view(void) {
    char *entries =
        calls_format("%s", make("statement ada with-pending;statement bob;statement cy"));
    cut_word(entries, "imported");
    for (enum ledger_kind kind = LEDGER_TRANSFER; kind < LEDGER_OPENING; kind++)
        cut_word(entries, ledger_kind_name(kind));
    return calls_format(
        "%s%s", entries,
        make("accounts;terms ada;terms bob;terms cy;pending ada;look-up sale;look-up ride;"
             "look-up tip;look-up gift;look-up fund;look-up much;changes bob"));
}

static struct slice key_of(const char *rest) {
    return slice_from_text(calls_format(RIG_PREFIX "%s", rest));
}

static struct slice record_of(const char *id) {
    const struct slice hash = ledger_hash(&rig.arena, slice_from_text(id));
    return key_of(calls_format("t:%s/", arena_copy_text(&rig.arena, hash)));
}

static void erase(struct slice prefix) {
    const struct rig_rows all = rig_scan(prefix);
    for (uint32_t i = 0; i < all.count; i++)
        rig_delete(all.rows[i].key);
    rig_await();
}

static void forge(const char *rest, const char *value) {
    rig_put(key_of(rest), slice_from_text(value));
    rig_await();
}

/* ---- runs ---- */

static void count_and_submit(void *ctx, const struct router_request *request, router_done_fn *done,
                             void *done_ctx) {
    writes += request->op == ROUTER_WRITE;
    if (overtaking && writes > 0) {
        make(overtaking);
        overtaking = NULL;
    }
    rig_port().submit(ctx, request, done, done_ctx);
}

static void take_note(void *ctx, const char *sentence) {
    if (strlen(notes) < 3000) notes = calls_format("%s%s\n", notes, sentence);
}

/* DONE, its error, or KILLED while its last allowed write was under way. */
static const char *run_until(struct ledger_copier_config config, uint64_t writes_max) {
    const char *result = NULL;
    config.port = rig_port();
    config.port.submit = count_and_submit;
    config.note = take_note;
    notes = "";
    config.entropy[0] = ++runs;
    config.source = ledger_snapshot_source(&past);
    config.may_repair = config.task > LEDGER_TASK_IMPORT;
    if (config.cluster_version == 0) config.cluster_version = CLUSTER_VERSION_NEWEST;
    struct ledger_copier *copier = ledger_copier_new(&config);
    ledger_copier_add(copier, SLICE_LITERAL(RIG_LEDGER), LEDGER_EARLIER_UNKNOWN);
    for (writes = 0; !result; rig_await()) {
        if (between_polls) between_polls();
        if (ledger_copier_poll(copier, LEDGER_STAGE_OPEN)) result = DONE;
        last = *ledger_copier_report(copier);
        if (last.error) result = calls_format("%s", last.error);
        if (!result && writes == writes_max) result = KILLED;
        if (result) ledger_copier_free(copier);
    }
    return result;
}

#define TASK(name, ...) ((struct ledger_copier_config){LEDGER_TASK_##name, __VA_ARGS__})

static void succeed(struct ledger_copier_config config) {
    const char *result = run_until(config, UINT64_MAX);
    cr_assert_str_eq(result, DONE, "%s", result);
}

static void expect_refusal(struct ledger_copier_config config, const char *words) {
    const char *result = run_until(config, UINT64_MAX);
    cr_assert(strstr(result, words) && writes == 0, "%s", result);
}

static void expect(const char *found, const char *wanted) {
    cr_assert_str_eq(found, wanted, "found\n%s\nand not\n%s", found, wanted);
}

static bool has_marker(void) {
    const struct rig_rows all = rig_scan(PREFIX);
    return all.count > 0 && slice_equal(all.rows->key, PREFIX);
}

/* ---- pauses ---- */

/* The router has learnt the terms, so the first transfer reads nothing. */
Test(ledger_copier, a_paused_ledger_decides_nothing_and_can_be_read) {
    book_the_past();
    make("authorize brief ada:-1 bob:1 timeout=500");
    const char *before = view();
    succeed(TASK(PAUSE));
    expect(
        make("transfer t bank:-1 ada:1;transfer u ada:-999 bob:999;void tip;close ada;open cy EUR"),
        "unknown;unknown;unknown;unknown;unknown;");
    rig_wait_ms(3000, true);
    expect(view(), before);
    cr_assert_eq(rig_check(), 0);
    succeed(TASK(RESUME));
    expect(make("transfer t bank:-1 ada:1"), "done;");
    rig_wait_ms(3000, true);
    expect(make("post late of=brief"), "declined expired;");
}

/* The router must not learn the stamp from it. */
Test(ledger_copier, a_freeze_passes_a_pause_and_lets_nothing_else_pass) {
    book_the_past();
    make("open cy EUR");
    succeed(TASK(PAUSE));
    rig_forget();
    expect(make("freeze ada;freeze cy;transfer t ada:-1 cy:1 forced"), "done;done;unknown;");
    succeed(TASK(RESUME));
    expect(make("transfer t ada:-1 bob:1"), "declined frozen ada;");
}

/* The repeat of an old freeze would be decided again, and would outlast the undo. */
Test(ledger_copier, a_freeze_waits_in_a_dropped_ledger_that_has_begun_anew) {
    book_the_past();
    take_snapshot();
    succeed(TASK(DROP));
    make("open ada EUR");
    succeed(TASK(PAUSE));
    expect(make("freeze ada"), "unknown;");
    succeed(TASK(GO_BACK));
    expect(make("freeze ada"), "done;");
}

/* Once the repair has its claim, freezes wait. */
Test(ledger_copier, a_freeze_stops_a_repair_that_has_not_seen_it) {
    book_the_past();
    succeed(TASK(PAUSE));
    overtaking = "freeze ada";
    cr_assert_str_neq(run_until(TASK(GO_BACK), UINT64_MAX), DONE);
    cr_assert_str_eq(run_until(TASK(GO_BACK), 1), KILLED);
    expect(make("freeze bob"), "unknown;");
    succeed(TASK(GO_BACK));
    expect(make("freeze bank"), "done;");
    succeed(TASK(RESUME));
    expect(make("transfer t ada:-1 bob:1"), "declined frozen ada;");
}

static void pause_before_unguessed_write(const struct router_request *request) {
    if (request->op != ROUTER_WRITE ||
        (request->command->guard_count > 0 && request->command->guards->presumed))
        return;
    rig_put(PREFIX, SLICE_LITERAL("paused"));
}

Test(ledger_copier, a_call_that_has_read_before_the_pause_writes_nothing) {
    const char *const calls[] = {"transfer u ada:-999 bob:999", "void tip", "update ada data=x",
                                 "archive ada until=sale copied=now"};
    book_the_past();
    const char *before = view();
    rig.before_request = pause_before_unguessed_write;
    for (size_t i = 0; i < COUNT_OF(calls); i++) {
        expect(make(calls[i]), "unknown;");
        succeed(TASK(RESUME));
    }
    expect(view(), before);
}

static void forbid_writes(const struct router_request *request) {
    cr_assert_neq(request->op, ROUTER_WRITE);
}

Test(ledger_copier, repeats_in_a_paused_ledger_only_read) {
    make("open ada EUR floor=none;open bob EUR floor=none");
    succeed(TASK(PAUSE));
    make("transfer t ada:-1 bob:1");
    rig.before_request = forbid_writes;
    expect(make("transfer t ada:-1 bob:1"), "unknown;");
}

static void count_reads(const struct router_request *request) {
    last.rows_read += request->op != ROUTER_WRITE;
}

Test(ledger_copier, old_and_new_accounts_are_guessed_after_a_resume) {
    for (unsigned i = 0; i < 40; i++)
        make(calls_format("open old%u EUR floor=none", i));
    succeed(TASK(PAUSE));
    succeed(TASK(RESUME));
    for (unsigned i = 0; i < 30; i += 2)
        make(calls_format("transfer t%u old%u:-1 old%u:1", i, i, i + 1));
    make("open new EUR floor=none");
    rig_forget();
    make("transfer u old0:-1 old1:1");
    last.rows_read = 0;
    rig.before_request = count_reads;
    expect(make("transfer v old39:-1 new:1"), "done;");
    cr_assert_eq(last.rows_read, 0);
}

Test(ledger_copier, unsound_books_open_only_with_consent) {
    book_the_past();
    forge("a:ada/available", "7");
    succeed(TASK(PAUSE));
    take_snapshot();
    expect_refusal(TASK(RESUME), "--accept-damage");
    succeed(TASK(RESUME, .accepts_damage = true));
    expect_refusal(TASK(GO_BACK), "would be damaged");
    succeed(TASK(DROP));
    expect_refusal(TASK(IMPORT), "damaged at the source");
    succeed(TASK(IMPORT, .accepts_damage = true));
    cr_assert(!has_marker() && rig_check() != 0);
    expect_refusal(TASK(IMPORT, .accepts_damage = true), "nothing to do");
}

Test(ledger_copier, a_ledger_without_accounts_is_not_sound) {
    make("open ada EUR;open bob EUR;transfer much ada:-1 bob:1");
    erase(key_of("a:"));
    erase(key_of("d:"));
    take_snapshot();
    expect_refusal(TASK(RESTORE), "no accounts");
    succeed(TASK(PAUSE));
    expect_refusal(TASK(RESUME), "no accounts");
}

Test(ledger_copier, a_deleted_ledger_can_be_paused_until_it_is_restored) {
    book_the_past();
    const char *before = view();
    erase(PREFIX);
    expect_refusal(TASK(PAUSE), "--deleted");
    succeed(TASK(PAUSE, .may_be_empty = true));
    expect(make("open ada EUR"), "unknown;");
    expect_refusal(TASK(RESUME), "no accounts");
    succeed(TASK(RESTORE));
    succeed(TASK(RESUME));
    expect(view(), before);
}

Test(ledger_copier, a_torn_ledger_opens_only_after_a_repair_or_with_consent) {
    book_the_past();
    succeed(TASK(PAUSE, .marks_torn = true));
    succeed(TASK(PAUSE));
    expect_refusal(TASK(RESUME), "torn");
    expect_refusal(TASK(GO_BACK), "torn");
    succeed(TASK(RESUME, .accepts_damage = true));
    erase(PREFIX);
    succeed(TASK(PAUSE, .may_be_empty = true, .marks_torn = true));
    succeed(TASK(RESTORE));
    succeed(TASK(RESUME));
}

/* ---- discards ---- */

#define OPEN_DRAFT \
    "open x EUR state=importing;open y EUR state=importing;open z EUR state=importing"
#define OTHER_DRAFT \
    "open p EUR state=importing;open q EUR state=importing;import o p:-1 q:1 on=2020-01-01"
#define DISCARD_X(...) \
    TASK(DISCARD, .account_count = 1, .accounts = (struct slice[]){SLICE_LITERAL("x")}, __VA_ARGS__)

static void book_a_draft(void) {
    expect(make(OPEN_DRAFT ";import i1 x:-5 y:5 on=2020-01-01;import i2 y:-2 z:2 on=2020-01-02"),
           "done;done;done;done;done;");
}

Test(ledger_copier, a_discard_may_be_killed_at_every_write_and_touches_no_other_row) {
    book_the_past();
    make(OTHER_DRAFT ";transfer early bank:-1 x:1");
    const struct rig_rows before = rig_scan(PREFIX);
    bool was_killed = true;
    for (uint64_t limit = 1; was_killed; limit++) {
        book_a_draft();
        make("archive y until=i1 copied=now");
        was_killed = strcmp(run_until(DISCARD_X(.batch_rows = 2), limit), KILLED) == 0;
        if (has_marker()) expect(make("seal z"), "unknown;");
        if (rig_check() != 0) {
            expect_refusal(TASK(RESUME, .accepts_damage = true), "half-discarded");
            expect_refusal(TASK(GO_BACK), "half-discarded");
            succeed(TASK(DISCARD));
        }
        succeed(DISCARD_X());
        const struct rig_rows after = rig_scan(PREFIX);
        cr_assert_eq(after.count, before.count + 3); /* the traces */
        for (uint32_t i = 0, old = 0; i < after.count; i++)
            if (!slice_has_prefix(after.rows[i].key, key_of("i:")))
                cr_assert_eq(after.rows[i].version, before.rows[old++].version);
    }
}

Test(ledger_copier, live_transfers_of_discarded_accounts_wait_for_the_next_import) {
    const char *const live = "transfer i1 x:-5 y:5;transfer new bank:-1 y:1";
    book_the_past();
    book_a_draft();
    succeed(TASK(DISCARD));
    expect(make(live), "unknown;unknown;");
    expect(make("transfer a nobody:-1 z:1;transfer b bank:-1 nobody:1"),
           "unknown;declined no_account nobody;");
    book_a_draft();
    make("seal x;seal y");
    expect(make(live), "done;done;");
    expect(make("balance y"), "4;");
    cr_assert_eq(rig_check(), 0);
}

Test(ledger_copier, a_sealed_account_keeps_all_that_is_connected_to_it) {
    book_a_draft();
    make(OTHER_DRAFT ";seal z");
    expect_refusal(DISCARD_X(), "y shares a transfer with the sealed account z");
    succeed(TASK(PAUSE));
    succeed(TASK(DISCARD));
    cr_assert(has_marker() && strstr(notes, "sealed account z"));
    expect(make("accounts"), "x -5 inexact, y 3 inexact, z 2;");
    erase(record_of("i2"));
    expect_refusal(DISCARD_X(), "is damaged");
}

Test(ledger_copier, a_discard_deletes_only_what_it_has_judged) {
    const char *const calls[] = {"import i3 p:-1 q:1 x:0 on=2020-02-01", "seal z"};
    book_a_draft();
    make(OTHER_DRAFT);
    for (size_t i = 0; i < COUNT_OF(calls); i++) {
        overtaking = calls[i];
        cr_assert(strstr(run_until(DISCARD_X(), UINT64_MAX), "has changed meanwhile"));
        cr_assert(!has_marker() && rig_check() == 0 && last.rows_deleted == 0);
    }
}

Test(ledger_copier, no_late_attempt_reaches_the_next_draft) {
    const char *const late = "import i1 x:-5 y:5 on=2020-01-01 id=a;import i3 x:-1 y:1 "
                             "on=2020-02-01 id=b;update x floor=-9 id=c";
    book_a_draft();
    expect(make(late), "done;done;done;");
    succeed(TASK(DISCARD));
    cr_assert_eq(rig_check(), 0);
    make(OPEN_DRAFT);
    expect(make(late), "declined withheld;declined withheld;declined withheld x;");
    expect(make("import i1 x:-7 y:7 on=2019-01-01 id=d;balance y"), "done;7 inexact;");
}

Test(ledger_copier, going_back_undoes_a_discard_but_adds_no_draft_to_its_successor) {
    book_a_draft();
    take_snapshot();
    succeed(TASK(DISCARD));
    succeed(TASK(GO_BACK));
    expect(make("balance y"), "3 inexact;");
    succeed(TASK(DISCARD));
    make(OPEN_DRAFT ";import right x:-5 y:5 on=2021-01-01");
    expect_refusal(TASK(GO_BACK), "discarded import back");
}

/* ---- copies ---- */

/* The router has learnt the terms, so a transfer passes until the fence reaches its accounts. */
Test(ledger_copier, the_version_before_a_drop_is_after_its_last_transfer) {
    book_the_past();
    expect(run_until(TASK(DROP), 1), KILLED);
    expect(make("transfer last ada:-1 bob:1"), "done;");
    const uint64_t last_version = rig_scan(record_of("last")).rows->version;
    expect(run_until(TASK(DROP), 3), KILLED); /* its claim, its fence, and the drop's marker */
    succeed(TASK(DROP));
    const char *const version = strstr(notes, " is ");
    cr_assert(version && strtoull(version + strlen(" is "), NULL, 10) > last_version, "%s", notes);
}

Test(ledger_copier, the_drop_of_a_mere_pause_names_no_version) {
    succeed(TASK(PAUSE, .may_be_empty = true));
    succeed(TASK(DROP));
    expect(notes, "");
    cr_assert(!has_marker());
}

Test(ledger_copier, a_copy_and_a_drop_may_be_killed_at_every_write) {
    book_the_past();
    book_later();
    take_snapshot();
    const char *before = view();
    bool was_killed = true;
    for (uint64_t limit = 1; was_killed; limit++) {
        was_killed = strcmp(run_until(TASK(DROP, .batch_rows = 9), limit), KILLED) == 0;
        if (has_marker()) expect(make("transfer sale ada:-50 bob:50"), "unknown;");
        succeed(TASK(DROP));
        cr_assert_eq(rig_scan(PREFIX).count, 0);
        run_until(TASK(IMPORT, .batch_rows = 9), limit);
        if (has_marker()) {
            expect(make("transfer sale ada:-50 bob:50"), "unknown;");
            expect_refusal(TASK(RESUME, .accepts_damage = true), "half copied");
            past.count--;
            expect_refusal(TASK(RESTORE), "another source or moment");
            past.count++;
            succeed(TASK(IMPORT));
        }
        expect(view(), before);
    }
    expect_refusal(TASK(IMPORT), "nothing to do");
}

Test(ledger_copier, new_formats_are_not_copied_before_their_version) {
    book_the_past();
    succeed(TASK(DROP));
    expect_refusal(TASK(IMPORT, .cluster_version = 8), "upgrade");
}

Test(ledger_copier, a_restore_undoes_what_clients_did_to_an_emptied_ledger) {
    book_the_past();
    book_later();
    take_snapshot();
    const char *before = view();
    erase(PREFIX);
    make("open bank EUR floor=none;open ada EUR;open bob EUR;transfer sale ada:-50 bob:50;"
         "transfer fund bank:-500 ada:500 data=secret");
    succeed(TASK(RESTORE));
    expect(view(), before);
}

Test(ledger_copier, a_restore_keeps_sound_books_and_joins_two_histories_only_with_consent) {
    book_the_past();
    book_later();
    succeed(TASK(RESTORE));
    cr_assert(last.unchanged == 1 && writes == 0);
    erase(PREFIX);
    make("open bank EUR floor=none;open ada EUR;transfer other bank:-1 ada:1");
    expect_refusal(TASK(RESTORE), "another history");
    make("transfer fund bank:-500 ada:500 data=secret");
    expect_refusal(TASK(RESTORE), "would be sound");
    succeed(TASK(RESTORE, .accepts_damage = true));
    cr_assert(strstr(notes, "fund was booked twice") && rig_check() == 0);
    expect(make("transfer fund bank:-500 ada:500 data=secret;balance bank"), "done;-501;");
}

/* ---- repairs ---- */

/* Nothing else tells of what a later record, end or change says. */
static bool is_irreplaceable(struct slice bytes) {
    struct ledger_key key;
    for (size_t i = 0; i < past.count; i++)
        if (slice_equal(past.rows[i].key, bytes)) return false;
    return ledger_key_decode(&rig.arena, bytes, &key) &&
           (key.row == LEDGER_ROW_RECORD || key.row == LEDGER_ROW_END ||
            key.row == LEDGER_ROW_CHANGE);
}

Test(ledger_copier, going_back_mends_any_rows_wherever_it_is_killed) {
    struct prng prng;
    prng_init(&prng, 94);
    book_the_past();
    book_later();
    const char *before = view();
    for (uint64_t round = 0; round < 24; round++) {
        const struct rig_rows all = rig_scan(PREFIX);
        for (uint32_t i = 0; i < all.count; i++) {
            const struct range_row *row = &all.rows[i];
            const uint64_t harm = is_irreplaceable(row->key) ? 3 : prng_below(&prng, 30 - round);
            if (harm == 0) rig_delete(row->key);
            if (harm == 1) rig_put(row->key, row->value);
            if (harm == 2 && !slice_has_prefix(row->key, key_of("d:")))
                rig_put(row->key, SLICE_LITERAL("7"));
        }
        forge("notes", "x");
        run_until(TASK(GO_BACK, .batch_rows = 5), 1 + round / 3);
        succeed(round % 2 ? TASK(GO_BACK) : TASK(RESTORE));
        cr_assert_eq(rig_check(), 0);
        expect(view(), before);
    }
}

Test(ledger_copier, going_back_keeps_archives_imports_and_a_pause) {
    book_the_past();
    book_later();
    expect(make("open x EUR state=importing;open y EUR state=importing;"
                "import old x:-1 y:1 on=2020-01-01;archive ada until=gift copied=now"),
           "done;done;done;done;");
    const char *before = view();
    succeed(TASK(PAUSE));
    succeed(TASK(GO_BACK));
    cr_assert(has_marker() && last.rows_written + last.rows_deleted == 0);
    succeed(TASK(RESUME));
    expect(view(), before);
}

Test(ledger_copier, a_later_transfer_is_lost_only_with_consent) {
    const struct slice ids[] = {SLICE_LITERAL("gift"), SLICE_LITERAL("back"), SLICE_LITERAL("fare"),
                                key_of("a:bob/"), SLICE_LITERAL("sale")};
    book_the_past();
    book_later();
    expect_refusal(TASK(GO_BACK, .left_out_count = 1, .left_out = ids), "would be damaged");
    expect_refusal(TASK(GO_BACK, .left_out_count = 5, .left_out = ids), "reverse it");
    erase(record_of("fare"));
    expect_refusal(TASK(GO_BACK), ": fare.");
    expect_refusal(TASK(RESTORE), ": fare.");
    succeed(TASK(GO_BACK, .left_out_count = 4, .left_out = ids));
    expect(make("balance cy;void ride;transfer thawed bob:-1 ada:1"), "0;done;done;");
}

Test(ledger_copier, no_repeat_brings_back_what_is_left_out) {
    const struct slice ids[] = {SLICE_LITERAL("x"), SLICE_LITERAL("p"), key_of("a:ada/")};
    const char *const mistakes =
        "transfer x ada:-1 bob:1;authorize p ada:-2 bob:2;freeze ada id=f;freeze ada id=idle";
    book_the_past();
    const char *before = view();
    expect(make(mistakes), "done;done;done;done;");
    for (int run = 0; run < 2; run++) {
        succeed(TASK(GO_BACK, .left_out_count = 3, .left_out = ids));
        cr_assert_null(strstr(make(mistakes), "done"));
        expect(view(), before);
    }
}

Test(ledger_copier, an_id_that_paid_twice_while_its_record_was_gone_counts_once) {
    book_the_past();
    const char *before = view();
    erase(record_of("fund"));
    expect(make("transfer fund bank:-500 ada:500 data=secret;balance bank"), "done;-1000;");
    succeed(TASK(RESTORE));
    expect(view(), before);
}

Test(ledger_copier, a_refusal_names_both_the_loss_and_the_damage) {
    book_the_past();
    book_later();
    erase(record_of("gift"));
    expect_refusal(TASK(RESTORE), ": gift.");
    expect_refusal(TASK(RESTORE), "would be damaged");
}

Test(ledger_copier, leaving_out_archived_transfers_consents_to_no_other_loss) {
    const struct slice ids[] = {SLICE_LITERAL("x"), SLICE_LITERAL("p"), SLICE_LITERAL("tip")};
    const char *const mistakes = "transfer x ada:-1 bob:1;authorize p ada:-2 bob:2;void p;void tip";
    const char *const archive = "archive ada until=now copied=now;archive bob until=now copied=now";
    book_the_past();
    const char *before = view();
    make(mistakes);
    expect(make(archive), "done;done;");
    succeed(TASK(RESTORE, .left_out_count = 3, .left_out = ids));
    expect(view(), before);
    erase(record_of("x"));
    erase(record_of("p"));
    make("transfer lost ada:-4 bob:4");
    make(mistakes);
    make(archive);
    erase(record_of("lost"));
    expect_refusal(TASK(GO_BACK, .left_out_count = 3, .left_out = ids), "are archived");
}

Test(ledger_copier, a_lost_freeze_needs_consent_and_is_judged_anew) {
    const struct slice keys[] = {key_of("a:ada/"), key_of("a:adda/")};
    book_the_past();
    make("unfreeze bob id=idle");
    expect_refusal(TASK(GO_BACK, .left_out_count = 2, .left_out = keys), "no account adda");
    for (uint64_t limit = 3; limit < 12; limit++) {
        expect(make("freeze ada id=f"), "done;");
        cr_assert(strstr(make("terms ada"), "frozen"));
        erase(key_of("a:"));
        expect_refusal(TASK(RESTORE), "a freeze: ada.");
        run_until(TASK(RESTORE, .accepts_damage = true, .batch_rows = 4), limit);
        succeed(TASK(RESTORE, .accepts_damage = true));
    }
}

Test(ledger_copier, a_repair_keeps_entries_that_have_returned_from_an_archive) {
    book_the_past();
    const char *before = view();
    const struct rig_rows old = rig_scan(key_of("a:ada/"));
    expect(make("archive ada until=now copied=now"), "done;");
    take_snapshot();
    struct slice oldest = SLICE_EMPTY;
    for (uint32_t i = 0; i < old.count; i++) {
        const struct ledger_copy_row row = {old.rows[i].key, old.rows[i].value,
                                            old.rows[i].version};
        if (ledger_copy_kind_of(&row) != LEDGER_COPY_ADDED) continue;
        rig_put(row.key, ledger_copy_value(&rig.arena, &row, 0));
        oldest = row.key;
    }
    forge("a:ada/available", "7");
    succeed(TASK(GO_BACK));
    expect(view(), before);
    erase(oldest);
    expect_refusal(TASK(GO_BACK), "a part of an archive");
    succeed(TASK(GO_BACK, .accepts_damage = true));
    cr_assert(last.rows_deleted == 0 && rig_check() == 0);
}

static enum ledger_read fail_to_save(void *ctx, struct buf *error) {
    buf_printf(error, "the disk is full");
    return LEDGER_READ_FAILED;
}

Test(ledger_copier, a_repair_that_cannot_save_opens_the_ledger_as_it_was) {
    book_the_past();
    forge("notes", "x");
    expect(run_until(TASK(GO_BACK, .save = fail_to_save), UINT64_MAX), "the disk is full");
    cr_assert(!has_marker() && rig_scan(key_of("notes")).count == 1);
}

/* ---- traces ---- */

#define REOPEN "open bank EUR floor=none;open ada EUR;open bob EUR"
#define DROPPED "It was dropped"
#define RETURNS "they would come back: "

static struct range_row entry_row;

static void keep_entry(void *ctx, const struct router_reply *reply) {
    entry_row = (struct range_row){.value = arena_copy(&rig.arena, reply->rows->value),
                                   .version = reply->rows->version};
}

static struct ledger_catalog_entry read_entry(const char *ledger) {
    const struct slice key = ledger_catalog_key(&rig.arena, slice_from_text(ledger));
    const struct router_request get = {.op = ROUTER_GET, .key_count = 1, .keys = &key};
    struct ledger_catalog_entry entry;
    rig_port().submit(NULL, &get, keep_entry, NULL);
    rig_await();
    cr_assert(ledger_catalog_decode(&rig.arena, entry_row.value, entry_row.version, &entry));
    return entry;
}

static struct ledger_traces traces(void) {
    const struct ledger_catalog_entry entry = read_entry(RIG_LEDGER);
    return ledger_traces_of(&rig.arena, &entry);
}

static void swap_past(struct ledger_snapshot *other) {
    const struct ledger_snapshot swapped = past;
    past = *other;
    *other = swapped;
}

Test(ledger_copier, dropped_books_return_whole_or_with_consent) {
    const char *const last_calls[] = {"transfer t ada:-1 bob:1", "void tip", "freeze bob",
                                      "transfer much ada:-999 bob:999"};
    struct ledger_snapshot whole = {0};
    book_the_past();
    for (size_t i = 0; i < COUNT_OF(last_calls); i++) {
        take_snapshot();
        make(last_calls[i]);
        swap_past(&whole);
        take_snapshot();
        swap_past(&whole);
        succeed(TASK(DROP));
        expect_refusal(TASK(IMPORT), DROPPED);
        expect_refusal(TASK(RESTORE), DROPPED);
        expect_refusal(TASK(GO_BACK), DROPPED);
        swap_past(&whole);
        succeed(i % 2 ? TASK(IMPORT) : TASK(GO_BACK));
        cr_assert_eq(traces().drop_count, 0);
    }
    succeed(TASK(DROP));
    swap_past(&whole);
    succeed(TASK(RESTORE, .accepts_damage = true));
    cr_assert(strstr(notes, DROPPED) && traces().drop_count == 0);
    ledger_snapshot_clear(&whole);
}

/* Its version is in the past, so only the count tells of it. */
Test(ledger_copier, a_dropped_import_is_missed_too) {
    book_a_draft();
    book_the_past();
    expect(make("import i3 x:-1 y:1 on=2020-02-01"), "done;");
    succeed(TASK(DROP));
    expect_refusal(TASK(RESTORE), DROPPED);
}

Test(ledger_copier, a_ledger_that_has_begun_anew_is_no_undo) {
    struct ledger_snapshot whole = {0};
    book_the_past();
    swap_past(&whole);
    succeed(TASK(DROP));
    expect(make(REOPEN), "done;done;done;");
    succeed(TASK(PAUSE));
    succeed(TASK(RESUME));
    cr_assert(strstr(notes, "was dropped"));
    succeed(TASK(PAUSE, .may_be_empty = true));
    take_snapshot();
    expect_refusal(TASK(IMPORT), "To undo the drop");
    expect_refusal(TASK(RESTORE), DROPPED);
    expect_refusal(TASK(GO_BACK), DROPPED);
    expect_refusal(TASK(RESUME), "To undo the drop");
    swap_past(&whole);
    expect(run_until(TASK(RESTORE, .batch_rows = 3), 5), KILLED);
    swap_past(&whole);
    expect_refusal(TASK(RESTORE), DROPPED);
    swap_past(&whole);
    succeed(TASK(RESTORE));
    succeed(TASK(RESUME));
    expect(make("transfer sale ada:-50 bob:50;balance bob"), "done;45;");
    ledger_snapshot_clear(&whole);
}

Test(ledger_copier, a_ledger_that_has_begun_anew_is_mended_from_its_own_past) {
    struct ledger_snapshot dropped = {0};
    book_the_past();
    swap_past(&dropped);
    make("transfer last ada:-1 bob:1");
    succeed(TASK(DROP));
    make(REOPEN ";transfer new bank:-1 ada:1");
    take_snapshot();
    expect_refusal(TASK(RESTORE), DROPPED);
    expect_refusal(TASK(GO_BACK), DROPPED);
    forge("a:ada/available", "7");
    succeed(TASK(GO_BACK));
    cr_assert_eq(traces().drop_count, 1);
    forge("a:ada/available", "7");
    swap_past(&dropped);
    expect_refusal(TASK(GO_BACK), DROPPED);
    swap_past(&dropped);
    succeed(TASK(PAUSE, .may_be_empty = true));
    expect_refusal(TASK(GO_BACK), DROPPED);
    ledger_snapshot_clear(&dropped);
}

Test(ledger_copier, an_empty_ledger_has_not_begun_anew) {
    book_the_past();
    succeed(TASK(DROP));
    make(REOPEN);
    take_snapshot();
    succeed(TASK(DROP));
    expect_refusal(TASK(GO_BACK), DROPPED);
}

/* Returns the first drop's moment. The second one's books are the past. */
static const char *drop_twice(struct ledger_snapshot *first) {
    book_the_past();
    swap_past(first);
    succeed(TASK(DROP));
    make(REOPEN ";transfer new bank:-1 ada:1");
    take_snapshot();
    succeed(TASK(DROP));
    return calls_format("%" PRIu64, traces().drops->moment);
}

Test(ledger_copier, a_ledger_stays_paused_until_every_drop_is_undone) {
    struct ledger_snapshot first = {0};
    const char *moment = drop_twice(&first);
    succeed(TASK(RESTORE));
    cr_assert(strstr(notes, moment) && has_marker(), "%s", notes);
    expect_refusal(TASK(RESUME), moment);
    swap_past(&first);
    succeed(TASK(RESTORE));
    succeed(TASK(RESUME));
    expect(make("transfer sale ada:-50 bob:50;transfer new bank:-1 ada:1;balance bob;balance bank"),
           "done;done;45;-501;");
    ledger_snapshot_clear(&first);
}

Test(ledger_copier, a_resume_forgets_a_drop_only_with_consent) {
    struct ledger_snapshot first = {0};
    const char *moment = drop_twice(&first);
    succeed(TASK(PAUSE, .may_be_empty = true));
    cr_assert(strstr(notes, moment), "%s", notes);
    succeed(TASK(GO_BACK));
    forge("a:ada/available", "7");
    expect_refusal(TASK(RESUME), moment);
    expect_refusal(TASK(GO_BACK), moment);
    succeed(TASK(PAUSE, .marks_torn = true));
    expect_refusal(TASK(RESUME), moment);
    succeed(TASK(RESUME, .accepts_damage = true));
    cr_assert(strstr(notes, moment), "%s", notes);
    cr_assert_eq(traces().drop_count, 0);
    ledger_snapshot_clear(&first);
}

Test(ledger_copier, a_ledger_that_has_begun_anew_opens_after_its_own_repair) {
    book_the_past();
    succeed(TASK(DROP));
    make(REOPEN ";transfer new bank:-1 ada:1");
    take_snapshot();
    forge("a:ada/available", "7");
    succeed(TASK(GO_BACK));
    cr_assert(!has_marker() && traces().drop_count == 1);
}

Test(ledger_copier, consent_to_one_drop_does_not_forget_another) {
    book_the_past();
    succeed(TASK(DROP));
    const char *advice = calls_format("--at %" PRIu64, traces().drops->moment);
    make(REOPEN ";transfer new bank:-1 ada:1");
    take_snapshot();
    make("transfer lost bank:-1 ada:1");
    succeed(TASK(DROP));
    succeed(TASK(RESTORE, .accepts_damage = true));
    cr_assert_eq(traces().drop_count, 1);
    expect_refusal(TASK(RESUME), advice);
}

Test(ledger_copier, consent_to_a_failed_undo_keeps_the_drop) {
    book_the_past();
    succeed(TASK(DROP));
    make(REOPEN ";transfer new bank:-1 ada:1");
    take_snapshot();
    expect_refusal(TASK(RESTORE), "keeps the drop in force");
    succeed(TASK(RESTORE, .accepts_damage = true));
    expect(make("transfer fund bank:-500 ada:500"), "unknown;");
    expect_refusal(TASK(RESUME), calls_format("--at %" PRIu64, traces().drops->moment));
}

Test(ledger_copier, undoing_the_drop_of_a_torn_ledger_leaves_it_torn) {
    book_the_past();
    succeed(TASK(PAUSE, .marks_torn = true));
    for (unsigned round = 0; round < 2; round++) {
        succeed(TASK(DROP));
        succeed(round ? TASK(RESTORE) : TASK(GO_BACK));
        expect_refusal(TASK(RESUME), "torn");
    }
    erase(record_of("sale"));
    succeed(TASK(RESTORE));
    succeed(TASK(RESUME));
}

Test(ledger_copier, dropping_half_an_undo_does_not_hide_the_first_drop) {
    struct ledger_snapshot whole = {0};
    book_the_past();
    make("transfer last ada:-1 bob:1");
    swap_past(&whole);
    take_snapshot();
    succeed(TASK(DROP));
    for (uint64_t limit = 1; rig_scan(record_of("last")).count == 0; limit++)
        expect(run_until(TASK(GO_BACK), limit), KILLED);
    erase(record_of("last"));
    succeed(TASK(DROP));
    cr_assert_eq(traces().drop_count, 2);
    swap_past(&whole);
    expect_refusal(TASK(RESTORE), calls_format("--at %" PRIu64, traces().drops->moment));
    swap_past(&whole);
    succeed(TASK(RESTORE));
    cr_assert_eq(traces().drop_count, 0);
    ledger_snapshot_clear(&whole);
}

Test(ledger_copier, after_a_raw_deletion_a_restore_must_bring_something_back) {
    book_the_past();
    erase(PREFIX);
    make(REOPEN);
    succeed(TASK(PAUSE, .may_be_empty = true));
    take_snapshot();
    expect_refusal(TASK(RESTORE), "brings nothing back");
    expect_refusal(TASK(RESUME), "nothing has come back");
    succeed(TASK(RESUME, .accepts_damage = true));
    cr_assert(!traces().awaits_undo);
}

Test(ledger_copier, all_steps_of_an_undo_may_be_repeated) {
    book_the_past();
    for (unsigned round = 0; round < 2; round++) {
        take_snapshot();
        if (round == 0)
            succeed(TASK(DROP));
        else
            erase(PREFIX);
        for (unsigned run = 0; run < 3; run++) {
            succeed(TASK(PAUSE, .may_be_empty = true));
            succeed(run == round ? TASK(GO_BACK) : TASK(RESTORE));
            succeed(TASK(RESUME));
            expect(make(calls_format("transfer t%u%u ada:-1 bob:1", round, run)), "done;");
        }
    }
    /* That moment cannot replace what was booked after it. */
    erase(record_of("t11"));
    succeed(TASK(PAUSE, .may_be_empty = true));
    expect_refusal(TASK(RESTORE), "brings nothing back");
    expect_refusal(TASK(GO_BACK), "brings nothing back");
}

Test(ledger_copier, a_drop_can_be_undone_wherever_it_is_killed) {
    book_the_past();
    book_later();
    take_snapshot();
    const char *before = view();
    bool was_killed = true;
    for (uint64_t limit = 1; was_killed; limit++) {
        was_killed = strcmp(run_until(TASK(DROP, .batch_rows = 9), limit), KILLED) == 0;
        const struct ledger_traces found = traces();
        cr_assert(found.drop_count == 1 || rig_check() == 0);
        if (found.drop_count == 1 && has_marker()) expect_refusal(TASK(GO_BACK), "To undo");
        succeed(TASK(GO_BACK, .moment = found.drops->moment));
        succeed(TASK(RESUME));
        expect(view(), before);
    }
}

Test(ledger_copier, giving_up_a_copy_keeps_the_pause_and_the_trace) {
    book_the_past();
    succeed(TASK(DROP));
    succeed(TASK(PAUSE, .may_be_empty = true));
    expect(run_until(TASK(RESTORE, .batch_rows = 3), 4), KILLED);
    expect_refusal(TASK(RESUME), "ledger drop");
    succeed(TASK(DROP));
    cr_assert(has_marker() && traces().drop_count == 1 && traces().awaits_undo);
    succeed(TASK(DROP));
    cr_assert(!has_marker() && traces().drop_count == 1 && !traces().awaits_undo);
}

Test(ledger_copier, no_later_repair_or_copy_brings_back_what_is_left_out) {
    const char *const mistakes[] = {"transfer x ada:-1 bob:1", "void tip", "update ada floor=none"};
    const struct slice ids[] = {SLICE_LITERAL("x"), SLICE_LITERAL("tip"), key_of("a:ada/")};
    struct ledger_snapshot between = {0};
    book_the_past();
    for (size_t i = 0; i < COUNT_OF(ids); i++) {
        const char *words = calls_format(RETURNS "%s.", arena_copy_text(&rig.arena, ids[i]));
        take_snapshot();
        expect(make(mistakes[i]), "done;");
        swap_past(&between);
        take_snapshot();
        swap_past(&between);
        const struct ledger_copier_config first =
            TASK(GO_BACK, .left_out_count = 1, .left_out = &ids[i]);
        expect(run_until(first, 3), KILLED); /* its claim, its fence, and its commit */
        expect_refusal(TASK(GO_BACK), words);
        succeed(first);
        succeed(TASK(GO_BACK));
        swap_past(&between);
        expect_refusal(TASK(GO_BACK), words);
        cr_assert_gt(last.earlier_moment, 0);
    }
    erase(PREFIX);
    expect_refusal(TASK(IMPORT), RETURNS RIG_PREFIX "a:ada/.");
    succeed(TASK(IMPORT, .accepts_damage = true));
    cr_assert_eq(traces().left_out_count, 2);
    ledger_snapshot_clear(&between);
}

Test(ledger_copier, no_earlier_moment_is_offered_that_would_lose_a_transfer) {
    const struct slice id = SLICE_LITERAL("x");
    struct ledger_snapshot between = {0};
    book_the_past();
    make("transfer x ada:-1 bob:1;transfer y ada:-1 bob:1");
    const uint64_t mistake = rig_scan(record_of("x")).rows->version;
    swap_past(&between);
    take_snapshot();
    swap_past(&between);
    succeed(TASK(GO_BACK, .left_out_count = 1, .left_out = &id));
    swap_past(&between);
    expect_refusal(TASK(GO_BACK), "which is before them");
    cr_assert_eq(last.earlier_moment, mistake - 1);
    erase(record_of("y"));
    expect_refusal(TASK(GO_BACK), "If there is none");
    cr_assert_eq(last.earlier_moment, 0);
    ledger_snapshot_clear(&between);
}

/* From there, the same flag would leave out the pending transfer itself. */
Test(ledger_copier, no_earlier_moment_is_taken_for_leaving_out_a_void) {
    const struct slice ids[] = {SLICE_LITERAL("x"), SLICE_LITERAL("p")};
    struct ledger_snapshot between = {0};
    book_the_past();
    make("transfer x ada:-1 bob:1;authorize p ada:-1 bob:1");
    swap_past(&between);
    take_snapshot();
    swap_past(&between);
    succeed(TASK(GO_BACK, .left_out_count = 1, .left_out = ids));
    expect(make("void p"), "done;");
    swap_past(&between);
    expect_refusal(TASK(GO_BACK, .left_out_count = 1, .left_out = ids + 1), RETURNS "x.");
    cr_assert_eq(last.earlier_moment, 0);
    ledger_snapshot_clear(&between);
}

Test(ledger_copier, a_full_entry_forgets_nothing) {
    static struct slice ids[LEDGER_LEFT_OUT_MAX + 1];
    struct ledger_snapshot between = {0};
    book_the_past();
    for (size_t i = 0; i < COUNT_OF(ids); i++) {
        ids[i] = slice_from_text(calls_format("w%zu", i));
        make(calls_format("transfer w%zu bank:-1 ada:1", i));
    }
    succeed(TASK(GO_BACK, .left_out_count = LEDGER_LEFT_OUT_MAX, .left_out = ids + 1));
    succeed(TASK(PAUSE));
    swap_past(&between);
    take_snapshot();
    swap_past(&between);
    expect_refusal(TASK(GO_BACK, .left_out_count = 1, .left_out = ids), "reverse them afterwards");
    succeed(TASK(GO_BACK, .left_out_count = 1, .left_out = ids, .accepts_damage = true));
    swap_past(&between);
    expect_refusal(TASK(GO_BACK), "more than it can list");
    take_snapshot();
    succeed(TASK(GO_BACK));
    ledger_snapshot_clear(&between);
}

Test(ledger_copier, an_unproven_source_finishes_only_its_own_repair) {
    book_the_past();
    succeed(TASK(GO_BACK, .is_unproven = true));
    erase(record_of("sale"));
    expect_refusal(TASK(GO_BACK, .is_unproven = true), "a copy of this cluster");
    expect(run_until(TASK(GO_BACK), 3), KILLED);
    succeed(TASK(GO_BACK, .is_unproven = true));
    erase(PREFIX);
    make(REOPEN ";transfer fund bank:-500 ada:500 data=secret");
    expect_refusal(TASK(GO_BACK, .is_unproven = true, .accepts_damage = true), "another cluster's");
}

static void ignore_reply(void *ctx, const struct router_reply *reply) {
    cr_assert(reply->code == ROUTER_OK && reply->outcome->result == TXN_DONE);
}

static void write_other_field(void) {
    static uint8_t round;
    struct ledger_catalog_entry entry = read_entry(RIG_LEDGER);
    if (round == 60) return;
    round++;
    cr_assert(
        ledger_catalog_set(&rig.arena, &entry, LEDGER_CATALOG_TAG_MAX, slice_make(&round, 1)));
    struct txn_op put = ledger_catalog_put(&rig.arena, SLICE_LITERAL(RIG_LEDGER), &entry);
    const struct txn_command command = {
        .request_id = slice_from_text(calls_format("field-%u", round)), .op_count = 1, .ops = &put};
    rig_port().submit(NULL, &(struct router_request){.op = ROUTER_WRITE, .command = &command},
                      ignore_reply, NULL);
    rig_await();
}

Test(ledger_copier, a_trace_keeps_what_others_write_into_the_entry) {
    book_the_past();
    between_polls = write_other_field;
    succeed(TASK(DROP));
    const struct ledger_catalog_entry entry = read_entry(RIG_LEDGER);
    cr_assert_eq(ledger_catalog_field(&entry, LEDGER_CATALOG_TAG_MAX).data[0], 60);
    cr_assert_eq(traces().drop_count, 1);
}

Test(ledger_copier, a_copy_gets_an_entry_with_its_first_marker) {
    const struct range_row row = {.key = key_of("d:ada"), .version = 1};
    ledger_snapshot_add(&past, &row);
    cr_assert_eq(read_entry(RIG_LEDGER).version, 0);
    expect(run_until(TASK(IMPORT, .accepts_damage = true), 1), KILLED);
    cr_assert_eq(read_entry(RIG_LEDGER).version, rig_scan(PREFIX).rows->version);
}

Test(ledger_copier, traces_survive_their_bytes) {
    struct ledger_fact_name facts[LEDGER_LEFT_OUT_MAX];
    struct prng prng;
    prng_init(&prng, 114);
    for (uint32_t round = 1; round <= LEDGER_LEFT_OUT_MAX; round++) {
        struct ledger_traces given = {round % 2, round % 3 ? prng_next(&prng) : 0, prng_next(&prng),
                                      .left_out_count = round, .left_out = facts};
        struct ledger_traces read;
        facts[round - 1] = (struct ledger_fact_name){round, prng_next(&prng)};
        for (uint32_t i = 0; i < round % 12; i++)
            ledger_traces_add_drop(&given,
                                   (struct ledger_drop){i, prng_next(&prng) / 2, facts[0], i % 2});
        struct slice field = ledger_traces_encode(&rig.arena, &given);
        cr_assert(ledger_traces_decode(&rig.arena, field, &read));
        cr_assert(read.awaits_undo == given.awaits_undo && read.horizon == given.horizon &&
                  read.undone == given.undone && read.drop_count == given.drop_count &&
                  read.left_out_count == round);
        for (uint32_t i = 0; i < read.drop_count; i++) {
            cr_assert_arr_eq(&read.drops[i], &given.drops[i],
                             offsetof(struct ledger_drop, was_torn));
            cr_assert_eq(read.drops[i].was_torn, given.drops[i].was_torn);
        }
        cr_assert_arr_eq(read.left_out, facts, round * sizeof(*facts));
        cr_assert(read.drop_count == 0 || read.drops[read.drop_count - 1].moment == round % 12 - 1);
        field.len--;
        cr_assert(!ledger_traces_decode(&rig.arena, field, &read));
    }
}

/* ---- markers ---- */

Test(ledger_copier, a_marker_survives_its_text) {
    struct prng prng;
    prng_init(&prng, 94);
    for (unsigned round = 0; round < 1000; round++) {
        struct ledger_marker marker = {1 + round % LEDGER_MARKER_DROP, .is_torn = round % 7 < 3,
                                       .stays_paused = round % 3, .is_renewed = round % 2};
        if (round % 5) marker.source = prng_next(&prng);
        if (round % 7) marker.moment = prng_next(&prng);
        struct slice text = ledger_marker_encode(&rig.arena, &marker);
        const struct ledger_marker read = ledger_marker_decode(text);
        cr_assert(read.kind == marker.kind && read.source == marker.source &&
                  read.is_torn == marker.is_torn && read.moment == marker.moment &&
                  read.stays_paused == marker.stays_paused && read.is_renewed == marker.is_renewed);
        text.len--;
        cr_assert_eq(ledger_marker_decode(text).kind, LEDGER_MARKER_UNKNOWN);
    }
}

static bool is_abandoned(void) {
    const struct rig_rows all = rig_scan(PREFIX);
    if (all.count == 0 || !slice_equal(all.rows->key, PREFIX)) return false;
    const struct range_row row = *all.rows;
    const struct ledger_marker marker = ledger_marker_decode(row.value);
    rig_put(SLICE_LITERAL("clock"), SLICE_EMPTY);
    rig_await();
    return ledger_marker_is_abandoned(&marker, row.version,
                                      rig_scan(SLICE_LITERAL("clock")).rows->version);
}

static void wait_and_watch(void) {
    rig_wait_ms(LEDGER_MARKER_ABANDONED_AFTER_MS / 4, false);
    cr_assert(!is_abandoned());
}

static enum ledger_read save_in_parts(void *ctx, struct buf *error) {
    static unsigned parts;
    return ++parts < 10 ? LEDGER_READ_ROW : LEDGER_READ_END;
}

Test(ledger_copier, a_slow_run_never_counts_as_dead) {
    book_the_past();
    const char *before = view();
    forge("a:ada/available", "7");
    between_polls = wait_and_watch;
    succeed(TASK(GO_BACK, .batch_rows = 5, .save = save_in_parts));
    succeed(TASK(DROP, .batch_rows = 5));
    cr_assert(strstr(notes, "the version before"));
    succeed(TASK(IMPORT, .batch_rows = 5));
    expect(view(), before);
    book_a_draft();
    succeed(TASK(DISCARD, .batch_rows = 1));
    succeed(TASK(PAUSE, .batch_rows = 1));
}

static void rewind_one_row(void *ctx, struct slice ledger) {
    const char *prefix = arena_copy_text(&rig.arena, ledger_prefix(&rig.arena, ledger));
    *(struct slice *)ctx = slice_from_text(calls_format("%sd:ada", prefix));
}

static enum ledger_read read_one_row(void *ctx, struct buf *error,
                                     struct ledger_copy_row *ret_row) {
    struct slice *key = ctx;
    *ret_row = (struct ledger_copy_row){.key = *key, .version = 1};
    *key = SLICE_EMPTY;
    return ret_row->key.len > 0 ? LEDGER_READ_ROW : LEDGER_READ_END;
}

Test(ledger_copier, a_copy_of_many_ledgers_never_counts_as_dead) {
    struct slice key;
    struct ledger_copier *copier = ledger_copier_new(
        &TASK(IMPORT, .port = rig_port(), .cluster_version = CLUSTER_VERSION_NEWEST,
              .source = {&key, rewind_one_row, read_one_row}, .accepts_damage = true));
    ledger_copier_add(copier, SLICE_LITERAL(RIG_LEDGER), LEDGER_EARLIER_UNKNOWN);
    for (unsigned i = 0; i < 12; i++)
        ledger_copier_add(copier, slice_from_text(calls_format("z%u", i)), LEDGER_EARLIER_UNKNOWN);
    while (!ledger_copier_poll(copier, LEDGER_STAGE_OPEN)) {
        cr_assert_null(ledger_copier_report(copier)->error);
        rig_await();
        rig_wait_ms(LEDGER_MARKER_ABANDONED_AFTER_MS / 10, false);
        cr_assert(!is_abandoned());
    }
    ledger_copier_free(copier);
    cr_assert(!has_marker() && rig_scan(PREFIX).count == 1);
}

Test(ledger_copier, only_a_run_that_has_promised_renewals_counts_as_dead) {
    book_the_past();
    expect(run_until(TASK(GO_BACK, .cluster_version = 9), 3), KILLED);
    rig_wait_ms(2 * LEDGER_MARKER_ABANDONED_AFTER_MS, false);
    cr_assert(has_marker() && !is_abandoned());
    expect(run_until(TASK(GO_BACK), 1), KILLED);
    cr_assert(!is_abandoned());
    rig_wait_ms(2 * LEDGER_MARKER_ABANDONED_AFTER_MS, false);
    cr_assert(is_abandoned());
    succeed(TASK(GO_BACK));
    succeed(TASK(PAUSE));
    rig_wait_ms(2 * LEDGER_MARKER_ABANDONED_AFTER_MS, false);
    cr_assert(!is_abandoned());
}

/* ---- card payments ---- */

static void make_all(const char *calls) {
    for (char *rest = calls_format("%s", calls); rest && *rest;) {
        const char *text = calls_take(&rest, ';');
        const struct call *call = calls_make_one(text);
        cr_assert_eq(call->result, LEDGER_DONE, "%s: %s", text, call->outcome);
    }
}

static const char *const card_calls[] = {
    "authorize room ada:-40 bob:40 timeout=9000;authorize fuel ada:-8 bob:8 timeout=2000",
    "adjust up of=ride ada:-10 bob:10;adjust down of=fuel ada:2 bob:-2",
    "post night of=room ada:-15 bob:15 keep-open;adjust longer of=room timeout=990000",
    "post half of=ride ada:-4 bob:4 keep-open;adjust less of=tip ada:1 bob:-1",
    "post fare of=ride ada:-33 bob:33 may-exceed;void tip;freeze bob",
    "transfer fine bob:-600 bank:600 forced;reverse back of=night forced",
    "post late of=fuel forced;adjust bar of=room ada:-1 bob:1",
};

/* The snapshot is taken before that row of `card_calls`. */
static void book_cards(size_t moment) {
    book_the_past();
    for (size_t i = 0; i < COUNT_OF(card_calls); i++) {
        if (i + 1 == COUNT_OF(card_calls)) rig_wait_ms(4000, true);
        if (i == moment) take_snapshot();
        make_all(card_calls[i]);
    }
    cr_assert_eq(rig_check(), 0);
}

static const char *view_cards(void) {
    return calls_format("%s%s", view(), make("look-up room;look-up fuel;look-up night"));
}

static struct slice end_of(const char *id) {
    return slice_from_text(calls_format("%send", arena_copy_text(&rig.arena, record_of(id))));
}

Test(ledger_copier, card_payments_outlast_a_repair_from_between_any_of_their_steps) {
    for (size_t moment = 0; moment < COUNT_OF(card_calls); moment++) {
        book_cards(moment);
        const char *before = view_cards();
        succeed(TASK(GO_BACK));
        cr_assert_eq(last.rows_written + last.rows_deleted, 0);
        erase(end_of("room"));
        erase(end_of("ride"));
        erase(key_of("e:"));
        erase(key_of("a:ada/held"));
        run_until(TASK(GO_BACK, .batch_rows = 3), 4 + moment);
        succeed(moment % 2 ? TASK(GO_BACK) : TASK(RESTORE));
        expect(view_cards(), before);
        erase(PREFIX);
    }
}

Test(ledger_copier, card_payments_outlast_an_archive_a_redaction_and_a_copy) {
    book_cards(2);
    make_all("adjust noted of=room timeout=999000 data=secret;redact ada;"
             "archive ada until=late copied=now");
    const char *before = view_cards();
    succeed(TASK(GO_BACK));
    take_snapshot();
    for (size_t i = 0; i < past.count; i++)
        if (past.rows[i].value.len > 0)
            cr_assert_null(memmem(past.rows[i].value.data, past.rows[i].value.len, "secret", 6));
    succeed(TASK(DROP));
    succeed(TASK(IMPORT));
    expect(view_cards(), before);
    make_all("post rest of=room");
    cr_assert_eq(rig_check(), 0);
}

Test(ledger_copier, a_step_is_left_out_only_with_what_rests_on_it) {
    const struct slice ids[] = {
        SLICE_LITERAL("half"), SLICE_LITERAL("fare"), SLICE_LITERAL("less"),  SLICE_LITERAL("tip"),
        SLICE_LITERAL("fuel"), SLICE_LITERAL("late"), SLICE_LITERAL("longer")};
    book_cards(2);
    make_all("archive ada until=bar copied=now");
    expect_refusal(TASK(GO_BACK, .left_out_count = 1, .left_out = ids), "before them: fare.");
    expect_refusal(TASK(GO_BACK, .left_out_count = 3, .left_out = ids), "before them: tip.");
    expect_refusal(TASK(GO_BACK, .left_out_count = 5, .left_out = ids), "before them: late.");
    const struct ledger_copier_config all =
        TASK(GO_BACK, .batch_rows = 3, .left_out_count = COUNT_OF(ids), .left_out = ids);
    expect(run_until(all, 15), KILLED);
    succeed(all);
    expect(make("adjust longer of=room timeout=990000;post whole of=ride;post all of=tip"),
           "declined withheld;done ada:-30 bob:30;done ada:-3 bob:3;");
    rig_wait_ms(9000, true);
    expect(make("post rest of=room"), "declined expired;");
    cr_assert_eq(rig_check(), 0);
}

/* It has no entries that would tell of it. */
Test(ledger_copier, an_extension_is_lost_only_with_consent) {
    const struct slice id = SLICE_LITERAL("longer");
    book_cards(2);
    erase(record_of("longer"));
    cr_assert_neq(rig_check(), 0);
    expect_refusal(TASK(GO_BACK), ": longer.");
    succeed(TASK(GO_BACK, .left_out_count = 1, .left_out = &id));
}

/* A copied row states its version, so only its content can give it away. */
static struct slice restated(struct slice key) {
    const struct range_row *row = rig_scan(key).rows;
    return ledger_copy_value(&rig.arena, &(struct ledger_copy_row){key, row->value, row->version},
                             0);
}

static unsigned check_with(struct slice key, struct slice value) {
    rig_put(key, value);
    rig_await();
    return rig_check();
}

Test(ledger_copier, the_check_finds_any_changed_byte_of_an_open_transfers_progress) {
    book_cards(0);
    const struct slice value = restated(end_of("room"));
    for (size_t i = 0; i < value.len; i++) {
        const struct slice changed = arena_copy(&rig.arena, value);
        ((uint8_t *)changed.data)[i] ^= 2U;
        cr_assert_neq(check_with(end_of("room"), changed), 0, "byte %zu", i);
    }
    cr_assert_eq(check_with(end_of("room"), value), 0);
}

Test(ledger_copier, the_check_finds_a_transfer_that_lacks_the_flag_that_allowed_it) {
    const char *const ids[] = {"fine", "back", "fare", "half", "night", "late"};
    book_cards(0);
    for (size_t i = 0; i < COUNT_OF(ids); i++) {
        const struct slice key = record_of(ids[i]);
        const struct slice value = restated(key);
        struct ledger_record record;
        cr_assert(ledger_record_decode(&rig.arena, value, 0, &record));
        record.forced = record.keep_open = record.may_exceed = record.is_late = false;
        cr_assert_neq(check_with(key, ledger_record_encode(&rig.arena, &record)), 0, "%s", ids[i]);
        cr_assert_eq(check_with(key, value), 0);
    }
}
