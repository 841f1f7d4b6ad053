#include "rpc/activity/client.h"

#include "base/assert.h"
#include "base/numbers.h"
#include "flotilla/v1/activity.pb-c.h"
#include "rpc/activity/names.h"
#include "rpc/activity/service.h"
#include "rpc/grpc/message.h"

static void call(struct rpc_activity_asker *asker, const char *method,
                 const ProtobufCMessage *request, rpc_response_fn *answered) {
    const struct rpc_call_options options = {.timeout_us = asker->timeout_us,
                                             .retry_slow_connect = true};
    rpc_client_call_message(asker->client, method, request, &options, answered, asker);
}

static struct rpc_activity_listed read_activity(const Flotilla__V1__OpenActivity *from) {
    struct rpc_activity_listed activity = {
        .id = from->id,
        .kind = from->holds_lock ? RPC_ACTIVITY_HELD_LOCK : (enum rpc_activity_kind)from->kind,
        .state = (enum rpc_activity_state)from->state,
        .roams = from->roams,
        .client = rpc_caller_from_proto(from->client),
        .age_us = from->age_us,
        .idle_us = from->idle_us,
        .version = from->version,
        .key_count = from->key_count,
        .shown_count = (uint32_t)min_u64(from->n_keys, RPC_ACTIVITY_KEYS_MAX)};
    for (uint32_t i = 0; i < activity.shown_count; i++)
        activity.keys[i] = (struct rpc_activity_key){rpc_slice_from_bytes(from->keys[i]->start),
                                                     rpc_slice_from_bytes(from->keys[i]->end),
                                                     from->keys[i]->is_interval};
    return activity;
}

static void on_page(void *ctx, const struct rpc_status *status, struct slice bytes) {
    struct rpc_activity_asker *asker = ctx;
    struct rpc_status seen = *status;
    struct arena arena = {0};
    const Flotilla__V1__ListActivityResponse *page = rpc_response_unpack(
        &seen, &arena, &flotilla__v1__list_activity_response__descriptor, bytes);
    for (size_t i = 0; page && i < page->n_activities; i++) {
        const struct rpc_activity_listed activity = read_activity(page->activities[i]);
        asker->listed(asker->ctx, &activity);
    }
    if (page && page->more) {
        Flotilla__V1__ListActivityRequest request = FLOTILLA__V1__LIST_ACTIVITY_REQUEST__INIT;
        request.part = page->part;
        request.from_id = page->from_id;
        call(asker, RPC_ACTIVITY_METHOD("List"), &request.base, on_page);
    } else {
        asker->done(asker->ctx, &seen);
    }
    arena_done(&arena);
}

void rpc_activity_list(struct rpc_activity_asker *asker) {
    const Flotilla__V1__ListActivityRequest request = FLOTILLA__V1__LIST_ACTIVITY_REQUEST__INIT;
    call(asker, RPC_ACTIVITY_METHOD("List"), &request.base, on_page);
}

static void on_ended(void *ctx, const struct rpc_status *status, struct slice bytes) {
    const struct rpc_activity_asker *asker = ctx;
    struct rpc_status seen = *status;
    struct arena arena = {0};
    const Flotilla__V1__EndActivityResponse *response =
        rpc_response_unpack(&seen, &arena, &flotilla__v1__end_activity_response__descriptor, bytes);
    for (size_t i = 0; response && i < response->n_ended; i++)
        asker->ended(asker->ctx, response->ended[i], false);
    for (size_t i = 0; response && i < response->n_committing; i++)
        asker->ended(asker->ctx, response->committing[i], true);
    asker->done(asker->ctx, &seen);
    arena_done(&arena);
}

void rpc_activity_ask_to_end(struct rpc_activity_asker *asker,
                             const struct rpc_activity_target *targets, size_t count) {
    uint64_t ids[RPC_ACTIVITY_ENDS_MAX];
    uint64_t to_refuse[RPC_ACTIVITY_ENDS_MAX];
    Flotilla__V1__EndActivityRequest request = FLOTILLA__V1__END_ACTIVITY_REQUEST__INIT;
    ASSERT_CMP(count, <=, RPC_ACTIVITY_ENDS_MAX);
    request.ids = ids;
    request.to_refuse = to_refuse;
    for (size_t i = 0; i < count; i++) {
        ids[request.n_ids++] = targets[i].id;
        if (targets[i].roams) to_refuse[request.n_to_refuse++] = targets[i].id;
    }
    call(asker, RPC_ACTIVITY_METHOD("End"), &request.base, on_ended);
}
