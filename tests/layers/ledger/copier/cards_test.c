/* Repairs of adjusted and partly posted authorizations. */
#include "tests/layers/ledger/copier/runs.h"

TestSuite(ledger_copier_cards, .init = set_up, .fini = tear_down);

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

Test(ledger_copier_cards, card_payments_outlast_a_repair_from_between_any_of_their_steps) {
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

Test(ledger_copier_cards, card_payments_outlast_an_archive_a_redaction_and_a_copy) {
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

Test(ledger_copier_cards, a_step_is_left_out_only_with_what_rests_on_it) {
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
Test(ledger_copier_cards, an_extension_is_lost_only_with_consent) {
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

Test(ledger_copier_cards, the_check_finds_any_changed_byte_of_an_open_transfers_progress) {
    book_cards(0);
    const struct slice value = restated(end_of("room"));
    for (size_t i = 0; i < value.len; i++) {
        const struct slice changed = arena_copy(&rig.arena, value);
        ((uint8_t *)changed.data)[i] ^= 2U;
        cr_assert_neq(check_with(end_of("room"), changed), 0, "byte %zu", i);
    }
    cr_assert_eq(check_with(end_of("room"), value), 0);
}

Test(ledger_copier_cards, the_check_finds_a_transfer_that_lacks_the_flag_that_allowed_it) {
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
