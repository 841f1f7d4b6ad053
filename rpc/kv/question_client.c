#include "rpc/kv/question_client.h"

#include "rpc/kv/kv_messages.h"

static void read_count(struct arena *arena, const void *message, struct kv_question_answer *out) {
    const Flotilla__V1__CountResponse *response = message;
    out->rows = response->count;
    out->version = response->as_of;
    out->more = response->more;
    out->resume = rpc_slice_from_bytes(response->resume);
}

static void read_size(struct arena *arena, const void *message, struct kv_question_answer *out) {
    const Flotilla__V1__EstimateResponse *response = message;
    out->rows = response->rows;
    out->bytes = response->bytes;
}

static void read_keys(struct arena *arena, const void *message, struct kv_question_answer *out) {
    const Flotilla__V1__SplitKeysResponse *response = message;
    out->key_count = (uint32_t)response->n_keys;
    out->keys = ARENA_NEW_ARRAY(arena, struct slice, response->n_keys + 1);
    for (size_t i = 0; i < response->n_keys; i++)
        out->keys[i] = rpc_slice_from_bytes(response->keys[i]);
}

static void read_version(struct arena *arena, const void *message, struct kv_question_answer *out) {
    const Flotilla__V1__CurrentVersionResponse *response = message;
    out->version = response->version;
}

static const struct {
    const char *path;
    const ProtobufCMessageDescriptor *response;
    void (*read)(struct arena *arena, const void *message, struct kv_question_answer *out);
} methods[] = {
    [KV_QUESTION_COUNT] = {KV_METHOD("Count"), &flotilla__v1__count_response__descriptor,
                           read_count},
    [KV_QUESTION_ESTIMATE] = {KV_METHOD("Estimate"), &flotilla__v1__estimate_response__descriptor,
                              read_size},
    [KV_QUESTION_SPLIT_KEYS] = {KV_METHOD("SplitKeys"),
                                &flotilla__v1__split_keys_response__descriptor, read_keys},
    [KV_QUESTION_VERSION] = {KV_METHOD("CurrentVersion"),
                             &flotilla__v1__current_version_response__descriptor, read_version},
};

const char *kv_question_method(enum kv_question_kind kind) {
    return methods[kind].path;
}

static struct slice pack(struct arena *arena, const ProtobufCMessage *message) {
    uint8_t *bytes = arena_alloc(arena, protobuf_c_message_get_packed_size(message) + 1);
    return slice_make(bytes, protobuf_c_message_pack(message, bytes));
}

struct slice kv_question_pack(struct arena *arena, const struct kv_question *question) {
    Flotilla__V1__CountRequest count = FLOTILLA__V1__COUNT_REQUEST__INIT;
    Flotilla__V1__EstimateRequest estimate = FLOTILLA__V1__ESTIMATE_REQUEST__INIT;
    Flotilla__V1__SplitKeysRequest split = FLOTILLA__V1__SPLIT_KEYS_REQUEST__INIT;
    count.start = estimate.start = split.start = rpc_bytes_from_slice(question->start);
    count.end = estimate.end = split.end = rpc_bytes_from_slice(question->end);
    count.at = question->at;
    split.parts = question->parts;
    split.at_ranges = question->at_ranges;
    if (question->kind == KV_QUESTION_COUNT) return pack(arena, &count.base);
    if (question->kind == KV_QUESTION_ESTIMATE) return pack(arena, &estimate.base);
    return question->kind == KV_QUESTION_SPLIT_KEYS ? pack(arena, &split.base) : SLICE_EMPTY;
}

const struct kv_question_answer *kv_question_unpack(struct arena *arena, enum kv_question_kind kind,
                                                    struct slice bytes, struct buf *error) {
    ProtobufCMessage *message = NULL;
    if (rpc_message_unpack_response(arena, methods[kind].response, bytes, error, &message) !=
        STATUS_OK)
        return NULL;
    struct kv_question_answer *answer = ARENA_NEW_ARRAY(arena, struct kv_question_answer, 1);
    *answer = (struct kv_question_answer){0};
    methods[kind].read(arena, message, answer);
    return answer;
}
