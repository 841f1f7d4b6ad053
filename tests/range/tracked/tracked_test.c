/* Tracked rows and the guard COMPARE, through a real router and a store with three ranges. */
#include "router/watch.h"
#include "tests/layers/backup/restore/site.h"

#define KEYS 6U
#define WRITES 400U

static const char letters[KEYS + 1] = "abhiqr";
static const char *const values[] = {"", "1", "12", "2"};

static void init(void) {
    fixture_init();
    site_init();
}

static void done(void) {
    site_done();
    fixture_done();
}

TestSuite(range_tracked, .init = init, .fini = done, .timeout = 240);

/* ---- a client ---- */

struct heard {
    bool done;
    enum router_code code;
    struct txn_outcome outcome;
    uint32_t row_count;
    struct range_row rows[KEYS];
};

static void hear(void *ctx, const struct router_reply *reply) {
    struct heard *heard = ctx;
    *heard = (struct heard){.done = true, .code = reply->code, .row_count = reply->row_count};
    if (reply->outcome) heard->outcome = *reply->outcome;
    for (uint32_t i = 0; i < reply->row_count; i++) {
        heard->rows[i] = reply->rows[i];
        heard->rows[i].value = arena_copy(&solo.arena, reply->rows[i].value);
    }
}

static const struct heard *submit(struct router_request request) {
    struct heard *heard = arena_alloc(&solo.arena, sizeof(*heard));
    *heard = (struct heard){0};
    request.deadline_us = solo.now_us + 10 * SOLO_SECOND_US;
    router_submit(site.config.router, &request, solo.now_us, hear, heard);
    return heard;
}

static const struct heard *await_ok(const struct heard *heard) {
    while (!heard->done)
        (void)site_turn();
    cr_assert_eq(heard->code, ROUTER_OK, "code %d", heard->code);
    return heard;
}

static const struct heard *submit_write(struct txn_command command) {
    return submit((struct router_request){.op = ROUTER_WRITE, .command = &command});
}

static struct txn_op tracked(const char *key, const char *value, int64_t lease) {
    return (struct txn_op){.kind = TXN_OP_PUT,
                           .tracked = true,
                           .key = slice_from_text(key),
                           .value = slice_from_text(value),
                           .lease = lease};
}

static uint64_t write_op(struct txn_op op) {
    const struct heard *heard =
        await_ok(submit_write((struct txn_command){.op_count = 1, .ops = &op}));
    cr_assert_eq(heard->outcome.result, TXN_DONE);
    return heard->outcome.commit_ts;
}

static const struct heard *get_at(const struct slice *keys, uint32_t count, uint64_t at) {
    return await_ok(submit((struct router_request){.op = ROUTER_GET,
                                                   .with_meta = true,
                                                   .read_mode = RANGE_READ_AT,
                                                   .at = at,
                                                   .key_count = count,
                                                   .keys = keys}));
}

static struct range_row get(const char *name) {
    struct slice key = slice_from_text(name);
    return get_at(&key, 1, RANGE_AT_NOW)->rows[0];
}

static void expect_meta(struct mvcc_meta got, struct mvcc_meta wanted) {
    cr_assert_eq(got.create_ts, wanted.create_ts);
    cr_assert_eq(got.count, wanted.count);
    cr_assert_eq(got.lease, wanted.lease);
}

static void expect_row(struct range_row got, struct range_row wanted) {
    cr_assert_eq(got.version, wanted.version);
    cr_assert(slice_equal(got.value, wanted.value));
    expect_meta(got.meta, wanted.meta);
}

/* ---- the model ---- */

static struct range_row model[KEYS]; /* zeros: absent */
static struct change {
    struct slice key;
    uint64_t ts;
    struct range_row before, after;
} changes[WRITES * KEYS];
static uint32_t change_count, changes_heard;

static struct range_row *model_row(struct slice key) {
    return &model[strchr(letters, key.data[0]) - letters];
}

static int64_t model_number(const struct txn_guard *guard) {
    const struct range_row *row = model_row(guard->key);
    const int64_t numbers[] = {[TXN_COMPARE_COUNT] = (int64_t)row->meta.count,
                               [TXN_COMPARE_CREATE] = (int64_t)row->meta.create_ts,
                               [TXN_COMPARE_LEASE] = row->meta.lease,
                               [TXN_COMPARE_MOD] = (int64_t)row->version};
    return numbers[guard->target];
}

static bool model_holds(const struct txn_guard *guard) {
    int64_t difference = model_number(guard) - guard->number;
    if (guard->target == TXN_COMPARE_VALUE) {
        if (model_row(guard->key)->version == 0) return false;
        difference = slice_compare(model_row(guard->key)->value, guard->value);
    }
    const bool holds[] = {[TXN_EQUAL] = difference == 0,
                          [TXN_NOT_EQUAL] = difference != 0,
                          [TXN_LESS] = (difference < 0),
                          [TXN_GREATER] = (difference > 0)};
    return holds[guard->relation];
}

