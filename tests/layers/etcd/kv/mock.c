#include "tests/layers/etcd/kv/mock.h"

#include "base/assert.h"

static uint64_t now_us(void *ctx) {
    const struct mock *mock = ctx;
    return mock->now_us;
}

static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    struct mock *mock = ctx;
    struct buf error = {0};
    ASSERT(!mock->done && mock->ends == 0);
    mock->request = *request;
    buf_assign(&mock->start, request->start);
    buf_assign(&mock->end, request->end);
    if (request->command) mock->command = *request->command;
    mock->invalid = request->command && txn_command_check(request->command, &error) != STATUS_OK;
    mock->done = done;
    mock->done_ctx = done_ctx;
    buf_done(&error);
}

static void on_reply(void *ctx, const ProtobufCMessage *response) {
    struct mock *mock = ctx;
    struct arena arena = {0};
    uint8_t *bytes = arena_alloc(&arena, protobuf_c_message_get_packed_size(response));
    buf_assign(&mock->response, slice_make(bytes, protobuf_c_message_pack(response, bytes)));
    mock->replies++;
    arena_done(&arena);
}

static void on_parts(void *ctx, struct etcd_parts *parts) {
    struct mock *mock = ctx;
    buf_clear(&mock->response);
    for (size_t i = 0; i < parts->count; i++)
        buf_append(&mock->response, parts->slices[i]);
    mock->part_count = parts->count;
    mock->replies++;
}

static void on_pause(void *ctx, uint64_t until_us, etcd_resume_fn *resume, void *resume_ctx) {
    struct mock *mock = ctx;
    mock->resume = resume;
    mock->resume_ctx = resume_ctx;
}

static void on_end(void *ctx, enum etcd_code code, const char *text) {
    struct mock *mock = ctx;
    mock->ends++;
    mock->code = code;
    buf_assign(&mock->text, slice_from_text(text));
}

static void on_failure(void *ctx, enum router_code code, struct slice text) {
    struct mock *mock = ctx;
    mock->ends++;
    mock->failure = code;
    buf_assign(&mock->text, text);
}

static enum router_code check_read(void *ctx, const struct router_interval *interval,
                                   struct buf *error) {
    const struct mock *mock = ctx;
    return mock->read_permission;
}

static void note_read(void *ctx, struct slice key, int64_t revision) {}

static void wake_at(void *ctx, uint64_t at_us) {}

static enum status send_frame(void *ctx, uint64_t node_id, struct slice frame) {
    return STATUS_UNAVAILABLE;
}

static void refresh(void *ctx, const struct router_lack *lack) {}

void mock_init(struct mock *mock) {
    static const struct etcd_io io = {now_us,     submit,     on_reply,  on_end,
                                      on_failure, check_read, note_read, wake_at};
    static const struct etcd_answer_io answers = {on_pause, on_parts};
    struct router *router =
        router_new(&(struct router_config){0}, &(struct router_io){NULL, send_frame, refresh});
    *mock = (struct mock){
        .call = {.caller = {&io, mock, router, &mock->prng, ETCDSERVERPB__RESPONSE_HEADER__INIT},
                 .counts = etcd_counts_new(),
                 .answers = &answers,
                 .deadline_us = 1000000}};
    prng_init(&mock->prng, 1);
}

void mock_done(struct mock *mock) {
    if (mock->done) mock_answer(mock, (struct router_reply){.code = ROUTER_UNAVAILABLE});
    router_free(mock->call.caller.router);
    etcd_counts_free(mock->call.counts);
    buf_done(&mock->response);
    buf_done(&mock->text);
    buf_done(&mock->start);
    buf_done(&mock->end);
}

void mock_serve(struct mock *mock, const ProtobufCMessage *request) {
    mock->call.request = request;
    etcd_kv_serve(&mock->call);
}

void mock_answer(struct mock *mock, struct router_reply reply) {
    router_done_fn *done = mock->done;
    ASSERT(done);
    mock->done = NULL;
    done(mock->done_ctx, &reply);
}

void mock_answer_write(struct mock *mock, enum txn_result result, int64_t revision) {
    const struct txn_outcome outcome = {.result = result,
                                        .commit_ts = etcd_revision_to_ts(revision)};
    ASSERT(mock->request.op == ROUTER_WRITE);
    mock_answer(mock, (struct router_reply){.outcome = &outcome});
}

void mock_answer_read(struct mock *mock, const char *key, int64_t created) {
    const struct router_request *request = &mock->request;
    uint64_t ts = etcd_revision_to_ts(created);
    const struct range_row row = {
        .key = slice_from_text(key), .version = ts, .meta = {.create_ts = ts, .count = ts > 0}};
    ASSERT(request->op != ROUTER_WRITE);
    mock_answer(mock, (struct router_reply){.rows = &row,
                                            .row_count = request->op == ROUTER_GET ||
                                                         (ts > 0 && !request->count_only),
                                            .count = ts > 0,
                                            .as_of = request->at == RANGE_AT_NOW
                                                         ? etcd_revision_to_ts(MOCK_NOW)
                                                         : request->at});
}
