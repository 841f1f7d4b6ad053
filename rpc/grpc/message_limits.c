#include "rpc/grpc/message_limits.h"

#include "base/assert.h"
#include "base/telemetry/metrics.h"
#include "flotilla/v1/activity.pb-c.h"
#include "flotilla/v1/auth.pb-c.h"
#include "flotilla/v1/kv.pb-c.h"
#include "flotilla/v1/member.pb-c.h"
#include "flotilla/v1/metrics.pb-c.h"
#include "flotilla/v1/node.pb-c.h"
#include "flotilla/v1/placement.pb-c.h"
#include "placement/limits.h"
#include "placement/view/gateways.h"
#include "range/activity.h"
#include "range/limits.h"
#include "router/statement.h"
#include "router/watch.h"
#include "rpc/activity/table.h"
#include "rpc/grpc/server/timing.h"
#include "rpc/grpc/wire.h"
#include "rpc/limits.h"
#include "rpc/node/lock_waits.h"
#include "rpc/placement/console_service.h"
#include "txn/limits.h"

/* Messages inside messages: Pipe, call, Write, operation, add, bound. */
#define DEPTH_MAX 8u

#define SLACK RPC_MESSAGE_SLACK
#define SMALL_BYTES RPC_SMALL_REQUEST_BYTES_MAX
/* The most fields of one element, itself included: an add with both bounds, a report without its
 * descriptor, a descriptor, a replica. */
#define PART_FIELDS RPC_MESSAGE_PART_FIELDS
#define REPORT_FIELDS 17u
#define DESCRIPTOR_FIELDS 12u
#define REPLICA_FIELDS 6u
#define ORDER_FIELDS 10u
#define DESCRIPTOR_FIELDS_MAX (DESCRIPTOR_FIELDS + REPLICA_FIELDS * PLACEMENT_REPLICAS_MAX)

#define WRITE_ELEMENTS (TXN_ATTEMPT_PARTS_MAX + SLACK)
#define KEYS_ELEMENTS (RPC_PIPE_ELEMENTS_MAX)
#define HEARTBEAT_ELEMENTS                                                   \
    (PLACEMENT_REPORTS_MAX + PLACEMENT_WANTED_MAX * PLACEMENT_REPLICAS_MAX + \
     PLACEMENT_REFUSALS_MAX + SLACK)
#define HEARTBEAT_FIELDS                                                                    \
    (PLACEMENT_REPORTS_MAX * REPORT_FIELDS + PLACEMENT_WANTED_MAX * DESCRIPTOR_FIELDS_MAX + \
     PLACEMENT_REFUSALS_MAX * 3 + SLACK)
#define ANSWER_ELEMENTS                                                           \
    (PLACEMENT_NODES_MAX + PLACEMENT_CREATES_MAX * (1 + PLACEMENT_REPLICAS_MAX) + \
     PLACEMENT_WANTED_MAX + PLACEMENT_ORDERS_MAX + SLACK)
#define ANSWER_FIELDS                                                                \
    (PLACEMENT_NODES_MAX * 3 + PLACEMENT_CREATES_MAX * (3 + DESCRIPTOR_FIELDS_MAX) + \
     PLACEMENT_WANTED_MAX + PLACEMENT_ORDERS_MAX * ORDER_FIELDS + SLACK)
#define CLIENT_WRITES_ELEMENTS (METRIC_HISTOGRAM_BUCKETS + RPC_SLOW_WRITES_MAX + SLACK)
#define ACTIVITY_ELEMENTS                                                    \
    (RANGE_OPERATIONS * RANGE_ACTIVITY_KEYS_MAX + METRIC_HISTOGRAM_BUCKETS + \
     RANGE_SLOW_WRITES_MAX * (1 + RANGE_SLOW_STAGES) + RPC_LOCK_WAITS_MAX +  \
     CLIENT_WRITES_ELEMENTS)
#define LISTED_ELEMENTS (RPC_ACTIVITY_PAGE_MAX * (2 + RPC_ACTIVITY_KEYS_MAX))
#define RETIRED_ELEMENTS (2 * PLACEMENT_NODE_RECORDS_MAX) /* an id and a name for each node */
/* The map is bounded by its bytes: no range takes less than forty, with three replicas. */
#define MAP_ELEMENTS (RPC_MESSAGE_BYTES_MAX / 10u)
#define MAP_FIELDS (RPC_MESSAGE_BYTES_MAX / 2u)

#define V1(name) &flotilla__v1__##name##__descriptor

