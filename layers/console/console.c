#include "layers/console/console.h"

#include "base/memory.h"
#include "base/telemetry/process.h"
#include "layers/console/budget.h"
#include "layers/console/data_relay.h"
#include "layers/console/http.h"
#include "layers/console/views.h"
#include "placement/router_poll.h"
#include "placement/state/members.h"

#define FORWARD_TIMEOUT_US 2000000u
#define RELAY_TIMEOUT_US 1500000u /* within that of a member that has forwarded the question */
#define FORWARD_DATA_TIMEOUT_US (CONSOLE_DATA_TIMEOUT_US + 500000u)
#define FORWARDS_MAX 64u

struct console {
    struct rpc_loop *loop;
    const struct rpc_server *server; /* for its policy */
    struct placement_driver *driver;
    struct rpc_console_service service;
    struct console_http http;
    struct console_collector collector;
    struct console_status status;
    struct rpc_router_listener router_listener;
    struct console_routers routers;
    struct console_budget budget;
    struct rpc_client *leader; /* NULL: nothing was forwarded yet */
    uint32_t forward_count;    /* under way */
    struct console_relay relay;
    uint32_t relay_count; /* under way */
    struct console_data_relay data;
    bool stopped;
};

/* A query, and who waits for its answer. */
struct question {
    struct console *console;
    const struct console_view *view;
    struct rpc_console_query query;
    struct arena texts; /* of the query, while it is forwarded */
    struct console_relayed relayed;
    rpc_console_answer_fn *done;
    void *ctx;
};

static void refuse(const struct question *question, enum rpc_code code, struct slice text) {
    question->done(question->ctx, &(struct rpc_status){code, text}, SLICE_EMPTY);
}

/* ---- answering here ---- */

static void refuse_without_leader(const struct question *question) {
    struct buf text = {0};
    buf_append(&text, placement_driver_not_leader_text(question->console->driver));
    buf_printf(&text, "; no leader answers: start a majority of the members, or ask another one");
    refuse(question, RPC_UNAVAILABLE, slice_from_buf(&text));
    buf_done(&text);
}

/* What every answer begins with. */
static cJSON *origin_of(const struct console *console, bool leads, uint64_t now_us) {
    struct placement_member_list members;
    cJSON *json = json_object();
    placement_driver_members(console->driver, now_us, &members);
    json_add_u64(json, "member", members.self);
    json_add_bool(json, "member_leads", leads);
    json_add_u64(json, "now_ms", clock_wall_ms(clock_system()));
    return json;
}

static void answer(const struct question *question, bool leads, uint64_t now_us) {
    struct console *console = question->console;
    struct buf json = {0};
    struct console_call call = {
        .collector = &console->collector,
        .status = &console->status,
        .routers = &console->routers,
        .relayed = &question->relayed,
        .parameters = {.query = &question->query},
        .viewer = {rpc_server_policy(console->server), question->query.user},
        .now_us = now_us,
        .wall_offset_ms = clock_wall_ms(clock_system()) - now_us / 1000,
        .json = origin_of(console, leads, now_us)};
    question->view->answer(&call);
    json_print_take(&json, call.json);
    if (call.parameters.error.len > 0)
        refuse(question, RPC_INVALID_ARGUMENT, slice_from_buf(&call.parameters.error));
    else
        question->done(question->ctx, &(struct rpc_status){RPC_OK}, slice_from_buf(&json));
    buf_done(&call.parameters.error);
    buf_done(&json);
}

static void answer_in_budget(const struct question *question, bool leads, uint64_t now_us) {
    uint64_t before_us = process_thread_us();
    answer(question, leads, now_us);
    console_budget_spend(&question->console->budget, now_us, process_thread_us() - before_us);
}

static void node_answered(void *ctx, const struct rpc_status *status, struct slice json) {
    struct question *question = ctx;
    question->console->relay_count--;
    question->relayed.status = *status;
    question->relayed.json = json;
    console_relay_note(&question->console->relay, &question->relayed);
    if (status->code == RPC_RESOURCE_EXHAUSTED)
        refuse(question, status->code, status->text);
    else
        answer_in_budget(question, true, clock_monotonic_us(clock_system()));
    memory_free(question);
}

