/* Keys are read as the clients pack them, and what is printed reads back. */
#include "program/key_form.h"

#include <criterion/criterion.h>

#include "base/config/config_names.h"
#include "base/prng.h"
#include "base/tuple.h"
#include "cmd/commands.h"
#include "cmd/kv/kv.h"
#include "cmd/kv/write_parts.h"
#include "program/command_tree.h"
#include "tests/seeds.h"

#define TUPLE ((struct key_form){.tuple = true})
#define ESCAPED ((struct key_form){.escaped = true})

/* ---- every command ---- */

static const struct config_option *option_of(const struct config_table *table, const char *name) {
    return config_find_option(table, slice_from_text(name));
}

static bool has_operand(const struct config_table *table, const char *name) {
    for (const char *at = table->operands; at && (at = strstr(at, name)); at++)
        if (at == table->operands || at[-1] != '_') return true;
    return false;
}

static bool takes_keys(const struct config_table *table) {
    static const char *const names[] = {"key",  "prefix", "start", "end",   "after-key",
                                        "into", "scope",  "put",   "guard", "split-keys"};
    for (size_t i = 0; i < OPTION_COUNT(names); i++)
        if (option_of(table, names[i])) return true;
    /* Their operands are names of settings, and ids of accounts. */
    if (strstr(table->command, "admin settings") ||
        (has_operand(table, "LEDGER") && !has_operand(table, "KEY")))
        return false;
    return has_operand(table, "KEY") || has_operand(table, "PREFIX") || has_operand(table, "START");
}

Test(key_form, every_command_that_takes_a_key_has_the_flags) {
    struct command_tree_tables tables = {0};
    uint32_t count = 0;
    command_tree_collect_tables(&command_flotilla, &tables);
    for (size_t i = 0; i < tables.count; i++) {
        const struct config_table *table = tables.all[i];
        if (!takes_keys(table)) continue;
        const struct config_option *tuple = option_of(table, "tuple");
        const struct config_option *escaped = option_of(table, "escaped");
        const bool is_always_escaped = option_of(table, "split-keys") != NULL;
        cr_expect(tuple && tuple->flag_only && (escaped ? escaped->flag_only : is_always_escaped),
                  "%s lacks KEY_FORM_OPTIONS", table->command);
        count++;
    }
    cr_expect_geq(count, 40);
}

/* ---- reading ---- */

/* In hexadecimal; or the problem. The caller frees it. */
static struct buf read_key(struct key_form form, const char *text) {
    struct buf key = {0};
    struct buf out = {0};
    if (key_form_parse(form, slice_from_text(text), &key, &out))
        kv_append_word(&out, slice_from_buf(&key), true);
    buf_done(&key);
    return out;
}

static void expect_key(struct key_form form, const char *text, const char *hex) {
    struct buf got = read_key(form, text);
    cr_expect_str_eq(buf_text(&got), hex, "%s: %s", text, buf_text(&got));
    buf_done(&got);
}

static void expect_problem(struct key_form form, const char *text, const char *problem) {
    struct buf got = read_key(form, text);
    cr_expect(strstr(buf_text(&got), problem), "%s: %s", text, buf_text(&got));
    buf_done(&got);
}

Test(key_form, a_tuple_has_every_type_that_the_clients_pack) {
    expect_key(TUPLE, "(\"a\", 17)", "0261001511");
    expect_key(TUPLE, " [ \"a\",17 , ] ", "0261001511");
    expect_key(TUPLE, "(null, true, false, (null), [])", "0027260500ff000500");
    expect_key(TUPLE, "(b\"\\x00\\xff\", \"\\u0000\\n\\\"\")", "0100ffff000200ff0a2200");
    expect_key(TUPLE, "(\"\\u00e9\\u20ac\\ud83d\\ude00\")", "02c3a9e282acf09f988000");
    expect_key(TUPLE, "(0, -0, -1, 256)", "141413fe160100");
    expect_key(TUPLE, "(18446744073709551615)", "1cffffffffffffffff");
    expect_key(TUPLE, "(-18446744073709551616)", "0bf6feffffffffffffffff");
    expect_key(TUPLE, "(1.0, -1.5f)", "21bff000000000000020403fffff");
    expect_key(TUPLE, "(1E0, inff, nan)", "21bff000000000000020ff80000021fff8000000000000");
    expect_key(TUPLE, "(123E4567-e89b-12d3-a456-426614174000)",
               "30123e4567e89b12d3a456426614174000");
    expect_key(TUPLE, "(1, \"a\"...)", "15010261");
    expect_key(TUPLE, "(\"a\") + b\"\\xff\"", "026100ff");
    expect_key(TUPLE, "\"a\\x00\"", "6100");
    expect_key(TUPLE, "", "");
    expect_key((struct key_form){.hex = true, .tuple = true}, "(1)", "1501");
    expect_key(ESCAPED, "a\\x00\\\\\\\"\\xFf", "61005c22ff");
    expect_key((struct key_form){0}, "\\x00", "5c783030");
}

