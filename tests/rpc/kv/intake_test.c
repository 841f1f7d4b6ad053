/* However a pipe's messages are cut, all of their bytes are taken, in order and in slices. */
#include <criterion/criterion.h>

#include "base/codec.h"
#include "base/prng.h"
#include "rpc/kv/intake.h"

struct source {
    struct kv_parked parked;
    struct buf sent, taken;
    size_t largest;
    bool held;
};

static struct rpc_loop *loop;
static struct kv_intake intake;
static struct source sources[2];

static void take(struct kv_parked *parked, struct slice calls, uint64_t waited_us) {
    struct source *source = CONTAINER_OF(parked, struct source, parked);
    buf_append(&source->taken, calls);
    if (calls.len > source->largest) source->largest = calls.len;
}

static void hold(struct kv_parked *parked, bool held) {
    struct source *source = CONTAINER_OF(parked, struct source, parked);
    cr_assert_neq(source->held, held);
    source->held = held;
}

static void start(void) {
    loop = rpc_loop_new();
    kv_intake_init(&intake, loop, take, hold);
}

static void end(void) {
    kv_intake_done(&intake);
    rpc_loop_free(loop);
    for (uint32_t i = 0; i < 2; i++) {
        buf_done(&sources[i].sent);
        buf_done(&sources[i].taken);
    }
}

TestSuite(rpc_intake, .init = start, .fini = end, .timeout = 120);

#define CALL_BYTES 6U

/* With `noise`, one byte of the message is overwritten. */
static void send_calls(struct source *source, uint32_t count, struct prng *noise) {
    struct buf message = {0};
    for (uint32_t i = 0; i < count; i++) {
        encode_u8(&message, 0x0a);
        encode_bytes(&message, slice_make(&i, sizeof(i)));
    }
    if (noise && count > 0)
        message.data[prng_below(noise, message.len)] = (uint8_t)prng_next(noise);
    buf_append(&source->sent, slice_from_buf(&message));
    kv_intake_add(&intake, &source->parked, slice_from_buf(&message));
    buf_done(&message);
}

static void expect_all_taken(const struct source *source) {
    while (source->held)
        rpc_loop_pause(loop, 100);
    cr_assert(slice_equal(slice_from_buf(&source->taken), slice_from_buf(&source->sent)));
}

Test(rpc_intake, a_burst_is_taken_in_slices_and_keeps_no_other_pipe_waiting) {
    send_calls(&sources[0], 100 * KV_INTAKE_SLICE_CALLS, NULL);
    send_calls(&sources[1], KV_INTAKE_FIRST_SLICE_CALLS, NULL);
    cr_assert(sources[0].held && !sources[1].held);
    send_calls(&sources[0], 1, NULL);
    expect_all_taken(&sources[1]);
    expect_all_taken(&sources[0]);
    cr_assert_eq(sources[0].largest, (size_t)KV_INTAKE_SLICE_CALLS * CALL_BYTES);
}

Test(rpc_intake, the_calls_of_a_closed_pipe_are_dropped) {
    send_calls(&sources[0], 2 * KV_INTAKE_FIRST_SLICE_CALLS, NULL);
    kv_intake_drop(&intake, &sources[0].parked);
    rpc_loop_pause(loop, 1);
    cr_assert(!sources[0].held && sources[0].taken.len == sources[0].sent.len / 2);
}

Test(rpc_intake, damaged_messages_reach_the_decoder_unchanged) {
    struct prng prng;
    prng_init(&prng, 1);
    for (uint32_t round = 0; round < 100; round++) {
        for (uint32_t i = 0; i < 3; i++)
            send_calls(&sources[prng_below(&prng, 2)], (uint32_t)prng_below(&prng, 1000), &prng);
        expect_all_taken(&sources[0]);
        expect_all_taken(&sources[1]);
    }
}
