/* The life of a member among the others: its transport, its address book, its announcement.
 *
 * The book is what is replicated, so it is followed after each turn of the driver that changed it.
 * Who has just joined has none, and hears from the leading member first, who dials whomever it
 * knows. So a member says where it is at each start, and again when nobody has led for a while: the
 * answer tells one that was removed meanwhile. One that has applied its own removal stands for no
 * election, and goes on believing in the leader that it had: it sees that it takes no part. */
#include "rpc/placement/member_service.h"

#include "base/assert.h"
#include "base/log.h"
#include "base/memory.h"
#include "placement/state/command.h"
#include "rpc/metrics.h"
#include "rpc/placement/member_internal.h"

/* Many elections; who is unsettled for so long asks whether it still belongs here. */
#define UNSETTLED_US (3u * 1000u * 1000u)
/* Between the rounds of a member that has moved, and waits for the others. */
#define ROUND_PAUSE_US 200000u
#define ROUNDS_PER_COMPLAINT 50u

static uint64_t now_us(const struct member_service *service) {
    return clock_monotonic_us(service->clock);
}

/* ---- the transport ---- */

static void send_frame(void *ctx, uint64_t to_member, struct slice frame) {
    rpc_peers_send(&((struct member_service *)ctx)->peers, to_member, RPC_CHANNEL_RAFT, frame);
}

static enum status take_frame(void *ctx, uint64_t from, enum rpc_channel_kind kind,
                              struct slice frame) {
    struct member_service *service = ctx;
    return placement_driver_message(service->driver, from, frame, now_us(service));
}

/* Raft finds out by the answers that do not come. */
static void unreachable(void *ctx, uint64_t peer) {}

static void open_raft(void *ctx, struct rpc_stream *stream) {
    struct member_service *service = ctx;
    if (service->peers.started)
        rpc_peers_open(&service->peers, RPC_CHANNEL_RAFT, stream);
    else
        rpc_stream_refuse(stream, RPC_UNAVAILABLE, "placement member %lu is starting or stopping",
                          (unsigned long)service->identity.node_id);
}

/* ---- saying where this member is ---- */

static void announced(void *ctx, const struct placement_join_reply *reply) {
    struct member_service *service = ctx;
    service->announcing = false;
    service->unsettled_us = now_us(service);
    if (reply->status != STATUS_OK) service->events.removed(service->events.ctx, reply->text);
}

static void announce(struct member_service *service) {
    const struct placement_join_request request = {
        .cluster_id = service->identity.cluster_id,
        .member_id = service->identity.node_id,
        .uuid = service->uuid,
        .command_version = PLACEMENT_COMMAND_VERSION,
        .address = slice_from_text(service->address),
        .name = slice_from_text(service->name),
    };
    if (service->announcing) return;
    service->announcing = true;
    placement_client_join(service->client, &request, announced, service);
}

/* ---- finding the others ---- */

static void found(void *ctx, uint64_t member_id, const char *address) {
    struct member_service *service = ctx;
    if (!rpc_peers_address(&service->peers, member_id))
        rpc_peers_set(&service->peers, member_id, address, 0);
    placement_client_learn(service->client, slice_from_text(address));
}

static void judge_round(struct member_service *service) {
    const struct member_events *events = &service->events;
    struct buf why = {0};
    enum status status = placement_driver_judge_arrival(service->driver, found, service, &why);
    service->unsettled_us = now_us(service);
    if (status == STATUS_OK) {
        service->admitted = true;
        if (service->peers.started) announce(service);
    } else if (status == STATUS_UNAVAILABLE) {
        if (service->rounds % ROUNDS_PER_COMPLAINT == 0)
            log_warn("placement_waiting", "what=members reason=\"%s\"", buf_text(&why));
        member_round_start(service, ROUND_PAUSE_US, judge_round);
    } else {
        (service->admitted ? events->removed : events->refused)(events->ctx, slice_from_buf(&why));
    }
    if (service->rounds++ == 0 && status != STATUS_MISMATCH) events->checked(events->ctx);
    buf_done(&why);
}

