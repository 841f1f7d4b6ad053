/* What targets and feeds read from outside: URLs, settings, S3's replies, notes and headers. */
#include "base/assert.h"
#include "layers/backup/archive/sealed_file.h"
#include "layers/backup/feed/definition.h"
#include "layers/backup/feed/files.h"
#include "layers/backup/io/target/s3_credentials.h"
#include "layers/backup/io/target/s3_profile.h"
#include "layers/backup/io/target/s3_refusal.h"
#include "layers/backup/io/target/s3_reply.h"
#include "layers/backup/io/url.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* What is accepted can go into a request, and into a message, as it is. */
static void check_url(const char *text) {
    struct backup_url url;
    struct slice host;
    if (!backup_url_parse_endpoint(text, &host)) ASSERT(host.len > 0 && !strpbrk(text, "@?# \r\n"));
    if (backup_url_parse(text, &url)) return;
    if (url.kind == BACKUP_URL_S3 || url.kind == BACKUP_URL_KAFKA)
        ASSERT(url.host.len > 0 && !strpbrk(text, "@?#% \r\n"));
    ASSERT(url.kind == BACKUP_URL_S3 ? !strstr(text, "/../") : url.path.len > 0);
}

static void check_profile(struct slice bytes) {
    struct buf error = {0};
    struct backup_s3_profile profile = {0};
    const enum status status = backup_s3_profile_parse(&profile, bytes, "default", &error);
    ASSERT((status == STATUS_OK) == (error.len == 0));
    for (enum backup_s3_setting i = 0; i < BACKUP_S3_SETTING_COUNT; i++) {
        const char *value = backup_s3_profile_get(&profile, i);
        if (value) ASSERT(status == STATUS_OK && strcspn(value, "\n") == profile.values[i].len);
    }
    backup_s3_profile_done(&profile);
    buf_done(&error);
}

static void check_s3(struct slice bytes) {
    struct buf error = {0};
    struct backup_s3_credentials credentials = {0};
    if (backup_s3_credentials_from_json(bytes, &error, &credentials) == STATUS_OK)
        ASSERT(credentials.key.len > 0 && !strpbrk((const char *)credentials.token.data, "\r\n"));
    else
        ASSERT(error.len > 0);
    backup_s3_credentials_done(&credentials);
    ASSERT(backup_s3_reply_prepare(&error) == STATUS_OK);
    struct backup_s3_reply reply = backup_s3_reply_parse(bytes);
    ASSERT(reply.keys.len == 0 || (reply.is_listing && reply.keys.data[reply.keys.len - 1] == 0));
    const enum status status = backup_s3_refusal_explain(404, bytes, &error).status;
    ASSERT(reply.code.len > 0 ? status != STATUS_OK : status == STATUS_UNAVAILABLE);
    backup_s3_reply_done(&reply);
    buf_done(&error);
}

static void check_feed(struct slice bytes) {
    struct buf again = {0};
    struct backup_feed_definition definition;
    struct backup_files_header header;
    if (backup_feed_definition_decode(bytes, &definition)) {
        backup_feed_definition_encode(&again, &definition);
        ASSERT(slice_equal(bytes, slice_from_buf(&again)));
    } else if (backup_files_header_decode(bytes, &header)) {
        backup_files_header_encode(&again, header);
        ASSERT(slice_has_prefix(bytes, slice_from_buf(&again)));
    }
    buf_done(&again);
}

/* Nobody makes one without the key. */
static void check_sealed_file(struct slice bytes) {
    const struct backup_key key = {{1}};
    struct buf file = buf_from_slice(SLICE_LITERAL(BACKUP_SEALED_FILE_MARK "\n")), contents = {0};
    buf_append(&file, bytes);
    ASSERT(backup_sealed_file_open(&key, slice_from_buf(&file), &contents) != STATUS_OK);
    buf_done(&file);
    buf_done(&contents);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct slice bytes = slice_make(data, size);
    struct buf text = buf_from_slice(bytes);
    check_url(buf_text(&text));
    buf_done(&text);
    check_profile(bytes);
    check_s3(bytes);
    check_feed(bytes);
    check_sealed_file(bytes);
    return 0;
}
