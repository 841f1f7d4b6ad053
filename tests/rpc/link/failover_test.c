/* Pipes, watches, logins and queries at servers that refuse, are slow, frozen or gone. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <unistd.h>

#include "base/log.h"
#include "clients/c/flotilla.h"
#include "flotilla/v1/auth.pb-c.h"
#include "rpc/grpc/client_internal.h"
#include "rpc/kv/kv_client.h"
#include "rpc/kv/kv_messages.h"
#include "rpc/kv/watch_client.h"
#include "rpc/limits.h"
#include "rpc/placement/placement_client_internal.h"
#include "rpc/placement/placement_messages.h"
#include "rpc/security/login/login.h"
#include "rpc/security/login/login_service.h"
#include "rpc/security/policy_feed.h"
#include "tests/rpc/harness/certified.h"
#include "tests/rpc/harness/echo.h"
#include "tests/rpc/harness/slow_port.h"
#include "tests/rpc/harness/unpaused_clock.h"

#define HOUR_S 3600
#define DEAD "127.0.0.1:1"
#define SLOW_MS (RPC_CONNECT_TIMEOUT_MS_MIN * 5 / 4)
#define FROZEN_MS (HOUR_S * 1000)
#define ALWAYS UINT32_MAX
#define EVENT_VERSION 7
#define NO_ROOM "there is no room"

/* ---- servers, each on a thread of its own ---- */

struct script {
    const char *principal; /* NULL: plaintext */
    uint32_t refusals;     /* before it serves */
    enum rpc_code code;
    const char *text;
    const char *placement; /* it forwards logins there */
    uint32_t drops;        /* streams that it takes first, and ends at their first message */
    uint64_t progress;     /* that it tells them before; 0: none */
    uint32_t answer_ms;    /* that a login takes */
    bool brief_tokens;
    bool spares_pipes;   /* that a connection opens beside its watch */
    const char *listen;  /* NULL: any port */
    bool hangs_up;       /* after a watch's event */
    bool overdue_tokens; /* they are due for renewal at once */
};

struct server {
    struct script script;
    struct rpc_loop *loop;
    struct rpc_server *server;
    struct policy_feed *feed;
    pthread_t thread;
    char address[32];
};

static struct server servers[2];
static struct slow_port *ports[2];
static uint32_t server_count, port_count;
static struct rpc_loop *loop;
static struct buf text;
static atomic_bool requested;          /* a stream has brought a message */
static _Atomic uint64_t watched_after; /* of the last watch that has come; 0: from now */

static bool count_down(uint32_t *left) {
    if (*left == 0) return false;
    (*left)--;
    return true;
}

static void tell(struct rpc_stream *stream, const Flotilla__V1__WatchResponse *response) {
    uint8_t packed[32];
    size_t len = protobuf_c_message_pack(&response->base, packed);
    cr_expect_eq(rpc_stream_send(stream, slice_make(packed, len)), STATUS_OK);
}

static void tell_event(void *ctx, struct rpc_stream *stream, struct slice request) {
    Flotilla__V1__Event event = FLOTILLA__V1__EVENT__INIT, *events = &event;
    Flotilla__V1__WatchResponse response = FLOTILLA__V1__WATCH_RESPONSE__INIT;
    event.key = rpc_bytes_from_slice(SLICE_LITERAL("k"));
    event.version = EVENT_VERSION;
    requested = true;
    response.n_events = 1;
    response.events = &events;
    tell(stream, &response);
    if (!ctx) return; /* it does not hang up */
    Flotilla__V1__WatchRequest *asked =
        flotilla__v1__watch_request__unpack(NULL, request.len, request.data);
    watched_after = asked->after;
    flotilla__v1__watch_request__free_unpacked(asked, NULL);
    rpc_stream_close(stream, RPC_OK, "%s", "");
}

static void drop(void *ctx, struct rpc_stream *stream, struct slice request) {
    const struct script *script = ctx;
    Flotilla__V1__WatchResponse response = FLOTILLA__V1__WATCH_RESPONSE__INIT;
    response.progress = script->progress;
    if (response.progress > 0) tell(stream, &response);
    rpc_stream_close(stream, script->code, "%s", script->text);
}

