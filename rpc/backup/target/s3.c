#include "rpc/backup/target/s3.h"

#include "base/memory.h"
#include "rpc/backup/target/s3_http.h"
#include "rpc/backup/target/s3_reply.h"

#define FOREIGN_PAGES_MAX 1000 /* in a row, without a name that can be ours */

struct s3 {
    struct backup_store store;
    struct backup_s3_http *http;
    char *bucket;
    char *prefix; /* empty, or with a slash at its end */
};

/* The first row that matches decides. A row has an error's name or an HTTP code. */
static const struct refusal {
    const char *name;
    long code;
    enum status status;
    const char *advice;
} refusals[] = {
    {"NoSuchKey", 0, STATUS_NOT_FOUND, NULL},
    {"NoSuchBucket", 0, STATUS_INVALID, "create the bucket first"},
    {"RequestTimeout", 0, STATUS_TIMEOUT, NULL},
    {"IncompleteBody", 0, STATUS_IO, NULL},
    {"XAmzContentSHA256Mismatch", 0, STATUS_IO, NULL},
    {"XMinioAdminBucketQuotaExceeded", 0, STATUS_NO_SPACE, "raise the bucket's quota"},
    {"QuotaExceeded", 0, STATUS_NO_SPACE, "raise the bucket's quota"},
    {"ExpiredToken", 0, STATUS_UNAVAILABLE, "renew the credentials"},
    {"RequestTimeTooSkewed", 0, STATUS_UNAVAILABLE, "correct this machine's clock"},
    {NULL, 401, STATUS_INVALID, "check the credentials"},
    {NULL, 403, STATUS_INVALID, "check the credentials and their permissions"},
    {NULL, 408, STATUS_TIMEOUT, NULL},
    {NULL, 409, STATUS_BUSY, NULL}, /* two conditional writes met */
    {NULL, 412, STATUS_EXISTS, NULL},
    {NULL, 429, STATUS_BUSY, NULL},
    {NULL, 501, STATUS_UNSUPPORTED, "use a server with conditional writes"},
    {NULL, 507, STATUS_NO_SPACE, "make room on the server"},
};

static struct refusal find_refusal(const char *name, long code) {
    for (size_t i = 0; i < sizeof(refusals) / sizeof(refusals[0]); i++)
        if (refusals[i].name ? strcmp(refusals[i].name, name) == 0 : refusals[i].code == code)
            return refusals[i];
    if (code >= 500) return (struct refusal){.status = STATUS_UNAVAILABLE};
    return (struct refusal){.status = STATUS_INVALID,
                            .advice = "check --s3-endpoint and --s3-region"};
}

static enum status explain(struct backup_request *request, long code) {
    struct backup_s3_reply reply = backup_s3_reply_parse(slice_from_buf(&request->received));
    const char *name = buf_text(&reply.code);
    const struct refusal refusal = find_refusal(name, code);
    buf_printf(&request->error, "unexpected reply HTTP %ld%s%s", code, *name ? " " : "", name);
    if (refusal.advice) buf_printf(&request->error, "; %s", refusal.advice);
    backup_s3_reply_done(&reply);
    return refusal.status;
}

static enum status judge_get(struct backup_request *request, long code) {
    const bool beyond_end = code == 416, whole = code == 200 && request->extent.offset == 0;
    if (!beyond_end && !whole && code != 206) return explain(request, code);
    const uint64_t len_max = beyond_end ? 0 : request->extent.len;
    if (request->received.len > len_max) request->received.len = len_max;
    return STATUS_OK;
}

static enum status send_for_object(const struct s3 *s3, struct backup_request *request,
                                   uint32_t thread_idx) {
    struct buf resource = {0};
    buf_printf(&resource, "/%s/%s%s", s3->bucket, s3->prefix, request->name);
    long code = 0;
    enum status status =
        backup_s3_http_send(s3->http, thread_idx, buf_text(&resource), request, &code);
    buf_done(&resource);
    if (status != STATUS_OK) return status;
    if (request->verb == BACKUP_VERB_GET) return judge_get(request, code);
    if (code == 200 || code == 204) return STATUS_OK;
    status = explain(request, code);
    return status == STATUS_NOT_FOUND && request->verb == BACKUP_VERB_REMOVE ? STATUS_OK : status;
}

static void append_encoded(struct buf *query, const char *text) {
    for (; *text; text++)
        buf_printf(query, backup_url_is_plain(slice_make(text, 1), "-._~") ? "%c" : "%%%02X",
                   (uint8_t)*text);
}

