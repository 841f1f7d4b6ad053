/* `flotilla top`: the console's figures in a terminal. It asks the same views, over gRPC.
 *
 * In JSON: {overview, nodes, ranges, heat_map, contention}, each as docs/console/api.md
 * has it. Only the first is there while no member of placement leads. */
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "cmd/admin/admin.h"
#include "cmd/cli/terminal.h"
#include "cmd/commands.h"
#include "cmd/top/asker.h"
#include "cmd/top/top.h"
#include "program/common.h"
#include "program/dial.h"
#include "program/signals.h"

#define KEY_POLL_US 50000u
/* Of a screen: what the nodes leave to the other parts. */
#define OTHER_LINES 18u
#define NODES_SHOWN_MIN 3u

struct top_options {
    struct common_options common;
    char *placement;
    uint64_t interval_ms, ranges, timeout_ms;
    bool once, json;
};

#define OPTION(...) OPTION_OF(struct top_options, __VA_ARGS__)

static const struct config_option option_list[] = {
    OPTION("once", CONFIG_BOOL, once, "false", "", 0, 0,
           "print one frame and exit; this is also done when the output is not a terminal"),
    OPTION("interval-ms", CONFIG_U64, interval_ms, "1000", "ms", 200, 3600000,
           "time between two frames"),
    OPTION("limit", CONFIG_U64, ranges, "10", "ranges", 1, 500, "number of hottest ranges to list"),
    OPTION("timeout-ms", CONFIG_U64, timeout_ms, "5000", "ms", 1, 600000,
           "give up on a placement member after this long"),
    ADMIN_JSON(struct top_options),
    ADMIN_PLACEMENT(struct top_options),
    COMMON_OPTIONS(struct top_options),
};

static const struct config_table top_table = {
    .command = "top",
    .synopsis = "Shows a live view of the cluster's health, rates and write latency, its nodes, "
                "the most written keys, those with lock waits or conflicts, and the hottest "
                "ranges. Press q or Ctrl-C to exit. It needs "
                "the monitor permission, and shows only keys that you may read.",
    .examples = "  flotilla top\n"
                "  flotilla top --placement 127.0.0.1:7001 --once\n"
                "  flotilla top --json\n",
    TABLE_OPTIONS(option_list),
};

/* The answers of one member of placement. */
struct answers {
    cJSON *json; /* owned; what --json prints */
    struct top_figures figures;
    struct arena arena; /* has the texts and lists of `figures` */
};

struct top {
    struct top_options options;
    struct rpc_loop *loop;
    struct top_asker asker;
    struct screen *screen; /* NULL: one frame is printed */
    bool ending;

    struct answers last; /* that came; zeroed: none yet */
    uint64_t last_us;    /* when */
};

/* ---- asking ---- */

static void draw(const struct top *top);

/* Runs the loop for a moment, or until `*done`; and minds the terminal meanwhile. */
static void attend(struct top *top, const bool *done) {
    (void)rpc_loop_run_until(top->loop, done, KEY_POLL_US); /* the caller looks at it */
    if (!top->screen) return;
    for (char key; (key = screen_key(top->screen));)
        top->ending = top->ending || key == 'q';
    if (screen_resized(top->screen)) draw(top);
}

static void answers_done(struct answers *answers) {
    cJSON_Delete(answers->json);
    arena_done(&answers->arena);
}

/* A field that cannot be read shows as unknown, and the cluster is healthy only if it says so. */
static void decode(struct answers *answers) {
    (void)placement_decode(answers->json, &top_figures_shape, &answers->arena, &answers->figures);
}

/* Adds the answer to `answers`. False: there is none. */
static bool ask(struct top *top, const struct rpc_console_query *query, const char *name,
                struct answers *answers) {
    if (top->ending) return false;
    struct top_asker *asker = &top->asker;
    top_asker_send(asker, query);
    while (!asker->answered && !top->ending)
        attend(top, &asker->answered);
    bool added = asker->answer && cJSON_AddItemToObject(answers->json, name, asker->answer);
    asker->answer = NULL;
    return added;
}

