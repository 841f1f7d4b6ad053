/* History holds and the permitted safe point. */
#include "placement/state/history.h"

#include <inttypes.h>

#include "base/control/features.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "placement/state/versions.h"
#include "storage/mvcc.h"

#define SCAN_RENEWAL_MS 10000U
_Static_assert(2 * SCAN_RENEWAL_MS < PLACEMENT_SCAN_END_MS, "a skipped request leaves most of it");
#define ROUTER_ID_BYTES 8U
#define NAME_OF(hold) (int)(hold)->name.len, (const char *)(hold)->name.data

/* ---- the table ---- */

static void replace_bytes(struct slice *owned, struct slice bytes) {
    memory_free((void *)owned->data);
    *owned = (struct slice){0};
    if (bytes.len == 0) return;
    *owned = slice_make(memcpy(memory_alloc(bytes.len), bytes.data, bytes.len), bytes.len);
}

void placement_history_set_note(struct history_hold *hold, struct slice note) {
    replace_bytes(&hold->note, note);
}

static struct history_hold *insert(struct placement_history *history,
                                   const struct history_hold *from) {
    MEMORY_RESERVE(history->holds, history->hold_cap, history->hold_count + 1);
    uint32_t at = history->hold_count++;
    for (; at > 0 && slice_compare(history->holds[at - 1].name, from->name) > 0; at--)
        history->holds[at] = history->holds[at - 1];
    struct history_hold *hold = &history->holds[at];
    *hold = *from;
    hold->name = hold->note = hold->tenant = (struct slice){0};
    replace_bytes(&hold->name, from->name);
    replace_bytes(&hold->note, from->note);
    replace_bytes(&hold->tenant, from->tenant);
    return hold;
}

void placement_history_erase(struct placement_history *history, struct history_hold *hold) {
    replace_bytes(&hold->name, SLICE_EMPTY);
    replace_bytes(&hold->note, SLICE_EMPTY);
    replace_bytes(&hold->tenant, SLICE_EMPTY);
    history->hold_count--;
    memmove(hold, hold + 1, (size_t)(history->holds + history->hold_count - hold) * sizeof(*hold));
}

void placement_history_done(struct placement_history *history) {
    while (history->hold_count > 0)
        placement_history_erase(history, &history->holds[history->hold_count - 1]);
    memory_free(history->holds);
    *history = (struct placement_history){0};
}

struct history_hold *placement_history_find(const struct placement_history *history,
                                            struct slice name) {
    for (uint32_t i = 0; i < history->hold_count; i++)
        if (slice_equal(history->holds[i].name, name)) return &history->holds[i];
    return NULL;
}

/* ---- the permitted point ---- */

static uint64_t age_ms(uint64_t ts, uint64_t now_ts) {
    return (max_u64(ts, now_ts) - ts) >> MVCC_TS_COUNTER_BITS;
}

/* Without a tenant, it could be from a cluster version that gave its name no meaning. */
static bool is_of_scan(const struct history_hold *hold) {
    return hold->tenant.len > 0 && history_hold_is_of_scan(hold);
}

/* How long the cluster was down since the position of a tenant's feed. It errs in the feed's favour
 * if the position lies between two outages. */
static uint64_t excused_ms(const struct placement_uptime *uptime, const struct history_hold *hold) {
    if (hold->tenant.len == 0 || is_of_scan(hold) || hold->state != HISTORY_HOLD_ACTIVE) return 0;
    return min_u64(uptime->outage_ms, age_ms(hold->ts, uptime->outage_end_ts));
}

/* A tenant gains nothing by moving its hold a little now and then. */
static bool is_overdue(const struct placement_history *history, const struct history_hold *hold,
                       uint64_t now_ts) {
    uint64_t since_ts = hold->tenant.len > 0 ? hold->ts : hold->moved_ts;
    uint64_t lifetime_ms = hold->lifetime_ms + excused_ms(&history->uptime, hold);
    bool is_idle = is_of_scan(hold) && age_ms(hold->moved_ts, now_ts) >= HISTORY_HOLD_SCAN_IDLE_MS;
    return hold->state == HISTORY_HOLD_ACTIVE &&
           (is_idle || age_ms(since_ts, now_ts) >= lifetime_ms);
}

