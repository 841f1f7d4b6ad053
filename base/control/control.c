/* Every message has every field, whatever its op.
 *
 *   hold     name bytes ‖ kind u8 ‖ state u8 ‖ note bytes ‖
 *            owner, ts, progress ts, lifetime in ms, generation, moved ts: varints ‖
 *            tenant bytes, only if the kind has the bit 0x80
 *   request  version u8 (1) ‖ op u8 ‖ hold ‖ digest, restore id, above ts: varints ‖ backup bytes
 *   reply    version u8 (1) ‖ negated status u8 ‖ text bytes ‖ facts ‖ count u8 ‖ hold* ‖
 *            digest varint ‖ backup bytes
 *   facts    now ts, cluster id, permitted ts, restore id: varints ‖ cluster version u32 ‖
 *            node count u32 ‖ restoring u8
 *
 * From CONTROL_ROLE on, a request and its reply go on with a role record (role.h). Such a
 * request may end with a follower's report:
 *
 *   primary ts, least age in ms, greatest age in ms: varints ‖ stall bytes */
#include "base/control/control.h"

#define VERSION 1u
#define HAS_TENANT 0x80U

_Static_assert(HISTORY_HOLDS_MAX <= UINT8_MAX, "a reply counts its holds in one byte");

/* 0 if the byte is above `most`, which fails the decoder. */
static uint8_t decode_up_to(struct decoder *in, uint32_t most) {
    uint8_t value = decode_u8(in);
    if (value <= most) return value;
    in->failed = true;
    return 0;
}

void history_hold_encode(struct buf *out, const struct history_hold *hold) {
    encode_bytes(out, hold->name);
    encode_u8(out, (uint8_t)(hold->kind | (hold->tenant.len > 0 ? HAS_TENANT : 0)));
    encode_u8(out, (uint8_t)hold->state);
    encode_bytes(out, hold->note);
    encode_varint(out, hold->owner);
    encode_varint(out, hold->ts);
    encode_varint(out, hold->progress_ts);
    encode_varint(out, hold->lifetime_ms);
    encode_varint(out, hold->generation);
    encode_varint(out, hold->moved_ts);
    if (hold->tenant.len > 0) encode_bytes(out, hold->tenant);
}

bool history_hold_decode(struct decoder *in, struct history_hold *ret_hold) {
    struct history_hold hold = {.name = decode_bytes(in)};
    const uint8_t kind = decode_u8(in);
    hold.kind = (enum history_hold_kind)(kind & ~HAS_TENANT);
    hold.state = (enum history_hold_state)decode_up_to(in, HISTORY_HOLD_EXPIRED);
    hold.note = decode_bytes(in);
    hold.owner = decode_varint(in);
    hold.ts = decode_varint(in);
    hold.progress_ts = decode_varint(in);
    hold.lifetime_ms = decode_varint(in);
    hold.generation = decode_varint(in);
    hold.moved_ts = decode_varint(in);
    if (kind & HAS_TENANT) hold.tenant = decode_bytes(in);
    if (hold.kind > HISTORY_HOLD_FEED || (kind & HAS_TENANT && hold.tenant.len == 0))
        in->failed = true;
    if (!in->failed) *ret_hold = hold;
    return !in->failed;
}

static void encode_follower(struct buf *out, const struct follower_report *report) {
    encode_varint(out, report->primary_ts);
    encode_varint(out, report->age_ms_min);
    encode_varint(out, report->age_ms_max);
    encode_bytes(out, report->stall);
}

static void decode_follower(struct decoder *in, struct follower_report *report) {
    report->is_given = true;
    report->primary_ts = decode_varint(in);
    report->age_ms_min = decode_varint(in);
    report->age_ms_max = decode_varint(in);
    report->stall = decode_bytes(in);
    if (report->age_ms_min > report->age_ms_max) in->failed = true;
}

