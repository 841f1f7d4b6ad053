/* A restore closes the cluster first, repeats no timestamp, and brings the configuration back. */
#include <stdio.h>

#include "placement/state/policy.h"
#include "tests/placement/harness/same_state.h"
#include "tests/placement/history/fixture.h"

TestSuite(placement_restoring, .init = fixture_begin, .fini = fixture_end);

static struct control_request restore = {.restore_id = 7};

static enum status ask(enum control_op op) {
    restore.op = op;
    return control(restore);
}

static void pass(enum control_op op) {
    cr_assert_eq(ask(op), STATUS_BUSY);
    cr_assert_eq(ask(op), STATUS_BUSY, "the nodes have not heard");
    beat_for_ms(200);
    cr_assert_eq(ask(op), STATUS_OK);
    cr_assert_eq(reply.facts.restoring, op == CONTROL_RESTORE_BEGIN);
}

Test(placement_restoring, the_oracle_stays_above_the_lost_cluster) {
    restore.above_ts = now_ts() + TS_OF_MS(3600000);
    pass(CONTROL_RESTORE_BEGIN);
    cr_assert_geq(reply.facts.now_ts, restore.above_ts + TS_OF_MS(10000));
    crash_all();
    cr_assert_geq(now_ts(), restore.above_ts + TS_OF_MS(10000));
    cr_assert(reply.facts.restoring);
}

/* Entries would bear future dates after a switch that follows soon. */
Test(placement_restoring, a_first_copy_needs_no_margin) {
    const uint64_t before_ts = now_ts();
    pass(CONTROL_RESTORE_BEGIN);
    cr_assert_lt(now_ts(), before_ts + TS_OF_MS(5000));
}

Test(placement_restoring, only_the_same_restore_goes_on_and_none_begins_twice) {
    cr_assert_eq(ask(CONTROL_RESTORE_FINISH), STATUS_MISMATCH);
    pass(CONTROL_RESTORE_BEGIN);
    pass(CONTROL_RESTORE_CANCEL);
    pass(CONTROL_RESTORE_BEGIN);
    restore.restore_id++;
    cr_assert_eq(ask(CONTROL_RESTORE_BEGIN), STATUS_EXISTS);
    cr_assert_eq(ask(CONTROL_RESTORE_FINISH), STATUS_MISMATCH);
    cr_assert_eq(ask(CONTROL_RESTORE_CANCEL), STATUS_MISMATCH);
    restore.restore_id--;
    pass(CONTROL_RESTORE_FINISH);
    cr_assert_eq(ask(CONTROL_RESTORE_BEGIN), STATUS_EXISTS);
    cr_assert_not(reply.facts.restoring);
}

static uint64_t phase_after_a_restore(void) {
    pass(CONTROL_RESTORE_BEGIN);
    pass(CONTROL_RESTORE_FINISH);
    crash_all();
    return driver->state.history.restore_phase;
}

Test(placement_restoring, the_phase_only_counts_in_a_log_of_version_6) {
    set_back_version(6);
    cr_assert_eq(phase_after_a_restore(), 2);
}

Test(placement_restoring, the_phase_keeps_the_moment_of_opening) {
    uint64_t before_ts = now_ts(), phase = phase_after_a_restore();
    cr_assert(phase % 2 == 0 && before_ts < phase && phase < now_ts());
}

Test(placement_restoring, no_hold_spans_a_restore) {
    struct history_hold hold = {.name = TEXT("a"), .kind = HISTORY_HOLD_BACKUP, .owner = 1};
    cr_assert_eq(on_hold(CONTROL_ACQUIRE, hold), STATUS_OK);
    hold.generation = reply.holds[0].generation;
    pass(CONTROL_RESTORE_BEGIN);
    hold.ts = now_ts();
    cr_assert_eq(on_hold(CONTROL_ACQUIRE, hold), STATUS_BUSY);
    pass(CONTROL_RESTORE_FINISH);
    cr_assert_eq(on_hold(CONTROL_MOVE, hold), STATUS_COMPACTED);
    cr_assert_eq(on_hold(CONTROL_ACQUIRE, hold), STATUS_COMPACTED);
}

static void change(struct access_change access) {
    commit_command((struct placement_command){.kind = PLACEMENT_ACCESS, .access = access});
}

static void set_password(struct slice user, uint8_t first_byte) {
    const struct access_verifier verifier = {.public_key = {first_byte}};
    change((struct access_change){.kind = ACCESS_USER_PASSWORD,
                                  .user = user,
                                  .verifier = slice_make(&verifier, sizeof(verifier))});
}

static void add_user(struct slice user, struct slice role) {
    change((struct access_change){.kind = ACCESS_USER_ADD, .user = user});
    change((struct access_change){.kind = ACCESS_USER_GRANT, .user = user, .role = role});
}

static void set(struct slice key, struct slice value) {
    commit_command(
        (struct placement_command){.kind = PLACEMENT_SETTING_SET, .setting = {key, value}});
}