/* ---- following the group ---- */

static const struct placement_member_status *find(const struct placement_member_list *list,
                                                  uint64_t member_id) {
    for (uint32_t i = 0; i < list->count; i++)
        if (list->members[i].member_id == member_id) return &list->members[i];
    return NULL;
}

static void follow_book(struct member_service *service, const struct placement_member_list *list) {
    struct buf address = {0};
    for (uint32_t i = 0; i < list->count; i++) {
        const struct placement_member_status *member = &list->members[i];
        if (member->address.len == 0) continue;
        buf_clear(&address);
        buf_append(&address, member->address);
        /* Until they are started, the peers do not know which id is this member's. */
        if (member->member_id != list->self)
            rpc_peers_set(&service->peers, member->member_id, buf_text(&address), 0);
        placement_client_learn(service->client, member->address);
    }
    for (struct idmap_node *at = NULL; (at = idmap_next(&service->peers.map, at)) != NULL;)
        if (!find(list, at->id)) rpc_peers_remove(&service->peers, at->id);
    buf_done(&address);
}

static void follow_settling(struct member_service *service,
                            const struct placement_member_list *list) {
    const struct placement_member_status *self = find(list, list->self);
    bool settled = list->leader && self && (self->voter || self->learner) &&
                   (self->address.len > 0 || !service->address[0]);
    if (service->settled && !settled) service->unsettled_us = now_us(service);
    service->settled = settled;
}

/* ---- leaving ---- */

static void finish_leaving(struct member_service *service) {
    void (*left)(void *ctx) = service->left;
    if (!left) return;
    service->left = NULL;
    rpc_timer_stop(service->loop, &service->leave_timer);
    left(service->left_ctx);
}

static void leave_timed_out(struct rpc_timer *timer) {
    finish_leaving(CONTAINER_OF(timer, struct member_service, leave_timer));
}

void member_service_leave(struct member_service *service, uint64_t timeout_us,
                          void (*done)(void *ctx), void *ctx) {
    service->left = done;
    service->left_ctx = ctx;
    if (placement_driver_hand_over(service->driver, now_us(service)))
        rpc_timer_start(service->loop, &service->leave_timer,
                        rpc_loop_now_us(service->loop) + timeout_us);
    else
        finish_leaving(service);
}

/* ---- the end of a turn ---- */

/* The founder hears the cluster's id from the first entry of its log. */
static void follow_cluster(struct member_service *service, uint64_t cluster_id) {
    if (!service->identity.cluster_id) service->identity.cluster_id = cluster_id;
    if (service->peers.started || !service->identity.cluster_id) return;
    rpc_server_set_identity(service->server, &service->identity);
    rpc_peers_start(&service->peers, &service->identity);
    announce(service);
}

static void end_of_turn(struct rpc_turn_hook *hook) {
    struct member_service *service = CONTAINER_OF(hook, struct member_service, hook);
    if (!service->admitted) return;
    uint64_t version = placement_driver_members_version(service->driver);
    if (version != service->version || !service->peers.started) {
        struct placement_member_list list;
        placement_driver_members(service->driver, now_us(service), &list);
        service->version = version;
        follow_settling(service, &list);
        follow_book(service, &list);
        follow_cluster(service, list.cluster_id);
        if (list.leader && list.leader != list.self) finish_leaving(service);
    }
    if (!service->settled && service->peers.started &&
        now_us(service) - service->unsettled_us > UNSETTLED_US)
        member_round_start(service, 0, judge_round);
}

/* ---- life ---- */

