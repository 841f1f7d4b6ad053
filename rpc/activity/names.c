#include "rpc/activity/names.h"

#include "base/hex.h"
#include "flotilla/v1/activity.pb-c.h"

#define ID_BYTES 8U

/* Folded, since neither half tells ids apart: an attempt's has a date, and a claim's an age. */
uint64_t rpc_activity_id_of_txn(struct slice id) {
    uint64_t folded = 0;
    for (size_t i = 0; i < id.len; i++)
        folded ^= (uint64_t)id.data[i] << 8 * (ID_BYTES - 1 - i % ID_BYTES);
    return folded;
}

bool rpc_activity_id_parse(const char *text, uint64_t *ret_id) {
    return hex_parse_id(slice_from_text(text), ret_id);
}

void rpc_activity_id_add_json(cJSON *parent, const char *name, uint64_t id) {
    struct buf text = {0};
    buf_printf(&text, RPC_ACTIVITY_ID_FORMAT, id);
    json_add_text(parent, name, buf_text(&text));
    buf_done(&text);
}

static bool is_known(const struct caller *caller) {
    return caller->user[0] || caller->address[0] || caller->name[0];
}

void rpc_caller_append_of(const struct caller *caller, struct buf *out) {
    if (!is_known(caller)) return;
    buf_printf(out, " of ");
    caller_describe(caller, out);
}

void rpc_caller_add_json(cJSON *parent, const char *name, const struct caller *caller) {
    if (!is_known(caller)) {
        json_add_null(parent, name);
        return;
    }
    cJSON *object = json_add_object(parent, name);
    json_add_escaped_or_null(object, "user", slice_from_text(caller->user));
    json_add_escaped_or_null(object, "address", slice_from_text(caller->address));
    json_add_escaped_or_null(object, "name", slice_from_text(caller->name));
}

Flotilla__V1__Caller *rpc_caller_to_proto(struct arena *arena, const struct caller *caller) {
    if (!is_known(caller)) return NULL;
    Flotilla__V1__Caller *message = arena_alloc(arena, sizeof(*message));
    flotilla__v1__caller__init(message);
    message->user = arena_copy_text(arena, slice_from_text(caller->user));
    message->address = arena_copy_text(arena, slice_from_text(caller->address));
    message->name = arena_copy_text(arena, slice_from_text(caller->name));
    return message;
}

struct caller rpc_caller_from_proto(const Flotilla__V1__Caller *message) {
    if (!message) return (struct caller){0};
    return caller_make(slice_from_text(message->user), slice_from_text(message->address),
                       slice_from_text(message->name));
}
