#include "layers/backup/io/target/s3_profile.h"

#include <ctype.h>
#include <strings.h>
#include <sys/stat.h>

#include "layers/backup/io/settings.h"

static const struct {
    const char *in_file, *variable;
} names[BACKUP_S3_SETTING_COUNT] = {
    [BACKUP_S3_KEY_ID] = {"aws_access_key_id", "AWS_ACCESS_KEY_ID"},
    [BACKUP_S3_KEY] = {"aws_secret_access_key", "AWS_SECRET_ACCESS_KEY"},
    [BACKUP_S3_TOKEN] = {"aws_session_token", "AWS_SESSION_TOKEN"},
    [BACKUP_S3_PROCESS] = {"credential_process", NULL},
    [BACKUP_S3_IDENTITY_FILE] = {"web_identity_token_file", "AWS_WEB_IDENTITY_TOKEN_FILE"},
    [BACKUP_S3_ROLE] = {"role_arn", "AWS_ROLE_ARN"},
    [BACKUP_S3_SESSION_NAME] = {"role_session_name", "AWS_ROLE_SESSION_NAME"},
    [BACKUP_S3_ENDPOINT] = {"endpoint_url", NULL},
    [BACKUP_S3_SERVICES] = {"services", NULL},
    [BACKUP_S3_REGION] = {"region", NULL},
    [BACKUP_S3_CA_FILE] = {"ca_bundle", NULL},
};

typedef enum status read_fn(const char *path, struct buf *error, struct secret *ret_text);

const char *backup_s3_profile_get(const struct backup_s3_profile *profile,
                                  enum backup_s3_setting setting) {
    return profile->values[setting].len > 0 ? (const char *)profile->values[setting].data : NULL;
}

static void forget(struct backup_s3_profile *profile, size_t first, size_t last) {
    for (size_t i = first; i <= last; i++)
        secret_done(&profile->values[i]);
}

void backup_s3_profile_done(struct backup_s3_profile *profile) {
    forget(profile, 0, BACKUP_S3_SETTING_COUNT - 1);
    buf_done(&profile->origin);
}

static struct slice without(const char *prefix, struct slice text) {
    if (!slice_has_prefix(text, slice_from_text(prefix))) return text;
    return backup_settings_trim(slice_make(text.data + strlen(prefix), text.len - strlen(prefix)));
}

static struct slice unquoted(struct slice value) {
    const bool quoted = value.len >= 2 && (value.data[0] == '"' || value.data[0] == '\'') &&
                        value.data[value.len - 1] == value.data[0];
    return quoted ? slice_make(value.data + 1, value.len - 2) : value;
}

/* A comment begins after a blank. */
static struct slice uncommented(struct slice value) {
    for (size_t i = 1; i < value.len; i++)
        if ((value.data[i] == '#' || value.data[i] == ';') && isblank(value.data[i - 1]))
            return backup_settings_trim(slice_make(value.data, i));
    return value;
}

/* Commands, paths and secrets may contain what looks like a comment. */
static struct slice value_of(size_t setting, struct slice text) {
    if (setting == BACKUP_S3_PROCESS) return text;
    const bool literal = setting == BACKUP_S3_KEY || setting == BACKUP_S3_IDENTITY_FILE ||
                         setting == BACKUP_S3_CA_FILE;
    return unquoted(literal ? text : uncommented(text));
}

static void note_setting(struct slice *values, const struct backup_settings *settings) {
    const struct slice name = without("export ", settings->name);
    for (size_t i = 0; i < BACKUP_S3_SETTING_COUNT; i++)
        if (name.len == strlen(names[i].in_file) &&
            strncasecmp((const char *)name.data, names[i].in_file, name.len) == 0)
            values[i] = value_of(i, settings->value);
}

static void lay_over(struct backup_s3_profile *profile, const struct slice *values) {
    /* A key must not be paired with the token of another. */
    if (values[BACKUP_S3_KEY_ID].len > 0) forget(profile, BACKUP_S3_KEY_ID, BACKUP_S3_PROCESS);
    for (size_t i = 0; i < BACKUP_S3_SETTING_COUNT; i++) {
        if (values[i].len == 0) continue;
        secret_done(&profile->values[i]);
        profile->values[i] = secret_from_slice(values[i]);
    }
}

/* The endpoint_url in the group `s3 =` of the section [services NAME]; empty if there is none. */
static struct slice endpoint_for_s3(struct slice text, struct slice name) {
    struct backup_settings settings = {.rest = text};
    size_t group_indent = SIZE_MAX; /* while the lines belong to that group */
    while (backup_settings_next(&settings) == STATUS_OK) {
        if (!slice_has_prefix(settings.section, SLICE_LITERAL("services ")) ||
            !slice_equal(unquoted(without("services ", settings.section)), name))
            continue;
        if (settings.indent <= group_indent)
            group_indent =
                slice_equal(settings.name, SLICE_LITERAL("s3")) ? settings.indent : SIZE_MAX;
        else if (slice_equal(settings.name, SLICE_LITERAL("endpoint_url")))
            return value_of(BACKUP_S3_ENDPOINT, settings.value);
    }
    return SLICE_EMPTY;
}

