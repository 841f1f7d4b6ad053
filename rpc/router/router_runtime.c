#include "rpc/router/router_runtime_internal.h"

#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

#include "base/log.h"
#include "base/memory.h"
#include "placement/router_poll.h"
#include "router/denied_key.h"
#include "router/metrics.h"
#include "router/once/once.h"
#include "router/record_gc.h"
#include "router/time_of_day.h"
#include "rpc/grpc/unreachable.h"
#include "rpc/placement/placement_client.h"
#include "rpc/router/node_client.h"
#include "rpc/security/tls/tls.h"

/* A line about a placement that does not answer, at most so often. */
#define COMPLAIN_EVERY_US 10000000u
/* Pause between questions for the first map, doubling. */
#define FIRST_MAP_PAUSE_US_MIN 50000u
#define FIRST_MAP_PAUSE_US_MAX 1000000u
/* As often as a node's heartbeats bring it placement's members. */
#define MEMBERS_PAUSE_US 1000000u

static enum status send(void *ctx, uint64_t node_id, struct slice frame) {
    struct router_runtime *runtime = ctx;
    return rpc_node_client_send(runtime->nodes, node_id, frame);
}

static void complain(struct router_runtime *runtime, struct slice why) {
    uint64_t now_us = rpc_loop_now_us(runtime->loop);
    if (runtime->complained_us && now_us - runtime->complained_us < COMPLAIN_EVERY_US) return;
    runtime->complained_us = now_us;
    log_warn("no_range_map", "placement=%s reason=\"%.*s\"", runtime->config.placement,
             (int)why.len, (const char *)why.data);
}

static void set_addresses(struct router_runtime *runtime, const struct placement_client_map *map) {
    struct buf text = {0};
    for (uint32_t i = 0; i < map->node_count; i++) {
        buf_assign(&text, map->nodes[i].address);
        rpc_node_client_set_address(runtime->nodes, map->nodes[i].node_id, buf_text(&text));
    }
    buf_done(&text);
}

static void tell_unmapped(const struct router_runtime *runtime) {
    if (!runtime->config.unmapped) return;
    struct buf why = {0};
    router_runtime_explain_unmapped(runtime, &why);
    runtime->config.unmapped(runtime->config.ctx, slice_from_buf(&why));
    buf_done(&why);
}

/* What every answer tells, whichever ranges it has. */
static void hear_cluster(struct router_runtime *runtime, const struct placement_client_map *map) {
    router_set_cluster_version(runtime->router, map->cluster_version);
    router_set_unfit_nodes(runtime->router, &map->unfit);
    const struct router_plaintext_leases leases = {
        .absent_until_us = map->asked_us + (map->tls_only_ms * UINT64_C(1000)),
        .allowed_until_us = map->asked_us + (PLACEMENT_PLAINTEXT_PERMIT_MS * UINT64_C(1000))};
    router_extend_plaintext_leases(runtime->router, leases);
}

/* False: the answer is of no use. */
static bool take_page(struct router_runtime *runtime, enum status status, struct slice text,
                      const struct placement_client_map *map) {
    if (status == STATUS_OK && map->born && map->cluster_version < CLUSTER_VERSION_OLDEST) {
        status = STATUS_UNSUPPORTED;
        text = SLICE_LITERAL(CLUSTER_TOO_OLD);
    }
    buf_assign(&runtime->failure, status == STATUS_OK ? SLICE_EMPTY : text);
    runtime->denied = status == STATUS_MISMATCH;
    if (status != STATUS_OK) {
        complain(runtime, text);
        if (!runtime->mapped) tell_unmapped(runtime);
        return false; /* the router asks again by itself */
    }
    if (map->born && rpc_node_client_set_cluster(runtime->nodes, map->cluster_id) != STATUS_OK) {
        complain(runtime,
                 SLICE_LITERAL("placement now answers for a different cluster; restart this "
                               "process if that is intended, or else check the address"));
        return false; /* the map in use stays */
    }
    if (!map->born) {
        complain(runtime, SLICE_LITERAL("the cluster is not formed yet: nodes are missing"));
        if (!runtime->mapped) tell_unmapped(runtime);
    } else {
        if (!runtime->mapped) {
            log_info("range_map", "ranges=%zu more=%d nodes=%u", map->range_count, map->more,
                     map->node_count);
            runtime->mapped = true;
            runtime->cluster_id = map->cluster_id;
            tell_unmapped(runtime);
        }
        if (!runtime->known_version) runtime->known_version = map->version;
        set_addresses(runtime, map);
        hear_cluster(runtime, map);
        router_set_ranges(runtime->router, map->ranges, map->range_count,
                          rpc_loop_now_us(runtime->loop));
    }
    if (runtime->config.mapped) runtime->config.mapped(runtime->config.ctx, map->born);
    return map->born;
}

static void page_came(void *ctx, enum status status, struct slice text,
                      const struct placement_client_map *map) {
    struct router_runtime *runtime = ctx;
    if (status == STATUS_INVALID && map->asked_key.len > 0)
        router_deny_key(runtime->router, map->asked_key, text, rpc_loop_now_us(runtime->loop));
    else
        (void)take_page(runtime, status, text, map); /* who still lacks something asks again */
}

