/* Bytes of a command (varints are LEB128, fixed integers little-endian):
 *
 *   version u8 (3, or as marked) ‖ kind u8 ‖ body
 *   10: version u8 ‖ kind u8 with the bit 0x80 ‖ request id (answers.h) ‖ body
 *
 *   FORM      cluster id u64 ‖ replication factor varint ‖ birth nodes varint ‖
 *             split keys varint count ‖ (varint length ‖ bytes)*
 *   REGISTER  cluster id u64 ‖ node id varint ‖ uuid 16 bytes ‖ incarnation u64 ‖
 *             address varint length ‖ bytes ‖ version likewise ‖
 *             synced sequence varint (0 in version 1, which has none) ‖
 *             range version varint (1 in version 1, which has none) ‖
 *             4: name, labels: varint length ‖ bytes, each ‖ 8: predecessor u64
 *   BIRTH     count varint ‖ node id varint*; empty in version 1: all who are registered
 *   CONFIRM   node id varint ‖ count varint ‖ range id varint*
 *   EXTEND    bound u64
 *   SYNCED    count varint ‖ (node id varint ‖ synced sequence varint)*
 *   RANGE_IDS count varint
 *   MEMBER    change u8 ‖ member id varint ‖ fate u8 ‖ for a SET: id floor varint ‖ founder u8 ‖
 *             uuid 16 bytes ‖ command version varint ‖ address, name: varint length ‖ bytes
 *   5: JOIN_TOKEN   wall clock varint ‖ token (join_tokens.h)
 *   4: NODE_SET     node id varint ‖ field u8 ‖ state u8, or text (varint length ‖ bytes),
 *                   or in 11 a weight varint
 *   4: SETTING_SET  key, value: varint length ‖ bytes, each
 *   4: RULE_SET     rule (options.h); 5 with followers_only
 *   5: ACCESS       change (base/access/access_change.h)
 *   6: PERMIT       now, wanted: u64 each
 *   6: CONTROL      now u64 ‖ request (base/control/control.c, restoring.h)
 *   8: RELOCATE     site u64
 *   9: RECALL       a copy of the role (role_copy.h)
 *   9: PLAINTEXT    expiry u64 (plaintext.h)
 *   10: ANSWER      result (answers.h); it always has a request id
 *   11: ISOLATE     prefix: varint length ‖ bytes ‖ is isolated u8
 *   11: RULE_WITHIN rule, with replicas
 *   12: CERTIFICATE uuid 16 bytes ‖ issued varint
 *   12: KEEP_SPLIT  key: varint length ‖ bytes ‖ now varint ‖ until varint
 *   6 and later: FINALIZE   cluster version varint, the one that has this version of commands
 *
 * Release d9f6cc8c wrote version 1. No release wrote version 2, and it is refused. */
#include "placement/state/command.h"

#include "base/access/access_grant.h"
#include "base/assert.h"
#include "placement/state/role_copy.h"
#include "placement/state/versions.h"

#define VERSION_COPIES PLACEMENT_COMMAND_VERSION_OF(PLACEMENT_SINCE_COPY_CHECKS)
#define VERSION_RECALL PLACEMENT_COMMAND_VERSION_OF(PLACEMENT_SINCE_ROLE_COPIES)
#define VERSION_PLAINTEXT PLACEMENT_COMMAND_VERSION_OF(PLACEMENT_SINCE_PLAINTEXT_REPORTS)
#define VERSION_IDS PLACEMENT_COMMAND_VERSION_OF(PLACEMENT_SINCE_ADMIN_REQUEST_IDS)
#define VERSION_WEIGHT PLACEMENT_COMMAND_VERSION_OF(PLACEMENT_SINCE_NODE_WEIGHTS)
#define VERSION_ISOLATE PLACEMENT_COMMAND_VERSION_OF(PLACEMENT_SINCE_ISOLATION)
#define VERSION_WITHIN PLACEMENT_COMMAND_VERSION_OF(PLACEMENT_SINCE_INNER_RULES)
#define VERSION_RETIRED PLACEMENT_COMMAND_VERSION_OF(feature_version(FEATURE_RETIRED_NODES))
#define VERSION_SPLITS PLACEMENT_COMMAND_VERSION_OF(feature_version(FEATURE_KEPT_SPLITS))
#define HAS_REQUEST_ID 0x80U

