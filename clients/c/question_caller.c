#include "clients/c/question_caller.h"

#include "base/assert.h"
#include "clients/c/retry.h"
#include "router/span_questions.h"
#include "rpc/link/unary_caller.h"

/* One question, over all its requests. */
struct asking {
    struct library_question_caller *caller;
    struct kv_question question; /* a count goes on at its `start` and `at` */
    uint64_t timeout_us;
    struct buf resume;
    bool has_more;
    bool ended; /* the request that is under way */
    enum router_code code;
    struct router_span_sample sample; /* with a router of its own, */
    const struct router *own;         /* which is this one */
};

static void fail(struct asking *asking, enum router_code code, struct slice text) {
    asking->code = code;
    asking->caller->answer.text = arena_copy(&asking->caller->arena, text);
}

/* Takes an answer, or one page of a count. */
static void take(struct asking *asking, const struct kv_question_answer *part) {
    struct arena *arena = &asking->caller->arena;
    struct library_answer *answer = &asking->caller->answer;
    answer->rows += part->rows;
    answer->bytes = part->bytes;
    answer->version = part->version;
    answer->key_count = part->key_count;
    if (part->key_count > 0) answer->keys = ARENA_NEW_ARRAY(arena, struct slice, part->key_count);
    for (uint32_t i = 0; i < part->key_count; i++)
        answer->keys[i] = arena_copy(arena, part->keys[i]);
    asking->has_more = part->more;
    if (!part->more) return;
    buf_assign(&asking->resume, part->resume);
    asking->question.start = slice_from_buf(&asking->resume);
    asking->question.at = part->version;
}

/* ---- at routers ---- */

static void read_response(struct asking *asking, struct slice bytes) {
    struct arena arena = {0};
    struct buf error = {0};
    const struct kv_question_answer *answer =
        kv_question_unpack(&arena, asking->question.kind, bytes, &error);
    if (answer)
        take(asking, answer);
    else
        fail(asking, ROUTER_UNAVAILABLE, slice_from_buf(&error));
    buf_done(&error);
    arena_done(&arena);
}

static void on_done(void *ctx, const struct rpc_unary_outcome *outcome) {
    struct asking *asking = ctx;
    const struct rpc_status *status = &outcome->status;
    asking->ended = true;
    asking->caller->answer.reason = status->reason;
    if (!outcome->is_final)
        fail(asking, ROUTER_UNAVAILABLE, status->text);
    else if (status->code == RPC_OK)
        read_response(asking, outcome->response);
    else if (status->code == RPC_PERMISSION_DENIED || status->code == RPC_UNAUTHENTICATED)
        fail(asking, ROUTER_DENIED, status->text);
    else
        fail(asking, ROUTER_INVALID, status->text);
}

static void ask_routers(struct asking *asking) {
    struct library_question_caller *caller = asking->caller;
    struct arena arena = {0};
    const struct rpc_unary_call call = {
        .method = kv_question_method(asking->question.kind),
        .request = kv_question_pack(&arena, &asking->question),
        .timeout_us = library_client_interrupted(caller->client) ? 0 : asking->timeout_us,
        .done = on_done,
        .ctx = asking};
    if (!caller->routers) caller->routers = rpc_unary_caller_new(caller->loop, caller->addresses);
    asking->ended = false;
    rpc_unary_caller_submit(caller->routers, &call);
    arena_done(&arena);
    if (!library_client_wait(caller->client, &asking->ended, LIBRARY_FOR_EVER_US))
        rpc_unary_caller_cancel(caller->routers);
    ASSERT(asking->ended);
}

/* ---- with a router of its own, which only flotilla.h has ---- */

static bool samples(const struct asking *asking) {
    return asking->question.kind == KV_QUESTION_ESTIMATE ||
           asking->question.kind == KV_QUESTION_SPLIT_KEYS;
}

static void take_sample(struct asking *asking, const struct router_reply *page) {
    struct router_span_sample *sample = &asking->sample;
    router_span_sample_take(sample, page);
    asking->has_more = !sample->finished;
    if (asking->has_more) return;
    if (asking->question.at_ranges)
        router_span_sample_cut_at_ranges(sample, asking->own, asking->question.parts);
    take(asking, &(struct kv_question_answer){.rows = sample->size.rows,
                                              .bytes = sample->size.bytes,
                                              .key_count = sample->cut_count,
                                              .keys = sample->cuts});
}

static void on_page(void *ctx, const struct router_reply *reply) {
    struct asking *asking = ctx;
    asking->caller->answer.reason = reply->reason;
    if (reply->code != ROUTER_OK)
        fail(asking, reply->code, reply->text);
    else if (samples(asking))
        take_sample(asking, reply);
    else
        take(asking, &(struct kv_question_answer){.rows = reply->count,
                                                  .version = reply->as_of,
                                                  .more = reply->more,
                                                  .resume = reply->resume});
}

static void ask_own_router(struct asking *asking, const struct router *router) {
    const struct kv_question *question = &asking->question;
    asking->own = router;
    struct router_request request = router_current_version_request();
    if (samples(asking))
        request = router_span_sample_next(&asking->sample);
    else if (question->kind == KV_QUESTION_COUNT)
        request = router_count_request(question->start, question->end, question->at);
    library_read(asking->caller->client, &request, asking->timeout_us, on_page, asking);
}

/* ---- either way ---- */

static void see_through(struct asking *asking) {
    do {
        struct library_route *route = library_client_route(asking->caller->client);
        const struct router *own = route ? library_route_router(route) : NULL;
        asking->has_more = false;
        if (!route)
            fail(asking, ROUTER_UNAVAILABLE, SLICE_LITERAL("interrupted"));
        else if (own)
            ask_own_router(asking, own);
        else
            ask_routers(asking);
    } while (asking->code == ROUTER_OK && asking->has_more);
}

enum router_code library_ask(struct library_question_caller *caller,
                             const struct kv_question *question, uint64_t timeout_us) {
    struct asking asking = {.caller = caller, .question = *question, .timeout_us = timeout_us};
    struct arena former = caller->arena;
    struct buf why = {0};
    const uint32_t parts = question->kind == KV_QUESTION_SPLIT_KEYS ? question->parts : 1;
    caller->arena = (struct arena){0};
    caller->answer = (struct library_answer){0};
    if (router_check_parts(parts, &why)) {
        router_span_sample_init(&asking.sample, question->start, question->end,
                                question->at_ranges ? 1 : parts);
        see_through(&asking);
        router_span_sample_done(&asking.sample);
    } else {
        fail(&asking, ROUTER_INVALID, slice_from_buf(&why));
    }
    buf_done(&why);
    buf_done(&asking.resume);
    arena_done(&former);
    return asking.code;
}

void library_question_caller_move(struct library_question_caller *caller, const char *addresses) {
    caller->addresses = addresses;
    if (caller->routers) rpc_unary_caller_move(caller->routers, addresses);
}

void library_question_caller_done(struct library_question_caller *caller) {
    rpc_unary_caller_free(caller->routers);
    arena_done(&caller->arena);
    *caller = (struct library_question_caller){0};
}
