#include "cmd/admin/activity_servers.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/memory.h"
#include "base/numbers.h"
#include "cmd/admin/node_names.h"
#include "cmd/admin/router_list.h"
#include "program/common.h"
#include "rpc/grpc/unreachable.h"

static void add_unanswered(struct activity_servers *servers, const char *label, const char *address,
                           struct slice problem) {
    cJSON *object = json_add_object(servers->unanswered, NULL);
    json_add_text(object, "server", label);
    json_add_escaped(object, "address", slice_from_text(address));
    json_add_escaped(object, "problem", problem);
}

static void note_failure(struct activity_servers *servers, const char *label, const char *address,
                         struct slice problem) {
    common_complain_text(servers->placement->command, "%s at %s did not answer: %.*s", label,
                         address, (int)problem.len, (const char *)problem.data);
    add_unanswered(servers, label, address, problem);
}

/* Every server would say the same. */
static void note_denial(struct activity_servers *servers, const char *label, const char *address,
                        struct slice problem) {
    if (!servers->is_denied)
        common_complain_text(servers->placement->command, "%.*s", (int)problem.len,
                             (const char *)problem.data);
    servers->is_denied = true;
    add_unanswered(servers, label, address, problem);
}

static bool is_denial(enum rpc_code code) {
    return code == RPC_PERMISSION_DENIED || code == RPC_UNAUTHENTICATED;
}

/* A problem may end with a question. */
static void append_sentence(struct buf *problem, const char *sentence) {
    const bool is_question = problem->len > 0 && problem->data[problem->len - 1] == '?';
    buf_printf(problem, "%s %s", is_question ? "" : ".", sentence);
}

static struct activity_server *add(struct activity_servers *servers, const char *label,
                                   struct slice address) {
    MEMORY_RESERVE(servers->items, servers->cap, servers->count + 1);
    struct activity_server *server = &servers->items[servers->count++];
    *server =
        (struct activity_server){.all = servers,
                                 .label = arena_copy_text(&servers->arena, slice_from_text(label)),
                                 .address = arena_copy_text(&servers->arena, address)};
    return server;
}

/* ---- finding them ---- */

struct search {
    struct admin_node_names names;
    struct activity_servers *servers;
    bool is_answered, is_denied;
    struct buf problem; /* empty: there is none */
};

static void map_came(void *ctx, enum status status, struct slice text,
                     const struct placement_client_map *map) {
    struct search *search = ctx;
    search->is_answered = true;
    if (status != STATUS_OK) {
        buf_append(&search->problem, text);
        search->is_denied = status == STATUS_MISMATCH;
        if (!search->is_denied)
            append_sentence(&search->problem, "To ask nodes and routers directly, use --server");
        return;
    }
    for (size_t i = 0; i < map->node_count; i++) {
        struct buf label = {0};
        buf_printf(&label, "node %s", admin_node_word(&search->names, map->nodes[i].node_id).text);
        add(search->servers, buf_text(&label), map->nodes[i].address);
        buf_done(&label);
    }
}

static void find_routers(struct search *search, const char *placement) {
    const struct admin_asker *asker = search->servers->placement;
    struct router_list routers;
    router_list_fetch(asker->loop, placement, asker->timeout_us, &routers);
    if (routers.complete_in_ms > 0) {
        rpc_loop_pause(asker->loop, routers.complete_in_ms * 1000);
        router_list_done(&routers);
        router_list_fetch(asker->loop, placement, asker->timeout_us, &routers);
    }
    search->is_denied = is_denial(routers.code);
    if (search->is_denied) {
        buf_append(&search->problem, slice_from_buf(&routers.problem));
    } else if (routers.code != RPC_OK) {
        buf_printf(&search->problem, "it names no routers: %s", buf_text(&routers.problem));
        append_sentence(&search->problem, "Give the routers with --server");
    }
    for (size_t i = 0; i < routers.count; i++)
        add(search->servers, "router", slice_from_text(routers.items[i].address))->is_silent =
            routers.items[i].is_silent;
    router_list_done(&routers);
}

