/* The keys and values of a ledger's rows. They are stored for good, so the bytes that are spelled
 * out here must never change. */
#include <criterion/criterion.h>

#include "base/prng.h"
#include "layers/ledger/calls/authorization.h"
#include "layers/ledger/calls/validate.h"
#include "tests/seeds.h"

#define TEXT(text) SLICE_LITERAL(text)
#define HASH "72a90ea3da8b5dd01bde2f27314e02e2" /* of "order-17" */
#define DIGEST "000102030405060708090a0b0c0d0e0f"
#define ROUNDS 2000U
#define ROW_VERSION 77U
#define SOME_LEGS_MAX 5U

static struct arena arena;
static struct prng prng;

static void set_up(void) {
    prng_init(&prng, 85);
}

static void tear_down(void) {
    arena_done(&arena);
}

TestSuite(ledger_formats, .init = set_up, .fini = tear_down);

static void expect_text(struct slice got, const char *due) {
    cr_expect_str_eq(arena_copy_text(&arena, got), due);
}

static void expect_hex(struct slice got, const char *due) {
    struct buf text = {0};
    for (size_t i = 0; i < got.len; i++)
        buf_printf(&text, "%02x", got.data[i]);
    expect_text(slice_from_buf(&text), due);
    buf_done(&text);
}

/* ---- what is drawn ---- */

static uint64_t below(uint64_t end) {
    return prng_below(&prng, end);
}

static uint64_t some_number(void) {
    return prng_next(&prng) >> (1 + below(63));
}

static txn_amount some_amount(void) {
    const txn_amount wide = (txn_amount)(prng_next(&prng) >> 2) << 64 | prng_next(&prng);
    const txn_amount amount = below(20) == 0 ? LEDGER_AMOUNT_MAX : wide >> below(127);
    return below(2) ? amount : -amount;
}

/* Of pieces that mean something in a key or a note. */
static struct slice some_id(void) {
    static const char *const pieces[] = {"a", "/", "%", "2F", "25", " ", ":", "held", "\xc3\xa4"};
    struct buf id = {0};
    for (uint64_t left = 1 + below(6); left > 0; left--)
        buf_append(&id, slice_from_text(pieces[below(sizeof(pieces) / sizeof(*pieces))]));
    const struct slice kept = arena_copy(&arena, slice_from_buf(&id));
    buf_done(&id);
    return kept;
}

static struct ledger_bound some_bound(void) {
    return below(2) ? (struct ledger_bound){true, some_amount()} : (struct ledger_bound){0};
}

/* One byte is changed, or the end is cut off. */
static struct slice damaged(struct slice bytes) {
    uint8_t *copy = arena_alloc(&arena, bytes.len);
    memcpy(copy, bytes.data, bytes.len);
    if (below(4) == 0) return slice_make(copy, below(bytes.len));
    copy[below(bytes.len)] = (uint8_t) "0f2F/%: -+x"[below(12)];
    return slice_make(copy, bytes.len);
}

/* ---- keys ---- */

Test(ledger_formats, keys_are_as_documented) {
    static const char *const keys[] = {
        [LEDGER_ROW_TERMS] = "@ledger:shop/a:a%2Fb%25/",
        [LEDGER_ROW_AVAILABLE] = "@ledger:shop/a:a%2Fb%25/available",
        [LEDGER_ROW_HELD] = "@ledger:shop/a:a%2Fb%25/held",
        [LEDGER_ROW_PENDING] = ("@ledger:shop/a:a%2Fb%25/pending/" HASH),
        [LEDGER_ROW_POSTED] = "@ledger:shop/a:a%2Fb%25/posted",
        [LEDGER_ROW_CHANGE] = "@ledger:shop/a:a%2Fb%25/changes/0000000000000def",
        [LEDGER_ROW_DIRECTORY] = "@ledger:shop/d:a/b%",
        [LEDGER_ROW_DEADLINE] = ("@ledger:shop/e:000000000abc:" HASH),
        [LEDGER_ROW_DECISION] = ("@ledger:shop/i:" HASH "/"),
        [LEDGER_ROW_RECORD] = ("@ledger:shop/t:" HASH "/"),
        [LEDGER_ROW_END] = ("@ledger:shop/t:" HASH "/end"),
        [LEDGER_ROW_REVERSED] = ("@ledger:shop/t:" HASH "/reversed/07"),
        [LEDGER_ROW_REVERSAL] = ("@ledger:shop/t:" HASH "/reversed_by/" HASH)};
    const struct slice hash = ledger_hash(&arena, TEXT("order-17"));
    struct ledger_key key = {LEDGER_ROW_TERMS, TEXT("shop"), TEXT("a/b%"), hash, hash, 0xabc, 7};
    key.place = 0xdef;
    for (; key.row <= LEDGER_ROW_REVERSAL; key.row++)
        expect_text(ledger_key_encode(&arena, &key), keys[key.row]);
}