static void model_apply(const struct txn_op *op, uint64_t ts) {
    struct range_row before = *model_row(op->key);
    struct range_row after = {.value = op->value, .version = ts, .meta = {ts, 1, op->lease}};
    if (op->kind == TXN_OP_DELETE) after = (struct range_row){0};
    if (op->tracked && before.version > 0)
        after.meta = (struct mvcc_meta){before.meta.create_ts, before.meta.count + 1, op->lease};
    if (before.version == 0 && after.version == 0) return;
    changes[change_count++] = (struct change){op->key, ts, before, after};
    *model_row(op->key) = after;
}

static void expect_model_at(uint64_t at, bool reverse) {
    struct slice keys[KEYS];
    for (uint32_t i = 0; i < KEYS; i++)
        keys[i] = slice_make(&letters[reverse ? KEYS - 1 - i : i], 1);
    const struct heard *got = get_at(keys, KEYS, at);
    const struct heard *page = await_ok(submit((struct router_request){.op = ROUTER_SCAN,
                                                                       .with_meta = true,
                                                                       .read_mode = RANGE_READ_AT,
                                                                       .at = at,
                                                                       .reverse = reverse}));
    uint32_t present = 0;
    for (uint32_t i = 0; i < KEYS; i++) {
        expect_row(got->rows[i], *model_row(keys[i]));
        if (got->rows[i].version > 0) expect_row(page->rows[present++], got->rows[i]);
    }
    cr_assert_eq(page->row_count, present);
}

/* ---- a watcher that expects the model's changes ---- */

static const struct change *change_of(const struct range_event *event) {
    uint32_t i = 0;
    while (i < change_count &&
           (changes[i].ts != event->version || !slice_equal(changes[i].key, event->key)))
        i++;
    cr_assert_lt(i, change_count);
    return &changes[i];
}

static bool on_events(void *ctx, const struct range_event *events, uint32_t count) {
    if (changes_heard == change_count) return false; /* they have overtaken the write's answer */
    for (uint32_t i = 0; i < count; i++, changes_heard++) {
        const struct change *change = change_of(&events[i]);
        expect_meta(events[i].meta, change->after.meta);
        expect_meta(events[i].previous_meta, change->before.meta);
        cr_assert(slice_equal(events[i].value, change->after.value));
        cr_assert(slice_equal(events[i].previous_value, change->before.value));
    }
    return true;
}

static void ignore_number(void *ctx, uint64_t number) {}

static void on_over(void *ctx, uint64_t compacted, struct slice why) {
    cr_assert_fail("the watch has ended");
}

/* Not an ordered one, which needs peers that answer probes. */
static struct router_watch *watch_from(uint64_t after) {
    static const struct router_watch_events events = {
        .changed = on_events, .progress = ignore_number, .over = on_over, .wake_at = ignore_number};
    struct router_watch *watch = router_watch_new(site.config.router, &(struct router_interval){0},
                                                  1, after, true, &events, NULL);
    router_watch_set_with_meta(watch);
    changes_heard = 0;
    return watch;
}

static void hear_changes(struct router_watch *watch) {
    router_watch_hold(watch, false);
    for (uint32_t turns = 0; changes_heard < change_count; turns++) {
        cr_assert_lt(turns, 5000, "%u of %u changes", changes_heard, change_count);
        router_watch_turn(watch, solo.now_us);
        (void)site_turn();
    }
}

static uint64_t new_timestamp(void) {
    return solo_write(solo_put("a", NULL));
}

/* ---- random writes ---- */

static struct txn_guard random_guard(struct prng *prng) {
    struct txn_guard guard = {.kind = TXN_GUARD_COMPARE,
                              .key = slice_make(&letters[prng_below(prng, KEYS)], 1)};
    guard.target = (uint8_t)prng_between(prng, TXN_COMPARE_VALUE, TXN_COMPARE_MOD);
    guard.relation = (uint8_t)prng_between(prng, TXN_EQUAL, TXN_GREATER);
    guard.number = model_number(&guard) + ((int64_t)prng_below(prng, 3) - 1);
    guard.value = slice_from_text(values[prng_below(prng, SOLO_COUNT(values))]);
    return guard;
}

static struct txn_op random_op(struct prng *prng, uint32_t key) {
    uint64_t kind = prng_below(prng, 6);
    struct txn_op op = {.kind = kind == 0 ? TXN_OP_DELETE : TXN_OP_PUT,
                        .tracked = kind > 1,
                        .key = slice_make(&letters[key], 1),
                        .value = slice_from_text(values[prng_below(prng, SOLO_COUNT(values))])};
    if (op.tracked) op.lease = ((int64_t)prng_below(prng, 3) - 1) * (INT64_MAX - 1);
    return op;
}