enum status backup_s3_profile_parse(struct backup_s3_profile *profile, struct slice text,
                                    const char *name, struct buf *error) {
    struct slice values[BACKUP_S3_SETTING_COUNT] = {0};
    struct backup_settings settings = {.rest = text, .section = slice_from_text(name)};
    size_t indent_max = SIZE_MAX; /* deeper lines belong to a group, such as `s3 =` */
    enum status status;
    while ((status = backup_settings_next(&settings)) == STATUS_OK) {
        const struct slice section = unquoted(without("profile ", settings.section));
        if (!slice_equal(section, slice_from_text(name)) || settings.indent > indent_max) continue;
        indent_max = settings.value.len == 0 ? settings.indent : SIZE_MAX;
        note_setting(values, &settings);
        profile->found = true;
    }
    if (status != STATUS_NOT_FOUND) {
        buf_printf(error, "line %u is not `name = value`", settings.line);
        return status;
    }
    const struct slice endpoint = endpoint_for_s3(text, values[BACKUP_S3_SERVICES]);
    if (endpoint.len > 0) values[BACKUP_S3_ENDPOINT] = endpoint;
    lay_over(profile, values);
    return STATUS_OK;
}

static const char *chosen_name(void) {
    const char *name = backup_settings_variable("AWS_PROFILE");
    return name ? name : "default";
}

static enum status add_file(struct backup_s3_profile *profile, const char *path, read_fn *read_file,
                            struct buf *error) {
    struct secret text;
    const enum status read = read_file(path, error, &text);
    if (read != STATUS_OK) return read == STATUS_UNAVAILABLE ? read : STATUS_INVALID;
    const enum status status =
        backup_s3_profile_parse(profile, slice_from_secret(&text), chosen_name(), error);
    if (status != STATUS_OK) buf_printf(error, " in %s", path);
    secret_done(&text);
    struct stat file;
    if (stat(path, &file) == 0 && !S_ISREG(file.st_mode)) profile->may_change = false;
    return status;
}

static enum status add_default_file(struct backup_s3_profile *profile, const char *variable,
                                    const char *usual, read_fn *read_file, struct buf *error) {
    const char *given = backup_settings_variable(variable),
               *home = backup_settings_variable("HOME");
    const char *name = given ? given : usual;
    const bool at_home = home && strncmp(name, "~/", 2) == 0;
    struct buf path = {0};
    buf_printf(&path, "%s%s", at_home ? home : "", name + at_home);
    buf_printf(&profile->origin, "%s%s", profile->origin.len > 0 ? " or " : "", buf_text(&path));
    /* People turn a file off by naming /dev/null. */
    struct stat file;
    const bool present = stat(buf_text(&path), &file) == 0 && !S_ISCHR(file.st_mode);
    const enum status status =
        present ? add_file(profile, buf_text(&path), read_file, error) : STATUS_OK;
    buf_done(&path);
    return status;
}

static enum status from_default_files(struct backup_s3_profile *profile, struct buf *error) {
    const enum status status = add_default_file(profile, "AWS_CONFIG_FILE", "~/.aws/config",
                                                backup_settings_read_file, error);
    if (status != STATUS_OK) return status;
    return add_default_file(profile, "AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials",
                            secret_read_file, error);
}

/* This file gives only credentials, and its keys win over whatever else it has. */
static enum status from_given_file(struct backup_s3_profile *profile, const char *path,
                                   struct buf *error) {
    buf_printf(&profile->origin, "%s", path);
    const enum status status = add_file(profile, path, secret_read_file, error);
    const bool has_keys = backup_s3_profile_get(profile, BACKUP_S3_KEY_ID);
    forget(profile, has_keys ? BACKUP_S3_PROCESS : BACKUP_S3_ENDPOINT, BACKUP_S3_CA_FILE);
    return status;
}

/* Takes a group of variables if the first of them is set. */
static bool from_environment(struct backup_s3_profile *profile, size_t first, size_t last) {
    if (!backup_settings_variable(names[first].variable)) return false;
    for (size_t i = first; i <= last; i++) {
        const char *value = backup_settings_variable(names[i].variable);
        if (value) profile->values[i] = secret_from_slice(slice_from_text(value));
    }
    buf_printf(&profile->origin, "the environment");
    return true;
}

enum status backup_s3_profile_load(struct backup_s3_profile *profile, const char *path,
                                   struct buf *error) {
    if (!path && (from_environment(profile, BACKUP_S3_KEY_ID, BACKUP_S3_TOKEN) ||
                  from_environment(profile, BACKUP_S3_IDENTITY_FILE, BACKUP_S3_SESSION_NAME)))
        return STATUS_OK;
    profile->may_change = true;
    const enum status status =
        path ? from_given_file(profile, path, error) : from_default_files(profile, error);
    if (status == STATUS_OK && !profile->found && backup_settings_variable("AWS_PROFILE")) {
        buf_printf(error, "the profile %s is missing or empty in %s; correct or unset AWS_PROFILE",
                   chosen_name(), buf_text(&profile->origin));
        return STATUS_INVALID;
    }
    buf_printf(&profile->origin, " (profile %s; AWS_PROFILE chooses another)", chosen_name());
    return status;
}