static struct ledger_key some_key(void) {
    struct ledger_key key = {(enum ledger_row)below(LEDGER_ROW_REVERSAL + 1), TEXT("shop")};
    if (key.row <= LEDGER_ROW_DIRECTORY) key.account = some_id();
    if (key.row > LEDGER_ROW_DIRECTORY || key.row == LEDGER_ROW_PENDING)
        key.hash = ledger_hash(&arena, some_id());
    if (key.row == LEDGER_ROW_REVERSAL) key.reversal_hash = ledger_hash(&arena, some_id());
    if (key.row == LEDGER_ROW_DEADLINE) key.deadline_ms = some_number() >> 15;
    if (key.row == LEDGER_ROW_REVERSED) key.leg = (uint32_t)below(LEDGER_LEGS_MAX);
    if (key.row == LEDGER_ROW_CHANGE) key.place = some_number();
    return key;
}

Test(ledger_formats, a_key_reads_back_and_has_one_form) {
    for (uint64_t round = 0; round < seeds_of(ROUNDS); round++) {
        const struct ledger_key key = some_key();
        const struct slice bytes = ledger_key_encode(&arena, &key);
        const struct slice other = damaged(bytes);
        struct ledger_key read;
        cr_assert(ledger_key_decode(&arena, bytes, &read), "%s", arena_copy_text(&arena, bytes));
        cr_assert(read.row == key.row && slice_equal(read.account, key.account) &&
                  slice_equal(read.hash, key.hash) &&
                  slice_equal(read.reversal_hash, key.reversal_hash) &&
                  read.deadline_ms == key.deadline_ms && read.leg == key.leg &&
                  read.place == key.place);
        if (ledger_key_decode(&arena, other, &read))
            cr_assert(slice_equal(ledger_key_encode(&arena, &read), other));
    }
}

/* Or a scan of one account's rows would meet another's. */
Test(ledger_formats, no_account_has_a_key_among_those_of_another) {
    for (uint64_t round = 0; round < seeds_of(ROUNDS); round++) {
        struct ledger_key key = {LEDGER_ROW_TERMS, TEXT("shop"), some_id()};
        const struct slice first = key.account;
        const struct slice prefix = ledger_key_encode(&arena, &key);
        struct buf longer = buf_from_slice(first);
        if (below(2)) buf_append(&longer, some_id());
        key.row = LEDGER_ROW_HELD;
        key.account = slice_from_buf(&longer);
        cr_assert_eq(slice_has_prefix(ledger_key_encode(&arena, &key), prefix),
                     slice_equal(first, key.account));
        buf_done(&longer);
    }
}

/* The expirer stops at the first deadline that is not due. */
Test(ledger_formats, deadlines_sort_by_time) {
    for (uint64_t round = 0; round < seeds_of(ROUNDS); round++) {
        struct ledger_key key = {.row = LEDGER_ROW_DEADLINE,
                                 .ledger = TEXT("shop"),
                                 .hash = ledger_hash(&arena, some_id()),
                                 .deadline_ms = some_number() >> 17};
        const struct slice earlier = ledger_key_encode(&arena, &key);
        key.hash = ledger_hash(&arena, some_id());
        key.deadline_ms += 1 + (some_number() >> 17);
        cr_assert_lt(slice_compare(earlier, ledger_key_encode(&arena, &key)), 0);
    }
}

