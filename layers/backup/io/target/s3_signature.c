#include "layers/backup/io/target/s3_signature.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>

#include "base/assert.h"
#include "base/hex.h"

#define ALGORITHM "AWS4-HMAC-SHA256"
#define DAY_LEN 8 /* 20300131 */

void backup_s3_append_sha256(struct buf *text, struct slice bytes) {
    uint8_t hash[SHA256_DIGEST_LENGTH];
    ASSERT(SHA256(bytes.data, bytes.len, hash));
    hex_append(text, slice_make(hash, sizeof(hash)));
}

static void append_header_names(struct buf *out, struct slice headers) {
    bool in_name = true;
    for (size_t i = 0; i + 1 < headers.len; i++) {
        const uint8_t byte = headers.data[i];
        in_name = byte == '\n' || (in_name && byte != ':');
        if (in_name) buf_append_byte(out, byte == '\n' ? ';' : byte);
    }
}

static void append_request_hash(struct buf *out, const struct backup_s3_signing *signing) {
    const size_t path_len = strcspn(signing->resource, "?");
    const char *query = signing->resource + path_len + (signing->resource[path_len] == '?');
    struct buf request = {0};
    buf_printf(&request, "%s\n%.*s\n%s\n", signing->method, (int)path_len, signing->resource,
               query);
    buf_append(&request, signing->headers);
    buf_append_byte(&request, '\n');
    append_header_names(&request, signing->headers);
    buf_printf(&request, "\n%s", signing->body_sha256);
    backup_s3_append_sha256(out, slice_from_buf(&request));
    buf_done(&request);
}

/* Each part is authenticated with the result for the part before it as the key. */
static void append_signature(struct buf *out, const struct backup_s3_signing *signing,
                             struct slice text) {
    const struct slice parts[] = {slice_make(signing->time, DAY_LEN),
                                  slice_from_text(signing->region), SLICE_LITERAL("s3"),
                                  SLICE_LITERAL("aws4_request"), text};
    const struct slice secret = slice_from_secret(&signing->credentials->key);
    struct buf first = {0};
    buf_reserve(&first, secret.len + 4); /* so that growing leaves no copy behind */
    buf_append(&first, SLICE_LITERAL("AWS4"));
    buf_append(&first, secret);
    struct slice key = slice_from_buf(&first);
    uint8_t results[2][SHA256_DIGEST_LENGTH];
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        ASSERT(HMAC(EVP_sha256(), key.data, (int)key.len, parts[i].data, parts[i].len,
                    results[i % 2], NULL));
        key = slice_make(results[i % 2], SHA256_DIGEST_LENGTH);
    }
    hex_append(out, key);
    OPENSSL_cleanse(results, sizeof(results));
    OPENSSL_cleanse(first.data, first.len);
    buf_done(&first);
}

void backup_s3_signature_append(struct buf *out, const struct backup_s3_signing *signing) {
    struct buf scope = {0}, text = {0};
    buf_printf(&scope, "%.*s/%s/s3/aws4_request", DAY_LEN, signing->time, signing->region);
    buf_printf(&text, ALGORITHM "\n%s\n%s\n", signing->time, buf_text(&scope));
    append_request_hash(&text, signing);
    buf_printf(out, ALGORITHM " Credential=%s/%s, SignedHeaders=",
               (const char *)signing->credentials->key_id.data, buf_text(&scope));
    append_header_names(out, signing->headers);
    buf_printf(out, ", Signature=");
    append_signature(out, signing, slice_from_buf(&text));
    buf_done(&scope);
    buf_done(&text);
}
