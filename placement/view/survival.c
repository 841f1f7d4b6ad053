#include "placement/view/survival.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/address.h"
#include "base/assert.h"
#include "placement/state/state.h"

#define UNKNOWN_DOMAIN UINT32_MAX
#define VOTERS_MAX 32U

_Static_assert(PLACEMENT_REPLICAS_MAX <= VOTERS_MAX, "each voter has a bit");

/* ---- domains ---- */

static struct slice host_of(const struct placement_server *server) {
    struct address address;
    if (server->address.len == 0 || address_parse(server->address, ADDRESS_TO_DIAL, &address))
        return SLICE_EMPTY;
    return address.host;
}

static void append_label(struct buf *name, struct slice key, struct slice value) {
    if (name->len > 0) buf_append_byte(name, ',');
    buf_append(name, key);
    buf_append_byte(name, '=');
    buf_append(name, value);
}

/* The level, and the wider ones that every node with its label has too, as bits. */
static uint32_t naming_levels(const struct placement_servers *servers, uint32_t level) {
    const struct slice *keys = servers->settings->levels;
    uint32_t levels = (2U << level) - 1;
    for (uint32_t i = 0; i < servers->node_count; i++) {
        const struct slice labels = servers->items[i].labels;
        if (placement_label(labels, keys[level]).len == 0) continue;
        for (uint32_t wider = 0; wider < level; wider++)
            if (placement_label(labels, keys[wider]).len == 0) levels &= ~(1U << wider);
    }
    return levels;
}

/* A server and the name of its domain, which is empty if that is unknown. */
struct naming {
    const char *name;
    uint32_t server;
};

static void name_by_labels(struct arena *arena, const struct placement_servers *servers,
                           uint32_t level, struct naming *names) {
    const struct slice *keys = servers->settings->levels;
    const uint32_t levels = naming_levels(servers, level);
    struct buf name = {0};
    for (uint32_t i = 0; i < servers->node_count + servers->member_count; i++) {
        const struct placement_server *server = &servers->items[i];
        buf_clear(&name);
        if (placement_label(server->labels, keys[level]).len > 0) {
            for (uint32_t part = 0; part <= level; part++)
                if (levels >> part & 1)
                    append_label(&name, keys[part], placement_label(server->labels, keys[part]));
        } else if (slice_equal(keys[level], PLACEMENT_HOST_LEVEL) && host_of(server).len > 0) {
            append_label(&name, keys[level], host_of(server));
        }
        names[i] = (struct naming){arena_copy_text(arena, slice_from_buf(&name)), i};
    }
    buf_done(&name);
}

static void name_by_neighbours(const struct placement_servers *servers, uint32_t member,
                               struct naming *names) {
    const struct slice host = host_of(&servers->items[member]);
    const char *agreed = NULL;
    for (uint32_t i = 0; host.len > 0 && i < servers->node_count; i++) {
        if (!slice_equal(host_of(&servers->items[i]), host)) continue;
        agreed = !agreed || strcmp(agreed, names[i].name) == 0 ? names[i].name : "";
    }
    if (agreed) names[member].name = agreed;
}

static int compare_names(const void *left, const void *right) {
    return strcmp(((const struct naming *)left)->name, ((const struct naming *)right)->name);
}

static struct placement_level *add_level(struct placement_survival *survival, struct slice name,
                                         uint32_t server_count) {
    struct placement_level *level = &survival->levels[survival->level_count++];
    *level = (struct placement_level){
        .name = arena_copy_text(&survival->arena, name),
        .domains = ARENA_NEW_ARRAY(&survival->arena, struct placement_domain, server_count),
        .domain_of = ARENA_NEW_ARRAY(&survival->arena, uint32_t, server_count)};
    for (uint32_t i = 0; i < server_count; i++)
        level->domain_of[i] = UNKNOWN_DOMAIN;
    return level;
}

