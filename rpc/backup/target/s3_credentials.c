#include "rpc/backup/target/s3_credentials.h"

#include <stdlib.h>
#include <strings.h>

#include "rpc/backup/settings.h"

enum { KEY_ID, KEY, TOKEN, FIELD_COUNT };

static const char *const field_names[FIELD_COUNT] = {"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY",
                                                     "AWS_SESSION_TOKEN"};

static enum status assemble(const struct slice *fields, struct buf *error,
                            struct backup_s3_credentials *ret_credentials) {
    for (size_t i = 0; i < FIELD_COUNT; i++) {
        if (fields[i].len == 0 ? i == TOKEN : slice_is_printable(fields[i])) continue;
        buf_printf(error, "%s %s", field_names[i],
                   fields[i].len ? "has a blank or an unprintable character" : "is not set");
        return STATUS_INVALID;
    }
    *ret_credentials = (struct backup_s3_credentials){secret_from_slice(fields[KEY_ID]),
                                                      secret_from_slice(fields[KEY]),
                                                      secret_from_slice(fields[TOKEN])};
    return STATUS_OK;
}

static bool names_field(struct slice name, const char *field) {
    const struct slice export = SLICE_LITERAL("export ");
    const size_t at = slice_has_prefix(name, export) ? export.len : 0;
    return name.len - at == strlen(field) &&
           strncasecmp((const char *)name.data + at, field, strlen(field)) == 0;
}

static struct slice unquoted(struct slice value) {
    const bool quoted = value.len >= 2 && (value.data[0] == '"' || value.data[0] == '\'') &&
                        value.data[value.len - 1] == value.data[0];
    return quoted ? slice_make(value.data + 1, value.len - 2) : value;
}

enum status backup_s3_credentials_parse(struct slice text, const char *profile, struct buf *error,
                                        struct backup_s3_credentials *ret_credentials) {
    struct slice fields[FIELD_COUNT] = {0};
    struct backup_settings settings = {.rest = text, .section = slice_from_text(profile)};
    enum status status;
    while ((status = backup_settings_next(&settings)) == STATUS_OK) {
        if (!slice_equal(settings.section, slice_from_text(profile))) continue;
        for (size_t i = 0; i < FIELD_COUNT; i++)
            if (names_field(settings.name, field_names[i])) fields[i] = unquoted(settings.value);
    }
    if (status == STATUS_NOT_FOUND) return assemble(fields, error, ret_credentials);
    buf_printf(error, "line %u is not `name = value`", settings.line);
    return status;
}

static enum status from_environment(struct buf *error,
                                    struct backup_s3_credentials *ret_credentials) {
    struct slice fields[FIELD_COUNT] = {0};
    for (size_t i = 0; i < FIELD_COUNT; i++) {
        const char *value = getenv(field_names[i]);
        if (value) fields[i] = slice_from_text(value);
    }
    const enum status status = assemble(fields, error, ret_credentials);
    if (status != STATUS_OK) buf_printf(error, "; set it, or give --s3-credentials-file");
    return status;
}

enum status backup_s3_credentials_load(const char *path, struct buf *error,
                                       struct backup_s3_credentials *ret_credentials) {
    if (!path) return from_environment(error, ret_credentials);
    const char *profile = getenv("AWS_PROFILE");
    if (!profile || !*profile) profile = "default";
    struct secret text;
    if (secret_read_file(path, error, &text) != STATUS_OK) return STATUS_INVALID;
    const enum status status =
        backup_s3_credentials_parse(slice_from_secret(&text), profile, error, ret_credentials);
    if (status != STATUS_OK)
        buf_printf(error, " in %s (profile %s; AWS_PROFILE chooses another)", path, profile);
    secret_done(&text);
    return status;
}

void backup_s3_credentials_done(struct backup_s3_credentials *credentials) {
    secret_done(&credentials->key_id);
    secret_done(&credentials->key);
    secret_done(&credentials->token);
}
