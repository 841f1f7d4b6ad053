#include "rpc/kv/leaders.h"

#include "base/address.h"
#include "base/assert.h"
#include "base/memory.h"
#include "rpc/kv/hint_map.h"
#include "rpc/security/tls/loopback.h"
#include "rpc/security/tls/tls.h"

#define REST_US_MIN UINT64_C(1000000)
#define REST_US_MAX UINT64_C(32000000)

enum way_kind { WAY_HOME, WAY_GIVEN, WAY_ADVERTISED };

/* One way to a server. */
struct way {
    struct kv_leaders *leaders;
    enum way_kind kind;
    struct buf address;       /* a home has none */
    struct kv_client *client; /* NULL: not dialled */
    uint64_t advertised_for;  /* the node whose hints have this address; 0: none */
    /* What the server said when it took the pipe. It is forgotten when the pipe fails. */
    bool identified;
    uint64_t cluster_id, node_id;
    uint64_t rest_us, rest_until_us;
    bool to_dial, to_close; /* by the timer, since a callback may neither make nor free a client */
};

struct kv_leaders {
    struct rpc_loop *loop;
    bool beyond_loopback; /* an advertised address may lead there */
    uint32_t given_count;
    uint64_t cluster_id; /* of the hints in `map` */
    struct kv_hint_map map;
    struct way **ways;
    size_t way_count, way_cap;
    struct rpc_timer timer;
};

/* ---- ways ---- */

static struct way *add_way(struct kv_leaders *leaders, enum way_kind kind, struct slice address) {
    struct way *way = MEMORY_NEW(struct way);
    way->leaders = leaders;
    way->kind = kind;
    buf_assign(&way->address, address);
    MEMORY_RESERVE(leaders->ways, leaders->way_cap, leaders->way_count + 1);
    leaders->ways[leaders->way_count++] = way;
    return way;
}

static struct way *way_to_address(const struct kv_leaders *leaders, struct slice address) {
    for (size_t i = 0; i < leaders->way_count; i++)
        if (slice_equal(slice_from_buf(&leaders->ways[i]->address), address))
            return leaders->ways[i];
    return NULL;
}

static bool is_resting(const struct way *way) {
    return way->rest_until_us > 0 && rpc_loop_now_us(way->leaders->loop) < way->rest_until_us;
}

/* One that a request may take now; `preferred` if that is one. */
static struct kv_client *pipe_to_node(const struct kv_leaders *leaders, uint64_t node_id,
                                      const struct kv_client *preferred) {
    struct kv_client *found = NULL;
    for (size_t i = 0; i < leaders->way_count; i++) {
        const struct way *way = leaders->ways[i];
        if (way->node_id != node_id || way->cluster_id != leaders->cluster_id) continue;
        if (!way->client || way->to_close) continue;
        if (way->client == preferred) return way->client;
        if (!found && !is_resting(way) && kv_client_takes_guests(way->client)) found = way->client;
    }
    return found;
}

static void rest(struct way *way) {
    uint64_t now_us = rpc_loop_now_us(way->leaders->loop);
    if (way->rest_us == 0 || now_us > way->rest_until_us + REST_US_MAX)
        way->rest_us = REST_US_MIN;
    else if (way->rest_us < REST_US_MAX)
        way->rest_us *= 2;
    way->rest_until_us = now_us + way->rest_us;
}

static void tend_soon(struct kv_leaders *leaders) {
    rpc_timer_start(leaders->loop, &leaders->timer, rpc_loop_now_us(leaders->loop));
}

static void close_soon(struct way *way) {
    if (way->kind == WAY_HOME || !way->client || way->to_close) return;
    way->to_close = true;
    rest(way);
    tend_soon(way->leaders);
}

/* ---- hints ---- */

static bool may_dial(const struct kv_leaders *leaders, struct slice address) {
    if (address_parse(address, ADDRESS_TO_DIAL, NULL)) return false;
    struct buf text = buf_from_slice(address);
    bool allowed = leaders->beyond_loopback || rpc_all_loopback(buf_text(&text));
    buf_done(&text);
    return allowed;
}

