/* The replicated state as records: in the engine, and strung together as a snapshot. Every value
 * begins with a format version (u8 = 1; the small state's 2 to 4, a node's 3 to 7). Each is written
 * in the oldest that has everything of it: members with older programs get it in snapshots.
 *
 *   small state  cluster id u64 ‖ replication factor, birth nodes, split key count varints ‖
 *                born u8 ‖ next node id, next range id varints ‖ timestamp bound u64 ‖
 *                address book version varint ‖ range version varint (version 1 has none: 1) ‖
 *                3: site u64 ‖ 4: expiry of plaintext u64 (plaintext.h)
 *   split keys   (varint length ‖ bytes)*
 *   node         node id varint ‖ uuid 16 bytes ‖ incarnation u64 ‖ address, version: varint length
 *                ‖ bytes ‖ synced sequence varint (version 1 has none: 0) ‖
 *                range version varint (version 1 has none: 1) ‖
 *                4: state u8 ‖ name, labels, and what its start said of both: varint length ‖
 *                bytes, each ‖ 5: predecessor u64 ‖ unconfirmed u8 ‖ 6: weight varint ‖
 *                7: when its certificate became valid, varint
 *   range        confirmed varint ‖ descriptor (messages.c)
 *   policy       base/access/access_rows.h; of a part, access_parts.h
 *   members      members.h
 *   options      command version varint ‖ settings and rules (options.h)
 *   stamps       stamps.h
 *   join tokens  join_tokens.h
 *   history      history.h
 *   forgotten    count of answers varint
 *   answer       request id ‖ result (answers.h)
 *
 *   snapshot     version u8 = 1 ‖ (key, value: varint length ‖ bytes)* */
#include "base/assert.h"
#include "base/memory.h"
#include "placement/state/policy.h"

#define RECORD_VERSION 1u
#define SMALL_RECORD_VERSION 4u
#define MOVED_SMALL_RECORD_VERSION 3u
#define UNMOVED_SMALL_RECORD_VERSION 2u
#define NODE_RECORD_VERSION 7u
#define WEIGHTED_NODE_RECORD_VERSION 6u
#define UNWEIGHTED_NODE_RECORD_VERSION 5u
#define NAMED_NODE_RECORD_VERSION 4u
#define PLAIN_NODE_RECORD_VERSION 3u /* of a node that nobody has said anything about */
#define RECORD_PREFIX SLICE_LITERAL("\0p")
#define RECORD_PREFIX_END SLICE_LITERAL("\0q")
#define POLICY_KEY SLICE_LITERAL("\0pa")
#define POLICY_KEYS_END SLICE_LITERAL("\0pb")

enum record_kind {
    RECORD_SMALL = 's',
    RECORD_SPLIT_KEYS = 'k',
    RECORD_NODE = 'n',
    RECORD_RANGE = 'r',
    RECORD_POLICY = 'a',
    RECORD_MEMBERS = 'm',
    RECORD_OPTIONS = 'o',
    RECORD_STAMPS = 'w',
    RECORD_JOIN_TOKENS = 'j',
    RECORD_HISTORY = 'h',
    RECORD_UPTIME = 'u',
    RECORD_ANSWER = 'q',
};

static uint8_t newest_version(uint8_t kind) {
    if (kind == RECORD_SMALL) return SMALL_RECORD_VERSION;
    return kind == RECORD_NODE ? NODE_RECORD_VERSION : RECORD_VERSION;
}

/* A record being made: a key of at most 11 bytes and its value. */
struct record {
    struct buf key, value;
};

static void begin_record_of(struct record *record, enum record_kind kind, uint64_t id,
                            uint8_t version) {
    buf_clear(&record->key);
    buf_clear(&record->value);
    buf_append(&record->key, RECORD_PREFIX);
    encode_u8(&record->key, (uint8_t)kind);
    if (id) encode_u64_be(&record->key, id);
    encode_u8(&record->value, version);
}

static void begin_record(struct record *record, enum record_kind kind, uint64_t id) {
    begin_record_of(record, kind, id, newest_version((uint8_t)kind));
}

static void record_done(struct record *record) {
    buf_done(&record->key);
    buf_done(&record->value);
}

