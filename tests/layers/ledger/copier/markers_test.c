/* The copier's markers, and their renewal. */
#include "base/prng.h"
#include "layers/ledger/rows/marker.h"
#include "tests/layers/ledger/copier/runs.h"

TestSuite(ledger_copier_markers, .init = set_up, .fini = tear_down);

Test(ledger_copier_markers, a_marker_survives_its_text) {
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

Test(ledger_copier_markers, a_slow_run_never_counts_as_dead) {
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

Test(ledger_copier_markers, a_copy_of_many_ledgers_never_counts_as_dead) {
    struct slice key;
    struct ledger_copier *copier = ledger_copier_new(
        &TASK(IMPORT, .port = rig_port(), .source = {&key, rewind_one_row, read_one_row},
              .accepts_damage = true));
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

Test(ledger_copier_markers, only_a_run_that_has_promised_renewals_counts_as_dead) {
    book_the_past();
    rig_put(PREFIX, SLICE_LITERAL("preparing")); /* as stored before cluster version 10 */
    rig_await();
    rig_wait_ms(2 * LEDGER_MARKER_ABANDONED_AFTER_MS, false);
    cr_assert(has_marker() && !is_abandoned());
    expect(run_until(TASK(GO_BACK), 3), KILLED);
    cr_assert(!is_abandoned());
    rig_wait_ms(2 * LEDGER_MARKER_ABANDONED_AFTER_MS, false);
    cr_assert(is_abandoned());
    succeed(TASK(GO_BACK));
    succeed(TASK(PAUSE));
    rig_wait_ms(2 * LEDGER_MARKER_ABANDONED_AFTER_MS, false);
    cr_assert(!is_abandoned());
}
