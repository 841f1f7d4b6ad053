/* Calls that change something at placement: they first get an id (placement/once.h). */
#include "base/memory.h"
#include "rpc/placement/placement_client_internal.h"

struct change {
    struct placement_client *client;
    const char *method;
    struct buf request; /* packed */
    uint64_t checksum;  /* of the method, and of the request without its id */
    uint32_t timeout_ms;
    placement_answer_fn *answer;
    void (*freed)(void *ctx);
    void *ctx;
};

static void change_free(struct change *change) {
    buf_done(&change->request);
    memory_free(change);
}

static void on_freed(void *ctx) {
    struct change *change = ctx;
    change->freed(change->ctx);
    change_free(change);
}

static enum placement_verdict on_answer(void *ctx, enum status status, struct slice text,
                                        struct slice response, bool last) {
    struct change *change = ctx;
    struct placement_last_change *previous = &change->client->last_change;
    /* The owner may begin its next change from within the callback. */
    previous->is_in_doubt = false;
    const enum placement_verdict verdict =
        change->answer(change->ctx, status, text, response, last);
    if (verdict == PLACEMENT_NEXT && previous->checksum == change->checksum)
        previous->is_in_doubt = true;
    if (verdict == PLACEMENT_DONE || last) change_free(change);
    return verdict;
}

/* All requests have their id in a field of the same number, and protobuf merges what is appended.
 */
static void append_id(struct buf *request, struct placement_request_id id) {
    Flotilla__V1__ChangeId field = FLOTILLA__V1__CHANGE_ID__INIT;
    field.client = id.client;
    field.serial = id.serial;
    field.since = id.since;
    Flotilla__V1__ControlRequest only_id = FLOTILLA__V1__CONTROL_REQUEST__INIT;
    only_id.id = &field;
    struct buf packed = {0};
    placement_client_pack(&packed, &only_id.base);
    buf_append(request, slice_from_buf(&packed));
    buf_done(&packed);
}

static void send_change(struct change *change) {
    const struct placement_request_id id = change->client->last_change.id;
    if (id.since > 0) append_id(&change->request, id);
    placement_client_call_within(change->client, change->method, slice_from_buf(&change->request),
                                 change->timeout_ms, on_answer, on_freed, change);
}

static void take_new_id(const struct change *change, uint64_t since) {
    struct placement_last_change *last = &change->client->last_change;
    if (last->id.client == 0) last->id.client = prng_seed_from_system() | 1;
    last->id.serial++;
    last->id.since = since;
    last->checksum = change->checksum;
}

static enum placement_verdict on_begun(void *ctx, enum status status, struct slice text,
                                       struct slice response, bool last) {
    struct change *change = ctx;
    struct arena arena = {0};
    ProtobufCMessage *message = NULL;
    if (status == STATUS_OK)
        status = placement_client_read(&arena, &flotilla__v1__begin_change_response__descriptor,
                                       response, &message, &text);
    enum placement_verdict verdict = PLACEMENT_DONE;
    if (status == STATUS_OK) {
        const Flotilla__V1__BeginChangeResponse *begun = (const void *)message;
        take_new_id(change, begun->since);
        send_change(change);
    } else {
        verdict = change->answer(change->ctx, status, text, SLICE_EMPTY, last);
        if (verdict == PLACEMENT_DONE || last) change_free(change);
    }
    arena_done(&arena);
    return verdict;
}

void placement_client_change(struct placement_client *client, const char *method,
                             const ProtobufCMessage *request, uint32_t timeout_ms,
                             placement_answer_fn *answer, void (*freed)(void *ctx), void *ctx) {
    struct change *change = MEMORY_NEW(struct change);
    *change = (struct change){.client = client,
                              .method = method,
                              .timeout_ms = timeout_ms,
                              .answer = answer,
                              .freed = freed,
                              .ctx = ctx};
    placement_client_pack(&change->request, request);
    change->checksum =
        checksum64_seeded(slice_from_buf(&change->request), checksum64(slice_from_text(method)));
    if (client->last_change.is_in_doubt && client->last_change.checksum == change->checksum)
        send_change(change);
    else
        placement_client_call_packed(client, PLACEMENT_METHOD("BeginChange"), SLICE_EMPTY, on_begun,
                                     on_freed, change);
}
