#include "rpc/kv/client/cluster_facts.h"

#include "base/numbers.h"
#include "rpc/kv/kv_messages.h"
#include "rpc/link/failover.h"

#define ATTEMPT_US UINT64_C(3000000)
#define PAUSE_US 100000U

struct question {
    struct rpc_failover *servers;
    bool has_ended;                /* the attempt */
    struct kv_cluster_facts facts; /* version 0: they are not known yet */
    enum rpc_failover_verdict verdict;
};

static void on_answer(void *ctx, const struct rpc_status *ended, struct slice bytes) {
    struct question *question = ctx;
    struct rpc_status status = *ended;
    struct arena arena = {0};
    const Flotilla__V1__RoleResponse *role =
        rpc_response_unpack(&status, &arena, &flotilla__v1__role_response__descriptor, bytes);
    question->has_ended = true;
    if (role)
        question->facts = (struct kv_cluster_facts){role->cluster_version, role->reached};
    else
        question->verdict = rpc_failover_end(question->servers, &status);
    arena_done(&arena);
}

enum status kv_ask_cluster_facts(struct rpc_loop *loop, const char *addresses, uint64_t timeout_us,
                                 struct buf *error, struct kv_cluster_facts *ret_facts) {
    struct question question = {rpc_failover_new(loop, addresses, "a router or a node")};
    const uint64_t deadline_us = rpc_loop_now_us(loop) + timeout_us;
    const struct rpc_call_options options = {.timeout_us = max_u64(timeout_us / 2, ATTEMPT_US),
                                             .unexplained = true};
    do {
        if (question.verdict != RPC_FAILOVER_NEXT) rpc_loop_pause(loop, PAUSE_US);
        question.has_ended = false;
        rpc_client_call(rpc_failover_begin(question.servers), KV_METHOD("Role"), SLICE_EMPTY,
                        &options, on_answer, &question);
        rpc_loop_wait(loop, &question.has_ended);
    } while (question.facts.version == 0 && rpc_loop_now_us(loop) < deadline_us);
    if (question.facts.version > 0)
        *ret_facts = question.facts;
    else
        buf_append(error, rpc_failover_reason(question.servers));
    rpc_failover_free(question.servers);
    return question.facts.version > 0 ? STATUS_OK : STATUS_UNAVAILABLE;
}
