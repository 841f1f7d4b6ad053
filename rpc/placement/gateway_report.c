#include "rpc/placement/gateway_report.h"

#include "base/address.h"
#include "base/memory.h"
#include "rpc/limits.h"
#include "rpc/placement/placement_client_internal.h"
#include "rpc/placement/placement_service.h"
#include "rpc/security/tls/loopback.h"

#define METHOD PLACEMENT_METHOD("ReportGateway")

_Static_assert(ADDRESS_BYTES_MAX <= PLACEMENT_ADDRESS_BYTES_MAX, "every address fits an entry");

/* False: it is no address. */
static bool set_address(struct placement_gateway *gateway, const char *address) {
    if (address_parse(slice_from_text(address), ADDRESS_TO_DIAL, NULL)) return false;
    memcpy(gateway->address, address, strlen(address) + 1);
    return true;
}

/* ---- at a gateway ---- */

struct query {
    rpc_gateway_news_fn *done;
    void *ctx;
};

static void query_free(void *ctx) {
    memory_free(ctx);
}

static void tell(const struct query *query, struct arena *arena,
                 const Flotilla__V1__ReportGatewayResponse *response) {
    struct placement_gateway *gateways =
        ARENA_NEW_ARRAY(arena, struct placement_gateway, response->n_gateways);
    struct rpc_gateway_news news = {
        .address = response->address, .data_bytes = response->data_bytes, .gateways = gateways};
    for (size_t i = 0; i < response->n_gateways; i++) {
        gateways[news.count] =
            (struct placement_gateway){.member_id = response->gateways[i]->member_id};
        news.count += set_address(&gateways[news.count], response->gateways[i]->address);
    }
    query->done(query->ctx, &news);
}

static enum placement_verdict on_answer(void *ctx, enum status status, struct slice text,
                                        struct slice response, bool last) {
    struct query *query = ctx;
    struct arena arena = {0};
    ProtobufCMessage *message = NULL;
    if (status == STATUS_OK)
        status = placement_client_read(&arena, &flotilla__v1__report_gateway_response__descriptor,
                                       response, &message, &text);
    bool elsewhere = placement_ask_elsewhere(status);
    if (status == STATUS_OK)
        tell(query, &arena, (const void *)message);
    else if (last || !elsewhere)
        query->done(query->ctx, NULL);
    if (last || !elsewhere) query_free(query);
    arena_done(&arena);
    return elsewhere ? PLACEMENT_NEXT : PLACEMENT_DONE;
}

void rpc_gateway_report_send(struct placement_client *client,
                             const struct rpc_gateway_report *report, rpc_gateway_news_fn *done,
                             void *ctx) {
    Flotilla__V1__EtcdGateway request = FLOTILLA__V1__ETCD_GATEWAY__INIT;
    request.member_id = report->member_id;
    request.address = (char *)report->address; /* only read when packed */
    struct query *query = MEMORY_NEW(struct query);
    *query = (struct query){done, ctx};
    placement_client_call(client, METHOD, &request.base, on_answer, query_free, query);
}

/* ---- at placement ---- */

struct rpc_gateway_service {
    struct rpc_loop *loop;
    struct placement_driver *driver;
    struct placement_gateways gateways;
    uint64_t looked_us; /* when the next two were read from the driver; 0: they are void */
    uint64_t led_us, data_bytes;
};

/* The mean replica times the ranges, so that a node which has not reported changes little. */
static uint64_t one_copy_bytes(const struct placement_status *status) {
    double bytes = 0;
    double replicas = 0;
    for (uint32_t i = 0; i < status->node_count; i++) {
        bytes += (double)status->nodes[i].figures.data_bytes;
        replicas += status->nodes[i].figures.replica_count;
    }
    double copy = replicas > 0 ? bytes * status->range_count / replicas : 0;
    return copy < 0x1p62 ? (uint64_t)copy : UINT64_C(1) << 62;
}

