/* The key and the fields of a ledger's catalog entry. */
#include "layers/ledger/rows/catalog.h"

#include <criterion/criterion.h>

#include "base/prng.h"
#include "layers/ledger/rows/catalog_requests.h"
#include "txn/reserved.h"

#define LEDGER SLICE_LITERAL("shop")

static struct arena arena;

static void tear_down(void) {
    arena_done(&arena);
}

TestSuite(ledger_catalog, .fini = tear_down);

static struct slice value_of(const struct ledger_catalog_entry *entry) {
    return ledger_catalog_put(&arena, LEDGER, entry).value;
}

Test(ledger_catalog, stored_bytes_stay) {
    struct ledger_catalog_entry entry = {0};
    cr_assert(slice_equal(txn_reserved_name(ledger_catalog_key(&arena, LEDGER)),
                          SLICE_LITERAL("L\xf3\xe8\xef\xf0")));
    cr_assert(slice_equal(value_of(&entry), SLICE_LITERAL("\1")));
    cr_assert(ledger_catalog_set(&arena, &entry, 7, SLICE_LITERAL("yz")));
    cr_assert(ledger_catalog_set(&arena, &entry, 3, SLICE_LITERAL("x")));
    cr_assert(slice_equal(value_of(&entry), SLICE_LITERAL("\1\3\1x\7\2yz")));
}

Test(ledger_catalog, keys_name_their_ledger_and_lie_in_the_span) {
    static const char letters[] = "azAZ09.-_@";
    const struct ledger_span span = ledger_catalog_span(&arena);
    struct slice decoded;
    struct prng prng;
    prng_init(&prng, 114);
    for (size_t len = 1; len <= ACCESS_NAME_BYTES_MAX; len++) {
        uint8_t name[ACCESS_NAME_BYTES_MAX];
        for (size_t i = 0; i < len; i++)
            name[i] = (uint8_t)letters[prng_next(&prng) % (sizeof(letters) - 1)];
        const struct slice key = ledger_catalog_key(&arena, slice_make(name, len));
        cr_assert(slice_compare(span.start, key) < 0 && slice_compare(key, span.end) < 0);
        cr_assert(ledger_catalog_key_decode(&arena, key, &decoded));
        cr_assert(slice_equal(decoded, slice_make(name, len)));
    }
    cr_assert_not(ledger_catalog_key_decode(&arena, span.start, &decoded));
    cr_assert_not(ledger_catalog_key_decode(&arena, ledger_prefix(&arena, LEDGER), &decoded));
}

Test(ledger_catalog, setting_a_field_keeps_all_others) {
    static const unsigned tags[] = {LEDGER_CATALOG_TAG_MIN, 2, 16, 128, LEDGER_CATALOG_TAG_MAX};
    enum { COUNT = sizeof(tags) / sizeof(*tags) };
    struct slice expected[COUNT] = {0};
    struct ledger_catalog_entry entry = {0};
    uint8_t noise[400];
    struct prng prng;
    prng_init(&prng, 114);
    for (size_t i = 0; i < sizeof(noise); i++)
        noise[i] = (uint8_t)prng_next(&prng);
    for (uint64_t version = 1; version < 1000; version++) {
        const size_t chosen = prng_next(&prng) % COUNT;
        const size_t len = prng_next(&prng) % 4 == 0 ? 0 : prng_next(&prng) % 200;
        expected[chosen] = slice_make(noise + prng_next(&prng) % 200, len);
        cr_assert(ledger_catalog_set(&arena, &entry, tags[chosen], expected[chosen]));
        cr_assert(ledger_catalog_decode(&arena, value_of(&entry), version, &entry));
        cr_assert_eq(ledger_catalog_guard(&arena, LEDGER, &entry).version, version);
        for (size_t i = 0; i < COUNT; i++)
            cr_assert(slice_equal(ledger_catalog_field(&entry, tags[i]), expected[i]));
    }
}

