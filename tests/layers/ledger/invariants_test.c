/* The ledger's assertions notice a wrong write, and no request or stored row trips one. */
#include "layers/ledger/calls/invariants.h"

#include <criterion/criterion.h>

#include "base/prng.h"
#include "tests/layers/ledger/calls.h"
#include "tests/seeds.h"
#include "txn/journal/entry.h"

#define REQUEST_SEEDS 10U
#define DAMAGE_SEEDS 60U
#define PICK(array) ((array)[prng_below(&prng, COUNT_OF(array))])

TestSuite(ledger_invariants, .timeout = 120);

/* These leave every kind of row. */
static const char *const beginning[] = {
    "open bank EUR floor=none",
    "open ada EUR",
    "open bob EUR ceiling=1000",
    "open fed USD floor=none",
    "open sam USD",
    "open old EUR state=importing ceiling=1000",
    "open past EUR state=importing",
    "import i1 on=2020-01-01 past:-5 old:5",
    "transfer t1 bank:-100 ada:100",
    "archive ada until=now",
    "transfer t2 ada:-10 bob:10 fed:-7 sam:7",
    "reverse r1 of=t2 ada:1 bob:-1",
    "authorize p1 ada:-10 bob:10 bank:0",
    "authorize p2 ada:-10 bob:10 timeout=1",
    "authorize p3 ada:-10 bob:10",
    "authorize p4 ada:-10 bob:10 fed:-7 sam:7",
    "authorize p5 ada:-10 bob:10",
    "post c3 of=p3",
};

/* These use all of those rows. */
static const char *const sequel[] = {
    "open ada EUR",
    "transfer t1 bank:-100 ada:100",
    "transfer t3 ada:-1 bob:1 add=stock,1",
    "authorize p6 bob:-1 ada:1",
    "post c1 of=p1 ada:-5 bank:5",
    "post c4 of=p4",
    "void p5",
    "reverse r2 of=t2 ada:1 bob:-1",
    "reverse r3 of=t2",
    "reverse r4 of=p3",
    "import i1 on=2020-01-01 past:-5 old:5",
    "import i2 on=2021-01-01 past:-5 old:5",
    "seal old",
    "update ada ceiling=500 data=x",
    "update bob ceiling=none",
    "reverse r5 of=c4",
    "close sam",
    "accounts",
    "balance ada at=now",
    "pending ada",
    "look-up t2",
    "look-up p3",
    "statement ada with-pending limit=5",
    "statement bob newest-first",
    "archive ada until=now",
    "archive old until=now",
};

static struct prng prng;

static void make_done(const char *text) {
    const struct call *call = calls_make_one(text);
    if (call->result != LEDGER_DONE) cr_assert_fail("%s: %s", text, call->outcome);
}

static void begin(uint64_t seed) {
    prng_init(&prng, seed);
    rig_start(seed % 4 == 0 ? RIG_MANY_RANGES : RIG_ONE_RANGE);
    for (size_t i = 0; i < COUNT_OF(beginning); i++)
        make_done(beginning[i]);
}

static struct slice keep_take(struct buf *bytes) {
    const struct slice kept = arena_copy(&rig.arena, slice_from_buf(bytes));
    buf_done(bytes);
    return kept;
}

static struct slice encode_entry(const struct txn_journal_entry *entry) {
    struct buf value = {0};
    txn_journal_value_encode(&value, entry);
    return keep_take(&value);
}

/* ---- wrong writes ---- */

static unsigned wrong_adds, wrong_entries, wrong_currencies;

static void spoil_op(const struct txn_command *write, struct txn_op *op) {
    const struct txn_op right = *op;
    struct txn_journal_entry entry;
    op->is_bookkeeping = !op->is_bookkeeping;
    cr_assert(!ledger_write_is_confined(write, SLICE_LITERAL(RIG_LEDGER)));
    *op = right;
    if (op->is_bookkeeping && op->journal) {
        op->delta++;
        cr_assert(!ledger_write_balances(write));
        wrong_adds++;
    } else if (txn_journal_value_decode(op->value, &entry) &&
               entry.origin == TXN_JOURNAL_IMPORTED) {
        entry.delta++;
        op->value = encode_entry(&entry);
        cr_assert(!ledger_write_balances(write));
        entry.delta--;
        entry.sum++;
        op->value = encode_entry(&entry);
        cr_assert(!ledger_write_balances(write));
        wrong_entries++;
    }
    *op = right;
}