/* ---- terms and notes ---- */

Test(ledger_formats, terms_and_notes_are_as_documented) {
    struct ledger_terms terms = {"EUR", 2, LEDGER_OPEN, .floor.is_set = true};
    expect_text(ledger_terms_encode(&arena, &terms), "EUR 2 open 0 none");
    terms = (struct ledger_terms){"X1", 0, LEDGER_FROZEN, .counts_posted = true};
    expect_text(ledger_terms_encode(&arena, &terms), "X1 0 frozen none counting");
    terms = (struct ledger_terms){"EUR", 2, LEDGER_IMPORTING, {true, -5}, {true, 9}, true, 7, 8, 3};
    expect_text(ledger_terms_encode(&arena, &terms), "EUR 2 importing -5 9 7 8 copy 3");
    expect_text(
        ledger_note_encode(&arena, &(struct ledger_note){LEDGER_POSTING, -100, TEXT("a b")}),
        "posting -100 a b");
}

/* A transfer guards the text. Terms with a second spelling would fail its guard for ever. */
Test(ledger_formats, terms_read_back_and_have_one_form) {
    static const char *const others[] = {"",
                                         "EUR 2 open 0",
                                         "EUR 2 open 0 none ",
                                         "EUR 02 open 0 none",
                                         "EUR 2 open -0 none",
                                         "EUR 2 open +1 none",
                                         "EUR 31 open 0 none",
                                         "eur 2 open 0 none",
                                         "EUR 2 open counting none",
                                         "EUR 2 open 0 none 1 1",
                                         "EUR 2 open 0 none copy 0",
                                         "EUR 2 importing 0 none"};
    struct ledger_terms read;
    for (size_t i = 0; i < sizeof(others) / sizeof(*others); i++)
        cr_expect_not(ledger_terms_decode(slice_from_text(others[i]), &read), "%s", others[i]);
    for (uint64_t round = 0; round < seeds_of(ROUNDS); round++) {
        struct ledger_terms terms = {"ABCDEFGHIJ12", (uint8_t)below(LEDGER_DECIMALS_MAX + 1)};
        terms.currency[1 + below(LEDGER_CURRENCY_BYTES_MAX)] = 0;
        terms.state = (enum ledger_state)(LEDGER_OPEN + below(4));
        terms.floor = some_bound();
        terms.ceiling = some_bound();
        terms.counts_posted = terms.ceiling.is_set || below(2);
        terms.copy = below(2) ? some_number() : 0;
        if (terms.state == LEDGER_IMPORTING) terms.imported_ms = some_number();
        if (terms.state == LEDGER_IMPORTING) terms.imported_version = some_number();
        const struct slice text = ledger_terms_encode(&arena, &terms);
        const struct slice other = damaged(text);
        cr_assert(ledger_terms_decode(text, &read) && ledger_terms_equal(&read, &terms));
        if (!ledger_terms_decode(other, &read)) continue;
        cr_assert(slice_equal(ledger_terms_encode(&arena, &read), other));
        cr_assert_eq(ledger_terms_equal(&read, &terms), slice_equal(other, text));
    }
}

Test(ledger_formats, a_note_reads_back) {
    for (uint64_t round = 0; round < seeds_of(ROUNDS); round++) {
        struct ledger_note note = {(enum ledger_kind)below(LEDGER_EXPIRY + 1)};
        struct ledger_note read;
        note.held = some_amount();
        note.transfer = some_id();
        cr_assert(ledger_note_decode(ledger_note_encode(&arena, &note), &read));
        cr_assert(read.kind == note.kind && read.held == note.held &&
                  slice_equal(read.transfer, note.transfer));
    }
}

/* ---- records and ends ---- */