/* ---- encoding ---- */

static void make_small(struct record *record, const struct placement_state *state) {
    uint8_t version = state->site ? MOVED_SMALL_RECORD_VERSION : UNMOVED_SMALL_RECORD_VERSION;
    if (state->plaintext_expiry_ms) version = SMALL_RECORD_VERSION;
    begin_record_of(record, RECORD_SMALL, 0, version);
    struct buf *out = &record->value;
    encode_u64(out, state->cluster_id);
    encode_varint(out, state->replication_factor);
    encode_varint(out, state->birth_nodes);
    encode_varint(out, state->split_key_count);
    encode_u8(out, state->born);
    encode_varint(out, state->next_node_id);
    encode_varint(out, state->next_range_id);
    encode_u64(out, state->timestamp_bound);
    encode_varint(out, state->book_version);
    encode_varint(out, state->range_version);
    if (version >= MOVED_SMALL_RECORD_VERSION) encode_u64(out, state->site);
    if (version >= SMALL_RECORD_VERSION) encode_u64(out, state->plaintext_expiry_ms);
}

static void make_split_keys(struct record *record, const struct placement_state *state) {
    begin_record(record, RECORD_SPLIT_KEYS, 0);
    buf_append(&record->value, slice_from_buf(&state->split_keys));
}

static void make_node(struct record *record, const struct placement_node *node) {
    bool plain = node->state == PLACEMENT_NODE_UP && !node->name.len && !node->labels.len &&
                 !node->said_name.len && !node->said_labels.len;
    uint8_t version = plain ? PLAIN_NODE_RECORD_VERSION : NAMED_NODE_RECORD_VERSION;
    if (node->predecessor || node->unconfirmed) version = UNWEIGHTED_NODE_RECORD_VERSION;
    if (node->weight_millis) version = WEIGHTED_NODE_RECORD_VERSION;
    if (node->certified_s) version = NODE_RECORD_VERSION;
    begin_record_of(record, RECORD_NODE, node->node_id, version);
    struct buf *out = &record->value;
    encode_varint(out, node->node_id);
    buf_append(out, slice_make(node->uuid.bytes, sizeof(node->uuid.bytes)));
    encode_u64(out, node->incarnation);
    encode_bytes(out, slice_from_buf(&node->address));
    encode_bytes(out, slice_from_buf(&node->version));
    encode_varint(out, node->synced_sequence);
    encode_varint(out, node->range_version);
    if (version == PLAIN_NODE_RECORD_VERSION) return;
    encode_u8(out, (uint8_t)node->state);
    encode_bytes(out, slice_from_buf(&node->name));
    encode_bytes(out, slice_from_buf(&node->labels));
    encode_bytes(out, slice_from_buf(&node->said_name));
    encode_bytes(out, slice_from_buf(&node->said_labels));
    if (version == NAMED_NODE_RECORD_VERSION) return;
    encode_u64(out, node->predecessor);
    encode_u8(out, node->unconfirmed);
    if (version >= WEIGHTED_NODE_RECORD_VERSION) encode_varint(out, node->weight_millis);
    if (version >= NODE_RECORD_VERSION) encode_varint(out, node->certified_s);
}

static bool has_options(const struct placement_state *state) {
    return state->command_version > PLACEMENT_COMMAND_VERSION_FIRST;
}

static void make_options(struct record *record, const struct placement_state *state) {
    begin_record(record, RECORD_OPTIONS, 0);
    encode_varint(&record->value, state->command_version);
    placement_options_encode(&record->value, &state->options);
}

static void emit_stamps(const struct placement_state *state, placement_record_fn *emit, void *ctx) {
    if (placement_stamps_highest(&state->stamps) == 0) return;
    struct record record = {0};
    begin_record(&record, RECORD_STAMPS, 0);
    placement_stamps_encode(&record.value, &state->stamps);
    emit(ctx, slice_from_buf(&record.key), slice_from_buf(&record.value));
    record_done(&record);
}

