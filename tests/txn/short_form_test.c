/* The short form of reserved keys is only an encoding. */
#include "txn/reserved/short_form.h"

#include "base/prng.h"
#include "tests/txn/harness.h"

#define PREFIX ((size_t)TXN_RESERVED_PREFIX_BYTES)
#define KEYS 8U
#define OPEN 4U
#define BYTES(...) slice_make((const uint8_t[]){__VA_ARGS__}, sizeof((uint8_t[]){__VA_ARGS__}))

static struct arena arena;
static struct buf bytes, folded;
static struct prng prng;

static void start(void) {
    prng_init(&prng, 1);
}

static void stop(void) {
    arena_done(&arena);
    buf_done(&bytes);
    buf_done(&folded);
}

TestSuite(txn_short_form, .init = start, .fini = stop);

/* In order. The fourth and the fifth are the last keys of users. */
static struct slice key_at(uint64_t position) {
    if (position < 3) return slice_make(&"abc"[position], 1);
    if (position < 5) return slice_make(txn_reserved_prefix().data, PREFIX + position - 4);
    return txn_reserved_key(&arena, slice_make(&"xyz"[position - 5], 1));
}

static struct slice any_key(void) {
    return key_at(prng_below(&prng, KEYS));
}

static void append_run(struct buf *out, size_t len) {
    buf_reserve(out, len);
    if (len > 0) memset(out->data + out->len, 0xff, len);
    out->len += len;
}

static bool unfolds(struct slice input, struct slice *ret_bytes) {
    struct decoder in = decoder_make(input);
    *ret_bytes = txn_unfold(&in, &arena);
    return decoder_finished(&in);
}

/* ---- folding ---- */

Test(txn_short_form, folding_leaves_out_every_prefix_and_loses_nothing) {
    static const size_t runs[] = {0, 1, 100, PREFIX - 1, PREFIX, PREFIX + 1, (2 * PREFIX) + 7};
    for (int round = 0; round < 2000; round++) {
        size_t prefixes = 0;
        struct slice again;
        buf_clear(&bytes);
        buf_clear(&folded);
        arena_reset(&arena);
        for (uint64_t pieces = prng_below(&prng, 6); pieces > 0; pieces--) {
            size_t run = runs[prng_below(&prng, sizeof(runs) / sizeof(runs[0]))];
            prefixes += run / PREFIX;
            append_run(&bytes, run);
            for (uint64_t gap = prng_below(&prng, 3) + (pieces > 1); gap > 0; gap--)
                buf_append_byte(&bytes, (uint8_t)prng_below(&prng, 0xff));
        }
        txn_fold(&folded, slice_from_buf(&bytes));
        cr_assert_eq(txn_fold_shortens(slice_from_buf(&bytes)), prefixes > 0);
        cr_assert_leq(folded.len, bytes.len + 1 - (prefixes * (PREFIX - 3)));
        cr_assert(unfolds(slice_from_buf(&folded), &again));
        cr_assert(slice_equal(again, slice_from_buf(&bytes)));
    }
}

Test(txn_short_form, only_the_one_short_form_is_taken) {
    struct slice whole;
    cr_assert(unfolds(BYTES(2, 'a', 1, 0, 0xff), &whole) && whole.len == (2 * PREFIX) + 2);
    cr_assert_not(unfolds(SLICE_EMPTY, &whole));
    cr_assert_not(unfolds(BYTES(2, 'a'), &whole), "no rest");
    cr_assert_not(unfolds(BYTES(9, 'a', 0), &whole), "cut short");
    cr_assert_not(unfolds(BYTES(2, 0xff, 0), &whole), "the prefix begins a byte earlier");
    encode_u8(&bytes, 0);
    append_run(&bytes, PREFIX);
    cr_assert_not(unfolds(slice_from_buf(&bytes), &whole), "a prefix was left in");
    txn_short_key_encode(&folded, (struct txn_short_key){.rest = key_at(5)});
    struct decoder in = decoder_make(slice_from_buf(&folded));
    cr_assert(txn_short_key_decode(&in).rest.len == 0 && in.failed);
}