static bool needs_version_7(const struct placement_command *command) {
    if (command->kind == PLACEMENT_CONTROL) return command->control.request.hold.tenant.len > 0;
    return command->kind == PLACEMENT_ACCESS && (access_change_is_of_audit(&command->access) ||
                                                 command->access.permissions & ACCESS_APPEND);
}

static uint32_t version_of_bookkeeping_grant(uint32_t permissions) {
    const uint32_t since = permissions & ACCESS_LEDGER_FORCE ? PLACEMENT_SINCE_CARD_PAYMENTS
                                                             : PLACEMENT_SINCE_ACCOUNTS;
    return PLACEMENT_COMMAND_VERSION_OF(since);
}

static uint32_t version_of_body(const struct placement_command *command) {
    if (command->kind == PLACEMENT_RELOCATE ||
        (command->kind == PLACEMENT_REGISTER && command->registration.predecessor))
        return VERSION_COPIES;
    if (command->kind == PLACEMENT_RECALL) return VERSION_RECALL;
    if (command->kind == PLACEMENT_PLAINTEXT) return VERSION_PLAINTEXT;
    if (command->kind == PLACEMENT_ISOLATE) return VERSION_ISOLATE;
    if (command->kind == PLACEMENT_RULE_WITHIN) return VERSION_WITHIN;
    if (command->kind == PLACEMENT_CERTIFICATE) return VERSION_RETIRED;
    if (command->kind == PLACEMENT_KEEP_SPLIT) return VERSION_SPLITS;
    if (command->kind == PLACEMENT_NODE_SET && command->node.field == PLACEMENT_NODE_WEIGHT)
        return VERSION_WEIGHT;
    if (command->kind == PLACEMENT_FINALIZE)
        return PLACEMENT_COMMAND_VERSION_OF(command->cluster_version);
    if (command->kind == PLACEMENT_CONTROL && control_op_is_of_role(command->control.request.op))
        return PLACEMENT_COMMAND_VERSION_OF(PLACEMENT_SINCE_STANDBYS);
    if (command->kind == PLACEMENT_ACCESS &&
        (command->access.kind == ACCESS_USER_RETIRE || command->access.kind == ACCESS_USER_REUSE))
        return PLACEMENT_COMMAND_VERSION_RETIRE;
    if (command->kind == PLACEMENT_ACCESS && command->access.permissions & ACCESS_OF_TUPLE)
        return PLACEMENT_COMMAND_VERSION_OF(PLACEMENT_SINCE_TUPLE_GRANTS);
    if (command->kind == PLACEMENT_ACCESS && command->access.permissions & ACCESS_OF_LEDGERS)
        return version_of_bookkeeping_grant(command->access.permissions);
    if (needs_version_7(command)) return PLACEMENT_COMMAND_VERSION_OF(PLACEMENT_SINCE_LEDGERS);
    if (command->kind == PLACEMENT_PERMIT || command->kind == PLACEMENT_CONTROL)
        return PLACEMENT_COMMAND_VERSION_OF(PLACEMENT_SINCE_BACKUPS);
    if (command->kind == PLACEMENT_JOIN_TOKEN) return PLACEMENT_COMMAND_VERSION_JOIN_TOKEN;
    if (command->kind == PLACEMENT_RULE_SET && command->rule.followers_only)
        return PLACEMENT_COMMAND_VERSION_FOLLOWERS;
    if (command->kind == PLACEMENT_ACCESS && command->access.kind == ACCESS_USER_LIMIT)
        return PLACEMENT_COMMAND_VERSION_OF(PLACEMENT_SINCE_USER_LIMITS);
    if (command->kind == PLACEMENT_ACCESS) return PLACEMENT_COMMAND_VERSION_ACCESS;
    bool first = command->kind < PLACEMENT_NODE_SET || command->kind > PLACEMENT_RULE_SET;
    if (command->kind == PLACEMENT_REGISTER &&
        (command->registration.name.len || command->registration.labels.len))
        first = false;
    return first ? PLACEMENT_COMMAND_VERSION_FIRST : PLACEMENT_COMMAND_VERSION_ADMIN;
}

uint32_t placement_command_version(const struct placement_command *command) {
    const uint32_t version = version_of_body(command);
    return command->request_id.client && version < VERSION_IDS ? VERSION_IDS : version;
}

static void encode_node_change(struct buf *out, const struct placement_node_change *change) {
    encode_varint(out, change->node_id);
    encode_u8(out, (uint8_t)change->field);
    if (change->field == PLACEMENT_NODE_STATE)
        encode_u8(out, (uint8_t)change->state);
    else if (change->field == PLACEMENT_NODE_WEIGHT)
        encode_varint(out, change->weight_millis);
    else
        encode_bytes(out, change->text);
}