/* Whenever a write guards Sam's terms, his money moves. */
static void spoil_currency(const struct txn_command *write, struct txn_guard *guard) {
    const struct slice right = guard->value;
    if (!slice_equal(right, SLICE_LITERAL("USD 2 open 0 none"))) return;
    guard->value = SLICE_LITERAL("EUR 2 open 0 none");
    cr_assert(!ledger_write_balances(write));
    guard->value = SLICE_LITERAL("USD 3 open 0 none");
    cr_assert(!ledger_write_balances(write));
    guard->value = right;
    wrong_currencies++;
}

static void spoil_write(const struct router_request *request) {
    if (request->op != ROUTER_WRITE || request->command->op_count == 0) return;
    struct txn_command write = *request->command;
    cr_assert(!ledger_write_is_confined(&write, SLICE_LITERAL("ship")));
    cr_assert(!ledger_write_is_confined(&write, SLICE_LITERAL("sho")));
    const unsigned adds_before = wrong_adds;
    for (uint32_t i = 0; i < write.op_count; i++)
        spoil_op(&write, &write.ops[i]);
    for (uint32_t i = 0; i < write.guard_count; i++)
        spoil_currency(&write, &write.guards[i]);
    const enum txn_op_kind right = write.ops[0].kind;
    write.ops[0].kind = TXN_OP_PUT;
    if (wrong_adds == adds_before) write.guard_count = 0;
    cr_assert(!ledger_write_is_conditional(&write));
    write.ops[0].kind = right;
}

/* Each real write is changed in one place at a time. */
Test(ledger_invariants, notice_every_wrong_amount_and_currency) {
    begin(1);
    rig.before_request = spoil_write;
    for (size_t i = 0; i < COUNT_OF(sequel); i++)
        make_done(sequel[i]);
    cr_expect(wrong_adds > 0 && wrong_entries > 0 && wrong_currencies > 0);
    rig_stop();
}

/* ---- requests ---- */

/* The most legs, in the most currencies, with the greatest amounts. */
Test(ledger_invariants, hold_for_the_largest_transfers) {
    const char *legs = "";
    rig_start(RIG_ONE_RANGE);
    for (unsigned i = 0; i < LEDGER_LEGS_MAX; i++) {
        make_done(calls_format("open a%u C%u floor=none state=importing", i, i / 2));
        legs = calls_format("%s a%u:%s", legs, i, i % 2 == 0 ? "-MAX" : "MAX");
    }
    make_done(calls_format("import i on=2020-01-01%s", legs));
    for (unsigned i = 0; i < LEDGER_LEGS_MAX; i++)
        make_done(calls_format("seal a%u", i));
    make_done("reverse r of=i");
    make_done(calls_format("authorize p%s", legs));
    make_done("post c of=p");
    cr_expect_eq(calls_make_one(calls_format("transfer t%s more:0", legs))->result, LEDGER_INVALID);
    cr_expect_eq(rig_check(), 0);
    rig_stop();
}

static const char *const accounts[] = {"bank", "ada", "bob", "fed", "sam", "old", "past", "ada/"};
static const char *const transfers[] = {"t1", "t2", "r1", "p1", "p2", "p3", "p4", "c3", "i1", "no"};

static txn_amount odd_amount(void) {
    static const txn_amount amounts[] = {
        0, 1, -1, 10, -10, LEDGER_AMOUNT_MAX, -LEDGER_AMOUNT_MAX, TXN_AMOUNT_MAX, TXN_AMOUNT_MIN};
    return PICK(amounts);
}

static uint64_t odd_moment(void) {
    const uint64_t moments[] = {
        0, 1, LEDGER_IMPORT_TIME_MS_MIN, rig_now_ts(), INT64_MAX, UINT64_MAX - 1, UINT64_MAX};
    return PICK(moments);
}

