/* GET: any number of keys over any ranges. The keys are sorted once; a part is a run of them that
 * lies in one range as believed at its dispatch, and is cut again when the range turns out smaller
 * or the node answers only the first few.
 *
 * When the values get too large for one answer, it will be one for the first keys of the request
 * only: fewer are wanted from then on, at most half as many if some of them are still to be read,
 * so that what is read in vain stays within a few answers. */
#include <stdlib.h>

#include "base/log.h"
#include "router/core/operations.h"
#include "txn/reserved.h"

static int compare_keys(const void *a, const void *b, void *keys_ctx) {
    const struct slice *keys = keys_ctx;
    return slice_compare(keys[*(const uint32_t *)a], keys[*(const uint32_t *)b]);
}

static bool acquires(const struct range_claim *claim) {
    return claim && claim->action == RANGE_CLAIM_ACQUIRE;
}

static bool check_keys(struct router_call *call, const struct router_request *request) {
    struct buf error = {0};
    if (request->key_count == 0 || request->key_count > RANGE_GET_KEYS_MAX) {
        buf_printf(&error, "%u keys were requested; a request takes 1 to %u", request->key_count,
                   RANGE_GET_KEYS_MAX);
    }
    for (uint32_t i = 0; error.len == 0 && i < request->key_count; i++) {
        struct slice key = request->keys[i];
        if (key.len == 0) {
            buf_printf(&error, "key %u is empty; keys have 1 to %u bytes", i, TXN_KEY_BYTES_MAX);
        } else if (!txn_key_fits(key, !request->narrowed)) {
            buf_printf(&error, "key %u (%s) has %zu bytes; the limit is %u", i, log_bytes(key),
                       key.len, TXN_KEY_BYTES_MAX);
        } else if (i > 0 && acquires(request->claim) &&
                   slice_compare(request->keys[i - 1], key) >= 0) {
            buf_printf(&error, "key %u is out of order; locks are acquired in ascending order", i);
        }
    }
    const bool takes_turn =
        request->claim && (request->claim->is_turn || request->claim->only_tries);
    if (error.len == 0 && takes_turn && !router_has(call->router, FEATURE_TURNS))
        buf_printf(&error, "turns need cluster version %u", feature_version(FEATURE_TURNS));
    bool sound = error.len == 0;
    if (!sound) router_call_fail(call, ROUTER_INVALID, slice_from_buf(&error));
    buf_done(&error);
    return sound;
}

static void keep_claim(struct router_call *call, const struct range_claim *claim) {
    call->claim = arena_alloc(&call->arena, sizeof(*claim));
    *call->claim = *claim;
    call->claim->request_id = arena_copy(&call->arena, claim->request_id);
    call->claim->end = arena_copy(&call->arena, claim->end);
    call->claim->client = arena_copy(&call->arena, claim->client);
    call->read_mode = RANGE_READ_LINEARIZABLE;
    call->per_range = true;
    call->at = 0;
}

static bool is_sorted(const struct router_call *call) {
    for (uint32_t i = 1; i < call->key_count; i++)
        if (slice_compare(call->keys[i - 1], call->keys[i]) > 0) return false;
    return true;
}

/* Its only part gets all keys. */
static void want_all(struct router_call *call) {
    const uint32_t count = call->wanted = call->key_count;
    call->answered = 0;
    call->row_bytes = 0;
    call->parting.state = ROUTER_PARTS_NONE;
    for (uint32_t i = 0; i < count; i++) {
        call->order[i] = i;
        call->rows[i] = (struct range_row){0};
    }
    if (!is_sorted(call)) qsort_r(call->order, count, sizeof(uint32_t), compare_keys, call->keys);
    router_call_part(call)->last = count;
}

