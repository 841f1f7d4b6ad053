/* Auth.Authenticate is Flotilla's login, with the same throttle and audit. */
#include "flotilla/v1/auth.pb-c.h"
#include "layers/etcd/server/call.h"
#include "rpc/security/login/password.h"

static void accept_login(struct rpc_call *call, struct slice bytes) {
    struct arena arena = {0};
    struct rpc_status status = {.code = RPC_OK};
    const Flotilla__V1__LoginResponse *login =
        rpc_response_unpack(&status, &arena, &flotilla__v1__login_response__descriptor, bytes);
    if (login) {
        Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
        Etcdserverpb__AuthenticateResponse response = ETCDSERVERPB__AUTHENTICATE_RESPONSE__INIT;
        response.header = &header;
        response.token = login->token;
        rpc_call_reply_message(call, &response.base);
    } else {
        rpc_call_fail(call, RPC_INTERNAL, "placement's answer to the login is unreadable");
    }
    arena_done(&arena);
}

static void refuse_login(struct rpc_call *call) {
    rpc_call_fail(call, RPC_INVALID_ARGUMENT,
                  "etcdserver: authentication failed, invalid user ID or password");
}

static void serve_authenticate(void *ctx, struct rpc_call *call, struct slice bytes) {
    /* clientv3 logs in for each stream, and gives a watch up after any code but UNAVAILABLE. */
    static const struct login_answers answers = {
        .accept = accept_login, .wrong = refuse_login, .busy = RPC_UNAVAILABLE};
    const struct gateway *gateway = ctx;
    if (rpc_call_principal(call)->kind == PRINCIPAL_INSECURE || !gateway->config.logins) {
        rpc_call_fail(call, RPC_FAILED_PRECONDITION, "etcdserver: authentication is not enabled");
        return;
    }
    struct arena arena = {0};
    const Etcdserverpb__AuthenticateRequest *request =
        rpc_call_unpack(call, &arena, &etcdserverpb__authenticate_request__descriptor, bytes);
    if (request)
        login_service_begin(gateway->config.logins, call, &answers, request->name,
                            request->password.data, request->password.len);
    arena_done(&arena);
}

void gateway_serve_auth(struct gateway *gateway) {
    static const struct rpc_method method = {
        RPC_METHOD("/etcdserverpb.Auth/Authenticate", RPC_ROLE_ANYONE), .unary = serve_authenticate,
        .bytes_max = 2 * PASSWORD_BYTES_MAX};
    rpc_server_add(gateway->backend.server, &method, 1, gateway);
}
