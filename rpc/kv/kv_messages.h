/* Between the router's requests and replies and the messages of kv.proto, in both directions.
 * Inside rpc/ only. A request of any kind is handled as a PipeCall and its answer as a PipeReply; a
 * unary call's message is the one inside. Everything made here lives in the arena or borrows from
 * its source: nothing is freed. */
#ifndef FLOTILLA_RPC_KV_MESSAGES_H
#define FLOTILLA_RPC_KV_MESSAGES_H

#include "flotilla/v1/kv.pb-c.h"
#include "router/router.h"
#include "rpc/grpc/message.h"

typedef Flotilla__V1__PipeCall__RequestCase kv_request_case;

#define KV_METHOD(name) "/flotilla.v1.KeyValue/" name
#define KV_PIPE KV_METHOD("Pipe")
#define KV_WATCH KV_METHOD("Watch")
#define KV_NOT_READY                                                                              \
    "this server is starting and does not serve clients yet: ask another one, or this one again " \
    "after a pause"

/* The `at` of a claim that reads, too. No timestamp is this small. */
#define KV_CLAIM_THEN_READ 1u

/* A method of the service and its messages. */
struct kv_method {
    const char *path;
    kv_request_case request_case;
    const ProtobufCMessageDescriptor *request, *response;
};

#define KV_METHOD_COUNT 6u
extern const struct kv_method kv_methods[KV_METHOD_COUNT];
const struct kv_method *kv_method_of(kv_request_case request_case);

/* ---- at the server ---- */
/* INVALID: `error` says what is missing or unknown; limits are checked by the router. */
enum status kv_request_from_proto(struct arena *arena, const Flotilla__V1__PipeCall *call,
                                  struct router_request *ret_request, struct buf *error) MUST_CHECK;
/* `index` is for the error. */
bool kv_guard_from_proto(const Flotilla__V1__Guard *from, size_t index, struct txn_guard *guard,
                         struct buf *error);
bool kv_op_from_proto(const Flotilla__V1__Operation *from, size_t index, struct txn_op *op,
                      struct buf *error);
/* Whether the write has an idempotency key, or a field that needs one. */
static inline bool kv_write_has_once(const Flotilla__V1__WriteRequest *write) {
    return write->idempotency_key.len + write->result.len + write->fingerprint.len > 0 ||
           write->same_steps || write->scope.len > 0;
}
/* NULL: it has none. */
const struct router_once *kv_once_from_proto(struct arena *arena,
                                             const Flotilla__V1__WriteRequest *write);
/* All but the id. */
void kv_reply_to_proto(struct arena *arena, kv_request_case request_case,
                       const struct router_reply *reply, Flotilla__V1__PipeReply *ret_reply);
/* The token of a transaction's page also names its scan (router_txn_continue_scan). 0: none. */
void kv_page_token_set_scan_id(struct arena *arena, ProtobufCBinaryData *token, uint64_t scan_id);
uint64_t kv_page_token_scan_id(ProtobufCBinaryData token);
enum reason kv_reason_of(const struct router_reply *failure);
/* A protobuf string: ends with NUL, and is UTF-8 whatever a text that came from afar holds. */
char *kv_printable(struct arena *arena, struct slice text);

/* ---- at the client ---- */
/* All but id and timeout_us. */
void kv_request_to_proto(struct arena *arena, const struct router_request *request,
                         Flotilla__V1__PipeCall *ret_call);
Flotilla__V1__Operation *kv_op_to_proto(struct arena *arena, const struct txn_op *from);
/* Lists of them, in the arena. NULL from the first: `error` says why. */
struct txn_op *kv_ops_from_proto(struct arena *arena, Flotilla__V1__Operation *const *from,
                                 size_t count, struct buf *error);
Flotilla__V1__Operation **kv_ops_to_proto(struct arena *arena, const struct txn_op *from,
                                          uint32_t count);
Flotilla__V1__Guard **kv_guards_to_proto(struct arena *arena, const struct txn_guard *from,
                                         uint32_t count);
/* The answer to a request of that kind. `write_unclear`: codes that a gRPC library may have made by
 * itself do not say that a write was not done. */
void kv_reply_from_proto(struct arena *arena, kv_request_case request_case, bool write_unclear,
                         const Flotilla__V1__PipeReply *reply, struct router_reply *ret_reply);

/* A message with its defaults, in the arena: KV_NEW(arena, Flotilla__V1__Row, flotilla__v1__row).
 */
#define KV_NEW(arena, type, prefix)                          \
    __extension__({                                          \
        type *message_ = arena_alloc((arena), sizeof(type)); \
        prefix##__init(message_);                            \
        message_;                                            \
    })

static inline bool kv_request_is_of_hold(kv_request_case request_case) {
    return request_case == FLOTILLA__V1__PIPE_CALL__REQUEST_RESERVE_HOLD ||
           request_case == FLOTILLA__V1__PIPE_CALL__REQUEST_CONFIRM_HOLD;
}

/* The message inside, whichever it is; they lie in one place of the union. */
static inline ProtobufCMessage *kv_call_message(const Flotilla__V1__PipeCall *call) {
    return (ProtobufCMessage *)(void *)call->get;
}

static inline ProtobufCMessage *kv_reply_message(const Flotilla__V1__PipeReply *reply) {
    return (ProtobufCMessage *)(void *)reply->get;
}

#endif
