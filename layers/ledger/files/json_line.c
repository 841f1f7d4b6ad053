#include "layers/ledger/files/json_line.h"

#include "base/assert.h"
#include "base/config/config_text.h"
#include "base/json_scan.h"
#include "layers/ledger/files/scan.h"
#include "storage/moment_text.h"
#include "txn/number.h"

/* Appends the sentence, and is false. */
#define REJECT(error, ...) (buf_printf(error, __VA_ARGS__), false)

/* cJSON keeps only a double. Its limit on nesting bounds the recursion. */
static void keep_digits(cJSON *item, struct slice *rest) { /* NOLINT(misc-no-recursion) */
    if (cJSON_IsNumber(item)) {
        struct slice digits = json_take_token(rest);
        while (!json_token_is_number(digits))
            digits = json_take_token(rest);
        item->type = cJSON_Raw;
        item->valuestring = cJSON_malloc(digits.len + 1);
        ASSERT(item->valuestring);
        memcpy(item->valuestring, digits.data, digits.len);
        item->valuestring[digits.len] = 0;
    }
    for (cJSON *child = item->child; child; child = child->next)
        keep_digits(child, rest);
}

/* Makes [{"account": "ada", "amount": 5}] of {"ada": 5}. */
static cJSON *list_legs_take(cJSON *amounts) {
    cJSON *legs = cJSON_CreateArray();
    ASSERT(legs);
    while (amounts->child) {
        cJSON *leg = json_add_object(legs, NULL);
        json_add_text(leg, "account", amounts->child->string);
        ASSERT(cJSON_AddItemToObject(leg, "amount",
                                     cJSON_DetachItemViaPointer(amounts, amounts->child)));
    }
    cJSON_Delete(amounts);
    return legs;
}

static bool take_legs(struct import_json_line *line, struct buf *error) {
    line->legs = cJSON_DetachItemFromObject(line->object, "legs");
    if (!line->legs) return true;
    if (cJSON_IsObject(line->legs)) line->legs = list_legs_take(line->legs);
    bool are_objects = line->legs->child && !cJSON_HasObjectItem(line->object, "legs");
    for (const cJSON *leg = line->legs->child; leg; leg = leg->next)
        are_objects &= cJSON_IsObject(leg) != 0;
    return are_objects || REJECT(error, "give \"legs\" once, as amounts by account, or as an "
                                        "array of objects with \"account\" and \"amount\"");
}

bool import_json_line_parse(struct import_json_line *line, struct slice text, struct buf *error) {
    import_json_line_done(line);
    text = config_text_trim(text);
    if (text.len == 0) return REJECT(error, "it is empty");
    if (memchr(text.data, 0, text.len) || json_check_escapes(text, false) != JSON_ESCAPES_SOUND)
        return REJECT(error, "it has a zero character or a broken \\u; remove it");
    const char *start = (const char *)text.data, *end = start;
    line->object = cJSON_ParseWithLengthOpts(start, text.len, &end, false);
    if (!cJSON_IsObject(line->object) || end != start + text.len)
        return REJECT(error, "it is not one JSON object; `jq -c .` puts each on a line of its own, "
                             "and `jq -c '.[]'` those of an array");
    keep_digits(line->object, &text);
    return take_legs(line, error);
}

bool import_json_line_find(const struct import_json_line *line, const cJSON *leg, const char *name,
                           struct buf *error, const cJSON **ret_member) {
    const cJSON *member = cJSON_GetObjectItemCaseSensitive(leg, name);
    if (!member) member = cJSON_GetObjectItemCaseSensitive(line->object, name);
    for (const cJSON *later = member ? member->next : NULL; later; later = later->next)
        if (strcmp(later->string, name) == 0)
            return REJECT(error, "it has \"%s\" more than once; remove all but one", name);
    *ret_member = cJSON_IsNull(member) ? NULL : member;
    return true;
}

struct slice import_json_line_text(const struct import_json_line *line, const cJSON *leg,
                                   const char *name) {
    const cJSON *member = cJSON_GetObjectItemCaseSensitive(leg, name);
    if (!member) member = cJSON_GetObjectItemCaseSensitive(line->object, name);
    if (cJSON_IsObject(member))
        member =
            cJSON_GetObjectItem(member, cJSON_HasObjectItem(member, "amount") ? "amount" : "value");
    if (cJSON_IsBool(member)) return slice_from_text(cJSON_IsTrue(member) ? "true" : "false");
    if (!member || !member->valuestring) return SLICE_EMPTY;
    return config_text_trim(slice_from_text(member->valuestring));
}

static const char *text_of(const struct import_json_line *line, const char *name) {
    const char *text = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(line->object, name));
    return text ? text : "";
}

bool import_json_line_repeats(const struct import_json_line *line, const cJSON *member) {
    const bool is_id = strcmp(member->string, "id") == 0;
    if (!cJSON_IsString(member) || (!is_id && strcmp(member->string, "time") != 0)) return false;
    const char *type = text_of(line, "type");
    if (!scan_is_among(slice_from_text(type), "account,transfer,entry,opening")) return false;
    /* An account's other name for its id is `account`, and a transfer's is `transfer`. */
    if (is_id)
        return cJSON_HasObjectItem(line->object, "version") &&
               strcmp(member->valuestring, text_of(line, type)) == 0;
    txn_amount at;
    return txn_amount_parse(slice_from_text(text_of(line, "at")), &at) &&
           strcmp(member->valuestring, moment_format((uint64_t)at).text) == 0;
}

void import_json_line_done(struct import_json_line *line) {
    cJSON_Delete(line->object);
    cJSON_Delete(line->legs);
    *line = (struct import_json_line){0};
}