/* Returns the timestamp of its commit or refusal. */
static uint64_t write_at_random(struct prng *prng, const char *request_id) {
    struct txn_guard guard = random_guard(prng);
    struct txn_op ops[KEYS];
    struct txn_command command = {
        .request_id = slice_from_text(request_id), .guard_count = 1, .guards = &guard, .ops = ops};
    for (uint32_t key = 0; key < KEYS; key++)
        if (prng_below(prng, 4) == 0) ops[command.op_count++] = random_op(prng, key);
    cr_assert_eq(txn_command_encoded_bytes(&command), solo_command(command).command.len);
    struct txn_outcome first = await_ok(submit_write(command))->outcome;
    struct txn_outcome again = await_ok(submit_write(command))->outcome;
    cr_assert_eq(first.result, model_holds(&guard) ? TXN_DONE : TXN_REFUSED_GUARD);
    cr_assert(again.replayed && again.result == first.result && again.commit_ts == first.commit_ts);
    for (uint32_t i = 0; first.result == TXN_DONE && i < command.op_count; i++)
        model_apply(&ops[i], first.commit_ts);
    return first.commit_ts;
}

Test(range_tracked, random_writes_reads_and_watches_agree_with_a_model) {
    struct prng prng;
    prng_init(&prng, 1);
    uint64_t start_ts = new_timestamp();
    uint64_t last_ts = start_ts;
    struct router_watch *watch = watch_from(start_ts);
    for (uint32_t i = 0; i < WRITES; i++) {
        if (i == WRITES / 2) memory_engine_set_cache(solo.engine, 500, 4);
        uint64_t ts = write_at_random(&prng, solo_key('w', i));
        cr_assert_gt(ts, last_ts);
        last_ts = ts;
        expect_model_at(ts, i % 2);
        hear_changes(watch);
    }
    router_watch_free(watch);
    watch = watch_from(start_ts);
    hear_changes(watch);
    router_watch_free(watch);
}

/* ---- particular cases ---- */

/* Within one range they share a round. Across two, plain puts would form groups. */
Test(range_tracked, simultaneous_puts_are_all_counted) {
    struct txn_op ops[] = {tracked("a", "1", 0), tracked("h", "1", 7)};
    const struct heard *heard[20];
    uint64_t create_ts = write_op(ops[0]);
    for (uint32_t op_count = 1; op_count <= 2; op_count++) {
        for (uint32_t i = 0; i < SOLO_COUNT(heard); i++)
            heard[i] = submit_write(
                (struct txn_command){.request_id = slice_from_text(solo_key(letters[op_count], i)),
                                     .op_count = op_count,
                                     .ops = ops});
        for (uint32_t i = 0; i < SOLO_COUNT(heard); i++)
            cr_assert_eq(await_ok(heard[i])->outcome.result, TXN_DONE);
    }
    expect_meta(get("a").meta, (struct mvcc_meta){create_ts, 41, 0});
    cr_assert_eq(get("h").meta.lease, 7);
}

Test(range_tracked, an_inserted_row_keeps_both_its_lease_and_its_request_record) {
    struct txn_op ops[] = {{.kind = TXN_OP_INSERT, .key = SLICE_LITERAL("a")},
                           tracked("a", "1", 7)};
    const struct txn_command command = {
        .request_id = SLICE_LITERAL("id"), .op_count = 2, .ops = ops};
    uint64_t ts = solo_write(solo_command(command));
    cr_assert_eq(solo_write(solo_command(command)), ts);
    expect_meta(get("a").meta, (struct mvcc_meta){ts, 1, 7});
}

static struct txn_part prewrite(struct txn_op op) {
    struct txn_part part = {.phase = TXN_PREWRITE,
                            .id = {{op.key.data[0]}},
                            .anchor = SLICE_LITERAL("z"),
                            .key = op.key,
                            .from = op.key};
    solo_write(solo_command((struct txn_command){.op_count = 1, .ops = &op, .part = &part}));
    part.phase = TXN_RELEASE;
    part.commit_ts = solo_write(solo_put("z", ""));
    return part;
}

static struct mvcc_meta meta_at_store(const char *key) {
    struct range_request request = solo_get_at(key, RANGE_AT_NOW);
    request.with_meta = true;
    const struct range_reply *reply = solo_ask(request);
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    return reply->rows[0].meta;
}

