#include "placement/view/routers.h"

#include "base/memory.h"

static struct slice cut(struct slice text) {
    return slice_make(text.data, min_u64(text.len, PLACEMENT_ROUTER_TEXT_BYTES - 1));
}

/* An empty text changes nothing. */
static void set_text(char to[PLACEMENT_ROUTER_TEXT_BYTES], struct slice text) {
    if (text.len == 0) return;
    const struct slice kept = cut(text);
    memcpy(to, kept.data, kept.len);
    to[kept.len] = '\0';
}

static struct placement_router *find(const struct placement_routers *routers,
                                     struct slice connection) {
    for (uint32_t i = 0; i < routers->count; i++)
        if (slice_equal(slice_from_text(routers->items[i].connection), cut(connection)))
            return &routers->items[i];
    return NULL;
}

static void drop(struct placement_routers *routers, struct placement_router *router) {
    *router = routers->items[--routers->count];
}

static bool make_room(struct placement_routers *routers, bool is_for_old, uint64_t now_us) {
    placement_routers_forget_silent(routers, now_us);
    for (uint32_t i = 0; is_for_old && i < routers->count; i++)
        if (routers->count == PLACEMENT_ROUTERS_MAX && !placement_router_is_old(&routers->items[i]))
            drop(routers, &routers->items[i]);
    return routers->count < PLACEMENT_ROUTERS_MAX;
}

void placement_routers_hear(struct placement_routers *routers, struct placement_caller caller,
                            struct placement_poll poll, uint64_t now_us) {
    const bool is_old = poll.newest_version < CLUSTER_VERSION_NEWEST;
    struct placement_router *router = find(routers, caller.connection);
    if (!is_old && poll.known_version >= CLUSTER_VERSION_NEWEST) {
        if (router) drop(routers, router);
        return;
    }
    if (!router) {
        if (!make_room(routers, is_old, now_us)) return;
        MEMORY_RESERVE(routers->items, routers->cap, routers->count + 1);
        router = &routers->items[routers->count++];
        *router = (struct placement_router){0};
        set_text(router->connection, caller.connection);
    }
    router->heard_us = now_us;
    router->newest_version = poll.newest_version;
    router->known_version = poll.known_version;
    set_text(router->user, caller.user);
    if (!router->program[0]) set_text(router->program, poll.program);
}

void placement_routers_name(struct placement_routers *routers, struct slice connection,
                            const struct placement_router_role *role) {
    struct placement_router *router = find(routers, connection);
    if (!router) return;
    router->kind = role->kind;
    set_text(router->address, role->address);
    set_text(router->program, role->program);
}

void placement_routers_forget_silent(struct placement_routers *routers, uint64_t now_us) {
    for (uint32_t i = routers->count; i-- > 0;)
        if (now_us - routers->items[i].heard_us >= PLACEMENT_ROUTER_SILENCE_US)
            drop(routers, &routers->items[i]);
}

void placement_routers_done(struct placement_routers *routers) {
    memory_free(routers->items);
    *routers = (struct placement_routers){0};
}
