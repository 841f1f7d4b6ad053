#include "rpc/router/scan_holds.h"

#include <inttypes.h>

#include "base/access/access.h"
#include "storage/mvcc.h"

#define YOUNG_MS 250 /* most scans end sooner, and cost no request */
#define PAUSE_US 1000000U

static void ignore_reply(void *ctx, const struct control_reply *reply) {}

static void ask(struct placement_client *placement, uint64_t version, struct slice user) {
    struct buf name = {0};
    buf_printf(&name, HISTORY_HOLD_SCAN_PREFIX "%" PRIu64 "/", version);
    for (size_t i = 0; i < user.len; i++) /* no hold's name has the one, and no user's the other */
        buf_append_byte(&name, user.data[i] == '@' ? '/' : user.data[i]);
    const struct control_request request = {.op = CONTROL_ACQUIRE,
                                            .hold = {.name = slice_from_buf(&name),
                                                     .kind = HISTORY_HOLD_BACKUP,
                                                     .owner = 1, /* all routers renew it alike */
                                                     .ts = version,
                                                     .tenant = user}};
    placement_client_control(placement, &request, ignore_reply, NULL);
    buf_done(&name);
}

void rpc_scan_holds_note_page(struct rpc_scan_holds *holds, struct placement_client *placement,
                              uint64_t version, struct slice user, uint64_t now_us) {
    const int64_t lead_ms = (int64_t)(version >> MVCC_TS_COUNTER_BITS) - (int64_t)(now_us / 1000);
    if (lead_ms > holds->lead_ms) holds->lead_ms = lead_ms;
    if (holds->lead_ms - lead_ms < YOUNG_MS) return;
    const uint64_t scan = checksum64_seeded(user, version);
    struct rpc_scan_hold_slot *slot = holds->slots;
    while (slot < holds->slots + RPC_SCAN_HOLD_SLOTS && slot->scan != scan)
        slot++;
    if (slot == holds->slots + RPC_SCAN_HOLD_SLOTS) { /* many readers want one page only */
        holds->slots[holds->next_slot++ % RPC_SCAN_HOLD_SLOTS] =
            (struct rpc_scan_hold_slot){scan, 0};
        return;
    }
    if (now_us < slot->due_us) return;
    slot->due_us = now_us + PAUSE_US;
    ask(placement, version, user.len > 0 ? user : SLICE_LITERAL(ACCESS_ROOT));
}
