#include "rpc/kv/lock/client.h"

#include "rpc/kv/kv_messages.h"

struct slice kv_lock_pack(struct arena *arena, const struct lease_lock_request *request) {
    Flotilla__V1__LockRequest message = FLOTILLA__V1__LOCK_REQUEST__INIT;
    message.lease = request->lease;
    message.key = rpc_bytes_from_slice(request->key);
    message.value = rpc_bytes_from_slice(request->value);
    message.waiter = rpc_bytes_from_slice(request->waiter);
    message.wait_ms = request->wait_ms;
    message.keep_place = request->keeps_place;
    uint8_t *bytes = arena_alloc(arena, protobuf_c_message_get_packed_size(&message.base) + 1);
    return slice_make(bytes, protobuf_c_message_pack(&message.base, bytes));
}