static void range_came(void *ctx, enum status status, struct slice text,
                       const struct placement_client_map *map) {
    struct router_runtime *runtime = ctx;
    if (take_page(runtime, status, text, map) && map->range_count == 0)
        router_no_range(runtime->router, map->asked_range, rpc_loop_now_us(runtime->loop));
}

/* What has changed since the last news comes in pages, too; only all of them together make the
 * router as new as the map was when the first was asked for. */
static void news_came(void *ctx, enum status status, struct slice text,
                      const struct placement_client_map *map) {
    struct router_runtime *runtime = ctx;
    bool useful = take_page(runtime, status, text, map);
    if (useful && runtime->news_version == 0) runtime->news_version = map->version;
    if (useful && map->more) {
        const struct placement_ranges_query query = {.start = map->next,
                                                     .since = runtime->known_version};
        placement_client_ranges(runtime->placement, &query, news_came, runtime);
        return;
    }
    if (useful) runtime->known_version = runtime->news_version;
    runtime->news_version = 0;
    runtime->news_asked = false;
}

static void refresh(void *ctx, const struct router_lack *lack) {
    struct router_runtime *runtime = ctx;
    struct placement_ranges_query query = {0};
    placement_map_fn *came = page_came;
    switch (lack->kind) {
    case ROUTER_LACKS_KEY:
        query.start = lack->key;
        break;
    case ROUTER_LACKS_BEFORE:
        query.start = lack->key;
        query.before = true;
        break;
    case ROUTER_LACKS_RANGE:
        query.range_id = lack->range_id;
        came = range_came;
        break;
    case ROUTER_LACKS_CHANGES:
        if (runtime->news_asked) return; /* they are coming */
        runtime->news_asked = true;
        query.since = runtime->known_version;
        came = news_came;
        break;
    }
    placement_client_ranges(runtime->placement, &query, came, runtime);
}

static void scan_hold_answered(void *ctx, const struct control_reply *reply) {
    /* The next page asks again, and a hold ends by itself. */
}

static void ask_for_scan_hold(void *ctx, const struct control_request *request) {
    struct router_runtime *runtime = ctx;
    placement_client_control(runtime->placement, request, scan_hold_answered, NULL);
}

static void scan_timer_fired(struct rpc_timer *timer) {
    struct router_runtime *runtime = CONTAINER_OF(timer, struct router_runtime, scan_timer);
    uint64_t due_us = rpc_scan_holds_tick(&runtime->scan_holds, rpc_loop_now_us(runtime->loop));
    if (due_us != UINT64_MAX) rpc_timer_start(runtime->loop, timer, due_us);
}

static void scanned(void *ctx, const struct router_scan_page *page) {
    struct router_runtime *runtime = ctx;
    if (!runtime->config.has_own_hold &&
        rpc_scan_holds_note_page(&runtime->scan_holds, page, rpc_loop_now_us(runtime->loop)))
        scan_timer_fired(&runtime->scan_timer);
}

/* The router asks only when a request needs the map; but whoever balances load over routers waits
 * for them to be ready before it sends any request. So the first map is asked for unprompted, by
 * one question after the other, until there is one. */
static void first_map_came(void *ctx, enum status status, struct slice text,
                           const struct placement_client_map *map) {
    struct router_runtime *runtime = ctx;
    page_came(ctx, status, text, map);
    if (runtime->mapped) return;
    rpc_timer_start(runtime->loop, &runtime->first_timer,
                    rpc_loop_now_us(runtime->loop) + runtime->first_pause_us);
    runtime->first_pause_us *= 2;
    if (runtime->first_pause_us > FIRST_MAP_PAUSE_US_MAX)
        runtime->first_pause_us = FIRST_MAP_PAUSE_US_MAX;
}

void router_runtime_ask_first_map(struct router_runtime *runtime) {
    static const struct placement_ranges_query first_page;
    if (!runtime->mapped)
        placement_client_ranges(runtime->placement, &first_page, first_map_came, runtime);
}

static void first_timer_fired(struct rpc_timer *timer) {
    router_runtime_ask_first_map(CONTAINER_OF(timer, struct router_runtime, first_timer));
}

static void ask_members_later(struct router_runtime *runtime) {
    rpc_timer_start(runtime->loop, &runtime->members_timer,
                    rpc_loop_now_us(runtime->loop) + MEMBERS_PAUSE_US);
}

/* A node serves a feature only once its store knows of it too. */
static uint32_t known_version(const struct router_runtime *runtime) {
    return runtime->node_id ? runtime->store_version : router_cluster_version(runtime->router);
}

void router_runtime_tell_version(struct router_runtime *runtime) {
    if (!runtime->is_polling && known_version(runtime) != runtime->told_version)
        rpc_timer_start(runtime->loop, &runtime->members_timer, rpc_loop_now_us(runtime->loop));
}

static void members_came(void *ctx, enum status status, struct slice text,
                         const struct placement_client_map *map) {
    struct router_runtime *runtime = ctx;
    runtime->is_polling = false;
    if (status == STATUS_OK && map->cluster_id == runtime->cluster_id) hear_cluster(runtime, map);
    ask_members_later(runtime); /* the client has learned from the answer */
    router_runtime_tell_version(runtime);
}

