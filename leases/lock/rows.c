#include "leases/lock/rows.h"

#include <openssl/sha.h>

#include "base/assert.h"
#include "leases/call.h"
#include "txn/reserved.h"

#define KIND_BYTES 2U
#define STEPS_MAX 7U /* guards or operations of one write */

enum view_row { VIEW_KEY, VIEW_ATTACHMENT, VIEW_FRONT, VIEW_MARKER, VIEW_SEAT, VIEW_ROWS };

/* ---- names ---- */

bool lock_ticket_is_set(const struct lock_ticket *ticket) {
    static const struct lock_ticket none = {{0}};
    return memcmp(ticket, &none, sizeof(none)) != 0;
}

static void store_u64_be(uint8_t *bytes, uint64_t value) {
    for (uint32_t i = 0; i < 8; i++)
        bytes[i] = (uint8_t)(value >> (56 - 8 * i));
}

/* The hash is a strong one, so that no user can choose a key that shares another's line. */
struct lock_waiter lock_waiter_make(const struct lease_lock_request *request) {
    struct lock_waiter waiter = {request->lease, request->key, request->value};
    uint8_t hash[SHA256_DIGEST_LENGTH];
    ASSERT(SHA256(request->key.data, request->key.len, hash));
    memcpy(waiter.line, hash, LOCK_LINE_BYTES);
    store_u64_be(waiter.id, (uint64_t)request->lease);
    store_u64_be(waiter.id + 8, checksum64(request->waiter));
    return waiter;
}

struct lock_ticket lock_ticket_make(const struct lock_waiter *waiter,
                                    const struct lock_view *view) {
    struct lock_ticket ticket;
    store_u64_be(ticket.bytes, view->ts);
    memcpy(ticket.bytes + 8, waiter->id, LOCK_WAITER_BYTES);
    return ticket;
}

static struct slice bytes_of(const struct lock_ticket *ticket) {
    return slice_make(ticket->bytes, LOCK_TICKET_BYTES);
}

static struct slice id_of(const struct lock_waiter *waiter) {
    return slice_make(waiter->id, LOCK_WAITER_BYTES);
}

static struct slice row_key(struct arena *arena, const char kind[KIND_BYTES],
                            const struct lock_waiter *waiter, struct slice suffix) {
    uint8_t name[KIND_BYTES + LOCK_LINE_BYTES + LOCK_TICKET_BYTES];
    memcpy(name, kind, KIND_BYTES);
    memcpy(name + KIND_BYTES, waiter->line, LOCK_LINE_BYTES);
    if (suffix.len > 0) memcpy(name + KIND_BYTES + LOCK_LINE_BYTES, suffix.data, suffix.len);
    return txn_reserved_key(arena, slice_make(name, KIND_BYTES + LOCK_LINE_BYTES + suffix.len));
}

struct slice lock_entry_key(struct arena *arena, const struct lock_waiter *waiter,
                            const struct lock_ticket *ticket) {
    return row_key(arena, "qe", waiter, bytes_of(ticket));
}

static struct slice seat_key(struct arena *arena, const struct lock_waiter *waiter) {
    return row_key(arena, "qs", waiter, id_of(waiter));
}

static struct slice front_key(struct arena *arena, const struct lock_waiter *waiter) {
    return row_key(arena, "eq", waiter, SLICE_EMPTY);
}

static struct slice attachment_key(struct arena *arena, const struct lock_waiter *waiter) {
    return lease_attachment_key(arena, waiter->lease, waiter->key);
}

/* ---- reads ---- */

bool lock_entry_parse(struct slice key, struct lock_ticket *ret_ticket) {
    if (key.len != TXN_RESERVED_PREFIX_BYTES + KIND_BYTES + LOCK_LINE_BYTES + LOCK_TICKET_BYTES)
        return false;
    memcpy(ret_ticket->bytes, key.data + key.len - LOCK_TICKET_BYTES, LOCK_TICKET_BYTES);
    return true;
}

struct router_request lock_read_view(struct arena *arena, const struct lock_waiter *waiter) {
    struct slice *keys = ARENA_NEW_ARRAY(arena, struct slice, VIEW_ROWS);
    keys[VIEW_KEY] = waiter->key;
    keys[VIEW_ATTACHMENT] = attachment_key(arena, waiter);
    keys[VIEW_FRONT] = front_key(arena, waiter);
    keys[VIEW_MARKER] = lease_key(arena, waiter->lease);
    keys[VIEW_SEAT] = seat_key(arena, waiter);
    return (struct router_request){.op = ROUTER_GET,
                                   .read_mode = RANGE_READ_AT,
                                   .at = RANGE_AT_NOW,
                                   .key_count = VIEW_ROWS,
                                   .keys = keys};
}

static bool parse_ticket(const struct range_row *row, struct lock_ticket *ticket) {
    if (row->version == 0) return true;
    if (row->value.len != LOCK_TICKET_BYTES) return false;
    memcpy(ticket->bytes, row->value.data, LOCK_TICKET_BYTES);
    return lock_ticket_is_set(ticket);
}

bool lock_view_parse(const struct lock_waiter *waiter, const struct router_reply *reply,
                     struct lock_view *ret_view) {
    ASSERT_CMP(reply->row_count, ==, VIEW_ROWS); /* only one value can be large */
    const struct range_row *rows = reply->rows;
    struct lock_view view = {.ts = reply->as_of,
                             .has_lease = rows[VIEW_MARKER].version > 0,
                             .key_version = rows[VIEW_KEY].version,
                             .attachment_version = rows[VIEW_ATTACHMENT].version};
    view.has_key = view.key_version == view.attachment_version &&
                   slice_equal(rows[VIEW_ATTACHMENT].value, id_of(waiter));
    if (!parse_ticket(&rows[VIEW_SEAT], &view.seat) ||
        !parse_ticket(&rows[VIEW_FRONT], &view.front))
        return false;
    *ret_view = view;
    return true;
}

