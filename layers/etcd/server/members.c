/* A client's Sync replaces its endpoints by the member list, so a short list does lasting harm. A
 * gateway keeps the last complete list that placement told it. Until it has one, calls wait, and
 * then fail with a code that leaves the client's endpoints as they are. */
#include "layers/etcd/server/members.h"

#include <sys/utsname.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/memory.h"
#include "rpc/placement/gateway_report.h"
#include "rpc/router/router_runtime.h"
#include "rpc/security/tls/loopback.h"

#define WAITING_MAX 1024U
#define WAIT_US (PLACEMENT_GATEWAYS_GATHER_US + PLACEMENT_GATEWAY_REPORT_US)

struct waiting {
    struct list_node node;
    struct gateway_call *call;
    uint64_t until_us;
};

struct gateway_members {
    struct gateway *gateway;
    struct rpc_timer timer;
    bool reporting;      /* a report is under way */
    struct buf reported; /* this gateway's address; ":PORT" if it does not know its host */
    struct buf own;      /* the same as placement has completed it */
    uint64_t reported_id;
    struct buf known; /* struct placement_gateway; empty: no complete list has come */
    uint64_t data_bytes;
    struct list_node waiting;
    uint32_t waiting_count;
};

/* ---- which member this is ---- */

static uint64_t id_of(struct slice address) {
    return checksum64(address) | 1;
}

/* Appends the address, and returns an id that stays over restarts. */
static uint64_t describe(const struct gateway *gateway, struct buf *address) {
    const char *beside = gateway->config.beside;
    const char *colon = strrchr(beside, ':');
    struct utsname machine;
    if (colon) buf_append(address, slice_make(beside, (size_t)(colon - beside)));
    buf_printf(address, ":%u", rpc_server_port(gateway->backend.server));
    if (colon) return id_of(slice_from_buf(address));
    ASSERT(uname(&machine) == 0);
    return checksum64_seeded(slice_from_buf(address), id_of(slice_from_text(machine.nodename))) | 1;
}

/* Status names this gateway as the leader, and clients look for that in the member list. One that
 * does not find itself in --etcd-advertise speaks as the first. */
uint64_t gateway_choose_member_id(const struct gateway *gateway) {
    struct buf address = {0};
    uint64_t own = describe(gateway, &address);
    buf_done(&address);
    struct slice list = slice_from_text(gateway->config.advertise);
    uint64_t first = 0;
    while (list.len > 0) {
        uint64_t id = id_of(slice_next_item(&list));
        if (id == own) return own;
        if (!first) first = id;
    }
    return first ? first : own;
}

/* ---- answers ---- */

static void add_member(struct gateway_call *call, Etcdserverpb__MemberListResponse *response,
                       uint64_t id, struct slice address) {
    bool plaintext = rpc_call_principal(call->caller.call)->kind == PRINCIPAL_INSECURE;
    struct buf url = buf_from_slice(slice_from_text(plaintext ? "http://" : "https://"));
    buf_append(&url, address);
    Etcdserverpb__Member *member = arena_alloc(&call->arena, sizeof(*member));
    etcdserverpb__member__init(member);
    member->id = id;
    member->name = arena_copy_text(&call->arena, address);
    member->n_clienturls = 1;
    member->clienturls = ARENA_NEW_ARRAY(&call->arena, char *, 1);
    member->clienturls[0] = arena_copy_text(&call->arena, slice_from_buf(&url));
    response->members[response->n_members++] = member;
    buf_done(&url);
}

static void reply(struct gateway_call *call, Etcdserverpb__MemberListResponse response) {
    Etcdserverpb__ResponseHeader header = gateway_header(call->gateway, 0);
    response.header = &header;
    gateway_reply(call, &response.base);
}

static void answer_advertised(struct gateway_call *call) {
    struct slice list = slice_from_text(call->gateway->config.advertise);
    Etcdserverpb__MemberListResponse response = ETCDSERVERPB__MEMBER_LIST_RESPONSE__INIT;
    response.members = ARENA_NEW_ARRAY(&call->arena, Etcdserverpb__Member *, list.len);
    while (list.len > 0) {
        struct slice address = slice_next_item(&list);
        add_member(call, &response, id_of(address), address);
    }
    reply(call, response);
}

static bool comes_by_loopback(const struct gateway_call *call) {
    struct buf peer = {0};
    struct buf host = {0};
    rpc_call_address(call->caller.call, &peer);
    rpc_peer_host(buf_text(&peer), &host);
    bool loopback = rpc_host_is_loopback(buf_text(&host));
    buf_done(&peer);
    buf_done(&host);
    return loopback;
}