static void emit_policy(const struct placement_state *state, uint64_t since,
                        placement_record_fn *emit, void *ctx) {
    struct record record = {0};
    if (placement_policy_is_in_parts(state)) {
        for (uint32_t i = 0; (i = access_next_part(state->policy, i, since)) < ACCESS_PARTS; i++) {
            begin_record(&record, RECORD_POLICY, i + 1);
            access_part_encode(&record.value, state->policy, i, true);
            emit(ctx, slice_from_buf(&record.key), slice_from_buf(&record.value));
        }
    } else {
        begin_record(&record, RECORD_POLICY, 0);
        access_policy_encode_whole(&record.value, state->policy);
        emit(ctx, slice_from_buf(&record.key), slice_from_buf(&record.value));
    }
    record_done(&record);
}

static void make_range(struct record *record, const struct placement_birth_range *range) {
    begin_record(record, RECORD_RANGE, range->descriptor.range_id);
    encode_varint(&record->value, range->confirmed);
    placement_descriptor_encode(&record->value, &range->descriptor);
}

static void make_members(struct record *record, const struct placement_state *state) {
    begin_record(record, RECORD_MEMBERS, 0);
    placement_members_encode(&record->value, &state->members);
}

static void make_join_tokens(struct record *record, const struct placement_state *state) {
    begin_record(record, RECORD_JOIN_TOKENS, 0);
    placement_join_tokens_encode(&record->value, &state->join_tokens);
}

static bool has_history(const struct placement_state *state) {
    return state->history.permitted_ts > 0;
}

static void make_history(struct record *record, const struct placement_state *state) {
    begin_record(record, RECORD_HISTORY, 0);
    placement_history_encode(&record->value, &state->history);
}

static void emit_uptime(const struct placement_uptime *uptime, placement_record_fn *emit,
                        void *ctx) {
    if (!uptime->seen_ts) return;
    struct record record = {0};
    begin_record(&record, RECORD_UPTIME, 0);
    encode_varint(&record.value, uptime->seen_ts);
    encode_varint(&record.value, uptime->outage_end_ts);
    encode_varint(&record.value, uptime->outage_ms);
    emit(ctx, slice_from_buf(&record.key), slice_from_buf(&record.value));
    record_done(&record);
}

/* The count of forgotten answers, and the kept ones from the index `first` on. */
static void emit_answers(const struct placement_answers *answers, uint32_t first,
                         placement_record_fn *emit, void *ctx) {
    struct record record = {0};
    if (answers->forgotten > 0) {
        begin_record(&record, RECORD_ANSWER, 0);
        encode_varint(&record.value, answers->forgotten);
        emit(ctx, slice_from_buf(&record.key), slice_from_buf(&record.value));
    }
    for (uint32_t i = first; i < answers->count; i++) {
        begin_record(&record, RECORD_ANSWER, answers->forgotten + 1 + i);
        placement_request_id_encode(&record.value, answers->items[i].id);
        placement_result_encode(&record.value, answers->items[i].result);
        emit(ctx, slice_from_buf(&record.key), slice_from_buf(&record.value));
    }
    record_done(&record);
}

void placement_state_records(const struct placement_state *state, placement_record_fn *emit,
                             void *ctx) {
    struct record record = {0};
    make_small(&record, state);
    emit(ctx, slice_from_buf(&record.key), slice_from_buf(&record.value));
    if (state->split_key_count) {
        make_split_keys(&record, state);
        emit(ctx, slice_from_buf(&record.key), slice_from_buf(&record.value));
    }
    if (state->policy) emit_policy(state, 0, emit, ctx);
    emit_stamps(state, emit, ctx);
    if (has_options(state)) {
        make_options(&record, state);
        emit(ctx, slice_from_buf(&record.key), slice_from_buf(&record.value));
    }
    for (uint32_t i = 0; i < state->node_count; i++) {
        make_node(&record, &state->nodes[i]);
        emit(ctx, slice_from_buf(&record.key), slice_from_buf(&record.value));
    }
    for (uint32_t i = 0; i < state->range_count; i++) {
        make_range(&record, &state->ranges[i]);
        emit(ctx, slice_from_buf(&record.key), slice_from_buf(&record.value));
    }
    if (state->join_tokens.count) {
        make_join_tokens(&record, state);
        emit(ctx, slice_from_buf(&record.key), slice_from_buf(&record.value));
    }
    if (has_history(state)) {
        make_history(&record, state);
        emit(ctx, slice_from_buf(&record.key), slice_from_buf(&record.value));
    }
    emit_uptime(&state->history.uptime, emit, ctx);
    if (state->members.next_id > 1) {
        make_members(&record, state);
        emit(ctx, slice_from_buf(&record.key), slice_from_buf(&record.value));
    }
    emit_answers(&state->answers, 0, emit, ctx);
    record_done(&record);
}