/* A watch hears of one event. No request is answered through a pipe here. */
static void open_stream(void *ctx, struct rpc_stream *stream) {
    static const struct rpc_stream_events events = {.on_message = tell_event};
    static const struct rpc_stream_events dropping = {.on_message = drop};
    struct script *script = ctx;
    if (count_down(&script->drops))
        rpc_stream_accept(stream, &dropping, script);
    else if (count_down(&script->refusals))
        rpc_stream_refuse(stream, script->code, "%s", script->text);
    else
        rpc_stream_accept(stream, &events, script->hangs_up ? script : NULL);
}

static void open_pipe(void *ctx, struct rpc_stream *stream) {
    const struct script *script = ctx;
    open_stream(script->spares_pipes ? &(struct script){0} : ctx, stream);
}

static void log_in(void *ctx, struct rpc_call *call, struct slice request) {
    struct script *script = ctx;
    Flotilla__V1__LoginResponse response = FLOTILLA__V1__LOGIN_RESPONSE__INIT;
    response.token = (char *)"token";
    response.lifetime_s = script->brief_tokens ? 1 : HOUR_S;
    if (script->overdue_tokens) response.lifetime_s = 0;
    unpaused_clock_sleep(script->answer_ms * UINT64_C(1000));
    if (count_down(&script->refusals))
        rpc_call_fail(call, script->code, "%s", script->text);
    else
        rpc_call_reply_message(call, &response.base);
}

static void *run(void *server_loop) {
    rpc_loop_run(server_loop);
    return NULL;
}

/* It answers nothing until it is started. */
static struct server *listen_with(struct script script) {
    static const struct rpc_method methods[] = {
        {RPC_METHOD(KV_PIPE, RPC_ROLE_USER), .open = open_pipe},
        {RPC_METHOD(KV_WATCH, RPC_ROLE_USER), .open = open_stream},
        {RPC_METHOD(LOGIN_METHOD, RPC_ROLE_ANYONE), .unary = log_in},
        {RPC_METHOD(PLACEMENT_METHOD("ForwardLogin"), RPC_ROLE_ROUTER), .unary = log_in},
    };
    struct server *new = &servers[server_count++];
    new->script = script;
    new->loop = script.principal ? certified_loop_new(script.principal, HOUR_S) : rpc_loop_new();
    const char *listen = script.listen ? script.listen : "127.0.0.1:0";
    new->server = rpc_server_new(new->loop, &(struct rpc_server_config){.listen = listen});
    if (script.placement)
        cr_assert(!policy_feed_new(new->loop, new->server, script.placement, &text, &new->feed));
    else
        rpc_server_add(new->server, methods, sizeof(methods) / sizeof(methods[0]), &new->script);
    cr_assert_eq(rpc_server_start(new->server, &text), STATUS_OK);
    snprintf(new->address, sizeof(new->address), "127.0.0.1:%u", rpc_server_port(new->server));
    return new;
}

static const char *start(struct server *server) {
    cr_assert_eq(pthread_create(&server->thread, NULL, run, server->loop), 0);
    return server->address;
}

static const char *serve(struct script script) {
    return start(listen_with(script));
}

static const char *delay(const char *address, uint32_t delay_ms) {
    ports[port_count] = slow_port_new(address, delay_ms);
    return slow_port_address(ports[port_count++]);
}

/* Valid until the next but one. */
static const char *both(const char *first, const char *second) {
    static char lists[2][128];
    static unsigned made;
    char *list = lists[made++ % 2];
    snprintf(list, sizeof(lists[0]), "%s,%s", first, second);
    return list;
}

static void set_up(void) {
    log_set_level(LOG_NONE);
}

static void tear_down(void) {
    rpc_loop_free(loop);
    while (port_count > 0)
        slow_port_free(ports[--port_count]);
    while (server_count > 0) {
        struct server *server = &servers[--server_count];
        rpc_loop_stop(server->loop);
        cr_expect_eq(pthread_join(server->thread, NULL), 0);
        policy_feed_free(server->feed);
        rpc_server_free(server->server);
        rpc_loop_free(server->loop);
    }
    buf_done(&text);
}

TestSuite(rpc_failover, .init = set_up, .fini = tear_down, .timeout = 60);

static bool text_has(const char *words) {
    return text.len > 0 && memmem(text.data, text.len, words, strlen(words));
}