Test(ledger_catalog, an_entry_is_bounded) {
    static const uint8_t zeros[LEDGER_CATALOG_BYTES_MAX - 5];
    struct ledger_catalog_entry entry = {0};
    cr_assert(ledger_catalog_set(&arena, &entry, 1, slice_make(zeros, sizeof(zeros))));
    cr_assert_not(ledger_catalog_set(&arena, &entry, 2, SLICE_LITERAL("x")));
    cr_assert_eq(value_of(&entry).len, LEDGER_CATALOG_BYTES_MAX);
    cr_assert(ledger_catalog_decode(&arena, value_of(&entry), 1, &entry));
}

Test(ledger_catalog, refuses_damage_and_later_formats) {
    const struct slice values[] = {SLICE_EMPTY,
                                   SLICE_LITERAL("\2"),
                                   SLICE_LITERAL("\1\3"),
                                   SLICE_LITERAL("\1\3\0"),
                                   SLICE_LITERAL("\1\3\2x"),
                                   SLICE_LITERAL("\1\0\1x"),
                                   SLICE_LITERAL("\1\3\1x\3\1y")};
    struct ledger_catalog_entry entry;
    for (size_t i = 0; i < sizeof(values) / sizeof(*values); i++)
        cr_assert_not(ledger_catalog_decode(&arena, values[i], 1, &entry), "%zu", i);
    cr_assert(ledger_catalog_decode(&arena, SLICE_EMPTY, 0, &entry));
    cr_assert_eq(entry.version, 0);
}

Test(ledger_catalog, a_client_names_no_other_reserved_row) {
    const struct ledger_catalog_entry entry = {0};
    const struct slice other = txn_reserved_key(&arena, SLICE_LITERAL("tl12345678"));
    struct slice keys[] = {ledger_catalog_key(&arena, LEDGER), SLICE_LITERAL("plain"), other};
    struct router_request get = {.op = ROUTER_GET, .key_count = 2, .keys = keys};
    cr_assert(router_open_rows_admit(&ledger_catalog_rows, &get));
    cr_assert(slice_equal(ledger_catalog_rows.stand_in(&arena, &get).keys[0],
                          ledger_prefix(&arena, LEDGER)));
    cr_assert_not(router_open_rows_admit(NULL, &get));
    const struct router_request plain = {.op = ROUTER_GET, .key_count = 1, .keys = &keys[1]};
    cr_assert_not(router_open_rows_admit(&ledger_catalog_rows, &plain));
    get.key_count = 3;
    cr_assert_not(router_open_rows_admit(&ledger_catalog_rows, &get));

    struct txn_guard guard = ledger_catalog_guard(&arena, LEDGER, &entry);
    const struct txn_op put = ledger_catalog_put(&arena, LEDGER, &entry);
    struct txn_op op = put;
    const struct txn_command command = {
        .guard_count = 1, .guards = &guard, .op_count = 1, .ops = &op};
    const struct router_request write = {.op = ROUTER_WRITE, .command = &command};
    cr_assert(router_open_rows_admit(&ledger_catalog_rows, &write));
    cr_assert(slice_equal(ledger_catalog_rows.stand_in(&arena, &write).command->ops->key,
                          ledger_prefix(&arena, LEDGER)));
    const struct txn_op refused[] = {{TXN_OP_DELETE, .key = put.key},
                                     {TXN_OP_PUT, .key = put.key, .value = LEDGER},
                                     {TXN_OP_PUT, .key = put.key, .value = put.value, .ttl_ms = 1},
                                     {TXN_OP_PUT, .key = other, .value = put.value}};
    for (size_t i = 0; i < sizeof(refused) / sizeof(*refused); i++) {
        op = refused[i];
        cr_assert_not(router_open_rows_admit(&ledger_catalog_rows, &write), "%zu", i);
    }
    op = put;
    guard.key = other;
    cr_assert_not(router_open_rows_admit(&ledger_catalog_rows, &write));
}