/* The parameters are in alphabetical order, as the signature needs them. */
static struct buf listing_resource(const struct s3 *s3, const struct backup_request *request,
                                   const char *token) {
    struct buf resource = {0};
    buf_printf(&resource, "/%s?", s3->bucket);
    if (*token) {
        buf_printf(&resource, "continuation-token=");
        append_encoded(&resource, token);
        buf_append_byte(&resource, '&');
    }
    buf_printf(&resource, "delimiter=%%2F&list-type=2&prefix=");
    append_encoded(&resource, s3->prefix);
    append_encoded(&resource, request->name);
    if (!*token && *request->after) {
        buf_printf(&resource, "&start-after=");
        append_encoded(&resource, s3->prefix);
        append_encoded(&resource, request->after);
    }
    return resource;
}

static void take_keys(const struct s3 *s3, struct backup_request *request, struct slice keys) {
    const size_t prefix_len = strlen(s3->prefix), folder_len = strlen(request->name);
    for (size_t at = 0; at < keys.len;) {
        const char *key = (const char *)keys.data + at;
        if (strncmp(key, s3->prefix, prefix_len) == 0 &&
            strncmp(key + prefix_len, request->name, folder_len) == 0)
            backup_request_add_name(request, key + prefix_len + folder_len);
        at += strlen(key) + 1;
    }
}

/* Replaces `page` by the one that follows it. */
static enum status list_page(const struct s3 *s3, struct backup_request *request,
                             uint32_t thread_idx, struct backup_s3_reply *page) {
    struct buf resource = listing_resource(s3, request, buf_text(&page->token));
    backup_s3_reply_done(page);
    long code = 0;
    const enum status status =
        backup_s3_http_send(s3->http, thread_idx, buf_text(&resource), request, &code);
    buf_done(&resource);
    if (status != STATUS_OK) return status;
    *page = backup_s3_reply_parse(slice_from_buf(&request->received));
    if (code != 200 || !page->is_listing) return explain(request, code);
    take_keys(s3, request, slice_from_buf(&page->keys));
    return STATUS_OK;
}

static enum status list(const struct s3 *s3, struct backup_request *request, uint32_t thread_idx) {
    struct backup_s3_reply page = {.truncated = true};
    enum status status = STATUS_OK;
    for (int i = 0; status == STATUS_OK && page.truncated && request->name_count == 0; i++) {
        if (i < FOREIGN_PAGES_MAX) {
            status = list_page(s3, request, thread_idx, &page);
        } else {
            buf_printf(&request->error, "it is full of other objects; use a path of its own");
            status = STATUS_INVALID;
        }
    }
    request->more |= page.truncated;
    backup_s3_reply_done(&page);
    return status;
}

static enum status perform(struct backup_store *self, struct backup_request *request,
                           uint32_t thread_idx) {
    const struct s3 *s3 = CONTAINER_OF(self, struct s3, store);
    buf_printf(&request->error, "cannot %s s3://%s/%s%s: ", backup_verb_text(request->verb),
               s3->bucket, s3->prefix, request->name);
    const enum status status = request->verb == BACKUP_VERB_LIST
                                   ? list(s3, request, thread_idx)
                                   : send_for_object(s3, request, thread_idx);
    if (status == STATUS_OK) buf_clear(&request->error);
    if (status != STATUS_OK || request->verb != BACKUP_VERB_GET) buf_done(&request->received);
    return status;
}

static void close_s3(struct backup_store *self) {
    struct s3 *s3 = CONTAINER_OF(self, struct s3, store);
    backup_s3_http_free(s3->http);
    memory_free(s3->bucket);
    memory_free(s3->prefix);
    memory_free(s3);
}

enum status backup_s3_open(const struct backup_url *url, const struct backup_target_config *config,
                           struct buf *error, struct backup_store **ret_store) {
    struct backup_s3_http *http = NULL;
    enum status status = backup_s3_reply_prepare(error);
    if (status == STATUS_OK) status = backup_s3_http_new(config, error, &http);
    if (status != STATUS_OK) return status;
    struct buf bucket = buf_from_slice(url->host), prefix = buf_from_slice(url->path);
    if (prefix.len > 0) buf_append_byte(&prefix, '/');
    struct s3 *s3 = MEMORY_NEW(struct s3);
    *s3 = (struct s3){{perform, close_s3}, http, buf_text(&bucket), buf_text(&prefix)};
    *ret_store = &s3->store;
    return STATUS_OK;
}
