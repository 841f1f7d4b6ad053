/* Idempotency keys of flotilla.h, against the cluster of calls.c. */
#include "tests/clients/c/connection.h"

TestSuite(idempotency, .init = set_up, .fini = tear_down);

static void expect_report(bool replayed, bool steps_differed, const char *result) {
    cr_assert_eq(flotilla_last(db)->replayed, replayed);
    cr_assert_eq(flotilla_last(db)->steps_differed, steps_differed);
    cr_assert_str_eq(flotilla_last(db)->result.data, result);
}

Test(idempotency, a_repeat_with_another_key_writes_nothing) {
    struct flotilla_write_options options = {.size = sizeof(options),
                                             .idempotency_key = T("journal"),
                                             .result = T("first"),
                                             .fingerprint = T("50")};
    struct flotilla_row row;
    OK(flotilla_put(db, T("journal/1"), T("50"), &options));
    expect_report(false, false, "first");
    options.result = T("second");
    OK(flotilla_put(db, T("journal/2"), T("50"), &options));
    expect_report(true, true, "first");
    OK(flotilla_get(db, T("journal/2"), NULL, &row));
    cr_assert(!row.found);
    options.request_id = T("both");
    EXPECT(flotilla_put(db, T("journal/2"), T("50"), &options), FLOTILLA_INVALID);
}

Test(idempotency, a_repeated_reservation_returns_the_first_hold) {
    const struct flotilla_write_options options = {
        .size = sizeof(options), .idempotency_key = T("order"), .result = T("held")};
    struct flotilla_command *command = flotilla_command_new();
    int64_t holds[2];
    flotilla_command_add(command, T("keyed/seats"), -1, NULL);
    for (int run = 0; run < 2; run++) {
        OK(flotilla_hold_reserve(db, 600000, command, &options, &holds[run]));
        expect_report(run > 0, false, "held");
    }
    cr_assert_eq(holds[0], holds[1]);
    OK(flotilla_hold_release(db, holds[0], 0));
    flotilla_command_free(command);
}

Test(idempotency, a_key_confirms_one_hold) {
    const struct flotilla_write_options options = {.size = sizeof(options),
                                                   .idempotency_key = T("sale")};
    struct flotilla_command *command = flotilla_command_new();
    int64_t holds[2];
    flotilla_command_add(command, T("keyed/rooms"), -1, NULL);
    for (int i = 0; i < 2; i++)
        OK(flotilla_hold_reserve(db, 600000, command, NULL, &holds[i]));
    OK(flotilla_hold_confirm(db, holds[0], NULL, &options));
    EXPECT(flotilla_hold_confirm(db, holds[1], NULL, &options), FLOTILLA_REFUSED);
    cr_assert_eq(flotilla_last(db)->refusal, FLOTILLA_REFUSAL_REQUEST_ID_REUSED);
    OK(flotilla_hold_release(db, holds[1], 0));
    flotilla_command_free(command);
}

/* It pays if the key exists, and otherwise declines. */
static enum flotilla_code pay(struct flotilla_txn *txn, void *key) {
    struct flotilla_row row = {.key = T(key)};
    enum flotilla_code code = flotilla_txn_get_for_update(txn, &row, 1);
    if (code == FLOTILLA_OK && row.found) code = flotilla_txn_delete(txn, row.key);
    if (code != FLOTILLA_OK) return code;
    return flotilla_txn_set_result(txn, T(row.found ? "paid" : "declined"));
}

Test(idempotency, a_transaction_that_declined_stays_declined) {
    const struct flotilla_txn_options options = {.size = sizeof(options),
                                                 .idempotency_key = T("poor")};
    char key[] = "voucher/poor";
    OK(flotilla_run(db, &options, pay, key));
    expect_report(false, false, "declined");
    OK(flotilla_put(db, T(key), T("50"), NULL));
    OK(flotilla_run(db, &options, pay, key));
    expect_report(true, true, "declined");
    EXPECT(flotilla_run(db, NULL, pay, key), FLOTILLA_INVALID);
}

static enum flotilla_code book(struct flotilla_txn *txn, void *ctx) {
    struct flotilla_row row = {.key = T("seat/keyed")};
    enum flotilla_code code = flotilla_txn_get(txn, &row, 1);
    if (code != FLOTILLA_OK) return code;
    if (row.found) return FLOTILLA_REFUSED;
    code = flotilla_txn_put(txn, row.key, T("taken"));
    return code == FLOTILLA_OK ? flotilla_txn_set_result(txn, T("booked")) : code;
}

Test(idempotency, a_body_that_sees_its_first_run_hears_of_that) {
    struct flotilla_txn_options options = {.size = sizeof(options), .idempotency_key = T("mine")};
    OK(flotilla_run(db, &options, book, NULL));
    uint64_t version = flotilla_last(db)->version;
    OK(flotilla_run(db, &options, book, NULL));
    expect_report(true, true, "booked");
    cr_assert_eq(flotilla_last(db)->version, version);
    options.idempotency_key = T("theirs");
    EXPECT(flotilla_run(db, &options, book, NULL), FLOTILLA_REFUSED);
}
