/* Asking placement about its own members: joining them, listing them, changing them. */
#include "base/assert.h"
#include "base/log.h"
#include "base/memory.h"
#include "flotilla/v1/member.pb-c.h"
#include "rpc/placement/placement_client_internal.h"

#define MEMBER_METHOD(name) "/flotilla.v1.Member/" name

/* ---- joining ---- */

static void join_later(struct placement_client *client, enum status status, struct slice text) {
    struct placement_joining *joining = &client->joining;
    uint64_t now_us = rpc_loop_now_us(client->loop);
    if (!joining->logged_us || now_us - joining->logged_us >= PLACEMENT_CLIENT_LOG_PAUSE_US) {
        joining->logged_us = now_us;
        log_warn("placement_waiting", "what=join member=%s status=%s reason=\"%.*s\"",
                 rpc_client_address(client->members[client->cursor.at]), status_name(status),
                 (int)text.len, (const char *)text.data);
    }
    rpc_timer_start(client->loop, &joining->timer,
                    now_us + placement_backoff_us(client, &joining->backoff));
}

static enum placement_verdict on_joined(void *ctx, enum status status, struct slice text,
                                        struct slice response, bool last) {
    struct placement_client *client = ctx;
    struct placement_joining *joining = &client->joining;
    struct arena arena;
    ProtobufCMessage *message = NULL;
    arena_init(&arena, 1024);
    if (!status)
        status = placement_client_read(&arena, &flotilla__v1__join_response__descriptor, response,
                                       &message, &text);
    const Flotilla__V1__JoinResponse *answer = (const void *)message;
    bool elsewhere = placement_ask_elsewhere(status);
    bool later = elsewhere || (answer && answer->outcome && answer->outcome->retry_after_ms);
    if (!later) {
        struct placement_join_reply reply = {.status = status, .text = text};
        placement_join_fn *done = joining->done;
        if (answer) reply.cluster_id = answer->cluster_id;
        if (answer) reply.member_id = answer->member_id;
        joining->done = NULL;
        done(joining->ctx, &reply);
    } else if (!elsewhere || last) {
        join_later(client, status, text);
    }
    arena_done(&arena);
    return elsewhere ? PLACEMENT_NEXT : PLACEMENT_DONE;
}

static void send_join(struct placement_client *client) {
    placement_client_call_packed(client, MEMBER_METHOD("Join"),
                                 slice_from_buf(&client->joining.request), on_joined, NULL, client);
}

static void join_again(struct rpc_timer *timer) {
    send_join(CONTAINER_OF(timer, struct placement_client, joining.timer));
}

void placement_client_join(struct placement_client *client,
                           const struct placement_join_request *request, placement_join_fn *done,
                           void *ctx) {
    struct placement_joining *joining = &client->joining;
    struct arena arena;
    ASSERT(!joining->done);
    arena_init(&arena, 1024);
    Flotilla__V1__JoinRequest message = FLOTILLA__V1__JOIN_REQUEST__INIT;
    message.cluster_id = request->cluster_id;
    message.member_id = request->member_id;
    message.uuid = rpc_bytes_from_slice(slice_make(request->uuid.bytes, 16));
    message.command_version = request->command_version;
    message.address = arena_copy_text(&arena, request->address);
    message.name = arena_copy_text(&arena, request->name);
    buf_clear(&joining->request);
    placement_client_pack(&joining->request, &message.base);
    arena_done(&arena);
    joining->done = done;
    joining->ctx = ctx;
    joining->backoff = (struct placement_backoff){0};
    send_join(client);
}

void placement_joining_init(struct placement_client *client) {
    client->joining.timer.fire = join_again;
}

void placement_joining_done(struct placement_client *client) {
    rpc_timer_stop(client->loop, &client->joining.timer);
    buf_done(&client->joining.request);
}

/* ---- what an operator asks ---- */

struct member_question {
    placement_members_fn *listed;
    placement_changed_fn *changed;
    void *ctx;
};

static struct member_question *question_new(placement_members_fn *listed,
                                            placement_changed_fn *changed, void *ctx) {
    struct member_question *question = MEMORY_NEW(struct member_question);
    *question = (struct member_question){listed, changed, ctx};
    return question;
}

