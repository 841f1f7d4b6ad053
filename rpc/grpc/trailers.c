#include "rpc/grpc/trailers.h"

#include <stdio.h>

#include "rpc/grpc/core.h"

#define KEY_REASON "flotilla-reason"
#define KEY_RETRY_AFTER "flotilla-retry-after-us"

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
    if (status.reason == REASON_NONE) status.reason = reason_of_released_text(status.text);
    return status;
}