static const struct script healthy = {0};
static const struct script busy = {.refusals = ALWAYS, RPC_RESOURCE_EXHAUSTED, NO_ROOM};

/* ---- pipes ---- */

Test(rpc_failover, a_pipe_leaves_a_server_that_refuses_it) {
    const struct kv_client_config config = {.address = both(serve(busy), serve(healthy))};
    struct kv_client *client = kv_client_new(loop = rpc_loop_new(), &config);
    ECHO_WAIT(loop, kv_client_connected(client));
    kv_client_free(client);
}

static void keep_reply(void *code, const struct router_reply *reply) {
    *(enum router_code *)code = reply->code;
    buf_assign(&text, reply->text);
}

static enum router_code get(struct kv_client *client) {
    const struct slice key = SLICE_LITERAL("k");
    const struct router_request request = {.op = ROUTER_GET, .key_count = 1, .keys = &key};
    enum router_code code = ROUTER_OK;
    kv_client_submit(client, &request, keep_reply, &code);
    ECHO_WAIT(loop, code != ROUTER_OK);
    return code;
}

/* What a server has said is told, although a dead address comes after it. */
Test(rpc_failover, a_busy_server_is_not_told_as_absent) {
    const struct kv_client_config config = {.address = both(serve(busy), DEAD), .fail_fast = true};
    struct kv_client *client = kv_client_new(loop = rpc_loop_new(), &config);
    cr_assert_eq(get(client), ROUTER_BUSY);
    cr_assert(text_has(NO_ROOM) && !text_has("running at"));
    kv_client_free(client);
}

Test(rpc_failover, a_request_that_has_waited_for_a_busy_server_is_busy) {
    const struct kv_client_config config = {.address = serve(busy), .default_timeout_us = 1000};
    struct kv_client *client = kv_client_new(loop = rpc_loop_new(), &config);
    ECHO_WAIT(loop, get(client) == ROUTER_BUSY);
    kv_client_free(client);
}

Test(rpc_failover, a_denied_pipe_lets_no_request_wait) {
    const struct script denying = {.refusals = ALWAYS, RPC_UNAUTHENTICATED, "who are you?"};
    const struct kv_client_config config = {.address = serve(denying),
                                            .default_timeout_us = HOUR_S * UINT64_C(1000000)};
    struct kv_client *client = kv_client_new(loop = rpc_loop_new(), &config);
    cr_assert_eq(get(client), ROUTER_DENIED);
    kv_client_free(client);
}

Test(rpc_failover, a_request_that_ends_between_two_rounds_is_denied_too) {
    const struct script denying = {.refusals = ALWAYS, RPC_UNAUTHENTICATED, "who are you?"};
    const struct kv_client_config config = {.address = serve(denying), .default_timeout_us = 1};
    struct kv_client *client = kv_client_new(loop = rpc_loop_new(), &config);
    ECHO_WAIT(loop, kv_client_failure(client, NULL) == ROUTER_DENIED);
    for (int i = 0; i < 3; i++)
        cr_assert_eq(get(client), ROUTER_DENIED);
    kv_client_free(client);
}

/* Nothing is known yet of the next pipe. */
Test(rpc_failover, a_lost_pipe_is_no_reason_to_fail_fast) {
    const struct script dropping = {.drops = 1, .code = RPC_UNAVAILABLE, .text = "it stops"};
    const struct kv_client_config config = {.address = serve(dropping), .fail_fast = true};
    struct kv_client *client = kv_client_new(loop = rpc_loop_new(), &config);
    cr_assert_eq(get(client), ROUTER_UNAVAILABLE);
    cr_assert_eq(kv_client_failure(client, NULL), ROUTER_OK);
    kv_client_free(client);
}

Test(rpc_failover, a_pipe_waits_for_a_slow_server_before_a_dead_one) {
    const struct kv_client_config config = {.address = both(delay(serve(healthy), SLOW_MS), DEAD),
                                            .fail_fast = true};
    struct kv_client *client = kv_client_new(loop = rpc_loop_new(), &config);
    ECHO_WAIT(loop, kv_client_connected(client) || kv_client_failure(client, NULL) != ROUTER_OK);
    cr_assert(kv_client_connected(client));
    kv_client_free(client);
}

static struct kv_client *pipe_failing_fast(const char *addresses) {
    const struct kv_client_config config = {
        .address = addresses, .fail_fast = true, .default_timeout_us = ECHO_FAR_DEADLINE_US};
    return kv_client_new(loop = rpc_loop_new(), &config);
}

