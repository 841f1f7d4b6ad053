/* What a range exports, by pages and to a watch, and what it waits for. */
#include <stdlib.h>

#include "base/access/access_change.h"
#include "range/gc/internal.h"
#include "range/metrics.h"
#include "tests/range/harness/solo.h"

SOLO_SUITE(range_export);

#define S(text) slice_from_text(text)
#define ROWS_MAX 1024U

struct rows {
    struct range_export_row at[ROWS_MAX];
    uint32_t count;
};

static struct range_request export_of(const struct range_export_question *question) {
    struct range_request request = solo_scan("", "g");
    request.kind = RANGE_EXPORT;
    request.export = question;
    return request;
}

#define EXPORT(...) solo_ask(export_of(&(struct range_export_question){__VA_ARGS__}))

static const struct range_reply *follow(struct range_watch_position position) {
    struct range_request request = solo_watch("", "g", 0);
    request.watch = &(struct range_watch_question){.position = position, .exports = true};
    return solo_ask(request);
}

#define FOLLOW(ts) follow((struct range_watch_position){.after = (ts)})

static struct slice rows_of(const struct range_reply *reply) {
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    return reply->kind == RANGE_WATCH ? reply->watch->rows : reply->export->rows;
}

/* `expected` has "key=value ", "key- " for a deletion, and "key#id " for a record. */
static void expect_rows(const struct range_reply *reply, const char *expected) {
    struct decoder in = decoder_make(rows_of(reply));
    struct range_export_row row;
    struct buf text = {0};
    while (range_export_row_decode(&in, &row)) {
        buf_append(&text, row.key);
        buf_append_byte(&text, (uint8_t) "#=-"[row.kind]);
        buf_append(&text, row.kind == RANGE_EXPORT_RECORD ? row.id : row.value);
        buf_append_byte(&text, ' ');
    }
    buf_append_byte(&text, 0);
    const char *found = (const char *)solo_keep(&text).data;
    cr_assert_str_eq(found, expected);
}

static uint64_t last_ts(void) {
    return solo_replica(SOLO_LEFT)->applied.last_commit_ts;
}

static bool write_op(struct txn_op op, const char *request_id) {
    const struct range_reply *reply = solo_ask(
        solo_command((struct txn_command){.request_id = S(request_id), .op_count = 1, .ops = &op}));
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    return reply->outcome.result == TXN_DONE;
}

static bool insert(const char *key, const char *request_id) {
    return write_op((struct txn_op){.kind = TXN_OP_INSERT, .key = S(key), .value = S("1")},
                    request_id);
}

/* ---- against a model ---- */

static void add(struct rows *rows, struct range_export_row row) {
    cr_assert_lt(rows->count, ROWS_MAX);
    rows->at[rows->count++] = row;
}

static void add_page(struct rows *rows, const struct range_reply *reply) {
    struct decoder in = decoder_make(rows_of(reply));
    struct range_export_row row;
    while (range_export_row_decode(&in, &row))
        add(rows, row);
}

static int compare_rows(const void *a, const void *b) {
    return range_export_row_compare(a, b);
}

static void write_history(struct prng *prng, struct rows *model) {
    const struct slice keys[] = {S("a"), SLICE_LITERAL("a\0"), S("ab"), S("b"), S("c"), S("d")};
    bool exists[SOLO_COUNT(keys)] = {0};
    for (uint32_t i = 0; i < 150; i++) {
        size_t k = prng_below(prng, 1 + prng_below(prng, SOLO_COUNT(keys)));
        struct txn_op op = {.kind = TXN_OP_INSERT, .key = keys[k]};
        if (exists[k]) op.kind = (enum txn_op_kind)prng_between(prng, TXN_OP_PUT, TXN_OP_INSERT);
        if (op.kind != TXN_OP_DELETE) op.value = S(solo_key('v', i));
        const char *id = solo_key(op.kind == TXN_OP_INSERT ? 'i' : 'r', (i + 1) * 7919 % 1000);
        bool named = prng_below(prng, 4) > 0;
        bool done = write_op(op, named ? id + 1 : "");
        exists[k] = op.kind != TXN_OP_DELETE;
        uint8_t kind = exists[k] ? RANGE_EXPORT_PUT : RANGE_EXPORT_DELETION;
        if (done) add(model, (struct range_export_row){kind, op.key, last_ts(), .value = op.value});
        if (named)
            add(model, (struct range_export_row){.key = op.key, .ts = last_ts(), .id = S(id)});
    }
    qsort(model->at, model->count, sizeof(*model->at), compare_rows);
}

