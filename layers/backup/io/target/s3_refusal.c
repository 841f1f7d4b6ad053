#include "layers/backup/io/target/s3_refusal.h"

#include "layers/backup/io/target/s3_reply.h"

/* The first row that matches decides. A row has an error's name or an HTTP code. */
static const struct row {
    const char *name;
    long code;
    enum status status;
    const char *advice;
} rows[] = {
    {"NoSuchKey", 0, STATUS_NOT_FOUND, NULL},
    {"NoSuchBucket", 0, STATUS_INVALID, "create the bucket first"},
    {"RequestTimeout", 0, STATUS_TIMEOUT, NULL},
    {"IncompleteBody", 0, STATUS_IO, NULL},
    {"XAmzContentSHA256Mismatch", 0, STATUS_IO, NULL},
    {"XMinioAdminBucketQuotaExceeded", 0, STATUS_NO_SPACE, "raise the bucket's quota"},
    {"QuotaExceeded", 0, STATUS_NO_SPACE, "raise the bucket's quota"},
    {"BadDigest", 0, STATUS_IO, NULL},
    {"RequestTimeTooSkewed", 0, STATUS_UNAVAILABLE, "correct this machine's clock"},
    {"Throttling", 0, STATUS_BUSY, NULL},
    {"ThrottlingException", 0, STATUS_BUSY, NULL},
    {"RequestThrottled", 0, STATUS_BUSY, NULL},
    {"RequestLimitExceeded", 0, STATUS_BUSY, NULL},
    {"InvalidObjectState", 0, STATUS_INVALID,
     "the object is archived, so bring it back to a storage class that can be read"},
    /* It is not followed, so that the data goes to no other server than the configured one. */
    {NULL, 307, STATUS_UNAVAILABLE,
     "a new bucket may redirect for a while; give its region's own --s3-endpoint"},
    {NULL, 401, STATUS_INVALID, "check the credentials"},
    {NULL, 403, STATUS_INVALID, "check the credentials and their permissions"},
    {NULL, 408, STATUS_TIMEOUT, NULL},
    {NULL, 409, STATUS_BUSY, NULL}, /* two conditional writes met */
    {NULL, 412, STATUS_EXISTS, NULL},
    {NULL, 429, STATUS_BUSY, NULL},
    {NULL, 501, STATUS_UNSUPPORTED, "use a server with conditional writes"},
    {NULL, 507, STATUS_NO_SPACE, "free some space on the server"},
};

static const struct {
    const char *name;
    enum backup_s3_cause cause;
} causes[] = {
    {"ExpiredToken", BACKUP_S3_CAUSE_CREDENTIALS},
    {"InvalidAccessKeyId", BACKUP_S3_CAUSE_CREDENTIALS},
    {"InvalidToken", BACKUP_S3_CAUSE_CREDENTIALS},
    {"InvalidTokenId", BACKUP_S3_CAUSE_CREDENTIALS},
    {"TokenRefreshRequired", BACKUP_S3_CAUSE_CREDENTIALS},
    {"AccessDenied", BACKUP_S3_CAUSE_POLICY},
    {"InvalidRange", BACKUP_S3_CAUSE_RANGE},
};

static enum backup_s3_cause find_cause(const char *name) {
    for (size_t i = 0; i < sizeof(causes) / sizeof(causes[0]); i++)
        if (strcmp(causes[i].name, name) == 0) return causes[i].cause;
    return BACKUP_S3_CAUSE_OTHER;
}

static struct row find_row(const char *name, long code) {
    /* S3 names its errors. The body of a 412 may be cut off, but a writer reads the object then. */
    if (!*name && code != 412)
        return (struct row){.status = STATUS_UNAVAILABLE,
                            .advice =
                                "it does not come from S3, so check --s3-endpoint and any proxy"};
    if (code < 300) return (struct row){.status = STATUS_UNAVAILABLE};
    if (find_cause(name) == BACKUP_S3_CAUSE_CREDENTIALS)
        return (struct row){.status = STATUS_INVALID,
                            .advice = "check the credentials, or renew them"};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        if (rows[i].name ? strcmp(rows[i].name, name) == 0 : rows[i].code == code) return rows[i];
    if (code >= 500) return (struct row){.status = STATUS_UNAVAILABLE};
    return (struct row){.status = STATUS_INVALID, .advice = "check --s3-endpoint and --s3-region"};
}

struct backup_s3_refusal backup_s3_refusal_explain(long code, struct slice body,
                                                   struct buf *error) {
    struct backup_s3_reply reply = backup_s3_reply_parse(body);
    const char *name = buf_text(&reply.code);
    const struct row row = find_row(name, code);
    const struct backup_s3_refusal refusal = {row.status, find_cause(name)};
    buf_printf(error, "unexpected reply HTTP %ld%s%s", code, *name ? " " : "", name);
    if (row.advice) buf_printf(error, "; %s", row.advice);
    backup_s3_reply_done(&reply);
    return refusal;
}