Test(txn_short_form, few_bytes_ask_for_bounded_memory) {
    struct slice whole;
    append_run(&bytes, (TXN_PREFIXES_MAX + 1) * PREFIX);
    txn_fold(&folded, slice_from_buf(&bytes));
    cr_assert_eq(folded.len, TXN_PREFIXES_MAX + 1 + PREFIX);
    cr_assert(unfolds(slice_from_buf(&folded), &whole) && whole.len == bytes.len);
    folded.len = TXN_PREFIXES_MAX;
    buf_append(&folded, BYTES(1, 0));
    cr_assert_not(unfolds(slice_from_buf(&folded), &whole));
}

/* ---- commands ---- */

static struct slice encoded(struct txn_command command, bool short_keys) {
    command.short_keys = short_keys;
    buf_clear(&bytes);
    txn_command_encode(&bytes, &command);
    cr_assert_eq(txn_command_encoded_bytes(&command), bytes.len);
    return arena_copy(&arena, slice_from_buf(&bytes));
}

/* The limit counts what the keys take in memory. */
Test(txn_short_form, command_has_no_more_keys_than_with_long_ones) {
    struct txn_op *ops = ARENA_NEW_ARRAY(&arena, struct txn_op, TXN_PREFIXES_MAX + 1);
    struct txn_command command = {.reserved = true, .short_keys = true, .ops = ops};
    struct txn_command decoded;
    uint64_t ts;
    ops[0] = (struct txn_op){.kind = TXN_OP_DELETE, .key = key_at(5)};
    for (uint32_t i = 1; i <= TXN_PREFIXES_MAX; i++)
        ops[i] = ops[0];
    for (uint32_t more = 0; more < 2; more++) {
        command.op_count = TXN_PREFIXES_MAX + more;
        enum status expected = more ? STATUS_CORRUPTION : STATUS_OK;
        cr_assert_eq(txn_command_check(&command, &folded), STATUS_TOO_LARGE);
        cr_assert_eq(txn_command_decode(encoded(command, true), &arena, &decoded), expected);
        cr_assert_eq(txn_command_walk(encoded(command, true), &ts), expected);
    }
}

static void draw_steps(struct build *build) {
    build_begin(build, "");
    build->command.reserved = build->command.marks_plain = true;
    build->command.guard_count = (uint32_t)prng_below(&prng, 2);
    build->command.op_count = 1 + (uint32_t)prng_below(&prng, 2);
    uint64_t at = prng_below(&prng, KEYS);
    build->guards[0] =
        (struct txn_guard){.kind = TXN_GUARD_UNCHANGED, .key = key_at(at), .version = 1U << 30};
    if (at < 3 && prng_below(&prng, 2)) build->guards[0].end = key_at(2 + (at == 2));
    for (uint32_t i = 0; i < build->command.op_count; i++) {
        static const enum txn_op_kind kinds[] = {TXN_OP_PUT, TXN_OP_DELETE, TXN_OP_ADD};
        enum txn_op_kind kind = kinds[prng_below(&prng, 3)];
        build->ops[i] = (struct txn_op){.kind = kind, .key = any_key()};
        if (kind == TXN_OP_PUT) build->ops[i].value = text("7");
        if (kind != TXN_OP_ADD) continue;
        build->ops[i].escrow = true;
        build->ops[i].delta = 1;
        build->ops[i].maximum = INT64_MAX;
    }
}

/* A list of one part, or for HEARTBEATS of one transaction. */
static struct slice one_other(enum txn_phase phase) {
    struct slice id = text(phase == TXN_HEARTBEATS ? "-sixteen--bytes-" : "");
    struct slice key = key_at(5 + prng_below(&prng, 3));
    buf_clear(&bytes);
    encode_varint(&bytes, id.len + key.len);
    buf_append(&bytes, id);
    buf_append(&bytes, key);
    return arena_copy(&arena, slice_from_buf(&bytes));
}

