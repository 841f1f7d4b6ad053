/* Reasons, pauses and the place of advice survive the way from a router to its client. */
#include <criterion/criterion.h>

#include "base/prng.h"
#include "rpc/grpc/trailers.h"
#include "rpc/kv/kv_messages.h"

#define WRITE FLOTILLA__V1__PIPE_CALL__REQUEST_WRITE

Test(kv_reasons, the_proto_has_the_same_names_and_numbers) {
    for (unsigned i = 1; i < flotilla__v1__reason__descriptor.n_values; i++) {
        const ProtobufCEnumValue *value = &flotilla__v1__reason__descriptor.values[i];
        cr_expect_str_eq(value->name + strlen("REASON_"), reason_name((enum reason)value->value));
    }
}

Test(kv_reasons, trailers_are_read_as_they_were_written) {
    struct prng prng;
    prng_init(&prng, 1);
    for (unsigned i = 0; i < 1000; i++) {
        const struct rpc_status sent = {RPC_UNAVAILABLE, SLICE_LITERAL("wrong port: use another"),
                                        (enum reason)(i % (REASON_WRONG_LOGIN + 1)),
                                        (uint32_t)prng_next(&prng) >> (i % 32)};
        struct rpc_trailers trailers;
        grpc_status_code code =
            rpc_trailers_init(&trailers, &sent).data.send_status_from_server.status;
        grpc_metadata_array received = {.count = trailers.count, .metadata = trailers.items};
        const struct rpc_status read = rpc_trailers_read(code, &trailers.text, &received);
        cr_assert_eq(read.reason, sent.reason ? sent.reason : REASON_OTHER);
        cr_assert_eq(read.retry_after_us, sent.retry_after_us);
        rpc_trailers_done(&trailers);
    }
}

static void expect_advice(const Flotilla__V1__PipeReply *message, const char *advice) {
    struct router_reply read;
    kv_reply_from_proto(NULL, WRITE, true, message, &read);
    cr_expect_eq(read.code, ROUTER_TIMEOUT);
    cr_expect_str_eq(message->text + read.advice_offset, advice);
}

Test(kv_reasons, a_reworded_failure_is_understood) {
    struct arena arena = {0};
    const struct router_reply sent = {
        .code = ROUTER_TIMEOUT, .text = SLICE_LITERAL("\xff late; once more"), .advice_offset = 6};
    Flotilla__V1__PipeReply message;
    kv_reply_to_proto(&arena, WRITE, &sent, &message);
    expect_advice(&message, "; once more");
    arena_done(&arena);
}