Test(key_form, nothing_is_guessed) {
    static const char *const cases[][2] = {
        {"issuer", "begins with ("}, {"(issuer)", "at byte 2, that is not a number"},
        {"('a')", "double quotes"},  {"(007)", "leading zeros"},
        {"(1 2)", "a comma"},        {"(1]", "a comma"},
        {"(1", "closing bracket"},   {"(,)", "an element"},
        {"(1) 2", "more follows"},   {"(1.)", "not a number"},
        {"(0x10)", "not a number"},  {"(1e999)", "too large"},
        {"(1e39f)", "too large"},    {"(\"a)", "not closed"},
        {"(\"\\xff\")", "UTF-8"},    {"(\"\\ud83d\")", "surrogate"},
        {"(\"\\q\")", "backslash"},  {"(\"a\"..., 1)", "must end"},
        {"((\"a\"...))", "no dots"}, {"\"a\", \"b\"", "in brackets"},
        {"()", "empty key"},         {"\"\"", "empty key"},
        {" ", "begins with ("}};
    for (size_t i = 0; i < OPTION_COUNT(cases); i++)
        expect_problem(TUPLE, cases[i][0], cases[i][1]);
    expect_problem(TUPLE, "\\x02a\\x00", "--escaped in place of --tuple");
    expect_problem(ESCAPED, "a\\x0", "backslash");
    expect_problem(ESCAPED, "a\\", "backslash");
    expect_problem((struct key_form){.tuple = true, .escaped = true}, "(1)", "one of them");
    char large[700] = {0};
    memset(large, '9', sizeof(large) - 1);
    large[0] = '(';
    expect_problem(TUPLE, large, "255 bytes");
    memset(large, '(', sizeof(large) - 1);
    expect_problem(TUPLE, large, "100 deep");
}

static bool takes_prefix(struct key_form form, const char *text) {
    struct buf prefix = {0}, error = {0};
    const bool is_taken = key_form_take(form, "--prefix", text, &prefix, &error);
    cr_expect(is_taken || strstr(buf_text(&error), "--escaped"), "%s", buf_text(&error));
    buf_done(&prefix);
    buf_done(&error);
    return is_taken;
}

Test(key_form, a_prefix_that_lacks_its_flag_is_refused) {
    const char *const doubtful[] = {"(\"a\", 17)", " (\"a\")",  "[\"a\", 17]",
                                    "('a', 17)",   "(\"a\", 1", "a\\x00"};
    const char *const plain[] = {"", "a/", "(draft) 1", "[draft]", "f(1)", "C:\\xyz"};
    for (size_t i = 0; i < sizeof(doubtful) / sizeof(doubtful[0]); i++) {
        cr_expect_not(takes_prefix((struct key_form){0}, doubtful[i]), "%s", doubtful[i]);
        cr_expect(takes_prefix((struct key_form){.escaped = true}, doubtful[i]), "%s", doubtful[i]);
    }
    for (size_t i = 0; i < sizeof(plain) / sizeof(plain[0]); i++)
        cr_expect(takes_prefix((struct key_form){0}, plain[i]), "%s", plain[i]);
}

Test(key_form, a_tuple_is_one_word_of_a_write) {
    char add[] = "(\"a b\", 1) +5 min 0";
    char guard[] = "unchanged (\"a\", 1) (\"a\", 1) + b\"\\xff\" 7";
    char put[] = "[\"a\"] (\"v\", 1)";
    struct config_list_item items[] = {{"add", add}, {"guard", guard}, {"put", put}};
    const struct config_list list = {OPTION_COUNT(items), items};
    struct write_parts parts;
    struct buf error = {0};
    cr_assert_eq(write_parts_parse(&list, TUPLE, &parts, &error), STATUS_OK, "%s",
                 buf_text(&error));
    const struct txn_command *command = &parts.command;
    cr_expect(slice_equal(command->ops[0].key, SLICE_LITERAL("\2a b\0\x15\1")));
    cr_expect(command->ops[0].delta == 5 && command->guards[0].version == 7);
    cr_expect(slice_equal(command->guards[0].end, SLICE_LITERAL("\2a\0\x15\1\xff")));
    cr_expect(slice_equal(command->ops[1].value, SLICE_LITERAL("(\"v\", 1)")));
    write_parts_done(&parts);
}