/* Often so that they still sum to zero. */
static void change_legs(struct ledger_leg *legs, uint32_t *count) {
    if (*count < 2) return;
    struct ledger_leg *leg = &legs[prng_below(&prng, *count)];
    switch (prng_below(&prng, 5)) {
    case 0:
        leg->account = slice_from_text(PICK(accounts));
        break;
    case 1:
        leg->amount = odd_amount();
        break;
    case 2:
        *count = (uint32_t)prng_below(&prng, *count);
        break;
    default:
        legs[0].amount = odd_amount();
        if (ledger_amount_fits(legs[0].amount)) legs[1].amount = -legs[0].amount;
    }
}

static struct call *odd_call(void) {
    static const char *const words[] = {
        "floor=none",      "floor=-MAX",  "floor=MAX",     "ceiling=none",
        "ceiling=-MAX",    "ceiling=MAX", "state=frozen",  "state=closed",
        "state=importing", "decimals=30", "data=x*1024",   "dry-run",
        "limit=1",         "cursor=cff",  "put=@ledger,1", "put=@ledger:,1",
        "put=,",           "if=stock,1",  "add=stock,-1",  "add=a/held,MAX",
        "insert=stock,x",  "as=clerk",    "as=reader",     "sam:0"};
    const char *text = prng_below(&prng, 2) ? PICK(beginning) : PICK(sequel);
    if (prng_below(&prng, 2)) text = calls_format("%s %s", text, PICK(words));
    struct call *call = calls_parse(text);
    ASSERT(call);
    struct ledger_request *request = &call->sent.request;
    struct ledger_transfer *transfer = &call->transfer;
    uint64_t *const moments[] = {&request->after, &request->until, &request->copied_at,
                                 &transfer->time_ms, &transfer->timeout_ms};
    uint64_t *moment = PICK(moments);
    transfer->id = slice_from_text(calls_format("n%u", (unsigned)prng_below(&prng, 200)));
    switch (prng_below(&prng, 8)) {
    case 0:
        *moment = odd_moment();
        break;
    case 1:
        request->id = slice_from_text(PICK(accounts));
        break;
    case 2:
        request->id = transfer->of = slice_from_text(PICK(transfers));
        break;
    case 3:
        transfer->kind = (enum ledger_kind)prng_below(&prng, LEDGER_OPENING + 2);
        break;
    default:
        change_legs((struct ledger_leg *)transfer->legs, &transfer->leg_count);
    }
    return call;
}

/* Odd calls race with each other. Each gets a final answer or awaits a seal, and the books stay
 * sound. */
Test(ledger_invariants, no_request_trips_one) {
    for (uint64_t seed = 0; seed < seeds_of(REQUEST_SEEDS); seed++) {
        begin(seed);
        for (unsigned round = 0; round < 50; round++) {
            struct call *calls[4];
            for (size_t i = 0; i < COUNT_OF(calls); i++)
                calls[i] = odd_call();
            calls_make(calls, COUNT_OF(calls));
            for (size_t i = 0; i < COUNT_OF(calls); i++)
                if (calls[i]->result == LEDGER_DAMAGED ||
                    (calls[i]->result == LEDGER_FAILED && !calls[i]->awaits_seal))
                    cr_assert_fail("seed %u, round %u: %s", (unsigned)seed, round,
                                   calls[i]->outcome);
        }
        cr_assert_eq(rig_check(), 0, "seed %u", (unsigned)seed);
        rig_stop();
    }
}

/* ---- damage ---- */

static struct rig_rows sound;

static struct slice forge_record(struct ledger_record record) {
    switch (prng_below(&prng, 8)) {
    case 0:
        record.kind = (enum ledger_kind)prng_below(&prng, LEDGER_REVERSAL + 1);
        record.of = slice_from_text(PICK(transfers));
        record.legs[0].released = odd_amount();
        break;
    case 1:
        record.decline.cause = (enum ledger_cause)prng_below(&prng, LEDGER_CAUSE_LAST + 1);
        record.decline.refusal = (enum txn_result)prng_below(&prng, TXN_RESULT_LAST + 1);
        break;
    case 2:
        record.version = record.moment_ms = odd_moment();
        break;
    case 3:
        record.legs[0].currency = SLICE_LITERAL("USD");
        break;
    default:
        change_legs(record.legs, &record.leg_count);
    }
    return ledger_record_encode(&rig.arena, &record);
}

