/* What a node writes to the audit log, whose writer is a thread. */
#include "base/access/audit.h"

#include <stdio.h>
#include <unistd.h>

#include "base/access/access_change.h"
#include "range/audit_rules.h"
#include "tests/range/harness/script.h"

#define S(text) slice_from_text(text)

static char directory[] = "/tmp/flotilla-audit-XXXXXX";

static void start(void) {
    script_init();
    cr_assert(mkdtemp(directory) && chdir(directory) == 0);
}

static void stop(void) {
    const char *files[] = {"log", "log.admin", "log.delegated", "log.logins", "log.data"};
    for (size_t i = 0; i < COUNT(files); i++)
        cr_assert_eq(unlink(files[i]), 0);
    cr_assert_eq(rmdir(directory), 0);
    script_done();
}

TestSuite(range_audit, .init = start, .fini = stop, .timeout = 120);

static void let_ada_administer(const char *prefix) {
    const struct access_change changes[] = {
        {.kind = ACCESS_USER_ADD, .user = S("ada")},
        {.kind = ACCESS_ROLE_ADD, .role = S("ops")},
        {.kind = ACCESS_USER_GRANT, .user = S("ada"), .role = S("ops")},
        {ACCESS_ROLE_GRANT, .role = S("ops"), .prefix = S(prefix), .permissions = ACCESS_ADMIN}};
    struct access_policy *policy = access_policy_new();
    for (size_t i = 0; i < COUNT(changes); i++)
        cr_assert_eq(access_policy_change(&policy, &changes[i], &(struct buf){0}), STATUS_OK);
    range_store_set_policy(solo.store, policy);
    access_policy_unref(policy);
}

static uint32_t count_lines(const char *path) {
    FILE *file = fopen(path, "re");
    uint32_t count = 0;
    cr_assert(file, "%s is missing", path);
    for (int byte; (byte = getc(file)) != EOF;)
        count += byte == '\n';
    cr_assert_eq(fclose(file), 0);
    return count;
}

/* The key lies outside the range, and makes long records. */
Test(range_audit, no_flood_gets_a_command_past_the_log) {
    static const uint8_t key[TXN_KEY_BYTES_MAX] = "z";
    const struct range_request request = {
        .kind = RANGE_SPLIT, .user = S("ada"), .split_key = {key, sizeof(key)}};
    const struct audit_config config = {
        .path = "log", .keys = true, .file_bytes_max = 1u << 30, .files_kept = 1};
    struct range_replica *leader = script_leader(2, "c", "t");
    uint32_t admitted = 0;
    let_ada_administer("z");
    cr_assert_eq(audit_open(&config, &(struct buf){0}), STATUS_OK);
    for (int i = 0; i < 200; i++)
        admitted += script_ask(leader, request)->code != RANGE_REPLY_BUSY;
    audit_close();
    cr_assert_gt(admitted, 0);
    cr_assert_eq(count_lines("log.delegated"), admitted);
}

static void record(const void *ctx, const struct audit_event *event) {
    struct audit_event whole = *event;
    whole.principal = "user:ada";
    audit_record(&whole);
}

Test(range_audit, no_flood_gets_an_overwrite_past_the_log) {
    static const uint8_t key[TXN_KEY_BYTES_MAX] = "z";
    const struct access_row rule = {.kind = ACCESS_ROW_AUDIT, .item = S("z")};
    const struct range_auditor auditor = {.rules = {&rule, 1}, .record = record};
    struct txn_op ops[] = {{.kind = TXN_OP_PUT, .key = {key, sizeof(key)}},
                           {.kind = TXN_OP_DELETE, .key = S("z")}};
    const struct txn_command command = {.op_count = COUNT(ops), .ops = ops};
    const struct audit_config config = {
        .path = "log", .keys = true, .file_bytes_max = 1U << 30, .files_kept = 1};
    uint32_t admitted = 0;
    cr_assert_eq(audit_open(&config, &(struct buf){0}), STATUS_OK);
    for (int i = 0; i < 2000; i++)
        admitted += range_audit_command(&auditor, &command);
    audit_close();
    cr_assert_gt(admitted, 0);
    cr_assert_eq(count_lines("log.data"), admitted * COUNT(ops));
}

Test(range_audit_rule, a_scan_of_a_tuples_prefix_covers_its_rule) {
    const struct access_row tuple = {.item = SLICE_LITERAL("\2t\0")};
    const struct access_row text = {.item = SLICE_LITERAL("t/")};
    cr_assert(range_span_covers_rule(tuple.item, SLICE_LITERAL("\2t\0\xff"), &tuple));
    cr_assert(range_span_covers_rule(tuple.item, SLICE_LITERAL("\2t\1"), &tuple));
    cr_assert(!range_span_covers_rule(tuple.item, SLICE_LITERAL("\2t\0\x15"), &tuple));
    cr_assert(!range_span_covers_rule(text.item, SLICE_LITERAL("t/\xff"), &text));
}

static void expect_lease(const void *ctx, const struct audit_event *event) {
    cr_assert_str_eq(event->action, "put with lease");
    record(ctx, event);
}

/* Their deletion leaves no record of its own. */
Test(range_audit, keys_that_expire_are_recorded_even_if_they_are_inserted) {
    const struct access_row rule = {.kind = ACCESS_ROW_AUDIT, .item = S("z")};
    const struct range_auditor auditor = {.rules = {&rule, 1}, .record = expect_lease};
    struct txn_op ops[] = {{.kind = TXN_OP_INSERT, .key = S("z/stays")},
                           {.kind = TXN_OP_PUT, .key = S("z/1"), .ttl_ms = 1000},
                           {.kind = TXN_OP_INSERT, .key = S("z/2"), .ttl_ms = 1000},
                           {.kind = TXN_OP_INSERT, .key = S("z/3"), .tracked = true, .lease = 7}};
    const struct txn_command command = {.op_count = COUNT(ops), .ops = ops};
    const struct audit_config config = {
        .path = "log", .keys = true, .file_bytes_max = 1U << 30, .files_kept = 1};
    cr_assert_eq(audit_open(&config, &(struct buf){0}), STATUS_OK);
    cr_assert(range_audit_command(&auditor, &command));
    audit_close();
    cr_assert_eq(count_lines("log.data"), 3);
}

static bool is_put(const struct txn_op *op) {
    return op->kind == TXN_OP_PUT;
}

Test(range_audit, only_a_layer_exempts_its_bookkeeping) {
    const struct access_row rule = {.kind = ACCESS_ROW_AUDIT, .item = S("@")};
    const struct range_protected_prefix prefix = {.is_audited = is_put};
    struct range_auditor auditor = {.rules = {&rule, 1}, .record = record};
    struct txn_op ops[] = {
        {.kind = TXN_OP_PUT, .key = S("@ledger:a/1"), .is_bookkeeping = true},
        {.kind = TXN_OP_DELETE, .key = S("@ledger:a/2"), .is_bookkeeping = true}};
    const struct txn_command command = {.op_count = COUNT(ops), .ops = ops};
    const struct audit_config config = {
        .path = "log", .keys = true, .file_bytes_max = 1U << 30, .files_kept = 1};
    cr_assert_eq(audit_open(&config, &(struct buf){0}), STATUS_OK);
    cr_assert(range_audit_command(&auditor, &command));
    auditor.protected_prefix = &prefix;
    cr_assert(range_audit_command(&auditor, &command));
    audit_close();
    cr_assert_eq(count_lines("log.data"), 2 + 1);
}