void activity_servers_find(struct activity_servers *servers, const char *placement, bool by_name) {
    struct search search = {.servers = servers};
    if (by_name) admin_node_names_load(&search.names, servers->placement);
    placement_client_all_ranges(servers->placement->client, map_came, &search);
    rpc_loop_wait(servers->placement->loop, &search.is_answered);
    if (search.problem.len == 0) find_routers(&search, placement);
    if (search.is_denied)
        note_denial(servers, "placement", placement, slice_from_buf(&search.problem));
    else if (search.problem.len > 0)
        note_failure(servers, "placement", placement, slice_from_buf(&search.problem));
    buf_done(&search.problem);
    admin_node_names_done(&search.names);
}

void activity_servers_give(struct activity_servers *servers, const char *addresses) {
    for (struct slice rest = slice_from_text(addresses); rest.len > 0;)
        add(servers, "server", slice_next_item(&rest));
}

/* ---- asking them ---- */

static void listed(void *ctx, const struct rpc_activity_listed *activity) {
    const struct activity_server *server = ctx;
    server->all->listed(server->all->ctx, server, activity);
}

static void ended(void *ctx, uint64_t id, bool commits) {
    const struct activity_server *server = ctx;
    server->all->ended(server->all->ctx, id, commits);
}

static void answered(void *ctx, const struct rpc_status *status) {
    struct activity_server *server = ctx;
    server->all->is_over = --server->all->waiting == 0;
    if (status->code == RPC_OK) return;
    server->has_failed = true;
    /* Silence alone may be a frozen router, and a refusal alone a wrong address. */
    if (server->is_silent && rpc_connect_was_refused(status->text)) {
        common_complain_text(
            server->all->placement->command,
            "note: the router at %s neither reports nor listens, so it counts as stopped",
            server->address);
        return;
    }
    if (is_denial(status->code)) {
        note_denial(server->all, server->label, server->address, status->text);
        return;
    }
    struct buf problem = buf_from_slice(status->text);
    if (server->is_silent)
        append_sentence(&problem, "It no longer reports to placement, so it may have stopped");
    note_failure(server->all, server->label, server->address, slice_from_buf(&problem));
    buf_done(&problem);
}

static void wait_for_answers(struct activity_servers *servers) {
    servers->is_over = servers->waiting == 0;
    rpc_loop_wait(servers->placement->loop, &servers->is_over);
}

void activity_servers_list(struct activity_servers *servers) {
    for (size_t i = 0; i < servers->count; i++) {
        struct activity_server *server = &servers->items[i];
        server->asker = (struct rpc_activity_asker){
            .client = rpc_client_new(servers->placement->loop, server->address),
            .timeout_us = servers->placement->timeout_us,
            .ctx = server,
            .listed = listed,
            .ended = ended,
            .done = answered};
        servers->waiting++;
        rpc_activity_list(&server->asker);
    }
    wait_for_answers(servers);
}

void activity_servers_end(struct activity_servers *servers,
                          const struct rpc_activity_target *targets, size_t count) {
    for (size_t at = 0; at < count; at += RPC_ACTIVITY_ENDS_MAX) {
        for (size_t i = 0; i < servers->count; i++) {
            if (servers->items[i].has_failed) continue;
            servers->waiting++;
            rpc_activity_ask_to_end(&servers->items[i].asker, targets + at,
                                    min_u64(count - at, RPC_ACTIVITY_ENDS_MAX));
        }
        wait_for_answers(servers);
    }
}

void activity_servers_done(struct activity_servers *servers) {
    for (size_t i = 0; i < servers->count; i++)
        if (servers->items[i].asker.client) rpc_client_free(servers->items[i].asker.client);
    memory_free(servers->items);
    arena_done(&servers->arena);
}