static void add_label_level(struct placement_survival *survival,
                            const struct placement_servers *servers, uint32_t index) {
    const uint32_t count = servers->node_count + servers->member_count;
    struct naming *names = ARENA_NEW_ARRAY(&survival->arena, struct naming, count);
    name_by_labels(&survival->arena, servers, index, names);
    for (uint32_t member = servers->node_count; member < count; member++)
        name_by_neighbours(servers, member, names);
    qsort(names, count, sizeof(names[0]), compare_names);
    if (!names[count - 1].name[0]) return;
    struct placement_level *level = add_level(survival, servers->settings->levels[index], count);
    for (uint32_t i = 0; i < count; i++) {
        if (!names[i].name[0]) continue;
        if (i == 0 || strcmp(names[i].name, names[i - 1].name) != 0)
            level->domains[level->domain_count++] =
                (struct placement_domain){.name = names[i].name};
        level->domain_of[names[i].server] = level->domain_count - 1;
    }
}

/* A level at which each node, or each member, is a domain of its own. */
static void add_server_level(struct placement_survival *survival,
                             const struct placement_servers *servers, bool of_members) {
    const uint32_t count = servers->node_count + servers->member_count;
    struct placement_level *level =
        add_level(survival, slice_from_text(of_members ? "member" : "node"), count);
    struct buf name = {0};
    for (uint32_t i = 0; i < count; i++) {
        if ((i >= servers->node_count) != of_members) continue;
        buf_clear(&name);
        buf_printf(&name, "%s ", level->name);
        if (servers->items[i].name.len > 0)
            buf_append(&name, servers->items[i].name);
        else
            buf_printf(&name, "%" PRIu64, servers->items[i].id);
        level->domain_of[i] = level->domain_count;
        level->domains[level->domain_count++] = (struct placement_domain){
            .name = arena_copy_text(&survival->arena, slice_from_buf(&name))};
    }
    buf_done(&name);
}

/* ---- majorities ---- */

/* The voters of one Raft group. The masks have a bit for each. */
struct voters {
    uint32_t count;
    uint32_t servers[VOTERS_MAX]; /* valid for the live ones */
    uint32_t outgoing, incoming, live;
};

static void add_voter(struct voters *voters, enum placement_role role, uint32_t server,
                      bool is_live) {
    if (role == PLACEMENT_LEARNER) return;
    ASSERT_CMP(voters->count, <, VOTERS_MAX);
    const uint32_t bit = 1U << voters->count;
    voters->servers[voters->count++] = server;
    if (role != PLACEMENT_VOTER_INCOMING) voters->outgoing |= bit;
    if (role == PLACEMENT_VOTER || role == PLACEMENT_VOTER_INCOMING) voters->incoming |= bit;
    if (is_live) voters->live |= bit;
}

static bool is_majority(uint32_t some, uint32_t all) {
    return 2 * __builtin_popcount(some & all) > __builtin_popcount(all);
}

static bool survives(const struct voters *voters, uint32_t lost) {
    const uint32_t left = voters->live & ~lost;
    return is_majority(left, voters->outgoing) && is_majority(left, voters->incoming);
}

static uint32_t live_in(const struct voters *voters, const struct placement_level *level,
                        uint32_t domain) {
    uint32_t mask = 0;
    for (uint32_t i = 0; i < voters->count; i++)
        if ((voters->live >> i & 1) && level->domain_of[voters->servers[i]] == domain)
            mask |= 1U << i;
    return mask;
}

/* Marks the domains that the group cannot do without. Returns whether there may be any. */
static bool mark_losses(struct placement_level *level, const struct voters *voters,
                        bool is_placement) {
    const uint32_t unknown = live_in(voters, level, UNKNOWN_DOMAIN);
    bool may_stop = !survives(voters, unknown);
    for (uint32_t left = voters->live & ~unknown; left != 0;) {
        const uint32_t domain = level->domain_of[voters->servers[__builtin_ctz(left)]];
        const uint32_t lost = live_in(voters, level, domain);
        left &= ~lost;
        if (survives(voters, lost | unknown)) continue;
        may_stop = true;
        if (survives(voters, lost)) continue;
        if (is_placement)
            level->domains[domain].stops_placement = true;
        else
            level->domains[domain].ranges++;
    }
    return may_stop;
}

