/* The requests that delete a span, against a sorted table that stands for the cluster. */
#include "router/span_delete.h"
#include "txn/safeguards.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#define KEYS 2500u
#define NAME_BYTES 5u

static char names[KEYS][NAME_BYTES + 1];
static uint64_t versions[KEYS]; /* 0: deleted */
static uint64_t now;
static uint32_t work_max, blind_deletes, scans, guards;
static bool forgets_history;
static bool has_ledger; /* behind the keys */
static struct router_span_delete deletion;

static struct slice key_of(uint32_t number) {
    return slice_make(names[number], NAME_BYTES);
}

static uint32_t number_of(struct slice key) {
    char name[NAME_BYTES + 1] = {0};
    memcpy(name, key.data, NAME_BYTES);
    return (uint32_t)strtoul(name, NULL, 10);
}

static void set_up(void) {
    for (uint32_t i = 0; i < KEYS; i++) {
        cr_assert_eq(snprintf(names[i], sizeof(names[i]), "%05u", i), NAME_BYTES);
        versions[i] = ++now;
    }
    work_max = KEYS;
}

static void tear_down(void) {
    router_span_delete_done(&deletion);
}

TestSuite(span_delete, .init = set_up, .fini = tear_down);

static void begin(struct slice start, struct slice end, uint64_t as_of) {
    const struct router_span_delete_config config = {.start = start, .end = end, .as_of = as_of};
    router_span_delete_done(&deletion);
    router_span_delete_init(&deletion, &config);
    if (!has_ledger && end.len == 0) /* the check's scan */
        cr_assert_eq(router_span_delete_take(&deletion, &(struct router_reply){0}).code, ROUTER_OK);
}

static enum router_code answer_scan(const struct router_request *request) {
    static struct range_row rows[KEYS];
    struct router_reply reply = {.rows = rows, .as_of = ++now};
    if (txn_key_is_protected(request->start)) {
        rows[0] = (struct range_row){.key = SLICE_LITERAL("@ledger:shop/d:ada"), .version = 1};
        reply.row_count = 1;
        return router_span_delete_take(&deletion, &reply).code;
    }
    scans++;
    uint32_t end = request->end.len > 0 ? number_of(request->end) : KEYS;
    for (uint32_t i = number_of(request->start); i < end && !reply.more; i++) {
        reply.more = reply.row_count == request->row_limit;
        reply.resume = key_of(i);
        if (!reply.more && versions[i] > 0)
            rows[reply.row_count++] = (struct range_row){.key = key_of(i), .version = versions[i]};
    }
    return router_span_delete_take(&deletion, &reply).code;
}

static enum txn_result judge(const struct txn_guard *guard) {
    const uint64_t version = versions[number_of(guard->key)];
    if (guard->kind == TXN_GUARD_VERSION)
        return version == guard->version ? TXN_DONE : TXN_REFUSED_GUARD;
    cr_assert_eq(guard->kind, TXN_GUARD_UNCHANGED);
    if (forgets_history) return TXN_REFUSED_TOO_OLD;
    for (uint32_t i = number_of(guard->key) + 1;
         i < KEYS && slice_compare(key_of(i), guard->end) < 0; i++)
        if (versions[i] > guard->version) return TXN_REFUSED_GUARD;
    return version <= guard->version ? TXN_DONE : TXN_REFUSED_GUARD;
}

static enum router_code answer_write(const struct txn_command *command) {
    struct txn_outcome outcome = {.result = command->op_count > work_max ? TXN_REFUSED_WORK : 0};
    guards += command->guard_count;
    for (uint32_t i = 0; i < command->guard_count && outcome.result == TXN_DONE; i++)
        outcome.result = judge(&command->guards[i]);
    for (uint32_t i = 0; outcome.result == TXN_DONE && i < command->op_count; i++) {
        versions[number_of(command->ops[i].key)] = 0;
        blind_deletes += command->ops[i].has_value;
    }
    return router_span_delete_take(&deletion, &(struct router_reply){.outcome = &outcome}).code;
}

static enum router_code step(void) {
    const struct router_request request = router_span_delete_next(&deletion);
    return request.op == ROUTER_SCAN ? answer_scan(&request) : answer_write(request.command);
}

static void finish(void) {
    while (!deletion.finished)
        cr_assert_eq(step(), ROUTER_OK);
}

static uint32_t keys_left(void) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < KEYS; i++)
        count += versions[i] > 0;
    return count;
}

Test(span_delete, takes_its_keys_and_no_others_in_portions) {
    begin(key_of(1), key_of(KEYS - 1), 0);
    finish();
    cr_assert_eq(deletion.deleted, KEYS - 2);
    cr_assert_eq(deletion.portions, 3);
    cr_assert(keys_left() == 2 && versions[0] > 0 && versions[KEYS - 1] > 0);
}

Test(span_delete, keeps_what_is_written_between_its_scan_and_its_write) {
    begin(key_of(0), SLICE_EMPTY, 0);
    cr_assert_eq(step(), ROUTER_OK);
    versions[7] = ++now;
    versions[2000] = ++now;
    finish();
    cr_assert_eq(deletion.deleted, KEYS - 2);
    cr_assert(keys_left() == 2 && versions[7] > 0 && versions[2000] > 0);
}

Test(span_delete, deletes_blind_and_outruns_a_hot_key) {
    begin(key_of(0), SLICE_EMPTY, 0);
    for (uint32_t steps = 0; steps < 8; steps++) {
        cr_assert_eq(step(), ROUTER_OK);
        versions[7] = ++now;
    }
    cr_assert(deletion.finished && keys_left() == 1);
    cr_assert_eq(deletion.deleted, KEYS - 1);
    cr_assert_eq(blind_deletes, KEYS - 1);
}

