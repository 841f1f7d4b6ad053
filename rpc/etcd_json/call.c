#include "rpc/etcd_json/call.h"

#include "etcd/kv.pb-c.h"
#include "rpc/etcd_json/codec.h"

enum shape {
    UNARY,
    MEMBERS,    /* unary, but it must name this port */
    VERSION,    /* unary; only the version is passed on */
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
    {"/version", METHOD("Maintenance/Status", status), VERSION},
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
    {"/v3/cluster/member/list", METHOD("Cluster/MemberList", member_list), MEMBERS},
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

/* Clients send their next requests to these URLs, and a gRPC port would not understand them. */
static void name_this_port(cJSON *answer, const char *host) {
    struct buf url = {0};
    buf_printf(&url, "http://%s", host);
    const cJSON *members = cJSON_GetObjectItem(answer, "members");
    for (cJSON *member = members ? members->child : NULL; member; member = member->next) {
        cJSON_DeleteItemFromObject(member, "clientURLs");
        json_add_escaped(json_add_array(member, "clientURLs"), NULL, slice_from_buf(&url));
    }
    buf_done(&url);
}

static cJSON *version_take(cJSON *status) {
    const char *version = cJSON_GetStringValue(cJSON_GetObjectItem(status, "version"));
    cJSON *answer = json_object();
    json_add_text(answer, "etcdserver", version);
    json_add_text(answer, "etcdcluster", version);
    cJSON_Delete(status);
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
    if (route->shape == MEMBERS && call->host) name_this_port(line, call->host);
    add_line_take(call, route->shape == VERSION ? version_take(line) : line);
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

static void send_request(struct etcd_json_call *call, struct rpc_client *client,
                         struct slice wire) {
    static const struct rpc_stream_events events = {.on_message = on_message, .on_close = on_close};
    const struct rpc_open_options options = {0};
    call->stream = rpc_client_open(client, call->route->method, &options, &events, call);
    if (rpc_stream_send(call->stream, wire) != STATUS_OK)
        etcd_json_call_fail(call, RPC_UNAVAILABLE, SLICE_LITERAL("the gateway takes no requests"));
    else if (!is_stream(call->route))
        rpc_stream_half_close(call->stream);
}

void etcd_json_call_start(struct etcd_json_call *call, struct rpc_client *client, const char *path,
                          struct slice body) {
    for (size_t i = 0; i < sizeof(routes) / sizeof(routes[0]); i++)
        if (strcmp(routes[i].path, path) == 0) call->route = &routes[i];
    struct buf wire = {0};
    struct buf error = {0};
    if (!call->route)
        etcd_json_call_fail(call, RPC_UNIMPLEMENTED,
                            SLICE_LITERAL("no such path; see /v3/kv/, /v3/lease/ and /v3/watch"));
    else if (etcd_json_parse(call->route->request, body, &wire, &error) != STATUS_OK)
        etcd_json_call_fail(call, RPC_INVALID_ARGUMENT, slice_from_buf(&error));
    else
        send_request(call, client, slice_from_buf(&wire));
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