/* ---- printing ---- */

static void append_random(struct buf *key, struct prng *prng, size_t len) {
    static const uint8_t edges[] = {0, 0xff, 0x7f, 0x80, 0xf0, '"', '\\', ' ', 'x', 'a'};
    for (size_t i = 0; i < len; i++)
        buf_append_byte(key, prng_below(prng, 2) ? edges[prng_below(prng, sizeof(edges))]
                                                 : (uint8_t)prng_next(prng));
}

/* In the one form that the clients pack, and never a NaN. */
static void append_element(struct buf *key, struct prng *prng, size_t *depth) {
    static const char *const characters[] = {"a", " ", "\"", "\\", ")", "\n", "é", "\xe2\x80\x8b"};
    const uint64_t kind = prng_below(prng, 9);
    const size_t len = (size_t)prng_between(prng, 1, prng_below(prng, 8) ? 9 : 255);
    if (kind < 2) {
        buf_append_byte(key, kind ? TUPLE_CODE_TEXT : TUPLE_CODE_BYTES);
        for (size_t i = 1; i < len; i++) {
            const uint64_t pick = prng_below(prng, OPTION_COUNT(characters) + 1);
            buf_append(key, pick ? slice_from_text(characters[pick - 1]) : SLICE_LITERAL("\0\xff"));
        }
        buf_append_byte(key, 0);
    } else if (kind < 4) {
        const bool negative = kind == 2;
        const size_t step = len > TUPLE_WORD_BYTES ? TUPLE_WORD_BYTES + 1 : len;
        buf_append_byte(key, (uint8_t)(negative ? TUPLE_CODE_ZERO - step : TUPLE_CODE_ZERO + step));
        if (len > TUPLE_WORD_BYTES) buf_append_byte(key, (uint8_t)(negative ? ~len : len));
        buf_append_byte(key, (uint8_t)prng_between(prng, 1, 254));
        append_random(key, prng, len - 1);
    } else if (kind < 6) {
        buf_append_byte(key, kind == 4 ? TUPLE_CODE_FLOAT : TUPLE_CODE_DOUBLE);
        buf_append_byte(key, (uint8_t)prng_between(prng, 1, 254));
        append_random(key, prng, kind == 4 ? 3 : 7);
    } else if (kind == 6) {
        buf_append_byte(key, TUPLE_CODE_UUID);
        append_random(key, prng, TUPLE_UUID_BYTES);
    } else if (kind == 7) {
        buf_append(key, len % 2 ? SLICE_LITERAL("\x27\x14") : slice_make("\0\xff", *depth ? 2 : 1));
    } else {
        const bool closes = *depth > 0 && len % 2;
        buf_append_byte(key, closes ? 0 : TUPLE_CODE_NESTED);
        *depth = closes ? *depth - 1 : *depth + 1;
    }
}

static void make_tuple(struct buf *key, struct prng *prng) {
    size_t depth = 0;
    for (uint64_t count = prng_between(prng, 1, 6); count > 0; count--)
        append_element(key, prng, &depth);
    for (; depth > 0; depth--)
        buf_append_byte(key, 0);
}

static void expect_read_back(struct key_form form, struct slice key, bool is_tuple, uint64_t seed) {
    struct buf text = {0};
    struct buf again = {0};
    struct buf problem = {0};
    kv_append_key(&text, key, form);
    const bool is_read = key_form_parse(form, slice_from_buf(&text), &again, &problem);
    if (!is_read || !slice_equal(slice_from_buf(&again), key) || (is_tuple && text.data[0] != '('))
        cr_assert_fail("seed %d: %s %s", (int)seed, buf_text(&text), buf_text(&problem));
    buf_done(&text);
    buf_done(&again);
}

Test(key_form, what_is_printed_reads_back) {
    for (uint64_t seed = 0; seed < seeds_of(5000); seed++) {
        struct prng prng;
        struct buf key = {0};
        prng_init(&prng, seed);
        make_tuple(&key, &prng);
        expect_read_back(TUPLE, slice_from_buf(&key), true, seed);
        /* As the bounds of ranges are. */
        key.len = (size_t)prng_between(&prng, 1, key.len);
        append_random(&key, &prng, (size_t)prng_below(&prng, 3));
        expect_read_back(TUPLE, slice_from_buf(&key), false, seed);
        expect_read_back(ESCAPED, slice_from_buf(&key), false, seed);
        expect_read_back((struct key_form){.hex = true}, slice_from_buf(&key), false, seed);
        buf_done(&key);
    }
}
