#include "rpc/http/message.h"

#include "base/assert.h"

/* A page loads only what this port serves, and no other site may frame or embed an answer,
 * or keep hold of a window that shows one. */
static const struct {
    const char *name, *value;
} security_headers[] = {
    {"Content-Security-Policy", "default-src 'self'; img-src 'self' data:; object-src 'none'; "
                                "base-uri 'none'; form-action 'none'; frame-ancestors 'none'"},
    {"Cross-Origin-Resource-Policy", "same-origin"},
    {"Cross-Origin-Opener-Policy", "same-origin"},
    {"X-Content-Type-Options", "nosniff"},
    {"Referrer-Policy", "no-referrer"},
    {"Cache-Control", "no-store"},
};

/* ---- requests ---- */

static void append_with_nul(struct buf *out, const char *text) {
    buf_append(out, slice_make(text, strlen(text) + 1));
}

static enum MHD_Result add_parameter(void *ctx, enum MHD_ValueKind kind, const char *name,
                                     const char *value) {
    append_with_nul(ctx, name ? name : "");
    append_with_nul(ctx, value ? value : "");
    return MHD_YES;
}

/* NULL: there is none. */
static const char *header_of(struct MHD_Connection *mhd, const char *name) {
    return MHD_lookup_connection_value(mhd, MHD_HEADER_KIND, name);
}

static bool header_is(struct MHD_Connection *mhd, const char *name, const char *wanted) {
    const char *value = header_of(mhd, name);
    return value && strcmp(value, wanted) == 0;
}

static void read_header(struct MHD_Connection *mhd, const char *name, struct buf *out) {
    const char *value = header_of(mhd, name);
    if (value) buf_printf(out, "%s", value);
}

/* By the browser's Fetch Metadata, which no page can forge. Following a link is not embedding. */
static bool is_embedded_elsewhere(struct MHD_Connection *mhd) {
    bool other_origin = header_is(mhd, "Sec-Fetch-Site", "cross-site") ||
                        header_is(mhd, "Sec-Fetch-Site", "same-site");
    return other_origin && !header_is(mhd, "Sec-Fetch-Dest", "document");
}

bool http_message_has_body(struct MHD_Connection *mhd) {
    const char *length = header_of(mhd, MHD_HTTP_HEADER_CONTENT_LENGTH);
    return header_of(mhd, MHD_HTTP_HEADER_TRANSFER_ENCODING) ||
           (length && strcmp(length, "0") != 0);
}

void http_message_read(struct MHD_Connection *mhd, const char *path, struct http_request *request) {
    append_with_nul(&request->path, path);
    (void)MHD_get_connection_values(mhd, MHD_GET_ARGUMENT_KIND, add_parameter,
                                    &request->parameters); /* It tells their number. */
    read_header(mhd, MHD_HTTP_HEADER_HOST, &request->host);
    read_header(mhd, MHD_HTTP_HEADER_AUTHORIZATION, &request->authorization);
    request->embedded_elsewhere = is_embedded_elsewhere(mhd);
    request->shown_as_page = header_is(mhd, "Sec-Fetch-Dest", "document");
}

/* ---- responses ---- */

static void add_header(struct MHD_Response *response, const char *name, const char *value) {
    ASSERT(MHD_add_response_header(response, name, value) == MHD_YES);
}

static struct MHD_Response *new_response(unsigned code, const char *content_type, struct slice body,
                                         bool keep_alive) {
    /* It only reads the body. */
    struct MHD_Response *response =
        MHD_create_response_from_buffer(body.len, (void *)body.data, MHD_RESPMEM_MUST_COPY);
    if (!response) fatal("out of memory for an HTTP response of %zu bytes", body.len);
    add_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, content_type);
    for (size_t i = 0; i < sizeof(security_headers) / sizeof(security_headers[0]); i++)
        add_header(response, security_headers[i].name, security_headers[i].value);
    if (code == MHD_HTTP_UNAUTHORIZED)
        add_header(response, MHD_HTTP_HEADER_WWW_AUTHENTICATE, "Bearer");
    if (code == MHD_HTTP_METHOD_NOT_ALLOWED)
        add_header(response, MHD_HTTP_HEADER_ALLOW, "GET, HEAD");
    if (!keep_alive) add_header(response, MHD_HTTP_HEADER_CONNECTION, "close");
    return response;
}

struct MHD_Response *http_message_from_answer(struct http_request *request) {
    if (request->render) request->render(request->render_ctx, &request->body);
    return new_response(request->code, request->content_type, slice_from_buf(&request->body),
                        request->admitted);
}

struct MHD_Response *http_message_from_failure(unsigned code, const char *text) {
    return new_response(code, HTTP_TEXT, slice_from_text(text), false);
}
