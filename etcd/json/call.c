#include "etcd/json/call.h"

#include <inttypes.h>

#include "etcd/json/codec.h"
#include "etcd/kv.pb-c.h"
#include "etcd/server/gateway.h"

enum shape {
    UNARY,
    ONE_RESULT, /* a stream that answers each request once */
    RESULTS,    /* a stream that goes on */
};

struct etcd_json_route {
    const char *path;
    const char *method;
    const ProtobufCMessageDescriptor *request;
    const ProtobufCMessageDescriptor *response;
    enum shape shape;
};

#define METHOD(name, type)                                              \
    "/etcdserverpb." name, &etcdserverpb__##type##_request__descriptor, \
        &etcdserverpb__##type##_response__descriptor

static const struct etcd_json_route routes[] = {
    {"/v3/auth/authenticate", METHOD("Auth/Authenticate", authenticate), UNARY},
    {"/v3/kv/range", METHOD("KV/Range", range), UNARY},
    {"/v3/kv/put", METHOD("KV/Put", put), UNARY},
    {"/v3/kv/deleterange", METHOD("KV/DeleteRange", delete_range), UNARY},
    {"/v3/kv/txn", METHOD("KV/Txn", txn), UNARY},
    {"/v3/kv/compaction", METHOD("KV/Compact", compaction), UNARY},
    {"/v3/watch", METHOD("Watch/Watch", watch), RESULTS},
    {"/v3/lease/grant", METHOD("Lease/LeaseGrant", lease_grant), UNARY},
    {"/v3/lease/keepalive", METHOD("Lease/LeaseKeepAlive", lease_keep_alive), ONE_RESULT},
    {"/v3/lease/revoke", METHOD("Lease/LeaseRevoke", lease_revoke), UNARY},
    {"/v3/lease/timetolive", METHOD("Lease/LeaseTimeToLive", lease_time_to_live), UNARY},
    {"/v3/lease/leases", METHOD("Lease/LeaseLeases", lease_leases), UNARY},
    {"/v3/kv/lease/revoke", METHOD("Lease/LeaseRevoke", lease_revoke), UNARY},
    {"/v3/kv/lease/timetolive", METHOD("Lease/LeaseTimeToLive", lease_time_to_live), UNARY},
    {"/v3/kv/lease/leases", METHOD("Lease/LeaseLeases", lease_leases), UNARY},
    {"/v3/maintenance/status", METHOD("Maintenance/Status", status), UNARY},
};

static void add_line_take(struct etcd_json_call *call, cJSON *line) {
    json_print_take(&call->lines, line);
    buf_append_byte(&call->lines, '\n');
    call->changed = true;
}

static bool is_stream(const struct etcd_json_route *route) {
    return route && (route->shape == ONE_RESULT || route->shape == RESULTS);
}

void etcd_json_call_fail(struct etcd_json_call *call, enum rpc_code code, struct slice text) {
    if (call->answered) return;
    cJSON *line = json_object();
    if (is_stream(call->route)) {
        cJSON *error = json_add_object(line, "error");
        json_add_u64(error, "grpc_code", code);
        json_add_escaped(error, "message", text);
    } else {
        json_add_escaped(line, "error", text);
        json_add_escaped(line, "message", text);
        json_add_u64(line, "code", code);
    }
    add_line_take(call, line);
    call->code = code;
    call->answered = true;
}

static void answer_take(struct etcd_json_call *call, cJSON *answer) {
    add_line_take(call, answer);
    call->answered = true;
}

static cJSON *version(void) {
    cJSON *answer = json_object();
    json_add_text(answer, "etcdserver", GATEWAY_ETCD_VERSION);
    json_add_text(answer, "etcdcluster", GATEWAY_ETCD_VERSION);
    return answer;
}

/* Clients send their next requests to the members' URLs, and only this port is known to understand
 * them. Its address tells a stranger nothing new. */