static void encode_form(struct buf *out, const struct placement_form *form) {
    encode_u64(out, form->cluster_id);
    encode_varint(out, form->replication_factor);
    encode_varint(out, form->birth_nodes);
    encode_varint(out, form->split_key_count);
    buf_append(out, form->split_keys);
}

static void encode_registration(struct buf *out, uint32_t version,
                                const struct placement_register_request *request) {
    encode_u64(out, request->cluster_id);
    encode_varint(out, request->node_id);
    buf_append(out, slice_make(request->uuid.bytes, 16));
    encode_u64(out, request->incarnation);
    encode_bytes(out, request->address);
    encode_bytes(out, request->version);
    encode_varint(out, request->synced_sequence);
    encode_varint(out, request->range_version);
    if (version == PLACEMENT_COMMAND_VERSION_FIRST) return;
    encode_bytes(out, request->name);
    encode_bytes(out, request->labels);
    if (version >= VERSION_COPIES) encode_u64(out, request->predecessor);
}

static void encode_confirm(struct buf *out, const struct placement_command *command) {
    encode_varint(out, command->confirm.node_id);
    encode_varint(out, command->confirm.range_count);
    buf_append(out, command->confirm.range_ids);
}

static void encode_join_token(struct buf *out, const struct placement_join_token_command *command) {
    encode_varint(out, command->wall_ms);
    placement_join_token_encode(out, &command->token);
}

static void encode_certificate(struct buf *out, const struct placement_certificate *certificate) {
    buf_append(out, slice_make(certificate->uuid.bytes, sizeof(certificate->uuid.bytes)));
    encode_varint(out, certificate->issued_s);
}

static void encode_setting(struct buf *out, const struct placement_command *command) {
    encode_bytes(out, command->setting.key);
    encode_bytes(out, command->setting.value);
}

static void encode_body(struct buf *out, uint32_t version,
                        const struct placement_command *command) {
    switch (command->kind) {
    case PLACEMENT_FORM:
        encode_form(out, &command->form);
        return;
    case PLACEMENT_REGISTER:
        encode_registration(out, version, &command->registration);
        return;
    case PLACEMENT_BIRTH:
        encode_varint(out, command->birth.node_count);
        buf_append(out, command->birth.node_ids);
        return;
    case PLACEMENT_CONFIRM:
        encode_confirm(out, command);
        return;
    case PLACEMENT_EXTEND:
        encode_u64(out, command->timestamp_bound);
        return;
    case PLACEMENT_SYNCED:
        encode_varint(out, command->synced.node_count);
        buf_append(out, command->synced.nodes);
        return;
    case PLACEMENT_RANGE_IDS:
        encode_varint(out, command->range_id_count);
        return;
    case PLACEMENT_MEMBER:
        placement_member_command_encode(out, &command->member);
        return;
    case PLACEMENT_ACCESS:
        access_change_encode(out, &command->access);
        return;
    case PLACEMENT_NODE_SET:
        encode_node_change(out, &command->node);
        return;
    case PLACEMENT_SETTING_SET:
        encode_setting(out, command);
        return;
    case PLACEMENT_CERTIFICATE:
        encode_certificate(out, &command->certificate);
        return;
    case PLACEMENT_RULE_SET:
    case PLACEMENT_RULE_WITHIN:
        placement_rule_encode(out, &command->rule);
        return;
    case PLACEMENT_ISOLATE:
        encode_bytes(out, command->isolation.prefix);
        encode_u8(out, command->isolation.is_isolated);
        return;
    case PLACEMENT_KEEP_SPLIT:
        encode_bytes(out, command->split.key);
        encode_varint(out, command->split.now_ms);
        encode_varint(out, command->split.until_ms);
        return;
    case PLACEMENT_JOIN_TOKEN:
        encode_join_token(out, &command->join_token);
        return;
    case PLACEMENT_FINALIZE:
        encode_varint(out, command->cluster_version);
        return;
    case PLACEMENT_RELOCATE:
        encode_u64(out, command->site);
        return;
    case PLACEMENT_RECALL:
        buf_append(out, command->role_copy);
        return;
    case PLACEMENT_PLAINTEXT:
        encode_u64(out, command->plaintext_expiry_ms);
        return;
    case PLACEMENT_PERMIT:
        encode_u64(out, command->permit.now_ts);
        encode_u64(out, command->permit.wanted_ts);
        return;
    case PLACEMENT_CONTROL:
        encode_u64(out, command->control.now_ts);
        control_request_encode(out, &command->control.request);
        return;
    case PLACEMENT_ANSWER:
        placement_result_encode(out, command->result);
        return;
    }
    ASSERT(!"unknown placement command");
}

