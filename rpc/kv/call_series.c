#include "rpc/kv/call_series.h"

#include "base/codec.h"
#include "base/memory.h"
#include "range/protocol/claim_id.h"
#include "rpc/activity/names.h"
#include "rpc/activity/series.h"

#define SCOPE_BLOCK_BYTES 256U

/* A call whose answer its series waits for. */
struct awaited {
    struct rpc_loop *loop;
    enum rpc_series_step step;
    uint64_t id;
    router_done_fn *done;
    void *ctx;
};

uint64_t kv_activity_id_of_attempt(const struct kv_caller *caller, struct slice request_id,
                                   uint64_t age) {
    struct arena arena;
    arena_init(&arena, SCOPE_BLOCK_BYTES);
    const struct range_claim claim = {
        .request_id = kv_request_ids_scope(caller, request_id, &arena), .age = age};
    const struct range_claim_id id = range_claim_id_of(&claim);
    arena_done(&arena);
    return rpc_activity_id_of_txn(slice_make(id.words, sizeof(id.words)));
}

/* ---- which series a call belongs to ---- */

static uint64_t checksum_of_request(const struct kv_caller *caller, struct slice request_id) {
    return checksum64_seeded(request_id, checksum64(caller->user));
}

/* The first page of a scan takes its snapshot, so a scan of one page is no series. */
static bool read_page(const struct kv_caller *caller, const struct router_request *scan,
                      struct rpc_series_call *call) {
    if (scan->read_mode != RANGE_READ_AT || scan->at == 0 || scan->at == RANGE_AT_NOW) return false;
    const struct slice goal = scan->reverse ? scan->start : scan->end;
    call->step = RPC_SERIES_PAGE;
    call->id = checksum64_seeded(goal, checksum64_seeded(caller->user, scan->at));
    rpc_activity_view_add(&call->view, (struct rpc_activity_key){scan->start, scan->end, true});
    return true;
}

static enum rpc_series_step step_of(const struct range_claim *claim) {
    if (claim->action == RANGE_CLAIM_ACQUIRE) return RPC_SERIES_ACQUIRE;
    if (claim->action == RANGE_CLAIM_RELEASE) return RPC_SERIES_RELEASE;
    bool is_idle = claim->action == RANGE_CLAIM_RENEW && claim->holds_others;
    return is_idle ? RPC_SERIES_RENEW : RPC_SERIES_RENEW_BUSY;
}

static bool read_claim(const struct kv_caller *caller, const struct router_request *request,
                       struct rpc_series_call *call) {
    const struct range_claim *claim = request->claim;
    if (!range_claim_is_sound(claim)) return false; /* the router refuses it */
    call->step = step_of(claim);
    call->id = kv_activity_id_of_attempt(caller, claim->request_id, claim->age);
    call->request_id = checksum_of_request(caller, claim->request_id);
    if (request->op == ROUTER_SCAN)
        rpc_activity_view_add(&call->view,
                              (struct rpc_activity_key){request->start, request->end, true});
    for (uint32_t i = 0; i < request->key_count; i++)
        rpc_activity_view_add(&call->view, (struct rpc_activity_key){request->keys[i]});
    return true;
}

static bool read_commit(const struct kv_caller *caller, const struct router_request *write,
                        struct rpc_series_call *call) {
    const struct slice request_id = write->command->request_id;
    call->step = RPC_SERIES_COMMIT;
    call->request_id = checksum_of_request(caller, request_id);
    if (write->claim_age > 0)
        call->id = kv_activity_id_of_attempt(caller, request_id, write->claim_age);
    return true;
}

static bool may_belong(const struct router_request *request) {
    if (request->op == ROUTER_WRITE) return txn_command_is_attempt(request->command);
    return request->op == ROUTER_SCAN || request->claim != NULL;
}

static bool read_call(const struct kv_caller *caller, const struct router_request *request,
                      struct rpc_series_call *call) {
    call->client = account_caller(caller->call ? rpc_call_account(caller->call)
                                               : rpc_stream_account(caller->stream));
    if (request->claim) return read_claim(caller, request, call);
    if (request->op == ROUTER_SCAN) return read_page(caller, request, call);
    return read_commit(caller, request, call);
}

/* ---- its way ---- */

static void on_released(void *ctx, const struct router_reply *reply) {
    /* What is lost is made up for by the next renewal, or by the time to live. */
}

/* A renewal names all keys that its transaction holds, so it serves to release them. */
static void refuse(const struct kv_caller *caller, const struct router_request *request,
                   enum reason reason, struct awaited client) {
    if (request->claim) {
        struct range_claim claim = *request->claim;
        struct router_request release = *request;
        claim.action = RANGE_CLAIM_RELEASE;
        claim.then_read = claim.is_turn = claim.only_tries = false;
        release.claim = &claim;
        kv_access_submit(caller, &release, on_released, NULL);
    }
    const char *text = rpc_activity_end_text(
        client.step == RPC_SERIES_PAGE ? RPC_ACTIVITY_SCAN : RPC_ACTIVITY_TRANSACTION, reason);
    client.done(client.ctx, &(struct router_reply){.code = ROUTER_INVALID,
                                                   .reason = reason,
                                                   .text = slice_from_text(text)});
}

static bool is_last(enum rpc_series_step step, const struct router_reply *reply) {
    if (step == RPC_SERIES_COMMIT) return true;
    if (reply->code == ROUTER_OK) return step == RPC_SERIES_PAGE && !reply->more;
    return reply->code == ROUTER_INVALID || reply->code == ROUTER_DENIED;
}

static enum rpc_series_answer answer_of(enum rpc_series_step step,
                                        const struct router_reply *reply) {
    if (step == RPC_SERIES_COMMIT &&
        (reply->code == ROUTER_UNKNOWN ||
         (reply->code == ROUTER_OK && reply->outcome->result == TXN_DONE)))
        return RPC_SERIES_MAY_HAVE_COMMITTED;
    return is_last(step, reply) ? RPC_SERIES_OVER : RPC_SERIES_GOES_ON;
}

static void on_answer(void *ctx, const struct router_reply *reply) {
    const struct awaited awaited = *(struct awaited *)ctx;
    memory_free(ctx);
    rpc_series_answered(awaited.loop, awaited.id, answer_of(awaited.step, reply));
    awaited.done(awaited.ctx, reply);
}

static bool is_awaited(const struct rpc_series_call *call) {
    return call->id != 0 && (call->step == RPC_SERIES_PAGE || call->step == RPC_SERIES_ACQUIRE ||
                             call->step == RPC_SERIES_COMMIT);
}

static void submit_step(const struct kv_caller *caller, const struct router_request *request,
                        router_done_fn *done, void *ctx) {
    struct rpc_loop *loop = caller->backend->loop;
    struct rpc_series_call call = {0};
    const bool belongs = read_call(caller, request, &call);
    const enum reason reason = belongs ? rpc_series_admit(loop, &call) : REASON_NONE;
    const struct awaited client = {loop, call.step, call.id, done, ctx};
    if (reason != REASON_NONE) {
        refuse(caller, request, reason, client);
    } else if (belongs && is_awaited(&call)) {
        struct awaited *awaited = MEMORY_NEW(struct awaited);
        *awaited = client;
        kv_access_submit(caller, request, on_answer, awaited);
    } else {
        kv_access_submit(caller, request, done, ctx);
    }
}

void kv_series_submit(const struct kv_caller *caller, const struct router_request *request,
                      router_done_fn *done, void *ctx) {
    if (may_belong(request))
        submit_step(caller, request, done, ctx);
    else
        kv_access_submit(caller, request, done, ctx);
}
