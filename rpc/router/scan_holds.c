#include "rpc/router/scan_holds.h"

#include <inttypes.h>

#include "base/numbers.h"
#include "storage/mvcc.h"

#define YOUNG_MS 250 /* most scans end sooner, and cost no request */
#define PAUSE_US 1000000U

static struct slice user_of(const struct rpc_scan_hold_slot *slot) {
    return slice_make(slot->user, slot->user_len);
}

struct control_request rpc_scan_hold_request(uint64_t version, struct slice user,
                                             const uint64_t *holder, bool has_ended,
                                             struct buf *name) {
    buf_printf(name, HISTORY_HOLD_SCAN_PREFIX "%" PRIu64 "/", version);
    for (size_t i = 0; i < user.len; i++) /* no hold's name has the one, and no user's the other */
        buf_append_byte(name, user.data[i] == '@' ? '/' : user.data[i]);
    return (struct control_request){.op = CONTROL_ACQUIRE,
                                    .hold = {.name = slice_from_buf(name),
                                             .kind = HISTORY_HOLD_BACKUP,
                                             .owner = 1, /* all routers renew it alike */
                                             .ts = version,
                                             .progress_ts = has_ended ? version : 0,
                                             .note = slice_make(holder, sizeof(*holder)),
                                             .tenant = user}};
}

static void ask(const struct rpc_scan_holds *holds, struct rpc_scan_hold_slot *slot,
                uint64_t now_us) {
    struct buf name = {0};
    const struct control_request request = rpc_scan_hold_request(
        slot->version, user_of(slot), &holds->router_id, slot->open == 0, &name);
    slot->due_us = now_us + PAUSE_US;
    slot->is_owed = false;
    holds->ask(holds->ctx, &request);
    buf_done(&name);
}

static bool is_young(struct rpc_scan_holds *holds, uint64_t version, uint64_t now_us) {
    const int64_t lead_ms = (int64_t)(version >> MVCC_TS_COUNTER_BITS) - (int64_t)(now_us / 1000);
    if (lead_ms > holds->lead_ms) holds->lead_ms = lead_ms;
    return holds->lead_ms - lead_ms < YOUNG_MS;
}

static struct rpc_scan_hold_slot *find(struct rpc_scan_holds *holds, uint64_t version,
                                       struct slice user) {
    for (uint32_t i = 0; i < RPC_SCAN_HOLD_SLOTS; i++)
        if (holds->slots[i].version == version && slice_equal(user_of(&holds->slots[i]), user))
            return &holds->slots[i];
    return NULL;
}

static struct rpc_scan_hold_slot *add(struct rpc_scan_holds *holds, uint64_t version,
                                      struct slice user, uint64_t now_us) {
    struct rpc_scan_hold_slot *slot = &holds->slots[holds->next_slot++ % RPC_SCAN_HOLD_SLOTS];
    if (slot->is_owed) ask(holds, slot, now_us);
    *slot = (struct rpc_scan_hold_slot){.version = version, .user_len = (uint8_t)user.len};
    memcpy(slot->user, user.data, user.len);
    return slot;
}

static uint32_t hash_bounds(struct slice from, struct slice goal) {
    return (uint32_t)checksum64_seeded(from, checksum64(goal)) | 1;
}

static uint32_t *find_page(struct rpc_scan_hold_slot *slot, uint32_t hash) {
    for (uint32_t i = 0; i < RPC_SCAN_HOLD_SCANS; i++)
        if (slot->next_pages[i] == hash) return &slot->next_pages[i];
    return NULL;
}

static void follow_scan(struct rpc_scan_hold_slot *slot, const struct router_scan_page *page) {
    uint32_t *awaited = find_page(slot, hash_bounds(page->from, page->goal));
    if (awaited) {
        *awaited = 0;
        slot->open--;
    }
    if (page->is_last) return;
    uint32_t *unused = find_page(slot, 0);
    if (unused) *unused = hash_bounds(page->next, page->goal);
    slot->open++;
}

bool rpc_scan_holds_note_page(struct rpc_scan_holds *holds, const struct router_scan_page *page,
                              uint64_t now_us) {
    const struct slice user = page->user.len > 0 ? page->user : SLICE_LITERAL(ACCESS_ROOT);
    if (is_young(holds, page->version, now_us) || user.len > ACCESS_NAME_BYTES_MAX) return false;
    struct rpc_scan_hold_slot *slot = find(holds, page->version, user);
    if (!slot) { /* many readers want one page only */
        if (!page->is_last) follow_scan(add(holds, page->version, user, now_us), page);
        return false;
    }
    const bool had_ended = slot->open == 0;
    follow_scan(slot, page);
    slot->is_owed |= had_ended != (slot->open == 0);
    if (now_us >= slot->due_us) ask(holds, slot, now_us);
    return slot->is_owed;
}

uint64_t rpc_scan_holds_tick(struct rpc_scan_holds *holds, uint64_t now_us) {
    uint64_t due_us = UINT64_MAX;
    for (uint32_t i = 0; i < RPC_SCAN_HOLD_SLOTS; i++) {
        struct rpc_scan_hold_slot *slot = &holds->slots[i];
        if (slot->is_owed && now_us >= slot->due_us) ask(holds, slot, now_us);
        if (slot->is_owed) due_us = min_u64(due_us, slot->due_us);
    }
    return due_us;
}