static struct buf back_up_and_lose_a_cluster(void) {
    change((struct access_change){.kind = ACCESS_ROLE_ADD, .role = TEXT("teller")});
    change((struct access_change){
        .kind = ACCESS_ROLE_GRANT, .role = TEXT("teller"), .permissions = ACCESS_READ});
    add_user(TEXT("zoe"), TEXT("teller"));
    add_user(TEXT("both"), TEXT("root"));
    set_password(TEXT("both"), 1);
    set_password(TEXT("root"), 1);
    set(TEXT("moves"), TEXT("1"));
    set(TEXT("transfers"), TEXT("1"));
    set(TEXT(SETTING_KEEP_LEAD), TEXT("9"));
    commit_command((struct placement_command){.kind = PLACEMENT_RULE_SET,
                                              .rule = {.start = TEXT("m"), .replicas = 5}});
    commit_command(
        (struct placement_command){.kind = PLACEMENT_ISOLATE, .isolation = {TEXT("x/"), true}});
    cr_assert_eq(control((struct control_request){.op = CONTROL_BACKUP}), STATUS_OK);
    struct buf backup = buf_from_slice(reply.backup);
    fixture_end();
    fixture_begin();
    return backup;
}

Test(placement_restoring, the_configuration_comes_back_beside_what_the_cluster_has) {
    struct buf backup = back_up_and_lose_a_cluster();
    add_user(TEXT("both"), TEXT("monitor"));
    set_password(TEXT("both"), 2);
    set(TEXT("moves"), TEXT("2"));
    restore.backup = slice_make(backup.data, backup.len - 1);
    cr_assert_eq(ask(CONTROL_RESTORE_BEGIN), STATUS_CORRUPTION);
    cr_assert_not(reply.facts.restoring);
    restore.backup = slice_from_buf(&backup);
    pass(CONTROL_RESTORE_BEGIN);
    cr_assert_not(access_has_user(driver->state.policy, TEXT("zoe")));
    pass(CONTROL_RESTORE_FINISH);
    crash_all();
    const struct placement_state *state = &driver->state;
    cr_assert(access_allows_some_key(state->policy, TEXT("zoe"), ACCESS_READ));
    cr_assert_not(access_allows_some_key(state->policy, TEXT("both"), ACCESS_ADMIN));
    cr_assert_eq(access_verifier_of(state->policy, TEXT("both")).data[0], 2);
    cr_assert_eq(access_verifier_of(state->policy, TEXT("root")).data[0], 1);
    cr_assert(reads(placement_options_get(&state->options, TEXT("moves")), "2"));
    cr_assert(reads(placement_options_get(&state->options, TEXT("transfers")), "1"));
    cr_assert(reads(placement_options_get(&state->options, TEXT(SETTING_KEEP_LEAD)), ""));
    cr_assert_eq(placement_options_rule(&state->options, TEXT("x"))->replicas, 5);
    cr_assert_eq(placement_isolations_number(&state->options.isolations, TEXT("x/1")), 1);
    buf_done(&backup);
}

Test(placement_restoring, a_backup_is_sent_again_only_when_the_configuration_has_changed) {
    struct control_request request = {.op = CONTROL_BACKUP};
    cr_assert(control(request) == STATUS_OK && reply.backup.len > 0);
    request.digest = reply.digest;
    beat_for_ms(2000);
    cr_assert(control(request) == STATUS_OK && reply.backup.len == 0);
    set_password(TEXT("root"), 1);
    cr_assert(control(request) == STATUS_OK && reply.backup.len > 0);
}

Test(placement_restoring, placement_plans_no_merge_and_makes_no_backup_of_itself_meanwhile) {
    struct result result;
    set(TEXT("paused"), TEXT("none"));
    pass(CONTROL_RESTORE_BEGIN);
    beat_for_ms(300);
    cr_assert_eq(driver->planning.survey.view.settings.paused,
                 1U << PLAN_MERGE | 1U << PLAN_HOT | 1U << PLAN_PEERS);
    call_admin((struct placement_admin_request){.what = PLACEMENT_ADMIN_BACKUP}, &result);
    cr_assert_eq(settled(&result), STATUS_INVALID);
    pass(CONTROL_RESTORE_FINISH);
    beat_for_ms(300);
    cr_assert_eq(driver->planning.survey.view.settings.paused, 0);
}

static void audit(struct slice prefix) {
    change((struct access_change){.kind = ACCESS_AUDIT_ADD, .prefix = prefix});
}

Test(placement_restoring, audit_rules_come_back_beside_those_of_the_cluster) {
    audit(TEXT("a"));
    audit(TEXT("b"));
    struct buf backup = back_up_and_lose_a_cluster();
    audit(TEXT("b"));
    audit(TEXT("c"));
    restore.backup = slice_from_buf(&backup);
    pass(CONTROL_RESTORE_BEGIN);
    pass(CONTROL_RESTORE_FINISH);
    cr_assert_eq(access_audit_rules(driver->state.policy).count, 3);
    buf_done(&backup);
}