/* type, bytes, elements, fields. The often used ones are in front. */
#define ROWS(X)                                                                                    \
    X(pipe_request, RPC_MESSAGE_BYTES_MAX, RPC_PIPE_ELEMENTS_MAX, 4 * RPC_PIPE_ELEMENTS_MAX)       \
    X(get_request, SMALL_BYTES, 0, SLACK)                                                          \
    X(put_request, RPC_MESSAGE_BYTES_MAX, 0, SLACK)                                                \
    X(write_request, RPC_MESSAGE_BYTES_MAX, WRITE_ELEMENTS, WRITE_ELEMENTS *PART_FIELDS)           \
    X(timestamp_request, SMALL_BYTES, RPC_TIMESTAMP_ASKS_MAX + SLACK, 4 * RPC_TIMESTAMP_ASKS_MAX)  \
    X(timestamp_response, 4 * SMALL_BYTES, RPC_TIMESTAMP_ASKS_MAX + SLACK,                         \
      8 * RPC_TIMESTAMP_ASKS_MAX)                                                                  \
    X(pipe_response, RPC_MESSAGE_BYTES_MAX, 4 * RPC_PIPE_ELEMENTS_MAX, 16 * RPC_PIPE_ELEMENTS_MAX) \
    X(delete_request, SMALL_BYTES, 0, SLACK)                                                       \
    X(scan_request, SMALL_BYTES, 0, SLACK)                                                         \
    X(delete_span_request, SMALL_BYTES, 0, SLACK)                                                  \
    X(delete_span_response, SMALL_BYTES, 0, SLACK)                                                 \
    X(lease_request, RPC_MESSAGE_BYTES_MAX, WRITE_ELEMENTS, WRITE_ELEMENTS *PART_FIELDS)           \
    X(lease_response, RPC_MESSAGE_BYTES_MAX, MAP_ELEMENTS, MAP_FIELDS)                             \
    X(lock_request, RPC_MESSAGE_BYTES_MAX, 0, SLACK)                                               \
    X(batch_get_request, RPC_MESSAGE_BYTES_MAX, KEYS_ELEMENTS, KEYS_ELEMENTS + SLACK)              \
    X(get_response, RPC_MESSAGE_BYTES_MAX, 0, SLACK)                                               \
    X(put_response, SMALL_BYTES, 0, SLACK)                                                         \
    X(delete_response, SMALL_BYTES, 0, SLACK)                                                      \
    X(write_response, RPC_MESSAGE_BYTES_MAX, WRITE_ELEMENTS, WRITE_ELEMENTS + SLACK)               \
    X(scan_response, RPC_MESSAGE_BYTES_MAX, KEYS_ELEMENTS, 8 * KEYS_ELEMENTS)                      \
    X(batch_get_response, RPC_MESSAGE_BYTES_MAX, KEYS_ELEMENTS, 8 * KEYS_ELEMENTS)                 \
    X(transact_request, RPC_MESSAGE_BYTES_MAX, WRITE_ELEMENTS, WRITE_ELEMENTS *PART_FIELDS)        \
    X(transact_response, RPC_MESSAGE_BYTES_MAX, KEYS_ELEMENTS, 8 * KEYS_ELEMENTS)                  \
    X(statement_request, SMALL_BYTES, 0, SLACK)                                                    \
    X(statement_response, RPC_MESSAGE_BYTES_MAX, ROUTER_STATEMENT_ENTRIES_MAX,                     \
      SLACK + 9 * ROUTER_STATEMENT_ENTRIES_MAX)                                                    \
    X(balance_request, SMALL_BYTES, 0, SLACK)                                                      \
    X(balance_response, SMALL_BYTES, 0, SLACK)                                                     \
    X(get_policy_request, SMALL_BYTES, 0, SLACK)                                                   \
    X(get_policy_response, RPC_MESSAGE_BYTES_MAX, RETIRED_ELEMENTS, 3 * RETIRED_ELEMENTS + SLACK)  \
    X(login_request, SMALL_BYTES, 0, SLACK)                                                        \
    X(forward_login_request, SMALL_BYTES, 0, SLACK)                                                \
    X(login_response, SMALL_BYTES, 0, SLACK)                                                       \
    X(look_up_request, SMALL_BYTES, 0, SLACK)                                                      \
    X(look_up_response, SMALL_BYTES, 0, SLACK)                                                     \
    X(count_request, SMALL_BYTES, 0, SLACK)                                                        \
    X(count_response, SMALL_BYTES, 0, SLACK)                                                       \
    X(estimate_request, SMALL_BYTES, 0, SLACK)                                                     \
    X(estimate_response, SMALL_BYTES, 0, SLACK)                                                    \
    X(split_keys_request, SMALL_BYTES, 0, SLACK)                                                   \
    X(current_version_request, SMALL_BYTES, 0, SLACK)                                              \
    X(current_version_response, SMALL_BYTES, 0, SLACK)                                             \
    X(hold_snapshot_request, SMALL_BYTES, 0, SLACK)                                                \
    X(hold_snapshot_response, SMALL_BYTES, 0, SLACK)                                               \
    X(split_keys_response, RPC_MESSAGE_BYTES_MAX, KEYS_ELEMENTS, KEYS_ELEMENTS + SLACK)            \
    X(role_request, SMALL_BYTES, 0, SLACK)                                                         \
    X(role_response, SMALL_BYTES, 0, SLACK)                                                        \
    X(outcome_request, SMALL_BYTES, 0, SLACK)                                                      \
    X(outcome, SMALL_BYTES, 0, SLACK)                                                              \
    X(watch_request, RPC_MESSAGE_BYTES_MAX, ROUTER_WATCH_INTERVALS_MAX + SLACK,                    \
      4 * ROUTER_WATCH_INTERVALS_MAX)                                                              \
    X(watch_response, RPC_MESSAGE_BYTES_MAX, 4 * RPC_PIPE_ELEMENTS_MAX,                            \
      16 * RPC_PIPE_ELEMENTS_MAX)                                                                  \
    X(register_node_request, SMALL_BYTES, 0, SLACK)                                                \
    X(register_node_response, SMALL_BYTES, 0, SLACK)                                               \
    X(heartbeat_request, RPC_MESSAGE_BYTES_MAX, HEARTBEAT_ELEMENTS, HEARTBEAT_FIELDS)              \
    X(heartbeat_response, RPC_MESSAGE_BYTES_MAX, ANSWER_ELEMENTS, ANSWER_FIELDS)                   \
    X(get_ranges_request, SMALL_BYTES, 0, SLACK)                                                   \
    X(get_ranges_response, RPC_MESSAGE_BYTES_MAX, MAP_ELEMENTS, MAP_FIELDS)                        \
    X(placement_status_request, SMALL_BYTES, 0, SLACK)                                             \
    X(placement_status_response, RPC_MESSAGE_BYTES_MAX, 0, SLACK)                                  \
    X(create_join_token_request, SMALL_BYTES, 0, SLACK)                                            \
    X(create_join_token_response, SMALL_BYTES, 0, SLACK)                                           \
    X(issue_certificate_request, SMALL_BYTES, 0, SLACK)                                            \
    X(issue_certificate_response, RPC_MESSAGE_BYTES_MAX, 0, SLACK)                                 \
    X(join_request, SMALL_BYTES, 0, SLACK)                                                         \
    X(join_response, SMALL_BYTES, 0, SLACK)                                                        \
    X(list_members_request, SMALL_BYTES, 0, SLACK)                                                 \
    X(list_members_response, SMALL_BYTES, SLACK, 16 * SLACK)                                       \
    X(remove_member_request, SMALL_BYTES, 0, SLACK)                                                \
    X(transfer_lead_request, SMALL_BYTES, 0, SLACK)                                                \
    X(change_members_response, SMALL_BYTES, 0, SLACK)                                              \
    X(admin_request, SMALL_BYTES, 0, SLACK)                                                        \
    X(admin_response, RPC_MESSAGE_BYTES_MAX, 0, SLACK)                                             \
    X(control_request, RPC_MESSAGE_BYTES_MAX, 0, SLACK)                                            \
    X(control_response, RPC_MESSAGE_BYTES_MAX, 0, SLACK)                                           \
    X(console_request, SMALL_BYTES, RPC_CONSOLE_PARAMETERS_MAX, SLACK)                             \
    X(console_response, RPC_MESSAGE_BYTES_MAX, 0, SLACK)                                           \
    X(report_router_request, SMALL_BYTES, METRIC_HISTOGRAM_BUCKETS,                                \
      METRIC_HISTOGRAM_BUCKETS + SLACK)                                                            \
    X(client_writes, SMALL_BYTES, CLIENT_WRITES_ELEMENTS, 8 * CLIENT_WRITES_ELEMENTS)              \
    X(report_router_response, SMALL_BYTES, 0, SLACK)                                               \
    X(etcd_gateway, SMALL_BYTES, 0, SLACK)                                                         \
    X(report_gateway_response, 2 * SMALL_BYTES, PLACEMENT_GATEWAYS_MAX + SLACK,                    \
      4 * PLACEMENT_GATEWAYS_MAX)                                                                  \
    X(take_activity_request, SMALL_BYTES, 0, SLACK)                                                \
    X(take_activity_response, 4 * SMALL_BYTES, ACTIVITY_ELEMENTS, 8 * ACTIVITY_ELEMENTS)           \
    X(list_activity_request, SMALL_BYTES, 0, SLACK)                                                \
    X(list_activity_response, RPC_MESSAGE_BYTES_MAX, LISTED_ELEMENTS, 8 * LISTED_ELEMENTS)         \
    X(end_activity_request, SMALL_BYTES, 2 * RPC_ACTIVITY_ENDS_MAX + SLACK, 4 * SLACK)             \
    X(end_activity_response, SMALL_BYTES, RPC_ACTIVITY_ENDS_MAX + SLACK, 4 * SLACK)                \
    X(maintain_request, SMALL_BYTES, 0, SLACK)                                                     \
    X(maintain_response, RPC_MESSAGE_BYTES_MAX, 0, SLACK)                                          \
    X(status_request, SMALL_BYTES, 0, SLACK)                                                       \
    X(status_response, RPC_MESSAGE_BYTES_MAX, HEARTBEAT_ELEMENTS, HEARTBEAT_FIELDS)                \
    X(read_metrics_request, SMALL_BYTES, 0, SLACK)                                                 \
    X(read_metrics_response, RPC_MESSAGE_BYTES_MAX, 0, SLACK)                                      \
    X(begin_change_request, SMALL_BYTES, 0, SLACK)                                                 \
    X(begin_change_response, SMALL_BYTES, 0, SLACK)

