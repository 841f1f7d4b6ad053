/* What a handler may do with a request (server.h). */
#include "rpc/http/request.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/memory.h"
#include "rpc/http/exchange.h"

#define TEXT_BYTES_MAX 1024u

void http_request_free(struct http_request *request) {
    buf_done(&request->path);
    buf_done(&request->parameters);
    buf_done(&request->host);
    buf_done(&request->authorization);
    buf_done(&request->body);
    memory_free(request);
}

const char *http_request_path(const struct http_request *request) {
    return (const char *)request->path.data;
}

const struct principal *http_request_principal(const struct http_request *request) {
    return &request->principal;
}

void http_request_address(const struct http_request *request, struct buf *out) {
    buf_printf(out, "%s:%u", request->peer.host, request->peer.port);
}

const char *http_request_parameter(const struct http_request *request, const char *name) {
    for (size_t at = 0; at < request->parameters.len;) {
        const char *key = (const char *)request->parameters.data + at;
        const char *value = key + strlen(key) + 1;
        if (strcmp(key, name) == 0) return value;
        at += strlen(key) + 1 + strlen(value) + 1;
    }
    return NULL;
}

static void finish(struct http_request *request, unsigned code, const char *content_type) {
    request->code = code;
    request->content_type = content_type;
    if (request->exchange)
        http_exchange_answer(request->exchange, request);
    else
        http_request_free(request);
}

void http_answer(struct http_request *request, unsigned code, const char *content_type,
                 struct slice body) {
    buf_assign(&request->body, body);
    finish(request, code, content_type);
}

void http_answer_text(struct http_request *request, unsigned code, const char *format, ...) {
    char text[TEXT_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    ASSERT(vsnprintf(text, sizeof(text), format, arguments) >= 0);
    va_end(arguments);
    buf_printf(&request->body, "%s\n", text);
    finish(request, code, HTTP_TEXT);
}

void http_answer_json_take(struct http_request *request, unsigned code, cJSON *body) {
    json_print_take(&request->body, body);
    buf_append_byte(&request->body, '\n');
    finish(request, code, "application/json");
}

void http_answer_rendered(struct http_request *request, const char *content_type, struct slice head,
                          http_render_fn *render, const void *ctx) {
    request->render = render;
    request->render_ctx = ctx;
    http_answer(request, 200, content_type, head);
}
