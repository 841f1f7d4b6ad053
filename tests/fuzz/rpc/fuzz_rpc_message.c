/* Any bytes as each type of protocol-buffer message that is received: refused, or unpacked within
 * a budget of memory. No type can be unpacked without a row of limits, so the rows are all types.
 */
#include "base/assert.h"
#include "layers/ledger/rpc/message_limits.h"
#include "rpc/grpc/message.h"
#include "rpc/grpc/message_limits.h"

/* What the unpacker may take for one field: the struct of the largest message, its place in a list
 * (which grows by doubling in an arena that frees nothing), and its notes while it works. */
#define FIELD_BYTES 1024u

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static size_t budget_bytes(const struct rpc_message_limits *limits, struct slice bytes) {
    size_t fields = bytes.len / 2 < limits->fields_max ? bytes.len / 2 : limits->fields_max;
    return (fields + 1) * FIELD_BYTES + 2 * bytes.len + 65536;
}

/* As a request, which is all that is done to a response and a search for unknown fields. */
static void unpack(struct arena *arena, const struct rpc_message_limits *limits,
                   struct slice bytes) {
    struct buf error = {0};
    ProtobufCMessage *message = NULL;
    enum status checked = rpc_message_check(limits, limits->type, bytes, &error);
    buf_clear(&error);
    enum status status = rpc_message_unpack_request_within(arena, *limits, bytes, &error, &message);
    if (checked != STATUS_OK) ASSERT(status == STATUS_INVALID && arena->used_bytes == 0);
    ASSERT(status == STATUS_OK ? protobuf_c_message_check(message) : error.len > 0);
    ASSERT_CMP(arena->used_bytes, <=, budget_bytes(limits, bytes));
    buf_done(&error);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct arena arena = {0};
    for (size_t i = 0; rpc_message_limits_at(i); i++) {
        unpack(&arena, rpc_message_limits_at(i), slice_make(data, size));
        arena_reset(&arena);
    }
    for (size_t i = 0; ledger_message_limits_at(i); i++) {
        unpack(&arena, ledger_message_limits_at(i), slice_make(data, size));
        arena_reset(&arena);
    }
    arena_done(&arena);
    return 0;
}
