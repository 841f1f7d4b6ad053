/* What joins and operators ask of placement's members. */
#include <inttypes.h>

#include "base/memory.h"
#include "flotilla/v1/member.pb-c.h"
#include "rpc/placement/member_internal.h"
#include "rpc/placement/placement_messages.h"

/* ---- joining ---- */

struct join_call {
    struct placement_driver *driver;
    struct rpc_call *call;
};

static void joined(void *ctx, const struct placement_join_reply *reply) {
    struct join_call *join = ctx;
    struct arena arena;
    arena_init(&arena, 1024);
    Flotilla__V1__JoinResponse response = FLOTILLA__V1__JOIN_RESPONSE__INIT;
    response.outcome = placement_outcome_of(&arena, join->driver, reply->status, reply->text,
                                            reply->retry_after_ms);
    response.cluster_id = reply->cluster_id;
    response.member_id = reply->member_id;
    rpc_call_reply_message(join->call, &response.base);
    arena_done(&arena);
    memory_free(join);
}

void member_serve_join(void *ctx, struct rpc_call *call, struct slice bytes) {
    struct member_service *service = ctx;
    const Flotilla__V1__JoinRequest *message =
        rpc_call_unpack(call, &service->arena, &flotilla__v1__join_request__descriptor, bytes);
    if (!message) return;
    struct placement_join_request request = {
        .cluster_id = message->cluster_id,
        .member_id = message->member_id,
        .command_version = message->command_version,
        .address = slice_from_text(message->address),
        .name = slice_from_text(message->name),
    };
    /* Any other length leaves the uuid zero, which the driver refuses. */
    if (message->uuid.len == sizeof(request.uuid.bytes))
        memcpy(request.uuid.bytes, message->uuid.data, sizeof(request.uuid.bytes));
    struct join_call *join = MEMORY_NEW(struct join_call);
    *join = (struct join_call){service->driver, call};
    placement_driver_join(service->driver, &request, clock_monotonic_us(service->clock), joined,
                          join);
}

/* ---- who is there ---- */

#define SAME_FATE(name)                                                   \
    _Static_assert((int)PLACEMENT_MEMBER_##name ==                        \
                       (int)FLOTILLA__V1__PLACEMENT_MEMBER__FATE__##name, \
                   "fates are the same numbers on the wire")
SAME_FATE(STAYS);
SAME_FATE(REPLACED);
SAME_FATE(REMOVED);
SAME_FATE(FORCED);

static Flotilla__V1__PlacementMember *member_to_proto(struct arena *arena,
                                                      const struct placement_member_status *from) {
    Flotilla__V1__PlacementMember *to = arena_alloc(arena, sizeof(*to));
    flotilla__v1__placement_member__init(to);
    to->member_id = from->member_id;
    to->address = arena_copy_text(arena, from->address);
    to->name = arena_copy_text(arena, from->name);
    if (from->learner) to->role = FLOTILLA__V1__PLACEMENT_MEMBER__ROLE__LEARNER;
    if (from->voter) to->role = FLOTILLA__V1__PLACEMENT_MEMBER__ROLE__VOTER;
    to->leads = from->leads;
    to->fate = (Flotilla__V1__PlacementMember__Fate)from->fate;
    to->alive = from->alive;
    to->behind_known = from->behind_entries != UINT64_MAX;
    to->behind_entries = to->behind_known ? from->behind_entries : 0;
    to->durable_index = from->durable_index;
    return to;
}

void member_serve_list(void *ctx, struct rpc_call *call, struct slice bytes) {
    struct member_service *service = ctx;
    struct arena *arena = &service->arena;
    if (!rpc_call_unpack(call, &service->arena, &flotilla__v1__list_members_request__descriptor,
                         bytes))
        return;
    struct placement_member_list list;
    placement_driver_members(service->driver, clock_monotonic_us(service->clock), &list);
    Flotilla__V1__ListMembersResponse response = FLOTILLA__V1__LIST_MEMBERS_RESPONSE__INIT;
    response.outcome = placement_outcome_of(arena, service->driver, STATUS_OK, SLICE_EMPTY, 0);
    if (!list.serves) /* somebody else's word counts more */
        response.outcome->leader =
            arena_copy_text(arena, placement_driver_leader_address(service->driver));
    response.cluster_id = list.cluster_id;
    response.self = list.self;
    response.leader = list.leader;
    response.serves = list.serves;
    response.incarnation = list.incarnation;
    response.applied_index = list.applied_index;
    response.moved = list.moved;
    response.n_members = list.count;
    response.members = ARENA_NEW_ARRAY(arena, Flotilla__V1__PlacementMember *, list.count);
    for (uint32_t i = 0; i < list.count; i++) {
        response.members[i] = member_to_proto(arena, &list.members[i]);
        response.members[i]->incarnation =
            rpc_peers_incarnation(&service->peers, list.members[i].member_id);
    }
    rpc_call_reply_message(call, &response.base);
}

/* ---- changes ---- */

struct change_call {
    struct placement_driver *driver;
    struct rpc_call *call;
    const char *action; /* for the audit log */
    uint64_t member_id;
};

static void audit_change(const struct rpc_call *call, const char *action, uint64_t member_id,
                         enum status status) {
    struct buf detail = {0};
    buf_printf(&detail, "member=%" PRIu64 " outcome=%s", member_id, status_name(status));
    rpc_call_audit(call, &(struct audit_event){.kind = AUDIT_ADMIN,
                                               .action = action,
                                               .detail = slice_from_buf(&detail),
                                               .succeeded = status == STATUS_OK});
    buf_done(&detail);
}

static void changed(void *ctx, const struct placement_admin_reply *reply) {
    struct change_call *change = ctx;
    struct arena arena;
    arena_init(&arena, 1024);
    Flotilla__V1__ChangeMembersResponse response = FLOTILLA__V1__CHANGE_MEMBERS_RESPONSE__INIT;
    response.outcome = placement_outcome_of(&arena, change->driver, reply->status, reply->text, 0);
    audit_change(change->call, change->action, change->member_id, reply->status);
    rpc_call_reply_message(change->call, &response.base);
    arena_done(&arena);
    memory_free(change);
}

static void begin_change(struct member_service *service, struct rpc_call *call, const char *action,
                         const Flotilla__V1__ChangeId *id,
                         struct placement_member_request request) {
    struct change_call *change = MEMORY_NEW(struct change_call);
    *change = (struct change_call){service->driver, call, action, request.member_id};
    placement_driver_member_once(service->driver, placement_request_id_from_proto(id), request,
                                 clock_monotonic_us(service->clock), changed, change);
}

void member_serve_remove(void *ctx, struct rpc_call *call, struct slice bytes) {
    struct member_service *service = ctx;
    const Flotilla__V1__RemoveMemberRequest *message = rpc_call_unpack(
        call, &service->arena, &flotilla__v1__remove_member_request__descriptor, bytes);
    if (!message) return;
    const struct placement_member_request request = {
        .member_id = message->member_id, .removes = true, .force = message->force};
    begin_change(service, call, message->force ? "members remove --force" : "members remove",
                 message->id, request);
}

void member_serve_transfer(void *ctx, struct rpc_call *call, struct slice bytes) {
    struct member_service *service = ctx;
    const Flotilla__V1__TransferLeadRequest *message = rpc_call_unpack(
        call, &service->arena, &flotilla__v1__transfer_lead_request__descriptor, bytes);
    if (!message) return;
    begin_change(service, call, "members transfer-leader", message->id,
                 (struct placement_member_request){.member_id = message->member_id});
}