/* It moves `moved_ts`, by which programs of every release tell how long a hold has left. */
static void excuse_outage(struct placement_history *history, uint64_t now_ts) {
    struct placement_uptime *uptime = &history->uptime;
    const uint64_t gap_ms = age_ms(uptime->seen_ts, now_ts);
    uptime->seen_ts = max_u64(uptime->seen_ts, now_ts);
    if (gap_ms <= PLACEMENT_GAP_COUNTED_MS) return;
    const uint64_t outage_ms = gap_ms - PLACEMENT_GAP_COUNTED_MS;
    uint64_t earlier_ms = 0;
    for (uint32_t i = 0; i < history->hold_count; i++) {
        struct history_hold *hold = &history->holds[i];
        if (hold->state != HISTORY_HOLD_ACTIVE) continue;
        earlier_ms = max_u64(earlier_ms, excused_ms(uptime, hold));
        hold->moved_ts += min_u64(outage_ms, age_ms(hold->moved_ts, now_ts))
                          << MVCC_TS_COUNTER_BITS;
    }
    uptime->outage_end_ts = now_ts;
    uptime->outage_ms = earlier_ms + outage_ms;
}

/* Before the first command, nodes of an older cluster version may have forgotten anything. */
static uint64_t permitted_at(const struct placement_history *history, uint64_t now_ts) {
    return history->permitted_ts ? history->permitted_ts : now_ts;
}

static uint64_t allowed_by_holds(const struct placement_history *history, uint64_t ts) {
    for (uint32_t i = 0; i < history->hold_count; i++)
        if (history->holds[i].state == HISTORY_HOLD_ACTIVE) ts = min_u64(ts, history->holds[i].ts);
    return ts;
}

bool placement_history_is_uptime_due(const struct placement_history *history, uint64_t now_ts) {
    return history->permitted_ts > 0 &&
           age_ms(history->uptime.seen_ts, now_ts) >= PLACEMENT_PERMIT_INTERVAL_MS;
}

bool placement_history_is_due(const struct placement_history *history,
                              struct placement_permit permit, uint64_t step_ts) {
    for (uint32_t i = 0; i < history->hold_count; i++)
        if (is_overdue(history, &history->holds[i], permit.now_ts)) return true;
    uint64_t allowed_ts = allowed_by_holds(history, permit.wanted_ts);
    return allowed_ts > history->permitted_ts && allowed_ts - history->permitted_ts >= step_ts;
}

void placement_history_permit(struct placement_history *history, struct placement_permit permit) {
    if (history->uptime.seen_ts) excuse_outage(history, permit.now_ts);
    for (uint32_t i = history->hold_count; i-- > 0;) {
        struct history_hold *hold = &history->holds[i];
        if (is_overdue(history, hold, permit.now_ts)) hold->state = HISTORY_HOLD_EXPIRED;
        if (is_of_scan(hold) && hold->state != HISTORY_HOLD_ACTIVE)
            placement_history_erase(history, hold);
    }
    history->permitted_ts =
        max_u64(permitted_at(history, permit.now_ts), allowed_by_holds(history, permit.wanted_ts));
}

/* ---- requests ---- */

static bool is_name(struct slice name) {
    for (size_t i = 0; i < name.len; i++) {
        uint8_t c = name.data[i];
        bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
        if (!letter && !(c >= '0' && c <= '9') && c != '.' && c != '_' && c != '/' && c != '-')
            return false;
    }
    return name.len > 0 && name.len <= HISTORY_HOLD_NAME_BYTES_MAX;
}

enum status placement_history_check_request(const struct placement_control *control,
                                            struct buf *why) {
    const struct history_hold *asked = &control->request.hold;
    if (!is_name(asked->name))
        buf_printf(why, "a history hold's name must have 1 to %u letters, digits and . _ / -",
                   HISTORY_HOLD_NAME_BYTES_MAX);
    else if (asked->note.len > HISTORY_HOLD_NOTE_BYTES_MAX)
        buf_printf(why, "a history hold's note may have at most %u bytes",
                   HISTORY_HOLD_NOTE_BYTES_MAX);
    else if (asked->lifetime_ms > HISTORY_HOLD_LIFETIME_MS_MAX)
        buf_printf(why, "a history hold may stand still for a year at most");
    else if (asked->tenant.len > 0 && asked->lifetime_ms > HISTORY_HOLD_LIFETIME_MS)
        buf_printf(why, "without the permission backup on the whole cluster, a feed may keep 24 "
                        "hours of history at most: lower --expire-after");
    else if (control->request.op == CONTROL_ACQUIRE && (!asked->kind || !asked->owner))
        buf_printf(why, "a history hold needs a kind and an owner");
    else if (max_u64(asked->ts, asked->progress_ts) > control->now_ts)
        buf_printf(why, "version %" PRIu64 " is in this cluster's future: choose an earlier one",
                   max_u64(asked->ts, asked->progress_ts));
    else if (is_of_scan(asked) && control->request.must_hold &&
             age_ms(asked->ts, control->now_ts) >= HISTORY_HOLD_LIFETIME_MS)
        buf_printf(why, "its version has reached the limit of 24 hours: take a new snapshot");
    else
        return STATUS_OK;
    return STATUS_INVALID;
}

