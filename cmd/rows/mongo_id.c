#include "cmd/rows/mongo_id.h"

#include <ctype.h>

#include "layers/etcd/import/answers.h"

#define OID_FORM "xxxxxxxxxxxxxxxxxxxxxxxx"
#define UUID_FORM "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx"
#define UUID_BYTES 16U

static const cJSON *member(const cJSON *object, const char *name) {
    return cJSON_GetObjectItemCaseSensitive(object, name);
}

bool mongo_id_take_number(struct slice text, struct json_row *row) {
    if (text.len > 2 && memcmp(text.data + text.len - 2, ".0", 2) == 0) text.len -= 2;
    const size_t sign = slice_has_prefix(text, SLICE_LITERAL("-"));
    for (size_t i = sign; i < text.len; i++)
        if (!isdigit(text.data[i])) return false;
    buf_assign(&row->key, text);
    row->key_type = JSON_KEY_INTEGER;
    return text.len > sign;
}

/* An x of the form stands for a hexadecimal digit. */
static bool take_in_form(const char *text, const char *form, struct json_row *row) {
    if (strlen(text) != strlen(form)) return false;
    buf_clear(&row->key);
    for (size_t i = 0; form[i]; i++) {
        if (form[i] == 'x' ? !isxdigit((uint8_t)text[i]) : text[i] != form[i]) return false;
        buf_append_byte(&row->key, (uint8_t)tolower((uint8_t)text[i]));
    }
    return true;
}

static void take_uuid(struct slice bytes, struct json_row *row) {
    buf_clear(&row->key);
    for (size_t i = 0; i < bytes.len; i++) {
        if (UUID_FORM[row->key.len] == '-') buf_append_byte(&row->key, '-');
        buf_printf(&row->key, "%02x", bytes.data[i]);
    }
    row->key_type = JSON_KEY_UUID;
}

/* Subtype 3 is a UUID too, but in an order of bytes that depends on the driver. */
static bool take_binary(const cJSON *base64, const cJSON *subtype, struct json_row *row) {
    const char *type = cJSON_GetStringValue(subtype);
    struct arena arena = {0};
    struct slice bytes = SLICE_EMPTY;
    const bool is_sound = type && base64 && etcd_source_decode_base64(base64, &arena, &bytes);
    buf_assign(&row->key, bytes);
    row->key_type = JSON_KEY_BYTES;
    if (is_sound && bytes.len == UUID_BYTES && (!strcmp(type, "04") || !strcmp(type, "4")))
        take_uuid(bytes, row);
    arena_done(&arena);
    return is_sound;
}

static bool take_text(const char *name, const char *text, struct json_row *row) {
    row->key_type = strcmp(name, "$uuid") == 0 ? JSON_KEY_UUID : JSON_KEY_TEXT;
    if (!strcmp(name, "$uuid")) return take_in_form(text, UUID_FORM, row);
    if (!strcmp(name, "$oid")) return take_in_form(text, OID_FORM, row);
    if (!strcmp(name, "$numberLong") || !strcmp(name, "$numberInt") ||
        !strcmp(name, "$numberDouble") || !strcmp(name, "$numberDecimal"))
        return mongo_id_take_number(slice_from_text(text), row);
    buf_assign(&row->key, slice_from_text(text));
    return !strcmp(name, "$date");
}

bool mongo_id_take(const cJSON *id, struct json_row *row) {
    const int count = cJSON_IsObject(id) ? cJSON_GetArraySize(id) : 0;
    if (count == 2) return take_binary(member(id, "$binary"), member(id, "$type"), row);
    if (count != 1) return false;
    const cJSON *inner = id->child;
    if (cJSON_IsString(inner)) return take_text(inner->string, inner->valuestring, row);
    if (!cJSON_IsObject(inner)) return false;
    if (!strcmp(inner->string, "$binary"))
        return take_binary(member(inner, "base64"), member(inner, "subType"), row);
    const char *ms = cJSON_GetStringValue(member(inner, "$numberLong"));
    return !strcmp(inner->string, "$date") && ms && mongo_id_take_number(slice_from_text(ms), row);
}
