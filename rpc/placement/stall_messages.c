#include "rpc/placement/stall_messages.h"

void placement_stalls_to_proto(struct arena *arena, const struct stalls *stalls,
                               Flotilla__V1__HeartbeatRequest *request) {
    request->stalls = ARENA_NEW_ARRAY(arena, Flotilla__V1__NodeStall *, STALL_CAUSES);
    for (uint32_t cause = 0; cause < STALL_CAUSES; cause++) {
        const struct stall *stall = &stalls->by_cause[cause];
        if (stall->ms == 0) continue;
        Flotilla__V1__NodeStall *message = arena_alloc(arena, sizeof(*message));
        flotilla__v1__node_stall__init(message);
        message->cause = cause;
        message->ms = stall->ms;
        message->range_id = stall->range_id;
        message->count = stall->count;
        request->stalls[request->n_stalls++] = message;
    }
}

struct stalls placement_stalls_from_proto(const Flotilla__V1__HeartbeatRequest *request) {
    struct stalls stalls = {0};
    for (size_t i = 0; i < request->n_stalls; i++) {
        const Flotilla__V1__NodeStall *from = request->stalls[i];
        stalls_add(
            &stalls, from->cause < STALL_CAUSES ? (enum stall_cause)from->cause : STALL_OTHER,
            (struct stall){.ms = from->ms, .range_id = from->range_id, .count = from->count});
    }
    return stalls;
}
