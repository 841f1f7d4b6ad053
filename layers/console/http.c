#include "layers/console/http.h"

#include "base/memory.h"
#include "layers/console/files.h"
#include "layers/console/views.h"

struct console_route {
    struct http_route route;
    const struct console_http *http;
    const struct console_view *view; /* either this */
    const struct console_file *file; /* or this */
};

static void serve_file(void *ctx, struct http_request *request) {
    const struct console_file *file = ((const struct console_route *)ctx)->file;
    http_answer(request, 200, file->content_type, slice_make(file->bytes, file->len));
}

static unsigned http_code_of(enum rpc_code failure) {
    if (failure == RPC_INVALID_ARGUMENT) return 400;
    return failure == RPC_PERMISSION_DENIED ? 403 : 503;
}

static void view_answered(void *ctx, const struct rpc_status *status, struct slice json) {
    struct http_request *request = ctx;
    if (status->code == RPC_OK) {
        http_answer(request, 200, "application/json", json);
        return;
    }
    cJSON *body = json_object();
    json_add_bytes(body, "error", status->text, false);
    http_answer_json_take(request, http_code_of(status->code), body);
}

static void serve_view(void *ctx, struct http_request *request) {
    const struct console_route *route = ctx;
    const struct rpc_console_service *service = route->http->service;
    const struct principal *principal = http_request_principal(request);
    struct buf address = {0};
    http_request_address(request, &address);
    struct rpc_console_query query = {.view = console_view_name(route->view),
                                      .user = rpc_viewer_user(principal),
                                      .address = buf_text(&address),
                                      .in_plaintext = principal->kind == PRINCIPAL_INSECURE};
    for (const char *const *name = route->view->parameters; *name; name++) {
        const char *value = http_request_parameter(request, *name);
        if (value) query.parameters[query.count++] = (struct rpc_console_parameter){*name, value};
    }
    service->ask(service->ctx, &query, view_answered, request);
    buf_done(&address);
}

void console_http_init(struct console_http *http, struct http_server *server,
                       const struct rpc_console_service *service) {
    size_t count = 0;
    http->service = service;
    http->routes =
        memory_alloc((console_file_count + console_view_count) * sizeof(http->routes[0]));
    for (size_t i = 0; i < console_file_count; i++)
        http->routes[count++] = (struct console_route){
            {console_files[i].path, RPC_ROLE_MONITOR, serve_file}, http, .file = &console_files[i]};
    for (size_t i = 0; i < console_view_count; i++)
        http->routes[count++] =
            (struct console_route){{console_views[i].path, RPC_ROLE_MONITOR, serve_view,
                                    .shows_data = console_views[i].read != NULL},
                                   http,
                                   .view = &console_views[i]};
    for (size_t i = 0; i < count; i++)
        http_server_add(server, &http->routes[i].route, 1, &http->routes[i]);
}

void console_http_done(struct console_http *http) {
    memory_free(http->routes);
}