void placement_command_encode(struct buf *out, const struct placement_command *command) {
    const uint32_t version = placement_command_version(command);
    const bool has_id = command->request_id.client != 0;
    encode_u8(out, (uint8_t)version);
    encode_u8(out, (uint8_t)(command->kind | (has_id ? HAS_REQUEST_ID : 0)));
    if (has_id) placement_request_id_encode(out, command->request_id);
    encode_body(out, version, command);
}

static struct slice left_of(const struct decoder *in) {
    return slice_make(in->at, decoder_left(in));
}

static void decode_form(struct decoder *in, struct placement_form *form) {
    form->cluster_id = decode_u64(in);
    uint64_t replication_factor = decode_varint(in), birth_nodes = decode_varint(in);
    uint64_t split_keys = decode_varint(in);
    form->split_keys = left_of(in);
    if (!form->cluster_id || !replication_factor || replication_factor > PLACEMENT_REPLICAS_MAX ||
        birth_nodes < replication_factor || birth_nodes > PLACEMENT_NODES_MAX ||
        split_keys >= PLACEMENT_INITIAL_RANGES_MAX)
        in->failed = true;
    form->replication_factor = (uint32_t)replication_factor;
    form->birth_nodes = (uint32_t)birth_nodes;
    form->split_key_count = (uint32_t)split_keys;
    struct slice previous = SLICE_EMPTY;
    for (uint64_t i = 0; i < split_keys && !in->failed; i++) {
        struct slice key = decode_bytes(in);
        if (key.len > PLACEMENT_KEY_BYTES_MAX || slice_compare(key, previous) <= 0)
            in->failed = true;
        previous = key;
    }
}

static void decode_registration(struct decoder *in, uint8_t version,
                                struct placement_register_request *request) {
    request->cluster_id = decode_u64(in);
    request->node_id = decode_varint(in);
    struct slice uuid = decode_fixed(in, sizeof(request->uuid.bytes));
    if (uuid.len == sizeof(request->uuid.bytes))
        memcpy(request->uuid.bytes, uuid.data, sizeof(request->uuid.bytes));
    request->incarnation = decode_u64(in);
    request->address = decode_bytes(in);
    request->version = decode_bytes(in);
    if (version > 1) request->synced_sequence = decode_varint(in);
    uint64_t range_version = version > 1 ? decode_varint(in) : 1;
    if (range_version < 1 || range_version > UINT32_MAX) in->failed = true;
    request->range_version = (uint32_t)range_version;
    if (version > 3) request->name = decode_bytes(in);
    if (version > 3) request->labels = decode_bytes(in);
    if (version >= VERSION_COPIES) request->predecessor = decode_u64(in);
    if (!request->incarnation || !request->address.len ||
        request->address.len > PLACEMENT_ADDRESS_BYTES_MAX ||
        request->version.len > PLACEMENT_VERSION_BYTES_MAX ||
        request->name.len > PLACEMENT_NAME_BYTES_MAX ||
        request->labels.len > PLACEMENT_LABELS_BYTES_MAX)
        in->failed = true;
}

static void decode_synced(struct decoder *in, struct placement_command *command) {
    uint64_t count = decode_varint(in), last = 0;
    command->synced.nodes = left_of(in);
    if (count > PLACEMENT_NODES_MAX) in->failed = true;
    command->synced.node_count = (uint32_t)count;
    for (uint64_t i = 0; i < count && !in->failed; i++) {
        uint64_t node_id = decode_varint(in);
        (void)decode_varint(in); /* any sequence may be */
        if (node_id <= last) in->failed = true;
        last = node_id;
    }
}

/* No ids: version 1 gave the ranges to everybody who was registered. */
static void decode_birth(struct decoder *in, struct placement_command *command) {
    uint64_t count = decode_varint(in), last = 0;
    command->birth.node_ids = left_of(in);
    if (count > PLACEMENT_NODES_MAX) in->failed = true;
    command->birth.node_count = (uint32_t)count;
    for (uint64_t i = 0; i < count && !in->failed; i++) {
        uint64_t node_id = decode_varint(in);
        if (node_id <= last) in->failed = true;
        last = node_id;
    }
}