/* A loopback address would lead a client of another machine to itself. */
static void answer_known(struct gateway_members *members, struct gateway_call *call) {
    const char *own = buf_text(&members->own);
    bool local = comes_by_loopback(call);
    if (own[0] == ':' || (!local && rpc_all_loopback(own))) {
        gateway_fail(call, RPC_FAILED_PRECONDITION,
                     "this gateway does not know at which address clients reach it; start it with "
                     "--etcd-advertise");
        return;
    }
    const struct placement_gateway *known = (const void *)members->known.data;
    size_t count = members->known.len / sizeof(*known);
    Etcdserverpb__MemberListResponse response = ETCDSERVERPB__MEMBER_LIST_RESPONSE__INIT;
    response.members = ARENA_NEW_ARRAY(&call->arena, Etcdserverpb__Member *, count + 1);
    bool has_own = false;
    for (size_t i = 0; i < count; i++) {
        bool is_own = strcmp(known[i].address, own) == 0;
        has_own |= is_own;
        if (local || !rpc_all_loopback(known[i].address))
            add_member(call, &response, is_own ? members->reported_id : known[i].member_id,
                       slice_from_text(known[i].address));
    }
    if (!has_own) add_member(call, &response, members->reported_id, slice_from_text(own));
    reply(call, response);
}

static void refuse(struct gateway_call *call) {
    gateway_fail(call, RPC_UNAVAILABLE,
                 "this gateway has not yet received the list of members from placement; try again");
}

/* ---- waiting for the first list ---- */

static bool can_answer(const struct gateway_members *members) {
    return members->known.len > 0;
}

static void end_waits(struct gateway_members *members, uint64_t now_us) {
    while (!list_empty(&members->waiting)) {
        struct waiting *first = CONTAINER_OF(members->waiting.next, struct waiting, node);
        if (can_answer(members))
            answer_known(members, first->call);
        else if (now_us >= first->until_us)
            refuse(first->call);
        else
            return;
        list_remove(&first->node);
        members->waiting_count--;
        memory_free(first);
    }
}

static void serve_member_list(void *ctx, struct rpc_call *rpc, struct slice bytes) {
    struct gateway_members *members = ctx;
    struct gateway *gateway = members->gateway;
    struct gateway_call *call =
        gateway_call_new(gateway, rpc, &etcdserverpb__member_list_request__descriptor, bytes);
    if (!call) return;
    if (gateway->config.advertise[0]) {
        answer_advertised(call);
    } else if (can_answer(members)) {
        answer_known(members, call);
    } else if (members->waiting_count == WAITING_MAX) {
        refuse(call);
    } else {
        struct waiting *waiting = MEMORY_NEW(struct waiting);
        waiting->call = call;
        waiting->until_us = rpc_loop_now_us(gateway->backend.loop) + WAIT_US;
        list_push_back(&members->waiting, &waiting->node);
        members->waiting_count++;
    }
}

/* ---- reports ---- */

static void hear(void *ctx, const struct rpc_gateway_news *news) {
    struct gateway_members *members = ctx;
    members->reporting = false;
    if (!news) return;
    if (news->address[0]) buf_assign(&members->own, slice_from_text(news->address));
    if (news->data_bytes > 0) members->data_bytes = news->data_bytes;
    if (news->count > 0)
        buf_assign(&members->known,
                   slice_make(news->gateways, news->count * sizeof(*news->gateways)));
    end_waits(members, 0);
}

static void tick(struct rpc_timer *timer) {
    struct gateway_members *members = CONTAINER_OF(timer, struct gateway_members, timer);
    const struct gateway_config *config = &members->gateway->config;
    uint64_t now_us = rpc_loop_now_us(config->loop);
    rpc_timer_start(config->loop, timer, now_us + PLACEMENT_GATEWAY_REPORT_US);
    end_waits(members, now_us);
    if (members->reporting) return;
    members->reporting = true;
    rpc_gateway_report_send(
        router_runtime_placement(config->runtime),
        &(struct rpc_gateway_report){members->reported_id, buf_text(&members->reported)}, hear,
        members);
}

/* ---- life ---- */

struct gateway_members *gateway_members_new(struct gateway *gateway) {
    static const struct rpc_method method = {GATEWAY_METHOD("Cluster/MemberList"),
                                             .unary = serve_member_list};
    struct gateway_members *members = MEMORY_NEW(struct gateway_members);
    members->gateway = gateway;
    members->timer.fire = tick;
    list_init(&members->waiting);
    rpc_server_add(gateway->backend.server, &method, 1, members);
    return members;
}

void gateway_members_start(struct gateway_members *members) {
    members->reported_id = describe(members->gateway, &members->reported);
    buf_assign(&members->own, slice_from_buf(&members->reported));
    tick(&members->timer);
}

void gateway_members_stop(struct gateway_members *members) {
    rpc_timer_stop(members->gateway->backend.loop, &members->timer);
    end_waits(members, UINT64_MAX);
}

void gateway_members_free(struct gateway_members *members) {
    if (!members) return;
    ASSERT(list_empty(&members->waiting));
    buf_done(&members->reported);
    buf_done(&members->own);
    buf_done(&members->known);
    memory_free(members);
}

uint64_t gateway_members_data_bytes(const struct gateway_members *members) {
    return members->data_bytes;
}