/* ---- into a batch ---- */

static void put_record(void *batch, struct slice key, struct slice value) {
    storage_batch_put(batch, STORAGE_META, key, value);
}

static void put_and_free(struct record *record, struct storage_batch *batch) {
    put_record(batch, slice_from_buf(&record->key), slice_from_buf(&record->value));
    record_done(record);
}

void placement_put_small(const struct placement_state *state, struct storage_batch *batch) {
    struct record record = {0};
    make_small(&record, state);
    put_and_free(&record, batch);
}

void placement_put_node(const struct placement_node *node, struct storage_batch *batch) {
    struct record record = {0};
    make_node(&record, node);
    put_and_free(&record, batch);
}

void placement_put_range(const struct placement_birth_range *range, struct storage_batch *batch) {
    struct record record = {0};
    make_range(&record, range);
    put_and_free(&record, batch);
}

void placement_put_options(const struct placement_state *state, struct storage_batch *batch) {
    struct record record = {0};
    make_options(&record, state);
    put_and_free(&record, batch);
}

void placement_put_stamps(const struct placement_state *state, struct storage_batch *batch) {
    emit_stamps(state, put_record, batch);
}

void placement_put_policy(const struct placement_state *state, uint64_t since,
                          struct storage_batch *batch) {
    if (since == 0) storage_batch_delete_range(batch, STORAGE_META, POLICY_KEY, POLICY_KEYS_END);
    emit_policy(state, since, put_record, batch);
}

void placement_put_split_keys(const struct placement_state *state, struct storage_batch *batch) {
    struct record record = {0};
    make_split_keys(&record, state);
    if (state->split_key_count) {
        put_and_free(&record, batch);
        return;
    }
    storage_batch_delete(batch, STORAGE_META, slice_from_buf(&record.key));
    record_done(&record);
}

void placement_put_members(const struct placement_state *state, struct storage_batch *batch) {
    struct record record = {0};
    make_members(&record, state);
    put_and_free(&record, batch);
}

void placement_put_join_tokens(const struct placement_state *state, struct storage_batch *batch) {
    struct record record = {0};
    make_join_tokens(&record, state);
    put_and_free(&record, batch);
}

void placement_put_history(const struct placement_state *state, struct storage_batch *batch) {
    if (!has_history(state)) return;
    struct record record = {0};
    make_history(&record, state);
    put_and_free(&record, batch);
    emit_uptime(&state->history.uptime, put_record, batch);
}

void placement_put_answer(const struct placement_state *state, struct storage_batch *batch) {
    const struct placement_answers *answers = &state->answers;
    emit_answers(answers, answers->count - 1, put_record, batch);
    if (answers->forgotten == 0) return;
    struct record record = {0};
    begin_record(&record, RECORD_ANSWER, answers->forgotten);
    storage_batch_delete(batch, STORAGE_META, slice_from_buf(&record.key));
    record_done(&record);
}

void placement_state_replace_records(const struct placement_state *state,
                                     struct storage_batch *batch) {
    storage_batch_delete_range(batch, STORAGE_META, RECORD_PREFIX, RECORD_PREFIX_END);
    placement_state_records(state, put_record, batch);
}

/* ---- decoding ---- */

/* 1 in a record that is older than the field. */
static uint32_t load_range_version(struct decoder *in, bool has_one) {
    uint64_t version = has_one ? decode_varint(in) : 1;
    if (version < 1 || version > UINT32_MAX) in->failed = true;
    return (uint32_t)version;
}