Test(txn_short_form, command_keeps_its_meaning_and_its_fingerprint) {
    for (uint32_t round = 0; round < 900; round++) {
        struct build build;
        struct txn_command decoded;
        struct txn_part part = {.phase = (enum txn_phase)(round % 9), .age = round};
        struct txn_part peeked;
        uint64_t ts;
        arena_reset(&arena);
        draw_steps(&build);
        build.guards[0].end = any_key();
        part.anchor = any_key();
        part.key = part.phase == TXN_FINISH || round % 2 ? part.anchor : any_key();
        part.from = any_key();
        part.other_count = 1;
        part.others = one_other(part.phase);
        if (part.phase != 0) build.command.part = &part;
        struct slice before = encoded(build.command, false);
        struct slice after = encoded(build.command, true);
        cr_assert_eq(txn_command_decode(after, &arena, &decoded), STATUS_OK);
        cr_assert_eq(txn_command_walk(after, &ts), STATUS_OK);
        cr_assert(decoded.short_keys);
        cr_assert(slice_equal(encoded(decoded, false), before));
        cr_assert_not(txn_fold_shortens(after));
        cr_assert_eq(txn_command_long_bytes(&decoded), before.len);
        cr_assert_eq(txn_command_fingerprint(after), txn_command_fingerprint(before));
        cr_assert_eq(txn_command_fingerprint_of(&decoded), txn_command_fingerprint(before));
        cr_assert_eq(txn_command_peek_part(after, &peeked), part.phase != 0);
        cr_assert(part.phase == 0 || (peeked.phase == part.phase && peeked.age == round));
    }
}

Test(txn_short_form, table_of_locks_keeps_no_prefix) {
    struct txn_locks *locks = txn_locks_new();
    struct txn_op op = {.kind = TXN_OP_PUT, .key = key_at(5)};
    const struct txn_part part = {.anchor = key_at(6), .key = key_at(7)};
    const struct txn_command prewrite = {.op_count = 1, .ops = &op, .part = &part};
    txn_locks_add(
        locks, &(struct txn_lock){
                   .kind = TXN_LOCK_PUT, .key = op.key, .anchor = part.anchor, .part = part.key});
    cr_assert_leq(txn_locks_bytes(locks), txn_locks_bytes_of_prewrite(&prewrite));
    cr_assert_lt(txn_locks_bytes_of_prewrite(&prewrite), PREFIX);
    txn_locks_free(locks);
}

/* ---- replicas ---- */

/* The first gets only long keys. The others get the same commands, in rounds that differ. */
static struct range_under_test replicas[3];
static bool mixes_forms; /* as routers of two releases do */

static struct txn_outcome run_everywhere(struct build *build) {
    bool short_keys = !mixes_forms || prng_below(&prng, 2);
    struct txn_outcome outcome;
    struct slice first = SLICE_EMPTY;
    for (int i = 0; i < 3; i++) {
        build->command.short_keys = i > 0 && short_keys;
        outcome = range_run(&replicas[i], build);
        buf_clear(&bytes);
        txn_outcome_encode(&bytes, &outcome);
        if (i == 0) first = arena_copy(&arena, slice_from_buf(&bytes));
        cr_assert(slice_equal(slice_from_buf(&bytes), first), "a released router reads that");
    }
    range_end_round(&replicas[1]);
    return outcome;
}

struct transaction {
    struct txn_part part;
    uint64_t locked_ts; /* 0: it is not open */
};

static void prewrite(struct transaction *transaction, uint64_t number) {
    struct build build;
    draw_steps(&build);
    struct txn_part *part = &transaction->part;
    *part = (struct txn_part){.phase = TXN_PREWRITE,
                              .key = build.ops[0].key,
                              .anchor = prng_below(&prng, 2) ? build.ops[0].key : any_key(),
                              .other_count = 1,
                              .others = one_other(TXN_PREWRITE),
                              .budgeted = true};
    memcpy(part->id.bytes, &number, sizeof(number));
    build.command.part = part;
    struct txn_outcome outcome = run_everywhere(&build);
    transaction->locked_ts = outcome.result == TXN_DONE ? outcome.commit_ts : 0;
}

static void ask(const struct transaction *transaction, enum txn_phase phase, uint64_t commit_ts,
                bool early) {
    struct build build;
    struct txn_part part = transaction->part;
    part.phase = phase;
    part.from = part.key;
    part.commit_ts = commit_ts;
    part.early = early;
    build_begin(&build, "");
    build.command.marks_plain = true;
    build.command.part = &part;
    (void)run_everywhere(&build); /* it has compared the outcomes */
}

static void end(struct transaction *transaction) {
    bool at_anchor = slice_equal(transaction->part.key, transaction->part.anchor);
    uint64_t commit_ts = prng_below(&prng, 4) ? transaction->locked_ts : 0;
    if (!at_anchor && commit_ts > 0) ask(transaction, TXN_RELEASE, commit_ts, true);
    ask(transaction, TXN_CHECK, 0, false);
    ask(transaction, at_anchor ? TXN_FINISH : TXN_RELEASE, commit_ts, false);
    if (at_anchor) ask(transaction, TXN_FORGET, 0, false);
    transaction->locked_ts = 0;
}

