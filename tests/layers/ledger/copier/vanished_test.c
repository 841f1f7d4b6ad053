/* After a raw deletion, the copier refuses a moment that lacks what the history has. */
#include <inttypes.h>

#include "base/memory.h"
#include "layers/ledger/copier/vanished.h"
#include "tests/layers/ledger/copier/runs.h"

#define EARLY "That moment is too early: "

static struct {
    struct ledger_event *events;
    size_t count, cap;
    struct rig_rows rows; /* as it has seen them last */
    bool has_gap;
    unsigned replays;
} history;

static void forget_history(void) {
    memory_free(history.events);
    tear_down();
}

TestSuite(ledger_copier_vanished, .init = set_up, .fini = forget_history);

static void add_event(struct ledger_event event) {
    MEMORY_RESERVE(history.events, history.cap, history.count + 1);
    history.events[history.count++] = event;
}

/* Adds what has changed since the last call. */
static void observe(void) {
    const struct rig_rows old = history.rows;
    const struct rig_rows now = history.rows = rig_scan(PREFIX);
    const uint64_t now_ts = rig_now_ts();
    for (uint32_t i = 0, j = 0; i < old.count || j < now.count;) {
        int order = i == old.count ? 1 : -1;
        if (i < old.count && j < now.count) order = slice_compare(old.rows[i].key, now.rows[j].key);
        if (order < 0)
            add_event(
                (struct ledger_event){old.rows[i].key, .version = now_ts, .is_deletion = true});
        else if (order > 0 || old.rows[i].version != now.rows[j].version)
            add_event(
                (struct ledger_event){now.rows[j].key, now.rows[j].value, now.rows[j].version});
        i += order <= 0;
        j += order >= 0;
    }
}

/* The newest first, since no order is promised. */
static enum ledger_read replay(void *ctx, struct ledger_replay *asked, struct buf *error) {
    history.replays++;
    for (size_t i = history.count; i-- > 0;)
        if (history.events[i].version > asked->after) asked->take(asked, &history.events[i]);
    asked->has_gap = history.has_gap;
    return LEDGER_READ_END;
}

#define FROM(name, at, ...) TASK(name, .history.replay = replay, .moment = (at), __VA_ARGS__)

static uint64_t begin(void) {
    book_the_past();
    observe();
    return rig_now_ts();
}

static void call(const char *calls) {
    make(calls);
    observe();
}

/* Returns the last moment before it. */
static uint64_t delete_raw(struct slice prefix) {
    erase(prefix);
    observe();
    return history.events[history.count - 1].version - 1;
}

static void succeed_observed(struct ledger_copier_config config) {
    between_polls = observe;
    succeed(config);
    between_polls = NULL;
    observe();
}

Test(ledger_copier_vanished, each_kind_of_fact_counts) {
    const char *const calls[] = {"transfer late ada:-1 bob:1", "transfer much bob:-999 ada:999",
                                 "void tip", "freeze bob"};
    begin();
    for (size_t i = 0; i < sizeof(calls) / sizeof(*calls); i++) {
        const uint64_t moment = rig_now_ts();
        take_snapshot();
        call(calls[i]);
        const uint64_t before = delete_raw(PREFIX);
        expect_refusal(FROM(GO_BACK, moment), EARLY "1 later");
        expect_refusal(FROM(RESTORE, moment), calls_format("Choose version %" PRIu64, before));
        succeed_observed(FROM(RESTORE, moment, .accepts_damage = true));
        cr_assert(strstr(notes, EARLY), "%s", notes);
    }
}

Test(ledger_copier_vanished, nothing_has_vanished_that_either_side_has) {
    const uint64_t moment = begin();
    book_later(); /* its redaction writes a record of the source again */
    observe();
    succeed_observed(FROM(GO_BACK, moment));
    cr_assert_eq(history.replays, 1);
    delete_raw(record_of("fund"));
    succeed_observed(FROM(GO_BACK, moment));
}

Test(ledger_copier_vanished, a_decline_does_not_stand_for_the_deleted_transfer) {
    const uint64_t moment = begin();
    call("transfer late ada:-1 bob:1");
    delete_raw(PREFIX);
    call("open ada EUR;open bob EUR;transfer late ada:-1 bob:1");
    expect_refusal(FROM(RESTORE, moment), EARLY "1 later");
}

Test(ledger_copier_vanished, dropping_such_a_decline_does_not_hide_the_raw_deletion) {
    const uint64_t moment = begin();
    call("transfer late ada:-1 bob:1");
    const uint64_t before = delete_raw(PREFIX);
    call("open ada EUR;open bob EUR;transfer late ada:-1 bob:1");
    cr_assert_eq(rig_scan(record_of("late")).count, 1);
    succeed_observed(TASK(DROP));
    expect_refusal(FROM(RESTORE, moment), calls_format("Choose version %" PRIu64, before));
}

Test(ledger_copier_vanished, what_discards_and_repairs_delete_is_no_loss) {
    const struct slice ids[] = {SLICE_LITERAL("much"), SLICE_LITERAL("theft")};
    const uint64_t moment = begin();
    book_a_draft();
    call("transfer much bob:-999 ada:999;transfer theft ada:-1 bob:1");
    succeed_observed(TASK(DISCARD));
    succeed_observed(FROM(GO_BACK, moment, .left_out_count = 2, .left_out = ids));
    succeed_observed(FROM(GO_BACK, moment));
    cr_assert_str_empty(notes);
}