bool router_get_begin(struct router_call *call, const struct router_request *request) {
    if (!check_keys(call, request)) return false;
    uint32_t count = request->key_count;
    call->read_mode = request->read_mode;
    call->per_range = request->per_range || request->follower;
    call->follower = request->follower && !request->claim;
    call->at = request->at;
    call->with_meta = request->with_meta;
    call->max_age_ms = request->max_age_ms;
    if (request->claim) keep_claim(call, request->claim);
    if (request->record_id.len > 0) call->record_id = arena_copy(&call->arena, request->record_id);
    call->key_count = count;
    call->keys = ARENA_NEW_ARRAY(&call->arena, struct slice, count);
    call->order = ARENA_NEW_ARRAY(&call->arena, uint32_t, count);
    call->rows = ARENA_NEW_ARRAY(&call->arena, struct range_row, count);
    for (uint32_t i = 0; i < count; i++)
        call->keys[i] = arena_copy(&call->arena, request->keys[i]);
    want_all(call);
    if (request->is_dated) router_get_parts_date(call, request->is_part);
    return true;
}

struct router_part *router_get_start_over(struct router_call *call) {
    struct router_part *whole = router_call_renew_part(call);
    want_all(call);
    return whole;
}

bool router_get_trim(struct router_part *part) {
    const struct router_call *call = part->call;
    if (call->wanted == call->key_count) return true;
    uint32_t kept = part->first;
    for (uint32_t i = part->first; i < part->last; i++)
        if (call->order[i] < call->wanted) call->order[kept++] = call->order[i];
    part->last = kept;
    if (part->first < part->last) return true;
    router_part_free(part);
    return false;
}

void router_get_fit(struct router_part *part, const struct route *route) {
    struct router_call *call = part->call;
    size_t bytes = 0;
    uint32_t end = part->first;
    while (end < part->last) {
        struct slice key = call->keys[call->order[end]];
        bytes += key.len;
        if (!range_descriptor_contains(&route->descriptor, key)) break;
        if (end > part->first && bytes > ROUTER_GET_BYTES_MAX) break;
        if (call->claim && end - part->first == RANGE_CLAIM_KEYS_MAX) break;
        end++;
    }
    ASSERT_CMP(end, >, part->first);
    if (acquires(call->claim)) call->wanted = part->last = end;
    if (end == part->last) return;
    if (part->last - part->first == call->key_count && !router_get_parts_begin(call))
        (void)router_call_make_snapshot(call); /* its mode tells */
    if (call->read_mode == RANGE_READ_AT && call->at == RANGE_AT_NOW) {
        call->held = part->last = end;
        return;
    }
    struct router_part *rest = router_part_new(call);
    rest->first = end;
    rest->last = part->last;
    part->last = end;
    router_part_ready(rest);
}

void router_get_release(struct router_call *call) {
    if (call->held == 0) return;
    struct router_part *rest = router_part_new(call);
    rest->first = call->held;
    rest->last = call->key_count;
    call->held = 0;
    router_part_ready(rest);
}

static bool is_answered(const struct range_row *row) {
    return row->key.len > 0;
}

static size_t row_bytes(const struct range_row *row) {
    return RANGE_ROW_BYTES + row->value.len;
}

/* The rows borrow from the reply. */
static void take_rows(struct router_call *call, const struct router_part *part,
                      const struct range_reply *reply) {
    for (uint32_t i = 0; i < reply->row_count; i++) {
        uint32_t index = call->order[part->first + i];
        if (index >= call->wanted) continue;
        call->rows[index] = reply->rows[i];
        call->rows[index].key = call->keys[index];
        call->row_bytes += row_bytes(&call->rows[index]);
        call->answered++;
    }
}

static void keep_rows(struct router_call *call, const struct router_part *part, uint32_t count) {
    for (uint32_t i = 0; i < count; i++) {
        uint32_t index = call->order[part->first + i];
        struct range_row *row = &call->rows[index];
        if (index < call->wanted) row->value = arena_copy(&call->arena, row->value);
    }
    router_call_charge(call);
}

/* As many of the first keys as fit, by what is known of their values. */
static uint32_t count_fitting(const struct router_call *call, bool *ret_all_answered) {
    size_t bytes = 0;
    uint32_t count = 0;
    *ret_all_answered = true;
    for (; count < call->wanted; count++) {
        const struct range_row *row = &call->rows[count];
        if (is_answered(row)) bytes += row_bytes(row);
        if (bytes > ROUTER_REPLY_BYTES_MAX) break;
        if (!is_answered(row)) *ret_all_answered = false;
    }
    return count;
}