/* True: a request has arrived. Else `text` says why not. Frees the client. */
static bool sends_a_request(struct kv_client *client) {
    const struct slice key = SLICE_LITERAL("k");
    const struct router_request get = {.op = ROUTER_GET, .key_count = 1, .keys = &key};
    enum router_code code = ROUTER_OK;
    kv_client_submit(client, &get, keep_reply, &code);
    ECHO_WAIT(loop, code != ROUTER_OK || requested);
    kv_client_free(client);
    return requested;
}

Test(rpc_failover, a_server_that_wants_tls_is_not_told_as_absent) {
    const char *secure = serve((struct script){.principal = "router:"});
    cr_assert(!sends_a_request(pipe_failing_fast(both(secure, DEAD))));
    cr_assert(text_has("want TLS") && text_has(secure), "%.*s", (int)text.len, (char *)text.data);
}

Test(rpc_failover, a_refusal_does_not_end_the_wait_for_a_slow_server) {
    const struct script starting = {.refusals = ALWAYS, RPC_UNAVAILABLE, KV_NOT_READY};
    const char *addresses = both(serve(starting), delay(serve(healthy), SLOW_MS));
    cr_assert(sends_a_request(pipe_failing_fast(addresses)));
}

/* As a program does between two calls of the library. */
static void stand_still(void) {
    unpaused_clock_sleep(1100000);
}

Test(rpc_failover, an_attempt_that_stood_still_does_not_count) {
    const struct script once = {.refusals = 1, RPC_UNAVAILABLE, KV_NOT_READY};
    struct kv_client *client = pipe_failing_fast(serve(once));
    stand_still();
    cr_assert(sends_a_request(client));
}

Test(rpc_failover, a_pipe_leaves_a_frozen_server_when_its_turn_is_over) {
    const char *frozen = delay(serve(healthy), FROZEN_MS);
    struct rpc_failover *failover = rpc_failover_new(loop = rpc_loop_new(), both(frozen, DEAD), "");
    struct echo_answer answer = {0};
    rpc_client_open(rpc_failover_begin(failover), KV_PIPE, &(struct rpc_open_options){0},
                    &echo_client_events, &answer);
    ECHO_WAIT(loop, answer.closed);
    cr_assert_eq(answer.code, RPC_DEADLINE_EXCEEDED, "%s", answer.text.data);
    echo_answer_done(&answer);
    rpc_failover_free(failover);
}

Test(rpc_failover, a_server_that_came_while_the_loop_stood_still_is_found) {
    char address[32]; /* of a host that no other test uses */
    snprintf(address, sizeof(address), "127.1.%d.%d:7000", getpid() >> 8 & 255, getpid() & 255);
    struct kv_client *client = pipe_failing_fast(address);
    ECHO_WAIT(loop, kv_client_failure(client, NULL) != ROUTER_OK);
    stand_still();
    (void)serve((struct script){.listen = address}); /* it is known */
    cr_assert(sends_a_request(client));
}

Test(rpc_failover, a_failure_from_before_the_loop_stood_still_is_forgotten) {
    char address[32];
    snprintf(address, sizeof(address), "127.1.%d.%d:7000", getpid() >> 8 & 255, getpid() & 255);
    struct kv_client *client = pipe_failing_fast(address);
    ECHO_WAIT(loop, kv_client_failure(client, NULL) != ROUTER_OK);
    stand_still();
    struct server *server = listen_with((struct script){.listen = address});
    ECHO_WAIT(loop, kv_client_failure(client, NULL) == ROUTER_OK);
    cr_expect(!kv_client_connected(client));
    (void)start(server); /* its address is known */
    kv_client_free(client);
}

/* ---- watches ---- */

static bool stop_at_first(void *ctx, const struct flotilla_event *event) {
    return false;
}

/* OK: an event has come. Otherwise `text` says why not. */
static enum flotilla_code watch(const char *addresses, bool fail_fast) {
    const struct flotilla_config config = {
        .size = sizeof(config), .addresses = addresses, .fail_fast = fail_fast};
    const struct flotilla_watch_options options = {.size = sizeof(options), .timeout_ms = 15000};
    char error[FLOTILLA_ERROR_BYTES];
    struct flotilla *db = flotilla_connect(&config, error);
    cr_assert(db, "%s", error);
    enum flotilla_code code =
        flotilla_watch(db, &(struct flotilla_interval){0}, &options, stop_at_first, NULL);
    buf_assign(&text, slice_from_text(flotilla_last(db)->text));
    flotilla_close(db);
    return code;
}

