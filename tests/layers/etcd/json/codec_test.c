#include "layers/etcd/json/codec.h"

#include <criterion/criterion.h>
#include <inttypes.h>
#include <stdlib.h>

#include "base/prng.h"
#include "etcd/kv.pb-c.h"

#define PUT (&etcdserverpb__put_request__descriptor)

static void expect_wire(struct buf *text, struct slice expected) {
    struct buf wire = {0};
    struct buf error = {0};
    cr_assert_eq(etcd_json_parse(PUT, slice_from_buf(text), &wire, &error), STATUS_OK);
    cr_assert(slice_equal(slice_from_buf(&wire), expected), "%s", buf_text(text));
    buf_done(&wire);
    buf_done(text);
}

/* Any bytes and any 64 bits come back as protobuf-c encodes them, from bare numbers too. */
Test(etcd_json, random_puts_survive_a_round_trip) {
    struct prng prng;
    prng_init(&prng, 1);
    for (int round = 0; round < 1000; round++) {
        uint8_t packed[64];
        struct buf text = {0};
        Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
        put.lease = (int64_t)prng_next(&prng);
        put.prev_kv = true;
        buf_printf(&text, "{\"prevKv\": true, \"new\": [1], \"lease\": %" PRId64 "}\r\n",
                   put.lease);
        expect_wire(&text, slice_make(packed, protobuf_c_message_pack(&put.base, packed)));

        uint64_t key = prng_next(&prng);
        put.key = (ProtobufCBinaryData){prng_below(&prng, sizeof(key) + 1), (uint8_t *)&key};
        struct slice wire = slice_make(packed, protobuf_c_message_pack(&put.base, packed));
        cJSON *object = json_object();
        cr_assert_eq(etcd_json_render(PUT, wire, object), STATUS_OK);
        json_print_take(&text, object);
        expect_wire(&text, wire);
    }
}

Test(etcd_json, an_escaped_backslash_begins_no_escape) {
    struct buf text = {0};
    buf_printf(&text, "{\"new\": \"\\\\u0000\", \"lease\": 1}");
    expect_wire(&text, SLICE_LITERAL("\x18\x01"));
}

/* A mistake must not turn into another key or lease. */
Test(etcd_json, mistakes_are_refused_by_name) {
    static const char *const cases[][2] = {
        {"{\"key\": \"foo\"}", "key must be a string in base64"},
        {"{\"key\": \"Y=Q=\"}", "base64"},
        {"{\"key\": \"YWJj\\u0000\"}", "NUL"},
        {"{\"key\": \"YWJj\\uZZZZ\"}", "four hexadecimal digits"},
        {"{\"lease\": 9223372036854775808}", "lease must be an integer"},
        {"{\"lease\": 1.5}", "integer"},
        {"{\"lease\": 1.2834567890123e+14}", "all its digits"},
        {"{\"prev_kv\": \"yes\"}", "true or false"},
        {"{\"key\": \"\\", "not valid JSON"},
        {"{} {}", "not valid JSON"},
        {"[]", "must be an object"},
        {"[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[", "levels"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct buf wire = {0};
        struct buf error = {0};
        cr_assert_eq(etcd_json_parse(PUT, slice_from_text(cases[i][0]), &wire, &error),
                     STATUS_INVALID);
        cr_assert(strstr(buf_text(&error), cases[i][1]), "%s: %s", cases[i][0], buf_text(&error));
        buf_done(&wire);
        buf_done(&error);
    }
}

/* -1: it is refused. */
static int64_t start_of_watch(const char *number) {
    struct buf text = {0};
    struct buf wire = {0};
    struct buf error = {0};
    int64_t start = -1;
    buf_printf(&text, "{\"start_revision\": %s}", number);
    if (etcd_json_parse(&etcdserverpb__watch_create_request__descriptor, slice_from_buf(&text),
                        &wire, &error) == STATUS_OK) {
        Etcdserverpb__WatchCreateRequest *request =
            etcdserverpb__watch_create_request__unpack(NULL, wire.len, wire.data);
        start = request->start_revision;
        etcdserverpb__watch_create_request__free_unpacked(request, NULL);
    }
    buf_done(&text);
    buf_done(&wire);
    buf_done(&error);
    return start;
}

static double as_lua_sends(int64_t revision, struct buf *text) {
    text->len = 0;
    buf_printf(text, "%.14g", (double)revision);
    return strtod(buf_text(text), NULL);
}

/* No event is lost, and no more are repeated than the rounding makes necessary. */
Test(etcd_json, a_rounded_watch_starts_at_the_lowest_revision_that_it_may_mean) {
    static const int64_t powers[] = {INT64_C(100000000000000), INT64_C(1000000000000000)};
    struct prng prng;
    struct buf text = {0};
    prng_init(&prng, 2);
    for (int round = 0; round < 20000; round++) {
        int64_t meant = round < 800 ? powers[round % 2] + round / 2 - 200
                                    : 2 + (int64_t)prng_below(&prng, UINT64_C(1) << 53);
        double sent = as_lua_sends(meant, &text);
        int64_t start = start_of_watch(buf_text(&text));
        cr_assert(start > 0 && start <= meant, "%s", buf_text(&text));
        cr_assert_lt(as_lua_sends(start - 1, &text), sent);
        cr_assert_geq(as_lua_sends(start + 1, &text), sent); /* a tie may round either way */
    }
    buf_done(&text);
    cr_assert_eq(start_of_watch("1.2e+14"), INT64_C(119999999999995));
    cr_assert_eq(start_of_watch("1.23456789012345E14"), INT64_C(123456789012345));
    cr_assert_eq(start_of_watch("1e3"), 1000);
    static const char *const wrong[] = {
        "1.5", "1.55e1", "1e", "1e-3", "-1e14", "1e19", "1e+14e", "1.00000000000000000000001e17"};
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++)
        cr_assert_eq(start_of_watch(wrong[i]), -1, "%s", wrong[i]);
}
