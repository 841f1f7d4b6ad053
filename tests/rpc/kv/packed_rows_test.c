/* Rows that are packed by hand read as those that protobuf-c packs. */
#include <criterion/criterion.h>

#include "base/prng.h"
#include "rpc/kv/packed_rows.h"
#include "tests/seeds.h"

#define ROWS_MAX 5U

/* Lengths on both sides of the borders of their varints. */
static struct slice some_bytes(struct prng *prng, size_t least) {
    static const uint8_t bytes[16500] = {1, 2, 3};
    static const size_t lengths[] = {0, 100, 16300};
    const size_t length = lengths[prng_below(prng, 3)];
    return slice_make(bytes, least + length + (length > 0 ? prng_below(prng, 100) : 0));
}

static struct slice repacked(struct arena *arena, const ProtobufCMessage *message) {
    uint8_t *bytes = arena_alloc(arena, protobuf_c_message_get_packed_size(message) + 1);
    return slice_make(bytes, protobuf_c_message_pack(message, bytes));
}

static void expect_same(struct arena *arena, const struct buf *packed,
                        const ProtobufCMessage *expected) {
    ProtobufCMessage *found =
        protobuf_c_message_unpack(expected->descriptor, NULL, packed->len, packed->data);
    cr_assert(found && slice_equal(repacked(arena, found), repacked(arena, expected)));
    protobuf_c_message_free_unpacked(found, NULL);
}

static void check_seed(uint64_t seed) {
    struct prng prng;
    struct arena arena = {0};
    struct range_row rows[ROWS_MAX];
    prng_init(&prng, seed);
    const bool scans = seed % 2 == 0;
    struct router_reply reply = {.rows = rows, .as_of = prng_below(&prng, 2) * seed};
    reply.row_count = (uint32_t)prng_below(&prng, ROWS_MAX + 1);
    reply.more = scans && prng_below(&prng, 2) == 0;
    if (reply.more) reply.resume = some_bytes(&prng, 1);
    for (uint32_t i = 0; i < reply.row_count; i++) {
        rows[i] = (struct range_row){.key = some_bytes(&prng, 1)};
        if (!scans && prng_below(&prng, 3) == 0) continue;
        rows[i].value = some_bytes(&prng, 0);
        rows[i].version = UINT64_MAX >> prng_below(&prng, 64);
    }
    const kv_request_case kind =
        scans ? FLOTILLA__V1__PIPE_CALL__REQUEST_SCAN : FLOTILLA__V1__PIPE_CALL__REQUEST_BATCH_GET;
    struct kv_answer answer;
    Flotilla__V1__PipeReply expected;
    kv_answer_init(&answer, &arena, kind, &reply);
    kv_reply_to_proto(&arena, kind, &reply, &expected);
    answer.message.id = expected.id = seed;
    Flotilla__V1__PipeResponse whole = FLOTILLA__V1__PIPE_RESPONSE__INIT;
    whole.n_replies = 1;
    whole.replies = (Flotilla__V1__PipeReply *[]){&expected};

    struct buf packed = {0};
    kv_answer_pack_piped(&answer, &packed);
    cr_assert_eq(packed.len, kv_answer_piped_bytes(&answer));
    expect_same(&arena, &packed, &whole.base);
    buf_clear(&packed);
    kv_answer_pack_response(&answer, &packed);
    expect_same(&arena, &packed, kv_reply_message(&expected));
    buf_done(&packed);
    arena_done(&arena);
}

Test(kv_packed_rows, read_as_those_of_protobuf_c) {
    for (uint64_t seed = 1; seed <= seeds_of(2000); seed++)
        check_seed(seed);
}