/* Proposes grants of long prefixes in one turn. Returns by how many bytes the policy has grown. */
static size_t grow(unsigned count) {
    static unsigned next;
    const size_t before = access_policy_whole_bytes(driver->state.policy);
    char role[16];
    char prefix[ACCESS_PREFIX_BYTES_MAX + 1];
    for (; count > 0; count--, next++) {
        snprintf(role, sizeof(role), "r%u", next / ACCESS_ROLE_GRANTS_MAX);
        snprintf(prefix, sizeof(prefix), "%0256u", next);
        struct placement_command command = {
            .kind = PLACEMENT_ACCESS,
            .access = {.kind = ACCESS_ROLE_ADD, .role = slice_from_text(role)}};
        cr_assert_eq(placement_driver_propose(driver, &command, NULL), STATUS_OK);
        command.access.kind = ACCESS_ROLE_GRANT;
        command.access.prefix = slice_from_text(prefix);
        command.access.permissions = ACCESS_READ;
        cr_assert_eq(placement_driver_propose(driver, &command, NULL), STATUS_OK);
    }
    group_settle(&group);
    return access_policy_whole_bytes(driver->state.policy) - before;
}

static enum status ask_change(enum access_change_kind kind, struct slice user) {
    static struct result result;
    call_admin((struct placement_admin_request){.what = PLACEMENT_ADMIN_ACCESS_CHANGE,
                                                .access = {.kind = kind, .user = user}},
               &result);
    return settled(&result);
}

static void add_and_remove_when_finalized(struct slice user) {
    commit_command((struct placement_command){.kind = PLACEMENT_FINALIZE,
                                              .cluster_version = CLUSTER_VERSION_NEWEST});
    cr_assert_eq(ask_change(ACCESS_USER_ADD, user), STATUS_OK);
    cr_assert_eq(ask_change(ACCESS_USER_REMOVE, user), STATUS_OK);
}

Test(placement_restoring, retired_names_outlast_a_restore_and_a_restart) {
    add_user(TEXT("early"), TEXT("root"));
    cr_assert_eq(ask_change(ACCESS_USER_REMOVE, TEXT("early")), STATUS_OK);
    cr_assert_eq(ask_change(ACCESS_USER_ADD, TEXT("early")), STATUS_OK, "version 10 is frozen");
    add_and_remove_when_finalized(TEXT("gone"));
    assert_state_is_stored(&driver->state, driver->engine);
    struct buf backup = back_up_and_lose_a_cluster();
    add_and_remove_when_finalized(TEXT("zoe"));
    restore.backup = slice_from_buf(&backup);
    pass(CONTROL_RESTORE_BEGIN);
    pass(CONTROL_RESTORE_FINISH);
    crash_all();
    cr_assert(access_has_user(driver->state.policy, TEXT("early")));
    cr_assert_eq(ask_change(ACCESS_USER_ADD, TEXT("gone")), STATUS_INVALID);
    cr_assert_eq(ask_change(ACCESS_USER_ADD, TEXT("zoe")), STATUS_INVALID);
    buf_done(&backup);
}

Test(placement_restoring, a_large_policy_needs_consent_and_comes_back_from_additions) {
    add_user(TEXT("zoe"), TEXT("root"));
    add_user(TEXT("gone"), TEXT("root"));
    cr_assert_gt(grow(2100), 0);
    cr_assert_lt(ACCESS_POLICY_BYTES_MAX - access_policy_whole_bytes(driver->state.policy), 300);
    set(TEXT(SETTING_LARGE_POLICY), TEXT("on"));
    cr_assert_gt(grow(10), 2560);
    struct control_request request = {.op = CONTROL_BACKUP, .addition_bytes_max = 1000};
    cr_assert_eq(control(request), STATUS_OK);
    struct buf backup = buf_from_slice(reply.backup);
    request.digest = reply.digest;
    change((struct access_change){.kind = ACCESS_USER_REMOVE, .user = TEXT("gone")});
    cr_assert(control(request) == STATUS_OK && control_backup_is_addition(reply.backup));
    control_backup_follow(&backup, reply.backup);
    request.addition_bytes_max = 0;
    cr_assert(control(request) == STATUS_OK && reply.backup.len > ACCESS_POLICY_BYTES_MAX / 2);
    const uint64_t checksum = access_policy_summary(driver->state.policy).checksum;
    assert_state_is_stored(&driver->state, driver->engine);

    set(TEXT(SETTING_LARGE_POLICY), TEXT("off"));
    cr_assert_eq(grow(1), 0);
    change((struct access_change){.kind = ACCESS_USER_REMOVE, .user = TEXT("zoe")});
    cr_assert_not(access_has_user(driver->state.policy, TEXT("zoe")));

    fixture_end();
    fixture_begin();
    restore.backup = slice_from_buf(&backup);
    pass(CONTROL_RESTORE_BEGIN);
    pass(CONTROL_RESTORE_FINISH);
    crash_all();
    cr_assert_eq(access_policy_summary(driver->state.policy).checksum, checksum);
    buf_done(&backup);
}
