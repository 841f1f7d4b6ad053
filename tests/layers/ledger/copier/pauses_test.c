/* Pauses, drops and discards: what they refuse, and what they leave if they are killed. */
#include "layers/ledger/rows/marker.h"
#include "tests/layers/ledger/copier/runs.h"

TestSuite(ledger_copier_pauses, .init = set_up, .fini = tear_down);

/* ---- pauses ---- */

/* The router has learnt the terms, so the first transfer reads nothing. */
Test(ledger_copier_pauses, a_paused_ledger_decides_nothing_and_can_be_read) {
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
Test(ledger_copier_pauses, a_freeze_passes_a_pause_and_lets_nothing_else_pass) {
    book_the_past();
    make("open cy EUR");
    succeed(TASK(PAUSE));
    rig_forget();
    expect(make("freeze ada;freeze cy;transfer t ada:-1 cy:1 forced"), "done;done;unknown;");
    succeed(TASK(RESUME));
    expect(make("transfer t ada:-1 bob:1"), "declined frozen ada;");
}

/* The repeat of an old freeze would be decided again, and would outlast the undo. */
Test(ledger_copier_pauses, a_freeze_waits_in_a_dropped_ledger_that_has_begun_anew) {
    book_the_past();
    take_snapshot();
    succeed(TASK(DROP, .accepts_damage = true));
    make("open ada EUR");
    succeed(TASK(PAUSE));
    expect(make("freeze ada"), "unknown;");
    succeed(TASK(GO_BACK));
    expect(make("freeze ada"), "done;");
}

/* Once the repair has its claim, freezes wait. */
Test(ledger_copier_pauses, a_freeze_stops_a_repair_that_has_not_seen_it) {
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

Test(ledger_copier_pauses, a_call_that_has_read_before_the_pause_writes_nothing) {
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

Test(ledger_copier_pauses, repeats_in_a_paused_ledger_only_read) {
    make("open ada EUR floor=none;open bob EUR floor=none");
    succeed(TASK(PAUSE));
    make("transfer t ada:-1 bob:1");
    rig.before_request = forbid_writes;
    expect(make("transfer t ada:-1 bob:1"), "unknown;");
}

static void count_reads(const struct router_request *request) {
    last.rows_read += request->op != ROUTER_WRITE;
}

Test(ledger_copier_pauses, old_and_new_accounts_are_guessed_after_a_resume) {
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

Test(ledger_copier_pauses, unsound_books_open_only_with_consent) {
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

Test(ledger_copier_pauses, a_ledger_without_accounts_is_not_sound) {
    make("open ada EUR;open bob EUR;transfer much ada:-1 bob:1");
    erase(key_of("a:"));
    erase(key_of("d:"));
    take_snapshot();
    expect_refusal(TASK(RESTORE), "no accounts");
    succeed(TASK(PAUSE));
    expect_refusal(TASK(RESUME), "no accounts");
}

Test(ledger_copier_pauses, a_deleted_ledger_can_be_paused_until_it_is_restored) {
    book_the_past();
    const char *before = view();
    erase(PREFIX);
    expect_refusal(TASK(PAUSE), "--deleted");
    succeed(TASK(PAUSE, .may_be_empty = true));
    expect(make("open ada EUR"), "unknown;");
    expect_refusal(TASK(RESUME), "no accounts");
    succeed(TASK(RESTORE, .history.replay = replay_deletion));
    succeed(TASK(RESUME));
    expect(view(), before);
}

Test(ledger_copier_pauses, a_torn_ledger_opens_only_after_a_repair_or_with_consent) {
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

#define OTHER_DRAFT \
    "open p EUR state=importing;open q EUR state=importing;import o p:-1 q:1 on=2020-01-01"
#define DISCARD_X(...) \
    TASK(DISCARD, .account_count = 1, .accounts = (struct slice[]){SLICE_LITERAL("x")}, __VA_ARGS__)

Test(ledger_copier_pauses, a_discard_may_be_killed_at_every_write_and_touches_no_other_row) {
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

Test(ledger_copier_pauses, live_transfers_of_discarded_accounts_wait_for_the_next_import) {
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

Test(ledger_copier_pauses, a_sealed_account_keeps_all_that_is_connected_to_it) {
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

Test(ledger_copier_pauses, a_discard_deletes_only_what_it_has_judged) {
    const char *const calls[] = {"import i3 p:-1 q:1 x:0 on=2020-02-01", "seal z"};
    book_a_draft();
    make(OTHER_DRAFT);
    for (size_t i = 0; i < COUNT_OF(calls); i++) {
        overtaking = calls[i];
        cr_assert(strstr(run_until(DISCARD_X(), UINT64_MAX), "has changed meanwhile"));
        cr_assert(!has_marker() && rig_check() == 0 && last.rows_deleted == 0);
    }
}

Test(ledger_copier_pauses, no_late_attempt_reaches_the_next_draft) {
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

Test(ledger_copier_pauses, going_back_undoes_a_discard_but_adds_no_draft_to_its_successor) {
    book_a_draft();
    take_snapshot();
    succeed(TASK(DISCARD));
    succeed(TASK(GO_BACK));
    expect(make("balance y"), "3 inexact;");
    succeed(TASK(DISCARD));
    make(OPEN_DRAFT ";import right x:-5 y:5 on=2021-01-01");
    expect_refusal(TASK(GO_BACK), "discarded import back");
}
