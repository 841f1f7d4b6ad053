#include "rpc/node/client_writes.h"

#include <stdio.h>

static Flotilla__V1__SlowClientWrite *slow_to_proto(struct arena *arena,
                                                    struct rpc_slow_write *from, uint64_t now_us) {
    Flotilla__V1__SlowClientWrite *write = arena_alloc(arena, sizeof(*write));
    flotilla__v1__slow_client_write__init(write);
    write->age_us = now_us > from->at_us ? now_us - from->at_us : 0;
    write->total_us = from->total_us;
    write->method = from->method;
    write->kind = from->kind;
    write->outcome = from->outcome;
    write->user = from->caller.user;
    write->address = from->caller.address;
    write->name = from->caller.name;
    return write;
}

Flotilla__V1__ClientWrites *rpc_client_writes_take(struct arena *arena, uint64_t now_us) {
    struct rpc_client_writes *writes = arena_alloc(arena, sizeof(*writes));
    rpc_timing_take_writes(writes);
    Flotilla__V1__ClientWrites *message = arena_alloc(arena, sizeof(*message));
    flotilla__v1__client_writes__init(message);
    message->n_latency = METRIC_HISTOGRAM_BUCKETS;
    message->latency = writes->latency;
    message->n_slow = writes->slow_count;
    message->slow = ARENA_NEW_ARRAY(arena, Flotilla__V1__SlowClientWrite *, RPC_SLOW_WRITES_MAX);
    for (uint32_t i = 0; i < writes->slow_count; i++)
        message->slow[i] = slow_to_proto(arena, &writes->slow[i], now_us);
    return message;
}

static struct rpc_slow_write slow_from_proto(const Flotilla__V1__SlowClientWrite *from,
                                             uint64_t now_us) {
    struct rpc_slow_write write = {
        .at_us = from->age_us < now_us ? now_us - from->age_us : 0,
        .total_us = from->total_us,
        .caller = caller_make(slice_from_text(from->user), slice_from_text(from->address),
                              slice_from_text(from->name)),
    };
    /* A text that is too long is cut. */
    (void)snprintf(write.method, sizeof(write.method), "%s", from->method);
    (void)snprintf(write.kind, sizeof(write.kind), "%s", from->kind);
    (void)snprintf(write.outcome, sizeof(write.outcome), "%s", from->outcome);
    return write;
}

void rpc_client_writes_from_proto(const Flotilla__V1__ClientWrites *from, uint64_t now_us,
                                  struct rpc_client_writes *ret_writes) {
    *ret_writes = (struct rpc_client_writes){0};
    for (size_t i = 0; i < from->n_latency && i < METRIC_HISTOGRAM_BUCKETS; i++)
        ret_writes->latency[i] = from->latency[i];
    for (size_t i = 0; i < from->n_slow && i < RPC_SLOW_WRITES_MAX; i++)
        ret_writes->slow[ret_writes->slow_count++] = slow_from_proto(from->slow[i], now_us);
}
