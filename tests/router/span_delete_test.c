/* The requests that delete a span, against a sorted table that stands for the cluster. */
#include "router/span_delete.h"

#include "base/control/features.h"
#include "txn/reserved.h"
#include "txn/safeguards.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#define KEYS 2500u
#define NAME_BYTES 5u

static char names[KEYS][NAME_BYTES + 1];
static uint64_t versions[KEYS]; /* 0: deleted */
static uint64_t now;
static uint64_t cleared[KEYS]; /* when a clear took the key */
static uint32_t work_max, cluster_version, page_keys;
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
    work_max = page_keys = KEYS;
    cluster_version = 10;
}

static void tear_down(void) {
    router_span_delete_done(&deletion);
}

TestSuite(span_delete, .init = set_up, .fini = tear_down);

static enum router_code answer_scan(const struct router_request *request) {
    static struct range_row rows[KEYS];
    struct router_reply reply = {.rows = rows, .as_of = ++now, .cluster_version = cluster_version};
    if (txn_key_is_protected(request->start)) {
        rows[0] = (struct range_row){.key = SLICE_LITERAL("@ledger:shop/d:ada"), .version = 1};
        reply.row_count = has_ledger;
        return router_span_delete_take(&deletion, &reply).code;
    }
    uint32_t end = request->end.len > 0 ? number_of(request->end) : KEYS;
    for (uint32_t i = number_of(request->start); i < end && !reply.more; i++) {
        reply.more = reply.row_count == request->row_limit;
        reply.resume = key_of(i);
        if (!reply.more && versions[i] > 0)
            rows[reply.row_count++] = (struct range_row){.key = key_of(i), .version = versions[i]};
    }
    return router_span_delete_take(&deletion, &reply).code;
}

/* Pages before and after a clear end at different keys. */
static enum router_code answer_count(const struct router_request *request) {
    struct router_reply reply = {0};
    const uint32_t start = number_of(request->start);
    const uint32_t end = request->end.len > 0 ? number_of(request->end) : KEYS;
    const uint32_t page = request->at < deletion.cleared_at ? page_keys : page_keys / 3;
    for (uint32_t i = start; i < end && !reply.more; i++) {
        reply.more = i - start == page;
        reply.resume = key_of(i);
        reply.count += !reply.more && (request->at < cleared[i] ||
                                       (versions[i] > 0 && versions[i] <= request->at));
    }
    return router_span_delete_take(&deletion, &reply).code;
}

static void clear(const struct txn_op *op) {
    const uint32_t end = txn_key_is_reserved(op->value) ? KEYS : number_of(op->value);
    for (uint32_t i = number_of(op->key); i < end; i++) {
        if (versions[i] == 0 || versions[i] > op->as_of) continue;
        versions[i] = 0;
        cleared[i] = now;
    }
}

static enum router_code answer_write(const struct txn_command *command) {
    struct txn_outcome outcome = {.result = command->op_count > work_max ? TXN_REFUSED_WORK : 0,
                                  .commit_ts = ++now};
    for (uint32_t i = 0; i < command->guard_count; i++)
        if (versions[number_of(command->guards[i].key)] != command->guards[i].version)
            outcome.result = TXN_REFUSED_GUARD;
    for (uint32_t i = 0; outcome.result == TXN_DONE && i < command->op_count; i++) {
        if (command->ops[i].kind == TXN_OP_CLEAR)
            clear(&command->ops[i]);
        else
            versions[number_of(command->ops[i].key)] = 0;
    }
    return router_span_delete_take(&deletion, &(struct router_reply){.outcome = &outcome}).code;
}

static enum router_code step(void) {
    const struct router_request request = router_span_delete_next(&deletion);
    if (request.op == ROUTER_WRITE) return answer_write(request.command);
    return request.count_only ? answer_count(&request) : answer_scan(&request);
}

/* Goes as far as the first write, or the first portion's scan. */
static void begin(struct slice start, struct slice end, uint64_t as_of) {
    const struct router_span_delete_config config = {.start = start, .end = end, .as_of = as_of};
    router_span_delete_done(&deletion);
    router_span_delete_init(&deletion, &config);
    cr_assert_eq(step(), ROUTER_OK);
    while (!has_ledger && deletion.check.scans)
        cr_assert_eq(step(), ROUTER_OK);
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

Test(span_delete, clears_once_and_counts_what_the_clear_took) {
    cluster_version = feature_version(FEATURE_CLEARS);
    page_keys = 700;
    versions[3] = 0;
    begin(key_of(1), key_of(KEYS - 1), 0);
    versions[7] = ++now;
    cr_assert_eq(step(), ROUTER_OK);
    cr_assert_eq(keys_left(), 3);
    versions[8] = ++now;
    finish();
    cr_assert_eq(deletion.portions, 1);
    cr_assert_eq(deletion.deleted, KEYS - 4);
}

Test(span_delete, only_counts_if_it_resumes_a_clear) {
    cluster_version = feature_version(FEATURE_CLEARS);
    begin(key_of(0), SLICE_EMPTY, 0);
    cr_assert_eq(step(), ROUTER_OK);
    const struct router_span_delete_config rest = {
        .start = key_of(100), .as_of = deletion.as_of, .cleared_at = deletion.cleared_at};
    router_span_delete_done(&deletion);
    router_span_delete_init(&deletion, &rest);
    finish();
    cr_assert_eq(deletion.portions, 0);
    cr_assert_eq(deletion.deleted, KEYS - 100);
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
