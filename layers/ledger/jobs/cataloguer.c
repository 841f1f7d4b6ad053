/* Reads the entries of the first names, and puts those that are missing. The read is stale, so it
 * wakes no quiet range. If it has missed an entry, the write's guard refuses it. */
#include "layers/ledger/jobs/cataloguer.h"

#include "base/containers/hashmap.h"
#include "base/containers/list.h"
#include "base/memory.h"
#include "layers/ledger/rows/catalog.h"

#define ROUND_NAMES 64U
#define TIMEOUT_US UINT64_C(3000000)

struct name {
    struct bytesmap_node by_name;
    struct list_node link;
    struct buf ledger;
};

struct ledger_cataloguer {
    struct router_port port;
    struct bytesmap by_name;
    struct list_node names;
    struct arena arena; /* of the round */
    uint32_t count;     /* of the first names, about which it is asking; 0: it is idle */
    bool freed;
};

static struct name *first_name(const struct ledger_cataloguer *cataloguer) {
    return CONTAINER_OF(cataloguer->names.next, struct name, link);
}

static void forget(struct ledger_cataloguer *cataloguer, struct name *name) {
    bytesmap_remove(&cataloguer->by_name, name->by_name.key);
    list_remove(&name->link);
    buf_done(&name->ledger);
    memory_free(name);
}

static void destroy(struct ledger_cataloguer *cataloguer) {
    while (!list_empty(&cataloguer->names))
        forget(cataloguer, first_name(cataloguer));
    bytesmap_done(&cataloguer->by_name);
    arena_done(&cataloguer->arena);
    memory_free(cataloguer);
}

static void ask(struct ledger_cataloguer *cataloguer, struct router_request request,
                router_done_fn *done) {
    const struct router_port *port = &cataloguer->port;
    request.deadline_us = port->now_us(port->ctx) + TIMEOUT_US;
    port->submit(port->ctx, &request, done, cataloguer);
}

static void end_round(struct ledger_cataloguer *cataloguer, bool is_done) {
    for (uint32_t i = 0; is_done && i < cataloguer->count; i++)
        forget(cataloguer, first_name(cataloguer));
    cataloguer->count = 0;
    arena_reset(&cataloguer->arena);
    if (cataloguer->freed)
        destroy(cataloguer);
    else if (is_done)
        ledger_cataloguer_begin(cataloguer);
}

static void on_written(void *ctx, const struct router_reply *reply) {
    end_round(ctx, reply->code == ROUTER_OK && reply->outcome->result == TXN_DONE);
}

static void on_entries(void *ctx, const struct router_reply *reply) {
    struct ledger_cataloguer *cataloguer = ctx;
    struct arena *arena = &cataloguer->arena;
    if (reply->code != ROUTER_OK || cataloguer->freed) {
        end_round(cataloguer, false);
        return;
    }
    const struct ledger_catalog_entry none = {0};
    struct txn_command write = {.guards = ARENA_NEW_ARRAY(arena, struct txn_guard, ROUND_NAMES),
                                .ops = ARENA_NEW_ARRAY(arena, struct txn_op, ROUND_NAMES)};
    const struct list_node *link = cataloguer->names.next;
    cataloguer->count = reply->row_count;
    for (uint32_t i = 0; i < reply->row_count; i++, link = link->next) {
        const struct slice ledger = CONTAINER_OF(link, struct name, link)->by_name.key;
        if (reply->rows[i].version > 0) continue;
        write.guards[write.guard_count++] = ledger_catalog_guard(arena, ledger, &none);
        write.ops[write.op_count++] = ledger_catalog_put(arena, ledger, &none);
    }
    if (write.op_count == 0)
        end_round(cataloguer, true);
    else
        ask(cataloguer, (struct router_request){.op = ROUTER_WRITE, .command = &write}, on_written);
}

void ledger_cataloguer_begin(struct ledger_cataloguer *cataloguer) {
    struct slice keys[ROUND_NAMES];
    if (cataloguer->count > 0 || list_empty(&cataloguer->names)) return;
    LIST_FOR_EACH (link, &cataloguer->names) {
        const struct slice ledger = CONTAINER_OF(link, struct name, link)->by_name.key;
        keys[cataloguer->count++] = ledger_catalog_key(&cataloguer->arena, ledger);
        if (cataloguer->count == ROUND_NAMES) break;
    }
    const struct router_request get = {.op = ROUTER_GET,
                                       .read_mode = RANGE_READ_STALE,
                                       .key_count = cataloguer->count,
                                       .keys = keys};
    ask(cataloguer, get, on_entries);
}

void ledger_cataloguer_add(struct ledger_cataloguer *cataloguer, struct slice ledger) {
    if (bytesmap_get(&cataloguer->by_name, ledger)) return;
    struct name *name = MEMORY_NEW(struct name);
    name->ledger = buf_from_slice(ledger);
    bytesmap_put(&cataloguer->by_name, &name->by_name, slice_from_buf(&name->ledger));
    list_init(&name->link);
    list_push_back(&cataloguer->names, &name->link);
}

struct ledger_cataloguer *ledger_cataloguer_new(const struct router_port *port) {
    struct ledger_cataloguer *cataloguer = MEMORY_NEW(struct ledger_cataloguer);
    cataloguer->port = *port;
    list_init(&cataloguer->names);
    return cataloguer;
}

void ledger_cataloguer_free(struct ledger_cataloguer *cataloguer) {
    cataloguer->freed = true;
    if (cataloguer->count == 0) destroy(cataloguer);
}