Test(ledger_formats, records_and_ends_are_as_documented) {
    struct ledger_leg legs[] = {{TEXT("x"), -70, TEXT("EUR"), 100}, {TEXT("y"), 70, TEXT("EUR")}};
    struct ledger_record record = {.kind = LEDGER_POSTING,
                                   .digest = {0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15},
                                   .id = TEXT("p"),
                                   .of = TEXT("a"),
                                   .data = TEXT("hi"),
                                   .leg_count = 2,
                                   .legs = legs};
    expect_hex(ledger_record_encode(&arena, &record),
               "0102000000" DIGEST "0170016102686900020178034555528b01c8010179034555528c0100");
    record.kind = LEDGER_TRANSFER;
    record.imported = true;
    record.version = 300;
    record.moment_ms = 5;
    record.of = record.data = SLICE_EMPTY;
    record.decline = (struct ledger_decline){LEDGER_CAUSE_GUARD, TEXT("x"), 3, TXN_REFUSED_GUARD};
    record.leg_count = 1;
    expect_hex(ledger_record_encode(&arena, &record),
               "010001ac0205" DIGEST "017000000f01780301010178034555528b01");
    expect_hex(ledger_end_encode(&arena, &(struct ledger_end){LEDGER_POSTING, 0, TEXT("p")}),
               "0102000170");
    expect_hex(ledger_end_encode(&arena, &(struct ledger_end){LEDGER_EXPIRY, 9}), "01050900");
}

Test(ledger_formats, steps_are_as_documented) {
    struct ledger_leg held[] = {{TEXT("x"), -5}, {TEXT("y"), 5}};
    struct ledger_leg less[] = {{TEXT("x"), 2, .released = 2}, {TEXT("y"), -2, .released = 2}};
    const struct ledger_record pending = {LEDGER_PENDING, .id = TEXT("p"), .leg_count = 2,
                                          .legs = held};
    struct ledger_record step = {.kind = LEDGER_PENDING,
                                 .moment_ms = 9,
                                 .digest = {0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15},
                                 .id = TEXT("a"),
                                 .of = pending.id,
                                 .leg_count = 2,
                                 .legs = less};
    struct ledger_authorization now;
    expect_hex(ledger_record_encode(&arena, &step),
               "0301000009" DIGEST "0161017000000201780004040179000304000000");
    cr_assert(ledger_authorization_of(&arena, &pending, NULL, &now));
    cr_assert(ledger_authorization_advance(&arena, &now, &step));
    expect_hex(ledger_end_encode(&arena, &now.end), "02010000080902050600010161");
    for (struct ledger_end cut = now.end; --cut.progress.len > 0;)
        cr_expect_not(ledger_authorization_of(&arena, &pending, &cut, &now));
    step.kind = LEDGER_POSTING;
    step.leg_count = 0;
    step.forced = step.may_exceed = step.is_late = true;
    expect_hex(ledger_record_encode(&arena, &step), "0302000009" DIGEST "0161017000000000000d");
}

static struct ledger_record some_record(void) {
    struct ledger_record record = {(enum ledger_kind)below(LEDGER_REVERSAL + 1)};
    record.imported = below(2);
    record.version = below(2) ? some_number() : 0;
    record.moment_ms = some_number();
    record.digest[below(LEDGER_DIGEST_BYTES)] = 1;
    record.id = some_id();
    record.redacted = below(4) == 0;
    if (!record.redacted) record.data = some_id();
    if (below(2)) record.user = some_id();
    if (record.kind >= LEDGER_POSTING) record.of = some_id();
    record.forced = record.kind != LEDGER_PENDING && below(2);
    record.keep_open = record.kind == LEDGER_POSTING && below(2);
    record.may_exceed = record.kind == LEDGER_POSTING && below(2);
    if (record.kind == LEDGER_PENDING && below(2)) record.of = some_id();
    if (below(2)) record.decline.cause = (enum ledger_cause)(1 + below(LEDGER_CAUSE_LAST));
    if (record.decline.cause != LEDGER_CAUSE_NONE) record.decline.account = some_id();
    record.leg_count = (uint32_t)below(SOME_LEGS_MAX + 1);
    record.legs = ARENA_NEW_ARRAY(&arena, struct ledger_leg, SOME_LEGS_MAX);
    for (uint32_t i = 0; i < record.leg_count; i++) {
        record.legs[i] = (struct ledger_leg){some_id(), .currency = TEXT("EUR")};
        record.legs[i].amount = some_amount();
        if (record.kind == LEDGER_POSTING) record.legs[i].released = some_amount();
    }
    return record;
}

