/* Leases, holds and locks of flotilla.h, against the cluster of calls.c. */
#include <criterion/criterion.h>
#include <flotilla.h>
#include <stdlib.h>

#define T flotilla_text
#define EXPECT(call, code) cr_assert_eq(call, code, "%s", flotilla_last(db)->text)
#define OK(call) EXPECT(call, FLOTILLA_OK)
#define LONG_MS 600000U

static struct flotilla *db;
static struct flotilla_command *command;

static void set_up(void) {
    const struct flotilla_config config = {.size = sizeof(config),
                                           .addresses = getenv("LIBRARY_ROUTER"),
                                           .placement = getenv("LIBRARY_PLACEMENT"),
                                           .certs_dir = getenv("FLOTILLA_CERTS_DIR")};
    char error[FLOTILLA_ERROR_BYTES];
    db = flotilla_connect(&config, error);
    cr_assert(db, "%s", error);
    command = flotilla_command_new();
}

static void tear_down(void) {
    flotilla_command_free(command);
    flotilla_close(db);
}

TestSuite(leases, .init = set_up, .fini = tear_down);

static const char *get(const char *key) {
    struct flotilla_row row;
    OK(flotilla_get(db, T(key), NULL, &row));
    return row.found ? row.value.data : "(none)";
}

static int64_t grant(uint64_t ttl_ms) {
    int64_t lease = 0;
    OK(flotilla_lease_grant(db, ttl_ms, 0, &lease));
    return lease;
}

static void expect_refusal(enum flotilla_code code, enum flotilla_refusal refusal) {
    EXPECT(code, FLOTILLA_REFUSED);
    cr_assert_eq(flotilla_last(db)->refusal, refusal);
}

Test(leases, keys_end_with_their_lease) {
    int64_t lease = grant(LONG_MS);
    uint64_t left_ms = 0;
    flotilla_command_put(command, T("leased"), T("here"));
    OK(flotilla_write_with_lease(db, lease, command, NULL));
    OK(flotilla_lease_keep_alive(db, lease, 0));
    OK(flotilla_lease_time_to_live(db, lease, 0, &left_ms));
    cr_assert(left_ms > 0 && left_ms <= LONG_MS);
    cr_assert_str_eq(get("leased"), "here");
    OK(flotilla_lease_revoke(db, lease, 0));
    cr_assert_str_eq(get("leased"), "(none)");
    expect_refusal(flotilla_lease_keep_alive(db, lease, 0), FLOTILLA_REFUSAL_ENDED);
    expect_refusal(flotilla_write_with_lease(db, lease, command, NULL), FLOTILLA_REFUSAL_ENDED);
    EXPECT(flotilla_lease_grant(db, 999, 0, &lease), FLOTILLA_INVALID);
}

Test(leases, a_hold_is_taken_once_and_ends_once) {
    const struct flotilla_write_options once = {.size = sizeof(once), .request_id = T("hold")};
    int64_t hold = 0;
    int64_t again = 0;
    flotilla_command_add(command, T("held"), 2, &(struct flotilla_bounds){0, 4});
    OK(flotilla_hold_reserve(db, LONG_MS, command, &once, &hold));
    OK(flotilla_hold_reserve(db, LONG_MS, command, &once, &again));
    cr_assert(again == hold && flotilla_last(db)->replayed && flotilla_last(db)->numbers[0] == 2);
    OK(flotilla_hold_reserve(db, LONG_MS, command, NULL, &again));
    expect_refusal(flotilla_hold_reserve(db, LONG_MS, command, NULL, &again),
                   FLOTILLA_REFUSAL_BOUND);
    OK(flotilla_hold_confirm(db, hold, NULL, NULL));
    OK(flotilla_hold_release(db, again, 0));
    expect_refusal(flotilla_hold_release(db, hold, 0), FLOTILLA_REFUSAL_ENDED);
    expect_refusal(flotilla_hold_confirm(db, again, NULL, NULL), FLOTILLA_REFUSAL_ENDED);
    cr_assert_str_eq(get("held"), "2");
}

