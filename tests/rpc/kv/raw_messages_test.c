/* The public service, sent bytes that its own client would not send. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "base/resources/account.h"
#include "flotilla/v1/kv.pb-c.h"
#include "rpc/kv/intake.h"
#include "tests/rpc/harness/certified.h"
#include "tests/rpc/kv/served.h"

TestSuite(rpc_kv_raw, .init = set_up, .fini = tear_down, .timeout = 60);

struct raw {
    bool done, closed;
    enum rpc_code code;
    char text[256];
    struct buf messages; /* merged */
    uint32_t message_count;
};

static void keep_status(struct raw *raw, const struct rpc_status *status) {
    raw->code = status->code;
    (void)snprintf(raw->text, sizeof(raw->text), "%.*s", (int)status->text.len,
                   (const char *)status->text.data);
    raw->done = true;
}

static void raw_response(void *ctx, const struct rpc_status *status, struct slice response) {
    keep_status(ctx, status);
}

static void raw_message(void *ctx, struct rpc_stream *stream, struct slice message) {
    struct raw *raw = ctx;
    buf_append(&raw->messages, message);
    raw->message_count++;
}

static void raw_close(void *ctx, struct rpc_stream *stream, const struct rpc_status *status) {
    keep_status(ctx, status);
}

static void call_raw(struct rpc_client *channel, const char *method, const void *bytes, size_t len,
                     struct raw *raw) {
    struct rpc_call_options options = {.timeout_us = WAIT_US, .wait_for_ready = true};
    *raw = (struct raw){0};
    rpc_client_call(channel, method, slice_make(bytes, len), &options, raw_response, raw);
    cr_assert(rpc_loop_run_until(loop, &raw->done, WAIT_US));
}

/* A newer client's wish must not be dropped silently, nor garbage taken for a request. */
Test(rpc_kv_raw, refuses_unknown_fields_and_garbage) {
    static const uint8_t unknown[] = {0x0a, 1, 'k', 0x9a, 0x06, 1, 'x'}; /* key, field 99 */
    static const uint8_t garbage[] = {0xff, 0xff, 0xff, 0xff};
    static const uint8_t guard_without_condition[] = {0x12, 3, 0x0a, 1, 'k'};
    static const uint8_t unknown_mode[] = {0x0a, 1, 'k', 0x10, 9};
    struct rpc_client *channel = rpc_client_new(suite_user_loop(loop), address);
    struct raw raw;
    call_raw(channel, "/flotilla.v1.KeyValue/Get", unknown, sizeof(unknown), &raw);
    cr_assert(raw.code == RPC_INVALID_ARGUMENT && strstr(raw.text, "field 99"), "%s", raw.text);
    call_raw(channel, "/flotilla.v1.KeyValue/Put", garbage, sizeof(garbage), &raw);
    cr_assert_eq(raw.code, RPC_INVALID_ARGUMENT);
    call_raw(channel, "/flotilla.v1.KeyValue/Write", guard_without_condition,
             sizeof(guard_without_condition), &raw);
    cr_assert(raw.code == RPC_INVALID_ARGUMENT && strstr(raw.text, "guard 0 has no condition"));
    call_raw(channel, "/flotilla.v1.KeyValue/Get", unknown_mode, sizeof(unknown_mode), &raw);
    cr_assert(raw.code == RPC_INVALID_ARGUMENT && strstr(raw.text, "read mode 9"), "%s", raw.text);
    rpc_client_free(channel);
}

/* Put with an id that was used for another request: refused in words, since its answer has no field
 * for it. */
Test(rpc_kv_raw, put_and_delete_refuse_a_reused_id_by_status) {
    static const uint8_t put[] = {0x0a, 1, 'k', 0x12, 1, 'v', 0x1a, 1, 'i'};
    static const uint8_t other[] = {0x0a, 1, 'k', 0x12, 1, 'w', 0x1a, 1, 'i'};
    static const uint8_t remove_it[] = {0x0a, 1, 'k', 0x12, 1, 'i'};
    struct rpc_client *channel = rpc_client_new(suite_user_loop(loop), address);
    struct raw raw;
    call_raw(channel, "/flotilla.v1.KeyValue/Put", put, sizeof(put), &raw);
    cr_assert_eq(raw.code, RPC_OK, "%s", raw.text);
    call_raw(channel, "/flotilla.v1.KeyValue/Put", put, sizeof(put), &raw);
    cr_assert_eq(raw.code, RPC_OK, "%s", raw.text);
    call_raw(channel, "/flotilla.v1.KeyValue/Put", other, sizeof(other), &raw);
    cr_assert(raw.code == RPC_FAILED_PRECONDITION && strstr(raw.text, "request id"), "%s",
              raw.text);
    call_raw(channel, "/flotilla.v1.KeyValue/Delete", remove_it, sizeof(remove_it), &raw);
    cr_assert_eq(raw.code, RPC_FAILED_PRECONDITION);
    rpc_client_free(channel);
}

