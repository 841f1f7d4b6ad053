/* KeyValue.Count, Estimate, SplitKeys and CurrentVersion. All are scans in the caller's name, with
 * the permissions and rate limits of those. */
#include "base/memory.h"
#include "base/resources/account.h"
#include "router/span_questions.h"
#include "rpc/kv/kv_messages.h"
#include "rpc/kv/service_internal.h"

#define TIMEOUT_US_DEFAULT 5000000U

/* NULL: the call has been refused. */
static const void *unpack(struct rpc_call *call, const ProtobufCMessageDescriptor *descriptor,
                          struct slice bytes, struct arena *arena) {
    struct buf error = {0};
    ProtobufCMessage *message = NULL;
    if (rpc_message_unpack_request(arena, descriptor, bytes, &error, &message) != STATUS_OK) {
        rpc_call_fail(call, RPC_INVALID_ARGUMENT, "%s", buf_text(&error));
        message = NULL;
    }
    buf_done(&error);
    return message;
}

static void fail(struct rpc_call *call, const struct router_reply *reply) {
    struct arena arena = {0};
    Flotilla__V1__PipeReply told = FLOTILLA__V1__PIPE_REPLY__INIT;
    kv_reply_to_proto(&arena, FLOTILLA__V1__PIPE_CALL__REQUEST_SCAN, reply, &told);
    kv_call_fail(call, &told);
    arena_done(&arena);
}

static uint64_t deadline_of(const struct kv_backend *backend, const struct rpc_call *call) {
    const uint64_t timeout_us = kv_call_timeout_us(call);
    return rpc_loop_now_us(backend->loop) + (timeout_us > 0 ? timeout_us : TIMEOUT_US_DEFAULT);
}

/* ---- Count ---- */

static void on_counted(void *ctx, const struct router_reply *reply) {
    if (reply->code != ROUTER_OK) {
        fail(ctx, reply);
        return;
    }
    Flotilla__V1__CountResponse response = FLOTILLA__V1__COUNT_RESPONSE__INIT;
    response.count = reply->count;
    response.as_of = reply->as_of;
    response.more = reply->more;
    if (reply->more) response.resume = rpc_bytes_from_slice(reply->resume);
    rpc_call_reply_message(ctx, &response.base);
}

void kv_serve_count(const struct kv_backend *backend, struct rpc_call *call, struct slice bytes) {
    struct arena arena = {0};
    const Flotilla__V1__CountRequest *asked =
        unpack(call, &flotilla__v1__count_request__descriptor, bytes, &arena);
    if (asked) {
        const struct kv_caller caller = kv_caller_of_call(backend, call);
        struct router_request request = router_count_request(
            rpc_slice_from_bytes(asked->start), rpc_slice_from_bytes(asked->end), asked->at);
        request.deadline_us = deadline_of(backend, call);
        kv_access_submit(&caller, &request, on_counted, call);
    }
    arena_done(&arena);
}

/* ---- Estimate and SplitKeys ---- */

struct sample_call {
    struct kv_caller caller;
    struct router_span_sample sample;
    void (*answer)(struct rpc_call *call, const struct router_span_sample *sample);
    uint32_t range_parts; /* not 0: the span is cut at ranges, into at most so many parts */
    uint64_t deadline_us;
    size_t charged_bytes;
    bool answered_once;
};

static void charge(struct sample_call *call, size_t bytes) {
    account_recharge(rpc_call_account(call->caller.call), ACCOUNT_FETCHES, &call->charged_bytes,
                     bytes);
}

static void on_sampled(void *ctx, const struct router_reply *reply);

static void ask_next(struct sample_call *call) {
    struct router_request request = router_span_sample_next(&call->sample);
    request.deadline_us = call->deadline_us;
    request.is_admitted = call->answered_once;
    charge(call, call->sample.held_bytes);
    kv_access_submit(&call->caller, &request, on_sampled, call);
}

static void on_sampled(void *ctx, const struct router_reply *reply) {
    struct sample_call *call = ctx;
    struct rpc_call *rpc = call->caller.call;
    charge(call, 0);
    call->answered_once = true;
    if (reply->code == ROUTER_OK) router_span_sample_take(&call->sample, reply);
    if (reply->code != ROUTER_OK) {
        fail(rpc, reply);
    } else if (call->sample.finished) {
        if (call->range_parts > 0)
            router_span_sample_cut_at_ranges(&call->sample, call->caller.backend->router,
                                             call->range_parts);
        call->answer(rpc, &call->sample);
    } else if (rpc_call_is_cut_off(rpc) ||
               rpc_loop_now_us(call->caller.backend->loop) >= call->deadline_us) {
        rpc_call_fail(rpc, RPC_DEADLINE_EXCEEDED,
                      "the deadline passed before all ranges of the span were sampled; give the "
                      "call more time, or ask about a smaller span");
    } else {
        ask_next(call);
        return;
    }
    router_span_sample_done(&call->sample);
    access_policy_unref(call->caller.policy);
    memory_free(call);
}

