/* Copies and repairs: what they refuse, and what they leave if they are killed. */
#include "base/prng.h"
#include "layers/ledger/rows/marker.h"
#include "tests/layers/ledger/copier/runs.h"

TestSuite(ledger_copier_repairs, .init = set_up, .fini = tear_down);

/* ---- copies ---- */

/* The router has learnt the terms, so a transfer passes until the fence reaches its accounts. */
Test(ledger_copier_repairs, the_version_before_a_drop_is_after_its_last_transfer) {
    book_the_past();
    expect(run_until(TASK(DROP), 1), KILLED);
    expect(make("transfer last ada:-1 bob:1"), "done;");
    const uint64_t last_version = rig_scan(record_of("last")).rows->version;
    expect(run_until(TASK(DROP), 3), KILLED); /* its claim, its fence, and the drop's marker */
    succeed(TASK(DROP));
    const char *const version = strstr(notes, " is ");
    cr_assert(version && strtoull(version + strlen(" is "), NULL, 10) > last_version, "%s", notes);
}

Test(ledger_copier_repairs, the_drop_of_a_mere_pause_names_no_version) {
    succeed(TASK(PAUSE, .may_be_empty = true));
    succeed(TASK(DROP));
    expect(notes, "");
    cr_assert(!has_marker());
}

Test(ledger_copier_repairs, a_copy_and_a_drop_may_be_killed_at_every_write) {
    book_the_past();
    book_later();
    take_snapshot();
    const char *before = view();
    bool was_killed = true;
    for (uint64_t limit = 1; was_killed; limit++) {
        was_killed = strcmp(run_until(TASK(DROP, .batch_rows = 9), limit), KILLED) == 0;
        if (has_marker()) expect(make("transfer sale ada:-50 bob:50"), "unknown;");
        succeed(TASK(DROP));
        cr_assert(has_marker() && rig_scan(PREFIX).count == 1);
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

Test(ledger_copier_repairs, a_restore_undoes_what_clients_did_to_an_emptied_ledger) {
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

Test(ledger_copier_repairs, a_restore_keeps_sound_books_and_joins_two_histories_only_with_consent) {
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

Test(ledger_copier_repairs, going_back_mends_any_rows_wherever_it_is_killed) {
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

Test(ledger_copier_repairs, going_back_keeps_archives_imports_and_a_pause) {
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

Test(ledger_copier_repairs, a_later_transfer_is_lost_only_with_consent) {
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

Test(ledger_copier_repairs, no_repeat_brings_back_what_is_left_out) {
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

Test(ledger_copier_repairs, an_id_that_paid_twice_while_its_record_was_gone_counts_once) {
    book_the_past();
    const char *before = view();
    erase(record_of("fund"));
    expect(make("transfer fund bank:-500 ada:500 data=secret;balance bank"), "done;-1000;");
    succeed(TASK(RESTORE));
    expect(view(), before);
}

Test(ledger_copier_repairs, a_refusal_names_both_the_loss_and_the_damage) {
    book_the_past();
    book_later();
    erase(record_of("gift"));
    expect_refusal(TASK(RESTORE), ": gift.");
    expect_refusal(TASK(RESTORE), "would be damaged");
}

Test(ledger_copier_repairs, leaving_out_archived_transfers_consents_to_no_other_loss) {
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

Test(ledger_copier_repairs, a_lost_freeze_needs_consent_and_is_judged_anew) {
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

Test(ledger_copier_repairs, a_repair_keeps_entries_that_have_returned_from_an_archive) {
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

Test(ledger_copier_repairs, a_repair_that_cannot_save_opens_the_ledger_as_it_was) {
    book_the_past();
    forge("notes", "x");
    expect(run_until(TASK(GO_BACK, .save = fail_to_save), UINT64_MAX), "the disk is full");
    cr_assert(!has_marker() && rig_scan(key_of("notes")).count == 1);
}