/* A small lock lies in the row of its part, and a large one has its own. */
Test(range_tracked, locks_keep_the_meta_over_a_restart) {
    uint64_t create_ts = write_op(tracked("a", "1", 0));
    const struct txn_part parts[] = {prewrite(tracked("a", "2", 7)),
                                     prewrite(tracked("b", solo_text('x', 8192), -8))};
    cr_assert_eq(solo_open(), STATUS_OK);
    solo_depose(SOLO_LEFT);
    solo_elect(SOLO_LEFT);
    for (size_t i = 0; i < SOLO_COUNT(parts); i++)
        solo_write(solo_command((struct txn_command){.part = &parts[i]}));
    expect_meta(meta_at_store("a"), (struct mvcc_meta){create_ts, 2, 7});
    expect_meta(meta_at_store("b"), (struct mvcc_meta){parts[1].commit_ts, 1, -8});
}

Test(range_tracked, a_read_of_an_announced_lock_has_the_meta) {
    struct txn_part part = prewrite(tracked("a", "1", 7));
    part.early = true;
    const struct range_reply *release = solo_ask(solo_command((struct txn_command){.part = &part}));
    expect_meta(meta_at_store("a"), (struct mvcc_meta){part.commit_ts, 1, 7});
    SOLO_EXPECT(release, SOLO_WAITS);
}

/* Two of them are more than a reply holds. */
Test(range_tracked, the_largest_values_are_read_and_watched) {
    const char *too_large = solo_text('x', TXN_TRACKED_VALUE_BYTES_MAX + 1);
    struct router_watch *watch = watch_from(new_timestamp());
    for (uint32_t i = 0; i < 3; i++) {
        struct txn_op op = tracked(i < 2 ? "a" : "b", too_large + 1, 0);
        model_apply(&op, write_op(op));
    }
    hear_changes(watch);
    router_watch_free(watch);
    const struct slice keys[] = {SLICE_LITERAL("b"), SLICE_LITERAL("a")};
    const struct heard *heard = get_at(keys, 2, RANGE_AT_NOW);
    cr_assert_eq(heard->row_count, 1);
    expect_row(heard->rows[0], *model_row(keys[0]));
    struct txn_op refused[] = {tracked("a", too_large, 0), tracked("a", too_large + 1, 0)};
    refused[1].tracked = false;
    for (size_t i = 0; i < SOLO_COUNT(refused); i++)
        cr_assert_eq(submit_write((struct txn_command){.op_count = 1, .ops = &refused[i]})->code,
                     ROUTER_INVALID);
}

/* ---- backups ---- */

/* Exports "a", which has a lease and the largest value, and returns it. */
static struct range_row back_up(void) {
    write_op(tracked("a", "1", 0));
    const struct backup_coverage coverage = {
        .until_ts = write_op(tracked("a", solo_text('x', TXN_TRACKED_VALUE_BYTES_MAX), 7))};
    const struct range_export_question question = {.until = coverage.until_ts, .newest_only = true};
    struct range_request request = solo_scan("a", "b");
    request.kind = RANGE_EXPORT;
    request.export = &question;
    const struct range_reply *reply = solo_ask(request);
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    struct decoder in = decoder_make(reply->export->rows);
    struct range_export_row row;
    cr_assert(range_export_row_decode(&in, &row));
    struct backup_archive *writer = new_writer();
    struct backup_piece_writer *rows = backup_piece_writer_new(writer);
    backup_piece_writer_add(rows, &row);
    MUST(backup_piece_writer_store, rows, &coverage);
    cr_assert_eq(list_piece(writer, *backup_piece_writer_piece(rows)), STATUS_OK);
    backup_piece_writer_free(rows);
    return get("a");
}

Test(range_tracked, a_restore_keeps_the_meta) {
    struct range_row row = back_up();
    site_done();
    site_init();
    solo.next_ts = row.version + 1;
    site_begin();
    cr_assert_eq(site_finish(), STATUS_OK);
    row.value = slice_from_text(solo_text('x', TXN_TRACKED_VALUE_BYTES_MAX));
    expect_row(get("a"), row);
}

Test(range_tracked, a_restored_prefix_is_a_new_write_without_a_lease) {
    struct range_row original = back_up();
    site.config.prefix = SLICE_LITERAL("a");
    site.config.into = SLICE_LITERAL("h");
    site.config.makes_permanent = true;
    site.stalls = true;
    site_begin();
    while (!site.report.begun)
        cr_assert(site_turn());
    uint64_t create_ts = solo_write(solo_put("h", "mine"));
    site.stalls = false;
    cr_assert_eq(site_finish(), STATUS_EXISTS);
    site.config.existing = BACKUP_EXISTING_OVERWRITE;
    site_begin();
    cr_assert_eq(site_finish(), STATUS_OK);
    cr_assert(slice_equal(get("h").value, original.value));
    expect_meta(get("h").meta, (struct mvcc_meta){create_ts, 2, 0});
}