Test(rpc_kv_raw, a_span_is_deleted_no_further_once_its_call_is_cut_off) {
    static const uint8_t put[] = {0x0a, 1, 'k', 0x12, 1, 'v'};
    static const uint8_t to_last_key[] = {0x18, 1};
    struct rpc_client *channel = rpc_client_new(suite_user_loop(loop), address);
    struct raw raw;
    call_raw(channel, "/flotilla.v1.KeyValue/Put", put, sizeof(put), &raw);
    cr_assert_eq(raw.code, RPC_OK, "%s", raw.text);
    uint64_t writes = fake.nodes[2].writes_seen;
    fake_stopped = true;
    rpc_client_call(channel, "/flotilla.v1.KeyValue/DeleteSpan",
                    slice_make(to_last_key, sizeof(to_last_key)),
                    &(struct rpc_call_options){.timeout_us = WAIT_US}, raw_response, &raw);
    run_until_outstanding(1);
    rpc_server_free(server);
    server = NULL;
    fake_stopped = false;
    run_until_outstanding(0);
    cr_assert_eq(fake.nodes[2].writes_seen, writes);
    rpc_client_free(channel);
}

static uint64_t share_at_write;

static void note_share_and_lose_replies(void *ctx, const struct txn_command *command,
                                        const struct txn_outcome *outcome) {
    share_at_write = client_share_view(rpc_server_client_share(server)).used_bytes;
    fake.faults.lose_reply = 100;
}

Test(rpc_kv_raw, a_portion_of_a_span_is_charged_and_its_failure_names_no_request_id) {
    enum { KEYS = 50, KEY_BYTES = 4000 };
    static const uint8_t to_last_key[] = {0x18, 1};
    static char key[KEY_BYTES + 1];
    const uint64_t timeout_us = UINT64_C(2) * WAIT_US;
    struct rpc_client *channel = rpc_client_new(suite_user_loop(loop), address);
    struct raw raw = {0};
    connect_client(true);
    memset(key, 'a', KEY_BYTES);
    for (int i = 0; i < KEYS; i++) {
        key[1] = (char)('A' + i);
        struct txn_op put = {.kind = TXN_OP_PUT, .key = slice_from_text(key)};
        const struct txn_command command = {.op_count = 1, .ops = &put};
        struct waiting waiting;
        ask(&(struct router_request){.op = ROUTER_WRITE, .command = &command}, &waiting);
        cr_assert_eq(waiting.answer.code, ROUTER_OK, "%s", waiting.answer.text);
    }
    fake.on_evaluated = note_share_and_lose_replies;
    rpc_client_call(channel, "/flotilla.v1.KeyValue/DeleteSpan",
                    slice_make(to_last_key, sizeof(to_last_key)),
                    &(struct rpc_call_options){.timeout_us = timeout_us}, raw_response, &raw);
    while (share_at_write == 0 && !raw.done)
        rpc_loop_pause(loop, 1000);
    fake_run(&fake, rpc_loop_now_us(loop) + timeout_us); /* only the router's time is over */
    cr_assert(rpc_loop_run_until(loop, &raw.done, WAIT_US));
    /* The router's command has each key, and the portion has it once more. */
    cr_assert_geq(share_at_write, 2 * KEYS * KEY_BYTES);
    cr_assert(strstr(raw.text, "unknown: keys may be gone") && !strstr(raw.text, "request id"),
              "%s", raw.text);
    rpc_client_free(channel);
}

static const struct rpc_stream_events raw_events = {.on_message = raw_message,
                                                    .on_close = raw_close};

/* A pipe ends in order: replies to all that was asked, then OK. A call that asks nothing is refused
 * by its id, and the others go on. */