static void load_small(struct placement_state *state, uint8_t record_version, struct decoder *in) {
    state->cluster_id = decode_u64(in);
    state->replication_factor = (uint32_t)decode_varint(in);
    state->birth_nodes = (uint32_t)decode_varint(in);
    state->split_key_count = (uint32_t)decode_varint(in);
    state->born = decode_u8(in) != 0;
    state->next_node_id = decode_varint(in);
    state->next_range_id = decode_varint(in);
    state->timestamp_bound = decode_u64(in);
    state->book_version = decode_varint(in);
    state->range_version = load_range_version(in, record_version > 1);
    if (record_version > 2) state->site = decode_u64(in);
    if (record_version > 3) state->plaintext_expiry_ms = decode_u64(in);
    if (!decoder_finished(in) || !state->next_node_id || !state->next_range_id ||
        state->replication_factor > PLACEMENT_REPLICAS_MAX)
        in->failed = true;
}

static void load_said(struct placement_node *node, struct decoder *in) {
    node->state = (enum placement_node_state)decode_u8(in);
    if (node->state > PLACEMENT_NODE_GONE) in->failed = true;
    buf_assign(&node->name, decode_bytes(in));
    buf_assign(&node->labels, decode_bytes(in));
    buf_assign(&node->said_name, decode_bytes(in));
    buf_assign(&node->said_labels, decode_bytes(in));
}

static void load_options(struct placement_state *state, struct decoder *in) {
    uint64_t version = decode_varint(in);
    if (version <= PLACEMENT_COMMAND_VERSION_FIRST || version > PLACEMENT_COMMAND_VERSION)
        in->failed = true;
    state->command_version = (uint32_t)version;
    placement_options_decode(in, &state->options);
    if (!decoder_finished(in)) in->failed = true;
}

static void load_stamps(struct placement_state *state, struct decoder *in) {
    state->stamps = placement_stamps_decode(in);
    if (!decoder_finished(in)) in->failed = true;
}

static void load_node(struct placement_state *state, uint8_t record_version, struct decoder *in) {
    struct placement_node node = {.node_id = decode_varint(in)};
    struct slice uuid = decode_fixed(in, sizeof(node.uuid.bytes));
    node.incarnation = decode_u64(in);
    struct slice address = decode_bytes(in), version = decode_bytes(in);
    if (record_version > 1) node.synced_sequence = decode_varint(in);
    node.range_version = load_range_version(in, record_version > 1);
    if (record_version > 3) load_said(&node, in);
    if (record_version > 4) node.predecessor = decode_u64(in);
    if (record_version > 4) node.unconfirmed = decode_u8(in) != 0;
    if (record_version > 5) node.weight_millis = placement_weight_decode(in);
    if (record_version > 6) node.certified_s = decode_varint(in);
    uint64_t last = state->node_count ? state->nodes[state->node_count - 1].node_id : 0;
    if (!decoder_finished(in) || node.node_id <= last ||
        state->node_count >= PLACEMENT_NODE_RECORDS_MAX) {
        placement_node_done(&node);
        in->failed = true;
        return;
    }
    memcpy(node.uuid.bytes, uuid.data, sizeof(node.uuid.bytes));
    buf_assign(&node.address, address);
    buf_assign(&node.version, version);
    MEMORY_RESERVE(state->nodes, state->node_cap, state->node_count + 1);
    state->nodes[state->node_count++] = node;
}

/* The array grows to the next power of two, so that no count needs to be stored. */
static void load_range(struct placement_state *state, struct decoder *in) {
    struct placement_birth_range range = {.confirmed = (uint32_t)decode_varint(in)};
    if (placement_descriptor_decode(in, &range.descriptor) || !decoder_finished(in) ||
        range.descriptor.range_id != (uint64_t)state->range_count + 1 ||
        state->range_count >= PLACEMENT_INITIAL_RANGES_MAX ||
        range.confirmed >> range.descriptor.replica_count) {
        placement_descriptor_done(&range.descriptor);
        in->failed = true;
        return;
    }
    uint32_t count = state->range_count;
    if ((count & (count - 1)) == 0) {
        size_t cap = count ? (size_t)count * 2 : 1;
        state->ranges = memory_realloc(state->ranges, cap * sizeof(*state->ranges));
    }
    for (uint32_t i = 0; i < range.descriptor.replica_count; i++) {
        if (!(range.confirmed >> i & 1)) state->unconfirmed++;
    }
    state->ranges[state->range_count++] = range;
}

