/* From the wire format of a message to JSON. The wire leaves defaults out as JSON does, and no
 * answer of etcd has packed numbers. */
#include <inttypes.h>

#include "base/base64.h"
#include "layers/etcd/json/codec.h"
#include "rpc/grpc/wire.h"

static void format_scalar(const ProtobufCFieldDescriptor *field, const struct rpc_wire_field *found,
                          struct buf *text) {
    const ProtobufCEnumValue *named =
        field->type == PROTOBUF_C_TYPE_ENUM
            ? protobuf_c_enum_descriptor_get_value(field->descriptor, (int)found->value)
            : NULL;
    if (named) {
        buf_printf(text, "%s", named->name);
    } else if (field->type == PROTOBUF_C_TYPE_BYTES) {
        base64_append(text, found->bytes);
    } else if (field->type == PROTOBUF_C_TYPE_STRING) {
        buf_append(text, found->bytes);
    } else if (field->type == PROTOBUF_C_TYPE_UINT64) {
        buf_printf(text, "%" PRIu64, found->value);
    } else {
        buf_printf(text, "%" PRId64, (int64_t)found->value);
    }
}

static enum status add_field(const ProtobufCFieldDescriptor *field,
                             const struct rpc_wire_field *found, cJSON *parent) {
    const char *name = field->name;
    if (field->label == PROTOBUF_C_LABEL_REPEATED) {
        cJSON *array = cJSON_GetObjectItemCaseSensitive(parent, name);
        parent = array ? array : json_add_array(parent, name);
        name = NULL;
    }
    if (field->type == PROTOBUF_C_TYPE_MESSAGE)
        return etcd_json_render(field->descriptor, found->bytes, json_add_object(parent, name));
    if (field->type == PROTOBUF_C_TYPE_BOOL) {
        json_add_bool(parent, name, found->value != 0);
        return STATUS_OK;
    }
    struct buf text = {0};
    format_scalar(field, found, &text);
    json_add_text(parent, name, buf_text(&text));
    buf_done(&text);
    return STATUS_OK;
}

enum status etcd_json_render(const ProtobufCMessageDescriptor *type, struct slice wire,
                             cJSON *object) {
    struct decoder in = decoder_make(wire);
    struct rpc_wire_field found = {0};
    while (rpc_wire_next(&in, &found)) {
        const ProtobufCFieldDescriptor *field =
            protobuf_c_message_descriptor_get_field(type, (unsigned)found.number);
        if (field && add_field(field, &found, object) != STATUS_OK) return STATUS_INVALID;
    }
    return in.failed ? STATUS_INVALID : STATUS_OK;
}