static enum flotilla_code watch_failing_fast(const char *addresses) {
    return watch(addresses, true);
}

Test(rpc_failover, a_watch_leaves_a_server_that_refuses_it) {
    const struct script starting = {.refusals = ALWAYS, RPC_UNAVAILABLE, KV_NOT_READY};
    cr_assert_eq(watch_failing_fast(both(serve(starting), serve(healthy))), FLOTILLA_OK);
}

Test(rpc_failover, a_watch_waits_for_a_slow_handshake) {
    cr_assert_eq(watch_failing_fast(delay(serve(healthy), SLOW_MS)), FLOTILLA_OK);
}

Test(rpc_failover, a_watch_waits_for_a_slow_server_before_a_dead_one) {
    cr_assert_eq(watch_failing_fast(both(delay(serve(healthy), SLOW_MS), DEAD)), FLOTILLA_OK);
}

Test(rpc_failover, a_watch_fails_fast_where_all_are_dead) {
    cr_assert_eq(watch_failing_fast(both(DEAD, DEAD)), FLOTILLA_UNAVAILABLE);
    cr_assert(text_has("no connection to " DEAD "," DEAD));
}

static const char *serve_watches(struct script script) {
    script.spares_pipes = true;
    return serve(script);
}

Test(rpc_failover, a_watch_waits_for_a_busy_server) {
    const struct script busy_once = {.refusals = 1, busy.code, busy.text};
    cr_assert_eq(watch_failing_fast(serve_watches(busy_once)), FLOTILLA_OK);
}

/* The end of a token ends the call too, but the next call may have a newer one. */
Test(rpc_failover, a_watch_that_was_taken_dials_again) {
    const struct script dropping = {.drops = 1, .code = RPC_UNAUTHENTICATED, .text = "too old"};
    cr_assert_eq(watch(serve_watches(dropping), false), FLOTILLA_OK);
}

Test(rpc_failover, a_watch_that_has_begun_fails_fast_no_more) {
    const struct script dropping = {.drops = 1, .progress = 1, .code = RPC_OK, .text = ""};
    cr_assert_eq(watch_failing_fast(serve_watches(dropping)), FLOTILLA_OK);
}

Test(rpc_failover, a_watch_ends_with_its_permission) {
    const struct script dropping = {.drops = 1, .code = RPC_PERMISSION_DENIED, .text = "no more"};
    cr_assert_eq(watch(serve_watches(dropping), false), FLOTILLA_DENIED);
}

static const struct script no_router = {.refusals = ALWAYS, RPC_UNIMPLEMENTED, "no such method"};

Test(rpc_failover, a_watch_passes_a_server_without_the_method) {
    const char *wrong = serve(no_router);
    cr_assert_eq(watch_failing_fast(both(wrong, serve(healthy))), FLOTILLA_OK);
    cr_assert_eq(watch_failing_fast(both(wrong, wrong)), FLOTILLA_INVALID);
}

static void note_event(void *heard, const struct range_event *event) {
    *(bool *)heard = true;
}

Test(rpc_failover, a_watch_without_progress_goes_on_before_its_first_event) {
    static const struct watch_client_events events = {.changed = note_event};
    const char *address = serve((struct script){.hangs_up = true});
    bool heard = false;
    loop = rpc_loop_new();
    struct watch_client *client = watch_client_new(loop, address, &(struct router_interval){0}, 1,
                                                   RANGE_WATCH_FROM_NOW, false, &events, &heard);
    ECHO_WAIT(loop, watched_after == EVENT_VERSION - 1);
    watch_client_free(client);
}

static void keep_denial(void *ctx, struct slice why) {
    buf_assign(&text, why);
}