static void ask_node(const struct question *asked, uint64_t now_us) {
    struct console *console = asked->console;
    if (console->relay_count == FORWARDS_MAX) {
        refuse(asked, RPC_RESOURCE_EXHAUSTED,
               SLICE_LITERAL("too many requests are waiting for a node; try again later"));
        return;
    }
    if (console->stopped || !console_relay_choose(&console->relay, &console->collector)) {
        answer_in_budget(asked, true, now_us);
        return;
    }
    struct rpc_console_query onward = asked->query;
    onward.forwarded = true;
    struct question *question = MEMORY_NEW(struct question);
    *question = *asked;
    question->query = (struct rpc_console_query){.user = ""}; /* the node redacts */
    question->relayed.node_id = console->relay.node_id;
    console->relay_count++;
    rpc_console_ask_node(console->relay.client, &onward, RELAY_TIMEOUT_US, node_answered, question);
}

static void answer_here(const struct question *question, uint64_t now_us) {
    struct console *console = question->console;
    bool leads = placement_driver_is_current(console->driver, now_us);
    if (!leads && (question->query.forwarded || !question->view->without_leader)) {
        refuse_without_leader(question);
    } else if (question->view->read && console->stopped) {
        refuse(question, RPC_UNAVAILABLE, SLICE_LITERAL("this member is stopping; ask another"));
    } else if (question->view->read) {
        console_data_ask_take(&console->data, &console->collector, &question->query,
                              origin_of(console, leads, now_us),
                              (struct console_asker){question->done, question->ctx});
    } else if (!console_budget_allows(&console->budget, now_us)) {
        refuse(question, RPC_RESOURCE_EXHAUSTED,
               SLICE_LITERAL(
                   "the console has used up its share of placement's time; poll less often"));
    } else if (question->view->from_node) {
        ask_node(question, now_us);
    } else {
        answer_in_budget(question, leads, now_us);
    }
}

/* ---- forwarding ---- */

/* Otherwise no leader has answered. */
static bool is_answer(const struct console_view *view, enum rpc_code code) {
    if (code == RPC_OK || code == RPC_INVALID_ARGUMENT || code == RPC_RESOURCE_EXHAUSTED)
        return true;
    return view->read && (code == RPC_PERMISSION_DENIED || code == RPC_FAILED_PRECONDITION ||
                          code == RPC_ABORTED);
}

static void leader_answered(void *ctx, const struct rpc_status *status, struct slice json) {
    struct question *question = ctx;
    question->console->forward_count--;
    if (is_answer(question->view, status->code))
        question->done(question->ctx, status, json);
    else
        answer_here(question, clock_monotonic_us(clock_system()));
    arena_done(&question->texts);
    memory_free(question);
}

static const char *copy_text(struct arena *arena, const char *text) {
    return arena_copy_text(arena, slice_from_text(text));
}

/* Freeing the client of a former leader answers its questions, which calls the driver. */
static void dial_leader(struct console *console) {
    struct buf address = buf_from_slice(placement_driver_leader_address(console->driver));
    const char *text = buf_text(&address);
    if (!console->leader || strcmp(rpc_client_address(console->leader), text) != 0) {
        if (console->leader) rpc_client_free(console->leader);
        console->leader = rpc_client_new(console->loop, text);
    }
    buf_done(&address);
}

