/* Archiving beside a pause. The simulator runs the whole archiver (tests/sim/ledger). */
#include <criterion/criterion.h>

#include "tests/layers/ledger/calls.h"

static void pause_before_write(const struct router_request *request) {
    if (request->op == ROUTER_WRITE) rig_put(SLICE_LITERAL(RIG_PREFIX), SLICE_LITERAL("paused"));
}

/* The pause comes after all that the call has read. */
Test(ledger_archive, changes_nothing_in_a_paused_ledger) {
    static const char *const calls[] = {"open bank EUR floor=none", "open ada EUR",
                                        "transfer t1 bank:-1 ada:1"};
    const struct slice journal = SLICE_LITERAL(RIG_PREFIX "a:ada/available");
    rig_start(RIG_ONE_RANGE);
    for (size_t i = 0; i < COUNT_OF(calls); i++)
        cr_assert_eq(calls_make_one(calls[i])->result, LEDGER_DONE);
    const uint32_t rows = rig_scan(journal).count;
    rig.before_request = pause_before_write;
    cr_assert_eq(calls_make_one("archive ada until=t1 copied=now")->result, LEDGER_FAILED);
    cr_assert_eq(rig_scan(journal).count, rows);
    rig_stop();
}