Test(ledger_copier_vanished, a_drop_is_judged_by_its_trace_alone) {
    const uint64_t moment = begin();
    call("transfer late ada:-1 bob:1");
    succeed_observed(TASK(DROP));
    const char *result = run_until(FROM(RESTORE, moment), UINT64_MAX);
    cr_assert(strstr(result, "It was dropped") && !strstr(result, EARLY), "%s", result);
}

Test(ledger_copier_vanished, one_refusal_has_all_objections_and_names_the_first_write) {
    const uint64_t moment = begin();
    call("transfer late ada:-1 bob:1");
    const uint64_t before = delete_raw(key_of("a:"));
    delete_raw(PREFIX);
    call("open x EUR floor=none;open y EUR;transfer anew x:-1 y:1");
    expect_refusal(FROM(RESTORE, moment), calls_format("Choose version %" PRIu64, before));
    expect_refusal(FROM(RESTORE, moment), "another history");
    delete_raw(PREFIX);
    expect_refusal(FROM(RESTORE, moment), "A deletion had begun before it");
}

Test(ledger_copier_vanished, the_advice_brings_back_what_was_booked_amid_the_deletion) {
    const uint64_t moment = begin();
    const struct ledger_snapshot whole = past;
    const uint64_t first = delete_raw(key_of("a:bank/"));
    call("transfer amid ada:-1 bob:1;transfer refused bank:-1 bob:1");
    past = (struct ledger_snapshot){0};
    take_snapshot();
    const uint64_t amid = delete_raw(PREFIX);
    struct ledger_snapshot torn = past;
    past = whole;
    expect_refusal(FROM(RESTORE, moment), calls_format("Choose version %" PRIu64, amid));
    expect_refusal(FROM(RESTORE, moment), calls_format("again with version %" PRIu64, first));
    succeed_observed(TASK(PAUSE, .may_be_empty = true));
    past = torn;
    expect_refusal(FROM(RESTORE, amid), "damaged");
    succeed_observed(FROM(RESTORE, amid, .accepts_damage = true));
    ledger_snapshot_clear(&torn);
    past = whole;
    succeed_observed(FROM(RESTORE, first));
    succeed(TASK(RESUME));
    cr_assert_eq(rig_scan(record_of("amid")).count, 1);
    cr_assert_eq(rig_scan(record_of("refused")).count, 1);
}

Test(ledger_copier_vanished, giving_up_a_copy_does_not_hide_the_raw_deletion) {
    const uint64_t moment = begin();
    const struct ledger_snapshot early = past;
    call("transfer late ada:-1 bob:1");
    past = (struct ledger_snapshot){0};
    take_snapshot();
    const uint64_t before = delete_raw(PREFIX);
    between_polls = observe;
    for (uint64_t count = 1; rig_scan(record_of("late")).count == 0; count++)
        expect(run_until(FROM(RESTORE, before), count), KILLED);
    observe();
    succeed_observed(TASK(DROP));
    ledger_snapshot_clear(&past);
    past = early;
    expect_refusal(FROM(RESTORE, moment), EARLY "1 later");
    expect_refusal(FROM(RESTORE, moment), calls_format("Choose version %" PRIu64, before));
}

Test(ledger_copier_vanished, a_gap_may_hide_the_deletion_or_the_transfer) {
    const uint64_t moment = begin();
    history.has_gap = true;
    succeed_observed(FROM(GO_BACK, moment));
    cr_assert_str_empty(notes);
    call("transfer late ada:-1 bob:1");
    const uint64_t version = rig_scan(record_of("late")).rows->version;
    erase(PREFIX);
    expect_refusal(FROM(RESTORE, moment), calls_format("Choose version %" PRIu64, version));
}

Test(ledger_copier_vanished, an_import_is_held_against_the_history_too) {
    const uint64_t moment = begin();
    delete_raw(PREFIX);
    succeed_observed(FROM(IMPORT, moment));
    call("transfer late ada:-1 bob:1");
    const uint64_t before = delete_raw(PREFIX);
    expect_refusal(FROM(IMPORT, moment), EARLY "1 later");
    expect_refusal(FROM(IMPORT, before + 1), "is not known"); /* of another cluster */
}

Test(ledger_copier_vanished, a_deletion_in_an_unknown_history_needs_consent) {
    const uint64_t moment = begin();
    history.has_gap = true;
    forge("a:ada/available", "7");
    succeed(FROM(RESTORE, moment));
    erase(PREFIX);
    expect_refusal(TASK(RESTORE), "is not known");
    expect_refusal(FROM(RESTORE, moment), "is not known");
    make("open ada EUR");
    expect_refusal(FROM(RESTORE, moment), "is not known");
    succeed(FROM(RESTORE, moment, .accepts_damage = true));
    take_snapshot();
    succeed(TASK(DROP));
    succeed(FROM(RESTORE, moment));
}

Test(ledger_copier_vanished, a_long_history_takes_several_rounds_and_is_counted_exactly) {
    const unsigned count = LEDGER_LISTED_FACTS_PER_BATCH_ROW + 20;
    const uint64_t moment = begin();
    for (unsigned i = 0; i < count; i++)
        make(calls_format("transfer t%u bank:-1 ada:1", i));
    observe();
    delete_raw(PREFIX);
    expect_refusal(FROM(RESTORE, moment, .batch_rows = 1), calls_format(EARLY "%u later", count));
    cr_assert_eq(history.replays, 2 + 2 + 1);
}