static const struct rpc_message_limits rows[] = {
#define ROW(name, bytes, elements, fields) {V1(name), bytes, elements, fields},
    ROWS(ROW)
#undef ROW
};

struct rpc_message_limits rpc_message_limits_of(const ProtobufCMessageDescriptor *type) {
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        if (rows[i].type == type) return rows[i];
    ASSERT(strncmp(type->name, "flotilla.", 9) != 0); /* a new message needs a row */
    /* Of other packages: etcd's. */
    return (struct rpc_message_limits){type, RPC_MESSAGE_BYTES_MAX, 1U << 20, 1U << 22};
}

const struct rpc_message_limits *rpc_message_limits_at(size_t idx) {
    return idx < sizeof(rows) / sizeof(rows[0]) ? &rows[idx] : NULL;
}

struct count {
    const struct rpc_message_limits *limits;
    uint32_t elements, fields;
    bool malformed;
    const ProtobufCFieldDescriptor *cut_text; /* a field that is_cut_short */
};

static bool within(const struct count *count) {
    return count->elements <= count->limits->elements_max &&
           count->fields <= count->limits->fields_max && !count->malformed;
}

/* As the unpacker reads it: longer than need be is fine, ten bytes at most. */
static uint64_t read_varint(struct decoder *in) {
    uint64_t value = 0;
    for (unsigned shift = 0; shift < 70 && !in->failed; shift += 7) {
        uint8_t byte = decode_u8(in);
        if (shift < 64) value |= (uint64_t)(byte & 0x7f) << shift;
        if (!(byte & 0x80)) return value;
    }
    in->failed = true;
    return 0;
}

