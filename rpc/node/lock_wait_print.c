#include "rpc/node/lock_wait_print.h"

#include "base/printable.h"
#include "rpc/activity/names.h"

static const char *kind_of(const struct range_contention *wait) {
    return wait->reads ? "read" : wait->waiter.len > 0 ? "transaction" : "write";
}

void rpc_lock_wait_print(const char *node, const struct range_contention *wait, struct buf *out) {
    buf_printf(out, "node %s, range %" PRIu64 ", key ", node, wait->range_id);
    printable_append(out, wait->key);
    buf_printf(out, ": %s", kind_of(wait));
    if (wait->waiter.len > 0)
        buf_printf(out, " " RPC_ACTIVITY_ID_FORMAT, rpc_activity_id_of_txn(wait->waiter));
    rpc_caller_append_of(&wait->waiter_client, out);
    buf_printf(out, " has waited %" PRIu64 " ms for transaction " RPC_ACTIVITY_ID_FORMAT ", %s ",
               wait->waited_us / 1000, rpc_activity_id_of_txn(wait->holder),
               wait->in_interval ? "which has locked the interval from" : "anchor");
    printable_append(out, wait->anchor);
    buf_append_byte(out, '\n');
}

void rpc_lock_wait_add_json(uint64_t node_id, const struct range_contention *wait, cJSON *waits) {
    cJSON *object = json_add_object(waits, NULL);
    json_add_u64(object, "node", node_id);
    json_add_u64(object, "range", wait->range_id);
    json_add_escaped(object, "key", wait->key);
    json_add_text(object, "kind", kind_of(wait));
    if (wait->waiter.len > 0)
        rpc_activity_id_add_json(object, "waiter", rpc_activity_id_of_txn(wait->waiter));
    else
        json_add_null(object, "waiter");
    rpc_activity_id_add_json(object, "holder", rpc_activity_id_of_txn(wait->holder));
    json_add_escaped(object, "anchor", wait->anchor);
    json_add_bool(object, "in_interval", wait->in_interval);
    json_add_u64(object, "waited_ms", wait->waited_us / 1000);
    rpc_caller_add_json(object, "waiter_client", &wait->waiter_client);
    rpc_caller_add_json(object, "holder_client", &wait->holder_client);
}
