#include "layers/backup/io/target/s3_reply.h"

#include <expat.h>

#include "base/assert.h"
#include "layers/backup/io/library.h"
#include "layers/backup/io/url.h"

#define CODE_BYTES_MAX 64
#define SESSION "/AssumeRoleWithWebIdentityResponse/AssumeRoleWithWebIdentityResult/Credentials/"

#define EXPAT_FUNCTIONS(X)         \
    X(XML_ParserCreate)            \
    X(XML_SetUserData)             \
    X(XML_SetElementHandler)       \
    X(XML_SetCharacterDataHandler) \
    X(XML_Parse)                   \
    X(XML_ParserFree)

static struct { EXPAT_FUNCTIONS(BACKUP_LIBRARY_FIELD) } expat;

struct reading {
    struct backup_s3_reply reply;
    struct buf path; /* of the open element: "/Error/Code" */
    struct buf text; /* since the last start tag */
};

enum status backup_s3_reply_prepare(struct buf *error) {
    static const char *const names[] = {EXPAT_FUNCTIONS(BACKUP_LIBRARY_NAME) NULL};
    static const struct backup_library library = {"libexpat.so.1", "libexpat1", names};
    return expat.XML_ParserFree ? STATUS_OK : backup_library_load(&library, error, &expat);
}

static void on_start(void *ctx, const char *name, const char **attributes) {
    struct reading *reading = ctx;
    buf_printf(&reading->path, "/%s", name);
    buf_clear(&reading->text);
}

static void on_text(void *ctx, const char *text, int len) {
    struct reading *reading = ctx;
    buf_append(&reading->text, slice_make(text, (size_t)len));
}

static void note_session(struct backup_s3_reply *reply, const char *field, struct slice text) {
    if (strcmp(field, "AccessKeyId") == 0) buf_assign(&reply->session.key_id, text);
    if (strcmp(field, "SecretAccessKey") == 0) buf_assign(&reply->session.key, text);
    if (strcmp(field, "SessionToken") == 0) buf_assign(&reply->session.token, text);
    if (strcmp(field, "Expiration") == 0) buf_assign(&reply->session.expiration, text);
}

static void on_end(void *ctx, const char *name) {
    struct reading *reading = ctx;
    struct backup_s3_reply *reply = &reading->reply;
    const char *path = buf_text(&reading->path);
    const struct slice text = slice_from_buf(&reading->text);
    if (strcmp(path, "/ListBucketResult/Contents/Key") == 0) {
        buf_append(&reply->keys, text);
        buf_append_byte(&reply->keys, 0);
    } else if (strcmp(path, "/ListBucketResult/IsTruncated") == 0) {
        reply->truncated = !slice_equal(text, SLICE_LITERAL("false"));
    } else if (strcmp(path, "/ListBucketResult/NextContinuationToken") == 0) {
        buf_assign(&reply->token, text);
    } else if (strcmp(path, "/ListBucketResult") == 0) {
        reply->is_listing = true;
    } else if (strncmp(path, SESSION, strlen(SESSION)) == 0) {
        note_session(reply, path + strlen(SESSION), text);
    } else if (strcmp(path, "/Error/Code") == 0 || strcmp(path, "/ErrorResponse/Error/Code") == 0) {
        if (text.len <= CODE_BYTES_MAX && backup_url_is_plain(text, "."))
            buf_assign(&reply->code, text);
    }
    reading->path.len -= strlen(name) + 1;
}

struct backup_s3_reply backup_s3_reply_parse(struct slice xml) {
    struct reading reading = {0};
    XML_Parser parser = expat.XML_ParserCreate(NULL);
    ASSERT(parser && xml.len <= INT32_MAX);
    expat.XML_SetUserData(parser, &reading);
    expat.XML_SetElementHandler(parser, on_start, on_end);
    expat.XML_SetCharacterDataHandler(parser, on_text);
    if (expat.XML_Parse(parser, (const char *)xml.data, (int)xml.len, 1) != XML_STATUS_OK)
        backup_s3_reply_done(&reading.reply);
    expat.XML_ParserFree(parser);
    buf_done(&reading.path);
    buf_done(&reading.text);
    return reading.reply;
}

void backup_s3_reply_done(struct backup_s3_reply *reply) {
    buf_done(&reply->code);
    buf_done(&reply->keys);
    buf_done(&reply->token);
    buf_done(&reply->session.key_id);
    buf_done(&reply->session.key);
    buf_done(&reply->session.token);
    buf_done(&reply->session.expiration);
    *reply = (struct backup_s3_reply){0};
}