static void want_fewer(struct router_call *call) {
    bool all_answered = true;
    uint32_t wanted = count_fitting(call, &all_answered);
    if (!all_answered && wanted > call->wanted / 2) wanted = call->wanted / 2;
    ASSERT_CMP(wanted, >, 0); /* the first row fits */
    call->wanted = wanted;
    call->answered = 0;
    call->row_bytes = 0;
    for (uint32_t i = 0; i < wanted; i++) {
        if (!is_answered(&call->rows[i])) continue;
        call->answered++;
        call->row_bytes += row_bytes(&call->rows[i]);
    }
}

static bool is_complete(const struct router_call *call, const struct range_reply *reply) {
    size_t bytes = 0;
    for (uint32_t i = 0; i < reply->row_count; i++)
        bytes += row_bytes(&reply->rows[i]);
    return reply->row_count == call->key_count && bytes <= ROUTER_REPLY_BYTES_MAX;
}

/* What comes in pieces needs a timestamp that the client may go on with. */
static void start_as_snapshot(struct router_call *call) {
    call->read_mode = RANGE_READ_AT;
    call->at = RANGE_AT_NOW;
    call->stale_seen = false;
    router_part_ready(router_get_start_over(call));
}

static void answer(struct router_call *call) {
    struct router_reply reply = {.code = ROUTER_OK, .row_count = call->wanted, .rows = call->rows};
    router_get_parts_tell(call, &reply);
    router_call_finish(call, &reply);
}

enum status router_get_reply(struct router_part *part, const struct range_reply *reply) {
    struct router_call *call = part->call;
    uint32_t count = reply->row_count;
    if (count == 0 || count > part->last - part->first) return STATUS_CORRUPTION;
    if (reply->is_part != (call->parting.state == ROUTER_PARTS_NEWEST)) return STATUS_CORRUPTION;
    const bool is_parted = call->parting.state != ROUTER_PARTS_NONE;
    if (!is_parted && !is_complete(call, reply) && router_call_make_snapshot(call)) {
        router_part_ready(part); /* what comes in pieces needs a timestamp */
        return STATUS_OK;
    }
    take_rows(call, part, reply);
    router_get_parts_note(part, reply);
    if (call->row_bytes > ROUTER_REPLY_BYTES_MAX && is_parted) {
        start_as_snapshot(call);
        return STATUS_OK;
    }
    if (call->row_bytes > ROUTER_REPLY_BYTES_MAX) want_fewer(call);
    if (call->answered == call->wanted && router_get_parts_agree(call)) {
        answer(call);
        return STATUS_OK;
    }
    keep_rows(call, part, count);
    part->first += count;
    if (part->first < part->last) {
        router_part_ready(part);
    } else {
        router_part_free(part);
    }
    if (call->answered == call->wanted) router_get_parts_catch_up(call);
    return STATUS_OK;
}

/* ---- RENEW: a read of timers with a side effect, which may run twice ---- */

bool router_renew_begin(struct router_call *call, const struct router_request *request) {
    const struct range_renew_request *renew = request->renew;
    ASSERT(renew->count > 0 && renew->count <= RANGE_RENEW_LEASES_MAX);
    int64_t *ids = ARENA_NEW_ARRAY(&call->arena, int64_t, renew->count);
    memcpy(ids, renew->ids, renew->count * sizeof(*ids));
    call->renew = arena_alloc(&call->arena, sizeof(*call->renew));
    *call->renew = (struct range_renew_request){renew->action, renew->count, ids};
    buf_clear(&call->router->encoded);
    call->anchor = arena_copy(&call->arena, range_timer_key(&call->router->encoded, ids[0]));
    return true;
}

enum status router_renew_reply(struct router_part *part, const struct range_reply *reply) {
    struct router_call *call = part->call;
    if (reply->renew->count > call->renew->count) return STATUS_CORRUPTION;
    router_call_finish(call, &(struct router_reply){.code = ROUTER_OK, .renew = reply->renew});
    return STATUS_OK;
}