static void decode_confirm(struct decoder *in, struct placement_command *command) {
    command->confirm.node_id = decode_varint(in);
    command->confirm.range_count = decode_varint(in);
    command->confirm.range_ids = left_of(in);
    if (!command->confirm.node_id) in->failed = true;
    for (uint64_t i = 0; i < command->confirm.range_count && !in->failed; i++) {
        if (!decode_varint(in)) in->failed = true;
    }
}

static void decode_range_ids(struct decoder *in, struct placement_command *command) {
    uint64_t count = decode_varint(in);
    if (count < 1 || count > PLACEMENT_RANGE_IDS_BATCH) in->failed = true;
    command->range_id_count = (uint32_t)count;
}

uint32_t placement_weight_decode(struct decoder *in) {
    const uint64_t millis = decode_varint(in);
    if (millis > PLACEMENT_WEIGHT_MILLIS_MAX ||
        (millis > 0 && millis < PLACEMENT_WEIGHT_MILLIS_MIN))
        in->failed = true;
    return (uint32_t)millis;
}

static void decode_isolation(struct decoder *in, uint8_t version,
                             struct placement_command *command) {
    command->isolation.prefix = decode_bytes(in);
    const uint8_t is_isolated = decode_u8(in);
    command->isolation.is_isolated = is_isolated == 1;
    if (version < VERSION_ISOLATE || is_isolated > 1 ||
        !placement_isolation_is_valid(command->isolation.prefix))
        in->failed = true;
}

static void decode_split(struct decoder *in, uint8_t version,
                         struct placement_split_change *split) {
    split->key = decode_bytes(in);
    split->now_ms = decode_varint(in);
    split->until_ms = decode_varint(in);
    if (version < VERSION_SPLITS || !placement_kept_split_is_valid(split->key)) in->failed = true;
}

static void decode_node_change(struct decoder *in, uint8_t version,
                               struct placement_node_change *change) {
    const enum placement_node_field last_field =
        version < VERSION_WEIGHT ? PLACEMENT_NODE_STATE : PLACEMENT_NODE_WEIGHT;
    change->node_id = decode_varint(in);
    change->field = (enum placement_node_field)decode_u8(in);
    if (change->field == PLACEMENT_NODE_STATE)
        change->state = (enum placement_node_state)decode_u8(in);
    else if (change->field == PLACEMENT_NODE_WEIGHT)
        change->weight_millis = placement_weight_decode(in);
    else
        change->text = decode_bytes(in);
    size_t text_max = change->field == PLACEMENT_NODE_NAME ? PLACEMENT_NAME_BYTES_MAX
                                                           : PLACEMENT_LABELS_BYTES_MAX;
    if (!change->node_id || change->field < PLACEMENT_NODE_NAME || change->field > last_field ||
        change->state > PLACEMENT_NODE_GONE || change->text.len > text_max)
        in->failed = true;
}

static void decode_setting(struct decoder *in, struct placement_command *command) {
    command->setting.key = decode_bytes(in);
    command->setting.value = decode_bytes(in);
    if (!command->setting.key.len || command->setting.key.len > PLACEMENT_SETTING_BYTES_MAX ||
        command->setting.value.len > PLACEMENT_SETTING_BYTES_MAX)
        in->failed = true;
}

static void decode_finalize(struct decoder *in, uint8_t version,
                            struct placement_command *command) {
    command->cluster_version = PLACEMENT_CLUSTER_VERSION_OF(version);
    if (decode_varint(in) != command->cluster_version ||
        version <= PLACEMENT_COMMAND_VERSION_AUTOMATIC)
        in->failed = true;
}

static void decode_permit(struct decoder *in, struct placement_permit *permit) {
    permit->now_ts = decode_u64(in);
    permit->wanted_ts = decode_u64(in);
    if (!permit->now_ts || permit->wanted_ts > permit->now_ts) in->failed = true;
}

static void decode_control(struct decoder *in, struct placement_control *control) {
    control->now_ts = decode_u64(in);
    if (control_request_decode(decode_fixed(in, decoder_left(in)), &control->request) ||
        !control->now_ts || !placement_control_has_sound_role(control) ||
        !(placement_control_is_of_hold(control) || placement_control_is_of_phase(control)))
        in->failed = true;
}