static struct placement_member_status member_from_proto(const Flotilla__V1__PlacementMember *from) {
    return (struct placement_member_status){
        .member_id = from->member_id,
        .address = slice_from_text(from->address),
        .name = slice_from_text(from->name),
        .voter = from->role == FLOTILLA__V1__PLACEMENT_MEMBER__ROLE__VOTER,
        .learner = from->role == FLOTILLA__V1__PLACEMENT_MEMBER__ROLE__LEARNER,
        .leads = from->leads,
        .fate = (enum placement_member_fate)from->fate,
        .alive = from->alive,
        .behind_entries = from->behind_known ? from->behind_entries : UINT64_MAX,
        .durable_index = from->durable_index,
        .incarnation = from->incarnation,
    };
}

enum status placement_read_members(struct arena *arena, struct slice response,
                                   struct slice *ret_text, struct placement_member_list *ret_list) {
    ProtobufCMessage *message = NULL;
    enum status status = placement_client_read(
        arena, &flotilla__v1__list_members_response__descriptor, response, &message, ret_text);
    if (status) return status;
    const Flotilla__V1__ListMembersResponse *answer = (const void *)message;
    struct placement_member_status *members =
        ARENA_NEW_ARRAY(arena, struct placement_member_status, answer->n_members);
    for (size_t i = 0; i < answer->n_members; i++)
        members[i] = member_from_proto(answer->members[i]);
    *ret_list = (struct placement_member_list){.cluster_id = answer->cluster_id,
                                               .self = answer->self,
                                               .leader = answer->leader,
                                               .serves = answer->serves,
                                               .incarnation = answer->incarnation,
                                               .site = answer->outcome ? answer->outcome->site : 0,
                                               .applied_index = answer->applied_index,
                                               .moved = answer->moved,
                                               .count = (uint32_t)answer->n_members,
                                               .members = members};
    return STATUS_OK;
}

static enum placement_verdict on_members(void *ctx, enum status status, struct slice text,
                                         struct slice response, bool last) {
    struct member_question *question = ctx;
    struct arena arena;
    struct placement_member_list list = {0};
    arena_init(&arena, 0);
    if (!status) status = placement_read_members(&arena, response, &text, &list);
    bool elsewhere = placement_ask_elsewhere(status) || (!status && !list.serves);
    if (!elsewhere || last) {
        question->listed(question->ctx, status, text, status ? NULL : &list);
        memory_free(question);
    }
    arena_done(&arena);
    return elsewhere ? PLACEMENT_NEXT : PLACEMENT_DONE;
}

void placement_client_members(struct placement_client *client, placement_members_fn *done,
                              void *ctx) {
    Flotilla__V1__ListMembersRequest request = FLOTILLA__V1__LIST_MEMBERS_REQUEST__INIT;
    placement_client_call(client, MEMBER_METHOD("List"), &request.base, on_members, memory_free,
                          question_new(done, NULL, ctx));
}

static enum placement_verdict on_changed(void *ctx, enum status status, struct slice text,
                                         struct slice response, bool last) {
    struct member_question *question = ctx;
    struct arena arena;
    ProtobufCMessage *message = NULL;
    arena_init(&arena, 1024);
    if (!status)
        status = placement_client_read(&arena, &flotilla__v1__change_members_response__descriptor,
                                       response, &message, &text);
    bool elsewhere = placement_ask_elsewhere(status);
    if (!elsewhere || last) {
        question->changed(question->ctx, status, text);
        memory_free(question);
    }
    arena_done(&arena);
    return elsewhere ? PLACEMENT_NEXT : PLACEMENT_DONE;
}

void placement_client_remove_member(struct placement_client *client, uint64_t member_id, bool force,
                                    placement_changed_fn *done, void *ctx) {
    Flotilla__V1__RemoveMemberRequest request = FLOTILLA__V1__REMOVE_MEMBER_REQUEST__INIT;
    request.member_id = member_id;
    request.force = force;
    placement_client_change(client, MEMBER_METHOD("Remove"), &request.base, client->timeout_ms,
                            on_changed, memory_free, question_new(NULL, done, ctx));
}

void placement_client_transfer_lead(struct placement_client *client, uint64_t member_id,
                                    placement_changed_fn *done, void *ctx) {
    Flotilla__V1__TransferLeadRequest request = FLOTILLA__V1__TRANSFER_LEAD_REQUEST__INIT;
    request.member_id = member_id;
    placement_client_change(client, MEMBER_METHOD("TransferLead"), &request.base,
                            client->timeout_ms, on_changed, memory_free,
                            question_new(NULL, done, ctx));
}
