#include "rpc/node/lock_wait_print.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/printable.h"

#define ID_BYTES_SHOWN 8U

struct id_text {
    char text[2 * ID_BYTES_SHOWN + 1];
};

/* Folded, since neither half tells ids apart: an attempt's has a date, and a claim's an age. */
static struct id_text id_text(struct slice id) {
    struct id_text hex = {""};
    uint8_t folded[ID_BYTES_SHOWN] = {0};
    for (size_t i = 0; i < id.len; i++)
        folded[i % ID_BYTES_SHOWN] ^= id.data[i];
    for (size_t i = 0; i < id.len && i < ID_BYTES_SHOWN; i++)
        (void)snprintf(hex.text + 2 * i, 3, "%02x", folded[i]); /* it fits */
    return hex;
}

static const char *kind_of(const struct range_contention *wait) {
    return wait->reads ? "read" : wait->waiter.len > 0 ? "transaction" : "write";
}

void rpc_lock_wait_print(uint64_t node_id, const struct range_contention *wait, struct buf *out) {
    struct id_text waiter = id_text(wait->waiter), holder = id_text(wait->holder);
    const char *kind = kind_of(wait);
    buf_printf(out, "node %" PRIu64 ", range %" PRIu64 ", key ", node_id, wait->range_id);
    printable_append(out, wait->key);
    buf_printf(out, ": %s%s%s has waited %" PRIu64 " ms for transaction %s, anchor ", kind,
               wait->waiter.len > 0 ? " " : "", waiter.text, wait->waited_us / 1000, holder.text);
    printable_append(out, wait->anchor);
    buf_append_byte(out, '\n');
}

void rpc_lock_wait_add_json(uint64_t node_id, const struct range_contention *wait, cJSON *waits) {
    struct id_text waiter = id_text(wait->waiter), holder = id_text(wait->holder);
    cJSON *object = json_add_object(waits, NULL);
    json_add_u64(object, "node", node_id);
    json_add_u64(object, "range", wait->range_id);
    json_add_escaped(object, "key", wait->key);
    json_add_text(object, "kind", kind_of(wait));
    json_add_text(object, "waiter", wait->waiter.len > 0 ? waiter.text : NULL);
    json_add_text(object, "holder", holder.text);
    json_add_escaped(object, "anchor", wait->anchor);
    json_add_u64(object, "waited_ms", wait->waited_us / 1000);
}