static cJSON *members(const struct etcd_json_request *request) {
    const char *host = request->host ? request->host : request->config->listen;
    struct buf id = {0};
    struct buf url = {0};
    buf_printf(&id, "%" PRIu64, request->config->member_id);
    buf_printf(&url, "%s://%s", request->config->tls ? "https" : "http", host);
    cJSON *answer = json_object();
    json_add_text(json_add_object(answer, "header"), "member_id", buf_text(&id));
    cJSON *member = json_add_object(json_add_array(answer, "members"), NULL);
    json_add_text(member, "ID", buf_text(&id));
    json_add_escaped(member, "name", slice_from_text(host));
    json_add_escaped(json_add_array(member, "clientURLs"), NULL, slice_from_buf(&url));
    buf_done(&id);
    buf_done(&url);
    return answer;
}

static void on_message(void *ctx, struct rpc_stream *stream, struct slice message) {
    (void)stream;
    struct etcd_json_call *call = ctx;
    const struct etcd_json_route *route = call->route;
    if (call->answered || !route) return;
    cJSON *line = json_object();
    cJSON *answer = is_stream(route) ? json_add_object(line, "result") : line;
    if (etcd_json_render(route->response, message, answer) != STATUS_OK) {
        cJSON_Delete(line);
        etcd_json_call_fail(call, RPC_INTERNAL, SLICE_LITERAL("the gateway's answer is malformed"));
        return;
    }
    add_line_take(call, line);
    call->accepted = true;
    call->answered = route->shape != RESULTS;
}

static void on_close(void *ctx, struct rpc_stream *stream, const struct rpc_status *status) {
    (void)stream;
    struct etcd_json_call *call = ctx;
    etcd_json_call_fail(call, status->code == RPC_OK ? RPC_UNAVAILABLE : status->code,
                        status->text);
    call->stream = NULL;
    call->changed = true;
}

static void send_request(struct etcd_json_call *call, const struct etcd_json_request *request,
                         struct slice wire) {
    static const struct rpc_stream_events events = {.on_message = on_message, .on_close = on_close};
    const struct rpc_open_options options = {.proxy = request->proxy};
    call->stream = rpc_client_open(request->client, call->route->method, &options, &events, call);
    if (rpc_stream_send(call->stream, wire) != STATUS_OK)
        etcd_json_call_fail(call, RPC_UNAVAILABLE, SLICE_LITERAL("the gateway takes no requests"));
    else if (!is_stream(call->route))
        rpc_stream_half_close(call->stream);
}

void etcd_json_call_start(struct etcd_json_call *call, const struct etcd_json_request *request) {
    const char *path = request->path;
    for (size_t i = 0; i < sizeof(routes) / sizeof(routes[0]); i++)
        if (strcmp(routes[i].path, path) == 0) call->route = &routes[i];
    struct buf wire = {0};
    struct buf error = {0};
    if (strcmp(path, "/version") == 0)
        answer_take(call, version());
    else if (strcmp(path, "/v3/cluster/member/list") == 0)
        answer_take(call, members(request));
    else if (!call->route)
        etcd_json_call_fail(call, RPC_UNIMPLEMENTED,
                            SLICE_LITERAL("no such path; see /v3/kv/, /v3/lease/ and /v3/watch"));
    else if (etcd_json_parse(call->route->request, request->body, &wire, &error) != STATUS_OK)
        etcd_json_call_fail(call, RPC_INVALID_ARGUMENT, slice_from_buf(&error));
    else
        send_request(call, request, slice_from_buf(&wire));
    buf_done(&wire);
    buf_done(&error);
}

void etcd_json_call_done(struct etcd_json_call *call, struct rpc_loop *loop) {
    if (call->stream) rpc_stream_close(call->stream, RPC_CANCELLED, "the HTTP request is over");
    while (call->stream) {
        call->changed = false;
        rpc_loop_wait(loop, &call->changed);
    }
    buf_done(&call->lines);
    *call = (struct etcd_json_call){0};
}