Test(ledger_formats, a_record_reads_back_but_no_part_of_it_does) {
    for (uint64_t round = 0; round < seeds_of(ROUNDS); round++) {
        struct ledger_record record = some_record();
        struct ledger_record read;
        const struct slice bytes = ledger_record_encode(&arena, &record);
        cr_assert_not(ledger_record_decode(&arena, slice_make(bytes.data, below(bytes.len)),
                                           ROW_VERSION, &read));
        cr_assert(ledger_record_decode(&arena, bytes, ROW_VERSION, &read));
        cr_assert_eq(read.version, record.version > 0 ? record.version : ROW_VERSION);
        read.version = record.version;
        cr_assert(slice_equal(ledger_record_encode(&arena, &read), bytes));
    }
}

Test(ledger_formats, an_end_is_a_posting_a_void_or_an_expiry) {
    for (enum ledger_kind kind = LEDGER_TRANSFER; kind <= LEDGER_OPENING; kind++) {
        const struct ledger_end end = {kind, 0, kind == LEDGER_POSTING ? TEXT("p") : SLICE_EMPTY};
        const bool ends = kind == LEDGER_POSTING || kind == LEDGER_VOID || kind == LEDGER_EXPIRY;
        struct ledger_end read;
        cr_assert_eq(ledger_end_decode(ledger_end_encode(&arena, &end), ROW_VERSION, &read), ends);
        cr_assert(!ends || (read.kind == kind && read.version == ROW_VERSION &&
                            slice_equal(read.posting, end.posting)));
    }
}

/* ---- changes and decisions ---- */

Test(ledger_formats, changes_and_decisions_are_as_documented) {
    const struct ledger_change_record change = {
        7, LEDGER_CHANGED_STATE, TEXT("c"), TEXT("u"), {"E", 2, LEDGER_OPEN}};
    const struct ledger_decision decision = {
        7, {9},      TEXT("a"), TEXT("c"), LEDGER_DECLINED, {LEDGER_CAUSE_CLOSED, TEXT("b")},
        3, TEXT("t")};
    expect_hex(ledger_change_encode(&arena, &change), "010702016301751245203220"
                                                      "6f70656e206e6f6e65206e6f6e65");
    expect_hex(ledger_decision_encode(&arena, &decision), "010709000000000000000000000000000000"
                                                          "0161016302050162030174");
    cr_expect(slice_equal(ledger_decision_hash(&arena, TEXT("a"), TEXT("c")),
                          ledger_hash(&arena, TEXT("\1a\1c"))));
}

Test(ledger_formats, a_change_reads_back_and_has_one_form) {
    for (uint64_t round = 0; round < seeds_of(ROUNDS); round++) {
        struct ledger_change_record change = {some_number(), .terms = {"EUR", 2, LEDGER_FROZEN}};
        change.what = (uint8_t)(1 + below((1U << LEDGER_CHANGED_BITS) - 1));
        if (below(2)) change.id = some_id();
        if (below(2)) change.user = some_id();
        change.terms.floor = some_bound();
        const struct slice bytes = ledger_change_encode(&arena, &change);
        const struct slice other = damaged(bytes);
        cr_assert(ledger_change_decode(bytes, 0, &change));
        cr_assert(slice_equal(ledger_change_encode(&arena, &change), bytes));
        if (ledger_change_decode(other, 0, &change))
            cr_assert(slice_equal(ledger_change_encode(&arena, &change), other));
    }
}

