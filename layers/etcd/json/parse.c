/* From JSON to the wire format of a message. */
#include <ctype.h>
#include <errno.h>
#include <stdlib.h>

#include "base/base64.h"
#include "base/json_scan.h"
#include "layers/etcd/json/codec.h"
#include "layers/etcd/json/limits.h"
#include "rpc/grpc/wire.h"

#define LUA_DIGITS 14
#define DIGITS_MAX 18 /* any number of so many fits in 63 bits */

/* cJSON would round a lease's id to a double, so numbers become strings first. False: the tree
 * would be too large or too deep. */
static bool quote_numbers(struct slice rest, struct buf *out) {
    int values = 0;
    int depth = 0;
    while (rest.len > 0 && values < ETCD_JSON_VALUES_MAX && depth <= ETCD_JSON_DEPTH_MAX) {
        const uint8_t first = rest.data[0];
        const struct slice token = json_take_token(&rest);
        if (json_token_is_number(token)) buf_append_byte(out, '"');
        buf_append(out, token);
        if (json_token_is_number(token)) buf_append_byte(out, '"');
        values += strchr(",[{", first) != NULL;
        depth += (first == '[' || first == '{') - (first == ']' || first == '}');
    }
    return rest.len == 0;
}

static cJSON *parse_tree(struct slice text, struct buf *error) {
    /* cJSON would cut a string short at either fault. */
    const enum json_escapes escapes = json_check_escapes(text, false);
    struct buf quoted = {0};
    cJSON *tree = NULL;
    if (memchr(text.data, 0, text.len) || escapes == JSON_ESCAPES_ZERO) {
        buf_printf(error, "the request contains a NUL; encode keys and values in base64");
    } else if (escapes == JSON_ESCAPES_BROKEN) {
        buf_printf(error, "the request is not valid JSON: \\u needs four hexadecimal digits");
    } else if (!quote_numbers(text, &quoted)) {
        buf_printf(error, "the request has more than %d values or %d levels; split it",
                   ETCD_JSON_VALUES_MAX, ETCD_JSON_DEPTH_MAX);
    } else {
        tree = cJSON_ParseWithOpts(buf_text(&quoted), NULL, true);
        if (!tree) buf_printf(error, "the request is not valid JSON");
    }
    buf_done(&quoted);
    return tree;
}

/* range_end may be spelled rangeEnd. */
static bool is_name_of(const ProtobufCFieldDescriptor *field, const char *name) {
    for (const char *own = field->name; *own; own++, name++) {
        int wanted = (unsigned char)*own;
        if (*own == '_' && *name != '_') wanted = toupper((unsigned char)*++own);
        if (*name != wanted) return false;
    }
    return !*name;
}

static bool append_base64(uint32_t number, const char *text, struct buf *wire) {
    struct buf bytes = {0};
    const bool is_valid = base64_parse(slice_from_text(text), &bytes);
    if (is_valid) rpc_wire_append_bytes(wire, number, slice_from_buf(&bytes));
    buf_done(&bytes);
    return is_valid;
}

static bool parse_integer(const char *text, int64_t *value) {
    char *end = NULL;
    errno = 0;
    *value = strtoll(text, &end, 10);
    return errno == 0 && end != text && !*end;
}

/* Lua writes a number with 14 digits, so a revision comes as 1.2834567890123e+14. This finds the
 * lowest integer that rounds to it, however a tie was broken. Further digits narrow the choice. */
static bool parse_lowest_rounded(const char *text, int64_t *lowest) {
    if (*text < '1' || *text > '9') return false;
    int64_t value = *text++ - '0';
    int64_t power = 1; /* the least number with as many digits as `value` */
    int digits = 1;
    if (*text == '.')
        for (text++; isdigit((unsigned char)*text) && digits < DIGITS_MAX; digits++, power *= 10)
            value = value * 10 + (*text++ - '0');
    int64_t exponent = 0;
    if (tolower((unsigned char)*text) != 'e' || !parse_integer(text + 1, &exponent) ||
        exponent < digits - 1 || exponent >= DIGITS_MAX)
        return false;
    int64_t unit = 1; /* of the last digit that was kept */
    bool is_power = value == power;
    for (; digits <= exponent; digits++) {
        value *= 10;
        if (digits >= LUA_DIGITS) unit *= 10;
    }
    /* The numbers below a power of ten are a digit shorter, and so are rounded more finely. */
    *lowest = value - (is_power ? unit / 20 : unit / 2);
    return true;
}

