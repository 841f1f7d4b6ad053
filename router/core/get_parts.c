/* A client's get over several ranges, as of one moment, and without a timestamp from placement.
 *
 * All ranges are read at once, each at its newest state. Each answer says from when until when its
 * rows hold, and that reaches at least to the beginning of the call. The moment of the get is the
 * latest of those beginnings. The parts that are not known to hold until then are read again, at
 * that timestamp. So no part misses a write that was acknowledged before the call, or that another
 * part shows.
 *
 * The moment may be old, and other ranges may have later writes that the client knows of. So it is
 * told only to those who mind that: a transaction (interactive/floating.h), and a client that joins
 * parts in this way itself. A get that cannot be answered whole begins again as a snapshot. */
#include "base/numbers.h"
#include "router/core/operations.h"

/* An idle node knows no recent timestamp, and a guard since an old one may be too old. */
#define FLOOR_AGE_US 2000000U

bool router_get_parts_begin(struct router_call *call) {
    if (call->read_mode != RANGE_READ_LINEARIZABLE || call->per_range || !call->narrowed ||
        call->record_id.len > 0 || !router_has(call->router, FEATURE_BATCH_PARTS))
        return false;
    call->parting.state = ROUTER_PARTS_NEWEST;
    call->parting.since_ts = 0;
    call->parting.until_ts = ARENA_NEW_ARRAY(&call->arena, uint64_t, call->key_count);
    return true;
}

void router_get_parts_note_snapshot(const struct router_call *call) {
    call->router->snapshot_ts = call->at;
    call->router->snapshot_us = call->router->now_us;
}

void router_get_parts_date(struct router_call *call, bool may_be_old) {
    const struct router *router = call->router;
    const bool is_recent =
        router->snapshot_ts > 0 && router->now_us <= router->snapshot_us + FLOOR_AGE_US;
    if (!(is_recent || may_be_old) || router->now_us < router->standby_until_us ||
        !router_get_parts_begin(call)) {
        (void)router_call_make_snapshot(call); /* its mode tells */
        return;
    }
    call->parting.is_dated = true;
    call->parting.floor_ts = router->snapshot_ts;
}

void router_get_parts_tell(const struct router_call *call, struct router_reply *reply) {
    const struct router_parting *parting = &call->parting;
    if (parting->state == ROUTER_PARTS_NONE) reply->as_of = call->as_of;
    if (parting->state == ROUTER_PARTS_NONE || !parting->is_dated) return;
    uint64_t until_ts = UINT64_MAX;
    for (uint32_t i = 0; i < call->key_count; i++)
        until_ts = min_u64(until_ts, parting->until_ts[i]);
    reply->since_ts = parting->since_ts;
    reply->until_ts = max_u64(until_ts, parting->since_ts);
}

void router_get_parts_note(const struct router_part *part, const struct range_reply *reply) {
    struct router_parting *parting = &part->call->parting;
    if (parting->state != ROUTER_PARTS_NEWEST) return;
    parting->since_ts = max_u64(parting->since_ts, reply->since_ts);
    for (uint32_t i = 0; i < reply->row_count; i++)
        parting->until_ts[part->first + i] = max_u64(reply->as_of, parting->floor_ts);
}

static bool lags(const struct router_call *call, uint32_t position) {
    return call->parting.until_ts[position] < call->parting.since_ts;
}

bool router_get_parts_agree(const struct router_call *call) {
    for (uint32_t i = 0; call->parting.state == ROUTER_PARTS_NEWEST && i < call->key_count; i++)
        if (lags(call, i)) return false;
    return true;
}

void router_get_parts_catch_up(struct router_call *call) {
    ASSERT(call->parting.state == ROUTER_PARTS_NEWEST && list_empty(&call->parts));
    call->parting.state = ROUTER_PARTS_CATCHING_UP;
    call->read_mode = RANGE_READ_AT;
    call->at = call->parting.since_ts;
    call->has_chosen_at = true; /* It may begin again if a range has just forgotten that moment. */
    struct router_part *part = NULL;
    for (uint32_t i = 0; i < call->key_count; i++) {
        if (!lags(call, i)) continue;
        if (!part || part->last < i) {
            part = router_part_new(call);
            part->first = i;
            router_part_ready(part);
        }
        part->last = i + 1;
        struct range_row *row = &call->rows[call->order[i]];
        call->row_bytes -= RANGE_ROW_BYTES + row->value.len;
        call->answered--;
        *row = (struct range_row){0};
    }
    ASSERT(part != NULL);
}
