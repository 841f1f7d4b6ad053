#include "etcd/json/codec.h"

#include <criterion/criterion.h>
#include <inttypes.h>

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

/* A mistake must not turn into another key or lease. */
Test(etcd_json, mistakes_are_refused_by_name) {
    static const char *const cases[][2] = {
        {"{\"key\": \"foo\"}", "key must be a string in base64"},
        {"{\"key\": \"Y=Q=\"}", "base64"},
        {"{\"key\": \"YWJj\\u0000\"}", "NUL"},
        {"{\"lease\": 9223372036854775808}", "lease must be an integer"},
        {"{\"lease\": 1.5}", "integer"},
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