/* The caller then begins its sample, sets `answer`, and asks. */
static struct sample_call *sample_call_new(const struct kv_backend *backend, struct rpc_call *rpc) {
    struct sample_call *call = MEMORY_NEW(struct sample_call);
    call->caller = kv_caller_of_call(backend, rpc);
    access_policy_ref(call->caller.policy);
    call->deadline_us = deadline_of(backend, rpc);
    return call;
}

static void answer_estimate(struct rpc_call *call, const struct router_span_sample *sample) {
    Flotilla__V1__EstimateResponse response = FLOTILLA__V1__ESTIMATE_RESPONSE__INIT;
    response.bytes = sample->size.bytes;
    response.rows = sample->size.rows;
    rpc_call_reply_message(call, &response.base);
}

void kv_serve_estimate(const struct kv_backend *backend, struct rpc_call *rpc, struct slice bytes) {
    struct arena arena = {0};
    const Flotilla__V1__EstimateRequest *asked =
        unpack(rpc, &flotilla__v1__estimate_request__descriptor, bytes, &arena);
    if (asked) {
        struct sample_call *call = sample_call_new(backend, rpc);
        call->answer = answer_estimate;
        router_span_sample_init(&call->sample, rpc_slice_from_bytes(asked->start),
                                rpc_slice_from_bytes(asked->end), 1);
        ask_next(call);
    }
    arena_done(&arena);
}

static void answer_split_keys(struct rpc_call *call, const struct router_span_sample *sample) {
    ProtobufCBinaryData keys[ROUTER_SAMPLE_PARTS_MAX];
    Flotilla__V1__SplitKeysResponse response = FLOTILLA__V1__SPLIT_KEYS_RESPONSE__INIT;
    for (uint32_t i = 0; i < sample->cut_count; i++)
        keys[i] = rpc_bytes_from_slice(sample->cuts[i]);
    response.n_keys = sample->cut_count;
    response.keys = keys;
    rpc_call_reply_message(call, &response.base);
}

void kv_serve_split_keys(const struct kv_backend *backend, struct rpc_call *rpc,
                         struct slice bytes) {
    struct arena arena = {0};
    const Flotilla__V1__SplitKeysRequest *asked =
        unpack(rpc, &flotilla__v1__split_keys_request__descriptor, bytes, &arena);
    struct buf error = {0};
    if (asked && !router_check_parts(asked->parts, &error)) {
        rpc_call_fail(rpc, RPC_INVALID_ARGUMENT, "%s", buf_text(&error));
    } else if (asked) {
        struct sample_call *call = sample_call_new(backend, rpc);
        call->answer = answer_split_keys;
        call->range_parts = asked->at_ranges ? asked->parts : 0;
        router_span_sample_init(&call->sample, rpc_slice_from_bytes(asked->start),
                                rpc_slice_from_bytes(asked->end),
                                asked->at_ranges ? 1 : asked->parts);
        ask_next(call);
    }
    buf_done(&error);
    arena_done(&arena);
}

/* ---- CurrentVersion ---- */

static void on_dated(void *ctx, const struct router_reply *reply) {
    if (reply->code != ROUTER_OK) {
        fail(ctx, reply);
        return;
    }
    Flotilla__V1__CurrentVersionResponse response = FLOTILLA__V1__CURRENT_VERSION_RESPONSE__INIT;
    response.version = reply->as_of;
    rpc_call_reply_message(ctx, &response.base);
}

void kv_serve_current_version(const struct kv_backend *backend, struct rpc_call *call,
                              struct slice bytes) {
    struct arena arena = {0};
    if (unpack(call, &flotilla__v1__current_version_request__descriptor, bytes, &arena)) {
        const struct kv_caller caller = kv_caller_of_call(backend, call);
        struct router_request request = router_current_version_request();
        request.deadline_us = deadline_of(backend, call);
        kv_access_submit(&caller, &request, on_dated, call);
    }
    arena_done(&arena);
}