static bool load_answer(struct placement_answers *answers, struct slice key, struct decoder *in) {
    const uint64_t next = placement_answers_next(answers);
    struct decoder number = decoder_make(key);
    (void)decode_fixed(&number, RECORD_PREFIX.len + 1); /* the caller has checked these */
    if (decoder_finished(&number)) {
        answers->forgotten = decode_varint(in);
        return decoder_finished(in) && next == 1 && answers->forgotten > 0;
    }
    const struct placement_request_id id = placement_request_id_decode(in);
    const struct placement_result result = placement_result_decode(in);
    if (decode_u64_be(&number) != next || !decoder_finished(&number) || !decoder_finished(in) ||
        answers->count == PLACEMENT_ANSWERS_MAX)
        return false;
    placement_answers_add(answers, id, result);
    return true;
}

static bool is_of_part(struct slice key) {
    return key.len > POLICY_KEY.len && slice_has_prefix(key, POLICY_KEY);
}

static bool load_uptime(struct placement_uptime *uptime, struct decoder *in) {
    uptime->seen_ts = decode_varint(in);
    uptime->outage_end_ts = decode_varint(in);
    uptime->outage_ms = decode_varint(in);
    return decoder_finished(in) && uptime->seen_ts > 0 && uptime->outage_end_ts <= uptime->seen_ts;
}

static enum status load_record(struct placement_state *state, struct slice key,
                               struct slice value) {
    if (!slice_has_prefix(key, RECORD_PREFIX) || key.len <= RECORD_PREFIX.len)
        return STATUS_CORRUPTION;
    struct decoder in = decoder_make(value);
    uint8_t kind = key.data[RECORD_PREFIX.len], version = decode_u8(&in);
    if (version < 1 || version > newest_version(kind)) return STATUS_CORRUPTION;
    switch (kind) {
    case RECORD_SMALL:
        load_small(state, version, &in);
        break;
    case RECORD_SPLIT_KEYS:
        buf_assign(&state->split_keys, slice_make(in.at, decoder_left(&in)));
        break;
    case RECORD_NODE:
        if (version == 2) return STATUS_UNSUPPORTED; /* no release wrote it */
        load_node(state, version, &in);
        break;
    case RECORD_RANGE:
        load_range(state, &in);
        break;
    case RECORD_POLICY:
        if (is_of_part(key))
            return access_parts_decode(slice_make(in.at, decoder_left(&in)), &state->policy);
        if (state->policy) return STATUS_CORRUPTION;
        return access_policy_decode(slice_make(in.at, decoder_left(&in)), &state->policy);
    case RECORD_MEMBERS:
        placement_members_decode(&in, &state->members);
        if (!decoder_finished(&in)) return STATUS_CORRUPTION;
        break;
    case RECORD_OPTIONS:
        load_options(state, &in);
        break;
    case RECORD_STAMPS:
        load_stamps(state, &in);
        break;
    case RECORD_JOIN_TOKENS:
        placement_join_tokens_decode(&in, &state->join_tokens);
        if (!decoder_finished(&in)) return STATUS_CORRUPTION;
        break;
    case RECORD_HISTORY:
        if (has_history(state)) return STATUS_CORRUPTION;
        placement_history_decode(&in, &state->history);
        if (!decoder_finished(&in)) return STATUS_CORRUPTION;
        break;
    case RECORD_UPTIME:
        return load_uptime(&state->history.uptime, &in) ? STATUS_OK : STATUS_CORRUPTION;
    case RECORD_ANSWER:
        return load_answer(&state->answers, key, &in) ? STATUS_OK : STATUS_CORRUPTION;
    default:
        return STATUS_CORRUPTION;
    }
    return in.failed ? STATUS_CORRUPTION : STATUS_OK;
}

/* What single records cannot tell: that they fit together. What passes here passes
 * placement_state_check. */