/* NULL: there is no room. */
static struct way *add_advertised(struct kv_leaders *leaders, struct slice address) {
    if (leaders->way_count < KV_LEADERS_PIPES_MAX) return add_way(leaders, WAY_ADVERTISED, address);
    for (size_t i = 0; i < leaders->way_count; i++) {
        struct way *way = leaders->ways[i];
        if (way->kind != WAY_ADVERTISED || way->client || way->to_dial || is_resting(way)) continue;
        *way = (struct way){.leaders = leaders, .kind = WAY_ADVERTISED, .address = way->address};
        buf_assign(&way->address, address);
        return way;
    }
    return NULL;
}

/* The node's earlier address is not dialled again. */
static void note_address(struct kv_leaders *leaders, const struct kv_hint *hint) {
    for (size_t i = 0; i < leaders->way_count; i++)
        if (leaders->ways[i]->advertised_for == hint->node_id) leaders->ways[i]->advertised_for = 0;
    if (!may_dial(leaders, hint->address)) return;
    struct way *way = way_to_address(leaders, hint->address);
    if (!way) way = add_advertised(leaders, hint->address);
    if (way) way->advertised_for = hint->node_id;
}

static void change_cluster(struct kv_leaders *leaders, uint64_t cluster_id) {
    leaders->cluster_id = cluster_id;
    kv_hint_map_done(&leaders->map);
    for (size_t i = 0; i < leaders->way_count; i++) {
        struct way *way = leaders->ways[i];
        if (way->kind == WAY_HOME) continue;
        way->advertised_for = 0;
        way->identified = false;
        close_soon(way);
    }
}

/* ---- what a pipe tells ---- */

/* Only a home decides which cluster is meant. */
static void on_hint(void *ctx, const struct kv_hint *hint) {
    const struct way *way = ctx;
    struct kv_leaders *leaders = way->leaders;
    if (hint->node_id == 0) return;
    if (hint->cluster_id != leaders->cluster_id) {
        if (way->kind != WAY_HOME) return;
        change_cluster(leaders, hint->cluster_id);
    }
    kv_hint_map_put(&leaders->map, hint);
    note_address(leaders, hint);
}

static void on_open(void *ctx, const struct rpc_handshake *server) {
    struct way *way = ctx;
    struct kv_leaders *leaders = way->leaders;
    bool foreign = server->cluster_id != leaders->cluster_id;
    bool needless = server->node_id == 0 || pipe_to_node(leaders, server->node_id, NULL);
    way->identified = server->node_id == 0 || !foreign;
    way->cluster_id = server->cluster_id;
    way->node_id = server->node_id;
    if (foreign || needless) close_soon(way);
    /* A router names no cluster, so its hints are learnt anew. */
    if (foreign && way->kind == WAY_HOME) kv_hint_map_done(&leaders->map);
}

static void on_silent(void *ctx) {
    struct way *way = ctx;
    kv_hint_map_forget(&way->leaders->map, way->node_id);
    rest(way);
}

static void on_close(void *ctx) {
    struct way *way = ctx;
    if (way->to_close) return;
    if (way->node_id != 0) kv_hint_map_forget(&way->leaders->map, way->node_id);
    way->identified = false;
    way->node_id = 0;
    close_soon(way);
}

static const struct kv_client_events events = {
    .on_open = on_open, .on_hint = on_hint, .on_silent = on_silent, .on_close = on_close};

/* ---- dialling ---- */

static bool has_home_at(const struct kv_leaders *leaders, struct slice address) {
    for (size_t i = 0; i < leaders->way_count; i++) {
        const struct way *way = leaders->ways[i];
        if (way->kind == WAY_HOME && slice_equal(kv_client_address(way->client), address))
            return true;
    }
    return false;
}

static bool may_lead_to(const struct way *way, uint64_t node_id) {
    if (way->advertised_for == node_id) return true;
    return way->kind == WAY_GIVEN && (!way->identified || way->node_id == node_id);
}

