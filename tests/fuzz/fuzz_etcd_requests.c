/* Any request of etcd's KV, Lock or Election service reaches no assertion, and ends once at most.
 * Byte 0 chooses the method, the bits of byte 1 the store's answers, and the rest is the message.
 */
#include "base/assert.h"
#include "layers/etcd/lock/lock.h"
#include "rpc/grpc/message.h"
#include "tests/layers/etcd/kv/mock.h"

#define KV_METHODS 5U

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void answer_all(struct mock *mock, unsigned misses) {
    for (; mock->done; misses >>= 1) {
        if (mock->invalid)
            mock_answer(mock, (struct router_reply){.code = ROUTER_INVALID,
                                                    .text = SLICE_LITERAL("invalid")});
        else if (mock->request.op == ROUTER_WRITE)
            mock_answer_write(mock, misses & 1 ? TXN_REFUSED_GUARD : TXN_DONE, MOCK_NOW + 1);
        else
            mock_answer_read(mock, "k", misses & 1 ? 0 : 5);
    }
}

static void serve(const ProtobufCMessage *request, unsigned method, uint8_t misses) {
    struct mock mock;
    struct etcd_lock_lines lines = {0};
    struct etcd_lock_call *call = NULL;
    mock_init(&mock);
    if (method < KV_METHODS)
        mock_serve(&mock, request);
    else
        call = etcd_lock_open(&mock.call.caller, &lines, method - KV_METHODS, request);
    answer_all(&mock, misses);
    if (call) etcd_lock_turn(call);
    etcd_lock_close(call);
    mock.now_us = mock.call.deadline_us; /* so that a job behind a fence ends with the router */
    mock_done(&mock);
    ASSERT(method < KV_METHODS ? mock.replies + mock.ends == 1 : mock.ends <= 1);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const ProtobufCMessageDescriptor *const types[KV_METHODS] = {
        &etcdserverpb__txn_request__descriptor, &etcdserverpb__range_request__descriptor,
        &etcdserverpb__put_request__descriptor, &etcdserverpb__delete_range_request__descriptor,
        &etcdserverpb__compaction_request__descriptor};
    if (size < 2) return 0;
    unsigned method = data[0] % (KV_METHODS + ETCD_OBSERVE + 1);
    const ProtobufCMessageDescriptor *type =
        method < KV_METHODS ? types[method] : etcd_lock_request_type(method - KV_METHODS);
    struct arena arena = {0};
    struct buf error = {0};
    ProtobufCMessage *request = NULL;
    if (rpc_message_unpack_response(&arena, type, slice_make(data + 2, size - 2), &error,
                                    &request) == STATUS_OK)
        serve(request, method, data[1]);
    buf_done(&error);
    arena_done(&arena);
    return 0;
}