static uint32_t packed_elements(const ProtobufCFieldDescriptor *field, struct slice bytes) {
    size_t count = 0;
    switch (field->type) {
    case PROTOBUF_C_TYPE_FIXED64:
    case PROTOBUF_C_TYPE_SFIXED64:
    case PROTOBUF_C_TYPE_DOUBLE:
        return (uint32_t)(bytes.len / 8);
    case PROTOBUF_C_TYPE_FIXED32:
    case PROTOBUF_C_TYPE_SFIXED32:
    case PROTOBUF_C_TYPE_FLOAT:
        return (uint32_t)(bytes.len / 4);
    default:
        for (size_t i = 0; i < bytes.len; i++)
            count += !(bytes.data[i] & 0x80);
        return (uint32_t)count;
    }
}

static void count_message(struct count *count, const ProtobufCMessageDescriptor *type,
                          struct slice bytes, unsigned depth);

static void count_field(struct count *count, const ProtobufCFieldDescriptor *field,
                        struct slice bytes, bool has_bytes, unsigned depth) {
    bool is_message = field && field->type == PROTOBUF_C_TYPE_MESSAGE;
    bool is_text =
        field && (field->type == PROTOBUF_C_TYPE_BYTES || field->type == PROTOBUF_C_TYPE_STRING);
    uint32_t elements = field && field->label == PROTOBUF_C_LABEL_REPEATED;
    if (elements && has_bytes && !is_message && !is_text) elements = packed_elements(field, bytes);
    count->elements += elements;
    count->fields += elements ? elements : 1;
    if (is_message && has_bytes) count_message(count, field->descriptor, bytes, depth + 1);
}

