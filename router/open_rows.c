#include "router/open_rows.h"

#include "txn/reserved.h"

static bool names_reserved(const struct router_request *request) {
    if (request->op == ROUTER_WRITE) return txn_command_names_reserved(request->command);
    for (uint32_t i = 0; request->op == ROUTER_GET && i < request->key_count; i++)
        if (txn_key_is_reserved(request->keys[i])) return true;
    return false;
}

bool router_open_rows_admit(const struct router_open_rows *rows,
                            const struct router_request *request) {
    if (!rows || request->once || request->hold_ends) return false;
    return names_reserved(request) && rows->admits(request);
}

void router_open_rows_submit(const struct router_open_rows *rows, struct router *router,
                             const struct router_request *request, uint64_t now_us,
                             router_done_fn *done, void *ctx) {
    if (router_open_rows_admit(rows, request))
        router_submit(router, request, now_us, done, ctx);
    else
        router_submit_narrowed(router, request, now_us, done, ctx);
}
