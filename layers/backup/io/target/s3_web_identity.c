#include "layers/backup/io/target/s3_web_identity.h"

#include "layers/backup/io/settings.h"
#include "layers/backup/io/target/s3_reply.h"
#include "layers/backup/io/url.h"

/* Customers' own servers have names in these domains too, such as those of load balancers. */
static const char *amazon_domain_of(const char *host) {
    if (strncmp(host, "s3.", 3) != 0 && !strstr(host, ".s3.")) return NULL;
    const char *domain = strstr(host, ".amazonaws.com");
    const bool known = domain && (strcmp(domain, ".amazonaws.com") == 0 ||
                                  strcmp(domain, ".amazonaws.com.cn") == 0);
    return known ? domain : NULL;
}

void backup_s3_web_identity_default_url(const struct backup_s3_server *s3, struct buf *url) {
    struct slice authority;
    if (!s3->endpoint || backup_url_parse_endpoint(s3->endpoint, &authority)) return;
    struct buf host = buf_from_slice(authority);
    host.len = strcspn(buf_text(&host), ":");
    const char *domain = amazon_domain_of(buf_text(&host));
    if (domain) buf_printf(url, "https://sts.%s%s", s3->region ? s3->region : "us-east-1", domain);
    buf_done(&host);
}

enum status backup_s3_web_identity_open(const struct backup_s3_profile *profile,
                                        const struct backup_s3_server *s3, struct buf *error,
                                        struct backup_s3_http **ret_sts) {
    if (!backup_s3_profile_get(profile, BACKUP_S3_ROLE)) {
        buf_printf(error, "web identity needs a role; set AWS_ROLE_ARN, or role_arn in a profile");
        return STATUS_INVALID;
    }
    struct buf usual = {0};
    backup_s3_web_identity_default_url(s3, &usual);
    const char *given = backup_settings_variable("AWS_ENDPOINT_URL_STS");
    const struct backup_s3_server sts = {.endpoint = given ? given : buf_text(&usual),
                                         .ca_file = s3->ca_file,
                                         .insecure = s3->insecure};
    struct slice host;
    enum status status = STATUS_INVALID;
    if (backup_url_parse_endpoint(sts.endpoint, &host))
        buf_printf(error, "web identity needs AWS_ENDPOINT_URL_STS=https://HOST[:PORT]; "
                          "Amazon's is https://sts.REGION.amazonaws.com");
    else
        status = backup_s3_http_new(&sts, error, ret_sts);
    buf_done(&usual);
    return status;
}

static enum status write_form(struct buf *form, const struct backup_s3_profile *profile,
                              struct buf *error) {
    struct secret token;
    const enum status status = backup_settings_read_file(
        backup_s3_profile_get(profile, BACKUP_S3_IDENTITY_FILE), error, &token);
    if (status != STATUS_OK) return status;
    const char *session = backup_s3_profile_get(profile, BACKUP_S3_SESSION_NAME);
    buf_printf(form, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=");
    backup_url_append_encoded(form, slice_from_secret(&profile->values[BACKUP_S3_ROLE]));
    buf_printf(form, "&RoleSessionName=");
    backup_url_append_encoded(form, slice_from_text(session ? session : "flotilla"));
    buf_printf(form, "&WebIdentityToken=");
    backup_url_append_encoded(form, backup_settings_trim(slice_from_secret(&token)));
    secret_done(&token);
    return STATUS_OK;
}

static enum status read_answer(const struct backup_s3_answer *answer, struct buf *error,
                               struct backup_s3_credentials *ret_credentials) {
    struct backup_s3_reply reply = backup_s3_reply_parse(slice_from_buf(&answer->body));
    const struct backup_s3_credential_texts texts = {
        buf_text(&reply.session.key_id), buf_text(&reply.session.key),
        buf_text(&reply.session.token), buf_text(&reply.session.expiration)};
    enum status status = STATUS_UNAVAILABLE;
    if (answer->code == 200 && *texts.key_id) {
        status = backup_s3_credentials_make(&texts, error, ret_credentials);
        if (status != STATUS_OK) buf_printf(error, " in the reply of the token service");
    } else {
        buf_printf(error,
                   "the token service gave no credentials (HTTP %ld%s%s); check the web identity "
                   "token, the role and AWS_ENDPOINT_URL_STS",
                   answer->code, reply.code.len > 0 ? " " : "", buf_text(&reply.code));
    }
    backup_s3_reply_done(&reply);
    return status;
}

enum status backup_s3_web_identity_fetch(struct backup_s3_http *sts,
                                         const struct backup_s3_profile *profile,
                                         const _Atomic bool *cancelled, struct buf *error,
                                         struct backup_s3_credentials *ret_credentials) {
    struct buf form = {0};
    enum status status = write_form(&form, profile, error);
    const struct backup_s3_message message = {.method = BACKUP_S3_POST,
                                              .resource = "/",
                                              .body = slice_from_buf(&form),
                                              .cancelled = cancelled};
    struct backup_s3_answer answer = {0};
    if (status == STATUS_OK) status = backup_s3_http_send(sts, 0, &message, error, &answer);
    if (status == STATUS_OK) status = read_answer(&answer, error, ret_credentials);
    buf_done(&answer.body);
    buf_done(&form);
    return status;
}