static enum status check_loaded(const struct placement_state *state) {
    struct decoder keys = decoder_make(slice_from_buf(&state->split_keys));
    struct slice previous = SLICE_EMPTY;
    for (uint32_t i = 0; i < state->split_key_count && !keys.failed; i++) {
        struct slice key = decode_bytes(&keys);
        if (slice_compare(key, previous) <= 0) return STATUS_CORRUPTION;
        previous = key;
    }
    if (!decoder_finished(&keys)) return STATUS_CORRUPTION;
    if (state->policy && !access_has_user(state->policy, SLICE_LITERAL(ACCESS_ROOT)))
        return STATUS_CORRUPTION;
    if (!placement_policy_is_in_parts(state) &&
        access_policy_whole_bytes(state->policy) > ACCESS_POLICY_BYTES_MAX)
        return STATUS_CORRUPTION;
    if (state->born != (state->range_count > 0) || state->next_range_id <= state->range_count)
        return STATUS_CORRUPTION;
    if (!state->cluster_id && (state->node_count || state->born)) return STATUS_CORRUPTION;
    for (uint32_t i = 0; i < state->node_count; i++) {
        const struct placement_node *node = &state->nodes[i];
        bool gone = node->state == PLACEMENT_NODE_GONE;
        if (node->node_id >= state->next_node_id ||
            (!gone && node->range_version < state->range_version) ||
            placement_state_node_by_uuid(state, &node->uuid) != node)
            return STATUS_CORRUPTION;
    }
    struct slice start = SLICE_EMPTY;
    for (uint32_t i = 0; i < state->range_count; i++) {
        const struct placement_descriptor *descriptor = &state->ranges[i].descriptor;
        if (!slice_equal(slice_from_buf(&descriptor->start), start)) return STATUS_CORRUPTION;
        start = slice_from_buf(&descriptor->end);
        if ((start.len == 0) != (i + 1 == state->range_count)) return STATUS_CORRUPTION;
        for (uint32_t j = 0; j < descriptor->replica_count; j++) {
            if (!placement_state_node(state, descriptor->replicas[j].node_id))
                return STATUS_CORRUPTION;
        }
    }
    return STATUS_OK;
}

enum status placement_state_load(struct placement_state *state, struct storage_engine *engine) {
    ASSERT(!state->cluster_id && !state->node_count);
    struct storage_iterator *iterator =
        storage_iterator_new(engine, NULL, STORAGE_META, RECORD_PREFIX, RECORD_PREFIX_END);
    enum status status = STATUS_OK;
    for (storage_iterator_seek_first(iterator); !status && storage_iterator_valid(iterator);
         storage_iterator_next(iterator))
        status =
            load_record(state, storage_iterator_key(iterator), storage_iterator_value(iterator));
    if (!status) status = storage_iterator_status(iterator);
    storage_iterator_free(iterator);
    return status ? status : check_loaded(state);
}

/* ---- snapshots ---- */

static void append_record(void *out, struct slice key, struct slice value) {
    encode_bytes(out, key);
    encode_bytes(out, value);
}

void placement_state_snapshot(const struct placement_state *state, struct buf *out) {
    encode_u8(out, RECORD_VERSION);
    placement_state_records(state, append_record, out);
}

enum status placement_state_restore(struct placement_state *state, struct slice bytes) {
    return placement_state_restore_apart(state, bytes, NULL);
}

enum status placement_state_restore_apart(struct placement_state *state, struct slice bytes,
                                          struct buf *parts) {
    ASSERT(!state->cluster_id && !state->node_count);
    struct decoder in = decoder_make(bytes);
    if (decode_u8(&in) != RECORD_VERSION) return STATUS_CORRUPTION;
    while (decoder_left(&in) > 0 && !in.failed) {
        struct slice key = decode_bytes(&in), value = decode_bytes(&in);
        if (in.failed) break;
        if (parts && is_of_part(key) && value.len > 0 && value.data[0] == RECORD_VERSION) {
            buf_append(parts, slice_make(value.data + 1, value.len - 1));
            continue;
        }
        enum status status = load_record(state, key, value);
        if (status) return status;
    }
    return in.failed ? STATUS_CORRUPTION : check_loaded(state);
}