/* A router whose map is good has no other reason to talk to placement, and would miss that its
 * members or the cluster version change or that a node is unfit, and lose its leases on plaintext.
 * The addresses of all nodes would be too much for each node to fetch every second. */
static void members_timer_fired(struct rpc_timer *timer) {
    struct router_runtime *runtime = CONTAINER_OF(timer, struct router_runtime, members_timer);
    if (!runtime->mapped) {
        ask_members_later(runtime);
        return;
    }
    struct buf program = {0};
    if (runtime->node_id)
        buf_printf(&program, "node %" PRIu64, runtime->node_id);
    else
        buf_printf(&program, "%s, pid %d", program_invocation_short_name, (int)getpid());
    runtime->told_version = known_version(runtime);
    struct placement_ranges_query poll =
        placement_poll_query((struct placement_poll){.newest_version = CLUSTER_VERSION_NEWEST,
                                                     .known_version = runtime->told_version,
                                                     .program = slice_from_buf(&program)});
    poll.without_nodes = !runtime->owns_placement;
    runtime->is_polling = true;
    placement_client_ranges(runtime->placement, &poll, members_came, runtime);
    buf_done(&program);
}

enum status router_runtime_new(struct rpc_loop *loop, const struct router_runtime_config *config,
                               struct buf *error, struct router_runtime **ret_runtime) {
    struct placement_client *placement = config->client;
    if (!placement) {
        enum status status = placement_client_new_for_queries(
            &(struct placement_client_config){.loop = loop, .addresses = config->placement}, error,
            &placement);
        if (status != STATUS_OK) return status;
    }
    struct router_runtime *runtime = MEMORY_NEW(struct router_runtime);
    runtime->loop = loop;
    runtime->config = *config;
    runtime->config.router.process_group_members = &metric_router_group_members_total.value;
    runtime->config.router.plaintext = rpc_tls_accepts_plaintext(rpc_loop_tls(loop));
    runtime->placement = placement;
    runtime->owns_placement = !config->client;
    runtime->nodes = rpc_node_client_new(loop);
    struct router_io io = {.ctx = runtime, .send = send, .refresh = refresh, .scanned = scanned};
    runtime->router = router_new(&runtime->config.router, &io);
    router_assume_time_of_day(runtime->router, clock_wall_ms(clock_system()),
                              rpc_loop_now_us(loop));
    rpc_node_client_set_router(runtime->nodes, runtime->router);
    runtime->scan_holds.ask = ask_for_scan_hold;
    runtime->scan_holds.ctx = runtime;
    runtime->scan_holds.router_id = prng_seed_from_system();
    runtime->scan_timer.fire = scan_timer_fired;
    runtime->first_timer.fire = first_timer_fired;
    runtime->first_pause_us = FIRST_MAP_PAUSE_US_MIN;
    runtime->members_timer.fire = members_timer_fired;
    if (runtime->owns_placement || config->beside_store) ask_members_later(runtime);
    if (!config->beside_store) router_runtime_ask_first_map(runtime);
    *ret_runtime = runtime;
    return STATUS_OK;
}

void router_runtime_free(struct router_runtime *runtime) {
    if (!runtime) return;
    rpc_timer_stop(runtime->loop, &runtime->first_timer);
    rpc_timer_stop(runtime->loop, &runtime->members_timer);
    rpc_timer_stop(runtime->loop, &runtime->version_timer);
    rpc_node_client_free(runtime->nodes);
    router_free(runtime->router);
    rpc_timer_stop(runtime->loop, &runtime->scan_timer);
    router_record_gc_free(runtime->record_gc);
    if (runtime->owns_placement) placement_client_free(runtime->placement);
    buf_done(&runtime->failure);
    memory_free(runtime);
}

struct router *router_runtime_router(struct router_runtime *runtime) {
    return runtime->router;
}

const struct rpc_node_client *router_runtime_nodes(const struct router_runtime *runtime) {
    return runtime->nodes;
}

struct placement_client *router_runtime_placement(struct router_runtime *runtime) {
    return runtime->placement;
}

void router_runtime_explain_unmapped(const struct router_runtime *runtime, struct buf *reason) {
    if (runtime->mapped) return;
    buf_printf(reason, RPC_NO_RANGE_MAP " at %s: ", runtime->config.placement);
    buf_append(
        reason,
        runtime->failure.len
            ? slice_from_buf(&runtime->failure)
            : SLICE_LITERAL("it has not answered yet, or waits for the cluster's first nodes"));
}

bool router_runtime_mapped(const struct router_runtime *runtime) {
    return runtime->mapped;
}

enum router_code router_runtime_explain(const struct router_runtime *runtime, enum router_code code,
                                        struct buf *text) {
    if (code != ROUTER_UNAVAILABLE || runtime->mapped || runtime->failure.len == 0) return code;
    buf_clear(text);
    router_runtime_explain_unmapped(runtime, text);
    return runtime->denied ? ROUTER_DENIED : code;
}
