#include "rpc/kv/intake.h"

#include "base/assert.h"
#include "base/codec.h"

#define TAG_OF_CALL 0x0aU /* field 1, with a length */

/* What is not a call is left to the decoder of the whole, and so is all that follows it. */
static struct slice first_slice(struct slice message, uint32_t calls) {
    struct decoder in = decoder_make(message);
    for (uint32_t i = 0; i < calls; i++) {
        if (decode_u8(&in) != TAG_OF_CALL) return message;
        (void)decode_bytes(&in); /* a failure leaves nothing */
    }
    return slice_make(message.data, message.len - decoder_left(&in));
}

void kv_intake_drop(struct kv_intake *intake, struct kv_parked *parked) {
    if (parked->bytes.len == 0) return;
    intake->bytes -= parked->bytes.len;
    list_remove(&parked->in_intake);
    buf_done(&parked->bytes);
    *parked = (struct kv_parked){0};
    intake->hold(parked, false);
}

static void take_next(struct rpc_timer *timer) {
    struct kv_intake *intake = CONTAINER_OF(timer, struct kv_intake, timer);
    struct list_node *first = list_pop_front(&intake->parked);
    if (!first) return;
    list_push_back(&intake->parked, first);
    struct kv_parked *parked = CONTAINER_OF(first, struct kv_parked, in_intake);
    struct slice calls = first_slice(
        slice_make(parked->bytes.data + parked->taken, parked->bytes.len - parked->taken),
        KV_INTAKE_SLICE_CALLS);
    parked->taken += calls.len;
    intake->take(parked, calls, rpc_loop_now_us(intake->loop) - parked->since_us);
    if (parked->taken == parked->bytes.len) kv_intake_drop(intake, parked);
}

static void end_of_turn(struct rpc_turn_hook *hook) {
    struct kv_intake *intake = CONTAINER_OF(hook, struct kv_intake, hook);
    if (!list_empty(&intake->parked))
        rpc_timer_start(intake->loop, &intake->timer, rpc_loop_now_us(intake->loop));
}

void kv_intake_add(struct kv_intake *intake, struct kv_parked *parked, struct slice message) {
    if (parked->bytes.len == 0) {
        bool has_room = intake->bytes + message.len <= KV_INTAKE_BYTES_MAX;
        struct slice calls = has_room ? first_slice(message, KV_INTAKE_FIRST_SLICE_CALLS) : message;
        intake->take(parked, calls, 0);
        if (calls.len == message.len) return;
        message = slice_make(message.data + calls.len, message.len - calls.len);
        parked->since_us = rpc_loop_now_us(intake->loop);
        list_push_back(&intake->parked, &parked->in_intake);
        intake->hold(parked, true);
    }
    buf_append(&parked->bytes, message);
    intake->bytes += message.len;
}

void kv_intake_init(struct kv_intake *intake, struct rpc_loop *loop, kv_intake_take_fn *take,
                    kv_intake_hold_fn *hold) {
    *intake = (struct kv_intake){.loop = loop,
                                 .take = take,
                                 .hold = hold,
                                 .timer.fire = take_next,
                                 .hook.end_of_turn = end_of_turn};
    list_init(&intake->parked);
    rpc_loop_add_hook(loop, &intake->hook);
}

void kv_intake_done(struct kv_intake *intake) {
    ASSERT(list_empty(&intake->parked) && intake->bytes == 0);
    rpc_timer_stop(intake->loop, &intake->timer);
    rpc_loop_remove_hook(intake->loop, &intake->hook);
}