void control_request_encode(struct buf *out, const struct control_request *request) {
    encode_u8(out, VERSION);
    encode_u8(out, (uint8_t)request->op);
    history_hold_encode(out, &request->hold);
    encode_varint(out, request->digest);
    encode_varint(out, request->restore_id);
    encode_varint(out, request->above_ts);
    encode_bytes(out, request->backup);
    if (!control_op_is_of_role(request->op)) return;
    role_record_encode(out, &request->role);
    if (request->follower.is_given) encode_follower(out, &request->follower);
}

enum status control_request_decode(struct slice bytes, struct control_request *ret_request) {
    struct decoder in = decoder_make(bytes);
    if (decode_u8(&in) != VERSION) return STATUS_CORRUPTION;
    struct control_request request = {0};
    request.op = (enum control_op)decode_up_to(&in, CONTROL_REINSTATE);
    if (!request.op || !history_hold_decode(&in, &request.hold)) return STATUS_CORRUPTION;
    request.digest = decode_varint(&in);
    request.restore_id = decode_varint(&in);
    request.above_ts = decode_varint(&in);
    request.backup = decode_bytes(&in);
    if (control_op_is_of_role(request.op)) {
        role_record_decode(&in, &request.role);
        if (decoder_left(&in) > 0) decode_follower(&in, &request.follower);
    }
    if (!decoder_finished(&in)) return STATUS_CORRUPTION;
    *ret_request = request;
    return STATUS_OK;
}

static void encode_facts(struct buf *out, const struct control_facts *facts) {
    encode_varint(out, facts->now_ts);
    encode_varint(out, facts->cluster_id);
    encode_varint(out, facts->permitted_ts);
    encode_varint(out, facts->restore_id);
    encode_u32(out, facts->cluster_version);
    encode_u32(out, facts->node_count);
    encode_u8(out, facts->restoring);
}

static void decode_facts(struct decoder *in, struct control_facts *facts) {
    facts->now_ts = decode_varint(in);
    facts->cluster_id = decode_varint(in);
    facts->permitted_ts = decode_varint(in);
    facts->restore_id = decode_varint(in);
    facts->cluster_version = decode_u32(in);
    facts->node_count = decode_u32(in);
    facts->restoring = decode_up_to(in, 1);
}

void control_reply_encode(struct buf *out, const struct control_reply *reply) {
    encode_u8(out, VERSION);
    encode_u8(out, (uint8_t)-reply->status);
    encode_bytes(out, reply->text);
    encode_facts(out, &reply->facts);
    encode_u8(out, (uint8_t)reply->hold_count);
    for (uint32_t i = 0; i < reply->hold_count; i++) {
        struct history_hold hold = reply->holds[i];
        hold.tenant = SLICE_EMPTY; /* no reply has it */
        history_hold_encode(out, &hold);
    }
    encode_varint(out, reply->digest);
    encode_bytes(out, reply->backup);
    if (reply->has_role) role_record_encode(out, &reply->role);
}

enum status control_reply_decode(struct slice bytes, struct history_hold holds[HISTORY_HOLDS_MAX],
                                 struct control_reply *ret_reply) {
    struct decoder in = decoder_make(bytes);
    if (decode_u8(&in) != VERSION) return STATUS_CORRUPTION;
    struct control_reply reply = {.holds = holds};
    reply.status = (enum status)(-decode_up_to(&in, -STATUS_UNKNOWN_OUTCOME));
    reply.text = decode_bytes(&in);
    decode_facts(&in, &reply.facts);
    reply.hold_count = decode_up_to(&in, HISTORY_HOLDS_MAX);
    for (uint32_t i = 0; i < reply.hold_count; i++)
        if (!history_hold_decode(&in, &holds[i]) || !holds[i].kind || holds[i].tenant.len > 0)
            return STATUS_CORRUPTION;
    reply.digest = decode_varint(&in);
    reply.backup = decode_bytes(&in);
    reply.has_role = decoder_left(&in) > 0;
    if (reply.has_role) role_record_decode(&in, &reply.role);
    if (!decoder_finished(&in)) return STATUS_CORRUPTION;
    *ret_reply = reply;
    return STATUS_OK;
}