Test(rpc_failover, a_watch_ends_when_its_certificate_is_revoked) {
    static const struct watch_client_events events = {.changed = note_event, .denied = keep_denial};
    const char *address = serve((struct script){.principal = "router:"});
    bool heard = false;
    loop = certified_loop_new("user:root", HOUR_S);
    struct watch_client *client = watch_client_new(loop, address, &(struct router_interval){0}, 1,
                                                   RANGE_WATCH_FROM_NOW, false, &events, &heard);
    ECHO_WAIT(loop, heard);
    certified_revoke(loop);
    ECHO_WAIT(loop, text_has("revoked"));
    watch_client_free(client);
}

/* The loop has stood still, so the first attempt still shows the former certificate. */
Test(rpc_failover, a_watch_goes_on_with_a_renewed_certificate) {
    static const struct watch_client_events events = {.changed = note_event, .denied = keep_denial};
    const char *address = serve((struct script){.principal = "router:"});
    bool heard = false;
    loop = certified_loop_new("user:root", HOUR_S);
    certified_revoke(loop);
    certified_renew_last();
    /* Until the server's reload is over, and this loop's is due. */
    unpaused_clock_sleep(UINT64_C(2) * RPC_TLS_RELOAD_US);
    struct watch_client *client = watch_client_new(loop, address, &(struct router_interval){0}, 1,
                                                   RANGE_WATCH_FROM_NOW, false, &events, &heard);
    ECHO_WAIT(loop, heard || text.len > 0);
    cr_assert(heard, "%.*s", (int)text.len, (const char *)text.data);
    watch_client_free(client);
}

/* ---- logins ---- */

static enum status log_in_at(const char *addresses) {
    struct rpc_login *login = NULL;
    loop = certified_loop_new("user:ada", HOUR_S);
    const struct rpc_login_config config = {rpc_loop_tls(loop), addresses, "ada",
                                            SLICE_LITERAL("correct horse")};
    enum status status = rpc_login_new(&config, &text, &login);
    rpc_login_free(login);
    return status;
}

/* Makes the loop, whose calls carry the token. */
static struct rpc_login *logged_in_at(const char *address) {
    struct rpc_login *login = NULL;
    loop = certified_loop_new("user:ada", HOUR_S);
    const struct rpc_login_config config = {rpc_loop_tls(loop), address, "ada",
                                            SLICE_LITERAL("correct horse")};
    cr_assert_eq(rpc_login_new(&config, &text, &login), STATUS_OK);
    rpc_tls_set_login(rpc_loop_tls(loop), login);
    return login;
}

static void keep_loss(void *ctx, enum rpc_failover_verdict verdict, struct slice why) {
    buf_assign(&text, why);
}

/* The server accepts no token. */
Test(rpc_failover, a_watch_waits_for_a_login_that_is_overdue) {
    static const struct watch_client_events events = {.denied = keep_denial, .lost = keep_loss};
    const char *address = serve((struct script){.principal = "router:", .overdue_tokens = true});
    struct rpc_login *login = logged_in_at(address);
    struct watch_client *client = watch_client_new(loop, address, &(struct router_interval){0}, 1,
                                                   RANGE_WATCH_FROM_NOW, false, &events, NULL);
    ECHO_WAIT(loop, text.len > 0);
    cr_expect(text_has("new login"), "%.*s", (int)text.len, (const char *)text.data);
    watch_client_free(client);
    rpc_tls_set_login(rpc_loop_tls(loop), NULL);
    rpc_login_free(login);
}

/* It refuses so many logins, and two frozen servers stand before it. */
static const char *serve_behind_frozen(uint32_t refusals, enum rpc_code code) {
    const char *address = serve((struct script){"router:", refusals, code, NO_ROOM});
    return both(both(delay(address, FROZEN_MS), delay(address, FROZEN_MS)), address);
}

Test(rpc_failover, frozen_servers_do_not_use_up_the_time_of_a_login) {
    cr_assert_eq(log_in_at(serve_behind_frozen(1, busy.code)), STATUS_OK);
}

Test(rpc_failover, a_login_tells_the_reason_of_the_server_that_answers) {
    const char *addresses = both(serve_behind_frozen(ALWAYS, RPC_UNAVAILABLE), DEAD);
    cr_assert_eq(log_in_at(addresses), STATUS_UNAVAILABLE);
    cr_assert(text_has(NO_ROOM), "%.*s", (int)text.len, (const char *)text.data);
}

Test(rpc_failover, a_wrong_password_is_not_tried_again) {
    cr_assert_eq(log_in_at(serve_behind_frozen(1, RPC_UNAUTHENTICATED)), STATUS_MISMATCH);
}

