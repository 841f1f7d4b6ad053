/* A client's get over several ranges, as of one moment, and without a timestamp from placement.
 *
 * All ranges are read at once, each at its newest state. Each answer says from when until when its
 * rows hold, and that reaches at least to the beginning of the call. The moment of the get is the
 * latest of those beginnings. The parts that are not known to hold until then are read again, at
 * that timestamp. So no part misses a write that was acknowledged before the call, or that another
 * part shows.
 *
 * The moment may be old, and other ranges may have later writes that the client knows of. So it is
 * told to nobody, and a get that cannot be answered whole begins again as a snapshot. */
#include "base/numbers.h"
#include "router/core/operations.h"

bool router_get_parts_begin(struct router_call *call) {
    if (call->read_mode != RANGE_READ_LINEARIZABLE || call->per_range || !call->narrowed ||
        call->record_id.len > 0 || !router_has(call->router, FEATURE_BATCH_PARTS))
        return false;
    call->parting.state = ROUTER_PARTS_NEWEST;
    call->parting.since_ts = 0;
    call->parting.until_ts = ARENA_NEW_ARRAY(&call->arena, uint64_t, call->key_count);
    return true;
}

void router_get_parts_note(const struct router_part *part, const struct range_reply *reply) {
    struct router_parting *parting = &part->call->parting;
    if (parting->state != ROUTER_PARTS_NEWEST) return;
    parting->since_ts = max_u64(parting->since_ts, reply->since_ts);
    for (uint32_t i = 0; i < reply->row_count; i++)
        parting->until_ts[part->first + i] = reply->as_of;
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