static void expect_model(const struct rows *model, const struct range_export_question *question,
                         const struct rows *found) {
    const struct range_export_row *last = NULL;
    uint32_t count = 0;
    for (const struct range_export_row *row = model->at; row < model->at + model->count; row++) {
        if (row->ts <= question->after || row->ts > question->until) continue;
        if (row->kind == RANGE_EXPORT_RECORD && !question->records) continue;
        if (question->newest_only && last && range_export_row_same_slot(last, row)) continue;
        last = row;
        if (question->newest_only && question->after == 0 && row->kind == RANGE_EXPORT_DELETION)
            continue;
        cr_assert_lt(count, found->count);
        const struct range_export_row *got = &found->at[count++];
        cr_assert(range_export_row_compare(row, got) == 0 && row->kind == got->kind);
        cr_assert(row->kind == RANGE_EXPORT_RECORD || slice_equal(row->value, got->value));
    }
    cr_assert_eq(count, found->count);
}

static void check_pages(const struct rows *model, struct range_export_question question) {
    struct range_request request = export_of(&question);
    struct rows found = {0};
    do {
        const struct range_reply *reply = solo_ask(request);
        uint32_t before = found.count;
        add_page(&found, reply);
        cr_assert(reply->export->rows.len <= question.page_bytes || found.count == before + 1);
        request.start = reply->export->next_key;
        question.within = reply->export->within;
    } while (request.start.len > 0);
    expect_model(model, &question, &found);
}

static void check_following(const struct rows *model, uint64_t after) {
    struct range_watch_position position = {.after = after};
    struct rows found = {0};
    do {
        const struct range_reply *reply = follow(position);
        add_page(&found, reply);
        position = reply->watch->position;
    } while (position.until > 0);
    const struct range_export_question all = {.after = after, .until = last_ts(), .records = true};
    expect_model(model, &all, &found);
}

static void check_history(uint64_t seed, bool followed) {
    struct prng prng;
    struct rows model = {0};
    prng_init(&prng, seed);
    solo_start();
    if (followed) FOLLOW(1);
    write_history(&prng, &model);
    for (uint32_t i = 0; i < 64; i++) {
        uint64_t a = i & 4 ? 0 : model.at[prng_below(&prng, model.count)].ts;
        uint64_t b = model.at[prng_below(&prng, model.count)].ts;
        check_pages(&model,
                    (struct range_export_question){.after = a < b ? a : b,
                                                   .until = a < b ? b : a,
                                                   .newest_only = i & 1,
                                                   .records = i & 2,
                                                   .page_bytes = 1U << prng_between(&prng, 5, 12)});
        check_following(&model, b - 1);
    }
}

Test(range_export, scanned_pages_equal_the_model) {
    check_history(1, false);
}

Test(range_export, pages_from_effects_equal_the_model) {
    check_history(2, true);
}

Test(range_export, pages_equal_the_model_with_few_steps_and_a_small_ring) {
    solo.config.read_steps_max = 1;
    solo.config.effects_bytes = 1024;
    check_history(3, true);
}

/* ---- records ---- */

Test(range_export, a_refusal_wakes_a_follower_and_needs_no_scan) {
    solo_start();
    cr_assert(insert("a", "x"));
    const struct range_reply *plain = solo_ask(solo_watch("", "g", last_ts()));
    const struct range_reply *reply = FOLLOW(last_ts());
    SOLO_EXPECT(reply, SOLO_WAITS);
    cr_assert_not(insert("a", "y"));
    expect_rows(reply, "a#iy ");
    SOLO_EXPECT(plain, SOLO_WAITS);
    cr_assert_eq(metric_range_export_scans_total.value, 0);
}

Test(range_export, the_first_follower_hears_of_a_refusal_that_the_ring_lacks) {
    solo_start();
    uint64_t after = solo_write(solo_put("a", "1"));
    cr_assert_not(insert("a", "y"));
    expect_rows(FOLLOW(after), "a#iy ");
}

