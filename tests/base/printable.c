#include "base/printable.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#include "base/json.h"
#include "base/prng.h"
#include "base/table.h"

#define ROUNDS 2000
#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static const char *const texts[] = {"a b", "Zürich", "東京", "שלום", "🚢", "\""};
/* Escape, return, line feed, DEL, CSI, an override and an isolate with their ends, and a tag. */
static const char *const controls[] = {"\x1b",
                                       "\r",
                                       "\n",
                                       "\x7f",
                                       "\xc2\x9b",
                                       "\xe2\x80\xae\xe2\x80\xac",
                                       "\xe2\x81\xa6\xe2\x81\xa9",
                                       "\xf3\xa0\x81\x81"};

/* Without backslashes, so that every one in the result begins an escape. */
static struct buf random_bytes(struct prng *prng, bool is_utf8) {
    struct buf bytes = {0};
    for (uint64_t left = prng_below(prng, 12); left > 0; left--) {
        uint64_t kind = prng_below(prng, is_utf8 ? 2 : 4);
        uint8_t byte = (uint8_t)prng_next(prng);
        if (kind == 0) buf_printf(&bytes, "%s", texts[byte % COUNT(texts)]);
        if (kind == 1) buf_printf(&bytes, "%s", controls[byte % COUNT(controls)]);
        if (kind > 1 && byte != '\\') buf_append_byte(&bytes, byte);
    }
    return bytes;
}

static bool is_harmless(struct buf *shown) {
    for (size_t i = 0; i < shown->len; i++)
        if (shown->data[i] < ' ') return false;
    for (size_t i = 0; i < COUNT(controls); i++)
        if (memmem(buf_text(shown), shown->len, controls[i], strnlen(controls[i], 3))) return false;
    return json_is_text(slice_from_buf(shown));
}

static bool stands_for(const char *shown, struct slice bytes) {
    for (size_t i = 0; i < bytes.len; i++) {
        bool escaped = shown[0] == '\\';
        long byte = escaped ? strtol((char[]){shown[2], shown[3], 0}, NULL, 16) : (uint8_t)shown[0];
        if (!shown[0] || byte != bytes.data[i]) return false;
        shown += escaped ? 4 : 1;
    }
    return !shown[0];
}

static bool stays(struct slice text) {
    struct buf shown = {0};
    printable_append(&shown, text);
    bool same = slice_equal(slice_from_buf(&shown), text);
    buf_done(&shown);
    return same;
}

/* People read their keys in their own script. */
Test(printable, text_stays_text) {
    for (size_t i = 0; i < COUNT(texts); i++)
        cr_expect(stays(slice_from_text(texts[i])), "%s", texts[i]);
}

/* A report keeps its layout, and cannot overwrite a line. */
Test(printable, lines_keep_only_feeds_and_tabs) {
    struct buf shown = {0};
    printable_append_lines(&shown, SLICE_LITERAL("a\tb\r\n\0\xc3"));
    cr_expect_str_eq(buf_text(&shown), "a\tb\\x0d\n\\x00\\xc3");
    buf_done(&shown);
}

/* No byte acts on the terminal or is lost, and a text may pass several layers. */
Test(printable, any_bytes_become_harmless_once) {
    struct prng prng;
    prng_init(&prng, 1);
    for (int round = 0; round < ROUNDS; round++) {
        struct buf bytes = random_bytes(&prng, false);
        struct buf shown = {0};
        printable_append(&shown, slice_from_buf(&bytes));
        bool sound = is_harmless(&shown) && stays(slice_from_buf(&shown)) &&
                     stands_for(buf_text(&shown), slice_from_buf(&bytes));
        cr_assert(sound, "round %d", round);
        buf_done(&bytes);
        buf_done(&shown);
    }
}

/* A program that reads JSON through a terminal gets the same values. */
Test(printable, json_keeps_its_meaning) {
    struct prng prng;
    prng_init(&prng, 2);
    for (int round = 0; round < ROUNDS; round++) {
        struct buf text = random_bytes(&prng, true);
        struct buf json = {0};
        struct buf shown = {0};
        json_print_take(&json, cJSON_CreateString(buf_text(&text)));
        printable_append_json(&shown, slice_from_buf(&json));
        cJSON *parsed = cJSON_Parse(buf_text(&shown));
        bool same = parsed && strcmp(parsed->valuestring, buf_text(&text)) == 0;
        cr_assert(same && is_harmless(&shown), "round %d", round);
        cJSON_Delete(parsed);
        buf_done(&text);
        buf_done(&json);
        buf_done(&shown);
    }
}

/* Ids of ledgers are checked with this, so every release of the library must accept the same. */
Test(printable, decodes_just_the_shortest_forms_of_scalar_values) {
    static const char *const wrong[] = {
        "\x80",      "\xc1\xbf",         "\xe0\x9f\xbf",     "\xed\xa0\x80",    "\xe2\x82",
        "\xe2\x82z", "\xf0\x8f\xbf\xbf", "\xf4\x90\x80\x80", "\xf5\x80\x80\x80"};
    uint32_t code_point = 0;
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++)
        cr_expect_eq(slice_decode_utf8(slice_from_text(wrong[i]), &code_point), 0, "form %zu", i);
    cr_expect(slice_decode_utf8(SLICE_LITERAL("\xef\xbf\xbf"), &code_point) == 3 &&
              code_point == 0xffff);
    cr_expect(slice_decode_utf8(SLICE_LITERAL("\xf4\x8f\xbf\xbf"), &code_point) == 4 &&
              code_point == 0x10ffff);
}

Test(printable, a_table_shows_letters_but_nothing_that_combines_hides_or_reorders) {
    struct buf shown = {0};
    table_quote(SLICE_LITERAL("é£Яაカ・漢한|\u0301\u05d0\u1161\u3164\u00ad\U0001f600"), &shown);
    cr_expect_str_eq(buf_text(&shown), "\"é£Яაカ・漢한|\\xcc\\x81\\xd7\\x90\\xe1\\x85\\xa1"
                                       "\\xe3\\x85\\xa4\\xc2\\xad\\xf0\\x9f\\x98\\x80\"");
    buf_done(&shown);
}