/* The unpacker merges a single message that is given again, and copies its lists each time: memory
 * grows with the square of the bytes. No encoder writes one twice. `seen` has a bit per field. */
static bool is_given_again(const ProtobufCMessageDescriptor *type,
                           const ProtobufCFieldDescriptor *field, uint64_t *seen) {
    if (!field || field->type != PROTOBUF_C_TYPE_MESSAGE ||
        field->label == PROTOBUF_C_LABEL_REPEATED)
        return false;
    ASSERT_CMP(type->n_fields, <=, 64);
    uint64_t before = *seen;
    *seen |= UINT64_C(1) << (field - type->fields);
    return *seen == before;
}

/* The unpacker makes a C string of a text, so a zero byte would turn one name into another. */
static bool is_cut_short(const ProtobufCMessageDescriptor *type,
                         const ProtobufCFieldDescriptor *field, struct slice value) {
    return field && field->type == PROTOBUF_C_TYPE_STRING && value.len > 0 &&
           memchr(value.data, 0, value.len) && strcmp(type->package_name, "flotilla.v1") == 0;
}

static void count_message(struct count *count, const ProtobufCMessageDescriptor *type,
                          struct slice bytes, unsigned depth) {
    uint64_t seen = 0;
    struct decoder in = decoder_make(bytes);
    if (depth > DEPTH_MAX) count->malformed = true;
    while (within(count) && decoder_left(&in) > 0) {
        uint64_t key = read_varint(&in);
        bool has_bytes = (key & 7) == RPC_WIRE_BYTES;
        struct slice value = SLICE_EMPTY;
        switch (key & 7) {
        case RPC_WIRE_VARINT:
            (void)read_varint(&in); /* only its length matters */
            break;
        case RPC_WIRE_FIXED64:
            (void)decode_fixed(&in, 8); /* likewise */
            break;
        case RPC_WIRE_FIXED32:
            (void)decode_fixed(&in, 4); /* likewise */
            break;
        case RPC_WIRE_BYTES: {
            uint64_t len = read_varint(&in);
            if (len > decoder_left(&in)) in.failed = true;
            if (!in.failed) value = decode_fixed(&in, (size_t)len);
            break;
        }
        default:
            in.failed = true;
        }
        if (in.failed || key >> 3 == 0 || key >> 3 > UINT32_MAX) {
            count->malformed = true;
            return;
        }
        const ProtobufCFieldDescriptor *field =
            protobuf_c_message_descriptor_get_field(type, (unsigned)(key >> 3));
        if (is_given_again(type, field, &seen)) count->malformed = true;
        if (is_cut_short(type, field, value)) count->cut_text = field;
        count_field(count, field, value, has_bytes, depth);
    }
}

enum status rpc_message_check(const struct rpc_message_limits *limits,
                              const ProtobufCMessageDescriptor *type, struct slice bytes,
                              struct buf *error) {
    struct count count = {.limits = limits};
    if (bytes.len > limits->bytes_max) {
        buf_printf(error, "%s has %zu bytes; at most %zu are allowed", type->name, bytes.len,
                   limits->bytes_max);
        return STATUS_TOO_LARGE;
    }
    count_message(&count, type, bytes, 1);
    if (count.elements > limits->elements_max) {
        buf_printf(error, "%s has more than %u elements in its lists, which is the limit",
                   type->name, limits->elements_max);
        return STATUS_TOO_LARGE;
    }
    if (count.fields > limits->fields_max) {
        buf_printf(error, "%s has more than %u fields, which is the limit", type->name,
                   limits->fields_max);
        return STATUS_TOO_LARGE;
    }
    if (count.malformed) {
        buf_printf(error, "the bytes are not a message of type %s", type->name);
        return STATUS_INVALID;
    }
    if (count.cut_text) {
        buf_printf(error, "the field %s in %s has a zero byte, which text must not contain",
                   count.cut_text->name, type->name);
        return STATUS_INVALID;
    }
    return STATUS_OK;
}