Test(rpc_kv_raw, a_half_closed_pipe_answers_first) {
    static const uint8_t calls[] = {
        0x0a, 7, 0x08, 5, 0x1a, 3, 0x0a, 1, 'k', /* id 5: get k */
        0x0a, 2, 0x08, 6,                        /* id 6: nothing */
    };
    struct rpc_client *channel = rpc_client_new(suite_user_loop(loop), address);
    struct rpc_open_options options = {.wait_for_ready = true};
    struct raw raw = {0};
    struct rpc_stream *stream =
        rpc_client_open(channel, "/flotilla.v1.KeyValue/Pipe", &options, &raw_events, &raw);
    cr_assert_eq(rpc_stream_send(stream, slice_make(calls, sizeof(calls))), STATUS_OK);
    rpc_stream_half_close(stream);
    cr_assert(rpc_loop_run_until(loop, &raw.done, WAIT_US));
    cr_assert_eq(raw.code, RPC_OK, "%s", raw.text);
    Flotilla__V1__PipeResponse *response =
        flotilla__v1__pipe_response__unpack(NULL, raw.messages.len, raw.messages.data);
    cr_assert(response && response->n_replies == 2);
    for (size_t i = 0; i < 2; i++) {
        const Flotilla__V1__PipeReply *reply = response->replies[i];
        cr_assert_eq(reply->code, reply->id == 5 ? RPC_OK : RPC_INVALID_ARGUMENT);
        if (reply->id == 5)
            cr_assert(reply->response_case == FLOTILLA__V1__PIPE_REPLY__RESPONSE_GET &&
                      !reply->get->found);
    }
    flotilla__v1__pipe_response__free_unpacked(response, NULL);
    buf_done(&raw.messages);
    rpc_client_free(channel);
}

/* Bytes that are no PipeRequest end the pipe with the reason. */
Test(rpc_kv_raw, a_pipe_of_garbage_is_closed) {
    static const uint8_t unknown[] = {0x0a, 5, 0x08, 5, 0xa0, 0x06, 1}; /* id 5, field 100 */
    struct rpc_client *channel = rpc_client_new(suite_user_loop(loop), address);
    struct rpc_open_options options = {.wait_for_ready = true};
    struct raw raw = {0};
    struct rpc_stream *stream =
        rpc_client_open(channel, "/flotilla.v1.KeyValue/Pipe", &options, &raw_events, &raw);
    cr_assert_eq(rpc_stream_send(stream, slice_make(unknown, sizeof(unknown))), STATUS_OK);
    cr_assert(rpc_loop_run_until(loop, &raw.done, WAIT_US));
    cr_assert(raw.code == RPC_INVALID_ARGUMENT && strstr(raw.text, "field 100"), "%s", raw.text);
    buf_done(&raw.messages);
    rpc_client_free(channel);
}

/* A long message is taken in slices, so the calls before the unreadable one may be done. */
Test(rpc_kv_raw, an_unreadable_call_does_not_deny_the_calls_before_it) {
    static const uint8_t nothing[] = {0x0a, 0};
    static const uint8_t unknown[] = {0x0a, 3, 0xa0, 0x06, 1};     /* field 100 */
    static const uint8_t put[] = {0x0a, 5, 0x32, 3, 0x0a, 1, 'k'}; /* put k */
    struct rpc_client *channel = rpc_client_new(suite_user_loop(loop), address);
    struct rpc_open_options options = {.wait_for_ready = true};
    struct raw raw = {0};
    struct buf calls = {0};
    struct waiting waiting;
    buf_append(&calls, slice_make(put, sizeof(put)));
    for (uint32_t i = 1; i < KV_INTAKE_FIRST_SLICE_CALLS; i++)
        buf_append(&calls, slice_make(nothing, sizeof(nothing)));
    buf_append(&calls, slice_make(unknown, sizeof(unknown)));
    struct rpc_stream *stream =
        rpc_client_open(channel, "/flotilla.v1.KeyValue/Pipe", &options, &raw_events, &raw);
    cr_assert_eq(rpc_stream_send(stream, slice_from_buf(&calls)), STATUS_OK);
    cr_assert(rpc_loop_run_until(loop, &raw.done, WAIT_US));
    cr_assert_eq(raw.code, RPC_INVALID_ARGUMENT, "%s", raw.text);
    connect_client(false);
    ask_put("l", "v", &waiting);
    ask_keys((const char *const[]){"k"}, 1, &waiting);
    cr_assert(waiting.answer.code == ROUTER_OK && waiting.answer.found == 1);
    cr_assert(strstr(raw.text, "may have been done") && !strstr(raw.text, "nothing was done"), "%s",
              raw.text);
    buf_done(&calls);
    buf_done(&raw.messages);
    rpc_client_free(channel);
}