static const struct rpc_method methods[] = {
    {RPC_METHOD("/flotilla.v1.Member/Raft", RPC_ROLE_PLACEMENT), .open = open_raft,
     .handshake = true, .stream = {.merge = true}},
    {RPC_METHOD("/flotilla.v1.Member/Join", RPC_ROLE_PLACEMENT), .unary = member_serve_join,
     .bytes_max = RPC_SMALL_REQUEST_BYTES_MAX},
    {RPC_METHOD("/flotilla.v1.Member/List", RPC_ROLE_AUTHENTICATED), .unary = member_serve_list,
     .bytes_max = RPC_SMALL_REQUEST_BYTES_MAX},
    {RPC_METHOD("/flotilla.v1.Member/Remove", RPC_ROLE_ADMIN), .unary = member_serve_remove,
     .bytes_max = RPC_SMALL_REQUEST_BYTES_MAX},
    {RPC_METHOD("/flotilla.v1.Member/TransferLead", RPC_ROLE_ADMIN), .unary = member_serve_transfer,
     .bytes_max = RPC_SMALL_REQUEST_BYTES_MAX},
};

struct member_service *member_service_new(struct rpc_loop *loop, struct rpc_server *server,
                                          const struct clock *clock) {
    struct member_service *service = MEMORY_NEW(struct member_service);
    const struct rpc_peers_config config = {
        .loop = loop,
        .noun = "placement member",
        .methods = {[RPC_CHANNEL_RAFT] = "/flotilla.v1.Member/Raft"},
        .dropped = {[RPC_CHANNEL_RAFT] = &metric_rpc_member_frames_dropped_total},
        .frame = take_frame,
        .unreachable = unreachable,
        .ctx = service,
    };
    service->loop = loop;
    service->server = server;
    service->clock = clock;
    service->transport = (struct placement_transport){.ctx = service, .send = send_frame};
    service->hook.end_of_turn = end_of_turn;
    service->leave_timer.fire = leave_timed_out;
    rpc_peers_init(&service->peers, &config);
    rpc_server_add(server, methods, sizeof(methods) / sizeof(methods[0]), service);
    return service;
}

const struct placement_transport *member_service_transport(struct member_service *service) {
    return &service->transport;
}

enum status member_service_start(struct member_service *service, struct placement_driver *driver,
                                 const struct member_self *self, const struct member_events *events,
                                 struct buf *error) {
    ASSERT(!service->driver && self->member_id);
    struct placement_member_list list;
    placement_driver_members(driver, now_us(service), &list);
    /* A member that has a history checks its contacts before it tells them anything. */
    bool joins = !list.cluster_id && self->contacts[0];
    const struct placement_client_config config = {
        .loop = service->loop, .addresses = joins ? self->contacts : self->local};
    enum status status = placement_client_new(&config, error, &service->client);
    if (status) return status;
    placement_client_learn(service->client, slice_from_text(self->address));
    service->cluster_id = list.cluster_id ? list.cluster_id : self->cluster_id;
    placement_client_bind(service->client, &service->cluster_id);
    service->driver = driver;
    service->identity = (struct rpc_identity){.cluster_id = self->cluster_id,
                                              .node_id = self->member_id,
                                              .incarnation = self->incarnation,
                                              .member = true};
    service->uuid = self->uuid;
    service->address = memory_copy_text(self->address);
    service->name = memory_copy_text(self->name);
    service->events = *events;
    member_round_start(service, 0, judge_round);
    service->unsettled_us = now_us(service);
    rpc_loop_add_hook(service->loop, &service->hook);
    return STATUS_OK;
}

void member_service_stop(struct member_service *service) {
    if (!service || !service->driver) return;
    rpc_loop_remove_hook(service->loop, &service->hook);
    rpc_timer_stop(service->loop, &service->leave_timer);
    member_round_stop(service);
    placement_client_free(service->client);
    rpc_peers_stop(&service->peers);
}

void member_service_free(struct member_service *service) {
    if (!service) return;
    rpc_peers_done(&service->peers);
    arena_done(&service->arena);
    memory_free(service->address);
    memory_free(service->name);
    memory_free(service);
}