/* No entry lies before the front, so the scan need not pass the deletions there. */
struct router_request lock_read_predecessor(struct arena *arena, const struct lock_waiter *waiter,
                                            const struct lock_view *view) {
    struct lock_ticket end = view->seat;
    if (!lock_ticket_is_set(&end)) memset(end.bytes, 0xff, LOCK_TICKET_BYTES);
    return (struct router_request){.op = ROUTER_SCAN,
                                   .read_mode = RANGE_READ_AT,
                                   .at = view->ts,
                                   .start = lock_entry_key(arena, waiter, &view->front),
                                   .end = lock_entry_key(arena, waiter, &end),
                                   .reverse = true,
                                   .keys_only = true,
                                   .row_limit = 1};
}

/* ---- writes ---- */

static struct txn_command begin_command(struct arena *arena) {
    struct txn_command command = {.reserved = true};
    lease_command_grow(&command, arena, STEPS_MAX);
    return command;
}

static void require(struct txn_command *command, struct txn_guard guard) {
    ASSERT_CMP(command->guard_count, <, STEPS_MAX);
    command->guards[command->guard_count++] = guard;
}

static void add(struct txn_command *command, struct txn_op op) {
    ASSERT_CMP(command->op_count, <, STEPS_MAX);
    command->ops[command->op_count++] = op;
}

/* The lease is open, and no other call of the waiter has entered, left or taken the key since. */
static void require_view(struct txn_command *command, struct arena *arena,
                         const struct lock_waiter *waiter, const struct lock_view *view) {
    require(command,
            (struct txn_guard){.kind = TXN_GUARD_EXISTS, .key = lease_key(arena, waiter->lease)});
    require(command, (struct txn_guard){.kind = TXN_GUARD_UNCHANGED,
                                        .key = seat_key(arena, waiter),
                                        .version = view->ts});
    require(command, lease_guard_version(attachment_key(arena, waiter), view->attachment_version));
}

static void add_leased(struct txn_command *command, struct arena *arena, int64_t lease,
                       struct txn_op put, struct slice attachment) {
    put.tracked = true;
    put.lease = lease;
    add(command, put);
    add(command, lease_op_put(lease_attachment_key(arena, lease, put.key), attachment));
}

static void add_leaving(struct txn_command *command, struct arena *arena,
                        const struct lock_waiter *waiter, const struct lock_ticket *ticket) {
    const struct slice keys[] = {lock_entry_key(arena, waiter, ticket), seat_key(arena, waiter)};
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        add(command, lease_op_delete(keys[i]));
        add(command, lease_op_delete(lease_attachment_key(arena, waiter->lease, keys[i])));
    }
}

struct txn_command lock_write_enter(struct arena *arena, const struct lock_waiter *waiter,
                                    const struct lock_view *view) {
    ASSERT(!lock_ticket_is_set(&view->seat) && !view->has_key);
    const struct lock_ticket ticket = lock_ticket_make(waiter, view);
    const struct slice value = arena_copy(arena, bytes_of(&ticket));
    struct txn_command command = begin_command(arena);
    struct txn_guard behind_front = {.kind = TXN_GUARD_ABSENT, .key = front_key(arena, waiter)};
    if (lock_ticket_is_set(&view->front))
        behind_front = (struct txn_guard){.kind = TXN_GUARD_COMPARE,
                                          .target = TXN_COMPARE_VALUE,
                                          .relation = TXN_LESS,
                                          .key = behind_front.key,
                                          .value = value};
    require_view(&command, arena, waiter, view);
    require(&command, behind_front);
    add_leased(&command, arena, waiter->lease,
               lease_op_put(lock_entry_key(arena, waiter, &ticket), SLICE_EMPTY), SLICE_EMPTY);
    add_leased(&command, arena, waiter->lease, lease_op_put(seat_key(arena, waiter), value),
               SLICE_EMPTY);
    return command;
}

struct txn_command lock_write_take(struct arena *arena, const struct lock_waiter *waiter,
                                   const struct lock_view *view) {
    struct txn_command command = begin_command(arena);
    require(&command, (struct txn_guard){.kind = TXN_GUARD_ABSENT, .key = waiter->key});
    require_view(&command, arena, waiter, view);
    add_leased(&command, arena, waiter->lease, lease_op_put(waiter->key, waiter->value),
               id_of(waiter));
    if (!lock_ticket_is_set(&view->seat)) return command;
    /* A slow entry may have come in before this one. */
    require(&command, (struct txn_guard){.kind = TXN_GUARD_UNCHANGED,
                                         .key = lock_entry_key(arena, waiter, &view->front),
                                         .end = lock_entry_key(arena, waiter, &view->seat),
                                         .version = view->ts});
    add_leaving(&command, arena, waiter, &view->seat);
    add(&command, lease_op_put(front_key(arena, waiter), bytes_of(&view->seat)));
    return command;
}

struct txn_command lock_write_leave(struct arena *arena, const struct lock_waiter *waiter,
                                    const struct lock_ticket *ticket) {
    struct txn_command command = begin_command(arena);
    require(&command, (struct txn_guard){.kind = TXN_GUARD_EQUALS,
                                         .key = seat_key(arena, waiter),
                                         .value = bytes_of(ticket)});
    add_leaving(&command, arena, waiter, ticket);
    return command;
}
