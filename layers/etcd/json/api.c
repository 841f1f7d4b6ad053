#include "layers/etcd/json/api.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/printable.h"
#include "etcd/kv.pb-c.h"
#include "layers/etcd/json/codec.h"
#include "layers/etcd/json/health.h"
#include "layers/etcd/json/limits.h"
#include "layers/etcd/server/gateway.h"
#include "rpc/grpc/server/local.h"
#include "rpc/grpc/server/shared_port.h"
#include "rpc/http/api.h"
#include "rpc/security/tls/tls.h"

enum shape {
    UNARY,
    ONE_RESULT, /* a stream that answers each request once */
    RESULTS,    /* a stream that goes on */
};

struct route {
    const char *path;
    const char *method;
    const ProtobufCMessageDescriptor *request;
    const ProtobufCMessageDescriptor *response;
    enum shape shape;
};

#define METHOD(name, type)                                              \
    "/etcdserverpb." name, &etcdserverpb__##type##_request__descriptor, \
        &etcdserverpb__##type##_response__descriptor

static const struct route routes[] = {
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

/* An HTTP server speaks either plaintext or TLS. */
struct side {
    struct http_api api; /* first, so that a call finds the rest */
    struct etcd_json_server *json;
    struct http_server *server; /* NULL: the TLS mode has no such side */
};

struct etcd_json_server {
    struct etcd_json_config config;
    struct side plain, secure; /* the first that has a server listens at `config.listen` */
    struct buf grpc_address;
    struct rpc_shared_port *shared_port; /* or NULL */
    struct etcd_health *health;
};

struct call {
    struct http_call http;                /* once it is decoded, its upload is the message */
    const struct route *route;            /* NULL: none, or not decoded yet */
    struct buf malformed;                 /* why the body is no such message */
    struct rpc_local *local;              /* the loop's, as is `writing` */
    bool writing;                         /* the HTTP thread has the last message */
    struct etcd_health_question question; /* the loop's */
};

static struct call *call_of(struct http_call *http) {
    return CONTAINER_OF(http, struct call, http);
}

static struct etcd_json_server *json_of(const struct call *call) {
    return ((const struct side *)call->http.api)->json;
}

static const struct etcd_json_config *config_of(const struct call *call) {
    return &json_of(call)->config;
}

static bool has_path(const struct call *call, const char *path) {
    return strcmp(http_request_path(&call->http.request), path) == 0;
}

/* ---- translating, on the HTTP thread ---- */

static void decode(struct http_call *http) {
    struct call *call = call_of(http);
    for (size_t i = 0; i < sizeof(routes) / sizeof(routes[0]); i++)
        if (has_path(call, routes[i].path)) call->route = &routes[i];
    struct buf wire = {0};
    if (call->route && etcd_json_parse(call->route->request, slice_from_buf(&http->upload), &wire,
                                       &call->malformed) != STATUS_OK)
        ASSERT(call->malformed.len > 0);
    buf_done(&http->upload);
    http->upload = wire;
}

/* Replaces a message, which this process has packed, by its line of JSON. */
static void encode(const void *ctx, struct buf *body) {
    const struct route *route = ctx;
    cJSON *line = json_object();
    cJSON *answer = route->shape == UNARY ? line : json_add_object(line, "result");
    ASSERT(etcd_json_render(route->response, slice_from_buf(body), answer) == STATUS_OK);
    buf_done(body);
    json_print_take(body, line);
    buf_append_byte(body, '\n');
}

/* ---- answers ---- */

static unsigned http_code_of(enum rpc_code code) {
    static const unsigned codes[] = {
        [RPC_OK] = 200,
        [RPC_INVALID_ARGUMENT] = 400,
        [RPC_OUT_OF_RANGE] = 400,
        [RPC_PERMISSION_DENIED] = 403,
        [RPC_NOT_FOUND] = 404,
        [RPC_FAILED_PRECONDITION] = 412,
        [RPC_RESOURCE_EXHAUSTED] = 429,
        [RPC_UNIMPLEMENTED] = 501,
        [RPC_UNAVAILABLE] = 503,
        [RPC_DEADLINE_EXCEEDED] = 504,
        [RPC_UNAUTHENTICATED] = 401,
    };
    return code <= RPC_UNAUTHENTICATED && codes[code] ? codes[code] : 500;
}

static void fail(struct call *call, enum rpc_code code, struct slice text) {
    struct buf shown = {0};
    printable_append(&shown, text);
    cJSON *line = json_object();
    if (call->route && call->route->shape != UNARY) {
        cJSON *error = json_add_object(line, "error");
        json_add_u64(error, "grpc_code", code);
        json_add_text(error, "message", buf_text(&shown));
    } else {
        json_add_text(line, "error", buf_text(&shown));
        json_add_text(line, "message", buf_text(&shown));
        json_add_u64(line, "code", code);
    }
    buf_done(&shown);
    rpc_local_free(call->local);
    call->local = NULL;
    call->http.more = false;
    http_answer_json_take(&call->http.request, http_code_of(code), line);
}

static cJSON *version(void) {
    cJSON *answer = json_object();
    json_add_text(answer, "etcdserver", GATEWAY_ETCD_VERSION);
    json_add_text(answer, "etcdcluster", GATEWAY_ETCD_VERSION);
    return answer;
}

/* Clients send their next requests to the members' URLs, and only this port is known to understand
 * them. Its address tells a stranger nothing new. */
static cJSON *members(const struct call *call) {
    const struct buf *header = &call->http.request.host;
    const char *host = header->len > 0 ? (const char *)header->data : config_of(call)->listen;
    if (!host) host = buf_text(&json_of(call)->grpc_address);
    struct buf id = {0};
    struct buf url = {0};
    buf_printf(&id, "%" PRIu64, config_of(call)->member_id);
    buf_printf(&url, "%s://%s", call->http.api->tls ? "https" : "http", host);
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

static void on_message(void *ctx, struct slice message) {
    struct call *call = ctx;
    if (message.len > ETCD_JSON_ANSWER_BYTES_MAX) {
        fail(call, RPC_RESOURCE_EXHAUSTED,
             SLICE_LITERAL("the answer is too large for JSON; ask for less at once, or use gRPC"));
        return;
    }
    call->writing = true;
    call->http.request.admitted = true;
    call->http.more = call->route->shape == RESULTS;
    call->http.pool = call->http.more ? ACCOUNT_EVENTS : ACCOUNT_ANSWERS;
    http_answer_rendered(&call->http.request, "application/json", message, encode, call->route);
}

static void on_end(void *ctx, enum rpc_code code, struct slice text) {
    struct call *call = ctx;
    if (call->writing)
        call->http.aborted = true;
    else
        fail(call, code == RPC_OK ? RPC_UNAVAILABLE : code, text);
}

/* ---- requests ---- */

/* False: the call has been refused. Browsers send Origin with every POST, and without that check
 * any page could write to a local port. */
static bool check_request(struct call *call) {
    const struct http_call *http = &call->http;
    enum rpc_code code = RPC_OK;
    struct buf why = {0};
    if (http->has_origin) {
        code = RPC_PERMISSION_DENIED;
        buf_printf(&why, "web pages may not use this port; send no Origin");
    } else if (!http->is_post && !has_path(call, "/version") &&
               !etcd_health_has_path(&http->request)) {
        code = RPC_UNIMPLEMENTED;
        buf_printf(&why, "use POST, or GET /version, /health, /livez or /readyz");
    } else if (http->request.peer.problem) {
        code = RPC_UNAUTHENTICATED;
        buf_printf(&why, "the caller's certificate %s; connect with another one",
                   http->request.peer.problem);
    } else if (http->upload_state == HTTP_UPLOAD_TOO_LARGE) {
        code = RPC_INVALID_ARGUMENT;
        buf_printf(&why, "etcdserver: request is too large");
    } else if (http->upload_state == HTTP_UPLOAD_NO_MEMORY) {
        code = RPC_RESOURCE_EXHAUSTED;
        buf_printf(&why, "etcdserver: too many requests");
    }
    if (code == RPC_OK) return true;
    call->route = NULL; /* These errors have one form on all paths. */
    fail(call, code, slice_from_buf(&why));
    buf_done(&why);
    return false;
}

/* As rpc_server_take_local. The new account replaces the one that paid for the body. */
static void call_gateway(struct call *call, const char *method, const struct slice *message) {
    static const struct rpc_local_events events = {.on_message = on_message, .on_end = on_end};
    const struct http_request *http = &call->http.request;
    const struct rpc_local_request request = {.method = method,
                                              .certificate = &http->peer.certificate,
                                              .token = slice_from_buf(&http->authorization),
                                              .message = message};
    struct buf address = {0};
    buf_printf(&address, "%s:%u", http->peer.host, http->peer.port);
    rpc_local_free(call->local);
    account_unref(call->http.account);
    call->local = rpc_local_new(config_of(call)->loop, buf_text(&address), &events, call);
    call->http.account = rpc_server_take_local(config_of(call)->gateway, call->local, &request);
    if (message) buf_done(&call->http.upload);
    buf_done(&address);
}

/* Only a user may make the server hold a large body, whatever the path. */
static void vet(struct http_call *http) {
    if (!check_request(call_of(http))) return;
    call_gateway(call_of(http), "/etcdserverpb.Maintenance/Status", NULL);
    if (!http->account) return;
    http->request.admitted = true;
    http_call_read_on(http);
}

static void serve(struct http_call *http) {
    struct call *call = call_of(http);
    const struct slice message = slice_from_buf(&http->upload);
    if (!check_request(call)) return;
    if (has_path(call, "/version"))
        http_answer_json_take(&http->request, 200, version());
    else if (etcd_health_has_path(&http->request))
        etcd_health_ask(json_of(call)->health, &http->request, &call->question);
    else if (has_path(call, "/v3/cluster/member/list"))
        http_answer_json_take(&http->request, 200, members(call));
    else if (!call->route)
        fail(call, RPC_UNIMPLEMENTED,
             SLICE_LITERAL("no such path; see /v3/kv/, /v3/lease/ and /v3/watch"));
    else if (call->malformed.len > 0)
        fail(call, RPC_INVALID_ARGUMENT, slice_from_buf(&call->malformed));
    else
        call_gateway(call, call->route->method, &message);
}

static void next(struct http_call *http) {
    call_of(http)->writing = false;
    rpc_local_next(call_of(http)->local);
}

static void closed(struct http_call *http) {
    etcd_health_cancel(&call_of(http)->question);
    rpc_local_free(call_of(http)->local);
    buf_done(&call_of(http)->malformed);
}

/* ---- the port ---- */

static void init_side(struct side *side, struct etcd_json_server *json, struct rpc_tls *tls) {
    side->json = json;
    side->api = (struct http_api){
        .call_bytes = sizeof(struct call),
        .upload_bytes_max = ETCD_JSON_BODY_BYTES_MAX,
        .decode = decode,
        .steps = {[HTTP_STEP_VET] = vet, [HTTP_STEP_SERVE] = serve, [HTTP_STEP_NEXT] = next},
        .closed = closed,
        .share = rpc_server_client_share(json->config.gateway),
        .tls = tls};
    side->server = http_server_new(json->config.loop, json->config.gateway);
    http_server_set_api(side->server, &side->api);
}

struct etcd_json_server *etcd_json_new(const struct etcd_json_config *config) {
    struct rpc_tls *tls = rpc_loop_tls(config->loop);
    bool plaintext = rpc_tls_accepts_plaintext(tls);
    struct etcd_json_server *json = MEMORY_NEW(struct etcd_json_server);
    json->config = *config;
    json->health = etcd_health_new(config->loop, config->router);
    rpc_server_address(config->gateway, &json->grpc_address);
    if (plaintext) init_side(&json->plain, json, NULL);
    if (tls && (!plaintext || config->shares_port)) init_side(&json->secure, json, tls);
    return json;
}

static bool offer(void *ctx, int fd, bool tls) {
    const struct etcd_json_server *json = ctx;
    const struct http_server *server = tls ? json->secure.server : json->plain.server;
    if (server) http_server_adopt(server, fd);
    return server != NULL;
}

enum status etcd_json_start(struct etcd_json_server *json, struct buf *error) {
    const struct rpc_shared_port_config shared = {buf_text(&json->grpc_address), offer, json};
    const char *listen = json->config.listen;
    enum status status = STATUS_OK;
    if (json->plain.server) status = http_server_start(json->plain.server, listen, error);
    if (status == STATUS_OK && json->secure.server)
        status = http_server_start(json->secure.server, json->plain.server ? NULL : listen, error);
    if (status == STATUS_OK && json->config.shares_port)
        status = rpc_shared_port_new(&shared, error, &json->shared_port);
    return status;
}

void etcd_json_end_health(struct etcd_json_server *json) {
    if (json) etcd_health_end(json->health);
}

void etcd_json_free(struct etcd_json_server *json) {
    if (!json) return;
    rpc_shared_port_free(json->shared_port);
    http_server_free(json->plain.server);
    http_server_free(json->secure.server);
    etcd_health_free(json->health);
    buf_done(&json->grpc_address);
    memory_free(json);
}