/* Scans take only the room that feeds leave. */
static bool has_share(const struct placement_history *history, const struct history_hold *asked) {
    uint32_t own = 0;
    uint32_t all = 0;
    for (uint32_t i = 0; asked->tenant.len > 0 && i < history->hold_count; i++) {
        if (is_of_scan(&history->holds[i]) && !is_of_scan(asked)) continue;
        own += slice_equal(history->holds[i].tenant, asked->tenant);
        all += history->holds[i].tenant.len > 0;
    }
    return own < HISTORY_HOLDS_OF_TENANT_MAX && all < HISTORY_HOLDS_OF_ALL_TENANTS_MAX;
}

void placement_history_limit_ended_scan(struct placement_control *control) {
    struct history_hold *asked = &control->request.hold;
    if (control->request.op != CONTROL_ACQUIRE || !is_of_scan(asked) || !asked->progress_ts) return;
    asked->progress_ts = 0;
    asked->lifetime_ms = min_u64(age_ms(asked->ts, control->now_ts) + PLACEMENT_SCAN_END_MS,
                                 HISTORY_HOLD_LIFETIME_MS);
}

static bool has_short_life(const struct history_hold *hold) {
    return hold->lifetime_ms > 0 && hold->lifetime_ms < HISTORY_HOLD_LIFETIME_MS;
}

/* From cluster version 9, a router's request for a scan has the router's id as its note. The hold's
 * note lists the routers whose scans go on. Returns the offset of the id there, or else the end. */
static size_t find_router(struct slice routers, struct slice id) {
    for (size_t at = 0; at + ROUTER_ID_BYTES <= routers.len; at += ROUTER_ID_BYTES)
        if (slice_equal(slice_make(routers.data + at, ROUTER_ID_BYTES), id)) return at;
    return routers.len;
}

static bool changes_routers(const struct history_hold *hold, const struct history_hold *asked) {
    if (asked->note.len != ROUTER_ID_BYTES) return false;
    if (find_router(hold->note, asked->note) < hold->note.len) return has_short_life(asked);
    return !has_short_life(asked) &&
           hold->note.len + ROUTER_ID_BYTES <= HISTORY_HOLD_NOTE_BYTES_MAX;
}

/* The hold gets its short life only when the scans of the last router have ended. */
static void share_scan(struct history_hold *hold, const struct history_hold *asked) {
    if (changes_routers(hold, asked)) {
        const size_t at = find_router(hold->note, asked->note);
        const size_t behind = at + ROUTER_ID_BYTES;
        struct buf routers = buf_from_slice(slice_make(hold->note.data, at));
        if (at == hold->note.len)
            buf_append(&routers, asked->note);
        else
            buf_append(&routers, slice_make(hold->note.data + behind, hold->note.len - behind));
        replace_bytes(&hold->note, slice_from_buf(&routers));
        buf_done(&routers);
    }
    if (hold->note.len > 0) hold->lifetime_ms = HISTORY_HOLD_LIFETIME_MS;
}

static bool is_out_of_reach(const struct history_hold *hold, const struct history_hold *asked) {
    return asked->tenant.len > 0 && !slice_equal(hold->tenant, asked->tenant);
}

/* If a user has no room for a new scan or snapshot, the one of its own that ended first gives way.
 * Otherwise a program could take only a few snapshots in PLACEMENT_SCAN_END_MS. NULL: none does. */
static struct history_hold *find_displaced(const struct placement_history *history,
                                           const struct history_hold *asked) {
    if (!is_of_scan(asked) || has_share(history, asked)) return NULL;
    struct history_hold *first = NULL;
    for (uint32_t i = 0; i < history->hold_count; i++) {
        struct history_hold *hold = &history->holds[i];
        if (!is_of_scan(hold) || !has_short_life(hold) || is_out_of_reach(hold, asked)) continue;
        if (!first || hold->moved_ts < first->moved_ts) first = hold;
    }
    return first;
}