static struct slice forge_entry(struct txn_journal_entry entry) {
    entry.origin = (enum txn_journal_origin)prng_below(&prng, TXN_JOURNAL_OPENING + 1);
    entry.delta = odd_amount();
    entry.sum = odd_amount();
    entry.previous = odd_moment();
    entry.note = ledger_note_encode(
        &rig.arena, &(struct ledger_note){LEDGER_VOID, odd_amount(), SLICE_LITERAL("t1")});
    return encode_entry(&entry);
}

/* A wrong value of the same form, which gets further than one that cannot be decoded. */
static struct slice forge(struct slice value) {
    static const char *const odd_terms[] = {"USD 2 open none none",
                                            "EUR 3 open 0 none",
                                            "EUR 2 open 9 -9",
                                            "EUR 2 closed 0 counting",
                                            "USD 2 importing 0 5 0 0",
                                            "EUR 2 importing 0 none 0 0",
                                            "EUR 2 frozen 0 none copy 1",
                                            "EUR 2 importing 0 none 0 9223372036854775807"};
    const struct slice id = slice_from_text(PICK(transfers));
    struct ledger_record record;
    struct ledger_terms terms;
    struct ledger_end end;
    struct txn_journal_entry entry = {0};
    struct buf digits = {0};
    txn_amount amount;
    if (ledger_record_decode(&rig.arena, value, 0, &record)) return forge_record(record);
    if (ledger_terms_decode(value, &terms)) return slice_from_text(PICK(odd_terms));
    if (txn_journal_value_decode(value, &entry)) return forge_entry(entry);
    if (ledger_end_decode(value, 0, &end))
        return ledger_end_encode(&rig.arena, &(struct ledger_end){end.kind, odd_moment(), id});
    if (!txn_amount_parse(value, &amount)) return id;
    txn_amount_append(&digits, odd_amount());
    return keep_take(&digits);
}

static void damage_a_row(void) {
    const struct range_row *row = &sound.rows[prng_below(&prng, sound.count)];
    const struct range_row *other = &sound.rows[prng_below(&prng, sound.count)];
    const struct txn_journal_name name = {odd_moment()};
    switch (prng_below(&prng, 12)) {
    case 0:
        rig_delete(row->key);
        break;
    case 1:
        rig_put(row->key, other->value);
        break;
    case 2:
        rig_put(row->key, slice_make(row->value.data, row->value.len / 2));
        break;
    case 3:
        rig_put(txn_journal_key(&rig.arena, txn_journal_counter_of(row->key), name), row->value);
        break;
    default:
        rig_put(row->key, forge(row->value));
    }
}

static void damage_at_times(const struct router_request *request) {
    if (prng_below(&prng, 8) == 0) damage_a_row();
}

/* Rows are forged, cut, added and deleted, also between the steps of a call. Each is answered. */
Test(ledger_invariants, no_damaged_row_trips_one) {
    unsigned results[LEDGER_FAILED + 1] = {0};
    for (uint64_t seed = 0; seed < seeds_of(DAMAGE_SEEDS); seed++) {
        begin(seed);
        sound = rig_scan(SLICE_LITERAL(RIG_PREFIX));
        for (unsigned i = 0; i < 12; i++)
            damage_a_row();
        rig_await();
        if (seed % 3 == 0) rig_forget();
        rig.before_request = damage_at_times;
        for (size_t i = 0; i < COUNT_OF(sequel); i++)
            results[calls_make_one(sequel[i])->result]++;
        rig_wait_ms(100, true);
        cr_assert_neq(rig_check(), 0, "seed %u", (unsigned)seed);
        rig_stop();
    }
    cr_expect(results[LEDGER_DAMAGED] > 0 && results[LEDGER_DONE] > results[LEDGER_DAMAGED]);
}