static void judge_members(struct placement_survival *survival,
                          const struct placement_servers *servers) {
    struct voters voters = {0};
    for (uint32_t i = servers->node_count; i < servers->node_count + servers->member_count; i++)
        add_voter(&voters, servers->items[i].role, i, servers->items[i].is_live);
    const uint32_t node_level = survival->level_count - 2;
    for (uint32_t i = 0; i < survival->level_count; i++) {
        struct placement_level *level = &survival->levels[i];
        if (i != node_level) level->may_stop_placement = mark_losses(level, &voters, true);
    }
}

/* ---- counting ---- */

uint64_t placement_servers_fingerprint(const struct placement_servers *servers) {
    struct buf bytes = {0};
    encode_varint(&bytes, servers->node_count);
    for (uint32_t i = 0; i < PLAN_LEVELS_MAX; i++)
        encode_bytes(&bytes, servers->settings->levels[i]);
    for (uint32_t i = 0; i < servers->node_count + servers->member_count; i++) {
        const struct placement_server *server = &servers->items[i];
        encode_varint(&bytes, server->id);
        encode_u8(&bytes, server->is_live);
        encode_u8(&bytes, (uint8_t)server->role);
        encode_bytes(&bytes, server->address);
        encode_bytes(&bytes, server->name);
        encode_bytes(&bytes, server->labels);
    }
    const uint64_t fingerprint = checksum64(slice_from_buf(&bytes)) | 1; /* 0 is an empty one's */
    buf_done(&bytes);
    return fingerprint;
}

static void take_servers(struct placement_survival *survival,
                         const struct placement_servers *servers) {
    const uint32_t count = servers->node_count + servers->member_count;
    ASSERT_CMP(servers->member_count, >, 0);
    survival->node_count = servers->node_count;
    survival->node_ids = ARENA_NEW_ARRAY(&survival->arena, uint64_t, count);
    survival->is_live = ARENA_NEW_ARRAY(&survival->arena, bool, count);
    for (uint32_t i = 0; i < count; i++) {
        survival->node_ids[i] = servers->items[i].id;
        survival->is_live[i] = servers->items[i].is_live;
    }
    for (uint32_t i = 0; i < servers->settings->values.levels; i++)
        add_label_level(survival, servers, i);
    add_server_level(survival, servers, false);
    add_server_level(survival, servers, true);
    judge_members(survival, servers);
}

void placement_survival_begin(struct placement_survival *survival,
                              const struct placement_servers *servers) {
    const uint64_t fingerprint = placement_servers_fingerprint(servers);
    if (fingerprint != survival->fingerprint) {
        placement_survival_done(survival);
        survival->fingerprint = fingerprint;
        take_servers(survival, servers);
    }
    survival->ranges = 0;
    survival->ranges_stopped = 0;
    survival->ranges_unknown = 0;
    for (uint32_t i = 0; i < survival->level_count; i++) {
        struct placement_level *level = &survival->levels[i];
        level->may_stop_ranges = false;
        for (uint32_t j = 0; j < level->domain_count; j++)
            level->domains[j].ranges = 0;
    }
}

static int compare_ids(const void *left, const void *right) {
    const uint64_t a = *(const uint64_t *)left;
    const uint64_t b = *(const uint64_t *)right;
    return (a > b) - (a < b);
}

void placement_survival_count(struct placement_survival *survival,
                              const struct placement_descriptor *range) {
    struct voters voters = {0};
    for (uint32_t i = 0; i < range->replica_count; i++) {
        const uint64_t *id = bsearch(&range->replicas[i].node_id, survival->node_ids,
                                     survival->node_count, sizeof(*id), compare_ids);
        const uint32_t server = id ? (uint32_t)(id - survival->node_ids) : 0;
        add_voter(&voters, range->replicas[i].role, server, id && survival->is_live[server]);
    }
    survival->ranges++;
    if (!survives(&voters, 0)) {
        survival->ranges_stopped++;
        return;
    }
    const uint32_t member_level = survival->level_count - 1;
    for (uint32_t i = 0; i < member_level; i++)
        if (mark_losses(&survival->levels[i], &voters, false))
            survival->levels[i].may_stop_ranges = true;
}

void placement_survival_done(struct placement_survival *survival) {
    arena_done(&survival->arena);
    *survival = (struct placement_survival){0};
}