/* A summary walks the nodes, so all gateways share one for a while. */
static void look(struct rpc_gateway_service *service, uint64_t now_us) {
    if (service->looked_us && now_us - service->looked_us < PLACEMENT_GATEWAY_REPORT_US) return;
    struct placement_status status;
    placement_driver_summary(service->driver, now_us, &status);
    service->looked_us = now_us;
    service->led_us = status.leader_ms * 1000;
    service->data_bytes = one_copy_bytes(&status);
}

static void list_gateways(struct arena *arena, struct placement_gateways *gateways,
                          Flotilla__V1__ReportGatewayResponse *response) {
    response->n_gateways = gateways->count;
    response->gateways = ARENA_NEW_ARRAY(arena, Flotilla__V1__EtcdGateway *, gateways->count);
    for (uint32_t i = 0; i < gateways->count; i++) {
        Flotilla__V1__EtcdGateway *entry = arena_alloc(arena, sizeof(*entry));
        flotilla__v1__etcd_gateway__init(entry);
        entry->member_id = gateways->items[i].member_id;
        entry->address = gateways->items[i].address;
        response->gateways[i] = entry;
    }
}

static void answer(struct rpc_gateway_service *service, struct rpc_call *call, struct arena *arena,
                   struct placement_gateway *gateway) {
    Flotilla__V1__ReportGatewayResponse response = FLOTILLA__V1__REPORT_GATEWAY_RESPONSE__INIT;
    uint64_t now_us = gateway->heard_us;
    if (placement_driver_is_current(service->driver, now_us)) {
        look(service, now_us);
        placement_gateways_hear(&service->gateways, gateway);
        if (placement_gateways_are_complete(&service->gateways,
                                            service->led_us + now_us - service->looked_us))
            list_gateways(arena, &service->gateways, &response);
        response.outcome = placement_outcome_of(arena, service->driver, STATUS_OK, SLICE_EMPTY, 0);
        response.address = gateway->address;
        response.data_bytes = service->data_bytes;
    } else {
        service->looked_us = 0;
        response.outcome =
            placement_outcome_of(arena, service->driver, STATUS_NOT_LEADER,
                                 placement_driver_not_leader_text(service->driver), 0);
    }
    rpc_call_reply_message(call, &response.base);
}

static bool read_address(const struct rpc_call *call, const char *told,
                         struct placement_gateway *gateway) {
    struct buf peer = {0};
    struct buf address = {0};
    if (told[0] == ':') {
        rpc_call_address(call, &peer);
        rpc_peer_host(buf_text(&peer), &address);
    }
    buf_printf(&address, "%s", told);
    bool valid = set_address(gateway, buf_text(&address));
    buf_done(&peer);
    buf_done(&address);
    return valid;
}

static void serve(void *ctx, struct rpc_call *call, struct slice bytes) {
    struct rpc_gateway_service *service = ctx;
    struct arena arena = {0};
    const Flotilla__V1__EtcdGateway *request =
        rpc_call_unpack(call, &arena, &flotilla__v1__etcd_gateway__descriptor, bytes);
    if (request) {
        struct placement_gateway gateway = {.member_id = request->member_id,
                                            .heard_us = rpc_loop_now_us(service->loop)};
        if (read_address(call, request->address, &gateway))
            answer(service, call, &arena, &gateway);
        else
            rpc_call_fail(call, RPC_INVALID_ARGUMENT, "give the address as HOST:PORT or :PORT");
    }
    arena_done(&arena);
}

struct rpc_gateway_service *rpc_gateway_service_new(struct rpc_loop *loop,
                                                    struct rpc_server *server,
                                                    struct placement_driver *driver) {
    static const struct rpc_method method = {RPC_METHOD(METHOD, RPC_ROLE_ROUTER), .unary = serve,
                                             .bytes_max = RPC_SMALL_REQUEST_BYTES_MAX};
    struct rpc_gateway_service *service = MEMORY_NEW(struct rpc_gateway_service);
    service->loop = loop;
    service->driver = driver;
    rpc_server_add(server, &method, 1, service);
    return service;
}

void rpc_gateway_service_free(struct rpc_gateway_service *service) {
    memory_free(service);
}