Test(range_export, a_note_that_a_sweep_moves_between_two_pages_comes_once) {
    solo_start();
    cr_assert(insert("a", "y") && !insert("a", "x") && !insert("a", "z"));
    uint64_t until = solo_write(solo_put("a", NULL));
    struct range_export_question question = {
        .until = until, .newest_only = true, .records = true, .page_bytes = 1};
    struct range_request request = export_of(&question);
    const struct range_reply *first = solo_ask(request);
    expect_rows(first, "a#ix ");
    struct raft_log_id id;
    const struct range_safe_point sweep = {.safe_point = until, .first = S("a"), .last = S("a")};
    cr_assert_eq(range_safe_point_propose(solo_replica(SOLO_LEFT), &sweep, &id), STATUS_OK);
    solo_settle();
    cr_assert_eq(solo_replica(SOLO_LEFT)->range_state.safe_point, until);
    request.start = first->export->next_key;
    question.within = first->export->within;
    question.page_bytes = 0;
    expect_rows(solo_ask(request), "a#iy a#iz ");
}

Test(range_export, expired_records_are_left_out) {
    solo_start();
    cr_assert(insert("a", "x") && !insert("a", "y") && !insert("a", "z"));
    solo_replica(SOLO_LEFT)->range_state.expiry.requests = last_ts();
    expect_rows(EXPORT(.until = last_ts(), .records = true), "a=1 a#iz ");
}

/* ---- locks ---- */

static struct txn_part anchor_part(enum txn_phase phase) {
    struct txn_part part = {.phase = phase, .id = {{7}}, .anchor = S("a"), .key = S("a")};
    if (phase != TXN_PREWRITE) return part;
    part.other_count = 1;
    part.others = S("\1z");
    return part;
}

static uint64_t lock_anchor_for_reading(void) {
    struct txn_part part = anchor_part(TXN_PREWRITE);
    struct txn_guard guard = {.kind = TXN_GUARD_ANCHOR, .key = S("a"), .version = 1};
    return solo_write(solo_command((struct txn_command){
        .request_id = S("x"), .guard_count = 1, .guards = &guard, .part = &part}));
}

static void commit_anchor(uint64_t commit_ts) {
    struct txn_part part = anchor_part(TXN_FINISH);
    struct buf outcome = {0};
    txn_outcome_encode(&outcome, &(struct txn_outcome){.result = TXN_DONE, .commit_ts = commit_ts});
    part.commit_ts = commit_ts;
    part.outcome = solo_keep(&outcome);
    const struct range_reply *reply =
        solo_ask(solo_command((struct txn_command){.request_id = S("x"), .part = &part}));
    cr_assert_eq(reply->outcome.result, TXN_COMMITTED);
}

Test(range_export, a_transactions_record_is_waited_for_and_cut_at_its_commit) {
    solo_start();
    uint64_t commit_ts = lock_anchor_for_reading();
    expect_rows(EXPORT(.until = commit_ts), "");
    const struct range_reply *reply = EXPORT(.until = commit_ts, .records = true);
    SOLO_EXPECT(reply, SOLO_WAITS);
    commit_anchor(commit_ts);
    expect_rows(reply, "a#rx ");
    expect_rows(EXPORT(.until = commit_ts - 1, .records = true), "");
    expect_rows(EXPORT(.after = commit_ts, .until = last_ts(), .records = true), "");
}

Test(range_export, a_follower_stays_below_a_lock_for_reading) {
    solo_start();
    const struct range_reply *reply = FOLLOW(solo_write(solo_put("b", "1")));
    uint64_t commit_ts = lock_anchor_for_reading();
    solo_run_us(SOLO_TICK_US);
    solo_write(solo_put("b", "2"));
    SOLO_EXPECT(reply, SOLO_WAITS);
    commit_anchor(commit_ts);
    expect_rows(reply, "a#rx b=2 ");
}

Test(range_export, a_lock_for_reading_that_stays_is_named_to_the_router) {
    solo_start();
    const struct range_reply *follower = FOLLOW(solo_write(solo_put("b", "1")));
    const struct range_reply *page = EXPORT(.until = lock_anchor_for_reading(), .records = true);
    solo_run_us(UINT64_C(2) * RANGE_LOCK_PATIENCE_US);
    SOLO_EXPECT(follower, RANGE_REPLY_LOCKED);
    SOLO_EXPECT(page, RANGE_REPLY_LOCKED);
}