Test(leases, a_pending_transfer_is_confirmed_in_part_and_tells_so) {
    struct flotilla_command *steps = flotilla_command_new();
    const struct flotilla_amount kept = {T("payer"), -6};
    const struct flotilla_amount credited = {T("payee"), 6};
    const struct flotilla_hold_part part = {&kept, 1, &credited, 1};
    struct flotilla_hold_info info;
    char name[FLOTILLA_HOLD_ID_BYTES];
    int64_t hold = 0;
    int64_t named = 0;
    flotilla_command_add(command, T("payer"), -10, NULL);
    flotilla_command_add(steps, T("payee"), 10, &(struct flotilla_bounds){0, 8});
    OK(flotilla_hold_reserve_with_steps(db, 60000, command, steps, NULL, &hold));
    flotilla_command_free(steps);
    flotilla_hold_id_format(hold, name);
    cr_assert(flotilla_hold_id_parse(name, &named) && named == hold);
    cr_assert(!flotilla_hold_id_parse(name + 1, &named));
    OK(flotilla_hold_extend(db, hold, LONG_MS, 0));
    OK(flotilla_hold_get(db, hold, 0, &info));
    cr_assert(info.state == FLOTILLA_HOLD_OPEN && info.left_ms > 60000);
    expect_refusal(flotilla_hold_confirm(db, hold, NULL, NULL), FLOTILLA_REFUSAL_BOUND);
    cr_assert_str_eq(flotilla_last(db)->key.data, "payee");
    cr_assert_eq(flotilla_last(db)->hold_state, FLOTILLA_HOLD_OPEN);
    OK(flotilla_hold_confirm_part(db, hold, &part, NULL, NULL));
    expect_refusal(flotilla_hold_release(db, hold, 0), FLOTILLA_REFUSAL_ENDED);
    cr_assert_eq(flotilla_last(db)->hold_state, FLOTILLA_HOLD_CONFIRMED);
    cr_assert_str_eq(get("payer"), "-6");
    cr_assert_str_eq(get("payee"), "6");
    OK(flotilla_hold_get(db, 1, 0, &info));
    cr_assert_eq(info.state, FLOTILLA_HOLD_UNKNOWN);
}

Test(leases, a_repeated_reservation_is_refused_once_its_hold_is_released) {
    const struct flotilla_write_options once = {.size = sizeof(once), .request_id = T("basket")};
    int64_t hold = 0;
    int64_t again = 0;
    flotilla_command_add(command, T("baskets"), 1, NULL);
    OK(flotilla_hold_reserve(db, LONG_MS, command, &once, &hold));
    OK(flotilla_hold_reserve(db, LONG_MS, command, &once, &hold));
    OK(flotilla_hold_release(db, hold, 0));
    expect_refusal(flotilla_hold_reserve(db, LONG_MS, command, &once, &again),
                   FLOTILLA_REFUSAL_ENDED);
    cr_assert(again == hold && flotilla_last(db)->replayed);
    cr_assert_eq(flotilla_last(db)->hold_state, FLOTILLA_HOLD_RELEASED);
}

Test(leases, a_lock_passes_on_when_its_lease_ends_and_fences_its_old_holder) {
    int64_t first = grant(LONG_MS);
    int64_t second = grant(LONG_MS);
    OK(flotilla_lock(db, first, T("lock"), T("first"), 0));
    uint64_t token = flotilla_last(db)->version;
    expect_refusal(flotilla_lock(db, second, T("lock"), T("second"), 50), FLOTILLA_REFUSAL_GUARD);
    OK(flotilla_lease_revoke(db, first, 0));
    OK(flotilla_lock(db, grant(3000), T("lock"), T("brief"), 0));
    OK(flotilla_lock(db, second, T("lock"), T("second"), 60000));
    cr_assert_gt(flotilla_last(db)->version, token);
    flotilla_command_if_version(command, T("lock"), token);
    flotilla_command_put(command, T("fenced"), T("late"));
    expect_refusal(flotilla_write(db, command, NULL), FLOTILLA_REFUSAL_GUARD);
}