static void dial_soon(struct kv_leaders *leaders, uint64_t node_id) {
    for (size_t i = 0; i < leaders->way_count; i++) {
        struct way *way = leaders->ways[i];
        if (way->client || way->to_dial || !may_lead_to(way, node_id) || is_resting(way)) continue;
        if (has_home_at(leaders, slice_from_buf(&way->address))) continue;
        way->to_dial = true;
        tend_soon(leaders);
    }
}

static void dial(struct way *way) {
    const struct kv_client_config config = {.address = buf_text(&way->address),
                                            .once = true,
                                            .hints = RPC_HINTS_ALL,
                                            .events = &events,
                                            .ctx = way};
    way->to_dial = way->identified = false;
    way->node_id = 0;
    way->client = kv_client_new(way->leaders->loop, &config);
}

static void tend(struct rpc_timer *timer) {
    struct kv_leaders *leaders = CONTAINER_OF(timer, struct kv_leaders, timer);
    for (size_t i = 0; i < leaders->way_count; i++) {
        struct way *way = leaders->ways[i];
        if (way->to_close) {
            kv_client_free(way->client);
            way->client = NULL;
            way->to_close = false;
        }
        if (way->to_dial) dial(way);
    }
}

/* ---- the public face ---- */

struct kv_leaders *kv_leaders_new(struct rpc_loop *loop, const char *addresses, bool insecure) {
    struct kv_leaders *leaders = MEMORY_NEW(struct kv_leaders);
    leaders->loop = loop;
    leaders->timer.fire = tend;
    leaders->beyond_loopback =
        insecure || !rpc_tls_dials_plaintext(rpc_loop_tls(loop)) || !rpc_all_loopback(addresses);
    for (struct slice list = slice_from_text(addresses); list.len > 0; leaders->given_count++)
        (void)add_way(leaders, WAY_GIVEN, slice_next_item(&list)); /* it is in the array */
    return leaders;
}

void kv_leaders_free(struct kv_leaders *leaders) {
    if (!leaders) return;
    /* A pipe may carry the requests of any home, so none is freed before all are answered. */
    for (size_t i = 0; i < leaders->way_count; i++)
        kv_client_stop(leaders->ways[i]->client);
    rpc_timer_stop(leaders->loop, &leaders->timer);
    for (size_t i = 0; i < leaders->way_count; i++) {
        kv_client_free(leaders->ways[i]->client);
        buf_done(&leaders->ways[i]->address);
        memory_free(leaders->ways[i]);
    }
    memory_free(leaders->ways);
    kv_hint_map_done(&leaders->map);
    memory_free(leaders);
}

struct kv_client *kv_leaders_add_home(struct kv_leaders *leaders,
                                      const struct kv_client_config *config) {
    ASSERT(!config->unary);
    struct way *way = add_way(leaders, WAY_HOME, SLICE_EMPTY);
    struct kv_client_config home = *config;
    home.hints = leaders->given_count > 1 ? RPC_HINTS_ALL : RPC_HINTS_ADVERTISED;
    home.events = &events;
    home.ctx = way;
    way->client = kv_client_new(leaders->loop, &home);
    return way->client;
}

void kv_leaders_submit(struct kv_leaders *leaders, struct kv_client *home,
                       const struct router_request *request, router_done_fn *done, void *ctx) {
    struct slice key;
    bool has_key = leaders->map.count > 0 && kv_hint_key(request, &key);
    uint64_t leader = has_key ? kv_hint_map_find(&leaders->map, key) : 0;
    struct kv_client *via = leader != 0 ? pipe_to_node(leaders, leader, home) : home;
    if (!via) dial_soon(leaders, leader);
    kv_client_submit_via(home, via ? via : home, request, done, ctx);
}

void kv_leaders_flush(struct kv_leaders *leaders) {
    for (size_t i = 0; i < leaders->way_count; i++)
        if (leaders->ways[i]->client) kv_client_flush(leaders->ways[i]->client);
}