Test(range_export, an_add_behind_an_open_escrow_comes_with_its_record) {
    solo_start();
    struct txn_op op = {
        .kind = TXN_OP_ADD, .key = S("a"), .delta = 1, .maximum = 9, .escrow = true};
    struct txn_part part = anchor_part(TXN_PREWRITE);
    uint64_t commit_ts = solo_write(solo_command(
        (struct txn_command){.request_id = S("x"), .op_count = 1, .ops = &op, .part = &part}));
    cr_assert(write_op(op, "y"));
    expect_rows(EXPORT(.until = commit_ts - 1, .records = true), "");
    const struct range_reply *reply = EXPORT(.until = last_ts(), .records = true);
    SOLO_EXPECT(reply, SOLO_WAITS);
    commit_anchor(commit_ts);
    expect_rows(reply, "a=2 a=1 a#rx a#ry ");
}

/* ---- refusals ---- */

Test(range_export, a_lease_does_not_close_a_timestamp) {
    solo_start();
    solo_write(solo_put("a", "1"));
    uint64_t until = solo_write(solo_put("h", "1"));
    solo_run_us(SOLO_SECOND_US / 5);
    solo.peers_held = true;
    SOLO_EXPECT(solo_ask(solo_get_at("a", until)), RANGE_REPLY_OK);
    const struct range_reply *reply = EXPORT(.until = until);
    SOLO_EXPECT(reply, SOLO_WAITS);
    solo_resume();
    expect_rows(reply, "a=1 ");
}

Test(range_export, history_below_the_safe_point_is_refused) {
    solo_start();
    uint64_t old = solo_write(solo_put("a", "1")), safe = solo_write(solo_put("a", "2"));
    solo_safe_point(SOLO_LEFT, safe);
    cr_assert_eq(EXPORT(.after = old, .until = safe)->export->compacted, safe);
    cr_assert_eq(EXPORT(.until = old, .newest_only = true)->export->compacted, safe);
    cr_assert(FOLLOW(old)->watch->compacted);
    expect_rows(EXPORT(.until = safe, .newest_only = true), "a=2 ");
}

Test(range_export, bad_questions_are_refused) {
    solo_start();
    const struct range_export_question question = {.until = solo_write(solo_put("a", "1"))};
    struct range_request beyond = export_of(&question);
    beyond.end = S("h");
    SOLO_EXPECT(solo_ask(beyond), RANGE_REPLY_INVALID);
    SOLO_EXPECT(EXPORT(.until = UINT64_MAX - 1), RANGE_REPLY_INVALID);
    SOLO_EXPECT(EXPORT(.after = 2, .until = 1), RANGE_REPLY_INVALID);
    SOLO_EXPECT(EXPORT(.until = 1, .within = S("short")), RANGE_REPLY_INVALID);
    SOLO_EXPECT(follow((struct range_watch_position){.after = 1, .until = 2, .key = S("z")}),
                RANGE_REPLY_INVALID);
}

static void grant_to_ada(const char *prefix, uint32_t permissions) {
    const struct access_change changes[] = {
        {.kind = ACCESS_USER_ADD, .user = S("ada")},
        {.kind = ACCESS_ROLE_ADD, .role = S("ops")},
        {.kind = ACCESS_USER_GRANT, .user = S("ada"), .role = S("ops")},
        {ACCESS_ROLE_GRANT, .role = S("ops"), .prefix = S(prefix), .permissions = permissions}};
    struct access_policy *policy = access_policy_new();
    for (size_t i = 0; i < SOLO_COUNT(changes); i++)
        cr_assert_eq(access_policy_change(&policy, &changes[i], &(struct buf){0}), STATUS_OK);
    range_store_set_policy(solo.store, policy);
    access_policy_unref(policy);
}

Test(range_export, records_need_the_permission_backup_on_the_whole_cluster) {
    solo_start();
    struct range_export_question question = {.until = solo_write(solo_put("a", "1"))};
    struct range_request request = export_of(&question);
    request.user = S("ada");
    request.start = S("a");
    request.end = S("b");
    grant_to_ada("a", ACCESS_BACKUP);
    expect_rows(solo_ask(request), "a=1 ");
    question.records = true;
    SOLO_EXPECT(solo_ask(request), RANGE_REPLY_DENIED);
    solo.session.user = S("ada");
    grant_to_ada("", ACCESS_ALL & ~(uint32_t)ACCESS_BACKUP);
    SOLO_EXPECT(EXPORT(.until = question.until), RANGE_REPLY_DENIED);
    SOLO_EXPECT(FOLLOW(1), RANGE_REPLY_DENIED);
    grant_to_ada("", ACCESS_BACKUP);
    expect_rows(solo_ask(request), "a=1 ");
    expect_rows(FOLLOW(1), "a=1 ");
}