/* A hash takes its time. A turn bounds only the wait for a connection. */
Test(rpc_failover, a_server_may_take_longer_than_a_turn_to_answer_a_login) {
    const struct script slow = {"router:", .answer_ms = RPC_FAILOVER_TURN_MS * 5 / 4};
    cr_assert_eq(log_in_at(both(serve(slow), DEAD)), STATUS_OK);
}

/* `meanwhile`: a newer token comes between the beginning of the attempt and its denial. */
static enum rpc_failover_verdict deny_token(bool meanwhile) {
    const char *address = serve((struct script){"router:", .brief_tokens = meanwhile});
    struct rpc_login *login = logged_in_at(address);
    rpc_login_rejected(login, 1); /* the first rejection only brings a new token */
    ECHO_WAIT(loop, rpc_login_generation(login) > 1 && !rpc_login_overdue(login));
    struct rpc_failover *failover = rpc_failover_new(loop, address, "a router");
    rpc_channel_unref(rpc_client_channel(rpc_failover_begin(failover), KV_PIPE)); /* as a call */
    uint64_t shown = rpc_login_generation(login);
    ECHO_WAIT(loop,
              !meanwhile || (rpc_login_generation(login) != shown && !rpc_login_overdue(login)));
    enum rpc_failover_verdict verdict =
        rpc_failover_end(failover, &(struct rpc_status){.code = RPC_UNAUTHENTICATED});
    rpc_failover_free(failover);
    rpc_tls_set_login(rpc_loop_tls(loop), NULL);
    rpc_login_free(login);
    return verdict;
}

Test(rpc_failover, only_the_newest_token_is_denied_for_good) {
    cr_assert_eq(deny_token(false), RPC_FAILOVER_DENIED);
}

Test(rpc_failover, a_former_token_is_followed_by_the_newest) {
    cr_assert_eq(deny_token(true), RPC_FAILOVER_NEXT);
}

/* Else the client would not ask the next router. */
Test(rpc_failover, a_router_that_placement_refuses_does_not_blame_the_password) {
    const char *placement = serve((struct script){"placement:", ALWAYS, RPC_UNAUTHENTICATED,
                                                  "the caller's certificate is revoked"});
    const char *router = serve((struct script){.principal = "router:", .placement = placement});
    const struct rpc_call_options options = {.timeout_us = 15000000, .retry_slow_connect = true};
    struct echo_answer answer = {0};
    struct rpc_client *client =
        rpc_client_new(loop = certified_loop_new("user:ada", HOUR_S), router);
    rpc_client_call(client, LOGIN_METHOD, SLICE_EMPTY, &options, echo_on_response, &answer);
    ECHO_WAIT(loop, answer.done);
    cr_assert_eq(answer.code, RPC_UNAVAILABLE, "%s", answer.text.data);
    cr_assert(strstr((const char *)answer.text.data, "placement cannot check"));
    echo_answer_done(&answer);
    rpc_client_free(client);
}

/* ---- queries of placement ---- */

static enum placement_verdict ask_all(void *done, enum status status, struct slice why,
                                      struct slice response, bool last) {
    *(bool *)done = last;
    return PLACEMENT_NEXT;
}

/* A second attempt would have had a channel with more time. */
Test(rpc_failover, a_frozen_member_is_dialled_once_if_another_may_answer_or_has) {
    const char *member = serve(healthy);
    const char *frozen = delay(member, FROZEN_MS);
    const struct placement_client_config config = {
        .loop = loop = rpc_loop_new(), .addresses = both(frozen, member), .timeout_ms = FROZEN_MS};
    struct placement_client *client = NULL;
    cr_assert_eq(placement_client_new_for_queries(&config, &text, &client), STATUS_OK);
    for (uint32_t first = 0; first < 2; first++) {
        bool done = false;
        client->cursor.at = first;
        placement_client_call_packed(client, LOGIN_METHOD, SLICE_EMPTY, ask_all, NULL, &done);
        ECHO_WAIT(loop, done);
        cr_assert_eq(client->members[0]->channel->connect_timeout_ms,
                     (uint32_t)RPC_CONNECT_TIMEOUT_MS_MIN << first);
    }
    placement_client_free(client);
}
