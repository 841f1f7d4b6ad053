#include "cmd/admin/router_list.h"

#include <stdio.h>

#include "base/memory.h"
#include "cmd/admin/admin_ask.h"
#include "rpc/placement/console_service.h"

#define ROUTERS_PER_PAGE "500"

struct page {
    struct router_list *list;
    bool is_answered, is_last;
};

static void add(struct router_list *list, const cJSON *router) {
    const char *address = admin_text(router, "reached_at");
    const cJSON *activity = admin_item(router, "activity");
    MEMORY_RESERVE(list->items, list->cap, list->count + 1);
    list->items[list->count++] = (struct listed_router){
        .address = arena_copy_text(&list->arena, slice_from_text(address)),
        .is_silent = !cJSON_IsObject(activity),
        .is_insecure = cJSON_IsTrue(admin_item(activity, "insecure")),
        .certificate_expiry_s = admin_number(router, "certificate_expiry_s")};
}

static void page_came(void *ctx, const struct rpc_status *status, struct slice bytes) {
    struct page *page = ctx;
    struct router_list *list = page->list;
    cJSON *json = cJSON_ParseWithLength((const char *)bytes.data, bytes.len);
    const bool is_garbled = status->code == RPC_OK && !json;
    list->code = is_garbled ? RPC_INTERNAL : status->code;
    buf_assign(&list->problem, is_garbled ? SLICE_LITERAL("its answer is not JSON") : status->text);
    const cJSON *first = admin_first(json, "routers");
    for (const cJSON *router = first; router; router = router->next)
        add(list, router);
    list->complete_in_ms = admin_number(json, "complete_in_ms");
    page->is_answered = true;
    page->is_last = !first || list->count >= admin_number(json, "total");
    cJSON_Delete(json);
}

/* Any member forwards the question to the leading one. */
static void ask_member(struct rpc_loop *loop, const char *member, uint64_t timeout_us,
                       struct router_list *list) {
    struct rpc_client *client = rpc_client_new_patient(loop, member);
    for (struct page page = {.list = list}; !page.is_last;) {
        char offset[24];
        (void)snprintf(offset, sizeof(offset), "%zu", list->count); /* it fits */
        const struct rpc_console_query query = {
            "routers", 2, {{"offset", offset}, {"limit", ROUTERS_PER_PAGE}}};
        page.is_answered = false;
        rpc_console_ask(client, &query, timeout_us, page_came, &page);
        rpc_loop_wait(loop, &page.is_answered);
    }
    rpc_client_free(client);
}

void router_list_fetch(struct rpc_loop *loop, const char *placement, uint64_t timeout_us,
                       struct router_list *ret_list) {
    *ret_list = (struct router_list){.code = RPC_UNAVAILABLE};
    for (struct slice rest = slice_from_text(placement); rest.len > 0 && ret_list->code != RPC_OK;)
        ask_member(loop, arena_copy_text(&ret_list->arena, slice_next_item(&rest)), timeout_us,
                   ret_list);
}

void router_list_done(struct router_list *list) {
    memory_free(list->items);
    buf_done(&list->problem);
    arena_done(&list->arena);
}