bool placement_history_can_skip(const struct placement_history *history,
                                const struct placement_control *control, uint64_t young_ms) {
    const struct history_hold *asked = &control->request.hold;
    if (control->request.op != CONTROL_ACQUIRE || !is_of_scan(asked)) return false;
    const struct history_hold *hold = placement_history_find(history, asked->name);
    if (hold)
        return hold->state == HISTORY_HOLD_ACTIVE &&
               age_ms(hold->moved_ts, control->now_ts) < SCAN_RENEWAL_MS &&
               !changes_routers(hold, asked) &&
               (hold->note.len > 0 || has_short_life(hold) == has_short_life(asked));
    if (control->request.must_hold) return false;
    uint64_t age = age_ms(asked->ts, control->now_ts);
    return age < young_ms || age >= HISTORY_HOLD_LIFETIME_MS || asked->ts < history->permitted_ts ||
           (!has_share(history, asked) && !find_displaced(history, asked));
}

static enum status check_name_free(const struct placement_history *history,
                                   const struct history_hold *asked, struct buf *why) {
    const struct history_hold *hold = placement_history_find(history, asked->name);
    if (hold && is_out_of_reach(hold, asked)) {
        buf_printf(why,
                   "the history hold %.*s is not this user's: choose another name, or ask an "
                   "administrator to drop it",
                   NAME_OF(hold));
        return STATUS_EXISTS;
    }
    if (hold && (hold->kind == HISTORY_HOLD_FEED) != (asked->kind == HISTORY_HOLD_FEED)) {
        buf_printf(why, "the history hold %.*s belongs to a %s: choose another name", NAME_OF(hold),
                   hold->kind == HISTORY_HOLD_FEED ? "feed" : "backup");
        return STATUS_EXISTS;
    }
    return STATUS_OK;
}

static enum status check_share(const struct placement_history *history,
                               const struct history_hold *asked, struct buf *why) {
    if (has_share(history, asked)) return STATUS_OK;
    if (is_of_scan(asked)) {
        buf_printf(
            why,
            "a user's snapshots, long scans and feeds may hold %u versions, and those of all "
            "users %u: close one, or share its version",
            HISTORY_HOLDS_OF_TENANT_MAX, HISTORY_HOLDS_OF_ALL_TENANTS_MAX);
        return STATUS_TOO_LARGE;
    }
    buf_printf(why,
               "without the permission backup on the whole cluster, a user may have %u feeds, and "
               "all such users together %u: `flotilla feed drop NAME --forget`",
               HISTORY_HOLDS_OF_TENANT_MAX, HISTORY_HOLDS_OF_ALL_TENANTS_MAX);
    return STATUS_TOO_LARGE;
}

/* Backups to ever new targets leave holds behind, so the oldest that has ended makes room, as a
 * scan does for any other job. A feed's hold never does: its next run would take itself for new,
 * and skip changes without a word. */
static bool make_room(struct placement_history *history, const struct history_hold *asked) {
    if (history->hold_count < HISTORY_HOLDS_MAX) return true;
    struct history_hold *oldest = NULL;
    for (uint32_t i = 0; i < history->hold_count; i++) {
        struct history_hold *hold = &history->holds[i];
        bool has_ended = hold->kind == HISTORY_HOLD_BACKUP && hold->state != HISTORY_HOLD_ACTIVE;
        if (!has_ended && (!is_of_scan(hold) || is_of_scan(asked))) continue;
        if (!oldest || hold->moved_ts < oldest->moved_ts) oldest = hold;
    }
    if (oldest) placement_history_erase(history, oldest);
    return oldest != NULL;
}