static bool ask_member(struct top *top, struct answers *answers) {
    static const struct rpc_console_query overview = {"overview"};
    static const struct rpc_console_query nodes = {"nodes", 1, {{"limit", "500"}}};
    const struct rpc_console_query heat_map = top_keys_query("writes");
    char limit[24];
    (void)snprintf(limit, sizeof(limit), "%" PRIu64, top->options.ranges); /* it fits */
    const struct rpc_console_query ranges = {
        "ranges", 3, {{"sort", "load"}, {"order", "descending"}, {"limit", limit}}};
    if (!ask(top, &overview, "overview", answers)) return false;
    decode(answers);
    if (!answers->figures.overview.member_leads) return true;
    if (!ask(top, &nodes, "nodes", answers) || !ask(top, &ranges, "ranges", answers) ||
        !ask(top, &heat_map, "heat_map", answers) ||
        !ask(top, &top_contention_query, "contention", answers))
        return false;
    decode(answers);
    return true;
}

/* One attempt at each member, until one has the leader's word. False: none has answered. */
static bool renew(struct top *top) {
    bool renewed = false;
    for (uint32_t i = 0; i < top->asker.member_count && !top->ending; i++) {
        struct answers answers = {.json = json_object()};
        if (ask_member(top, &answers)) {
            answers_done(&top->last);
            top->last = answers;
            top->last_us = rpc_loop_now_us(top->loop);
            renewed = true;
            if (answers.figures.nodes.known) break;
        } else {
            answers_done(&answers);
        }
        top_asker_try_next_member(&top->asker);
    }
    if (renewed) buf_clear(&top->asker.error);
    return renewed;
}

/* ---- showing ---- */

static void draw(const struct top *top) {
    uint32_t lines = top->screen->size.lines;
    const struct top_style style = {
        .colour = terminal_takes_colour(STDOUT_FILENO),
        .nodes_max = lines > OTHER_LINES + NODES_SHOWN_MIN ? lines - OTHER_LINES : NODES_SHOWN_MIN};
    struct buf frame = {0};
    if (top->asker.error.len > 0) {
        buf_printf(&frame, "STALE for %" PRIu64 " s: ",
                   (rpc_loop_now_us(top->loop) - top->last_us) / 1000000);
        json_append_escaped(&frame, slice_from_buf(&top->asker.error));
        buf_printf(&frame, "\n");
    }
    top_print_frame(&top->last.figures, style, &frame);
    screen_draw(top->screen, slice_from_buf(&frame));
    buf_done(&frame);
}

static void signal_caught(void *ctx, uint32_t number) {
    ((struct top *)ctx)->ending = true;
}

static void keep_showing(struct top *top) {
    struct screen screen;
    top->screen = &screen;
    screen_enter(&screen);
    while (!top->ending) {
        draw(top);
        uint64_t next_us = rpc_loop_now_us(top->loop) + top->options.interval_ms * 1000;
        while (!top->ending && rpc_loop_now_us(top->loop) < next_us)
            attend(top, &top->ending);
        (void)renew(top); /* the next frame says when it is stale */
    }
    screen_leave(&screen);
    top->screen = NULL;
}

static void print_once(struct top *top) {
    if (top->options.json) {
        common_print_json_take(top->last.json);
        top->last.json = NULL;
        return;
    }
    struct buf frame = {0};
    top_print_frame(&top->last.figures,
                    (struct top_style){terminal_takes_colour(STDOUT_FILENO), UINT32_MAX}, &frame);
    printf("%.*s", (int)frame.len, (const char *)frame.data);
    buf_done(&frame);
}

static int show(struct top *top) {
    if (!renew(top)) {
        if (top->ending) return CMD_FAILED;
        common_complain(top_table.command, &top->asker.error);
        bool denied =
            top->asker.code == RPC_PERMISSION_DENIED || top->asker.code == RPC_UNAUTHENTICATED;
        return denied ? CMD_DENIED : CMD_FAILED;
    }
    if (top->options.once || top->options.json || !terminal_is_capable(STDOUT_FILENO))
        print_once(top);
    else
        keep_showing(top);
    return CMD_OK;
}

static int run_top(const struct command_args *args) {
    struct top top = {0};
    int exit_code = common_load(&top_table, args, &top.options, &top.options.common);
    if (exit_code != COMMON_GO_ON) return exit_code;
    top.loop = dial_loop_new();
    struct signals *signals = signals_watch(top.loop, signal_caught, &top);
    top_asker_init(&top.asker, top.loop, top.options.placement, top.options.timeout_ms);
    exit_code = show(&top);
    signals_free(signals);
    top_asker_done(&top.asker);
    rpc_loop_free(top.loop);
    answers_done(&top.last);
    config_free_values(&top_table, &top.options);
    return exit_code;
}

const struct command command_top = {
    .name = "top",
    .help = "show a live view of nodes, latency and hot keys",
    .run = run_top,
    .table = &top_table,
};