/* A watch that starts early only repeats events. Any other number would be a guess. */
static bool parse_number(const ProtobufCFieldDescriptor *field, const char *text, int64_t *value) {
    return parse_integer(text, value) ||
           (strcmp(field->name, "start_revision") == 0 && parse_lowest_rounded(text, value));
}

static const ProtobufCEnumValue *parse_enum(const ProtobufCEnumDescriptor *type, const char *text) {
    int64_t number = 0;
    if (parse_integer(text, &number) && number >= 0 && number <= INT32_MAX)
        return protobuf_c_enum_descriptor_get_value(type, (int)number);
    return protobuf_c_enum_descriptor_get_value_by_name(type, text);
}

/* A password is a string in etcd's messages, although ours declare it as bytes. */
static bool is_text(const ProtobufCFieldDescriptor *field) {
    return field->type == PROTOBUF_C_TYPE_STRING || strcmp(field->name, "password") == 0;
}

/* Returns NULL, or what the value should have been. Requests have only these five types. */
static const char *append_scalar(const ProtobufCFieldDescriptor *field, const cJSON *value,
                                 struct buf *wire) {
    const char *text = cJSON_GetStringValue(value);
    int64_t number = 0;
    if (is_text(field)) {
        if (text) rpc_wire_append_bytes(wire, field->id, slice_from_text(text));
        return text ? NULL : "a string";
    }
    if (field->type == PROTOBUF_C_TYPE_BYTES)
        return text && append_base64(field->id, text, wire) ? NULL : "a string in base64";
    if (field->type == PROTOBUF_C_TYPE_BOOL) {
        if (!cJSON_IsBool(value)) return "true or false";
        number = cJSON_IsTrue(value);
    } else if (field->type == PROTOBUF_C_TYPE_ENUM) {
        const ProtobufCEnumValue *named = text ? parse_enum(field->descriptor, text) : NULL;
        if (!named) return "one of the names that etcd defines for it";
        number = named->value;
    } else if (!text || !parse_number(field, text, &number)) {
        return "an integer of 64 bits, written with all its digits";
    }
    rpc_wire_append_varint(wire, field->id, (uint64_t)number);
    return NULL;
}

static bool append_message(const ProtobufCMessageDescriptor *type, const cJSON *object,
                           struct buf *wire, struct buf *error);

static bool append_value(const ProtobufCFieldDescriptor *field, const cJSON *value,
                         struct buf *wire, struct buf *error) {
    if (field->type != PROTOBUF_C_TYPE_MESSAGE) {
        const char *expected = append_scalar(field, value, wire);
        if (expected) buf_printf(error, "%s must be %s", field->name, expected);
        return !expected;
    }
    struct buf inner = {0};
    bool valid = append_message(field->descriptor, value, &inner, error);
    rpc_wire_append_bytes(wire, field->id, slice_from_buf(&inner));
    buf_done(&inner);
    return valid;
}

static bool append_field(const ProtobufCFieldDescriptor *field, const cJSON *member,
                         struct buf *wire, struct buf *error) {
    if (field->label != PROTOBUF_C_LABEL_REPEATED) return append_value(field, member, wire, error);
    if (!cJSON_IsArray(member)) {
        buf_printf(error, "%s must be an array", field->name);
        return false;
    }
    for (const cJSON *item = member->child; item; item = item->next)
        if (!append_value(field, item, wire, error)) return false;
    return true;
}

static bool append_message(const ProtobufCMessageDescriptor *type, const cJSON *object,
                           struct buf *wire, struct buf *error) {
    if (!cJSON_IsObject(object)) {
        buf_printf(error, "a %s must be an object", type->short_name);
        return false;
    }
    for (unsigned i = 0; i < type->n_fields; i++) {
        const cJSON *last = NULL;
        for (const cJSON *member = object->child; member; member = member->next)
            if (is_name_of(&type->fields[i], member->string)) last = member;
        if (last && !cJSON_IsNull(last) && !append_field(&type->fields[i], last, wire, error))
            return false;
    }
    return true;
}

enum status etcd_json_parse(const ProtobufCMessageDescriptor *type, struct slice text,
                            struct buf *wire, struct buf *error) {
    if (text.len == 0) return STATUS_OK;
    cJSON *tree = parse_tree(text, error);
    bool valid = tree && append_message(type, tree, wire, error);
    cJSON_Delete(tree);
    return valid ? STATUS_OK : STATUS_INVALID;
}