static enum status acquire(struct placement_history *history, const struct history_hold *asked,
                           uint64_t now_ts, uint32_t cluster_version, struct buf *why) {
    struct history_hold *hold = placement_history_find(history, asked->name);
    uint64_t permitted_ts = permitted_at(history, now_ts), ts = asked->ts;
    if (ts == 0) ts = hold ? hold->ts : now_ts;
    enum status status = check_name_free(history, asked, why);
    const bool may_displace = !hold && feature_is_on(FEATURE_HELD_SNAPSHOTS, cluster_version);
    struct history_hold *displaced = may_displace ? find_displaced(history, asked) : NULL;
    if (status == STATUS_OK && !hold && !displaced) status = check_share(history, asked, why);
    if (status != STATUS_OK) return status;
    if (ts < permitted_ts) {
        buf_printf(why,
                   "%.*s needs the history from version %" PRIu64
                   " on, but the cluster keeps it only from version %" PRIu64,
                   NAME_OF(asked), ts, permitted_ts);
        return STATUS_COMPACTED;
    }
    if (displaced) placement_history_erase(history, displaced);
    if (!hold && !make_room(history, asked)) {
        buf_printf(why,
                   "there are %u history holds, which is the limit: `flotilla admin holds drop`",
                   HISTORY_HOLDS_MAX);
        return STATUS_TOO_LARGE;
    }
    if (!hold)
        hold = insert(history, &(struct history_hold){.name = asked->name,
                                                      .note = asked->note,
                                                      .progress_ts = asked->progress_ts});
    if (hold->owner != asked->owner) hold->generation = ++history->last_generation;
    /* A job that only ever restarts must not keep history for ever. */
    if (ts > hold->ts || hold->state != HISTORY_HOLD_ACTIVE || is_of_scan(asked))
        hold->moved_ts = now_ts;
    replace_bytes(&hold->tenant, asked->tenant);
    hold->owner = asked->owner;
    hold->kind = asked->kind;
    hold->ts = ts;
    hold->lifetime_ms = asked->lifetime_ms ? asked->lifetime_ms : HISTORY_HOLD_LIFETIME_MS;
    hold->state = HISTORY_HOLD_ACTIVE;
    if (is_of_scan(asked) && cluster_version >= PLACEMENT_SINCE_UPTIME_HOLDS)
        share_scan(hold, asked);
    history->permitted_ts = permitted_ts;
    return STATUS_OK;
}

static enum status check_holder(const struct history_hold *hold,
                                const struct control_request *request, struct buf *why) {
    const struct history_hold *asked = &request->hold;
    if (!hold || is_out_of_reach(hold, asked)) {
        buf_printf(why, "there is no history hold %.*s: see `flotilla admin holds list`",
                   NAME_OF(asked));
        return STATUS_NOT_FOUND;
    }
    if (request->op == CONTROL_DROP && asked->generation == 0) return STATUS_OK;
    if (asked->generation != hold->generation) {
        buf_printf(why, "another process has taken over the history hold %.*s: run only one",
                   NAME_OF(hold));
        return STATUS_MISMATCH;
    }
    if (request->op != CONTROL_MOVE || hold->state == HISTORY_HOLD_ACTIVE) return STATUS_OK;
    buf_printf(why, "the history hold %.*s %s", NAME_OF(hold),
               hold->state == HISTORY_HOLD_EXPIRED ? "has expired" : "was released");
    return STATUS_COMPACTED;
}

static void move(struct history_hold *hold, const struct history_hold *asked, uint64_t now_ts) {
    /* Before its first mark, a feed sends a note only to tell how far its scan is. */
    bool scans = hold->kind == HISTORY_HOLD_FEED && asked->progress_ts == 0 &&
                 asked->note.len > 0 && !slice_equal(asked->note, hold->note);
    if (asked->ts > hold->ts || scans) hold->moved_ts = now_ts;
    hold->ts = max_u64(hold->ts, asked->ts);
    hold->progress_ts = max_u64(hold->progress_ts, asked->progress_ts);
    /* A request that arrives late must not take a backup's note back. */
    bool is_late = hold->kind != HISTORY_HOLD_FEED && slice_compare(asked->note, hold->note) < 0;
    if (asked->note.len > 0 && !is_late) replace_bytes(&hold->note, asked->note);
}

enum status placement_history_apply(struct placement_history *history,
                                    const struct placement_control *control,
                                    uint32_t cluster_version, struct buf *why) {
    const struct control_request *request = &control->request;
    enum status status = placement_history_check_request(control, why);
    if (status != STATUS_OK) return status;
    if (placement_history_restoring(history) && request->op != CONTROL_DROP) {
        buf_printf(why,
                   "the cluster is being restored: wait until `flotilla restore` has finished");
        return STATUS_BUSY;
    }
    if (request->op == CONTROL_ACQUIRE)
        return acquire(history, &request->hold, control->now_ts, cluster_version, why);
    struct history_hold *hold = placement_history_find(history, request->hold.name);
    status = check_holder(hold, request, why);
    if (status != STATUS_OK) return status;
    if (request->op == CONTROL_RELEASE) hold->state = HISTORY_HOLD_RELEASED;
    if (request->op == CONTROL_DROP)
        placement_history_erase(history, hold);
    else
        move(hold, &request->hold, control->now_ts);
    return STATUS_OK;
}

