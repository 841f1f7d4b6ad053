#include "range/formats/state.h"

#define HAS_SAFE_POINT 1u
#define HAS_MERGE 2u
#define HAS_FREEZE 4u
#define HAS_SWEPT 8u
#define HAS_COMPARED 16u
#define HAS_EXPIRY 32u
#define HAS_FORGOTTEN 64U
#define HAS_HISTORY 128U
#define IS_COHESIVE 256U
#define HAS_ODD_NODE 512U
#define HAS_DEADLINES 1024U

static uint64_t mask_of(const struct range_state *state) {
    bool compared = state->compared.at_ms > 0 || state->compared.damaged_ms > 0;
    bool expiry =
        state->expiry.requests > 0 || state->expiry.attempts > 0 || state->expiry.marks > 0;
    return (state->safe_point > 0 ? HAS_SAFE_POINT : 0) | (state->merge.id > 0 ? HAS_MERGE : 0) |
           (state->freeze.left_id > 0 ? HAS_FREEZE : 0) | (state->swept > 0 ? HAS_SWEPT : 0) |
           (compared ? HAS_COMPARED : 0) | (expiry ? HAS_EXPIRY : 0) |
           (state->forgotten.kept ? HAS_FORGOTTEN : 0) | (state->history_ts > 0 ? HAS_HISTORY : 0) |
           (state->cohesive ? IS_COHESIVE : 0) | (state->compared.odd_node > 0 ? HAS_ODD_NODE : 0) |
           (state->has_deadlines ? HAS_DEADLINES : 0);
}

bool range_state_is_empty(const struct range_state *state) {
    return mask_of(state) == 0;
}

struct range_state range_state_inherited(const struct range_state *state) {
    return (struct range_state){.safe_point = state->safe_point,
                                .swept = state->swept,
                                .cohesive = state->cohesive,
                                .has_deadlines = state->has_deadlines,
                                .history_ts = state->history_ts,
                                .expiry = state->expiry,
                                .compared = state->compared,
                                .forgotten = state->forgotten};
}

void range_state_join_forgotten(struct range_state *left, const struct range_state *right) {
    struct range_forgotten *joined = &left->forgotten;
    if (!right->forgotten.kept) {
        if (joined->kept) range_forgotten_keep(joined, right->safe_point);
        return;
    }
    if (!joined->kept) range_forgotten_keep(joined, left->safe_point);
    struct range_forgotten_edit *edit =
        range_forgotten_edit_begin(joined, (struct range_forgotten_keys){0});
    range_forgotten_add(edit, &right->forgotten);
    range_forgotten_edit_end(edit);
}

void range_state_encode(struct buf *out, const struct range_state *state) {
    uint64_t mask = mask_of(state);
    encode_varint(out, mask);
    if (mask & HAS_SAFE_POINT) encode_u64(out, state->safe_point);
    if (mask & HAS_MERGE) {
        encode_varint(out, state->merge.id);
        encode_u8(out, state->merge.over);
        encode_varint(out, state->merge.right_id);
        encode_varint(out, state->merge.right_epoch.span_version);
        encode_varint(out, state->merge.right_epoch.conf_version);
    }
    if (mask & HAS_FREEZE) {
        encode_varint(out, state->freeze.left_id);
        encode_varint(out, state->freeze.merge_id);
        encode_varint(out, state->freeze.at.index);
        encode_varint(out, state->freeze.at.term);
    }
    if (mask & HAS_SWEPT) encode_u64(out, state->swept);
    if (mask & HAS_COMPARED) {
        encode_varint(out, state->compared.at_ms);
        encode_varint(out, state->compared.damaged_ms);
        encode_varint(out, state->compared.unreadable_node);
    }
    if (mask & HAS_EXPIRY) {
        encode_varint(out, state->expiry.requests);
        encode_varint(out, state->expiry.attempts);
        encode_varint(out, state->expiry.marks);
    }
    if (mask & HAS_FORGOTTEN) range_forgotten_encode(out, &state->forgotten);
    if (mask & HAS_HISTORY) encode_u64(out, state->history_ts);
    if (mask & HAS_ODD_NODE) encode_varint(out, state->compared.odd_node);
}

static bool decode_merge(struct decoder *in, struct range_merge *merge) {
    merge->id = decode_varint(in);
    uint8_t over = decode_u8(in);
    merge->over = over == 1;
    merge->right_id = decode_varint(in);
    merge->right_epoch.span_version = decode_varint(in);
    merge->right_epoch.conf_version = decode_varint(in);
    return over <= 1 && merge->right_id != 0;
}

/* A tombstone may say who has its keys without that it ever was frozen (absorb.c). */
static bool decode_freeze(struct decoder *in, struct range_freeze *freeze) {
    freeze->left_id = decode_varint(in);
    freeze->merge_id = decode_varint(in);
    freeze->at.index = decode_varint(in);
    freeze->at.term = decode_varint(in);
    bool frozen = freeze->merge_id != 0;
    return (freeze->at.index != 0) == frozen && (freeze->at.term != 0) == frozen;
}

static bool decode_compared(struct decoder *in, struct range_compared *compared) {
    compared->at_ms = decode_varint(in);
    compared->damaged_ms = decode_varint(in);
    compared->unreadable_node = decode_varint(in);
    return compared->damaged_ms != 0 || compared->unreadable_node == 0;
}

/* One state has one encoding: what is decoded encodes to the same bytes. */
enum status range_state_decode(struct decoder *in, struct range_state *ret_state) {
    struct range_state state = {0};
    uint64_t mask = decode_varint(in);
    bool sound = true;
    if (mask & HAS_SAFE_POINT) state.safe_point = decode_u64(in);
    if (mask & HAS_MERGE) sound = decode_merge(in, &state.merge);
    if (mask & HAS_FREEZE) sound = decode_freeze(in, &state.freeze) && sound;
    if (mask & HAS_SWEPT) state.swept = decode_u64(in);
    if (mask & HAS_COMPARED) sound = decode_compared(in, &state.compared) && sound;
    if (mask & HAS_EXPIRY) {
        state.expiry.requests = decode_varint(in);
        state.expiry.attempts = decode_varint(in);
        state.expiry.marks = decode_varint(in);
    }
    if (mask & HAS_FORGOTTEN) range_forgotten_decode(in, &state.forgotten);
    if (mask & HAS_HISTORY) state.history_ts = decode_u64(in);
    state.cohesive = (mask & IS_COHESIVE) != 0;
    state.has_deadlines = (mask & HAS_DEADLINES) != 0;
    if (mask & HAS_ODD_NODE) state.compared.odd_node = decode_varint(in);
    sound = sound && (state.compared.damaged_ms != 0 || state.compared.odd_node == 0);
    sound = sound && state.swept <= state.safe_point;
    if (in->failed || !sound || mask == 0 || mask != mask_of(&state)) return STATUS_CORRUPTION;
    *ret_state = state;
    return STATUS_OK;
}
