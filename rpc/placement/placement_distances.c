/* How far a node is from each member of placement, and how many timestamps it takes. Its heartbeats
 * tell both, so that placement's lead can follow the writers (placement/service/writers.c).
 *
 * The probe is a request for the list of members, which any member answers from memory. A node
 * that takes no timestamps sends none. */
#include "flotilla/v1/member.pb-c.h"
#include "rpc/placement/placement_client_internal.h"

#define PROBE_EVERY_US 500000U
#define PROBE_TIMEOUT_US 2000000U
/* The rate is a moving average over so many probes. */
#define RATE_PROBES 8U
#define RATE_PER_S_MIN 2U

static uint64_t timestamps_per_s(const struct placement_distances *distances) {
    return distances->timestamps * 1000000 / ((uint64_t)RATE_PROBES * PROBE_EVERY_US);
}

static bool is_wanted(const struct placement_client *client) {
    return placement_client_choices(client) > 1 &&
           timestamps_per_s(&client->distances) >= RATE_PER_S_MIN;
}

/* 0: no member of this node's cluster has answered. */
static uint64_t who_answered(const struct placement_client *client, struct slice response) {
    struct arena arena;
    struct slice text;
    ProtobufCMessage *message = NULL;
    uint64_t member_id = 0;
    arena_init(&arena, 0);
    if (placement_client_read(&arena, &flotilla__v1__list_members_response__descriptor, response,
                              &message, &text) == STATUS_OK) {
        const Flotilla__V1__ListMembersResponse *list = (const void *)message;
        if (list->cluster_id == client->identity.cluster_id) member_id = list->self;
    }
    arena_done(&arena);
    return member_id;
}

static void on_answer(void *ctx, const struct rpc_status *status, struct slice response) {
    struct placement_probe *probe = ctx;
    uint64_t now_us = clock_monotonic_us(clock_system());
    uint64_t member_id = status->code == RPC_OK ? who_answered(probe->client, response) : 0;
    if (member_id != probe->member_id) probe->trip = (struct round_trip){0};
    probe->member_id = member_id;
    round_trip_note(&probe->trip, probe->sent_us, now_us);
    probe->sent_us = 0;
}

static void send_probe(struct placement_client *client, uint32_t at) {
    const struct rpc_call_options options = {.timeout_us = PROBE_TIMEOUT_US};
    struct placement_probe *probe = &client->distances.probes[at];
    probe->client = client;
    probe->sent_us = clock_monotonic_us(clock_system());
    rpc_client_call(client->members[at], PLACEMENT_LIST_METHOD, SLICE_EMPTY, &options, on_answer,
                    probe);
}

static void fire(struct rpc_timer *timer) {
    struct placement_client *client = CONTAINER_OF(timer, struct placement_client, distances.timer);
    struct placement_distances *distances = &client->distances;
    for (uint32_t at = 0; at < client->member_count; at++) {
        if (!is_wanted(client) || client->roster.retired[at])
            distances->probes[at].member_id = 0;
        else if (distances->probes[at].sent_us == 0)
            send_probe(client, at);
    }
    distances->timestamps -= (distances->timestamps + RATE_PROBES - 1) / RATE_PROBES;
    rpc_timer_start(client->loop, timer, rpc_loop_now_us(client->loop) + PROBE_EVERY_US);
}

void placement_distances_start(struct placement_client *client) {
    client->distances.timer.fire = fire;
    fire(&client->distances.timer);
}

void placement_distances_done(struct placement_client *client) {
    rpc_timer_stop(client->loop, &client->distances.timer);
}

static uint32_t clamp_u32(uint64_t value) {
    return value > UINT32_MAX ? UINT32_MAX : (uint32_t)value;
}

void placement_distances_report(const struct placement_client *client, struct arena *arena,
                                Flotilla__V1__HeartbeatRequest *request) {
    if (!is_wanted(client)) return;
    request->timestamps_per_s = clamp_u32(timestamps_per_s(&client->distances));
    request->distances =
        ARENA_NEW_ARRAY(arena, Flotilla__V1__MemberDistance *, client->member_count);
    for (uint32_t at = 0; at < client->member_count; at++) {
        const struct placement_probe *probe = &client->distances.probes[at];
        if (probe->member_id == 0) continue;
        Flotilla__V1__MemberDistance *distance = arena_alloc(arena, sizeof(*distance));
        flotilla__v1__member_distance__init(distance);
        distance->member_id = probe->member_id;
        distance->round_trip_us = clamp_u32(probe->trip.least_us);
        request->distances[request->n_distances++] = distance;
    }
}
