#include "layers/backup/io/target/s3_credentials.h"

#include <time.h>

#include "base/json.h"

static bool check_field(const char *name, const char *text, struct buf *error) {
    const bool is_set = text && *text;
    if (is_set && slice_is_printable(slice_from_text(text))) return true;
    buf_printf(error, "%s %s", name,
               is_set ? "has a blank or an unprintable character" : "is not set");
    return false;
}

static bool parse_time(const char *text, uint64_t *ret_ms) {
    struct tm parts = {0}, zone = {0};
    const char *rest = strptime(text, "%Y-%m-%d", &parts);
    if (rest) rest = strptime(rest + (*rest == 'T'), " %H:%M:%S", &parts);
    if (rest && *rest == '.') rest += 1 + strspn(rest + 1, "0123456789");
    if (rest) rest = strptime(rest, "%z", &zone);
    if (!rest || *rest) return false;
    const time_t seconds = timegm(&parts) - zone.tm_gmtoff;
    /* Programs in Go print the year 1 for "never". */
    *ret_ms = seconds > 0 ? (uint64_t)seconds * 1000 : 0;
    return true;
}

enum status backup_s3_credentials_make(const struct backup_s3_credential_texts *texts,
                                       struct buf *error,
                                       struct backup_s3_credentials *ret_credentials) {
    const char *token = texts->token ? texts->token : "";
    if (!check_field("AWS_ACCESS_KEY_ID", texts->key_id, error) ||
        !check_field("AWS_SECRET_ACCESS_KEY", texts->key, error) ||
        (*token && !check_field("AWS_SESSION_TOKEN", token, error)))
        return STATUS_INVALID;
    uint64_t expires_ms = 0;
    if (texts->expiration && *texts->expiration && !parse_time(texts->expiration, &expires_ms)) {
        buf_printf(error, "Expiration is not a time such as 2030-01-31T12:00:00Z");
        return STATUS_INVALID;
    }
    *ret_credentials =
        (struct backup_s3_credentials){secret_from_slice(slice_from_text(texts->key_id)),
                                       secret_from_slice(slice_from_text(texts->key)),
                                       secret_from_slice(slice_from_text(token)), expires_ms};
    return STATUS_OK;
}

static const char *text_of(const cJSON *object, const char *name) {
    return cJSON_GetStringValue(cJSON_GetObjectItem(object, name));
}

enum status backup_s3_credentials_from_json(struct slice json, struct buf *error,
                                            struct backup_s3_credentials *ret_credentials) {
    cJSON *object = cJSON_ParseWithLength((const char *)json.data, json.len);
    const cJSON *version = cJSON_GetObjectItem(object, "Version");
    const struct backup_s3_credential_texts texts = {
        text_of(object, "AccessKeyId"), text_of(object, "SecretAccessKey"),
        text_of(object, "SessionToken"), text_of(object, "Expiration")};
    enum status status = STATUS_INVALID;
    if (cJSON_IsNumber(version) && version->valueint == 1 && texts.key_id && texts.key)
        status = backup_s3_credentials_make(&texts, error, ret_credentials);
    else
        buf_printf(error, "expected JSON with \"Version\": 1, AccessKeyId and SecretAccessKey");
    cJSON_Delete(object);
    return status;
}

struct backup_s3_credentials backup_s3_credentials_copy(const struct backup_s3_credentials *from) {
    return (struct backup_s3_credentials){secret_from_slice(slice_from_secret(&from->key_id)),
                                          secret_from_slice(slice_from_secret(&from->key)),
                                          secret_from_slice(slice_from_secret(&from->token)),
                                          from->expires_ms};
}

void backup_s3_credentials_done(struct backup_s3_credentials *credentials) {
    secret_done(&credentials->key_id);
    secret_done(&credentials->key);
    secret_done(&credentials->token);
}
