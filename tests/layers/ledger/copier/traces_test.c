/* What drops and repairs leave in the catalog entry, and what later runs make of it. */
#include <inttypes.h>

#include "base/prng.h"
#include "layers/ledger/rows/marker.h"
#include "layers/ledger/rows/traces.h"
#include "tests/layers/ledger/copier/runs.h"

TestSuite(ledger_copier_traces, .init = set_up, .fini = tear_down);

#define REOPEN "open bank EUR floor=none;open ada EUR;open bob EUR"
#define DROP_AND_FREE TASK(DROP, .accepts_damage = true)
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

Test(ledger_copier_traces, dropped_books_return_whole_or_with_consent) {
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

Test(ledger_copier_traces, a_dropped_name_stays_closed_until_an_undo_or_consent) {
    book_the_past();
    for (unsigned run = 0; run < 2; run++) {
        succeed(TASK(DROP));
        cr_assert_eq(last.unchanged, run);
        expect(make("open bank EUR floor=none"), "unknown;");
        expect_refusal(TASK(LOAD), "was dropped");
        expect_refusal(TASK(RESUME), "To undo the drop");
    }
    succeed(TASK(IMPORT));
    expect(make("transfer sale ada:-50 bob:50;balance bob"), "done;45;");
    succeed(TASK(DROP));
    succeed(TASK(RESUME, .accepts_damage = true));
    expect(make(REOPEN), "done;done;done;");
}

Test(ledger_copier_traces, a_name_without_transfers_is_free_after_its_drop) {
    make(REOPEN);
    take_snapshot();
    succeed(TASK(DROP));
    cr_assert_not(has_marker());
    succeed(TASK(IMPORT));
    erase(PREFIX);
    expect_refusal(TASK(IMPORT), "is not known");
}

/* Its version is in the past, so only the count tells of it. */
Test(ledger_copier_traces, a_dropped_import_is_missed_too) {
    book_a_draft();
    book_the_past();
    expect(make("import i3 x:-1 y:1 on=2020-02-01"), "done;");
    succeed(TASK(DROP));
    expect_refusal(TASK(RESTORE), DROPPED);
}

Test(ledger_copier_traces, a_ledger_that_has_begun_anew_is_no_undo) {
    struct ledger_snapshot whole = {0};
    book_the_past();
    swap_past(&whole);
    succeed(DROP_AND_FREE);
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

Test(ledger_copier_traces, a_ledger_that_has_begun_anew_is_mended_from_its_own_past) {
    struct ledger_snapshot dropped = {0};
    book_the_past();
    swap_past(&dropped);
    make("transfer last ada:-1 bob:1");
    succeed(DROP_AND_FREE);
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

Test(ledger_copier_traces, an_empty_ledger_has_not_begun_anew) {
    book_the_past();
    succeed(DROP_AND_FREE);
    make(REOPEN);
    take_snapshot();
    succeed(TASK(DROP));
    expect_refusal(TASK(GO_BACK), DROPPED);
}

/* Returns the first drop's moment. The second one's books are the past. */
static const char *drop_twice(struct ledger_snapshot *first) {
    book_the_past();
    swap_past(first);
    succeed(DROP_AND_FREE);
    make(REOPEN ";transfer new bank:-1 ada:1");
    take_snapshot();
    succeed(TASK(DROP));
    return calls_format("%" PRIu64, traces().drops->moment);
}

Test(ledger_copier_traces, a_ledger_stays_paused_until_every_drop_is_undone) {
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

Test(ledger_copier_traces, a_resume_forgets_a_drop_only_with_consent) {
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

Test(ledger_copier_traces, a_ledger_that_has_begun_anew_opens_after_its_own_repair) {
    book_the_past();
    succeed(DROP_AND_FREE);
    make(REOPEN ";transfer new bank:-1 ada:1");
    take_snapshot();
    forge("a:ada/available", "7");
    succeed(TASK(GO_BACK));
    cr_assert(!has_marker() && traces().drop_count == 1);
}

Test(ledger_copier_traces, consent_to_one_drop_does_not_forget_another) {
    book_the_past();
    succeed(DROP_AND_FREE);
    const char *advice = calls_format("--at %" PRIu64, traces().drops->moment);
    make(REOPEN ";transfer new bank:-1 ada:1");
    take_snapshot();
    make("transfer lost bank:-1 ada:1");
    succeed(TASK(DROP));
    succeed(TASK(RESTORE, .accepts_damage = true));
    cr_assert_eq(traces().drop_count, 1);
    expect_refusal(TASK(RESUME), advice);
}

Test(ledger_copier_traces, consent_to_a_failed_undo_keeps_the_drop) {
    book_the_past();
    succeed(DROP_AND_FREE);
    make(REOPEN ";transfer new bank:-1 ada:1");
    take_snapshot();
    expect_refusal(TASK(RESTORE), "keeps the drop in force");
    succeed(TASK(RESTORE, .accepts_damage = true));
    expect(make("transfer fund bank:-500 ada:500"), "unknown;");
    expect_refusal(TASK(RESUME), calls_format("--at %" PRIu64, traces().drops->moment));
}

Test(ledger_copier_traces, undoing_the_drop_of_a_torn_ledger_leaves_it_torn) {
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

Test(ledger_copier_traces, dropping_half_an_undo_does_not_hide_the_first_drop) {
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

Test(ledger_copier_traces, after_a_raw_deletion_a_restore_must_bring_something_back) {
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

Test(ledger_copier_traces, all_steps_of_an_undo_may_be_repeated) {
    book_the_past();
    for (unsigned round = 0; round < 2; round++) {
        take_snapshot();
        if (round == 0)
            succeed(TASK(DROP));
        else
            erase(PREFIX);
        for (unsigned run = 0; run < 3; run++) {
            succeed(TASK(PAUSE, .may_be_empty = true));
            succeed(run == round ? TASK(GO_BACK)
                                 : TASK(RESTORE, .history.replay = replay_deletion));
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

Test(ledger_copier_traces, a_drop_can_be_undone_wherever_it_is_killed) {
    book_the_past();
    book_later();
    take_snapshot();
    const char *before = view();
    bool was_killed = true;
    for (uint64_t limit = 1; was_killed; limit++) {
        was_killed = strcmp(run_until(TASK(DROP, .batch_rows = 9), limit), KILLED) == 0;
        const struct ledger_traces found = traces();
        cr_assert(found.drop_count == 1 || rig_check() == 0);
        if (found.drop_count == 1 && rig_scan(PREFIX).count > 1)
            expect_refusal(TASK(GO_BACK), "To undo");
        succeed(TASK(GO_BACK, .moment = found.drops->moment));
        succeed(TASK(RESUME));
        expect(view(), before);
    }
}

Test(ledger_copier_traces, giving_up_a_copy_keeps_the_pause_and_the_trace) {
    book_the_past();
    succeed(TASK(DROP));
    succeed(TASK(PAUSE, .may_be_empty = true));
    expect(run_until(TASK(RESTORE, .batch_rows = 3), 4), KILLED);
    expect_refusal(TASK(RESUME), "ledger drop");
    succeed(TASK(DROP));
    cr_assert(has_marker() && traces().drop_count == 1 && traces().awaits_undo);
    succeed(DROP_AND_FREE);
    cr_assert(!has_marker() && traces().drop_count == 1 && !traces().awaits_undo);
}

Test(ledger_copier_traces, no_later_repair_or_copy_brings_back_what_is_left_out) {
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

Test(ledger_copier_traces, no_earlier_moment_is_offered_that_would_lose_a_transfer) {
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
Test(ledger_copier_traces, no_earlier_moment_is_taken_for_leaving_out_a_void) {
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

Test(ledger_copier_traces, a_full_entry_forgets_nothing) {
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

Test(ledger_copier_traces, an_unproven_source_finishes_only_its_own_repair) {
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

Test(ledger_copier_traces, a_trace_keeps_what_others_write_into_the_entry) {
    book_the_past();
    between_polls = write_other_field;
    succeed(TASK(DROP));
    const struct ledger_catalog_entry entry = read_entry(RIG_LEDGER);
    cr_assert_eq(ledger_catalog_field(&entry, LEDGER_CATALOG_TAG_MAX).data[0], 60);
    cr_assert_eq(traces().drop_count, 1);
}

Test(ledger_copier_traces, a_copy_gets_an_entry_with_its_first_marker) {
    const struct range_row row = {.key = key_of("d:ada"), .version = 1};
    ledger_snapshot_add(&past, &row);
    cr_assert_eq(read_entry(RIG_LEDGER).version, 0);
    expect(run_until(TASK(IMPORT, .accepts_damage = true), 1), KILLED);
    cr_assert_eq(read_entry(RIG_LEDGER).version, rig_scan(PREFIX).rows->version);
}

Test(ledger_copier_traces, traces_survive_their_bytes) {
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
