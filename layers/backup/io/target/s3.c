#include "layers/backup/io/target/s3.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "layers/backup/io/settings.h"
#include "layers/backup/io/target/s3_http.h"
#include "layers/backup/io/target/s3_provider.h"
#include "layers/backup/io/target/s3_refusal.h"
#include "layers/backup/io/target/s3_reply.h"

#define FOREIGN_PAGES_MAX 1000 /* in a row, without a name that can be ours */
#define READ_BACK_BYTES_MAX 65536u

struct s3 {
    struct backup_store store;
    struct backup_s3_http *http;
    struct backup_s3_provider *provider;
    char *bucket;
    char *prefix; /* empty, or with a slash at its end */
    /* A get has been told that its object is missing, so a denial does not stand for that. */
    _Atomic bool tells_absence;
};

/* One attempt at a request, which may take several exchanges. */
struct attempt {
    struct s3 *s3;
    struct backup_request *request;
    uint32_t thread_idx;
    struct backup_s3_credentials credentials;
    /* Of the last exchange. */
    struct backup_s3_answer answer;
    enum backup_s3_cause cause;
    struct buf error;
};

static enum status send_message(struct attempt *attempt, struct backup_s3_message message) {
    message.credentials = &attempt->credentials;
    message.cancelled = &attempt->request->call.cancelled;
    message.progress = attempt->request->progress;
    attempt->cause = BACKUP_S3_CAUSE_OTHER;
    buf_clear(&attempt->error);
    return backup_s3_http_send(attempt->s3->http, attempt->thread_idx, &message, &attempt->error,
                               &attempt->answer);
}

static enum status send_for_object(struct attempt *attempt, struct backup_s3_message message) {
    struct buf resource = {0};
    buf_printf(&resource, "/%s/%s%s", attempt->s3->bucket, attempt->s3->prefix,
               attempt->request->name);
    message.resource = buf_text(&resource);
    const enum status status = send_message(attempt, message);
    buf_done(&resource);
    return status;
}

static enum status explain(struct attempt *attempt) {
    const struct backup_s3_refusal refusal = backup_s3_refusal_explain(
        attempt->answer.code, slice_from_buf(&attempt->answer.body), &attempt->error);
    attempt->cause = refusal.cause;
    if (refusal.cause == BACKUP_S3_CAUSE_CREDENTIALS &&
        backup_s3_provider_reject(attempt->s3->provider, &attempt->credentials))
        return STATUS_UNAVAILABLE;
    return refusal.status;
}