Test(span_delete, needs_one_scan_for_several_portions_and_one_guard_for_each) {
    begin(key_of(0), SLICE_EMPTY, 0);
    finish();
    cr_assert(keys_left() == 0 && deletion.portions == 3);
    cr_assert(scans == 1 && guards == 3);
}

Test(span_delete, keeps_a_write_at_either_bound_of_a_later_portion) {
    static const uint32_t written[] = {ROUTER_PORTION_KEYS_MAX, 2 * ROUTER_PORTION_KEYS_MAX - 1};
    for (uint32_t i = 0; i < 2; i++) {
        set_up();
        begin(key_of(0), SLICE_EMPTY, 0);
        cr_assert(step() == ROUTER_OK && step() == ROUTER_OK);
        versions[written[i]] = ++now;
        finish();
        cr_assert(keys_left() == 1 && versions[written[i]] > 0);
        cr_assert_eq(deletion.deleted, KEYS - 1);
    }
}

Test(span_delete, guards_each_key_if_an_interval_has_too_many_ranges) {
    const struct router_reply invalid = {.code = ROUTER_INVALID};
    begin(key_of(0), SLICE_EMPTY, 0);
    cr_assert_eq(step(), ROUTER_OK);
    cr_assert_eq(router_span_delete_take(&deletion, &invalid).code, ROUTER_OK);
    cr_assert_eq(step(), ROUTER_OK);
    cr_assert_eq(router_span_delete_take(&deletion, &invalid).code, ROUTER_INVALID);
    finish();
    cr_assert(keys_left() == 0 && guards == KEYS);
}

Test(span_delete, guards_the_longest_key_by_itself) {
    static const uint8_t longest[TXN_KEY_BYTES_MAX] = {'0'};
    struct range_row row = {.key = slice_make(longest, sizeof(longest)), .version = 1};
    const struct router_reply page = {.rows = &row, .row_count = 1, .as_of = now};
    struct buf error = {0};
    begin(SLICE_LITERAL("0"), SLICE_EMPTY, 0);
    cr_assert_eq(router_span_delete_take(&deletion, &page).code, ROUTER_OK);
    cr_assert_eq(txn_command_check(router_span_delete_next(&deletion).command, &error), STATUS_OK);
    buf_done(&error);
}

Test(span_delete, guards_by_versions_once_a_scan_was_too_old) {
    forgets_history = true;
    begin(key_of(0), SLICE_EMPTY, 0);
    finish();
    cr_assert(keys_left() == 0 && blind_deletes == 0);
}

Test(span_delete, is_resumed_without_taking_later_writes) {
    begin(key_of(0), SLICE_EMPTY, 0);
    cr_assert(step() == ROUTER_OK && step() == ROUTER_OK);
    cr_assert_eq(number_of(slice_from_buf(&deletion.start)), ROUTER_PORTION_KEYS_MAX);
    versions[7] = ++now;
    begin(key_of(0), SLICE_EMPTY, deletion.as_of);
    finish();
    cr_assert(keys_left() == 1 && versions[7] > 0);
}

Test(span_delete, repeats_a_failed_write_under_its_id_and_no_other) {
    begin(key_of(0), SLICE_EMPTY, 0);
    cr_assert_eq(step(), ROUTER_OK);
    struct buf id = buf_from_slice(router_span_delete_next(&deletion).command->request_id);
    const struct router_reply unknown = {.code = ROUTER_UNKNOWN};
    cr_assert_eq(router_span_delete_take(&deletion, &unknown).code, ROUTER_UNKNOWN);
    cr_assert(
        slice_equal(router_span_delete_next(&deletion).command->request_id, slice_from_buf(&id)));
    cr_assert(step() == ROUTER_OK && step() == ROUTER_OK);
    cr_assert(
        !slice_equal(router_span_delete_next(&deletion).command->request_id, slice_from_buf(&id)));
    buf_done(&id);
}

Test(span_delete, takes_smaller_portions_of_large_values) {
    work_max = 9;
    begin(key_of(0), SLICE_EMPTY, 0);
    finish();
    cr_assert(deletion.deleted == KEYS && keys_left() == 0);
}

Test(span_delete, gives_up_on_a_key_that_cannot_be_deleted) {
    enum router_code code = ROUTER_OK;
    work_max = 0;
    begin(key_of(0), SLICE_EMPTY, 0);
    for (unsigned i = 0; i < 100 && code == ROUTER_OK; i++)
        code = step();
    cr_assert_eq(code, ROUTER_INVALID);
}

Test(span_delete, refuses_a_ledger_before_it_deletes_anything) {
    has_ledger = true;
    begin(key_of(0), SLICE_EMPTY, 0);
    const struct router_reply only_deleted = {
        .as_of = now, .more = true, .resume = SLICE_LITERAL("@ledger:old/t")};
    cr_assert_eq(router_span_delete_take(&deletion, &only_deleted).code, ROUTER_OK);
    cr_assert(slice_equal(router_span_delete_next(&deletion).start, only_deleted.resume));
    for (unsigned attempt = 0; attempt < 2; attempt++)
        cr_assert_eq(step(), ROUTER_INVALID);
    cr_assert(strstr(buf_text(&deletion.check.refusal), "@ledger:shop/d:ada"));
    cr_assert_eq(keys_left(), KEYS);
}