static void forward(const struct question *asked) {
    struct console *console = asked->console;
    if (console->forward_count == FORWARDS_MAX) {
        refuse(
            asked, RPC_UNAVAILABLE,
            SLICE_LITERAL("too many requests are waiting for placement's leader; try again later"));
        return;
    }
    struct question *question = MEMORY_NEW(struct question);
    *question = *asked;
    arena_init(&question->texts, 1024);
    question->query.view = console_view_name(asked->view);
    question->query.user = copy_text(&question->texts, asked->query.user);
    if (asked->query.address)
        question->query.address = copy_text(&question->texts, asked->query.address);
    for (uint32_t i = 0; i < question->query.count; i++) {
        struct rpc_console_parameter *parameter = &question->query.parameters[i];
        parameter->name = copy_text(&question->texts, parameter->name);
        parameter->value = copy_text(&question->texts, parameter->value);
    }
    struct rpc_console_query onward = question->query;
    onward.forwarded = true;
    dial_leader(console);
    console->forward_count++;
    rpc_console_ask(console->leader, &onward,
                    asked->view->read ? FORWARD_DATA_TIMEOUT_US : FORWARD_TIMEOUT_US,
                    leader_answered, question);
}

static bool another_leads(struct console *console, uint64_t now_us) {
    struct placement_member_list members;
    placement_driver_members(console->driver, now_us, &members);
    return members.leader != members.self &&
           placement_driver_leader_address(console->driver).len > 0;
}

/* ---- asking ---- */

/* False: the question is refused. */
static bool admit(struct question *question) {
    struct console *console = question->console;
    struct console_asker asker = {question->done, question->ctx};
    if (!question->view) {
        refuse(question, RPC_INVALID_ARGUMENT,
               SLICE_LITERAL("unknown view or parameter; check that the versions match"));
        return false;
    }
    if (!question->view->read) {
        question->query.address = NULL;
        return true;
    }
    if (!console_data_admit(&console->data, &console->collector, &question->query, &asker))
        return false;
    question->done = asker.done;
    question->ctx = asker.ctx;
    return true;
}

static void ask(void *ctx, const struct rpc_console_query *query, rpc_console_answer_fn *done,
                void *done_ctx) {
    struct console *console = ctx;
    uint64_t now_us = clock_monotonic_us(clock_system());
    struct question question = {.console = console,
                                .view = console_view_of(query),
                                .query = *query,
                                .done = done,
                                .ctx = done_ctx};
    if (!admit(&question)) return;
    if (!query->forwarded && !console->stopped && another_leads(console, now_us))
        forward(&question);
    else
        answer_here(&question, now_us);
}

/* ---- life ---- */

static uint64_t hear_router(void *ctx, const struct rpc_router_report *report) {
    struct console *console = ctx;
    console_routers_hear(&console->routers, report, clock_monotonic_us(clock_system()));
    const struct placement_router_role role = {.kind = PLACEMENT_ROUTER_STAND_ALONE,
                                               .address = slice_from_text(report->address),
                                               .program = slice_from_text(report->version)};
    placement_driver_name_router(console->driver, slice_from_text(report->connection), &role);
    console_collector_hear_router(&console->collector, report);
    return placement_driver_settings(console->driver).idle_lock_timeout_ms;
}

struct console *console_new(struct rpc_loop *loop, struct rpc_server *server,
                            struct placement_driver *driver, bool data_in_plaintext) {
    struct console *console = MEMORY_NEW(struct console);
    console->data.in_plaintext = data_in_plaintext;
    console->loop = loop;
    console->server = server;
    console->driver = driver;
    console->service = (struct rpc_console_service){.ask = ask, .ctx = console};
    rpc_console_serve(server, &console->service);
    console->router_listener = (struct rpc_router_listener){hear_router, console};
    rpc_router_reports_serve(server, &console->router_listener);
    console_collector_start(&console->collector, loop, driver);
    return console;
}

void console_serve_http(struct console *console, struct http_server *server) {
    console_http_init(&console->http, server, &console->service);
}

void console_stop(struct console *console) {
    if (!console) return;
    console->stopped = true;
    if (console->leader) rpc_client_free(console->leader);
    console->leader = NULL;
    console_relay_done(&console->relay);
    console_relay_done(&console->data.relay);
}

void console_free(struct console *console) {
    if (!console) return;
    console_collector_done(&console->collector);
    console_status_done(&console->status);
    console_routers_done(&console->routers);
    console_http_done(&console->http);
    memory_free(console);
}