/* The parameters are in alphabetical order, as the signature needs them. */
static struct buf listing_resource(const struct s3 *s3, const struct backup_request *request,
                                   const char *token) {
    struct buf resource = {0};
    buf_printf(&resource, "/%s?", s3->bucket);
    if (*token) {
        buf_printf(&resource, "continuation-token=");
        backup_url_append_encoded(&resource, slice_from_text(token));
        buf_append_byte(&resource, '&');
    }
    buf_printf(&resource, "delimiter=%%2F&list-type=2&prefix=");
    backup_url_append_encoded(&resource, slice_from_text(s3->prefix));
    backup_url_append_encoded(&resource, slice_from_text(request->name));
    if (!*token && *request->after) {
        buf_printf(&resource, "&start-after=");
        backup_url_append_encoded(&resource, slice_from_text(s3->prefix));
        backup_url_append_encoded(&resource, slice_from_text(request->after));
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
static enum status list_page(struct attempt *attempt, struct backup_s3_reply *page) {
    struct buf resource = listing_resource(attempt->s3, attempt->request, buf_text(&page->token));
    backup_s3_reply_done(page);
    const enum status status =
        send_message(attempt, (struct backup_s3_message){.method = BACKUP_S3_GET,
                                                         .resource = buf_text(&resource)});
    buf_done(&resource);
    if (status != STATUS_OK) return status;
    *page = backup_s3_reply_parse(slice_from_buf(&attempt->answer.body));
    if (attempt->answer.code == 200 && page->is_listing) return STATUS_OK;
    const enum status refusal = explain(attempt);
    if (refusal != STATUS_NOT_FOUND) return refusal;
    /* The server has taken the bucket's name for an object's. */
    buf_printf(&attempt->error, "; give --s3-endpoint without the bucket's name");
    return STATUS_INVALID;
}

static enum status list(struct attempt *attempt) {
    struct backup_request *request = attempt->request;
    struct backup_s3_reply page = {.truncated = true};
    enum status status = STATUS_OK;
    for (int i = 0; status == STATUS_OK && page.truncated && request->name_count == 0; i++) {
        if (i < FOREIGN_PAGES_MAX) {
            status = list_page(attempt, &page);
            if (status == STATUS_OK) take_keys(attempt->s3, request, slice_from_buf(&page.keys));
        } else {
            buf_printf(&attempt->error, "it is full of other objects; use a path of its own");
            status = STATUS_INVALID;
        }
    }
    request->more |= page.truncated;
    backup_s3_reply_done(&page);
    return status;
}

/* Whether a listing lacks the request's object. */
static enum status look_up(struct attempt *attempt, bool *ret_unlisted) {
    struct backup_s3_reply page = {0};
    struct buf key = {0};
    buf_printf(&key, "%s%s", attempt->s3->prefix, attempt->request->name);
    const enum status status = list_page(attempt, &page);
    /* A key sorts first among those that begin with it. */
    if (status == STATUS_OK)
        *ret_unlisted =
            page.keys.len > 0 ? strcmp(buf_text(&page.keys), buf_text(&key)) != 0 : !page.truncated;
    buf_done(&key);
    backup_s3_reply_done(&page);
    return status;
}

static enum status get_once(struct attempt *attempt, struct backup_extent extent) {
    struct backup_s3_answer *answer = &attempt->answer;
    enum status status = send_for_object(
        attempt, (struct backup_s3_message){.method = BACKUP_S3_GET, .extent = extent});
    if (status != STATUS_OK) return status;
    const bool has_extent = answer->code == 206 || (answer->code == 200 && extent.offset == 0);
    if (has_extent && answer->is_cut_short) {
        buf_printf(&attempt->error, "the reply has only a part of the bytes; check any proxy");
        return STATUS_UNAVAILABLE;
    }
    if (has_extent && answer->has_etag && !answer->is_html) {
        answer->body.len = min_u64(answer->body.len, extent.len);
        return STATUS_OK;
    }
    status = explain(attempt);
    buf_clear(&answer->body);
    if (status == STATUS_NOT_FOUND && !answer->is_deleted) attempt->s3->tells_absence = true;
    return attempt->cause == BACKUP_S3_CAUSE_RANGE ? STATUS_OK : status;
}

/* A proxy's page can have an ETag too. */
static bool may_be_foreign(const struct backup_s3_answer *answer) {
    return answer->code / 100 == 2 && !answer->has_request_id && !answer->is_binary;
}

/* Leaves the bytes in the answer. Two answers need a listing and a second get: bytes with no sign
 * of S3, and a denial. A server may deny access to a missing object if the user may list only a
 * part of the bucket. A listing may trail, so it counts as proof only with such a server. */
static enum status get(struct attempt *attempt, struct backup_extent extent) {
    enum status status = get_once(attempt, extent);
    const bool doubtful = status == STATUS_OK && may_be_foreign(&attempt->answer);
    if (!doubtful && attempt->cause != BACKUP_S3_CAUSE_POLICY) return status;
    bool unlisted = false;
    status = look_up(attempt, &unlisted);
    if (status != STATUS_OK) return status;
    status = get_once(attempt, extent);
    if (!unlisted) return status;
    if (status == STATUS_OK && may_be_foreign(&attempt->answer)) {
        buf_printf(&attempt->error, "the reply has an object that no listing has, so it may be "
                                    "a proxy's page; check --s3-endpoint and any proxy");
        return STATUS_UNAVAILABLE;
    }
    if (attempt->cause != BACKUP_S3_CAUSE_POLICY || attempt->s3->tells_absence) return status;
    buf_assign(&attempt->error, SLICE_LITERAL("there is no such object"));
    return STATUS_NOT_FOUND;
}

static enum status read_back(struct attempt *attempt) {
    const struct slice bytes = attempt->request->bytes;
    const size_t len = min_u64(bytes.len, READ_BACK_BYTES_MAX), offset = bytes.len - len;
    const struct slice tail = offset > 0 ? slice_make(bytes.data + offset, len) : bytes;
    const enum status status = get(attempt, (struct backup_extent){offset, len + 1});
    if (status != STATUS_OK && status != STATUS_NOT_FOUND) return status;
    if (status == STATUS_OK && slice_equal(slice_from_buf(&attempt->answer.body), tail))
        return STATUS_OK;
    buf_clear(&attempt->error);
    buf_printf(
        &attempt->error,
        "the server accepted the object but does not have it; check --s3-endpoint and any proxy");
    return STATUS_UNAVAILABLE;
}

/* Any web server can answer 200. An ETag need not be an MD5, though: encrypted objects have others.
 */
static enum status put(struct attempt *attempt) {
    const enum status status =
        send_for_object(attempt, (struct backup_s3_message){.method = BACKUP_S3_PUT,
                                                            .body = attempt->request->bytes});
    if (status != STATUS_OK) return status;
    if (attempt->answer.code / 100 != 2) return explain(attempt);
    return attempt->answer.etag_matches ? STATUS_OK : read_back(attempt);
}

static enum status remove_object(struct attempt *attempt) {
    const struct backup_s3_answer *answer = &attempt->answer;
    enum status status =
        send_for_object(attempt, (struct backup_s3_message){.method = BACKUP_S3_DELETE});
    if (status != STATUS_OK) return status;
    if (answer->code == 204 || (answer->code == 200 && answer->has_request_id)) return STATUS_OK;
    status = explain(attempt);
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

static enum status dispatch(struct attempt *attempt) {
    const enum backup_verb verb = attempt->request->verb;
    if (verb == BACKUP_VERB_PUT) return put(attempt);
    if (verb == BACKUP_VERB_GET) return get(attempt, attempt->request->extent);
    return verb == BACKUP_VERB_LIST ? list(attempt) : remove_object(attempt);
}

static enum status perform(struct backup_store *self, struct backup_request *request,
                           uint32_t thread_idx) {
    struct s3 *s3 = CONTAINER_OF(self, struct s3, store);
    struct attempt attempt = {.s3 = s3, .request = request, .thread_idx = thread_idx};
    enum status status = backup_s3_provider_get(s3->provider, &request->call.cancelled,
                                                &attempt.error, &attempt.credentials);
    if (status == STATUS_OK) status = dispatch(&attempt);
    if (status != STATUS_OK)
        buf_printf(&request->error, "cannot %s s3://%s/%s%s: %s", backup_verb_text(request->verb),
                   s3->bucket, s3->prefix, request->name, buf_text(&attempt.error));
    if (status == STATUS_OK && request->verb == BACKUP_VERB_GET)
        request->received = attempt.answer.body;
    else
        buf_done(&attempt.answer.body);
    backup_s3_credentials_done(&attempt.credentials);
    buf_done(&attempt.error);
    return status;
}

static void close_s3(struct backup_store *self) {
    struct s3 *s3 = CONTAINER_OF(self, struct s3, store);
    backup_s3_http_free(s3->http);
    backup_s3_provider_free(s3->provider);
    memory_free(s3->bucket);
    memory_free(s3->prefix);
    memory_free(s3);
}

static const char *first_set(const char *option, const char *variable, const char *otherwise) {
    const char *value = option && *option ? option : backup_settings_variable(variable);
    return value ? value : otherwise;
}

static struct backup_s3_server choose_server(const struct backup_target_config *config,
                                             const struct backup_s3_profile *profile) {
    const char *endpoint = first_set(config->s3_endpoint, "AWS_ENDPOINT_URL_S3", NULL);
    const char *region = first_set(config->s3_region, "AWS_REGION", NULL);
    return (struct backup_s3_server){
        first_set(endpoint, "AWS_ENDPOINT_URL", backup_s3_profile_get(profile, BACKUP_S3_ENDPOINT)),
        first_set(region, "AWS_DEFAULT_REGION", backup_s3_profile_get(profile, BACKUP_S3_REGION)),
        first_set(config->s3_ca_file, "AWS_CA_BUNDLE",
                  backup_s3_profile_get(profile, BACKUP_S3_CA_FILE)),
        config->insecure_endpoint};
}

static enum status configure(struct s3 *s3, const struct backup_target_config *config,
                             struct buf *error) {
    const char *path = config->s3_credentials_file;
    if (path && !*path) path = NULL;
    struct backup_s3_profile profile = {0};
    enum status status = backup_s3_profile_load(&profile, path, error);
    const struct backup_s3_server server = choose_server(config, &profile);
    if (status == STATUS_OK) status = backup_s3_http_new(&server, error, &s3->http);
    if (status == STATUS_OK)
        status = backup_s3_provider_new_take(&profile, path, &server, error, &s3->provider);
    backup_s3_profile_done(&profile);
    return status;
}

enum status backup_s3_open(const struct backup_url *url, const struct backup_target_config *config,
                           struct buf *error, struct backup_store **ret_store) {
    struct buf bucket = buf_from_slice(url->host), prefix = buf_from_slice(url->path);
    if (prefix.len > 0) buf_append_byte(&prefix, '/');
    struct s3 *s3 = MEMORY_NEW(struct s3);
    *s3 = (struct s3){
        .store = {perform, close_s3}, .bucket = buf_text(&bucket), .prefix = buf_text(&prefix)};
    enum status status = backup_s3_reply_prepare(error);
    if (status == STATUS_OK) status = configure(s3, config, error);
    if (status == STATUS_OK)
        *ret_store = &s3->store;
    else
        close_s3(&s3->store);
    return status;
}