Test(ledger_formats, a_decision_reads_back_and_has_one_form) {
    for (uint64_t round = 0; round < seeds_of(ROUNDS); round++) {
        struct ledger_decision decision = {some_number()};
        decision.id = some_id();
        if (below(2)) decision.subject = some_id();
        decision.result = (enum ledger_result)(1 + below(LEDGER_INVALID));
        if (decision.result != LEDGER_DONE) decision.text = some_id();
        if (decision.result == LEDGER_DECLINED) decision.decline.cause = LEDGER_CAUSE_CLOSED;
        decision.index = (uint32_t)below(LEDGER_IMPORT_TRANSFERS_MAX);
        const struct slice bytes = ledger_decision_encode(&arena, &decision);
        const struct slice other = damaged(bytes);
        cr_assert(ledger_decision_decode(bytes, &decision));
        cr_assert(slice_equal(ledger_decision_encode(&arena, &decision), bytes));
        if (ledger_decision_decode(other, &decision))
            cr_assert(slice_equal(ledger_decision_encode(&arena, &decision), other));
    }
}

/* ---- digests ---- */

static void expect_digest(const struct ledger_transfer *transfer, const char *due) {
    uint8_t digest[LEDGER_DIGEST_BYTES];
    ledger_digest(transfer, digest);
    expect_hex(slice_make(digest, sizeof(digest)), due);
}

/* Another digest would turn each repeat of an earlier transfer into a mismatch. */
Test(ledger_formats, digests_never_change) {
    const txn_amount wide = (txn_amount)1 << 100;
    const struct ledger_leg sale[] = {
        {TEXT("ada"), -1000}, {TEXT("seller"), 970}, {TEXT("fees"), 30}};
    const struct ledger_leg hold[] = {{TEXT("seller"), wide}, {TEXT("ada"), -wide}};
    const struct txn_guard guard = {.kind = TXN_GUARD_ABSENT, .key = TEXT("order/17")};
    const struct txn_op ops[] = {
        {.kind = TXN_OP_PUT, .key = TEXT("order/17"), .value = TEXT("paid")},
        {.kind = TXN_OP_ADD, .key = TEXT("stock"), .delta = -1, .maximum = INT64_MAX}};
    struct ledger_transfer transfer = {TEXT("order-17"), .leg_count = 3, .legs = sale};
    expect_digest(&transfer, "d11d49f598c28db56efb57c3471b0af2");
    transfer.time_ms = LEDGER_IMPORT_TIME_MS_MIN;
    expect_digest(&transfer, "d11d49f598c28db56efb57c3471b0af2");
    transfer.guard_count = 1;
    transfer.guards = &guard;
    transfer.op_count = 2;
    transfer.ops = ops;
    expect_digest(&transfer, "d34df4ab7c3284927fe3d82b7e8daf99");
    expect_digest(&(struct ledger_transfer){.kind = LEDGER_PENDING,
                                            .data = TEXT("note"),
                                            .leg_count = 2,
                                            .legs = hold,
                                            .timeout_ms = 60000},
                  "23470cbee37a7c9927406e5c5e19ad55");
    expect_digest(&(struct ledger_transfer){.kind = LEDGER_REVERSAL, .of = TEXT("order-17")},
                  "b6bb44fec833daaa46c0ab4816a8f83a");
}

Test(ledger_formats, digests_have_the_options_and_the_order_of_chosen_legs) {
    const struct ledger_leg legs[] = {{TEXT("y"), -1, .choice = LEDGER_CHOICE_UP_TO},
                                      {TEXT("x"), .choice = LEDGER_CHOICE_REST}};
    struct ledger_transfer posting = {.kind = LEDGER_POSTING, .of = TEXT("p"), .forced = true};
    expect_digest(&posting, "a92da28f526aa2ccc0b7865055653d05");
    posting.keep_open = true;
    expect_digest(&posting, "ea1e9d9bb813f3abd51f8b2f5755fda5");
    posting.may_exceed = true;
    expect_digest(&posting, "860f295ddbec6081c822c359e81c39d1");
    expect_digest(&(struct ledger_transfer){.leg_count = 2, .legs = legs},
                  "c8d4c7a3d260934e67a7a55110059b20");
}
