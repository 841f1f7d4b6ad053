#include "rpc/grpc/trailers.h"

#include <stdio.h>

#include "rpc/grpc/compat/compat.h"
#include "rpc/grpc/core.h"
#include "rpc/grpc/unreachable.h"

#define KEY_REASON "flotilla-reason"
#define KEY_RETRY_AFTER "flotilla-retry-after-us"
/* The core hides the HTTP status and the code of a reset, and tells them only in these words. */
#define CORE_HTTP_STATUS "Received http2 header with status: "
#define CORE_RESET "Received RST_STREAM with error code 2"
#define SEE_PROXIES "; see docs/proxies.md"

static void add(struct rpc_trailers *trailers, const char *key, grpc_slice value) {
    trailers->items[trailers->count++] =
        (grpc_metadata){.key = grpc_slice_from_static_string(key), .value = value};
}

grpc_op rpc_trailers_init(struct rpc_trailers *trailers, const struct rpc_status *status) {
    trailers->text =
        grpc_slice_from_copied_buffer((const char *)status->text.data, status->text.len);
    trailers->count = 0;
    if (status->code != RPC_OK)
        add(trailers, KEY_REASON, grpc_slice_from_static_string(reason_name(status->reason)));
    if (status->retry_after_us > 0) {
        char digits[16];
        (void)snprintf(digits, sizeof(digits), "%u", status->retry_after_us); /* it fits */
        add(trailers, KEY_RETRY_AFTER, grpc_slice_from_copied_string(digits));
    }
    return (grpc_op){.op = GRPC_OP_SEND_STATUS_FROM_SERVER,
                     .data.send_status_from_server = {.trailing_metadata_count = trailers->count,
                                                      .trailing_metadata = trailers->items,
                                                      .status = (grpc_status_code)status->code,
                                                      .status_details = &trailers->text}};
}

void rpc_trailers_done(struct rpc_trailers *trailers) {
    grpc_slice_unref(trailers->text);
    for (size_t i = 0; i < trailers->count; i++)
        grpc_slice_unref(trailers->items[i].value);
}

static bool has_reason(const grpc_metadata_array *trailers) {
    for (size_t i = 0; i < trailers->count; i++)
        if (slice_equal(rpc_slice_view(&trailers->metadata[i].key), SLICE_LITERAL(KEY_REASON)))
            return true;
    return false;
}

static void replace_text_take(grpc_slice *text, struct buf *replacement) {
    grpc_slice_unref(*text);
    *text = grpc_slice_from_copied_string(buf_text(replacement));
    buf_done(replacement);
}

void rpc_trailers_settle(grpc_status_code *code, grpc_slice *text,
                         const grpc_metadata_array *trailers) {
    if (*code == GRPC_STATUS_OK || has_reason(trailers)) return;
    struct buf reworded = {0};
    if (rpc_core_reword(rpc_slice_view(text), &reworded)) replace_text_take(text, &reworded);
    const struct slice said = rpc_slice_view(text), words = SLICE_LITERAL(CORE_HTTP_STATUS);
    struct buf settled = {0};
    if (slice_has_prefix(said, words)) {
        *code = GRPC_STATUS_UNAVAILABLE;
        buf_printf(&settled, RPC_PROXY_ANSWERED "%.*s" SEE_PROXIES, (int)(said.len - words.len),
                   (const char *)said.data + words.len);
    } else if (slice_equal(said, SLICE_LITERAL(CORE_RESET))) {
        buf_printf(&settled, "the stream was reset, as a proxy does at its limits" SEE_PROXIES);
    } else {
        return;
    }
    replace_text_take(text, &settled);
}

struct rpc_status rpc_trailers_read(grpc_status_code code, const grpc_slice *text,
                                    const grpc_metadata_array *trailers) {
    struct rpc_status status = {.code = (enum rpc_code)code, .text = rpc_slice_view(text)};
    if (status.code == RPC_OK) return status;
    for (size_t i = 0; i < trailers->count; i++) {
        struct slice key = rpc_slice_view(&trailers->metadata[i].key);
        struct slice value = rpc_slice_view(&trailers->metadata[i].value);
        uint64_t pause_us = 0;
        if (slice_equal(key, SLICE_LITERAL(KEY_REASON))) status.reason = reason_from_name(value);
        if (slice_equal(key, SLICE_LITERAL(KEY_RETRY_AFTER)) &&
            rpc_metadata_number(value, &pause_us))
            status.retry_after_us = pause_us < UINT32_MAX ? (uint32_t)pause_us : UINT32_MAX;
    }
    return status;
}