static void split_everywhere(struct slice key) {
    for (struct range_under_test *range = replicas; range < replicas + 3; range++) {
        if (!range->in_round) txn_apply_begin(range->apply, range->batch);
        range->in_round = true;
        txn_apply_split(range->apply, &range->span, key);
    }
}

static bool stores_a_prefix_in_a_value(const struct range_under_test *range) {
    struct storage_iterator *rows =
        storage_iterator_new(range->engine, NULL, STORAGE_LOCK, SLICE_EMPTY, SLICE_EMPTY);
    bool found = false;
    for (storage_iterator_seek_first(rows); storage_iterator_valid(rows);
         storage_iterator_next(rows))
        found |= txn_fold_shortens(storage_iterator_value(rows));
    storage_iterator_free(rows);
    return found;
}

/* One of them restarts afterwards. */
static void compare_replicas(void) {
    const struct storage_span locks = {.family = STORAGE_LOCK};
    for (int i = 0; i < 3; i++) {
        range_end_round(&replicas[i]);
        cr_assert_eq(range_hash(&replicas[i]), range_hash(replicas));
        cr_assert_eq(txn_locks_count(replicas[i].locks), txn_locks_count(replicas->locks));
    }
    cr_assert_eq(memory_engine_hash(replicas[1].engine, &locks),
                 memory_engine_hash(replicas[2].engine, &locks));
    cr_assert(mixes_forms || !stores_a_prefix_in_a_value(&replicas[1]));
    range_drop_caches(&replicas[1]);
    cr_assert_eq(txn_locks_load(replicas[1].locks, replicas[1].engine, SLICE_EMPTY, SLICE_EMPTY),
                 STATUS_OK);
}

static void run_transactions(void) {
    struct transaction open[OPEN] = {0};
    uint32_t long_rows = 0;
    for (int i = 0; i < 3; i++)
        range_init(&replicas[i]);
    for (uint64_t step = 1; step <= 600; step++) {
        struct transaction *transaction = &open[prng_below(&prng, OPEN)];
        struct build build;
        if (transaction->locked_ts == 0)
            prewrite(transaction, step);
        else
            end(transaction);
        draw_steps(&build);
        build.command.request_id = slice_make(&step, sizeof(step));
        for (int attempt = 0; attempt < 2; attempt++)
            cr_assert_neq(run_everywhere(&build).result, TXN_REFUSED_REQUEST_ID_REUSED);
        if (step % 11 == 0) split_everywhere(key_at(1));
        if (step % 5 != 0) continue;
        compare_replicas();
        long_rows += stores_a_prefix_in_a_value(replicas);
    }
    cr_assert_gt(long_rows, 30);
    for (int i = 0; i < 3; i++)
        range_done(&replicas[i]);
}

Test(txn_short_form, transactions_end_alike_and_their_rows_have_no_prefix) {
    run_transactions();
}

Test(txn_short_form, either_form_retries_and_ends_what_the_other_began) {
    mixes_forms = true;
    run_transactions();
}

/* A part that ends without a mark can be locked anew, by a copy that no router of ours sends. */
Test(txn_short_form, form_of_a_row_does_not_depend_on_where_rounds_end) {
    const struct storage_span locks = {.family = STORAGE_LOCK};
    for (struct range_under_test *range = replicas; range < replicas + 2; range++) {
        range_init(range);
        for (int step = 0; step < 3; step++) {
            struct txn_part part = {.phase = step == 1 ? TXN_RELEASE : TXN_PREWRITE,
                                    .anchor = key_at(5),
                                    .key = text("a"),
                                    .from = text("a"),
                                    .unmarked = step == 1,
                                    .commit_ts = range->next_ts - 1};
            struct build build;
            build_begin(&build, "");
            if (step != 1) build_put(&build, "a", "1");
            build.command.marks_plain = true;
            build.command.short_keys = step == 0;
            build.command.part = &part;
            cr_assert_eq(range_run(range, &build).result, TXN_DONE);
            if (range == replicas || step == 2) range_end_round(range);
        }
    }
    cr_assert_eq(memory_engine_hash(replicas[0].engine, &locks),
                 memory_engine_hash(replicas[1].engine, &locks));
    range_done(&replicas[0]);
    range_done(&replicas[1]);
}