/* ---- holds from elsewhere ---- */

void placement_history_adopt(struct placement_history *history, const struct history_hold *hold) {
    struct history_hold *own = placement_history_find(history, hold->name);
    const bool is_sound =
        is_name(hold->name) && hold->kind && hold->note.len <= HISTORY_HOLD_NOTE_BYTES_MAX;
    const bool is_kept = hold->state != HISTORY_HOLD_ACTIVE || hold->ts >= history->permitted_ts;
    if (!is_sound || !is_kept || (!own && history->hold_count == HISTORY_HOLDS_MAX)) return;
    if (own) placement_history_erase(history, own);
    insert(history, hold);
    history->last_generation = max_u64(history->last_generation, hold->generation);
}

void placement_history_end_holds(struct placement_history *history, uint32_t cluster_version) {
    const bool has_handover = history->role.role == CLUSTER_STANDBY &&
                              cluster_version >= PLACEMENT_SINCE_SEAMLESS_SWITCHES;
    for (uint32_t i = 0; i < history->hold_count; i++) {
        struct history_hold *hold = &history->holds[i];
        if (history_hold_is_dropped_feed(hold)) continue;
        const bool is_handed = has_handover && hold->kind == HISTORY_HOLD_FEED;
        hold->state = is_handed ? HISTORY_HOLD_RELEASED : HISTORY_HOLD_EXPIRED;
        if (is_handed) hold->ts = 0;
    }
}

/* ---- the record ---- */

void placement_history_encode(struct buf *out, const struct placement_history *history) {
    encode_varint(out, history->permitted_ts);
    encode_varint(out, history->last_generation);
    encode_varint(out, history->restore_phase);
    encode_varint(out, history->restore_id);
    encode_varint(out, history->hold_count);
    for (uint32_t i = 0; i < history->hold_count; i++)
        history_hold_encode(out, &history->holds[i]);
    if (history->role.backup_id) role_record_encode(out, &history->role);
    const bool has_shift = history->origin_shift || history->reopenings.count > 0;
    if (history->successor || has_shift) encode_u64(out, history->successor);
    if (has_shift) encode_u64(out, history->origin_shift);
    placement_reopenings_encode(out, &history->reopenings);
}

void placement_history_decode(struct decoder *in, struct placement_history *history) {
    history->permitted_ts = decode_varint(in);
    history->last_generation = decode_varint(in);
    history->restore_phase = decode_varint(in);
    history->restore_id = decode_varint(in);
    uint64_t count = decode_varint(in);
    if (count > HISTORY_HOLDS_MAX || history->permitted_ts == 0) in->failed = true;
    struct history_hold hold;
    for (uint64_t i = 0; i < count && history_hold_decode(in, &hold); i++) {
        const struct history_hold *kept = insert(history, &hold);
        if (kept != &history->holds[i]) in->failed = true; /* out of order */
    }
    if (decoder_left(in) > 0) {
        role_record_decode(in, &history->role);
        if (!history->role.backup_id) in->failed = true;
    }
    if (!in->failed && decoder_left(in) > 0) {
        history->successor = decode_u64(in);
        const bool has_shift = decoder_left(in) > 0;
        if (has_shift) history->origin_shift = decode_u64(in);
        if (decoder_left(in) > 0)
            placement_reopenings_decode(in, &history->reopenings);
        else if (!(has_shift ? history->origin_shift : history->successor))
            in->failed = true;
    }
    if (!placement_history_valid(history)) in->failed = true;
}

bool placement_history_valid(const struct placement_history *history) {
    for (uint32_t i = 0; i < history->hold_count; i++) {
        const struct history_hold *hold = &history->holds[i];
        if (!is_name(hold->name) || !hold->kind || hold->generation > history->last_generation ||
            (i > 0 && slice_compare(history->holds[i - 1].name, hold->name) >= 0))
            return false;
    }
    if (history->role.begun_ts < history->role.moment_ts) return false;
    if (history->successor && history->role.role != CLUSTER_DEMOTED) return false;
    if (history->origin_shift && !history->role.backup_id) return false;
    if (history->reopenings.count > 0 && !history->role.backup_id) return false;
    return allowed_by_holds(history, UINT64_MAX) >= history->permitted_ts;
}