static void decode_recall(struct decoder *in, uint8_t version, struct placement_command *command) {
    struct placement_role_copy copy;
    command->role_copy = decode_fixed(in, decoder_left(in));
    if (version < VERSION_RECALL || !placement_role_copy_decode(command->role_copy, &copy))
        in->failed = true;
}

static void decode_certificate(struct decoder *in, uint8_t version,
                               struct placement_certificate *certificate) {
    const struct slice uuid = decode_fixed(in, sizeof(certificate->uuid.bytes));
    if (!in->failed) memcpy(certificate->uuid.bytes, uuid.data, uuid.len);
    certificate->issued_s = decode_varint(in);
    if (version < VERSION_RETIRED || certificate->issued_s == 0) in->failed = true;
}

static void decode_body(struct decoder *in, uint8_t version, struct placement_command *command) {
    switch (command->kind) {
    case PLACEMENT_FORM:
        decode_form(in, &command->form);
        break;
    case PLACEMENT_REGISTER:
        decode_registration(in, version, &command->registration);
        break;
    case PLACEMENT_BIRTH:
        if (version > 1) decode_birth(in, command);
        break;
    case PLACEMENT_CONFIRM:
        decode_confirm(in, command);
        break;
    case PLACEMENT_EXTEND:
        command->timestamp_bound = decode_u64(in);
        break;
    case PLACEMENT_SYNCED:
        decode_synced(in, command);
        break;
    case PLACEMENT_RANGE_IDS:
        decode_range_ids(in, command);
        break;
    case PLACEMENT_MEMBER:
        placement_member_command_decode(in, &command->member);
        break;
    case PLACEMENT_ACCESS:
        access_change_decode(in, &command->access);
        break;
    case PLACEMENT_NODE_SET:
        decode_node_change(in, version, &command->node);
        break;
    case PLACEMENT_SETTING_SET:
        decode_setting(in, command);
        break;
    case PLACEMENT_CERTIFICATE:
        decode_certificate(in, version, &command->certificate);
        break;
    case PLACEMENT_RULE_SET:
        placement_rule_decode(in, &command->rule);
        break;
    case PLACEMENT_RULE_WITHIN:
        placement_rule_decode(in, &command->rule);
        if (version < VERSION_WITHIN || command->rule.replicas == 0) in->failed = true;
        break;
    case PLACEMENT_ISOLATE:
        decode_isolation(in, version, command);
        break;
    case PLACEMENT_KEEP_SPLIT:
        decode_split(in, version, &command->split);
        break;
    case PLACEMENT_JOIN_TOKEN:
        command->join_token.wall_ms = decode_varint(in);
        placement_join_token_decode(in, &command->join_token.token);
        break;
    case PLACEMENT_FINALIZE:
        decode_finalize(in, version, command);
        break;
    case PLACEMENT_RELOCATE:
        command->site = decode_u64(in);
        if (!command->site || version < VERSION_COPIES) in->failed = true;
        break;
    case PLACEMENT_RECALL:
        decode_recall(in, version, command);
        break;
    case PLACEMENT_PLAINTEXT:
        command->plaintext_expiry_ms = decode_u64(in);
        if (version < VERSION_PLAINTEXT) in->failed = true;
        break;
    case PLACEMENT_PERMIT:
        decode_permit(in, &command->permit);
        break;
    case PLACEMENT_CONTROL:
        decode_control(in, &command->control);
        break;
    case PLACEMENT_ANSWER:
        command->result = placement_result_decode(in);
        if (!command->request_id.client) in->failed = true;
        break;
    default:
        in->failed = true;
    }
}

enum status placement_command_decode(struct slice bytes, struct placement_command *ret_command) {
    struct decoder in = decoder_make(bytes);
    struct placement_command command = {0};
    uint8_t version = decode_u8(&in);
    if (version == 2 || version > PLACEMENT_COMMAND_VERSION) return STATUS_UNSUPPORTED;
    const uint8_t kind = decode_u8(&in);
    command.kind = (enum placement_command_kind)(kind & ~HAS_REQUEST_ID);
    if (in.failed || version == 0) return STATUS_CORRUPTION;
    if (kind & HAS_REQUEST_ID) {
        if (version < VERSION_IDS) return STATUS_CORRUPTION;
        command.request_id = placement_request_id_decode(&in);
    }
    decode_body(&in, version, &command);
    if (!decoder_finished(&in)) return STATUS_CORRUPTION;
    *ret_command = command;
    return STATUS_OK;
}
